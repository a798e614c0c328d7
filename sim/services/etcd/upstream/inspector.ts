/**
 * Inspects upstream members through etcd's API, as an operator would. At the end of a run:
 *
 * 1. `Status`: every member must have applied all entries, and be at the same revision.
 * 2. Each member must have committed that revision to its file, and have no compaction that is stuck. This
 *    takes no request, and comes before any that could make a member commit.
 * 3. `HashKV`: members of one version must have the same hash at that revision.
 * 4. `Range`: every open watch must have received the last put of each key in its range.
 * 5. All voters must list the same members, alarms, leases, users and roles. The API models also check
 *    these responses, which reveals state that every member has lost.
 *
 * A lease may expire between two of these requests, so a difference counts only if it lasts until the
 * timeout. Programs may never stop writing. With them, a member need only apply what was committed at the
 * first comparison, and the hashes are those of the latest revision that all members have.
 */
import type { ClientRequest, ClientResponse, ResponseBodies } from '../../../../core/api/rpcs.ts';
import { bodyOf } from '../../../../core/api/wire.ts';
import { type ByteString, compareStrings } from '../../../../core/base/bytes.ts';
import { endOfKeys } from '../../../../core/client/keys.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import type { KeyValue } from '../../../../core/store/mvcc/revision.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { formatRecord } from '../../../base/format_values.ts';
import { UsageError } from '../../../base/usage_error.ts';
import { isForwarded } from '../checkers/api/exchanges.ts';
import { firstKeyOf, inRange } from '../checkers/history/etcd_history.ts';
import type { ClusterInspector } from '../cluster/instance.ts';
import { type CatchUpGoal, describeSilentWatch, receivedRevision } from '../cluster/recovery.ts';
import type { InvariantName } from '../invariants/invariants.ts';
import { Channel } from './channel.ts';
import { needsCredentials, type UpstreamCluster } from './cluster.ts';
import type { IssueFilter } from './issue_filter.ts';
import type { UpstreamMachine } from './machine.ts';
import type { RecoveryScript } from '../../../run/recovery/goals.ts';
import { waitAtMost } from '../../../run/recovery/steps.ts';
import { about } from '../../../trace/subject.ts';

const pollMs = 250;
const allKeys = { key: endOfKeys, range_end: endOfKeys };
const readAll = { kind: 'range', range: { ...allKeys, serializable: true } } as const;

/** The alarms come first: that request goes through the log, so the others find the member up to date. */
const listings: readonly ClientRequest[] = [
  { kind: 'alarm', alarm: { action: 'GET' } },
  { kind: 'member_list', member_list: {} },
  { kind: 'lease_leases', lease_leases: {} },
  { kind: 'user_list', user_list: {} },
  { kind: 'role_list', role_list: {} },
];

/** A member with its response. */
type Reply<Kind extends keyof ResponseBodies> = ResponseBodies[Kind] & { readonly member: string };

/** A difference between the members that one round of requests found. */
interface Difference {
  readonly description: StructuredMessage;
  /** Set if members that have applied the same entries have different data, or one has left work undone. */
  readonly violates?: InvariantName;
  /** The members that a violation is about (default: all). */
  readonly members?: readonly number[];
  /** The revisions that watches are behind, in total. etcd serves those watches in no fixed order. */
  readonly watchLag?: number;
}

/** Ends a round early, because a member did not respond with what was requested. */
class NoReply extends Error {
  readonly member: string;
  readonly response: ClientResponse | null;

  constructor(member: string, response: ClientResponse | null) {
    super(response?.kind === 'error' ? response.message : 'no response');
    this.member = member;
    this.response = response;
  }
}

/** The inspector of one run. */
export class UpstreamInspector implements ClusterInspector {
  /** Whether the final checks were impossible, because auth was enabled and root's password is unknown. */
  isLockedOut = false;
  private readonly cluster: UpstreamCluster;
  /** The keys as of `revision`. Null until some member has returned them. */
  private mirror: {
    readonly eras: number;
    revision: number;
    readonly pairs: Map<ByteString, KeyValue>;
  } | null = null;
  /** The machines whose changes reach the mirror, or will once they respond. */
  private readonly followed = new Set<UpstreamMachine>();
  private readonly issues: IssueFilter;
  private readonly hasPrograms: boolean;
  /** How far the cluster was at the first comparison. Only used with programs. */
  private cutoff: { readonly committed: number; readonly revision: number } | undefined;

  /**
   * With programs, `readKeys` works throughout the run. That takes a watch on every member, which costs CPU
   * time.
   */
  constructor(cluster: UpstreamCluster, hasPrograms: boolean, issues: IssueFilter) {
    this.cluster = cluster;
    this.issues = issues;
    this.hasPrograms = hasPrograms;
    if (!hasPrograms) return;
    this.setMirror(0, []);
    cluster.clusterState.world.observe(() => {
      for (const machine of cluster.processes)
        if (machine.serves && !this.followed.has(machine)) this.follow(machine);
    });
  }

  // --- Reading the keys

  readKeys(): readonly KeyValue[] {
    if (this.mirror !== null && !this.isLockedOut)
      return [...this.mirror.pairs.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
    throw new UsageError(
      "keys() is not applicable here: upstream etcd's keys can be read only if auth is disabled or root has a password, and without programs only in `check`. Read them with a client.",
    );
  }

  readKeysOf(member: number): readonly KeyValue[] {
    const { cluster } = this;
    const { scheduler, world } = cluster.clusterState;
    let response = undefined as ClientResponse | null | undefined;
    // The member's usual connection may have had a segment in flight when the run ended.
    (cluster.processes[member - 1] as UpstreamMachine).channel = new Channel(world, member);
    cluster.request(member, readAll, -1, (received) => (response = received));
    cluster.run(
      scheduler.nowNs + cluster.clusterState.timing.adminMs * nsPerMs,
      () => response !== undefined,
    );
    if (response?.kind === 'range') return response.range.kvs;
    const problem = response?.kind === 'error' ? response.message : 'it is paused, or does not serve clients';
    throw new UsageError(`${world.nameOf(member)}: ${problem}.`);
  }

  private setMirror(revision: number, kvs: readonly KeyValue[]): void {
    const { length: eras } = this.cluster.eras;
    // A restore takes the revision back.
    if (this.mirror?.eras !== eras || revision >= this.mirror.revision)
      this.mirror = { eras, revision, pairs: new Map(kvs.map((kv) => [kv.key, kv])) };
  }

  /** Reads all keys of a member and watches them from there on. It starts over if the watch ends. */
  private follow(machine: UpstreamMachine): void {
    const { cluster, followed } = this;
    const retry = (): void =>
      cluster.clusterState.world.after(pollMs * nsPerMs, () => followed.delete(machine));
    followed.add(machine);
    cluster.request(machine.number, readAll, -1, (range) => {
      this.isLockedOut = needsCredentials(range);
      if (range?.kind !== 'range') return retry();
      const { header, kvs } = range.range;
      this.setMirror(header.revision, kvs);
      const watch = machine.channel.watch(machine.number, { token: cluster.rootToken }, Infinity, {
        onClosed: retry,
        onResponse: ({ events, canceled }) => {
          const { mirror } = this;
          if (canceled) watch.cancel();
          if (canceled || mirror === null) return retry();
          for (const { type, kv } of events.filter((event) => event.kv.mod_revision > mirror.revision)) {
            if (type === 'PUT') mirror.pairs.set(kv.key, kv);
            else mirror.pairs.delete(kv.key);
            mirror.revision = kv.mod_revision;
          }
        },
      });
      watch.send({ kind: 'create', create: { ...allKeys, start_revision: header.revision + 1 } });
    });
  }

  // --- The final checks

  explainNoProgress(): StructuredMessage[] {
    return this.cluster.members.map((number) => {
      const { member, latest } = this.cluster.processes[number - 1] as UpstreamMachine;
      const name = `n${number}`;
      return member === null
        ? msg('upstream/member-down', '{member} is down: {reason}', {
            member: name,
            reason: latest?.failure ?? '-',
          })
        : msg(
            'upstream/member-state',
            '{member} is {role} in term {term}, and has committed {index} entries',
            {
              member: name,
              role: member.role,
              term: member.term,
              index: member.commitIndex,
            },
          );
    });
  }

  *converge(catchUp: CatchUpGoal): RecoveryScript<StructuredMessage | null> {
    const { cluster } = this;
    const { invariants } = cluster.clusterState;
    const compare = () => this.findDifference();
    let difference = yield* compare();
    function* probe(): RecoveryScript<void> {
      yield waitAtMost(pollMs);
      difference = yield* compare();
    }
    yield catchUp({ isMet: () => difference === null, probe }, () => difference?.watchLag ?? 0);
    if (difference?.violates === undefined) return difference?.description ?? null;
    invariants.violate(difference.violates, difference.description, difference.members ?? cluster.members);
    cluster.traceViolations();
    return difference.description;
  }

  /**
   * Adds a linearizable read of all keys to the history. It reveals a lost write even if no program has used
   * the cluster since.
   */
  *recordFinalRead(): RecoveryScript<void> {
    const { clusterState, processes, programCalls } = this.cluster;
    const machine = processes.find(
      ({ number, serves }) => serves && clusterState.roster.voters.includes(number),
    );
    if (machine === undefined || this.isLockedOut) return;
    // The history does not have the simulator's login.
    if (this.cluster.rootToken !== undefined) return;
    const request = { kind: 'range', range: allKeys } as const;
    const complete = programCalls.recorder.begin(request, {
      id: clusterState.world.nextOperationId(),
      client: 'detcd',
      server: machine.number,
      isInspection: true,
      event: clusterState.world.addEvent('note', `n${machine.number} receives the final read of all keys`),
      token: undefined,
    });
    try {
      for (const range of yield* this.requestAll<'range'>([machine], request))
        complete({ kind: 'range', range });
    } catch (error) {
      if (!(error instanceof NoReply)) throw error;
    }
  }

  private *findDifference(): RecoveryScript<Difference | null> {
    const { members, processes, copies } = this.cluster;
    // Skip members that are down if they are excused, or were added but never started.
    const machines = processes.filter(
      ({ number, isUp, incarnation }) =>
        members.includes(number) && (isUp || (incarnation > 0 && !copies.lostMembers().includes(number))),
    );
    // A known panic excuses a member that is down, but no difference between the others.
    const down = machines.find(({ isUp, knownPanic }) => !isUp && knownPanic === null);
    const difference = yield* this.tryToCompare(machines.filter(({ isUp }) => isUp));
    if (down === undefined || difference?.violates !== undefined) return difference;
    return {
      description: about('etcd:memberDown').msg('convergence/member-down', '{member} is not running', {
        member: `n${down.number}`,
      }),
    };
  }

  private *tryToCompare(machines: readonly UpstreamMachine[]): RecoveryScript<Difference | null> {
    try {
      return yield* this.compareMembers(machines);
    } catch (error) {
      if (!(error instanceof NoReply)) throw error;
      const { member, message: reason, response } = error;
      this.isLockedOut = needsCredentials(response);
      if (this.isLockedOut) return null;
      return {
        description: msg('upstream/no-reply', '{member} does not report its state: {reason}', {
          member,
          reason,
        }),
      };
    }
  }

  private *compareMembers(machines: readonly UpstreamMachine[]): RecoveryScript<Difference | null> {
    const statuses = yield* this.readStatuses(machines);
    if (statuses.length === 0) return null;
    const revision = Math.min(...statuses.map(({ header }) => header.revision));
    const committed = Math.max(...statuses.map(({ raftIndex }) => raftIndex));
    if (this.hasPrograms) this.cutoff ??= { committed, revision };
    const lag = findLag(statuses, this.cutoff?.committed ?? committed);
    if (lag !== null) return lag;
    for (const machine of machines) machine.appliedRevision = revision;
    const isQuiet = statuses.every(({ raftAppliedIndex }) => raftAppliedIndex === committed);
    // Learners reject the remaining requests.
    const voters = machines.filter((_, at) => statuses[at]?.isLearner === false);
    return (
      (isQuiet ? compareRevisions(statuses) : null) ??
      this.findPendingWork(machines, this.cutoff?.revision ?? revision) ??
      (yield* this.compareHashes(voters, revision)) ??
      (yield* this.findSilentWatch(voters.slice(0, 1), this.cutoff?.revision ?? Infinity)) ??
      (yield* this.compareListings(voters))
    );
  }

  private findPendingWork(machines: readonly UpstreamMachine[], revision: number): Difference | null {
    const { clusterState } = this.cluster;
    // A member may postpone a commit by this much, and with it the record that a compaction has finished.
    const intervalMs = clusterState.knob('batchIntervalMs');
    if (2 * intervalMs > clusterState.timing.catchUpMs) return null;
    // Almost every run ends with an uncommitted revision, so a long wait for that would cost CPU time.
    const due = intervalMs > pollMs ? 0 : revision;
    for (const { number, database } of machines) {
      const pending = database.findPendingWork(due, clusterState.scheduler.nowNs, pollMs * nsPerMs);
      if (pending !== null) return { ...pending, members: [number] };
    }
    return null;
  }

  private *compareListings(machines: readonly UpstreamMachine[]): RecoveryScript<Difference | null> {
    const requests = [...listings];
    for (const request of requests) {
      // Every member would forward this request to the leader.
      const replies = yield* this.requestAll(isForwarded(request) ? machines.slice(0, 1) : machines, request);
      const [first, ...others] = replies.map((reply) => ({ member: reply.member, items: itemsOf(reply) }));
      if (first === undefined) break;
      const violates = request.kind === 'member_list' ? 'oneMembership' : 'audited';
      this.cluster.clusterState.invariants.checkCounts[violates]++;
      const odd = others.find(({ items }) => items !== first.items);
      if (odd !== undefined) {
        const description = msg(
          'upstream/listing-differs',
          '{member} responds to a {request} with {items}, but {other} with {otherItems}',
          {
            ...odd,
            request: request.kind.replaceAll('_', ' '),
            other: first.member,
            otherItems: first.items,
          },
        );
        return { description, violates };
      }
      if (listings.includes(request)) requests.push(...replies.slice(0, 1).flatMap(detailRequestsOf));
    }
    return null;
  }

  /** Requests each member's status, and corrects an applied index that a snapshot has left stale. */
  private *readStatuses(machines: readonly UpstreamMachine[]): RecoveryScript<Reply<'status'>[]> {
    return (yield* this.requestAll<'status'>(machines, { kind: 'status', status: {} })).map((status, at) => {
      const installedIndex = machines[at]?.member?.installedIndex ?? 0;
      const isStale = status.raftAppliedIndex < installedIndex && this.issues.avoids('indexAfterSnapshot');
      return isStale ? { ...status, raftAppliedIndex: installedIndex } : status;
    });
  }

  /**
   * Releases hash the tombstones at a compacted revision differently, so only equal versions are compared.
   */
  private *compareHashes(
    machines: readonly UpstreamMachine[],
    revision: number,
  ): RecoveryScript<Difference | null> {
    const hashes = yield* this.requestAll<'hash_kv'>(machines, { kind: 'hash_kv', hash_kv: { revision } });
    for (const [at, { member, hash, compact_revision: compacted }] of hashes.entries()) {
      const other = hashes.find((_, i) => machines[i]?.version === machines[at]?.version);
      if (other === undefined || other.member === member) continue;
      // For the revision of a compaction, a member that has not restarted since returns the hash from before
      // it.
      if (compacted !== other.compact_revision && Math.max(compacted, other.compact_revision) === revision)
        continue;
      this.cluster.clusterState.invariants.checkCounts.equalHashes++;
      if (other.hash === hash && other.compact_revision === compacted) continue;
      const description = msg(
        'upstream/hash-differs',
        'at revision {revision}, {member} has the hash {hash} (compacted up to {compacted}), but {other} has {otherHash} ({otherCompacted})',
        {
          revision,
          member,
          hash,
          compacted,
          other: other.member,
          otherHash: other.hash,
          otherCompacted: other.compact_revision,
        },
      );
      return { description, violates: 'equalHashes' };
    }
    return null;
  }

  private *findSilentWatch(
    machines: readonly UpstreamMachine[],
    revisionMax: number,
  ): RecoveryScript<Difference | null> {
    let [description, watchLag] = [null as StructuredMessage | null, 0];
    for (const { header, kvs } of yield* this.requestAll<'range'>(machines, readAll)) {
      this.setMirror(header.revision, kvs);
      for (const watch of this.cluster.clients.flatMap(({ openWatches }) => openWatches)) {
        const { request } = watch;
        const received = request.filters?.includes('NOPUT') === true ? null : receivedRevision(watch);
        const missing = kvs.find(
          (kv) =>
            kv.mod_revision > (received ?? Infinity) &&
            kv.mod_revision <= revisionMax &&
            inRange(kv.key, firstKeyOf(request), request.range_end),
        );
        if (missing === undefined) continue;
        description ??= describeSilentWatch(watch, missing.mod_revision);
        watchLag += Math.min(header.revision, revisionMax) - (received ?? 0);
      }
    }
    return description && { description, watchLag };
  }

  /** Sends all machines the request, and waits until they have responded. Throws NoReply. */
  private *requestAll<Kind extends keyof ResponseBodies>(
    machines: readonly UpstreamMachine[],
    request: ClientRequest & { readonly kind: Kind },
  ): RecoveryScript<Reply<Kind>[]> {
    const { cluster } = this;
    const responses = new Map<number, ClientResponse | null>();
    for (const { number } of machines)
      cluster.request(number, request, -1, (each) => responses.set(number, each));
    yield waitAtMost(2 * cluster.clusterState.timing.roundMs, () => responses.size === machines.length);
    return machines.map(({ number }) => {
      const [member, response = null] = [`n${number}`, responses.get(number)];
      if (response === null || response.kind === 'error') throw new NoReply(member, response);
      return { ...(bodyOf(response) as ResponseBodies[Kind]), member };
    });
  }
}

/** Formats the elements of a response's lists, in an order that does not depend on the member. */
function itemsOf(reply: object): string {
  const items = Object.values(reply).filter(Array.isArray).flat();
  return `[${items.map(formatRecord).sort(compareStrings).join(', ')}]`;
}

/** Returns a request for each lease, user or role of a listing. */
function detailRequestsOf(reply: Reply<keyof ResponseBodies>): ClientRequest[] {
  if ('leases' in reply)
    return reply.leases.map(({ ID }) => ({
      kind: 'lease_time_to_live',
      lease_time_to_live: { ID, keys: true },
    }));
  if ('users' in reply) return reply.users.map((name) => ({ kind: 'user_get', user_get: { name } }));
  return 'roles' in reply ? reply.roles.map((role) => ({ kind: 'role_get', role_get: { role } })) : [];
}

/** Finds a member that has not applied the entry `index`. */
function findLag(statuses: readonly Reply<'status'>[], index: number): Difference | null {
  const behind = statuses.find(({ raftAppliedIndex }) => raftAppliedIndex < index);
  if (behind === undefined) return null;
  const { member, raftAppliedIndex: appliedIndex } = behind;
  const other = statuses.find(({ raftAppliedIndex }) => raftAppliedIndex > appliedIndex);
  return {
    description:
      other === undefined
        ? msg('convergence/unapplied-entries', '{member} has not applied all committed entries', { member })
        : msg(
            'convergence/applied-index-differs',
            '{member} has applied {appliedIndex} entries, but {other} has applied {otherIndex}',
            { member, appliedIndex, other: other.member, otherIndex: other.raftAppliedIndex },
          ),
  };
}

/** Compares the revisions of members that have applied the same entries. */
function compareRevisions([first, ...others]: readonly Reply<'status'>[]): Difference | null {
  const odd = others.find(({ header }) => header.revision !== first?.header.revision);
  if (first === undefined || odd === undefined) return null;
  const description = msg(
    'upstream/revision-differs',
    '{member} is at revision {revision} and {other} at {otherRevision}, although both have applied {index} entries',
    {
      member: odd.member,
      revision: odd.header.revision,
      other: first.member,
      otherRevision: first.header.revision,
      index: first.raftAppliedIndex,
    },
  );
  return { description, violates: 'equalHashes' };
}
