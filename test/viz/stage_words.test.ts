import { describe, expect, it } from 'vitest';
import { runScenario } from '../../sim/run/run.ts';
import { revisionsInSight } from '../../viz/drawing/ring_tables.ts';
import { briefRequest } from '../../viz/model/brief_request.ts';
import { newsAt } from '../../viz/panels/stage_news.ts';
import { requestOf } from '../../viz/worker/requests.ts';
import './languages.ts';
import { modelOf } from './page_model.ts';

describe('the stage', () => {
  const put = (key: string) => ({ kind: 'put', key, value: '1' });

  it.for([
    [{ kind: 'range', key: 'x' }, 'get x'],
    [{ kind: 'range', key: 'x', revision: 2 }, undefined],
    [{ kind: 'deleteRange', key: 'a/', rangeEnd: 'a0' }, 'delete a/*'],
    [{ kind: 'deleteRange', key: 'a', rangeEnd: 'k' }, undefined],
    [{ ...put('x'), value: 'v'.repeat(1000) }, 'put x (1,000 B)'],
    [{ kind: 'txn', success: [put('a'), { kind: 'range', key: 'b' }] }, 'txn: put a, get b'],
    [{ kind: 'txn', compares: [{}], success: [put('a')] }, 'txn: 1 operation'],
  ] as const)('words the request %j briefly', ([request, expected]) => {
    expect(briefRequest(request)).toBe(expected);
  });

  it('draws the newest revisions, and those around a watcher that is far behind', () => {
    expect(revisionsInSight(3, 2, 5)).toEqual([1, 2, 3, 4, 5]);
    expect(revisionsInSight(28, 25, 5)).toEqual([24, 25, 26, 27, 28]);
    expect(revisionsInSight(1086, 56, 6)).toEqual([56, 57, 58, null, 1085, 1086]);
  });

  it(
    'shows a violation from the time at which it occurred, although it was found at the end',
    { tags: 'slow' },
    () => {
      const faultSchedule = [
        { atNs: 32e8, kind: 'partition', from: [2], to: [1, 3] },
        { atNs: 32e8, kind: 'partition', from: [1, 3], to: [2] },
      ] as const;
      const options = { durationMs: 6000, bugs: ['local-reads'] };
      const model = modelOf(
        runScenario(requestOf({ scenario: 'challenge-stale-read', seed: '1', options, faultSchedule })),
      );
      const flags = model.flags.filter(({ isFailure }) => isFailure);
      const { atNs = 0, occurredNs = 0 } = flags[0] ?? {};
      expect(occurredNs).toBeLessThan(atNs);
      const [before, then] = [occurredNs - 1, occurredNs].map((ns) => newsAt(model, ns, null));
      expect([before, then].map((news) => news?.includes('stale'))).toEqual([false, true]);
    },
  );

  it('narrates faults in its headline, and has the simulator’s words for the others only outside lessons', () => {
    const faultSchedule = [
      { atNs: 1e8, kind: 'partition', from: [1], to: [2] },
      { atNs: 2e8, kind: 'partition', from: [1], to: [2, 3] },
      { atNs: 2e8, kind: 'partition', from: [2, 3], to: [1] },
      { atNs: 3e8, kind: 'heal' },
      { atNs: 4e8, kind: 'crash', member: 2, mode: 'keep', closes: true },
      { atNs: 5e8, kind: 'note', text: 'c1 starts working {"token":2}' },
      { atNs: 6e8, kind: 'call', client: 1, request: { kind: 'get', key: 'x' } },
    ] as const;
    const spec = { scenario: 'empty-cluster', seed: '1', options: { durationMs: 800 }, faultSchedule };
    const model = modelOf(runScenario(requestOf(spec)));
    const killed = 'The process of n2 is killed';
    expect([1e8, 2e8, 3e8, 4e8, 5e8].map((atNs) => newsAt(model, atNs, null))).toEqual([
      'Some messages are blocked',
      'n1 is partitioned',
      'The network heals',
      killed,
      killed,
    ]);
    expect(newsAt(model, 6e8, null)).toContain('get x');
    expect(newsAt(model, 6e8, null, 'over')).toBe(killed);
  });
});
