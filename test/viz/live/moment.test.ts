import { describe, expect, it } from 'vitest';
import { commonGroup, type Target } from '../../../viz/live/acts.ts';
import { factsAt, messageActs, rowsInFlight } from '../../../viz/live/moment.ts';
import { Outcome, typeOf } from '../../../viz/model/messages.ts';
import { targetOfMove } from '../../../viz/panels/stage_steps.ts';
import { LiveSession } from '../../../viz/worker/live_session.ts';
import { ms, Player } from './player.ts';

const put = { kind: 'call', client: 1, request: { kind: 'put', key: 'a', value: '1' } } as const;

const member = (number: number): Target => ({ kind: 'member', member: number, life: 'up' });

describe('one message in flight', { tags: 'slow' }, () => {
  /** Slows every link, so that each has several messages in flight. */
  function crowded(): Player {
    const player = new Player();
    const all = [1, 2, 3, 4];
    player.act([{ kind: 'link', from: all, to: all, settings: { delayMinNs: 250 * ms } }, put]);
    player.wait(300);
    player.act([put]);
    return player;
  }

  it('is the only one that its menu drops, whichever it is', () => {
    const { model, nowNs } = crowded();
    const rows = rowsInFlight(model, nowNs);
    expect(Math.max(...factsAt(model, nowNs).inFlight.map(({ skip }) => skip))).toBeGreaterThan(0);
    expect(rows.map((row) => typeOf(model.messages.types[row] as number).name)).toContain('request');
    for (const row of rows) {
      const player = crowded();
      player.act(messageActs(model, row, nowNs)[0]?.actions ?? []);
      const { outcomes } = player.model.messages;
      expect(rows.filter((each) => outcomes[each] === Outcome.dropped)).toEqual([row]);
    }
  });

  it('arrives later by exactly its delay, and the run replays', () => {
    const [control, player] = [crowded(), crowded()];
    const [row = -1, ...others] = rowsInFlight(player.model, player.nowNs);
    player.act(messageActs(player.model, row, player.nowNs)[1]?.actions ?? []);
    const [before, after] = [control, player].map((each) => {
      each.wait(500);
      return [row, ...others].map((at) => each.model.messages.endNs[at] as number);
    });
    expect(after).toEqual(before?.map((atNs, at) => (at === 0 ? atNs + 100 * ms : atNs)));
    expect(player.digests().size).toBe(1);
  });

  it('cannot be dropped once it has arrived', () => {
    const player = crowded();
    const [row = -1] = rowsInFlight(player.model, player.nowNs);
    player.wait(2000);
    expect(messageActs(player.model, row, player.nowNs)).toEqual([]);
    const { done, refusal } = player.act([{ kind: 'dropMessage', from: 4, to: player.leader, skip: 0 }]);
    expect([done, refusal?.message]).toEqual([0, expect.stringContaining('has reached its machine')]);
  });

  it('is where a step by one message rests', () => {
    const { model } = crowded();
    const { sentNs, endNs, outcomes } = model.messages;
    const times = [...sentNs, ...endNs.filter((_, row) => outcomes[row] !== Outcome.inFlight)];
    const steps: number[] = [];
    const step = (fromNs: number, direction: 1 | -1) =>
      targetOfMove(model, fromNs, { kind: 'step', to: 'message', direction });
    for (let atNs = step(-1, 1); atNs !== undefined; atNs = step(atNs, 1)) steps.push(atNs);
    expect(steps.slice(1).map((atNs) => step(atNs, -1))).toEqual(steps.slice(0, -1));
    expect(steps).toEqual([...new Set(times)].sort((a, b) => a - b));
  });
});

describe('the menu of a member', { tags: 'slow' }, () => {
  it('starts with the common actions, and offers a timeout only to a follower', () => {
    const player = new Player();
    const common = (number: number): string[] =>
      player.menu(member(number)).flatMap(({ id, group }) => (group === commonGroup ? id : []));
    expect(common((player.leader % 3) + 1)).toEqual([
      'power',
      'elect',
      'isolate',
      'pause',
      'time-out',
      'heal-links',
      'call-put',
    ]);
    expect(common(player.leader)).toEqual([
      'power',
      'replicate',
      'isolate',
      'pause',
      'heal-links',
      'call-put',
    ]);
  });

  it('forces a timeout, which elects the member only if the others have lost their leader', () => {
    const player = new Player();
    const first = player.leader;
    const [one = 0, other = 0] = [1, 2, 3].filter((each) => each !== first);
    expect(player.act([{ kind: 'electionTimeout', member: first }]).refusal?.message).toContain(
      'not the leader',
    );
    expect(player.choose(member(one), 'time-out').done).toBe(1);
    expect(
      factsAt(player.model, player.nowNs).inFlight.filter(({ type }) => type === 'MsgPreVote'),
    ).toHaveLength(2);
    player.wait(500);
    expect(player.leader).toBe(first);
    player.choose(member(first), 'power');
    player.choose(member(other), 'time-out');
    player.wait(20);
    expect(player.leader).toBe(0);
    player.choose(member(one), 'time-out');
    player.wait(50);
    expect(player.leader).toBe(one);
    expect(player.session.finish().info.verdict.violations).toEqual([]);
    expect(player.digests().size).toBe(1);
  });
});

it.each(['heal', 'usual', 'heal-links'])(
  'the repair %s makes slow links fast again',
  { tags: 'slow' },
  (id) => {
    const player = new Player();
    const all = [1, 2, 3];
    player.act([{ kind: 'link', from: all, to: all, settings: { delayMinNs: 100 * ms } }]);
    if (id === 'heal') player.choose({ kind: 'cluster' }, 'slow');
    player.wait(200);
    player.choose(id === 'heal-links' ? member(player.leader) : { kind: 'cluster' }, id);
    player.wait(300);
    player.act([{ ...put, request: { ...put.request, via: player.leader } }]);
    expect(player.wait(40).info.summary.operations.ok).toBe(1);
  },
);

describe('after a violation', { tags: 'slow' }, () => {
  const spec = {
    scenario: 'bug-respond-before-fsync',
    seed: '1',
    options: { durationMs: 60_000, bugs: ['respond-before-fsync'] },
  };

  it('a live run goes on, whatever its steps, and so do its link and its export', () => {
    const [player, other] = [new Player(spec), new Player(spec)];
    expect(player.model.info.verdict.violations[0]?.id).toBe('raft/commit-quorum');
    for (let i = 0; i < 7; i++) other.wait(1000);
    expect(player.wait(7000)).toMatchObject({ over: false, info: { digest: other.model.info.digest } });
    expect(player.act([{ ...put, request: { kind: 'get', key: 'a' } }]).done).toBe(1);
    expect(player.wait(100).info.faultSchedule.map(({ kind }) => kind)).toContain('continueFaults');
    expect(player.digests().size).toBe(1);
  });

  it('a fork that runs to its end stops, like a recorded run', () => {
    const { over, nowNs } = new LiveSession(spec, null, true).advance(9000 * ms);
    expect([over, nowNs < 8500 * ms]).toEqual([true, true]);
  });
});
