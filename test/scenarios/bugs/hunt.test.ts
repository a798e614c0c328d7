import { describe, expect, it } from 'vitest';
import { swarmRuns } from '../../../sim/search/swarm.ts';
import {
  huntPlan,
  type HuntResult,
  isCaught,
  medianRuns,
  scenariosToSearch,
} from '../../../scenarios/bugs/hunt.ts';
import { catalogue } from '../../../scenarios/catalogue.ts';
import { detcdHere } from '../../cli/run_here.ts';

const finding = (runs: number, isFound = true): HuntResult => ({
  bug: 'local-reads',
  runs,
  found: isFound ? { scenario: 'leader-isolated', seed: '1' } : null,
  wallMs: 1,
});

describe('a hunt', () => {
  it('runs every scenario with one seed before moving to the next seed', () => {
    const runs = [...swarmRuns(huntPlan({ hunt: ['one', 'two'] }, 5))];
    expect(runs.map(({ scenario, seed }) => `${scenario} ${seed}`)).toEqual([
      'one 1',
      'two 1',
      'one 2',
      'two 2',
      'one 3',
    ]);
  });

  it('searches the whole catalogue when no scenario is listed', () => {
    expect(scenariosToSearch({ hunt: [] })).toEqual(catalogue.map(({ name }) => name));
  });

  it('counts a run only if the expected check fails', () => {
    expect(isCaught({ check: 'watch/ordered' }, ['etcd/convergence'])).toBe(false);
    expect(isCaught({ check: 'watch/ordered' }, ['history/linearizability', 'watch/ordered'])).toBe(true);
  });

  it('counts another symptom only if the bug lists its check', () => {
    const bug = { check: 'lease/renewal-holds', otherChecks: ['lease/accurate-expiry'] };
    expect(isCaught(bug, ['lease/accurate-expiry'])).toBe(true);
    expect(isCaught(bug, ['storage/write-ahead'])).toBe(false);
  });

  it('computes the median over the bugs that were found', () => {
    expect(medianRuns([finding(9), finding(1), finding(2000, false), finding(4)])).toBe(4);
    expect(medianRuns([finding(2), finding(4)])).toBe(3);
    expect(medianRuns([finding(7, false)])).toBeNaN();
  });
});

describe('detcd etcd bugs', () => {
  it('lists the bugs', () => {
    const { code, out } = detcdHere('etcd', 'bugs');
    expect(code).toBe(0);
    expect(out).toContain('W2   watch-back-in-time');
  });

  it('shows a bug’s guarantee, steps and violation', { tags: 'slow' }, () => {
    const { code, out } = detcdHere('etcd', 'bugs', 'run', 'R1', '--no-out');
    expect(out).toContain('guarantee');
    expect(out).toContain('steps (');
    expect(out).toMatch(/caught by: .+, at \d/);
    expect(code).toBe(0);
  });

  it.each([
    [['etcd', 'bugs', 'catch'], 'detcd etcd bugs: expected "run", "hunt" or no subcommand, got "catch".'],
    [['etcd', 'bugs', 'run'], "missing required argument 'ID'"],
    [['etcd', 'bugs', 'run', 'X1'], 'there is no injectable bug "X1". `detcd etcd bugs` lists them.'],
    [
      ['etcd', 'bugs', 'run', 'back-in'],
      'there is no injectable bug "back-in". Did you mean watch-back-in-time?',
    ],
    [['etcd', 'bugs', 'run', 'watch-starts-late'], 'watch-starts-late has no script'],
  ])('rejects %j with an error message and no stack trace', (args, message) => {
    const { code, err } = detcdHere(...args);
    expect(code).toBe(2);
    expect(err).toContain(message);
    expect(err).not.toMatch(/^\s+at /m);
  });
});
