/** The library's `search`: it checks its options, and returns the result as plain data. */
import { checkInput } from '../base/input.ts';
import type { StructuredMessage } from '../base/message.ts';
import type { LoadedScenario } from '../load/loader.ts';
import type { RunOverrides } from '../load/run_overrides.ts';
import { OrderedScheduler } from '../pool/ordered_scheduler.ts';
import { search as searchSubjects } from '../pool/search.ts';
import { SeedOutput } from '../pool/seed_console.ts';
import type { SwarmResult } from '../search/swarm.ts';
import { optionsSchema, type SimTestOptions } from './options.ts';
import { prepareScenario, subjectOf } from './test_subject.ts';
import type { RunWarning } from '../trace/run_info.ts';
import type { Violation } from '../trace/violation.ts';

/** Options of `search`. Each has the meaning and the default that it has in `simTest`. */
export interface SearchOptions
  extends
    RunOverrides,
    Pick<SimTestOptions, 'seeds' | 'timeMs' | 'from' | 'singleFaults' | 'goals' | 'jobs'> {}

/** The result of `search`. It is plain JSON data, with credentials redacted. */
export interface SearchResult {
  /** Whether the verdict's outcome is `passed`. */
  readonly passed: boolean;
  /** The verdict on all runs. */
  readonly verdict: OverallVerdict;
  /** The runs that it set out to make. */
  readonly plan: SearchPlan;
  /** The runs that it made, in order. Only the last one can have failed. */
  readonly results: readonly SeedResult[];
  /** The results that did not pass. Each was repeated: if that differed, it has `run/deterministic`. */
  readonly failures: readonly SeedResult[];
}

/** The verdict of a search. */
export interface OverallVerdict {
  /** `usage` and `internal` mean that a run threw, because of invalid input or of another error. */
  readonly outcome: 'passed' | 'failed' | 'inconclusive' | 'usage' | 'internal';
  /** The reasons why it has not passed, such as a missed goal. The first one has caused the outcome. */
  readonly reasons: readonly StructuredMessage[];
}

/** The runs of a search, in the order of these fields. */
export interface SearchPlan {
  /** The seeds of a test's stored failures. */
  readonly storedSeeds: readonly string[];
  /** The seeds of the single faults and graceful restarts, such as `1f7` and `1r1`. */
  readonly singleFaults: readonly string[];
  /** The first new seed. */
  readonly from: number;
  /** The most new seeds, or null if only the time limits them. */
  readonly seeds: number | null;
}

/** One run of a search. */
export interface SeedResult {
  /** The seed, such as `7` or `1f7`. */
  readonly seed: string;
  /** The run's own outcome. */
  readonly outcome: OverallVerdict['outcome'];
  /** The hash of its events, or null if it threw or is not deterministic. */
  readonly digest: string | null;
  /** The `sometimes` goals that it reached. */
  readonly reached: readonly string[];
  /** Its warnings, such as leaks. */
  readonly warnings: readonly RunWarning[];
  /** Its first three violations, or else the checks that it left undecided. Empty if it passed. */
  readonly violations: readonly Violation[];
}

const searchOptionsSchema = optionsSchema.omit({
  file: true,
  programs: true,
  timeoutMs: true,
  shrinkAttempts: true,
  finds: true,
});

/** Searches a scenario that was loaded from `address`, or else from an object. Rejects with UsageError. */
export async function searchLoaded(
  loaded: LoadedScenario,
  address: string | undefined,
  options: SearchOptions,
): Promise<SearchResult> {
  checkInput(searchOptionsSchema, options, 'search() options');
  const { seeds, timeMs, from, singleFaults, goals, jobs, ...overrides } = options;
  const settings = { ...overrides, bugs: overrides.bugs ?? [] };
  prepareScenario(loaded, settings);
  const subject =
    address === undefined ? { scenario: loaded, address: loaded.name } : subjectOf(loaded, address, settings);
  const scheduler = new OrderedScheduler({
    scenario: loaded,
    settings,
    jobs,
    output: new SeedOutput(),
    // No failure is explained here.
    isSought: () => true,
    onUnusable: () => undefined,
  });
  const { plan, file, verdict } = await searchSubjects(
    [{ ...subject, ...(goals !== undefined && { goals }) }],
    { settings, seeds, timeMs, from, singleFaults },
    scheduler,
  ).finally(() => scheduler.workers.close());
  const results = file.results.map(seedResultOf);
  return {
    passed: verdict.outcome === 'passed',
    verdict: { outcome: verdict.outcome, reasons: verdict.reasons },
    plan: {
      storedSeeds: plan.stored?.[loaded.name] ?? [],
      singleFaults: plan.singleFaults?.[loaded.name] ?? [],
      from: plan.firstSeed,
      seeds: plan.runs === Infinity ? null : plan.runs,
    },
    results,
    failures: results.filter(({ outcome }) => outcome !== 'passed'),
  };
}

function seedResultOf(result: SwarmResult): SeedResult {
  const { seed, passed, outcome = 'failed', digest, reached, warnings = [], failures } = result;
  return { seed, outcome: passed ? 'passed' : outcome, digest, reached, warnings, violations: failures };
}
