/** Every scenario has the same fields, whatever its machines run. */
import { join } from 'node:path';
import { describe, expect, expectTypeOf, it } from 'vitest';
import { verbatim } from '../../../sim/base/message.ts';
import {
  type EtcdNemesis,
  type EtcdState,
  mixedRegisters,
  registers,
  type WorkloadClient,
} from '../../../scenarios/api.ts';
import { callback, type Client, etcd, node, run, scenario } from '../../../sim/api/library.ts';
import { runSimTest } from '../../../sim/testing/running_test.ts';
import { project } from '../runtimes/node/project.ts';
import { loader } from '../../../cli/shared/run_selection.ts';
import { hideFailureNotices } from '../testing/quiet_notices.ts';

hideFailureNotices();

const program = () => node(join(project({ 'main.cjs': 'setInterval(() => {}, 1000);' }), 'main.cjs'));

describe.each([
  ['etcd', () => etcd({ members: 1 })],
  ['callback', () => callback(() => ({}), { count: 1 })],
  ['node', program],
])('a scenario of %s', (_, service) => {
  it(
    'has a nemesis that can kill, invariants, liveness properties, goals, a model and a check',
    { tags: 'slow' },
    () => {
      let crashes = -1;
      const { checks, faultSchedule } = run({
        machines: { app: service() },
        durationMs: 1000,
        *nemesis(nemesis) {
          yield* nemesis.sleep(200);
          nemesis.kill(1);
        },
        *workload() {},
        model: { initial: 0, step: (state) => state },
        always: { early: ({ nowMs }) => nowMs < 500 },
        eventually: { late: ({ nowMs }) => nowMs > 1000 },
        sometimes: { 'lost power': ({ summary }) => (crashes = summary.crashes) > 0 },
        check: () => true,
      });
      expect([faultSchedule.map(({ kind }) => kind), crashes]).toEqual([['kill'], 0]);
      expect(Object.fromEntries(checks.map(({ id, status }) => [id, status]))).toMatchObject({
        'always/early': 'violated',
        'eventually/late': 'passed',
        // The workload makes no calls, so the linearizability check has nothing to check.
        'history/linearizability': 'not exercised',
        'scenario/check': 'passed',
      });
    },
  );

  it(
    'is shrunk by simTest, which writes a timeline and leaves the message as it is',
    { tags: 'slow' },
    async () => {
      const failing = {
        machines: { app: service() },
        durationMs: 1000,
        *nemesis() {},
        check: () => 'expected "5 s", got "5000 ms"',
      };
      await expect(
        runSimTest(loader, 'a', { seeds: 1, shrinkAttempts: 2 }, failing, join(project({}), 'a.test.ts')),
      ).rejects.toThrow(
        /expected "5 s", got "5000 ms" \(scenario\/check\)\n[^]*without any fault[^]*report +\S+\.html/,
      );
    },
  );
});

it('injects a bug into an etcd that runs alongside a program', { tags: 'long' }, () => {
  const mixed = scenario({
    machines: { etcd: etcd(), app: program() },
    durationMs: 5000,
    clients: 6,
    workload: registers({ ...mixedRegisters, keys: 1 }),
    // One follower falls behind, so that its local reads are stale.
    *nemesis(nemesis) {
      const leader = yield* nemesis.untilLeader();
      nemesis.partitionOneWay([leader], nemesis.peers(leader).slice(0, 1), ['MsgApp']);
    },
  });
  expect([run(mixed).passed, run(mixed, { bugs: ['local-reads'] }).passed]).toEqual([true, false]);
});

it('runs a scenario that has only a workload on etcd', { tags: 'long' }, async () => {
  const only = { workload: registers(mixedRegisters) };
  expect(run(only).summary.revision).toBeGreaterThan(1);
  // One seed's faults can keep a kind of operation from ever succeeding, so the pass takes several.
  const { summary } = await runSimTest(loader, 'a', { seeds: 3 }, only, join(project({}), 'a.test.ts'));
  expect(summary).toMatch(/3 seeds/);
});

it('names an invalid option as it was written', () => {
  expect(() => run('calm-days', { durationMs: 500 })).toThrow(
    'expected `durationMs` to be a whole number from 1000',
  );
});

it('reports an idle workload besides the result of the check', () => {
  const { violations, checks } = run({
    machines: { a: callback(() => ({})) },
    workload: (client) => client.sleep(1),
    check: () => false,
  });
  expect(violations.map(({ id }) => id)).toEqual(['scenario/check']);
  expect(checks.find(({ id }) => id === 'workload/not-idle')?.status).toBe('unknown');
});

it('infers the client, the nemesis and the services from `machines`', () => {
  scenario({
    workload: (client) => (expectTypeOf(client).toEqualTypeOf<WorkloadClient>(), client.sleep(1)),
    nemesis: (nemesis) => (expectTypeOf(nemesis).toEqualTypeOf<EtcdNemesis>(), nemesis.sleep(1)),
  });
  scenario({
    machines: { db: etcd(), counter: callback(({ number }) => ({ count: number, onMessage() {} })) },
    primary: 'counter',
    workload: (client) => (expectTypeOf(client).toEqualTypeOf<Client>(), client.sleep(1)),
    check({ services }) {
      expectTypeOf(services.db).toEqualTypeOf<EtcdState>();
      expectTypeOf(services.counter[0]?.program?.count).toEqualTypeOf<number | undefined>();
    },
  });
});

it('the results of a test with `finds` state the violation that it found', async () => {
  const twice = scenario({
    machines: { app: callback(() => ({})) },
    durationMs: 100,
    nemesis: { faults: [] },
    check: () =>
      ['app/first', 'app/sought'].map((id) => ({
        id,
        guarantee: id,
        violations: [{ ...verbatim(id), atNs: 0 }],
      })),
  });
  const options = { seeds: 1, finds: 'app/sought' };
  const { tally } = await runSimTest(loader, 'a', options, twice, join(project({}), 'a.test.ts'));
  expect(tally?.findings).toMatchObject([{ id: 'app/sought' }]);
});
