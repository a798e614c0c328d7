/** `search` of the `detcd` entry point: it checks its options, and returns the result as plain data. */
import * as z from 'zod';
import { builtInScenarios } from '../../scenarios/catalogue.ts';
import { checkInput } from '../base/input.ts';
import { asLibraryCall, type LibraryCall } from '../load/library_calls.ts';
import { ScenarioLoader } from '../load/loader.ts';
import type { RunOverrides } from '../load/run_overrides.ts';
import type { DefaultMachines } from '../load/scenario_schema.ts';
import { OrderedScheduler } from '../pool/ordered_scheduler.ts';
import { search as searchSubjects } from '../pool/search.ts';
import { SeedOutput } from '../pool/seed_console.ts';
import type { Machines, Scenario } from '../run/scenario/scenario.ts';
import type { SwarmResult } from '../search/swarm.ts';
import { withUpstream } from '../services/etcd/upstream/service.ts';
import { optionsSchema, type SimTestOptions } from '../testing/options.ts';
import { prepareScenario, subjectOf } from '../testing/test_subject.ts';
import type { RunWarning } from '../trace/run_info.ts';
import type { Outcome, Reason } from '../trace/summary/outcome.ts';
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
  /** The outcome, and its reasons. A pass has none, and otherwise the first one has caused the outcome. */
  readonly verdict: { readonly outcome: Outcome; readonly reasons: readonly Reason[] };
  /** The runs that it set out to make. */
  readonly plan: SearchPlan;
  /** The runs that it made, in order. Only the last one can have failed. */
  readonly results: readonly SeedResult[];
  /** The results that did not pass. Each was repeated: if that differed, it has `run/deterministic`. */
  readonly failures: readonly SeedResult[];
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
  /** `usage` and `internal` mean that the run threw. */
  readonly outcome: Outcome;
  /** The hash of its events, or null if it threw or is not deterministic. */
  readonly digest: string | null;
  /** The `sometimes` goals that it reached. */
  readonly reached: readonly string[];
  /** Its warnings, such as leaks. */
  readonly warnings: readonly RunWarning[];
  /** Its first three violations, or else the checks that it left undecided. Empty if it passed. */
  readonly violations: readonly Violation[];
}

const loader = new ScenarioLoader({ builtIn: builtInScenarios, extendService: withUpstream });
const {
  file: _1,
  programs: _2,
  timeoutMs: _3,
  shrinkAttempts: _4,
  finds: _5,
  ...shape
} = optionsSchema.shape;
const searchOptionsSchema = z.strictObject(shape);

/**
 * Runs seeds until one fails, and returns the verdict that `simTest` and `detcd swarm` give for them. It does
 * not shrink or store a failure, and writes no report. `scenario` is as for `run`. If it names a test, as
 * `FILE#NAME`, that test's stored failures come first. A scenario that is passed as an object runs on one
 * core. Rejects with UsageError if the scenario or an option is invalid.
 *
 * @example
 * import { search } from 'detcd';
 *
 * const { verdict, failures } = await search('./lock.ts', { seeds: 50 });
 * console.log(verdict.outcome, failures[0]?.seed);
 */
export function search<
  Of extends Machines = DefaultMachines,
  Primary extends string = string,
  Input = unknown,
>(scenario: string | Scenario<Of, Primary, Input>, options: SearchOptions = {}): Promise<SearchResult> {
  return asLibraryCall(search, scenario, async (call) => searchFor(call, scenario, options));
}

async function searchFor(
  call: LibraryCall,
  scenario: unknown,
  options: SearchOptions,
): Promise<SearchResult> {
  checkInput(searchOptionsSchema, options, 'search() options');
  const { seeds, timeMs, from, singleFaults, goals, jobs, ...overrides } = options;
  const settings = { ...overrides, bugs: overrides.bugs ?? [] };
  const isNamed = typeof scenario === 'string';
  const loaded = loader.loadArgument(scenario, call);
  prepareScenario(loaded, settings);
  const subject = isNamed
    ? subjectOf(loaded, scenario, settings)
    : { scenario: loaded, address: loaded.name };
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
