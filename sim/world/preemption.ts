/**
 * Stalls of single threads. Linux may take the CPU from a thread at any instruction, for any time. For a
 * program without data races, that is the same as a stall just before its next synchronization, so a runtime
 * asks only at those preemption points.
 *
 * Each source line draws from a random stream of its own. So when the shrinker takes away other lines or a
 * part of the time, the nth visit to a line still stalls as it did.
 *
 * An edit moves lines, so a line is identified as a point: its function, and its ordinal among the lines of
 * that function in the order of their first visits. `store.go:Put#2` is the second line of `Put` that a
 * thread has reached. A comment or a log line leaves that as it is.
 *
 * A test passes most of its lines once or twice, and a few of them a million times. No fixed rate suits both.
 * With `decays`, the nth visit stalls with a probability of 1 / (n + 1), so the stalls at a line grow only
 * with the logarithm of its visits. Each test counts from 1 again.
 */
import { RandomStream } from './random.ts';

/** The parameters of a `preempt` fault. */
export interface PreemptionSettings {
  readonly seed: number;
  /** One visit in this many stalls. */
  readonly oneIn: number;
  /** A stall lasts between half of this and all of it. */
  readonly stallNs: number;
  /** The stalls start this long after the fault, and go on for `forNs`. */
  readonly afterNs?: number;
  readonly forNs: number;
  /** Only these lines stall, each as `file:line` (default: all). Leading directories may be left out. */
  readonly lines?: readonly string[];
  /** Only these points stall. `lines` then says where they were, and has no effect (default: all). */
  readonly points?: readonly string[];
  /** Only one line in this many stalls, chosen by `seed` (default 1). */
  readonly oneLineIn?: number;
  /** Whether the nth visit to a line in a test stalls only one time in `oneIn` * (n + 1) (default false). */
  readonly decays?: boolean;
  /** Whether stalls end in time for the program's timeouts (default false). */
  readonly sparesTimeouts?: boolean;
  /** With `decays`: the only stalls, instead of random ones. */
  readonly stalls?: readonly Stall[];
}

/** One stall of a fault with `decays`. */
export interface Stall {
  /** The last test that had started. A repetition has a suffix, as in `TestAdd#2`. */
  readonly test: string;
  /** `file:line`. */
  readonly line: string;
  /** The line's function and ordinal, such as `store.go:Put#2`. If present, it decides instead of `line`. */
  readonly point?: string | undefined;
  /** Counts the visits to the line since the start of that test, from 1. */
  readonly visit: number;
  /** The length of the stall. */
  readonly stallNs: number;
}

/** Whether `listed` names a line. It may leave out leading directories. */
export const endsWithLine = (line: string, listed: string): boolean => `/${line}`.endsWith(`/${listed}`);

/** Whether a line is among a fault's `lines`, if it has any. */
function isListed({ lines }: PreemptionSettings, line: string): boolean {
  return lines?.some((each) => endsWithLine(line, each)) ?? true;
}

/** A source line at which a thread can stall. */
export interface PreemptionLine {
  /** `file:line`. */
  readonly name: string;
  /** `file:function`. */
  readonly scope: string;
  /** The result of `lineIdOf(name)`. A run passes millions of points, too many to look each up by name. */
  readonly id: number;
}

const lineIds = new Map<string, number>();

/** Returns a small number that stands for a line in this thread. It has no effect on a run. */
export function lineIdOf(name: string): number {
  return lineIds.getOrInsertComputed(name, () => lineIds.size);
}

/** The visits to one line. */
interface LineState {
  readonly point: string;
  /** Null if it never stalls at random. */
  readonly random: RandomStream | null;
  readonly listed: readonly Stall[];
  visits: number;
}

/** One `preempt` fault in effect. */
export class Preemption {
  readonly settings: PreemptionSettings;
  /** In true time. */
  readonly endNs: number;
  /** The number of stalls so far. */
  stalls = 0;
  private readonly startNs: number;
  /** By line id. */
  private lines: (LineState | undefined)[] = [];
  /** By scope: the number of its lines that have been visited. */
  private readonly ordinals = new Map<string, number>();
  private test = '';
  private readonly testStarts = new Map<string, number>();

  constructor(settings: PreemptionSettings, nowNs: number) {
    this.settings = settings;
    this.startNs = nowNs + (settings.afterNs ?? 0);
    this.endNs = this.startNs + settings.forNs;
  }

  /** With `decays`, nothing stalls from now until a test starts. */
  onTestProcessStart(): void {
    this.test = '';
  }

  onTestStart(name: string): void {
    if (this.settings.decays !== true) return;
    const starts = (this.testStarts.get(name) ?? 0) + 1;
    this.testStarts.set(name, starts);
    this.test = starts === 1 ? name : `${name}#${starts}`;
    this.lines = [];
    this.ordinals.clear();
  }

  /** Returns the stall of a thread that reaches `line` now, before `endNs`. It is usually null. */
  drawStall({ name: line, scope, id }: PreemptionLine, nowNs: number): Stall | null {
    if (this.settings.decays === true && this.test === '') return null;
    // V8 turns an array with large gaps into a hash table.
    while (this.lines.length <= id) this.lines.push(undefined);
    const state = (this.lines[id] ??= this.createState(line, scope));
    state.visits++;
    const stallNs = this.drawStallNs(state);
    if (stallNs === 0 || nowNs < this.startNs) return null;
    this.stalls++;
    return { test: this.test, line, point: state.point, visit: state.visits, stallNs };
  }

  private createState(line: string, scope: string): LineState {
    const { settings, test, ordinals } = this;
    const { seed, points, stalls, oneLineIn = 1 } = settings;
    ordinals.set(scope, (ordinals.get(scope) ?? 0) + 1);
    const point = `${scope}#${ordinals.get(scope)}`;
    const isRandom =
      stalls === undefined &&
      (points?.includes(point) ?? isListed(settings, line)) &&
      new RandomStream(`preempt-line/${seed}/${point}`).chance(1, oneLineIn);
    const isHere = (stall: Stall): boolean =>
      stall.point === undefined ? stall.line === line : stall.point === point;
    return {
      point,
      random: isRandom ? new RandomStream(`preempt/${seed}/${point}/${test}`) : null,
      listed: (stalls ?? []).filter((each) => each.test === test && isHere(each)),
      visits: 0,
    };
  }

  private drawStallNs({ random, listed, visits }: LineState): number {
    if (random === null) return listed.find(({ visit }) => visit === visits)?.stallNs ?? 0;
    const { oneIn, stallNs, decays = false } = this.settings;
    if (!random.chance(1, decays ? Math.min(oneIn * (visits + 1), 2 ** 32) : oneIn)) return 0;
    return random.between(Math.ceil(stallNs / 2), stallNs);
  }
}

/** A place at which a fault with `lines` or `oneLineIn` has stalled a thread. */
export interface StalledPoint {
  /** The fault's `seed`. */
  readonly seed: number;
  /** `file:line`. */
  readonly line: string;
  /** See `Stall.point`. */
  readonly point: string;
}

/** Collects the distinct `StalledPoint`s of one run. */
export class StalledPoints {
  private readonly all = new Map<string, StalledPoint>();

  add({ seed, lines, oneLineIn }: PreemptionSettings, { line, point }: Stall): void {
    if ((lines ?? oneLineIn) !== undefined && point !== undefined)
      this.all.set(`${seed} ${line} ${point}`, { seed, line, point });
  }

  list(): StalledPoint[] {
    return [...this.all.values()];
  }
}

/** The stalls of a run's tests. */
export interface TestStalls {
  readonly count: number;
  readonly longestNs: number;
  /** All of them in order. Absent if there are more than 500. */
  readonly list?: readonly Stall[];
}

const listedMax = 500;

/** Adds up the stalls of one run. */
export class StallLog {
  /** Each with its real length. */
  private readonly lengthsNs = new Map<Stall, number>();

  add(stall: Stall): void {
    this.lengthsNs.set(stall, stall.stallNs);
  }

  /** Records that a stall, if it was added, ends early. */
  shorten(stall: Stall, stallNs: number): void {
    if (this.lengthsNs.has(stall)) this.lengthsNs.set(stall, stallNs);
  }

  /** Returns undefined if there is none. */
  summarize(): TestStalls | undefined {
    const list = [...this.lengthsNs].map(([stall, stallNs]) => ({ ...stall, stallNs }));
    const longestNs = list.reduce((longest, { stallNs }) => Math.max(longest, stallNs), 0);
    const count = list.length;
    return count === 0 ? undefined : { count, longestNs, ...(count <= listedMax && { list }) };
  }
}
