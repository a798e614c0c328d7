/** The messages between the viewer and the simulator worker. All are plain data, sent with postMessage. */
import type { ScheduledFault, FaultAction } from '../../sim/faults/schedule.ts';
import type { ClientLoad, Knobs, RunInfo } from '../../sim/trace/run_info.ts';
import type { StructuredMessage } from '../../sim/base/message.ts';
import type { ViewSample } from '../../sim/trace/machine_view.ts';
import type { ExperimentRequest, ExperimentResponse } from './experiment_protocol.ts';
import type { MemberInspection } from './member_inspection.ts';
import type { MemberRecording } from './member_recording.ts';
import type { Results } from '../../sim/trace/summary/results.ts';
import type { ForkContinuation } from '../../sim/trace/fork.ts';
import type { FailureSelector } from '../../sim/trace/failure.ts';

/** The inputs that determine a run. The same inputs produce the same run on the same build of detcd. */
export interface RunSpec {
  readonly scenario: string;
  /** The seed, as a decimal integer in a string. */
  readonly seed: string;
  readonly options: LiveOptions;
  /** If set, replaces the scenario's nemesis. */
  readonly faultSchedule?: readonly ScheduledFault[];
}

/** The options that a link can set. Each defaults to the scenario's value. */
export interface LiveOptions {
  readonly members?: number;
  readonly clients?: number;
  readonly durationMs?: number;
  /** The names of the bugs to inject. */
  readonly bugs?: readonly string[];
  /**
   * The client operations to run, if shrinking has reduced the workload to a subset. Default: the whole
   * workload.
   */
  readonly load?: readonly ClientLoad[];
  /** Knob overrides. Default: as the scenario chooses. */
  readonly knobs?: Knobs;
  /** The violation to list first if it occurs. Default: the root cause. */
  readonly failure?: FailureSelector;
}

/** Request: run a scenario to completion. */
export interface RunRequest extends RunSpec {
  readonly type: 'run';
  /** Whether to record the machines' views for the stage (default false). */
  readonly hasViews?: boolean;
}

/** Request: list the scenarios. */
interface CatalogueRequest {
  readonly type: 'catalogue';
}

/**
 * Request: find a passing run that differs minimally from a failing one. The worker removes one fault at a
 * time, latest first, and finally tries removing the injected bugs.
 */
export interface NearestRequest {
  readonly type: 'nearest';
  /** The virtual time of the first violation. Faults injected after that time cannot have caused it. */
  readonly brokenNs: number;
  readonly spec: RunSpec & { readonly faultSchedule: readonly ScheduledFault[] };
}

/** The point at which a fork diverges from the run that it was forked from (its parent). */
export interface ForkPoint {
  /** The two runs are identical before this virtual time. */
  readonly atNs: number;
  readonly rest: ForkContinuation;
  /** The parent's fault schedule. */
  readonly recorded: readonly ScheduledFault[];
}

/** Request: start a live run, which the viewer advances step by step, and advance it to `toNs`. */
export interface LiveRequest {
  readonly type: 'live';
  readonly spec: RunSpec;
  readonly fork?: ForkPoint;
  /** Whether a violation ends the run, as it does a recorded one (default false). */
  readonly endsAtViolation?: boolean;
  readonly toNs: number;
}

/**
 * The events at which a live run stops advancing:
 *
 * - `event`: any trace event.
 * - `message`: a message is sent, arrives or is lost.
 * - `election`: a fault, a change of role, or a vote message is sent.
 * - `traffic`: the same, or any other message but a heartbeat is sent.
 */
export type LiveStop = 'event' | 'message' | 'election' | 'traffic';

/** Request: advance the live run to this virtual time, or to the first `stop` before it. */
interface AdvanceRequest {
  readonly type: 'advance';
  readonly toNs: number;
  readonly stop?: LiveStop | undefined;
}

/** Request: advance the live run to `afterNs`, and inject these faults or client requests 1 ns later. */
interface ActRequest {
  readonly type: 'act';
  readonly afterNs: number;
  readonly actions: readonly FaultAction[];
}

/**
 * Request: return the run so far as a trace file, with its recovery phase and verdict. The live run stays
 * open.
 */
interface FinishRequest {
  readonly type: 'finish';
}

/** Request: write a run as source code. */
export interface ExportRequest {
  readonly type: 'export';
  readonly spec: RunSpec;
  readonly form: 'scenario' | 'test';
}

/** Response to an `ExportRequest`. */
export interface ExportedFile {
  readonly type: 'export';
  readonly name: string;
  readonly text: string;
}

export type WorkerRequest =
  | RunRequest
  | CatalogueRequest
  | NearestRequest
  | LiveRequest
  | AdvanceRequest
  | ActRequest
  | FinishRequest
  | ExportRequest
  | GalleryRequest
  | SwarmRequest
  | InspectRequest
  | RecordRequest
  | ExperimentRequest;

/** A progress update. The worker may send any number before its response. */
export interface RunProgress {
  readonly type: 'progress';
  readonly virtualMs: number;
  readonly durationMs: number;
}

/** Response: the output of `encodeRunFile`, raw or gzipped. The buffer may be transferred. */
interface RunResult {
  readonly type: 'result';
  readonly bytes: Uint8Array;
  /** The machines' views, if the request asked for them. */
  readonly views?: readonly ViewSample[];
}

/**
 * Response to a `NearestRequest`: the trace file of the passing run. `without` is the index of the fault that
 * was removed from the schedule, or -1 if the injected bugs were removed instead.
 */
interface NearestResult {
  readonly type: 'nearest';
  readonly bytes: Uint8Array;
  readonly without: number;
}

/** The events that a live run has added since the worker's previous response, stored in columns. */
export interface TraceSlice {
  readonly timesNs: Float64Array;
  readonly kinds: Uint8Array;
  readonly lanes: Uint16Array;
  readonly causes: Int32Array;
  /** The arguments of all new events, concatenated. An event's kind determines how many arguments it has. */
  readonly argumentsFlat: Float64Array;
  /** The new strings as UTF-8. `textEnds` has the end offset of each. */
  readonly textBytes: Uint8Array;
  readonly textEnds: Uint32Array;
}

/** Response: a live run's current state and new events. */
export interface LiveState {
  readonly type: 'state';
  readonly slice: TraceSlice;
  /** The changes of the machines' views since the previous response. */
  readonly views: readonly ViewSample[];
  /**
   * The same information as for a finished run, but without the results of the checks that run at the end.
   */
  readonly info: RunInfo;
  readonly nowNs: number;
  /** Nothing happens after `nowNs` and up to this time, unless the user acts. */
  readonly quietUntilNs: number;
  /** When the built-in etcd's messages in flight will arrive, by send event. */
  readonly arrivalsNs: ReadonlyMap<number, number>;
  /** Whether the workload has ended, so that the run cannot advance. */
  readonly over: boolean;
  /**
   * How many of the faults in an `act` request were applicable and so were injected. 0 for other requests.
   */
  readonly done: number;
  /** The reason why one of them was impossible. */
  readonly refusal?: StructuredMessage;
}

/** Response: a user-facing error. */
interface RunFailure {
  readonly type: 'error';
  readonly error: StructuredMessage;
}

export interface CatalogueEntry {
  readonly name: string;
  /** The heading under which a built-in scenario is listed. Null if it has none, like the user's own. */
  readonly subject: string | null;
  readonly description: string;
  readonly members: number;
  readonly clients: number;
}

export interface Catalogue {
  readonly type: 'catalogue';
  readonly scenarios: readonly CatalogueEntry[];
  /** Scenarios that can be run by name but are not listed. */
  readonly unlisted: readonly CatalogueEntry[];
}

export type WorkerMessage = RunProgress | RunFailure | ResponseTo<WorkerRequest>;

/** The response to a request that succeeds. */
export type ResponseTo<Request extends WorkerRequest> = {
  run: RunResult;
  catalogue: Catalogue;
  nearest: NearestResult;
  live: LiveState;
  advance: LiveState;
  act: LiveState;
  finish: RunResult;
  export: ExportedFile;
  gallery: Gallery;
  swarm: SwarmReport;
  look: MemberInspection;
  record: MemberRecording;
  experiment: ExperimentResponse;
}[Request['type']];

// --- Inspecting a member

/** Request: replay the run to `atNs` and return a member's internal state. */
export interface InspectRequest {
  readonly type: 'look';
  readonly spec: RunSpec;
  /** The number of the member to inspect, counted from 1. */
  readonly member: number;
  readonly atNs: number;
}

/** Request: replay the run, and record a member from `fromNs` until `toNs` or for about `stepsMax` steps. */
export interface RecordRequest {
  readonly type: 'record';
  readonly spec: RunSpec;
  /** The member's number, or 0 for the member that is the leader at `fromNs`. */
  readonly member: number;
  readonly fromNs: number;
  readonly toNs: number;
  readonly stepsMax: number;
}

// --- Swarm results

/** Request: aggregate these result files from `detcd swarm`. */
interface SwarmRequest {
  readonly type: 'swarm';
  readonly files: readonly { readonly name: string; readonly text: string }[];
}

/** Response: the data of their results page. */
interface SwarmReport {
  readonly type: 'swarm';
  readonly results: Results;
}

// --- Known bugs

/** Request: list the known bugs. */
interface GalleryRequest {
  readonly type: 'gallery';
}

/** A known bug that can be injected, as listed by `detcd etcd bugs`. */
export interface Exhibit {
  readonly id: string;
  /** The bug's catalogue code, such as B1 or W1, or null for a synthetic bug. */
  readonly code: string | null;
  /** The source that reported the bug, or 'none' for a synthetic bug. */
  readonly source: string;
  readonly versions: string;
  readonly title: string;
  readonly cause: string;
  readonly guarantee: string;
  readonly check: string;
  readonly missed: string;
  readonly lesson: string;
  /** The scripted scenario that reproduces the bug, or null if there is none. */
  readonly script: ExhibitScript | null;
  /**
   * How long random search took to find the bug, such as "3 runs (crash-storm, seed 2)". Null if not
   * measured.
   */
  readonly randomSearch: StructuredMessage | null;
}

export interface ExhibitScript {
  readonly scenario: string;
  readonly seed: string;
  /** A description of each step of the script, in order. */
  readonly schedule: readonly string[];
}

/** Response: the known bugs, in catalogue order. */
export interface Gallery {
  readonly type: 'gallery';
  readonly exhibits: readonly Exhibit[];
  readonly missing: readonly { readonly code: string; readonly title: string; readonly why: string }[];
  /** A one-line summary of all bugs. */
  readonly totals: StructuredMessage;
}
