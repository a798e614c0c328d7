/**
 * Checks a history against a model and explains any violation. Every checker that searches for a
 * linearization goes through `checkAgainstModel`.
 *
 * Each partition of a history (a key, a lock) is checked separately. Each starts with a small share of the
 * budget, which is enough for most. Undecided partitions get a larger share in every round. The first
 * partition that is not linearizable ends the search.
 */
import type { Operation } from '../history/operation.ts';
import { explain, type Explanation, type ExplanationHints, StepBudget } from './explanation.ts';
import {
  type Budget,
  fullModel,
  type PartitionChecker,
  type Model,
  partsOf,
  type Possible,
  type SearchVerdict,
  describeSpentBudget,
} from './model.ts';
import { type HistoryCheck, type TimeText, virtualTime } from './report.ts';
import { checkSequential, sequentialGuarantee } from './sequential.ts';
import { searchByModel } from './model_search.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { createViolation, type Property, type Violation } from '../../trace/violation.ts';
import { counted, withRemark, withSuffix } from '../history/messages.ts';
import { violationMessageOf } from '../../trace/subject.ts';

export const linearizabilityGuarantee = {
  id: 'history/linearizability',
  guarantee:
    'Every operation appears to take effect at one instant between its call and its response, and all responses are consistent with that order (etcd: KV API guarantees, strict serializability).',
} as const;

/**
 * Formats an operation and its response. The parameters are `any` because each model has its own input and
 * output types.
 */
// oxlint-disable-next-line typescript/no-explicit-any
export type OperationDescriber = (input: any, output: any) => string;

/**
 * Options of a linearizability check. If the search budget runs out, the verdict is "unknown", which is not a
 * pass. Explaining a violation has a separate budget of at most the same size.
 */
export interface CheckOptions extends Budget {
  /** Formats times in messages. Default: milliseconds of virtual time. */
  readonly time?: TimeText;
  /** The guarantee to name in the report. Default: `linearizabilityGuarantee`. */
  readonly guarantee?: Property;
  /** Formats an operation in the history's own notation. Overrides the model's `describe`. */
  readonly describe?: OperationDescriber;
  /** True if the history's times only give the order of operations within each process. */
  readonly isTimeless?: boolean;
  /**
   * True if a process's operations may overlap, because their times were equal. Their calls then order them.
   * @internal
   */
  readonly hasTies?: boolean;
  /**
   * Further partitions, which are known to be linearizable. The report includes them.
   * @internal
   */
  readonly ordered?: readonly {
    readonly key: string;
    readonly count: number;
    readonly order: readonly number[];
  }[];
}

/** The result of `checkAgainstModel`. */
export interface LinearizabilityReport {
  /** The result of the check. `unknown` means that the search budget ran out, and is not a pass. */
  readonly verdict: SearchVerdict;
  /** The result for each property that was checked. */
  readonly checks: readonly HistoryCheck[];
  /** The violations found. Empty unless the verdict is `violation`. */
  readonly violations: readonly Violation[];
  /** For each partition, the operation ids in a valid linearization. Empty if none was found. */
  readonly linearizations: readonly { readonly key: string; readonly operations: readonly number[] }[];
  /** Explains the first partition that is not linearizable. */
  readonly explanations: readonly Explanation[];
  /**
   * By message id: how many violations the checker found, if `violations` may list only some.
   * @internal
   */
  readonly totals?: ReadonlyMap<string, number>;
}

/**
 * Checks that a history is linearizable with respect to a model. It checks each partition (see `Model.part`)
 * separately, and explains the first one that is not linearizable. The verdict is `unknown` if the search
 * exceeds `options.stepsMax`.
 *
 * @example
 * import { calls, checkAgainstModel, registerModel } from 'detcd/checkers';
 *
 * const history = calls([
 *   { client: 'a', input: { f: 'write', value: 1 }, output: null, start: 0, end: 4 },
 *   { client: 'b', input: { f: 'read' }, output: 0, start: 5, end: 8 }, // A stale read.
 * ]);
 * console.log(checkAgainstModel(history, registerModel(0), { stepsMax: 10_000 }).verdict); // violation
 */
export function checkAgainstModel<State, Input, Output>(
  history: readonly Operation<Input, Output>[],
  model: Model<State, Input, Output>,
  options: CheckOptions,
): LinearizabilityReport;
/**
 * `hintsFor` lets the built-in checkers refine the explanation for a partition.
 * @internal
 */
export function checkAgainstModel<State, Input, Output>(
  history: readonly Operation<Input, Output>[],
  model: Model<State, Input, Output>,
  options: CheckOptions,
  hintsFor?: (part: string) => Omit<ExplanationHints<Possible<State>, Input, Output>, 'time'>,
): LinearizabilityReport;
export function checkAgainstModel<State, Input, Output>(
  history: readonly Operation<Input, Output>[],
  model: Model<State, Input, Output>,
  options: CheckOptions,
  hintsFor: (part: string) => Omit<ExplanationHints<Possible<State>, Input, Output>, 'time'> = () => ({}),
): LinearizabilityReport {
  const report = checkInRealTime(history, model, options, hintsFor);
  if (options.hasTies === true && report.verdict === 'linearizable')
    return checkInProcessOrder(history, model, options, report);
  if (options.isTimeless !== true) return report;
  // If the history has no order across processes (`isTimeless`), the recorded order is only one of many
  // possible interleavings. So a violation must be confirmed using only each process's own order.
  // If the recorded order fits, that proves sequential consistency, and nothing about real time.
  if (report.verdict !== 'linearizable') return checkInProcessOrder(history, model, options);
  return { ...report, checks: report.checks.map((check) => ({ ...check, ...sequentialGuarantee })) };
}

function checkInRealTime<State, Input, Output>(
  history: readonly Operation<Input, Output>[],
  model: Model<State, Input, Output>,
  options: CheckOptions,
  hintsFor: (part: string) => Omit<ExplanationHints<Possible<State>, Input, Output>, 'time'>,
): LinearizabilityReport {
  const {
    stepsMax,
    time = virtualTime,
    guarantee = linearizabilityGuarantee,
    describe,
    ordered = [],
  } = options;
  const parts = [...partsOf(history, model)].map(([key, operations]): Part<Input, Output> => ({
    key,
    operations,
    order: null,
    steps: 0,
  }));
  const checker = checkerFor(model);
  const illegal = checkParts(parts, checker, options);
  const open = illegal === null ? parts.filter(({ order }) => order === null) : [];
  const explanations: Explanation[] = [];
  if (illegal !== null) {
    const described = describe === undefined ? model : { ...model, describe };
    const partition = { ...illegal, model: fullModel(described), checker };
    const budget = new StepBudget(illegal.operations.length, stepsMax, illegal.steps);
    explanations.push(explain(partition, { time, ...hintsFor(illegal.key) }, budget));
  }
  const verdict = illegal !== null ? 'violation' : open.length > 0 ? 'unknown' : 'linearizable';
  const count =
    parts.reduce((sum, { operations }) => sum + operations.length, 0) +
    ordered.reduce((sum, each) => sum + each.count, 0);
  const total = counted(count, 'operation');
  const size =
    model.part === undefined
      ? total
      : msg('history/operations-on-keys', '{operations} on {keys}', {
          operations: total,
          keys: counted(parts.length + ordered.length, 'key'),
        });
  const names = open.map(({ key }) => key).join(', ');
  const check: HistoryCheck = {
    ...guarantee,
    status: verdict === 'linearizable' ? 'passed' : verdict === 'violation' ? 'violated' : 'unknown',
    detail:
      open.length === 0
        ? size
        : withRemark(size, withSuffix(describeSpentBudget(options), names === '' ? '' : `: ${names}`)),
  };
  return {
    verdict,
    checks: [check],
    violations: explanations.map((each) => violationOf(guarantee, each)),
    linearizations: [
      ...ordered.map(({ key, order }) => ({ key, operations: order })),
      ...parts.map(({ key, operations, order }) => ({
        key,
        operations: (order ?? []).map((at) => operations[at]?.id ?? 0),
      })),
    ],
    explanations,
  };
}

/**
 * Checks that each process keeps its own order. That is sequential consistency, unless `inRealTime` is given:
 * the passing report of a check that let those operations overlap. Real time is then binding too.
 */
function checkInProcessOrder<State, Input, Output>(
  history: readonly Operation<Input, Output>[],
  model: Model<State, Input, Output>,
  options: CheckOptions,
  inRealTime?: LinearizabilityReport,
): LinearizabilityReport {
  const { describe, time = virtualTime } = options;
  const { verdict, order, violations } = checkSequential(
    history,
    describe === undefined ? model : { ...model, describe },
    options,
    time,
    inRealTime?.linearizations.map(({ operations }) => operations),
  );
  const status = ({ linearizable: 'passed', violation: 'violated', unknown: 'unknown' } as const)[verdict];
  const size = counted([...partsOf(history, model).values()].flat().length, 'operation');
  const detail = verdict === 'unknown' ? withRemark(size, describeSpentBudget(options)) : size;
  const { id, guarantee } = inRealTime?.checks[0] ?? sequentialGuarantee;
  return {
    verdict,
    checks: [{ id, guarantee, status, detail }],
    violations: violations.map((each) => ({ ...each, id })),
    linearizations: [{ key: '', operations: order }],
    explanations: [],
  };
}

/** Downgrades a report to "unknown", for a violation that may be due to information the history lacks. */
export function undecided(report: LinearizabilityReport, why: StructuredMessage): LinearizabilityReport {
  const checks = report.checks.map((check) => ({ ...check, status: 'unknown' as const, detail: why }));
  return { ...report, verdict: 'unknown', checks, violations: [] };
}

/** Uses the model's fast path where it applies, and the general search otherwise. */
function checkerFor<State, Input, Output>(
  model: Model<State, Input, Output>,
): PartitionChecker<Input, Output> {
  const search = searchByModel(model);
  return (operations, budget) => model.fast?.(operations, budget) ?? search(operations, budget);
}

interface Part<Input, Output> {
  readonly key: string;
  /** The operations that constrain the order, in history order. */
  readonly operations: readonly Operation<Input, Output>[];
  /** A valid linearization, as indexes into `operations`. Null until one is found. */
  order: readonly number[] | null;
  /** Steps used by the last search of this partition. */
  steps: number;
}

/**
 * The search budget per operation in the first pass over the partitions, and the factor by which it grows in
 * each further pass.
 */
const firstSharePerOperation = 64;
const growth = 8;

/** Returns the first partition that is not linearizable, or null. */
function checkParts<Input, Output>(
  parts: readonly Part<Input, Output>[],
  checker: PartitionChecker<Input, Output>,
  budget: Budget,
): Part<Input, Output> | null {
  let left = budget.stepsMax;
  let waiting = [...parts];
  for (let share = firstSharePerOperation; waiting.length > 0; share *= growth) {
    const still: Part<Input, Output>[] = [];
    for (const [at, part] of waiting.entries()) {
      const fair = Math.floor(left / (waiting.length - at));
      // The last partition gets the whole remaining budget, so its search need not restart.
      const stepsMax = waiting.length === 1 ? fair : Math.min(fair, share * (part.operations.length + 1));
      const { verdict, order, steps } = checker(part.operations, { ...budget, stepsMax });
      part.steps = steps;
      if (verdict === 'violation') return part;
      if (verdict === 'linearizable') part.order = order;
      // Retry only if the search ran out of steps and the next round can give it more.
      else if (steps > stepsMax && stepsMax < fair) still.push(part);
      left = Math.max(0, left - steps);
    }
    if (left === 0 || budget.isOver?.() === true) return null;
    waiting = still;
  }
  return null;
}

function violationOf(property: Property, explanation: Explanation): Violation {
  const { culprit, atNs, details, contradiction, possible } = explanation;
  const others = [...contradiction, ...possible].filter((id) => id !== culprit);
  return createViolation(property, violationMessageOf(explanation), atNs, {
    details,
    operations: [culprit, ...others],
  });
}
