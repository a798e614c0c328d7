/** Tests the list of facts of a passing run on scripts whose events are known. */
import { describe, expect, it } from 'vitest';
import { steadyWrites } from '../../scenarios/api.ts';
import { etcd, type Scenario } from '../../sim/api/library.ts';
import { completeScenario } from '../../sim/load/complete_scenario.ts';
import { outlineLines } from '../../sim/report/outline_text.ts';
import { runScenario } from '../../sim/run/run.ts';
import type { EtcdNemesis } from '../../sim/services/etcd/service.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { describeHeld } from '../../sim/trace/summary/held_text.ts';
import { outlineOf } from '../../sim/trace/summary/outline.ts';
import { describeServed } from '../../sim/trace/summary/served_text.ts';
import type { Script } from '../../sim/world/script.ts';
import { chaptersOf, modelOf } from './page_model.ts';
import { builtInProfiles } from '../../sim/services/profiles.ts';

/** Runs a script once n1 leads. */
function runOf(script: (nemesis: EtcdNemesis) => Script, scenario: Partial<Scenario> = {}): RunFile {
  const whole = {
    machines: { etcd: etcd({ members: 3 }) },
    workload: steadyWrites(),
    clients: 1,
    durationMs: 4000,
    *nemesis(nemesis: EtcdNemesis) {
      yield* nemesis.moveLeader('n1');
      yield* script(nemesis);
    },
    ...scenario,
  } as Scenario;
  const file = runScenario({ scenario: completeScenario(whole, 'outline.ts'), seed: '1' });
  expect(file.info.verdict.violations).toEqual([]);
  return file;
}

/** Returns the text without its wrapping and alignment. */
const textOf = (file: RunFile, verbose = false): string =>
  outlineLines(file, verbose).join(' ').replaceAll(/ +/g, ' ');

describe('the outline of a pass', { tags: 'slow' }, () => {
  it('has the entries that a lying disk loses and the election, at the times of the chapters', () => {
    const file = runOf(function* (nemesis) {
      nemesis.diskFaults('n1', { lyingSync: true });
      yield* nemesis.sleep(500);
      yield* nemesis.bounce('n1', 2500, 'drop');
    });
    const text = textOf(file);
    expect(text).toMatch(
      /fsync lies.* FAULT crash n1 \(leader\), for 2\.5 s [\d.]+ s n1 loses .*committed.*, which n2 and n3 have .* n[23] is elected/,
    );
    const lines = chaptersOf(modelOf(file))
      .flatMap(({ incidents }) => incidents)
      .filter(
        ({ kind, atNs }) =>
          ['fault', 'election', 'change'].includes(kind) && atNs >= (file.info.bootMs ?? 0) * 1e6,
      );
    expect(lines.length).toBeGreaterThan(3);
    for (const { kind, atNs, describe: describeLine } of lines)
      expect(text).toContain(
        `${(atNs / 1e9).toFixed(3)} s ${kind === 'fault' ? 'FAULT ' : ''}${describeLine()}`,
      );
    expect(text.match(/is elected/g)).toHaveLength(file.info.summary.leaderChanges ?? -1);
  });

  it('puts no outage next to a fault, and names no member if all are down', () => {
    const file = runOf(function* (nemesis) {
      nemesis.slowDisk('etcd', { syncMinMs: 14 });
      yield* nemesis.sleep(500);
      yield* nemesis.bounce('etcd', 500, 'drop');
    });
    const [incidents, served] = textOf(file).split(' served ');
    expect(incidents).not.toMatch(/outage|nothing/);
    expect(served).toMatch(/^\d+ of \d+ requests \([\d.]+%\) nothing for [\d.]+ m?s from [\d.]+ s$/);
  });

  it('says that the clients waited for one follower', () => {
    const file = runOf(function* (nemesis) {
      nemesis.pause('n2');
      yield* nemesis.sleep(3000);
      nemesis.resume('n2');
    });
    expect(textOf(file)).toMatch(
      /every unserved request went to n2 .* all requests went to n2 and n1 stayed the leader$/,
    );
    // Another member may have served the requests that need no quorum.
    const served = outlineOf(file).served ?? expect.unreachable();
    const outages = served.outages.map((outage) => ({ ...outage, servesLocally: true }));
    expect(describeServed({ ...served, outages }, file.info).at(-1)?.message).toMatch(
      /^nothing that needs a quorum .* all such requests went to n2/,
    );
  });

  it('says once that a member stays down, with its error', () => {
    const file = runOf(function* (nemesis) {
      yield* nemesis.sleep(500);
      nemesis.crash('n2');
      nemesis.rotDisk('n2', { under: 'member/wal' });
      nemesis.restart('n2');
    });
    expect(textOf(file).match(/n2 (?:goes down|exits and stays down: wal)/g)).toEqual([
      'n2 exits and stays down: wal',
    ]);
  });

  it('groups frequent faults, and keeps the rare catch-up by snapshot', () => {
    const machines = { etcd: etcd({ members: 3, snapshotCount: 10, catchUpEntries: 2 }) };
    const file = runOf(
      function* (nemesis) {
        nemesis.kill('n3');
        for (let count = 0; count < 12; count++) {
          nemesis.pause('n2');
          yield* nemesis.sleep(10);
          nemesis.resume('n2');
          yield* nemesis.sleep(150);
        }
        nemesis.restart('n3');
      },
      { machines },
    );
    expect(textOf(file)).toMatch(
      /kill n3.* 12x pause, the last at [\d.]+ s: n2 \(12\) .*n3 catches up by a snapshot/,
    );
    expect(textOf(file, true).match(/pause n2, for 10 ms/g)).toHaveLength(12);
  });

  it('has the membership changes that were refused and that took effect', () => {
    const file = runOf(
      function* (nemesis) {
        nemesis.sendAdmin('promoteMember', 'n2', 'n1');
        yield* nemesis.sleep(6000);
        nemesis.sendAdmin('removeMember', 'n3', 'n1');
      },
      { durationMs: 7000 },
    );
    expect(textOf(file)).toMatch(/promoting n2 is refused: etcdserver: .* removing n3 takes effect/);
  });

  it('claims linearizability only if that check held on the whole history', () => {
    const { info } = runOf(function* () {}, { durationMs: 500 });
    const held = (change: Partial<RunInfo>): string =>
      describeHeld({ ...info, ...change }, builtInProfiles).message;
    expect(held({})).toMatch(/^the history is linearizable, and \d+ other checks held$/);
    const program = { id: info.lanes.length, kind: 'machine', name: 'api', service: 'node' } as const;
    expect(held({ lanes: [...info.lanes, program] })).toMatch(/^etcd's history is linearizable/);
    const having = (status: 'not applicable' | 'known failure'): Partial<RunInfo> => {
      const checks = info.verdict.checks.map((each) =>
        each.id === 'history/linearizability' ? { ...each, status } : each,
      );
      return { verdict: { ...info.verdict, checks } };
    };
    const restored = { summary: { ...info.summary, restores: [{} as never] } };
    for (const change of [
      having('not applicable'),
      having('known failure'),
      { linearizations: [] },
      restored,
    ])
      expect(held(change)).toMatch(/^\d+ checks held for/);
  });
});
