/** Finds the events that show a violation, with the help of the run's explanation if it has one. */
import type { Explanation } from '../../sim/trace/explanation.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import type { RunModel } from './run_model.ts';

/** Returns the run's explanation if it is about this violation. */
export function explanationOf(
  { info: { explanation } }: RunModel,
  { id, atNs }: Violation,
): Explanation | undefined {
  return explanation?.violation.id === id && explanation.violation.atNs === atNs ? explanation : undefined;
}

/**
 * Returns the events that a violation cites. A plain assertion cites none, so those that it read stand in.
 */
export function evidenceOf(model: RunModel, violation: Violation): readonly number[] {
  if (violation.evidence.some((event) => model.trace.kinds[event] !== Kind.violation))
    return violation.evidence;
  const steps = explanationOf(model, violation)?.steps ?? [];
  const read = steps.flatMap(({ isEvidence, events }) => (isEvidence === true ? events.slice(0, 1) : []));
  return read.length > 0 ? read : violation.evidence;
}
