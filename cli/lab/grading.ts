/**
 * Grades a submission. Its sources are copied into a new lab, so its own stages, scripts and packages play no
 * part. Each stage then runs in a child process, which reports on a pipe of its own, because a solution may
 * print anything:
 *
 *     { "seed": 1 }  { "seed": 2 }  ...  { "result": { "status": "failed", ... } }
 *
 * That survives accidents such as an endless loop. It is no sandbox, and does not stop a deliberate forgery.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, lstatSync, mkdtempSync, realpathSync, rmSync, statSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, relative, sep } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../core/host/package_root.ts';
import { version } from '../../core/version.ts';
import { scenarioFileOf, type StageName, stageNumber } from '../../scenarios/lab/stages.ts';
import { failureReason } from '../../sim/files/errors.ts';
import { ignoringErrors } from '../../sim/files/leftovers.ts';
import { solutionFile, writeHarness } from './folder.ts';
import { resultAt, searchStage, type SeedRange, type StageProblem, type StageResult } from './search.ts';

/** The settings of `gradeSubmission`. */
export interface GradingOptions extends SeedRange {
  readonly stages: readonly StageName[];
  /** The wall time after which a stage is aborted. */
  readonly timeMs: number;
}

/** The result of one stage of a submission. */
export interface StageGrade extends StageResult {
  readonly stage: number;
  readonly name: StageName;
  /** The CPU time of the stage's process, unless that was killed. */
  readonly cpuSeconds?: number;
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

type ChildResult = Omit<StageGrade, 'stage' | 'name'>;

interface Report {
  readonly seed?: number;
  readonly result?: ChildResult;
}

/** The hidden subcommand of `detcd lab` that calls `reportStage`. */
export const childCommand = 'grade-stage';
const reportDescriptor = 3;
/** Node's own TypeScript lacks enums, and a grade must not depend on the version of Node. */
const nodeArgs = Reflect.get(process.features, 'typescript') ? ['--no-experimental-strip-types'] : [];
/** The names at the top of a submission that are not a part of its solution. */
const harnessNames = new Set(['stages', 'runs', 'package.json', 'tsconfig.json']);

/** Grades the solution in a directory. A broken or missing one gets the status `error`. */
export async function gradeSubmission(submission: string, options: GradingOptions): Promise<Grade> {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'detcd-lab-')));
  try {
    const problem = copySolution(submission, folder);
    const stages: StageGrade[] = [];
    for (const name of options.stages) {
      const result =
        problem === null
          ? await runChild(folder, name, options) // oxlint-disable-line no-await-in-loop
          : resultAt('error', options, undefined, problem);
      stages.push({ stage: stageNumber(name), name, ...result });
    }
    return { submission, build: version, passed: stages.every(({ status }) => status === 'passed'), stages };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Makes `folder` a lab with the submission's solution. Returns why that failed, or null. */
function copySolution(submission: string, folder: string): StageProblem | null {
  try {
    statSync(join(submission, solutionFile));
    const source = realpathSync(submission);
    const isSource = (path: string): boolean => {
      const name = basename(path);
      if (name.startsWith('.') || name === 'node_modules' || harnessNames.has(relative(source, path)))
        return false;
      // A link to a directory could form a cycle.
      if (lstatSync(path).isDirectory()) return true;
      return (
        /\.(?:[cm]?[jt]s|json)$/.test(name) && statSync(path, { throwIfNoEntry: false })?.isFile() === true
      );
    };
    cpSync(source, folder, {
      recursive: true,
      dereference: true,
      filter: (path) => path === source || isSource(path),
    });
  } catch (error) {
    return { id: 'lab/load', message: `${solutionFile}: can't read it: ${failureReason(error)}` };
  }
  writeHarness(folder);
  return null;
}

async function runChild(folder: string, stage: StageName, options: GradingOptions): Promise<ChildResult> {
  const { from, seeds, timeMs } = options;
  const bin = fileURLToPath(new URL('cli/detcd.mjs', packageRoot));
  const child = spawn(
    process.execPath,
    [...nodeArgs, bin, 'lab', childCommand, stage, `--from=${from}`, `--seeds=${seeds}`],
    {
      cwd: folder,
      stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
      timeout: timeMs,
      killSignal: 'SIGKILL',
    },
  );
  let report: Report = {};
  createInterface(child.stdio[reportDescriptor] as Readable).on('line', (line) => {
    report = { ...report, ...ignoringErrors(() => JSON.parse(line) as Report) };
  });
  const [code, signal] = (await once(child, 'close')) as [number | null, string | null];
  const { result, seed } = report;
  if (result !== undefined)
    return { ...result, ...(result.message && { message: result.message.replaceAll(folder + sep, '') }) };
  return resultAt(
    'error',
    options,
    seed,
    child.killed
      ? { id: 'lab/time-limit', message: `the stage did not end within ${timeMs / 1000} s` }
      : {
          id: 'lab/exit',
          message: `the process ended with ${signal ?? code}. It may have run out of memory`,
        },
  );
}

/** The child's side: searches a stage of the lab in the working directory, and reports to the parent. */
export async function reportStage(stage: StageName, range: SeedRange): Promise<never> {
  const send = (report: Report): void => void writeSync(reportDescriptor, `${JSON.stringify(report)}\n`);
  const finish = (result: StageResult): void => {
    const { user, system } = process.cpuUsage();
    send({ result: { ...result, cpuSeconds: Math.round((user + system) / 1e5) / 10 } });
  };
  const { result } = await searchStage(scenarioFileOf(stage), range, {
    onSeed: (seed) => send({ seed }),
    onAbort: finish,
  });
  finish(result);
  // A timer that the solution has started at its top level would keep the process alive.
  process.exit();
}
