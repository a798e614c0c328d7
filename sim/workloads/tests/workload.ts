/** `tests()`: a project's own tests as the workload. */
import * as z from 'zod';
import type { GoAddress } from '../../runtimes/go/address.ts';
import { checkInput } from '../../base/input.ts';
import type { Machines } from '../../run/scenario/scenario.ts';
import type { TestSuite } from '../../run/workload/test_runner.ts';
import type { WorkloadProgram } from '../../run/workload/workload_program.ts';
import type { World } from '../../run/world/world.ts';
import { goSuite, isGoPattern } from '../../runtimes/go/test_suite.ts';
import { recordIn } from '../../host/inputs.ts';
import { HostPaths } from '../../host/host_paths.ts';
import { Executor } from './executor.ts';
import { LostDataCheck } from './lost_data.ts';
import { nodeSuite, type NodeTestOptions } from './node_suite.ts';
import { describeRunning, TestReport } from './test_report.ts';
import { TestRun } from './test_run.ts';

/** Options of `tests`. */
export interface TestsOptions extends NodeTestOptions {
  /**
   * Declares that the tests share no data (default false). All clients then run each file at the same time,
   * which finds races in the service.
   */
  readonly sideBySide?: boolean;
  /**
   * Flags of `go test`, such as `['-run', 'TestAdd']` (default: none). docs/how-to/find-flaky-go-tests.md
   * lists those that work. Go takes only this, `env` and `sideBySide`.
   */
  readonly goArgs?: readonly string[];
}

const text = z.string().min(1);
const patternsSchema = z.object({ patterns: z.union([text, z.array(text).min(1)]) });
const optionsSchema = z
  .strictObject({
    env: z.record(z.string(), z.string()),
    envFile: z.union([text, z.array(text)]),
    nodeArgs: z.array(z.string()),
    replace: z.record(text, text),
    absent: z.array(z.string()),
    runner: z.enum(['vitest', 'jest', 'node:test']),
    config: z.union([text, z.literal(false)]),
    sideBySide: z.boolean(),
  })
  .partial();
const goOptionsSchema = optionsSchema
  .pick({ env: true, sideBySide: true })
  .extend({ goArgs: z.array(text).optional() });

/** The service of a scenario that names none. Every run has a primary service, but this has no machine. */
const noMachines: Machines = { tests: { kind: 'tests', members: 0, recoveryMs: 0, create: () => ({}) } };

/**
 * A workload that runs unchanged tests of vitest, Jest, node:test or Go, again and again. It checks that:
 *
 * - `tests/pass`: every test passes until the first fault.
 * - `tests/no-lost-data`: a test whose read fails during the faults passes if that read waits for the
 *   recovery. List this id in `knownFailures` if the service may forget.
 * - `tests/pass-again`: every test passes again after the faults.
 *
 * With `nemesis: { faults: [] }`, each seed runs the tests once, which finds flaky tests. `localhost` reaches
 * the machine that listens on the port.
 *
 * Each pattern is a file, a directory or a glob, relative to the calling file. Throws UsageError if one
 * matches no file, or if an option is invalid. For Go, it is a package's directory or `DIRECTORY/...`.
 *
 * @example
 * import { node, scenario, tests } from 'detcd';
 *
 * export default scenario({
 *   machines: { api: node('./server.ts', { ready: { port: 3000 } }) },
 *   workload: tests('./test/*.e2e.ts'),
 * });
 */
export function tests(patterns: string | readonly string[], options: TestsOptions = {}): WorkloadProgram {
  checkInput(patternsSchema, { patterns }, 'tests()');
  const list = [patterns].flat();
  const call = `tests('${list.join("', '")}')`;
  const paths = new HostPaths(call, new Error().stack);
  const isGo = list.some((pattern) => isGoPattern(paths, pattern));
  checkInput<unknown>(isGo ? goOptionsSchema : optionsSchema, options, call);
  return workloadOf(
    recordIn(null, () => (isGo ? goSuite : nodeSuite)(call, paths, list, options)),
    options,
  );
}

/**
 * Returns the workload of a command that names Go packages. Throws UsageError. Only its tests share the CPU:
 * a stored failure of `tests()` does not name its test, so each of its seeds must run all of them.
 */
export function goPackageTests({ pattern, goArgs }: GoAddress): WorkloadProgram {
  const paths = new HostPaths(pattern, undefined);
  const suite = recordIn(null, () => goSuite(pattern, paths, [pattern], { goArgs }));
  return workloadOf(suite, { goArgs }, { sharesCpu: true });
}

const executors = new WeakMap<World, Executor>();

function workloadOf(suite: TestSuite, options: TestsOptions, { sharesCpu = false } = {}): WorkloadProgram {
  return {
    runtime: 'tests',
    env: suite.env,
    options: { ...options, files: suite.files },
    withoutMachines: { machines: noMachines, clients: 1, nemesis: { faults: [] } },
    prepare: () => suite.prepare?.(),
    create(context) {
      const report = new TestReport(context);
      const run = new TestRun(context, suite.files, report, options.sideBySide ?? false);
      const executor = new Executor(context, suite, run.plan(sharesCpu));
      executors.set(context.world, executor);
      // A test's own failure is reported when the next test may already run.
      context.world.describeWorkload = (origin) =>
        report.isReporting ? [] : describeRunning(executor.executions, origin);
      return {
        checksOwnPhases: true,
        isSuite: !context.settings.injectsFaults,
        run: (...args) => executor.run(...args),
        strategies: (nemesis) => suite.strategies?.(nemesis, context) ?? [],
        recoveryGoals: () => run.recoveryGoals(),
        finish() {
          run.isOver = true;
          executor.finish();
        },
        report() {
          executor.report();
          report.conclude(executor.executions);
        },
        experiment(replay) {
          if (!context.world.hasHadFault || report.isDecided) return;
          const check = new LostDataCheck(
            context,
            report,
            replay,
            ({ world }) => executors.get(world) as Executor,
          );
          check.decide(options.sideBySide !== true);
        },
        activity: () => ({ tests: report.activity(executor.executions) }),
        testWork: () => executor.work(),
        dispose: () => executor.dispose(),
      };
    },
  };
}
