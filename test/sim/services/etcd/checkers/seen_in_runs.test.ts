import { describe, expect, it } from 'vitest';
import type { BugId } from '../../../../../core/bugs.ts';
import { nsPerMs } from '../../../../../core/limits.ts';
import { findScenario } from '../../../../../scenarios/catalogue.ts';
import { runScenario } from '../../../../../sim/run/run.ts';

const durationMs = 1500;

function run(scenarioName: string, bugs: readonly BugId[]) {
  const scenario = findScenario(scenarioName);
  if (scenario === undefined) throw new Error(`there is no scenario ${scenarioName}`);
  const { info } = runScenario({ scenario, seed: '1', bugs, members: 3, clients: 2, durationMs });
  const status = (name: string) => info.verdict.checks.find((check) => check.id === name);
  return { ...info, status };
}

describe('the internal behaviour of members', () => {
  it.each<readonly [BugId]>([['respond-before-fsync'], ['self-counted-at-append']])(
    '%s is detected at the first write that is not durable on a quorum, and the run continues',
    (bug) => {
      const { status, verdict, summary } = run('calm-days', [bug]);
      expect(status('raft/commit-quorum')?.status).toBe('violated');
      expect(verdict.violations[0]?.atNs).toBeLessThan(durationMs * nsPerMs);
      expect(summary.virtualNs).toBeGreaterThanOrEqual(durationMs * nsPerMs);
    },
  );

  it('is checked after every event, and passes in a run without a bug', () => {
    const { status, verdict } = run('calm-days', []);
    expect(verdict.violations).toEqual([]);
    for (const name of [
      'raft/commit-quorum',
      'raft/election-quorum',
      'raft/membership-agreement',
      'etcd/consistent-index',
      'etcd/bounded-queues',
    ]) {
      expect(status(name)).toMatchObject({ status: 'passed' });
      expect(status(name)?.detail?.message).toMatch(/^checked (?:once|[1-9])/);
    }
  });
});
