/** Applies every generic fault to every runtime. Each system ticks, sends and syncs about every 100 ms. */
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { nsPerMs } from '../../../core/limits.ts';
import { messageTypeNames } from '../../../core/raft/message_names.ts';
import { scenario } from '../../../sim/api/browser.ts';
import { withDefaults } from '../../../sim/load/scenario_schema.ts';
import { genericFaults } from '../../../sim/faults/schedule.ts';
import { tcpFaults } from '../../../sim/faults/tcp.ts';
import type { Nemesis } from '../../../sim/faults/nemesis.ts';
import { openRun, type Run } from '../../../sim/run/run.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import { callback, type Machine } from '../../../sim/runtimes/callback/callback.ts';
import { node } from '../../../sim/runtimes/node/node.ts';
import { etcd } from '../../../sim/services/etcd/service.ts';
import { argument, diskErrorNames, dropReasons, type KindName } from '../../../sim/trace/kinds.ts';
import { eventsOfKind } from '../../../sim/trace/trace.ts';
import type { VirtualDisk } from '../../../sim/world/disk/disk.ts';
import { isThorough, sample } from '../../support/runs.ts';
import { hasGo, hostProbe } from '../runtimes/go/support.ts';

function ticker({ number, members, disk, after, send, log, wallMs }: Machine): object {
  const tick = (): void => {
    log('tick', { wallMs: wallMs() });
    for (const peer of members) if (peer !== number) send(peer, 'x');
    disk.append('data', 'x');
    disk.sync('data', () => undefined);
    after(100, tick);
  };
  after(100, tick);
  return {};
}

interface System {
  readonly scenario: Scenario;
  readonly hasGoroutines?: boolean;
  /** How often the victim's periodic timer fired in the last window. */
  ticks(probe: Probe): number;
  /** How far the victim's wall clock is ahead of simulated time. */
  wallOffsetMs(probe: Probe): number;
}

const loggedTicks: Omit<System, 'scenario'> = {
  ticks: (probe) => probe.count('log'),
  wallOffsetMs({ run, name }) {
    const tick = run.state.logs('tick').findLast(({ machine }) => machine === name);
    return Number(tick?.['wallMs']) - Number(tick?.atMs);
  },
};

const systems: Readonly<Record<string, System>> = {
  callback: { ...loggedTicks, scenario: { machines: { group: callback(ticker) } } },
  node: {
    ...loggedTicks,
    scenario: {
      machines: { group: node(fileURLToPath(new URL('testdata/ticker.cjs', import.meta.url)), { count: 3 }) },
    },
  },
  // Compiling the program takes too long for `npm test`.
  ...(isThorough &&
    hasGo && {
      'go with UDP': {
        hasGoroutines: true,
        ...loggedTicks,
        scenario: { machines: { group: hostProbe('ticker group-1 group-2 group-3', { count: 3 }) } },
      },
      'go with a mapping': {
        hasGoroutines: true,
        ...loggedTicks,
        scenario: { machines: { group: hostProbe('mapper group-1 group-2 group-3', { count: 3 }) } },
      },
    }),
  etcd: {
    scenario: scenario({
      machines: { group: etcd({ members: 5 }) },
      *workload(client) {
        for (;;) {
          yield* client.put('key', 'x');
          yield* client.sleep(100);
        }
      },
    }),
    ticks: (probe) => probe.count('send', { to: probe.peer, type: messageTypeNames.indexOf('MsgHeartbeat') }),
    wallOffsetMs: ({ run, victim }) =>
      (Number(run.injector.machine(victim).clock.wallNs()) - run.nowNs) / nsPerMs,
  },
};

/**
 * Runs a system and lets a test observe it. Each call to `advance` runs it for a period (the window), and the
 * query methods look only at the trace events of the latest window.
 */
class Probe {
  readonly system: System;
  readonly run: Run;
  readonly nemesis: Nemesis;
  /** The machine that faults are injected on. It is the leader, if the system has one. */
  readonly victim: number;
  readonly name: string;
  readonly peer: number;
  readonly disk: VirtualDisk;
  private window = { start: 0, end: 0 };

  constructor(system: System) {
    this.system = system;
    this.run = openRun({ scenario: withDefaults(system.scenario, 'faults'), seed: '1', faultSchedule: [] });
    this.nemesis = this.run.injector.createNemesis('group', 'test');
    this.advance(3000);
    this.victim = this.nemesis.leader() || 1;
    this.name = this.nemesis.lane(this.victim).name;
    this.peer = this.victim === 1 ? 2 : 1;
    this.disk = this.run.injector.machine(this.victim).disk;
  }

  advance(ms = 600): this {
    this.run.runUntil(this.run.nowNs + ms * nsPerMs);
    this.window = { start: this.window.end, end: this.run.trace.length };
    return this;
  }

  events(kind: KindName, where: Readonly<Record<string, number>> = {}, lane = this.victim): number[] {
    const { trace } = this.run;
    const matches = (event: number): boolean =>
      Object.entries(where).every(([name, value]) => trace.arg(event, argument(kind, name)) === value);
    return [...eventsOfKind(trace, kind)].filter(
      (event) => event >= this.window.start && trace.lanes[event] === lane && matches(event),
    );
  }

  count(...query: Parameters<Probe['events']>): number {
    return this.events(...query).length;
  }

  /** The time from each event's cause to the event. */
  delaysMs(...query: Parameters<Probe['events']>): number[] {
    const { timesNs, causes } = this.run.trace;
    return this.events(...query).map(
      (event) => (Number(timesNs[event]) - Number(timesNs[Number(causes[event])])) / nsPerMs,
    );
  }

  /** How long each message took from the victim to its peer. */
  get latenciesMs(): number[] {
    return this.delaysMs('deliver', { from: this.victim }, this.peer);
  }

  get ticks(): number {
    return this.system.ticks(this);
  }

  drops(reason: (typeof dropReasons)[number]): number {
    return this.count('drop', { from: this.victim, reason: dropReasons.indexOf(reason) }, this.peer);
  }

  /** Writes the file `marker` without syncing it. */
  writeMarker(): void {
    this.disk.write('marker', 0, Uint8Array.of(1));
  }

  hasMarker(machine = this.victim): boolean {
    return this.run.injector.machine(machine).disk.peek('marker') !== null;
  }
}

/** The time to wait after a fault, so that messages and syncs that were already in flight can finish. */
const drainMs = 30;

type Row = (probe: Probe, nemesis: Nemesis, name: string) => void;

function holdMessages(probe: Probe): void {
  probe.nemesis.hold(probe.name, [probe.peer]);
  expect(probe.advance(drainMs).advance(400).latenciesMs).toEqual([]);
  expect(probe.count('drop', {}, probe.peer)).toBe(0);
}

/** The faults of sockets need a program that has some, so tcp.test.ts tests them. */
type Kind = Exclude<(typeof genericFaults)[number]['kind'], (typeof tcpFaults)[number]['kind']>;
const kinds = genericFaults
  .map(({ kind }) => kind)
  .filter((kind): kind is Kind => tcpFaults.every((each) => each.kind !== kind));

const rows: Readonly<Record<Kind, Row>> = {
  crash(probe, nemesis, name) {
    probe.writeMarker();
    nemesis.crash(name, 'drop');
    expect([probe.advance().ticks, probe.count('syncStart'), nemesis.isUp(name)]).toEqual([0, 0, false]);
    expect(probe.hasMarker()).toBe(false);
  },
  kill(probe, nemesis, name) {
    probe.writeMarker();
    nemesis.kill(name);
    expect(probe.advance().ticks).toBe(0);
    expect([nemesis.isUp(name), probe.hasMarker()]).toEqual([false, true]);
    nemesis.crash(name, 'drop');
    expect(probe.hasMarker()).toBe(false);
  },
  stop(probe, nemesis, name) {
    nemesis.stop(name);
    probe.advance(2000);
    expect([nemesis.isUp(name), probe.count('crash'), probe.advance().ticks]).toEqual([false, 0, 0]);
  },
  // These systems have one version. test/sim/run/deployment.test.ts covers upgrades.
  upgrade: (_, nemesis, name) => expect(() => nemesis.upgrade(name, 'v2')).toThrow(/no version/),
  restart(probe, nemesis, name) {
    nemesis.crash(name);
    nemesis.restart(name);
    expect(probe.advance(3000).count('boot')).toBe(1);
    expect(probe.count('write')).toBeGreaterThan(0);
  },
  pause(probe, nemesis, name) {
    nemesis.pause(name);
    expect([probe.advance().ticks, probe.count('write'), nemesis.isUp(name)]).toEqual([0, 0, true]);
  },
  resume(probe, nemesis, name) {
    rows.pause(probe, nemesis, name);
    nemesis.resume(name);
    expect(probe.advance().ticks).toBeGreaterThan(0);
    expect(probe.count('boot')).toBe(0);
  },
  partition(probe, nemesis, name) {
    nemesis.partitionOneWay(name, [probe.peer]);
    expect(probe.advance().latenciesMs).toEqual([]);
    expect(probe.drops('partition')).toBeGreaterThan(0);
  },
  hold: holdMessages,
  letThrough(probe, nemesis, name) {
    holdMessages(probe);
    nemesis.letThrough(name, [probe.peer], { first: 1 });
    nemesis.letThrough(name, [probe.peer], { first: 2, how: 'lost' });
    expect(probe.advance(200).latenciesMs).toHaveLength(1);
    expect(probe.drops('loss')).toBe(2);
  },
  release(probe, nemesis, name) {
    holdMessages(probe);
    nemesis.release(name, [probe.peer]);
    expect(Math.max(...probe.advance().latenciesMs)).toBeGreaterThan(300);
  },
  heal(probe, nemesis, name) {
    rows.partition(probe, nemesis, name);
    nemesis.heal();
    expect(probe.advance().latenciesMs).not.toEqual([]);
  },
  links(probe, nemesis) {
    nemesis.links({ lossPer10k: 10_000 });
    expect(probe.advance(drainMs).advance().latenciesMs).toEqual([]);
    expect(probe.drops('loss')).toBeGreaterThan(0);
  },
  link(probe, nemesis, name) {
    nemesis.link(name, [probe.peer], { delayMinMs: 200 });
    expect(Math.min(...probe.advance(drainMs).advance().latenciesMs)).toBeCloseTo(200, -1);
    expect(Math.min(...probe.delaysMs('deliver', { from: probe.peer }))).toBeLessThan(drainMs);
  },
  clog(probe, nemesis, name) {
    nemesis.clog(name, [probe.peer], 500);
    expect(probe.advance(drainMs).advance(400).latenciesMs).toEqual([]);
    expect(Math.max(...probe.advance().latenciesMs)).toBeGreaterThan(300);
  },
  clockDrift(probe, nemesis, name) {
    const usual = probe.advance(3000).ticks;
    nemesis.clockDrift(name, 500_000);
    expect(probe.advance(3000).ticks / usual).toBeCloseTo(1.5, 1);
  },
  clockFreeze(probe, nemesis, name) {
    nemesis.freezeClock(name);
    expect(probe.advance().ticks).toBe(0);
    expect(probe.count('deliver')).toBeGreaterThan(0);
  },
  clockThaw(probe, nemesis, name) {
    rows.clockFreeze(probe, nemesis, name);
    nemesis.thawClock(name);
    expect(probe.advance().ticks).toBeGreaterThan(0);
  },
  clockStep(probe, nemesis, name) {
    const before = probe.system.wallOffsetMs(probe);
    nemesis.clockStep(name, -60_000);
    expect(probe.system.wallOffsetMs(probe.advance()) - before).toBeCloseTo(-60_000, -1);
    expect(probe.ticks).toBeGreaterThan(0);
  },
  disk(probe, nemesis, name) {
    nemesis.slowDisk(name, { syncMinMs: 80, syncMeanMs: 1 });
    expect(Math.min(...probe.advance(drainMs).advance().delaysMs('syncDone'))).toBeCloseTo(80, -1);
  },
  diskFaults(probe, nemesis, name) {
    nemesis.diskFaults(name, { syncError: true });
    expect(probe.advance().count('syncDone', { error: diskErrorNames.indexOf('EIO') })).toBeGreaterThan(0);
  },
  // Only Go has goroutines. test/sim/runtimes/go/scheduling.long.test.ts covers the effect in detail.
  preempt(probe, nemesis, name) {
    nemesis.preempt(name, { oneIn: 1, stallMs: 1000 });
    expect(probe.advance(drainMs).advance().ticks > 3).toBe(probe.system.hasGoroutines !== true);
  },
  // These systems have no workload. long_outage.test.ts covers its effect.
  extendFaults(probe, nemesis) {
    nemesis.extendFaults(1000);
    expect(probe.advance().ticks).toBeGreaterThan(0);
  },
  shortenFaults({ run }, nemesis) {
    nemesis.shortenFaults(1000);
    expect(run.world.faultsEndNs - run.nowNs).toBe(1e9);
  },
  diskStall(probe, nemesis, name) {
    nemesis.stallDisk(name);
    expect(probe.advance().count('syncDone')).toBe(0);
  },
  diskRelease(probe, nemesis, name) {
    rows.diskStall(probe, nemesis, name);
    nemesis.releaseDisk(name);
    expect(Math.max(...probe.advance().delaysMs('syncDone'))).toBeGreaterThan(400);
  },
  diskRot({ disk }, nemesis, name) {
    const contents = (): string[] => disk.durableFiles().map(({ path }) => String(disk.peek(path)));
    nemesis.crash(name, 'keep');
    const before = contents();
    nemesis.rotDisk(name);
    expect(contents().filter((content, i) => content !== before[i]).length).toBe(1);
  },
  diskSwap(probe, nemesis, name) {
    probe.writeMarker();
    for (const machine of [name, probe.peer]) nemesis.crash(machine, 'keep');
    nemesis.swapDisks(name, probe.peer);
    expect([probe.hasMarker(), probe.hasMarker(probe.peer)]).toEqual([false, true]);
  },
  diskWipe({ disk }, nemesis, name) {
    nemesis.crash(name, 'keep');
    expect(disk.durableFiles()).not.toEqual([]);
    nemesis.wipeDisk(name);
    expect(disk.durableFiles()).toEqual([]);
  },
  note(probe, nemesis) {
    nemesis.note('hello');
    expect(
      probe
        .advance()
        .events('note', {}, 0)
        .map((event) => probe.run.trace.text(event, 0)),
    ).toEqual(['hello']);
  },
  goal({ run }, nemesis) {
    nemesis.reached('there');
    expect([...run.world.reachedGoals]).toEqual(['there']);
  },
};

/** `npm test` injects every fault into callback programs, and only these into the slower runtimes. */
const quickKinds: Readonly<Record<string, readonly Kind[]>> = {
  node: ['restart', 'resume'],
  etcd: ['restart', 'resume', 'heal', 'clockStep', 'diskRelease'],
};

describe.each(Object.entries(systems))('on %s', (runtime, system) => {
  it.each(sample(kinds, (kind) => quickKinds[runtime]?.includes(kind) ?? true))(
    '%s takes effect',
    { tags: 'slow' },
    (kind) => {
      expect(Object.keys(rows), 'every generic fault needs a row').toContain(kind);
      const probe = new Probe(system);
      try {
        // As a control, check that timers fire, messages arrive and syncs complete before the fault is
        // injected.
        expect([probe.advance().ticks, probe.latenciesMs.length, probe.count('syncDone')]).not.toContain(0);
        rows[kind](probe, probe.nemesis, probe.name);
        const isPossible = kind !== 'preempt' || system.hasGoroutines === true;
        if (kind !== 'upgrade')
          expect(probe.run.faultSchedule.some((each) => each.kind === kind)).toBe(isPossible);
        expect(probe.run.infoSoFar().verdict.violations).toEqual([]);
      } finally {
        probe.run.dispose();
      }
    },
  );
});
