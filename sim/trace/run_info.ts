/**
 * The header of every trace file: the inputs that determine a run, and its results. It is plain JSON.
 *
 * Validate a header from a file with `parseRunInfo`. A replay allocates memory according to the numbers in
 * the header, such as the number of machines.
 */
import type { StalledPoint, TestStalls } from '../world/preemption.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import type { LinkParameters } from '../world/network.ts';
import type { Activity } from './activity.ts';
import type { CapturedDetail } from './detail.ts';
import type { Explanation } from './explanation.ts';
import type { Fingerprint } from './fingerprint.ts';
import type { Property, CheckResult, SourceLine, Violation } from './violation.ts';
import { MessageError, type StructuredMessage } from '../base/message.ts';
import type { Lane } from '../base/lane.ts';
import type { Obstacle } from './obstacle.ts';
import type { KnownFailure, KnownFailureCount } from './known_failure.ts';
import type { RecordedEnv } from './recorded_env.ts';
import type { ServiceOverrides } from './service_overrides.ts';

/** Something that does not fail a run, but may limit what it shows, such as a missing native add-on. */
export interface RunWarning extends StructuredMessage {
  /** The line of the program that caused it, if that is known. */
  readonly location?: SourceLine;
  /**
   * Set if it limits what a pass means: the scenario has `excused` a failure, a part of the test was
   * `leftOut`, or a property went `unchecked`. A program that is `stale` is not built from its current
   * source, and `lostSubject` says that the run lacks what its scenario is about. Both make a pass
   * inconclusive. An `incompleteWrite` is a likely bug: see the scenario's `incompleteWrites`. An `exit`
   * after a fault is only a fact.
   */
  readonly kind?: 'exit' | 'excused' | 'leftOut' | 'unchecked' | 'stale' | 'lostSubject' | 'incompleteWrite';
  /** If set, the warnings of all runs with this topic are listed as one, whatever their messages. */
  readonly topic?: string;
  /** Set if a program leaks these. `location` is then the line that created them. */
  readonly leaked?: ResourceKind;
  /** The trace events that show its cause. */
  readonly evidence?: readonly number[];
}

/** A kind of resource that a process can leak. A `socket` is one that it has opened itself. */
export type ResourceKind = 'socket' | 'acceptedSocket' | 'file' | 'goroutine';

/** A number of resources that has risen from fault to fault, which may be a leak. */
export interface ResourceGrowth {
  /** The process that holds them. `program` names its service, and the process if a machine has several. */
  readonly owner: {
    readonly program: string;
    readonly machine: number;
    readonly pid: number;
    readonly startedAtNs: number;
  };
  readonly kind: ResourceKind;
  /** The line that created them, if the run knows it. */
  readonly source?: SourceLine;
  /** The lowest count before a fault, and the count at the end of the run. */
  readonly from: number;
  readonly to: number;
  /** The number of faults after which the count never came back down. */
  readonly steps: number;
}

/** An error that a program logged or threw, with all its repetitions. */
export interface LoggedError {
  /** The program's name in `machines`. */
  readonly service: string;
  /** The first line of its first occurrence, such as `TypeError: x is not a function`. */
  readonly text: string;
  /** The frames of its stack that are the user's, innermost first. */
  readonly stack: readonly string[];
  /** The value that equal errors share, in all runs. */
  readonly key: string;
  /** The number of times that it occurred. */
  readonly count: number;
}

export interface RunInfo {
  readonly build: string;
  readonly scenario: string;
  /** The scenario's one-sentence description. */
  readonly description: string;
  readonly seed: string;
  readonly options: RunOptions;
  /** The value that the run drew from the scenario's `input`, formatted for reports. */
  readonly input?: string;
  /** Every fault of the run, in order. A replay applies this schedule instead of running the nemesis. */
  readonly faultSchedule: readonly ScheduledFault[];
  /**
   * The strategies that injected faults, in the order of their first. A shrunk run has those of its original.
   * Absent for a replay, and if there are none.
   */
  readonly strategies?: readonly string[];
  /**
   * The foreground strategy of each entry of `faultSchedule`, up to the last that has one. In a shrunk run,
   * it is the strategy that last injected the same fault. Absent for a replay, and if there are none.
   */
  readonly faultStrategies?: readonly (string | null)[];
  /**
   * Descriptions of the faults that a service defines itself, so that tools without that service's code can
   * display them. Each key is a fault's JSON as its event has it, without `trigger`.
   */
  readonly faultDescriptions?: Readonly<Record<string, string>>;
  readonly lanes: readonly Lane[];
  /** The scenario's `links`: the network while no fault is active. Absent if it has the defaults. */
  readonly links?: Partial<LinkParameters>;
  /** The time from which `options.durationMs` counts (default 0). */
  readonly bootMs?: number;
  readonly verdict: Verdict;
  /** A trace file stores the totals. Its reader computes the other figures: see `withFigures`. */
  readonly summary: RunSummary;
  /** Absent if the run was not simulated, as for a recorded history. All its operations are then measured. */
  readonly measurement?: MeasurementInputs;
  /** The faults, operations and reads that the run exercised. Absent until the run has been checked. */
  readonly activity?: Activity;
  /**
   * The coverage goals of the scenario and of its programs, and whether this run reached each. An optional
   * goal, such as one in a dependency, is reported but never fails a test.
   */
  readonly sometimes: readonly {
    readonly goal: string;
    readonly reached: boolean;
    readonly isOptional?: boolean;
  }[];
  /**
   * For each key, the ids of its client operations in an order that is a valid linearization. Empty if no
   * such order exists. An order of all keys has the key ''.
   */
  readonly linearizations: readonly { readonly key: string; readonly operations: readonly number[] }[];
  /**
   * The names of non-raft message types, numbered from `customMessageTypes.first`. Absent if there are none.
   */
  readonly messageTypes?: readonly string[];
  /** Differences from a real machine that the run met and survived. Absent if there are none. */
  readonly warnings?: readonly RunWarning[];
  /**
   * The suspected leaks, which search/leaks.ts examines. Absent if there are none.
   * @internal
   */
  readonly growth?: readonly ResourceGrowth[];
  /** The programs' distinct errors. Absent if there are none. */
  readonly errors?: readonly LoggedError[];
  /** The add-ons, addresses and APIs that programs missed in the simulation. Absent if there are none. */
  readonly obstacles?: readonly Obstacle[];
  /**
   * The ids of client operations that are not steps of a workload script, such as lease renewals and
   * authentication. The operation numbers in `ClientLoad` skip them.
   */
  readonly unscriptedOperations?: readonly number[];
  /**
   * The code that the run tested, which includes detcd's build. Absent if the run has not ended, or if the
   * viewer has simulated it.
   */
  readonly fingerprint?: Fingerprint;
  /**
   * The source lines at which `preempt` faults stalled a goroutine, as `file:line`. Absent if there are none.
   */
  readonly stalledLines?: readonly string[];
  /** The places at which `preempt` faults with `lines` or `oneLineIn` did so. Absent if there are none. */
  readonly stalledPoints?: readonly StalledPoint[];
  /** The stalls of Go tests. Absent if there are none. */
  readonly testStalls?: TestStalls;
  /**
   * The explanation of the run's failure. Absent if it passed, or if it was saved without being explained.
   */
  readonly explanation?: Explanation;
  /** The source lines, headers and bodies that were captured for the explanation. */
  readonly detail?: CapturedDetail;
  /**
   * The digest of the file's events and strings, if it differs from `digest` because credentials were
   * redacted.
   */
  readonly redactedDigest?: string;
  /** The digest of all events and strings, as 16 hex digits. */
  readonly digest: string;
}

/** The facts that a run's figures depend on, and that its events do not show. */
export interface MeasurementInputs {
  /** The virtual time at which the setup ended. The workload's operations count from then on. */
  readonly fromNs: number;
  /** The virtual time until which they count. Absent if that is the end of the run. */
  readonly toNs?: number;
  /** The virtual time at which the recovery phase started. */
  readonly faultsEndNs: number;
  /** The longest latency of the workload without faults. Absent if it is unknown. */
  readonly usualNs?: number;
  /** Set if `RunSummary.metrics` has the workload's `Measurement`, and not the scenario's own metrics. */
  readonly hasDefaultMetrics?: true;
}

export interface RunOptions extends ServiceOverrides {
  readonly members: number;
  readonly clients: number;
  readonly durationMs: number;
  /** The number of spare machines that can join the cluster. Absent if there are none. */
  readonly spares?: number;
  /** The client operations that remain after shrinking. Absent if every client runs its whole script. */
  readonly load?: readonly ClientLoad[];
  /** The steps from the seed's input to this run's (run/workload/input.ts). Absent if it was not shrunk. */
  readonly inputPath?: readonly number[];
  /**
   * The knobs (tunable sizes and limits of a service) that this run changed from their defaults. Absent if
   * there are none.
   */
  readonly knobs?: Knobs;
  readonly bugs: readonly string[];
  /** Set if the run has confirmed its recovery only briefly (run/phases/brief_recovery.ts). */
  readonly hasBriefRecovery?: true;
  /** The variables of `--env`, with null for a value that was not saved. Absent without that flag. */
  readonly env?: RecordedEnv;
  /** The known failures that an option or a flag added to the scenario's. Absent if there are none. */
  readonly knownFailures?: readonly KnownFailure[];
  /**
   * The real etcd data directories that were loaded onto the first members' disks before the run. A replay
   * needs the same directories.
   */
  readonly imported?: readonly ImportedRecord[];
  /** The scenario's file, unless the scenario is built in. A replay needs that file. */
  readonly source?: ScenarioSource;
}

/** The knobs that differ from their defaults, by name. etcd's are in sim/services/etcd/state/knobs.ts. */
export type Knobs = Readonly<Record<string, number>>;

/**
 * The operations of one client that remain after shrinking. A client that has no `ClientLoad` runs its whole
 * script.
 */
export interface ClientLoad {
  /** The client's number, starting at 1. */
  readonly client: number;
  /** Disjoint ranges in ascending order. If empty, the client does nothing. */
  readonly operations: readonly KeptOperations[];
}

/**
 * An inclusive range of a client script's operations, numbered from 1. Operations outside all ranges fail
 * without being sent, and the sleeps between them are skipped. The script ends when it attempts an operation
 * after the last range.
 */
export interface KeptOperations {
  readonly first: number;
  readonly last: number;
  /** The earliest virtual time at which the range's first operation starts. */
  readonly atNs: number;
}

/** Identifies the file that defines a user's scenario. */
export interface ScenarioSource {
  /** The file name, without its directory. */
  readonly file: string;
}

/** An imported data directory. Ids are hexadecimal, as etcd prints them. */
export interface ImportedRecord {
  readonly member: string;
  readonly cluster: string;
  readonly files: number;
  readonly bytes: number;
  /** The checksum of all paths, sizes and contents, as 8 hex digits. */
  readonly crc32c: string;
}

export interface Verdict {
  readonly passed: boolean;
  readonly checks: readonly CheckResult[];
  /** The violations that are not known failures. The first is the run's failure: see failure.ts. */
  readonly violations: readonly Violation[];
  /** The known failures that applied, and whether each occurred. Absent if there are none. */
  readonly knownFailures?: readonly KnownFailureCount[];
  /** The damage that disk faults did to the members' data. Absent if there was none. */
  readonly damage?: DiskDamage;
}

/**
 * The outcome of a run. `inconclusive` means that no violation was found, but the run does not show that the
 * properties hold.
 */
export type VerdictName = 'passed' | 'failed' | 'inconclusive';

/** Classifies a run. A run that did not pass and has no violation is inconclusive. */
export function verdictNameOf({ passed, violations }: Verdict): VerdictName {
  if (passed) return 'passed';
  return violations.length > 0 ? 'failed' : 'inconclusive';
}

/** Undecided in a run that has used up its memory, and absent from all others. */
export const fitsMemory: Property = {
  id: 'scenario/fits-memory',
  scope: 'scenario',
  guarantee: 'The run fits into its budget of memory.',
};

/** Whether a run has stopped for lack of memory. Its repetition may stop at another event. */
export function ranOutOfMemory({ verdict }: RunInfo): boolean {
  return verdict.checks.some(({ id }) => id === fitsMemory.id);
}

export interface DiskDamage {
  readonly members: readonly DamagedMember[];
  /**
   * The direct effects on the members whose disks lost synced data: a restart without that data, or a panic.
   * They are the injected fault itself, and so do not fail the run.
   */
  readonly effects: readonly Violation[];
}

export interface DamagedMember {
  readonly member: number;
  /** The kinds of disk fault that the member had, in order of first occurrence. */
  readonly faults: readonly string[];
  /**
   * The final state of the member's data: repaired, detectably damaged, or possibly missing or misreporting
   * acknowledged writes (`forgetful`).
   */
  readonly copy: 'repaired' | 'damaged' | 'forgetful';
}

/** How well the system served the workload. An operation is served if it got a response that is no error. */
export interface ServiceSummary {
  /** The number of operations that ended. One that was pending when its client stopped does not count. */
  readonly attempts: number;
  /** The number of those that were served. A rejection such as 404 is served, and a 503 is not. */
  readonly served: number;
  /** Absent if there was no outage. */
  readonly longestOutage?: LongestOutage;
}

/** A time of at least 250 ms in which the workload kept trying, and nothing was served. */
export interface Outage {
  /** The virtual time of its start. */
  readonly startNs: number;
  /** The virtual time of its end, or of the last attempt in it. */
  readonly endNs: number;
  /** The trace event that invoked its first attempt. */
  readonly event: number;
  /**
   * How it ended: an operation was `served`, or the clients `stopped` first. It is `never` if they still
   * tried in vain after the faults were healed.
   */
  readonly end: 'served' | 'stopped' | 'never';
}

/** The length of an outage, and how it ended. */
export interface OutageSummary extends Pick<Outage, 'end'> {
  /** Its length in virtual time. It is a lower bound, unless `end` is `served`. */
  readonly durationNs: number;
}

/** The longest outage of a run. */
export interface LongestOutage extends OutageSummary, Pick<Outage, 'startNs'> {
  /** The labels of the faults that were active in it, in time order. Any of them may be harmless. */
  readonly faults: readonly StructuredMessage[];
  /** Set if nothing was served before it, so that it may include the system's startup. */
  readonly isFromStart?: true;
}

/** A fault as a reader counts it: with both directions of a partition, and from its start to its repair. */
export interface RunFault {
  /** The virtual time of its injection. */
  readonly atNs: number;
  /** When it ended. This equals `atNs` if it has no duration, or if nothing has repaired it. */
  readonly endNs: number;
  /** Its first trace event. */
  readonly event: number;
  /** Its family, such as `partition`. For a fault that a service defines, its kind. */
  readonly family: string;
  /** A short description, such as `isolate n1 (leader)`. */
  readonly label: StructuredMessage;
  /** The lanes of its machines, or of the smaller side of its links. */
  readonly targets: readonly number[];
  /** Whether its only target was a leader. */
  readonly isOnLeader: boolean;
}

/** The totals of a run: its length in virtual time, and counts of events, operations, messages and faults. */
export interface RunSummary {
  /** The run's length in nanoseconds of virtual time. */
  readonly virtualNs: number;
  /** The number of events that the scheduler handled. */
  readonly schedulerEvents: number;
  /** The number of events in the trace. */
  readonly traceEvents: number;
  /** The number of the workload's operations and the programs' calls, by outcome. */
  readonly operations: { readonly ok: number; readonly fail: number; readonly unknown: number };
  /** The workload's operations. Absent if there were none, and in the state that properties read. */
  readonly service?: ServiceSummary;
  /** The calls that the programs made themselves. Absent in the same cases. */
  readonly calls?: Pick<ServiceSummary, 'attempts' | 'served'>;
  /** The faults in time order, without repairs. Absent in the state that properties read. */
  readonly faults?: readonly RunFault[];
  /** The outages in time order. Absent in the same case. */
  readonly outages?: readonly Outage[];
  /** The elections in the fault phase, without each service's first. Absent too if no machine ever led. */
  readonly leaderChanges?: number;
  /** The result of the scenario's `metrics`, which by default is a `Measurement`. Absent if it is empty. */
  readonly metrics?: Readonly<Record<string, number>>;
  /** The number of network messages. */
  readonly messages: { readonly sent: number; readonly delivered: number; readonly dropped: number };
  /** The number of times that a machine became the leader. */
  readonly elections: number;
  /** The number of machine crashes. */
  readonly crashes: number;
  /** etcd's final store revision, or 0 without etcd. */
  readonly revision: number;
  /** The name of each failpoint (a named place in the code) that fired. Absent if none did. */
  readonly firedFailpoints?: readonly string[];
  /** The times that etcd was rebuilt from older data. Absent if it never was. */
  readonly restores?: readonly ClusterRestore[];
}

/** A restore of etcd from a snapshot, or a forced new cluster, with what its clients lost. */
export interface ClusterRestore {
  /** The step of the nemesis. */
  readonly kind: 'restoreSnapshot' | 'forceNewCluster';
  /** The virtual time of the step. */
  readonly atMs: number;
  /** The last revision that survived. */
  readonly revision: number;
  /** The number of revisions that the new cluster skips. */
  readonly bumpRevision: number;
  /**
   * The changes of keys and leases that are gone, each acknowledged at `atMs`. `request` is a kind such as
   * `put` or `lease_grant`. In `keys`, a deleted range counts as its first key.
   */
  readonly lostWrites: readonly {
    readonly operation: number;
    readonly client: string;
    readonly request: string;
    readonly keys: readonly string[];
    readonly revision: number;
    readonly atMs: number;
  }[];
  /**
   * The open watches that resume after a lost `revision` without an error. They have seen changes that are
   * gone, or miss the new cluster's changes up to that revision.
   */
  readonly staleWatchers: readonly {
    readonly watch: number;
    readonly client: string;
    readonly key: string;
    readonly revision: number;
  }[];
}

/** The input of the trace encoders. Both a `RunFile` and the viewer's typed arrays satisfy it. */
export interface RecordedRun {
  readonly info: RunInfo;
  readonly trace: RecordedEvents;
}

export interface RecordedEvents {
  readonly length: number;
  readonly timesNs: Float64Array;
  readonly kinds: Uint8Array;
  readonly lanes: Uint16Array;
  readonly causes: Int32Array;
  arg(index: number, position: number): number;
  text(index: number, position: number): string;
  /** Returns entry `id` of the string table, or '' if there is none. */
  textOf(id: number): string;
  readonly textCount: number;
}

/** An invalid trace file. The message states what was expected and found. Callers add the file name. */
export class TraceFormatError extends MessageError {
  override readonly name = 'TraceFormatError';
}
