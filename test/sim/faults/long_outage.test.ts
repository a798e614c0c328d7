/** Outages and liveness deadlines follow the programs' own timeouts. */
import { describe, expect, it } from 'vitest';
import { nsPerMs, nsPerSecond } from '../../../core/limits.ts';
import {
  callback,
  type Client,
  type Nemesis,
  type NemesisOptions,
  run,
  type Scenario,
} from '../../../sim/api/library.ts';
import { faultsEndNsOf } from '../../../sim/faults/schedule.ts';
import { withDefaults } from '../../../sim/load/scenario_schema.ts';
import { openRun, runScenario } from '../../../sim/run/run.ts';
import { stepsOfShrunk } from '../../../sim/search/stored/anchor_failure.ts';
import { replayFailure } from '../../../sim/search/stored/neighbourhood.ts';
import { shrink } from '../../../sim/search/shrink/shrink.ts';
import { scenarioOf } from '../runtimes/node/project.ts';

/** Each machine gives up on its peer once it has heard nothing for `timeoutMs`. */
function watching(timeoutMs: number, pingMs = 500): Scenario {
  const peer = callback(
    ({ number, after, send, log }) => {
      let heard = 0;
      const ping = (): unknown => (send(3 - number, 'ping'), after(pingMs, ping));
      // A busy machine sets a timer for only some of its messages.
      const period = Math.ceil(500 / pingMs);
      const watch = (count: number): unknown =>
        after(timeoutMs, () => heard < count + period && log('gave up'));
      ping();
      return { onMessage: () => void (heard++ % period === 0 && watch(heard)) };
    },
    { count: 2 },
  );
  return {
    machines: { peer },
    // A last fault at a rare moment extends the fault phase too.
    nemesis: { faults: ['kill', 'partition'], strategies: ['!rare-moment'] },
    recoveryMs: 0,
    always: { patient: ({ logs }) => logs('gave up').length === 0 },
  };
}

const seeds = Array.from({ length: 24 }, (_, i) => i + 1);
const extensionsOf = (scenario: Scenario, seed: number) =>
  run(scenario, { seed }).faultSchedule.filter((each) => each.kind === 'extendFaults');

describe('the default nemesis', () => {
  it.each([12_000, 45_000, 120_000])(
    'outlasts a timeout of %i ms, in every third seed at most',
    { tags: 'slow' },
    (ms) => {
      const failing = seeds.filter((seed) => run(watching(ms), { seed }).violations.length > 0);
      expect(failing.length).toBeGreaterThanOrEqual(2);
      expect(failing.filter((seed) => seed % 3 !== 2)).toEqual([]);
    },
  );

  it('has no long outage for programs without connections and slow timers', { tags: 'slow' }, () => {
    expect(seeds.flatMap((seed) => extensionsOf({ ...watching(900), always: {} }, seed))).toEqual([]);
  });

  it.each([2000, 5000])('has a long outage in every third seed of %i ms', { tags: 'slow' }, (durationMs) => {
    const scenario = { ...watching(12_000), always: {}, durationMs };
    expect(seeds.filter((seed) => extensionsOf(scenario, seed).length > 0)).toHaveLength(8);
  });

  it.each<[NonNullable<Scenario['nemesis']>, string]>([
    [{}, 'slow'],
    [{ faults: ['kill'] }, 'normal'],
    [{ machines: ['peer'] }, 'normal'],
  ])('with %j gives the workload the pace %s', (nemesis, pace) => {
    const workload = function* (client: Client) {
      yield* client.request(1, 'get');
    };
    // The peers serve no request.
    const operationKind = () => null;
    const scenario = { ...watching(12_000), always: {}, nemesis, workload, operationKind } as Scenario;
    expect(extensionsOf(scenario, 2)).toMatchObject([{ pace }]);
  });

  it("gives long outages about a quarter of a busy program's events", { tags: 'slow' }, () => {
    const busy = { ...watching(200_000, 10), always: {}, recoveryMs: 5000 };
    const eventsWith = (nemesis: NemesisOptions): number =>
      seeds
        .slice(0, 12)
        .reduce((sum, seed) => sum + run({ ...busy, nemesis }, { seed }).summary.schedulerEvents, 0);
    const share = 1 - eventsWith({ strategies: ['!long-outage'] }) / eventsWith({});
    expect(share).toBeGreaterThan(0.15);
    expect(share).toBeLessThan(0.35);
  });

  it.each([0, 1200, 2400])('outlasts 30 s in a busy program, after seed %i', { tags: 'slow' }, (first) => {
    const busy = { ...watching(30_000, 4), durationMs: 8000 };
    const withOutage = seeds.map((seed) => first + seed).filter((seed) => seed % 3 === 2);
    expect(withOutage.some((seed) => run(busy, { seed }).violations.length > 0)).toBe(true);
  });

  it('interrupts the other machines during a long outage, without ending it', { tags: 'slow' }, () => {
    const nemesis: NemesisOptions = { faults: ['kill'], strategies: ['long-outage', 'fault-in-long-outage'] };
    const overlapping = seeds
      .map((seed) => run({ ...watching(45_000), always: {}, nemesis }, { seed }))
      .filter(({ strategies }) => strategies.includes('fault-in-long-outage'));
    expect(overlapping.length).toBeGreaterThan(0);
    for (const { faultSchedule } of overlapping) {
      const [outage, second] = faultSchedule.filter((each) => each.kind === 'kill');
      const end = faultSchedule.find((each) => each.kind === 'restart' && each.member === outage?.member);
      expect(second?.atNs).toBeLessThan(end?.atNs ?? 0);
      expect((end?.atNs ?? 0) - (outage?.atNs ?? 0)).toBeGreaterThanOrEqual(8 * nsPerSecond);
    }
  });

  it('copes with a client whose only dependency is out already', { tags: 'slow' }, () => {
    const files = {
      'server.js': "require('net').createServer((s) => s.on('error', () => {}).end()).listen(1);",
      'client.js':
        "setInterval(() => require('net').connect(1, 'server').on('error', () => {}).resume(), 500);",
    };
    const nemesis: NemesisOptions = { faults: ['kill'], strategies: ['long-outage', 'fault-in-long-outage'] };
    const scenario = scenarioOf(files, { nemesis, durationMs: 4000, recoveryMs: 0 });
    const runs = seeds.map((seed) => runScenario({ scenario, seed: String(3 * seed + 2) }).info);
    expect(runs.filter(({ strategies }) => strategies?.includes('fault-in-long-outage'))).not.toEqual([]);
    expect(runs.flatMap(({ verdict }) => verdict.violations)).toEqual([]);
  });
});

describe('a failure after a long outage', () => {
  const scenario = withDefaults(watching(45_000), 'watching');
  const failing = () => {
    const runs = seeds.map((each) => ({ scenario, seed: String(each) }));
    const request = runs.find((each) => !runScenario(each).info.verdict.passed) as (typeof runs)[number];
    return { request, file: runScenario(request) };
  };

  it('replays from its fault schedule', { tags: 'slow' }, () => {
    const { request, file } = failing();
    const { faultSchedule, digest } = file.info;
    expect(runScenario({ ...request, faultSchedule }).info.digest).toBe(digest);
  });

  it('shrinks to the outage and the time that it needs', { tags: 'slow' }, () => {
    const { faultSchedule } = shrink(failing().request, { attempts: 200 }).file.info;
    expect(faultSchedule.map(({ kind }) => kind).sort()).toEqual([
      'extendFaults',
      expect.stringMatching(/kill|partition/),
    ]);
    expect(faultsEndNsOf(20_000, faultSchedule)).toBeLessThan(55 * nsPerSecond);
  });

  it('is stored, and recurs in other seeds', { tags: 'slow' }, () => {
    const { request, file } = failing();
    const stored = stepsOfShrunk(request, shrink(request, {}), String);
    const isFailure = ({ verdict }: typeof file.info): boolean => !verdict.passed;
    expect(stored && replayFailure(request, stored, { isFailure, first: 3 }).failing).toBeTruthy();
  });
});

describe('extendFaults', () => {
  const echo = callback(() => ({ onRequest: (_, respond) => respond(1) }), { count: 1 });
  const script = function* (client: Client) {
    for (;;) {
      yield* client.request(1, 'get');
      yield* client.sleep(10);
    }
  };
  function* nemesis(own: Nemesis) {
    for (;;) {
      yield* own.sleep(100);
      own.extendFaults(60_000, 'slow');
      yield* own.sleep(50_000);
    }
  }

  it("slows a script's operations, and extends the fault phase only once", () => {
    const fields = { machines: { echo }, clients: 1, workload: script, nemesis, durationMs: 1000 };
    const opened = openRun({ scenario: withDefaults(fields as Scenario, 'slow'), seed: '1' });
    expect(opened.runUntil(Infinity) / nsPerMs).toBeCloseTo(60_100, -1);
    expect(opened.state.summary.operations.ok).toSatisfy((count: number) => count > 35 && count < 60);
  });
});

describe('the timeouts of a Node program', () => {
  const server =
    "require('net').createServer((s) => s.on('error', () => {}).on('data', (d) => d.includes('report') || s.write(d))).listen(1);";
  function observe(client: string) {
    const files = {
      'server.js': server,
      'client.js': `const s = require('net').connect(1, 'server').on('error', () => {}).resume(); ${client}`,
    };
    const opened = openRun({ scenario: scenarioOf(files, { durationMs: 4000 }), seed: '1' });
    opened.runUntil(Infinity);
    const { tcp, timeouts, heartbeats } = opened.injector;
    const isMonitored = [...tcp.live].some((each) => heartbeats.isMonitored(each.local));
    opened.dispose();
    return { ms: timeouts.allMs, isMonitored };
  }
  const again = "require('net').connect(1, 'server')";
  const often = (code: string): string => `setInterval(() => { ${code} }, 100);`;

  it.each([
    ['an idle timer for each request', often("s.write('a'); setTimeout(() => {}, 7000)"), [7000], false],
    ["a socket's timeout", `s.setTimeout(25_000); ${often("s.write('a')")}`, [25_000], true],
    [
      "a socket's timeout that it has removed",
      "s.setTimeout(25_000).write('a'); s.once('data', () => s.setTimeout(0))",
      [25_000],
      false,
    ],
    [
      'an unrelated interval',
      "s.write('a'); s.once('data', () => setInterval(() => {}, 1000))",
      [1000],
      false,
    ],
    [
      'an interval for another connection',
      "const t = require('net').connect(1, 'server'); s.on('connect', () => setInterval(() => t.write('report'), 1000)).write('a')",
      [1000],
      false,
    ],
    ['a ping on an interval', "s.on('connect', () => setInterval(() => s.write('a'), 1000))", [1000], true],
    ['a ping in an immediate', "setInterval(() => setImmediate(() => s.write('a')), 1000)", [1000], true],
    [
      'a ping with a deadline',
      "setTimeout(() => { s.write('a'); setTimeout(() => {}, 7000); }, 1000)",
      [1000, 7000],
      true,
    ],
    ['a second ping', "s.write('report'); setTimeout(() => s.write('a'), 2000)", [2000], true],
    [
      'a timeout that ends the connection',
      `s.write('a'); s.once('data', () => { s.write('report'); setTimeout(() => { s.destroy(); ${again} }, 2000); })`,
      [2000],
      true,
    ],
    [
      'a pool that closes an idle connection',
      `s.write('a'); s.once('data', () => setTimeout(() => { s.destroy(); ${again} }, 2000))`,
      [2000],
      false,
    ],
    ["the HTTP agent's default timeout", `s.setTimeout(5000); ${often("s.write('a')")}`, [], false],
    ['reports that get no response', "setInterval(() => s.write('report'), 1000)", [1000], false],
    ['keep-alive', `s.setKeepAlive(true, 20_000); ${often("s.write('a')")}`, [30_000], false],
    [
      'a sleep after each response',
      "s.write('a'); s.on('data', () => setTimeout(() => s.write('a'), 1000))",
      [1000],
      false,
    ],
    ['a cleared timer', often("s.write('a'); clearTimeout(setTimeout(() => {}, 7000))"), [], false],
    ['housekeeping', 'setInterval(() => {}, 3_600_000)', [], false],
  ])('with %s', { tags: 'slow' }, (_, code, ms, isMonitored) => {
    expect(observe(code)).toEqual({ ms, isMonitored });
  });

  it.each([
    ['blackholes a connection with a timeout', 's.setTimeout(25_000);', true],
    [
      'blackholes a connection with a heartbeat',
      "const own = s; setInterval(() => own.write('a'), 1000);",
      true,
    ],
    ['leaves a connection without one to a NAT that resets it', '', false],
    [
      'takes no timer for statistics for a heartbeat',
      "s.on('connect', () => setInterval(() => console.log('statistics'), 1000));",
      false,
    ],
  ])('decide that the default nemesis %s', { tags: 'slow' }, (_, code, isBlackholed) => {
    const client = `let s; (function open() { s = require('net').connect(1, 'server').on('error', () => {}).on('close', () => setTimeout(open, 50)).resume(); ${code} })(); ${often("s.write('a')")}`;
    const fields = {
      nemesis: { faults: ['connection' as const], strategies: ['outage'] },
      durationMs: 4000,
      recoveryMs: 0,
    };
    const scenario = scenarioOf({ 'server.js': server, 'client.js': client }, fields);
    const kinds = Array.from({ length: 24 }, (_item, at) => 1 + 3 * at).flatMap((seed) =>
      runScenario({ scenario, seed: String(seed) }).info.faultSchedule.map(({ kind }) => kind),
    );
    expect([kinds.includes('tcpBlackhole'), kinds.includes('tcpForget')]).toEqual([isBlackholed, true]);
  });
});

describe('a worker that reconnects only when its socket closes', { tags: 'slow' }, () => {
  const firstFailure = (timer: string, intervalMs: number) => {
    const worker = `(function open() {
      const socket = require('net').connect(7, 'server').setKeepAlive(true, 1000);
      let timer, isAlive = true;
      socket.on('connect', () => { timer = setInterval(() => { ${timer} }, ${intervalMs}); socket.write('x'); });
      socket.on('data', (bytes) => {
        isAlive = true;
        if (bytes.includes('x')) { console.log('answered'); setTimeout(() => socket.write('x'), 1500); }
      });
      socket.on('error', () => {}).on('close', () => { clearInterval(timer); setTimeout(open, 500); });
    })();`;
    const server =
      "require('net').createServer((socket) => socket.on('error', () => {}).pipe(socket)).listen(7);";
    const scenario = scenarioOf(
      { 'server.js': server, 'worker.js': worker },
      {
        nemesis: { faults: ['connection'] },
        eventually: { answered: ({ logs, nowMs }) => (logs('answered').at(-1)?.atMs ?? 0) > nowMs - 3000 },
      },
    );
    const infos = Array.from({ length: 24 }, (_, at) => String(at + 1))
      .values()
      .map((seed) => runScenario({ scenario, seed }).info);
    return infos.find(({ verdict }) => !verdict.passed);
  };

  it('passes with a timer for statistics', () => {
    expect(firstFailure("console.log('statistics')", 10_000)).toBeUndefined();
  });

  it('passes with a heartbeat', () => {
    expect(
      firstFailure("if (!isAlive) return socket.destroy(); isAlive = false; socket.write('p')", 5000),
    ).toBeUndefined();
  });

  it.each([5000, 30_000])('fails with a broken heartbeat every %i ms', (intervalMs) => {
    const failure = firstFailure(
      "if (!isAlive) return socket.end(); isAlive = false; socket.write('p')",
      intervalMs,
    );
    expect(failure?.verdict.violations).toMatchObject([{ id: 'eventually/answered' }]);
    expect(failure?.faultSchedule.map(({ kind }) => kind)).toContain('tcpBlackhole');
  });
});

describe('a liveness deadline', () => {
  /** After a restart, the server responds only once two of its timers have run, one after the other. */
  const slowly = (fields: Scenario, isStuck = false) => {
    const server = callback(
      ({ after, log, disk }) => {
        if (disk.readText('started') === null) {
          disk.write('started', '');
          return { onRequest: (_, respond) => respond(1) };
        }
        let isReady = false;
        after(20_000, () => after(100_000, () => ((isReady = !isStuck), log(isStuck ? 'no' : 'ready'))));
        return { onRequest: (_, respond) => void (isReady && respond(1)) };
      },
      { count: 1 },
    );
    function* nemesis(own: Nemesis) {
      yield* own.sleep(500);
      own.kill('server');
    }
    return run({ machines: { server }, nemesis, durationMs: 1000, ...fields }).violations;
  };
  const workload = {
    clients: 1,
    *workload(client: Client) {
      for (; ; yield* client.sleep(100)) yield* client.request(1, 'get');
    },
  } as Scenario;
  const eventually: Scenario = { eventually: { ready: ({ logs }) => logs('ready').length > 0 } };

  it.each([workload, eventually])('grows with a timeout that is set while it runs (%#)', (fields) => {
    expect(slowly(fields)).toEqual([]);
  });

  it('states how long the client has waited, which allows for the longest timeout', () => {
    expect(slowly(workload, true)[0]).toMatchObject({
      fields: { seconds: expect.closeTo(411, -0.6) as number },
      details: [
        { fields: { text: 'no' } },
        { messageId: 'liveness/default' },
        { messageId: 'workload/intended' },
        { role: 'hint' },
      ],
    });
  });

  it('stays as the scenario has set it', () => {
    const holds = ({ logs }: { logs: (topic: string) => readonly unknown[] }) => logs('ready').length > 0;
    expect(slowly({ eventually: { ready: { withinMs: 60_000, holds } } })).toMatchObject([
      { fields: { withinMs: 60_000 } },
    ]);
  });
});
