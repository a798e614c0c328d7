/**
 * Boots a test that has not been written yet, without faults. It evaluates the test's own source under the
 * test's file name, so its paths resolve as they will later.
 */
import { dirname, resolve } from 'node:path';
import { parseEnv } from 'node:util';
import { compileFunction } from 'node:vm';
import { UsageError } from '../../sim/base/usage_error.ts';
import { readOpened } from '../../sim/files/opened_file.ts';
import { completeScenario } from '../../sim/load/complete_scenario.ts';
import { redactorOf } from '../../sim/report/redaction.ts';
import { openRun, type Run } from '../../sim/run/run.ts';
import type { Scenario } from '../../sim/run/scenario/scenario.ts';
import { findUnusedData } from '../../sim/run/activity/exercised.ts';
import { readiness } from '../../sim/run/machines/readiness.ts';
import { tcpOf } from '../../sim/run/world/tcp_bridge.ts';
import { go } from '../../sim/runtimes/go/go.ts';
import { node } from '../../sim/runtimes/node/node.ts';
import { withGateway } from '../../sim/services/etcd/gateway/gateway.ts';
import { etcd } from '../../sim/services/etcd/service.ts';
import { httpWorkload } from '../../sim/services/http_workload/workload.ts';
import { postgres } from '../../sim/services/postgres/service.ts';
import { redis } from '../../sim/services/redis/service.ts';
import { SetupError } from '../../sim/services/postgres/setup_error.ts';
import { tests } from '../../sim/services/tests/workload.ts';
import type { Activity, TestFileActivity } from '../../sim/trace/activity.ts';
import { httpStatusOf } from '../../sim/trace/served.ts';
import { withoutColours } from '../../sim/trace/log_formats.ts';
import type { Obstacle } from '../../sim/trace/obstacle.ts';
import type { Listener } from '../../sim/trace/run_info.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import type { TestPlan } from './plan.ts';
import type { TestTarget } from './runner.ts';
import { sourceOf } from './test_source.ts';

/** The stages that a boot can reach, the worst first. */
export const stages = ['rejected', 'exited', 'running', 'listening'] as const;

/** The observations of one boot. Its texts are redacted. */
export interface Boot {
  /** `rejected`: the run did not start, because a setup failed or the program did not compile. */
  readonly stage: (typeof stages)[number];
  /** The program's output, or the reason for the rejection. */
  readonly output: string;
  /** The output of the databases. */
  readonly serverOutput: string;
  readonly exitCode: number | undefined;
  readonly readyMs: number;
  readonly listeners: readonly Listener[];
  /** The distinct statuses of the responses, in ascending order. */
  readonly statuses: readonly number[];
  readonly exercised?: Activity['exercised'];
  readonly testFiles: readonly TestFileActivity[];
  /** The notes on the tests that skip themselves. */
  readonly skips: readonly string[];
  /** The run's warnings, other than its obstacles. */
  readonly warnings: readonly string[];
  /** The databases that the program connected to. */
  readonly calledDatabases: readonly string[];
  readonly obstacles: readonly Obstacle[];
  readonly violations: readonly Violation[];
}

/** The virtual time after which a program without a port is taken for a worker. */
const listenWithinMs = 60_000;
const workloadMs = 4000;

/** `fields` replace those of the test's scenario. */
export function boot(plan: TestPlan, target: TestTarget, fields: object = {}): Boot {
  const path = plan.application.directory.resolve(target.path);
  let run: Run | undefined;
  try {
    const scenario = completeScenario({ ...evaluate(plan, target, path), ...fields }, path);
    // Under a nemesis without faults, tests() would not show whether the tests can be repeated.
    run = openRun({ scenario, seed: '1', faultSchedule: [] });
    const file = run.close();
    const { world } = run;
    const { verdict, activity, obstacles = [], listeners = [], warnings = [], bootMs = 0 } = file.info;
    const own = listeners.filter(({ machine }) => machine === plan.machine);
    const exit = world.exits.find(
      ({ machine, process }) => machine === plan.machine && !process?.includes('#'),
    );
    const outputOf = (isOwn: boolean): string =>
      world.logs.lines
        .filter(({ machine }) => (machine === plan.machine) === isOwn)
        .map(({ text }) => withoutColours(text))
        .join('\n');
    return {
      stage: exit !== undefined ? 'exited' : own.length > 0 ? 'listening' : 'running',
      exitCode: exit?.code,
      readyMs: bootMs,
      listeners: own,
      statuses: statusesOf(run),
      calledDatabases: [...tcpOf(world).everCalled].map((machine) => world.lanes[machine]?.group ?? ''),
      ...redactorOf(
        scenario,
        file,
      )({
        output: outputOf(true),
        serverOutput: outputOf(false),
        obstacles,
        exercised: activity?.exercised,
        testFiles: activity?.tests ?? [],
        skips: warnings.flatMap((note) =>
          note.kind === 'leftOut' && 'file' in note.fields ? note.message : [],
        ),
        warnings: [
          ...warnings
            .map(({ message }) => message)
            .filter((text) => !obstacles.some(({ message }) => text.includes(message))),
          ...findUnusedData(activity ? [activity] : []).map(
            ({ message }) => `the test is inconclusive: ${message}`,
          ),
        ],
        violations: verdict.violations.filter(({ id }) => id !== readiness.id),
      }),
    };
  } catch (error) {
    run?.dispose();
    if (!(error instanceof UsageError)) throw error;
    return {
      stage: 'rejected',
      output: error.message,
      serverOutput: error.message,
      exitCode: undefined,
      readyMs: 0,
      listeners: [],
      statuses: [],
      testFiles: [],
      skips: [],
      warnings: [],
      calledDatabases: [],
      obstacles: error instanceof SetupError ? error.obstacles : [],
      violations: [],
    };
  }
}

/** Returns the test's scenario, changed so that a wrong port or a failing program ends the run early. */
function evaluate(plan: TestPlan, target: TestTarget, path: string): object {
  const probing = (options: object = {}): object =>
    'ready' in options
      ? { ...options, restart: 'never', ready: { port: true, withinMs: listenWithinMs } }
      : options;
  let scenario = {};
  const names = {
    etcd: () => withGateway(etcd()),
    postgres,
    redis,
    httpWorkload,
    tests,
    parseEnv,
    node: (program: string, options?: object) => node(program, probing(options)),
    go: (program: string, options?: object) => go(program, probing(options)),
    read: (file: string) => readOpened(resolve(dirname(path), file), String),
    simTest(_: string, { machines, primary, workload }: Scenario) {
      scenario = { machines, primary, workload, durationMs: workloadMs, recoveryMs: 0 };
    },
  };
  const { body } = sourceOf(plan, target);
  compileFunction(body, Object.keys(names), { filename: path })(...Object.values(names));
  return scenario;
}

function statusesOf({ history }: Run): number[] {
  const statuses = history.flatMap(
    ({ outcome }) => (outcome.status === 'ok' && httpStatusOf(outcome.output)) || [],
  );
  return [...new Set(statuses)].sort((a, b) => a - b);
}

/** Counts the tests of the files in which every test works without faults. */
export function usableTestsOf(files: readonly TestFileActivity[]): number {
  return files.flatMap((file) => (file.tests.some(({ failed }) => failed > 0) ? [] : file.tests)).length;
}
