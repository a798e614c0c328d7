import { describe, expect, it } from 'vitest';
import { redisStories } from '../../scenarios/models/redis_stories.ts';
import type { ModelScenario } from '../../scenarios/models/model_scenario.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { Kind, ownMessageTypes } from '../../sim/trace/kinds.ts';
import { isThorough, runs } from '../runs.ts';
import { withStoredFaults } from '../fault_schedules.ts';
import { runScenario } from '../../sim/run/run.ts';

function storyOf(name: string): ModelScenario {
  const story = redisStories.find((each) => each.name === name);
  if (story === undefined) throw new Error(`no story ${name}`);
  return story;
}

/** Runs seeds from 1 on, all of which must pass; returns how many acknowledged writes were lost, though nobody promised to keep them. */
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
  return runScenario({ scenario: storyOf(name), seed, clients: 2, ...sizes });
}

function sent({ info, trace }: RunFile, type: string): number {
  const number = ownMessageTypes.first + (info.messageTypes ?? []).indexOf(type);
  let count = 0;
  for (let row = 0; row < trace.length; row++)
    if (trace.kinds[row] === Kind.send && trace.arg(row, 1) === number) count++;
  return count;
}

describe('Redis with Sentinel', () => {
  it('loses acknowledged writes in a failover; who stayed with the majority needs no whole copy', () => {
    const file = runScenario(
      withStoredFaults({ scenario: storyOf('redis-failover'), seed: '1', clients: 2, durationMs: 12_000 }),
    );
    const [check] = file.info.verdict.checks;
    expect(check?.status).toBe('not guaranteed');
    expect(check?.detail?.message).toMatch(
      /^\d+ of \d+ acknowledged writes are gone: c\d's \d+ to \d+, acknowledged from /,
    );
    expect(file.info.verdict.passed).toBe(true);
    // At the start each replica gets one, and after the failover whoever was cut off.
    expect(sent(file, 'fullresync')).toBeLessThanOrEqual(4 + 2);
    expect(sent(file, 'continue')).toBeGreaterThanOrEqual(2);
  });

  it('keeps what was synced before its answer when the power fails everywhere', () => {
    // What the first primary had not passed on when it failed is the failover's, now and then: no run is red for it.
    expect(lostIn('redis-fsync-always', runs(1, 100))).toBeLessThan(runs(1, 100));
  });

  it.runIf(isThorough)('loses fewer with min-replicas-to-write and with WAIT, and never none', () => {
    const seeds = runs(20, 100);
    const lost = lostIn('redis-failover', seeds);
    for (const name of ['redis-min-replicas', 'redis-wait']) {
      const fewer = lostIn(name, seeds);
      expect(fewer).toBeGreaterThan(0);
      expect(fewer).toBeLessThan(lost);
    }
  });

  it.runIf(isThorough).each(['steady-primary', 'best-replica', 'elections', 'any-faults', 'power-loss'])(
    'keeps what it promises: %s',
    (name) => {
      lostIn(`redis-${name}`, runs(20, 30));
    },
  );
});
