/**
 * Judges a history by a model, and explains it if there is no order: `judgeHistory`. Every checker that searches for an order is a model
 * that goes through here.
 *
 * Each part of a history (a key, a lock) is judged by itself. All begin with a small share of the budget, for most need little; those that
 * are left get ever larger ones. The first part that has no order settles the verdict and ends the search.
 */
import type { Operation } from '../history/operation.ts';
import { explain, type Explanation, type ExplanationHints, StepBudget } from './explanation.ts';
import {
  type Budget,
  fullModel,
  type Judge,
  type Model,
  partsOf,
  type Possible,
  type SearchVerdict,
  spentText,
} from './model.ts';
import { type HistoryCheck, type TimeText, virtualTime } from './report.ts';
import { judgeSequential, sequentialGuarantee } from './sequential.ts';
import { judgeByModel } from './wing_gong_lowe.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { createViolation, type Property, type Violation } from '../../trace/violation.ts';
import { counted, summaryOf, withRemark, withSuffix } from '../history/messages.ts';

export const linearizabilityGuarantee = {
  id: 'history/linearizability',
  guarantee:
    'Every operation on a key seems to happen at one moment between its call and its answer, and all answers fit the order of these moments (etcd: KV API guarantees, strict serializability).',
} as const;

/** Each model has its own inputs and outputs. */
// oxlint-disable-next-line typescript/no-explicit-any
type Describe = (input: any, output: any) => string;

/** What runs out of its budget is "unknown", which is not a pass. Explaining has a budget of its own, no larger. */
export interface CheckOptions extends Budget {
  /** How sentences tell times; milliseconds unless told. */
  readonly time?: TimeText;
  /** The promise as reports name it. */
  readonly guarantee?: Property;
  /** An operation in the words of the history's own format, in place of the model's. */
  readonly describe?: Describe;
  /** Its times only say in which order each process did its own. */
  readonly isTimeless?: boolean;
}

export interface LinearizabilityReport {
  readonly verdict: SearchVerdict;
  readonly checks: readonly HistoryCheck[];
  readonly violations: readonly Violation[];
  /** Per part, ids in an order that explains every answer; empty where none was found. */
  readonly linearizations: readonly { readonly key: string; readonly operations: readonly number[] }[];
  /** Of the first part without an order. */
  readonly explanations: readonly Explanation[];
}

/** Judges the parts of a history and explains the first that has no order. */
export function judgeHistory<State, Input, Output>(
  history: readonly Operation<Input, Output>[],
  model: Model<State, Input, Output>,
  options: CheckOptions,
  hintsFor: (part: string) => Omit<ExplanationHints<Possible<State>, Input, Output>, 'time'> = () => ({}),
): LinearizabilityReport {
  const report = judgeInTime(history, model, options, hintsFor);
  // The order in which it was written down is one of many.
  if (options.isTimeless !== true || report.verdict === 'linearizable') return report;
  return judgeByProcess(history, model, options);
}

function judgeInTime<State, Input, Output>(
  history: readonly Operation<Input, Output>[],
  model: Model<State, Input, Output>,
  options: CheckOptions,
  hintsFor: (part: string) => Omit<ExplanationHints<Possible<State>, Input, Output>, 'time'>,
): LinearizabilityReport {
  const { stepsMax, time = virtualTime, guarantee = linearizabilityGuarantee, describe } = options;
  const parts = [...partsOf(history, model)].map(([key, operations]): Part<Input, Output> => ({
    key,
    operations,
    order: null,
    steps: 0,
  }));
  const judge = judgeOf(model);
  const illegal = judgeParts(parts, judge, options);
  const open = illegal === null ? parts.filter(({ order }) => order === null) : [];
  const explanations: Explanation[] = [];
  if (illegal !== null) {
    const words = describe === undefined ? model : { ...model, describe };
    const partition = { ...illegal, model: fullModel(words), judge };
    const budget = new StepBudget(illegal.operations.length, stepsMax, illegal.steps);
    explanations.push(explain(partition, { time, ...hintsFor(illegal.key) }, budget));
  }
  const verdict = illegal !== null ? 'violation' : open.length > 0 ? 'unknown' : 'linearizable';
  const count = parts.reduce((sum, { operations }) => sum + operations.length, 0);
  const total = counted(count, 'operation');
  const size =
    model.part === undefined
      ? total
      : msg('history/operations-on-keys', '{operations} on {keys}', {
          operations: total,
          keys: counted(parts.length, 'key'),
        });
  const names = open.map(({ key }) => key).join(', ');
  const check: HistoryCheck = {
    ...guarantee,
    status: verdict === 'linearizable' ? 'passed' : verdict === 'violation' ? 'violated' : 'unknown',
    detail:
      open.length === 0
        ? size
        : withRemark(size, withSuffix(spentText(options), names === '' ? '' : `: ${names}`)),
  };
  return {
    verdict,
    checks: [check],
    violations: explanations.map((each) => violationOf(guarantee, each)),
    linearizations: parts.map(({ key, operations, order }) => ({
      key,
      operations: (order ?? []).map((at) => operations[at]?.id ?? 0),
    })),
    explanations,
  };
}

/** Each process keeps its own order, and that is all. */
function judgeByProcess<State, Input, Output>(
  history: readonly Operation<Input, Output>[],
  model: Model<State, Input, Output>,
  options: CheckOptions,
): LinearizabilityReport {
  const { describe, time = virtualTime } = options;
  const { verdict, order, violations } = judgeSequential(
    history,
    describe === undefined ? model : { ...model, describe },
    options,
    time,
  );
  const status = ({ linearizable: 'passed', violation: 'violated', unknown: 'unknown' } as const)[verdict];
  const size = counted([...partsOf(history, model).values()].flat().length, 'operation');
  const detail = verdict === 'unknown' ? withRemark(size, spentText(options)) : size;
  const checks = [{ ...sequentialGuarantee, status, detail }];
  return { verdict, checks, violations, linearizations: [{ key: '', operations: order }], explanations: [] };
}

/** A violation that may rest on something that nobody was told. */
export function undecided(report: LinearizabilityReport, why: StructuredMessage): LinearizabilityReport {
  const checks = report.checks.map((check) => ({ ...check, status: 'unknown' as const, detail: why }));
  return { ...report, verdict: 'unknown', checks, violations: [] };
}

/** The model's fast way where it fits, else the search. */
function judgeOf<State, Input, Output>(model: Model<State, Input, Output>): Judge<Input, Output> {
  const search = judgeByModel(model);
  return (operations, budget) => model.fast?.(operations, budget) ?? search(operations, budget);
}

interface Part<Input, Output> {
  readonly key: string;
  /** Those that say something, in the order of the history. */
  readonly operations: readonly Operation<Input, Output>[];
  /** One that explains every answer, as positions; null while there is none. */
  order: readonly number[] | null;
  /** Of its last search. */
  steps: number;
}

/** Steps for each operation in the first round, and how much more there is in the next. */
const firstSharePerOperation = 64;
const growth = 8;

/** Returns the first part that has no order. */
function judgeParts<Input, Output>(
  parts: readonly Part<Input, Output>[],
  judge: Judge<Input, Output>,
  budget: Budget,
): Part<Input, Output> | null {
  let left = budget.stepsMax;
  let waiting = [...parts];
  for (let share = firstSharePerOperation; waiting.length > 0; share *= growth) {
    const still: Part<Input, Output>[] = [];
    for (const [at, part] of waiting.entries()) {
      const fair = Math.floor(left / (waiting.length - at));
      // The only one that is left keeps nobody waiting, and need not begin anew.
      const stepsMax = waiting.length === 1 ? fair : Math.min(fair, share * (part.operations.length + 1));
      const { verdict, order, steps } = judge(part.operations, { ...budget, stepsMax });
      part.steps = steps;
      if (verdict === 'violation') return part;
      if (verdict === 'linearizable') part.order = order;
      // Not if there is no more to give it, or if it was not steps that it lacked.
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
  return createViolation(property.id, summaryOf(explanation), atNs, {
    details,
    operations: [culprit, ...others],
  });
}
