/** Node's modules, as a callback program sees them. */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { builtinModules } from 'node:module';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { listedExports } from '../../../../sim/runtimes/javascript/builtin_exports.ts';
import { projectRunner } from './from_file.ts';

const testdata = (name: string): string => readFileSync(new URL(`testdata/${name}`, import.meta.url), 'utf8');

/** `programs` is the code of an object of programs, which may use `require`. */
const mainOf = (imports: string, programs: string): string => `import { callback } from 'detcd';
import { createRequire } from 'node:module';
${imports}
const require = createRequire(import.meta.url);
const programs = ${programs};
export default ({ name }) => ({
  machines: { a: callback(async (machine) => (await programs[name](machine), {}), { count: 1 }) },
  durationMs: 2000,
  *nemesis(nemesis) {
    yield* nemesis.sleep(300);
    if (name === 'fresh') yield* nemesis.bounce(1, 100, 'drop');
  },
});`;

it('they give the results of the real Node', { tags: 'slow' }, () => {
  const runCases = `async ({ log }) => {
    for (const [name, run] of Object.entries(cases)) log(name + ' ' + JSON.stringify(await run()));
  }`;
  const imports = `import { cases } from './cases.mjs';`;
  const { logs, violations, folder } = projectRunner({
    'cases.mjs': testdata('module_cases.mjs'),
    'required.cjs': testdata('required.cjs'),
    'real.mjs': `${imports} await (${runCases})(console);`,
    'main.mjs': mainOf(imports, `{ all: ${runCases} }`),
  })('all');
  const real = execFileSync(process.execPath, ['--no-warnings', 'real.mjs'], {
    cwd: folder,
    encoding: 'utf8',
  });
  expect(violations).toEqual([]);
  expect(logs).toEqual(real.trimEnd().split('\n'));
});

const ids = builtinModules
  .map((name) => name.replace(/^node:/, ''))
  .filter((id) => listedExports(id) !== undefined);
const namesOf = (...kinds: string[]): string[][] =>
  ids.flatMap((id) =>
    [...(listedExports(id) ?? [])].filter(([, kind]) => kinds.includes(kind)).map(([name]) => [id, name]),
  );

const main = mainOf(
  `import crypto from 'node:crypto';
import events from 'node:events';
import os from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import v8 from 'node:v8';`,
  `{
  // The first refusal of a run is final, so this one reports those that a use does not throw.
  refused() {
    const isRefused = ([id, name]) => {
      try {
        const value = require('node:' + id)[name];
        typeof value === 'function' ? value() : value.member;
      } catch (error) {
        return error.name === 'UsageError';
      }
    };
    Math.abs.notRefused = ${JSON.stringify(namesOf('nodeOnly', 'refused'))}.filter((each) => !isRefused(each));
  },
  allowed({ log }) {
    const all = ${JSON.stringify(namesOf('pure', 'simulated'))};
    log(all.filter(([id, name]) => require('node:' + id)[name] === undefined).join(' '));
  },
  async values({ log }) {
    const { privateKey } = crypto.generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const secret = await crypto.subtle.generateKey({ name: 'AES-GCM', length: 128 }, true, ['encrypt']);
    const random = [
      privateKey.export({ format: 'jwk' }).d,
      crypto.createSign('sha256').update('a').sign(privateKey, 'hex'),
      crypto.createECDH('prime256v1').generateKeys('hex'),
      crypto.generatePrimeSync(64, { bigint: true }),
      (await crypto.subtle.exportKey('jwk', secret)).k,
      crypto.webcrypto.randomUUID(),
      crypto.prng(8).toString('hex'),
    ];
    log(random.join());
    log([os.hostname(), os.cpus().length, os.userInfo().username, v8.getHeapStatistics().heap_size_limit].join());
    log(String(path.resolve('x') === path.join(process.cwd(), 'x') && pathToFileURL('x').pathname.endsWith('/x')));
  },
  fresh({ log }) {
    const channel = require('node:diagnostics_channel').channel('a');
    log([events.defaultMaxListeners, os.stored, events.prototype.stored, channel.hasSubscribers, require('./count.cjs').count++].join());
    events.defaultMaxListeners = os.stored = events.prototype.stored = 1;
    channel.subscribe(() => {});
  },
  addOn({ log }) {
    try { require('./native.node'); } catch { log('falls back'); }
  },
  vm: () => require('node:vm').runInNewContext('Date.now()'), // vm
  heap: () => v8.writeHeapSnapshot(), // heap
  nested: () => require('./writes.cjs')(),
  imported: () => import('node:net').then((net) => net.createServer()), // imported
  unlisted: () => os.addedLater(), // unlisted
  unseeded: () => crypto.generatePrimeSync(16, { safe: true }), // unseeded
  esm: () => require('./other.mjs'), // esm
}`,
);

const files = {
  'main.mjs': main,
  'count.cjs': "exports.count = require('node:fs').readFileSync(__dirname + '/native.node').length;",
  'native.node': '',
  'other.mjs': 'export default 1;',
  'writes.cjs': `module.exports = async () => {
    (await import('node:fs')).writeFileSync(__dirname + '/written', '');
  };`,
};

it('each export is allowed or refused, as it is listed', { tags: 'slow' }, () => {
  const run = projectRunner(files);
  onTestFinished(() => void Reflect.deleteProperty(Math.abs, 'notRefused'));
  expect(() => run('refused')).toThrow('which a callback program cannot use');
  expect(Reflect.get(Math.abs, 'notRefused')).toEqual([]);
  expect(run('allowed').logs).toEqual(['']);

  const [first, again, other] = ['1', '1', '2'].map((seed) => run('values', seed).logs);
  expect(again).toEqual(first);
  expect(first?.slice(1)).toEqual([`a,1,node,${2 ** 31}`, 'true']);
  expect(first?.[0]?.split(',').filter((value) => other?.[0]?.includes(value))).toEqual([]);

  const { logs, folder } = run('fresh');
  expect(logs).toEqual(['10,,,false,0', '10,,,false,0']);
  expect(run('addOn').logs).toEqual(['falls back']);

  const os = process.getBuiltinModule('node:os');
  Object.assign(os, { addedLater: () => 'real' });
  onTestFinished(() => void Reflect.deleteProperty(os, 'addedLater'));
  const refusals = {
    vm: 'runInNewContext of node:vm, .* run it with node\\(\\)',
    heap: 'writeHeapSnapshot of node:v8, .* No runtime simulates it',
    imported: 'createServer of node:net, .* machine.send',
    unlisted: 'addedLater of node:os',
    unseeded: 'crypto.generatePrime ',
    esm: 'require\\(\\) of the ES module .*other.mjs.* import statement',
  };
  for (const [name, problem] of Object.entries(refusals)) {
    const line = main.split('\n').findIndex((each) => each.endsWith(`// ${name}`)) + 1;
    expect.soft(() => run(name)).toThrow(new RegExp(`main.mjs:${line}: the program calls ${problem}`));
  }
  expect(() => run('nested')).toThrow(
    /writes.cjs:2: the program calls writeFileSync of node:fs, .* machine.disk/,
  );
  expect(existsSync(join(folder, 'written'))).toBe(false);
});
