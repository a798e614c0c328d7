/** Runs the generic search (wing_gong_lowe.ts) on a model whose states and operations are any values. */
import { type Operation, timelineOf } from '../history/operation.ts';
import {
  AnyOf,
  type FullModel,
  fullModel,
  impossible,
  isOpen,
  type Model,
  type OpenRules,
  type PartitionChecker,
  type Possible,
} from './model.ts';
import { initialSlot, searchMachine, type StateMachine, unobserved } from './wing_gong_lowe.ts';

/** Returns a checker that runs the generic search, ignoring the model's fast path. */
export function searchByModel<State, Input, Output>(
  model: Model<State, Input, Output>,
): PartitionChecker<Input, Output> {
  const full = fullModel(model);
  return (operations, budget) => {
    const partition = new SearchedPartition(model, full, operations);
    return searchMachine(() => new ModelMachine(partition), timelineOf(operations, isOpen), budget);
  };
}

interface InternedState<State> {
  readonly id: number;
  readonly state: State;
  readonly next: InternedState<State> | null;
}

/** The data that all searches of one partition share. */
class SearchedPartition<State, Input, Output> {
  readonly model: FullModel<Possible<State>, Input, Output>;
  readonly inputs: readonly Input[];
  readonly outputs: readonly (Output | undefined)[];
  readonly open: Uint8Array;
  private readonly findRules: () => OpenRules<State, Input>;
  private knownRules: OpenRules<State, Input> | undefined;
  private readonly classes = new Map<string | number, number>();
  private readonly classByOperation = new Map<number, number>();

  constructor(
    { openRules }: Model<State, Input, Output>,
    model: FullModel<Possible<State>, Input, Output>,
    operations: readonly Operation<Input, Output>[],
  ) {
    this.model = model;
    this.inputs = operations.map(({ input }) => input);
    this.outputs = operations.map(({ outcome }) => (outcome.status === 'ok' ? outcome.output : undefined));
    this.open = new Uint8Array(operations.length);
    for (const [at, operation] of operations.entries()) this.open[at] = Number(isOpen(operation));
    this.findRules = () => openRules?.(operations) ?? {};
  }

  get rules(): OpenRules<State, Input> {
    return (this.knownRules ??= this.findRules());
  }

  classOf(operation: number): number {
    return this.classByOperation.getOrInsertComputed(operation, () => {
      const { classes, rules } = this;
      const input = this.inputs[operation] as Input;
      if (rules.isObserved?.(input) === false) return unobserved;
      const effect = rules.effectOf === undefined ? input : rules.effectOf(input);
      return classes.getOrInsert(plainText(effect, { left: plainItemsMax }) ?? operation, classes.size);
    });
  }
}

const unknownId = -1;

class ModelMachine<State, Input, Output> implements StateMachine {
  readonly open: Uint8Array;
  private readonly partition: SearchedPartition<State, Input, Output>;
  private readonly states: Possible<State>[];
  /** By slot: the id of its state. It is found on demand, because a large state's key is expensive. */
  private readonly ids: number[];
  /** Maps a state's key to a linked list of the states that share it, with their ids. */
  private readonly interned = new Map<string | number, InternedState<Possible<State>>>();
  private count = 0;

  constructor(partition: SearchedPartition<State, Input, Output>) {
    this.partition = partition;
    this.open = partition.open;
    this.states = Array.from({ length: initialSlot + 1 }, () => partition.model.initial);
    this.ids = this.states.map(() => unknownId);
  }

  step(from: number, operation: number, to: number): boolean {
    const { model, inputs, outputs } = this.partition;
    const before = this.states[from] as Possible<State>;
    const after = model.step(before, inputs[operation] as Input, outputs[operation]);
    if (after === impossible) return false;
    this.states[to] = after;
    this.ids[to] = after === before ? (this.ids[from] as number) : unknownId;
    return true;
  }

  idOf(slot: number): number {
    if (this.ids[slot] !== unknownId) return this.ids[slot] as number;
    const { key: keyOf, equal, initial } = this.partition.model;
    const state = this.states[slot] as Possible<State>;
    const key = keyOf(state);
    const first = this.interned.get(key) ?? null;
    let known = first;
    while (known !== null && equal?.(known.state, state) === false) known = known.next;
    if (known === null) {
      // Retain the state only if `equal` will need it.
      known = { id: this.count++, state: equal === undefined ? initial : state, next: first };
      this.interned.set(key, known);
    }
    // Reads leave the same state in the slots before.
    for (let at = slot; at >= 0 && Object.is(this.states[at], state) && this.ids[at] === unknownId; at--)
      this.ids[at] = known.id;
    return known.id;
  }

  /** Even a read may rule out some of the states of a nondeterministic model. */
  isRead(): boolean {
    return false;
  }

  classOf(operation: number): number {
    return this.partition.classOf(operation);
  }

  isObservable(slot: number): boolean {
    const state = this.states[slot] as Possible<State>;
    return state instanceof AnyOf || this.partition.rules.isObservable?.(state) !== false;
  }
}

/** A larger input, or a cyclic one, is in a class of its own. */
const plainItemsMax = 256;

/**
 * Serializes primitives, and arrays and plain objects of those. Returns null for anything else, such as a
 * date or a function, which a model may tell apart although their fields are equal.
 */
function plainText(data: unknown, items: { left: number }): string | null {
  if (--items.left < 0 || typeof data === 'function' || typeof data === 'symbol') return null;
  if (typeof data === 'string') return JSON.stringify(data);
  if (typeof data !== 'object' || data === null)
    return Object.is(data, -0) ? '-0' : `${typeof data} ${String(data)}`;
  // A scenario's objects may come from another realm, so this cannot compare with `Object.prototype`.
  const isPlain = Object.getPrototypeOf(Object.getPrototypeOf(data) ?? {}) === null;
  if (!Array.isArray(data) && !isPlain) return null;
  let text = Array.isArray(data) ? '[' : '{';
  for (const name of Reflect.ownKeys(data)) {
    const item = typeof name === 'string' ? plainText(Reflect.get(data, name), items) : null;
    if (item === null) return null;
    text += `${JSON.stringify(name)}:${item},`;
  }
  return `${text})`;
}
