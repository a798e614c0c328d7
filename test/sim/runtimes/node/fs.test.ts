/** Tests `node:fs` in the simulator: against the real Node, under faults, and for routes to the real disk. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { FaultFamily } from '../../../../sim/faults/families.ts';
import type { Nemesis } from '../../../../sim/faults/nemesis.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import type { NodeOptions } from '../../../../sim/runtimes/node/node.ts';
import type { DiskFaultSettings } from '../../../../sim/world/disk/faults.ts';
import { project, simulated } from './project.ts';
import { runs } from '../../../support/runs.ts';

const one = <const Value>(...values: Value[]) => fc.constantFrom(...values);
const plain = one('a', 'b', 'd', 'e', 'd/a', 'd/e', 'e/a', 'd/e/a');
const path = fc.oneof(
  { weight: 6, arbitrary: plain },
  { weight: 1, arbitrary: one('a/', 'd/', 'd/.', 'd//a', 'd/./e', '', 'n'.repeat(256)) },
);
const slot = one({ slot: 0 }, { slot: 1 }, { slot: 2 });
const offset = one(null, 0, 2, 9);
const mode = one(0o755, 0o755, 0o700, 0o644, 0o500, 0o300, 0o200);
const flag = one('r', 'r+', 'w', 'w+', 'wx', 'a', 'a+', 'ax');
const call = (names: string, ...args: fc.Arbitrary<unknown>[]) =>
  fc.tuple(one('sync', 'callback', 'promise'), one(...names.split(' ')), ...args);

/** The calls that testdata/fs_calls.cjs understands. No path or link leads out of its directory. */
const fsCall = fc.oneof(
  call('open', one(0, 1, 2), path, flag),
  call('close fsync fdatasync fstat', slot),
  call('read', slot, one({ bytes: 4 }), one(0, 1), one(3), offset),
  call('write', slot, one('é!', 'longer text'), offset),
  call('ftruncate', slot, one(0, 3, 20)),
  call('writeFile appendFile', path, one<unknown>('text', { bytes: 5 }), fc.record({ flag, mode })),
  call('readFile readlink', path, one('utf8', 'hex')),
  call('realpath', plain),
  call('mkdir', path, fc.record({ recursive: fc.boolean() })),
  call('unlink rmdir truncate', path),
  call('stat lstat', path, fc.record({ bigint: fc.boolean() })),
  call('readdir', path, fc.record({ withFileTypes: fc.boolean() })),
  // Kernels differ in which of two errors they report, so these get no odd paths.
  call('rename link copyFile', plain, plain),
  call('symlink', one('a', 'd', 'e/', 'd/a', 'none'), path),
  call('access', path, one(0, 1, 2, 4)),
  call('chmod', path, mode),
  call('utimes lutimes', path, one(1), one(2, 3.5)),
);

function expectSameAsRealNode(calls: readonly unknown[]): void {
  const file = fileURLToPath(new URL('testdata/fs_calls.cjs', import.meta.url));
  const files = { 'calls.cjs': readFileSync(file, 'utf8') };
  const args = [JSON.stringify(calls)];
  const { lines } = simulated(files, (program) => ({ machines: { a: program('calls.cjs', { args }) } }));
  const real = execFileSync(process.execPath, [file, ...args], { encoding: 'utf8', env: {} });
  for (const [i, line] of real.trimEnd().split('\n').entries()) expect(lines[i]).toBe(line);
}

it.runIf(process.platform === 'linux')(
  'random calls give the results and errors of the real Node',
  { tags: 'slow' },
  async () => {
    const calls = fc.array(fsCall, { minLength: 1, maxLength: 300, size: 'max' });
    await fc.assert(fc.property(calls, expectSameAsRealNode), { numRuns: runs(2, 8), endOnFailure: true });
  },
);

it.runIf(process.platform === 'linux')(
  'each form of a recursive mkdir fails as in the real Node',
  { tags: 'slow' },
  () => {
    const paths = ['dangling', 'loop', 'a', 'd/new'].flatMap((top) => [top, `${top}/`, `${top}/x/y`]);
    expectSameAsRealNode([
      ['sync', 'symlink', 'none', 'dangling'],
      ['sync', 'symlink', 'loop', 'loop'],
      ['sync', 'chmod', 'd', 0o500],
      ...['sync', 'callback', 'promise'].flatMap((form) =>
        paths.map((each) => [form, 'mkdir', each, { recursive: true }]),
      ),
    ]);
  },
);

/** Runs `body` as an async function with `fs` and `sleep`, on one machine that is never restarted. */
function run(body: string, fields: Scenario = {}, options: NodeOptions = {}) {
  const source = `const fs = require('fs'), { setTimeout: sleep } = require('timers/promises');
    (async () => { ${body} })();`;
  const { lines, violations } = simulated({ 'a.js': source }, (program) => ({
    machines: { a: program('a.js', { restart: 'never', ...options }) },
    ...fields,
  }));
  expect(violations).toEqual([]);
  return lines;
}

/** Logs the distinct results of 60 calls of an async function, sorted. */
const outcomesOf = (body: string): string => `const seen = new Set();
  for (let i = 0; i < 60; i++) seen.add(await (async () => { ${body} })());
  console.log([...seen].sort().join());`;

describe('asynchronous calls', () => {
  const twoWrites = outcomesOf(`const file = await fs.promises.open('/data/a', 'w');
    await Promise.all([file.write('a'), file.write('b')]);
    await file.close();
    return fs.readFileSync('/data/a', 'utf8');`);

  it('write and read a whole file', () => {
    const body = `await fs.promises.writeFile('/data/note', 'hello');
      console.log(await fs.promises.readFile('/data/note', 'utf8'));`;
    expect(run(body)).toEqual(['hello']);
  });

  it('let `readFile` see the empty file of a `writeFile` in progress', { tags: 'slow' }, () => {
    const body = `fs.writeFileSync('/data/a', 'old');
      return (await Promise.all([fs.promises.writeFile('/data/a', 'new'), fs.promises.readFile('/data/a', 'utf8')]))[1];`;
    expect(run(outcomesOf(body))[0]).toMatch(/^,new/);
  });

  it('mix two concurrent calls of `writeFile`', { tags: 'slow' }, () => {
    const body = `await Promise.all(['long', 'S'].map((text) => fs.promises.writeFile('/data/a', text)));
      return fs.readFileSync('/data/a', 'utf8');`;
    expect(run(outcomesOf(body))[0]).toContain('Song');
  });

  it('take effect in any order', { tags: 'slow' }, () => expect(run(twoWrites)).toEqual(['ab,ba']));

  it('keep their order on a pool of one thread', { tags: 'slow' }, () =>
    expect(run(twoWrites, {}, { env: { UV_THREADPOOL_SIZE: '1' } })).toEqual(['ab']),
  );

  it('take effect before or after the call returns', () => {
    const body = `const made = fs.promises.mkdir('/data/' + i), exists = fs.existsSync('/data/' + i);
      return await made, exists;`;
    expect(run(outcomesOf(body))).toEqual(['false,true']);
  });

  it('read their buffer when they take effect', { tags: 'slow' }, () => {
    const body = `const bytes = Buffer.from('a'), file = await fs.promises.open('/data/a', 'w');
      const written = file.write(bytes);
      bytes.fill('b');
      await written, await file.close();
      return fs.readFileSync('/data/a', 'utf8');`;
    expect(run(outcomesOf(body))).toEqual(['a,b']);
  });

  it('show a large write half done', () => {
    const body = `let isDone = false, isPartial = false;
      fs.writeFile('/data/a', Buffer.alloc(3e6), () => (isDone = true));
      for (; !isDone; await new Promise(setImmediate))
        isPartial ||= fs.statSync('/data/a', { throwIfNoEntry: false })?.size % 3e6 > 0;
      console.log(isPartial);`;
    expect(run(body)).toEqual(['true']);
  });

  it.each(['w', 'a'])('do not interleave two large writes (flag %s)', { tags: 'slow' }, (flags) => {
    const body = `const file = await fs.promises.open('/data/a', '${flags}');
      await Promise.all(['a', 'b'].map((letter) => file.write(letter.repeat(1e6))));
      console.log(fs.readFileSync('/data/a', 'utf8').match(/a+|b+/g).length);`;
    expect(run(body)).toEqual(['2']);
  });

  it('that were submitted before `process.exit` take effect, as in the real Node', { tags: 'slow' }, () => {
    const body = `const file = fs.openSync('a', 'w');
      for (let i = 0; i < 9; i++) fs.write(file, 'x', () => {});
      fs.writeFile('b', 'text', () => {});
      process.exit();`;
    const left: (string | null)[] = [];
    run(body, { check: ({ file }) => void left.splice(0, 2, file('a', '/app/a'), file('a', '/app/b')) });
    const cwd = project({});
    execFileSync(process.execPath, ['-e', body], { cwd });
    expect(left).toEqual(['a', 'b'].map((name) => readFileSync(join(cwd, name), 'utf8')));
    // `writeFile` is a single request.
    expect(left).toEqual(['x'.repeat(9), 'text']);
  });
});

describe('faults', () => {
  const withDisk = (settings: DiskFaultSettings): Scenario => ({
    *nemesis(nemesis: Nemesis) {
      nemesis.diskFaults('a', settings);
      yield* nemesis.sleep(10_000);
    },
  });

  it.each([
    ['truncate', 'writeFileSync', 0],
    ['write', 'writeFileSync', 256 * 1024],
    ['truncate', 'promises.writeFile', 0],
    ['write', 'promises.writeFile', 256 * 1024],
  ] as const)('a kill after a %s inside `%s` leaves %i bytes', (kind, write, size) => {
    let left: string | null = null;
    const fields: Scenario = {
      *nemesis(nemesis) {
        yield* nemesis.untilBoundary({ machine: 'a', kind });
        nemesis.kill('a');
      },
      check: ({ file }) => void (left = file('a', '/data/a')),
    };
    const body = `if (fs.readFileSync('/data/a', 'utf8') !== 'old') return;
      await sleep(1000);
      fs.${write}('/data/a', 'x'.repeat(5e5));`;
    run(body, fields, { files: { '/data/a': 'old' } });
    expect(left).toHaveLength(size);
  });

  it.each(['writeFileSync', 'promises.writeFile'])(
    'a full disk shortens `writeSync`, and fails `%s` after a part',
    (write) => {
      const body = `await sleep(1000);
      console.log(fs.writeSync(fs.openSync('/data/a', 'w'), Buffer.alloc(10_000)));
      try { await fs.${write}('/data/a', 'x'.repeat(10_000)); } catch (error) { console.log(error.code); }
      console.log(fs.statSync('/data/a').size);`;
      expect(run(body, withDisk({ fullAtBytes: 9000 }))).toEqual(['8192', 'ENOSPC', '8192']);
    },
  );

  it(
    '`openFilesMax` fails `open` until a descriptor is closed, which is then reused',
    { tags: 'slow' },
    () => {
      const body = `await sleep(1000);
      let last;
      try { for (;;) last = fs.openSync('/data'); } catch (error) { console.log(last, error.code); }
      fs.closeSync(5);
      console.log(fs.openSync('/data'));`;
      expect(run(body, withDisk({ openFilesMax: 10 }))).toEqual(['9 EMFILE', '5']);
    },
  );

  it.each([
    [{}, 'false'],
    [{ readDelayNs: 100e6 }, 'true'],
  ])('with %o, ten reads take over 100 ms: %s', (settings, isSlow) => {
    const body = `await sleep(1000);
      const startMs = Date.now();
      for (let i = 0; i < 10; i++) await fs.promises.readFile(__filename);
      console.log(Date.now() - startMs > 100);`;
    expect(run(body, withDisk(settings))).toEqual([isSlow]);
  });
});

describe('a blocking sync', { tags: 'slow' }, () => {
  const save = "require('fs').writeFileSync('/data/a', 'a', { flush: true })";
  const slowDisk = (syncMinMs: number): Scenario => ({
    *nemesis(nemesis: Nemesis) {
      if (syncMinMs > 0) nemesis.slowDisk('a', { syncMinMs });
      yield* nemesis.sleep(10_000);
    },
  });

  it.each([0, 500])('takes %i ms, for the clock, the timers and a client', (ms) => {
    const server = `require('net').createServer((socket) => {
      const startMs = Date.now(), since = () => Math.round((Date.now() - startMs) / 100) * 100;
      setTimeout(() => console.log('earlier timer', since()), 1);
      ${save}; ${save};
      setTimeout(() => console.log('later timer', since()), 100);
      socket.end(String(since()));
    }).listen(80);`;
    const client = `setTimeout(() => {
      const startMs = Date.now();
      require('net').connect(80, 'a').on('data', (text) => console.log('client ' + text, Math.round((Date.now() - startMs) / 100) * 100));
    }, 1000);`;
    const { lines } = simulated({ 'a.js': server, 'b.js': client }, (program) => ({
      machines: { a: program('a.js'), b: program('b.js') },
      ...slowDisk(ms),
    }));
    expect(lines.toSorted()).toEqual([
      `client ${2 * ms} ${2 * ms}`,
      `earlier timer ${2 * ms}`,
      `later timer ${2 * ms + 100}`,
    ]);
  });

  it('in a worker thread delays only that thread', () => {
    const body = `await sleep(1000);
      const code = ${JSON.stringify(`const at = Date.now(); ${save}; console.log('worker', Date.now() - at >= 500);`)};
      new (require('worker_threads').Worker)(code, { eval: true });
      await sleep(300);
      console.log('main');`;
    expect(run(body, slowDisk(500))).toEqual(['main', 'worker true']);
  });

  it('does not let the next process see an earlier time', () => {
    const source = `console.log(Date.now()); setTimeout(() => { ${save}; console.log(Date.now()); }, 1000);`;
    const { lines } = simulated({ 'a.js': source }, (program) => ({
      machines: { a: program('a.js') },
      *nemesis(nemesis: Nemesis) {
        nemesis.slowDisk('a', { syncMinMs: 2000 });
        yield* nemesis.sleep(1500);
        nemesis.kill('a');
        nemesis.restart('a');
        yield* nemesis.sleep(5000);
      },
    }));
    expect([lines.length, lines]).toEqual([4, lines.toSorted()]);
  });
});

describe('the default nemesis', () => {
  const failuresOf = (source: string, family: FaultFamily) =>
    simulated(
      { 'a.js': `const fs = require('fs'); ${source}` },
      { nemesis: { faults: [family] }, durationMs: 5000, recoveryMs: 0 },
    ).violations.map(({ fields }) => fields['text']);

  it('finds a leak of descriptors, and accepts a program that closes them', { tags: 'slow' }, () => {
    const opening = (then: string): string => `setInterval(() => ${then}(fs.openSync('/data')), 20);`;
    expect(failuresOf(opening('void'), 'openFiles')).toEqual([expect.stringContaining('EMFILE')]);
    expect(failuresOf(opening('fs.closeSync'), 'openFiles')).toEqual([]);
  });

  it(
    'accepts a program that keeps many files open, up to the default limit of Linux',
    { tags: 'slow' },
    () => {
      const keeping = (count: number): string => `
      for (let i = 0; i < ${count}; i++) fs.openSync('/data');
      setInterval(() => fs.closeSync(fs.openSync('/data')), 100);`;
      expect(failuresOf(keeping(200), 'openFiles')).toEqual([]);
      expect(failuresOf(keeping(1030), 'openFiles')).toContainEqual(expect.stringContaining('EMFILE'));
    },
  );

  it('slows reads down', { tags: 'slow' }, () => {
    const source = `setInterval(async () => {
      const startMs = Date.now();
      await fs.promises.readFile(__filename);
      if (Date.now() - startMs > 50) throw new Error('slow');
    }, 50);`;
    expect(failuresOf(source, 'slowDisk')).toEqual(['slow']);
  });
});

it('node() rejects `files` in which one path is both a file and a directory', () => {
  expect(() => run('', {}, { files: { '/data/a': '', '/data/a/b': '' } })).toThrow('"/data/a/b"');
});

it('no function or option of fs reaches the real disk', () => {
  const real = project({ secret: 'real' });
  const before = readdirSync(real);
  const body = `const at = (name) => ${JSON.stringify(real)} + '/' + name;
    const attempts = [
      () => fs.promises.opendir(at('')),
      () => fs.opendirSync(at('')),
      () => fs.openAsBlob(at('secret')),
      () => fs.promises.cp(at('secret'), at('copy')),
      () => fs.cpSync(at('secret'), at('copy')),
      () => fs.rmSync(at('secret')),
      () => fs.promises.rm(at('secret')),
      () => fs.watch(at(''), { recursive: true }).close(),
      () => require('events').once(fs.createWriteStream(at('stream'), { fs: undefined }), 'open'),
      () => require('events').once(new fs.ReadStream(at('secret'), { fs: null }), 'open'),
      () => new fs.Utf8Stream({ dest: at('fast'), sync: true }),
      () => fs.globSync(at('*'))[0].length,
    ];
    for (const attempt of attempts)
      await (async () => attempt())().then(() => console.log(String(attempt)), () => {});
    console.log('done');`;
  expect(run(body)).toEqual(['done']);
  expect(readdirSync(real)).toEqual(before);
});
