/**
 * Infers the initial value of a Jepsen test's registers. Tests start with nil as often as with 0, and
 * histories do not record which. All registers of one test have the same, as Knossos's models take one.
 *
 * A register started with a value if a client read it before any write of it began, and before any other
 * write completed:
 *
 *     process 0   write 1 |------------|       write 0 |---|
 *     process 1        read 0 |---|                            <- 0 was there
 */
import { excerptOf } from './edn.ts';
import { HistoryFormatError } from './file_reading.ts';
import { ednOf, type JepsenHistory } from './jepsen.ts';
import type { ObjectCall, ObjectOperation, Operation } from './operation.ts';
import type { KvInput, KvOperation, KvOutput } from './registers.ts';

export type InitialValue = null | 0;

type AnyOperation = Operation<unknown, unknown>;

/** The reads and writes of a history's registers. Failed operations are left out. */
export class Accesses {
  private readonly refusedSwaps: { operation: AnyOperation; key: string }[] = [];
  /** The operations that saw nil or 0, if they took effect. */
  private readonly observers: { operation: AnyOperation; key: string; value: InitialValue }[] = [];
  /** By key: when a write first completed. */
  private readonly settledNs = new Map<string, number>();
  /** By value and key: when a write of it first began. */
  private readonly writtenNs = new Map<InitialValue, Map<string, number>>();
  private readonly hasTime: boolean;

  constructor(hasTime: boolean) {
    this.hasTime = hasTime;
  }

  saw(operation: AnyOperation, key: string, seen: unknown): void {
    const value = asInitial(seen);
    if (operation.outcome.status === 'fail' || value === undefined) return;
    this.observers.push({ operation, key, value });
  }

  sawRefusedSwap(operation: AnyOperation, key: string): void {
    this.refusedSwaps.push({ operation, key });
  }

  /** Whether an operation may have seen nil, or seen that a register did not start with some value. */
  mayNeedNil(): boolean {
    return this.observers.some(({ value }) => value === null) || this.hasEarlyRefusal();
  }

  private hasEarlyRefusal(): boolean {
    return this.refusedSwaps.some(({ operation, key }) => this.isEarly(operation, key));
  }

  wrote({ outcome, callNs, returnNs }: AnyOperation, key: string, written: unknown): void {
    const lower = (times: Map<string, number>, ns: number): unknown =>
      times.set(key, Math.min(times.get(key) ?? Infinity, ns));
    const value = asInitial(written);
    if (outcome.status === 'ok') lower(this.settledNs, returnNs ?? Infinity);
    if (outcome.status !== 'fail' && value !== undefined)
      lower(
        this.writtenNs.getOrInsertComputed(value, () => new Map()),
        callNs,
      );
  }

  /** Whether an operation can have found its register's initial value. */
  isEarly({ callNs }: AnyOperation, key: string): boolean {
    return !this.hasTime || callNs <= (this.settledNs.get(key) ?? Infinity);
  }

  /** Returns the initial values that are worth a check. The first is the one that most registers show. */
  candidates(): readonly InitialValue[] {
    const early = this.observers.filter(({ operation, key }) => this.isEarly(operation, key));
    const countProven = (initial: InitialValue): number => {
      const proofs = early.filter(
        ({ operation: { outcome, returnNs }, key, value }) =>
          value === initial &&
          outcome.status === 'ok' &&
          (returnNs ?? Infinity) < (this.writtenNs.get(value)?.get(key) ?? Infinity),
      );
      return new Set(proofs.map(({ key }) => key)).size;
    };
    const [nils, zeros] = [countProven(null), countProven(0)];
    if (zeros > nils) return [0, null];
    const isZeroPossible = this.hasEarlyRefusal() || early.some(({ value }) => value === 0);
    return isZeroPossible && (nils === 0 || !this.hasTime) ? [null, 0] : [null];
  }
}

function asInitial(value: unknown): InitialValue | undefined {
  return value === null || value === 0 ? value : undefined;
}

/** Creates a synthetic operation that precedes all others, to set an object's initial value. */
function setupOperation<Input, Output>(
  place: number,
  input: Input,
  output: Output,
): Operation<Input, Output> {
  const times = { callNs: 0, callSequence: 0, returnNs: 0, returnSequence: 1 };
  return {
    id: -place,
    process: -1 - place,
    client: 'the test setup',
    isSetup: true,
    input,
    ...times,
    outcome: { status: 'ok', output },
  };
}

/** A history of registers whose initial value is unknown. */
export interface OpenStart<Each extends AnyOperation> {
  readonly accesses: Accesses;
  /** Returns the operations, after those that set every register to `initial`. */
  startingAt(initial: InitialValue): readonly Each[];
  /** Returns the registers of an operation, as `accesses` names them. */
  keysOf(operation: Each): readonly string[];
}

export function startOfRegisters(
  registers: readonly KvOperation[],
  hasTime: boolean,
): OpenStart<KvOperation> {
  const accesses = new Accesses(hasTime);
  // A register's values are in their EDN form.
  const valueOf = (text: string | null): unknown => (text === '0' ? 0 : text);
  for (const operation of registers) {
    const { input, outcome } = operation;
    const output = outcome.status === 'ok' ? outcome.output : undefined;
    if (output?.kind === 'get') accesses.saw(operation, input.key, valueOf(output.value));
    else if (output?.kind === 'compareAndSwap' && !output.succeeded)
      accesses.sawRefusedSwap(operation, input.key);
    else if (input.kind === 'put') accesses.wrote(operation, input.key, valueOf(input.value));
    else if (input.kind === 'compareAndSwap' && 'value' in input.expected) {
      accesses.saw(operation, input.key, valueOf(input.expected.value));
      // A swap to the same value is only a read.
      if (input.expected.value !== input.value) accesses.wrote(operation, input.key, valueOf(input.value));
    }
  }
  const setUp = (key: string, place: number): KvOperation =>
    setupOperation<KvInput, KvOutput>(place, { kind: 'put', key, value: '0' }, { kind: 'put' });
  return {
    accesses,
    startingAt: (initial) =>
      initial === null
        ? registers
        : [...Array.from(new Set(registers.map(({ input }) => input.key)), setUp), ...registers],
    keysOf: ({ input }) => [input.key],
  };
}

function stepsGiven(
  { callNs, input: { value } }: ObjectOperation,
  lineAt: JepsenHistory['lineAt'],
): readonly (readonly unknown[])[] {
  const isRight = Array.isArray(value) && value.every((step) => Array.isArray(step) && step.length > 1);
  if (isRight) return value as readonly (readonly unknown[])[];
  const expected = ':value [[:read KEY nil] [:write KEY VALUE] ...]';
  throw new HistoryFormatError(lineAt(callNs), expected, excerptOf(ednOf(value)));
}

/**
 * Replaces a transaction's steps with those in its response, because a read request may not list its steps.
 */
function withSteps(call: ObjectOperation): ObjectOperation {
  const { input, outcome } = call;
  const request = input.f === 'read' ? [] : input.value;
  return { ...call, input: { ...input, value: outcome.status === 'ok' ? outcome.output : request } };
}

/** Like `startOfRegisters`, for transactions. Throws HistoryFormatError. */
export function startOfTransactions(
  requests: readonly ObjectOperation[],
  { lineAt, hasTime }: JepsenHistory,
): OpenStart<ObjectOperation> {
  const accesses = new Accesses(hasTime);
  const calls = requests.map(withSteps);
  const keyOf = ({ input }: ObjectOperation, name: unknown): string =>
    JSON.stringify([input.key ?? null, name]);
  /** By independent group: the names of its registers. */
  const groups = new Map<string | undefined, Map<string, unknown>>();
  for (const call of calls) {
    const names = groups.getOrInsertComputed(call.input.key, () => new Map());
    /** The last value that this transaction read or wrote for each register. */
    const own = new Map<string, unknown>();
    for (const [fn, name, value = null] of stepsGiven(call, lineAt)) {
      const key = keyOf(call, name);
      const isWrite = /^:?w/.test(String(fn));
      names.set(key, name);
      // The reads of a transaction without a response have no results.
      if (!isWrite && call.outcome.status !== 'ok') continue;
      if (!isWrite && !own.has(key)) accesses.saw(call, key, value);
      else if (isWrite && own.get(key) !== value) accesses.wrote(call, key, value);
      own.set(key, value);
    }
  }
  const setUp = (
    [key, names]: [string | undefined, Map<string, unknown>],
    place: number,
  ): ObjectOperation => {
    const value = Array.from(names.values(), (name) => [':write', name, 0]);
    return setupOperation<ObjectCall, unknown>(
      place,
      { f: 'txn', value, ...(key === undefined ? {} : { key }) },
      value,
    );
  };
  return {
    accesses,
    startingAt: (initial) => (initial === null ? calls : [...Array.from(groups, setUp), ...calls]),
    keysOf: (call) => stepsGiven(call, lineAt).map(([, name]) => keyOf(call, name)),
  };
}
