/**
 * One bug often causes many violations, but a run has one failure: the first violation of its verdict. It is
 * chosen once, by the runner (sim/run/verdict/root_cause.ts) or by `detcd shrink --property`, and a trace
 * records it by that position. A request that repeats or varies a saved run names it in `failure`.
 */
import { templateKey } from '../base/message.ts';
import type { RunFile } from './codec.ts';
import { redactedMark } from './replay_match.ts';
import type { RunInfo } from './run_info.ts';
import type { Violation } from './violation.ts';

/**
 * Selects the first violation that agrees with every given field. It has no time, value or line number, so
 * it also applies after the faults or the program have been edited.
 */
export interface FailureSelector extends Pick<Violation, 'id' | 'cause'> {
  /** The violation's `templateKey`. */
  readonly template?: string;
}

/** Returns the selector for a violation. It omits redacted values, which no new run would have. */
export function selectorOf(violation: Violation): FailureSelector {
  const { id, cause = {} } = violation;
  const values = Object.entries(cause).filter(([, value]) => !String(value).includes(redactedMark));
  return {
    id,
    template: templateKey(violation),
    ...(values.length > 0 && { cause: Object.fromEntries(values) }),
  };
}

/** Returns the field with which a request keeps the failure of this run, if it has one. */
export function recordedFailure({ verdict }: RunInfo): { readonly failure?: FailureSelector } {
  const [failure] = verdict.violations;
  return failure === undefined ? {} : { failure: selectorOf(failure) };
}

/** Returns the violation that a selector selects, if any. Without a selector, that is the first one. */
export function selectFailure(
  violations: readonly Violation[],
  selector: FailureSelector | undefined,
): Violation | undefined {
  if (selector === undefined) return violations[0];
  const { id, template, cause = {} } = selector;
  return violations.find(
    (each) =>
      each.id === id &&
      (template === undefined || template === templateKey(each)) &&
      Object.entries(cause).every(([name, value]) => each.cause?.[name] === value),
  );
}

/** Makes one of a run's violations its failure. */
export function withFailure({ info, trace }: RunFile, failure: Violation): RunFile {
  const violations = [failure, ...info.verdict.violations.filter((each) => each !== failure)];
  return { trace, info: { ...info, verdict: { ...info.verdict, violations } } };
}
