/**
 * One example for each kind of fault. A kind without one does not compile. named_faults.test.ts plays `inject`
 * on etcd, every_runtime.test.ts plays `onRuntimes`, and fault_replay.long.test.ts replays `onProgram` or
 * else `inject`.
 */
import { expect } from 'vitest';
import type { Nemesis } from '../../../sim/faults/nemesis.ts';
import type { FaultAction, genericFaults } from '../../../sim/faults/schedule.ts';
import type { tcpFaults } from '../../../sim/faults/tcp.ts';
import type { EtcdNemesis } from '../../../sim/services/etcd/service.ts';
import { diskErrorNames } from '../../../sim/trace/kinds.ts';
import type { Probe } from './probe.ts';

export type Step = (nemesis: EtcdNemesis) => unknown;

export interface Example {
  readonly inject: Step;
  /** The steps around the fault that it needs in order to show an effect. The control run has them too. */
  readonly before?: Step;
  readonly after?: Step;
  /** The result of `inject`, if the fault has no effect on etcd's members. */
  readonly onEtcd?: 'error' | 'note' | 'recorded';
  /** Injects the fault on the programs `app` and `server`, if it needs sockets, versions or goroutines. */
  readonly onProgram?: (nemesis: Nemesis) => unknown;
}

const crash: Step = (n) => n.crash(2);
const restart: Step = (n) => n.restart(2);
const hold: Step = (n) => n.hold([1], [2]);
/** Puts an append on its way from n1 to n2, for a second. */
const slowAppends: Step = (n) => [n.link([1], [2], { delayMinMs: 1000 }), n.flood(1, 1)];
const lastAppend = { from: 1, to: 2, type: 'MsgApp', skip: 0 } as const;

/** The time to wait after a fault, so that messages and syncs that were already in flight can finish. */
const drainMs = 30;

interface RuntimeExample {
  /** Injects the fault on the machine `name`, and asserts its effect. */
  onRuntimes(probe: Probe, nemesis: Nemesis, name: string): void;
}

function holdMessages(probe: Probe): void {
  probe.nemesis.hold(probe.name, [probe.peer]);
  expect(probe.advance(drainMs).advance(400).latenciesMs).toEqual([]);
  expect(probe.count('drop', {}, probe.peer)).toBe(0);
}

/** The faults of sockets need a program that has some, so tcp.test.ts tests them. */
export type RuntimeKind = Exclude<(typeof genericFaults)[number]['kind'], (typeof tcpFaults)[number]['kind']>;

/** When `inject` runs, n1 leads and n3's log is corrupt. The fault atlas would therefore allow no damage to n2. */
export const examples: Record<FaultAction['kind'], Example> & Record<RuntimeKind, RuntimeExample> = {
  crash: {
    inject: crash,
    onRuntimes(probe, nemesis, name) {
      probe.writeMarker();
      nemesis.crash(name, 'drop');
      expect([probe.advance().ticks, probe.count('syncStart'), nemesis.isUp(name)]).toEqual([0, 0, false]);
      expect(probe.hasMarker()).toBe(false);
    },
  },
  restart: {
    before: (n) => [n.crash(2), n.wipeDisk(2)],
    inject: restart,
    onRuntimes(probe, nemesis, name) {
      nemesis.crash(name);
      nemesis.restart(name);
      expect(probe.advance(3000).count('boot')).toBe(1);
      expect(probe.count('write')).toBeGreaterThan(0);
    },
  },
  pause: {
    inject: (n) => n.pause(2),
    onRuntimes(probe, nemesis, name) {
      nemesis.pause(name);
      expect([probe.advance().ticks, probe.count('write'), nemesis.isUp(name)]).toEqual([0, 0, true]);
    },
  },
  resume: {
    before: (n) => n.pause(2),
    inject: (n) => n.resume(2),
    onRuntimes(probe, nemesis, name) {
      examples.pause.onRuntimes(probe, nemesis, name);
      nemesis.resume(name);
      expect(probe.advance().ticks).toBeGreaterThan(0);
      expect(probe.count('boot')).toBe(0);
    },
  },
  stop: {
    inject: (n) => n.stop(2),
    onRuntimes(probe, nemesis, name) {
      nemesis.stop(name);
      probe.advance(2000);
      expect([nemesis.isUp(name), probe.count('crash'), probe.advance().ticks]).toEqual([false, 0, 0]);
    },
  },
  kill: {
    inject: (n) => n.kill(2),
    onRuntimes(probe, nemesis, name) {
      probe.writeMarker();
      nemesis.kill(name);
      expect(probe.advance().ticks).toBe(0);
      expect([nemesis.isUp(name), probe.hasMarker()]).toEqual([false, true]);
      nemesis.crash(name, 'drop');
      expect(probe.hasMarker()).toBe(false);
    },
  },
  upgrade: {
    inject: (n) => n.upgrade(2, 'v2'),
    onProgram: (n) => n.upgrade('server', 'v2'),
    onEtcd: 'error',
    // These systems have one version. test/sim/run/deployment.test.ts covers upgrades.
    onRuntimes: (_, nemesis, name) => expect(() => nemesis.upgrade(name, 'v2')).toThrow(/no version/),
  },
  preempt: {
    inject: (n) => n.preempt(2),
    // A stall that ends before the program's next tick would change none of its lines.
    onProgram: (n) => n.preempt('app-1', { oneIn: 2, stallMs: 300 }),
    onEtcd: 'error',
    // Only Go has goroutines. test/sim/runtimes/go/scheduling.long.test.ts covers the effect in detail.
    onRuntimes(probe, nemesis, name) {
      nemesis.preempt(name, { oneIn: 1, stallMs: 1000 });
      expect(probe.advance(drainMs).advance().ticks > 3).toBe(probe.system.hasGoroutines !== true);
    },
  },
  partition: {
    inject: (n) => n.isolate(2),
    onRuntimes(probe, nemesis, name) {
      nemesis.partitionOneWay(name, [probe.peer]);
      expect(probe.advance().latenciesMs).toEqual([]);
      expect(probe.drops('partition')).toBeGreaterThan(0);
    },
  },
  hold: {
    inject: hold,
    onRuntimes: holdMessages,
  },
  letThrough: {
    before: hold,
    inject: (n) => n.letThrough([1], [2]),
    onRuntimes(probe, nemesis, name) {
      holdMessages(probe);
      nemesis.letThrough(name, [probe.peer], { first: 1 });
      nemesis.letThrough(name, [probe.peer], { first: 2, how: 'lost' });
      expect(probe.advance(200).latenciesMs).toHaveLength(1);
      expect(probe.drops('loss')).toBe(2);
    },
  },
  release: {
    before: hold,
    inject: (n) => n.release([1], [2]),
    onRuntimes(probe, nemesis, name) {
      holdMessages(probe);
      nemesis.release(name, [probe.peer]);
      expect(Math.max(...probe.advance().latenciesMs)).toBeGreaterThan(300);
    },
  },
  heal: {
    before: hold,
    inject: (n) => n.heal(),
    onRuntimes(probe, nemesis, name) {
      examples.partition.onRuntimes(probe, nemesis, name);
      nemesis.heal();
      expect(probe.advance().latenciesMs).not.toEqual([]);
    },
  },
  links: {
    inject: (n) => n.links({ lossPer10k: 5000 }),
    onRuntimes(probe, nemesis) {
      nemesis.links({ lossPer10k: 10_000 });
      expect(probe.advance(drainMs).advance().latenciesMs).toEqual([]);
      expect(probe.drops('loss')).toBeGreaterThan(0);
    },
  },
  link: {
    inject: (n) => n.link([1], [2], { delayMinMs: 30 }),
    onRuntimes(probe, nemesis, name) {
      nemesis.link(name, [probe.peer], { delayMinMs: 200 });
      expect(Math.min(...probe.advance(drainMs).advance().latenciesMs)).toBeCloseTo(200, -1);
      expect(Math.min(...probe.delaysMs('deliver', { from: probe.peer }))).toBeLessThan(drainMs);
    },
  },
  clog: {
    inject: (n) => n.clog([1], [2], 200),
    onRuntimes(probe, nemesis, name) {
      nemesis.clog(name, [probe.peer], 500);
      expect(probe.advance(drainMs).advance(400).latenciesMs).toEqual([]);
      expect(Math.max(...probe.advance().latenciesMs)).toBeGreaterThan(300);
    },
  },
  tcpReset: {
    inject: (n) => n.resetConnections([1], [2]),
    onProgram: (n) => n.resetConnections('app', 'server'),
    onEtcd: 'note',
  },
  tcpClose: {
    inject: (n) => n.closeConnections([1], [2]),
    onProgram: (n) => n.closeConnections('app', 'server'),
    onEtcd: 'note',
  },
  tcpStall: {
    inject: (n) => n.stallConnections([1], [2]),
    onProgram: (n) => n.stallConnections('app', 'server'),
    onEtcd: 'note',
  },
  tcpBlackhole: {
    inject: (n) => n.blackholeConnections([1], [2]),
    onProgram: (n) => n.blackholeConnections('app', 'server', 0),
    onEtcd: 'note',
  },
  tcpForget: {
    inject: (n) => n.forgetConnections([1], [2]),
    onProgram: (n) => n.forgetConnections('app', 'server', 0),
    onEtcd: 'note',
  },
  tcpSegmentation: {
    inject: (n) => n.segmentation([2], 'split'),
    onProgram: (n) => n.segmentation('app', 'split'),
    onEtcd: 'recorded',
  },
  dns: { inject: (n) => n.dns([2], 'slow'), onProgram: (n) => n.dns('app', 'slow'), onEtcd: 'recorded' },
  clockDrift: {
    inject: (n) => n.clockDrift(1, 200_000),
    onRuntimes(probe, nemesis, name) {
      const usual = probe.advance(3000).ticks;
      nemesis.clockDrift(name, 500_000);
      expect(probe.advance(3000).ticks / usual).toBeCloseTo(1.5, 1);
    },
  },
  clockFreeze: {
    inject: (n) => n.freezeClock(1),
    onRuntimes(probe, nemesis, name) {
      nemesis.freezeClock(name);
      expect(probe.advance().ticks).toBe(0);
      expect(probe.count('deliver')).toBeGreaterThan(0);
    },
  },
  clockThaw: {
    before: (n) => n.freezeClock(1),
    inject: (n) => n.thawClock(1),
    onRuntimes(probe, nemesis, name) {
      examples.clockFreeze.onRuntimes(probe, nemesis, name);
      nemesis.thawClock(name);
      expect(probe.advance().ticks).toBeGreaterThan(0);
    },
  },
  // The members read no wall clock. recipes.test.ts shows the effect.
  clockStep: {
    inject: (n) => n.clockStep(2, 1000),
    onEtcd: 'recorded',
    onRuntimes(probe, nemesis, name) {
      const before = probe.system.wallOffsetMs(probe);
      nemesis.clockStep(name, -60_000);
      expect(probe.system.wallOffsetMs(probe.advance()) - before).toBeCloseTo(-60_000, -1);
      expect(probe.ticks).toBeGreaterThan(0);
    },
  },
  disk: {
    inject: (n) => n.inject({ kind: 'disk', member: 2, syncMinNs: 1, syncMeanNs: 0, lyingSync: true }),
    onRuntimes(probe, nemesis, name) {
      nemesis.slowDisk(name, { syncMinMs: 80, syncMeanMs: 1 });
      expect(Math.min(...probe.advance(drainMs).advance().delaysMs('syncDone'))).toBeCloseTo(80, -1);
    },
  },
  diskFaults: {
    inject: (n) => n.diskFaults(2, { lyingSync: true }),
    onRuntimes(probe, nemesis, name) {
      nemesis.diskFaults(name, { syncError: true });
      expect(probe.advance().count('syncDone', { error: diskErrorNames.indexOf('EIO') })).toBeGreaterThan(0);
    },
  },
  diskStall: {
    inject: (n) => n.stallDisk(2),
    onRuntimes(probe, nemesis, name) {
      nemesis.stallDisk(name);
      expect(probe.advance().count('syncDone')).toBe(0);
    },
  },
  diskRelease: {
    before: (n) => n.stallDisk(2),
    inject: (n) => n.releaseDisk(2),
    onRuntimes(probe, nemesis, name) {
      examples.diskStall.onRuntimes(probe, nemesis, name);
      nemesis.releaseDisk(name);
      expect(Math.max(...probe.advance().delaysMs('syncDone'))).toBeGreaterThan(400);
    },
  },
  diskRot: {
    before: crash,
    inject: (n) => n.rotDisk(2),
    after: restart,
    onRuntimes({ disk }, nemesis, name) {
      const contents = (): string[] => disk.durableFiles().map(({ path }) => String(disk.peek(path)));
      nemesis.crash(name, 'keep');
      const before = contents();
      nemesis.rotDisk(name);
      expect(contents().filter((content, i) => content !== before[i]).length).toBe(1);
    },
  },
  diskSwap: {
    before: (n) => n.crash('etcd'),
    inject: (n) => n.swapDisks(1, 2),
    after: restart,
    onRuntimes(probe, nemesis, name) {
      probe.writeMarker();
      for (const machine of [name, probe.peer]) nemesis.crash(machine, 'keep');
      nemesis.swapDisks(name, probe.peer);
      expect([probe.hasMarker(), probe.hasMarker(probe.peer)]).toEqual([false, true]);
    },
  },
  diskWipe: {
    before: crash,
    inject: (n) => n.wipeDisk(2),
    after: restart,
    onRuntimes({ disk }, nemesis, name) {
      nemesis.crash(name, 'keep');
      expect(disk.durableFiles()).not.toEqual([]);
      nemesis.wipeDisk(name);
      expect(disk.durableFiles()).toEqual([]);
    },
  },
  extendFaults: {
    inject: (n) => n.extendFaults(60_000, 'slow'),
    onProgram: (n) => n.extendFaults(1500, 'slow'),
    // These systems have no workload. long_outage.test.ts covers its effect.
    onRuntimes(probe, nemesis) {
      nemesis.extendFaults(1000);
      expect(probe.advance().ticks).toBeGreaterThan(0);
    },
  },
  shortenFaults: {
    inject: (n) => n.shortenFaults(1000),
    onProgram: (n) => n.shortenFaults(1000),
    onRuntimes({ run }, nemesis) {
      nemesis.shortenFaults(1000);
      expect(run.world.faultsEndNs - run.nowNs).toBe(1e9);
    },
  },
  checkMajority: {
    inject: (n) => n.checkMajority([...n.internals.groups.keys()][0] as string, 'paused'),
    onProgram: (n) => n.checkMajority('app', 'paused'),
    onEtcd: 'recorded',
    // It acts only in the recovery phase, which test/sim/run/phases/majority.test.ts covers.
    onRuntimes({ run }, nemesis) {
      const group = run.services[0]?.name as string;
      nemesis.checkMajority(group);
      expect(run.faultSchedule.at(-1)).toMatchObject({ kind: 'checkMajority', group, minority: 'down' });
    },
  },
  continueFaults: {
    inject: (n) => n.inject({ kind: 'continueFaults' }),
    onEtcd: 'recorded',
    onRuntimes({ run: { world } }, nemesis) {
      const { faultsEndNs } = world;
      world.endFaultsEarly();
      expect(world.faultsEndNs).toBeLessThan(faultsEndNs);
      nemesis.inject({ kind: 'continueFaults' });
      world.endFaultsEarly();
      expect(world.faultsEndNs).toBe(faultsEndNs);
    },
  },
  note: {
    inject: (n) => n.note('now'),
    onRuntimes(probe, nemesis) {
      nemesis.note('hello');
      expect(
        probe
          .advance()
          .events('note', {}, 0)
          .map((event) => probe.run.trace.text(event, 0)),
      ).toEqual(['hello']);
    },
  },
  goal: {
    inject: (n) => n.reached('the goal'),
    onRuntimes({ run }, nemesis) {
      nemesis.reached('there');
      expect([...run.world.reachedGoals]).toEqual(['there']);
    },
  },
  failpoint: { inject: (n) => n.failpoint(2, 'raftBeforeSave') },
  disarm: { before: (n) => n.failpoint(2, 'raftBeforeSave', 40), inject: (n) => n.disarmFailpoints([2]) },
  admin: { inject: (n) => n.sendAdmin('moveLeader', 2, 1) },
  flood: { inject: (n) => n.flood(2, 3) },
  switchBug: { before: crash, inject: (n) => n.version(2, ['respond-before-fsync']), after: restart },
  repeat: { inject: (n) => n.repeat([1], [2], 'MsgApp') },
  forge: { inject: (n) => n.forge(1, 2, 'MsgApp', { reaches: 3 }) },
  dropMessage: {
    before: slowAppends,
    inject: (n) => n.inject({ kind: 'dropMessage', ...lastAppend }),
  },
  delayMessage: {
    before: slowAppends,
    inject: (n) => n.inject({ kind: 'delayMessage', ...lastAppend, byNs: 300e6 }),
  },
  electionTimeout: { inject: (n) => n.inject({ kind: 'electionTimeout', member: 2 }) },
  slowClient: {
    before: (n) => n.call(1, { kind: 'watch', key: 'key0' }),
    inject: (n) => n.slowClient(1, true),
  },
  call: { inject: (n) => n.call(1, { kind: 'put', key: 'a', value: 'b' }) },
  hostile: { inject: (n) => n.sendHostile(1, 3) },
  deafClient: { inject: (n) => n.deafClient(1) },
  vanish: { before: (n) => n.partitionClient(1), inject: (n) => n.vanish(1), after: (n) => n.heal() },
  comeBack: {
    before: (n) => n.partitionClient(1),
    inject: (n) => [n.vanish(1), n.comeBack(1), n.call(1, { kind: 'put', key: 'a', value: 'b' })],
  },
  maintain: { inject: (n) => n.inject({ kind: 'maintain', member: 2, task: 'compact' }) },
  restoreSnapshot: {
    before: (n) => n.inject({ kind: 'maintain', member: 1, task: 'saveSnapshot' }),
    inject: (n) => n.inject({ kind: 'restoreSnapshot', bumpRevision: 0 }),
  },
  forceNewCluster: { inject: (n) => n.inject({ kind: 'forceNewCluster', member: 2 }) },
};
