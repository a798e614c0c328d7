/** The stage of a live cluster shows what its members did. */
import { describe, expect, it } from 'vitest';
import type { LogView } from '../../../sim/trace/machine_view.ts';
import { shortCall, shortResponse } from '../../../viz/drawing/ring_clients.ts';
import { indexesInSight } from '../../../viz/drawing/ring_tables.ts';
import { networkAt } from '../../../viz/model/sides.ts';
import { newsAt } from '../../../viz/panels/stage_news.ts';
import { Player } from './player.ts';

const member = (number: number) => ({ kind: 'member', member: number, life: 'up' }) as const;

function put(player: Player, value: string): void {
  player.act([{ kind: 'call', client: 1, request: { kind: 'put', key: 'x', value, via: player.leader } }]);
  player.wait(100);
}

describe('a live cluster', { tags: 'slow' }, () => {
  it('keeps a leader isolated while the user chooses its followers', () => {
    const player = new Player();
    const [{ leader }, [one = 0, other = 0]] = [player, player.links.map(({ follower }) => follower)];
    const included = () => player.links.flatMap(({ follower, isExcluded }) => (isExcluded ? [] : follower));
    player.choose(member(leader), 'isolate');
    expect(player.replicateOnly([one, other])).toEqual([]);
    for (const chosen of [[one], [other], [], [one, other]]) {
      player.act(player.replicateOnly(chosen));
      const network = networkAt(player.model, player.nowNs);
      expect(included()).toEqual(chosen);
      expect([one, other].map((each) => network.blockage(leader, each))).toEqual(['dropped', 'dropped']);
    }
  });

  it('shows a serializable get like any other', () => {
    const player = new Player();
    put(player, '1');
    const shown = (key: string, serializable: boolean): string[] => {
      player.act([{ kind: 'call', client: 1, request: { kind: 'get', key, serializable } }]);
      player.wait(100);
      const operation = player.model.operations.at(player.model.operations.length - 1);
      return [shortCall(operation, null), shortResponse(operation, null), operation.result];
    };
    expect(shown('x', true)).toEqual(['get x', 'x = 1', '= 1']);
    expect(shown('y', true)).toEqual(shown('y', false));
  });

  it('ends the headline of a rejected append once the follower has caught up', () => {
    const player = new Player();
    const follower = player.links[0]?.follower ?? 0;
    player.choose(member(follower), 'isolate');
    put(player, '1');
    put(player, '2');
    player.choose(member(follower), 'heal-links');
    player.wait(3000);
    const { model } = player;
    const rejection = model.trace.kinds.findIndex(
      (_, event) => model.facts.refusalAt(event)?.type === 'MsgApp',
    );
    const rejectedNs = model.trace.timesNs[rejection] ?? expect.unreachable();
    expect(newsAt(model, rejectedNs, null)).toContain('rejects the append');
    expect(newsAt(model, rejectedNs + 100e6, null)).toBe('Some links heal');
  });
});

describe('the grid of the logs', () => {
  /** Makes a log from its entries' terms. Those from `firstWrite` on are writes. */
  const log = (terms: string, commitIndex: number, firstWrite: number): LogView => ({
    commitIndex,
    entries: terms.split('').map((term, at) => ({
      index: at + 1,
      term: Number(term),
      command: '',
      ...(at + 1 < firstWrite && { isInternal: true }),
    })),
  });
  const start = (current: LogView[], earlier: LogView[] = []) =>
    indexesInSight(current, earlier, 4, false)[0];

  it('starts at the first write if the logs agree', () => {
    expect(start([log('11122', 5, 5), log('11122', 5, 5)])).toBe(5);
  });

  it('starts where the logs differ', () => {
    expect(start([log('11122', 3, 5), log('1113', 3, 9)])).toBe(4);
    expect(start([log('11122', 3, 5), log('111', 3, 9)])).toBe(4);
    expect(start([log('11122', 3, 5), log('1113333333', 10, 5)])).toBe(4);
  });

  it('moves on after the overwrite, and does not wait for a follower that only lags', () => {
    expect(start([log('1113333333', 10, 5)], [log('11122', 3, 5)])).toBe(7);
    expect(start([log('111', 3, 9), log('1113333333', 10, 5)])).toBe(7);
  });
});
