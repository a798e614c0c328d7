/**
 * Audits that a member's memory matches its backend. A member holds leases, users, roles and alarms twice. It
 * serves requests from memory, but a restart or a snapshot's receiver has only the backend. Clients notice a
 * mismatch only after the right crash and the right request, while the audit finds it early:
 *
 *     entry 40 revokes lease 7    n2's memory: no lease    n2's backend: lease 7       violation
 *     n3 installs entry 90        n3's memory: NOSPACE     n1 at entry 90: no alarm    violation
 *
 * The audit compares both copies with each other, and with other members at the same entry. It runs every
 * second, at each start and after each snapshot. Checks that read all keys or pages run once, at the end of
 * the run.
 */
import type { Permission } from '../../../../core/api/auth.ts';
import { AssertionError } from '../../../../core/base/assert.ts';
import { type ByteString, emptyByteString, fromBytes, toText } from '../../../../core/base/bytes.ts';
import { NodeIdTable } from '../../../../core/base/ids.ts';
import { learnersMax } from '../../../../core/limits.ts';
import type { Disk } from '../../../../core/ports.ts';
import { emptyHardState, type Entry } from '../../../../core/raft/entry.ts';
import { type ConfChange, ConfChangeType } from '../../../../core/raft/membership.ts';
import { decodeConfChange } from '../../../../core/raft/wire.ts';
import { isStorageError } from '../../../../core/server/apply.ts';
import { walDirectory } from '../../../../core/server/boot.ts';
import type { MemberConfig } from '../../../../core/server/config.ts';
import type { Member } from '../../../../core/server/member.ts';
import { Alarms, type ClusterMember, type MemberState } from '../../../../core/server/state.ts';
import type { Backend } from '../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import { formatSegmentName } from '../../../../core/storage/wal/record.ts';
import { contiguousSuffix, listSegments } from '../../../../core/storage/wal/recover.ts';
import { readLog } from '../../../../core/storage/wal/replay.ts';
import { isValidPermission } from '../../../../core/store/auth/permissions.ts';
import { type AuthState, namesOf, readAuthState, rootName } from '../../../../core/store/auth/records.ts';
import type { AuthStore } from '../../../../core/store/auth/store.ts';
import { decodeLease, type Lease } from '../../../../core/store/lease/lease.ts';
import {
  compareRevisions,
  noLease,
  parseRevisionKey,
  type Revision,
} from '../../../../core/store/mvcc/revision.ts';
import type { MvccStore } from '../../../../core/store/mvcc/store.ts';
import { inRange } from '../checkers/history/etcd_history.ts';
import type { KnownMember } from './quorum_invariants.ts';
import {
  msg,
  type MessageField,
  type PendingMessage,
  type StructuredMessage,
} from '../../../base/message.ts';
import { formatRecord } from '../../../base/format_values.ts';
import type { Property } from '../../../trace/violation.ts';
import { about } from '../../../trace/subject.ts';

export const auditGuarantees = {
  audited: {
    id: 'etcd/memory-matches-backend',
    guarantee:
      'The leases, users, roles and alarms in a member’s memory match its backend, and match every other member at the same entry. Each page of the backend is either in use or free (etcd: the backend is the state machine).',
  },
} as const satisfies Record<string, Property>;

type ReportViolation = (
  invariant: 'audited',
  description: StructuredMessage,
  members: readonly number[],
) => void;

/** A member's state as a list of strings, one per lease, user, role or alarm. */
export type Inventory = readonly string[];

/**
 * For each log index: the first member that was audited at that index, and its state. Members that are
 * audited later at the same index must match it.
 */
type InventoriesByIndex = Map<number, { readonly member: number; readonly held: Inventory }>;

/** The user that a token was issued to, and that user's password hash at the time. */
export interface TokenHolder {
  readonly username: ByteString;
  readonly password: ByteString | undefined;
  /**
   * The token's random part. An auth token consists of this secret and the index of the log entry that issued
   * it.
   */
  readonly secret: ByteString;
}

export class Audit {
  private readonly nameOf: (member: number) => string;
  private readonly report: ReportViolation;
  private readonly checkCounts: Record<'audited', number>;
  private readonly inventories: InventoriesByIndex = new Map();
  private readonly trees: InventoriesByIndex = new Map();
  /** By member id: the index of the entry that removed it. A removed id is never reused. */
  private readonly removedAt = new Map<bigint, number>();

  constructor(
    nameOf: (member: number) => string,
    report: ReportViolation,
    checkCounts: Record<'audited', number>,
  ) {
    this.nameOf = nameOf;
    this.report = report;
    this.checkCounts = checkCounts;
  }

  /**
   * Audits one member. Call it only while the member is not processing an input, and only if no disk fault
   * has affected the member. `tokens` are the auth tokens that the member currently accepts.
   */
  check(member: Member, config: MemberConfig, tokens: readonly TokenHolder[]): void {
    const { state } = member;
    if (state === null) return;
    const { index } = state.consistentIndex.position;
    const held = inventoryOf(state.lessor.list(), state.auth.records, state.alarms, config);
    this.onInventory(config.id, index, held, storedIn(state.backend, config));
    const problem =
      findDanglingReference(state.auth.records, tokens) ??
      findGuessableTokens(tokens) ??
      findWrongAccess(state.auth) ??
      findLostCompaction(state.store);
    if (problem !== null) this.report('audited', problem({ member: this.nameOf(config.id) }), [config.id]);
    // Raft adopts a snapshot's voters before the member installs the snapshot. So compare Raft's
    // configuration with the member list only when all committed entries are applied.
    if (member.appliedIndex === member.commitIndex) this.checkMembers(member, state, config.id);
    // Compare the v2 store and the membership with those of other members. This state is rebuilt by replaying
    // the log, so it is compared at the applied index rather than at the backend's index. Member names are
    // left out because, as in etcd, a snapshot lacks the name of a member that has not published it yet.
    const tree = [
      `v2 index ${state.v2.currentIndex}`,
      `cluster version ${state.membership.version}`,
      ...state.membership.removed().map((id) => `the removed member ${state.ids.foreign(id)}`),
      ...state.membership
        .list()
        .map(
          ({ id, isLearner, peerUrls, clientUrls }) =>
            `${isLearner ? 'learner' : 'voter'} ${state.ids.foreign(id)} (peers: ${peerUrls.join()}; clients: ${clientUrls.join()})`,
        ),
    ];
    this.compareWithFirst(this.trees, config.id, member.appliedIndex, tree);
  }

  /** Checks that raft's configuration and the leader's progress tracker both match the member list. */
  private checkMembers(member: Member, { membership }: MemberState, id: number): void {
    const status = member.status();
    if (status === null) return;
    const name = this.nameOf(id);
    const part = (each: KnownMember): string => `${each.isLearner ? 'learner' : 'voter'} ${each.id}`;
    const listed = [
      () => msg('audit/member-list', "{member}'s list of members", { member: name }),
      membership.list().map(part),
    ] as const;
    const { voters, learners } = status.config;
    const counted = [...voters.map((each) => `voter ${each}`), ...learners.map((each) => `learner ${each}`)];
    this.compare(id, [() => msg('audit/raft', "{member}'s raft", { member: name }), counted], listed);
    if (status.role === 'leader')
      this.compare(
        id,
        [() => msg('audit/progress', "{member}'s progress", { member: name }), status.progress.map(part)],
        listed,
      );
  }

  /**
   * Checks the result of a membership change against an independent model (`applyChange`). Comparing the
   * members with each other is not enough, because they all run the same code and would share any bug.
   */
  onChange(
    member: number,
    entry: Entry,
    before: readonly ClusterMember[],
    { membership, ids }: MemberState,
  ): void {
    const change = decodeConfChange(entry.data, ids);
    const format = ({ id, isLearner, peerUrls }: MemberEntry): string =>
      `${isLearner ? 'learner' : 'voter'} ${ids.foreign(id)} (peers: ${peerUrls.join()})`;
    const wasThere = before.some(({ id }) => id === change.nodeId);
    const isGone = !wasThere && (this.removedAt.get(ids.foreign(change.nodeId)) ?? Infinity) < entry.index;
    const expected = isGone ? before : applyChange(before, change);
    if (expected.length < before.length) this.removedAt.set(ids.foreign(change.nodeId), entry.index);
    this.compare(
      member,
      [() => this.nameOf(member), membership.list().map(format)],
      [
        () => msg('audit/expected-members', 'the expected result of entry {index}', { index: entry.index }),
        expected.map(format),
      ],
    );
  }

  onInventory(member: number, index: number, held: Inventory, stored: Inventory): void {
    const name = this.nameOf(member);
    this.compare(
      member,
      [() => msg('audit/memory', "{member}'s memory", { member: name }), held],
      [() => msg('audit/backend', "{member}'s backend", { member: name }), stored],
    );
    this.compareWithFirst(this.inventories, member, index, held);
  }

  private compareWithFirst(seen: InventoriesByIndex, member: number, index: number, held: Inventory): void {
    const first = seen.get(index);
    if (first === undefined) seen.set(index, { member, held });
    else
      this.compare(
        member,
        [
          () =>
            msg('audit/member-at-entry', '{member} at entry {index}', { member: this.nameOf(member), index }),
          held,
        ],
        [() => this.nameOf(first.member), first.held],
      );
  }

  /**
   * Checks the lease heap and the watcher tree directly, because corruption there often disappears before a
   * lookup exposes it.
   */
  checkDataStructures(member: number, { lessor, watches }: MemberState): void {
    const wrong = lessor.findInconsistency() ?? watches.findInconsistency();
    if (wrong !== null)
      this.report(
        'audited',
        about('etcd:corruptStructure').msg('audit/corrupt-structure', 'on {member} {problem}', {
          member: this.nameOf(member),
          problem: wrong,
        }),
        [member],
      );
  }

  /**
   * Checks at the end of the run that each WAL segment is readable on its own, because earlier segments can
   * be purged.
   */
  checkLog(member: number, disk: Disk): void {
    const wrong = findLogProblem(disk);
    if (wrong !== null)
      this.report(
        'audited',
        about('etcd:corruptLog').msg('audit/corrupt-log', "{member}'s log is corrupt: {problem}", {
          member: this.nameOf(member),
          problem: wrong,
        }),
        [member],
      );
  }

  /**
   * Checks that iterating over the backend, including its uncommitted writes, yields the same revisions as a
   * read transaction. Snapshots and defragmentation iterate in this way, using different code from reads. The
   * check runs just after a compaction, which can empty whole pages.
   */
  checkBatch(member: number, backend: Backend): void {
    const copied: Revision[] = [];
    backend.hash((bucket, key) => bucket !== Buckets.key || copied.push(parseRevisionKey(key).revision) > 0);
    const name = this.nameOf(member);
    const [stored, inCopy] = formatDifference(changesIn(backend, true), copied);
    this.compare(
      member,
      [() => msg('audit/backend', "{member}'s backend", { member: name }), stored],
      [() => msg('audit/copy', 'a copy of it'), inCopy],
    );
  }

  /**
   * Checks that a member dropped all its auth tokens when it installed a snapshot. The log entries that the
   * snapshot replaces may have invalidated any of those tokens.
   */
  onInstalled(member: number, tokens: number): void {
    if (tokens > 0)
      this.report(
        'audited',
        about('etcd:staleTokens').msg(
          'audit/tokens-survive-snapshot',
          '{member} keeps tokens from before its snapshot',
          {
            member: this.nameOf(member),
          },
        ),
        [member],
      );
  }

  /**
   * Runs `check`, and then the expensive audits that read all keys and pages. The member must have applied
   * all committed entries.
   */
  checkAll(member: Member, config: MemberConfig, tokens: readonly TokenHolder[]): void {
    if (member.state === null) return;
    const { lessor, store, backend } = member.state;
    const name = this.nameOf(config.id);
    this.check(member, config, tokens);
    const attached = lessor
      .list()
      .flatMap(({ id, keys }) => [...keys].map((key) => `key ${key} on lease ${id}`));
    const leased = store
      .range({ kind: 'span', low: emptyByteString, high: null })
      .kvs.filter(({ lease }) => lease !== noLease)
      .map(({ key, lease }) => `key ${key} on lease ${lease}`);
    this.compare(
      config.id,
      [() => msg('audit/lessor', "{member}'s lessor", { member: name }), attached],
      [() => msg('audit/store', "{member}'s store", { member: name }), leased],
    );
    if (!store.compacting) {
      const [inIndex, stored] = formatDifference(indexed(store), changesIn(backend));
      this.compare(
        config.id,
        [() => msg('audit/index', "{member}'s index", { member: name }), inIndex],
        [() => msg('audit/backend', "{member}'s backend", { member: name }), stored],
      );
    }
    const wrong = findBackendProblem(backend);
    if (wrong !== null) this.onCorruptBackend(config.id, wrong);
  }

  /** Called when a member's database, or a backup of it, is corrupt although its disk had no fault. */
  onCorruptBackend(member: number, problem: MessageField): void {
    const description = msg('audit/corrupt-backend', "{member}'s backend is corrupt: {problem}", {
      member: this.nameOf(member),
      problem,
    });
    this.report('audited', description, [member]);
  }

  private compare(member: number, one: Holding, other: Holding): void {
    this.checkCounts.audited++;
    const mismatch = findMismatch(one, other);
    if (mismatch !== null) this.report('audited', mismatch, [member]);
  }
}

/** An inventory, with a function that names its holder. */
type Holding = readonly [holder: () => MessageField, held: Inventory];

/** Describes an item that only one of two inventories has, or returns null. */
export function findMismatch(...sides: readonly [Holding, Holding]): StructuredMessage | null {
  const [[, first], [, second]] = sides;
  if (first.length === second.length && first.every((line, at) => line === second[at])) return null;
  for (const [at, [holder, held]] of sides.entries()) {
    const [other, theirs] = sides[1 - at] as Holding;
    const known = new Set(theirs);
    const item = held.find((line) => !known.has(line));
    if (item !== undefined)
      return msg('audit/mismatch', '{holder} has {item}, but {other} does not', {
        holder: holder(),
        item,
        other: other(),
      });
  }
  return null;
}

type MemberEntry = Pick<ClusterMember, 'id' | 'isLearner' | 'peerUrls'>;

/**
 * Returns the member list after a membership change. The change is ignored if it would leave no voter, too
 * many learners, or a duplicate id or URL (etcd: ValidateConfigurationChange).
 */
function applyChange(
  before: readonly MemberEntry[],
  { type, nodeId: id, context }: ConfChange,
): readonly MemberEntry[] {
  const known = before.find((each) => each.id === id);
  const others = before.filter((each) => each !== known);
  if (type === ConfChangeType.removeNode) return others.some(({ isLearner }) => !isLearner) ? others : before;
  const requested = JSON.parse(toText(fromBytes(context)) || '{}') as {
    peerURLs?: string[] | null;
    isPromote?: boolean;
    learnersMax?: number;
  };
  if (requested.isPromote === true)
    return known === undefined ? before : [...others, { ...known, isLearner: false }];
  const peerUrls = requested.peerURLs ?? [];
  if (others.some((each) => each.peerUrls.some((url) => peerUrls.includes(url)))) return before;
  if (type === ConfChangeType.updateNode)
    return known === undefined ? before : [...others, { ...known, peerUrls }];
  const isLearner = type === ConfChangeType.addLearnerNode;
  const hasRoom =
    !isLearner || others.filter((each) => each.isLearner).length < (requested.learnersMax ?? learnersMax);
  return known === undefined && id !== 0 && hasRoom ? [...others, { id, isLearner, peerUrls }] : before;
}

/** Finds a reference to a deleted user or role. It would become valid again if the name were reused. */
function findDanglingReference(
  { users, roles }: AuthState,
  tokens: readonly TokenHolder[],
): PendingMessage<'member'> | null {
  for (const name of namesOf(users)) {
    const gone = users.get(name)?.roles.find((role) => role !== rootName && roles.get(role) === undefined);
    if (gone !== undefined)
      return (context) =>
        msg('audit/deleted-role', 'on {member}, user {user} still has the deleted role {role}', {
          ...context,
          user: name,
          role: gone,
        });
  }
  const stale = tokens.find(({ username, password }) => users.get(username)?.password !== password);
  return stale === undefined
    ? null
    : (context) =>
        msg(
          'audit/stale-token',
          'on {member}, a token of {username} is still valid after the password changed',
          {
            ...context,
            username: stale.username,
          },
        );
}

function findGuessableTokens(tokens: readonly TokenHolder[]): PendingMessage<'member'> | null {
  const secrets = new Set(tokens.map(({ secret }) => secret));
  return secrets.size < tokens.length
    ? (context) =>
        msg(
          'audit/guessable-tokens',
          'on {member}, two tokens differ only in their log index, so they are guessable',
          context,
        )
    : null;
}

function findLostCompaction({
  compacting,
  compactRevision,
  finishedCompactRevision,
}: MvccStore): PendingMessage<'member'> | null {
  if (compacting || finishedCompactRevision >= compactRevision) return null;
  return ({ member }) => describeLostCompaction(member, compactRevision);
}

/** Describes a compaction that a member has accepted, and no longer works on. */
export function describeLostCompaction(member: MessageField, compactRevision: number): StructuredMessage {
  return msg(
    'audit/lost-compaction',
    'on {member}, the compaction at revision {compactRevision} is neither finished nor scheduled',
    { member, compactRevision },
  );
}

/**
 * The maximum number of keys on which `findWrongAccess` tests each user's access. The keys are the start and
 * end keys of the granted permissions.
 */
const triedKeysMax = 16;

/** Checks a member's cached permissions for each user against a direct evaluation of the user's roles. */
function findWrongAccess(auth: AuthStore): PendingMessage<'member'> | null {
  const { enabled, revision, users, roles } = auth.records;
  if (!enabled) return null;
  const grantedTo = (names: readonly ByteString[]): Permission[] =>
    names.flatMap((name) => roles.get(name)?.keyPermission ?? []).filter(isValidPermission);
  const ends = grantedTo(namesOf(roles)).flatMap(({ key, range_end }) => [key, range_end]);
  const keys = [...new Set(ends)].slice(0, triedKeysMax);
  for (const username of namesOf(users)) {
    const held = users.get(username)?.roles ?? [];
    if (held.includes(rootName)) continue;
    const [info, granted] = [{ username, revision }, grantedTo(held)];
    for (const key of keys) {
      const types = granted.filter((each) => inRange(key, each.key, each.range_end));
      const mayRead = types.some(({ permType }) => permType === 'READ' || permType === 'READWRITE');
      const mayWrite = types.some(({ permType }) => permType === 'WRITE' || permType === 'READWRITE');
      if (
        mayRead !== (auth.checkRange(info, key) === null) ||
        mayWrite !== (auth.checkPut(info, key) === null)
      )
        return (context) =>
          msg(
            'audit/wrong-permission',
            "on {member}, the access of {username} to the key {key} does not match the user's roles",
            { ...context, username, key },
          );
    }
  }
  return null;
}

type StoredLease = Pick<Lease, 'id' | 'ttl' | 'remainingTtl'>;

type CheckpointSetting = Pick<MemberConfig, 'persistLeaseCheckpoints'>;

function inventoryOf(
  leases: readonly StoredLease[],
  auth: AuthState,
  alarms: Alarms,
  config: CheckpointSetting,
): Inventory {
  // Without persisted checkpoints, a restart forgets the remaining TTL, as in etcd.
  const left = ({ remainingTtl }: StoredLease): number => (config.persistLeaseCheckpoints ? remainingTtl : 0);
  return [
    ...leases.map((lease) => `lease ${lease.id} (${lease.ttl} s, checkpoint ${left(lease)} s)`),
    ...namesOf(auth.users).map((name) => `user ${formatRecord(auth.users.get(name))}`),
    ...namesOf(auth.roles).map((name) => `role ${formatRecord(auth.roles.get(name))}`),
    ...alarms.list('NONE').map(({ alarm, memberID }) => `alarm ${alarm} (${memberID})`),
    `auth revision ${auth.revision} (enabled: ${auth.enabled})`,
  ];
}

/** Lists the leases, users, roles and alarms of a backend. */
export function storedIn(backend: Backend, config: CheckpointSetting): Inventory {
  const alarms = new Alarms();
  alarms.recover(backend);
  const view = backend.read();
  const auth = readAuthState(view);
  view.end();
  return inventoryOf(storedLeases(backend), auth, alarms, config);
}

export function storedLeases(backend: Backend): StoredLease[] {
  const leases: StoredLease[] = [];
  const view = backend.read();
  view.visit(Buckets.lease, emptyByteString, undefined, (_key, value) => leases.push(decodeLease(value)) > 0);
  view.end();
  return leases;
}

/**
 * Lists the changes in the key index, without deletes. A delete at the compaction revision is stored only for
 * watchers, so the index may lack it.
 */
function indexed(store: MvccStore): Revision[] {
  const changes: Revision[] = [];
  store.visitHistories((_key, generations) => {
    for (const { revisions, ended } of generations)
      for (const revision of ended ? revisions.slice(0, -1) : revisions) changes.push(revision);
    return true;
  });
  return changes.sort(compareRevisions);
}

/**
 * Formats two ascending lists of revisions, starting at the first position where they differ. The lists hold
 * thousands of revisions and are usually equal, so formatting their common prefix would waste time.
 */
function formatDifference(one: readonly Revision[], other: readonly Revision[]): [Inventory, Inventory] {
  const common = Math.min(one.length, other.length);
  let same = 0;
  while (same < common && compareRevisions(one[same] as Revision, other[same] as Revision) === 0) same++;
  const format = ({ main, sub }: Revision): string => `change ${main}.${sub}`;
  return [one.slice(same).map(format), other.slice(same).map(format)];
}

function changesIn(backend: Backend, withDeletes = false): Revision[] {
  const changes: Revision[] = [];
  const view = backend.read();
  view.visit(Buckets.key, emptyByteString, undefined, (key) => {
    const { revision, tombstone } = parseRevisionKey(key);
    if (withDeletes || !tombstone) changes.push(revision);
    return true;
  });
  view.end();
  return changes;
}

/**
 * Checks that the backend's pages are consistent and that no read transaction was left open. An open read
 * transaction would prevent freed pages from being reused.
 */
function findBackendProblem(backend: Backend): MessageField | null {
  if (backend.openReaders > 0) return msg('audit/leaked-reader', 'a read transaction was never ended');
  if (backend.waitingCommits > 1)
    return msg('audit/leaked-pages', 'pages that no reader needs are not reused');
  try {
    backend.audit();
    return null;
  } catch (error) {
    if (!isStorageError(error) && !(error instanceof AssertionError)) throw error;
    return error.message;
  }
}

function findLogProblem(disk: Disk): MessageField | null {
  if (disk.list(walDirectory).filter((name) => name.endsWith('.wal')).length < 2) return null;
  let before = emptyHardState;
  for (const segment of contiguousSuffix(listSegments(disk, walDirectory))) {
    try {
      const { hardState } = readLog(disk, walDirectory, [segment], null, new NodeIdTable()).replay;
      if (hardState.term < before.term || hardState.commit < before.commit)
        return msg(
          'audit/missing-hard-state',
          '{segment} lacks the hard state with term {term} and commit index {commit}',
          {
            segment: formatSegmentName(segment),
            term: before.term,
            commit: before.commit,
          },
        );
      before = hardState;
    } catch (error) {
      if (!isStorageError(error)) throw error;
      return error.message;
    }
  }
  return null;
}
