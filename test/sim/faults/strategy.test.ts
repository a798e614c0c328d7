/** The table of strategies, its scheduler, and the plans of the default nemesis' seeds. */
import { describe, expect, it } from 'vitest';
import { nsPerSecond } from '../../../core/limits.ts';
import { callback, defaultNemesis, type Nemesis, run, type Scenario } from '../../../sim/api/library.ts';
import { faultsEndNsOf } from '../../../sim/faults/schedule.ts';
import { type Strategy, withDeadline } from '../../../sim/faults/strategy.ts';
import { withDefaults } from '../../../sim/load/scenario_schema.ts';
import { describeStrategies } from '../../../sim/report/swarm_text.ts';
import { resultOf } from '../../../sim/search/swarm.ts';
import { runScenario } from '../../../sim/run/run.ts';
import type { ServiceContext } from '../../../sim/run/scenario/service.ts';
import { shrink } from '../../../sim/search/shrink/shrink.ts';
import { forkRun } from '../../../sim/search/fork.ts';
import { scenarioOf } from '../runtimes/node/project.ts';

const peer = callback(
  ({ number, after, send, log }) => {
    const ping = (): unknown => (send(3 - number, 'ping'), after(300, ping));
    log('boot');
    ping();
    return { onMessage: () => undefined };
  },
  { count: 2 },
);
const pinging: Scenario = { machines: { peer }, recoveryMs: 0 };
const seeds = Array.from({ length: 12 }, (_, i) => i + 1);
const namesIn = (scenario: Scenario): string[] =>
  [...new Set(seeds.flatMap((seed) => run(scenario, { seed }).strategies))].sort();

describe('`nemesis.strategies`', () => {
  it('selects strategies, or leaves them out', { tags: 'slow' }, () => {
    expect(namesIn({ ...pinging, nemesis: { strategies: ['storm'] } })).toEqual(['storm']);
    const all = namesIn(pinging);
    expect(all).toEqual(expect.arrayContaining(['degrade', 'outage', 'storm']));
    const rest = namesIn({ ...pinging, nemesis: { strategies: ['!outage', '!storm'] } });
    expect(all.filter((name) => !rest.includes(name))).toEqual(['outage', 'storm']);
  });

  it('accepts a built-in name that the scenario lacks', () => {
    const nemesis = defaultNemesis({ strategies: ['storm', '!first-boot', '!preemption', '!rollout'] });
    expect(run({ ...pinging, nemesis }).strategies).toEqual(['storm']);
  });

  it('rejects a misspelt name', () => {
    expect(() => run({ ...pinging, nemesis: { strategies: ['!storrm'] } })).toThrow(
      /`nemesis.strategies`: there is no strategy "storrm". Did you mean .?storm/,
    );
  });
});

describe("a service's row", () => {
  function withRow(rowOf: (nemesis: Nemesis) => Strategy): Scenario {
    const create = (context: ServiceContext) => ({
      ...peer.create(context),
      strategies: (createNemesis: (stream: string) => Nemesis) => [rowOf(createNemesis('own'))],
    });
    return { ...pinging, machines: { peer: { ...peer, create } } };
  }
  function* nap(nemesis: Nemesis, machine: number) {
    nemesis.pause(machine);
    yield* nemesis.sleep(100);
    nemesis.resume(machine);
  }
  const napping = withRow((nemesis) => ({
    name: 'nap',
    families: ['pause'],
    weight: 500,
    needsRepetition: true,
    run: () => nap(nemesis, 1),
  }));

  it('is the only one played in one seed in six if it needs repetition', { tags: 'slow' }, () => {
    for (const seed of [4, 10, 1006]) {
      const { strategies, faultSchedule } = run(napping, { seed });
      expect([strategies, faultSchedule.length > 200]).toEqual([['nap'], true]);
    }
  });

  it('shares its seed with the others if it injects nothing', () => {
    const idle = withRow((own) => ({
      name: 'idle',
      weight: 500,
      needsRepetition: true,
      run: () => own.sleep(100),
    }));
    expect(run(idle, { seed: 4 }).faultSchedule[0]?.atNs).toBeGreaterThan(10 * nsPerSecond);
  });

  it.each([
    [{}, 'weight'],
    [{ weight: 0.5 }, 'weight'],
    [{ weight: 1, appliesTo: () => true }, 'appliesTo'],
    [{ weight: 1, name: 7 }, 'name'],
    [{ isDrawn: true, run: undefined }, 'run'],
  ])('is rejected with %j', (fields, field) => {
    const scenario = withRow((own) => ({ name: 'nap', run: () => nap(own, 1), ...fields }) as Strategy);
    expect(() => run(scenario)).toThrow(new RegExp(`machines.peer: strategies.*\`${field}\``));
  });

  it('is left out if its family is', { tags: 'slow' }, () => {
    expect(namesIn({ ...napping, nemesis: { faults: ['kill'] } })).not.toContain('nap');
  });

  it('cannot be selected without its family', () => {
    expect(() => run({ ...napping, nemesis: { faults: ['kill'], strategies: ['nap'] } })).toThrow(
      '"nap" cannot run. Add pause to `nemesis.faults`.',
    );
  });

  it('starts at its trigger, alongside a script', () => {
    const trigger = { machines: [2], kind: 'send', skip: 10, drawDelayNs: () => 0 };
    const scenario = withRow((own) => ({ name: 'nap', isDrawn: true, trigger, run: (at) => nap(own, at) }));
    const { strategies, faultSchedule } = run({ ...scenario, nemesis: (own) => own.sleep(1) });
    expect(strategies).toEqual(['nap']);
    expect(faultSchedule).toMatchObject([{ kind: 'pause', member: 2 }, { kind: 'resume' }]);
    expect((faultSchedule[0]?.atNs ?? 0) / nsPerSecond).toBeCloseTo(3, 0);
  });
});

it('lets a strategy heal its faults at the deadline', () => {
  function* outage(own: Nemesis) {
    own.pause(1);
    yield* own.untilLog(/never/);
    yield* own.sleep(60_000);
    yield* own.until(() => false, 60_000);
    own.resume(1);
  }
  function* nemesis(own: Nemesis) {
    yield* own.sleep(500);
    yield* withDeadline(outage(own), () => 2 * nsPerSecond - own.nowNs);
  }
  const [, resume] = run({ ...pinging, nemesis }).faultSchedule;
  expect((resume?.atNs ?? 0) / nsPerSecond).toBeCloseTo(2, 1);
});

it('forgets the options of an earlier `defaultNemesis`', () => {
  function* nemesis(own: Nemesis) {
    defaultNemesis({ faults: ['kill'] })(own).next();
    yield* defaultNemesis({ faults: ['pause'] })(own);
  }
  const kinds = run({ ...pinging, nemesis }).faultSchedule.map(({ kind }) => kind);
  expect(new Set(kinds)).toEqual(new Set(['pause', 'resume']));
});

describe('a fault phase that a script has shortened', () => {
  function* nemesis(own: Nemesis) {
    own.shortenFaults(8000);
    yield* defaultNemesis()(own);
  }
  const request = { scenario: withDefaults({ ...pinging, nemesis }, 'pinging'), seed: '3' };

  it('cannot be forked after its end', () => {
    const recorded = runScenario(request).info.faultSchedule;
    const forkAt = (seconds: number) =>
      forkRun(request, recorded, { atNs: seconds * nsPerSecond, rest: 'nemesis', faultSchedule: [] });
    expect(forkAt(7).info.faultSchedule).toEqual(recorded);
    expect(() => forkAt(12)).toThrow('the end of the fault phase at 8');
  });

  it('is short, also in a replay', () => {
    const { faultSchedule, digest, summary } = runScenario(request).info;
    expect(faultsEndNsOf(20_000, faultSchedule) / nsPerSecond).toBeCloseTo(8, 0);
    expect(summary.virtualNs).toBeLessThan(15 * nsPerSecond);
    expect(runScenario({ ...request, faultSchedule }).info.digest).toBe(digest);
  });
});

it('names the strategy in the report of a shrunk run, and of a swarm', () => {
  const fields: Scenario = {
    nemesis: { faults: ['kill'], strategies: ['storm'] },
    always: { 'boots once': ({ logs }) => logs('boot').length <= 2 },
  };
  const scenario = withDefaults({ ...pinging, ...fields }, 'pinging');
  const { file, accepted } = shrink({ scenario, seed: '1' }, { attempts: 10 });
  expect([accepted > 0, file.info.strategies]).toEqual([true, ['storm']]);
  const inSwarm = resultOf(file, { wallMs: 0, endedMs: 0 }, []);
  expect(describeStrategies([{ strategies: ['outage', 'storm'] }, inSwarm])).toEqual([
    'Fault strategies: storm (2), outage (1)',
  ]);
});

it('breaks the connections of one process until its pool is empty', { tags: 'slow' }, () => {
  const files = {
    'server.js':
      "require('net').createServer((s) => s.on('error', () => {}).on('data', () => s.write('ok'))).listen(1);",
    'client.js': `let slots = 25;
(function open() {
  const s = require('net').connect(1, 'server', () => {
    if (--slots === 0) console.log('empty');
    s.write('get');
  });
  s.on('data', () => setTimeout(() => s.write('get'), 50));
  s.on('error', () => {}).on('close', () => setTimeout(open, 20));
})();`,
  };
  const scenario = scenarioOf(files, {
    nemesis: {},
    durationMs: 15_000,
    recoveryMs: 0,
    always: { 'has slots': ({ logs }) => logs('empty').length === 0 },
  });
  const { strategies, verdict } =
    ['4', '9', '10', '15', '16', '22']
      .map((seed) => runScenario({ scenario, seed }).info)
      .find((info) => !info.verdict.passed) ?? expect.unreachable();
  expect([strategies, verdict.violations[0]?.id]).toEqual([['storm'], 'always/has slots']);
});

it('has storms that wait for the requests of a slow client', { tags: 'slow' }, () => {
  const files = {
    'server.js':
      "require('net').createServer((s) => s.on('error', () => {}).on('data', () => s.write('ok'))).listen(1);",
    'client.js': `let s;
(function open() {
  s = require('net').connect(1, 'server').on('error', () => {}).on('close', () => setTimeout(open, 20)).resume();
})();
setInterval(() => s.write('get'), 400);`,
  };
  const nemesis = { faults: ['connection' as const], strategies: ['storm'] };
  const scenario = scenarioOf(files, { nemesis, durationMs: 15_000, recoveryMs: 0 });
  const schedules = [1, 2, 3, 4, 5, 6].map(
    (seed) => runScenario({ scenario, seed: String(seed) }).info.faultSchedule,
  );
  const atMessages = schedules.filter(
    (faults) => faults.length > 5 && faults.every(({ trigger }) => trigger !== undefined),
  );
  expect(atMessages).not.toEqual([]);
});
