/**
 * What the page and the worker that runs scenarios say to each other: runs from beginning to end, live runs, looks into a member's memory, a
 * swarm's results, the known bugs. Plain data, sent by postMessage.
 */
import type { ScheduledFault, FaultAction } from '../../sim/faults/schedule.ts';
import type { ClientLoad, Knobs, RunInfo } from '../../sim/trace/run_info.ts';
import type { StructuredMessage } from '../../sim/base/message.ts';
import type { Violation } from '../../sim/trace/violation.ts';

/** What a run is a function of, beside the build: what a link, a branch and the worker's requests hold. */
export interface RunSpec {
  readonly scenario: string;
  /** Decimal or any text, as the command line takes it. */
  readonly seed: string;
  readonly options: LiveOptions;
  /** Applied instead of what the scenario's nemesis does; absent: the nemesis. */
  readonly faultSchedule?: readonly ScheduledFault[];
}

/** What the link may set; what is missing is the scenario's default. */
export interface LiveOptions {
  readonly members?: number;
  readonly clients?: number;
  readonly durationMs?: number;
  /** Names of planted bugs to switch on. */
  readonly bugs?: readonly string[];
  /** What is left of the clients' load; absent: all. */
  readonly load?: readonly ClientLoad[];
  /** Bounds that are not the standard ones; absent: as the scenario says. */
  readonly knobs?: Knobs;
}

/** Page to worker: run this from its beginning to its end. */
export interface RunRequest extends RunSpec {
  readonly type: 'run';
}

/** Page to worker: which scenarios are there? */
interface CatalogueRequest {
  readonly type: 'catalogue';
}

/** Page to worker: which run, with one intervention fewer or without its planted bugs, passes? What was done last is left out first. */
export interface NearestRequest {
  readonly type: 'nearest';
  /** When the first guarantee broke: what was done later is not its cause. */
  readonly brokenNs: number;
  readonly spec: RunSpec & { readonly faultSchedule: readonly ScheduledFault[] };
}

/** What happens after the moment of a fork, beside what is done by hand. */
export type ForkRest = 'recorded' | 'nothing' | 'nemesis';

/** Where a live run leaves another one. */
export interface ForkPoint {
  /** Before this virtual time all is as it was. */
  readonly atNs: number;
  readonly rest: ForkRest;
  /** Of the run that is left. */
  readonly recorded: readonly ScheduledFault[];
}

/** Page to worker: open a run that goes on as far as it is told, and say what happened until `toNs`. */
interface LiveRequest {
  readonly type: 'live';
  readonly spec: RunSpec;
  readonly fork?: ForkPoint;
  readonly toNs: number;
}

/** Page to worker: go on to this virtual time. */
interface AdvanceRequest {
  readonly type: 'advance';
  readonly toNs: number;
}

/** Page to worker: go on until something happens that the trace tells. */
interface StepRequest {
  readonly type: 'step';
}

/** Page to worker: do this now, that is: before anything that is not yet shown. */
interface ActRequest {
  readonly type: 'act';
  readonly actions: readonly FaultAction[];
}

/** Page to worker: the run up to now as a file, healed and judged as every run is at its end. The live run stays where it is. */
interface FinishRequest {
  readonly type: 'finish';
}

export type WorkerRequest =
  | RunRequest
  | CatalogueRequest
  | NearestRequest
  | LiveRequest
  | AdvanceRequest
  | StepRequest
  | ActRequest
  | FinishRequest
  | GalleryRequest
  | SwarmRequest
  | LookRequest;

/** Worker to page, any number of times while it runs. */
interface RunProgress {
  readonly type: 'progress';
  readonly virtualMs: number;
  readonly durationMs: number;
  readonly events: number;
}

/** Worker to page: the run as `encodeRunFile` writes it, raw or gzipped. Its buffer may be transferred. */
interface RunResult {
  readonly type: 'result';
  readonly bytes: Uint8Array;
}

/** Worker to page: the run that passes, and which intervention (from 0) it does without; -1: the planted bugs. */
interface NearestResult {
  readonly type: 'nearest';
  readonly bytes: Uint8Array;
  readonly without: number;
}

/** Events of a trace that came since the last slice, in its columns. */
export interface TraceSlice {
  readonly timesNs: Float64Array;
  readonly kinds: Uint8Array;
  readonly lanes: Uint16Array;
  readonly causes: Int32Array;
  /** How many arguments an event has is said by its kind. */
  readonly argumentsFlat: Float64Array;
  /** UTF-8 of the new texts, and where each ends in it. */
  readonly textBytes: Uint8Array;
  readonly textEnds: Uint32Array;
}

/** Worker to page: how far a live run has come, and what is new. */
export interface LiveState {
  readonly type: 'state';
  readonly slice: TraceSlice;
  /** As at the end of a run, but for what is known only then. */
  readonly info: RunInfo;
  readonly nowNs: number;
  /** The load's end was reached: it goes no further. */
  readonly over: boolean;
  /** Of the actions that were asked for, those that made sense and were done. */
  readonly done: number;
}

/** Worker to page: a sentence for people ("unknown scenario ...; there are ..."). */
interface RunFailure {
  readonly type: 'error';
  readonly error: StructuredMessage;
}

export interface CatalogueEntry {
  readonly name: string;
  readonly sentence: string;
  readonly members: number;
  readonly clients: number;
  readonly durationMs: number;
  /** The scenario's `links` and `windDownMs`, if it sets them. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** The options of `etcd()`, or null if the scenario has any other service. */
  readonly etcdOptions: Readonly<Record<string, unknown>> | null;
}

export interface Catalogue {
  readonly type: 'catalogue';
  readonly scenarios: readonly CatalogueEntry[];
  /** Those that are found by their name alone. */
  readonly unlisted: readonly CatalogueEntry[];
}

export type WorkerMessage =
  | RunProgress
  | RunResult
  | NearestResult
  | LiveState
  | RunFailure
  | Catalogue
  | MemberLook
  | Gallery
  | SwarmReport;

// --- a member's memory

/** Page to worker: what is in this member's memory at this virtual time? The worker runs the run again up to there. */
export interface LookRequest {
  readonly type: 'look';
  readonly spec: RunSpec;
  /** From 1. */
  readonly member: number;
  readonly atNs: number;
}

/** Worker to page: a member's state, read from the run that was run again. Plain data. */
export interface MemberLook {
  readonly type: 'look';
  readonly member: number;
  /** What was asked for, and where the run stands: earlier if the load had ended before. */
  readonly askedNs: number;
  readonly atNs: number;
  /** Events of the trace so far, and a sum over them: equal to the page's own if it is the same run. */
  readonly events: number;
  readonly sum: number;
  readonly process: 'up' | 'paused' | 'starting' | 'down';
  readonly clock: ClockLook;
  /** Null while the process is down or reads its disk. */
  readonly raft: RaftLook | null;
  readonly store: StoreLook | null;
  readonly watches: WatchesLook | null;
  readonly leases: LeasesLook | null;
}

export interface ClockLook {
  /** How far its monotonic time is ahead of the world's; negative: behind. */
  readonly offsetNs: number;
  readonly driftPpm: number;
  readonly frozen: boolean;
  /** By how much its time of day was set forward beside. */
  readonly steppedNs: number;
}

export interface RaftLook {
  readonly role: string;
  readonly term: number;
  /** Member numbers, 0 for none. */
  readonly vote: number;
  readonly leader: number;
  readonly transferee: number;
  readonly commit: number;
  readonly applied: number;
  readonly last: number;
  readonly voters: readonly number[];
  /** Voters of the configuration that a joint one leaves. */
  readonly outgoing: readonly number[];
  readonly learners: readonly number[];
  /** What a leader knows of the others, itself included; empty on others. */
  readonly progress: readonly ProgressLook[];
}

interface ProgressLook {
  readonly member: number;
  readonly state: string;
  readonly match: number;
  readonly next: number;
  readonly inflight: number;
  readonly paused: boolean;
  readonly recentActive: boolean;
  readonly learner: boolean;
}

export interface StoreLook {
  readonly revision: number;
  /** -1: nothing was compacted. */
  readonly compacted: number;
  /** Up to where a compaction has removed what it drops. */
  readonly compactionDone: number;
  readonly keyCount: number;
  /** The first of them, in byte order. */
  readonly keys: readonly KeyLook[];
}

export interface KeyLook {
  readonly key: string;
  /** Of the newest put; absent if the key does not exist. */
  readonly now?: {
    readonly value: string;
    readonly version: number;
    readonly created: number;
    readonly modified: number;
    /** Hexadecimal, '' for none. */
    readonly lease: string;
  };
  readonly generations: readonly GenerationLook[];
}

export interface GenerationLook {
  /** "12", or "12.3" for a later change of one transaction; those that are stored. */
  readonly revisions: readonly string[];
  /** The last is a tombstone. */
  readonly ended: boolean;
}

export interface WatchesLook {
  readonly synced: readonly WatcherLook[];
  readonly unsynced: readonly WatcherLook[];
  readonly victims: readonly WatcherLook[];
  /** Answers that wait in each stream, those of requests apart. */
  readonly streams: readonly { readonly answers: number; readonly controls: number }[];
}

export interface WatcherLook {
  /** From 1, in the order in which the streams were opened. */
  readonly stream: number;
  readonly id: number;
  readonly range: string;
  /** As the client asked, 0 for "from now on". */
  readonly start: number;
  /** The next revision that it is to be given. */
  readonly next: number;
}

export interface LeasesLook {
  /** Only the primary, which is the leader, measures time. */
  readonly primary: boolean;
  readonly list: readonly LeaseLook[];
}

interface LeaseLook {
  /** Hexadecimal, as etcdctl prints it. */
  readonly id: string;
  readonly grantedSeconds: number;
  /** Null where no time runs: on all but the primary. */
  readonly leftMs: number | null;
  readonly keys: readonly string[];
}

// --- a swarm's results

/** Page to worker: count these results. Each is the text of a file that `detcd swarm` wrote. */
export interface SwarmRequest {
  readonly type: 'swarm';
  readonly files: readonly { readonly name: string; readonly text: string }[];
}

/** Worker to page: the same numbers as `detcd report --json`. */
export interface SwarmReport {
  readonly type: 'swarm';
  readonly build: string;
  readonly green: boolean;
  /** Why it is red, a sentence each. */
  readonly red: readonly StructuredMessage[];
  readonly files: readonly string[];
  readonly runs: number;
  readonly failedRuns: number;
  readonly elapsedMs: number;
  readonly seedsPerMinute: number;
  readonly virtualNs: number;
  /** Runs of a scenario from which on its goals are judged; 0 if they are not. */
  readonly goalRuns: number;
  readonly canary: { readonly bug: string; readonly runs: number; readonly found: number };
  readonly scenarios: readonly ScenarioRow[];
  readonly failures: readonly FailureRow[];
  readonly faults: Readonly<Record<string, number>>;
  /** How often each failpoint ended a member; 0: it was armed, and never fired. */
  readonly failpoints: Readonly<Record<string, number>>;
  readonly failpointsNeverArmed: readonly string[];
  /** Runs done per minute of real time, a minute each, from the start. */
  readonly pace: readonly number[];
  /** Runs of one scenario and seed whose digests differ. */
  readonly disagreements: readonly {
    readonly scenario: string;
    readonly seed: string;
    readonly digests: readonly string[];
  }[];
}

export interface ScenarioRow {
  readonly scenario: string;
  readonly runs: number;
  readonly failedRuns: number;
  readonly virtualNs: number;
  readonly wallMs: number;
  readonly goals: readonly { readonly goal: string; readonly reached: number; readonly of: number }[];
}

export interface FailureRow extends Violation {
  readonly signature: string;
  readonly runs: readonly FailedRun[];
}

export interface FailedRun {
  readonly scenario: string;
  readonly seed: string;
  readonly members: number;
  readonly clients: number;
  readonly durationMs: number;
  readonly bugs: readonly string[];
  /** The command that makes it again. */
  readonly again: string;
  /** Whether the page has its scenario: not one of a file of somebody's own. */
  readonly known: boolean;
}

// --- the known bugs

/** Page to worker: which bugs are known? */
interface GalleryRequest {
  readonly type: 'gallery';
}

/** A planted bug with its script, as `detcd bugs` knows it. */
export interface Exhibit {
  readonly id: string;
  /** B1, W1, L1, A1, R1, D1, J1 and on; null for one that nobody had. */
  readonly code: string | null;
  /** Where it happened; 'none' for one that is only planted. */
  readonly source: string;
  readonly versions: string;
  readonly title: string;
  readonly cause: string;
  readonly guarantee: string;
  readonly check: string;
  readonly missed: string;
  readonly lesson: string;
  /** Its script; null for one that has none. */
  readonly script: ExhibitScript | null;
  /** "3 runs (crash-storm, seed 2)": what chance needed without the script; null if nobody has looked. */
  readonly chance: StructuredMessage | null;
}

export interface ExhibitScript {
  readonly scenario: string;
  readonly seed: string;
  /** What happens, in order. */
  readonly schedule: readonly string[];
}

/** Worker to page, in the order of the list of known bugs. */
export interface Gallery {
  readonly type: 'gallery';
  readonly exhibits: readonly Exhibit[];
  readonly missing: readonly { readonly code: string; readonly title: string; readonly why: string }[];
  /** One sentence over all of them. */
  readonly totals: StructuredMessage;
}
