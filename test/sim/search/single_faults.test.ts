/** The single faults of a seed: their list, their short runs, and their place in a test. */
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { loader } from '../../../cli/shared/run_selection.ts';
import { nsPerMs } from '../../../core/limits.ts';
import {
  callback,
  type Machine,
  node,
  none,
  replay,
  run,
  type Scenario,
  unique,
  versions,
} from '../../../sim/api/library.ts';
import { compareSeeds } from '../../../sim/base/seed.ts';
import { describeTried } from '../../../sim/report/pass_summary.ts';
import { defaultSingleFaults } from '../../../sim/search/seed_run.ts';
import type { SwarmResult } from '../../../sim/search/swarm.ts';
import { runSimTest } from '../../../sim/testing/running_test.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { scenarioOf } from '../runtimes/node/project.ts';
import { hideFailureNotices } from '../testing/quiet_notices.ts';
import { tryEverySingleFault } from './every_single_fault.ts';

hideFailureNotices();

const testPath = fileURLToPath(import.meta.url);
const tryAll = (scenario: Scenario) => tryEverySingleFault(loader.loadObject(scenario, testPath));
const faultOf = ({ faultSchedule: [first] }: RunInfo): string => `${first?.kind} ${first?.trigger?.kind}`;

const saving = (how: string): Scenario => ({
  machines: {
    app: node(fileURLToPath(new URL('../faults/testdata/save.cjs', import.meta.url)), {
      args: [how],
      files: { '/data/state.json': '{"count":0}' },
    }),
  },
  nemesis: { faults: ['kill', 'crash'] },
  durationMs: 1000,
  recoveryMs: 100,
});

/** Stores a file once. It reports that before its fsync if `isEarly`, and otherwise after it. */
const logging = (isEarly: boolean): Scenario => ({
  machines: {
    app: callback(
      ({ disk, log }: Machine) => {
        if (disk.read('state') !== null) return {};
        disk.write('state', 'x');
        if (isEarly) log('stored');
        disk.sync('state', () => isEarly || log('stored'));
        return {};
      },
      { count: 1 },
    ),
  },
  nemesis: { faults: ['kill', 'crash'] },
  durationMs: 1000,
  check: ({ logs }) => none(logs('stored').slice(1)),
});

/** Logs `tick` every 100 ms. */
const ticking = (fields: Scenario): Scenario => ({
  machines: {
    app: callback(
      ({ log, after }: Machine) => {
        const tick = (): unknown => (log('tick'), after(100, tick));
        log('boot', { id: 1 });
        after(100, tick);
        return {};
      },
      { count: 1 },
    ),
  },
  nemesis: { faults: ['kill'] },
  recoveryMs: 100,
  ...fields,
});

describe('the whole list', () => {
  it('has each boundary, and one fault in each run', () => {
    const { runs, failures } = tryAll(logging(false));
    expect(failures).toEqual([]);
    expect(runs.map(faultOf)).toEqual(
      expect.arrayContaining(['write', 'sync', 'synced', 'log'].map((kind) => `crash ${kind}`)),
    );
    const isInjection = ({ kind }: { kind: string }): boolean => kind === 'kill' || kind === 'crash';
    expect(new Set(runs.map(({ faultSchedule }) => faultSchedule.filter(isInjection).length))).toEqual(
      new Set([1]),
    );
  });

  it('finds exactly the points between an acknowledgement and its fsync', () => {
    expect(new Set(tryAll(logging(true)).failures.map(faultOf))).toEqual(
      new Set(['crash log', 'crash sync']),
    );
  });

  it('finds the one point inside writeFileSync at which a kill empties the file', { tags: 'slow' }, () => {
    const { failures } = tryAll({ ...saving('in-place'), nemesis: { faults: ['kill'] } });
    expect(new Set(failures.map(faultOf))).toEqual(new Set(['kill truncate']));
  });

  it('passes an atomic save', { tags: 'slow' }, () => {
    const { runs, failures } = tryAll(saving('rename'));
    expect([runs.length > 10, failures]).toEqual([true, []]);
  });

  it('covers the later versions of a rolling upgrade', () => {
    const migrating = ({ disk, log }: Machine): object => {
      if (disk.read('lock') !== null) log('stuck');
      disk.write('lock', 'x');
      disk.remove('lock');
      return {};
    };
    const app = versions({ v1: callback(() => ({}), { count: 1 }), v2: callback(migrating, { count: 1 }) });
    const { failures } = tryAll({
      machines: { app },
      nemesis: { faults: ['kill'] },
      durationMs: 1000,
      check: ({ logs }) => none(logs('stuck')),
    });
    expect(
      failures.map(({ faultSchedule }) => faultSchedule.find(({ kind }) => kind === 'kill')),
    ).toMatchObject([{ trigger: { kind: 'write' } }]);
  });

  it(
    'breaks a connection only where there is one, and takes down a service that is called',
    { tags: 'slow' },
    () => {
      const files = {
        'db.js': `require('http').createServer((_, response) => response.end()).listen(80);`,
        'app.js': `setInterval(() => {
        console.log('idle');
        require('http').get('http://db/', { agent: false }, (response) => response.resume()).on('error', () => {});
      }, 400);`,
      };
      const fields = {
        nemesis: { faults: ['connection', 'kill'] },
        durationMs: 1000,
        recoveryMs: 0,
      } as const;
      const firsts = tryEverySingleFault(scenarioOf(files, fields)).runs.map(
        ({ faultSchedule }) => faultSchedule[0],
      );
      expect(firsts.filter((fault) => fault?.trigger?.kind === 'log').map((fault) => fault?.kind)).toEqual([
        'kill',
        'kill',
      ]);
      expect(firsts).toContainEqual(
        expect.objectContaining({
          kind: 'kill',
          member: 1,
          trigger: expect.objectContaining({ machine: 2 }),
        }),
      );
    },
  );

  it('draws the details of each fault separately', { tags: 'slow' }, () => {
    const files = {
      'server.js': "require('net').createServer((s) => s.end()).listen(1);",
      'client.js':
        "setInterval(() => require('net').connect(1, 'server').on('error', () => {}).resume(), 200);",
    };
    const scenario = scenarioOf(files, { nemesis: { faults: ['dns'] }, durationMs: 1500, recoveryMs: 0 });
    const firstFaults = tryEverySingleFault(scenario).runs.map(({ faultSchedule: [first] }) => first);
    expect(new Set(firstFaults.map((each) => each?.kind === 'dns' && each.mode)).size).toBeGreaterThan(1);
  });

  it("follows the nemesis's options", () => {
    const machines = { ...logging(false).machines, peer: callback(() => ({}), { count: 1 }) };
    const { runs } = tryAll({
      machines,
      nemesis: { faults: ['pause'], machines: ['app'] },
      durationMs: 1000,
    });
    expect(runs.length).toBeGreaterThan(0);
    for (const { faultSchedule } of runs)
      expect(faultSchedule[0]).toMatchObject({ kind: 'pause', member: 1 });
  });
});

describe('a single fault', () => {
  it('has a short run, which replays', () => {
    const failed = run(ticking({ check: ({ logs }) => unique(logs('boot'), 'id') }), { seed: '1f1' });
    expect([failed.passed, replay(failed).differences]).toEqual([false, []]);
    expect(failed.summary.virtualNs).toBeLessThan(5000 * nsPerMs);
  });

  it('passes if only its short run fails', () => {
    const counts: number[] = [];
    const check: Scenario['check'] = ({ logs }) =>
      counts.push(logs('tick').length) > 0 && logs('tick').length > 100;
    expect(run(ticking({ check }), { seed: '1f1' }).passed).toBe(true);
    expect(counts.map((count) => count > 100)).toEqual([false, true]);
  });

  it('fails by the violation of its full run', () => {
    const { violations } = run(
      ticking({
        check: ({ logs }) => logs('tick').length > 100,
        always: { once: ({ logs }) => logs('tick').length < 100 || logs('boot').length === 1 },
      }),
      { seed: '1f1' },
    );
    expect(violations[0]?.id).toBe('always/once');
  });

  it('is noted as left out if the list is shorter', () => {
    expect(run(logging(false), { seed: '1f999' }).warnings).toMatchObject([{ kind: 'leftOut' }]);
    expect(run(logging(false), { seed: '1f1' }).warnings).toEqual([]);
    const results = ['1f50', '1f1', '1'].map((seed) => ({ seed }) as SwarmResult);
    expect(describeTried(results, 2)).toBe('1 seed and 1 of 2 single faults');
  });

  it('comes before the seeds', () => {
    expect(['2', '1f10', '1', '1f2'].sort(compareSeeds)).toEqual(['1f2', '1f10', '1', '2']);
  });
});

describe('simTest', { tags: 'slow' }, () => {
  const summaryOf = async (options: object, scenario: Scenario) =>
    (await runSimTest(loader, 'test', { jobs: 1, ...options }, scenario, testPath)).summary;
  const script: Scenario['nemesis'] = function* (nemesis) {
    yield* nemesis.bounce('app', 100);
  };

  it.each([
    [{ seeds: 20 }, {}, /^20 seeds and 12 of \d+ single faults/],
    [{ seeds: 2 }, {}, /^2 seeds and 2 of \d+ single faults/],
    [{ seeds: 2, singleFaults: 0 }, {}, /^2 seeds(?! and)/],
    [{ seeds: 2 }, { nemesis: script }, /^2 seeds(?! and)/],
    [{ seeds: 0, singleFaults: Infinity }, { durationMs: 1000 }, /^all \d+ single faults/],
  ])('with %j and %j says what it tried', async (options, fields, summary) => {
    expect(await summaryOf(options, ticking(fields))).toMatch(summary);
  });

  it('tries few single faults only if every group is declared to fail over', () => {
    const app = callback(
      ({ log, after }: Machine) => {
        const tick = (): unknown => (log('tick'), after(100, tick));
        tick();
        return {};
      },
      { count: 3 },
    );
    const countOf = (fields: Scenario) => defaultSingleFaults(loader.loadObject(ticking(fields), testPath));
    expect(countOf({ machines: { app }, failover: { app: true } })).toBe(2);
    expect(countOf({ machines: { app }, failover: { app: false } })).toBe(12);
    expect(countOf({ machines: { app, other: app }, failover: { app: true } })).toBe(12);
  });

  it('tries the single faults first', async () => {
    expect(await summaryOf({ finds: 'scenario/check' }, logging(true))).toMatch(/^Seed 1f\d+ found/);
  });

  it('gives a cheap program hundreds of seeds, and a busy one few', async () => {
    const busy = callback(
      ({ after, log }: Machine) => {
        const work = (): unknown => (log('work'), after(1, work));
        work();
        return {};
      },
      { count: 1 },
    );
    const seedsOf = async (scenario: Scenario) => parseInt(await summaryOf({}, scenario), 10);
    expect(await seedsOf(ticking({ durationMs: 1000 }))).toBeGreaterThan(200);
    expect(await seedsOf(ticking({ machines: { busy }, durationMs: 100_000 }))).toBeLessThan(50);
  });
});
