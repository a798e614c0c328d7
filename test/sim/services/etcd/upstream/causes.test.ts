/** Each matcher of a known issue, on its own cause and on other causes of the same violation. */
import { describe, expect, it } from 'vitest';
import { type ErrorName, errors } from '../../../../../core/api/errors.ts';
import {
  missingRejection,
  unjustifiedRejection,
} from '../../../../../sim/services/etcd/checkers/api/check.ts';
import { encodeRaftRequest, type RaftRequest } from '../../../../../core/api/raft_request.ts';
import { fromText } from '../../../../../core/base/bytes.ts';
import { type Entry, EntryType } from '../../../../../core/raft/entry.ts';
import { verbatim } from '../../../../../sim/base/message.ts';
import { checkEtcd } from '../../../../../sim/services/etcd/checkers/etcd_checks.ts';
import type { ReceivedResponse } from '../../../../../sim/services/etcd/checkers/history/etcd_history.ts';
import { CallHistory, type RecordedCall } from '../../../../../sim/services/etcd/clients/call_history.ts';
import { etcdHistoryOf } from '../../../../../sim/services/etcd/clients/checker_histories.ts';
import { timingOf } from '../../../../../sim/services/etcd/invariants/timing.ts';
import {
  Evidence,
  ProcessEvidence,
  type UndoneRename,
} from '../../../../../sim/services/etcd/upstream/evidence.ts';
import { IssueFilter } from '../../../../../sim/services/etcd/upstream/issue_filter.ts';
import { knownIssues } from '../../../../../sim/services/etcd/upstream/known_issues.ts';
import { createViolation, type Violation } from '../../../../../sim/trace/violation.ts';

const second = 1e9;
const key = fromText('a');
const headerAt = (revision: number, member = 1n) => ({ revision, member_id: member, raft_term: 2 });

/** A run of two members, of which n1 leads. Times are in seconds, and a call takes one. */
class Sample {
  readonly evidence = new Evidence();
  readonly history = new CallHistory(0, () => 0);
  readonly timing = timingOf();
  readonly leader = new ProcessEvidence(1, 0);
  private readonly reported: Violation[] = [];

  constructor() {
    this.evidence.processes.push(this.leader, new ProcessEvidence(2, 0));
    this.evidence.machineOf = Number;
    this.leader.led.push({ fromNs: 0, toNs: Infinity });
    this.restore(0, 1).restore(0, 1, 2);
  }

  log(at: number, msg: string, fields: object = {}, machine = 1): this {
    this.evidence.processAt(machine, 0)?.onLine({ msg, ...fields }, at * second);
    return this;
  }

  restore(at: number, revision: number, machine = 1): this {
    return this.log(at, 'kvstore restored', { 'current-rev': revision }, machine);
  }

  transfer(at: number, machine = 1): this {
    this.evidence.processAt(machine, 0)?.transfersNs.push(at * second);
    return this;
  }

  powerLoss(at: number, before: string[], after: string[], machine = 1): this {
    this.evidence.powerLosses.push({ machine, ns: at * second, before, after });
    return this;
  }

  entry(written: number, applied: number, request: RaftRequest): this {
    const index = ++this.leader.appliedIndex;
    const data = encodeRaftRequest({ header: { ID: index }, request });
    this.evidence.onEntry({ index, term: 2, type: EntryType.normal, data } as Entry, written * second, 1);
    this.leader.appliedNs.set(index, applied * second);
    return this;
  }

  /** n1 resumes at each of these times, and leads until 10. */
  resume(...times: number[]): this {
    this.leader.resumedNs.push(...times.map((at) => at * second));
    this.leader.led.splice(0, 1, { fromNs: 0, toNs: 10 * second });
    return this;
  }

  /** Proposes the last entry, unless `id` is that of another request. */
  forward(at: number, request: RaftRequest, machine = 1, id = this.leader.appliedIndex): this {
    const data = encodeRaftRequest({ header: { ID: id }, request });
    this.evidence.onEntry({ index: 0, term: 0, type: EntryType.normal, data } as Entry, at * second, machine);
    return this;
  }

  call(at: number, kind: string, request: object, response: object): this {
    const { history } = this;
    const id = history.calls.length + 1;
    history.calls.push({
      id,
      process: id,
      client: 'c1',
      callNs: at * second,
      callSequence: history.nextSequence(),
      returnNs: (at + 1) * second,
      returnSequence: history.nextSequence(),
      request: { kind, [kind]: request },
      user: null,
      isText: false,
      outcome: { status: 'ok', response: { kind, [kind]: { header: headerAt(1), ...response } } },
    } as unknown as RecordedCall);
    return this;
  }

  /** Writes the revisions 2 to 6, each at ten times its number. */
  writes({ deleteAt = 0, via = 1n } = {}): this {
    for (let revision = 2; revision <= 6; revision++) {
      const header = headerAt(revision, via);
      if (revision === deleteAt) this.call(10 * revision, 'delete_range', { key }, { header, deleted: 1 });
      else this.call(10 * revision, 'put', { key, value: String(revision) }, { header });
    }
    return this;
  }

  /** Adds a watch that n1 confirms a second later. Its other responses come at 100. */
  watch(at: number, request: object, confirmed: number, ...later: object[]): this {
    const plain = { created: false, canceled: false, compact_revision: 0, fragment: false, events: [] };
    const responses = [{ created: true, header: headerAt(confirmed) }, ...later].map(
      (fields, position): ReceivedResponse => ({
        ns: (position === 0 ? at + 1 : 100) * second,
        sequence: this.history.nextSequence(),
        response: { ...plain, header: headerAt(6), ...fields },
      }),
    );
    this.history.watches.push({
      id: 1,
      request: { key, ...request },
      callNs: at * second,
      callSequence: 0,
      responses,
    });
    return this;
  }

  report(at: number, id: string, fields: Violation['fields'] = {}): this {
    this.reported.push({ ...createViolation({ id }, verbatim('sample'), at * second), fields });
    return this;
  }

  panic(text: string): this {
    return this.report(9, 'etcd/no-panic', { member: 'n1', text });
  }

  readonly check = () => ({
    checks: [],
    violations: [
      ...this.reported,
      ...checkEtcd(etcdHistoryOf(this.history), { stepsMax: 10_000 }).violations,
    ],
  });
}

const puts = (...revisions: number[]) => ({
  events: revisions.map((each) => ({ type: 'PUT', kv: { key, value: String(each), mod_revision: each } })),
});
const cancel = (revision: number) => ({ canceled: true, compact_revision: revision, header: headerAt(0) });
const file = (index: number) => ({ path: `/member/snap/${index}.snap.db` });
const [saved, deleted] = ['saved database snapshot to disk', 'found orphaned .snap.db file; deleting'];
const unopened = () =>
  new Sample()
    .log(8, 'failed to find [SNAPSHOT-INDEX].snap.db', { 'snapshot-index': 5 })
    .panic('failed to open snapshot backend: failed to find database snapshot file')
    .log(1, saved, file(5));
const corrupt = () => new Sample().panic('walpb: crc mismatch');

/** n1 panics below a call, after these lines of its log. */
function dereferenced(call: string, ...lines: string[]): Sample {
  const sample = new Sample().panic('nil pointer dereference, at go.etcd.io/bbolt.(*Tx).Bucket');
  sample.leader.panicStack = [call];
  for (const line of lines) sample.log(8, line);
  return sample;
}
const [inAuth, closing] = ['v3/auth.(*authStore).IsAdminPermitted', 'closing old backend file'];

function proposed(call: string): Sample {
  const sample = new Sample().panic('nil pointer dereference, at etcdserver.processInternalRaftRequestOnce');
  sample.leader.panicStack = [call];
  return sample;
}

/** n1 starts with its database at 51, and its assertion later fails at `asserted`. */
function verified(commit: number, asserted = 51, call = 'createMergedSnapshotMessage'): Sample {
  const sample = new Sample()
    .log(1, 'restore consistentIndex', { index: 51 })
    .log(1, 'restarting local member', { 'commit-index': commit })
    .log(9, 'execute job failed', {
      panic: `consistent_index(${asserted}) isn't equal to snapshot index (48)`,
    })
    .panic('execute job failed, at etcdserver.verifySnapshotIndex.func1');
  sample.leader.panicStack = [call];
  return sample;
}

function orphaned(recorded: number, purged: number, ...left: number[]): Sample {
  const name = (index: number): string => `02-0${index}.snap`;
  const sample = new Sample().log(2, 'purged', { path: `/member/snap/${name(purged)}` });
  sample.leader.snapshotIndex = recorded;
  sample.evidence.processes.push(
    Object.assign(new ProcessEvidence(1, 8 * second), { snapshotFiles: left.map(name) }),
  );
  return sample.panic('failed to open WAL: wal: file not found');
}

/** n1 starts at 8 with a rename undone, or none. */
function restarted(undoneRename: UndoneRename | null, violatedAt = 9): Sample {
  const sample = new Sample().report(violatedAt, 'raft/state-machine-safety');
  sample.evidence.processes.push(Object.assign(new ProcessEvidence(1, 8 * second), { undoneRename }));
  return sample;
}

function mismatched(revision: number): Sample {
  const sample = new Sample().log(2, 'Detected compaction hash mismatch', { 'leader-revision': revision });
  sample.evidence.emptyRevisions.add(5);
  return sample.report(3, 'api/alarms');
}

const promoting = (error: string, ...times: number[]) =>
  times
    .reduce((sample, at) => sample.log(at, 'failed to promote a member', { error }), new Sample())
    .report(10, 'api/responsiveness', { member: 'n2', request: 'member promote', ms: 500 });

const repeated = 'waiting for ReadIndex response took too long, retrying';
const blocked = 'timed out sending read state';
const discarded =
  'ignored out-of-date read index response; local node read indexes queueing up and waiting to be in sync with leader';
const overdue = (member = 'n2') => new Sample().report(10, 'api/responsiveness', { member, ms: 500 });

const granted = () => new Sample().call(1, 'lease_grant', { ID: 7n, TTL: 10 }, { ID: 7n, TTL: 10 });
const renew = (sample: Sample, at: number, TTL: number) =>
  sample.call(at, 'lease_keep_alive', { ID: 7n }, { ID: 7n, TTL });
const grant = (ID: bigint): RaftRequest => ({ kind: 'lease_grant', lease_grant: { ID, TTL: 10 } });
function notFound(batchBytesMax: number): Sample {
  const sample = renew(granted(), 3, 0);
  sample.evidence.batchBytesMax = batchBytesMax;
  return sample;
}
const cutShort = () => renew(renew(granted(), 8, 10), 14, 0);
const checkpoint = (ID: bigint, left: number): RaftRequest => ({
  kind: 'lease_checkpoint',
  lease_checkpoint: { checkpoints: [{ ID, remaining_TTL: left }] },
});
const revoke: RaftRequest = { kind: 'lease_revoke', lease_revoke: { ID: 7n } };
const revoked = () => cutShort().entry(10.2, 10.2, revoke);
const outlived = (failedAt: number, lease = '7', error = 'raft proposal dropped') =>
  new Sample()
    .log(failedAt, 'failed to revoke lease', { 'lease-id': lease.padStart(16, '0'), error })
    .report(20, 'lease/holder-sees-expiry', { lease: '7' });

function slow(at: number, isSecondVoter = true, line = 'failed to get downgrade enabled status'): Sample {
  const sample = new Sample().log(7, line).log(9, 'ready to serve client requests');
  sample.leader.isSecondVoter = isSecondVoter;
  return sample.report(at, 'etcd/prompt-responses', { ms: 2000 });
}

const unchecked = (message: typeof missingRejection, kind: string, error: ErrorName) =>
  new Sample().report(1, 'api/permissions', message('n1', kind, errors[error].message).fields);

const written = (options = {}) => new Sample().writes(options);
const idle = (request = {}) => written().watch(1, { key: 'b', ...request }, 1, {}, cancel(4));
const complete = (revision: number) => ({
  events: puts(revision).events.map((event) => ({ ...event, prev_kv: puts(revision - 1).events[0]?.kv })),
});
const withPrevKv = (confirmed: number, ...responses: object[]) =>
  written().watch(10 * confirmed, { start_revision: 3, prev_kv: true }, confirmed, ...responses);

/** By issue: a run with its cause, and runs that violate the same property for other reasons. */
const cases: Record<string, readonly [() => Sample, Record<string, () => Sample>]> = {
  'etcd-18055': [
    () => unopened().log(2, saved, file(6)).log(3, deleted, file(5)),
    {
      'the removal of the latest snapshot': () => unopened().log(3, deleted, file(5)),
      'a file that vanished': () => unopened().log(2, saved, file(6)).log(3, deleted, file(4)),
      'two snapshots of another member': () =>
        unopened().log(2, saved, file(6), 2).log(3, deleted, file(5), 2),
    },
  ],
  'etcd-22498': [
    () => restarted({ snapshotIndex: 50, consistentIndex: 50 }),
    {
      'a restart that finds its snapshot installed': () => restarted(null),
      'an old database that shows its age': () => restarted({ snapshotIndex: 50, consistentIndex: 20 }),
      'an earlier violation': () => restarted({ snapshotIndex: 50, consistentIndex: 50 }, 7),
    },
  ],
  'etcd-empty-hash': [() => mismatched(5), { 'a mismatch at a revision with keys': () => mismatched(6) }],
  'etcd-promotion-loop': [
    () => promoting('auth: invalid auth token', 9.6, 9.7),
    {
      'one rejection': () => promoting('auth: invalid auth token', 9.6),
      'earlier rejections': () => promoting('auth: invalid auth token', 8, 9),
      'another error': () => promoting('membership: ID not found', 9.6, 9.7),
    },
  ],
  'etcd-purge-gap': [
    () => corrupt().powerLoss(1, ['3.wal'], ['1.wal', '3.wal']),
    {
      'a purge of the wrong segment': () => corrupt().powerLoss(1, ['1.wal', '3.wal'], ['1.wal', '3.wal']),
      'the gap of another member': () => corrupt().powerLoss(1, ['3.wal'], ['1.wal', '3.wal'], 2),
    },
  ],
  'etcd-early-renewal': [
    () => notFound(1).entry(1, 4, grant(6n)).entry(1, 5, grant(7n)),
    {
      'a leader that does not wait for one batch': () =>
        notFound(1e6).entry(1, 4, grant(6n)).entry(1, 5, grant(7n)),
      'a leader that does not wait for one entry': () => notFound(1).entry(1, 5, grant(7n)),
      'an applied grant': () => notFound(1).entry(1, 2, grant(6n)).entry(1, 2, grant(7n)),
    },
  ],
  'etcd-short-renewal': [
    () => cutShort().entry(7.9, 8.5, checkpoint(7n, 3)),
    {
      'a checkpoint that is never cleared': () => cutShort().entry(7, 7.1, checkpoint(7n, 4)),
      'a later checkpoint': () => cutShort().entry(10, 10, checkpoint(7n, 1)),
      'the clearing of a checkpoint': () => cutShort().entry(8.1, 8.5, checkpoint(7n, 0)),
      'the checkpoint of another lease': () => cutShort().entry(7.9, 8.5, checkpoint(6n, 3)),
    },
  ],
  'etcd-transfer-renewal': [
    () => cutShort().entry(7, 7.1, checkpoint(7n, 4)).transfer(7.5),
    {
      'a transfer that has timed out': () => cutShort().entry(5, 5.1, checkpoint(7n, 6)).transfer(5.5),
      'a later transfer': () => cutShort().entry(7, 7.1, checkpoint(7n, 4)).transfer(9.5),
      'the transfer of another member': () => cutShort().entry(7, 7.1, checkpoint(7n, 4)).transfer(7.5, 2),
      'a lease without a checkpoint': () => cutShort().entry(7, 7.1, checkpoint(6n, 4)).transfer(7.5),
      'a checkpoint that was cleared': () =>
        cutShort().entry(7, 7.1, checkpoint(7n, 4)).entry(8.1, 8.2, checkpoint(7n, 0)).transfer(8.5),
    },
  ],
  'etcd-revoked-renewal': [
    () => cutShort().entry(1, 1, grant(7n)).entry(8.1, 8.9, checkpoint(7n, 0)).entry(8.5, 10, revoke),
    {
      'the renewal of an expired lease': () =>
        cutShort().entry(1, 1, grant(7n)).entry(6, 6, checkpoint(7n, 0)).entry(7, 10, revoke),
      'a revocation after the renewal': () =>
        cutShort().entry(1, 1, grant(7n)).entry(8.1, 8.9, checkpoint(7n, 0)).entry(11, 11, revoke),
    },
  ],
  'etcd-resumed-leader': [
    () => revoked().resume(10).forward(10.1, revoke),
    {
      'a former leader that was not paused': () => revoked().resume().forward(10.1, revoke),
      'a revocation long after the pause': () => revoked().resume(10).forward(13, revoke),
      'the pause of a follower': () => revoked().resume(11).forward(11.1, revoke),
      'the revocation by another member': () => revoked().resume(10).forward(10.1, revoke, 2),
      'a revocation that did not end the lease': () => revoked().resume(10).forward(10.1, revoke, 1, 99),
      'the revocation of another lease': () =>
        revoked()
          .resume(10)
          .forward(10.1, { kind: 'lease_revoke', lease_revoke: { ID: 6n } }),
    },
  ],
  'etcd-closed-backend': [
    () => dereferenced(inAuth, closing, 'restored auth store'),
    {
      'a panic without a snapshot': () => dereferenced(inAuth),
      'a panic after the snapshot': () =>
        dereferenced(inAuth, closing, 'restored auth store', 'closed old backend file'),
      'a read by the snapshot itself': () => dereferenced(`${inAuth} applySnapshot`, closing),
      'a read by another store': () => dereferenced('v3/storage/mvcc.(*store).hash', closing),
    },
  ],
  'etcd-early-compaction': [
    () => proposed('v3compactor.(*Periodic).Run'),
    {
      'a member that has started': () =>
        proposed('v3compactor.(*Periodic).Run').log(1, 'ready to serve client requests'),
      'another proposal': () => proposed('v3rpc.(*kvServer).Put'),
    },
  ],
  'etcd-early-snapshot': [
    () => verified(48),
    {
      'a database that was not ahead at the start': () => verified(51),
      'a database that has changed since': () => verified(48, 60),
      'a received snapshot': () => verified(48, 51, 'applySnapshot'),
    },
  ],
  'etcd-slow-revoke': [
    () => outlived(15),
    {
      'a revocation that is never retried': () => outlived(10),
      'the revocation of another lease': () => outlived(15, '6'),
      'a denied revocation': () => outlived(15, '7', 'auth: permission denied'),
    },
  ],
  'etcd-18385': [
    () => slow(10),
    {
      'a request after the join': () => slow(12),
      'a third voter': () => slow(10, false),
      'a join that is slow for another reason': () => slow(10, true, 'another'),
    },
  ],
  'etcd-orphan-snapshot': [
    () => orphaned(5, 5, 9),
    {
      'a purge of every snapshot': () => orphaned(5, 5),
      'a purge of the newest snapshot': () => orphaned(5, 5, 3),
      'a snapshot that vanished': () => orphaned(5, 3, 9),
      'a newer snapshot that was recorded': () => orphaned(9, 5, 9),
    },
  ],
  'etcd-read-index-stall': [
    () => overdue().log(3, repeated, {}, 2).log(10.4, blocked, {}, 2),
    {
      'a block without a repeated request': () => overdue().log(10.4, blocked, {}, 2),
      'an earlier block': () => overdue().log(3, repeated, {}, 2).log(9.4, blocked, {}, 2),
      'a later block': () => overdue().log(3, repeated, {}, 2).log(11.1, blocked, {}, 2),
      'a block of another follower': () => overdue('n1').log(3, repeated, {}, 2).log(10.4, blocked, {}, 2),
      'one late response': () => overdue().log(3, repeated).log(10.1, discarded),
    },
  ],
  'etcd-undisclosed-1': [
    () => unchecked(missingRejection, 'lease_grant', 'invalidAuthToken').restore(0.5, 2),
    {
      'a run without its cause': () => unchecked(missingRejection, 'lease_grant', 'invalidAuthToken'),
      'a later cause': () => unchecked(missingRejection, 'lease_grant', 'invalidAuthToken').restore(2, 2),
      'a cause on another member': () =>
        unchecked(missingRejection, 'lease_grant', 'invalidAuthToken').restore(0.5, 2, 2),
      'another error': () => unchecked(missingRejection, 'put', 'permissionDenied').restore(0.5, 2),
      'another violation': () => unchecked(unjustifiedRejection, 'put', 'invalidAuthToken').restore(0.5, 2),
    },
  ],
  'etcd-late-confirmation': [
    () => written().watch(30, {}, 3, puts(3, 4)),
    {
      'an event that the member had applied': () =>
        written().entry(35, 35, grant(6n)).watch(35, {}, 3, puts(3)),
      'an old event on an idle member': () => written({ via: 2n }).watch(35, {}, 3, puts(3)),
      'a confirmation with a future revision': () => written().watch(25, {}, 3, puts(3)),
      'such a confirmation before a delete': () =>
        written({ deleteAt: 3 }).watch(25, {}, 3, {
          events: [{ type: 'DELETE', kv: { key, value: '', mod_revision: 3 } }],
        }),
      'an explicit start': () => written().watch(30, { start_revision: 4 }, 3, puts(3)),
    },
  ],
  'etcd-missing-prev-kv': [
    () => withPrevKv(3, puts(3)),
    {
      'an event after the confirmation': () => withPrevKv(2, puts(3)),
      'an event after one with its prev_kv': () => withPrevKv(4, complete(3), puts(4)),
    },
  ],
  'etcd-needless-cancel': [
    () => idle().restore(99, 6),
    {
      'a snapshot of another member': () => idle().restore(99, 6, 2),
      'a snapshot before the progress': () => idle().restore(35, 3),
      'a watch from the compacted revision': () => idle({ start_revision: 4 }).restore(99, 6),
    },
  ],
};

describe.each(knownIssues.filter(({ matches }) => matches !== undefined))('$id', ({ id, matches }) => {
  const [own = () => new Sample(), others = {}] = cases[id] ?? [];
  const resultsOf = (sample: Sample) =>
    sample.check().violations.map((each) => [each.id, matches?.(each, sample) !== false]);

  it('matches its cause, and has a case with another', () => {
    expect(resultsOf(own())).toEqual([[expect.any(String), true]]);
    expect(others).not.toEqual({});
  });

  it.each(Object.entries(others))('does not match %s', (_, other) => {
    expect(resultsOf(other())).toEqual([[resultsOf(own())[0]?.[0], false]]);
  });
});

const filterOf = (minor: number, patch: number, ...enabled: string[]) =>
  new IssueFilter({ warn: () => undefined }, [{ minor, patch }], enabled);

it.each([
  ['etcd-late-confirmation', 'watch/reliable', () => written().watch(30, {}, 3, puts(3, 4, 6))],
  [
    'etcd-early-renewal',
    'lease/no-early-expiry',
    () => renew(notFound(1), 6, 0).entry(1, 4, grant(6n)).entry(1, 5, grant(7n)),
  ],
  ['etcd-missing-prev-kv', 'watch/prev-kv', () => withPrevKv(3, puts(3), puts(4))],
])('checks the rest of a watch or a lease after %s', (issue, id, create) => {
  const sample = create();
  const { violations } = filterOf(5, 37).checkPastKnown(sample.check, sample);
  expect(violations.map((each) => each.cause?.['issue'] ?? each.id)).toEqual([id, issue]);
});

it('takes only the matching calls of etcd-undisclosed-1 out of the check', () => {
  const sample = written().restore(45, 4).report(70, 'auth/linearizability');
  for (const call of sample.history.calls) call.user = { name: key, password: key };
  const { violations } = filterOf(6, 18).checkPastKnown(sample.check, sample);
  // The sample reports its violation again, as the checker would if that had another cause.
  expect(violations.map((each) => each.cause?.['issue'])).toEqual([undefined, 'etcd-undisclosed-1']);
  expect(sample.history.calls.map(({ user }) => user?.password)).toEqual([
    key,
    key,
    key,
    undefined,
    undefined,
  ]);
});

it("recognizes a block of the leader's Raft loop that a read has ended", () => {
  const sample = overdue().log(3, repeated).log(10.1, discarded).log(10.1, discarded);
  const identified = filterOf(7, 0).identify(sample.check().violations[0] as Violation, sample);
  expect(identified.cause).toEqual({ issue: 'etcd-read-index-stall' });
});

it('excuses a stall after a known panic only if that has cost the quorum', () => {
  const sample = corrupt().powerLoss(1, ['3.wal'], ['1.wal', '3.wal']).report(30, 'etcd/progress');
  const [panic, stall] = sample.check().violations as [Violation, Violation];
  const [up, down] = [
    { isUp: true, knownPanic: null },
    { isUp: false, knownPanic: null },
  ];
  const known = { ...down, knownPanic: panic };
  const issues = [
    [known, known, up],
    [known, up, up],
    [known, down, down],
  ].map((voters) => filterOf(6, 18).identify(stall, sample, voters).cause?.['issue']);
  expect(issues).toEqual(['etcd-purge-gap', undefined, undefined]);
});

it('takes a snapshot for lost only if its receiver lost power before the response', () => {
  const fields = { 'remote-peer-id': '2', 'snapshot-index': 5 };
  const sending = () => new Sample().log(2, 'sending database snapshot', fields);
  const samples = [
    sending().powerLoss(3, [], [], 2),
    sending().powerLoss(1, [], [], 2),
    sending().powerLoss(3, [], [], 3),
    sending().powerLoss(3, [], [], 2).log(4, 'failed to send database snapshot', fields),
  ];
  expect(samples.map(({ evidence }) => evidence.lostSnapshots())).toEqual([[{ from: 1, to: 2 }], [], [], []]);
});

it("attributes an instance's early removal only to the revocation of its own lease", () => {
  const issues = ['7', '6'].map((lease) => {
    const sample = new Sample()
      .entry(10.2, 10.2, revoke)
      .resume(10)
      .forward(10.1, revoke)
      .report(11, 'discovery/timely-removal', { lease });
    return filterOf(6, 18).identify(sample.check().violations[0] as Violation, sample).cause?.['issue'];
  });
  expect(issues).toEqual(['etcd-resumed-leader', undefined]);
});

it('attributes a contradiction of the history only if it cites a renewal of the revoked lease', () => {
  const sample = renew(granted(), 8, 10).entry(10.2, 10.2, revoke).resume(10).forward(10.1, revoke);
  const violation = createViolation({ id: 'history/linearizability' }, verbatim('sample'), 11 * second);
  const issues = sample.history.calls.map(
    ({ id }) => filterOf(6, 18).identify({ ...violation, operations: [id] }, sample).cause?.['issue'],
  );
  expect(issues).toEqual([undefined, 'etcd-resumed-leader']);
});

it('excuses a failed corruption check at a start only at a revision without keys', () => {
  const issues = [5, 6].map((revision) => {
    const sample = new Sample()
      .log(8, 'found different hash values from remote peer', { 'local-member-revision': revision })
      .panic('discovery failed: 1 found data inconsistency with peers');
    sample.evidence.emptyRevisions.add(5);
    return filterOf(7, 5).identify(sample.check().violations[0] as Violation, sample).cause?.['issue'];
  });
  expect(issues).toEqual(['etcd-empty-hash', undefined]);
});
