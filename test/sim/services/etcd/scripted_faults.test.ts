import { describe, expect, it } from 'vitest';
import { bytes } from '../../../../core/client/keys.ts';
import { watchChannelSlots } from '../../../../core/limits.ts';
import { emptyGauges } from '../../../../core/server/observer.ts';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import { watchReaders } from '../../../../scenarios/workloads/watch_readers.ts';
import { openRun } from '../../../../sim/run/run.ts';
import type { Workload } from '../../../../sim/services/etcd/workload/scenario.ts';
import { messageTypeNames } from '../../../../core/raft/message_names.ts';
import { argument } from '../../../../sim/trace/kinds.ts';
import { dropsFor, kindsOf, passed, rows, timeOf, scenarioWith } from './fault_scenario.ts';
import { clusterOf } from '../../../../sim/services/etcd/service.ts';

const typeOf = (name: (typeof messageTypeNames)[number]): number => messageTypeNames.indexOf(name);
const sentType = argument('send', 'type');
const sentTo = argument('send', 'to');

describe('link faults for some message types', () => {
  it('partition drops only those types', { tags: 'slow' }, () => {
    const file = passed(
      scenarioWith(function* (nemesis) {
        const leader = nemesis.leader();
        nemesis.partitionOneWay(nemesis.others(leader), [leader], ['MsgHeartbeatResp']);
        yield* nemesis.sleep(700);
        nemesis.heal();
      }),
    );
    expect(kindsOf(file)).toEqual(['partition', 'heal']);
    const types = new Set(
      dropsFor(file, 'partition').map((row) => file.trace.arg(row, argument('drop', 'type'))),
    );
    expect(types).toEqual(new Set([typeOf('MsgHeartbeatResp')]));
    const during = rows(file, 'deliver', (row) => {
      const at = file.trace.timesNs[row] ?? 0;
      return at > timeOf(file, 0) && at < timeOf(file, 1) && file.trace.arg(row, 1) === typeOf('MsgAppResp');
    });
    expect(during.length).toBeGreaterThan(5);
  });

  it('hold keeps only those types, and letThrough reverses or drops them', { tags: 'slow' }, () => {
    let link: number[] = [];
    const file = passed(
      scenarioWith(function* (nemesis) {
        const leader = nemesis.leader();
        const [to = 0] = nemesis.others(leader);
        link = [leader, to];
        nemesis.hold([leader], [to], ['MsgApp', 'MsgHeartbeat']);
        yield* nemesis.sleep(450);
        nemesis.letThrough([leader], [to], { only: ['MsgHeartbeat'], how: 'reversed' });
        yield* nemesis.sleep(50);
        nemesis.letThrough([leader], [to], { only: ['MsgApp'], how: 'lost', first: 1 });
        yield* nemesis.sleep(50);
        nemesis.release([leader], [to]);
      }),
    );
    expect(kindsOf(file)).toEqual(['hold', 'letThrough', 'letThrough', 'release']);
    const [from, to] = link;
    const arrived = rows(file, 'deliver', (row) => {
      const sent = file.trace.causes[row] ?? 0;
      const at = file.trace.timesNs[sent] ?? 0;
      return (
        file.trace.lanes[row] === to &&
        file.trace.arg(row, 0) === from &&
        at > timeOf(file, 0) &&
        at < timeOf(file, 1)
      );
    });
    const sentOf = (name: (typeof messageTypeNames)[number]): number[] =>
      arrived
        .map((row) => file.trace.causes[row] as number)
        .filter((sent) => file.trace.arg(sent, sentType) === typeOf(name));
    const heartbeats = sentOf('MsgHeartbeat');
    expect(heartbeats.length).toBeGreaterThan(2);
    expect(heartbeats).toEqual(heartbeats.toSorted((a, b) => b - a));
    const lost = dropsFor(file, 'loss');
    expect(lost).toHaveLength(1);
    const first = rows(file, 'send', (row) => {
      const at = file.trace.timesNs[row] ?? 0;
      const isMsgApp =
        file.trace.arg(row, sentType) === typeOf('MsgApp') && file.trace.arg(row, sentTo) === to;
      return at > timeOf(file, 0) && isMsgApp && file.trace.lanes[row] === from;
    });
    expect(file.trace.causes[lost[0] ?? 0]).toBe(first[0]);
  });

  it('repeat delivers the last messages again', { tags: 'slow' }, () => {
    const file = passed(
      scenarioWith(function* (nemesis) {
        const leader = nemesis.leader();
        yield* nemesis.sleep(600);
        nemesis.repeat(nemesis.others(leader), [leader], 'MsgHeartbeatResp', 3);
        yield* nemesis.sleep(300);
      }),
    );
    expect(kindsOf(file)).toEqual(['repeat']);
    const again = rows(file, 'duplicate');
    expect(again).toHaveLength(6);
    for (const row of again) {
      const sent = file.trace.causes[row] as number;
      expect(file.trace.arg(sent, sentType)).toBe(typeOf('MsgHeartbeatResp'));
      expect(file.trace.timesNs[row]).toBe(timeOf(file, 0));
      expect(rows(file, 'deliver', (each) => file.trace.causes[each] === sent)).toHaveLength(1);
    }
  });
});

describe('a slow client', () => {
  const reads = watchReaders({ key: bytes('\0'), range_end: bytes('\0'), watches: 1, watchMeanMs: 60_000 });
  const writes = registers({ ...mixedRegisters, pauseMeanMs: 1, anyCallsPer100: 0 });
  const workload: Workload = (client) => (client.number === 1 ? reads(client) : writes(client));
  const slowFirst = { workload, durationMs: 2600, clients: 3 };

  it('receives no watch events while it does not read, and misses none afterwards', { tags: 'slow' }, () => {
    const file = passed(
      scenarioWith(function* (nemesis) {
        yield* nemesis.sleep(200);
        nemesis.slowClient(1, true);
        yield* nemesis.sleep(700);
        nemesis.slowClient(1, false);
      }, slowFirst),
    );
    expect(kindsOf(file)).toEqual(['slowClient', 'slowClient']);
    const received = rows(file, 'watched').map((row) => file.trace.timesNs[row] ?? 0);
    const [from, to] = [timeOf(file, 0), timeOf(file, 1)];
    expect(received.some((at) => at < from)).toBe(true);
    expect(received.some((at) => at > from && at < to)).toBe(false);
    expect(received.some((at) => at >= to)).toBe(true);
  });

  it("fills its member's watch channel", { tags: 'slow' }, () => {
    const scenario = scenarioWith(function* (nemesis) {
      yield* nemesis.sleep(100);
      nemesis.slowClient(1, true);
    }, slowFirst);
    const run = openRun({ scenario, seed: '1' });
    run.runUntil(2_500_000_000);
    const waiting = clusterOf(run).processes.map(({ member }) => {
      const gauges = emptyGauges();
      member?.measure(gauges);
      return gauges.queuedWatchResponses;
    });
    expect(Math.max(...waiting)).toBe(watchChannelSlots);
  });
});

describe('versions', () => {
  it('change at the next start, for one member, and are replayed', () => {
    const bug = 'local-reads';
    const scenario = scenarioWith(
      function* (nemesis) {
        yield* nemesis.sleep(50);
        nemesis.version(2, [bug]);
        nemesis.version(2, [bug]);
        yield* nemesis.sleep(100);
        yield* nemesis.bounce(2, 100);
        yield* nemesis.sleep(300);
        nemesis.version(2, []);
      },
      { clients: 1 },
    );
    const run = openRun({ scenario, seed: '1' });
    const [, second] = clusterOf(run).processes;
    const has = (): boolean => second?.startedWith.has(bug) === true;
    const seen: boolean[] = [];
    for (let ms = 0; ms < 4000; ms += 50) {
      run.runUntil(ms * 1_000_000);
      if (seen.at(-1) !== has()) seen.push(has());
    }
    expect(seen).toEqual([false, true]);
    expect(kindsOf(run.close())).toEqual(['switchBug', 'crash', 'restart', 'switchBug']);
  });
});
