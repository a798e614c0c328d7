import { describe, expect, it } from 'vitest';
import { errors } from '../../../../core/api/errors.ts';
import { nodeId } from '../../../../core/base/ids.ts';
import { bytes } from '../../../../core/client/keys.ts';
import { failpointSites } from '../../../../core/server/config.ts';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import type { ScheduledFault } from '../../../../sim/faults/schedule.ts';
import { argument } from '../../../../sim/trace/kinds.ts';
import { formatCrashOutcome } from '../../../../sim/world/disk/power_loss.ts';
import { kindsOf, passed, rows, timeOf, scenarioWith } from './fault_scenario.ts';
import { earlyEtcd } from './early_etcd.ts';

const busy = { clients: 4, workload: registers({ ...mixedRegisters, pauseMeanMs: 4 }) };

/** Leaves time for a process to exit. */
const longer = { durationMs: 4000 };

describe('a graceful stop', () => {
  it('ends the process after syncing everything, and is traced', { tags: 'slow' }, () => {
    let leader = 0;
    const file = passed(
      scenarioWith(function* (nemesis) {
        leader = nemesis.leader();
        yield* nemesis.restartGracefully(leader, 300);
        yield* nemesis.untilCaughtUp(leader);
      }, longer),
    );
    expect(kindsOf(file)).toEqual(['stop', 'restart']);
    const [ended = -1, ...more] = rows(file, 'stopped');
    expect(more).toEqual([]);
    expect(file.trace.lanes[ended]).toBe(leader);
    expect(file.trace.timesNs[ended]).toBeGreaterThanOrEqual(timeOf(file, 0));
    expect(rows(file, 'crash')).toEqual([]);
    expect(rows(file, 'boot')).toHaveLength(4);
  });

  it.each([0, 1, 2, 3])(
    'hands over to follower %i if the others have just been killed',
    { tags: 'slow' },
    (position) => {
      let [expected, successor] = [-1, 0];
      passed(
        scenarioWith(
          function* (nemesis) {
            yield* nemesis.sleep(200);
            const [leader, followers] = [nemesis.leader(), [...nemesis.followers()]];
            [expected = -1] = followers.splice(position, 1);
            for (const member of followers) nemesis.kill(member);
            for (const member of followers.slice(1)) nemesis.restart(member);
            yield* nemesis.sleep(200);
            nemesis.stop(leader);
            if (yield* nemesis.untilDown(leader, 200)) successor = nemesis.leader();
          },
          { machines: { etcd: earlyEtcd({ members: 5, exitMs: 0 }) } },
        ),
      );
      expect(successor).toBe(expected);
    },
  );

  it.each([
    [['stop', 'restart'], 1, true],
    [['pause', 'stop'], 1, false],
    [['stop', 'restart', 'stop'], 1, false],
    [['stop', 'restart', 'kill'], 0, false],
  ] as const)('of a leader with %j', { tags: 'slow' }, (steps, cleanExits, endsUp) => {
    let isUp: boolean | undefined;
    const file = passed(
      scenarioWith(function* (nemesis) {
        const leader = nemesis.leader();
        for (const step of steps) {
          yield* nemesis.sleep(30);
          nemesis[step](leader);
        }
        yield* nemesis.sleep(1300);
        isUp = nemesis.isUp(leader);
      }, longer),
    );
    expect([rows(file, 'stopped').length, isUp]).toEqual([cleanExits, endsUp]);
  });

  it.each([
    [{}, 1000, 20],
    [{ members: 1 }, 0, 20],
    [{ exitMs: 0, startMs: 700 }, 0, 700],
    [{ members: 1, exitMs: 300 }, 300, 20],
  ])('with %j takes %i ms to exit, and %i ms to start', { tags: 'slow' }, (options, exitMs, startMs) => {
    let exitedNs = 0;
    const file = passed(
      scenarioWith(
        function* (nemesis) {
          yield* nemesis.untilLeader();
          yield* nemesis.restartGracefully(1, 0);
          exitedNs = nemesis.nowNs;
        },
        { machines: { etcd: earlyEtcd(options) }, durationMs: 5000 },
      ),
    );
    const lastNs = (kind: 'stopped' | 'boot') => file.trace.timesNs[rows(file, kind).at(-1) ?? -1] ?? NaN;
    expect((exitedNs - lastNs('stopped')) / 1e6).toBeCloseTo(exitMs, -2);
    expect((lastNs('boot') - exitedNs) / 1e6).toBe(startMs);
  });

  it.each(['kill', 'crash', 'pause'] as const)(
    'can meet a %s while the process exits',
    { tags: 'slow' },
    (fault) => {
      const states: boolean[] = [];
      const file = passed(
        scenarioWith(function* (nemesis) {
          const [member = 1] = nemesis.others(nemesis.leader());
          nemesis.stop(member);
          yield* nemesis.sleep(300);
          states.push(nemesis.isUp(member));
          nemesis[fault](member);
          yield* nemesis.sleep(1000);
          states.push(nemesis.isUp(member));
        }, longer),
      );
      expect([rows(file, 'stopped').length, ...states]).toEqual([1, true, fault === 'pause']);
    },
  );

  it('that is pending at the end of a run completes, and the member restarts', () => {
    const file = passed(
      scenarioWith(function* (nemesis) {
        const [member = 1] = nemesis.others(nemesis.leader());
        nemesis.stallDisk(member);
        yield* nemesis.sleep(200);
        nemesis.stop(member);
      }),
    );
    expect(kindsOf(file)).toEqual(['diskStall', 'stop']);
    expect(rows(file, 'stopped')).toHaveLength(1);
    expect(rows(file, 'boot')).toHaveLength(4);
  });

  it('waits for a stalled disk, and is skipped for a member that is down', { tags: 'slow' }, () => {
    const file = passed(
      scenarioWith(function* (nemesis) {
        const [member = 1] = nemesis.others(nemesis.leader());
        nemesis.stallDisk(member);
        yield* nemesis.sleep(200);
        nemesis.stop(member);
        yield* nemesis.sleep(500);
        nemesis.note(nemesis.isUp(member) ? 'still up' : 'down');
        nemesis.releaseDisk(member);
        yield* nemesis.untilDown(member, 1500);
        nemesis.stop(member);
        nemesis.restart(member);
      }, longer),
    );
    expect(kindsOf(file)).toEqual(['diskStall', 'stop', 'note', 'diskRelease', 'restart']);
    expect(file.info.faultSchedule[2]).toMatchObject({ text: 'still up' });
  });
});

it.each([
  ['kill', 'connection lost', 1],
  ['crash', 'no response within 7000 ms', 7],
  // The request timeout is 5 s and two election timeouts.
  ['a partition', errors.timeout.message, 6],
] as const)('after %s, a request that is open ends with "%s"', (step, message, seconds) => {
  let seen: unknown;
  passed(
    scenarioWith(
      function* (nemesis) {
        yield* nemesis.sleep(1900 - nemesis.nowNs / 1e6);
        nemesis.partition([1], [2, 3]);
        yield* nemesis.sleep(1100);
        if (step !== 'a partition') nemesis[step](1);
      },
      {
        machines: { etcd: earlyEtcd({ electionTicks: 5, knobs: {}, triggeredFaults: false }) },
        clients: 1,
        durationMs: 9500,
        *workload({ etcd: client }) {
          yield* client.sleep(2000);
          const put = yield* client.put(bytes('k'), bytes('v'), { endpoint: nodeId(1), timeoutMs: 7000 });
          seen = { ...put, seconds: Math.round((yield* client.now()) / 1e9) - 2 };
          yield* client.put(bytes('k'), bytes('w'), { endpoint: nodeId(2) });
        },
      },
    ),
  );
  expect(seen).toMatchObject({ status: 'unknown', message, seconds });
});

it('after a kill, unsynced writes are visible to the next process but lost in a later power loss', () => {
  const file = passed(
    scenarioWith(function* (nemesis) {
      nemesis.slowDisk(1, { syncMinMs: 300, syncMeanMs: 0 });
      yield* nemesis.sleep(450);
      nemesis.kill(1);
      nemesis.restart(1);
      yield* nemesis.sleep(30);
      nemesis.crash(1, 'drop');
      nemesis.restart(1);
    }),
  );
  expect(kindsOf(file)).toEqual(['disk', 'kill', 'restart', 'crash', 'restart']);
  const entries = rows(file, 'recovered', (row) => file.trace.lanes[row] === 1).map((row) =>
    file.trace.arg(row, 0),
  );
  const [, afterKill = 0, afterPowerLoss = 0] = entries;
  expect(afterPowerLoss).toBeLessThan(afterKill);
});

describe('a power loss', () => {
  it('reports the kept and lost sectors of every file', { tags: 'slow' }, () => {
    const file = passed(
      scenarioWith(function* (nemesis) {
        for (const member of nemesis.members) nemesis.slowDisk(member, { syncMinMs: 300, syncMeanMs: 0 });
        yield* nemesis.sleep(500);
        nemesis.crash(1, 'keep');
        nemesis.crash(2, 'drop');
        nemesis.crash(3, 'tear');
        yield* nemesis.sleep(100);
        for (const member of nemesis.members) nemesis.restart(member);
      }, busy),
    );
    const place = (name: string): number => argument('crash', name);
    const reported = rows(file, 'crash').map((row) => ({
      text: file.trace.text(row, place('text')),
      kept: file.trace.arg(row, place('keptSectors')),
      lost: file.trace.arg(row, place('droppedSectors')),
    }));
    expect(reported.some(({ kept }) => kept > 0)).toBe(true);
    expect(reported.some(({ lost }) => lost > 0)).toBe(true);
    for (const { text, kept, lost } of reported) {
      const sum = (word: string): number =>
        [...text.matchAll(new RegExp(`member/[^:]*: [^;]*${word} (\\d+)`, 'g'))].reduce(
          (total, [, count]) => total + Number(count),
          0,
        );
      expect([sum('kept'), sum('lost')]).toEqual([kept, lost]);
    }
  });

  it('formats the outcome for files and names', () => {
    const files = [
      { path: 'a', keptSectors: 2, droppedSectors: 1 },
      { path: 'b', keptSectors: 0, droppedSectors: 4 },
    ];
    const outcome = { mode: 'tear', keptSectors: 2, droppedSectors: 5, tornFiles: 1 } as const;
    expect(formatCrashOutcome({ ...outcome, files, keptNames: 0, droppedNames: 1 })).toBe(
      'a: kept 2, lost 1; b: lost 4; names: lost 1',
    );
    expect(formatCrashOutcome({ ...outcome, files: [], keptNames: 0, droppedNames: 0 })).toBe('');
  });
});

describe('failpoints armed at random', () => {
  it(
    'are a quarter of all sites, fire with probability 1/4 per pass, and can be disarmed',
    { tags: 'slow' },
    () => {
      const drawn: ScheduledFault[] = [];
      const file = passed(
        scenarioWith(function* (nemesis) {
          for (let i = 0; i < 12; i++) {
            nemesis.armFailpoints([1]);
            nemesis.disarmFailpoints([1]);
          }
          nemesis.armFailpoints([2]);
          yield* nemesis.untilDown(2, 2000);
          nemesis.disarmFailpoints();
          nemesis.restart(2);
        }),
      );
      for (const each of file.info.faultSchedule) if (each.kind === 'failpoint') drawn.push(each);
      const share = drawn.length / (13 * failpointSites.length);
      expect(share).toBeGreaterThan(0.15);
      expect(share).toBeLessThan(0.35);
      const skips = drawn.flatMap((each) => (each.kind === 'failpoint' ? [each.skip] : []));
      expect(skips.reduce((sum, skip) => sum + skip, 0) / skips.length).toBeCloseTo(3, -0.5);
      expect(rows(file, 'crash').length).toBeGreaterThan(0);
      expect(rows(file, 'crash').every((row) => file.trace.lanes[row] === 2)).toBe(true);
    },
  );
});
