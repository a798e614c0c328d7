/** Node programs in the built thread. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Programs, type ProgramStory, unique } from '../../../sim/runtimes/node/scenario.ts';
import { simulated } from './project.ts';

it.each(['files.mjs', 'sockets.mjs', 'loop.cjs'])('%s prints what it prints in the real Node', (name) => {
  const file = fileURLToPath(new URL(`testdata/${name}`, import.meta.url));
  const { said, red, exits } = simulated({ [name]: readFileSync(file, 'utf8') });
  expect(red).toEqual([]);
  expect(said).toEqual(
    execFileSync(process.execPath, [file], { encoding: 'utf8', env: {} }).trimEnd().split('\n'),
  );
  expect(exits).toMatchObject([{ code: 0 }]);
});

it('time and chance are the seed’s, in any folder, and no process sees what another has set', () => {
  const files = {
    'a.js': `const crypto = require('crypto'), os = require('os');
      console.log(globalThis.seen, os.seen, Date(), performance.now(), process.hrtime(), Math.random(), crypto.randomUUID(), crypto.randomBytes(4),
        crypto.getRandomValues(new Uint32Array(1)), crypto.randomInt(1e9), __dirname, new Error('here'));
      globalThis.seen = os.seen = 'taken';`,
  };
  const [one, other, again] = ['1', '2', '1'].map((seed) =>
    simulated(files, { machines: { a: { program: 'a.js', count: 2 } } }, seed),
  );
  expect(again?.info.digest).toBe(one?.info.digest);
  expect(new Set([one, other].flatMap((run) => run?.said)).size).toBe(4);
  expect(again?.said.join()).not.toContain('taken');
});

/** Does one thing at 1 s, and another at 4 s. */
const between = (
  begin: (story: ProgramStory) => unknown,
  end: typeof begin = () => undefined,
): Partial<Programs> => ({
  *story(story) {
    yield* story.sleep(1000);
    begin(story);
    yield* story.sleep(3000);
    end(story);
  },
});

describe('faults', () => {
  const writer = `const fs = require('fs');
    console.log(fs.readdirSync('/data').map((name) => fs.readFileSync('/data/' + name, 'utf8')).join());
    fs.promises.writeFile('/data/a', 'synced', { flush: true }).then(() => fs.writeFileSync('/data/b', 'written'));
    setInterval(() => {}, 1000);`;

  it.each([
    ['drop', 'synced'],
    ['keep', 'synced,written'],
  ] as const)('a crash (%s) leaves: %s', (mode, left) => {
    expect(
      simulated(
        { 'a.js': writer },
        between((story) => story.crash(1, mode)),
      ).said,
    ).toEqual(['', left]);
  });

  it('a full disk refuses', () => {
    const files = {
      'a.js': `setTimeout(() => require('fs').writeFile('/data/a', 'x', (error) => console.log(error.code)), 2000)`,
    };
    expect(
      simulated(
        files,
        between((story) => story.fillDisk(1)),
      ).said,
    ).toEqual(['ENOSPC']);
  });

  it('a pause holds timers, and a step moves only the time of day', () => {
    const files = {
      'a.js': `const at = Date.now(); setTimeout(() => console.log(Math.round((Date.now() - at) / 1e3), Math.round(process.uptime())), 2000)`,
    };
    expect(
      simulated(
        files,
        between(
          (story) => story.pause(1),
          (story) => story.resume(1),
        ),
      ).said,
    ).toEqual(['4 4']);
    expect(
      simulated(
        files,
        between((story) => story.clockStep(1, 60_000)),
      ).said,
    ).toEqual(['62 2']);
  });

  const talk = {
    'server.js': `require('tls').createServer({ key: 'any' }, (socket) => socket.pipe(socket)).listen(7)`,
    'client.js': `const socket = require('tls').connect(7, 'server'); let heard = '';
      for (let i = 0; i < 10; i++) setTimeout(() => socket.writable && socket.write(String(i)), 300 * i);
      socket.on('data', (text) => (heard += text).length === 10 && socket.end()).on('error', ({ code }) => console.log(code));
      socket.on('close', () => console.log(heard));`,
  };

  it('a connection outlasts a cut with its bytes in order, and ends with its machine', () => {
    const { notes } = simulated(
      talk,
      between(
        (story) => story.isolate(2),
        (story) => story.heal(),
      ),
    );
    expect(notes.map(({ text, atMs }) => [text, atMs > 4000])).toEqual([['0123456789', true]]);
    expect(
      simulated(
        talk,
        between((story) => story.crash(1, 'drop')),
      ).said,
    ).toEqual(['ECONNRESET', '0123']);
  });

  it('SIGTERM is heard, and a timer that outlasts it is named', () => {
    const files = { 'a.js': `process.on('SIGTERM', () => console.log('bye'));\nsetInterval(() => {}, 100);` };
    const { said, red } = simulated(
      files,
      between((story) => story.stop(1)),
    );
    expect([said[0], red]).toEqual([
      'bye',
      ['a was killed 8 s after SIGTERM: its timer (a.js:2) kept it alive'],
    ]);
  });
});

it('etcd answers HTTP: its gateway, and a watch of v2', () => {
  const files = {
    'a.js': `const ask = (path, init) => fetch('http://etcd:2379' + path, init).then((response) => response.json());
      ask('/v2/keys/x?wait=true').then(({ node }) => console.log(node.value));
      ask('/v3/kv/put', { method: 'POST', body: JSON.stringify({ key: btoa('k'), value: btoa('v') }) });
      setTimeout(() => ask('/v2/keys/x?value=new', { method: 'PUT' }), 100);`,
  };
  const { said, red } = simulated(files, {
    etcd: { members: 3 },
    durationMs: 1,
    check: ({ keys }) => keys()['k'] === 'v',
  });
  expect([said, red]).toEqual([['new'], []]);
});

it('Redis speaks its protocol', () => {
  const commands =
    'set a 1 px 50,incr a,set a 3 nx,lpush a x,multi,hset h f v,hgetall h,exec,pttl a,eval x 0'.split(',');
  const files = {
    'a.js': `require('net').connect(6379, 'redis').end(${JSON.stringify(`${commands.join('\n')}\n`)}).on('data', (text) => console.log(String(text)))`,
  };
  const { said, red } = simulated(files, { redis: { members: 1 } });
  expect(said.join('').replace(/ .*/g, '').replaceAll('\r\n', ' ')).toBe(
    '+OK :2 $-1 -WRONGTYPE +OK +QUEUED +QUEUED *2 :1 *2 $1 f $1 v :50 -ERR ',
  );
  expect(red).toEqual(['redis: the command EVAL is not simulated']);
});

it('notes are lines with objects, or of JSON; a finding shows those that it is about', () => {
  const files = {
    'a.js': `console.log('paid', { id: 1 }); console.log('paid-back', { id: 1 }); console.log('paid', { id: 2 }); console.log('{"msg":"paid","id":1}')`,
  };
  const { info } = simulated(files, { check: ({ notes }) => unique(notes('paid').map(({ id }) => id)) });
  expect(info.verdict.violations).toMatchObject([
    {
      sentence: '1 came twice',
      lines: ['paid { id: 1 }', '"msg"'].map((text) => expect.stringContaining(text)),
    },
  ]);
});

it('a module is there once, however it is imported', () => {
  const files = {
    'a.ts': `import add from './count.js'; add(); const name = 'late'; await import(\`./\${name}.js\`); console.log('import.meta import(x)');`,
    'count.ts': 'export let count = 0; export default () => count++;',
    'late.ts': `import add, { count } from './count.js'; add(); console.log(count);`,
  };
  expect(simulated(files, { machines: { a: { program: 'a.ts' } } }).said).toEqual([
    '2',
    'import.meta import(x)',
  ]);
});

it.each([() => Promise.resolve(false), () => 0, () => [[false]]])('%s is no pass', (check) => {
  expect(simulated({ 'a.js': '' }, { check: check as never }).red).toHaveLength(1);
});

it.each([
  ['all is simulated', `require('net').connect(1, 'nowhere').on('error', () => {})`],
  ['your check', `console.log('paid', { id: 1 })`],
  ['no program fails', 'null.x'],
])('"%s" breaks alone, whenever its mistake is made', (name, mistake) => {
  const property = fc.property(fc.nat(29_000), fc.nat(), (atMs, seed) => {
    const files = { 'a.js': `console.log('paid', { id: 1 }); setTimeout(() => ${mistake}, ${atMs})` };
    const machines = { a: { program: 'a.js', restart: 'never' } } as const;
    const { info } = simulated(
      files,
      { machines, check: ({ notes }) => unique(notes('paid').map(({ id }) => id)) },
      String(seed),
    );
    expect(info.verdict.violations.map(({ check }) => check)).toEqual([name]);
  });
  fc.assert(property, { numRuns: 5 });
});

describe('mistakes are told', () => {
  it.each([
    ['a.ts', 'enum A { b }\n\nawait 0;\nthrow new Error(A[0]);', 'a threw Error: b (a.ts:4)'],
    ['a.mjs', 'await new Promise(() => {})', 'top-level await waits for what can never come'],
    ['a.js', 'process.exit(3)', 'a exited with code 3 without any fault'],
    [
      'a.js',
      `try { require('child_process').exec('ls') } catch {}`,
      'a: child_process.exec is not simulated (a.js:1)',
    ],
    [
      'a.js',
      `new (require('worker_threads').Worker)('x')`,
      'a: worker_threads.Worker is not simulated (a.js:1)',
    ],
    [
      'a.js',
      `require('net').connect(5432).on('error', () => {})`,
      'a calls localhost:5432 (a.js:1), where nobody ever answers',
    ],
    ['a.js', `fetch('https://example.com').catch(() => {})`, 'a calls example.com'],
    ['a.js', `require('./fast.node')`, 'fast.node is a native add-on'],
  ])('%s: %s', (program, text, sentence) => {
    expect(
      simulated(
        { [program]: text, 'fast.node': '' },
        { machines: { a: { program } }, durationMs: 1, settleMs: 100 },
      ).red[0],
    ).toContain(sentence);
  });

  it.each([
    [
      { 'a.ts': `import 'absent';` },
      {},
      /a\.ts can't be bundled: .*imports "absent", which is not installed/,
    ],
    [{}, { machines: { a: { program: 'b.js' } } }, /`machines.a.program`: there is no .*b\.js/],
    [{ 'a.js': '' }, { etcd: { members: 0 } }, /expected `etcd` to be/],
    [{ 'a.js': '' }, between((story) => story.machine('b')), /there is no machine b; there are a/],
  ])('before there is a verdict: %j', (files, more, sentence) => {
    expect(() => simulated(files, more)).toThrow(sentence);
  });
});
