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

export function whoWaits(cluster: Cluster): string[] {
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

  lines(): string[] {
    const { cluster } = this;
    const members = cluster.members.map((member) => {
      const process = this.process(member);
      return `n${member} ${this.state(process)}${diskWords(process)}`;
    });
    const clients = cluster.clients.flatMap(({ endpoint }) => {
      const cutOff = cluster.members.filter((member) => this.linkTrouble(endpoint, member) !== null);
      const name = cluster.world.nameOf(endpoint);
      return cutOff.length === 0 ? [] : [`${name} does not reach ${names(cutOff)}`];
    });
    return [...members, ...clients];
  }

  private process(member: number): MemberProcess {
    return this.cluster.processes[member - 1] as MemberProcess;
  }

  private state(process: MemberProcess): string {
    const { member, paused } = process;
    const away = this.absence(process);
    if (member === null) return away ?? 'is down';
    const role = `${roleWords[member.role]} term ${member.term}`;
    if (paused) return `is paused: it ${role}, and neither hears nor says anything`;
    if (member.role === 'leader') return `${role}, ${this.leading(process)}`;
    if (member.role === 'follower') return `${role}, ${this.following(process)}`;
    return `${role}, ${this.standing(process)}`;
  }

  /** Why a member can't answer anybody; null if it could. */
  private absence(process: MemberProcess): string | null {
    if (process.booting) {
      return process.disk.stalled ? 'waits for its disk to start, which stands still' : 'is starting';
    }
    if (process.isUp) return process.paused ? 'is paused' : null;
    return `is down${this.endOf(process.number)}`;
  }

  /** How the member's last life ended. */
  private endOf(member: number): string {
    const { trace } = this.cluster.world;
    for (let row = trace.length - 1; row >= 0; row--) {
      if (trace.lanes[row] !== member) continue;
      const kind = trace.kinds[row];
      if (kind === Kind.crash) return ': it lost power';
      if (kind === Kind.failed) return `: ${trace.text(row, argument('failed', 'text'))}`;
    }
    return ': it was never started';
  }

  // --- what roles wait for

  private leading({ number: leader, member }: MemberProcess): string {
    if (member === null) return '';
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
      const committed = `all ${last} entries are committed`;
      if (reached.length >= this.majority) return committed;
      const missing = this.missing(
        leader,
        this.voters.filter((voter) => !reached.includes(voter)),
      );
      return `${committed}; a read needs ${this.need()}: ${missing}`;
    }
    const having = this.voters.filter((voter) => this.process(voter).member?.termAt(index) === term);
    const lacking = this.voters.filter((voter) => !having.includes(voter));
    const unheard = having.filter((voter) => this.hindrance(leader, voter) !== null);
    return `entry ${index} needs ${this.need()} and is on ${names(having)}: ${this.missing(leader, [...unheard, ...lacking])}`;
  }

  private standing({ number: candidate, member }: MemberProcess): string {
    const { term = 0 } = member ?? {};
    // Who would agree writes nothing down.
    if (member?.role === 'preCandidate') {
      const others = this.voters.filter((voter) => voter !== candidate);
      return `needs ${this.need()} to agree, itself one of them: ${this.missing(candidate, others)}`;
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
    return `needs the votes of ${this.need()} and has ${names(heard)}: ${this.missing(candidate, missing, term)}`;
  }

  private following({ number: follower, member }: MemberProcess): string {
    const leader = member?.leader ?? 0;
    if (leader === 0) return 'knows nobody who leads and waits for its election timeout';
    const { member: led } = this.process(leader);
    const gone = this.absence(this.process(leader));
    if (gone !== null) return `waits for n${leader}, which ${gone}`;
    if (led?.role !== 'leader') return `waits for n${leader}, which does not lead any more`;
    const cut = this.linkTrouble(leader, follower);
    if (cut !== null) return `waits for n${leader}: ${cut}`;
    const { commitIndex = 0, appliedIndex = 0 } = member ?? {};
    if (commitIndex < led.commitIndex) return `waits for entry ${commitIndex + 1} of n${leader}`;
    return appliedIndex < commitIndex
      ? `has applied ${appliedIndex} of ${commitIndex} entries`
      : `has all that n${leader} has committed`;
  }

  private need(): string {
    return `${this.majority} of ${this.voters.length}`;
  }

  /** Why each of these has not answered. `term`: of an election. */
  private missing(asker: number, voters: readonly number[], term = 0): string {
    const reasons = voters.map((voter) => {
      const { member } = this.process(voter);
      const hindrance = this.hindrance(asker, voter);
      if (hindrance !== null) return `n${voter} ${hindrance}`;
      if (member !== null && term > 0 && member.term > term)
        return `n${voter} is in term ${member.term} already`;
      if (member !== null && member.term === term && member.vote !== 0 && member.vote !== asker)
        return `n${voter} voted for n${member.vote}`;
      if (member !== null && member.leader !== 0 && member.leader !== asker)
        return `n${voter} follows n${member.leader}`;
      return `n${voter} has not answered`;
    });
    return reasons.length === 0 ? 'nothing is missing but time' : reasons.join('; ');
  }

  /** What keeps `voter` from answering `asker`; null if nothing does. */
  private hindrance(asker: number, voter: number): string | null {
    const process = this.process(voter);
    const away = this.absence(process);
    if (away !== null) return away;
    const trouble = this.linkTrouble(asker, voter) ?? this.linkTrouble(voter, asker);
    if (trouble !== null) return `can not answer: ${trouble}`;
    return process.disk.stalled ? 'can not answer: its disk completes no sync' : null;
  }

  private linkTrouble(from: number, to: number): string | null {
    if (!this.disturbed.has(linkName(from, to))) return null;
    const { network } = this.cluster.world;
    const what = network.isOpen(from, to) ? 'holds back what is sent' : 'is cut';
    return `the link from ${this.nameOf(from)} to ${this.nameOf(to)} ${what}`;
  }

  private nameOf(endpoint: number): string {
    return this.cluster.world.nameOf(endpoint);
  }
}

const roleWords = {
  leader: 'leads',
  follower: 'follows in',
  candidate: 'stands for election in',
  preCandidate: 'asks whether it may stand for election after',
} as const;

function diskWords({ disk, member }: MemberProcess): string {
  if (member === null) return '';
  if (disk.stalled) return '; its disk completes no sync';
  const { syncMinNs, syncMeanNs } = disk.latency;
  const usual = defaultDiskLatency.syncMinNs + defaultDiskLatency.syncMeanNs;
  // Ten times as slow as usual may be what everybody waits for.
  if (syncMinNs + syncMeanNs < 10 * usual) return '';
  return `; a sync of its disk takes ${Math.round((syncMinNs + syncMeanNs) / nsPerMs)} ms on average`;
}

function linkName(from: number, to: number): string {
  return `${from}->${to}`;
}

function names(members: readonly number[]): string {
  return members.length === 0 ? 'nobody' : members.map((member) => `n${member}`).join(', ');
}

// --- what must happen in time

/** What somebody owes as long as the words stay the same. */
interface Duty {
  readonly withinMs: number;
  /** Who owes it now, though nothing stands in the way: what is wrong, in words that change with any progress. */
  readonly owed: (trouble: Trouble) => readonly string[];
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
        .map(({ number, member }) => `n${number} leads term ${member?.term}, and hears no quorum`),
  },
  {
    withinMs: 3500,
    owed: (trouble) =>
      trouble.leaders.flatMap(({ number, member }) => {
        const to = member?.transferee ?? 0;
        return to === 0 ? [] : [`n${number} hands over to n${to}, and takes no writes meanwhile`];
      }),
  },
  {
    withinMs: 10_000,
    owed: (trouble) =>
      trouble.somebodyLeads || !trouble.hasQuorum ? [] : ['nobody leads, and a quorum is well'],
  },
  {
    withinMs: 10_000,
    owed: (trouble) =>
      trouble.well
        .filter(({ member }) => member !== null && member.appliedIndex < member.commitIndex)
        .map(
          ({ number, member }) =>
            `n${number} has applied ${member?.appliedIndex} entries, and more are committed`,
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
            `n${number} has not ended the compaction at revision ${member?.store?.compactRevision}`,
        ),
  },
  {
    withinMs: 10_000,
    owed: (trouble) =>
      trouble.followed.map(
        ({ number, member }) =>
          `n${number} knows ${member?.commitIndex} entries to be committed, and its leader knows more`,
      ),
  },
  {
    // It is said again only every 7 s, and each trouble may lose it.
    withinMs: 16_000,
    owed: ({ well, calmFromNs, cluster }) =>
      (calmFromNs <= cluster.world.scheduler.nowNs ? well : [])
        .filter(({ config, member }) => member?.state?.membership.get(config.id)?.clientUrls.length === 0)
        .map(({ number }) => `n${number} has not told the others its name`),
  },
  // Followers tell each other nothing by themselves, and would refuse every change of the members.
  {
    withinMs: 1000,
    owed: ({ well, calmFromNs, cluster: { world } }) =>
      (calmFromNs <= world.scheduler.nowNs ? well : []).flatMap(({ number, hearing }) =>
        well
          .filter((other) => other.number !== number && hearing.isSilent(other.number))
          .map((other) => `n${number} hears nothing of n${other.number}, and all is well`),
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
        .map(({ number }) => `n${number} does not lead, and lets leases run out`),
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
          return [`n${number} leaves the ${what} of call ${envelope.operation} unanswered, and all is well`];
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
          ({ number }) => `n${number} knows a leader, and does not propose the put that has waited for one`,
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
            `n${number} leads, and has sent no heartbeat since ${Math.round(Math.max(0, beatNs) / nsPerMs)} ms`,
        ),
  },
  {
    withinMs: 700,
    owed: ({ cluster, calmFromNs }) =>
      cluster.clients.flatMap((client) =>
        client
          .unrenewed(calmFromNs)
          .map((lease) => `c${client.number} keeps lease ${lease}, and does not renew it`),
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
          : [`c${number} asks nobody for watch ${unaskedWatch.id} (its last stream: ${lastStream})`],
      ),
  },
  {
    withinMs: 300,
    owed: ({ cluster }) =>
      cluster.clients
        .filter(({ isOverdue }) => isOverdue)
        .map(({ number }) => `c${number} waits on, though its time is up`),
  },
];

/** Whatever goes wrong, who runs answers a request when its time is over. Only work on its own disk may take longer, while that goes on. */
function forgotten(
  { number, serves, clock, config, disk, member, openRequests, openV2Calls }: MemberProcess,
  nowNs: number,
): string[] {
  if (!serves || !clock.isTrue) return [];
  const lateNs = nowNs - config.requestTimeoutMs * nsPerMs;
  for (const { cameNs, envelope } of openRequests.values()) {
    if (cameNs > lateNs) break;
    const { kind } = envelope.request;
    const isAtWork =
      kind === 'compact' ? member?.store?.compacting === true : kind === 'defragment' && disk.busyUntilNs > 0;
    if (!isAtWork) return [`n${number} leaves call ${envelope.operation} unanswered, and its time is over`];
  }
  const [oldest] = openV2Calls.values();
  return oldest === undefined || oldest.cameNs > lateNs
    ? []
    : [`n${number} leaves v2 call ${oldest.call} unanswered, and its time is over`];
}

/** Watches that have asked to hear of the revision when nothing happens, and have heard nothing for more than two intervals of calm. */
function unnotified({ cluster: { clients, world }, calmFromNs, laggedNs }: Trouble): string[] {
  const fromNs = world.scheduler.nowNs - 3 * world.knob('watchProgressIntervalMs') * nsPerMs;
  if (Math.max(calmFromNs, laggedNs) > fromNs) return [];
  return clients
    .flatMap(({ openWatches, isDeaf, takeEveryMs }) => (isDeaf || takeEveryMs > 0 ? [] : openWatches))
    .flatMap(({ id, client, request, responses }) => {
      const last = responses.at(-1);
      const hasBegun = last !== undefined && (request.start_revision ?? 0) <= last.response.header.revision;
      return request.progress_notify === true && hasBegun && last.ns < fromNs
        ? [`watch ${id} of ${client} is told of no progress after its ${responses.length} answers`]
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
function unrevoked({ leaders, well }: Trouble, fromNs: number): string[] {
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
    return [`n${number} leads term ${member?.term}, and lease ${first.id} has run out`];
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
      ![Kind.intervene, Kind.drop, Kind.role].some((kind) => kinds.includes(kind)) &&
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
        const key = `${withinMs} ${words}`;
        const since = before.get(key) ?? nowNs;
        this.sinceNs.set(key, since);
        if (nowNs - since < withinMs * nsPerMs) continue;
        this.sinceNs.set(key, Infinity);
        invariants.violate('duties', `for ${withinMs / 1000} s ${words}`, []);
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
  readonly undone: (process: MemberProcess, hasApplied: boolean) => string | null;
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
        : `keeps changes from its backend's file, which has had ${syncsDone.backend} syncs`,
  },
  {
    waitsMs: () => 0,
    // It is after an entry that a member asks whether one is due.
    undone: ({ member, snapshotIndex, config }, hasApplied) =>
      hasApplied && (member?.appliedIndex ?? 0) - snapshotIndex > config.snapshotCount
        ? `is more than ${config.snapshotCount} entries past its snapshot at entry ${snapshotIndex}`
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
      return isSpare ? `keeps the log file ${files[0]}, which nothing needs` : null;
    },
  },
  {
    waitsMs: (config) => config.purgeIntervalMs,
    undone({ disk, snapshotIndex, config }) {
      const files = disk.list(snapDirectory).filter((name) => name.endsWith('.snap'));
      const isOld = indexIn(files[0] ?? '') < snapshotIndex;
      const isSpare = files.length > config.snapshotFilesKept && isOld;
      return isSpare ? `keeps the snapshot ${files[0]}, which nothing needs` : null;
    },
  },
  {
    waitsMs: (config) => config.purgeIntervalMs,
    undone({ disk, member }) {
      const isOld = (name: string): boolean =>
        name.endsWith('.snap.db') && indexIn(name) < (member?.appliedIndex ?? 0);
      const old = disk.list(snapDirectory).find(isOld);
      return old === undefined ? null : `keeps the snapshot ${old}, which nothing needs`;
    },
  },
  {
    waitsMs: () => 0,
    undone({ disk }) {
      const left = disk.busyUntilNs > 0 ? [] : disk.list(snapDirectory);
      const name = left.find((each) => each.includes('.tmp'));
      return name === undefined ? null : `keeps the half-made file ${name}`;
    },
  },
  {
    waitsMs: (config) => config.corruptCheckMs,
    undone({ number, member, config, hashesAsked }) {
      const isOwed = config.corruptCheckMs > 0 && member?.role === 'leader';
      const others = isOwed ? (member.configuration?.voters ?? []).filter((each) => each !== number) : [];
      if (others.length === 0) return null;
      const counts = others.map((each) => hashesAsked[each] ?? 0);
      return `has not compared its data with those of ${names(others)} (so far: ${counts.join(', ')} times)`;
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
        const key = `${number} ${incarnation} ${words}`;
        const since = before.get(key) ?? nowNs;
        const withinMs = waitsMs(config) + choreGraceMs;
        const isLate = nowNs - since >= withinMs * nsPerMs;
        this.sinceNs.set(key, isLate ? Infinity : since);
        if (isLate)
          invariants.violate('housekeeping', `for ${withinMs / 1000} s n${number} ${words}`, [number]);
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
      network.hasParameters(cluster.interventions.usualLinks) &&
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
