/**
 * Arranges an explanation for the report: its rows, the step to select first, and the time that it covers.
 *
 * The failing and the passing run are laid out like a side-by-side diff. Steps that only one run has share
 * rows with the other run's unmatched steps, so that the comparison adds as few rows as possible:
 *
 *     failing         passing              failing         passing
 *     get             get                  get             get
 *     partition                            partition       unlock
 *     lease expired                  =>    lease expired
 *                     unlock               lock            lock
 *     lock            lock
 */
import { verbatim } from '../../sim/base/message.ts';
import type { Explanation, Step } from '../../sim/trace/explanation.ts';
import type { FailureSummary } from '../../sim/trace/summary/summary.ts';
import { type TimeWindow, windowAround } from '../drawing/frame.ts';
import { describeRole, describeTerm } from '../model/describe_event.ts';
import { Role, spanAt } from '../model/members.ts';
import type { RunModel } from '../model/run_model.ts';

/** One row of the diagram. It has a step of at least one run. */
export interface ReportRow {
  failing?: Step | undefined;
  passing?: Step | undefined;
  /** Whether both runs have the step, with the same outcome. */
  isSame: boolean;
  /** Whether a program first behaves differently here. */
  isFirstDifference: boolean;
}

/** Whether the diagram has a column for the passing run. */
export const isCompared = ({ passing }: Explanation): boolean => (passing?.rows.length ?? 0) > 0;

/** Returns the rows of the diagram, from top to bottom. */
export function reportRows({ steps, passing }: Explanation): ReportRow[] {
  if (passing === undefined || passing.rows.length === 0)
    return steps.map((failing) => ({ failing, isSame: false, isFirstDifference: false }));
  const rows: ReportRow[] = [];
  // The first row that can still take a step of each run without breaking that run's order.
  const free = { failing: 0, passing: 0 };
  passing.rows.forEach((aligned, index) => {
    const own = { failing: steps[aligned.failing ?? -1], passing: passing.steps[aligned.passing ?? -1] };
    const sides = (['failing', 'passing'] as const).filter((side) => own[side] !== undefined);
    if (sides.length === 0) return;
    const isFirstDifference = index === passing.firstDifference?.row;
    // The first difference starts a row, so that nothing from after it is drawn above its mark.
    if (isFirstDifference || own.failing?.kind === 'violation') free.failing = free.passing = rows.length;
    const at = Math.max(...sides.map((side) => free[side]));
    // The runs are the same up to the fault that the passing run lacks.
    if (own.failing?.kind === 'fault' && own.failing.fault === passing.withoutFault)
      free.passing = Math.max(free.passing, at);
    const row = (rows[at] ??= { isSame: aligned.isSame, isFirstDifference });
    for (const side of sides) {
      row[side] = own[side];
      free[side] = at + 1;
    }
  });
  return rows;
}

/** Returns the step whose details say most about the failure: the user's code that went wrong, if known. */
export function firstSelection({ steps }: Explanation): Step | undefined {
  const last = steps.at(-1);
  if (last?.kind === 'violation' && last.column !== undefined && last.source !== undefined) return last;
  return (
    steps.findLast((step) => step !== last && step.isEvidence === true && step.source !== undefined) ?? last
  );
}

/** The shortest window around the steps. */
const windowNsMin = 2_000_000;

/**
 * Returns the time window of the steps, on which the timeline opens. It leaves out what would dwarf them: a
 * fault that holds from the start, a final check, and the recovery phase that a liveness property waits out.
 */
export function windowOfSteps({ steps, violation, experiments }: Explanation, model: RunModel): TimeWindow {
  const causes = steps.filter((step) =>
    step.kind === 'fault' ? step.atNs > 0 : step.kind !== 'violation' || step.column !== undefined,
  );
  const edges = experiments?.window ? [experiments.window.opens, experiments.window.closes] : [];
  const timesNs = [...(causes.length > 0 ? causes : steps), ...edges].map(({ atNs }) => atNs);
  const [startNs, endNs] = [Math.min(...timesNs), Math.max(...timesNs)];
  const { faultsEndNs } = model.metrics;
  const limitNs = violation.kind === 'liveness' && startNs < faultsEndNs ? faultsEndNs : endNs;
  return windowAround(startNs, Math.min(endNs, limitNs), model.durationNs, windowNsMin);
}

/** Describes the role of each column's machine when the violation occurred, or '' if it has none. */
export function statesAtViolation(model: RunModel, { columns, violation }: Explanation): string[] {
  return columns.map(({ lanes: [lane = -1, ...others] }) => {
    const span = spanAt(model.lives.get(lane)?.roles ?? [], Math.min(violation.atNs, model.durationNs - 1));
    if (others.length > 0 || span === undefined || span.role === Role.none) return '';
    return [describeRole(span), describeTerm(model, lane, span.term)]
      .filter((part) => part !== '')
      .join(', ');
  });
}

/**
 * Returns the explanation to draw below a headline. If that is the message, the last row has only the
 * property.
 */
export function diagramOf(explanation: Explanation, failure: FailureSummary | undefined): Explanation {
  if (failure?.message !== undefined) return explanation;
  const label = verbatim(explanation.violation.id);
  const steps = explanation.steps.map((step) => (step.kind === 'violation' ? { ...step, label } : step));
  return { ...explanation, steps };
}
