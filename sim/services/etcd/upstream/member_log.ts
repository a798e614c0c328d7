/**
 * Follows one process of an upstream member through its log, which has one JSON object per line. The log
 * reveals the member's role, the membership, snapshots and compactions. The lines that it matches are the
 * same from 3.5.0 to 3.7.
 */
import type { ProcessHost } from '../../../run/machines/process.ts';
import { Kind, type RoleName, roleNames } from '../../../trace/kinds.ts';
import type { MemberState } from '../state/machine.ts';
import type { Trigger, ClusterState } from '../state/cluster_state.ts';
import { type LogFields, ProcessEvidence } from './evidence.ts';
import type { Membership } from './membership.ts';
import type { PeerTraffic } from './peer_traffic.ts';

/** Returns the fields of one of etcd's log lines, or null for other output, such as a stack. */
export function parseLine(text: string): LogFields | null {
  if (!text.startsWith('{"level"')) return null;
  try {
    return { msg: '', ...(JSON.parse(text) as object) };
  } catch {
    return null;
  }
}

const triggers = new Map<string, Trigger>([
  ['sending database snapshot', 'snapshotSent'],
  ['received and saved database snapshot', 'snapshotReceived'],
  ['alarm raised', 'alarm'],
]);

const hexId = (text: unknown): bigint => BigInt(`0x${String(text)}`);

/** Parses the ids of a Raft configuration. They are decimal up to 3.6, and hexadecimal since 3.7. */
export function parseIds(list = ''): bigint[] {
  const ids = list.match(/\w+/g) ?? [];
  // Ids are hashes, so a decimal one has more than 16 digits, except once in 2,000.
  return ids.map(ids.some((id) => id.length > 16) ? BigInt : hexId);
}

/** The state of one process. */
export class UpstreamMember implements MemberState {
  ready = false;
  role: RoleName = 'follower';
  term = 0;
  /** Whether it serves clients, which it does once it has reached a quorum. */
  serves = false;
  /** The reason why it is about to exit: its first fatal error or panic. */
  failure: string | null = null;
  /** The index of the last snapshot that it has installed, or 0. */
  installedIndex = 0;
  readonly host: ProcessHost;
  readonly evidence: ProcessEvidence;
  private readonly clusterState: ClusterState;
  private readonly membership: Membership;
  private readonly traffic: PeerTraffic;
  private leader = 0;
  private voterIds: readonly bigint[] = [];
  private recoveredCommit = 0;

  constructor(clusterState: ClusterState, host: ProcessHost, membership: Membership, traffic: PeerTraffic) {
    this.clusterState = clusterState;
    this.host = host;
    this.membership = membership;
    this.traffic = traffic;
    this.evidence = new ProcessEvidence(host.machine.number, clusterState.scheduler.nowNs);
  }

  get isStopping(): boolean {
    return this.host.isTerminating;
  }

  /** A sole voter sends no messages that would reveal its commit index, but it commits what it writes. */
  get commitIndex(): number {
    const { traffic, number } = this;
    const isAlone = this.role === 'leader' && this.clusterState.roster.voters.length === 1;
    return Math.max(
      this.recoveredCommit,
      isAlone ? traffic.lastIndexOf(number) : traffic.commitIndexOf(number),
    );
  }

  /** Applying is not visible from outside, so this is the commit index. */
  get appliedIndex(): number {
    return this.commitIndex;
  }

  /** The voters of its own Raft configuration. One without a machine is 0. */
  get voters(): readonly number[] {
    return this.voterIds.map((id) => this.membership.machineOf(id));
  }

  private get number(): number {
    return this.host.machine.number;
  }

  /** Called at the failpoint before each apply, where the member then sleeps for `sleepNs`. */
  onApply(sleepNs: number): void {
    const { evidence, clusterState } = this;
    evidence.appliedNs.set(++evidence.appliedIndex, clusterState.scheduler.nowNs + sleepNs);
    this.traffic.onApply(this.number, this.term, evidence.appliedIndex, clusterState.roster.voters);
  }

  onLine(line: LogFields): void {
    const { clusterState, membership, number } = this;
    const { msg: message, level, error } = line;
    this.evidence.onLine(line, clusterState.scheduler.nowNs);
    if (level === 'fatal' || level === 'panic')
      this.failure ??= typeof error === 'string' ? `${message}: ${error}` : message;
    const trigger = triggers.get(message);
    if (trigger !== undefined) return clusterState.onTrigger(trigger, number);
    switch (message) {
      case 'starting local member':
      case 'restarting local member':
      case 'forcing restart member':
        return membership.locate(hexId(line['local-member-id']), number);
      case 'added member': {
        const machine = /\/\/n(\d+):2380\b/.exec(String(line['added-peer-peer-urls']))?.[1];
        return membership.locate(hexId(line['added-peer-id']), Number(machine ?? 0));
      }
      case 'removed member':
        return membership.advance(hexId(line['removed-remote-peer-id']), 'removed');
      case 'ready to serve client requests':
        this.serves = true;
        return;
      case 'starting auto periodic compaction':
      case 'starting auto revision compaction':
        return clusterState.onInternalRequest(number, {
          kind: 'compact',
          compact: { revision: Number(line['revision']) },
        });
      case 'saved snapshot':
      case 'saved snapshot to disk':
        clusterState.facts.snapshotsSaved++;
        this.evidence.snapshotIndex = Number(line['snapshot-index']);
        this.trace(Kind.snapshotSaved, this.evidence.snapshotIndex, this.term);
        return clusterState.onTrigger('snapshotSaved', number);
      case 'applied snapshot':
        clusterState.facts.snapshotsInstalled++;
        this.installedIndex = Number(line['incoming-leader-snapshot-index']);
        this.evidence.appliedIndex = this.evidence.snapshotIndex = this.installedIndex;
        this.trace(Kind.snapshotInstalled, this.installedIndex, this.term, 0);
        return clusterState.onTrigger('snapshotInstalled', number);
      case 'recovered v2 store from snapshot':
        this.evidence.snapshotIndex = Number(line['snapshot-index']);
        return;
      case 'Recovering from snapshot backend':
        clusterState.facts.snapshotsFoundAtBoot++;
        return;
      default:
        if (line['logger'] === 'raft') this.onRaftLine(message);
    }
  }

  /** The Raft library formats its lines as text. */
  private onRaftLine(message: string): void {
    const { clusterState, membership, number } = this;
    let match: RegExpExecArray | null;
    if ((match = / became ([\w-]+) at term (\d+)/.exec(message)) !== null) {
      const role = match[1] === 'pre-candidate' ? 'preCandidate' : (match[1] as RoleName);
      this.setRole(role, Number(match[2]), role === 'leader' ? number : 0);
    } else if (
      (match = / (?:elected leader|changed leader from \w+ to) (\w+) at term/.exec(message)) !== null
    ) {
      this.setRole(this.role, this.term, membership.machineOf(hexId(match[1])));
    } else if (
      (match = /^newRaft .* commit: (\d+), applied: (\d+), lastindex: (\d+)/.exec(message)) !== null
    ) {
      this.ready = true;
      this.recoveredCommit = Number(match[1]);
      this.evidence.appliedIndex = Number(match[2]);
      this.traffic.onRecovered(number, Number(match[3]), this.recoveredCommit);
      this.trace(
        Kind.recovered,
        Number(match[3]) - Number(match[2]),
        this.recoveredCommit,
        0,
        Number(match[2]),
      );
      this.traceRole();
      clusterState.onTrigger('start', number);
    } else if ((match = /to configuration voters=\((.*?)\)(?: learners=\((.*?)\))?/.exec(message)) !== null) {
      this.voterIds = parseIds(match[1]);
      for (const id of this.voterIds) membership.advance(id, 'voter');
      for (const id of parseIds(match[2])) membership.advance(id, 'learner');
      if (this.ready) clusterState.onTrigger('change', number);
    } else if (message.includes(' cast MsgVote for ')) clusterState.onTrigger('vote', number);
    else if (message.includes(' starts to transfer leadership to '))
      this.evidence.transfersNs.push(clusterState.scheduler.nowNs);
  }

  private setRole(role: RoleName, term: number, leader: number): void {
    const { clusterState, number, role: before } = this;
    if (role === before && term === this.term && leader === this.leader) return;
    [this.role, this.term, this.leader] = [role, term, leader];
    if (this.ready) this.traceRole();
    if (role === 'candidate') clusterState.facts.becameCandidate(number, term);
    if (before === 'leader' && role !== 'leader') {
      clusterState.facts.stepDowns++;
      for (const period of this.evidence.led.slice(-1)) period.toNs = clusterState.scheduler.nowNs;
    }
    if (before === 'leader' || role !== 'leader') return;
    this.evidence.led.push({ fromNs: clusterState.scheduler.nowNs, toNs: Infinity });
    const voters = { voters: this.voters, outgoing: [] };
    clusterState.invariants.elections.onLeader(number, term, voters, voters);
    clusterState.facts.becameLeader(term);
    clusterState.onTrigger('lead', number);
  }

  private traceRole(): void {
    const isLearner = this.role === 'follower' && this.clusterState.roster.learners.includes(this.number);
    this.trace(Kind.role, roleNames.indexOf(isLearner ? 'learner' : this.role), this.term, this.leader);
  }

  private trace(kind: number, ...values: [number, number, number?, number?]): void {
    this.clusterState.trace.add(kind, this.number, this.host.machine.cause, ...values);
  }
}
