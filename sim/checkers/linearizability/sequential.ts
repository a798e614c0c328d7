/**
 * Checks sequential consistency: some total order of all operations respects each process's own order,
 * regardless of real time (Lamport 1979).
 *
 *     process 1   put(x, 1)   get(y) = absent
 *     process 2   put(y, 1)   get(x) = absent      <- each key alone has a valid order, both together do not
 *
 * The property is not local. A search configuration therefore holds the state of all objects, each process's
 * progress, and the set of open operations used. Two rules limit the search. A read that fits is taken
 * immediately. A configuration is dropped if the same state was reached using a subset of its open
 * operations.
 *
 * The search can respect real time as well. That decides linearizability if a coarse clock makes the
 * operations of one process overlap, which the search of each key alone takes for concurrency.
 */
import type { Operation } from '../history/operation.ts';
import { OperationFormatter } from './explanation.ts';
import { minimize } from './minimize.ts';
import {
  type Budget,
  fullModel,
  holdingOnly,
  impossible,
  isOpen,
  Meter,
  type Model,
  partsOf,
  type Possible,
  type SearchVerdict,
} from './model.ts';
import type { TimeText } from './report.ts';
import { msg } from '../../base/message.ts';
import type { Violation } from '../../trace/violation.ts';
import { counted, indented } from '../history/messages.ts';

export const sequentialGuarantee = {
  id: 'history/sequential-consistency',
  guarantee:
    "All responses fit one total order of the operations that respects each process's own order (Lamport 1979).",
} as const;

interface SequentialResult {
  readonly verdict: SearchVerdict;
  /** Operation ids in a valid order. Empty if there is none. */
  readonly order: readonly number[];
  readonly violations: readonly Violation[];
}

/**
 * For a search in real time: the instant at which each operation took effect in a linearization of its key,
 * by id. The search tries that order first. Null for a search that ignores real time.
 */
type Instants = ReadonlyMap<number, number> | null;

function instantsOf(
  history: readonly Operation<unknown, unknown>[],
  linearizations: readonly (readonly number[])[],
): Instants {
  const calls = new Map(history.map(({ id, callNs }) => [id, callNs]));
  const instants = new Map<number, number>();
  for (const ids of linearizations) {
    let latest = -Infinity;
    for (const [place, id] of ids.entries()) {
      latest = Math.max(latest, calls.get(id) as number);
      // The times are whole numbers, so the fraction only orders operations of the same instant.
      instants.set(id, latest + place / ids.length);
    }
  }
  return instants;
}

/**
 * Checks each key alone, then all together. A single-key violation is faster to find and easier to explain.
 * With `linearizations`, the ids of each key's operations in a valid order, real time is binding too.
 */
export function checkSequential<State, Input, Output>(
  history: readonly Operation<Input, Output>[],
  model: Model<State, Input, Output>,
  budget: Budget,
  time: TimeText,
  linearizations?: readonly (readonly number[])[],
): SequentialResult {
  const instants = linearizations === undefined ? null : instantsOf(history, linearizations);
  const parts = [...partsOf(history, model).values()];
  const share = { ...budget, stepsMax: budget.stepsMax / parts.length };
  for (const part of parts.length > 1 ? parts : []) {
    const found = new Search([part], model, instants).run(share, time);
    if (found.verdict === 'violation') return withContradiction(found, [part], model, budget, time, instants);
  }
  return withContradiction(
    new Search(parts, model, instants).run(budget, time),
    parts,
    model,
    budget,
    time,
    instants,
  );
}

const explainingStepsMax = 2_000_000;
const searchStepsMax = 200_000;
/** A longer contradiction says less than the place where the search got stuck. */
const listedMax = 12;

/** Explains a violation by a few operations that contradict each other while all others are relaxed. */
function withContradiction<State, Input, Output>(
  result: SequentialResult,
  parts: readonly (readonly Operation<Input, Output>[])[],
  model: Model<State, Input, Output>,
  { stepsMax }: Budget,
  time: TimeText,
  instants: Instants,
): SequentialResult {
  const [violation] = result.violations;
  if (violation === undefined) return result;
  const full = fullModel(model);
  let left = Math.min(stepsMax, explainingStepsMax);
  const contradicts = (held: readonly Operation<Input, Output>[]): boolean => {
    const kept = new Set(held);
    const relaxed = parts.map((operations) =>
      holdingOnly({ operations, model: full }, (each) => kept.has(each)),
    );
    const search = new Search(relaxed, model, instants);
    const { verdict } = search.run({ stepsMax: Math.min(left, searchStepsMax) }, time);
    left -= search.steps + completed.length;
    return verdict === 'violation';
  };
  const completed = parts.flat().filter((operation) => !isOpen(operation));
  // A search is cheapest if it holds one operation, and an impossible response needs no more.
  const stuck = completed.filter(({ id }) => violation.operations.includes(id));
  const alone = stuck.find((operation) => left > 0 && contradicts([operation]));
  const held = alone === undefined ? minimize(completed, contradicts, () => left > 0) : [alone];
  if (held.length > listedMax) return result;
  held.sort((a, b) => byCall({ operation: a }, { operation: b }));
  const formatter = new OperationFormatter(full, time);
  const details = [
    msg('history/contradiction-size', '{heading} {operations}:', {
      heading: msg('history/contradiction', 'A contradiction has'),
      operations: counted(held.length, 'operation'),
    }),
    ...held.map((operation) => indented(formatter.withTimes(operation))),
  ];
  const operations = held.map(({ id }) => id).reverse();
  return { ...result, violations: [{ ...violation, atNs: held.at(-1)?.callNs ?? 0, details, operations }] };
}

interface Item<Input, Output> {
  readonly operation: Operation<Input, Output>;
  readonly part: number;
  readonly process: number;
  /** The number of completed operations that precede it in its process. */
  readonly at: number;
  /** For an operation without a response, its bit in `Configuration.used`. 0 for a completed operation. */
  readonly bit: bigint;
}

interface Configuration<State> {
  /** The state of each object, indexed by partition. */
  readonly states: readonly Possible<State>[];
  /** The number of completed operations placed: per process (`done`) and in total (`placed`). */
  readonly done: readonly number[];
  readonly placed: number;
  readonly used: bigint;
  readonly last: { readonly id: number; readonly before: Configuration<State>['last'] } | null;
}

class Search<State, Input, Output> {
  private readonly model: ReturnType<typeof fullModel<State, Input, Output>>;
  private readonly completed: Item<Input, Output>[][] = [];
  private readonly open: Item<Input, Output>[] = [];
  private readonly first: Configuration<State>;
  private readonly seen = new Map<string, Configuration<State>[]>();
  private readonly instants: Instants;
  steps = 0;

  constructor(
    parts: readonly (readonly Operation<Input, Output>[])[],
    model: Model<State, Input, Output>,
    instants: Instants,
  ) {
    this.instants = instants;
    this.model = fullModel(model);
    const numbers = new Map<number, number>();
    const all = parts.flatMap((operations, part) => operations.map((operation) => ({ operation, part })));
    const states = parts.map(() => this.model.initial);
    for (const { operation, part } of all.sort(byCall)) {
      if (operation.isSetup === true) {
        states[part] = this.model.step(this.model.initial, operation.input, undefined) as Possible<State>;
        continue;
      }
      const process = numbers.get(operation.process) ?? numbers.size;
      numbers.set(operation.process, process);
      const own = (this.completed[process] ??= []);
      const bit = isOpen(operation) ? 1n << BigInt(this.open.length) : 0n;
      (bit === 0n ? own : this.open).push({ operation, part, process, at: own.length, bit });
    }
    this.first = { states, done: this.completed.map(() => 0), placed: 0, used: 0n, last: null };
  }

  run(budget: Budget, time: TimeText): SequentialResult {
    const meter = new Meter(budget);
    let furthest = this.first;
    const stack = [furthest];
    for (let now = stack.pop(); now !== undefined; now = stack.pop()) {
      const due = this.dueIn(now);
      if (due.length === 0) return { verdict: 'linearizable', order: orderOf(now), violations: [] };
      if (meter.isSpent(this.steps, this.seen.size * now.states.length))
        return { verdict: 'unknown', order: [], violations: [] };
      if (now.placed > furthest.placed) furthest = now;
      for (const next of this.successors(now, due).reverse()) if (this.isNew(next)) stack.push(next);
    }
    return { verdict: 'violation', order: [], violations: [this.violationAt(furthest, time)] };
  }

  /**
   * Returns the next unplaced operation of each process. They are sorted by call time, which is usually the
   * right order to try them in.
   */
  private dueIn({ done }: Configuration<State>): Item<Input, Output>[] {
    return this.completed.flatMap((own, process) => own[done[process] as number] ?? []).sort(byCall);
  }

  private successors(now: Configuration<State>, due: readonly Item<Input, Output>[]): Configuration<State>[] {
    const { model } = this;
    const free = this.open.filter(
      ({ bit, process, at }) => (now.used & bit) === 0n && (now.done[process] as number) >= at,
    );
    const found: Configuration<State>[] = [];
    for (const { operation, part, process, at, bit } of this.candidates(due, free)) {
      const { id, input, outcome } = operation;
      const output = outcome.status === 'ok' ? outcome.output : undefined;
      const before = now.states[part] as Possible<State>;
      const state = model.step(before, input, output);
      this.steps++;
      if (state === impossible) continue;
      const next = {
        states: now.states.with(part, state),
        done: bit === 0n ? now.done.with(process, at + 1) : now.done,
        placed: now.placed + (bit === 0n ? 1 : 0),
        used: now.used | bit,
        last: { id, before: now.last },
      };
      if (bit === 0n && !model.writes(input, output) && model.key(state) === model.key(before)) return [next];
      found.push(next);
    }
    return found;
  }

  /** Returns the operations that may go next, the likeliest first. */
  private candidates(
    due: readonly Item<Input, Output>[],
    free: readonly Item<Input, Output>[],
  ): Item<Input, Output>[] {
    const { instants } = this;
    const all = [...due, ...free];
    if (instants === null) return all;
    // A process's responses are in order, so the first of all that remain is that of a due operation.
    const untilNs = due.reduce(
      (first, { operation }) => Math.min(first, operation.returnNs ?? first),
      Infinity,
    );
    const instantOf = ({ operation }: Called): number => instants.get(operation.id) ?? Number.MAX_VALUE;
    return all
      .filter(({ operation }) => operation.callNs <= untilNs)
      .sort((a, b) => instantOf(a) - instantOf(b));
  }

  private isNew(next: Configuration<State>): boolean {
    const { key, equal } = this.model;
    const name = JSON.stringify([next.done, next.states.map(key)]);
    const known = this.seen.get(name) ?? [];
    const isAsGood = ({ used, states }: Configuration<State>): boolean =>
      (used & next.used) === used &&
      states.every((state, part) => equal?.(state, next.states[part] as Possible<State>) ?? true);
    this.steps += known.length + next.states.length;
    if (known.some(isAsGood)) return false;
    this.seen.set(name, [...known, next]);
    return true;
  }

  private violationAt(furthest: Configuration<State>, time: TimeText): Violation {
    const formatter = new OperationFormatter(this.model, time);
    const stuck = this.dueIn(furthest);
    const lines = stuck.flatMap(({ operation, process, at }) => {
      const before = this.completed[process]?.[at - 1]?.operation;
      return [
        indented(formatter.withTimes(operation)),
        ...(before === undefined
          ? []
          : [msg('history/follows', '    which follows {before}', { before: formatter.withTimes(before) })]),
      ];
    });
    return {
      id: sequentialGuarantee.id,
      atNs: stuck[0]?.operation.callNs ?? 0,
      ...(this.instants === null
        ? msg(
            'history/no-sequential-order',
            "no total order that respects each process's own order explains every response",
          )
        : msg(
            'history/no-tied-order',
            "no total order that respects both the times and each process's own order explains every response",
          )),
      details: [
        msg(
          'history/longest-order',
          'The longest valid order has {operations}. None of these can come next:',
          {
            operations: counted(furthest.placed, 'operation'),
          },
        ),
        ...lines,
      ],
      operations: stuck.map(({ operation }) => operation.id),
      evidence: [],
    };
  }
}

type Called = Pick<Item<unknown, unknown>, 'operation'>;

function byCall({ operation: a }: Called, { operation: b }: Called): number {
  return a.callNs - b.callNs || a.callSequence - b.callSequence || a.id - b.id;
}

function orderOf<State>({ last }: Configuration<State>): number[] {
  const ids: number[] = [];
  for (let link = last; link !== null; link = link.before) ids.push(link.id);
  return ids.reverse();
}
