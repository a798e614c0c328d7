import { describe, expect, it } from 'vitest';
import { findScenario } from '../../scenarios/catalogue.ts';
import { liveStart } from '../../viz/live/live_start.ts';
import { liveAddress } from '../../viz/page/live_form.ts';
import { LiveSession } from '../../viz/worker/live_session.ts';

const at = (words: string) => liveStart(new URL(`http://page/${words}`));

describe('the URL of a live run', () => {
  it('selects an empty cluster, one with traffic, or a scenario', () => {
    expect(at('#scenario=leader-isolated')).toBe(null);
    expect(at('#live=on&members=5')).toMatchObject({
      spec: { scenario: 'empty-cluster', seed: '1', options: { members: 5 }, faultSchedule: [] },
      toLeader: true,
    });
    const choice = { scenario: '', traffic: true, seed: '4', members: '', clients: '2' };
    expect(at(liveAddress(choice))?.spec).toMatchObject({
      scenario: 'busy-cluster',
      seed: '4',
      faultSchedule: [],
    });
    const named = at(liveAddress({ ...choice, scenario: 'leader-isolated', traffic: false }));
    expect(named?.spec.scenario).toBe('leader-isolated');
    expect(named?.spec.faultSchedule).toBe(undefined);
  });

  it('may set the start time', () => {
    expect(at('#live=on&at=4811574096')).toMatchObject({ toNs: 4_811_574_096, toLeader: false });
  });

  it.each([
    'at=-1',
    'at=soon',
    'at=1e30',
    'members=abc',
    'members=',
    'clients=0x2',
    'durationMs=2.5',
    'knobs=snapshotCount:',
    'traffic=no',
    'scenario=calm-days&traffic=on',
  ])('refuses %s by name', (params) => {
    expect(() => at(`#live=on&${params}`)).toThrow(`${params.replace(/^.*&|=$/, '')}: `);
  });
});

describe('a live run', () => {
  it('of the empty cluster sends only manual requests', { tags: 'slow' }, () => {
    expect(findScenario('empty-cluster')?.clients).toBe(2);
    const start = at('#live=on');
    if (start === null) throw new Error('no live run');
    const live = new LiveSession(start.spec, null);
    expect(live.advance(start.toNs + 1e9).info.summary.operations).toEqual({ ok: 0, fail: 0, unknown: 0 });
    const put = { kind: 'call', client: 1, request: { kind: 'put', key: 'a', value: '1' } } as const;
    expect(live.act([put]).done).toBe(1);
    expect(live.advance(4e9).info.summary.operations.ok).toBe(1);
    expect(() => live.act([{ ...put, client: 3 }])).toThrow('`client` is 3, which is not a client');
    const { info } = live.finish();
    expect(info.verdict.passed).toBe(true);
    expect(info.faultSchedule).toEqual([{ atNs: start.toNs + 1e9 + 1, ...put }]);
  });

  it('reports a violation by its property id', { tags: 'slow' }, () => {
    const start = at(
      '#live=on&scenario=bug-respond-before-fsync&seed=1&bugs=respond-before-fsync&at=1300000000',
    );
    if (start === null) throw new Error('no live run');
    const { violations } = new LiveSession(start.spec, null).advance(start.toNs).info.verdict;
    expect(violations[0]?.id).toBe('raft/commit-quorum');
  });
});

it('a live run refuses an impossible fault with its reason, and injects an intolerable one', () => {
  const live = new LiveSession(
    { scenario: 'leader-failover', seed: '1', options: { members: 3 }, faultSchedule: [] },
    null,
  );
  live.advance(2e9);
  expect(live.act([{ kind: 'diskWipe', member: 2 }]).refusal?.message).toContain('n2 is using its disk');
  expect(live.act([{ kind: 'diskFaults', member: 2, faults: { lyingSync: true } }]).done).toBe(1);
});
