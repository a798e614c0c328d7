import { describe, expect, it } from 'vitest';
import { runScenario } from '../../../../sim/run/run.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { caseOf, requestOfCase } from '../../../../sim/search/replays.ts';
import type { RunInfo } from '../../../../sim/trace/run_info.ts';
import { infoOf, nodeTest, outcomesOf, server, suiteOf } from './suites.ts';

/** Restarts the server between the test's write and its read, which are a second apart. */
const restart = (how: 'kill' | 'crash', downMs = 50): Scenario => ({
  clients: 1,
  *nemesis(nemesis) {
    yield* nemesis.sleep(500);
    nemesis[how]('api');
    yield* nemesis.sleep(downMs);
    nemesis.restart('api');
  },
});
const top = `const isRestart = fs.existsSync('/tmp/up'); fs.writeFileSync('/tmp/up', '');`;
const inMemory = `if (method === 'PUT') names.push(url); return names.includes(url) ? 'found' : 404;`;
const onDisk = `if (method === 'PUT') fs.writeFileSync('/tmp' + url, ''); return fs.existsSync('/tmp' + url) ? 'found' : 404;`;
const sleep = 'await new Promise((resolve) => setTimeout(resolve, 1000));';
const writeAndRead = (read = "(await call('GET', name)).text") =>
  `it('reads', { timeout: 5000 }, async () => {
    const name = '/' + Math.random(); await call('PUT', name); ${sleep}
    assert.equal(${read}, 'found'); });`;
const readInHook = (method = 'GET') =>
  `const name = '/' + Math.random(); it('writes', async () => { await call('PUT', name); ${sleep} });
  after(async () => assert.equal((await call('${method}', name)).text, 'found'));`;
const scenarioOf = (api: string, body: string, fields: Scenario) =>
  suiteOf({ 'api.mjs': server(api, top), 'a.test.mjs': nodeTest(body) }, fields);

const lost = [{ id: 'tests/no-lost-data', cause: { test: 'reads' }, location: { line: 8 } }];

/** Returns the ids of the notes of a run, which must pass although a test has failed in it. */
function notesOf(info: RunInfo) {
  expect(info.verdict).toMatchObject({ passed: true, violations: [] });
  expect(outcomesOf(info).some(({ failed }) => failed > 0)).toBe(true);
  return (info.warnings ?? []).map(({ messageId }) => messageId).filter((id) => id?.startsWith('tests/'));
}

describe('a server that forgets a write', { tags: 'slow' }, () => {
  it.each([
    ['gets a 404', restart('kill')],
    ['meets a half-open connection', restart('crash')],
    ['is refused', restart('kill', 1000)],
  ])('fails the test whose read %s', (_, fields) => {
    expect(infoOf(scenarioOf(inMemory, writeAndRead(), fields)).verdict.violations).toMatchObject(lost);
  });

  it.each([
    ['at once', restart('kill')],
    ['after an outage', restart('kill', 1000)],
  ])('fails the test whose read gets a 500 %s', (_, fields) => {
    const { verdict } = infoOf(scenarioOf(inMemory.replace('404', '500'), writeAndRead(), fields));
    expect(verdict.violations).toMatchObject(lost);
  });

  it.each(['404', '500'])('fails the file whose hook gets a %s', (status) => {
    const { verdict } = infoOf(scenarioOf(inMemory.replace('404', status), readInHook(), restart('kill')));
    expect(verdict.violations).toMatchObject([{ id: 'tests/no-lost-data', cause: { test: '' } }]);
  });

  it('is named as unchecked if a hook reads with a POST', () => {
    const info = infoOf(scenarioOf(inMemory, readInHook('POST'), restart('kill')));
    expect(notesOf(info)).toEqual(['tests/unexplained-answer']);
  });

  it('fails a test that reads at once, on the connection of its write', () => {
    const body = writeAndRead().replace(sleep, '');
    const fields: Scenario = {
      clients: 1,
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        yield* nemesis.untilBoundary({ machine: 'api', kind: 'send' });
        nemesis.kill('api');
      },
    };
    expect(infoOf(scenarioOf(inMemory, body, fields)).verdict.violations).toMatchObject(lost);
  });

  it('fails a test that uses node:http', () => {
    const read = `await new Promise((resolve, reject) => process.getBuiltinModule('http').get('http://api:3000' + name, (body) => body.toArray().then(String).then(resolve)).on('error', reject))`;
    const { verdict } = infoOf(scenarioOf(inMemory, writeAndRead(read), restart('kill')));
    expect(verdict.violations).toMatchObject(lost);
  });

  it('is named as unchecked if the test reads with a POST', () => {
    const body = writeAndRead("(await call('POST', name)).text");
    expect(notesOf(infoOf(scenarioOf(inMemory, body, restart('kill'))))).toEqual([
      'tests/unexplained-answer',
    ]);
  });

  it('fails alike in a replay of the fault schedule', () => {
    const scenario = scenarioOf(inMemory, writeAndRead(), restart('kill'));
    const info = infoOf(scenario);
    const replayed = runScenario(requestOfCase({ scenario, seed: '1' }, caseOf(info))).info;
    expect(replayed).toMatchObject({ digest: info.digest, verdict: { violations: lost } });
  });

  it('passes with the line that the failure prints', () => {
    const [violation] = infoOf(scenarioOf(inMemory, writeAndRead(), restart('kill'))).verdict.violations;
    // oxlint-disable-next-line typescript/no-implied-eval
    const declared = new Function(`return { ${violation?.details.at(-1)?.fields['line'] as string} }`)();
    const fields = { ...restart('kill'), ...(declared as Scenario) };
    expect(notesOf(infoOf(scenarioOf(inMemory, writeAndRead(), fields)))).toEqual([]);
  });
});

describe('a server that keeps its data', { tags: 'slow' }, () => {
  const notesWith = (api: string, body = writeAndRead(), fields = restart('kill')) =>
    notesOf(infoOf(scenarioOf(api, body, fields)));
  const warmsUp = `if (method === 'GET' && isRestart && process.uptime() < 3) return 'old'; ${onDisk}`;

  it('passes if a read is refused', () => {
    expect(notesWith(onDisk, writeAndRead(), restart('kill', 1000))).toEqual([]);
  });

  it('passes if a read gets a 500 during an outage', () => {
    expect(notesWith(warmsUp.replace("'old'", '500'))).toEqual([]);
  });

  it('passes if the first reads after the recovery get a 500, as on dead connections', () => {
    // A write replaces the connections, so the control passes.
    const api = `globalThis.dead ??= isRestart ? 10 : 0; if (method === 'PUT') dead = 0;
      if (dead-- > 0) return 500; ${onDisk}`;
    expect(notesWith(api)).toEqual(['tests/unexplained-answer']);
  });

  it("passes if a hook's read is refused or stale", () => {
    expect(notesWith(onDisk, readInHook(), restart('kill', 1000))).toEqual([]);
    expect(notesWith(warmsUp, readInHook())).toEqual(['tests/stale-answer']);
  });

  it('gets one note for its stale answers', () => {
    expect(notesWith(warmsUp)).toEqual(['tests/stale-answer']);
  });

  it('passes if the assertion is about the first of two reads', () => {
    const read = "[await call('GET', name), await call('GET', name)][0].text";
    expect(notesWith(warmsUp, writeAndRead(read))).toEqual(['tests/stale-answer']);
  });

  it('passes if the data expires during the wait', () => {
    const api = `const file = fs.statSync('/tmp' + url, { throwIfNoEntry: false });
      if (Date.now() - file?.mtimeMs > 5000) return 404; ${warmsUp}`;
    expect(notesWith(api)).toEqual(['tests/unexplained-answer']);
  });

  it('passes if it has rejected a write that the test does not check', () => {
    const api = `if (method === 'PUT' && isRestart && process.uptime() < 3) return 409; ${onDisk}`;
    expect(notesWith(api)).toEqual(['tests/unexplained-answer']);
  });

  it('passes if a test reads what an interrupted one has left', () => {
    const api = `if (method === 'PUT') fs.appendFileSync('/tmp/list', 'a');
      if (method === 'DELETE') fs.writeFileSync('/tmp/list', '');
      return fs.readFileSync('/tmp/list', 'utf8');`;
    const body = `it('lists', async () => { await call('PUT'); ${sleep}
      const { text } = await call('GET'); await call('DELETE'); assert.equal(text, 'a'); });`;
    const scenario = suiteOf({ 'api.mjs': server(api), 'a.test.mjs': nodeTest(body) }, restart('kill', 1000));
    expect(notesOf(infoOf(scenario))).toEqual(['tests/unexplained-answer']);
  });
});
