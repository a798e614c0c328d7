/**
 * The state that all parts of a simulated cluster share: time, links, randomness, the trace and cluster-wide
 * facts. Endpoints are numbered from 1: first the members, then the spares, then the clients. `Ev` lists the
 * kinds of scheduler events.
 */
import type { ClientSettings } from '../../../../core/client/balancer.ts';
import type { Entry } from '../../../../core/raft/entry.ts';
import type { ErrorResponse } from '../../../../core/api/errors.ts';
import type { SuccessResponse } from '../../../../core/api/rpcs.ts';
import { fromText, toBytes } from '../../../../core/base/bytes.ts';
import { crc32c } from '../../../../core/base/crc32c.ts';
import type { BugSwitches } from '../../../../core/bugs.ts';
import type { EtcdRequest } from '../checkers/history/etcd_history.ts';
import { ownEvents, type World, WorldEvent } from '../../../run/world/world.ts';
import type { ImportedRecord, Knobs } from '../../../trace/run_info.ts';
import { hex32 } from '../../../trace/trace.ts';
import type { DiskImage } from '../../../world/disk/image.ts';
import type { DropReason } from '../../../world/network.ts';
import { type DatabaseOptions, DatabaseSize } from './database_size.ts';
import type { GivenFlag } from './flags.ts';
import { Journal } from './journal.ts';
import { type KnobName, knobOf, memberSettingsOf } from './knobs.ts';
import { ExchangeLog } from '../checkers/api/exchanges.ts';
import { Invariants } from '../invariants/invariants.ts';
import type { MemberSettings, RunFacts } from '../workload/scenario.ts';
import { V2Calls, V2Watches } from '../workload/v2.ts';
import { type Timing, timingOf } from '../invariants/timing.ts';

export interface ClusterStateOptions {
  readonly members: number;
  readonly clients: number;
  /**
   * The number of spare machines. They are numbered after the members and run nothing until they are added.
   */
  readonly spares?: number;
  /** Whether a spare receives a member's Raft messages while that member is down (see `EtcdOptions`). */
  readonly sparesTakeOver?: boolean;
  readonly bugs: BugSwitches;
  readonly member?: MemberSettings;
  readonly client?: ClientSettings;
  /** The flags that upstream etcd gets besides those for `member`. */
  readonly upstreamFlags?: readonly GivenFlag[];
  readonly database?: DatabaseOptions;
  readonly knobs?: Knobs;
  /** Data directories that the initial members start from, instead of empty disks. */
  readonly imported?: readonly ImportedDirectory[];
}

/**
 * The kinds of boundary that a member reports besides the generic ones. Its turns cannot be interrupted, so
 * faults land after them.
 */
export const memberBoundaryKinds = [
  /** The member granted a vote in a term that it had already entered, so only its vote changed. */
  'lateVote',
  /** The member has started and has read its state from disk. */
  'start',
  /** A sync of the member's log has begun, or with `Boundaries.isDetailed` that of any file. */
  'sync',
  /** A backend commit is about to begin. */
  'commit',
  /** The member has appended a membership change. */
  'change',
  'snapshotSaved',
  'snapshotSent',
  /** The member has received a snapshot that is not yet durable. */
  'snapshotReceived',
  'snapshotInstalled',
  'alarm',
  /** The member has responded to a lease grant. */
  'lease',
  /** The member has sent a fragment of a watch response. */
  'fragment',
  /**
   * The member has handled a watch request and has a watcher that is behind the store, typically because the
   * watch starts at a past revision.
   */
  'watchFromPast',
  /** The member crashed at a failpoint, or exited after an error that a failpoint injected. */
  'failpoint',
  /** A goroutine of upstream etcd has begun the first of its sleeps at a failpoint. */
  'failpointSleep',
] as const;

/** An event on a member that can start a triggered fault. */
export type Trigger = (typeof memberBoundaryKinds)[number] | 'vote' | 'lead';

/**
 * The probability that a run uses wire mode, in which every Raft message is encoded to bytes and decoded
 * again: one in four.
 */
const wireModeShare = [1, 4] as const;

/**
 * The state that all parts of one etcd cluster share. It also holds direct references to the scheduler, trace
 * and network of the enclosing simulation (`world`), for speed.
 */
export class ClusterState {
  readonly world: World;
  readonly scheduler: World['scheduler'];
  readonly trace: World['trace'];
  /** Null except in a replay for an explanation. */
  readonly journal: Journal | null;
  readonly network: World['network'];
  readonly random: World['random'];
  /** The number of members and spares. */
  readonly machines: number;
  readonly options: ClusterStateOptions;
  readonly timing: Timing;
  readonly databaseSize: DatabaseSize | undefined;
  readonly facts = new FactCounter();
  readonly invariants: Invariants;
  readonly roster: Roster;
  readonly exchanges: ExchangeLog;
  readonly admin = new AdminResults();
  readonly v2 = new V2Calls(this);
  readonly v2Watches = new V2Watches(this);
  readonly wireMode: boolean;
  /**
   * How often each kind of event that can prompt a crash recovery test has occurred on any member. Only a few
   * occurrences are tested (see crash_recovery.ts).
   */
  readonly crashPointCounts = new Map<string, number>();
  /**
   * The member that starts with --force-new-cluster, or 0. That discards uncommitted entries, which could
   * include acknowledged writes once the member has led.
   */
  forcedMember: number;
  /** When an alarm was last raised or cleared on any member. */
  alarmsChangedNs = 0;
  /** By index: the entries that detcd's own members have applied. */
  readonly applied: CommittedEntry[] = [];
  /**
   * Called when a log entry holds a request that a member may have proposed without a client, such as an
   * automatic compaction. The cluster adds it to the history.
   */
  onInternalRequest: (member: number, request: EtcdRequest) => void = () => undefined;
  /** Whether an endpoint is a client that reads each watch response as it arrives. The cluster sets it. */
  readsAtOnce: (endpoint: number) => boolean = () => false;

  constructor(world: World, options: ClusterStateOptions) {
    const { members, spares = 0 } = options;
    this.world = world;
    this.scheduler = world.scheduler;
    this.trace = world.trace;
    this.journal = world.recorder && new Journal(world.trace);
    this.network = world.network;
    this.random = world.random;
    this.machines = members + spares;
    this.options = options;
    // Several imported data directories keep their original cluster.
    this.forcedMember = options.imported?.length === 1 ? 1 : 0;
    this.wireMode = this.random.fork('wire').chance(...wireModeShare);
    const first = Array.from({ length: members }, (_, i) => i + 1);
    this.roster = new Roster(first);
    this.databaseSize = options.database && new DatabaseSize(world, options.database);
    this.timing = timingOf(
      { ...memberSettingsOf(options.knobs ?? {}), ...options.member },
      world.slowestLinks,
      this.databaseSize?.copyMsMax,
    );
    const { roundMs, lagMs } = this.timing;
    this.exchanges = new ExchangeLog(this.scheduler, this.roster, {
      roundMs,
      // A follower's read can take five round trips, and each can take far longer than the mean.
      responseMs: roundMs / 2 + 12 * lagMs,
      watchSyncMs: this.hasChanged('watchersPerSync')
        ? Infinity
        : 2 * (this.knob('watchSyncIntervalMs') + this.knob('watchVictimIntervalMs')),
      watchBatchRevisions: this.knob('watchBatchRevisionsMax'),
      hasFewWatchSlots: this.hasChanged('watchChannelSlots'),
      notificationMs: this.knob('watchProgressIntervalMs'),
    });
    this.invariants = new Invariants(this.machines, (member) => world.nameOf(member), this.timing);
  }

  /** Returns a knob's value in this run. A setting of the same name takes precedence. */
  knob(name: KnobName): number {
    const settings: Partial<Record<KnobName, number>> | undefined = this.options.member;
    return settings?.[name] ?? knobOf(this.options.knobs ?? {}, name);
  }

  /** Whether any of these knobs differs from its default. */
  hasChanged(...names: readonly KnobName[]): boolean {
    return names.some((name) => this.knob(name) !== knobOf({}, name));
  }

  /** Returns the spare that takes over a member's address while the member is down, or 0. */
  standInOf(member: number): number {
    const { members, sparesTakeOver = false } = this.options;
    const machine = members + member;
    return sparesTakeOver && member <= members && machine <= this.machines ? machine : 0;
  }

  /** Counts an event in `crashPointCounts`, and returns how often its kind has now occurred. */
  countOccurrence(kind: string): number {
    const count = (this.crashPointCounts.get(kind) ?? 0) + 1;
    this.crashPointCounts.set(kind, count);
    return count;
  }

  /** Reports that a member has done something that can start a triggered fault. */
  onTrigger(kind: Trigger, member: number): void {
    if (kind === 'lead') this.forcedMember = 0;
    this.world.boundaries.passAfterTurn({ machine: member, kind, target: '', text: '' });
  }
}

/**
 * The kinds of scheduler events: those of every simulation (`WorldEvent`), plus those of an etcd cluster.
 * Each comment describes the event's `target`, `a`, `b` and `payload`. A "send event" is the trace event that
 * recorded the send.
 */
export const Ev = {
  ...WorldEvent,
  /** target: member, a: send event, b: sender, payload: the message (its bytes in wire mode) */
  message: ownEvents,
  /** A duplicate, with the same fields as `message`. */
  messageCopy: ownEvents + 1,
  /** target: member, a: send event, payload: RequestEnvelope */
  request: ownEvents + 2,
  /** target: client endpoint, a: send event, b: member, payload: ResponseEnvelope */
  response: ownEvents + 3,
  /** target: member, a: send event, b: sender, payload: SnapshotEnvelope */
  snapshot: ownEvents + 4,
  /** target: sender, a: receiver, b: the sender's incarnation, payload: whether the snapshot arrived */
  snapshotSent: ownEvents + 5,
  /** target: member, a: send event, b: caller, payload: PeerCallEnvelope */
  peerRequest: ownEvents + 6,
  /** target: caller, a: send event, b: the caller's incarnation, payload: PeerResponseEnvelope */
  peerResponse: ownEvents + 7,
  /** target: member or client, payload: StreamEnvelope */
  stream: ownEvents + 8,
  /** target: receiver, a: send event, b: sender, payload: DamagedFrame */
  corrupted: ownEvents + 9,
} as const;

/** The cluster's membership, as of the newest change that any member has applied. */
class Roster {
  voters: readonly number[];
  learners: readonly number[] = [];
  /** The voters and learners, ascending. */
  members: readonly number[];
  /** Called with the voters after each change. */
  onChange: (voters: readonly number[]) => void = () => undefined;
  /** The machines that have the data of a cluster from before a restore. They never start again. */
  retired: readonly number[] = [];
  private readonly first: number;
  private index = 0;

  constructor(voters: readonly number[]) {
    this.first = voters.length;
    this.voters = voters;
    this.members = voters;
  }

  /**
   * Called with the member list that some member has after applying the entry at `index`. Updates the roster
   * if that entry is the newest so far.
   */
  learn(listed: readonly { readonly id: number; readonly isLearner: boolean }[], index: number): void {
    // The members of a forced cluster replay the changes of the old one.
    const members = listed.filter(({ id }) => !this.retired.includes(id));
    // Ignore the bootstrap entries, which add the initial members one by one.
    if (index <= this.index || members.every(({ isLearner }) => isLearner) || index <= this.first) return;
    this.index = index;
    const among = (learners: boolean): number[] =>
      members.filter(({ isLearner }) => isLearner === learners).map(({ id }) => id);
    this.learners = among(true);
    this.voters = among(false);
    this.members = members.map(({ id }) => id).sort((a, b) => a - b);
    this.onChange(this.voters);
  }

  /** Starts over with the voters of a rebuilt cluster. */
  reset(voters: readonly number[], retired: readonly number[]): void {
    this.retired = retired;
    this.voters = this.members = voters;
    this.learners = [];
    this.index = 0;
    this.onChange(voters);
  }
}

/** Counts events for coverage goals and the run summary. */
class FactCounter {
  crashes = 0;
  droppedSectors = 0;
  tornFiles = 0;
  repairedBytes = 0;
  sentMessages = 0;
  deliveredMessages = 0;
  lostMessages = 0;
  queueFullDrops = 0;
  corruptFrames = 0;
  resetDrops = 0;
  gracefulStops = 0;
  stepDowns = 0;
  truncatedEntries = 0;
  snapshotsSaved = 0;
  snapshotsInstalled = 0;
  snapshotsFoundAtBoot = 0;
  watchesResumed = 0;
  hostileDone = 0;
  hostileRefused = 0;
  readonly operations = { ok: 0, fail: 0, unknown: 0 };
  /** The candidates of each term. */
  private readonly candidates = new Map<number, Set<number>>();
  private readonly leaders = new Set<number>();
  /** A restored cluster uses terms again, so its terms are counted from here. */
  private termOffset = 0;

  onRestore(): void {
    this.termOffset = Math.max(0, ...this.candidates.keys());
  }

  /** Counts a dropped message by its reason. */
  dropped(reason: DropReason): void {
    if (reason === 'queueFull') this.queueFullDrops++;
    else if (reason === 'corrupt') this.corruptFrames++;
    else if (reason === 'reset') this.resetDrops++;
  }

  becameCandidate(member: number, term: number): void {
    const candidates = this.candidates.getOrInsertComputed(this.termOffset + term, () => new Set());
    candidates.add(member);
  }

  becameLeader(term: number): void {
    this.leaders.add(this.termOffset + term);
  }

  get elections(): number {
    return this.leaders.size;
  }

  facts(): RunFacts {
    let contestedTerms = 0;
    let leaderlessTerms = 0;
    for (const [term, candidates] of this.candidates) {
      if (candidates.size > 1) contestedTerms++;
      if (!this.leaders.has(term)) leaderlessTerms++;
    }
    return {
      candidateTerms: this.candidates.size,
      contestedTerms,
      leaderlessTerms,
      leaderTerms: this.leaders.size,
      crashes: this.crashes,
      droppedSectors: this.droppedSectors,
      tornFiles: this.tornFiles,
      repairedBytes: this.repairedBytes,
      lostMessages: this.lostMessages,
      queueFullDrops: this.queueFullDrops,
      corruptFrames: this.corruptFrames,
      resetDrops: this.resetDrops,
      gracefulStops: this.gracefulStops,
      unknownOperations: this.operations.unknown,
      stepDowns: this.stepDowns,
      truncatedEntries: this.truncatedEntries,
      snapshotsSaved: this.snapshotsSaved,
      snapshotsInstalled: this.snapshotsInstalled,
      snapshotsFoundAtBoot: this.snapshotsFoundAtBoot,
      watchesResumed: this.watchesResumed,
      hostileDone: this.hostileDone,
      hostileRefused: this.hostileRefused,
    };
  }
}

/** The endpoint number of requests from the simulator itself. */
export const adminEndpoint = 0;

/** The results of the simulator's own requests by call number: `ok` or the error's text. */
export class AdminResults {
  private readonly results = new Map<number, string>();
  private count = 0;

  get next(): number {
    return this.count + 1;
  }

  allocate(): number {
    return ++this.count;
  }

  setResult(call: number, text: string): void {
    this.results.set(call, text);
  }

  onResponse(call: number, response: ErrorResponse | Pick<SuccessResponse, 'kind'>): string {
    const text = response.kind === 'error' ? response.message : 'ok';
    this.results.set(call, text);
    return text;
  }

  /**
   * Returns `ok` or the error's text for one of the simulator's own requests, or null if there is no response
   * yet. The response may never arrive.
   */
  resultOf(call: number): string | null {
    return this.results.get(call) ?? null;
  }
}

// --- Starting a cluster from imported data directories

/** A data directory from outside the simulator, which is loaded onto a disk before its member starts. */
export interface ImportedDirectory extends DiskImage {
  /** The 64-bit member and cluster ids in its WAL. */
  readonly node: bigint;
  readonly cluster: bigint;
}

/**
 * Returns a fingerprint of an imported data directory, to be stored in the run's options: its member and
 * cluster ids, its size, and a checksum of all file names and contents.
 */
export function recordOf({ node, cluster, directories, files }: ImportedDirectory): ImportedRecord {
  let crc = 0;
  let bytes = 0;
  for (const path of directories) crc = crc32c(crc, toBytes(fromText(`${path}/\n`)));
  for (const file of files) {
    crc = crc32c(crc, toBytes(fromText(`${file.path} ${file.bytes.length}\n`)));
    crc = crc32c(crc, file.bytes);
    bytes += file.bytes.length;
  }
  return {
    member: node.toString(16),
    cluster: cluster.toString(16),
    files: files.length,
    bytes,
    crc32c: hex32(crc),
  };
}

/**
 * Returns the prefix for the clients' keys in a run on imported data directories. The imported data is not in
 * the history, so clients must use fresh keys. The prefix includes the directories' checksums, so no imported
 * key can already have it.
 */
export function clientPrefix(records: readonly ImportedRecord[]): string {
  return `detcd/${records.map((record) => record.crc32c).join('-')}/`;
}

/** An entry of the cluster's log. */
export interface CommittedEntry {
  readonly entry: Entry;
  /** The revision that it produced. Undefined if it produced none, or if that is not known. */
  readonly revision?: number | undefined;
}
