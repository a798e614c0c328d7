/**
 * Callback programs with promises, global timers and packages. order.test.ts compares their order with
 * Node's.
 */
import { execFileSync } from 'node:child_process';
import { pbkdf2, pbkdf2Sync } from 'node:crypto';
import { stat } from 'node:fs';
import { gzip, gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { callback, type ProgramFunction } from '../../../../sim/api/browser.ts';
import { completeScenario } from '../../../../sim/load/complete_scenario.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { withoutBaseline } from '../../run/support.ts';
import { projectRunner } from './from_file.ts';

const globalsOfNode = execFileSync(process.execPath, ['--input-type=module'], {
  input: 'console.log(Object.getOwnPropertyNames(globalThis).join())',
  encoding: 'utf8',
})
  .trim()
  .split(',');

const main = `import { callback, openRecordLog } from 'detcd';
import { AsyncLocalStorage } from 'node:async_hooks';
import { execSync } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import fs, { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import imported from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { counter, now, viaGlobal } from 'modern';
import legacy from 'legacy';
import { forChecks } from 'for-checks';
import { unbundlable } from 'unbundlable';

const fixture = readFileSync(new URL('package.json', import.meta.url), 'utf8');
fs.close(fs.openSync(new URL('package.json', import.meta.url)), () => {});
execSync('exit 0');
const stored = (globalThis[Symbol.for('stored')] ??= []);
const programs = {
  async boot({ log, sleep, disk, nowMs }) {
    const startMs = nowMs();
    await sleep(200);
    disk.write('a', 'b');
    await disk.sync('a');
    log('booted ' + (nowMs() - startMs > 200));
    return { async onRequest(request, respond) { if (request === 'early') log('got early'); respond(await request); } };
  },
  async records(machine) {
    const records = openRecordLog(machine);
    machine.log('recovered ' + records.recovered);
    records.append('synced');
    await records.sync();
    records.append('not synced');
    return {};
  },
  async packages({ log }) {
    log([await counter(), await legacy(), await viaGlobal(), now() === Date.now(), fixture].join());
    return {};
  },
  globals({ log }) {
    globalThis.boots = (globalThis.boots ?? 0) + 1;
    boots++;
    stored.push('entry');
    process.on('SIGUSR2', () => log('listener'));
    imported.emit('SIGUSR2');
    process.env.DETCD_BOOTS = (process.env.DETCD_BOOTS ?? '') + 'x';
    const required = createRequire(import.meta.url)('./required.cjs');
    setTimeout(() => log([boots, global.boots, stored, process.env.DETCD_BOOTS, ++required.count].join()), 1);
    return {};
  },
  hiddenGlobals({ log }) {
    const names = ${JSON.stringify(globalsOfNode)};
    log(names.filter((name) => !(name in globalThis)).join());
    return {};
  },
  exit({ log, exit }) {
    void (async () => { await null; exit(); })().catch(() => {});
    void (async () => { await null; Math.abs.ranAfterExit = true; })();
    return {};
  },
  async modules({ log, nowMs }) {
    const [startMs, emitter] = [nowMs(), new EventEmitter()];
    setTimeout(() => emitter.emit('ready', 'event'), 10);
    const results = [await once(emitter, 'ready'), await sleep(20, 'slept'), await promisify(setTimeout)(5, 'too')];
    results.push(await promisify((then) => then(null, 'called'))());
    results.push(await sleep(50, 0, { signal: AbortSignal.timeout(5) }).catch(({ cause }) => cause.name));
    log([...results, Math.round(nowMs() - startMs)].join());
    log([randomBytes(4).toString('hex'), randomInt(1e9)].join());
    return {};
  },
  async context({ log, disk }) {
    const [storage, gate] = [new AsyncLocalStorage(), Promise.withResolvers()];
    const waits = [() => gate.promise, () => null, () => sleep(1), () => disk.sync('a')];
    const starts = [queueMicrotask, process.nextTick, setImmediate, (then) => disk.sync('a', then)];
    disk.write('a', 'b');
    const tasks = ['x', 'y'].map((store) => storage.run(store, async () => {
      let seen = '';
      for (const wait of waits) { await wait(); seen += storage.getStore(); }
      const snapshot = AsyncLocalStorage.snapshot();
      for (const start of starts) seen += await new Promise((done) => start(() => done(storage.getStore())));
      return seen + snapshot(() => storage.getStore());
    }));
    storage.run('opener', gate.resolve);
    log([...await Promise.all(tasks), typeof storage.getStore()].join());
    return {};
  },
  kinds({ log }) {
    class Worker { async method() {} static async *items() {} plain() { return async () => {}; } }
    const all = [declared, async () => {}, { async method() {} }.method, new Worker().method, Worker.items, new Worker().plain];
    async function declared() {}
    log(all.map((each) => each.constructor.name).join() + (declared[Symbol.toStringTag] === 'AsyncFunction'));
    return {};
  },
  rejection: () => ({ async onRequest() {
    await null;
    throw new RangeError('late'); // rejection
  } }),
  reason: () => ({ onRequest() {
    Promise.reject('text'); // reason
  } }),
  sync: ({ disk }) => ({ async onRequest(_, respond) {
    disk.write('a', 'b');
    await disk.sync('a'); // sync
    respond('ok');
  } }),
  handledLater() {
    const promise = Promise.reject(new Error('handled'));
    queueMicrotask(() => process.nextTick(() => promise.catch(() => {})));
    return {};
  },
  async files() {
    try { await fs.promises.writeFile(new URL('written', import.meta.url), ''); } catch {} // files
    return {};
  },
  command() {
    execSync('exit 0'); // command
    return {};
  },
  async unbundlable() {
    await unbundlable();
    return {};
  },
};
export default ({ name }) => ({
  machines: { a: callback(programs[name], { count: 1 }) },
  durationMs: 1000,
  clients: 1,
  ...(['boot', 'rejection', 'reason', 'sync'].includes(name) && { *workload(client) {
    yield* client.request(1, 'early');
    for (let i = 0; i < 20; i++) yield* client.request(1, 'more', { timeoutMs: 50 });
  } }),
  *nemesis(nemesis) {
    if (name === 'sync') nemesis.diskFaults(1, { syncError: true });
    yield* nemesis.sleep(300);
    if (['records', 'packages', 'globals'].includes(name)) yield* nemesis.bounce(1, 100, 'drop');
  },
  check: () => forChecks(),
});`;

const files = {
  'main.mjs': main,
  'required.cjs': 'exports.count = 0;',
  'node_modules/modern/package.json': '{ "type": "module", "exports": "./index.js" }',
  'node_modules/modern/index.js': `import 'node:net';
    const ready = Promise.resolve();
    let count = 0;
    export const counter = async () => (await ready, ++count);
    export const now = Date.now;
    export const viaGlobal = () => new globalThis.Promise((done) => globalThis.setTimeout(done, 1, 'global'));`,
  'node_modules/legacy/index.js': `module.exports = async () => (await require('./name.json')).name;`,
  'node_modules/legacy/name.json': '{ "name": "legacy" }',
  'node_modules/for-checks/index.js': `void WebAssembly.compile(new Uint8Array()).catch(() => {}); exports.forChecks = () => true;`,
  'node_modules/unbundlable/index.js': `exports.unbundlable = async () => (exports.native ? require('./missing.node') : 1);`,
};

const lineOf = (name: string): number =>
  main.split('\n').findIndex((line) => line.endsWith(`// ${name}`)) + 1;

it('a program from a file runs its promises, and those of its packages', { tags: 'long' }, () => {
  const run = projectRunner(files);
  const logsOf = (name: string, seed?: string): string[] => {
    const { logs, violations } = run(name, seed);
    expect.soft(violations, name).toEqual([]);
    return logs;
  };
  // A request that arrives during an async boot waits for the handlers.
  expect.soft(logsOf('boot')).toEqual(['booted true', 'got early']);
  expect.soft(logsOf('records')).toEqual(['recovered ', 'recovered synced']);
  // The counter is 1 again after the restart.
  expect.soft(logsOf('packages')).toEqual(Array(2).fill('1,legacy,global,true,{}'));
  expect.soft(logsOf('kinds')).toEqual([`${'AsyncFunction,'.repeat(4)}AsyncGeneratorFunction,Functiontrue`]);
  expect.soft(logsOf('context')).toEqual(['xxxxxxxxx,yyyyyyyyy,undefined']);
  expect.soft(logsOf('handledLater')).toEqual([]);
  expect.soft(logsOf('unbundlable')).toEqual([]);
  run('exit');
  expect.soft(Math.abs).not.toHaveProperty('ranAfterExit');
  // The second boot sees nothing that the first one has stored, and neither does detcd.
  expect.soft(logsOf('globals')).toEqual(['listener', '2,2,entry,x,1', 'listener', '2,2,entry,x,1']);
  expect
    .soft(['boots' in globalThis, process.listenerCount('SIGUSR2'), process.env['DETCD_BOOTS']])
    .toEqual([false, 0, undefined]);
  expect.soft(logsOf('hiddenGlobals')).toEqual(['']);

  const [results, drawn] = logsOf('modules');
  expect.soft(results).toBe('event,slept,too,called,TimeoutError,40');
  expect.soft([logsOf('modules')[1] === drawn, logsOf('modules', '2')[1] === drawn]).toEqual([true, false]);

  for (const name of ['rejection', 'reason', 'sync'])
    expect
      .soft(run(name).violations[0])
      .toMatchObject({ id: 'process/no-failure', location: { file: 'main.mjs', line: lineOf(name) } });
  const refusals = {
    files: 'the program calls writeFile of node:fs',
    command: 'the program calls execSync of node:child_process',
  };
  for (const [name, problem] of Object.entries(refusals))
    expect.soft(() => run(name)).toThrow(`main.mjs:${lineOf(name)}: ${problem}`);
});

describe('a program that is passed as an object', () => {
  function run(program: ProgramFunction, seed = '1'): void {
    const scenario = {
      ...withoutBaseline,
      machines: { a: callback(program, { count: 1 }) },
      durationMs: 1000,
      *nemesis() {},
    };
    const { info } = runScenario({ scenario: completeScenario(scenario, import.meta.filename), seed });
    expect(info.verdict.violations).toEqual([]);
  }

  it("has the machine's timers", () => {
    const fired: string[] = [];
    run(({ nowMs }) => {
      const startMs = nowMs();
      const note = (name: string) => fired.push(`${name} ${Math.round(nowMs() - startMs)}`);
      const refreshed = setTimeout(note, 20, 'refreshed');
      const interval = setInterval(note, 12, 'interval');
      setTimeout(() => refreshed.refresh(), 15);
      setTimeout(() => clearInterval(interval), 30);
      clearTimeout(Number(setTimeout(note, 5, 'cleared')));
      setTimeout(note, -1, 'negative').unref();
      setImmediate(note, 'immediate');
      void Promise.resolve('then').then(note);
      process.nextTick(note, 'tick');
      return {};
    });
    expect(fired.join()).toBe('tick 0,then 0,immediate 0,negative 1,interval 12,interval 24,refreshed 35');
  });

  it('ends only its own process with process.exit', () => {
    const steps: string[] = [];
    run(() => {
      steps.push('boot');
      setTimeout(() => steps.push('timer'), 20);
      setTimeout(() => process.exit(0), 10);
      return {};
    });
    expect(steps).toEqual(['boot']);
  });

  it("has the machine's clocks, and random values that depend only on the seed", () => {
    const drawn = ['1', '1', '2'].map((seed) => {
      let values = '';
      run(({ after, wallMs }) => {
        after(250, () => {
          expect([Date.now(), +new Date(), Temporal.Now.instant().epochMilliseconds]).toEqual(
            Array(3).fill(wallMs()),
          );
          expect(performance.now()).toBeCloseTo(250);
          values = [Math.random(), crypto.randomUUID(), crypto.getRandomValues(new Uint8Array(4))].join();
        });
        return {};
      }, seed);
      return values;
    });
    expect([drawn[1] === drawn[0], drawn[2] === drawn[0]]).toEqual([true, false]);
  });

  it.each([
    ['an async function', () => void (async () => await Promise.resolve())(), /creates a promise/],
    ['fetch', () => void fetch('http://a').catch(() => undefined), /calls fetch.*node\(\)/],
    ['a file', () => stat(import.meta.filename, () => undefined), /calls stat, .*real event loop.*node\(\)/],
    ['a key', () => pbkdf2('a', 'b', 1, 8, 'sha256', () => undefined), /calls pbkdf2, .*real event loop/],
    ['zlib', () => gzip('a', () => undefined), /real event loop/],
  ])('is refused with its line if it waits for %s', (_, act, problem) => {
    const { Promise: before } = globalThis;
    const start = (): void => run(() => (act(), {}));
    expect(start).toThrow(problem);
    expect(start).toThrow(/^test\/sim\/runtimes\/callback\/async\.test\.ts:\d+: /);
    expect(globalThis.Promise).toBe(before);
  });

  it('may call the synchronous twins of those', () => {
    run(() => (gzipSync(pbkdf2Sync('a', 'b', 1, 8, 'sha256')), {}));
  });
});
