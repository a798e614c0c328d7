import { describe, expect, it } from 'vitest';
import { Session } from '../../viz/drawing/session.ts';
import { liveNews } from '../../viz/live/live_bar.ts';
import { GrowingTrace } from '../../viz/live/live_run.ts';
import { nextNs, pauseAfter } from '../../viz/live/live_run.ts';
import type { LiveState } from '../../viz/model/worker_protocol.ts';
import { LiveSession } from '../../viz/worker/live_session.ts';
import { columnsOf, modelOfColumns, type RunModel } from './page_model.ts';
import { verbatim } from '../../sim/base/message.ts';

const ms = 1_000_000;

describe('an advancing live run', () => {
  const trace = new GrowingTrace();
  const model = ({ slice, info }: LiveState): RunModel => {
    trace.append(slice);
    return modelOfColumns(columnsOf(info, trace.columns()));
  };
  const spec = { scenario: 'calm-days', seed: '1', options: { members: 3, clients: 1 }, faultSchedule: [] };
  const live = new LiveSession(spec, null);
  const start = model(live.advance(100 * ms));
  const elected = model(live.advance(1500 * ms));
  const crashed = model(live.act([1, 2, 3].map((member) => ({ kind: 'crash', member, mode: 'keep' }))));

  it('announces a new leader, the lack of one, and a violation', () => {
    expect(liveNews(start, elected)).toMatch(/^n\d leads in term 2$/);
    expect(liveNews(elected, elected)).toBe('');
    expect(liveNews(elected, crashed)).toBe('There is no leader');
    const broken = { ...crashed.info.verdict, violations: [violation] };
    const after = { ...crashed, info: { ...crashed.info, verdict: broken } };
    expect(liveNews(elected, after)).toBe('raft/election-safety violated: two led');
  });

  it('scrolls the window with its end, unless the user is viewing the past', () => {
    const session = new Session(start);
    session.grow(elected);
    expect(session.window).toEqual({ startNs: 0, endNs: 1500 * ms });
    session.show({ startNs: 1000 * ms, endNs: 1500 * ms });
    const later = { ...elected, durationNs: 9000 * ms };
    session.grow(later);
    expect(session.window).toEqual({ startNs: 8500 * ms, endNs: 9000 * ms });
    session.show({ startNs: 2000 * ms, endNs: 3000 * ms });
    session.grow({ ...elected, durationNs: 9500 * ms });
    expect(session.window).toEqual({ startNs: 2000 * ms, endNs: 3000 * ms });
  });
});

describe('the pace', () => {
  it('is proportional to wall time, but does not catch up after a long sleep', () => {
    expect(nextNs(5, 16, 0.5)).toBe(5 + 8 * ms);
    expect(nextNs(5, 3_600_000, 1)).toBe(5 + 200 * ms);
    expect(nextNs(5, 0, 0.01)).toBe(6);
  });

  it('redraws less often when redrawing is slow', () => {
    expect(pauseAfter(2)).toBe(40);
    expect(pauseAfter(90)).toBeCloseTo(210);
  });
});

const violation = {
  id: 'raft/election-safety',
  atNs: 1,
  ...verbatim('two led'),
  details: [],
  operations: [],
  evidence: [],
};
