/**
 * Faults of processes: power loss, SIGKILL, SIGTERM, pause and restart.
 *
 * A power loss ends the process at once and leaves of the un-synced writes what `mode` says. SIGTERM ends it when everything is on its disk.
 * SIGKILL ends it at once, and the next one finds in the page cache what a later power loss may still take.
 * A paused process keeps its place: what comes meanwhile is handled when it goes on, in order.
 */
import * as z from 'zod';
import { msg } from '../base/message.ts';
import type { CrashMode, DamageKind } from '../world/disk/faults.ts';
import { type DiskView, fault, flagOf, namesIn, type Target, type VerbHost } from './fault.ts';
import { aMachine, checkArguments, type MachineRef } from './fields.ts';

const crashed = {
  keep: msg('fault/unsynced-kept', 'unsynced writes survive'),
  drop: msg('fault/unsynced-lost', 'unsynced writes are lost'),
  tear: msg('fault/unsynced-torn', 'unsynced writes are torn'),
  random: msg('fault/unsynced-random', 'unsynced writes are kept, lost or torn'),
} as const satisfies Readonly<Record<CrashMode, object>>;

const crashModes = Object.keys(crashed) as CrashMode[];
export const aCrashMode = z.enum(crashModes);

/** Whether a power loss would change the disk. A machine keeps its page cache when its process ends. */
function hasVolatileState(disk: DiskView): boolean {
  return disk.hasUnsynced() || disk.hidesLoss;
}

/** The member that was pointed at, if its process runs or is paused; else 0. */
export function runningOf(target: Target): number {
  return target.kind === 'member' && target.life !== 'down' ? target.member : 0;
}

const crash = fault('crash', { member: aMachine, mode: aCrashMode, closes: z.boolean().optional() })({
  does: 'power loss: the process is gone at once; `mode` decides about un-synced writes. `keep` makes them durable, so it is not SIGKILL: that is `kill`. With `closes`, peers see its connections close',
  apply(world, action, cause) {
    const machine = world.machine(action.member);
    const { disk, isUp, booting } = machine;
    if (action.closes === true) machine.closeStreams();
    if (isUp || booting || hasVolatileState(disk)) machine.crash(action.mode, cause);
  },
  describe: (action, nameOf) =>
    msg('fault/crash', 'crash {machine}, {outcome}', {
      machine: nameOf(action.member),
      outcome: crashed[action.mode],
    }),
  flag: (actions, nameOf) => {
    const [{ mode }] = actions;
    const outcome =
      mode === 'random' ? msg('fault/unsynced-some', 'some unsynced writes survive') : crashed[mode];
    return flagOf(
      msg('fault/crash-flag', 'crash {machines}: {outcome}', { machines: namesIn(actions, nameOf), outcome }),
      msg('fault/crash-short', 'crash {machines}', { machines: namesIn(actions, nameOf) }),
    );
  },
  shrink: (action) =>
    crashModes.slice(0, crashModes.indexOf(action.mode)).map((mode) => ({ ...action, mode })),
  line: (action, literal) =>
    `crash(${action.member}, ${literal(action.mode)}${action.closes === true ? ', true' : ''})`,
  verbs: {
    /** Power loss. For SIGKILL, use `kill`. On a disk that has lied nothing is torn: half of a database that was never durable is a wrong state, not an old one. */
    crash(this: VerbHost, member: MachineRef, mode: CrashMode = 'random', closes = false): void {
      checkArguments('crash', { mode, closes }, { mode: aCrashMode, closes: z.boolean() });
      if (!this.isUp(member) && !hasVolatileState(this.disk(member))) return;
      const whole = this.disk(member).hasLied && mode !== 'keep' ? 'drop' : mode;
      this.inject({ kind: 'crash', member, mode: whole, ...(closes ? { closes } : {}) });
    },
  },
  menu(target) {
    const member = runningOf(target);
    if (member === 0) return [];
    return [
      [
        'power',
        msg('fault/menu-power-loss', 'power loss: unsynced writes are lost'),
        { kind: 'crash', member, mode: 'drop' },
      ],
      [
        'tear',
        msg('fault/menu-tear', 'power loss: unsynced writes are torn'),
        { kind: 'crash', member, mode: 'tear' },
      ],
    ];
  },
});

const restart = fault('restart', { member: aMachine })({
  does: 'starts the process 20 ms later, from what its disk has',
  /** A page cache that hides a loss, and an empty disk, make a member forget what it acknowledged. */
  harms(world, action) {
    const { disk, isUp, booting } = world.machine(action.member);
    if (isUp || booting) return null;
    const kinds: DamageKind[] = [];
    if (disk.hidesLoss) kinds.push('hiddenLoss');
    if (world.diskPolicy(action.member).isWiped?.(action.member) === true) kinds.push('wipe');
    return kinds.length === 0 ? null : { kinds, members: [action.member] };
  },
  apply(world, action) {
    const machine = world.machine(action.member);
    if (!machine.isUp && !machine.booting) machine.scheduleBoot();
  },
  describe: (action, nameOf) => msg('fault/restart', 'restart {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    flagOf(msg('fault/restart-flag', 'restart {machines}', { machines: namesIn(actions, nameOf) })),
  repairs: () => true,
  line: (action) => `restart(${action.member})`,
  verbs: {
    /**
     * Starts a member that is down. False if it must stay down: its disk is empty. If a failed sync left lies in the page cache, the
     * machine is switched off and on before.
     */
    restart(this: VerbHost, member: MachineRef): boolean {
      if (this.isUp(member)) return true;
      if (this.disk(member).hidesLoss) this.inject({ kind: 'crash', member, mode: 'drop' });
      return this.inject({ kind: 'restart', member });
    },
  },
  menu: (target) =>
    target.kind === 'member' && target.life === 'down'
      ? [['restart', msg('fault/menu-start', 'start'), { kind: 'restart', member: target.member }]]
      : [],
});

const pause = fault('pause', { member: aMachine })({
  does: 'the process stops; what comes meanwhile waits. Its disk goes on',
  apply(world, action, cause) {
    const machine = world.machine(action.member);
    if (machine.acceptsSignals && !machine.paused) machine.pause(cause);
  },
  describe: (action, nameOf) => msg('fault/pause', 'pause {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    flagOf(msg('fault/pause-flag', 'pause {machines}', { machines: namesIn(actions, nameOf) })),
  line: (action) => `pause(${action.member})`,
  verbs: {
    pause(this: VerbHost, member: MachineRef): void {
      if (this.isUp(member) && !this.isPaused(member)) this.inject({ kind: 'pause', member });
    },
  },
  menu: (target) =>
    target.kind === 'member' && target.life === 'up'
      ? [['pause', msg('fault/menu-pause', 'pause (SIGSTOP)'), { kind: 'pause', member: target.member }]]
      : [],
});

const resume = fault('resume', { member: aMachine })({
  does: 'the process goes on; what came meanwhile is handled now, in order',
  apply(world, action, cause) {
    const machine = world.machine(action.member);
    if (machine.paused) machine.resume(cause);
  },
  describe: (action, nameOf) => msg('fault/resume', 'resume {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    flagOf(msg('fault/resume-flag', 'resume {machines}', { machines: namesIn(actions, nameOf) })),
  repairs: () => true,
  line: (action) => `resume(${action.member})`,
  verbs: {
    resume(this: VerbHost, member: MachineRef): void {
      if (this.isPaused(member)) this.inject({ kind: 'resume', member });
    },
  },
  menu: (target) =>
    target.kind === 'member' && target.life === 'paused'
      ? [['resume', msg('fault/menu-resume', 'resume'), { kind: 'resume', member: target.member }]]
      : [],
});

const stop = fault('stop', { member: aMachine })({
  does: 'SIGTERM: the process ends when everything is on its disk (row `stopped`)',
  permits: (world, action) => world.machine(action.member).acceptsSignals,
  apply: (world, action, cause) => world.machine(action.member).terminate(cause),
  describe: (action, nameOf) => msg('fault/stop', 'ask {machine} to end', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    flagOf(msg('fault/stop-flag', 'stop {machines}', { machines: namesIn(actions, nameOf) })),
  line: (action) => `stop(${action.member})`,
  verbs: {
    /** Asks the member's process to end (SIGTERM); it does when everything is on its disk. False if it does not run. */
    stop(this: VerbHost, member: MachineRef): boolean {
      return this.inject({ kind: 'stop', member });
    },
  },
  menu(target) {
    const member = runningOf(target);
    return member === 0
      ? []
      : [['stop', msg('fault/menu-stop', 'stop gracefully (SIGTERM)'), { kind: 'stop', member }]];
  },
});

const kill = fault('kill', { member: aMachine })({
  does: 'SIGKILL: un-synced writes stay un-synced',
  permits: (world, action) => world.machine(action.member).acceptsSignals,
  apply: (world, action, cause) => world.machine(action.member).endAtOnce(cause),
  describe: (action, nameOf) => msg('fault/kill', 'kill {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    flagOf(msg('fault/kill-flag', 'kill {machines}', { machines: namesIn(actions, nameOf) })),
  line: (action) => `kill(${action.member})`,
  verbs: {
    /** Ends the member's process at once; its machine goes on. False if it does not run. */
    kill(this: VerbHost, member: MachineRef): boolean {
      return this.inject({ kind: 'kill', member });
    },
  },
  menu: (target) => {
    const member = runningOf(target);
    return member === 0
      ? []
      : [
          [
            'kill',
            msg('fault/menu-kill', 'kill (SIGKILL): the page cache survives'),
            { kind: 'kill', member },
          ],
        ];
  },
});

/** In the order in which lists of all kinds name them. */
export const lifeFaults = [crash, restart, pause, resume] as const;
export const endFaults = [stop, kill] as const;
