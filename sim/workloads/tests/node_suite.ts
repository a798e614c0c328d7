/** The test files of a Node project. Their processes start at sim/runtimes/node/test_runners/main.ts. */
import { dirname, join, relative, sep } from 'node:path';
import { UsageError } from '../../base/input.ts';
import { fullySimulated, noFailure } from '../../run/machines/process.ts';
import type { TestRunner, TestSuite } from '../../run/workload/test_runner.ts';
import type { World } from '../../run/world/world.ts';
import { hostFiles } from '../../host/inputs.ts';
import type { HostPaths } from '../../host/host_paths.ts';
import type { TestSettings } from '../../runtimes/node/launch/executable.ts';
import { findInstalled, readJson, stringsOf } from '../../runtimes/node/launch/project.ts';
import type { NodeOptions } from '../../runtimes/node/node.ts';
import { resolveNodeArgs, resolveReplacements } from '../../runtimes/node/option_paths.ts';
import { ProgramStart } from '../../runtimes/node/program_start.ts';
import { sessionOf } from '../../runtimes/node/session.ts';
import { describeError, NodeRuntime } from '../../runtimes/node/supervisor.ts';
import type { TestCalls } from '../../runtimes/node/test_runners/test_process.ts';
import { findConfig, findRunner, findTestFiles } from './node_files.ts';

/** The options of `tests` for Node. Those that `node` has too mean the same. */
export interface NodeTestOptions extends Pick<
  NodeOptions,
  'env' | 'envFile' | 'nodeArgs' | 'replace' | 'absent'
> {
  /** The runner (default: the one that a file imports, or else the one that the project has installed). */
  readonly runner?: 'vitest' | 'jest' | 'node:test';
  /**
   * The configuration of Jest or vitest, relative to the calling file, or false for none (default: the
   * nearest one, preferring a name such as `jest-e2e.json` that fits the test's path).
   */
  readonly config?: string | false;
}

interface TestFile extends Omit<TestSettings, 'pauseMs' | 'finished' | 'env'> {
  readonly start: ProgramStart;
}

/** The variables that each runner sets. */
const runnerVariables = {
  jest: { NODE_ENV: 'test', JEST_WORKER_ID: '1' },
  vitest: { NODE_ENV: 'test', TEST: 'true', VITEST: 'true', VITEST_POOL_ID: '1', VITEST_WORKER_ID: '1' },
  'node:test': {},
};

/** The major versions that the adapters fit. They use parts of a runner that any major release may move. */
const supportedMajors = { jest: { oldest: 29, newest: 30 }, vitest: { oldest: 4, newest: 5 } };

/** Throws UsageError, which starts with `subject`, unless a supported version is installed for the file. */
function requireRunner(runner: keyof typeof supportedMajors, file: string, subject: string): void {
  const folder = findInstalled(dirname(file), runner);
  if (folder === undefined)
    throw new UsageError(
      `${subject} needs ${runner}, which is not installed. Install it, or set \`runner\`.`,
    );
  const { version = 'of an unknown version' } = stringsOf(readJson(join(folder, 'package.json')));
  const [major, { oldest, newest }] = [Number.parseInt(version, 10), supportedMajors[runner]];
  if (major >= oldest && major <= newest) return;
  throw new UsageError(
    `${subject} uses ${runner} ${version}, but detcd supports ${runner} ${oldest} to ${newest}. Run \`npm install --save-dev ${runner}@${newest}\`.`,
  );
}

const pathFrom = (folder: string, file: string): string => relative(folder, file).replaceAll(sep, '/');

/** Selects the files. `call` names the call in errors. Throws UsageError if a pattern matches none. */
export function nodeSuite(
  call: string,
  paths: HostPaths,
  patterns: readonly string[],
  options: NodeTestOptions,
): TestSuite {
  const found = patterns.flatMap((pattern) =>
    findTestFiles(paths.find(pattern, undefined, (each) => findTestFiles(each).length > 0)),
  );
  const startOptions = {
    env: options.env,
    envFile: [options.envFile ?? []].flat().map((path) => paths.find(path, 'envFile')),
    nodeArgs: resolveNodeArgs(paths, options.nodeArgs ?? []),
    replace: resolveReplacements(paths, options.replace ?? {}),
  };
  const givenConfig = options.config && paths.find(options.config, 'config');
  const root = hostFiles.packageOf(found[0] as string);
  const files = new Map<string, TestFile>();
  for (const file of found) {
    const [name, runner] = [pathFrom(root, file), options.runner ?? findRunner(file)];
    if (runner !== 'node:test') requireRunner(runner, file, `${call}: ${name}`);
    const config = (givenConfig ?? findConfig(file, runner)) || undefined;
    files.set(name, { runner, config, start: new ProgramStart(call, file, startOptions) });
  }
  return {
    files: [...files.keys()],
    env: [...files.values()][0]?.start.env ?? {},
    createRunner: ({ world }) => createRunner(world, files, options.absent ?? []),
  };
}

function createRunner(
  world: World,
  files: ReadonlyMap<string, TestFile>,
  absent: readonly string[],
): TestRunner {
  const session = sessionOf(world);
  const runtime = new NodeRuntime(world, [], { mayFail: true, functions: 'tests()' });
  world.declare(fullySimulated);
  return {
    start(host, { file, pauseMs, finished = [] }, listener) {
      const { runner, config, start } = files.get(file) as TestFile;
      for (const { executable } of start.stepsIn(world)) {
        const test = { runner, config, pauseMs, finished, env: executable.env };
        const env = { ...runnerVariables[runner], ...executable.env };
        const onCrash: TestCalls['onCrash'] = (thrown) => {
          const { message, context } = describeError(host.root, thrown);
          world.report(noFailure, message, context);
        };
        runtime.startStep(host, { executable: { ...executable, env, test } }, () => ({
          ...listener,
          onCrash,
        }));
      }
    },
    report: () => runtime.supervision.reportUnreachable(absent),
    dispose: () => session.close(),
  };
}
