import { describe, expect, it } from 'vitest';
import type { Nemesis } from '../../../../sim/faults/nemesis.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { factsOf, notesOf } from '../../../../sim/trace/summary/notes.ts';
import type { RunInfo } from '../../../../sim/trace/run_info.ts';
import { infoOf, nodeTest, outcomesOf, server, suiteOf } from './suites.ts';

const noFaults = { nemesis: { faults: [] } };
/** Kills the server between the first two tests, which are 250 ms apart. */
const outage = (downMs: number): Scenario => ({
  clients: 1,
  *nemesis(nemesis: Nemesis) {
    yield* nemesis.sleep(100);
    nemesis.kill('api');
    yield* nemesis.sleep(downMs);
    nemesis.restart('api');
  },
});
const files = (api: string, body: string) => ({ 'api.mjs': api, 'a.test.mjs': nodeTest(body) });
const undecidedOf = ({ verdict }: RunInfo) =>
  verdict.checks.flatMap(({ status, detail }) => (status === 'unknown' ? detail?.messageId : []));
const excluding = (test: string): Scenario => ({
  knownFailures: [{ id: 'tests/pass', cause: { test }, reason: 'excluded' }],
});

/** Keeps its names in files, which survive a kill. */
const durable = `const path = '/tmp' + url;
  if (method === 'GET') return fs.existsSync(path) ? 200 : 404;
  if (method === 'DELETE') return fs.rmSync(path, { force: true });
  return fs.existsSync(path) ? 409 : fs.writeFileSync(path, '');`;
const restarts = `const isRestart = fs.existsSync('/tmp/up'); fs.writeFileSync('/tmp/up', '');`;
const fixedFixture = `let isOwn; it('creates', async () => { assert.equal((await call('POST', '/ann')).status, 200); isOwn = true; });
  it('deletes', async () => { assert(isOwn); await call('DELETE', '/ann'); });`;
const createAndRead = `const name = '/' + Math.random();
  it('creates', async () => assert.equal((await call('POST', name)).status, 200));
  it('reads', async () => assert.equal((await call('GET', name)).status, 200));`;

it.each([
  ['fails its file', 'setTimeout(() => assert.ok(false), 500)', ['tests/pass'], []],
  ['may hold', 'setTimeout(() => assert.ok(true), 500)', [], []],
  ['is unchecked if it comes too late', 'setTimeout(() => assert.ok(false), 5000)', [], ['tests/timer-left']],
])('an assertion after its test %s', { tags: 'slow' }, (_, body, ids, notes) => {
  const { verdict, warnings = [] } = infoOf(
    suiteOf({ 'a.test.mjs': nodeTest(`it('forgets', () => { ${body} });`) }, noFaults),
  );
  expect(verdict.violations.map(({ id }) => id)).toEqual(ids);
  expect(warnings.map(({ messageId }) => messageId)).toEqual(notes);
});

describe('tests() under faults', { tags: 'slow' }, () => {
  it('only counts a failure during the faults', () => {
    const info = infoOf(suiteOf(files(server(durable), createAndRead), outage(500)));
    expect(info.verdict.passed).toBe(true);
    expect(notesOf(factsOf(info)).tests).toMatchObject({
      passed: ['a.test.mjs: creates', 'a.test.mjs: reads'],
      failures: 1,
    });
  });

  it.each([404, 429, 500])('fails if a server responds with %i for good after a restart', (status) => {
    const api = server(`if (isRestart) return ${status}; ${durable}`, restarts);
    expect(infoOf(suiteOf(files(api, createAndRead), outage(500))).verdict.violations).toMatchObject([
      { id: 'tests/pass-again' },
    ]);
  });

  it.each([
    [
      'for good',
      'isRestart',
      [{ id: 'tests/pass-again', fields: { text: expect.stringMatching('skipped') } }],
    ],
    ['for a while', 'isRestart && process.uptime() < 3', []],
    ['for good, as it does without faults', 'isRestart || ++count > 3', []],
  ])('judges a test that skips itself after a restart %s', (_, isDown, violations) => {
    const api = server(`return ${isDown} ? 500 : 200;`, `${restarts} let count = 0;`);
    const body = `it('reads', async (t) => { if ((await call('GET').catch(() => {}))?.status !== 200) t.skip(); });`;
    const { verdict } = infoOf(suiteOf(files(api, body), { ...outage(500), durationMs: 6000 }));
    expect(verdict).toMatchObject({ passed: violations.length === 0, violations });
  });

  it('fails if the tests pass again only for a moment', () => {
    const api = server(`if (isRestart && process.uptime() > 4) return 500; ${durable}`, restarts);
    const scenario = suiteOf(files(api, createAndRead), { ...outage(500), recoveryMs: 5000 });
    expect(infoOf(scenario).verdict.violations).toMatchObject([{ id: 'tests/pass-again' }]);
  });

  it('fails if the tests pass only on a lucky series', () => {
    const api = server(
      `return isRestart && ++count % 2 === 0 && Math.abs(count - 30) > 4 ? 500 : 200;`,
      `${restarts} let count = 0;`,
    );
    const body = `it('reads', async () => assert.equal((await call('GET')).status, 200));`;
    const scenario = suiteOf(files(api, body), { ...outage(500), recoveryMs: 5000, recoverWithinMs: 60_000 });
    expect(infoOf(scenario).verdict.violations).toMatchObject([{ id: 'tests/pass-again' }]);
  });

  it('fails on the leftovers of an interrupted test, until the user excludes the tests', () => {
    const project = files(server(durable), `${fixedFixture} it('other', () => call('GET'));`);
    const [violation] = infoOf(suiteOf(project, outage(500))).verdict.violations;
    expect(violation?.details.at(-1)?.fields['line']).toBe(
      "knownFailures: [{ id: 'tests/pass', cause: { test: 'creates' }, reason: 'WHY' }]",
    );
    const knownFailures = ['creates', 'deletes'].flatMap((test) => excluding(test).knownFailures ?? []);
    expect(infoOf(suiteOf(project, { ...outage(500), knownFailures })).verdict.passed).toBe(true);
  });

  it('fails for a test that always fails, until the user excludes it', () => {
    const project = files(server(durable), `${createAndRead} it('never', () => assert.fail());`);
    expect(infoOf(suiteOf(project, outage(500)), 5).verdict.violations).toMatchObject([
      { id: 'tests/pass', cause: { test: 'never' } },
    ]);
    expect(infoOf(suiteOf(project, { ...outage(500), ...excluding('never') })).verdict.passed).toBe(true);
  });

  it('is inconclusive for a test that cannot be repeated, until the user excludes it', () => {
    const once = `it('once', async () => assert.equal((await call('POST', '/ann')).status, 200));`;
    const project = files(server(durable), createAndRead + once);
    const info = infoOf(suiteOf(project, outage(500)));
    expect([info.verdict.violations, undecidedOf(info)]).toEqual([[], ['tests/not-repeatable']]);
    expect(infoOf(suiteOf(project, { ...outage(500), ...excluding('once') })).verdict.passed).toBe(true);
  });

  it.each([
    ['exists', ''],
    ['reaches a machine', `it('t', () => {});`],
  ])('is inconclusive if no test %s', (_, body) => {
    const { verdict } = infoOf(suiteOf(files(server(''), body), outage(500)));
    expect(verdict).toMatchObject({ passed: false, violations: [] });
    expect(verdict.checks.find(({ id }) => id === 'tests/usable')?.status).toBe('unknown');
  });

  it.each([
    ['', [{ id: 'process/no-failure' }]],
    ['.catch(() => {})', []],
  ])("reports a crash of an application in the tests' process (%s)", (handler, violations) => {
    const app = `setInterval(() => fetch('http://api:3000/')${handler}, 50).unref();`;
    const project = { ...files(server(durable), `import './app.mjs'; ${createAndRead}`), 'app.mjs': app };
    expect(infoOf(suiteOf(project, outage(500))).verdict.violations).toMatchObject(violations);
  });

  it('names the running test in the violation of another property', () => {
    const api = server(`if (isRestart && method === 'GET') null.x; ${durable}`, restarts);
    const { violations } = infoOf(suiteOf(files(api, createAndRead), outage(10))).verdict;
    const crash = violations.find(({ id }) => id === 'process/no-failure');
    expect(crash?.details.at(-1)).toMatchObject({ fields: { test: { fields: { name: 'reads' } } } });
  });
});

describe('tests() without faults', { tags: 'slow' }, () => {
  it.each([
    ['await sleep(20);', ['tests/pass']],
    ['', []],
  ])('finds a name that concurrent clients register twice (%s)', (gap, ids) => {
    const api = server(
      `if (method === 'POST' && names.length === 0) { ${gap} names.push(url); } return names.join();`,
    );
    const body = `it('t', async () => { await call('POST', '/ann'); assert.equal((await call('GET')).text, '/ann'); });`;
    const { violations } = infoOf(suiteOf(files(api, body), noFaults, { sideBySide: true })).verdict;
    expect(violations.map(({ id }) => id)).toEqual(ids);
  });

  it('runs each file once and alone, unless `sideBySide` is set', () => {
    const api = server(
      `if (method === 'DELETE') names = []; else names.push(url); await sleep(20); return names.join();`,
    );
    const project = files(
      api,
      `beforeEach(() => call('DELETE')); it('t', async () => assert.equal((await call('POST')).text, '/'));`,
    );
    expect(outcomesOf(infoOf(suiteOf(project, noFaults)))).toMatchObject([{ passed: 1, failed: 0 }]);
    expect(infoOf(suiteOf(project, noFaults, { sideBySide: true })).verdict.violations).toMatchObject([
      { id: 'tests/pass' },
    ]);
  });

  // Two requests can get the same millisecond: https://github.com/the-luap/filadex/pull/21
  it('fails a flaky test at some seeds, replays it exactly, and passes its fixed twin', () => {
    const suiteWith = (order: string) =>
      suiteOf({
        'app.mjs': server(`if (method === 'GET') return names.toSorted((a, b) => ${order})[0].url;
        names.push({ url, id: names.length, createdAt: Date.now() });`),
        'a.test.mjs': nodeTest(`import './app.mjs'; it('lists the newest first', async () => {
        await call('POST', '/old'); await call('POST', '/new');
        assert.equal((await call('GET')).text, '/new'); });`),
      });
    const [flaky, fixed] = [
      suiteWith('b.createdAt - a.createdAt'),
      suiteWith('b.createdAt - a.createdAt || b.id - a.id'),
    ];
    const seeds = Array.from({ length: 30 }, (_, i) => i + 1);
    const failed = seeds.map((seed) => infoOf(flaky, seed)).filter(({ verdict }) => !verdict.passed);
    expect(failed.length).toBeLessThan(seeds.length);
    expect(failed[0]?.verdict.violations).toMatchObject([{ cause: { test: 'lists the newest first' } }]);
    expect(infoOf(flaky, Number(failed[0]?.seed)).digest).toBe(failed[0]?.digest);
    expect(seeds.filter((seed) => !infoOf(fixed, seed).verdict.passed)).toEqual([]);
  });
});
