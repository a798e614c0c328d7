/**
 * The explanation of a failing run: the few steps that lead to its violation, laid out as a sequence diagram.
 * It is plain JSON, and is stored in the trace's header as `RunInfo.explanation`.
 *
 *     columns     worker-2          etcd          worker-3
 *     steps          |--- lock ------>|               |         a message, with its reply
 *                 [partition]         |               |         a fault, with its extent
 *                    |--- put ---x    |               |         a message that did not arrive
 *                    |         [lease expired]        |         a service's event
 *
 * All times are true virtual time in nanoseconds. Credentials are already redacted. Every string may come
 * from the program under test, so a renderer must escape it.
 */
import type { LaneId } from '../base/lane.ts';
import type { StructuredMessage } from '../base/message.ts';
import type { ExperimentName, Experiments, MissingResult } from './experiments.ts';
import type { Figure } from './figure.ts';
import type { SourceLine, Violation } from './violation.ts';

/** The explanation of a run's failure. */
export interface Explanation {
  /** The name of the test, or of the scenario if the run is not part of a test. */
  readonly test: string;
  /** The run's seed. */
  readonly seed: string;
  /** The shell command that reproduces the run. Absent if no command or test started it. */
  readonly reproduce?: string;
  /** The violation that is explained. */
  readonly violation: Violation;
  /** The guarantee of the violated property. */
  readonly guarantee: string;
  /** The run's faults in time order, without the repairs that end them. */
  readonly faults: readonly ExplainedFault[];
  /**
   * Whether the run was shrunk, and from how many faults. Absent if its faults may include irrelevant ones.
   */
  readonly shrunk?: { readonly faultsBefore: number; readonly isMinimal: boolean };
  /** The participants of `steps` and of `passing.steps`, from left to right. */
  readonly columns: readonly ExplanationColumn[];
  /** The steps in time order. The last one is the violation. */
  readonly steps: readonly Step[];
  /** Pictures of the object that the violation is about. Absent if there are none. */
  readonly figures?: readonly Figure[];
  /** The same run without one fault. Absent if removing no single fault was found to make it pass. */
  readonly passing?: PassingRun;
  /**
   * Whether the run passes, or has the same violation, without any fault. Absent if there is a `passing` run,
   * or if that is not known.
   */
  readonly withoutFaults?: 'passes' | 'fails';
  /**
   * Set if a neutral change at the time of the removed fault also avoids the violation. A `passing` run, or
   * one without faults, may then pass only because all that follows is shifted.
   */
  readonly mayBeShift?: true;
  /** The results of the experiments that narrow the cause. Absent if none has a result. */
  readonly experiments?: Experiments;
  /** The experiments that apply and have no result, each with the reason. Absent if there are none. */
  readonly unanswered?: { readonly [Name in ExperimentName]?: MissingResult };
}

/** A fault of the failing run. */
export interface ExplainedFault {
  /** The fault's kind, such as `partition`. */
  readonly kind: string;
  /** A description of the fault, without its time. */
  readonly label: StructuredMessage;
  /** When it was injected. */
  readonly atNs: number;
  /** When it was repaired. Absent for a fault without a duration, or one that lasts to the end of the run. */
  readonly endNs?: number;
  /** Its event in the trace. */
  readonly event: number;
  /** Set if the recovery phase injected it. The shrinker cannot remove such a fault. */
  readonly inRecovery?: true;
}

/** A machine, a client, or all machines of a service. */
export interface ExplanationColumn {
  /** The name of the machine or client, or the service's key in `machines`. */
  readonly name: string;
  /** The lanes of the trace that it stands for. */
  readonly lanes: readonly LaneId[];
}

/** One row of the diagram. */
export type Step = MessageStep | LocalStep | FaultStep | ViolationStep;

/** The fields that all steps have. */
export interface StepBase {
  /** When it happened. For a message, that is when it was sent. */
  readonly atNs: number;
  /** One line that describes it, without the names of its columns: `POST /orders`, `lease 5 expired`. */
  readonly label: StructuredMessage;
  /** The trace events behind it. The first is the one to select in the timeline. */
  readonly events: readonly number[];
  /** Whether the violation cites it, or a service reports that it breaks the service's protocol. */
  readonly isEvidence?: boolean;
  /** The user's code that performed it: the first frame of `stack` that tells it from other steps. */
  readonly source?: SourceExcerpt;
  /** The user's frames, innermost first, across `await`s. Absent if `source` is the only one. */
  readonly stack?: readonly SourceExcerpt[];
}

/** A request, a response or a datagram. */
export interface MessageStep extends StepBase {
  /** Always `message`. */
  readonly kind: 'message';
  /** The sender, as an index into `columns`. */
  readonly from: number;
  /** The receiver, as an index into `columns`. */
  readonly to: number;
  /** The outcome of its delivery. */
  readonly fate: MessageFate;
  /** The response, if it is drawn in the same row. Otherwise a response is a step of its own. */
  readonly reply?: { readonly label: StructuredMessage; readonly fate: MessageFate };
  /** The request or datagram. Both steps of a call have it. */
  readonly request?: Payload;
  /** The response, if the receiver sent one. Both steps of a call have it. */
  readonly response?: Payload;
}

/** Whether and when a message arrived. */
export interface MessageFate {
  /**
   * - `delivered`: it arrived, and none of it was dropped
   * - `delayed`: it arrived only after a retransmission, or after a fault had held it up
   * - `lost`: it never arrived, or a fault held it up until after the violation
   */
  readonly status: 'delivered' | 'delayed' | 'lost';
  /** When it arrived. Absent if it never did. */
  readonly arrivedNs?: number;
  /** A phrase that describes its fate: `never arrives (a partition)`. Absent if it was delivered normally. */
  readonly note?: StructuredMessage;
}

/** The content of a message. */
export interface Payload {
  /** The first line, such as `POST /orders` or `201 Created`. */
  readonly title: string;
  /** The headers as names and values, in the order in which they were sent. */
  readonly headers?: readonly (readonly [string, string])[];
  /** The start of the body, as text. */
  readonly body?: string;
  /** Whether the body is longer than `body`. */
  readonly isTruncated?: boolean;
}

/** Something that happened on one machine or client. */
export interface LocalStep extends StepBase {
  /**
   * - `log`: a line that a program logged, or a client's note
   * - `service`: an event that a service reported, such as an expired lease or a new leader
   * - `process`: a start, an exit, a crash or an uncaught error
   * - `file`: a write, a sync or a rename, or data that a crash lost
   * - `operation`: the start or the outcome of a client's operation, such as a timeout
   */
  readonly kind: 'log' | 'service' | 'process' | 'file' | 'operation';
  /** The place where it happened, as an index into `columns`. */
  readonly column: number;
  /** The complete text, if `label` abridges it. */
  readonly text?: string;
  /** The parsed fields of a log line, or an event's details. Each value is formatted as text. */
  readonly fields?: readonly (readonly [string, string])[];
}

/** A fault. */
export interface FaultStep extends StepBase {
  /** Always `fault`. */
  readonly kind: 'fault';
  /** Its index in `Explanation.faults`. */
  readonly fault: number;
  /** The columns that it affects. Empty if it affects all of them or none. */
  readonly columns: readonly number[];
  /** When it was repaired. Absent if that was at once, or after the violation. See `ExplainedFault.endNs`. */
  readonly endNs?: number;
}

/** The violation. Its label is the violation's message. */
export interface ViolationStep extends StepBase {
  /** Always `violation`. */
  readonly kind: 'violation';
  /** The column of the process that failed. Absent for a property of the whole run. */
  readonly column?: number;
}

/** A line of the user's code, with the lines around it. */
export interface SourceExcerpt extends SourceLine {
  /** The number of `lines[0]` in the file. */
  readonly firstLine: number;
  /** Empty if the file could not be read. */
  readonly lines: readonly string[];
}

/** A run that differs from the failing one by a single fault, and passes. */
export interface PassingRun {
  /** The decisive fault, which this run lacks, as an index into `Explanation.faults`. */
  readonly withoutFault: number;
  /**
   * Its steps that correspond to the failing run's. Their `events` are empty, because its trace is not kept.
   */
  readonly steps: readonly Step[];
  /**
   * The steps of both runs, side by side. Each step of either run is in exactly one row, in order. There are
   * no rows and no `steps` if a service explains the violation, because its steps cannot be compared.
   */
  readonly rows: readonly AlignedRow[];
  /** The first step in which a program behaves differently. Absent if no such step is shown. */
  readonly firstDifference?: { readonly row: number; readonly label: StructuredMessage };
}

/** A row of the comparison. It has a step of at least one run. */
export interface AlignedRow {
  /** An index into `Explanation.steps`. */
  readonly failing?: number;
  /** An index into `PassingRun.steps`. */
  readonly passing?: number;
  /** Whether both runs have the step, with the same outcome. */
  readonly isSame: boolean;
}
