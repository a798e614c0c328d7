/**
 * `detcd init` writes the first test of an existing project. Its steps are in cli/init:
 *
 *     application, plan    read the project, and guess a test
 *     test_source, boot    run that test without faults
 *     corrections          revise it until the service boots
 *     workloads            try the project's tests and its OpenAPI document
 *
 * Nothing is written before the last boot has ended, so an error or Ctrl+C leaves no file.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, linkSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { UsageError } from '../../sim/base/usage_error.ts';
import { errorLines } from '../../sim/base/usage_text.ts';
import { writeError } from '../../sim/files/errors.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { buildGo } from '../../sim/runtimes/go/build.ts';
import { saveCodeCache } from '../../sim/runtimes/node/code_cache.ts';
import { loadEngine } from '../../sim/runtimes/posix/engine.ts';
import { type Application, findApplication } from '../init/application.ts';
import { type Boot, boot } from '../init/boot.ts';
import { isWorking, settle } from '../init/corrections.ts';
import { databaseKinds } from '../init/databases.ts';
import { findServedDocument } from '../init/documents.ts';
import { planTest, type TestPlan } from '../init/plan.ts';
import { redactOutput } from '../init/redaction.ts';
import { reportOf, type WrittenTest } from '../init/report.ts';
import { chooseTarget, hasSetupFiles, type TestTarget } from '../init/runner.ts';
import { seeds, sourceOf } from '../init/test_source.ts';
import { saveConfig, setUpPlugin } from '../init/vitest_config.ts';
import { chooseWorkload } from '../init/workloads.ts';
import { type CliCommand, print } from '../shared/command.ts';
import { StepProgress } from '../shared/step_progress.ts';

const runnerTimeoutMs = 600_000;
const runnerLinesShown = 15;

/** Defines `detcd init`. */
export function defineInit(command: CliCommand): void {
  command
    .explain(
      `Writes a first test for the Node or Go service in DIR. It reads package.json or go.mod, env files, a compose
      file and the migrations. It boots the service without faults, and lists what cannot be simulated. The workload
      is the project's own tests, or else its OpenAPI document. It adds detcd's plugin to vitest's configuration,
      and checks that the test runner loads the test. It copies no secret, and never overwrites a test (docs/reference/init.md).`,
    )
    .argument('[DIR]', "the service's directory", '.')
    .exitCodes('0 written, 1 written, but the service or the test does not work, 2 nothing written')
    .runs(init);
}

function init(path: string): number {
  let application: Application | undefined;
  try {
    application = findApplication(path);
    return writeTest(application);
  } catch (error) {
    throw error instanceof UsageError ? new UsageError(redactOutput(error.message, application)) : error;
  }
}

function writeTest(application: Application): number {
  const target = chooseTarget(application);
  for (const { path } of [target, chooseTarget(application, 'node:test')])
    if (existsSync(application.directory.resolve(path)))
      throw existsAlready(application.directory.shown(path));
  const first = planTest(application);
  const progress = new StepProgress('init');
  let boots = 0;
  try {
    const bootPlan = (plan: TestPlan): Boot => {
      progress.show(`booting the service, attempt ${++boots}`);
      checkTools(plan);
      return boot(plan, target);
    };
    const attempt = chooseWorkload(settle(first, bootPlan), {
      boot: bootPlan,
      findServedDocument: (booted) => findServedDocument(booted, target),
    });
    progress.show(`loading the test in ${target.runner}`);
    const written = writeForSomeRunner(attempt.plan, target);
    progress.clear();
    print(redactOutput(reportOf(attempt, written), application));
    saveCodeCache();
    return isWorking(attempt) && written.isLoaded ? exitCodes.passed : exitCodes.failed;
  } finally {
    progress.clear();
  }
}

/** Writes the test for the project's runner, or for node:test if that runner cannot run it. */
function writeForSomeRunner(plan: TestPlan, target: TestTarget): WrittenTest {
  const { application } = plan;
  const { directory } = application;
  if (target.runner === 'node:test') return writeAndLoad(plan, target);
  let reasons: readonly string[] = [
    `${target.runner} would run the project's setup files outside the simulation.`,
  ];
  const isInstalled = (name: string): boolean => directory.findPackage(name) !== undefined;
  if (isInstalled('detcd') && !isInstalled(target.runner.toLowerCase()))
    reasons = [`${target.runner} is not installed.`];
  else if (!hasSetupFiles(application, target)) {
    const restoreConfig = saveConfig(directory);
    const written = writeAndLoad(plan, target);
    if (written.isLoaded || !isInstalled('detcd')) return written;
    restoreConfig();
    rmSync(directory.resolve(target.path));
    reasons = written.notes;
  }
  const fallback = writeAndLoad(plan, chooseTarget(application, 'node:test'));
  return { ...fallback, notes: [...reasons, ...fallback.notes] };
}

/** Writes the test, and starts its runner on it. */
function writeAndLoad(plan: TestPlan, target: TestTarget): WrittenTest {
  const { directory } = plan.application;
  const { head, body } = sourceOf(plan, target);
  writeNew(directory.shown(target.path), head + body);
  if (directory.findPackage('detcd') === undefined)
    return {
      target,
      isLoaded: false,
      notes: ['The test cannot run yet, because the project lacks the package detcd.'],
    };
  const notes = target.runner === 'vitest' ? setUpPlugin(directory) : [];
  const hadRuns = existsSync(directory.resolve('runs'));
  const { status, stdout, stderr, error } = spawnSync(process.execPath, target.nodeArgs, {
    cwd: directory.path,
    encoding: 'utf8',
    timeout: runnerTimeoutMs,
    env: {
      ...process.env,
      // This shard has no seed. The scenario has just run, and a seed that finds a bug would take minutes.
      DETCD_SHARD: `${seeds + 1}/${seeds + 1}`,
      DETCD_SEED: undefined,
      // A test runner that has started this command must not be taken for the new one.
      VITEST: undefined,
      NODE_TEST_CONTEXT: undefined,
      NO_COLOR: '1',
    },
  });
  if (!hadRuns) rmSync(directory.resolve('runs'), { recursive: true, force: true });
  if (status === 0) return { target, isLoaded: true, notes };
  const output = errorLines(error?.message ?? stderr + stdout).slice(0, runnerLinesShown);
  return {
    target,
    isLoaded: false,
    notes: [`${target.runner} cannot run ${target.path}:`, ...output.map((line) => `  ${line}`)],
  };
}

/** Throws UsageError if an engine is missing, or if a Go program cannot be built. */
function checkTools({ application, databases, launches: [{ path }] }: TestPlan): void {
  const problems = databases.flatMap(({ kind, reason }) => {
    const { engine, title } = databaseKinds[kind];
    try {
      if (engine !== undefined) loadEngine(engine);
      return [];
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      return `${application.name} uses ${title} (${reason}). ${error.message}`;
    }
  });
  if (problems.length > 0)
    throw new UsageError([...problems, 'No test was written. See docs/how-to/engines.md.'].join('\n'));
  if (application.runtime === 'go') buildGo(application.directory.resolve(path));
}

function existsAlready(path: string): UsageError {
  return new UsageError(
    `${path} exists already, and is never overwritten. Rename or delete it, and try again.`,
  );
}

/** Unlike a rename, a link fails if another process has created the file meanwhile. */
function writeNew(path: string, text: string): void {
  const temporary = `${path}.${process.pid}.tmp`;
  try {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(temporary, text);
    try {
      linkSync(temporary, path);
    } catch {
      // Some filesystems have no hard links.
      writeFileSync(path, text, { flag: 'wx' });
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') throw existsAlready(path);
    throw writeError(`${path}: can't write there`, error);
  } finally {
    rmSync(temporary, { force: true });
  }
}
