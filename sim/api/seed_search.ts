/**
 * Finds the first seed of a test that does not pass, in the test's thread and in its workers. Seeds are handed out
 * in order, and the search ends only when every earlier seed has passed. So the result does not depend on the number
 * of workers or on their speed.
 *
 * The test's thread never waits. Once no new seed is left, it runs the earliest one that has no result yet, so a
 * worker that hangs or dies cannot hold up the test.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import type { SwarmResult } from '../search/swarm.ts';
import type { TestWorkers } from './test_workers.ts';

/** The outcome of a seed in the test's thread. `result` is null if the run has no valid verdict. */
export type SeedOutcome<Failure> =
  | { readonly result: SwarmResult; readonly failure?: undefined }
  | { readonly result: SwarmResult | null; readonly failure: Failure };

export interface SeedSearch<Failure> {
  /** The saved seeds. They come first, always run, and stay in the test's thread, which has their faults. */
  readonly saved: readonly string[];
  readonly fresh: Iterator<string, void>;
  /** The number of `fresh` seeds, which may be Infinity. */
  readonly freshCount: number;
  /** The wall time after which no further new seed starts. */
  readonly timeMs: number;
  readonly workers: Pick<TestWorkers, 'grow' | 'hasRoom' | 'run' | 'giveUpAt'>;
  readonly runHere: (seed: string) => Promise<SeedOutcome<Failure>>;
  /** Called as soon as a seed has passed anywhere, or has failed in the test's thread. */
  readonly onResult: (result: SwarmResult) => void;
}

export interface SeedSearchResult<Failure> {
  /** The results of the seeds before the failure, in order. */
  readonly passes: readonly SwarmResult[];
  readonly failure: Failure | undefined;
}

interface Entry<Failure> {
  readonly seed: string;
  here?: SeedOutcome<Failure>;
  /** Null if the worker died. */
  inWorker?: SwarmResult | null;
  isReported?: true;
}

/** Runs the search to its end. */
export async function searchSeeds<Failure>(search: SeedSearch<Failure>): Promise<SeedSearchResult<Failure>> {
  const { saved, fresh, freshCount, workers, runHere, onResult } = search;
  const endMs = performance.now() + search.timeMs;
  const entries: Entry<Failure>[] = saved.map((seed) => ({ seed }));
  /** The seeds that failed or died in a worker. No new seed starts until this thread has run them. */
  let suspects: Entry<Failure>[] = [];
  let reference: SwarmResult | undefined;
  let [passed, isClosed, isOver] = [0, false, false];

  const takeFresh = (): Entry<Failure> | undefined => {
    // However short the time is, one new seed runs.
    isClosed ||= entries.length > saved.length && performance.now() >= endMs;
    const next = isClosed || suspects.length > 0 ? undefined : fresh.next();
    if (next === undefined || next.done === true) return undefined;
    entries.push({ seed: next.value });
    return entries.at(-1);
  };
  const report = (entry: Entry<Failure>, result: SwarmResult): void => {
    if (entry.isReported !== true || !result.passed) onResult(result);
    entry.isReported = true;
  };
  const feedWorkers = (): void => {
    for (let entry; workers.hasRoom && (entry = takeFresh()) !== undefined;) void runInWorker(entry);
  };
  const runInWorker = async (entry: Entry<Failure>): Promise<void> => {
    const result = await workers.run(entry.seed);
    if (isOver || entry.here !== undefined) return;
    entry.inWorker = result;
    if (result?.passed === true) report(entry, result);
    else suspects.push(entry);
  };

  /** Returns the seed that this thread should run next, or undefined if the search is over. */
  const choose = (): Entry<Failure> | undefined => {
    while (passOf(entries[passed]) !== undefined) passed++;
    const earliest = entries[passed];
    if (earliest?.here !== undefined) return undefined;
    if (passed < saved.length) return earliest;
    const failedAt = isClosed ? entries.findIndex(({ here }) => here?.failure !== undefined) : -1;
    suspects = suspects.filter(
      (each) => each.here === undefined && (failedAt < 0 || entries.indexOf(each) < failedAt),
    );
    const [suspect] = suspects.sort((a, b) => entries.indexOf(a) - entries.indexOf(b));
    return suspect ?? takeFresh() ?? earliest;
  };

  for (let entry = choose(); entry !== undefined; entry = choose()) {
    const isSaved = passed < saved.length;
    if (reference !== undefined && !isClosed) {
      workers.grow(saved.length + freshCount - entries.length, endMs - performance.now(), reference);
      feedWorkers();
    }
    const outcome = (entry.here = await runHere(entry.seed)); // oxlint-disable-line no-await-in-loop
    if (outcome.result !== null) report(entry, outcome.result);
    if (outcome.failure !== undefined) isClosed = true;
    else if (entry.inWorker?.passed === false) {
      workers.giveUpAt(entry.inWorker);
      // Their passes cannot be trusted either.
      for (const each of entries) each.inWorker = null;
      passed = 0;
    } else if (!isSaved) reference ??= passOf(entry);
    // This receives the workers' results, and lets the test runner enforce its timeout.
    await yieldToEventLoop(); // oxlint-disable-line no-await-in-loop
  }
  isOver = true;
  return {
    passes: entries.slice(0, passed).flatMap((entry) => passOf(entry) ?? []),
    failure: entries[passed]?.here?.failure,
  };
}

function passOf<Failure>(entry: Entry<Failure> | undefined): SwarmResult | undefined {
  if (entry?.here !== undefined)
    return entry.here.failure === undefined ? (entry.here.result ?? undefined) : undefined;
  return entry?.inWorker?.passed === true ? entry.inWorker : undefined;
}
