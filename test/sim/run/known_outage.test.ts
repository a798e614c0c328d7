/** Tests runs in which a known failure keeps a process down after the faults. */
import { describe, expect, it } from 'vitest';
import { nsPerSecond } from '../../../core/limits.ts';
import {
  callback,
  type Client,
  type KnownFailure,
  node,
  run,
  type Scenario,
} from '../../../sim/api/library.ts';
import { entriesFor } from '../../../sim/run/verdict/known_failures.ts';
import { project } from '../runtimes/node/project.ts';

const server = { onRequest: (_: unknown, respond: (value: number) => void) => respond(1) };

/** After its first start, it crashes in the next `crashes` ones. It then serves only if `serves`. */
const store = (crashes = Infinity, serves = true) =>
  callback(
    ({ disk }) => {
      const starts = Number(disk.readText('starts') ?? 0);
      disk.write('starts', String(starts + 1));
      if (starts > 0 && starts <= crashes) throw new Error('the lock file exists');
      return starts === 0 || serves ? server : { onRequest() {} };
    },
    { count: 1, sharesVariables: true },
  );

const scenarioWith = (more: Scenario = {}): Scenario => ({
  machines: { store: store() },
  primary: 'store',
  durationMs: 2000,
  recoveryMs: 1000,
  clients: 1,
  *nemesis(nemesis) {
    yield* nemesis.sleep(1000);
    nemesis.kill('store');
  },
  *workload(client: Client) {
    for (;;) {
      yield* client.request(1, { op: 'read' }, { timeoutMs: 200 });
      yield* client.sleep(100);
    }
  },
  ...more,
});

const lock = { reason: 'ticket 1', id: 'process/no-failure', fields: { text: '*lock file*' } };
const idsOf = (scenario: Scenario, knownFailures: KnownFailure[] = [lock]) =>
  run(scenario, { knownFailures }).violations.map(({ id }) => id);
const printedFor = (scenario: Scenario): KnownFailure[] =>
  entriesFor(run(scenario).violations).map((entry) => ({ reason: 'r', ...entry }));

describe('a known crash at every start', () => {
  it('excuses the failed recovery, and ends the run before the deadline', { tags: 'slow' }, () => {
    const scenario = scenarioWith({
      eventually: { 'it is back': () => false },
    });
    const [failed, excused] = [run(scenario), run(scenario, { knownFailures: [lock] })];
    expect(failed.summary.virtualNs).toBeGreaterThan(30 * nsPerSecond);
    expect(excused.summary.virtualNs).toBeLessThan(15 * nsPerSecond);
    expect(excused.violations).toEqual([]);
    expect(excused.checks).toContainEqual(
      expect.objectContaining({ id: 'eventually/it is back', status: 'known failure' }),
    );
  });

  it('leaves a final check and another crash failing', () => {
    expect(idsOf(scenarioWith({ check: () => 'a job is missing' }))).toEqual(['scenario/check']);
    const other = callback(
      ({ after }) => {
        after(1500, () => JSON.parse('{'));
        return {};
      },
      { count: 1 },
    );
    const { violations } = run(scenarioWith({ machines: { store: store(), other } }), {
      knownFailures: [lock],
    });
    expect(violations[0]?.fields).toMatchObject({ machine: 'other', name: 'SyntaxError' });
  });
});

it(
  'ends early for the printed entry of a process that keeps giving up, but not for another exit',
  { tags: 'slow' },
  () => {
    const exiting = (code: number): Scenario => {
      const folder = project({
        'store.cjs': `const fs = require('fs');
        if (fs.existsSync('/lock')) process.exit(${code});
        fs.writeFileSync('/lock', '');
        require('http').createServer((_, response) => response.end()).listen(80);`,
      });
      return scenarioWith({
        machines: { store: node(`${folder}/store.cjs`) },
        *workload(client: Client) {
          for (;;) {
            yield* client.fetch('http://store/');
            yield* client.sleep(100);
          }
        },
      });
    };
    const knownFailures = printedFor(exiting(3));
    expect(knownFailures).toMatchObject([{ subject: 'process:crashLoop' }]);
    const { passed, summary } = run(exiting(3), { knownFailures });
    expect([passed, summary.virtualNs < 15 * nsPerSecond]).toEqual([true, true]);
    expect(run(exiting(4), { knownFailures }).passed).toBe(false);
  },
);

it('checks the recovery if the process comes back after its known crash', () => {
  expect(idsOf(scenarioWith({ machines: { store: store(2) } }))).toEqual([]);
  expect(idsOf(scenarioWith({ machines: { store: store(2, false) } }))).toEqual(['workload/serves-again']);
});

it('checks the recovery if the process also crashes without faults', () => {
  const sidecar = callback(
    () => {
      throw new Error('the lock file exists');
    },
    { count: 1 },
  );
  expect(idsOf(scenarioWith({ machines: { store: store(0, false), sidecar } }))).toEqual([
    'workload/serves-again',
  ]);
});

it('prints an entry with what follows, which excuses that only in a run with its failure', () => {
  const scenario = scenarioWith({ check: () => 'a job is missing' });
  const entries = printedFor(scenario);
  expect(entries).toMatchObject([{ consequences: expect.arrayContaining(['scenario/check']) }]);
  expect(run(scenario, { knownFailures: entries }).passed).toBe(true);
  expect(idsOf({ ...scenario, machines: { store: store(0) } }, entries)).toEqual(['scenario/check']);
});
