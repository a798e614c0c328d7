import { describe, expect, it } from 'vitest';
import { Session } from '../../viz/drawing/session.ts';
import { Playhead, speeds, stopsOf } from '../../viz/panels/transport.ts';
import { modelOf } from './page_model.ts';
import { syntheticRun } from './synthetic_trace.ts';

const model = modelOf(syntheticRun({ events: 12_000, seed: 7 }));
const { durationNs, trace } = model;
const stops = stopsOf(model);
const timeOf = (event: number): number => trace.timesNs[event] as number;

function begun(window = { startNs: 0, endNs: durationNs }, selected = -1): [Session, Playhead] {
  const session = new Session(model);
  session.show(window);
  session.select(selected);
  const playhead = new Playhead(session);
  playhead.begin();
  return [session, playhead];
}

describe('playing a run', () => {
  it('plays the visible window in ten seconds at any zoom', () => {
    for (const endNs of [durationNs / 100, durationNs / 1000]) {
      const [session, playhead] = begun({ startNs: 0, endNs });
      for (let i = 0; i < 25; i++) playhead.advance(200, true);
      expect(session.playheadNs).toBeCloseTo(endNs / 2, -3);
    }
  });

  it('can play in real time', () => {
    const [session, playhead] = begun({ startNs: 0, endNs: 1e9 });
    playhead.speed = speeds.find(({ name }) => name === 'real') ?? playhead.speed;
    playhead.advance(250, true);
    expect(session.playheadNs).toBe(250_000_000);
  });

  it("starts at the selected event, or at the window's start if that event is out of view", () => {
    const window = { startNs: durationNs / 4, endNs: durationNs / 2 };
    const inside = Math.floor(trace.length / 3);
    expect(begun(window, inside)[0].playheadNs).toBe(timeOf(inside));
    expect(begun(window, 5)[0].playheadNs).toBe(window.startNs);
  });

  it('stops at each violation, selects its operation, and then continues', () => {
    expect(stops.length).toBeGreaterThan(0);
    const [session, playhead] = begun();
    const met: number[] = [];
    for (let i = 0; i < 1000; i++) {
      const came = playhead.advance(100, true);
      if (came === 'end') break;
      if (came === null) continue;
      expect(session.selected).toBe(came.event);
      expect(session.playheadNs).toBe(came.atNs);
      met.push(came.atNs);
    }
    expect(met).toEqual([...new Set(stops.map(({ atNs }) => atNs))]);
    expect(session.playheadNs).toBe(durationNs);
    // After the end, playback restarts from the beginning.
    session.play(-1);
    playhead.begin();
    expect([session.playheadNs, session.window.startNs]).toEqual([0, 0]);
  });

  it('selects the latest event, preferring important ones', () => {
    const leader = model.rare.get(-1)?.leader.refs[0] ?? -1;
    const [session, playhead] = begun({ startNs: 0, endNs: timeOf(leader) * 2 });
    for (let i = 0; session.playheadNs < timeOf(leader); i++) {
      playhead.advance(100, true);
      expect(timeOf(Math.max(0, session.selected))).toBeLessThanOrEqual(session.playheadNs);
    }
    for (let i = 0; i < 20 && session.selected !== leader; i++) playhead.advance(100, true);
    expect(session.selected).toBe(leader);
    playhead.rest();
    expect([session.selected, session.playheadNs]).toEqual([leader, -1]);
  });

  it.each([true, false])('scrolls the view (gliding: %s), unless the user has moved it away', (glides) => {
    const lengthNs = durationNs / 1000;
    const [session, playhead] = begun({ startNs: 0, endNs: lengthNs });
    const starts = new Set<number>();
    for (let i = 0; i < 300; i++) {
      playhead.advance(100, glides);
      const { startNs, endNs } = session.window;
      expect(session.playheadNs).toBeLessThanOrEqual(endNs);
      expect(endNs - startNs).toBeCloseTo(lengthNs, -3);
      starts.add(startNs);
    }
    expect(starts.size > 10).toBe(glides);
    expect(starts.size).toBeGreaterThan(2);
    const elsewhere = { startNs: durationNs / 2, endNs: durationNs / 2 + lengthNs };
    session.show(elsewhere);
    playhead.advance(100, glides);
    expect(session.window).toEqual(elsewhere);
  });
});
