/**
 * `detcd` from code: what the commands `run`, `replay` and `shrink` do, and `simTest` for node:test and Jest.
 *
 * All of it is synchronous, and nothing is printed or written unless `save` is called. A run that finds a violation is an ordinary result;
 * what is thrown is a mistake in what was asked for.
 */
import * as z from 'zod';
import { findScenario } from '../../scenarios/catalogue.ts';
import { checkInput, UsageError, wholeNumber } from '../base/input.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import type { Machines, Scenario } from '../run/scenario.ts';
import { shrink as shrinkRequest } from '../search/shrink.ts';
import { leftInWords } from '../search/shrunk_words.ts';
import { withGateway } from '../services/etcd/gateway/gateway.ts';
import { etcd as etcdCluster, type EtcdOptions, type EtcdService } from '../services/etcd/service.ts';
import type { RunFile } from '../trace/codec.ts';
import type { RunSummary } from '../trace/run_info.ts';
import type { CheckResult, Violation } from '../trace/violation.ts';
import { completeScenario } from './complete_scenario.ts';
import type { DefaultMachines } from './pure/index.ts';
import { differenceLines, readRunFile, writeRunFiles, type WrittenFiles } from './run_files.ts';
import {
  overridesSchema,
  recordedRequest,
  recordedScenario,
  type RunOverrides,
  scenarioChosen,
} from './run_request.ts';
import { type SimTest, simTestOf } from './sim_test.ts';
import { callerOf } from './user_code.ts';

export { node, type NodeOptions, type NodeService } from '../runtimes/node/node.ts';
export { redis, type RedisOptions } from '../services/redis/service.ts';
export * from './pure/index.ts';
export { type SimTest, SimTestError, type SimTestOptions } from './sim_test.ts';
export type { RunOverrides, WrittenFiles };

/**
 * An etcd cluster. Programs reach its gRPC and HTTP endpoints on port 2379 of its name in `machines`. Throws
 * UsageError for an invalid option.
 *
 * @example
 * machines: { etcd: etcd({ members: 3 }), worker: node('./worker.ts', { env: { ETCD: 'etcd:2379' } }) }
 */
export function etcd(options: EtcdOptions = {}): EtcdService {
  return withGateway(etcdCluster(options));
}

/** A name from `detcd list`, the path of a scenario's file, or the scenario itself. */
export type Runnable<Of extends Machines = Machines, Primary extends string = string> =
  string | Scenario<Of, Primary>;

/** Options of `run`. */
export interface RunOptions extends RunOverrides {
  /** A whole number (default 1). The same seed gives the same run. */
  readonly seed?: number;
}

/** Options of `shrink`. */
export interface ShrinkOptions {
  /** The limit on wall time (default 60,000). */
  readonly timeMs?: number;
  /** The scenario of a trace that is not from the catalogue. */
  readonly scenario?: Runnable;
}

const runOptionsSchema = overridesSchema.extend({ seed: wholeNumber(0).optional() });
const shrinkOptionsSchema = z
  .strictObject({ timeMs: z.number().min(0).or(z.literal(Infinity)), scenario: z.unknown() })
  .partial();

/** A run that is over and judged. */
export interface Run {
  /** Whether every guarantee held. */
  readonly passed: boolean;
  readonly violations: readonly Violation[];
  readonly checks: readonly CheckResult[];
  /** Its faults, in order. */
  readonly faultSchedule: readonly ScheduledFault[];
  readonly summary: RunSummary;
  /** Over all its events, 16 hex digits: two runs with one digest are the same run. */
  readonly digest: string;
  /** Writes `trace.detcd` and `timeline.html` into the folder, which is created. */
  save(folder: string): WrittenFiles;
}

/** The result of `replay`. */
export interface Replayed extends Run {
  /** Where it first differs from the recorded run, in lines; empty if it is the same. */
  readonly differences: readonly string[];
}

/** The result of `shrink`. The violation that it kept comes first, even if the smaller run has an earlier one. */
export interface ShrunkRun extends Run {
  /** The faults and requests that are left, a line each. */
  readonly steps: readonly string[];
  /** False: the time was up, and more of it may make the run smaller. */
  readonly exhausted: boolean;
}

/**
 * Runs a scenario from a seed and checks it. Throws UsageError if the scenario or an option is invalid.
 *
 * @example
 * const { passed, violations } = run({ machines: { api: node('./api.ts') } }, { seed: 7 });
 */
export function run<Of extends Machines = DefaultMachines, Primary extends string = string>(
  scenario: Runnable<Of, Primary>,
  options: RunOptions = {},
): Run {
  const { seed = 1, ...overrides } = checkInput(runOptionsSchema, options, 'run() options');
  const request = { ...chosen(scenario, callerOf(run).file), ...overrides, seed: String(seed) };
  return resultOf(runScenario(request), request, {});
}

/**
 * Does a run again from its list of faults, and compares the two. `recorded` is a run, or the path of a trace; a trace that is not of
 * the catalogue needs its `scenario`.
 */
export function replay(recorded: Run | string, scenario?: Runnable): Replayed {
  const { file, request } = madeOf(recorded, scenario, callerOf(replay).file);
  const again = runScenario(request);
  const differences = again.info.digest === file.info.digest ? [] : differenceLines(file, again);
  return resultOf(again, request, { differences });
}

/**
 * Leaves out faults, requests, clients and time for as long as the same violation stays, but no longer than `timeMs` of real time (default
 * 60 s). `failed` and `scenario` are as for `replay`. Throws if the run has no violation.
 */
export function shrink(failed: Run | string, options: ShrinkOptions = {}): ShrunkRun {
  const { timeMs = 60_000, scenario } = checkInput(shrinkOptionsSchema, options, 'shrink() options');
  const { request } = madeOf(failed, scenario, callerOf(shrink).file);
  const untilMs = performance.now() + timeMs;
  const { file, after, exhausted, violation } = shrinkRequest(request, {
    goOn: () => performance.now() < untilMs,
  });
  const violations = [...new Set([violation, ...file.info.verdict.violations])];
  return resultOf(file, request, { violations, steps: leftInWords(file, after), exhausted });
}

const { test: jestTest } = globalThis as {
  test?: (name: string, body: () => unknown, timeoutMs: number) => void;
};

/** Declares a test that runs seeds: of Jest under Jest, else of node:test. That of vitest is in `detcd/vitest`. */
export const simTest: SimTest = simTestOf(jestTest === undefined ? 'node' : 'jest', (name, timeout, body) => {
  if (process.env['VITEST'] !== undefined)
    throw new UsageError("under vitest, import simTest from 'detcd/vitest'");
  if (jestTest !== undefined) jestTest(name, () => body(), timeout);
  else void process.getBuiltinModule('node:test').test(name, { timeout }, () => body());
});

type Chosen = Pick<RunRequest, 'scenario' | 'source'>;

function chosen(scenario: unknown, caller: string): Chosen {
  return typeof scenario === 'string'
    ? scenarioChosen(scenario)
    : { scenario: completeScenario(scenario, caller) };
}

interface Made {
  readonly file: RunFile;
  /** Does it again from its list of faults. */
  readonly request: RunRequest;
}

const made = new WeakMap<Run, Made>();

function resultOf<More extends object>(file: RunFile, { scenario, source }: Chosen, more: More): Run & More {
  const { verdict, faultSchedule, summary, digest } = file.info;
  const { passed, violations, checks } = verdict;
  const save = (folder: string): WrittenFiles => writeRunFiles(folder, file);
  const result = { passed, violations, checks, faultSchedule, summary, digest, save, ...more };
  made.set(result, {
    file,
    request: { scenario, ...(source && { source }), ...recordedRequest(file.info) },
  });
  return result;
}

function madeOf(recorded: Run | string, scenario: Runnable | undefined, caller: string): Made {
  if (typeof recorded !== 'string') {
    const known = made.get(recorded);
    if (known === undefined)
      throw new UsageError('expected what run() has returned, or the path of a trace.');
    return known;
  }
  const file = readRunFile(recorded);
  if (file.info.options.imported !== undefined)
    throw new UsageError(`${recorded} was recorded on members' directories: use the command, with --import.`);
  if (scenario === undefined && findScenario(file.info.scenario) === undefined)
    throw new UsageError(
      `${recorded} was recorded with a scenario of your own, ${file.info.scenario}: give that, too.`,
    );
  const found =
    scenario === undefined ? recordedScenario(file.info, recorded, undefined) : chosen(scenario, caller);
  return { file, request: { ...found, ...recordedRequest(file.info) } };
}
