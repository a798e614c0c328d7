import assert from 'node:assert/strict';
import { describe, expect, it } from 'vitest';
import type { Client } from '../../../sim/api/library.ts';
import type { Nemesis } from '../../../sim/faults/nemesis.ts';
import type { NodeOptions } from '../../../sim/runtimes/node/node.ts';
import { decodeRunFile, encodeRunFile } from '../../../sim/trace/codec.ts';
import { Redactor } from '../../../sim/trace/redact.ts';
import { simulated } from './project.ts';

const store = `require('http').createServer((_, response) => response.end('{}')).listen(80);`;
const prelude = `const require = process.getBuiltinModule, fs = require('fs');
  const load = async () => (await fetch('http://store/')).text();
  const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
  const work = () => setInterval(() => console.log('working'), 500);
  const listen = () => require('net').createServer().listen(80);`;

function* restartWithoutStore(nemesis: Nemesis) {
  yield* nemesis.sleep(1000);
  nemesis.kill('store');
  yield* nemesis.bounce('app', 100);
}

function* killStore(nemesis: Nemesis) {
  yield* nemesis.sleep(700);
  nemesis.kill('store');
}

function runApp(app: string, nemesis = restartWithoutStore, options: NodeOptions = {}) {
  const { violations, info } = simulated(
    { 'store.js': store, 'app.js': `${prelude}\n${app}` },
    (program) => ({
      machines: { store: program('store.js'), app: program('app.js', options) },
      durationMs: 3000,
      recoveryMs: 0,
      nemesis,
    }),
  );
  return { violations, warnings: (info.warnings ?? []).map(({ messageId }) => messageId) };
}

const excused = { violations: [], warnings: ['process/excused-exit'] };
const crash = { id: 'process/no-failure', messageId: 'process/uncaught-error' };

describe('a start that fails while a dependency is down is a warning', () => {
  it.each([
    ['if a promise is rejected', 'load().then(work);'],
    ['if it exits', 'load().then(work, () => process.exit(1));'],
    ['if it listens first', 'listen(); load();'],
    ['if it retries first', 'load().catch(() => sleep(1500).then(load)).then(work);'],
    ['if an error event has no listener', `require('net').connect(80, 'store', work);`],
    ['for a job', `load().then(() => console.log('done'));`],
  ])('%s', { tags: 'slow' }, (name, app) => {
    function* nemesis(each: Nemesis) {
      if (name === 'for a job') each.kill('store');
      else yield* restartWithoutStore(each);
    }
    expect(runApp(app, nemesis)).toEqual(excused);
  });

  it('if DNS is down', { tags: 'slow' }, () => {
    function* nemesis(each: Nemesis) {
      yield* each.sleep(1000);
      each.dns('app', 'fail');
      yield* each.bounce('app', 100);
    }
    expect(runApp('load().then(work);', nemesis)).toEqual(excused);
  });

  it('however late that is', { tags: 'slow' }, () => {
    const app = 'sleep(600).then(load).then(work);';
    expect(runApp(app)).toEqual(excused);
    expect(runApp(app, restartWithoutStore, { ready: { log: 'working' } })).toEqual(excused);
  });
});

describe('a failure stays a violation', () => {
  it('in a worker that has started, and is called an unhandled rejection', { tags: 'slow' }, () => {
    const { violations } = runApp('load().then(() => setInterval(load, 100));', killStore);
    expect(violations).toMatchObject([{ ...crash, fields: { escape: { messageId: 'node/as-rejection' } } }]);
    expect(JSON.stringify(violations)).not.toContain('mayFail');
  });

  it('if a fault leaves the process in a crash loop, whose restarts back off', { tags: 'slow' }, () => {
    const app = `if (fs.existsSync('/data/lock')) process.exit(1);
      fs.writeFileSync('/data/lock', ''), listen();`;
    function* nemesis(each: Nemesis) {
      yield* each.sleep(1000);
      each.kill('app');
    }
    const { violations } = runApp(app, nemesis, { ready: { port: 80 } });
    expect(violations).toMatchObject([{ messageId: 'process/exit' }, { id: 'service/ready' }]);
    expect(
      violations[1]?.details.find(({ messageId }) => messageId === 'ready/exits')?.fields['count'],
    ).toBeLessThan(20);
  });

  it('if the error is a bug in the code', { tags: 'slow' }, () => {
    expect(
      runApp('load().catch(() => null).then((text) => text.length).then(work);').violations,
    ).toMatchObject([crash]);
  });

  it('if the process is not restarted', () => {
    expect(runApp('load().then(work);', restartWithoutStore, { restart: 'never' }).violations).toMatchObject([
      crash,
    ]);
  });

  it('if only its own restart precedes it', { tags: 'slow' }, () => {
    const app = `load().then(() => {
      if (!fs.existsSync('/data/lock')) return fs.writeFileSync('/data/lock', ''), work();
      fs.rmSync('/data/lock');
      throw new Error('stale lock');
    });`;
    function* nemesis(each: Nemesis) {
      yield* each.sleep(1000);
      each.kill('app');
      each.restart('app');
    }
    expect(runApp(app, nemesis)).toMatchObject({ violations: [crash], warnings: [] });
  });

  it.each(['throw error', 'process.exit(1)'])(
    'if every later start also ends with `%s`',
    { tags: 'slow' },
    (end) => {
      const app = `load().then(() => { if (fs.existsSync('/data/broken')) throw new Error('broken'); work(); })
      .catch((error) => { fs.writeFileSync('/data/broken', ''); ${end}; });`;
      expect(runApp(app).violations).toMatchObject([crash]);
    },
  );

  it('if the next start never becomes ready', { tags: 'slow' }, () => {
    const app = `if (fs.existsSync('/data/broken')) work();
      else load().then(listen, (error) => { fs.writeFileSync('/data/broken', ''); throw error; });`;
    const { violations } = runApp(app, restartWithoutStore, { ready: { port: 80 } });
    expect(violations.map(({ id }) => id)).toContain('service/ready');
  });
});

describe('an error code that no fault explains', () => {
  const app = `if (fs.existsSync('/data/lock')) fs.rmSync('/data/lock'), process.exit(1);
    fs.writeFileSync('/data/lock', ''), listen();`;
  function* restartApp(each: Nemesis) {
    yield* each.sleep(1000);
    yield* each.bounce('app', 100);
  }

  it.each([{}, { ready: { port: 80 } }])('is a violation with %j', (options) => {
    expect(runApp(app, restartApp, options).violations).toMatchObject([{ messageId: 'process/exit' }]);
  });

  it('is a violation during a fault that has not reached the process', () => {
    expect(runApp('setTimeout(() => process.exit(1), 2500);', killStore).violations).toMatchObject([
      { messageId: 'process/exit' },
    ]);
  });

  it('is a warning in a child', () => {
    const parent = (child: string): string =>
      `if (process.send) ${child}; else require('child_process').fork(process.argv[1]), work();`;
    expect(runApp(parent('process.exit(1)'), killStore).warnings).toEqual(['process/child-exit']);
    const explained = parent('sleep(900).then(load).catch(() => process.exit(1))');
    expect(runApp(explained, killStore).warnings).toEqual([]);
  });
});

it(
  'a connection from another machine ends a start, and the readiness probe does not',
  { tags: 'slow' },
  () => {
    const app = `${prelude}
    require('http').createServer(({ url }, response) => {
      if (url === '/health') load().then(() => response.end(), () => response.writeHead(503).end());
      else load().then(() => response.end());
    }).listen(80);
    if (process.env.CHECKS) sleep(600).then(load);`;
    const violationsOf = (client: string, env = {}) =>
      simulated({ 'store.js': store, 'app.js': app, 'client.js': client }, (program) => ({
        machines: {
          store: program('store.js'),
          app: program('app.js', { env, ready: { url: 'http://localhost/health' } }),
          client: program('client.js'),
        },
        durationMs: 5000,
        recoveryMs: 0,
        nemesis: restartWithoutStore,
      })).violations;
    expect(violationsOf("setTimeout(() => fetch('http://app/').catch(() => {}), 2000)")).toMatchObject([
      crash,
    ]);
    expect(violationsOf('', { CHECKS: '1' })).toEqual([]);
  },
);

const spellings = [
  'main();',
  'await main();',
  'await sleep(1); main();',
  'main().catch((error) => { console.error(error); process.exit(1); });',
  'main().catch(({ message }) => { console.log(JSON.stringify({ message })); process.exitCode = 1; });',
  'main().then(() => {}, () => process.exit(1));',
  'const stop = () => setTimeout(process.exit, 100, 1); main().catch(stop);',
  'try { await main(); } catch { process.exit(1); }',
  'setImmediate(async () => { try { await main(); } catch (e) { console.log(e.message); await sleep(9); process.exit(1); } });',
  `main().catch((cause) => { throw new Error('fatal', { cause }); });`,
  `process.on('unhandledRejection', () => process.exit(1)); main();`,
  `process.on('uncaughtException', (error) => { console.log(error.message); process.exit(1); }); main();`,
];
const loop = (step: string): string => `async function main() { for (;; await sleep(200)) { ${step} } }`;

describe.each(spellings)('a main function that is started by `%s`', { tags: 'slow' }, (start) => {
  const runLoop = (step: string) => runApp(`${loop(step)}\n${start}`, killStore);

  it('is excused for a failed call', () => {
    const { violations, warnings } = runLoop('await load();');
    expect([violations, new Set(warnings)]).toEqual([[], new Set(excused.warnings)]);
  });

  it('fails with the line of a TypeError', () => {
    expect(runLoop('await load().catch((error) => error.response.status);').violations).toMatchObject([
      { ...crash, fields: { name: 'TypeError' }, location: { line: 6 } },
    ]);
  });

  it('fails with a corrupt file, although a call has failed before', () => {
    const main = `async function main() {
      await load().catch(() => {});
      if (!fs.existsSync('/data/state')) return fs.writeFileSync('/data/state', ''), work();
      fs.readFileSync('/data/state'), fs.rmSync('/data/state');
      throw new Error('corrupt');
    }`;
    expect(runApp(`${main}\n${start}`).violations).toMatchObject([crash]);
  });
});

describe('a deliberate exit', { tags: 'slow' }, () => {
  const crashOnly = 'listen(); setInterval(() => load().catch(() => process.exit(1)), 100);';

  it.each([{}, { ready: { port: 80 } }])('is excused with %j', (options) => {
    expect(runApp(crashOnly, killStore, options)).toEqual(excused);
  });

  it('is not blamed on an error from which the process has carried on', () => {
    const step = `try { null.x; } catch (error) { console.error(error); }
      await sleep(1); if (!(await load().catch(() => null))) process.exit(1);`;
    expect(runApp(`${loop(step)} main();`, killStore)).toEqual(excused);
  });

  it.each([
    [503, []],
    [200, [crash]],
  ])('after the status %i from a dependency that a fault has reached', (status, expected) => {
    const proxy = `require('http').createServer((_, response) =>
      load().then(() => response.end('ok'), () => response.writeHead(${status}).end())).listen(80);`;
    const step = `if ((await (await fetch('http://proxy/')).text()) !== 'ok') throw new Error('wrong');`;
    const { violations, info } = simulated(
      { 'store.js': store, 'proxy.js': prelude + proxy, 'app.js': `${prelude} ${loop(step)} main();` },
      { durationMs: 2000, recoveryMs: 0, nemesis: killStore },
    );
    expect(violations).toMatchObject(expected);
    if (status === 503)
      expect(info.warnings).toMatchObject([{ kind: 'excused', evidence: [expect.any(Number)] }]);
  });

  it('fails if it repeats after the faults', () => {
    const step = `await load().catch(() => fs.writeFileSync('/data/broken', ''));
      if (fs.existsSync('/data/broken')) await sleep(1500), process.exit(1);`;
    expect(runApp(`${loop(step)} main();`, killStore).violations).toMatchObject([
      { messageId: 'process/crash-loop' },
    ]);
  });

  it('does not hide the unhandled rejection of a callback', () => {
    const app = `process.on('unhandledRejection', () => process.exit(1)); setInterval(load, 100);`;
    expect(runApp(app, killStore).violations).toMatchObject([crash]);
  });

  it.each([
    ['null.x;', [crash]],
    ['try { null.x; } catch (error) { console.log(error.message); } finally { process.exit(0); }', [crash]],
    ['await load();', []],
  ])('after SIGTERM, with `%s`', (handler, expected) => {
    const app = `work(); process.on('SIGTERM', async () => { ${handler} });`;
    function* nemesis(each: Nemesis) {
      yield* killStore(each);
      each.stop('app');
    }
    expect(runApp(app, nemesis).violations).toMatchObject(expected);
  });
});

describe('an exit with 0', { tags: 'slow' }, () => {
  it.each([
    `${loop('await load();')} main().catch(console.error);`,
    `${loop('await load();')} main().catch(() => {});`,
    `process.on('SIGTERM', () => setTimeout(process.exit, 50)); setInterval(() => load().catch(() => process.kill(process.pid)), 200);`,
    `async function main() { try { for (;; await sleep(200)) await load(); } catch (e) { console.log(e.message); } } main();`,
    `const server = listen(); ${loop('if (!(await load().catch(() => null))) return server.close();')} main();`,
  ])('ends a long-running process for good: %s', (app) => {
    expect(runApp(app, killStore).violations).toMatchObject([{ id: 'process/keeps-running' }]);
    expect(runApp(app, killStore, { restart: 'always' }).violations).toEqual([]);
  });

  it('ends a subscriber for good', () => {
    const { violations } = simulated(
      {
        'store.js': `require('net').createServer((socket) => setInterval(() => socket.write('news'), 100)).listen(80);`,
        'app.js': `require('net').connect(80, 'store').on('error', () => {}).resume();`,
      },
      { durationMs: 1000, nemesis: killStore },
    );
    expect(violations).toMatchObject([{ id: 'process/keeps-running' }]);
  });

  it.each(['await load()', 'null.x'])('completes a job that handles the error of each `%s`', (step) => {
    const job = `async function main() {
      for (let i = 0; i < 5; i++) try { await sleep(200); ${step}; } catch (error) { console.error(error); }
    }
    main().catch(console.error);`;
    const warnings = step === 'null.x' ? [] : ['process/maybe-ended'];
    expect(runApp(job, killStore)).toEqual({ violations: [], warnings });
  });
});

describe('an error that ends an endless loop', { tags: 'slow' }, () => {
  const buggy = loop('(await load().catch(() => null)).length;');

  it.each([
    'export async function run() { try { await main(); } catch (e) { console.error(e); } } run();',
    'class App { async run() { try { await main(); } catch {} } } new App().run();',
    'const done = main().catch(console.error);',
    `main().catch(console.error).then(() => console.log('bye'));`,
    'const stop = () => load().catch(() => {}).then(() => process.exit(1)); setImmediate(() => main().catch(stop));',
    'main().finally(() => process.exit(1));',
    'try { await main(); } finally { process.exit(0); }',
    'await Promise.allSettled([main()]); process.exit(1);',
    `try { await main(); } catch (e) { throw new Error('failed: ' + e.message); }`,
    `main().catch(async () => { await sleep(50); console.log('closed'); });`,
    'listen(); main().catch(console.error);',
  ])('is named with `%s`', (start) => {
    expect(runApp(`${buggy}\n${start}\n// ${'long '.repeat(2000)}`, killStore).violations).toMatchObject([
      { ...crash, fields: { name: 'TypeError' } },
    ]);
  });

  it.each([
    'const again = () => sleep(4000).then(main).catch(again); listen(); main().catch(again);',
    'for (;;) await main().catch(() => sleep(500));',
  ])('is harmless if `%s` runs the loop again', (start) => {
    expect(runApp(`${buggy}\n${start}`, killStore).violations).toEqual([]);
  });
});

describe.each([
  'function init() { try { JSON.parse(undefined); } catch (e) { console.warn(e.message); } } init();',
  'async function init() { try { JSON.parse(await sleep(9)); } catch (e) { console.warn(e.message); } } init();',
  'async function init() { JSON.parse(undefined); } init().catch(console.warn);',
  'sleep(800).then(load).catch(console.warn);',
])('the harmless error of `%s`', { tags: 'slow' }, (init) => {
  it.each([
    'await sleep(2000);',
    'sleep(2000).then(() => process.exit(0));',
    `setTimeout(() => console.log('done'), 2000);`,
    `${loop('await load();')} main().catch(() => process.exit(1));`,
  ])('is not blamed for the exit of `%s`', (rest) => {
    expect(runApp(`${init}\n${rest}`, killStore).violations).toEqual([]);
  });
});

it('passes the argument of a `catch` that is not that of a promise unchanged', () => {
  const app = `class Missing extends Error {}
    const router = { catch: (given) => given };
    if (router.catch(work) !== work || [router][0].catch(Missing) !== Missing) process.exit(1);`;
  expect(runApp(app, killStore).violations).toEqual([]);
});

it.each([
  ['a subscriber', `setInterval(() => socket.write('news'), 100)`, [{ id: 'process/keeps-running' }]],
  ['a job', `socket.write('head'), setTimeout(() => socket.write('body'), 800)`, []],
])('checks %s that abandons a stalled response', { tags: 'slow' }, (_, respond, expected) => {
  const { violations } = simulated(
    {
      'store.js': `require('net').createServer((socket) => { socket.on('error', () => {}); ${respond}; }).listen(80);`,
      'app.js': `const socket = require('net').connect(80, 'store').resume().setTimeout(1000, () => socket.destroy());`,
    },
    {
      durationMs: 3000,
      *nemesis(each: Nemesis) {
        yield* each.sleep(700);
        each.partition(['app'], ['store']);
        yield* each.sleep(2000);
      },
    },
  );
  expect(violations).toMatchObject(expected);
});

it('counts the distinct errors that a program logs', () => {
  const app = `for (const id of [1, 2, 3]) try { throw new Error('no row ' + id); } catch (error) { console.log(error.message); }
    try { null.x; } catch (error) {}
    process.stdout.write(JSON.stringify({ stack: new Error('postgres://app:hunter22@db is down').stack }));`;
  const { info } = decodeRunFile(encodeRunFile(simulated({ 'app.js': app })));
  expect(info.errors).toMatchObject([
    { service: 'app', text: 'Error: no row 1', count: 3, stack: [expect.stringContaining('app.js:1')] },
    { count: 1 },
  ]);
  const { errors } = new Redactor([]).info(info);
  expect(errors?.[0]).toEqual(info.errors?.[0]);
  expect(JSON.stringify(errors)).not.toContain('hunter22');
});

it('reports a failed assertion of a workload with its diff', () => {
  const { violations } = simulated(
    { 'store.js': store },
    {
      *workload(client: Client) {
        yield* client.fetch('http://store/');
        assert.deepEqual({ price: 1 }, { price: 2 });
      },
    },
  );
  expect(violations).toMatchObject([
    { id: 'workload/assertion', fields: { text: 'Expected values to be strictly deep-equal' } },
  ]);
  expect(violations[0]?.details.map(({ message }) => message)).toContain('-   price: 2');
});
