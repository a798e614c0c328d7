/**
 * A run's input: one value from a fast-check arbitrary.
 *
 *     input = f(arbitrary, seed, path)
 *
 * The seed generates the first value. Each number of the path then picks one of the current value's shrink
 * candidates: `[2, 0]` is the first candidate of the third candidate. A trace records only the path.
 *
 * fast-check drops the start of a list first, which moves everything after it in time. So a path can also
 * remove any items of a list. That step is three numbers: `removalMark` plus the list's position in
 * `listsIn`, the first item, and the number of items.
 *
 * fast-check is the user's dependency, so nothing here imports it. The arbitrary is used through its public
 * methods, and draws from one of the world's random streams.
 */
import { UsageError } from '../../base/input.ts';
import { dataText } from '../../checkers/linearizability/model.ts';
import type { RandomStream } from '../../world/random.ts';
import { commandRun, script } from '../../world/script.ts';
import { copyData, ProgramError } from '../machines/datagrams.ts';
import { type InputList, isCommandList, listsIn, partAt, withPart } from './input_lists.ts';

/** A value of an arbitrary, with the context that the arbitrary needs to shrink it. */
export interface ArbitraryValue<Input> {
  /** The generated value. */
  readonly value: Input;
  /** Private to the arbitrary. */
  readonly context: unknown;
}

/** The part of fast-check's `Arbitrary` that detcd uses. Any arbitrary of fast-check 4 or 5 has it. */
export interface InputArbitrary<Input = unknown> {
  /** Generates a value from a source of randomness with the methods of fast-check's `Random`. */
  generate(random: never, biasFactor: number | undefined): ArbitraryValue<Input>;
  /** Lists simpler values, the simplest first. */
  shrink(value: Input, context: unknown): Iterable<ArbitraryValue<Input>>;
  /** Whether the arbitrary can generate this value. It may return false if it cannot tell, as after `map`. */
  canShrinkWithoutContext?(value: unknown): boolean;
}

/** Greater than the position of any shrink candidate. */
const removalMark = 1_000_000_000;

/** Commands that were removed from the value of `fc.commands` at `location`. */
interface CommandRemoval extends Pick<InputList, 'location'> {
  readonly start: number;
  readonly count: number;
}

/** The input of one run, or of one of its shrink candidates. */
export class DrawnInput {
  /** The steps that lead from the seed's value to this one. */
  readonly path: readonly number[];
  /** Whether a fault script has read `nemesis.input`. */
  isReadByNemesis = false;
  private readonly arbitrary: InputArbitrary;
  private readonly drawn: ArbitraryValue<unknown>;

  /** fast-check cannot shrink an edited list of commands, so `drawn` keeps them all. */
  private readonly removals: readonly CommandRemoval[];
  /** The lists of commands that remain. */
  private readonly commandLists: readonly InputList[];

  private constructor(
    arbitrary: InputArbitrary,
    { value, context }: ArbitraryValue<unknown>,
    path: readonly number[],
    removals: readonly CommandRemoval[] = [],
  ) {
    this.arbitrary = arbitrary;
    // Only the first read of `value` gives the commands that `context` refers to. Later ones give clones.
    this.drawn = { value, context };
    this.path = path;
    this.removals = removals;
    this.commandLists = listsIn(value).flatMap(({ location }) => {
      const list = partAt(value, location);
      if (!isCommandList(list)) return [];
      // fast-check's candidates have only the commands that it has seen run.
      for (const each of list.commands) each.hasRan = true;
      const items = list.commands.map(({ cmd }) => cmd);
      for (const each of items) trackRun(each);
      for (const removal of removals)
        if (removal.location.join() === location.join()) items.splice(removal.start, removal.count);
      return { location, items };
    });
  }

  /** Draws from a run's root stream. Throws UsageError if the arbitrary has no value at `path`. */
  static draw(arbitrary: InputArbitrary, root: RandomStream, path: readonly number[] = []): DrawnInput {
    const stream = root.fork('input');
    // As in fast-check's first 1,000 runs: one draw in 2 to 4 prefers small and extreme values.
    const biasFactor = stream.between(2, 4);
    const first = arbitrary.generate(new FastCheckRandom(stream) as never, biasFactor);
    let input: DrawnInput | undefined = new DrawnInput(arbitrary, first, []);
    while (input !== undefined && input.path.length < path.length) {
      const [step = 0, start = 0, count = 0]: number[] = path.slice(input.path.length);
      input = step < removalMark ? input.candidateAt(step) : input.without(step - removalMark, start, count);
    }
    if (input !== undefined) return input;
    throw new UsageError(
      '`input` no longer has the shrunk value that was recorded: restore the arbitrary and the version of fast-check, or run the seed again.',
      ['input'],
    );
  }

  /** Whether the value has a list from `fc.commands`. */
  get hasCommands(): boolean {
    return this.commandLists.length > 0;
  }

  /**
   * Returns a copy of the value, in which each list of commands is an array of `map(command)`. Throws
   * UsageError if the rest is not plain data.
   */
  copy(map = (command: unknown): unknown => command): unknown {
    const replace = (value: unknown, partOf: (list: InputList) => unknown): unknown =>
      this.commandLists.reduce((edited, list) => withPart(edited, list.location, partOf(list)), value);
    try {
      const data = copyData(
        replace(this.drawn.value, () => []),
        'input',
      );
      return replace(data, ({ items }) => items.map((each) => map(each)));
    } catch (error) {
      if (!(error instanceof ProgramError)) throw error;
      throw new UsageError(`${error.message}: map the arbitrary to plain data.`, ['input']);
    }
  }

  /** Sets `client.input` to a copy, because a script may change it. */
  giveTo(client: object): void {
    Object.assign(client, { input: this.copy() });
  }

  /** Sets `nemesis.input` to a copy, and notes when it is read. */
  giveToNemesis(nemesis: object): void {
    const input = this.copy();
    const get = (): unknown => {
      this.isReadByNemesis = true;
      return input;
    };
    Object.defineProperty(nemesis, 'input', { get, enumerable: true });
  }

  /** The value on one line, for reports. */
  get text(): string {
    return dataText(this.copy(describeCommand));
  }

  /** The lists in the value, each before those that it contains. */
  get lists(): InputList[] {
    return listsIn(this.drawn.value).map((list) => this.commandsAt(list) ?? list);
  }

  private commandsAt({ location }: InputList): InputList | undefined {
    return this.commandLists.find((each) => each.location.join() === location.join());
  }

  /**
   * Returns the input without some items of the list at `position` in `lists`. Returns undefined unless the
   * arbitrary is known to allow that value.
   */
  without(position: number, start: number, count: number): DrawnInput | undefined {
    const { arbitrary, drawn, removals } = this;
    const list = this.lists[position];
    if (list === undefined) return undefined;
    const { location, items } = list;
    const path = [...this.path, removalMark + position, start, count];
    if (this.commandsAt(list) !== undefined)
      return new DrawnInput(arbitrary, drawn, path, [...removals, { location, start, count }]);
    const value = withPart(drawn.value, location, items.toSpliced(start, count));
    if (arbitrary.canShrinkWithoutContext?.(value) !== true) return undefined;
    return new DrawnInput(arbitrary, { value, context: undefined }, path);
  }

  /** Lists the arbitrary's own simpler inputs lazily, the simplest first. */
  *candidates(): Generator<DrawnInput, void, undefined> {
    const { arbitrary, drawn, path, removals } = this;
    let position = 0;
    for (const candidate of arbitrary.shrink(drawn.value, drawn.context))
      yield new DrawnInput(arbitrary, candidate, [...path, position++], removals);
  }

  private candidateAt(position: number): DrawnInput | undefined {
    const { arbitrary, drawn, path, removals } = this;
    const [candidate] = Iterator.from(arbitrary.shrink(drawn.value, drawn.context)).drop(position);
    return candidate && new DrawnInput(arbitrary, candidate, [...path, position], removals);
  }
}

const trackedRuns = new WeakSet<object>();

/**
 * Makes a missing `yield*` before a command's `run` a usage error. It changes the command itself, because a
 * proxy would have neither its identity nor its private fields.
 */
function trackRun(command: object): void {
  const run: unknown = Reflect.get(Object(command), 'run');
  if (typeof run !== 'function' || trackedRuns.has(run)) return;
  const value = script(run as () => unknown, commandRun);
  // `describeCommand` may print the function.
  trackedRuns.add(Object.assign(value, { toString: () => run.toString() }));
  Reflect.defineProperty(command, 'run', { value, writable: true, configurable: true });
}

/** Returns the result of a command's own `toString`, or else its class and its fields. */
function describeCommand(command: unknown): string {
  const object = Object(command) as object;
  const isPlain = object.toString === Object.prototype.toString;
  return isPlain ? `${object.constructor.name} ${dataText(command)}` : String(command);
}

/** Generates one value of an arbitrary, without a bias towards extreme values. */
export function generateFrom<Value>(arbitrary: InputArbitrary<Value>, stream: RandomStream): Value {
  return arbitrary.generate(new FastCheckRandom(stream) as never, undefined).value;
}

const twoTo32 = 0x1_0000_0000;

/**
 * The methods of fast-check's `Random`. Clones share the list of 32-bit words drawn so far, and each clone
 * has its own position in that list.
 */
class FastCheckRandom {
  private readonly stream: RandomStream;
  private readonly words: number[];
  private position: number;

  constructor(stream: RandomStream, words: number[] = [], position = 0) {
    this.stream = stream;
    this.words = words;
    this.position = position;
  }

  clone(): FastCheckRandom {
    return new FastCheckRandom(this.stream, this.words, this.position);
  }

  /** Uniform in [min, max]. 64 surplus bits make the modulo bias negligible. */
  nextBigInt(min: bigint, max: bigint): bigint {
    const size = max - min + 1n;
    let bits = 0n;
    for (let needed = size << 64n; needed > 0n; needed >>= 32n)
      bits = (bits << 32n) | BigInt((this.words[this.position++] ??= this.stream.below(twoTo32)));
    return min + (bits % size);
  }

  nextInt(min = -0x8000_0000, max = 0x7fff_ffff): number {
    return Number(this.nextBigInt(BigInt(min), BigInt(max)));
  }

  next(bits: number): number {
    return Number(this.nextBigInt(0n, (1n << BigInt(bits)) - 1n));
  }

  nextBoolean(): boolean {
    return this.next(1) === 1;
  }

  nextDouble(): number {
    return this.next(53) / (Number.MAX_SAFE_INTEGER + 1);
  }
}
