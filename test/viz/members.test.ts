import { describe, expect, it } from 'vitest';
import { TraceFacts } from '../../sim/trace/facts/facts.ts';
import {
  type LaneSyncs,
  Role,
  type SyncSpan,
  diskWork,
  memberLives,
  spanAt,
  syncSpan,
} from './page_model.ts';
import { TraceBuilder } from './trace_builder.ts';
import { etcdLanes } from './lanes.ts';

const ms = 1_000_000;
const endNs = 1000 * ms;

const livesOf = ({ trace }: TraceBuilder) =>
  memberLives(new TraceFacts(trace, etcdLanes(), endNs), etcdLanes());

describe('role spans', () => {
  it('follow a member through boot, candidacy, leadership, crash and restart', () => {
    const builder = new TraceBuilder();
    builder.at(0, 1, 'boot', { incarnation: 1 });
    builder.at(100, 1, 'role', { role: 2, term: 1 });
    builder.at(110, 1, 'role', { role: 3, term: 1, leader: 1 });
    const crash = builder.at(300, 1, 'crash', { mode: 1 });
    builder.at(500, 1, 'boot', { incarnation: 2 });
    builder.at(600, 1, 'role', { role: 0, term: 2, leader: 3 });
    const life = livesOf(builder).get(1);
    expect(
      life?.roles.map(({ startNs, endNs: end, role, term }) => [startNs / ms, end / ms, role, term]),
    ).toEqual([
      [0, 100, Role.none, 0],
      [100, 110, Role.candidate, 1],
      [110, 300, Role.leader, 1],
      [500, 600, Role.none, 0],
      [600, 1000, Role.follower, 2],
    ]);
    expect(life?.gaps).toEqual([
      { startNs: 300 * ms, endNs: 500 * ms, event: crash, kind: 'down', isClean: false },
    ]);
  });

  it('keep the role under a pause, and end the pause with a crash', () => {
    const builder = new TraceBuilder();
    builder.at(0, 1, 'boot', { incarnation: 1 });
    builder.at(0, 1, 'role', { role: 0, term: 1 });
    const first = builder.at(100, 1, 'pause');
    builder.at(200, 1, 'resume');
    const second = builder.at(300, 1, 'pause');
    const crash = builder.at(400, 1, 'crash');
    const life = livesOf(builder).get(1);
    expect(life?.gaps.map((gap) => [gap.kind, gap.event, gap.startNs / ms, gap.endNs / ms])).toEqual([
      ['paused', first, 100, 200],
      ['paused', second, 300, 400],
      ['down', crash, 400, 1000],
    ]);
    expect(spanAt(life?.roles ?? [], 150 * ms)?.role).toBe(Role.follower);
    expect(spanAt(life?.roles ?? [], 500 * ms)).toBeUndefined();
  });
});

function spansOf(syncs: LaneSyncs | undefined): SyncSpan[] {
  return syncs === undefined ? [] : Array.from({ length: syncs.length }, (_, row) => syncSpan(syncs, row));
}

describe('disk work', () => {
  it('runs from the first write a sync covers to its completion', () => {
    const builder = new TraceBuilder();
    builder.at(1, 1, 'write', { file: 'wal', bytes: 8 });
    builder.at(2, 1, 'write', { file: 'wal', bytes: 8 });
    const start = builder.at(3, 1, 'syncStart', { file: 'wal', bytes: 16 });
    builder.at(4, 1, 'write', { file: 'wal', bytes: 8 });
    const done = builder.at(6, 1, 'syncDone', { file: 'wal' }, start);
    const next = builder.at(7, 1, 'syncStart', { file: 'wal', bytes: 8 });
    builder.at(8, 1, 'syncDone', { file: 'wal', error: 5 }, next);
    const work = diskWork(builder.trace, endNs).get(1);
    const spans = spansOf(work);
    expect(
      spans.map((span) => [span.writeNs / ms, span.startNs / ms, span.doneNs / ms, span.doneEvent]),
    ).toEqual([
      [1, 3, 6, done],
      [4, 7, 8, 6],
    ]);
    expect(spans.map((span) => span.failed)).toEqual([false, true]);
    expect(work?.longestNs).toBe(5 * ms);
  });

  it('is interrupted by a crash', () => {
    const builder = new TraceBuilder();
    builder.at(3, 1, 'syncStart', { file: 'wal' });
    builder.at(5, 1, 'crash');
    const [span] = spansOf(diskWork(builder.trace, endNs).get(1));
    expect([span?.doneNs, span?.doneEvent]).toEqual([5 * ms, -1]);
  });
});
