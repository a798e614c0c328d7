/**
 * Recognizes the known issues that a run cannot avoid. Each matcher ties the lease, watch or member of one
 * violation to a recorded fact of the cause.
 */
import { errors } from '../../../../core/api/errors.ts';
import { hasWritten } from '../checkers/store/writes.ts';
import { basename } from 'node:path/posix';
import { type RaftRequest, readRaftEntry } from '../../../../core/api/raft_request.ts';
import { bodyOf } from '../../../../core/api/wire.ts';
import { nsPerMs, nsPerSecond, requestTimeoutMsOf } from '../../../../core/limits.ts';
import { entriesBytes, EntryType } from '../../../../core/raft/entry.ts';
import type { Violation } from '../../../trace/violation.ts';
import type { EtcdViolation } from '../checkers/etcd_checks.ts';
import {
  type EtcdResponse,
  type ReceivedResponse,
  startRevisionOf,
} from '../checkers/history/etcd_history.ts';
import type { WatchViolation } from '../checkers/watches.ts';
import type { CallHistory, RecordedCall, RecordedWatch } from '../clients/call_history.ts';
import type { Timing } from '../invariants/timing.ts';
import type { Evidence, ProcessEvidence, TimedEntry } from './evidence.ts';

/** The record of a run. */
export interface RunRecord {
  readonly evidence: Evidence;
  readonly history: Pick<CallHistory, 'calls' | 'watches'>;
  readonly timing: Timing;
}

/**
 * Returns false unless the issue has caused this violation. A checker stops at the first violation of a lease
 * or a watch. If more of it is left to check, the result is a function that takes the known part out of the
 * history.
 */
export type Matcher = (violation: Violation, run: RunRecord) => boolean | (() => void);

// --- Panics

/** Returns the process that ended with this error. The text is etcd's own. */
function panicked({ id, fields: { member, text }, atNs }: Violation, error: RegExp, evidence: Evidence) {
  return id === 'etcd/no-panic' && typeof member === 'string' && typeof text === 'string' && error.test(text)
    ? evidence.processAt(Number(member.slice(1)), atNs)
    : undefined;
}

/** The names of snapshot files and WAL segments begin with a hexadecimal number. */
const numberOf = (path: unknown): number => Number.parseInt(basename(String(path)), 16);

/** Returns the index of a file TERM-INDEX.snap, or NaN for another file. */
const snapshotIndexOf = (path: unknown): number => numberOf(/-(\w+)\.snap$/.exec(String(path))?.[1]);

/** The member removed the missing file itself, after it had received a later snapshot. */
export const supersededSnapshot: Matcher = (violation, { evidence }) => {
  const member = panicked(violation, /^failed to open snapshot backend: failed to find/, evidence);
  const index = member?.logged('lacksFile').at(-1)?.['snapshot-index'];
  const later = member?.logged('savedFile').find(({ path }) => numberOf(path) > Number(index));
  const removal = member
    ?.logged('removedFile')
    .find(({ path }) => String(path).endsWith('.snap.db') && numberOf(path) === index);
  return later !== undefined && removal !== undefined && later.ns <= removal.ns;
};

/** The auth store read from a backend while a snapshot was replacing it. */
export const readOfOldBackend: Matcher = (violation, { evidence }) => {
  const member = panicked(violation, /nil pointer dereference, at \S+bbolt\.\(\*Tx\)\.Bucket/, evidence);
  const isBelow = (name: string): boolean => member?.panicStack.some((call) => call.includes(name)) === true;
  // The goroutine that replaces the backend cannot race with itself.
  if (member === undefined || !isBelow('auth.(*authStore)') || isBelow('applySnapshot')) return false;
  const ended = Math.min(member.logged('closedBackend').length, member.logged('restoredAuth').length);
  return member.logged('closesBackend').length > ended;
};

/** The compactor proposed while the member was still starting. */
export const compactionBeforeStart: Matcher = (violation, { evidence }) => {
  const member = panicked(
    violation,
    /nil pointer dereference, at \S+processInternalRaftRequestOnce/,
    evidence,
  );
  return (
    member?.logged('serves').length === 0 && member.panicStack.some((call) => call.includes('v3compactor.'))
  );
};

/** The member started with a database ahead of its commit index, and sent it before it had applied more. */
export const snapshotBehindDatabase: Matcher = (violation, { evidence }) => {
  const member = panicked(violation, /verifySnapshotIndex/, evidence);
  const index = Number(member?.logged('restoredIndex')[0]?.['index']);
  return (
    index > Number(member?.logged('restarts')[0]?.['commit-index']) &&
    String(member?.logged('failedJob')[0]?.['panic']).startsWith(`consistent_index(${index}) `) &&
    member?.panicStack.some((call) => call.includes('createMergedSnapshotMessage')) === true
  );
};

/** A power loss brought back a segment that the member had removed, but not the next one. */
export const partlyUndonePurge: Matcher = (violation, { evidence }) => {
  const member = panicked(violation, /crc mismatch/, evidence);
  return evidence.powerLosses.some(({ machine, ns, before, after }) => {
    const [oldest, left] = [Math.min(...before.map(numberOf)), after.map(numberOf)];
    const hasGap = left.some((each) => each + 1 < oldest && !left.includes(each + 1));
    return machine === member?.machine && ns <= violation.atNs && hasGap;
  });
};

/**
 * The member had purged the last snapshot that it had recorded in its WAL. It started with only newer files,
 * which it had written but never recorded.
 */
export const purgedForOrphans: Matcher = (violation, { evidence }) => {
  const member = panicked(violation, /^failed to (?:open|read) WAL/, evidence);
  const earlier = evidence.processes.filter(
    ({ machine, startNs }) => machine === member?.machine && startNs < member.startNs,
  );
  const recorded = earlier.findLast(({ snapshotIndex }) => snapshotIndex > 0)?.snapshotIndex;
  const files = member?.snapshotFiles.map(snapshotIndexOf) ?? [];
  return (
    recorded !== undefined &&
    files.length > 0 &&
    files.every((index) => index > recorded) &&
    earlier.some((each) => each.logged('removedFile').some(({ path }) => snapshotIndexOf(path) === recorded))
  );
};

// --- Lost data

/** A member had started with a stale database. Its keys, leases, users and members are all wrong since. */
export const lostRename: Matcher = ({ atNs }, { evidence }) => evidence.staleDatabaseNs <= atNs;

// --- Alarms

/** The hash of a revision without keys has made the leader raise CORRUPT, or a member refuse to start. */
export const emptyStoreMismatch: Matcher = (violation, { evidence }) => {
  const isEmpty = (revision: unknown): boolean => evidence.emptyRevisions.has(Number(revision));
  if (violation.id === 'api/alarms')
    return evidence.processes
      .flatMap((each) => each.logged('differingHash'))
      .some((line) => line.ns <= violation.atNs && isEmpty(line['leader-revision']));
  const member = panicked(violation, /found data inconsistency with peers/, evidence);
  return isEmpty(member?.logged('differingInitialHash')[0]?.['local-member-revision']);
};

// --- Leases

const leaseOf = ({ fields: { lease } }: Violation): bigint =>
  typeof lease === 'string' ? BigInt(lease) : 0n;

const callOf = (id: number | undefined, { history }: RunRecord): RecordedCall | undefined =>
  history.calls.find((call) => call.id === id);

const requestsIn = (entries: Iterable<TimedEntry>, isWanted: (request: RaftRequest) => boolean) =>
  [...entries].flatMap(({ type, data, ...place }) => {
    const entry = type === EntryType.normal ? readRaftEntry(data) : null;
    return entry?.kind === 'v3' && isWanted(entry.request) ? { ...place, request: entry.request } : [];
  });

const entriesWith = ({ entries }: Evidence, isWanted: (request: RaftRequest) => boolean) =>
  requestsIn(entries.values(), isWanted);

/** Whether a process began to apply an entry only at or after a time, if at all. */
const isPending = ({ appliedNs, appliedIndex }: ProcessEvidence, index: number, ns: number): boolean =>
  index > appliedIndex || (appliedNs.get(index) ?? -1) >= ns;

const forgetOutcome = (call: RecordedCall) => (): void => {
  call.outcome = { status: 'unknown', message: '', error: null };
};

const isRevokeOf =
  (lease: bigint) =>
  (request: RaftRequest): boolean =>
    request.kind === 'lease_revoke' && request.lease_revoke.ID === lease;

const grantOf = (lease: bigint, evidence: Evidence) =>
  entriesWith(evidence, (request) => request.kind === 'lease_grant' && request.lease_grant.ID === lease)[0];

const renewalsOf = (lease: bigint, { history }: RunRecord): RecordedCall[] =>
  history.calls.filter(
    ({ request }) => request.kind === 'lease_keep_alive' && request.lease_keep_alive.ID === lease,
  );

/** A checkpoint without a remaining TTL clears the one before it. */
const checkpointsOf = (lease: bigint, clears: boolean, evidence: Evidence) =>
  entriesWith(
    evidence,
    (request) =>
      request.kind === 'lease_checkpoint' &&
      request.lease_checkpoint.checkpoints.some(
        ({ ID, remaining_TTL: left }) => ID === lease && left > 0 !== clears,
      ),
  );

/** Makes a matcher for a lease that ended although it was renewed. */
const ofRenewal =
  (matches: (lease: bigint, renewal: RecordedCall, run: RunRecord) => boolean): Matcher =>
  (violation, run) => {
    const { id, operations, atNs } = violation;
    if (id !== 'lease/renewal-holds' && id !== 'lease/holder-keeps-lease') return false;
    const lease = leaseOf(violation);
    // The holder's own check cites no operation.
    const renewal =
      callOf(operations[0], run) ??
      renewalsOf(lease, run).findLast(({ returnNs }) => returnNs >= 0 && returnNs < atNs);
    return renewal !== undefined && matches(lease, renewal, run) && forgetOutcome(renewal);
  };

/** A checkpoint of the lease was in the log during the renewal, and the leader had not applied it before. */
export const checkpointDuringRenewal = ofRenewal((lease, { callNs, returnNs }, { evidence }) =>
  checkpointsOf(lease, false, evidence).some(
    ({ index, writtenNs }) =>
      writtenNs <= returnNs &&
      evidence.leadersWithin(callNs, returnNs).some((each) => isPending(each, index, callNs)),
  ),
);

/**
 * The lease had a checkpoint, and the renewal wrote no entry to clear it. The leader was transferring its
 * leadership, so Raft dropped its proposals. It gives up a transfer after one election timeout of ticks.
 */
export const droppedClearing = ofRenewal((lease, { callNs, returnNs }, { evidence, timing }) => {
  const lastIndexOf = (clears: boolean): number =>
    checkpointsOf(lease, clears, evidence).findLast(({ writtenNs }) => writtenNs <= returnNs)?.index ?? 0;
  const transferNs = (timing.electionMs + timing.roundMs) * nsPerMs;
  return (
    lastIndexOf(false) > lastIndexOf(true) &&
    evidence
      .leadersWithin(callNs, returnNs)
      .some(({ transfersNs }) => transfersNs.some((ns) => ns <= returnNs && callNs <= ns + transferNs))
  );
});

/** The lease ran out while this renewal, or one before it, waited for the clearing of its checkpoint. */
export const expiryDuringRenewal = ofRenewal((lease, { callNs, returnNs }, run) => {
  const { evidence } = run;
  const [grant, [revoke]] = [grantOf(lease, evidence), entriesWith(evidence, isRevokeOf(lease))];
  if (grant?.request.kind !== 'lease_grant' || revoke === undefined) return false;
  const clearedNs =
    checkpointsOf(lease, true, evidence).findLast(({ index }) => index < revoke.index)?.writtenNs ?? -1;
  const [waiting, previous] = renewalsOf(lease, run)
    .filter((each) => each.callNs <= clearedNs)
    .toReversed();
  // A slow leader writes the revocation only after its response. A new leader has extended the lease.
  const dueNs = (previous?.callNs ?? grant.writtenNs) + grant.request.lease_grant.TTL * nsPerSecond;
  return (
    waiting !== undefined &&
    waiting.callNs <= callNs &&
    [dueNs, revoke.writtenNs].some((ns) => waiting.callNs <= ns && ns <= waiting.returnNs) &&
    evidence.leadersWithin(callNs, returnNs).some((leader) => isPending(leader, revoke.index, callNs))
  );
});

/**
 * The leader had not applied the grant when it was asked to renew the lease. The entries up to the grant must
 * also have exceeded one batch, because the leader waits for that much.
 */
export const unappliedGrant: Matcher = ({ id, operations }, run) => {
  // If the response comes after the TTL, the lease may have expired. Only its later use then contradicts it.
  const suspects =
    id === 'history/linearizability' ? operations : id === 'lease/no-early-expiry' ? [operations[1]] : [];
  const calls = suspects.flatMap((operation) => callOf(operation, run) ?? []);
  const call = calls.find((each) => isEarlyRenewal(each, run.evidence));
  return call !== undefined && forgetOutcome(call);
};

function isEarlyRenewal(call: RecordedCall, evidence: Evidence): boolean {
  if (call.request.kind !== 'lease_keep_alive') return false;
  const response = call.outcome?.status === 'ok' ? call.outcome.response : null;
  if (response?.kind !== 'lease_keep_alive' || response.lease_keep_alive.TTL > 0) return false;
  const grant = grantOf(call.request.lease_keep_alive.ID, evidence);
  const isBehind = (leader: ProcessEvidence): boolean => {
    if (grant === undefined || !isPending(leader, grant.index, call.callNs)) return false;
    const backlog = [...evidence.entries.values()].filter(
      ({ index }) => index <= grant.index && isPending(leader, index, grant.writtenNs),
    );
    return backlog.length > 1 && entriesBytes(backlog) > evidence.batchBytesMax;
  };
  return evidence.leadersWithin(call.callNs, call.returnNs).some(isBehind);
}

/** The entry that ended the lease came from a process that resumed, and took itself for the leader. */
function isRevokedAtResume(lease: bigint, untilNs: number, { evidence, timing }: RunRecord): boolean {
  const [first] = entriesWith(evidence, isRevokeOf(lease));
  const revocation = first && evidence.entries.get(first.index);
  if (revocation === undefined) return false;
  return evidence.processes.some(({ forwarded, resumedNs, led }) =>
    forwarded.some(({ writtenNs, data }) => {
      if (writtenNs > untilNs || Buffer.compare(data, revocation.data) !== 0) return false;
      const lastNs = resumedNs.findLast((ns) => ns <= writtenNs) ?? -Infinity;
      const wasLeader = led.some(({ fromNs, toNs }) => fromNs <= lastNs && lastNs <= toNs);
      return wasLeader && writtenNs - lastNs <= timing.roundMs * nsPerMs;
    }),
  );
}

/** A former leader revoked the lease. That contradicts its renewals in each check that relies on them. */
export const revokeAtResume: Matcher = (violation, run) => {
  const isRevoked = (lease: bigint): boolean => isRevokedAtResume(lease, violation.atNs, run);
  if (violation.id === 'discovery/timely-removal') return isRevoked(leaseOf(violation));
  if (violation.id !== 'history/linearizability') return ofRenewal(isRevoked)(violation, run);
  const renewal = run.history.calls.find(
    ({ id, request, outcome }) =>
      violation.operations.includes(id) &&
      outcome?.status === 'ok' &&
      request.kind === 'lease_keep_alive' &&
      isRevoked(request.lease_keep_alive.ID),
  );
  return renewal !== undefined && forgetOutcome(renewal);
};

/** Raft dropped the revocation of this lease, and the retry was not overdue. */
export const droppedRevoke: Matcher = (violation, { evidence, timing }) => {
  if (violation.id !== 'lease/holder-sees-expiry') return false;
  const lease = leaseOf(violation);
  const [retry] = entriesWith(evidence, isRevokeOf(lease));
  return evidence.processes.some((leader) =>
    leader.logged('failedRevoke').some(({ ns, error, 'lease-id': id }) => {
      // A successor starts the lease's TTL again, and must revoke it in the end.
      const deposedNs = Math.min(leader.endNs, leader.led.findLast(({ fromNs }) => fromNs <= ns)?.toNs ?? ns);
      const untilNs = Math.min(violation.atNs, ...(retry === undefined ? [] : [retry.writtenNs, deposedNs]));
      return (
        id === lease.toString(16).padStart(16, '0') &&
        error === 'raft proposal dropped' &&
        ns <= violation.atNs &&
        untilNs - ns <= (requestTimeoutMsOf(timing.electionMs) + timing.roundMs) * nsPerMs
      );
    }),
  );
};

// --- Membership

/** The request was pending while a second voter started, whose query about downgrades got no answer. */
export const blockedJoin: Matcher = ({ id, atNs, fields: { ms } }, { evidence }) =>
  id === 'etcd/prompt-responses' &&
  evidence.processes.some(
    (each) =>
      each.isSecondVoter &&
      each.logged('failedDowngradeQuery').length > 0 &&
      each.startNs <= atNs &&
      atNs - Number(ms) * nsPerMs <= (each.logged('serves')[0]?.ns ?? each.endNs),
  );

/** While the promotion was owed, the leader rejected its token again and again. */
export const retriedPromotion: Matcher = ({ id, atNs, fields: { request, ms } }, { evidence }) => {
  if (id !== 'api/responsiveness' || request !== 'member promote') return false;
  const sinceNs = atNs - Number(ms) * nsPerMs;
  const rejections = evidence
    .leadersWithin(sinceNs, atNs)
    .flatMap((leader) => leader.logged('failedPromotion'))
    .filter(({ ns, error }) => sinceNs <= ns && ns <= atNs && error === 'auth: invalid auth token');
  return rejections.length > 1;
};

// --- Responses

/** The longest wait of the Raft loop for a reader of its read state (etcd: internalTimeout). */
const readStateWaitNs = nsPerSecond;

/**
 * The Raft loop of the member or of its leader was blocked while the response was owed, after that process
 * had repeated a ReadIndex request. The block ends with a timeout, or with the next read. That read discards
 * two responses at once: the buffered one, and the one that the loop was waiting to hand over.
 */
export const lateReadStates: Matcher = ({ id, atNs, fields: { member, ms } }, { evidence }) => {
  if (id !== 'api/responsiveness' || typeof member !== 'string') return false;
  const sinceNs = atNs - Number(ms) * nsPerMs;
  const own = evidence.processAt(Number(member.slice(1)), atNs) ?? [];
  return [own, evidence.leadersWithin(sinceNs, atNs)].flat().some((each) => {
    const [first] = each.logged('repeatedRead');
    const pairs = each
      .logged('discardedRead')
      .filter(({ ns }, at, all) => ns - (all[at - 1]?.ns ?? -Infinity) < nsPerMs);
    return [...each.logged('blockedRaft'), ...pairs].some(
      ({ ns }) => (first?.ns ?? Infinity) < ns && sinceNs < ns && ns - readStateWaitNs < atNs,
    );
  });
};

// --- Undisclosed

/** Matches `etcd-undisclosed-1`. */
export const undisclosed: Matcher = ({ id, fields, atNs }, { evidence, history }) => {
  const hasRestored = (machine: number, ns: number): boolean =>
    evidence.processAt(machine, ns)?.restoredRevisions(0, ns)[0] !== undefined;
  if (id === 'api/permissions' && fields['accepted'] && fields['error'] === errors.invalidAuthToken.message)
    return hasRestored(Number((fields['member'] as string).slice(1)), atNs);
  const calls = (id === 'auth/linearizability' ? history.calls : []).filter(
    ({ user, outcome, returnNs }) =>
      user?.password !== undefined &&
      outcome?.status === 'ok' &&
      hasRestored(evidence.machineOf(headerOf(bodyOf(outcome.response))?.member_id ?? 0n), returnNs ?? 0),
  );
  return (
    calls.length > 0 &&
    (() => calls.forEach((call) => Object.assign(call, { user: { name: call.user?.name } })))
  );
};

// --- Watches

/** Makes a matcher for the violations that the watch checker finds. */
const ofWatch =
  (matches: (watch: RecordedWatch, found: WatchViolation, run: RunRecord) => ReturnType<Matcher>): Matcher =>
  (violation, run) => {
    const found = (violation as EtcdViolation).data as WatchViolation | undefined;
    const watch = run.history.watches.find(({ id }) => id === found?.watch);
    return found !== undefined && watch !== undefined && matches(watch, found, run);
  };

const headerOf = (body: unknown) =>
  (body as { readonly header?: { readonly member_id: bigint; readonly revision: number } }).header;

const senderOf = ({ response, ns }: ReceivedResponse, evidence: Evidence): ProcessEvidence | undefined =>
  evidence.processAt(evidence.machineOf(headerOf(response)?.member_id ?? 0n), ns);

const revisionsOf = ({ responses }: RecordedWatch): number[] =>
  responses.flatMap(({ response }) => response.events ?? []).map(({ kv }) => kv.mod_revision);

/** Replaces a watch by its part from a revision on. Only the earlier events at its beginning are removed. */
const startAt =
  (watch: RecordedWatch, start: number, { history: { watches } }: RunRecord) =>
  (): void => {
    let hasStarted = false;
    const responses = watch.responses.flatMap((each) => {
      const { events, header, canceled, compact_revision: compacted } = each.response;
      const rest = (events ?? []).filter(({ kv }) => (hasStarted ||= kv.mod_revision >= start));
      const isProgress = !canceled && events?.length === 0 && header.revision >= start;
      const isKept = hasStarted || isProgress || compacted > start;
      return isKept ? { ...each, response: { ...each.response, events: rest } } : [];
    });
    watches[watches.indexOf(watch)] = {
      ...watch,
      request: { ...watch.request, start_revision: start },
      responses,
    };
  };

/** The member applied the watch's first event between the request for the watch and its confirmation. */
export const writeDuringCreation = ofWatch((watch, { guarantee, revision }, run) => {
  const [created] = watch.responses;
  if (guarantee !== 'notBefore' || startRevisionOf(watch.request) > 0 || created === undefined) return false;
  const later = run.history.calls.flatMap((call) => {
    const header = call.outcome?.status === 'ok' ? headerOf(bodyOf(call.outcome.response)) : undefined;
    return header !== undefined && header.revision >= revision ? { ...call, header } : [];
  });
  const wasApplied = later.some(
    ({ header, returnNs }) =>
      header.member_id === headerOf(created.response)?.member_id && returnNs <= watch.callNs,
  );
  const write = later.find(
    ({ header, request, outcome }) =>
      header.revision === revision &&
      outcome?.status === 'ok' &&
      hasWritten(request, outcome.response as EtcdResponse),
  );
  const member = senderOf(created, run.evidence);
  // The end of an apply is not visible. One that began earlier counts until a client sees its revision.
  const wasApplying =
    (write !== undefined && later.every(({ returnNs }) => returnNs > watch.callNs)) ||
    [...(member?.appliedNs.values() ?? [])].some((ns) => watch.callNs <= ns && ns <= created.ns) ||
    (member?.restoredRevisions(watch.callNs, created.ns).length ?? 0) > 0;
  return (
    revisionsOf(watch)[0] === revision &&
    !wasApplied &&
    wasApplying &&
    (write?.callNs ?? 0) <= created.ns &&
    startAt(watch, revision, run)
  );
});

/**
 * The member had the event before it confirmed the watch, and had not yet sent this watch any `prev_kv`.
 * So it may have prepared the response before it noted that option.
 */
export const eventBeforeOptions = ofWatch((watch, { guarantee, revision }, run) => {
  const [created, ...later] = watch.responses.map(({ response }) => response);
  if (guarantee !== 'prevKv' || created?.created !== true) return false;
  const at = later.findIndex(({ events }) => events?.some(({ kv }) => kv.mod_revision === revision));
  const early = later.slice(0, at + 1).flatMap(({ events }) => events ?? []);
  const last = early.at(-1)?.kv.mod_revision ?? Infinity;
  return (
    last <= created.header.revision && early.every((event) => !event.prev_kv) && startAt(watch, last + 1, run)
  );
});

/** Only progress had taken the watch past the compaction, and its member then installed a snapshot. */
export const snapshotUnderIdleWatch = ofWatch((watch, found, { evidence }) => {
  const revisionAt = (at: number): number => watch.responses.at(at)?.response.header.revision ?? 0;
  const start = startRevisionOf(watch.request) || revisionAt(0) + 1;
  const [next, progress] = [Math.max(start, (revisionsOf(watch).at(-1) ?? 0) + 1), revisionAt(-2)];
  const last = watch.responses.at(-1);
  if (last === undefined || found.key !== null || last.response.compact_revision !== found.revision)
    return false;
  const snapshots = senderOf(last, evidence)?.restoredRevisions(watch.callNs, last.ns) ?? [];
  return (
    next < found.revision &&
    found.revision <= progress + 1 &&
    snapshots.some((revision) => revision >= progress)
  );
});
