/**
 * `redis()` on the real Valkey. The examples and the compatibility table test it with real client libraries.
 */
import { describe, expect, it } from 'vitest';
import {
  nodeWorkload,
  none,
  processes,
  redis,
  type RedisOptions,
  type RedisState,
} from '../../../../sim/api/library.ts';
import { UsageError } from '../../../../sim/base/input.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { RunState, Scenario } from '../../../../sim/run/scenario/scenario.ts';
import { roleNames } from '../../../../sim/trace/kinds.ts';
import { eventsOfKind } from '../../../../sim/trace/trace.ts';
import { canUseEngine } from '../../../support/engines.ts';
import { explain, outline } from '../../explain/support.ts';
import { project, scenarioOf, simulated } from '../../runtimes/node/project.ts';
import { expectOutageOfPause, pausedStore } from '../../trace/known_outage.ts';

/**
 * `connect(host, port)` returns a function that sends one command, and resolves to the next bytes received.
 */
const client = String.raw`const { setTimeout: sleep } = require('timers/promises'), { once } = require('events');
function connect(host, port = 6379) {
  const socket = require('net').connect(port, host).setEncoding('utf8');
  return async (...words) => {
    socket.write('*' + words.length + '\r\n' + words.map((w) => '$' + String(w).length + '\r\n' + w + '\r\n').join(''));
    return (await once(socket, 'data'))[0].trim().replaceAll('\r\n', ' ');
  };
}
`;
const programOf = (body: string) => ({
  'app.cjs': `${client}(async () => {\n${body}\n})().catch(() => {});`,
});
const cacheOf = ({ services }: RunState): RedisState => services['cache'] as RedisState;

/** Runs a program next to the service, and returns the run with what `read` returned in its check. */
function simulate<Result>(
  options: RedisOptions,
  body: string,
  read: (cache: RedisState, state: RunState) => Result,
  fields: Partial<Scenario> = {},
  seed = '1',
) {
  let result: Result | undefined;
  const run = simulated(
    programOf(body),
    (program) => ({
      machines: { cache: redis(options), app: program('app.cjs') },
      durationMs: 4000,
      check: (state) => void (result = read(cacheOf(state), state)),
      ...fields,
    }),
    { seed },
  );
  return {
    ...run,
    result,
    said: run.logs.filter(({ machine }) => machine === 'app').map(({ text }) => text),
  };
}

describe.runIf(canUseEngine('valkey'))('redis()', () => {
  it('has a replica in sync again before a rolling restart goes on', () => {
    const { logs, info } = simulate({ replicas: 2, sentinels: 3 }, '', () => null, {
      durationMs: 15_000,
      nemesis: (nemesis) => nemesis.rollingRestart('crash'),
    });
    const crashes = info.faultSchedule.filter(({ kind }) => kind === 'crash').map(({ atNs }) => atNs / 1e6);
    const syncs = logs.filter(({ text }) => /Finished with success|Successful partial resync/.test(text));
    const isSyncedAfter = (at: number) =>
      syncs.some(({ atMs }) => atMs > (crashes[at] as number) && atMs <= (crashes[at + 1] as number));
    expect([crashes.length, isSyncedAfter(0), isSyncedAfter(1)]).toEqual([3, true, true]);
  });

  it('is on localhost, and has a connection reset once at each kind of write', () => {
    const body = `await sleep(200); process.on('uncaughtException', () => {});
      for (;; await sleep(50)) for (const words of [['SET', 'a:' + Date.now(), 1], ['GET', 'b'], ['INCR', 'c']])
        await connect('localhost')(...words).catch(() => console.log(words[0]));`;
    const nemesis = { strategies: ['reset-at-write'] };
    const failed = ['1', '2', '3', '4', '5', '6'].map((seed) =>
      simulate({}, body, () => null, { nemesis }, seed)
        .said.sort()
        .join(),
    );
    expect(new Set(failed)).toEqual(new Set(['', 'INCR,SET']));
  });

  it('lists the patterns of the keys that a program has used', () => {
    const body = `await sleep(200); const send = connect('cache');
      await send('PING', 'x'); await send('SET', 'session:secret', 'a'); await send('GET', 'user7');
      await send('INCRBY', 'n', 'x'); await send('MODULE', 'LIST'); await send('EVAL', 'x', 1e12);
      await send('XREAD', 'STREAMS', 'jobs', 0); await send('SUBSCRIBE', 'news');`;
    expect(simulate({}, body, () => null).info.activity?.exercised).toMatchObject({
      written: ['session:*'],
      read: ['jobs', 'user*'],
      failedWrites: ['n'],
    });
  });

  it('does not list the keys that a program uses at each start', () => {
    const body = `const send = connect('cache'); await send('INCR', 'starts'); console.log('up');
      await sleep(200); await send('GET', 'user');`;
    const { info, logs } = simulated(programOf(body), (program) => ({
      machines: { cache: redis(), app: program('app.cjs', { ready: { log: 'up' } }) },
      durationMs: 2000,
      nemesis: (nemesis) => nemesis.bounce('app', 100),
    }));
    expect(logs.filter(({ text }) => text === 'up')).toHaveLength(2);
    expect(info.activity?.exercised).toMatchObject({ written: [], read: ['user'] });
  });

  it('has one outage while it is paused', () => {
    const folder = project({
      'clients.cjs': `${client}module.exports = async (client) => {
        const send = connect('store');
        for (; !client.over; await client.sleep(100))
          await client.operation('incr', () => send('INCR', 'n'), { timeoutMs: 5000 });
      };`,
    });
    const workload = nodeWorkload(`${folder}/clients.cjs`);
    expectOutageOfPause(
      simulated({}, { ...pausedStore, machines: { store: redis() }, workload }).info.summary,
    );
  });

  it('runs scripts, expires keys and blocks on the virtual clock, and traces the commands', () => {
    const body = `const send = connect('cache');
      console.log(await send('EVAL', "return redis.call('INCRBY', KEYS[1], cjson.decode('[7]')[1])", 1, 'n'));
      console.log(await send('EVAL', "error('x')", 0).then((reply) => reply.slice(0, 4)));
      await send('SET', 'short', 'x', 'PX', 500);
      const startMs = Date.now();
      console.log(await send('BLPOP', 'empty', 2), Math.floor((Date.now() - startMs) / 1000));
      console.log(await send('GET', 'short'));`;
    const { said, result, trace, violations } = simulate({}, body, ({ command, primary }) => [
      primary,
      command(['MGET', 'n', 'short']),
      command(['APPEND', 'ü', 'é']),
    ]);
    expect([violations, said, result]).toEqual([
      [],
      [':7', '-ERR', '*-1 2', '$-1'],
      ['cache', ['7', null], 2],
    ]);
    const texts = (kind: 'invoke' | 'return') =>
      [...eventsOfKind(trace, kind)].map((event) => trace.text(event, 3));
    expect(texts('invoke')).toHaveLength(5);
    expect([texts('invoke')[2], texts('return')[2]]).toEqual([
      '{"kind":"other","description":"SET short x PX 500"}',
      '{"description":"OK"}',
    ]);
  });

  it('requires the password, also for replication', () => {
    const body = `const send = connect('cache-1');
      for (const words of [['GET', 'k'], ['AUTH', 'two words'], ['SET', 'k', 'v']]) console.log(await send(...words));`;
    const { said, result } = simulate({ password: 'two words', replicas: 1 }, body, ({ command }) =>
      command(['GET', 'k'], { machine: 'cache-2' }),
    );
    expect([said, result]).toEqual([[expect.stringMatching(/^-NOAUTH/), '+OK', '+OK'], 'v']);
  });

  it("reports a directive that Valkey rejects, and a check's misuse", () => {
    expect(() => simulate({ config: { appendfsync: 'often' } }, '', () => 0)).toThrow(/appendfsync often/);
    expect(() => simulate({ config: { aclfile: '/absent.acl' } }, '', () => 0)).toThrow(/absent\.acl/);
    simulate({}, '', ({ command }) => {
      expect(() => command(['GETT'])).toThrow(UsageError);
      expect(() => command(['GET', 'k'], { machine: 'other' })).toThrow(UsageError);
    }).violations.forEach(({ id }) => expect.fail(id));
    const always = { early: (state: RunState) => cacheOf(state).command(['PING']) === 'PONG' };
    expect(() => simulate({}, '', () => 0, { always })).toThrow(UsageError);
  });

  const counter = `const send = connect('cache');
    process.exitCode = 1;
    const increment = () => send('INCR', 'n').catch(() => process.exit(1));
    for (;; await sleep(20)) console.log('counted', { n: Number((await increment()).slice(1)) });`;
  const lostBy = (config: RedisOptions['config'], fault: 'stop' | 'kill' | 'crash', seed: string) =>
    simulate(
      { ...(config && { config }) },
      counter,
      ({ command }, { logs }) => logs('counted').length - Number(command(['GET', 'n'])),
      {
        *nemesis(nemesis) {
          yield* nemesis.sleepBetween(1000, 2000);
          nemesis[fault]('cache');
        },
      },
      seed,
    );

  it.each([
    [undefined, 'stop', false],
    [undefined, 'kill', true],
    [{ appendonly: true }, 'kill', false],
    [{ appendonly: true }, 'crash', true],
    [{ appendonly: true, appendfsync: 'always' }, 'crash', false],
  ] as const)('with %j, a %s loses acknowledged writes: %s', (config, fault, loses) => {
    const runs = ['1', '2', '3', '4', '5'].map((seed) => lostBy(config, fault, seed));
    expect(runs.flatMap(({ violations }) => violations)).toEqual([]);
    expect(runs.some(({ result = 0 }) => result > 0)).toBe(loses);
  });

  it('repairs an append-only file whose garbage starts inside the name of a command', () => {
    const body = `const send = connect('cache');
      for (const words of [['SET', 'k', 1], ['MULTI'], ['INCR', 'k'], ['INCR', 'k'], ['EXEC']]) await send(...words);`;
    const config = { appendonly: true, appendfsync: 'always' };
    const { violations, result } = simulate({ config }, body, ({ command }) => command(['GET', 'k']), {
      *nemesis(nemesis) {
        yield* nemesis.sleep(1000);
        nemesis.crash('cache', 'drop');
        const files = nemesis.disk('cache').durableFiles();
        const { path: file = '', bytes = 0 } = files.find(({ path }) => path.endsWith('incr.aof')) ?? {};
        // The file ends with EXEC and a line break.
        nemesis.inject({
          kind: 'diskRot',
          member: 1,
          file,
          bits: [3, 2, 1].map((back) => 8 * (bytes - back)),
        });
      },
    });
    expect([violations, result]).toEqual([[], '1']);
  });

  it('fails over with real Sentinels, and demotes the former primary', () => {
    const body = `await connect('cache-1')('SET', 'k', 'v');
      console.log(await connect('cache-2', 26379)('SENTINEL', 'MASTER', 'mymaster').then((text) => text.includes('quorum')));
      await sleep(14000);
      console.log(await connect('cache-3', 26379)('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster'));`;
    const leaders: number[] = [];
    const { said, result, lines, trace, violations } = simulate(
      { replicas: 2, sentinels: 3 },
      body,
      ({ primary, command }) => [
        primary,
        command(['GET', 'k']),
        (command(['ROLE'], { machine: 'cache-1' }) as string[])[0],
      ],
      {
        durationMs: 17_000,
        *nemesis(nemesis) {
          yield* nemesis.sleep(1000);
          leaders.push(nemesis.leader());
          nemesis.partition(['cache-1'], ['cache-2', 'cache-3']);
          leaders.push(yield* nemesis.untilLeader(15_000, 1));
        },
      },
    );
    const [first, second = 0] = leaders;
    expect([violations, first, result]).toEqual([[], 1, [`cache-${second}`, 'v', 'slave']]);
    expect(said).toEqual(['true', expect.stringContaining(`10.0.0.${second}`)]);
    expect(lines).toContainEqual(expect.stringContaining('+switch-master'));
    expect(
      eventsOfKind(trace, 'role').filter(
        (event) => trace.lanes[event] === second && roleNames[trace.arg(event, 0)] === 'leader',
      ),
    ).toHaveLength(1);
  });

  it('recovers from the default faults, and repeats each run', () => {
    const body = `for (;; await sleep(500)) connect('cache-1')('INCR', 'n').catch(() => {});`;
    const scenario = scenarioOf(programOf(body), (program) => ({
      machines: {
        cache: redis({ replicas: 2, sentinels: 3, config: { appendonly: true } }),
        app: program('app.cjs', { mayFail: true }),
      },
      nemesis: { machines: ['cache'] },
      durationMs: 15_000,
    }));
    for (const seed of ['1', '2']) {
      const { info, trace } = runScenario({ scenario, seed });
      expect(info.verdict.violations).toEqual([]);
      expect(runScenario({ scenario, seed, faultSchedule: info.faultSchedule }).trace.digestText).toEqual(
        trace.digestText,
      );
    }
  });

  it('runs next to a program on each machine', () => {
    const values: unknown[] = [];
    const { logs } = simulated(
      programOf(`await sleep(500); console.log('got', await connect('localhost')('INCR', 'n'));`),
      (program) => ({
        machines: { app: processes({ cache: redis(), api: program('app.cjs') }, { count: 2 }) },
        durationMs: 1000,
        check: ({ services }) =>
          void values.push((services['app'] as { cache: RedisState }).cache.command(['GET', 'n'])),
      }),
    );
    expect(logs.filter(({ text }) => text === 'got :1')).toHaveLength(2);
    expect(values).toEqual(['1']);
  });

  it("explains a failure with the commands and the program's lines", () => {
    const body = `const send = connect('cache');
      await send('PING');
      console.log('missed', await send('GET', 'k'));`;
    const scenario = scenarioOf(programOf(body), (program) => ({
      machines: { cache: redis(), app: program('app.cjs') },
      durationMs: 1000,
      check: ({ logs }) => none(logs('missed')),
    }));
    const { explanation } = explain({ scenario, faultSchedule: [] });
    expect(outline(explanation)).toEqual([
      'app > cache delivered: GET k => (nil)',
      'app: missed $-1',
      'violation',
    ]);
    const { source } = explanation.steps[0] ?? {};
    expect(source?.lines[source.line - source.firstLine]).toContain('socket.write');
  });
});
