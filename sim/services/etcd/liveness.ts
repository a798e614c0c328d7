/**
 * Why a cluster does not go on, a line for each member and for each client that can't reach somebody: what it is, and for whom or what it
 * waits. It is told from how the world is, not from what members believe of each other.
 *
 *     n1 leads term 3, entry 9 needs 2 of 3 and is on n1: n2 is down: it lost power; n3 can not answer: the link from n1 to n3 is cut
 *
 * And what must happen in time during a run. A duty is asked for only while nothing stands in the way, and its time begins anew whenever something
 * does, or as soon as there is progress:
 *
 *     0 s  n2 is behind n1     1 s  n2's disk stands still     3 s  it goes on     13 s  n2 is where it was: broken (10 s)
 *
 * A timeout is never a false answer, so no history objects to a member that leaves some requests lying. But when nothing at all has gone wrong
 * for a while (`Calm`), a request that comes is answered at once.
 *
 * Chores are duties that concern a member alone, and that no client misses before a disk is full or a start takes an hour.
 */
import { type ClientRequest, isAuthRequest } from '../../../core/api/rpcs.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { MessageType } from '../../../core/raft/message.ts';
import { snapDirectory, walDirectory } from '../../../core/server/boot.ts';
import type { MemberConfig } from '../../../core/server/config.ts';
import type { MemberState } from '../../../core/server/state.ts';
import { argument, Kind } from '../../trace/kinds.ts';
import { defaultDiskLatency, isFaultless } from '../../world/disk/faults.ts';
import { defaultLinks } from '../../world/network.ts';
import type { Cluster } from './cluster.ts';
import type { MemberProcess } from './process.ts';
import { msg, type MessageField, type PendingMessage, type StructuredMessage } from '../../base/message.ts';

export function whoWaits(cluster: Cluster): StructuredMessage[] {
  return new Waiting(cluster).lines();
}

class Waiting {
  private readonly cluster: Cluster;
  private readonly voters: readonly number[];
  private readonly majority: number;
  /** Links that are cut or hold what is sent, as `from->to`. */
  private readonly disturbed: ReadonlySet<string>;

  constructor(cluster: Cluster) {
    const { network, roster } = cluster.world;
    this.cluster = cluster;
    this.voters = roster.voters.filter((voter) => cluster.members.includes(voter));
    this.majority = Math.floor(roster.voters.length / 2) + 1;
    this.disturbed = new Set(network.disturbed().map(([from, to]) => linkName(from, to)));
  }

  lines(): StructuredMessage[] {
    const { cluster } = this;
    const members = cluster.members.map((member) => {
      const process = this.process(member);
      return withDiskState(
        msg('waiting/member', '{member} {state}', { member: `n${member}`, state: this.state(process) }),
        process,
      );
    });
    const clients = cluster.clients.flatMap(({ endpoint }) => {
      const cutOff = cluster.members.filter((member) => this.linkTrouble(endpoint, member) !== null);
      const name = cluster.world.shared.nameOf(endpoint);
      return cutOff.length === 0
        ? []
        : [
            msg('waiting/client-partitioned', '{client} does not reach {members}', {
              client: name,
              members: names(cutOff),
            }),
          ];
    });
    return [...members, ...clients];
  }

  private process(member: number): MemberProcess {
    return this.cluster.processes[member - 1] as MemberProcess;
  }

  private state(process: MemberProcess): StructuredMessage {
    const { member, paused } = process;
    const away = this.absence(process);
    if (member === null) return away ?? msg('waiting/down', 'is down');
    const role = roleWords[member.role](member.term);
    if (paused)
      return msg('waiting/paused-in-role', 'is paused: it {role}, and neither hears nor says anything', {
        role,
      });
    if (member.role === 'leader')
      return msg('waiting/in-role', '{role}, {state}', { role, state: this.leading(process) });
    if (member.role === 'follower')
      return msg('waiting/in-role', '{role}, {state}', { role, state: this.following(process) });
    return msg('waiting/in-role', '{role}, {state}', { role, state: this.standing(process) });
  }

  /** Why a member can't answer anybody; null if it could. */
  private absence(process: MemberProcess): StructuredMessage | null {
    if (process.booting) {
      return process.disk.stalled
        ? msg('waiting/boot-stalled', 'waits for its disk to start, which stands still')
        : msg('waiting/starting', 'is starting');
    }
    if (process.isUp) return process.paused ? msg('waiting/paused', 'is paused') : null;
    return this.endOf(process.number);
  }

  /** How the member's last life ended. */
  private endOf(member: number): StructuredMessage {
    const { trace } = this.cluster.world;
    for (let row = trace.length - 1; row >= 0; row--) {
      if (trace.lanes[row] !== member) continue;
      const kind = trace.kinds[row];
      if (kind === Kind.crash) return msg('waiting/lost-power', 'is down: it lost power');
      if (kind === Kind.failed)
        return msg('waiting/failed', 'is down: {error}', {
          error: trace.text(row, argument('failed', 'text')),
        });
    }
    return msg('waiting/never-started', 'is down: it was never started');
  }

  // --- what roles wait for

  private leading({ number: leader, member }: MemberProcess): StructuredMessage {
    if (member === null) return msg('waiting/down', 'is down');
    const { term, commitIndex } = member;
    let last = commitIndex;
    while (member.termAt(last + 1) !== -1) last++;
    // Only an entry of its own term is committed by counting (Raft paper, section 5.4.2).
    let index = commitIndex + 1;
    while (index < last && member.termAt(index) !== term) index++;
    if (index > last) {
      const reached = this.voters.filter(
        (voter) => voter === leader || this.hindrance(leader, voter) === null,
      );
      const committed = msg('waiting/all-committed', 'all {last} entries are committed', { last });
      if (reached.length >= this.majority) return committed;
      const missing = this.missing(
        leader,
        this.voters.filter((voter) => !reached.includes(voter)),
      );
      return msg('waiting/read-quorum', '{committed}; a read needs {quorum}: {missing}', {
        committed,
        quorum: this.need(),
        missing,
      });
    }
    const having = this.voters.filter((voter) => this.process(voter).member?.termAt(index) === term);
    const lacking = this.voters.filter((voter) => !having.includes(voter));
    const unheard = having.filter((voter) => this.hindrance(leader, voter) !== null);
    return msg('waiting/commit-quorum', 'entry {index} needs {quorum} and is on {having}: {missing}', {
      index,
      quorum: this.need(),
      having: names(having),
      missing: this.missing(leader, [...unheard, ...lacking]),
    });
  }

  private standing({ number: candidate, member }: MemberProcess): StructuredMessage {
    const { term = 0 } = member ?? {};
    // Who would agree writes nothing down.
    if (member?.role === 'preCandidate') {
      const others = this.voters.filter((voter) => voter !== candidate);
      return msg('waiting/pre-vote-quorum', 'needs {quorum} to agree, itself one of them: {missing}', {
        quorum: this.need(),
        missing: this.missing(candidate, others),
      });
    }
    const agreeing = this.voters.filter((voter) => {
      const other = this.process(voter).member;
      return other?.term === term && other.vote === candidate;
    });
    const others = this.voters.filter((voter) => voter !== candidate);
    const heard = agreeing.filter(
      (voter) => voter === candidate || this.hindrance(candidate, voter) === null,
    );
    const missing = others.filter((voter) => !heard.includes(voter));
    return msg('waiting/vote-quorum', 'needs the votes of {quorum} and has {votes}: {missing}', {
      quorum: this.need(),
      votes: names(heard),
      missing: this.missing(candidate, missing, term),
    });
  }

  private following({ number: follower, member }: MemberProcess): StructuredMessage {
    const leader = member?.leader ?? 0;
    if (leader === 0)
      return msg('waiting/no-leader', 'knows nobody who leads and waits for its election timeout');
    const { member: led } = this.process(leader);
    const gone = this.absence(this.process(leader));
    if (gone !== null)
      return msg('waiting/leader-unavailable', 'waits for {leader}, which {reason}', {
        leader: `n${leader}`,
        reason: gone,
      });
    if (led?.role !== 'leader')
      return msg('waiting/leader-deposed', 'waits for {leader}, which does not lead any more', {
        leader: `n${leader}`,
      });
    const cut = this.linkTrouble(leader, follower);
    if (cut !== null)
      return msg('waiting/leader-unreachable', 'waits for {leader}: {reason}', {
        leader: `n${leader}`,
        reason: cut,
      });
    const { commitIndex = 0, appliedIndex = 0 } = member ?? {};
    if (commitIndex < led.commitIndex)
      return msg('waiting/next-entry', 'waits for entry {index} of {leader}', {
        index: commitIndex + 1,
        leader: `n${leader}`,
      });
    return appliedIndex < commitIndex
      ? msg('waiting/applying', 'has applied {appliedIndex} of {commitIndex} entries', {
          appliedIndex,
          commitIndex,
        })
      : msg('waiting/caught-up', 'has all that {leader} has committed', { leader: `n${leader}` });
  }

  private need(): StructuredMessage {
    return msg('waiting/quorum', '{majority} of {voters}', {
      majority: this.majority,
      voters: this.voters.length,
    });
  }

  /** Why each of these has not answered. `term`: of an election. */
  private missing(asker: number, voters: readonly number[], term = 0): StructuredMessage {
    const reasons = voters.map((voter) => {
      const { member } = this.process(voter);
      const hindrance = this.hindrance(asker, voter);
      if (hindrance !== null)
        return msg('waiting/member', '{member} {state}', { member: `n${voter}`, state: hindrance });
      if (member !== null && term > 0 && member.term > term)
        return msg('waiting/higher-term', '{voter} is in term {term} already', {
          voter: `n${voter}`,
          term: member.term,
        });
      if (member !== null && member.term === term && member.vote !== 0 && member.vote !== asker)
        return msg('waiting/voted-for-other', '{voter} voted for {vote}', {
          voter: `n${voter}`,
          vote: `n${member.vote}`,
        });
      if (member !== null && member.leader !== 0 && member.leader !== asker)
        return msg('waiting/follows-other', '{voter} follows {leader}', {
          voter: `n${voter}`,
          leader: `n${member.leader}`,
        });
      return msg('waiting/no-response', '{voter} has not answered', { voter: `n${voter}` });
    });
    return reasons.length === 0
      ? msg('waiting/only-time', 'nothing is missing but time')
      : reasons.reduce((first, second) => msg('waiting/reasons', '{first}; {second}', { first, second }));
  }

  /** What keeps `voter` from answering `asker`; null if nothing does. */
  private hindrance(asker: number, voter: number): StructuredMessage | null {
    const process = this.process(voter);
    const away = this.absence(process);
    if (away !== null) return away;
    const trouble = this.linkTrouble(asker, voter) ?? this.linkTrouble(voter, asker);
    if (trouble !== null) return msg('waiting/unreachable', 'can not answer: {reason}', { reason: trouble });
    return process.disk.stalled
      ? msg('waiting/cannot-sync', 'can not answer: its disk completes no sync')
      : null;
  }

  private linkTrouble(from: number, to: number): StructuredMessage | null {
    if (!this.disturbed.has(linkName(from, to))) return null;
    const { network } = this.cluster.world;
    const what = network.isOpen(from, to)
      ? msg('waiting/link-clogged', 'holds back what is sent')
      : msg('waiting/link-partitioned', 'is cut');
    return msg('waiting/link', 'the link from {from} to {to} {state}', {
      from: this.nameOf(from),
      to: this.nameOf(to),
      state: what,
    });
  }

  private nameOf(endpoint: number): string {
    return this.cluster.world.shared.nameOf(endpoint);
  }
}

const roleWords = {
  leader: (term: number) => msg('waiting/leader', 'leads term {term}', { term }),
  follower: (term: number) => msg('waiting/follower', 'follows in term {term}', { term }),
  candidate: (term: number) => msg('waiting/candidate', 'stands for election in term {term}', { term }),
  preCandidate: (term: number) =>
    msg('waiting/pre-candidate', 'asks whether it may stand for election after term {term}', { term }),
} as const;

function withDiskState(state: StructuredMessage, { disk, member }: MemberProcess): StructuredMessage {
  if (member === null) return state;
  if (disk.stalled) return msg('waiting/disk-stalled', '{state}; its disk completes no sync', { state });
  const { syncMinNs, syncMeanNs } = disk.latency;
  const usual = defaultDiskLatency.syncMinNs + defaultDiskLatency.syncMeanNs;
  // Ten times as slow as usual may be what everybody waits for.
  if (syncMinNs + syncMeanNs < 10 * usual) return state;
  return msg('waiting/disk-slow', '{state}; a sync of its disk takes {syncMs} ms on average', {
    state,
    syncMs: Math.round((syncMinNs + syncMeanNs) / nsPerMs),
  });
}

type Overdue = PendingMessage<'seconds'>;

/** A deadline restarts when any field changes, because that shows progress. */
function obligationKey({ messageId, fields }: StructuredMessage): string {
  return messageId + JSON.stringify(fields);
}

function linkName(from: number, to: number): string {
  return `${from}->${to}`;
}

function names(members: readonly number[]): MessageField {
  return members.length === 0 ? msg('waiting/nobody', 'nobody') : members.map((member) => `n${member}`);
}

// --- what must happen in time

/** What somebody owes as long as the words stay the same. */
interface Duty {
  readonly withinMs: number;
  /** Who owes it now, though nothing stands in the way: what is wrong, in words that change with any progress. */
  readonly owed: (trouble: Trouble) => readonly Overdue[];
}

const lookEveryNs = 100 * nsPerMs;
/** Whoever syncs more slowly than this on average is excused. */
const slowSyncNs = 10 * nsPerMs;

const duties: readonly Duty[] = [
  {
    withinMs: 3500,
    owed: (trouble) =>
      trouble.leaders
        .filter((leader) => trouble.isDeafened(leader))
        .map(
          ({ number, member }) =>
            (context) =>
              msg(
                'liveness/leader-without-quorum',
                'for {seconds} s {member} leads term {term}, and hears no quorum',
                { ...context, member: `n${number}`, term: member?.term ?? null },
              ),
        ),
  },
  {
    withinMs: 3500,
    owed: (trouble) =>
      trouble.leaders.flatMap(({ number, member }) => {
        const to = member?.transferee ?? 0;
        return to === 0
          ? []
          : [
              (context) =>
                msg(
                  'liveness/transfer-stuck',
                  'for {seconds} s {member} hands over to {to}, and takes no writes meanwhile',
                  { ...context, member: `n${number}`, to: `n${to}` },
                ),
            ];
      }),
  },
  {
    withinMs: 10_000,
    owed: (trouble) =>
      trouble.somebodyLeads || !trouble.hasQuorum
        ? []
        : [
            (context) =>
              msg('liveness/no-leader', 'for {seconds} s nobody leads, and a quorum is well', context),
          ],
  },
  {
    withinMs: 10_000,
    owed: (trouble) =>
      trouble.well
        .filter(({ member }) => member !== null && member.appliedIndex < member.commitIndex)
        .map(
          ({ number, member }) =>
            (context) =>
              msg(
                'liveness/apply-stuck',
                'for {seconds} s {member} has applied {appliedIndex} entries, and more are committed',
                { ...context, member: `n${number}`, appliedIndex: member?.appliedIndex ?? null },
              ),
        ),
  },
  {
    // In small steps with long pauses, as some runs draw them.
    withinMs: 30_000,
    owed: (trouble) =>
      trouble.well
        .filter(({ member }) => member?.store?.compacting === true)
        .map(
          ({ number, member }) =>
            (context) =>
              msg(
                'liveness/compaction-stuck',
                'for {seconds} s {member} has not ended the compaction at revision {compactRevision}',
                { ...context, member: `n${number}`, compactRevision: member?.store?.compactRevision ?? null },
              ),
        ),
  },
  {
    withinMs: 10_000,
    owed: (trouble) =>
      trouble.followed.map(
        ({ number, member }) =>
          (context) =>
            msg(
              'liveness/commit-stuck',
              'for {seconds} s {member} knows {commitIndex} entries to be committed, and its leader knows more',
              { ...context, member: `n${number}`, commitIndex: member?.commitIndex ?? null },
            ),
      ),
  },
  {
    // It is said again only every 7 s, and each trouble may lose it.
    withinMs: 16_000,
    owed: ({ well, calmFromNs, cluster }) =>
      (calmFromNs <= cluster.world.scheduler.nowNs ? well : [])
        .filter(({ config, member }) => member?.state?.membership.get(config.id)?.clientUrls.length === 0)
        .map(
          ({ number }) =>
            (context) =>
              msg('liveness/name-unpublished', 'for {seconds} s {member} has not told the others its name', {
                ...context,
                member: `n${number}`,
              }),
        ),
  },
  // Followers tell each other nothing by themselves, and would refuse every change of the members.
  {
    withinMs: 1000,
    owed: ({ well, calmFromNs, cluster: { world } }) =>
      (calmFromNs <= world.scheduler.nowNs ? well : []).flatMap(({ number, hearing }) =>
        well
          .filter((other) => other.number !== number && hearing.isSilent(other.number))
          .map(
            (other) => (context) =>
              msg(
                'liveness/peer-silent',
                'for {seconds} s {member} hears nothing of {peer}, and all is well',
                { ...context, member: `n${number}`, peer: `n${other.number}` },
              ),
          ),
      ),
  },
  // A revoke that was lost is proposed again after 3 s; a leader looks for what has run out every half second.
  { withinMs: 10_000, owed: (trouble) => (trouble.hasQuorum ? unrevoked(trouble, 0) : []) },
  // As in etcd, one that a change of users or roles overtakes is refused, or an alarm.
  {
    withinMs: 700,
    owed: (trouble) =>
      unrevoked(
        trouble,
        Math.max(trouble.calmFromNs, trouble.authMovedNs, trouble.cluster.world.alarmsMovedNs),
      ),
  },
  {
    withinMs: 300,
    owed: ({ well, cluster }) =>
      well
        .filter(({ member }) => member?.role !== 'leader' && member?.state?.lessor.isPrimary === true)
        .filter(({ disk }) => disk.busyUntilNs < cluster.world.scheduler.nowNs + lookEveryNs)
        .map(
          ({ number }) =>
            (context) =>
              msg(
                'liveness/follower-expires-leases',
                'for {seconds} s {member} does not lead, and lets leases run out',
                { ...context, member: `n${number}` },
              ),
        ),
  },
  {
    // Less than a lost read takes to be asked again.
    withinMs: 300,
    owed: (trouble) =>
      trouble.well.flatMap(({ number, openRequests }) => {
        for (const { envelope, cameNs } of openRequests.values()) {
          // A read that was lost is asked again, so it is owed whenever it came.
          const fromNs = envelope.request.kind === 'range' ? trouble.cluster.world.scheduler.nowNs : cameNs;
          if (fromNs < trouble.calmFromNs || !isPrompt(envelope.request, trouble)) continue;
          const what = envelope.request.kind.replaceAll('_', ' ');
          return [
            (context) =>
              msg(
                'liveness/request-unanswered',
                'for {seconds} s {member} leaves the {request} of call {operation} unanswered, and all is well',
                { ...context, member: `n${number}`, request: what, operation: envelope.operation },
              ),
          ];
        }
        return [];
      }),
  },
  {
    withinMs: 300,
    owed: ({ well, cluster }) =>
      well
        .filter(({ unproposed, openRequests }) => unproposed !== null && openRequests.has(unproposed))
        // Nothing is sent to a leader that was removed.
        .filter(({ member }) => member?.leader !== 0 && member?.state?.membership.removed().length === 0)
        .filter(({ disk }) => disk.busyUntilNs < cluster.world.scheduler.nowNs + lookEveryNs)
        .map(
          ({ number }) =>
            (context) =>
              msg(
                'liveness/proposal-stuck',
                'for {seconds} s {member} knows a leader, and does not propose the put that has waited for one',
                { ...context, member: `n${number}` },
              ),
        ),
  },
  {
    withinMs: 500,
    owed: ({ cluster }) =>
      cluster.processes.flatMap((each) => forgotten(each, cluster.world.scheduler.nowNs)),
  },
  {
    withinMs: 500,
    owed: ({ leaders, well, cluster }) =>
      leaders
        .filter((leader) => well.includes(leader) && (leader.member?.configuration?.voters.length ?? 0) > 1)
        .filter(({ disk }) => disk.busyUntilNs < cluster.world.scheduler.nowNs + lookEveryNs)
        .map(
          ({ number, beatNs }) =>
            (context) =>
              msg(
                'liveness/no-heartbeat',
                'for {seconds} s {member} leads, and has sent no heartbeat since {sinceNs}',
                { ...context, member: `n${number}`, sinceNs: Math.max(0, beatNs) },
              ),
        ),
  },
  {
    withinMs: 700,
    owed: ({ cluster, calmFromNs }) =>
      cluster.clients.flatMap((client) =>
        client
          .unrenewed(calmFromNs)
          .map(
            (lease) => (context) =>
              msg(
                'liveness/lease-not-renewed',
                'for {seconds} s {client} keeps lease {lease}, and does not renew it',
                { ...context, client: `c${client.number}`, lease: String(lease) },
              ),
          ),
      ),
  },
  // After a time in which a stream that broke is opened anew.
  { withinMs: 4000, owed: unnotified },
  {
    // A client that is refused again and again is without a stream at most looks, but never at the same one.
    withinMs: 500,
    owed: ({ cluster }) =>
      cluster.clients.flatMap(({ number, unaskedWatch, lastStream }) =>
        unaskedWatch === undefined
          ? []
          : [
              (context) =>
                msg(
                  'liveness/watch-not-resumed',
                  'for {seconds} s {client} asks nobody for watch {watch} (its last stream: {lastStream})',
                  { ...context, client: `c${number}`, watch: unaskedWatch.id, lastStream },
                ),
            ],
      ),
  },
  {
    withinMs: 300,
    owed: ({ cluster }) =>
      cluster.clients
        .filter(({ isOverdue }) => isOverdue)
        .map(
          ({ number }) =>
            (context) =>
              msg(
                'liveness/client-timeout-missed',
                'for {seconds} s {client} waits on, though its time is up',
                { ...context, client: `c${number}` },
              ),
        ),
  },
];

/** Whatever goes wrong, who runs answers a request when its time is over. Only work on its own disk may take longer, while that goes on. */
function forgotten(
  { number, serves, clock, config, disk, member, openRequests, openV2Calls }: MemberProcess,
  nowNs: number,
): Overdue[] {
  if (!serves || !clock.isTrue) return [];
  const lateNs = nowNs - config.requestTimeoutMs * nsPerMs;
  for (const { cameNs, envelope } of openRequests.values()) {
    if (cameNs > lateNs) break;
    const { kind } = envelope.request;
    const isAtWork =
      kind === 'compact' ? member?.store?.compacting === true : kind === 'defragment' && disk.busyUntilNs > 0;
    if (!isAtWork)
      return [
        (context) =>
          msg(
            'liveness/timeout-missed',
            'for {seconds} s {member} leaves call {operation} unanswered, and its time is over',
            { ...context, member: `n${number}`, operation: envelope.operation },
          ),
      ];
  }
  const [oldest] = openV2Calls.values();
  return oldest === undefined || oldest.cameNs > lateNs
    ? []
    : [
        (context) =>
          msg(
            'liveness/v2-timeout-missed',
            'for {seconds} s {member} leaves v2 call {call} unanswered, and its time is over',
            { ...context, member: `n${number}`, call: oldest.call },
          ),
      ];
}

/** Watches that have asked to hear of the revision when nothing happens, and have heard nothing for more than two intervals of calm. */
function unnotified({ cluster: { clients, world }, calmFromNs, laggedNs }: Trouble): Overdue[] {
  const fromNs = world.scheduler.nowNs - 3 * world.knob('watchProgressIntervalMs') * nsPerMs;
  if (Math.max(calmFromNs, laggedNs) > fromNs) return [];
  return clients
    .flatMap(({ openWatches, isDeaf, takeEveryMs }) => (isDeaf || takeEveryMs > 0 ? [] : openWatches))
    .flatMap(({ id, client, request, responses }) => {
      const last = responses.at(-1);
      const hasBegun = last !== undefined && (request.start_revision ?? 0) <= last.response.header.revision;
      return request.progress_notify === true && hasBegun && last.ns < fromNs
        ? [
            (context) =>
              msg(
                'liveness/no-progress-notification',
                'for {seconds} s watch {watch} of {client} is told of no progress after its {responses} answers',
                { ...context, watch: id, client: client ?? null, responses: responses.length },
              ),
          ]
        : [];
    });
}

/** A watch that was resumed behind the newest revision lies in the future, and is told of no progress before the next write. */
function awaitsNext({ watches, store }: MemberState): boolean {
  for (const { startRevision } of watches.watchers())
    if (startRevision === store.currentRevision + 1) return true;
  return false;
}

/** The lease that a leader should revoke next, if it ran out after `fromNs`. Not while that would be dropped or refused. */
function unrevoked({ leaders, well }: Trouble, fromNs: number): Overdue[] {
  return leaders.flatMap((leader) => {
    const { number, member, clock } = leader;
    const state = member?.transferee === 0 && well.includes(leader) ? member.state : null;
    // Not by the lessor's own order and idea of what has run out.
    const overMs = Math.floor(clock.nowNs() / nsPerMs);
    const over = (state === null || state.alarms.has('CORRUPT') ? [] : state.lessor.list()).filter(
      ({ expiryMs }) => expiryMs <= overMs,
    );
    const [first] = over.sort((a, b) => a.expiryMs - b.expiryMs);
    if (first === undefined || first.expiryMs * nsPerMs < fromNs) return [];
    return [
      (context) =>
        msg(
          'liveness/lease-not-revoked',
          'for {seconds} s {member} leads term {term}, and lease {lease} has run out',
          { ...context, member: `n${number}`, term: member?.term ?? null, lease: String(first.id) },
        ),
    ];
  });
}

/**
 * Not what waits for other work (a compaction, a transfer of the lead, the revoke of a lease that has run out), or is dropped while that goes on
 * (a change of the members).
 */
function isPrompt(request: ClientRequest, { leaders: [leader], authMovedNs, cluster }: Trouble): boolean {
  // A sign-in begins anew after each change of users or roles.
  if (request.kind === 'authenticate') return authMovedNs < cluster.world.scheduler.nowNs;
  if (request.kind === 'lease_keep_alive' && leader !== undefined) {
    const left = leader.member?.state?.lessor.timeToLive(
      request.lease_keep_alive.ID,
      leader.clock.nowNs(),
      false,
    );
    return left?.kind !== 'alive' || left.ttl > 0;
  }
  return isAuthRequest(request) || /^(?:put|range|txn|delete_range|lease_)/.test(request.kind);
}

/** What was lost before is sent again, and given up, within this time. */
const settleNs = 1000 * nsPerMs;

/** Since when nothing has gone wrong: between two looks by the trace, at each of them by the world. */
class Calm {
  private sinceNs = 0;
  private rows = 0;
  private commitIndex = 0;

  /** Returns from when on requests have met no trouble. */
  look({ world, members, processes }: Cluster, trouble: Trouble): number {
    const { trace, scheduler } = world;
    const kinds = trace.kinds.subarray(this.rows, trace.length);
    const [leader] = trouble.leaders;
    const keepsUp = ({ member, disk }: MemberProcess): boolean =>
      member?.leader === leader?.number &&
      (member?.appliedIndex ?? 0) >= this.commitIndex &&
      disk.busyUntilNs < scheduler.nowNs + lookEveryNs;
    const isCalm =
      trouble.well.length === members.length &&
      leader?.member?.transferee === 0 &&
      trouble.well.every(keepsUp) &&
      world.network.hasParameters(defaultLinks) &&
      ![Kind.fault, Kind.drop, Kind.role].some((kind) => kinds.includes(kind)) &&
      trouble.isNetworkWell &&
      processes.every((one) => processes.every((other) => trouble.reach(one.number, other.number)));
    if (!isCalm) this.sinceNs = scheduler.nowNs;
    this.rows = trace.length;
    this.commitIndex = leader?.member?.commitIndex ?? 0;
    return this.sinceNs + settleNs;
  }
}

export class Duties {
  /** When to look next. */
  nextNs = lookEveryNs;
  private readonly cluster: Cluster;
  private sinceNs = new Map<string, number>();
  private readonly chores: Chores;
  private readonly calm = new Calm();
  private laggedNs = 0;
  private authRevision = 0;
  private authMovedNs = 0;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.chores = new Chores(cluster);
  }

  look(nowNs: number): void {
    this.nextNs = nowNs + lookEveryNs;
    const { invariants } = this.cluster.world;
    invariants.looked.duties++;
    const trouble = new Trouble(this.cluster);
    trouble.calmFromNs = this.cluster.world.calmFromNs = this.calm.look(this.cluster, trouble);
    if (nowNs >= this.chores.nextNs) this.chores.look(nowNs, trouble.well);
    this.looksAtLeases(trouble.leaders, nowNs);
    for (const { number, member } of this.cluster.processes) {
      const state = member?.state ?? null;
      if (state === null) continue;
      invariants.audit.lookAtOrder(number, state);
      if (state.auth.revision > this.authRevision) this.authMovedNs = nowNs;
      this.authRevision = Math.max(this.authRevision, state.auth.revision);
      if (state.watches.unsyncedCount + state.watches.victimCount > 0 || awaitsNext(state))
        this.laggedNs = nowNs;
    }
    trouble.laggedNs = this.laggedNs;
    trouble.authMovedNs = this.authMovedNs;
    const before = this.sinceNs;
    this.sinceNs = new Map();
    for (const { withinMs, owed } of duties) {
      for (const words of owed(trouble)) {
        const description = words({ seconds: withinMs / 1000 });
        const key = obligationKey(description);
        const since = before.get(key) ?? nowNs;
        this.sinceNs.set(key, since);
        if (nowNs - since < withinMs * nsPerMs) continue;
        this.sinceNs.set(key, Infinity);
        invariants.violate('duties', description, []);
      }
    }
  }

  /** A lease that would end too soon is mostly renewed before anybody sees it. */
  private looksAtLeases(leaders: readonly MemberProcess[], nowNs: number): void {
    const { processes, world } = this.cluster;
    if (!processes.every(({ clock }) => clock.isTrue)) return;
    for (const { number, member } of leaders) {
      const lessor = member?.state?.lessor;
      if (lessor?.isPrimary === true)
        world.invariants.conduct.onLeaseTimes(number, member?.term ?? 0, lessor.list(), nowNs);
    }
  }
}

/** What a member does unasked. */
interface Chore {
  /** How long it may wait by its own settings. */
  readonly waitsMs: (config: MemberConfig) => number;
  /** What is undone, in words that change with any progress; null: nothing. `hasApplied`: since the last look. */
  readonly undone: (
    process: MemberProcess,
    hasApplied: boolean,
  ) => PendingMessage<'seconds' | 'member'> | null;
}

const choresEveryNs = 1000 * nsPerMs;
/** For the work itself, and for what stood in the way between two looks. */
const choreGraceMs = 4000;

/** The last number in the name of a log file or snapshot. Not by core's own readers: a file that they overlook is what stays for ever. */
function indexIn(name: string): number {
  const [digits] = /[\da-f]{16}(?=\.)/.exec(name) ?? [];
  return digits === undefined ? Infinity : Number.parseInt(digits, 16);
}

const chores: readonly Chore[] = [
  {
    waitsMs: (config) => config.batchIntervalMs,
    undone: ({ member, syncsDone }) =>
      (member?.state?.backend.pendingOperations ?? 0) === 0
        ? null
        : (context) =>
            msg(
              'maintenance/backend-not-committed',
              "for {seconds} s {member} keeps changes from its backend's file, which has had {syncs} syncs",
              { ...context, syncs: syncsDone.backend },
            ),
  },
  {
    waitsMs: () => 0,
    // It is after an entry that a member asks whether one is due.
    undone: ({ member, snapshotIndex, config }, hasApplied) =>
      hasApplied && (member?.appliedIndex ?? 0) - snapshotIndex > config.snapshotCount
        ? (context) =>
            msg(
              'maintenance/snapshot-overdue',
              'for {seconds} s {member} is more than {snapshotCount} entries past its snapshot at entry {snapshotIndex}',
              { ...context, snapshotCount: config.snapshotCount, snapshotIndex },
            )
        : null,
  },
  {
    waitsMs: (config) => config.purgeIntervalMs,
    undone({ disk, snapshotIndex, config }) {
      const files =
        snapshotIndex === 0 ? [] : disk.list(walDirectory).filter((name) => name.endsWith('.wal'));
      // A file is of no use when the next one, too, begins before the snapshot.
      const isOld = (name: string): boolean => indexIn(name) < snapshotIndex;
      const isSpare = files.length > Math.max(1, config.walFilesKept) && files.slice(0, 2).every(isOld);
      return isSpare
        ? (context) =>
            msg(
              'maintenance/wal-not-purged',
              'for {seconds} s {member} keeps the log file {file}, which nothing needs',
              { ...context, file: files[0] ?? null },
            )
        : null;
    },
  },
  {
    waitsMs: (config) => config.purgeIntervalMs,
    undone({ disk, snapshotIndex, config }) {
      const files = disk.list(snapDirectory).filter((name) => name.endsWith('.snap'));
      const isOld = indexIn(files[0] ?? '') < snapshotIndex;
      const isSpare = files.length > config.snapshotFilesKept && isOld;
      return isSpare
        ? (context) =>
            msg(
              'maintenance/snapshot-not-purged',
              'for {seconds} s {member} keeps the snapshot {file}, which nothing needs',
              { ...context, file: files[0] ?? null },
            )
        : null;
    },
  },
  {
    waitsMs: (config) => config.purgeIntervalMs,
    undone({ disk, member }) {
      const isOld = (name: string): boolean =>
        name.endsWith('.snap.db') && indexIn(name) < (member?.appliedIndex ?? 0);
      const old = disk.list(snapDirectory).find(isOld);
      return old === undefined
        ? null
        : (context) =>
            msg(
              'maintenance/snapshot-not-purged',
              'for {seconds} s {member} keeps the snapshot {file}, which nothing needs',
              { ...context, file: old },
            );
    },
  },
  {
    waitsMs: () => 0,
    undone({ disk }) {
      const left = disk.busyUntilNs > 0 ? [] : disk.list(snapDirectory);
      const name = left.find((each) => each.includes('.tmp'));
      return name === undefined
        ? null
        : (context) =>
            msg(
              'maintenance/temporary-file-kept',
              'for {seconds} s {member} keeps the half-made file {file}',
              { ...context, file: name },
            );
    },
  },
  {
    waitsMs: (config) => config.corruptCheckMs,
    undone({ number, member, config, hashesAsked }) {
      const isOwed = config.corruptCheckMs > 0 && member?.role === 'leader';
      const others = isOwed ? (member.configuration?.voters ?? []).filter((each) => each !== number) : [];
      if (others.length === 0) return null;
      const counts = others.map((each) => hashesAsked[each] ?? 0);
      return (context) =>
        msg(
          'maintenance/corruption-check-overdue',
          'for {seconds} s {member} has not compared its data with those of {others} (so far: {counts} times)',
          { ...context, others: names(others), counts },
        );
    },
  },
];

class Chores {
  nextNs = choresEveryNs;
  private readonly cluster: Cluster;
  private sinceNs = new Map<string, number>();
  private readonly appliedIndexes: number[] = [];

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  look(nowNs: number, well: readonly MemberProcess[]): void {
    this.nextNs = nowNs + choresEveryNs;
    const { invariants } = this.cluster.world;
    const before = this.sinceNs;
    this.sinceNs = new Map();
    for (const process of well) {
      const { number, member, incarnation, disk, config } = process;
      // A disk that is fast again may still be at a sync of its slow days; one that did wrong may hold any files.
      if (member === null || disk.busyUntilNs > nowNs + lookEveryNs || disk.faultsHit > 0) continue;
      invariants.looked.housekeeping++;
      invariants.audit.look(member, config, process.tokenHolders);
      const hasApplied = member.appliedIndex !== this.appliedIndexes[number];
      this.appliedIndexes[number] = member.appliedIndex;
      for (const { waitsMs, undone } of chores) {
        const words = undone(process, hasApplied);
        if (words === null) continue;
        const withinMs = waitsMs(config) + choreGraceMs;
        const description = words({ seconds: withinMs / 1000, member: `n${number}` });
        const key = `${incarnation} ${obligationKey(description)}`;
        const since = before.get(key) ?? nowNs;
        const isLate = nowNs - since >= withinMs * nsPerMs;
        this.sinceNs.set(key, isLate ? Infinity : since);
        if (isLate) invariants.violate('housekeeping', description, [number]);
      }
    }
  }
}

/** What stands in somebody's way now. Whoever is not known to be well is excused. */
class Trouble {
  readonly leaders: readonly MemberProcess[];
  /** Members that run, on a usual disk and a right clock. */
  readonly well: readonly MemberProcess[];
  /** What has come since then has met no trouble. */
  calmFromNs = Infinity;
  /** When a watcher of any member last lagged, or had not begun. */
  laggedNs = 0;
  /** When users or roles were last seen to have changed. */
  authMovedNs = 0;
  /** Links are as on a good network. */
  readonly isNetworkWell: boolean;
  readonly cluster: Cluster;
  private readonly voters: readonly number[];

  constructor(cluster: Cluster) {
    const { network, scheduler } = cluster.world;
    this.cluster = cluster;
    this.isNetworkWell =
      network.hasParameters(cluster.world.shared.links) &&
      !network.hasOwnSettings() &&
      !network.isClogged(scheduler.nowNs);
    this.voters = cluster.world.roster.voters;
    this.leaders = cluster.processes.filter(
      ({ member, paused, clock }) =>
        member?.role === 'leader' && !member.isStopping && !paused && clock.isTrue,
    );
    const { members } = cluster;
    this.well = cluster.processes.filter(({ number, serves, clock, disk }) => {
      const { syncMinNs, syncMeanNs } = disk.latency;
      const isFast = syncMinNs + syncMeanNs <= slowSyncNs && !disk.stalled;
      const isGood = isFast && isFaultless(disk.faults);
      return serves && clock.isTrue && isGood && members.includes(number);
    });
  }

  get somebodyLeads(): boolean {
    return this.cluster.processes.some(({ member }) => member?.role === 'leader');
  }

  private process(member: number): MemberProcess | undefined {
    return this.cluster.processes[member - 1];
  }

  /** No quorum's answers can reach it. It may still take old ones that are repeated for new. */
  isDeafened({ number, member, answeredNs }: MemberProcess): boolean {
    const { network, scheduler } = this.cluster.world;
    if (scheduler.nowNs - answeredNs <= 2 * lookEveryNs) return false;
    const config = member?.configuration ?? null;
    if (config === null || config.outgoing.length > 0) return false;
    const heard = config.voters.filter((voter) => {
      const other = this.process(voter);
      if (voter === number || other === undefined) return voter === number;
      const mayAnswer = [MessageType.appResp, MessageType.heartbeatResp].some((type) =>
        network.isOpen(voter, number, type),
      );
      return other.isUp && !other.paused && mayAnswer;
    });
    return heard.length * 2 <= config.voters.length;
  }

  reach(one: number, other: number): boolean {
    const { network } = this.cluster.world;
    return !network.isDisturbed(one, other) && !network.isDisturbed(other, one);
  }

  /** A quorum of voters is well, and each of them reaches every member that runs. */
  get hasQuorum(): boolean {
    if (!this.isNetworkWell) return false;
    const running = this.cluster.processes.filter(({ isUp }) => isUp);
    const well = this.well.filter(
      ({ number }) =>
        this.voters.includes(number) && running.every((other) => this.reach(number, other.number)),
    );
    return well.length * 2 > this.voters.length;
  }

  /** Members that reach their leader, both well, and are behind it. */
  get followed(): readonly MemberProcess[] {
    if (!this.isNetworkWell) return [];
    return this.well.filter(({ number, member }) => {
      const leader = this.leaders.find((each) => each.number === member?.leader);
      if (leader === undefined || member === null || !this.well.includes(leader)) return false;
      return this.reach(number, leader.number) && member.commitIndex < (leader.member?.commitIndex ?? 0);
    });
  }
}
