/** etcd's goals in the recovery phase: their deadlines, and the faults that the phase injects. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { nsPerMs } from '../../../../core/limits.ts';
import { Member } from '../../../../core/server/member.ts';
import { explainRun } from '../../../../sim/explain/explain.ts';
import { openRun, runScenario } from '../../../../sim/run/run.ts';
import { caseOf } from '../../../../sim/search/replays.ts';
import {
  clusterOf,
  etcd,
  type EtcdOptions,
  type EtcdScenario,
} from '../../../../sim/services/etcd/service.ts';
import { drawKnobs } from '../../../../sim/services/etcd/state/knobs.ts';
import { RandomStream } from '../../../../sim/world/random.ts';

afterEach(() => vi.restoreAllMocks());

/** The first leader is isolated until the recovery phase. */
function isolated(options: EtcdOptions = {}, settings: Partial<EtcdScenario> = {}) {
  const durationMs = 800 * (options.electionTicks ?? 10);
  const scenario: EtcdScenario = {
    name: 'isolated',
    description: 'The leader is isolated.',
    machines: { etcd: etcd(options) },
    clients: 1,
    durationMs,
    *workload() {},
    *nemesis(nemesis) {
      nemesis.isolate(yield* nemesis.untilLeader(durationMs));
      nemesis.checkMajority('etcd', 'partitioned');
    },
    ...settings,
  };
  return { scenario, seed: '1' };
}

/** All members are down when the recovery phase starts, so it needs an election. */
const blackout: Partial<EtcdScenario> = {
  *nemesis(nemesis) {
    yield* nemesis.untilLeader(100_000);
    for (const member of nemesis.members) nemesis.crash(member);
    nemesis.checkMajority('etcd', 'partitioned');
  },
};

describe('deadlines', { tags: 'slow' }, () => {
  it.each([
    [5, 0],
    [30, 0],
    [300, 0],
    [50, 600],
  ])('pass a correct cluster with electionTicks %i and a delay of %i ms', (electionTicks, delayMs) => {
    const links = { delayMinNs: delayMs * nsPerMs };
    for (const settings of [{ links }, { links, ...blackout }]) {
      const { verdict, summary } = runScenario(isolated({ electionTicks }, settings)).info;
      expect(verdict.violations).toEqual([]);
      expect(summary.elections).toBeGreaterThan(1);
    }
  });

  it.each([
    [10, 10],
    [30, 30],
  ])('fail a cluster that never elects, with electionTicks %i after %i s', (electionTicks, seconds) => {
    vi.spyOn(Member.prototype, 'onMessage').mockReturnValue(undefined);
    const { violations } = runScenario(isolated({ electionTicks }, { *nemesis() {} })).info.verdict;
    expect(violations[0]).toMatchObject({ messageId: 'liveness/no-leader', fields: { seconds } });
  });

  it('are not defeated by a drawn request timeout that is too short for the links', () => {
    const drawn = (lagMs: number) =>
      new Set(
        Array.from(
          { length: 50 },
          (_, seed) => drawKnobs(new RandomStream(`${seed}`), {}, lagMs)['requestTimeoutMs'],
        ),
      );
    expect(drawn(0)).toEqual(new Set([undefined, 500, 2500]));
    expect(drawn(300)).toEqual(new Set([undefined, 2500]));
  });

  it('yield to recoverWithinMs', () => {
    const within = (recoverWithinMs: number) =>
      runScenario(isolated({}, { ...blackout, recoverWithinMs })).info;
    expect(within(8000).verdict.passed).toBe(true);
    expect(within(50).verdict.violations[0]).toMatchObject({
      id: 'etcd/progress',
      fields: { within: { fields: { seconds: 0.05 } } },
    });
  });
});

describe('the faults of the recovery phase', { tags: 'slow' }, () => {
  it('are in the schedule, which replays exactly, even in a longer run', () => {
    const request = isolated();
    const { info } = runScenario(request);
    const { faultSchedule, digest } = info;
    expect(faultSchedule.map(({ inRecovery }) => inRecovery)).toEqual([
      undefined,
      undefined,
      undefined,
      true,
      true,
    ]);
    expect(caseOf(info).faultSchedule).toHaveLength(3);
    expect(runScenario({ ...request, faultSchedule }).info).toMatchObject({ faultSchedule, digest });
    const longer = { ...request, durationMs: 9000 };
    expect(runScenario({ ...longer, faultSchedule }).info.digest).toBe(runScenario(longer).info.digest);
  });

  it('include the power loss of a member with a failed write', () => {
    const run = openRun({ ...isolated({}, { durationMs: 4000 }), faultSchedule: [] });
    run.runUntil(Infinity);
    vi.spyOn(clusterOf(run).disk(3), 'hasUnreportedError').mockReturnValueOnce(true);
    expect(run.close().info.faultSchedule).toMatchObject([{ kind: 'crash', member: 3, inRecovery: true }]);
  });

  it('are in the explanation of a later violation', () => {
    const request = isolated({}, { ...blackout, recoverWithinMs: 50 });
    const { explanation } = explainRun(request, runScenario(request)).info;
    expect(explanation?.faults).toMatchObject([{ kind: 'crash' }, { kind: 'partition', inRecovery: true }]);
  });
});
