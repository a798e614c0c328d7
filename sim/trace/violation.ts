/**
 * Properties and their violations. Grouping, shrinking, the fleet, the viewer and tests all go by these ids.
 */
import type { StructuredMessage } from '../base/message.ts';

/** A condition that must hold in a run. */
export interface Property {
  /** A stable id, such as `raft/election-safety`. */
  readonly id: string;
  /** What must hold, and the source of that guarantee. Its translation is keyed by `id`. */
  readonly guarantee: string;
}

/** A file of the user's code, named in the same way on every host. */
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
}

/** Where the user's code failed. */
export interface SourceLocation extends SourceLine {
  /** Up to four calling lines, innermost first. They distinguish the uses of a helper or an error factory. */
  readonly callers?: readonly SourceLine[];
}

/** A property that did not hold. It is plain JSON. */
export interface Violation extends StructuredMessage {
  /** The id of the property. */
  readonly id: string;
  /** Virtual time. */
  readonly atNs: number;
  /** The place in the user's code that reported the violation, if known. */
  readonly location?: SourceLocation;
  /** The explanation, one message per line. */
  readonly details: readonly StructuredMessage[];
  /** Ids of the client operations involved. The first is the one that cannot be explained. */
  readonly operations: readonly number[];
  /** Ids of the trace events that show it. */
  readonly evidence: readonly number[];
}

/** The optional parts of a violation. */
export type ViolationContext = Partial<Pick<Violation, 'location' | 'details' | 'operations' | 'evidence'>>;

/** The outcome of checking one property. */
export interface CheckResult extends Property {
  /**
   * `not guaranteed` means that the property does not hold, but the system does not guarantee it under these
   * faults.
   */
  readonly status: 'passed' | 'violated' | 'unknown' | 'not guaranteed' | 'not exercised';
  /** How much was checked: "2,113 operations on 5 keys". */
  readonly detail?: StructuredMessage;
}

/** What a checker of a workload returns for one property. The runner derives the status. */
export interface PropertyReport extends Property {
  /** What was checked, such as the number of operations. */
  readonly detail?: StructuredMessage;
  /** The violations, each with its virtual time in nanoseconds. Empty if the property held. */
  readonly violations: readonly (StructuredMessage & ViolationContext & { readonly atNs: number })[];
  /** A loss that the system does not guarantee to prevent. The run passes and reports it. */
  readonly notGuaranteed?: StructuredMessage;
}

/** Creates a violation of the property with this id. */
export function createViolation(
  id: string,
  message: StructuredMessage,
  atNs: number,
  context: ViolationContext = {},
): Violation {
  return { details: [], operations: [], evidence: [], ...message, ...context, id, atNs };
}

/**
 * Two violations with the same key are treated as the same bug: the same property, and the same source line
 * and callers or, without one, the same kind of message. Field values never count, because they differ from
 * seed to seed.
 */
export function violationKey({
  id,
  location,
  messageId,
}: Pick<Violation, 'id' | 'location' | 'messageId'>): string {
  const lines = (location === undefined ? [] : [location, ...(location.callers ?? [])]).map(
    (each) => `${each.package === undefined ? '' : `${each.package}/`}${each.file}:${each.line}`,
  );
  return `${id} ${lines.join(' ') || messageId}`;
}

/**
 * Identifies a failure across seeds and builds, for swarms and the fleet: its scenario, property and location.
 * Without a location, the kind of message stands for the place in the checker that reported it. That does not
 * hold for a history checker, which describes one bug as a stale read in one seed and as a lost write in the
 * next.
 */
export function failureSignature(scenario: string, violation: Violation): string {
  const isOfHistory = violation.operations.length > 0;
  return `${scenario} ${violationKey(isOfHistory ? { ...violation, messageId: 'history' } : violation)}`;
}
