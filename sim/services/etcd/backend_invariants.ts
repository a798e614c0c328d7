/**
 * Audits. Beside its keys a member holds leases, users, roles and alarms, each twice: in memory, which answers, and in the backend, which is all
 * that a start or a snapshot's receiver has. Where the two part, clients notice only after the right crash and the right question:
 *
 *     entry 40 revokes lease 7      n2's memory: no lease      n2's backend: lease 7      broken, long before n2 starts again and has it back
 *     n3 installs entry 90          n3's memory: NOSPACE       n1 at entry 90: no alarm   broken, before n3 refuses what n1 applies
 *
 * So both are read and compared, and with what others held at the same entry: every second, at each start and after each snapshot. What takes
 * reading all keys or pages is looked at once, when the run is over.
 */
import type { Permission } from '../../../core/api/auth.ts';
import { AssertionError } from '../../../core/base/assert.ts';
import { type ByteString, emptyByteString, fromBytes, toText } from '../../../core/base/bytes.ts';
import { NodeIdTable } from '../../../core/base/ids.ts';
import { learnersMax } from '../../../core/limits.ts';
import type { Disk } from '../../../core/ports.ts';
import { emptyHardState, type Entry } from '../../../core/raft/entry.ts';
import { type ConfChange, ConfChangeType } from '../../../core/raft/membership.ts';
import { decodeConfChange } from '../../../core/raft/wire.ts';
import { isOfTheDisk } from '../../../core/server/apply.ts';
import { walDirectory } from '../../../core/server/boot.ts';
import type { MemberConfig } from '../../../core/server/config.ts';
import type { Member } from '../../../core/server/member.ts';
import { Alarms, type ClusterMember, type MemberState } from '../../../core/server/state.ts';
import type { Backend } from '../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../core/storage/backend/bucket_names.ts';
import { formatSegmentName } from '../../../core/storage/wal/record.ts';
import { lastRow, listSegments } from '../../../core/storage/wal/recover.ts';
import { readLog } from '../../../core/storage/wal/replay.ts';
import { isValidPermission } from '../../../core/store/auth/permissions.ts';
import { type AuthState, namesOf, readAuthState, rootName } from '../../../core/store/auth/records.ts';
import type { AuthStore } from '../../../core/store/auth/store.ts';
import { decodeLease, type Lease } from '../../../core/store/lease/lease.ts';
import {
  compareRevisions,
  noLease,
  parseRevisionKey,
  type Revision,
} from '../../../core/store/mvcc/revision.ts';
import type { MvccStore } from '../../../core/store/mvcc/store.ts';
import { inRange } from './checkers/history/etcd_history.ts';
import type { KnownMember } from './quorum_invariants.ts';
import { msg, type MessageField, type PendingMessage, type StructuredMessage } from '../../base/message.ts';
import type { Property } from '../../trace/violation.ts';

export const auditGuarantees = {
  audited: {
    id: 'etcd/memory-matches-backend',
    guarantee:
      'The leases, users, roles and alarms in a member’s memory are those in its backend, and those of every member at the same entry; each page of the backend is in use or free (etcd: the backend is the state machine).',
  },
} as const satisfies Record<string, Property>;

type Tell = (invariant: 'audited', description: StructuredMessage, members: readonly number[]) => void;

/** What is held, a line for each thing. */
type Inventory = readonly string[];

/** By entry: what the first one held who was audited there. */
type Seen = Map<number, { readonly member: number; readonly held: Inventory }>;

/** Whom a token was given to, and the hash of the password that he had then. */
export interface TokenHolder {
  readonly username: ByteString;
  readonly password: ByteString | undefined;
  /** The part of the token that is not its entry's index. */
  readonly secret: ByteString;
}

export class Audit {
  private readonly nameOf: (member: number) => string;
  private readonly tell: Tell;
  private readonly looked: Record<'audited', number>;
  private readonly inventories: Seen = new Map();
  private readonly trees: Seen = new Map();
  /** By member: the entry that removed it. It never comes back. */
  private readonly removedAt = new Map<bigint, number>();

  constructor(nameOf: (member: number) => string, tell: Tell, looked: Record<'audited', number>) {
    this.nameOf = nameOf;
    this.tell = tell;
    this.looked = looked;
  }

  /** Between two inputs of a member whose disk has done nothing wrong. `tokens`: those that it knows. */
  look(member: Member, config: MemberConfig, tokens: readonly TokenHolder[]): void {
    const { state } = member;
    if (state === null) return;
    const { index } = state.consistentIndex.position;
    const held = inventoryOf(state.lessor.list(), state.auth.records, state.alarms, config);
    this.onInventory(config.id, index, held, storedIn(state.backend, config));
    const loose =
      looseEnd(state.auth.records, tokens) ??
      guessable(tokens) ??
      wrongAccess(state.auth) ??
      lostCompaction(state.store);
    if (loose !== null) this.tell('audited', loose({ member: this.nameOf(config.id) }), [config.id]);
    // Raft takes a snapshot's voters before the member has installed it.
    if (member.appliedIndex === member.commitIndex) this.lookAtMembers(member, state, config.id);
    // These follow the log that is replayed, not the backend. As in etcd, a snapshot has no name that its member has not published.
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
    this.agree(this.trees, config.id, member.appliedIndex, tree);
  }

  /** Raft says twice who votes, and the member once more. */
  private lookAtMembers(member: Member, { membership }: MemberState, id: number): void {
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

  /** It has just applied this change of the members. All would make the same mistake, so to agree is not enough. */
  onChange(
    member: number,
    entry: Entry,
    before: readonly ClusterMember[],
    { membership, ids }: MemberState,
  ): void {
    const change = decodeConfChange(entry.data, ids);
    const words = ({ id, isLearner, peerUrls }: Seat): string =>
      `${isLearner ? 'learner' : 'voter'} ${ids.foreign(id)} (peers: ${peerUrls.join()})`;
    const wasThere = before.some(({ id }) => id === change.nodeId);
    const isGone = !wasThere && (this.removedAt.get(ids.foreign(change.nodeId)) ?? Infinity) < entry.index;
    const owed = isGone ? before : changed(before, change);
    if (owed.length < before.length) this.removedAt.set(ids.foreign(change.nodeId), entry.index);
    this.compare(
      member,
      [() => this.nameOf(member), membership.list().map(words)],
      [
        () => msg('audit/expected-members', 'what follows from entry {index}', { index: entry.index }),
        owed.map(words),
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
    this.agree(this.inventories, member, index, held);
  }

  private agree(seen: Seen, member: number, index: number, held: Inventory): void {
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

  /** A heap or a tree that is out of order is mostly in order again before anything is looked for in it. */
  lookAtOrder(member: number, { lessor, watches }: MemberState): void {
    const wrong = lessor.disorder() ?? watches.disorder();
    if (wrong !== null)
      this.tell(
        'audited',
        msg('audit/corrupt-structure', 'on {member} {problem}', {
          member: this.nameOf(member),
          problem: wrong,
        }),
        [member],
      );
  }

  /** When the run is over. Those before a file of the log may be removed, and those behind it are not there yet: each must do alone. */
  lookAtLog(member: number, disk: Disk): void {
    const wrong = wrongInLog(disk);
    if (wrong !== null)
      this.tell(
        'audited',
        msg('audit/corrupt-log', "{member}'s log is not in order: {problem}", {
          member: this.nameOf(member),
          problem: wrong,
        }),
        [member],
      );
  }

  /** A snapshot and a defragmentation copy the batch, in which a compaction has just emptied whole pages. Readers go another way. */
  lookAtBatch(member: number, backend: Backend): void {
    const copied: Revision[] = [];
    backend.hash((bucket, key) => bucket !== Buckets.key || copied.push(parseRevisionKey(key).revision) > 0);
    const name = this.nameOf(member);
    const [stored, inCopy] = whereApart(changesIn(backend, true), copied);
    this.compare(
      member,
      [() => msg('audit/backend', "{member}'s backend", { member: name }), stored],
      [() => msg('audit/copy', 'a copy of it'), inCopy],
    );
  }

  /** A snapshot has taken the place of entries that may have ended any of its tokens. */
  onInstalled(member: number, tokens: number): void {
    if (tokens > 0)
      this.tell(
        'audited',
        msg('audit/tokens-survive-snapshot', '{member} keeps tokens from before its snapshot', {
          member: this.nameOf(member),
        }),
        [member],
      );
  }

  /** All that can be looked at, when it has applied all that there is. */
  lookAtAll(member: Member, config: MemberConfig, tokens: readonly TokenHolder[]): void {
    if (member.state === null) return;
    const { lessor, store, backend } = member.state;
    const name = this.nameOf(config.id);
    this.look(member, config, tokens);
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
      const [inIndex, stored] = whereApart(indexed(store), changesIn(backend));
      this.compare(
        config.id,
        [() => msg('audit/index', "{member}'s index", { member: name }), inIndex],
        [() => msg('audit/backend', "{member}'s backend", { member: name }), stored],
      );
    }
    const wrong = wrongIn(backend);
    if (wrong !== null)
      this.tell(
        'audited',
        msg('audit/corrupt-backend', "{member}'s backend is not in order: {problem}", {
          member: name,
          problem: wrong,
        }),
        [config.id],
      );
  }

  private compare(
    member: number,
    ...sides: readonly (readonly [holder: () => MessageField, held: Inventory])[]
  ): void {
    this.looked.audited++;
    const [first = [], second = []] = sides.map(([, held]) => held);
    if (first.length === second.length && first.every((line, at) => line === second[at])) return;
    for (const [at, [holder, held]] of sides.entries()) {
      const [other, theirs = []] = sides[1 - at] ?? [];
      const known = new Set(theirs);
      const alone = held.find((line) => !known.has(line));
      if (alone !== undefined)
        return this.tell(
          'audited',
          msg('audit/mismatch', '{holder} has {item}, and {other} has not', {
            holder: holder(),
            item: alone,
            other: other?.() ?? '',
          }),
          [member],
        );
    }
  }
}

type Seat = Pick<ClusterMember, 'id' | 'isLearner' | 'peerUrls'>;

/** The members after a change; as before, if there would be no voter, too many learners, or two of one id or URL (etcd: ValidateConfigurationChange). */
function changed(before: readonly Seat[], { type, nodeId: id, context }: ConfChange): readonly Seat[] {
  const known = before.find((each) => each.id === id);
  const others = before.filter((each) => each !== known);
  if (type === ConfChangeType.removeNode) return others.some(({ isLearner }) => !isLearner) ? others : before;
  const asked = JSON.parse(toText(fromBytes(context)) || '{}') as {
    peerURLs?: string[] | null;
    isPromote?: boolean;
  };
  if (asked.isPromote === true)
    return known === undefined ? before : [...others, { ...known, isLearner: false }];
  const peerUrls = asked.peerURLs ?? [];
  if (others.some((each) => each.peerUrls.some((url) => peerUrls.includes(url)))) return before;
  if (type === ConfChangeType.updateNode)
    return known === undefined ? before : [...others, { ...known, peerUrls }];
  const isLearner = type === ConfChangeType.addLearnerNode;
  const hasRoom = !isLearner || others.filter((each) => each.isLearner).length < learnersMax;
  return known === undefined && id !== 0 && hasRoom ? [...others, { id, isLearner, peerUrls }] : before;
}

/** What names a user or a role that is gone: it would count again for the next one of that name. */
function looseEnd(
  { users, roles }: AuthState,
  tokens: readonly TokenHolder[],
): PendingMessage<'member'> | null {
  for (const name of namesOf(users)) {
    const gone = users.get(name)?.roles.find((role) => role !== rootName && roles.get(role) === undefined);
    if (gone !== undefined)
      return (context) =>
        msg('audit/deleted-role', 'on {member} user {user} has the role {role}, which is gone', {
          ...context,
          user: name,
          role: gone,
        });
  }
  const stale = tokens.find(({ username, password }) => users.get(username)?.password !== password);
  return stale === undefined
    ? null
    : (context) =>
        msg('audit/stale-token', 'on {member} a token of {username} has outlived his password', {
          ...context,
          username: stale.username,
        });
}

function guessable(tokens: readonly TokenHolder[]): PendingMessage<'member'> | null {
  const secrets = new Set(tokens.map(({ secret }) => secret));
  return secrets.size < tokens.length
    ? (context) =>
        msg('audit/guessable-tokens', 'on {member} two tokens differ only by their numbers', context)
    : null;
}

function lostCompaction({
  compacting,
  compactRevision,
  finishedCompactRevision,
}: MvccStore): PendingMessage<'member'> | null {
  if (compacting || finishedCompactRevision >= compactRevision) return null;
  return (context) =>
    msg(
      'audit/lost-compaction',
      'on {member} the compaction at revision {compactRevision} is neither done nor planned',
      { ...context, compactRevision },
    );
}

/** So many keys are tried of those at which permissions begin or end. */
const triedKeysMax = 16;

/** A member keeps what it has worked out about a user. Here it is worked out anew, permission by permission. */
function wrongAccess(auth: AuthStore): PendingMessage<'member'> | null {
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
            'on {member} what {username} may do to the key {key} is not what his roles say',
            { ...context, username, key },
          );
    }
  }
  return null;
}

type StoredLease = Pick<Lease, 'id' | 'ttl' | 'remainingTtl'>;

function inventoryOf(
  leases: readonly StoredLease[],
  auth: AuthState,
  alarms: Alarms,
  config: MemberConfig,
): Inventory {
  // Otherwise a start forgets the time left, as in etcd.
  const left = ({ remainingTtl }: StoredLease): number => (config.persistLeaseCheckpoints ? remainingTtl : 0);
  return [
    ...leases.map((lease) => `lease ${lease.id} (${lease.ttl} s, checkpoint ${left(lease)} s)`),
    ...namesOf(auth.users).map((name) => `user ${JSON.stringify(auth.users.get(name))}`),
    ...namesOf(auth.roles).map((name) => `role ${JSON.stringify(auth.roles.get(name))}`),
    ...alarms.list('NONE').map(({ alarm, memberID }) => `alarm ${alarm} (${memberID})`),
    `auth revision ${auth.revision} (enabled: ${auth.enabled})`,
  ];
}

function storedIn(backend: Backend, config: MemberConfig): Inventory {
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

/** Without the deletes: the one at a compaction's own revision is stored for watchers, and no read needs it. */
function indexed(store: MvccStore): Revision[] {
  const changes: Revision[] = [];
  store.visitHistories((_key, generations) => {
    for (const { revisions, ended } of generations)
      for (const revision of ended ? revisions.slice(0, -1) : revisions) changes.push(revision);
    return true;
  });
  return changes.sort(compareRevisions);
}

/** Of two ascending lists: from where they differ, in words. They have thousands of changes, and mostly no words are needed. */
function whereApart(one: readonly Revision[], other: readonly Revision[]): [Inventory, Inventory] {
  const common = Math.min(one.length, other.length);
  let same = 0;
  while (same < common && compareRevisions(one[same] as Revision, other[same] as Revision) === 0) same++;
  const words = ({ main, sub }: Revision): string => `change ${main}.${sub}`;
  return [one.slice(same).map(words), other.slice(same).map(words)];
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

/** A reader that never ends keeps all later pages from being used again. */
function wrongIn(backend: Backend): MessageField | null {
  if (backend.openReaders > 0) return msg('audit/leaked-reader', 'a read of it has never ended');
  if (backend.waitingCommits > 1)
    return msg('audit/leaked-pages', 'pages that nobody reads are not used again');
  try {
    backend.audit();
    return null;
  } catch (error) {
    if (!isOfTheDisk(error) && !(error instanceof AssertionError)) throw error;
    return error.message;
  }
}

function wrongInLog(disk: Disk): MessageField | null {
  if (disk.list(walDirectory).filter((name) => name.endsWith('.wal')).length < 2) return null;
  let before = emptyHardState;
  for (const segment of lastRow(listSegments(disk, walDirectory))) {
    try {
      const { hardState } = readLog(disk, walDirectory, [segment], null, new NodeIdTable()).replay;
      if (hardState.term < before.term || hardState.commit < before.commit)
        return msg('audit/missing-hard-state', '{segment} does not tell of term {term} and entry {commit}', {
          segment: formatSegmentName(segment),
          term: before.term,
          commit: before.commit,
        });
      before = hardState;
    } catch (error) {
      if (!isOfTheDisk(error)) throw error;
      return error.message;
    }
  }
  return null;
}
