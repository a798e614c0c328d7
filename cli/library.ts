/**
 * `detcd` from code: what the commands `run`, `replay` and `shrink` do, and `simTest` for node:test and Jest.
 *
 * All of it is synchronous, and nothing is printed or written unless `save` is called. A run that finds a violation is an ordinary result;
 * what is thrown is a mistake in what was asked for.
 */
import type { BugId } from '../core/bugs.ts';
import type { RunRequest } from '../sim/services/etcd/run.ts';
import type { Scenario } from '../sim/services/etcd/scenario.ts';
import type { Intervention } from '../sim/faults/intervention.ts';
import { isPrograms, type Programs } from '../sim/runtimes/node/scenario.ts';
import { checkScenario } from '../sim/run/scenario.ts';
import { shrink as shrinkRequest } from '../sim/search/shrink.ts';
import { leftInWords } from '../sim/search/shrunk_words.ts';
import type { SystemScenario } from '../sim/runtimes/callback/port.ts';
import type { RunFile } from '../sim/trace/codec.ts';
import type { CheckResult, RunSummary, Violation } from '../sim/trace/run_info.ts';
import { anySystem, runScenario } from '../scenarios/any_run.ts';
import { findScenario } from '../scenarios/catalogue.ts';
import { UsageError } from '../sim/api/errors.ts';
import { differenceLines, readRunFile, writeRunFiles, type WrittenFiles } from '../sim/api/run_files.ts';
import { callerOf, runnable, type SimTest, simTestOf } from './sim_test.ts';
import { requestOf, runChoice, scenarioChosen, recordedRequest } from './which_run.ts';

export { unique } from '../sim/runtimes/node/scenario.ts';
export { type SimTest, SimTestError, type SimTestOptions } from './sim_test.ts';
export type { BugId, CheckResult, Intervention, RunSummary, Violation, WrittenFiles };

/** A name of `detcd list`, the path of a scenario's file, or the scenario itself: of etcd, of your own system, or of Node programs. */
export type Runnable = string | Scenario | SystemScenario | Programs;

/** What is left out is as the scenario says. */
export interface RunOptions {
  /** A whole number (default 1). The same seed gives the same run. */
  readonly seed?: number;
  readonly members?: number;
  readonly clients?: number;
  /** Virtual time under load, from 1,000 on. */
  readonly durationMs?: number;
  /** Planted bugs to switch on (`detcd bugs`). */
  readonly bugs?: readonly BugId[];
}

/** A run that is over and judged. */
export interface Run {
  /** Whether every guarantee held. */
  readonly passed: boolean;
  readonly violations: readonly Violation[];
  readonly checks: readonly CheckResult[];
  /** Its faults, in order. */
  readonly interventions: readonly Intervention[];
  readonly summary: RunSummary;
  /** Over all its events, 16 hex digits: two runs with one digest are the same run. */
  readonly digest: string;
  /** Writes `trace.detcd` and `timeline.html` into the folder, which is created. */
  save(folder: string): WrittenFiles;
}

export interface Replayed extends Run {
  /** Where it first differs from the recorded run, in lines; empty if it is the same. */
  readonly differences: readonly string[];
}

export interface ShrunkRun extends Run {
  /** The faults and requests that are left, a line each. */
  readonly story: readonly string[];
  /** False: the time was up, and more of it may make the run smaller. */
  readonly exhausted: boolean;
}

/** Runs a scenario from a seed, and judges it. Throws where the scenario or an option is wrong, with the field or the line. */
export function run(scenario: Runnable, options: RunOptions = {}): Run {
  if (typeof options !== 'object')
    throw new UsageError(`expected options such as { seed: 7 }, found ${String(options)}.`);
  const request = { ...chosen(scenario, callerOf(run).file), ...choiceOf(options) };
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
export function shrink(
  failed: Run | string,
  { timeMs = 60_000, scenario }: { readonly timeMs?: number; readonly scenario?: Runnable } = {},
): ShrunkRun {
  const { request } = madeOf(failed, scenario, callerOf(shrink).file);
  const untilMs = performance.now() + timeMs;
  const { file, after, exhausted } = shrinkRequest(anySystem, request, {
    goOn: () => performance.now() < untilMs,
  });
  return resultOf(file, request, { story: leftInWords(file, after), exhausted });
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

function chosen(scenario: Runnable, caller: string): Chosen {
  if (typeof scenario === 'string') return scenarioChosen(scenario);
  const fault = isPrograms(scenario) ? null : checkScenario(scenario);
  if (fault !== null) throw new UsageError(`expected a scenario or its name: ${fault}`);
  return { scenario: runnable(scenario, caller) };
}

/** Options have the bounds that flags have. */
function choiceOf({ seed, members, clients, durationMs, bugs = [], ...others }: RunOptions) {
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw new UsageError(
      `expected seed, members, clients, durationMs or bugs, found the option \`${unknown}\`.`,
    );
  const values = {
    seed: seed?.toString(),
    members: members?.toString(),
    clients: clients?.toString(),
    duration: durationMs === undefined ? undefined : `${durationMs}ms`,
    bug: bugs.length === 0 ? undefined : bugs.join(','),
  };
  return runChoice({ values, positionals: [] });
}

interface Made {
  readonly file: RunFile;
  /** Does it again from its list of faults. */
  readonly request: RunRequest;
}

const made = new WeakMap<Run, Made>();

function resultOf<More extends object>(file: RunFile, { scenario, source }: Chosen, more: More): Run & More {
  const { verdict, interventions, summary, digest } = file.info;
  const { passed, violations, checks } = verdict;
  const save = (folder: string): WrittenFiles => writeRunFiles(folder, file);
  const result = { passed, violations, checks, interventions, summary, digest, save, ...more };
  made.set(result, {
    file,
    request: { scenario, ...(source && { source }), ...recordedRequest(file.info, 'the run') },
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
  const request =
    scenario === undefined
      ? requestOf(file.info, recorded, [])
      : { ...chosen(scenario, caller), ...recordedRequest(file.info, recorded) };
  return { file, request };
}
