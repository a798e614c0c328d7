/**
 * Decides from samples of a stack where a call loops, and when it has run long enough to count as endless.
 *
 * A scenario's first spin must use its whole limit. Confirming, shrinking and explaining it repeat that loop
 * many times, so a call that is found in it again gets a short limit. That is several times the longest call
 * of the scenario that has ended, because the same loop may also be a long computation.
 */
import type { SourceLine } from '../trace/violation.ts';

/** The lines of the user's code on a stack, innermost first. */
export type Sample = readonly SourceLine[];

const shortLimitMsMin = 200;
const shortLimitFactor = 4;
/** A function that is in this share of the samples is taken to contain the loop. */
const loopShare = 0.9;

const functionOf = (line: SourceLine): string => `${line.package} ${line.file} ${line.function}`;
const placeOf = (line: SourceLine): string => `${functionOf(line)} ${line.line}`;

/** A loop in the user's code. */
interface Loop {
  /** Its first sampled line, and the callers of that. */
  readonly lines: Sample;
  /** All sampled lines of its function, by `placeOf`. */
  readonly places: ReadonlySet<string>;
}

/** Returns the loop in the innermost function that is on nearly all stacks, or else on most of them. */
export function findLoop(samples: readonly Sample[]): Loop {
  const byFunction = new Map<string, { readonly stacks: Sample[]; depths: number }>();
  for (const sample of samples)
    for (const name of new Set(sample.map(functionOf))) {
      const depth = sample.findIndex((line) => functionOf(line) === name);
      const found = byFunction.get(name) ?? { stacks: [], depths: 0 };
      byFunction.set(name, found);
      found.stacks.push(sample.slice(depth));
      found.depths += depth;
    }
  const countMax = Math.max(...Array.from(byFunction.values(), ({ stacks }) => stacks.length));
  const [innermost] = [...byFunction.values()]
    .filter(({ stacks }) => stacks.length >= loopShare * countMax)
    .toSorted((a, b) => a.depths / a.stacks.length - b.depths / b.stacks.length);
  const stacks = (innermost?.stacks ?? []).toSorted((a, b) => (a[0]?.line ?? 0) - (b[0]?.line ?? 0));
  return { lines: stacks[0] ?? [], places: new Set(stacks.flatMap((each) => each.slice(0, 1).map(placeOf))) };
}

/** The spins of one scenario. */
export class KnownSpins {
  private readonly loops: Loop[] = [];
  private longestMs = 0;

  /** The CPU time after which a call may be in a known loop. */
  get shortLimitMs(): number {
    return this.loops.length === 0 ? Infinity : Math.max(shortLimitMsMin, shortLimitFactor * this.longestMs);
  }

  /** Notes a call that has ended by itself. */
  onEnded(cpuMs: number): void {
    this.longestMs = Math.max(this.longestMs, cpuMs);
  }

  /** Returns the lines of the known loop that most of these samples are in, if there is one. */
  recognize(samples: readonly Sample[]): Sample | undefined {
    const located = samples.filter((sample) => sample.length > 0);
    return this.loops.find(({ places }) => {
      const inside = located.filter((sample) => sample.some((line) => places.has(placeOf(line))));
      return 2 * inside.length > located.length;
    })?.lines;
  }

  /** Remembers the loop of a call that has used its whole limit, and returns its lines. */
  add(samples: readonly Sample[]): Sample {
    const loop = findLoop(samples);
    this.loops.push(loop);
    return loop.lines;
  }
}
