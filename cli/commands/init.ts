/**
 * `detcd init` writes the first test of an existing project. Its steps are in cli/init:
 *
 *     application, plan    read the project, and guess a test
 *     test_source, boot    run that test without faults
 *     corrections          revise it until the service boots
 *
 * Nothing is written before the last boot has ended, so an error or Ctrl+C leaves no file.
 */
import { existsSync, linkSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { UsageError } from '../../sim/base/usage_error.ts';
import { writeError } from '../../sim/files/errors.ts';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { buildGo } from '../../sim/runtimes/go/build.ts';
import { saveCodeCache } from '../../sim/runtimes/node/code_cache.ts';
import { loadEngine } from '../../sim/runtimes/posix/engine.ts';
import { type Application, findApplication } from '../init/application.ts';
import { boot } from '../init/boot.ts';
import { isWorking, settle } from '../init/corrections.ts';
import { databaseKinds } from '../init/databases.ts';
import { planTest, type TestPlan } from '../init/plan.ts';
import { redactOutput } from '../init/redaction.ts';
import { reportOf } from '../init/report.ts';
import { chooseTarget } from '../init/runner.ts';
import { sourceOf } from '../init/test_source.ts';
import { setUpPlugin } from '../init/vitest_config.ts';
import { type CliCommand, print } from '../shared/command.ts';
import { StepProgress } from '../shared/step_progress.ts';

/** Defines `detcd init`. */
export function defineInit(command: CliCommand): void {
  command
    .explain(
      `Writes a first test for the Node or Go service in DIR. It reads package.json or go.mod, env files, a compose
      file, the migrations and an OpenAPI document. It boots the service without faults, corrects the test, and
      lists what cannot be simulated. It adds detcd's plugin to vitest's configuration. It copies no secret, and
      never overwrites a test (docs/reference/init.md).`,
    )
    .argument('[DIR]', "the service's directory", '.')
    .exitCodes('0 written, 1 written, but the service does not work, 2 nothing written')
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
  const testPath = application.directory.shown(target.path);
  if (existsSync(testPath)) throw existsAlready(testPath);
  const first = planTest(application);
  const progress = new StepProgress('init');
  let boots = 0;
  try {
    const attempt = settle(first, (plan) => {
      progress.show(`boot ${++boots}`);
      checkTools(plan);
      return boot(plan, target);
    });
    const { head, body } = sourceOf(attempt.plan, target);
    writeNew(testPath, head + body);
    const setup = target.runner === 'vitest' ? setUpPlugin(application.directory) : [];
    progress.clear();
    print(redactOutput(reportOf(attempt, target, setup), application));
    saveCodeCache();
    return isWorking(attempt) ? exitCodes.passed : exitCodes.failed;
  } finally {
    progress.clear();
  }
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
