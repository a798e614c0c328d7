import { describe, expect, it } from 'vitest';
import { redisScenarios } from '../../../scenarios/models/redis_scenarios.ts';
import type { ModelScenario } from '../../../scenarios/models/model_scenario.ts';
import type { RunFile } from '../../../sim/trace/codec.ts';
import { Kind, customMessageTypes } from '../../../sim/trace/kinds.ts';
import { runs } from '../../support/runs.ts';
import { withStoredFaults } from '../../support/fault_schedules.ts';
import { runScenario } from '../../../sim/run/run.ts';

function scenarioNamed(name: string): ModelScenario {
  const scenario = redisScenarios.find((each) => each.name === name);
  if (scenario === undefined) throw new Error(`unknown scenario ${name}`);
  return scenario;
}

/**
 * Runs seeds 1 to `seeds`, which must all pass. Returns the number of acknowledged writes that were lost,
 * which Redis's guarantees allow.
 */
function lostIn(name: string, seeds: number, durationMs?: number): number {
  let lost = 0;
  for (let seed = 1; seed <= seeds; seed++) {
    const { verdict } = run(name, String(seed), durationMs).info;
    expect(verdict.violations, `${name}, seed ${seed}`).toEqual([]);
    const check = verdict.checks.find(({ status }) => status === 'not guaranteed');
    if (check !== undefined) lost += Number(check.detail?.fields['lost']);
  }
  return lost;
}

function run(name: string, seed: string, durationMs?: number): RunFile {
  const sizes = durationMs === undefined ? {} : { durationMs };
  return runScenario({ scenario: scenarioNamed(name), seed, clients: 2, ...sizes });
}

function sent({ info, trace }: RunFile, type: string): number {
  const number = customMessageTypes.first + (info.messageTypes ?? []).indexOf(type);
  let count = 0;
  for (let row = 0; row < trace.length; row++)
    if (trace.kinds[row] === Kind.send && trace.arg(row, 1) === number) count++;
  return count;
}

describe('Redis with Sentinel', () => {
  it(
    'loses acknowledged writes in a failover, and majority-side replicas need no full resync',
    { tags: 'slow' },
    () => {
      const file = runScenario(
        withStoredFaults({
          scenario: scenarioNamed('redis-failover'),
          seed: '1',
          clients: 2,
          durationMs: 12_000,
        }),
      );
      const [check] = file.info.verdict.checks;
      expect(check?.status).toBe('not guaranteed');
      expect(check?.detail?.message).toMatch(
        /^\d+ of \d+ acknowledged writes are gone: c\d's \d+ to \d+, acknowledged from /,
      );
      expect(file.info.verdict.passed).toBe(true);
      // Each replica gets a full resync at startup. After the failover, only the partitioned machines get
      // another.
      expect(sent(file, 'fullresync')).toBeLessThanOrEqual(4 + 2);
      expect(sent(file, 'continue')).toBeGreaterThanOrEqual(2);
    },
  );

  it('keeps writes synced before the response when all machines lose power', { tags: 'slow' }, () => {
    // Allow a few lost writes. A failover can still lose writes that the old primary had not replicated, and
    // that does not fail a run.
    expect(lostIn('redis-fsync-always', runs(1, 100))).toBeLessThan(runs(1, 100));
  });

  it('loses fewer writes with min-replicas-to-write or WAIT, but still some', { tags: 'long' }, () => {
    const seeds = runs(20, 100);
    const lost = lostIn('redis-failover', seeds);
    for (const name of ['redis-min-replicas', 'redis-wait']) {
      const fewer = lostIn(name, seeds);
      expect(fewer).toBeGreaterThan(0);
      expect(fewer).toBeLessThan(lost);
    }
  });

  it.each(['steady-primary', 'best-replica', 'elections', 'any-faults', 'power-loss'])(
    'keeps its guarantees: %s',
    { tags: 'long' },
    (name) => {
      lostIn(`redis-${name}`, runs(20, 30));
    },
  );
});
