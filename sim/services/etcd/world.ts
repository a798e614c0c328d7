/**
 * What everything in a run of a cluster shares: time, links, randomness, the trace, and what is known of the cluster as a whole. Endpoints are
 * numbered: members from 1, then machines that may join, then the clients. `Ev` is the list of all that can happen next.
 */
import type { ClientResponse } from '../../../core/api/rpcs.ts';
import { fromText, toBytes } from '../../../core/base/bytes.ts';
import { crc32c } from '../../../core/base/crc32c.ts';
import type { BugSwitches } from '../../../core/bugs.ts';
import type { EtcdRequest } from './checkers/history/etcd_history.ts';
import { ownEvents, type World as SharedWorld, WorldEvent } from '../../run/world.ts';
import type { ImportedRecord, Knobs } from '../../trace/run_info.ts';
import { hex32 } from '../../trace/trace.ts';
import type { DiskImage } from '../../world/disk/image.ts';
import type { DropReason } from '../../world/network.ts';
import { type KnobName, knobOf } from './knobs.ts';
import { Invariants } from './invariants.ts';
import type { MemberSettings, RunFacts } from './scenario.ts';
import { V2Calls, V2Watches } from './v2.ts';

export interface WorldOptions {
  readonly members: number;
  readonly clients: number;
  /** Machines, numbered after the members, that run nothing until they are added. */
  readonly spares?: number;
  /** See `EtcdOptions`. */
  readonly sparesTakeOver?: boolean;
  readonly bugs: BugSwitches;
  readonly member?: MemberSettings;
  readonly knobs?: Knobs;
  /** Directories that the first members start on, instead of starting as new. */
  readonly imported?: readonly ImportedDirectory[];
}

/** What a member has just done, or what was done to it. */
export type Moment =
  | 'vote'
  /** In a term that it knew before. */
  | 'lateVote'
  | 'lead'
  /** It has read its disk. */
  | 'start'
  /** A sync of its log has begun. */
  | 'sync'
  /** A commit of its backend begins. */
  | 'commit'
  /** A change of the members is in its log. */
  | 'change'
  | 'snapshotSaved'
  | 'snapshotSent'
  /** A snapshot has come to it, and is not on its disk yet. */
  | 'snapshotCame'
  | 'snapshotInstalled'
  | 'alarm'
  /** It has told a client of its new lease. */
  | 'lease'
  /** It has sent a watcher a part of an answer. */
  | 'fragment'
  /** It has taken a watch that has to catch up. */
  | 'watchFromPast'
  /** It ended at a failpoint. */
  | 'failpoint';

/** A quarter of all runs send every message through its wire encoding. */
const wireModeShare = [1, 4] as const;

/** The cluster's own state, and direct references to the parts of the world that its hot paths use. */
export class World {
  readonly shared: SharedWorld;
  readonly scheduler: SharedWorld['scheduler'];
  readonly trace: SharedWorld['trace'];
  readonly network: SharedWorld['network'];
  readonly random: SharedWorld['random'];
  /** The number of members and spares. */
  readonly machines: number;
  readonly options: WorldOptions;
  readonly facts = new FactCounter();
  readonly invariants: Invariants;
  readonly roster: Roster;
  readonly admin = new AdminAnswers();
  readonly v2 = new V2Calls(this);
  readonly v2Watches = new V2Watches(this);
  readonly wireMode: boolean;
  /** How often each kind of moment has come on any member. */
  readonly momentCounts = new Map<string, number>();
  /** What has come since then has met no trouble, by the last look at duties. A start or a new member does not wait for that. */
  calmFromNs = Infinity;
  /** When an alarm last came or went on any member. */
  alarmsMovedNs = 0;
  /** Told of what members do that makes them vulnerable. */
  onMoment: (moment: Moment, member: number) => void = () => undefined;
  /** A request is in a log that may be no client's. */
  onUnasked: (member: number, request: EtcdRequest) => void = () => undefined;

  constructor(shared: SharedWorld, options: WorldOptions) {
    const { members, spares = 0 } = options;
    this.shared = shared;
    this.scheduler = shared.scheduler;
    this.trace = shared.trace;
    this.network = shared.network;
    this.random = shared.random;
    this.machines = members + spares;
    this.options = options;
    this.wireMode = this.random.fork('wire').chance(...wireModeShare);
    const first = Array.from({ length: members }, (_, i) => i + 1);
    this.roster = new Roster(first);
    this.invariants = new Invariants(this.machines, (member) => shared.nameOf(member));
  }

  /** Where a knob stands. */
  knob(name: KnobName): number {
    return knobOf(this.options.knobs ?? {}, name);
  }

  /** The machine that has a member's address when the member is down; 0: none. */
  standInOf(member: number): number {
    const { members, sparesTakeOver = false } = this.options;
    const machine = members + member;
    return sparesTakeOver && member <= members && machine <= this.machines ? machine : 0;
  }
}

/** What the scheduler's events mean: those of every world, and the cluster's own. The comments say what target, a, b and payload hold. */
export const Ev = {
  ...WorldEvent,
  /** target member, a trace index of the send, b sender, payload the message (or its bytes in wire mode) */
  message: ownEvents,
  /** as `message`, a second copy */
  messageCopy: ownEvents + 1,
  /** target member, a trace index of the send, payload RequestEnvelope */
  request: ownEvents + 2,
  /** target client endpoint, a trace index of the send, b member, payload ResponseEnvelope */
  response: ownEvents + 3,
  /** target client endpoint, a token, b which of its processes */
  clientTimer: ownEvents + 4,
  /** target client endpoint, a number of the script's wait that is due */
  clientWake: ownEvents + 5,
  /** target member, a trace index of the send, b sender, payload SnapshotEnvelope */
  snapshot: ownEvents + 6,
  /** target the sender, a receiver, b the sender's incarnation, payload whether it arrived */
  snapshotSent: ownEvents + 7,
  /** target member, a trace index of the send, b asker, payload PeerCallEnvelope */
  peerCall: ownEvents + 8,
  /** target the asker, a trace index of the send, b the asker's incarnation, payload PeerAnswerEnvelope */
  peerAnswer: ownEvents + 9,
  /** target member or client, payload StreamEnvelope */
  stream: ownEvents + 10,
  /** target client endpoint, a number of its reading pace: it reads the next answer of its streams */
  clientTake: ownEvents + 11,
  /** target the receiver, a trace index of the send, b sender, payload DamagedFrame */
  corrupted: ownEvents + 12,
} as const;

/** Who is in the cluster, as of the newest conf change that any member has applied. */
class Roster {
  voters: readonly number[];
  learners: readonly number[] = [];
  /** Both, ascending. */
  members: readonly number[];
  /** Told of the voters after each change. */
  onChange: (voters: readonly number[]) => void = () => undefined;
  private readonly first: number;
  private index = 0;

  constructor(voters: readonly number[]) {
    this.first = voters.length;
    this.voters = voters;
    this.members = voters;
  }

  /** A member knows these members after the entry at `index`. */
  learn(members: readonly { readonly id: number; readonly isLearner: boolean }[], index: number): void {
    // At the first start the first members are added one by one.
    if (index <= this.index || members.length === 0 || index <= this.first) return;
    this.index = index;
    const among = (learners: boolean): number[] =>
      members.filter(({ isLearner }) => isLearner === learners).map(({ id }) => id);
    this.learners = among(true);
    this.voters = among(false);
    this.members = members.map(({ id }) => id).sort((a, b) => a - b);
    this.onChange(this.voters);
  }
}

/** Counts what happens, for goals and the summary. */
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
  /** Who stood for election in each term. */
  private readonly candidates = new Map<number, Set<number>>();
  private readonly leaders = new Set<number>();

  /** Something did not arrive, for this reason. */
  dropped(reason: DropReason): void {
    if (reason === 'queueFull') this.queueFullDrops++;
    else if (reason === 'corrupt') this.corruptFrames++;
    else if (reason === 'reset') this.resetDrops++;
  }

  stoodForElection(member: number, term: number): void {
    let standing = this.candidates.get(term);
    if (standing === undefined) this.candidates.set(term, (standing = new Set()));
    standing.add(member);
  }

  becameLeader(term: number): void {
    this.leaders.add(term);
  }

  get elections(): number {
    return this.leaders.size;
  }

  facts(): RunFacts {
    let contestedTerms = 0;
    let leaderlessTerms = 0;
    for (const [term, standing] of this.candidates) {
      if (standing.size > 1) contestedTerms++;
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

/** The endpoint of whoever asks: the world itself. */
export const adminEndpoint = 0;

/** What was asked, by number, and what came back: `ok` or the error's text. */
export class AdminAnswers {
  private readonly answers = new Map<number, string>();
  private count = 0;

  get next(): number {
    return this.count + 1;
  }

  ask(): number {
    return ++this.count;
  }

  answered(call: number, response: ClientResponse): string {
    const text = response.kind === 'error' ? response.message : 'ok';
    this.answers.set(call, text);
    return text;
  }

  /** Null as long as there is none; there may never be one. */
  answer(call: number): string | null {
    return this.answers.get(call) ?? null;
  }
}

// --- directories of members that lived elsewhere, on which a run goes on

/** A member's directory of another program, to be put on a disk before the member starts. */
export interface ImportedDirectory extends DiskImage {
  /** The ids that its log names, all 64 bits. */
  readonly node: bigint;
  readonly cluster: bigint;
}

/** Everything that a run on the directory depends on, in one row: its ids, and a sum over all names and bytes. */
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
 * What the clients' keys begin with in a run on these directories. What the keys of another's hold is not in the clients' history, so
 * they keep to keys that nobody can have written before: a directory that holds them has another sum.
 */
export function clientPrefix(records: readonly ImportedRecord[]): string {
  return `detcd/${records.map((record) => record.crc32c).join('-')}/`;
}
