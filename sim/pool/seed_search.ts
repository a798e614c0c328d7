/**
 * Finds the first seed of a test that does not pass, in the test's thread and in its workers. Seeds are
 * handed out in order, and the search ends only when every earlier seed has passed. So the result does not
 * depend on the number of workers or on their speed.
 *
 * The test's thread never waits. Once no new seed is left, it runs the earliest one that has no result yet,
 * so a worker that hangs or dies cannot hold up the test.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { singleFaultOf } from '../base/seed.ts';
import { type SwarmResult, withoutFingerprint } from '../search/swarm.ts';
import { FingerprintUnion } from '../trace/fingerprint.ts';
import type { TestWorkers } from './test_workers.ts';
import type { SeedOutcome } from './local_runner.ts';

export interface SeedSearch<Failure> {
  /** The saved seeds. They come first, always run, and stay in the test's thread, which has their faults. */
  readonly saved: readonly string[];
  readonly fresh: Iterator<string, void>;
  /** The number of `fresh` seeds, which may be Infinity. */
  readonly freshCount: number;
  /**
   * The search ends with the first seed at which the new seeds' work (see `workOf`) adds up to `work`, but
   * not before `seedsMin` of them had the nemesis's faults (default: no limit).
   */
  readonly budget?: { readonly work: number; readonly seedsMin: number } | undefined;
  /** The wall time after which no further new seed starts. */
  readonly timeMs: number;
  readonly workers: Pick<TestWorkers, 'grow' | 'hasRoom' | 'run' | 'giveUpAt' | 'isUsable'>;
  /** The new seeds that need not run, with their passes. */
  readonly resumed: ReadonlyMap<string, SwarmResult>;
  /** Runs a seed in the test's thread. */
  readonly local: { run(seed: string): SeedOutcome<Failure> };
  /** The wall time after which the search only confirms a failure that it has found (default: no limit). */
  readonly timeoutMs?: number;
  /** Called as soon as a seed has passed anywhere, or has failed in the test's thread. */
  readonly onResult: (result: SwarmResult) => void;
  /** Called with the seeds whose results do not count: those of distrusted workers, or beyond the budget. */
  readonly onRetracted?: (seeds: ReadonlySet<string>) => void;
  /** Called for each seed that has a result, once all earlier seeds have passed. */
  readonly onDecided?: (seed: string) => void;
}

export interface SeedSearchResult<Failure> {
  /** The results of the seeds before the failure, in order. */
  readonly passes: readonly SwarmResult[];
  readonly failure: Failure | undefined;
  /** Whether `timeoutMs` ended the search early. */
  readonly isTimedOut: boolean;
  /** The names of the code that differed between seeds, which ends the search too. Normally empty. */
  readonly changed: readonly string[];
}

interface Entry<Failure> {
  readonly seed: string;
  here?: SeedOutcome<Failure>;
  /** Null if the worker died. */
  inWorker?: SwarmResult | null;
  isReported?: boolean;
}

/** Runs the search to its end. */
export async function searchSeeds<Failure>(search: SeedSearch<Failure>): Promise<SeedSearchResult<Failure>> {
  const { saved, fresh, freshCount, workers, local, onResult, timeoutMs = Infinity } = search;
  const startMs = performance.now();
  const endMs = startMs + search.timeMs;
  const entries: Entry<Failure>[] = saved.map((seed) => ({ seed }));
  /** The seeds that failed or died in a worker. No new seed starts until this thread has run them. */
  let suspects: Entry<Failure>[] = [];
  const tested = new FingerprintUnion([...search.resumed.values()].map(({ fingerprint }) => fingerprint));
  let reference: SwarmResult | undefined;
  let [passed, startedCount, isClosed, isOver, trustsWorkers] = [0, 0, false, false, true];

  /** The work of the new seeds that have passed in order. */
  let decided = new Spending(search.budget);
  /** That of all new seeds so far, which tells how many more to start. */
  const finished = new Spending(search.budget);
  for (const result of search.resumed.values()) finished.add(result);

  const takeFresh = (): Entry<Failure> | undefined => {
    // However short the time is, one new seed runs with the nemesis's faults.
    const isLate = startedCount > 0 && performance.now() >= endMs;
    isClosed ||= isLate && singleFaultOf(entries.at(-1)?.seed ?? '') === 0;
    if (isClosed || suspects.length > 0) return undefined;
    const isWaiting = passed < entries.length;
    if (isWaiting && finished.seedsLeft <= 0) return undefined;
    for (let next = fresh.next(); next.done !== true; next = fresh.next()) {
      if (isLate && singleFaultOf(next.value) > 0) continue;
      const result = search.resumed.get(next.value);
      entries.push({ seed: next.value, ...(result && { here: { result } }) });
      if (result !== undefined) continue;
      startedCount++;
      return entries.at(-1);
    }
    return undefined;
  };
  const report = (entry: Entry<Failure>, result: SwarmResult): void => {
    // A seed that is repeated must still show its code in the results, if that is other code.
    const isNewCode = tested.add(result.fingerprint) !== undefined;
    if (entry.isReported !== true || !result.passed || isNewCode) onResult(result);
    if (entry.isReported !== true && entries.indexOf(entry) >= saved.length) finished.add(result);
    entry.isReported = true;
  };
  const feedWorkers = (): void => {
    for (let entry; workers.hasRoom && (entry = takeFresh()) !== undefined;) void runInWorker(entry);
  };
  const runInWorker = async (entry: Entry<Failure>): Promise<void> => {
    const result = await workers.run(entry.seed);
    if (isOver || entry.here !== undefined) return;
    entry.inWorker = result && withoutFingerprint(result);
    if (result?.passed === true) report(entry, result);
    else suspects.push(entry);
  };

  const firstUndecided = (): Entry<Failure> | undefined => {
    for (let entry; decided.seedsLeft > 0 && (entry = entries[passed]) !== undefined; passed++) {
      const pass = passOf(entry);
      if (pass !== undefined || entry.here !== undefined) search.onDecided?.(entry.seed);
      if (pass === undefined) return entry;
      if (passed >= saved.length) decided.add(pass);
    }
    return undefined;
  };

  /** Returns the seed that this thread should run next, or undefined if the search is over. */
  const choose = (): Entry<Failure> | undefined => {
    if (trustsWorkers && !workers.isUsable) {
      // The passes that the workers have delivered cannot be trusted either.
      const retracted = entries.filter(({ here, isReported }) => here === undefined && isReported === true);
      for (const each of retracted) each.isReported = false;
      if (retracted.length > 0) search.onRetracted?.(new Set(retracted.map(({ seed }) => seed)));
      for (const each of entries) each.inWorker = null;
      [passed, trustsWorkers, decided] = [0, false, new Spending(search.budget)];
    }
    const earliest = firstUndecided();
    if (earliest?.here !== undefined || decided.seedsLeft <= 0) return undefined;
    if (passed < saved.length) return earliest;
    const failedAt = isClosed ? entries.findIndex(({ here }) => here?.failure !== undefined) : -1;
    suspects = suspects.filter(
      (each) => each.here === undefined && (failedAt < 0 || entries.indexOf(each) < failedAt),
    );
    const [suspect] = suspects.sort((a, b) => entries.indexOf(a) - entries.indexOf(b));
    return suspect ?? takeFresh() ?? firstUndecided();
  };

  let isTimedOut = false;
  for (let entry = choose(); entry !== undefined; entry = choose()) {
    isTimedOut = performance.now() - startMs > timeoutMs && entry.inWorker?.passed !== false;
    if (isTimedOut || (tested.conflicts.length > 0 && !isClosed)) break;
    const isSaved = passed < saved.length;
    if (reference !== undefined && !isClosed) {
      const seedsLeft = Math.min(saved.length + freshCount - entries.length, finished.seedsLeft);
      workers.grow(seedsLeft, endMs - performance.now(), reference);
      feedWorkers();
    }
    const outcome = local.run(entry.seed);
    entry.here = { ...outcome, result: withoutFingerprint(outcome.result) };
    report(entry, outcome.result);
    if (outcome.failure !== undefined) isClosed = true;
    else if (entry.inWorker?.passed === false) workers.giveUpAt(entry.inWorker);
    else if (!isSaved) reference ??= outcome.result;
    // This receives the workers' results.
    await yieldToEventLoop(); // oxlint-disable-line no-await-in-loop
  }
  isOver = true;
  // Only a machine with more cores gets this far, so these seeds must not count, even if they have failed.
  const surplus = decided.seedsLeft > 0 ? [] : entries.splice(passed);
  if (surplus.length > 0) search.onRetracted?.(new Set(surplus.map(({ seed }) => seed)));
  return {
    passes: entries.slice(0, passed).flatMap((entry) => passOf(entry) ?? []),
    // After a timeout, seeds before the failure may have no result.
    failure: (isTimedOut ? entries.find(({ here }) => here?.failure !== undefined) : entries[passed])?.here
      ?.failure,
    isTimedOut,
    changed: tested.conflicts,
  };
}

/** Adds up the work of runs against a budget. */
class Spending {
  private readonly budget: SeedSearch<unknown>['budget'];
  private work = 0;
  private runs = 0;
  private seeds = 0;

  constructor(budget: SeedSearch<unknown>['budget']) {
    this.budget = budget;
  }

  add({ seed, work = 0 }: SwarmResult): void {
    this.work += work;
    this.runs++;
    if (singleFaultOf(seed) === 0) this.seeds++;
  }

  /** An estimate, which is positive until the budget is spent. */
  get seedsLeft(): number {
    const { budget, work, runs, seeds } = this;
    if (budget === undefined || work === 0) return Infinity;
    return Math.max(budget.seedsMin - seeds, ((budget.work - work) * runs) / work);
  }
}

function passOf<Failure>(entry: Entry<Failure> | undefined): SwarmResult | undefined {
  if (entry?.here !== undefined) return entry.here.failure === undefined ? entry.here.result : undefined;
  return entry?.inWorker?.passed === true ? entry.inWorker : undefined;
}
