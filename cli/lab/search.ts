/** Runs the seeds of one stage of the lab in this process, until one does not pass. */
import { resolve } from 'node:path';
import { UsageError } from '../../sim/base/usage_error.ts';
import type { LoadedScenario } from '../../sim/load/loader.ts';
import { CompileError, writeBundle } from '../../sim/load/scenario_bundle.ts';
import { type FailedSeed, LocalRunner } from '../../sim/pool/local_runner.ts';
import { locate } from '../../sim/run/world/location.ts';
import { useProjectPaths } from '../../sim/runtimes/node/project_paths.ts';
import type { SwarmResult } from '../../sim/search/swarm.ts';
import type { SourceLine } from '../../sim/trace/violation.ts';
import { foundLoop, watchForLoops } from '../../sim/watchdog/watchdog.ts';
import { watched } from '../../sim/world/open_call.ts';
import { loader } from '../shared/run_selection.ts';
import { verdictOf } from '../../sim/run/verdict/verdict.ts';
import type { VerdictNotes } from '../../sim/trace/notes.ts';
import type { VerdictName } from '../../sim/trace/run_info.ts';

/** The seeds of a stage. */
export interface SeedRange {
  readonly from: number;
  readonly seeds: number;
}

/** The reason why a stage has not passed. */
export interface StageProblem {
  /** The id of a violated property, or one of `lab/load`, `lab/endless-loop`, `lab/exit` and so on. */
  readonly id: string;
  readonly message: string;
  /** The line of the solution, if it is known. */
  readonly location?: Pick<SourceLine, 'file' | 'line'>;
}

/** The verdict of one stage. */
export interface StageResult extends Partial<StageProblem> {
  /** `error` means that the solution could not be run to a verdict. */
  readonly status: VerdictName | 'error';
  /** The number of seeds that have passed. */
  readonly seeds: number;
  /** The first seed that did not pass, and its number of members. */
  readonly seed?: number;
  readonly members?: number;
}

/** The callbacks of `searchStage`. */
export interface SearchListener {
  /** Called before each seed. */
  readonly onSeed: (seed: number) => void;
  /** Called in an `exit` listener if the solution has ended the process, or has made the watchdog end it. */
  readonly onAbort: (result: StageResult) => void;
}

/** Some bugs need five members, and others show sooner with three. */
export function membersOfSeed(seed: number): number {
  return seed % 2 === 1 ? 3 : 5;
}

/** Returns the result of a stage that has ended in `seed`, or before its first one. */
export function resultAt(
  status: StageResult['status'],
  { from }: SeedRange,
  seed: number | undefined,
  { id, message, location }: StageProblem,
): StageResult {
  return {
    status,
    ...(seed === undefined ? { seeds: 0 } : { seeds: seed - from, seed, members: membersOfSeed(seed) }),
    id,
    message,
    ...(location && { location: { file: location.file, line: location.line } }),
  };
}

/** Searches the stage whose scenario is in the file `path`. `failure` is set if a seed has failed. */
export async function searchStage(
  path: string,
  range: SeedRange,
  { onSeed, onAbort }: SearchListener,
): Promise<{ readonly result: StageResult; readonly failure?: FailedSeed; readonly notes?: VerdictNotes }> {
  let seed: number | undefined;
  const onExit = (): void => {
    const loop = foundLoop();
    const message = 'the solution called process.exit(). To end one member, use machine.exit().';
    onAbort(
      loop === undefined
        ? resultAt('error', range, seed, { id: 'lab/exit', message, ...locate(new Error().stack) })
        : resultAt('failed', range, seed, { id: 'lab/endless-loop', ...loop }),
    );
  };
  process.once('exit', onExit);
  try {
    const run = runnerOf(load(path));
    const passes: SwarmResult[] = [];
    for (seed = range.from; seed < range.from + range.seeds; seed++) {
      onSeed(seed);
      const { result, failure } = await run(seed); // oxlint-disable-line no-await-in-loop
      if (failure !== undefined) return { result: describeFailure(failure, range), failure };
      passes.push(result);
    }
    const {
      reasons: [reason],
      ...notes
    } = verdictOf(passes, 'sample');
    const { seeds } = range;
    if (reason === undefined) return { result: { status: 'passed', seeds }, notes };
    return {
      result: { status: 'inconclusive', seeds, id: reason.id ?? 'lab/undecided', message: reason.message },
    };
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    const { location } =
      error instanceof CompileError ? error : locate((error.cause as Error | undefined)?.stack);
    const problem = { id: 'lab/load', message: error.message, ...(location && { location }) };
    return { result: resultAt('error', range, undefined, problem) };
  } finally {
    process.off('exit', onExit);
  }
}

/** An ordinary scenario may take long to load, but a solution has nothing to do at that time. */
function load(path: string): LoadedScenario {
  useProjectPaths();
  watchForLoops(path);
  // The bundler comes first, because Node's own error for invalid syntax has no line.
  writeBundle(path, resolve(path));
  return watched('module', () => loader.load(path));
}

function runnerOf(scenario: LoadedScenario): (seed: number) => ReturnType<LocalRunner['run']> {
  const runners = new Map<number, LocalRunner>();
  return (seed) => {
    const members = membersOfSeed(seed);
    const runner =
      runners.get(members) ??
      new LocalRunner({
        scenario,
        settings: { bugs: [], members },
        replayStored: () => undefined,
        crashPoints: null,
        isSought: () => false,
        onRun: () => undefined,
      });
    runners.set(members, runner);
    return runner.run(String(seed));
  };
}

function describeFailure({ seed, file, problem }: FailedSeed, range: SeedRange): StageResult {
  if (problem !== null) {
    const id = file === null ? 'run/no-exception' : 'run/deterministic';
    return resultAt('error', range, Number(seed), { id, message: problem.join('\n') });
  }
  const { violations, checks } = file.info.verdict;
  const [violation] = violations;
  if (violation !== undefined) return resultAt('failed', range, Number(seed), violation);
  const { id = 'lab/undecided', detail } = checks.find(({ status }) => status === 'unknown') ?? {};
  return resultAt('inconclusive', range, Number(seed), {
    id,
    message: detail?.message ?? 'the run is inconclusive',
  });
}
