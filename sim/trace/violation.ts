/**
 * The types of properties and their violations. Failure grouping, shrinking, the fleet, the viewer and tests
 * all identify a violation by its property's id.
 */
import { msg, type StructuredMessage, templateKey } from '../base/message.ts';
import { withoutColours } from './log_formats.ts';
import type { ViolationMessage } from './subject.ts';

/** A condition that must hold in a run. */
export interface Property {
  /** A stable id, such as `raft/election-safety`. */
  readonly id: string;
  /** A statement of the guarantee, with its source. Its translation is keyed by `id`. */
  readonly guarantee: string;
  /**
   * `safety` (the default) forbids something. `liveness` requires something to happen before a deadline, so
   * the explanation of its violation says what the processes were waiting for.
   */
  readonly kind?: 'safety' | 'liveness';
  /**
   * The part of the run that the property is about:
   *
   * - `system` (the default): the state or the responses of the system under test.
   * - `process`: how a process runs and ends, whatever its program.
   * - `workload`: the progress and the assertions of the workload's clients.
   * - `scenario`: a condition in the scenario's own code, such as `always` or `check`.
   * - `consensus`: the rules of a consensus protocol.
   * - A part of a service, such as `etcd:leases`.
   */
  readonly scope?: 'system' | 'process' | 'workload' | 'scenario' | 'consensus' | `${string}:${string}`;
  /** The name that the scenario has given to an invariant in `always`. */
  readonly name?: string;
}

/**
 * A file of the user's code, identified without an absolute path so that its name is the same on every
 * computer.
 */
export interface SourceFile {
  /** Relative to the nearest package.json (`src/worker.ts`), or to node_modules (`etcd3/lib/lock.js`). */
  readonly file: string;
  /** The `name` in that package.json. It distinguishes equal paths in a monorepo. */
  readonly package?: string;
}

/** A line of the user's code. */
export interface SourceLine extends SourceFile {
  /** The line number, starting at 1. */
  readonly line: number;
  /** The name of the enclosing function, if the line comes from a stack trace and the function has one. */
  readonly function?: string;
}

/** The location at which the user's code failed. */
export interface SourceLocation extends SourceLine {
  /**
   * Up to four calling lines, innermost first. They tell apart failures that are thrown from the same line,
   * such as in a shared helper.
   */
  readonly callers?: readonly SourceLine[];
}

/** One line of a violation's details. */
export interface ViolationDetail extends StructuredMessage {
  /**
   * Set if reports treat the line specially. `rule` is the protocol's rule that prevents the violation,
   * and `logLine` quotes the log at `fields.atNs`.
   * `beyondLimits` says that the run had something that the system is known not to survive. A `hint` is
   * advice for the reader, which a summary never omits. `goroutines` describes those of a failed Go test
   * that wait at one line, in the fields `count`, `state`, `line`, `function` and `createdAt`.
   */
  readonly role?: 'rule' | 'logLine' | 'beyondLimits' | 'hint' | 'goroutines';
}

/** A property that did not hold, with that property's `kind` and `scope`. It is plain JSON. */
export interface Violation extends ViolationMessage, Omit<Property, 'guarantee'> {
  /** The id of the property. */
  readonly id: string;
  /** The virtual time of the violation, in nanoseconds. */
  readonly atNs: number;
  /** The place in the user's code that reported the violation, if known. */
  readonly location?: SourceLocation;
  /**
   * The values that tell this bug from others if there is no location, such as the `operation` that a client
   * waits for, or the `service` and the `exitCode` of a process. Unlike `fields`, they are the same in every
   * seed that has the bug.
   */
  readonly cause?: Readonly<Record<string, string | number>>;
  /** The explanation, one message per line. */
  readonly details: readonly ViolationDetail[];
  /**
   * The ids of the client operations involved. The first is the operation whose result violates the property.
   */
  readonly operations: readonly number[];
  /** The indexes of the trace events that demonstrate the violation. */
  readonly evidence: readonly number[];
}

/** The optional parts of a violation. */
export type ViolationContext = Partial<
  Pick<Violation, 'subject' | 'location' | 'cause' | 'details' | 'operations' | 'evidence' | 'atNs'>
>;

/** The outcome of checking one property. */
export interface CheckResult extends Property {
  /**
   * The result of the check. `not guaranteed` means that the property does not hold, but the system does not
   * guarantee it under the run's faults. `not applicable` means that it cannot be checked on this
   * implementation of the system, and `detail` has the reason. `known failure` means that all of its
   * violations are among the `knownFailures`.
   */
  readonly status:
    | 'passed'
    | 'violated'
    | 'unknown'
    | 'not guaranteed'
    | 'not exercised'
    | 'not applicable'
    | 'known failure';
  /** A summary of the amount checked: "2,113 operations on 5 keys". */
  readonly detail?: StructuredMessage;
}

/**
 * The result that a workload's checker returns for one property. The runner derives the check's status from
 * it.
 */
export interface PropertyReport extends Property {
  /** A summary of the check, such as the number of operations. */
  readonly detail?: StructuredMessage;
  /** The violations, each with its virtual time in nanoseconds. Empty if the property held. */
  readonly violations: readonly (StructuredMessage & ViolationContext & { readonly atNs: number })[];
  /**
   * Describes data loss that occurred but that the system does not guarantee to prevent. The run still
   * passes, and its report includes this message.
   */
  readonly notGuaranteed?: StructuredMessage;
  /** The reason why the check could not decide. Without a violation, the run is then inconclusive. */
  readonly undecided?: StructuredMessage;
}

/** Creates a violation of a property. */
export function createViolation(
  { id, kind, scope, name }: Omit<Property, 'guarantee'>,
  message: ViolationMessage,
  atNs: number,
  context: ViolationContext = {},
): Violation {
  const property = { id, ...(kind && { kind }), ...(scope && { scope }), ...(name && { name }) };
  return { details: [], operations: [], evidence: [], ...message, ...context, ...property, atNs };
}

/** Marks a message as advice, which a summary prints after the steps. */
export const hintDetail = (message: StructuredMessage): ViolationDetail => ({ ...message, role: 'hint' });

/** Quotes an entry of a machine's log as a detail of one line, without colours and stack frames. */
export function logLineDetail(atNs: number, machine: string, entry: string): ViolationDetail {
  const text = withoutColours(entry)
    .replaceAll(/\n[ \t]+at .*/g, '')
    .replaceAll(/\n\s*/g, ' ');
  const quote = msg('scenario/log-line', 'at {atNs}  {machine}: {text}', { atNs, machine, text });
  return { ...quote, role: 'logLine' };
}

/** Returns the line of a location followed by its callers. */
export function sourceLinesOf(location: SourceLocation | undefined): SourceLine[] {
  return location === undefined ? [] : [location, ...(location.callers ?? [])];
}

/**
 * Returns a key that is equal for violations that count as the same bug. It consists of the property id and
 * the source line with its callers. If there is no source line, the message's template and the cause are
 * used instead. Message field values are left out, because they differ from seed to seed. The key has line
 * numbers, so across edits use a `FailurePattern`.
 */
export function violationKey(violation: Violation): string {
  return keyOf(violation, templateKey(violation));
}

/** `otherPlace` stands for the location if there is none. */
function keyOf({ id, location, subject, cause = {} }: Violation, otherPlace: string): string {
  // A spin's line comes from samples of its stack, so two runs may name different lines of one loop.
  const lines = sourceLinesOf(subject?.kind === 'process:spin' ? undefined : location).map(
    (each) => `${each.package === undefined ? '' : `${each.package}/`}${each.file}:${each.line}`,
  );
  const values = Object.entries(cause).map(([name, value]) => `${name}=${value}`);
  return [id, lines.join(' ') || otherPlace, ...values].join(' ');
}

/**
 * Identifies a failure across seeds and builds, for swarms and the fleet: its scenario, property and
 * location. Without a location, the kind of message stands for the place in the checker that reported it.
 * That does not hold for a history checker, which describes one bug as a stale read in one seed and as a lost
 * write in the next.
 */
export function failureSignature(scenario: string, violation: Violation): string {
  const isOfHistory = violation.operations.length > 0;
  return `${scenario} ${isOfHistory ? keyOf(violation, 'history') : violationKey(violation)}`;
}
