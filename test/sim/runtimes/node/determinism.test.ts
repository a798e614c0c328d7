/** Checks that a program's observations depend on the seed, and not on the host or on earlier runs. */
import { execFileSync } from 'node:child_process';
import fs, { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { stripVTControlCharacters } from 'node:util';
import { expect, it, onTestFinished, vi } from 'vitest';
import { differenceLines } from '../../../../sim/report/events_text.ts';
import { simulated } from './project.ts';

const testdata = (name: string): string => fileURLToPath(new URL(`testdata/${name}`, import.meta.url));

it
  .runIf(process.platform === 'linux')
  .for([{}, { TZ: 'America/New_York' }, { TZ: 'Asia/Kathmandu', LANG: 'en_IN.UTF-8' }])(
  'dates and locales match real Node with %j',
  { tags: 'slow' },
  (env) => {
    const file = testdata('dates.cjs');
    const options = { encoding: 'utf8', env: { TZ: 'UTC', LANG: 'en_US.UTF-8', ...env } } as const;
    const { lines } = simulated({ 'a.cjs': readFileSync(file, 'utf8') }, (node) => ({
      machines: { a: node('a.cjs', { env: env as Record<string, string> }) },
    }));
    expect(lines).toEqual(execFileSync(process.execPath, [file], options).trimEnd().split('\n'));
  },
);

it('keys and signatures are valid, and follow the seed', { tags: 'long' }, () => {
  const files = { 'a.mjs': readFileSync(testdata('crypto.mjs'), 'utf8') };
  const [first, repeated, other] = ['1', '1', '2'].map((seed) => simulated(files, {}, { seed }));
  expect([first?.violations, first?.info.warnings, first?.lines.length]).toEqual([[], undefined, 24]);
  expect(repeated?.lines).toEqual(first?.lines);
  expect(other?.lines.filter((line) => first?.lines.includes(line))).toEqual([]);
});

it('memory, ids, measurements and new contexts are the same in every run of a seed', () => {
  const values = [
    `require('crypto').hash('sha1', Buffer.allocUnsafe(60_000))`,
    `Buffer.from('abc').byteOffset`,
    `require('crypto').hash('sha1', new Uint8Array(Buffer.from('abc').buffer))`,
    `require('async_hooks').executionAsyncId()`,
    `URL.createObjectURL(new Blob([]))`,
    `performance.nodeTiming.duration`,
    `require('vm').runInNewContext('Date.now()', { String })`,
    `require('vm').compileFunction('return [Date.now(), Math.random()]', [], { parsingContext: require('vm').createContext() })()`,
    `Object.getPrototypeOf(crypto).randomUUID.call(crypto)`,
    `new (require('buffer').File)([], 'a').lastModified`,
    `((all) => (all.recordDelta(), all.recordDelta(), all.max))(require('perf_hooks').createHistogram())`,
    `performance.measure('m', { start: 0 }).duration`,
    `require('vm').runInNewContext('[Date.now(), +new Date(), Math.random()]')`,
  ];
  const files = {
    'a.js': `setTimeout(() => { ${values.map((each) => `console.log(${each});`).join('')} }, 5)`,
  };
  const [first, repeated] = [simulated(files), simulated(files)];
  expect([first.violations, first.lines]).toEqual([[], repeated.lines]);
});

it.skipIf(process.platform === 'win32')(
  'Node’s modules use the machine’s clock and environment, as in real Node',
  { tags: 'slow' },
  () => {
    const program = `const [os, util, { PassThrough }] = ['os', 'util', 'stream'].map((name) => require(name));
    console.log(os.homedir(), os.tmpdir(), \`\${os.platform}\`.length > 20, require('sys') === util);
    console.log(util.debuglog('mine').enabled, util.debuglog('other').enabled);
    console.log(require('tty').WriteStream.prototype.getColorDepth());
    try { require('crypto').randomFillSync(Buffer.from('abcd'), 0, 16) } catch (error) { console.log(error.code) }
    process.on('warning', ({ code }) => code === 'MINE' && console.log('deprecated'));
    util.deprecate(() => {}, 'old', 'MINE')();
    const input = new PassThrough();
    require('readline').createInterface({ input }).on('line', (line) => console.log(JSON.stringify(line)));
    input.write('a\\r');
    setTimeout(() => input.end('\\nb\\n'), 500);`;
    const env = {
      HOME: '/data',
      TMPDIR: '/data/tmp/',
      NODE_DEBUG: 'mine',
      FORCE_COLOR: '2',
      NODE_NO_WARNINGS: '1',
    };
    const { lines } = simulated({ 'a.js': program }, (node) => ({ machines: { a: node('a.js', { env }) } }));
    const real = execFileSync(process.execPath, ['--eval', program], { encoding: 'utf8', env });
    expect(lines).toEqual(stripVTControlCharacters(real).trimEnd().split('\n'));
  },
);

it('a PerformanceObserver receives measures in virtual time', () => {
  const program = `new PerformanceObserver((list) => console.log(Math.round(list.getEntries()[0].duration / 1000))).observe({ type: 'measure' });
    performance.mark('start'); setTimeout(() => performance.measure('m', 'start'), 2000)`;
  expect(simulated({ 'a.js': program }).lines).toEqual(['2']);
});

it('a call that cannot be seeded gets a warning, which a divergence lists', () => {
  const run = simulated({
    'a.js': `require('crypto').generateKeyPairSync('ec', { namedCurve: 'brainpoolP256r1' })`,
  });
  expect(run.info.warnings).toMatchObject([
    { messageId: 'node/unseeded', fields: { api: 'crypto.generateKeyPair' } },
  ]);
  expect(differenceLines(run, run).slice(3)).toEqual([expect.stringContaining('a.js:1')]);
});

it('`diffieHellman` calls back in virtual time, if this version of Node takes a callback', () => {
  const program = `const crypto = require('crypto'), start = process.hrtime.bigint();
    const done = (error, secret) => console.log(error, secret.length, process.hrtime.bigint() > start);
    console.log(crypto.diffieHellman(crypto.generateKeyPairSync('x25519'), done)?.length);`;
  const real = execFileSync(process.execPath, ['-e', `{${program}}`], { encoding: 'utf8', env: {} });
  expect(simulated({ 'a.js': program }).lines).toEqual(real.trimEnd().split('\n'));
});

it('a UUID of version 7 has the virtual time, and seeded bytes', () => {
  const files = {
    'a.js': `console.log(require('crypto').randomUUIDv7(), Date.now().toString(16).padStart(12, '0'));`,
  };
  const { lines } = simulated(files);
  expect(lines[0]).toMatch(/^(\w{8})-(\w{4})-7\w{3}-[89ab]\w{3}-\w{12} \1\2$/);
  expect(simulated(files).lines).toEqual(lines);
});

it('key encapsulation completes in virtual time, and gets a warning', () => {
  const program = `import crypto from 'node:crypto'; import { promisify } from 'node:util';
    async function timed(work, ...args) {
      const start = process.hrtime.bigint(), result = await work(...args);
      console.log(process.hrtime.bigint() > start);
      return result;
    }
    const pair = crypto.generateKeyPairSync('x25519'), { subtle } = crypto, name = 'ML-KEM-768';
    const { sharedKey, ciphertext } = await timed(promisify(crypto.encapsulate), pair.publicKey);
    console.log(sharedKey.equals(await timed(promisify(crypto.decapsulate), pair.privateKey, ciphertext)));
    const { publicKey } = await subtle.generateKey(name, false, ['encapsulateBits', 'encapsulateKey', 'decapsulateBits']);
    await timed(() => subtle.encapsulateBits(name, publicKey));
    await timed(() => subtle.encapsulateKey(name, publicKey, 'AES-GCM', false, ['encrypt']));`;
  const { lines, violations, info } = simulated({ 'a.mjs': program });
  expect([lines, violations]).toEqual([Array(5).fill('true'), []]);
  expect(info.warnings).toMatchObject(
    ['encapsulate', 'subtle.generateKey', 'subtle.encapsulateBits', 'subtle.encapsulateKey'].map((name) => ({
      messageId: 'node/unseeded',
      fields: { api: `crypto.${name}` },
    })),
  );
});

it("a program can read its project's files although the host's `fs` is patched, as by graceful-fs", () => {
  const { closeSync } = fs;
  const patched = vi
    .spyOn(fs, 'closeSync')
    .mockImplementation((descriptor) => (Date.now(), closeSync(descriptor)));
  onTestFinished(() => patched.mockRestore());
  const app = `console.log(require('node:fs').readFileSync(__filename).length > 0);`;
  expect(simulated({ 'app.cjs': app }).lines).toEqual(['true']);
});
