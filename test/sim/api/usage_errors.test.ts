/** Common usage errors. None may pass, and each is reported in one line with its source location. */
import { join } from 'node:path';
import { types } from 'node:util';
import { describe, expect, it } from 'vitest';
import * as api from '../../../scenarios/api.ts';
import type { WorkloadClient } from '../../../sim/services/etcd/workload/scenario.ts';
import {
  callback,
  type Client,
  etcd,
  node,
  run,
  type Scenario,
  scenario,
  type Script,
  script,
  unique,
} from '../../../sim/api/library.ts';
import { runSimTest } from '../../../sim/testing/running_test.ts';
import { runUserScript } from '../../../sim/world/script.ts';
import { project, simulated } from '../runtimes/node/project.ts';
import { detcdHere, detcdIn } from '../../cli/run_here.ts';
import { sample } from '../../support/runs.ts';
import { loader } from '../../../cli/shared/run_selection.ts';

const usual = "name: 'mine', clients: 1, durationMs: 100, *nemesis() {}";

const ran = (text: string) =>
  detcdHere(
    'run',
    join(project({ 'a.mjs': `import { callback, etcd } from 'detcd'; ${text}` }), 'a.mjs'),
    '--no-out',
  );

it.each([
  ["*workload(client) { client.put('a', '1'); }", 'put(...) does nothing without yield*'],
  ["*workload({ etcd }) { for (;;) etcd.get('a'); }", 'get(...) does nothing without yield*'],
  [
    "durationMs: 5000, *workload(client) { client.put('a', '1'); for (;;) yield* client.get('a'); }",
    'put(...) does nothing without yield*',
  ],
  ["*workload(client) { yield client.put('a', '1'); }", 'put(...) does nothing without yield*'],
  [
    '*workload() {}, *nemesis(nemesis) { nemesis.sleep(100); nemesis.crash(1); }',
    'sleep(...) does nothing without yield*',
  ],
  ['*nemesis(nemesis) { yield nemesis.crash(1); }', 'no yield before any other'],
  ['*setup(client) { function* fill() {} yield fill(); }', 'write yield* before a call that waits'],
  ['*setup(client) { function* fill() {} fill(); }', 'fill(...) does nothing without yield*'],
  ["async workload(client) { await client.put('a', '1'); }", "or nodeWorkload('./clients.ts')"],
  ["*workload({ etcd }) { yield* etcd.put('a', Buffer.from('1')); }", 'put(...): expected text'],
  ["*workload(client) { yield* client.put('a', 1); }", 'put(...): expected text, found 1'],
  ["*workload({ etcd }) { yield* etcd.put('a', '1', { leas: 5n }); }", '`leas`. Did you mean lease?'],
  ["*workload({ etcd }) { yield* etcd.put('a', '1', { lease: 'x' }); }", '`lease` to be a bigint'],
  ["*workload({ etcd }) { yield* etcd.get('a', { serialisable: true }); }", 'Did you mean serializable?'],
  ["*workload({ etcd }) { yield* etcd.get('a', { revision: 'x' }); }", '`revision` to be a number'],
  ["*workload({ etcd }) { yield* etcd.watch({ key: 'a', prevKv: true }); }", 'unknown field `prevKv`'],
  [
    "*workload({ etcd }) { yield* etcd.txn({ compare: [], failure: [], success: [{ kind: 'put', put: { key: 'a', vaule: '1' } }] }); }",
    'unknown field `success[0].put.vaule`',
  ],
  ["*workload(client) { yield* client.get('a', { serializable: true }); }", 'get(...): expected no options'],
  ['machines: { etcd: etcd({ prevote: false }) }', 'unknown field `prevote`. Did you mean preVote?'],
  [
    "machines: { etcd: etcd({ quotaBytes: '1 MB' }) }",
    '`quotaBytes` to be a whole number from 1, found "1 MB"',
  ],
  [
    "machines: { etcd: etcd({ autoCompaction: { mode: 'periodic' } }) }",
    '`autoCompaction.ms` to be a whole number from 1',
  ],
])('%s', (fields, message) => {
  const { err, code } = ran(`export default { ${usual},\n${fields} }`);
  expect(err).toMatch(/^\S+a\.mjs:2\b.*\n$/);
  expect([code, err]).toEqual([2, expect.stringContaining(message)]);
});

it('a scenario without a default export is rejected', () => {
  expect(ran(`\nexport const mine = { ${usual}, *workload() {} }`).err).toMatch(
    /a\.mjs:2: .*add `export default mine;`/,
  );
});

it.each(sample(['', 'machines: { a: callback(() => ({})) },'], 2))(
  'calling a helper method without yield* is a usage error: %s',
  { tags: 'slow' },
  (system) => {
    const busy = system === '' ? "client.put('a', '1')" : 'client.request(1, {})';
    const text = (star: string): string =>
      `const helpers = { *work(client) { yield* ${busy}; } };
    export default { ${usual}, ${system} *workload(client) { ${star} helpers.work(client); yield* client.sleep(5); } }`;
    expect(ran(text(''))).toMatchObject({
      code: 2,
      err: expect.stringContaining('work(...) does nothing without yield*'),
    });
    expect(ran(text('yield*')).code).not.toBe(2);
  },
);

it('simTest also reports a missing yield*', async () => {
  const mine = scenario({
    name: 'mine',
    machines: { etcd: etcd({ members: 1 }) },
    clients: 1,
    durationMs: 100,
    nemesis: (nemesis) => nemesis.sleep(1),
    *workload(client) {
      client.put('a', '1');
      yield* client.sleep(1);
    },
  });
  await expect(runSimTest(loader, 'a', { seeds: 1 }, mine, join(project({}), 'a.test.ts'))).rejects.toThrow(
    /usage_errors\.test\.ts:\d+:\d+: put\(...\) does nothing without yield\*/,
  );
});

it(
  'one missing yield* before a recipe or helper is reported among correct calls',
  { tags: 'slow' },
  async () => {
    const fill = script(function* fill(client: WorkloadClient): Script {
      yield* client.put('a', '1');
    });
    const tried = (forgotten: string): Promise<unknown> => {
      const mine = scenario({
        name: 'mine',
        machines: { etcd: etcd({ members: 1 }) },
        clients: 1,
        durationMs: 5000,
        nemesis: { faults: [] },
        *workload(client) {
          const session = yield* api.openSession(client.etcd, 5, 4000);
          if (session.status !== 'ok') throw new Error('no session');
          const mutex = new api.Mutex(session.value, api.bytes('lock'));
          const made = { lock: mutex.lock(1000), fill: fill(client), close: session.value.close(1000) };
          for (const [name, each] of Object.entries(made)) if (name !== forgotten) yield* each;
        },
      });
      return runSimTest(loader, 'a', { seeds: 1 }, mine, join(project({}), 'a.test.ts'));
    };
    await tried('');
    for (const name of ['lock', 'fill', 'close'])
      await expect(tried(name)).rejects.toThrow(
        new RegExp(`usage_errors.test.ts:\\d+:\\d+: ${name}\\(...\\) does nothing`),
      );
  },
);

it('every generator that detcd/etcd exports, including methods, detects a missing yield*', () => {
  const functions = Object.values<unknown>(api).filter((each) => typeof each === 'function');
  expect(functions.filter((each) => types.isGeneratorFunction(each))).toEqual([]);
  const methods = functions.flatMap((recipe) =>
    Object.entries(Object.getOwnPropertyDescriptors(recipe.prototype ?? {}))
      .filter(([, { value }]) => types.isGeneratorFunction(value))
      .map(([name]) => ({ recipe, name })),
  );
  expect(methods.length).toBeGreaterThan(20);
  for (const { recipe, name } of methods) {
    const instance = Reflect.construct(recipe, ['a', 'b']);
    expect(() => runUserScript({}, () => void instance[name]({}, {})).next()).toThrow(
      `${name}(...) does nothing`,
    );
  }
  const forgetting = runUserScript({}, function* () {
    api.publish({} as api.EtcdClient, api.bytes('a'), new Map());
    yield* [];
  });
  expect(() => forgetting.next()).toThrow('publish(...) does nothing');
});

/** A store that loses its writes, with a correct model. */
const lossyStore = (more: string): string => `const no = Symbol.for('detcd: impossible');
  const step = (now, { value }, output) => value ?? (output === undefined || output === now ? now : no);
  export default { ${usual}, machines: { a: callback(() => ({ onRequest: (_, respond) => respond(undefined) })) }, model: { initial: null, step },
    *workload(client) { yield* client.sleep(50); yield* client.request(1, { value: 1 }); yield* client.request(1, {}); }, durationMs: 1000,
    ${more} }`;

/** The output folds every violation but the first. */
const anyHistory = 'model: { initial: null, step: (now) => now }';

const protocolErrors: readonly (readonly [fields: string, message: string])[] = [
  ['', '(history/linearizability)'],
  [
    'model: { initial: null, step: () => Promise.resolve(null) }',
    'a.mjs:5: expected `model.step` to return the next state, or `impossible`, found a Promise',
  ],
  ['model: { initial: null, step: () => {} }', 'found undefined'],
  ['model: { initial: null, step: (now, { value }, output) => value ?? output === now }', 'found false'],
  ['model: { initial: null, step: async () => null }', 'found an async function'],
  ["alwyas: { a: () => 'bad' }", 'a.mjs:5: unknown field `alwyas`. Did you mean always?'],
  [`${anyHistory}, always: { a: () => 7 }`, 'it returned 7'],
  [`${anyHistory}, check: () => Promise.resolve()`, 'it returned a Promise'],
  [`${anyHistory}, check: () => [{ id: 'a', violations: ['bad'] }]`, '(scenario/check'],
  ['*workload(client) { yield* client.request(1, {}, { timeout: 5 }); }', 'Did you mean timeoutMs?'],
  [
    "machines: { a: callback(({ disk }) => disk.write('a', { a: 1 })) }",
    'expected a string or bytes as file contents',
  ],
];

it.each(sample(protocolErrors, 5))('a callback protocol fails with %s', { tags: 'slow' }, (more, message) => {
  const { code, out, err } = ran(lossyStore(more));
  expect([code === 0, out + err]).toEqual([false, expect.stringContaining(message)]);
});

it('a check that is written so that it could never fail is reported', () => {
  const folder = project({ 'a.js': "console.log('did', { n: 1 }); console.log('did', { n: 1 });" });
  const violations = (check: NonNullable<Scenario['check']>) =>
    run({ machines: { a: node(join(folder, 'a.js')) }, *nemesis() {}, check }).violations;
  expect(
    violations(({ logs }) => {
      unique(logs('did'), 'n');
    }),
  ).toMatchObject([{ messageId: 'scenario/duplicate' }]);
  expect(violations(({ logs }) => unique(logs('did')))[0]?.message).toContain('whole log records');
  expect(() => violations(function* () {} as never)).toThrow('nor function*');
});

it('a syntax error is reported with its line, and File and Event use the machine’s clock', () => {
  expect(() => simulated({ 'a.cjs': '\nlet = = 1' })).toThrow(/a\.cjs:2: Unexpected token/);
  const stamps =
    "console.log(new File([], 'a').lastModified - Date.now(), new Event('a').timeStamp - performance.now())";
  expect(simulated({ 'a.js': stamps }).lines).toEqual(['0 0']);
});

it.each([
  ['machines: { s: callback(() => ({ onMessage: 3 })) }', '`onMessage` to be a function, found 3'],
  [
    "machines: { s: callback(() => ({})) }, nemesis: { faults: ['service'] }",
    'no targeted service has faults of its own',
  ],
  ["*workload() {}, nemesis: { machines: ['z'] }", '`nemesis.machines`: there is no machine "z"'],
])('names the field during the run: %s', { tags: 'long' }, (fields, message) => {
  const text = `import { callback } from 'detcd'; export default { durationMs: 1000, ${fields} }`;
  const { err, code } = detcdIn(project({ 'a.mjs': text }), 'run', './a.mjs', '--no-out');
  expect([code, err]).toEqual([2, expect.stringContaining(message)]);
});

it("a test's trace replays from the CLI once a file names its scenario", { tags: 'long' }, () => {
  const folder = project({
    'idle.mjs': "export default { name: 'idle', durationMs: 1000, *workload() {} };",
  });
  run({ name: 'idle', durationMs: 1000, *workload() {} }).save(folder);
  expect(detcdIn(folder, 'replay', 'trace.detcd').err).toContain('was recorded by a test');
  expect(detcdIn(folder, 'replay', 'trace.detcd', '--scenario', './idle.mjs').out).toContain('identical');
});

it('a test file is not mistaken for a scenario', { tags: 'long' }, () => {
  const folder = project({ 'a.test.mjs': "import { test } from 'node:test'; test('plain', () => {});" });
  expect(detcdIn(folder, 'run', './a.test.mjs').err).toContain('declares no simTest');
});

describe.each([
  ['etcd', {}],
  ['a callback program', { machines: { a: callback(() => ({})) } }],
])('client.log on %s', (_, machines) => {
  it.each([
    [5, 'expected an object'],
    [{ text: 5 }, 'has its own `text`'],
    [{ later: () => 1 }, 'the fields of client.log()'],
  ])('rejects the fields %j with the line of the call', (fields, message) => {
    function* workload(client: Pick<Client, 'log' | 'sleep'>): Script {
      client.log('seen', fields as object);
      yield* client.sleep(1);
    }
    const attempt = (): unknown => run({ ...machines, workload, durationMs: 1000 });
    expect(attempt).toThrow(message);
    expect(attempt).toThrow(/usage_errors\.test\.ts:\d+/);
  });
});
