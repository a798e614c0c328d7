import { describe, expect, it } from 'vitest';
import type { BugId } from '../../../../core/bugs.ts';
import { findScenario } from '../../../../scenarios/catalogue.ts';
import { runScenario } from '../../../../sim/run/run.ts';

interface Case {
  /** The guarantee's name in etcd's API documentation. */
  readonly guarantee: string;
  readonly scenario: string;
  /** One of the seeds from 1 to this must expose the bug. */
  readonly withinSeeds: number;
  /** An injected bug that breaks the guarantee. */
  readonly bug: BugId;
  /** The check that must report it. */
  readonly check: string;
}

/**
 * For each guarantee of etcd's API: a scenario that stresses it, and an injected bug that fails its check.
 */
const cases: readonly Case[] = [
  {
    guarantee: 'atomicity',
    scenario: 'compaction-storm',
    withinSeeds: 5,
    bug: 'partial-txn',
    check: 'history/linearizability',
  },
  {
    guarantee: 'durability',
    scenario: 'majority-crash',
    withinSeeds: 5,
    bug: 'respond-before-fsync',
    check: 'raft/durable-state',
  },
  {
    guarantee: 'strict serializability',
    scenario: 'leader-isolated',
    withinSeeds: 5,
    bug: 'local-reads',
    check: 'history/linearizability',
  },
  {
    guarantee: 'watch: ordered and unique',
    scenario: 'watch-behind-snapshots',
    withinSeeds: 40,
    bug: 'watch-back-in-time',
    check: 'watch/ordered',
  },
  {
    guarantee: 'watch: reliable and bookmarkable',
    scenario: 'compaction-storm',
    withinSeeds: 5,
    bug: 'watch-progress-overtakes',
    check: 'watch/reliable',
  },
  {
    guarantee: 'watch/atomic',
    scenario: 'compaction-storm',
    withinSeeds: 5,
    bug: 'watch-splits-revision',
    check: 'watch/atomic',
  },
  {
    guarantee: 'watch/resumable',
    scenario: 'compaction-storm',
    withinSeeds: 5,
    bug: 'watch-starts-late',
    check: 'watch/resumable',
  },
];

describe('a guarantee of etcd’s API', () => {
  it.each(cases)('$guarantee: $scenario finds $bug, and passes without it', (example) => {
    const scenario = findScenario(example.scenario);
    if (scenario === undefined) throw new Error(`there is no scenario ${example.scenario}`);
    const { bug, check } = example;
    const seeds = Array.from({ length: example.withinSeeds }, (_, index) => String(index + 1));
    const seed = seeds.find((each) => {
      const { checks } = runScenario({ scenario, seed: each, bugs: [bug] }).info.verdict;
      return checks.find(({ id }) => id === check)?.status === 'violated';
    });
    if (seed === undefined) expect.fail(`'${check}' found nothing in ${example.withinSeeds} seeds`);

    const whole = runScenario({ scenario, seed }).info.verdict;
    expect(whole.checks.find(({ id }) => id === check)?.status).toBe('passed');
    expect(whole.checks.filter(({ status }) => status !== 'passed' && status !== 'not exercised')).toEqual(
      [],
    );
  });
});
