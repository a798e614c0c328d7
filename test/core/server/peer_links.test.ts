import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../core/base/ids.ts';
import { linkProbeIntervalMs, linkSilenceMs, nsPerMs } from '../../../core/limits.ts';
import { PeerLinks } from '../../../core/server/pending.ts';

const own = nodeId(1);
const peers = [1, 2, 3].map((id) => ({ id: nodeId(id) }));
const ms = (count: number): number => count * nsPerMs;

describe('peer probes', () => {
  it('are due for all peers at first, then for peers that were silent for the interval', () => {
    const links = new PeerLinks(ms(linkSilenceMs));
    expect(links.due(peers, own, 0)).toEqual([2, 3]);
    expect(links.due(peers, own, ms(linkProbeIntervalMs - 1))).toEqual([]);
    links.recordContact(nodeId(2), ms(linkProbeIntervalMs - 1));
    expect(links.due(peers, own, ms(linkProbeIntervalMs))).toEqual([3]);
    expect(links.due(peers, own, ms(2 * linkProbeIntervalMs - 2))).toEqual([]);
    expect(links.due(peers, own, ms(2 * linkProbeIntervalMs - 1))).toEqual([2]);
    expect(links.due(peers, own, ms(2 * linkProbeIntervalMs))).toEqual([3]);
  });

  it('are due immediately for a new member, even if no other peer is due', () => {
    const links = new PeerLinks(ms(linkSilenceMs));
    links.due(peers, own, 0);
    expect(links.due([...peers, { id: nodeId(4) }], own, ms(1))).toEqual([4]);
  });

  it('match a model that checks every peer on every tick', () => {
    const links = new PeerLinks(ms(linkSilenceMs));
    const latest = new Map<number, number>();
    for (let step = 0; step < 2000; step++) {
      const nowNs = ms(step * 37);
      // Each peer sends at its own irregular intervals.
      for (const id of [2, 3])
        if ((step * id) % (7 * id + Math.floor(step / 100)) === 0) {
          links.recordContact(nodeId(id), nowNs);
          latest.set(id, nowNs);
        }
      const expected = [2, 3].filter(
        (id) => nowNs - (latest.get(id) ?? -Infinity) >= ms(linkProbeIntervalMs),
      );
      for (const id of expected) latest.set(id, nowNs);
      expect(links.due(peers, own, nowNs)).toEqual(expected);
    }
  });
});
