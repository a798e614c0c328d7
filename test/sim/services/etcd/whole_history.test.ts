/** A run in which a hundred writes get no response is checked to its end. */
import { describe, expect, it } from 'vitest';
import { openRun, runScenario } from '../../../../sim/run/run.ts';
import { checkEtcd } from '../../../../sim/services/etcd/checkers/etcd_checks.ts';
import type { BaseCluster } from '../../../../sim/services/etcd/cluster/base_cluster.ts';
import { checkWholeStore, wholeHistoryOf } from '../../../../sim/services/etcd/cluster/history_checks.ts';
import { findCluster } from '../../../../sim/services/etcd/service.ts';
import { lostResponses } from './lost_responses.ts';

const stepsMax = 500;

describe('after many lost responses', () => {
  const run = openRun({ scenario: lostResponses, seed: '1' });
  const cluster = findCluster(run) as BaseCluster;
  const { verdict } = run.close().info;
  const history = wholeHistoryOf(cluster);

  it('a correct run passes, because the commit order is known', () => {
    expect(verdict.passed).toBe(true);
    const verdicts = [history.persisted ?? [], []].map(
      (persisted) => checkEtcd({ ...history, watches: [], persisted }, { stepsMax }).store,
    );
    expect(verdicts).toEqual(['linearizable', 'unknown']);
  });

  it('a search that runs out of steps is undecided', () => {
    const { checks } = checkWholeStore({ ...history, watches: [], persisted: [] }, stepsMax);
    expect(checks).toMatchObject([{ id: 'history/linearizability', status: 'unknown' }]);
  });

  it('a late bug is found', { tags: 'slow' }, () => {
    const { info } = runScenario({ scenario: lostResponses, seed: '1', bugs: ['watch-starts-late'] });
    expect(info.verdict.violations.map(({ id }) => id)).toEqual(['watch/resumable']);
  });

  it('a lost event of such a write is found, although the other orders are too many to refute', () => {
    const watches = history.watches.map((watch) => ({
      ...watch,
      responses: watch.responses.map(({ response, ...received }) => ({
        ...received,
        response: { ...response, events: response.events?.toSpliced(40, 1) ?? null },
      })),
    }));
    expect(checkEtcd({ ...history, watches }, { stepsMax }).store).toBe('unknown');
    expect(checkWholeStore({ ...history, watches }, stepsMax).violations).toMatchObject([
      { id: 'watch/reliable' },
    ]);
  });
});
