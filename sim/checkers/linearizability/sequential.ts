/**
 * Sequential consistency: one order of all operations in which each process keeps its own, whatever the time was (Lamport 1979).
 *
 *     process 1   put(x, 1)   get(y) = absent
 *     process 2   put(y, 1)   get(x) = absent      <- each key alone has an order, both together have none
 *
 * So a configuration of the search holds all objects, how far each process is, and which unanswered operations have been used. Two rules keep them
 * few: a read that fits is taken at once, and a configuration is dropped if the same was reached with only some of its unanswered operations.
 */
import type { Operation } from '../history/operation.ts';
import { Wording } from './explanation.ts';
import {
  type Budget,
  fullModel,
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
    'All answers fit one order of all operations, in which each process keeps its own (Lamport 1979).',
} as const;

interface Found {
  readonly verdict: SearchVerdict;
  /** Ids; empty where there is none. */
  readonly order: readonly number[];
  readonly violations: readonly Violation[];
}

/** A key that has no order by itself is found sooner, and told more simply; so each is tried before all together. */
export function judgeSequential<State, Input, Output>(
  history: readonly Operation<Input, Output>[],
  model: Model<State, Input, Output>,
  budget: Budget,
  time: TimeText,
): Found {
  const parts = [...partsOf(history, model).values()];
  const share = { ...budget, stepsMax: budget.stepsMax / parts.length };
  for (const part of parts.length > 1 ? parts : []) {
    const found = new Search([part], model).run(share, time);
    if (found.verdict === 'violation') return found;
  }
  return new Search(parts, model).run(budget, time);
}

interface Item<Input, Output> {
  readonly operation: Operation<Input, Output>;
  readonly part: number;
  readonly process: number;
  /** So many answered ones of its process come before it. */
  readonly at: number;
  /** Its own in `used`; 0 if it was answered. */
  readonly bit: bigint;
}

interface Configuration<State> {
  /** By part. */
  readonly states: readonly Possible<State>[];
  /** By process, and all together: answered operations that are placed. */
  readonly done: readonly number[];
  readonly placed: number;
  readonly used: bigint;
  readonly last: { readonly id: number; readonly before: Configuration<State>['last'] } | null;
}

class Search<State, Input, Output> {
  private readonly model: ReturnType<typeof fullModel<State, Input, Output>>;
  private readonly answered: Item<Input, Output>[][] = [];
  private readonly open: Item<Input, Output>[] = [];
  private readonly first: Configuration<State>;
  private readonly seen = new Map<string, Configuration<State>[]>();
  private steps = 0;

  constructor(parts: readonly (readonly Operation<Input, Output>[])[], model: Model<State, Input, Output>) {
    this.model = fullModel(model);
    const numbers = new Map<number, number>();
    const all = parts.flatMap((operations, part) => operations.map((operation) => ({ operation, part })));
    for (const { operation, part } of all.sort(byCall)) {
      const process = numbers.get(operation.process) ?? numbers.size;
      numbers.set(operation.process, process);
      const own = (this.answered[process] ??= []);
      const bit = isOpen(operation) ? 1n << BigInt(this.open.length) : 0n;
      (bit === 0n ? own : this.open).push({ operation, part, process, at: own.length, bit });
    }
    const states = parts.map(() => this.model.initial);
    this.first = { states, done: this.answered.map(() => 0), placed: 0, used: 0n, last: null };
  }

  run(budget: Budget, time: TimeText): Found {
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

  /** The next of each process, the earliest first: mostly that is the order. */
  private dueIn({ done }: Configuration<State>): Item<Input, Output>[] {
    return this.answered.flatMap((own, process) => own[done[process] as number] ?? []).sort(byCall);
  }

  private successors(now: Configuration<State>, due: readonly Item<Input, Output>[]): Configuration<State>[] {
    const { model } = this;
    const free = this.open.filter(
      ({ bit, process, at }) => (now.used & bit) === 0n && (now.done[process] as number) >= at,
    );
    const found: Configuration<State>[] = [];
    for (const { operation, part, process, at, bit } of [...due, ...free]) {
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
    const wording = new Wording(this.model, time);
    const stuck = this.dueIn(furthest);
    const lines = stuck.flatMap(({ operation, process, at }) => {
      const before = this.answered[process]?.[at - 1]?.operation;
      return [
        indented(wording.withTimes(operation)),
        ...(before === undefined
          ? []
          : [msg('history/follows', '    which follows {before}', { before: wording.withTimes(before) })]),
      ];
    });
    return {
      id: sequentialGuarantee.id,
      atNs: stuck[0]?.operation.callNs ?? 0,
      ...msg(
        'history/no-sequential-order',
        'no order of all operations, in which each process keeps its own, explains every answer',
      ),
      details: [
        msg('history/longest-order', 'The longest places {operations}. Behind them none of these fits:', {
          operations: counted(furthest.placed, 'operation'),
        }),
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
