import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type CausalOrder,
  causalOrder,
  type Cone,
  coneOf,
  countCone,
  isFuture,
  isPast,
} from '../../viz/model/cone.ts';
import { TraceBuilder } from './trace_builder.ts';
import { syntheticRun } from './synthetic_trace.ts';
import { runs } from '../support/runs.ts';

const memberLanes = [1, 2, 3];

function orderOf({ trace }: TraceBuilder): CausalOrder {
  return causalOrder(trace, memberLanes);
}

function pastOf(builder: TraceBuilder, event: number, hops = Infinity): number[] {
  const order = orderOf(builder);
  const cone = coneOf(builder.trace, order, event, hops);
  return eventsWhere(builder, (at) => isPast(order, cone, at));
}

function futureOf(builder: TraceBuilder, event: number, hops = Infinity): number[] {
  const order = orderOf(builder);
  const cone = coneOf(builder.trace, order, event, hops);
  return eventsWhere(builder, (at) => isFuture(order, cone, at));
}

function eventsWhere({ trace }: TraceBuilder, wanted: (event: number) => boolean): number[] {
  return Array.from({ length: trace.length }, (_, event) => event).filter(wanted);
}

describe('the causal cone', () => {
  it('follows lanes and messages, and excludes concurrent events', () => {
    const builder = new TraceBuilder();
    const boots = [1, 2, 3].map((lane) => builder.at(0, lane, 'boot'));
    const aside = builder.at(1, 3, 'role', { role: 2 });
    const send = builder.at(2, 1, 'send', { to: 2, type: 3 });
    const later = builder.at(3, 1, 'commit', { index: 1 });
    const delivery = builder.at(4, 2, 'deliver', { from: 1, type: 3 }, send);
    expect(pastOf(builder, delivery)).toEqual([boots[0], boots[1], send, delivery]);
    expect(futureOf(builder, send)).toEqual([send, later, delivery]);
    expect(pastOf(builder, later)).toEqual([boots[0], send, later]);
    expect(futureOf(builder, aside)).toEqual([aside]);
  });

  it('stops at the hop limit', () => {
    const builder = new TraceBuilder();
    const first = builder.at(0, 1, 'send', { to: 2 });
    const second = builder.at(1, 2, 'deliver', { from: 1 }, first);
    const forwarded = builder.at(2, 2, 'send', { to: 3 }, second);
    const third = builder.at(3, 3, 'deliver', { from: 2 }, forwarded);
    expect(pastOf(builder, third, 0)).toEqual([third]);
    expect(pastOf(builder, third, 1)).toEqual([second, forwarded, third]);
    expect(pastOf(builder, third, 2)).toEqual([first, second, forwarded, third]);
    expect(futureOf(builder, first, 1)).toEqual([first, second, forwarded]);
    expect(futureOf(builder, first, 2)).toEqual([first, second, forwarded, third]);
  });

  it('links a restart after power loss only to the last durable write', () => {
    const builder = new TraceBuilder();
    builder.at(0, 1, 'boot');
    const kept = builder.at(1, 1, 'write', { file: 'wal', bytes: 8 });
    const start = builder.at(2, 1, 'syncStart', { file: 'wal' });
    const received = builder.at(3, 1, 'deliver', { from: 2 }, builder.at(3, 2, 'send', { to: 1 }));
    const lost = builder.at(4, 1, 'write', { file: 'wal', bytes: 8 });
    builder.at(5, 1, 'syncDone', { file: 'wal', error: 0 }, start);
    const crash = builder.at(6, 1, 'crash', { keptSectors: 0 });
    const reboot = builder.at(7, 1, 'boot', { incarnation: 2 });
    const past = pastOf(builder, reboot);
    expect(past).toContain(kept);
    for (const gone of [start, received, lost, crash]) expect(past).not.toContain(gone);
    expect(futureOf(builder, lost)).not.toContain(reboot);
    expect(futureOf(builder, kept)).toContain(reboot);
  });

  it('links a restart to the last write if sectors survived, and to a clean shutdown', () => {
    const builder = new TraceBuilder();
    builder.at(0, 1, 'boot');
    const cached = builder.at(1, 1, 'write', { file: 'wal', bytes: 8 });
    const after = builder.at(2, 1, 'commit', { index: 1 });
    builder.at(3, 1, 'crash', { keptSectors: 2 });
    const second = builder.at(4, 1, 'boot', { incarnation: 2 });
    expect(pastOf(builder, second)).toContain(cached);
    expect(pastOf(builder, second)).not.toContain(after);
    const stopped = builder.at(5, 1, 'stopped');
    const third = builder.at(6, 1, 'boot', { incarnation: 3 });
    expect(pastOf(builder, third)).toContain(stopped);
  });

  it('follows a swapped disk, and ends at a wiped one', () => {
    const builder = new TraceBuilder();
    for (const lane of [1, 2]) builder.at(0, lane, 'boot');
    const written = [1, 2].map((lane) => {
      const write = builder.at(1, lane, 'write', { file: 'wal', bytes: 8 });
      builder.at(3, lane, 'syncDone', { file: 'wal' }, builder.at(2, lane, 'syncStart', { file: 'wal' }));
      builder.at(4, lane, 'crash');
      return write;
    });
    builder.at(5, 0, 'fault', { text: '{"kind":"diskSwap","members":[1,2]}' });
    const swapped = builder.at(6, 1, 'boot', { incarnation: 2 });
    expect(pastOf(builder, swapped)).toContain(written[1]);
    expect(pastOf(builder, swapped)).not.toContain(written[0]);
    builder.at(7, 2, 'diskFault', { text: 'wiped' });
    const empty = builder.at(8, 2, 'boot', { incarnation: 2 });
    expect(pastOf(builder, empty)).toEqual([empty]);
  });

  it('matches a graph search in both directions', { tags: 'slow' }, async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 1e9 }),
        fc.nat(),
        fc.constantFrom(0, 1, 3, Infinity),
        checkSearch,
      ),
      { numRuns: runs(3, 12) },
    );
  });

  it('counts its events', () => {
    const { trace } = syntheticRun({ events: 3000, seed: 5 });
    const order = causalOrder(trace, memberLanes);
    const cone = coneOf(trace, order, 1500);
    const past = Array.from({ length: trace.length }, (_, at) => at).filter((at) => isPast(order, cone, at));
    expect(countCone(trace, order, cone).past).toBe(past.length - 1);
  });
});

/** Compares the cone with a breadth-first search over the causal order's edges. */
function checkSearch(seed: number, pick: number, hopsMax: number): void {
  const { trace, info } = syntheticRun({ events: 800, seed });
  const lanes = info.lanes.filter(({ kind }) => kind === 'member').map(({ id }) => id);
  const order = causalOrder(trace, lanes);
  const event = pick % trace.length;
  const edges = edgesOf(trace, order);
  const cone: Cone = coneOf(trace, order, event, hopsMax);
  const back = reach(event, hopsMax, trace.length, (at) =>
    edges.filter(([, to]) => to === at).map(([from, , hop]) => [from, hop]),
  );
  const on = reach(event, hopsMax, trace.length, (at) =>
    edges.filter(([from]) => from === at).map(([, to, hop]) => [to, hop]),
  );
  for (let at = 0; at < trace.length; at++) {
    expect(isPast(order, cone, at)).toBe(back.has(at));
    expect(isFuture(order, cone, at)).toBe(on.has(at));
  }
}

type Edge = readonly [from: number, to: number, hop: number];

function edgesOf(
  trace: ReturnType<typeof syntheticRun>['trace'],
  { lifeOfEvent, links, starts }: CausalOrder,
): Edge[] {
  const edges: Edge[] = [];
  const lastOfLife = new Map<number, number>();
  for (let at = 0; at < trace.length; at++) {
    const life = lifeOfEvent[at] as number;
    const add = (from: number): void => {
      if (from >= 0) edges.push([from, at, trace.lanes[from] === trace.lanes[at] ? 0 : 1]);
    };
    add(trace.causes[at] as number);
    add(lastOfLife.get(life) ?? -1);
    if (starts[life] === at) add(links[life] as number);
    lastOfLife.set(life, at);
  }
  return edges;
}

function reach(
  start: number,
  hopsMax: number,
  length: number,
  next: (at: number) => readonly (readonly [number, number])[],
): Set<number> {
  const hops = new Array<number>(length).fill(Infinity);
  hops[start] = 0;
  const queue = [start];
  for (const at of queue) {
    for (const [to, hop] of next(at)) {
      const total = (hops[at] as number) + hop;
      if (total > hopsMax || total >= (hops[to] as number)) continue;
      hops[to] = total;
      queue.push(to);
    }
  }
  return new Set(hops.flatMap((count, at) => (count === Infinity ? [] : [at])));
}
