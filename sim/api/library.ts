/**
 * The `detcd` entry point: `search`, `run`, `replay` and `shrink`, and `simTest` for node:test and Jest.
 *
 * Only `search` is asynchronous. The functions print nothing, and write files only when you call `save`. A
 * run with a violation is a normal result. Invalid input throws UsageError.
 */
import * as z from 'zod';
import { builtInScenarios } from '../../scenarios/catalogue.ts';
import { ScenarioLoader } from '../load/loader.ts';
import { withUpstream } from '../services/etcd/upstream/service.ts';
export { SimTestError } from '../testing/running_test.ts';
export type { SimTestOptions } from '../testing/options.ts';
import { checkInput, typeBy, UsageError, wholeNumber } from '../base/input.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import { asRecorded, withVacuityCheck } from '../run/verdict/verdict.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import type { Machines, Scenario } from '../run/scenario/scenario.ts';
import { expectedSeed, seedPattern, singleFaultOf } from '../base/seed.ts';
import { executeConfirmed } from '../run/phases/brief_recovery.ts';
import { runSeed } from '../search/seed_run.ts';
import { shrink as shrinkRequest } from '../search/shrink/shrink.ts';
import { describeShrunkRun } from '../search/shrink/shrunk_steps.ts';
import { withGateway } from '../services/etcd/gateway/gateway.ts';
import { etcd as etcdCluster, type EtcdOptions, type EtcdService } from '../services/etcd/service.ts';
import type { RunFile } from '../trace/codec.ts';
import type { KnownFailureCount } from '../trace/known_failure.ts';
import type { LoggedError, RunSummary, RunWarning } from '../trace/run_info.ts';
import type { Obstacle } from '../trace/obstacle.ts';
import type { CheckResult, Violation } from '../trace/violation.ts';
import { withExperiments } from '../pool/experiments.ts';
import { examineRun, mayDiverge } from '../pool/confirm.ts';
import type { DefaultMachines } from '../load/scenario_schema.ts';
import { redactedDifference, redactedInfo, redactorOf } from '../report/redaction.ts';
import { readRunFile, writeRunFiles, type WrittenFiles } from '../files/run_files.ts';
import { describeNames } from '../trace/fingerprint.ts';
import { changesBetween, isOfBuiltIn, recordedRequest } from '../load/recorded_run.ts';
import { overridesSchema, type RunOverrides } from '../load/run_overrides.ts';
import { type SimTest, simTestOf } from '../testing/sim_test.ts';
import { loadingRunner } from '../testing/runners.ts';
import { asLibraryCall, type LibraryCall } from '../load/library_calls.ts';
import { searchLoaded, type SearchOptions, type SearchResult } from '../testing/library_search.ts';
import { divergenceOf } from '../explain/explain.ts';
import { explained, explainedShrunk } from '../report/explained_run.ts';
import { formatMarkdown, formatText } from '../report/failure_document.ts';
import type { Explanation } from '../trace/explanation.ts';
import { warnOfUntestedNode } from '../runtimes/node/versions.ts';
import { withConfigFile } from '../load/etcd_config_file.ts';
import { withOutput } from '../pool/seed_console.ts';
import { faultsOf } from '../faults/registry.ts';

export { go, type GoOptions } from '../runtimes/go/go.ts';
export { hasGo } from '../runtimes/go/toolchain.ts';
export type { AsyncClient } from '../runtimes/node/async_client.ts';
export { node, type NodeOptions } from '../runtimes/node/node.ts';
export { nodeWorkload, type NodeWorkloadOptions } from '../runtimes/node/workload.ts';
export { httpWorkload, type HttpWorkloadOptions } from '../workloads/http/workload.ts';
export { tests, type TestsOptions } from '../workloads/tests/workload.ts';
export type { SqlRow } from '../services/postgres/client.ts';
export type { PostgresState } from '../services/postgres/queries.ts';
export { postgres, type PostgresOptions } from '../services/postgres/service.ts';
export type { SetupStep } from '../services/postgres/setup.ts';
export type { RedisOptions } from '../services/redis/config.ts';
export type { RedisReply, RedisState } from '../services/redis/queries.ts';
export { redis } from '../services/redis/service.ts';
export * from './browser.ts';
export type { SimTest, SimTestFunction } from '../testing/sim_test.ts';
export type {
  SearchOptions,
  SearchPlan,
  SearchResult,
  OverallVerdict,
  SeedResult,
} from '../testing/library_search.ts';
// With `declaration` set, TypeScript must name the type of an exported scenario. It finds the names only in
// entry points that it has loaded.
export type {} from '../../scenarios/api.ts'; // oxlint-disable-line unicorn/require-module-specifiers
export type {} from './extend.ts'; // oxlint-disable-line unicorn/require-module-specifiers

/**
 * An etcd cluster. Programs reach its gRPC and HTTP endpoints on port 2379 of its name in `machines`. Throws
 * UsageError for an invalid option.
 *
 * @example
 * import { etcd, node, scenario } from 'detcd';
 *
 * export default scenario({
 *   machines: { etcd: etcd({ members: 3 }), worker: node('./worker.ts', { env: { ETCD: 'etcd:2379' } }) },
 * });
 */
export function etcd(options: EtcdOptions = {}): EtcdService {
  // The loader adds upstream etcd too, but it cannot see a cluster inside a service of the user's.
  return withGateway(withUpstream(etcdCluster(withConfigFile(options, new Error().stack))));
}

/** A name from `detcd list`, the path of a scenario's file, or the scenario itself. */
export type ScenarioInput<Of extends Machines = Machines, Primary extends string = string, Input = unknown> =
  string | Scenario<Of, Primary, Input>;

/** Options of `run`. */
export interface RunOptions extends RunOverrides {
  /**
   * A whole number (default 1), or a seed with one of its single faults, such as `'1f7'`. The same seed gives
   * the same run.
   */
  readonly seed?: number | `${number}${'f' | 'r'}${number}`;
}

/** Options of `shrink`. */
export interface ShrinkOptions {
  /** The most candidate runs to try, or Infinity (default: as many as a `simTest` spends on such a run). */
  readonly attempts?: number;
  /** The scenario of a trace that is not from the catalogue. */
  readonly scenario?: ScenarioInput;
}

const loader = new ScenarioLoader({ builtIn: builtInScenarios, extendService: withUpstream });

/** The arguments of `run` whose pass it has repeated. An object in `paths` stands for a string. */
const deterministic = new WeakSet<object>();
const paths = new Map<string, object>();

const isSingleFault = (seed: unknown): boolean =>
  typeof seed === 'string' && seedPattern.test(seed) && singleFaultOf(seed) > 0;
const runOptionsSchema = overridesSchema.extend({
  seed: z.union([wholeNumber(0), typeBy<string>(isSingleFault, expectedSeed)], expectedSeed).optional(),
});
const shrinkOptionsSchema = z
  .strictObject({ attempts: wholeNumber(0).or(z.literal(Infinity)), scenario: z.unknown() })
  .partial();

/** A finished and checked run. */
export interface Run {
  /**
   * Whether every guarantee held. It is also false, without a violation, if the run is inconclusive: `checks`
   * then has the reason, with the status `unknown`.
   */
  readonly passed: boolean;
  /** The native add-ons, unanswered addresses and APIs that the simulation lacks, each with its fix. */
  readonly obstacles: readonly Obstacle[];
  /** The violated guarantees, with credentials redacted. Empty if the run passed. */
  readonly violations: readonly Violation[];
  /** The known failures that applied, and whether each occurred. `violations` does not have theirs. */
  readonly knownFailures: readonly KnownFailureCount[];
  /** The result for each property that was checked. */
  readonly checks: readonly CheckResult[];
  /** The failures that were excused, the parts left out or unchecked, and differences from a real machine. */
  readonly warnings: readonly RunWarning[];
  /** The distinct errors that the programs logged or threw, each with its count and stack. */
  readonly errors: readonly LoggedError[];
  /** The injected faults, in order. */
  readonly faultSchedule: readonly ScheduledFault[];
  /** The names of the strategies that injected them, in the order of their first fault. */
  readonly strategies: readonly string[];
  /** The run's virtual duration, its faults and outages, and its counts of operations and messages. */
  readonly summary: RunSummary;
  /** A hash of all events, as 16 hex digits. Two runs with the same digest are the same run. */
  readonly digest: string;
  /**
   * Explains the first violation, which takes up to 5 replays and the experiments. Credentials are redacted.
   * Returns null if the run has no violation or millions of events. Throws UsageError if it does not replay
   * exactly.
   */
  explain(): RunExplanation | null;
  /**
   * Writes `trace.detcd` and `report.html` into `folder`, creating it if needed. Throws UsageError if that
   * fails.
   */
  save(folder: string): WrittenFiles;
}

/** The explanation of a failure, in three formats. */
export interface RunExplanation {
  /** The explanation as plain JSON data. */
  readonly data: Explanation;
  /** The lines that a failing test prints. */
  readonly text: string;
  /** Markdown with a Mermaid sequence diagram, for a pull request or an issue. */
  readonly markdown: string;
}

/** The result of `replay`. */
export interface ReplayedRun extends Run {
  /** Lines that describe the first difference from the recorded run. Empty if the runs are identical. */
  readonly differences: readonly string[];
}

/**
 * The result of `shrink`. The violation that it kept comes first, even if the smaller run has an earlier one.
 */
export interface ShrunkRun extends Run {
  /** The remaining faults and requests, one per line. */
  readonly steps: readonly string[];
  /**
   * True if the shrinker ran out of things to try. False if it used up its budget first, so that more
   * `attempts` may give a smaller run.
   */
  readonly exhausted: boolean;
}

/**
 * Runs a scenario from a seed and checks it. The first pass of each scenario runs twice, to check that it is
 * deterministic, unless `DETCD_REPEAT` is `0`. Throws UsageError if the scenario or an option is invalid.
 *
 * @example
 * import { node, run } from 'detcd';
 *
 * const result = run({ machines: { api: node('./api.ts') } }, { seed: 7 });
 * if (!result.passed) result.save('runs/api-7');
 */
export function run<Of extends Machines = DefaultMachines, Primary extends string = string, Input = unknown>(
  scenario: ScenarioInput<Of, Primary, Input>,
  options: RunOptions = {},
): Run {
  return asLibraryCall(run, scenario, (call) => {
    const { seed = 1, ...overrides } = checkInput(runOptionsSchema, options, 'run() options');
    const seeded = { scenario: loader.loadArgument(scenario, call), ...overrides, seed: String(seed) };
    const { request: printing, file: finished } = runSeed(withOutput(seeded));
    const request = { ...printing, console: undefined };
    const key = typeof scenario === 'string' ? paths.getOrInsert(scenario, {}) : scenario;
    const isRepeated =
      process.env['DETCD_REPEAT'] !== '0' && mayDiverge(request.scenario) && !deterministic.has(key);
    const { file, divergence } = examineRun(request, finished, { isRepeated });
    // No replay can explain a run that does not repeat.
    if (divergence !== undefined)
      return resultOf(file, request, {}, () => ({ ...file, info: redactedInfo(request.scenario, file) }));
    if (isRepeated && file.info.verdict.passed) deterministic.add(key);
    return resultOf(withVacuityCheck(file), request, {});
  });
}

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
>(scenario: ScenarioInput<Of, Primary, Input>, options: SearchOptions = {}): Promise<SearchResult> {
  const address = typeof scenario === 'string' ? scenario : undefined;
  return asLibraryCall(search, scenario, async (call) =>
    searchLoaded(loader.loadArgument(scenario, call), address, options),
  );
}

/**
 * Replays a run from its fault schedule, and compares the result with the original. `recorded` is a result of
 * `run` or `shrink`, or the path of a trace. Pass `scenario` for a trace whose scenario is not built in, or
 * to replay on another one. Throws UsageError if the trace is unreadable or its scenario is missing.
 *
 * @example
 * import { replay } from 'detcd';
 *
 * const { differences } = replay('runs/lock-7/trace.detcd', './lock.ts');
 * console.log(differences.join('\n'));
 */
export function replay(recorded: Run | string, scenario?: ScenarioInput): ReplayedRun {
  return asLibraryCall(replay, scenario, (call) => {
    const { file, request } = recordingOf(recorded, scenario, call);
    const executed = executeConfirmed(request, (each) => ({ file: runScenario(withOutput(each)) }));
    const replayed = asRecorded(file, executed.file);
    const differences =
      replayed.info.digest === file.info.digest ? [] : redactedDifference(request.scenario, file, replayed);
    const changed = differences.length === 0 ? [] : changesBetween(file.info, replayed.info);
    if (changed.length > 0) differences.push(`changed since the recording: ${describeNames(changed)}`);
    return resultOf(replayed, executed.request, { differences });
  });
}

/**
 * Removes faults, requests, clients and time from a failing run while its first violation still reproduces.
 * The same options always give the same result. `failed` and `scenario` are as for `replay`. Throws
 * ShrinkError if the run has no violation or is not deterministic, and UsageError for invalid input.
 *
 * @example
 * import { run, shrink } from 'detcd';
 *
 * const result = run('./lock.ts', { seed: 7 });
 * if (!result.passed) console.log(shrink(result, { attempts: 100 }).steps.join('\n'));
 */
export function shrink(failed: Run | string, options: ShrinkOptions = {}): ShrunkRun {
  return asLibraryCall(shrink, options.scenario, (call) => {
    const { attempts, scenario } = checkInput(shrinkOptionsSchema, options, 'shrink() options');
    const { request } = recordingOf(failed, scenario, call);
    const shrunk = shrinkRequest(request, { attempts });
    const { file, after, exhausted } = shrunk;
    const more = {
      steps: redactorOf(request.scenario, file)(describeShrunkRun(file, after, faultsOf(request.scenario))),
      exhausted,
    };
    return resultOf(file, request, more, () => explainedShrunk(request, shrunk));
  });
}

/**
 * Declares a simulation test in Jest or node:test, whichever runs the file. See `SimTest` for its behaviour.
 * Under any other runner it throws UsageError. For vitest, import `simTest` from `detcd/vitest`.
 *
 * @example
 * import { etcd, simTest } from 'detcd';
 *
 * simTest('etcd survives random faults', { machines: { etcd: etcd() }, seeds: 20 });
 */
export const simTest: SimTest = simTestOf(loader, loadingRunner.name, loadingRunner.declare);

interface Recording {
  readonly file: RunFile;
  /** The request that replays the run from its fault schedule. */
  readonly request: RunRequest;
}

const recordings = new WeakMap<Run, Recording>();

function resultOf<More extends object>(
  file: RunFile,
  request: RunRequest,
  more: More,
  explainFile = (): RunFile => explained(request, file),
): Run & More {
  const {
    verdict,
    faultSchedule,
    strategies = [],
    summary,
    digest,
    warnings = [],
    errors = [],
    obstacles = [],
  } = redactedInfo(request.scenario, file);
  const { passed, violations, knownFailures = [], checks } = verdict;
  let first: RunFile | undefined;
  let narrowed: RunFile | undefined;
  const complete = (): RunFile => {
    first ??= explainFile();
    return (narrowed ??= withExperiments(request, file, first) ?? first);
  };
  const save = (folder: string): WrittenFiles => {
    const before = narrowed ?? (first ??= explainFile());
    const written = writeRunFiles(folder, before);
    return complete() === before ? written : writeRunFiles(folder, complete());
  };
  const explain = (): RunExplanation | null => {
    const { info } = complete();
    const { explanation: data } = info;
    const divergence = divergenceOf(info);
    if (divergence !== undefined) throw new UsageError(divergence.message);
    return data === undefined
      ? null
      : { data, text: formatText(data, info), markdown: formatMarkdown(data, info) };
  };
  const result = {
    passed,
    violations,
    knownFailures,
    checks,
    warnings,
    errors,
    obstacles,
    faultSchedule,
    strategies,
    summary,
    digest,
    explain,
    save,
    ...more,
  };
  recordings.set(result, {
    file,
    request: { scenario: request.scenario, ...recordedRequest(file.info, request.etcd) },
  });
  return result;
}

function recordingOf(
  recorded: Run | string,
  scenario: ScenarioInput | undefined,
  call: LibraryCall,
): Recording {
  if (typeof recorded !== 'string') {
    const known = recordings.get(recorded);
    if (known === undefined) throw new UsageError('expected a result of run(), or the path of a trace.');
    if (scenario === undefined) return known;
    return { ...known, request: { ...known.request, scenario: loader.loadArgument(scenario, call) } };
  }
  const file = readRunFile(recorded);
  if (file.info.options.imported !== undefined)
    throw new UsageError(`${recorded} was recorded on imported data directories: use the CLI with --import.`);
  if (scenario === undefined && !isOfBuiltIn(loader, file.info))
    throw new UsageError(
      `${recorded} was recorded with a custom scenario, ${file.info.scenario}: pass that scenario too.`,
    );
  return {
    file,
    request: {
      scenario: loader.loadArgument(scenario ?? file.info.scenario, call),
      ...recordedRequest(file.info),
    },
  };
}

warnOfUntestedNode();
