import { runInThisContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { findScenario } from '../../scenarios/catalogue.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { literal } from '../../sim/base/literal.ts';
import { faultGroupsOf, scheduleGroupsOf } from '../../sim/trace/summary/fault_groups.ts';
import { actsOn, shapeOf } from '../../viz/live/acts.ts';
import { essentialsOf, exported, known, runExported } from './export_run.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';

function infoWith(faultSchedule: readonly ScheduledFault[]): RunInfo {
  return runScenario({ scenario: known('calm-days'), seed: '4', durationMs: 1200, faultSchedule }).info;
}

describe('a run that is saved as a test', () => {
  it.each(['lossy-network', 'uneven-links'])('of %s has the digest of that run', { tags: 'slow' }, (name) => {
    const { info } = runScenario({ scenario: known(name), seed: '3', durationMs: 1500 });
    expect(info.faultSchedule.length).toBeGreaterThan(0);
    expect(essentialsOf(runExported(info))).toEqual(essentialsOf(info));
  });

  it('keeps its failure, with fewer members and an injected bug', { tags: 'slow' }, () => {
    const request = { scenario: known('power-failure'), seed: '1', members: 3, durationMs: 6000 };
    const { info } = runScenario({ ...request, bugs: ['respond-before-fsync'] });
    expect(essentialsOf(runExported(info))).toEqual({ ...essentialsOf(info), outcome: 'failed' });
  });

  it('may be shorter and smaller than its scenario allows', { tags: 'slow' }, () => {
    const request = { scenario: known('minority-partition'), seed: '1', members: 1, durationMs: 300 };
    const { info } = runScenario({ ...request, faultSchedule: [] });
    expect(exported(info, 'scenario').text).toContain('etcd({ members: 1');
    expect(essentialsOf(runExported(info))).toEqual(essentialsOf(info));
  });

  it('writes the fault schedule as nemesis calls', { tags: 'slow' }, () => {
    const info = infoWith([
      { atNs: 800_500_000, kind: 'crash', member: 2, mode: 'drop' },
      { atNs: 800_500_000, kind: 'note', text: "n2 isn't there" },
      { atNs: 1_100_000_000, kind: 'restart', member: 2 },
    ]);
    const { name, text } = exported(info, 'scenario');
    expect(text).toContain(`    nemesis.crash('n2', 'drop');
    nemesis.note('n2 isn\\'t there');
    yield* nemesis.sleep(299.5);
    nemesis.restart('n2');
  },`);
    expect(text).toContain(`npx detcd run ./${name} --seed 4`);
    expect(essentialsOf(runExported(info))).toEqual(essentialsOf(info));
  });

  it('keeps a fault during the boot, and the time at which the clients started', { tags: 'slow' }, () => {
    const faultSchedule = [{ atNs: 300_500_000, kind: 'kill', member: 2 }] as const;
    const { info } = runScenario({
      scenario: known('leader-failover'),
      seed: '1',
      durationMs: 2500,
      faultSchedule,
    });
    expect(essentialsOf(runExported(info))).toEqual(essentialsOf(info));
  });

  it('includes manual client requests, even for a scenario without a workload', { tags: 'slow' }, () => {
    const scenario = findScenario('empty-cluster');
    if (scenario === undefined) throw new Error('no empty cluster');
    const faultSchedule: readonly ScheduledFault[] = [
      { atNs: 1_500_000_000, kind: 'call', client: 1, request: { kind: 'put', key: 'a', value: "it's" } },
      { atNs: 1_600_000_000, kind: 'call', client: 2, request: { kind: 'get', key: 'a', via: 2 } },
    ];
    const { info } = runScenario({ scenario, seed: '4', durationMs: 2000, faultSchedule });
    expect(exported(info).text).toContain("nemesis.call('c1', { kind: 'put', key: 'a', value: 'it\\'s' })");
    expect(essentialsOf(runExported(info))).toEqual({ ...essentialsOf(info), outcome: 'passed' });
  });

  it("has the same digest for any order of a fault's keys", { tags: 'slow' }, () => {
    const [from, to] = [[1, 2], [3]];
    const one = infoWith([
      { atNs: 800e6, kind: 'link', from, to, settings: { lossPer10k: 1000, delayMinNs: 250_000 } },
    ]);
    const other = infoWith([
      { settings: { delayMinNs: 250_000, lossPer10k: 1000 }, to, from, kind: 'link', atNs: 800e6 },
    ]);
    expect(one.digest).not.toBe(infoWith([]).digest);
    expect([other.digest, runExported(one).digest, runExported(other).digest]).toEqual(
      Array(3).fill(one.digest),
    );
  });

  it("has the digest of a live run with any of the menu's settings for every link", { tags: 'slow' }, () => {
    const shape = shapeOf(infoWith([]).lanes);
    const acts = actsOn({ kind: 'cluster' }, shape).filter(({ actions }) => actions[0]?.kind === 'links');
    expect(acts.length).toBeGreaterThan(0);
    for (const { actions } of acts) {
      const info = infoWith(actions.map((action) => ({ ...action, atNs: 800e6 })));
      expect(runExported(info).digest).toBe(info.digest);
    }
  });

  it('does not count a manual request among its faults', () => {
    const faultSchedule: readonly ScheduledFault[] = [
      { atNs: 800e6, kind: 'call', client: 1, request: { kind: 'put', key: 'a', value: '1' } },
      { atNs: 900e6, kind: 'kill', member: 2 },
    ];
    const file = runScenario({ scenario: known('calm-days'), seed: '4', durationMs: 1200, faultSchedule });
    const kinds = (groupsOf: typeof faultGroupsOf): string[] =>
      groupsOf(file, builtInFaults).flatMap(({ kind, inRecovery }) => (inRecovery ? [] : kind));
    expect(kinds(faultGroupsOf)).toEqual(['kill']);
    expect(kinds(scheduleGroupsOf)).toEqual(['call', 'kill']);
  });

  it('is refused if its workload was shrunk', () => {
    const info = infoWith([]);
    const options = { ...info.options, load: [{ client: 1, operations: [] }] };
    expect(() => exported({ ...info, options })).toThrow('save the trace');
  });
});

describe('generated nemesis calls', () => {
  const lines: readonly (readonly [string, ScheduledFault])[] = [
    [
      `nemesis.hold([1], [2, 3], ['MsgApp']);`,
      { atNs: 1, kind: 'hold', from: [1], to: [2, 3], only: ['MsgApp'] },
    ],
    [`nemesis.partitionOneWay([1], [4]);`, { atNs: 1, kind: 'partition', from: [1], to: [4] }],
    [
      `nemesis.letThrough([1], [2], { how: 'lost' });`,
      { atNs: 1, kind: 'letThrough', from: [1], to: [2], how: 'lost' },
    ],
    [
      `nemesis.link([1], [2], { lossPer10k: 3000, delayMinMs: 0.25 });`,
      { atNs: 1, kind: 'link', from: [1], to: [2], settings: { lossPer10k: 3000, delayMinNs: 250_000 } },
    ],
    [
      `nemesis.slowDisk(2, { syncMinMs: 10, syncMeanMs: 10.000001 });`,
      { atNs: 1, kind: 'disk', member: 2, syncMinNs: 10_000_000, syncMeanNs: 10_000_001, lyingSync: false },
    ],
    [`nemesis.clockStep(1, -10000);`, { atNs: 1, kind: 'clockStep', member: 1, byNs: -10_000_000_000 }],
    [`nemesis.slowClient(2, false);`, { atNs: 1, kind: 'slowClient', client: 2, takeEveryMs: 0 }],
    [
      `nemesis.call(2, { kind: 'grant', lease: 7, ttlSeconds: 5, keep: true });`,
      { atNs: 1, kind: 'call', client: 2, request: { kind: 'grant', lease: 7, ttlSeconds: 5, keep: true } },
    ],
    [`nemesis.flood(2, 40);`, { atNs: 1, kind: 'flood', member: 2, count: 40 }],
    [`nemesis.sendHostile(2, 3, { first: 7 });`, { atNs: 1, kind: 'hostile', client: 2, first: 7, count: 3 }],
    [
      `nemesis.forge(1, 2, 'MsgApp', { last: 1, reaches: 3, percent: 100 });`,
      { atNs: 1, kind: 'forge', from: 1, to: 2, type: 'MsgApp', last: 1, reaches: 3, percent: 100 },
    ],
    [
      `nemesis.sendAdmin('moveLeader', 3, 1);`,
      { atNs: 1, kind: 'admin', via: 1, request: 'moveLeader', member: 3 },
    ],
  ];

  it.each(lines)('%s', (line, fault) => {
    const { atNs: _, ...action } = fault;
    expect(`nemesis.${builtInFaults.find(action)?.line?.(action, literal)};`).toBe(line);
  });

  it('quote any string', () => {
    for (const text of [`it's`, 'a "b"', 'back\\slash', 'two\nlines', '\u2028', '`${x}`']) {
      expect(runInThisContext(`(${literal({ text })})`)).toEqual({ text });
    }
  });
});
