/** Tests Node programs in the simulator, using the built worker thread. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Nemesis } from '../../../../sim/faults/nemesis.ts';
import { unique } from '../../../../sim/run/properties/findings.ts';
import type { Runtime } from '../../../../sim/run/machines/process.ts';
import { openRun, runScenario } from '../../../../sim/run/run.ts';
import type { Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { node } from '../../../../sim/runtimes/node/node.ts';
import { TcpStream } from '../../../../sim/world/tcp_stream.ts';
import { type Fields, scenarioOf, simulated } from './project.ts';
import { firstProblemIn } from '../../run/support.ts';
import { sample } from '../../../support/runs.ts';

it
  .runIf(process.platform === 'linux')
  .each(sample(['fs_objects.mjs', 'sockets.mjs', 'loop.cjs', 'phases.cjs'], (name) => name.endsWith('.cjs')))(
  '%s prints what it prints in the real Node',
  { tags: 'slow' },
  (name) => {
    const file = fileURLToPath(new URL(`testdata/${name}`, import.meta.url));
    const { lines, violations, exits } = simulated({ [name]: readFileSync(file, 'utf8') });
    expect(violations).toEqual([]);
    expect(lines).toEqual(
      execFileSync(process.execPath, [file], { encoding: 'utf8', env: {} }).trimEnd().split('\n'),
    );
    expect(exits).toMatchObject([{ code: 0 }]);
  },
);

it(
  'time and randomness depend only on the seed, and processes do not share globals',
  { tags: 'slow' },
  () => {
    const files = {
      'a.js': `const crypto = require('crypto'), os = require('os');
      console.log(globalThis.seen, os.seen, Date(), performance.now(), process.hrtime(), Math.random(), crypto.randomUUID(), crypto.randomBytes(4),
        crypto.getRandomValues(new Uint32Array(1)), crypto.randomInt(1e9), __dirname, new Error('here'));
      globalThis.seen = os.seen = 'taken';`,
    };
    const [one, other, repeated] = ['1', '2', '1'].map((seed) =>
      simulated(files, (program) => ({ machines: { a: program('a.js', { count: 2 }) } }), { seed }),
    );
    expect(repeated?.info.digest).toBe(one?.info.digest);
    expect(new Set([one, other].flatMap((run) => run?.lines)).size).toBe(4);
    expect(repeated?.lines.join()).not.toContain('taken');
  },
);

/** A nemesis that calls `begin` at 1 s and `end` at 4 s. */
const between = (begin: (nemesis: Nemesis) => unknown, end: typeof begin = () => undefined): Scenario => ({
  *nemesis(nemesis) {
    yield* nemesis.sleep(1000);
    begin(nemesis);
    yield* nemesis.sleep(3000);
    end(nemesis);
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
  ] as const)('a crash (%s) leaves: %s', { tags: 'slow' }, (mode, left) => {
    expect(
      simulated(
        { 'a.js': writer },
        between((nemesis) => nemesis.crash(1, mode)),
      ).lines,
    ).toEqual(['', left]);
  });

  it.each([
    ['kill', 'missing', (nemesis: Nemesis) => nemesis.kill(1)],
    ['stop', 'missing', (nemesis: Nemesis) => nemesis.stop(1)],
    ['a power loss that keeps the cache', 'found', (nemesis: Nemesis) => nemesis.crash(1, 'keep')],
  ])('after %s and then a power loss, an unsynced file is %s', (_, last, end) => {
    const files = {
      'a.js': `const fs = require('fs');
        console.log(fs.existsSync('/data/a') ? 'found' : (fs.writeFileSync('/data/a', 'never synced'), 'missing'));
        setInterval(() => {}, 1000);`,
    };
    const { lines } = simulated(files, {
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        end(nemesis);
        yield* nemesis.sleep(100);
        nemesis.restart(1);
        yield* nemesis.sleep(500);
        nemesis.crash(1, 'drop');
      },
    });
    expect(lines).toEqual(['missing', 'found', last]);
  });

  it('a write to a full disk fails with ENOSPC', () => {
    const files = {
      'a.js': `setTimeout(() => require('fs').writeFile('/data/a', 'x', (error) => console.log(error?.code)), 2000)`,
    };
    expect(
      simulated(
        files,
        between((nemesis) => nemesis.fillDisk(1)),
      ).lines,
    ).toEqual(['ENOSPC']);
  });

  it('a pause delays timers, and a clock step moves only the wall clock', () => {
    const files = {
      'a.js': `const at = Date.now(); setTimeout(() => console.log(Math.round((Date.now() - at) / 1e3), Math.round(process.uptime())), 2000)`,
    };
    expect(
      simulated(
        files,
        between(
          (nemesis) => nemesis.pause(1),
          (nemesis) => nemesis.resume(1),
        ),
      ).lines,
    ).toEqual(['4 4']);
    expect(
      simulated(
        files,
        between((nemesis) => nemesis.clockStep(1, 60_000)),
      ).lines,
    ).toEqual(['62 2']);
  });

  const echoFiles = {
    'server.js': `require('tls').createServer({ key: 'any' }, (socket) => socket.pipe(socket)).listen(7)`,
    'client.js': `const socket = require('tls').connect(7, 'server'); let received = '';
      for (let i = 0; i < 10; i++) setTimeout(() => socket.writable && socket.write(String(i)), 300 * i);
      socket.on('data', (text) => (received += text).length === 10 && socket.end()).on('error', ({ code }) => console.log(code));
      socket.on('close', () => console.log(received));`,
  };

  it(
    'a connection survives a partition with its bytes in order, and is reset by a crash',
    { tags: 'slow' },
    () => {
      const { logs } = simulated(
        echoFiles,
        between(
          (nemesis) => nemesis.isolate(2),
          (nemesis) => nemesis.heal(),
        ),
      );
      expect(logs.map(({ text, atMs }) => [text, atMs > 4000])).toEqual([['0123456789', true]]);
      expect(
        simulated(
          echoFiles,
          between((nemesis) => nemesis.crash(1, 'drop')),
        ).lines,
      ).toEqual(['ECONNRESET', '0123']);
    },
  );

  it('kill closes connections at once, but a power loss does not', { tags: 'slow' }, () => {
    const outcome = (fault: (nemesis: Nemesis) => unknown) =>
      simulated(echoFiles, between(fault)).logs.map(({ text, atMs }) => [text, Math.floor(atMs / 1000)]);
    expect(outcome((nemesis) => nemesis.kill('server'))).toEqual([['0123', 1]]);
    // The reset is the response to the first retransmission after the restart at 20 s.
    expect(outcome((nemesis) => nemesis.crash('server', 'keep'))).toEqual([
      ['ECONNRESET', 26],
      ['0123', 26],
    ]);
  });

  it('held segments arrive when they are let through, in stream order', { tags: 'slow' }, () => {
    const files = {
      ...echoFiles,
      'server.js': `require('tls').createServer((socket) => socket.on('data', (text) => console.log(String(text)))).listen(7)`,
    };
    const { logs } = simulated(
      files,
      between(
        (nemesis) => nemesis.hold(['client'], ['server']),
        (nemesis) => nemesis.letThrough(['client'], ['server'], { how: 'reversed' }),
      ),
    );
    expect(logs.map(({ text, atMs }) => `${text}@${Math.floor(atMs / 2000) * 2}`).join(' ')).toBe(
      '0@0 1@0 2@0 3@0 456789@4',
    );
  });

  it(
    'a killed process leaves its unfinished line, and its pending call has an unknown outcome',
    { tags: 'slow' },
    () => {
      const files = {
        'server.js': `require('http').createServer((request, response) => request.url === '/fast' && response.end()).listen(80)`,
        'client.js': `process.stdout.write('unfinished'); for (const path of ['fast', 'slow']) require('http').get('http://server/' + path, (response) => response.resume())`,
      };
      const { lines, info } = simulated(
        files,
        between((nemesis) => nemesis.kill('client')),
      );
      // The recovery starts it again, and that process still waits at the end.
      expect([lines[0], info.summary.operations]).toEqual(['unfinished', { ok: 2, fail: 0, unknown: 1 }]);
    },
  );

  it(
    'SIGTERM reaches its handler, and the timer that keeps the process alive until SIGKILL is logged',
    { tags: 'slow' },
    () => {
      const files = {
        'a.js': `process.on('SIGTERM', () => console.log('bye'));\nsetInterval(() => {}, 100);`,
      };
      const { logs, violations } = simulated(
        files,
        between((nemesis) => nemesis.stop(1)),
      );
      expect([logs, violations]).toMatchObject([[{ text: 'bye' }, { handles: ['timer (a.js:2)'] }], []]);
    },
  );
});

it('logs() parses logged objects and JSON lines, and a violation lists the lines involved', () => {
  const files = {
    'a.js': `console.log('paid', { id: 1 }); console.log('paid-back', { id: 1 }); console.log('paid', { id: 2 }); console.log('{"msg":"paid","id":1}')`,
  };
  const { info } = simulated(files, { check: ({ logs }) => unique(logs('paid'), 'id') });
  expect(info.verdict.violations).toMatchObject([
    {
      messageId: 'scenario/duplicate',
      fields: { value: '1' },
      details: ['paid { id: 1 }', '"msg"'].map((text) => ({
        fields: { text: expect.stringContaining(text) },
      })),
    },
  ]);
});

it('a module is instantiated once, however it is imported', { tags: 'slow' }, () => {
  const files = {
    'a.ts': `import add from './count.js'; add(); const name = 'late'; await import(\`./\${name}.js\`); console.log('import.meta import(x)');`,
    'count.ts': 'export let count = 0; export default () => count++;',
    'late.ts': `import add, { count } from './count.js'; add(); console.log(count);`,
  };
  expect(simulated(files, (program) => ({ machines: { a: program('a.ts') } })).lines).toEqual([
    '2',
    'import.meta import(x)',
  ]);
});

it.each([() => Promise.resolve(false), () => 0, () => [[false]]])('the check %s does not pass', (check) => {
  expect(simulated({ 'a.js': '' }, { check: check as never }).violations).toHaveLength(1);
});

it.each([
  ['process/fully-simulated', `require('net').connect(1, 'a').on('error', () => {})`],
  ['scenario/check', `console.log('paid', { id: 1 })`],
  ['process/no-failure', 'null.x'],
])('only "%s" is violated, whenever its bug occurs', async (name, bug) => {
  const property = fc.property(fc.nat(29_000), fc.nat(), (atMs, seed) => {
    const files = { 'a.js': `console.log('paid', { id: 1 }); setTimeout(() => ${bug}, ${atMs})` };
    const { info } = simulated(
      files,
      (program) => ({
        machines: { a: program('a.js', { restart: 'never' }) },
        check: ({ logs }) => unique(logs('paid'), 'id'),
      }),
      { seed: String(seed) },
    );
    expect(info.verdict.violations.map(({ id }) => id)).toEqual([name]);
  });
  await fc.assert(property, { numRuns: 5 });
});

it('a writer waits while the reader does not read', () => {
  const { logs } = simulated({
    'server.js': `require('net').createServer((socket) => setTimeout(() => socket.resume(), 5000)).listen(7)`,
    'client.js': `require('net').connect(7, 'server').write(Buffer.alloc(2e6), () => console.log('written'))`,
  });
  expect(logs.map(({ atMs }) => Math.floor(atMs / 1000))).toEqual([5]);
});

it('node() passes env, args and durable files, and honours restart, mayFail and absent', () => {
  const files = {
    'a.js': `console.log(process.env.X, process.argv[2], require('fs').readFileSync('conf/z', 'utf8'));
      require('net').connect(1, 'localhost').on('error', () => setTimeout(() => null.x, 2000));`,
  };
  const options = {
    env: { X: 'x' },
    args: ['y'],
    files: { 'conf/z': 'z' },
    restart: 'never',
    mayFail: true,
    absent: ['localhost'],
  } as const;
  const { lines, exits, violations } = simulated(files, (program) => ({
    machines: { a: program('a.js', options) },
    ...between((nemesis) => nemesis.crash(1, 'drop')),
  }));
  expect([lines.slice(0, 2), exits, violations]).toMatchObject([['x y z', 'x y z'], [{ code: 1 }], []]);
});

it('node() looks beside the calling file, and then in the working directory', () => {
  const file = fileURLToPath(new URL('testdata/loop.cjs', import.meta.url));
  expect(node('./testdata/loop.cjs').options.program).toBe(file);
  expect(node('test/sim/runtimes/node/testdata/loop.cjs').options.program).toBe(file);
});

it('runs that are interleaved or never closed do not affect each other', { tags: 'slow' }, () => {
  const files = {
    'a.js': `if (typeof count === 'undefined') count = 0; require('http').createServer().listen(80); setInterval(() => console.log(count++, Math.random()), 500)`,
  };
  const request = { scenario: scenarioOf(files), seed: '1' };
  const { digest } = runScenario(request).info;
  const runs = [openRun(request), openRun(request), openRun(request)];
  for (const untilNs of [1e9, 2e9]) for (const run of runs) run.runUntil(untilNs);
  expect(
    [runScenario(request), ...runs.slice(1).map((run) => run.close())].map(({ info }) => info.digest),
  ).toEqual([digest, digest, digest]);
});

it('a program talks over TCP to another runtime, which writes a file', () => {
  const sink: Runtime = {
    name: 'sink',
    start({ tcp, files }) {
      const descriptor = files.open('/data/received', { write: true, create: true });
      tcp.listen(9, (socket) => {
        const stream: TcpStream = new TcpStream(socket, {
          onData: (bytes) => (bytes === null ? stream.close() : files.write(descriptor, bytes)),
          onError: () => stream.close(),
        });
      });
      return {};
    },
  };
  const { exits, violations } = simulated(
    { 'a.js': `require('net').connect(9, 'sink').end('hello').resume()` },
    (program) => ({
      machines: {
        sink: { kind: 'sink', members: 1, create: ({ spawn }) => ({ state: spawn(sink) }) },
        a: program('a.js'),
      },
      check: ({ file }) => file('sink', '/data/received') === 'hello',
    }),
  );
  expect([exits, violations]).toMatchObject([[{ code: 0 }], []]);
});

describe('errors are reported', () => {
  const location = { file: 'a.js', line: 1 };
  const [failure, unsimulated] = [{ id: 'process/no-failure' }, { id: 'process/fully-simulated' }];

  it.each([
    [
      'a.ts',
      'enum A { b }\n\nawait 0;\nthrow new Error(A[0]);',
      { ...failure, fields: { machine: 'a', name: 'Error', text: 'b' }, location: { file: 'a.ts', line: 4 } },
    ],
    [
      'a.mjs',
      'await new Promise(() => {})',
      { ...failure, fields: { text: expect.stringContaining('top-level await') } },
    ],
    ['a.js', 'process.exit(3)', { ...failure, messageId: 'process/exit', fields: { code: 3 } }],
    [
      'a.js',
      `require('net').connect(5432).on('error', () => {})`,
      { ...unsimulated, fields: { address: 'localhost:5432' }, location },
    ],
    ['a.js', `fetch('https://example.com')`, failure],
    [
      'a.js',
      `require('./fast.node').run()`,
      { ...unsimulated, fields: { name: '/app/fast.node', member: 'run' }, location },
    ],
  ])('%s: %s', { tags: 'slow' }, (name, text, violation) => {
    const { info } = simulated({ [name]: text, 'fast.node': '' }, (program) => ({
      machines: { a: program(name) },
      durationMs: 100,
      recoveryMs: 100,
    }));
    expect(firstProblemIn(info.verdict)).toMatchObject(violation);
  });

  it.each<[Record<string, string>, Fields, RegExp]>([
    [{ 'a.ts': `import 'absent';` }, {}, /a\.ts:1: imports "absent", which is not installed/],
    [{}, (program) => ({ machines: { a: program('b.js') } }), /file not found: .*b\.js/],
    [
      { 'a.js': '' },
      (program) => ({ machines: { a: program('a.js', { env: { PORT: 80 as never } }) } }),
      /`env.PORT`/,
    ],
    [{ 'a.js': '' }, (program) => ({ machines: { a: program('a.js', { cuont: 2 } as never) } }), /`cuont`/],
    [{ 'a.js': '' }, between((nemesis) => nemesis.machine('absent')), /machine.*absent/],
  ])('as a usage error: %j', (files, fields, message) => {
    expect(() => simulated(files, fields)).toThrow(message);
  });
});
