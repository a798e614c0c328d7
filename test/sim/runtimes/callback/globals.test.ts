/** A callback program has its machine's globals, and none of the real computer's. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { loader } from '../../../../cli/shared/run_selection.ts';
import { callback } from '../../../../sim/api/browser.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { listedGlobals, listedProcessMembers } from '../../../../sim/runtimes/javascript/global_names.ts';
import { Kind } from '../../../../sim/trace/kinds.ts';
import { project } from '../node/project.ts';
import { projectRunner } from './from_file.ts';

it('every global of Node, and every member of its process, is listed', () => {
  const input = 'console.log(JSON.stringify([globalThis, process].map(Object.getOwnPropertyNames)))';
  const file = join(project({ 'names.mjs': input }), 'names.mjs');
  const [globals, members] = JSON.parse(
    execFileSync(process.execPath, [file], { encoding: 'utf8', env: {} }),
  );
  expect(globals.toSorted()).toEqual([...listedGlobals.keys()].toSorted());
  expect(members.toSorted()).toEqual([...listedProcessMembers.keys()].toSorted());
});

/** It logs the same under `node()` and as a callback program. */
const facts = `export async function logFacts() {
  const { env } = process;
  console.log(Object.keys(env).join(), env.SHELL_ONLY, env.GIVEN, process.cwd(), process.platform, process.getuid());
  const date = new Date(2030, 0, 1, 23);
  console.log(date.toISOString(), String(date), date.toLocaleString(), (1234.5).toLocaleString(), navigator.language);
  console.log(new Intl.DateTimeFormat().resolvedOptions().timeZone, Temporal.Now.timeZoneId(), date.constructor === Date);
  console.log(Math.abs(performance.timeOrigin + performance.now() - Date.now()) < 2, new Event('a').timeStamp < 1000);
  performance.mark('a');
  await new Promise((resolve) => setTimeout(resolve, 50));
  console.log(Math.round(performance.measure('b', 'a').duration / 10), process.memoryUsage().rss);
  console.error('%s has %d', 'format', 1, { a: [1] });
  console.table([{ a: 1 }]);
  process.stdout.write('two ');
  process.stdout.write('writes\\n');
  console.log(new WeakRef({}).deref(), Buffer.from('ab').byteOffset % 8, new Headers({ a: 'b' }).get('a'));
  console.log(await new Blob(['blob']).text(), (await ReadableStream.from(['web']).getReader().read()).value);
  const { module } = await WebAssembly.instantiate(Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0));
  console.log(WebAssembly.Module.exports(module));
  const next = (name) => new Promise((resolve) => process.once(name, (...args) => resolve(args)));
  const rejected = Promise.reject('reason');
  const [reason, promise] = await next('unhandledRejection');
  console.log(reason, promise === rejected);
  let ticks = 0;
  const interval = setInterval(() => { throw new Error('tick ' + ++ticks); }, 5);
  console.log((await next('uncaughtException'))[0].message, (await next('uncaughtException'))[0].message);
  clearInterval(interval);
  Promise.reject(new Error('late'));
  console.log((await next('uncaughtException'))[1]);
  const signal = next('SIGUSR2');
  process.kill(process.pid, 'SIGUSR2');
  console.log((await signal)[0]);
  try { process.kill(99999); } catch (error) { console.log(error.code); }
  process.on('exit', (code) => console.log('exit', code));
  process.exit(0);
}`;

const main = `import { callback, node } from 'detcd';
import { logFacts } from './facts.mjs';
import { ofLibrary } from './library.mjs';
import fs from 'node:fs';
// As lodash does.
try { process.binding('util'); } catch {}
const configured = [process.env.SHELL_ONLY, process.env.SHELL_TOKEN, ofLibrary];
const programs = {
  configured: () => (console.log(...configured, process.env.SHELL_ONLY), {}),
  descriptors() {
    fs.fsyncSync(2, fs.writeSync(2, Buffer.from('-bytes\\n-'), 1, 6));
    fs.write(1, 'text\\n', 'utf8', (error, count) => console.log(error, count));
    return {};
  },
  otherDescriptor() { fs.writeSync(3, 'text'); }, // otherDescriptor
  abort() {
    process.on('uncaughtException', () => {});
    process.abort(); // abort
  },
  misuse({ send }) {
    process.on('uncaughtException', () => {});
    setTimeout(() => send(1, 'to itself'), 1); // misuse
    return {};
  },
  terminated: () => (process.on('SIGTERM', () => (console.log('stops'), process.exit())), {}),
  viaFunction: () => (setTimeout(() => console.log(new Function('return process.env.SHELL_ONLY')())), {}),
  socket() { try { new WebSocket('ws://localhost:1'); } catch {} return {}; }, // socket
  channel() { try { new MessageChannel(); } catch {} return {}; }, // channel
  chdir() { try { process.chdir('/'); } catch {} return {}; }, // chdir
  binding() { try { process.binding('fs'); } catch {} return {}; }, // binding
  wait() { Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0); }, // wait
};
const env = { GIVEN: 'given', TZ: 'Asia/Tokyo', LANG: 'de_DE.UTF-8' };
const machineOf = (name) =>
  name === 'node'
    ? node('./start.mjs', { env })
    : callback(programs[name] ?? (() => (logFacts(), {})), { count: 1, env });
export default ({ name }) => ({
  machines: { a: machineOf(name) },
  durationMs: 500,
  *nemesis(nemesis) {
    yield* nemesis.sleep(100);
    if (name === 'terminated') nemesis.stop(1);
  },
});`;

const files = {
  'main.mjs': main,
  'facts.mjs': facts,
  'library.mjs': 'export const ofLibrary = process.env.SHELL_ONLY;',
  'start.mjs': "import { logFacts } from './facts.mjs'; setInterval(() => {}, 1000); logFacts();",
};
const lineOf = (name: string) => main.split('\n').findIndex((line) => line.endsWith(`// ${name}`)) + 1;

describe('a callback program', { tags: 'slow' }, () => {
  it('has the process, the console, the zone and the locale that node() gives', () => {
    vi.stubEnv('SHELL_ONLY', 'of the shell');
    vi.stubEnv('SHELL_TOKEN', 'Hh33wwQq77zz');
    const run = projectRunner(files);
    try {
      const { logs } = run('callback');
      expect(logs).toEqual(run('node').logs);
      expect(logs[0]).toBe('HOSTNAME,HOME,GIVEN,TZ,LANG undefined given /app linux 1000');
      expect(logs[1]).toMatch(/^2030-01-01T14:00:00.000Z .* GMT\+0900 .* 1.234,5 de-DE$/);
      expect(logs.at(-1)).toBe('exit 0');
      expect(run('configured').logs).toEqual(['of the shell [redacted] undefined undefined']);
      expect(run('viaFunction').logs).toEqual(['undefined']);
    } finally {
      vi.unstubAllEnvs();
    }
    expect(run('descriptors').logs).toEqual(['bytes', 'text', 'null 5']);
    expect(run('terminated').logs[0]).toBe('stops');
    for (const name of ['abort', 'misuse'])
      expect(run(name).violations[0]).toMatchObject({
        id: 'process/no-failure',
        location: { line: lineOf(name) },
      });
    const refused = {
      socket: 'WebSocket',
      channel: 'MessageChannel',
      chdir: 'process.chdir',
      binding: 'process.binding',
      wait: 'Atomics.wait',
      otherDescriptor: 'writeSync of node:fs',
    };
    for (const [name, api] of Object.entries(refused))
      expect(() => run(name)).toThrow(`main.mjs:${lineOf(name)}: the program calls ${api},`);
  });
});

it("a program that shares its variables has its own process and console too, and leaves the thread's", () => {
  const describeThread = () => [
    console,
    process,
    performance,
    Date,
    Reflect.get(Date.prototype, 'getHours'),
    Reflect.get(Buffer, 'from'),
    Intl.Collator,
  ];
  const before = describeThread();
  const program = () => {
    for (const name of listedProcessMembers.keys())
      if (!(name in process)) throw new Error(`no process.${name}`);
    globalThis.console.log(process.env['PATH'], new Date(0).getHours());
    return {};
  };
  const machines = { a: callback(program, { count: 1, env: { TZ: 'Asia/Tokyo' } }) };
  const scenario = loader.loadObject({ machines, durationMs: 100, nemesis: { faults: [] } }, 'inline.mjs');
  const { trace, info } = runScenario({ scenario, seed: '1' });
  expect(info.verdict.violations).toEqual([]);
  expect(trace.text(trace.kinds.indexOf(Kind.log), 1)).toBe('undefined 9');
  describeThread().forEach((each, i) => expect(each).toBe(before[i]));
});
