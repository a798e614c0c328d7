/**
 * A run's input: one value from a fast-check arbitrary.
 *
 *     input = f(arbitrary, seed, path)
 *
 * The seed generates the first value. Each number of the path then picks one of the current value's shrink
 * candidates: `[2, 0]` is the first candidate of the third candidate. A trace records only the path.
 *
 * fast-check is the user's dependency, so nothing here imports it. The arbitrary is used through its public
 * methods, and draws from one of the world's random streams.
 */
import { UsageError } from '../../base/input.ts';
import { dataText } from '../../checkers/linearizability/model.ts';
import type { RandomStream } from '../../world/random.ts';
import { copyData, ProgramError } from '../machines/datagrams.ts';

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
}

/** The input of one run, or of one of its shrink candidates. */
export class DrawnInput {
  /** The positions of the shrink candidates that lead from the seed's value to this one. */
  readonly path: readonly number[];
  /** Whether a fault script has read `nemesis.input`. */
  isReadByNemesis = false;
  private readonly arbitrary: InputArbitrary;
  private readonly drawn: ArbitraryValue<unknown>;

  private constructor(arbitrary: InputArbitrary, drawn: ArbitraryValue<unknown>, path: readonly number[]) {
    this.arbitrary = arbitrary;
    this.drawn = drawn;
    this.path = path;
  }

  /** Draws from a run's root stream. Throws UsageError if the arbitrary has no value at `path`. */
  static draw(arbitrary: InputArbitrary, root: RandomStream, path: readonly number[] = []): DrawnInput {
    const stream = root.fork('input');
    // As in fast-check's first 1,000 runs: one draw in 2 to 4 prefers small and extreme values.
    const biasFactor = stream.between(2, 4);
    const first = arbitrary.generate(new FastCheckRandom(stream) as never, biasFactor);
    return path.reduce((input, at) => input.candidateAt(at), new DrawnInput(arbitrary, first, []));
  }

  /** Returns a copy of the value. Throws UsageError if it is not plain data. */
  copy(): unknown {
    try {
      return copyData(this.drawn.value, 'input');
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
    return dataText(this.copy());
  }

  /** Lists the simpler inputs lazily, the simplest first. */
  *candidates(): Generator<DrawnInput, void, undefined> {
    const { arbitrary, drawn, path } = this;
    let position = 0;
    for (const candidate of arbitrary.shrink(drawn.value, drawn.context))
      yield new DrawnInput(arbitrary, candidate, [...path, position++]);
  }

  private candidateAt(position: number): DrawnInput {
    for (const candidate of this.candidates()) if (candidate.path.at(-1) === position) return candidate;
    throw new UsageError(
      '`input` no longer has the shrunk value that was recorded: restore the arbitrary and the version of fast-check, or run the seed again.',
      ['input'],
    );
  }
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
