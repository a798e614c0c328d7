/** The shortcut of a workload's `fetch` must behave like Node's. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { clientLogs } from '../../../../scenarios/workloads/client_logs.ts';
import { node, nodeWorkload, run, type Scenario } from '../../../../sim/api/library.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { openRun, runScenario } from '../../../../sim/run/run.ts';
import { root } from '../../../tidy/sources.ts';
import { project, simulated } from './project.ts';

const casesFile = join(import.meta.dirname, 'testdata/fetch_cases.cjs');

/** It responds with the client's port, except at the paths below. */
const server = `let sent = 0;
  require('http').createServer({ keepAliveTimeout: 10000 }, async ({ url, socket }, response) => {
    if (url === '/stall') response.write('a');
    else if (url === '/sent') response.end(String(sent));
    else if (url === '/flood')
      for (; sent < 500; sent++) await new Promise((resolve) => response.write(Buffer.alloc(65536), resolve));
    else if (url !== '/hang') response.end(String(socket.remotePort));
  }).listen(80);`;

/** Returns a scenario whose workload is the body of an async function, and logs its value. */
function scenarioWith(body: string): Scenario {
  const folder = project({
    'server.cjs': server,
    'cases.cjs': readFileSync(casesFile, 'utf8'),
    'clients.cjs': `module.exports = async (client) => client.log('result', { value: await (async () => { ${body} })() });`,
  });
  return {
    machines: { server: node(join(folder, 'server.cjs')) },
    workload: nodeWorkload(join(folder, 'clients.cjs')),
    clients: 1,
    durationMs: 400_000,
    nemesis: { faults: [] },
  };
}

function evaluate(body: string, fields: Scenario = {}): unknown {
  let value: unknown;
  run({
    ...scenarioWith(body),
    check: (state) => void (value = Object(clientLogs(state)[0]?.data).value),
    ...fields,
  });
  return value;
}

it('it sends and returns the same as the real fetch', { tags: 'long' }, () => {
  const script = `require(process.argv[1]).observe().then((all) => process.stdout.write(JSON.stringify(all), () => process.exit()));`;
  const real: unknown = JSON.parse(
    execFileSync(process.execPath, ['-e', script, casesFile], { encoding: 'utf8' }),
  );
  expect(evaluate(`return require('./cases.cjs').observe();`)).toEqual(real);
});

const countDispatches = `let count = 0;
  require('diagnostics_channel').subscribe('undici:request:create', () => count++);`;

describe.for([
  ['the shortcut', '{}', 0],
  ['undici', `{ redirect: 'follow' }`, 1],
] as const)('a request through %s', { tags: 'slow' }, ([, init, dispatches]) => {
  const prelude = `const open = (path) => fetch('http://server' + path, ${init});
    const get = async (path) => (await open(path)).text(), startMs = Date.now();
    const fail = (path) => get(path).catch(({ cause }) => [cause.code, Math.round((Date.now() - startMs) / 10000) * 10]);`;

  it('takes that way', () => {
    expect(evaluate(`${prelude} ${countDispatches} await get('/'); return count;`)).toBe(dispatches);
  });

  it('reuses a connection until shortly before the time that the server has announced', () => {
    const body = `const port = await get('/'), isReused = async (ms) => (await client.sleep(ms), (await get('/')) === port);
      return [await isReused(7500), await isReused(8500), new Set(await Promise.all([get('/'), get('/')])).size];`;
    expect(evaluate(prelude + body)).toEqual([true, false, 2]);
  });

  it('gives up on a silent server', () => {
    expect(evaluate(`${prelude} return Promise.all([fail('/hang'), fail('/stall')]);`)).toEqual([
      ['UND_ERR_HEADERS_TIMEOUT', 300],
      ['UND_ERR_BODY_TIMEOUT', 300],
    ]);
  });

  it('gives up on a connection attempt', () => {
    const nemesis: Scenario['nemesis'] = function* (faults) {
      faults.crash('server');
      yield* faults.sleep(20_000);
    };
    const body = `await client.sleep(1000); return fail('/');`;
    expect(evaluate(prelude + body, { nemesis })).toEqual(['UND_ERR_CONNECT_TIMEOUT', 10]);
  });

  it('holds the server back while the body is not read', () => {
    const body = `await open('/flood'); await client.sleep(20000); return Number(await get('/sent'));`;
    expect(evaluate(prelude + body)).toBeLessThan(100);
  });

  it('is recorded with its connection, outcome and source line', () => {
    const body = `await fetch('http://server/a?b', ${init});
      await fetch('http://server:81', ${init}).catch(() => {});`;
    const request = { scenario: completeScenario(scenarioWith(body), 'test.ts'), seed: '1' };
    const replay = openRun({ ...request, capture: 'sources' });
    expect(replay.close().info.digest).toBe(runScenario(request).info.digest);
    expect(replay.world.recorder?.calls).toMatchObject([
      {
        source: { line: 1 },
        facts: { description: 'GET server/a?b', port: expect.any(Number), outcome: { text: '200' } },
      },
      { source: { line: 2 }, facts: { outcome: { status: 'fail' } } },
    ]);
  });

  it("fails with the caller's line in its stack", () => {
    const body = `try { await fetch('http://server:81', ${init}); } catch ({ stack }) { return stack; }`;
    expect(evaluate(body)).toContain('clients.cjs:1');
  });
});

it.for(['', 'void Headers;'])("it uses the workload's own dispatcher %j", { tags: 'slow' }, (load) => {
  const body = `${load}
    globalThis[Symbol.for('undici.globalDispatcher.2')] = { dispatch() { throw new Error('mine'); } };
    return fetch('http://server').catch(({ cause }) => cause.message);`;
  expect(evaluate(body)).toBe('mine');
});

describe('the class of a response', { tags: 'slow' }, () => {
  const prelude = `const response = await fetch('http://server');`;

  it('is the global one for code that names it', () => {
    expect(evaluate(`${prelude} return response.constructor === Response;`)).toBe(true);
  });

  it('is otherwise shared, which `instanceof` and stacks do not show', () => {
    const body = `${prelude} await response.text();
      const stack = await response.text().catch((error) => error.stack);
      const [Own, OwnList] = [globalThis['Res' + 'ponse'], globalThis['Head' + 'ers']];
      const is = [response instanceof Own, response.headers instanceof OwnList, response instanceof class extends Own {}];
      return { isShared: response.constructor !== Own, is, stack };`;
    const { stack, ...rest } = evaluate(body) as { stack: string };
    expect(rest).toEqual({ isShared: true, is: [true, true, false] });
    expect(stack).toContain('/undici/lib/web/fetch/body.js');
    expect(stack).not.toContain(root);
  });

  it("keeps a client's patch from the others", () => {
    const body = `${prelude} const prototype = Object.getPrototypeOf(response);
      await client.sleep(100);
      prototype.count = (prototype.count ?? 0) + 1;
      await client.sleep(100);
      return prototype.count;`;
    expect(evaluate(body, { clients: 2 })).toBe(1);
  });
});

it('a program under test keeps undici', { tags: 'slow' }, () => {
  const program = `${countDispatches} setTimeout(() => fetch('http://server').then(() => console.log(count)), 500);`;
  expect(simulated({ 'server.js': server, 'a.js': program }, { durationMs: 1000 }).lines).toEqual(['1']);
});

it('a patch of a module that fetch has loaded first stays with its process', { tags: 'slow' }, () => {
  const program = `void fetch;
    const all = [require('zlib'), require('net').Socket.prototype, TransformStream];
    setTimeout(() => console.log(all.map((each) => (each.count = (each.count ?? 0) + 1)).join()), 500);`;
  expect(simulated({ 'a.js': program, 'b.js': program }, { durationMs: 1000 }).lines).toEqual([
    '1,1,1',
    '1,1,1',
  ]);
});
