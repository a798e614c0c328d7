import { describe, expect, it } from 'vitest';
import { fromText, toText } from '../../core/base/bytes.ts';
import { keyRange } from '../../core/store/mvcc/revision.ts';
import { openRun, runScenario } from '../../sim/run/run.ts';
import { clockAt, isAccurate } from '../../viz/model/faults.ts';
import { prefixHash } from '../../viz/model/trace.ts';
import type { MemberInspection } from '../../viz/model/member_inspection.ts';
import type { RunSpec } from '../../viz/model/worker_protocol.ts';
import { MemberInspector, stateAt } from '../../viz/worker/inspect_member.ts';
import { requestOf } from '../../viz/worker/requests.ts';
import { clusterOf } from '../../sim/services/etcd/service.ts';

const second = 1_000_000_000;

function spec(scenario: string, durationMs: number, seed = '1'): RunSpec {
  return { scenario, seed, options: { durationMs } };
}

describe('a member’s state, read from a replay', () => {
  it("matches the store's keys and watchers", () => {
    const run = openRun(requestOf(spec('slow-readers', 4000)));
    run.runUntil(3.5 * second);
    for (const process of clusterOf(run).processes) {
      const look = stateAt(run, process.number, 3.5 * second);
      const { state } = process.requireMember();
      expect(state).not.toBeNull();
      if (state === null) continue;
      const { store, watches } = state;
      expect(look.store?.revision).toBe(store.currentRevision);
      const all = store.range(keyRange(fromText('\0'), fromText('\0'))).kvs;
      const shown = look.store?.keys.filter(({ now }) => now !== undefined) ?? [];
      expect(shown.map(({ key }) => key)).toEqual(all.slice(0, shown.length).map(({ key }) => toText(key)));
      expect(shown.length).toBeGreaterThan(0);
      for (const [i, { now, generations }] of shown.entries()) {
        expect([now?.version, now?.modified]).toEqual([all[i]?.version, all[i]?.mod_revision]);
        expect(generations.at(-1)?.revisions.at(-1)?.split('.')[0]).toBe(String(all[i]?.mod_revision));
      }
      expect([
        look.watches?.synced.length,
        look.watches?.unsynced.length,
        look.watches?.victims.length,
      ]).toEqual([watches.syncedCount, watches.unsyncedCount, watches.victimCount]);
    }
  });

  it('includes the leader’s replication progress, and all members agree on the leader', () => {
    const run = openRun(requestOf(spec('calm-days', 3000)));
    run.runUntil(3 * second);
    const looks = clusterOf(run).processes.map(({ number }) => stateAt(run, number, 3 * second));
    const leaders = looks.filter(({ raft }) => raft?.role === 'leader');
    expect(leaders).toHaveLength(1);
    const [leader] = leaders as [MemberInspection];
    for (const { raft } of looks) expect(raft?.leader).toBe(leader.member);
    expect(leader.raft?.progress.map(({ member }) => member)).toEqual(looks.map(({ member }) => member));
    for (const { member, match } of leader.raft?.progress ?? []) {
      expect(match).toBeLessThanOrEqual(looks[member - 1]?.raft?.last ?? -1);
    }
  });

  it('includes the leases, with the remaining TTL only on the primary', () => {
    const run = openRun(requestOf(spec('lease-holders', 5000)));
    run.runUntil(4 * second);
    const looks = clusterOf(run).processes.map(({ number }) => stateAt(run, number, 4 * second));
    for (const [i, { leases }] of looks.entries()) {
      const { lessor } = clusterOf(run).processes[i]?.requireMember().state ?? {};
      expect(leases?.list.map(({ id }) => id)).toEqual(lessor?.list().map(({ id }) => id.toString(16)));
      expect(leases?.list.every(({ leftMs }) => (leftMs !== null) === lessor?.isPrimary)).toBe(true);
    }
    const [lease] = looks.find(({ leases }) => leases?.primary)?.leases?.list ?? [];
    expect(lease?.leftMs).toBeGreaterThan(0);
    expect(lease?.leftMs).toBeLessThanOrEqual((lease?.grantedSeconds ?? 0) * 1000 + 2000);
  });

  it('does not disturb the run, and carries the hash of its events', () => {
    const request = requestOf(spec('leader-isolated', 3000, '2'));
    const file = runScenario(request);
    const run = openRun(request);
    for (let atNs = second / 2; atNs <= 3 * second; atNs += second / 2) {
      run.runUntil(atNs);
      const look = stateAt(run, 1, atNs);
      expect(look.sum).toBe(prefixHash(file.trace, look.events));
    }
    expect(run.close().info.digest).toBe(file.info.digest);
  });

  it('is available at any time, seeking in both directions, and for a member that is down', () => {
    const looks = new MemberInspector();
    const { info } = runScenario(requestOf(spec('majority-crash', 6000)));
    const crash = info.faultSchedule.find(({ kind }) => kind === 'crash');
    expect(crash?.kind).toBe('crash');
    if (crash?.kind !== 'crash') return;
    const of = { ...spec('majority-crash', 6000), faultSchedule: info.faultSchedule };
    const inspectAt = (atNs: number): MemberInspection =>
      looks.inspect({ type: 'look', spec: of, member: crash.member, atNs });
    const after = inspectAt(crash.atNs + 1);
    expect([after.process, after.raft, after.store]).toEqual(['down', null, null]);
    const before = inspectAt(crash.atNs - 1);
    expect(before.process).toBe('up');
    expect(looks.prepare()).toBe(true);
    expect(inspectAt(crash.atNs + 1)).toEqual(after);
    expect(() => looks.inspect({ type: 'look', spec: spec('no-such', 1000), member: 1, atNs: 0 })).toThrow(
      'there is no scenario "no-such"',
    );
  });
});

describe('a member’s clock, derived from the fault schedule', () => {
  it.each(['clock-drift', 'clock-steps'])('matches the simulated clock: %s', (scenario) => {
    const request = requestOf(spec(scenario, 6000));
    const { faultSchedule } = runScenario(request).info;
    const run = openRun(request);
    let touched = 0;
    for (let atNs = 777_777_777; atNs <= 6 * second; atNs += 777_777_777) {
      run.runUntil(atNs);
      for (const { number, clock: simulated } of clusterOf(run).processes) {
        const clock = clockAt(faultSchedule, number, atNs);
        const { driftPpm, frozen, steppedNs } = simulated;
        expect(clock).toEqual({ offsetNs: simulated.nowNs() - run.nowNs, driftPpm, frozen, steppedNs });
        if (!isAccurate(clock)) touched++;
      }
    }
    expect(touched).toBeGreaterThan(0);
  });
});
