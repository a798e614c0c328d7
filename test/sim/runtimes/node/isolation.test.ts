/** Nothing that a program changes reaches another machine, a restart or a later run, or the host. */
import { existsSync } from 'node:fs';
import { join, sep } from 'node:path';
import { expect, it } from 'vitest';
import { project, simulated } from './project.ts';

/** Each change, and an expression that is true only in a process that has made it exactly once. */
const changes: Readonly<Record<string, readonly [change: string, isMine: string]>> = {
  'global property': ['globalThis.one = me', 'globalThis.one === me'],
  'undeclared global': ['two = me', 'globalThis.two === me'],
  'global symbol': [`globalThis[Symbol.for('s')] = me`, `globalThis[Symbol.for('s')] === me`],
  'replaced global': ['globalThis.fetch = me', 'fetch === me'],
  'lazy global': ['globalThis.MessageChannel = me', 'MessageChannel === me'],
  'global with a setter': ['globalThis.Buffer = class extends Buffer { static me = me }', 'Buffer.me === me'],
  'setter of a module': [
    `require('buffer').INSPECT_MAX_BYTES = me`,
    `require('buffer').INSPECT_MAX_BYTES === me`,
  ],
  'default agent': ['http.globalAgent = { me }', 'http.globalAgent.me === me'],
  'lazy export': [`require('dns').promises.lookup = me`, `require('dns').promises.lookup === me`],
  'non-configurable property': [
    `Object.defineProperty(Array.prototype, 'last', { get: () => me })`,
    '[].last === me',
  ],
  'Date.now': [
    'const { now } = Date; Date.now = () => now() + 1e9',
    'Math.round((Date.now() - new Date()) / 1e9) === 1',
  ],
  deletion: ['delete String.prototype.blink', `!''.blink`],
  'prototype of a module': [
    `const { emit } = http.Server.prototype;
     http.Server.prototype.emit = function (name, ...rest) { return name === 'count' ? 1 + emit.call(this, name) : emit.call(this, name, ...rest) }`,
    `new http.Server().emit('count') === 1`,
  ],
  'export of a module': [`require('path').sep = me`, `require('path').sep === me`],
  'Web API': ['URL.prototype.owner = me', `new URL('a:b').owner === me`],
  'stream default': [
    'stream.setDefaultHighWaterMark(true, me)',
    'stream.getDefaultHighWaterMark(true) === me',
  ],
  'listener limit': ['events.defaultMaxListeners = me', 'new events().getMaxListeners() === me'],
  'stack depth': ['Error.stackTraceLimit = me', 'Error.stackTraceLimit === me'],
  'inspect option': ['util.inspect.defaultOptions.depth = me', 'util.inspect.defaultOptions.depth === me'],
  'channel subscriber': [
    `channel.subscribe((list) => list.push(me))`,
    `((list) => (channel.publish(list), list.join()))([]) === String(me)`,
  ],
  'performance mark': [`performance.mark('m')`, `performance.getEntriesByName('m').length === 1`],
  'process.versions': ['process.versions.mine = me', 'process.versions.mine === me'],
  Console: ['console.Console.mine = me', 'console.Console.mine === me'],
  Worker: [`require('worker_threads').Worker.mine = me`, `require('worker_threads').Worker.mine === me`],
  domain: [`require('domain')`, 'events.usingDomains'],
};

it('a change, made long after the start, stays with its process', { tags: 'slow' }, () => {
  const entries = Object.entries(changes);
  const program = `const [http, stream, events, util] = ['http', 'stream', 'events', 'util'].map((name) => require(name));
    const channel = require('diagnostics_channel').channel('c'), me = 100 + Math.floor(Math.random() * 1e6);
    const observe = () => Object.entries({ ${entries.map(([name, [, isMine]]) => `'${name}': ${isMine}`).join()} });
    const leaked = () => [globalThis.one, globalThis.two, [].last, URL.prototype.owner, channel.hasSubscribers].some(Boolean);
    setTimeout(() => {
      console.log('before', leaked(), observe().filter(([, isMine]) => isMine).join());
      ${entries.map(([, [change]]) => `{ ${change} }`).join('\n')}
      setTimeout(() => console.log('after', observe().filter(([, isMine]) => !isMine).join()), 100);
    }, 100 + me % 50);
    setInterval(() => {}, 1000);`;
  const run = () =>
    simulated({ 'a.js': program }, (node) => ({
      machines: { a: node('a.js', { count: 2 }) },
      durationMs: 1000,
      recoveryMs: 1000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        nemesis.kill('a-1');
        nemesis.restart('a-1');
      },
    })).lines.map((line) => line.trim());
  const expected = ['before false', 'before false', 'after', 'after', 'before false', 'after'];
  expect([run(), run()]).toEqual([expected, expected]);
});

it('freezing a built-in object has no effect on later runs', () => {
  const { info } = simulated({ 'a.js': 'Object.freeze(Array.prototype)' });
  expect(info.warnings).toMatchObject([{ messageId: 'node/lock-ignored' }]);
  expect(simulated({ 'a.js': 'console.log(Object.isFrozen(Array.prototype))' }).lines).toEqual(['false']);
});

it('a change to a class that the program never names ends with the run', () => {
  const program = `try { null.x } catch (error) { const all = Object.getPrototypeOf(error); console.log(all.runs = (all.runs ?? 0) + 1) }
    require('string_decoder'); import('data:text/javascript,' + Math.random())`;
  expect([1, 2].flatMap(() => simulated({ 'a.js': program }).lines)).toEqual(['1', '1']);
});

it('no way of loading `fs` reaches the real disk', () => {
  // With backslashes, a machine would take it for the name of a file in /app.
  const file = join(project({}), 'escaped').replaceAll(sep, '/');
  const routes = [
    `Module._load('fs')`,
    `Module.Module.createRequire(__filename)('fs')`,
    `new module.constructor().require('node:fs')`,
    `process.getBuiltinModule('fs')`,
    `await new Function('name', 'return import(name)')('node:fs')`,
    `await require('vm').runInThisContext('import("fs")')`,
    `require('vm').runInNewContext('this.constructor.constructor("return process")()', {}).mainModule.require('fs')`,
  ];
  const writes = routes.map(
    (route) => `try { (${route}).writeFileSync(file, '') } catch (error) { console.log(error.code) }`,
  );
  const program = `const Module = require('module'), file = ${JSON.stringify(file)}; (async () => { ${writes.join('\n')} })()`;
  expect([simulated({ 'a.js': program }).lines, existsSync(file)]).toEqual([
    routes.map(() => 'ENOENT'),
    false,
  ]);
});

it('the pure bindings work without a warning', () => {
  const { lines, info } = simulated({
    'a.js': `const { isDate, isMap } = process.binding('util');
      console.log(isDate(new Date()), isMap({}), process.binding('buffer').kStringMaxLength > 0);`,
  });
  expect([lines, info.warnings]).toEqual([['true false true'], undefined]);
});

it("process.dlopen rejects a module without exports, like Node's", { tags: 'slow' }, () => {
  const { violations } = simulated({ 'a.js': `process.dlopen({ exports: undefined }, '/x.node')` });
  expect(violations[0]?.message).toContain('Cannot convert undefined or null to object');
});

it('a route to the host throws an error that names it, and the run gets a warning', { tags: 'slow' }, () => {
  const calls = {
    "process.binding('fs')": `process.binding('fs')`,
    'process.report.writeReport': 'process.report.writeReport()',
    'the native add-on /x.node': `process.dlopen(module, '/x.node')`,
    'v8.writeHeapSnapshot': `require('v8').writeHeapSnapshot()`,
    'inspector.open': `require('inspector').open()`,
    'inspector.Session.connect': `new (require('inspector').Session)().connect()`,
    'wasi.WASI': `new (require('wasi').WASI)({})`,
    'repl.start': `require('repl').start()`,
  };
  const program = Object.values(calls).map((call) => `try { ${call} } catch { console.log('caught') }`);
  const { lines, violations, info } = simulated({ 'a.js': program.join('\n') });
  expect([lines.length, violations, info.warnings?.map(({ fields }) => fields['api'])]).toEqual([
    program.length,
    [],
    Object.keys(calls),
  ]);
});
