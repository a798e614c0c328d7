/** Rule 2, and the part of rule 3 that is about processes, for Node programs. */
import assert from 'node:assert/strict';
import { describe, expect, it } from 'vitest';
import type { Client } from '../../../../sim/api/library.ts';
import type { Nemesis } from '../../../../sim/faults/nemesis.ts';
import type { NodeOptions } from '../../../../sim/runtimes/node/node.ts';
import { decodeRunFile, encodeRunFile } from '../../../../sim/trace/codec.ts';
import { Redactor } from '../../../../sim/trace/redaction/redact.ts';
import type { DiskFaultSettings } from '../../../../sim/world/disk/faults.ts';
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
      recoveryMs: 2000,
      nemesis,
    }),
  );
  return { violations, warnings: [...new Set(info.warnings?.map(({ messageId }) => messageId))] };
}

const gaveUp = { violations: [], warnings: ['process/exit-after-fault'] };
const crash = { id: 'process/no-failure', messageId: 'process/uncaught-error' };
const ended = { id: 'process/keeps-running' };
const loop = (step: string): string => `async function main() { for (;; await sleep(200)) { ${step} } }`;

describe.each([
  'main();',
  'await main();',
  'main().catch((error) => { console.error(error); process.exit(1); });',
  'main().catch((error) => { console.error(`fatal: ${error}`); process.exit(1); });',
  'main().catch((error) => { console.log(JSON.stringify({ stack: error.stack })); process.exitCode = 1; });',
  'setImmediate(async () => { try { await main(); } catch (e) { console.log(e); await sleep(9); process.exit(1); } });',
  `main().catch((cause) => { throw new Error('fatal', { cause }); });`,
  `process.on('unhandledRejection', (error) => { console.log(error.message); process.exit(1); }); main();`,
  `process.on('uncaughtException', (error) => { console.log(error.message); process.exit(1); }); main();`,
])('a main function that is started by `%s`', { tags: 'slow' }, (start) => {
  const runLoop = (step: string) => runApp(`${loop(step)}\n${start}`, killStore);

  it('may give up after a fault', () => {
    expect(runLoop('await load();')).toEqual(gaveUp);
  });

  it('crashes with a TypeError, at its line', () => {
    expect(runLoop('await load().catch((error) => error.response.status);').violations).toMatchObject([
      { ...crash, fields: { name: 'TypeError' }, location: { line: 6 } },
    ]);
  });
});

describe('a process whose write fails', { tags: 'slow' }, () => {
  const failing = (settings: DiskFaultSettings, onError: string) =>
    runApp(
      `setInterval(() => fs.appendFile('/data/a', 'x'.repeat(5000), (error) => { if (error) ${onError}; }), 100);`,
      function* (nemesis) {
        yield* nemesis.sleep(700);
        nemesis.diskFaults('app', settings);
        yield* nemesis.sleep(150);
        nemesis.diskFaults('app', {});
      },
    );

  it('may stop with the error after EIO', () => {
    expect(failing({ writeErrorPer10k: 10_000 }, 'throw error')).toEqual(gaveUp);
  });

  it.each([
    ['a TypeError after EIO', { writeErrorPer10k: 10_000 }, 'error.no.such'],
    ['an error long after EIO', { writeErrorPer10k: 10_000 }, 'setTimeout(() => { throw error; }, 1500)'],
    ['ENOSPC', { fullAtBytes: 1 }, 'throw error'],
  ])('crashes with %s', (_, settings, onError) => {
    expect(failing(settings, onError).violations).toMatchObject([crash]);
  });
});

describe('an error that no handler catches is a crash', { tags: 'slow' }, () => {
  it.each([
    [
      'in a callback',
      `setInterval(() => load().catch(() => setImmediate(() => { throw new Error('x'); })), 100);`,
    ],
    ['in an async callback', 'setInterval(load, 100);'],
    ['in an emitter', `work(); setTimeout(() => require('net').connect(80, 'store').unref(), 1000);`],
  ])('%s', (_, app) => {
    expect(runApp(app, killStore).violations).toMatchObject([crash]);
  });

  it('unless a handler of the process exits on purpose', () => {
    const app = `process.on('unhandledRejection', () => process.exit(1)); setInterval(load, 100);`;
    expect(runApp(app, killStore)).toEqual(gaveUp);
  });

  it.each([
    ['null.x;', [crash]],
    ['try { null.x; } catch (error) { console.log(error); } finally { process.exit(0); }', [crash]],
    ['await load();', [crash]],
    ['await load().catch(() => process.exit(1));', []],
  ])('after SIGTERM, with `%s`', (handler, expected) => {
    const app = `work(); process.on('SIGTERM', async () => { ${handler} });`;
    function* nemesis(each: Nemesis) {
      yield* killStore(each);
      each.stop('app');
    }
    expect(runApp(app, nemesis).violations).toMatchObject(expected);
  });
});

describe('an exit with an error code', { tags: 'slow' }, () => {
  const exitAt = (ms: number): string =>
    `work(); if (!fs.existsSync('/once')) setTimeout(() => { fs.writeFileSync('/once', ''); process.exit(1); }, ${ms});`;

  it('fails before the first fault, and with the baseline after it', () => {
    for (const ms of [300, 1500])
      expect(runApp(exitAt(ms), killStore).violations).toMatchObject([{ messageId: 'process/exit' }]);
  });

  it.each(['ERROR: giving up', 'all is well'])('after a fault is a fact, if it logs "%s"', (text) => {
    const app = `listen(); setInterval(() => load().catch(() => (console.error('${text}'), process.exit(1))), 100);`;
    expect(runApp(app, killStore, { ready: { port: 80 } })).toEqual(gaveUp);
  });

  it('is not blamed on a bug from which the process has carried on', () => {
    const app = `try { null.x; } catch (error) { console.error(error); }
      ${loop('await load();')} sleep(1100).then(main).catch(() => process.exit(1));`;
    expect(runApp(app, killStore)).toEqual(gaveUp);
  });

  it('of a child is a fact', () => {
    const app = `if (process.send) process.exit(1); else require('child_process').fork(process.argv[1]), work();`;
    expect(runApp(app, killStore)).toEqual({ violations: [], warnings: ['process/child-exit'] });
  });
});

describe('a process that stays up without faults', { tags: 'slow' }, () => {
  const breaks = `await load().catch(() => fs.writeFileSync('/data/broken', ''));`;

  it.each([0, 1500])('must not keep exiting, %i ms after each start', (ms) => {
    const step = `${breaks} if (fs.existsSync('/data/broken')) await sleep(${ms}), process.exit(1);`;
    expect(runApp(`${loop(step)} main();`, killStore).violations).toMatchObject([
      { messageId: 'process/crash-loop' },
    ]);
  });

  it('must become ready again', () => {
    const app = `if (fs.existsSync('/data/broken')) work();
      else load().then(listen, (error) => { fs.writeFileSync('/data/broken', ''); throw error; });`;
    const { violations } = runApp(app, restartWithoutStore, { ready: { port: 80 } });
    expect(violations).toMatchObject([{ id: 'service/ready' }]);
  });

  it.each([
    `${loop('await load();')} main().catch(console.error);`,
    `${loop('await load();')} main().catch(() => {});`,
    `const server = listen(); ${loop('if (!(await load().catch(() => null))) return server.close();')} main();`,
  ])('must not end for good, unless it is always restarted: %s', (app) => {
    expect(runApp(app, killStore).violations).toMatchObject([ended]);
    expect(runApp(app, killStore, { restart: 'always' }).violations).toEqual([]);
  });

  it('must not give up if it is never restarted', () => {
    const app = `${loop('await load();')} main();`;
    expect(runApp(app, killStore, { restart: 'never' }).violations).toMatchObject([ended]);
  });
});

describe('a job, which ends without faults', { tags: 'slow' }, () => {
  const job = `for (let i = 0; i < 5; i++) await sleep(200).then(load).catch(console.error);`;

  it.each([
    ['', {}],
    ['listen().unref();', {}],
    ['listen().unref();', { ready: { port: 80 } }],
  ])('may end after a fault with `%s` and %j', (start, options) => {
    expect(runApp(`${start} ${job}`, killStore, options)).toEqual({ violations: [], warnings: [] });
  });

  it('must not keep failing', () => {
    const app = `if (fs.existsSync('/data/broken')) process.exit(1);
      await sleep(1000).then(load).catch(() => (fs.writeFileSync('/data/broken', ''), process.exit(1)));`;
    expect(runApp(app, killStore).violations).toMatchObject([{ messageId: 'process/crash-loop' }]);
  });
});

it('counts the distinct errors that a program logs', { tags: 'slow' }, () => {
  const app = `for (const id of [1, 2, 3]) try { throw new Error('no row ' + id); } catch (error) { console.log(error); }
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

it('reports and logs every line of an uncaught error', { tags: 'slow' }, () => {
  const { violations, lines } = simulated(
    { 'app.js': `setTimeout(() => require('assert/strict').equal(3, 2), 100);` },
    { durationMs: 500 },
  );
  expect(violations).toMatchObject([{ ...crash, location: { line: 1 } }]);
  expect(violations[0]?.details[0]?.message).toBe('3 !== 2');
  expect(lines.join('\n')).toMatch(/strictly equal:\s+3 !== 2\s+at /);
});
