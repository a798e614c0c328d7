/**
 * Grades a solution, for both `lab test` and `lab grade`. Its sources are bundled without being run. Each
 * stage is then a campaign whose runners are sandboxes.
 */
import { realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { version } from '../../core/version.ts';
import { labStage } from '../../scenarios/lab/api.ts';
import { membersOfSeed, scenarioFileOf, type StageName, stageNumber } from '../../scenarios/lab/stages.ts';
import { failureReason } from '../../sim/files/errors.ts';
import type { LoadedScenario } from '../../sim/load/loader.ts';
import { isRealFailure, runCampaign } from '../../sim/pool/campaign.ts';
import { setActiveTimeout } from '../../sim/pool/worker_pool.ts';
import { noFailure } from '../../sim/run/machines/process.ts';
import { verdictOf } from '../../sim/run/verdict/verdict.ts';
import { type BundleResult, runBundler } from '../../sim/runtimes/node/bundler.ts';
import type { SwarmResult } from '../../sim/search/swarm.ts';
import type { VerdictNotes } from '../../sim/trace/summary/notes.ts';
import type { VerdictName } from '../../sim/trace/run_info.ts';
import type { SourceLine, Violation } from '../../sim/trace/violation.ts';
import { loader } from '../shared/run_selection.ts';
import { solutionFile } from './folder.ts';
import { isolatedProgram, useSourcesOf } from './realm.ts';
import { endlessLoopId, Sandbox } from './sandbox.ts';

/** The seeds of a stage, and how to run them. */
export interface StageOptions {
  readonly from: number;
  readonly seeds: number;
  readonly jobs: number;
  /** The wall time after which the stage is aborted (default: no limit). */
  readonly timeMs?: number;
  /** Called with the number of seeds that have finished. */
  readonly onProgress?: (count: number) => void;
}

/** The verdict of one stage. */
export interface StageResult {
  /** `error` means that the solution could not be run to a verdict. */
  readonly status: VerdictName | 'error';
  /** The number of seeds that passed before `seed`, or of all seeds. */
  readonly seeds: number;
  /** The first seed that did not pass, and its number of members. */
  readonly seed?: number;
  readonly members?: number;
  /** The id of a violated property, or one of `lab/load`, `lab/endless-loop`, `lab/exit` and so on. */
  readonly id?: string;
  readonly message?: string;
  /** The line of the solution, if it is known. */
  readonly location?: Pick<SourceLine, 'file' | 'line'>;
  /** The CPU time of the stage's processes. */
  readonly cpuSeconds?: number;
  /** The limits of a pass. */
  readonly notes?: VerdictNotes;
}

/** The result of one stage of a submission. */
export interface StageGrade extends Omit<StageResult, 'notes'> {
  readonly stage: number;
  readonly name: StageName;
}

/** The result of a submission. */
export interface Grade {
  /** The directory, as the user wrote it. */
  readonly submission: string;
  /** The version of detcd. */
  readonly build: string;
  readonly passed: boolean;
  readonly stages: readonly StageGrade[];
}

const loadId = 'lab/load';
/** The wall time for bundling a solution, and for finding the line of its error. */
const stepLimitMs = 60_000;
const messageLengthMax = 2000;

/** Grades the solution in a directory. A broken or missing one gets the status `error`. */
export async function gradeSubmission(
  submission: string,
  names: readonly StageName[],
  options: StageOptions,
): Promise<Grade> {
  const solution = bundleSolution(submission);
  const stages: StageGrade[] = [];
  for (const name of names) {
    const { notes: _, ...result } = await gradeStage(solution, name, options); // oxlint-disable-line no-await-in-loop
    stages.push({ stage: stageNumber(name), name, ...result });
  }
  return { submission, build: version, passed: stages.every(({ status }) => status === 'passed'), stages };
}

/** Bundles the solution in a directory. The path of an error is relative to that directory. */
export function bundleSolution(folder: string): BundleResult {
  try {
    statSync(join(folder, solutionFile));
  } catch (error) {
    return { error: `${solutionFile}: can't read it: ${failureReason(error)}` };
  }
  return runBundler({ file: join(realpathSync(folder), solutionFile), target: 'confined' }, stepLimitMs);
}

/** Returns a stage's scenario, and makes source locations refer to the solution. It runs none of `code`. */
export function loadStage(code: string, stage: StageName): LoadedScenario {
  const program = isolatedProgram({ code, hasStacks: true });
  const scenario = loader.loadObject(labStage(stage, program), scenarioFileOf(stage));
  useSourcesOf(code);
  return scenario;
}

/** Runs the seeds of a stage until one does not pass. */
export async function gradeStage(
  solution: BundleResult,
  stage: StageName,
  options: StageOptions,
): Promise<StageResult> {
  if ('error' in solution) {
    const { error: message, place } = solution;
    const location = place && { file: place.path, line: place.line };
    return { status: 'error', seeds: 0, id: loadId, message, ...(location && { location }) };
  }
  const { code } = solution;
  const scenario = loadStage(code, stage);
  const length = Math.min(options.jobs, options.seeds);
  const sandboxes = Array.from({ length }, () => new Sandbox({ code, stage, hasStacks: false }));
  const result = summarize(await runSeeds(scenario, sandboxes, options), options);
  const hasThrown = result.id === loadId || result.id === noFailure.id;
  const location =
    result.location ?? (hasThrown ? await locateError(code, stage, result.seed ?? options.from) : undefined);
  return {
    ...result,
    ...(location && { location: { file: location.file, line: location.line } }),
    cpuSeconds: Number(sandboxes.reduce((sum, each) => sum + each.cpuSeconds, 0).toFixed(1)),
  };
}

/** Runs the campaign of a stage, and then stops the sandboxes. */
async function runSeeds(
  scenario: LoadedScenario,
  sandboxes: readonly Sandbox[],
  { from, seeds, timeMs = Infinity, onProgress }: StageOptions,
): Promise<readonly SwarmResult[]> {
  const shard = { number: 1, count: 1 };
  const campaign = {
    plan: { scenarios: [scenario.name], firstSeed: from, runs: seeds, shard, canaryEvery: 0 },
    settings: { bugs: [] },
    scenarioOf: () => scenario,
    runLimitMs: Infinity,
    stopsAfter: isRealFailure,
  };
  const stop = { requested: false };
  const stopAll = (): Promise<unknown> => {
    stop.requested = true;
    return Promise.all(sandboxes.map((each) => each.stop()));
  };
  const cancel = setActiveTimeout(timeMs, () => void stopAll());
  try {
    return await runCampaign(campaign, sandboxes, (_, { results }) => onProgress?.(results.length), stop);
  } finally {
    cancel();
    await stopAll();
  }
}

/**
 * Returns the verdict of the lowest seed that did not pass. Seeds start in order and those in progress
 * finish, so it is the same for any number of jobs.
 */
function summarize(results: readonly SwarmResult[], { from, seeds, timeMs = 0 }: StageOptions): StageResult {
  const bySeed = new Map(results.map((each) => [Number(each.seed), each]));
  const passes: SwarmResult[] = [];
  for (let seed = from; seed < from + seeds; seed++) {
    const result = bySeed.get(seed);
    const place = { seeds: passes.length, seed, members: membersOfSeed(seed) };
    if (result === undefined) {
      const message = `the stage did not end within ${timeMs / 1000} s`;
      return { status: 'error', ...place, id: 'lab/time-limit', message };
    }
    if (!result.passed) {
      const { id, message, location } = result.failures[0] as Violation;
      const problem = { id, message: message.slice(0, messageLengthMax), ...(location && { location }) };
      return { status: statusOf(result), ...(id === loadId ? { seeds: 0 } : place), ...problem };
    }
    passes.push(result);
  }
  const { reasons, ...notes } = verdictOf(passes, 'sample');
  const [reason] = reasons;
  if (reason === undefined) return { status: 'passed', seeds, notes };
  return { status: 'inconclusive', seeds, id: reason.id ?? 'lab/undecided', message: reason.message };
}

/** Returns the status of a run that did not pass. */
function statusOf({ outcome, failures }: SwarmResult): StageResult['status'] {
  if (outcome === undefined || failures[0]?.id === endlessLoopId) return 'failed';
  return outcome === 'inconclusive' ? outcome : 'error';
}

/** Repeats a seed with stacks (see `RealmOptions.hasStacks`), and returns the line that has thrown. */
async function locateError(code: string, stage: StageName, seed: number): Promise<SourceLine | undefined> {
  const sandbox = new Sandbox({ code, stage, hasStacks: true });
  const cancel = setActiveTimeout(stepLimitMs, () => void sandbox.stop());
  const outcome = await sandbox.run({ run: { seed: String(seed) } }).finally(cancel);
  await sandbox.stop();
  return (outcome.kind === 'lost' ? outcome.violation : outcome.result.failures[0])?.location;
}
