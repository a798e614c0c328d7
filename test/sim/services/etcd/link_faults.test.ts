import { describe, expect, it } from 'vitest';
import { fromText } from '../../../../core/base/bytes.ts';
import { crc32c } from '../../../../core/base/crc32c.ts';
import { nodeId } from '../../../../core/base/ids.ts';
import { makeHeartbeat } from '../../../../core/raft/message.ts';
import { encodeMessage } from '../../../../core/raft/wire.ts';
import { frameBytes } from '../../../../sim/services/etcd/builtin/member/streams.ts';
import type { RunFile } from '../../../../sim/trace/codec.ts';
import { argument, dropReasons } from '../../../../sim/trace/kinds.ts';
import { dropsFor, kindsOf, passed, rows, timeOf, scenarioWith } from './fault_scenario.ts';

/** Returns the latency of each delivered message from one member to another that was sent in an interval. */
function transitsNs(
  file: RunFile,
  from: number,
  to: number,
  [first, last]: readonly [number, number],
): number[] {
  const { trace } = file;
  return rows(file, 'deliver', (row) => trace.lanes[row] === to && trace.arg(row, 0) === from)
    .map((row) => [trace.timesNs[trace.causes[row] ?? 0] ?? 0, trace.timesNs[row] ?? 0] as const)
    .filter(([sent]) => sent >= first && sent < last)
    .map(([sent, arrived]) => arrived - sent);
}

const ms = 1_000_000;

describe('one directed link', () => {
  it('is slow and lossy in one direction only, until its override is removed', { tags: 'slow' }, () => {
    let [leader, other] = [0, 0];
    const file = passed(
      scenarioWith(function* (nemesis) {
        leader = nemesis.leader();
        [other = 0] = nemesis.others(leader);
        nemesis.link([leader], [other], { delayMinMs: 60, delayMeanMs: 0, lossPer10k: 2000 });
        yield* nemesis.sleep(1000);
        nemesis.link([leader], [other], {});
        yield* nemesis.sleep(300);
      }),
    );
    expect(kindsOf(file)).toEqual(['link', 'link']);
    const during = [timeOf(file, 0), timeOf(file, 1)] as const;
    const there = transitsNs(file, leader, other, during);
    expect(there.length).toBeGreaterThan(10);
    expect(Math.min(...there)).toBeGreaterThanOrEqual(60 * ms);
    expect(Math.min(...transitsNs(file, other, leader, during))).toBeLessThan(10 * ms);
    // A message waits behind those that were sent before the end.
    expect(Math.max(...transitsNs(file, leader, other, [during[1] + 60 * ms, Infinity]))).toBeLessThan(
      20 * ms,
    );
    expect(dropsFor(file, 'loss').length).toBeGreaterThan(2);
    expect(dropsFor(file, 'loss').every((row) => file.trace.lanes[row] === other)).toBe(true);
  });

  it('delivers messages only after a clog ends', { tags: 'slow' }, () => {
    let [leader, other] = [0, 0];
    const file = passed(
      scenarioWith(function* (nemesis) {
        leader = nemesis.leader();
        [other = 0] = nemesis.others(leader);
        nemesis.clog([leader], [other], 600);
        yield* nemesis.sleep(1000);
      }),
    );
    expect(kindsOf(file)).toEqual(['clog']);
    const from = timeOf(file, 0);
    const { trace } = file;
    const arrived = rows(file, 'deliver', (row) => trace.lanes[row] === other && trace.arg(row, 0) === leader)
      .filter((row) => (trace.timesNs[trace.causes[row] ?? 0] ?? 0) >= from)
      .map((row) => (trace.timesNs[row] ?? 0) - from);
    expect(Math.min(...arrived)).toBe(600 * ms);
  });

  it(
    'with limited bandwidth delays large messages and drops those that overflow its queue',
    { tags: 'slow' },
    () => {
      const file = passed(
        scenarioWith(function* (nemesis) {
          nemesis.link(nemesis.members, nemesis.members, { bytesPerSecond: 3000, queueBytes: 150 });
          yield* nemesis.sleep(1000);
          nemesis.link(nemesis.members, nemesis.members, {});
        }),
      );
      expect(dropsFor(file, 'queueFull').length).toBeGreaterThan(3);
      const during = [timeOf(file, 0), timeOf(file, 1)] as const;
      expect(Math.max(...transitsNs(file, 1, 2, during), ...transitsNs(file, 2, 1, during))).toBeGreaterThan(
        20 * ms,
      );
    },
  );
});

describe('a flipped bit', () => {
  const corrupting = scenarioWith(
    function* (nemesis) {
      nemesis.link(nemesis.members, nemesis.members, { corruptPer10k: 800, delayMeanMs: 20 });
      yield* nemesis.sleep(1200);
      nemesis.link(nemesis.members, nemesis.members, {});
      const client = nemesis.members.length + 1;
      nemesis.link([client, client + 1], nemesis.members, { corruptPer10k: 2000 });
      nemesis.link(nemesis.members, [client, client + 1], { corruptPer10k: 2000 });
      // Outlast the request timeout: a client whose proposal was lost above sends nothing until then.
      yield* nemesis.sleep(9000);
    },
    { durationMs: 12_000 },
  );

  it.each(['1', '5'])('is detected and resets the connection (seed %s)', { tags: 'slow' }, (seed) => {
    const file = passed(corrupting, seed);
    expect(dropsFor(file, 'corrupt').length).toBeGreaterThan(2);
    expect(dropsFor(file, 'reset').length).toBeGreaterThan(0);
    const { trace } = file;
    const damaged = new Set(dropsFor(file, 'corrupt').map((row) => trace.causes[row]));
    const taken = rows(file, 'deliver', (row) => damaged.has(trace.causes[row]));
    expect(taken).toEqual([]);
    const place = argument('requestDrop', 'reason');
    const calls = rows(
      file,
      'requestDrop',
      (row) => trace.arg(row, place) === dropReasons.indexOf('corrupt'),
    );
    expect(calls.length).toBeGreaterThan(0);
  });

  it('always changes the checksum', () => {
    const message = makeHeartbeat(nodeId(2), nodeId(1), 7, 12, fromText(''));
    const bytes = encodeMessage(message);
    const sum = crc32c(0, bytes);
    for (let bit = 0; bit < bytes.length * 8; bit++) {
      const damaged = bytes.slice();
      damaged[bit >> 3] = (damaged[bit >> 3] as number) ^ (1 << (bit & 7));
      expect(crc32c(0, damaged)).not.toBe(sum);
    }
  });
});

it("frameBytes approximates the size of a frame's contents", () => {
  expect(frameBytes('abc')).toBe(5);
  expect(frameBytes({ key: 'k', value: new Uint8Array(100), list: [1, true, null, 2n] })).toBe(
    2 + 3 + 102 + 2 + 12,
  );
});
