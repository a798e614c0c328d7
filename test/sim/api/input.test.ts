import { expect, it } from 'vitest';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { etcd, UsageError } from '../../../sim/api/browser.ts';

function errorOf(attempt: () => unknown): UsageError {
  try {
    attempt();
  } catch (error) {
    if (error instanceof UsageError) return error;
    throw error;
  }
  throw new Error('it was accepted');
}

const holds = (): boolean => true;
const service = { kind: 'mine', members: 1, create: () => ({}) };

it.each([
  [{ duration: 5 }, ['duration'], 'unknown field `duration`. Did you mean durationMs?'],
  [{ links: { losPer10k: 1 } }, ['links', 'losPer10k'], 'Did you mean lossPer10k?'],
  [{ links: { lossPer10k: 0.5 } }, ['links', 'lossPer10k'], 'a whole number from 0 to 10000, found 0.5.'],
  [
    { eventually: { 'is up': { hold: holds } } },
    ['eventually', 'is up', 'hold'],
    '`eventually["is up"].hold`. Did you mean holds?',
  ],
  [{ eventually: { up: { holds, withinMs: '1\n' } } }, ['eventually', 'up', 'withinMs'], 'found "1\\n".'],
  [{ sometimes: [{ goal: 'a' }] }, ['sometimes'], "`sometimes` to be goals by name, such as { 'a crash': ("],
  [
    { sometimes: { a: 'reportd' } },
    ['sometimes', 'a'],
    "`sometimes.a` to be a plain function, or 'reported'",
  ],
  [{ nemesis: { nonsense: 1 } }, ['nemesis', 'nonsense'], 'The fields are '],
  [{ model: { inital: 0, step: holds } }, ['model', 'inital'], 'Did you mean initial?'],
  [{ consistency: 'strong' }, ['consistency'], 'to be "linearizable" or "sequential", found "strong".'],
  [{ machines: {} }, ['machines'], 'at least one service'],
  [{ machines: { etcd } }, ['machines', 'etcd'], 'found a function.'],
  [{ machines: { 'a b': service } }, ['machines', 'a b'], 'Expected a host name.'],
  [{ machines: { a: { program: './a.js' } } }, ['machines', 'a'], 'to be a service, such as'],
  [{ machines: { a: { ...service, fault: [] } } }, ['machines', 'a', 'fault'], 'Did you mean faults?'],
])('the scenario %j is rejected at %j', (given, path, message) => {
  expect(errorOf(() => completeScenario(given, 'a.ts'))).toMatchObject({
    path,
    message: expect.stringContaining(message),
  });
});

it.each([
  [{ quotaBytes: 'nonsense' }, 'expected `quotaBytes` to be a whole number from 1, found "nonsense".'],
  [
    { autoCompaction: { mode: 'daily' } },
    'expected `autoCompaction.mode` to be "off", "periodic" or "revision", found "daily".',
  ],
  [
    { autoCompaction: { mode: 'revision', revision: 5 } },
    'unknown field `autoCompaction.revision`. Did you mean revisions?',
  ],
  [{ knobs: 'random' }, 'expected `knobs` to be "drawn" or an object, found "random".'],
  [{ knobs: { pageByte: 512 } }, 'unknown field `knobs.pageByte`. Did you mean pageBytes?'],
])('etcd(%j) is rejected', (options, message) => {
  expect(errorOf(() => etcd(options as object)).message).toBe(`etcd(): ${message}`);
});

it('fills in the defaults', () => {
  expect(completeScenario({ *workload() {} }, 'tests/My_Store.test.ts')).toMatchObject({
    name: 'my-store',
    seedPrefix: '',
    machines: { etcd: { kind: 'etcd', members: 3 } },
    clients: 3,
    durationMs: 20_000,
  });
  expect(completeScenario({ machines: { service } }, 'a.ts').clients).toBe(0);
});
