/**
 * Process faults:
 *
 * - Power loss ends the process at once. `mode` decides which unsynced writes survive.
 * - SIGTERM ends the process after it has synced everything.
 * - SIGKILL ends the process at once. The page cache survives, so the next process sees unsynced writes that
 *   a later power loss can still drop.
 * - A pause queues the process's events. They are handled in order when it resumes.
 */
import * as z from 'zod';
import { msg } from '../base/message.ts';
import type { CrashMode, DamageKind } from '../world/disk/faults.ts';
import { type DiskView, fault, faultLabel, namesIn, type MenuTarget, type VerbHost } from './fault.ts';
import { aMachine, checkArguments, type MachineRef } from './fields.ts';

const crashModeDescriptions = {
  keep: msg('fault/unsynced-kept', 'unsynced writes survive'),
  drop: msg('fault/unsynced-lost', 'unsynced writes are lost'),
  tear: msg('fault/unsynced-torn', 'unsynced writes are torn'),
  random: msg('fault/unsynced-random', 'unsynced writes are kept, lost or torn'),
} as const satisfies Readonly<Record<CrashMode, object>>;

const crashModes = Object.keys(crashModeDescriptions) as CrashMode[];
export const aCrashMode = z.enum(crashModes);

/**
 * Whether a power loss would change what the disk returns. That can be so even while the process is down,
 * because the machine keeps its page cache.
 */
function hasVolatileState(disk: DiskView): boolean {
  return disk.hasUnsynced() || disk.hidesLoss;
}

/** Returns the member that is selected in the viewer if its process is running or paused, and 0 otherwise. */
export function runningOf(target: MenuTarget): number {
  return target.kind === 'member' && target.life !== 'down' ? target.member : 0;
}

const crash = fault('crash', { member: aMachine, mode: aCrashMode, closes: z.boolean().optional() })({
  does: 'power loss: the process ends at once, and `mode` decides which unsynced writes survive. `keep` makes them all durable, unlike SIGKILL (`kill`). With `closes`, peers see the connections close',
  ends: ['pause'],
  apply(world, action, cause) {
    const machine = world.machine(action.member);
    const { disk, isUp, booting } = machine;
    if (action.closes === true) machine.closeStreams();
    if (isUp || booting || hasVolatileState(disk)) machine.crash(action.mode, cause);
  },
  describe: (action, nameOf) =>
    msg('fault/crash', 'crash {machine}, {outcome}', {
      machine: nameOf(action.member),
      outcome: crashModeDescriptions[action.mode],
    }),
  flag: (actions, nameOf) => {
    const [{ mode }] = actions;
    const outcome =
      mode === 'random'
        ? msg('fault/unsynced-some', 'some unsynced writes survive')
        : crashModeDescriptions[mode];
    return faultLabel(
      msg('fault/crash-flag', 'crash {machines}: {outcome}', { machines: namesIn(actions, nameOf), outcome }),
      msg('fault/crash-short', 'crash {machines}', { machines: namesIn(actions, nameOf) }),
    );
  },
  shrink: (action) =>
    crashModes.slice(0, crashModes.indexOf(action.mode)).map((mode) => ({ ...action, mode })),
  line: (action, literal) =>
    `crash(${action.member}, ${literal(action.mode)}${action.closes === true ? ', true' : ''})`,
  verbs: {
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
  does: 'starts the process 20 ms later, from the contents of its disk',
  ends: ['crash', 'kill', 'stop'],
  /**
   * Reports the damage that this restart would cause. A member has lost acknowledged data if it starts on a
   * wiped disk, or on a page cache that still serves data from a failed sync.
   */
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
    faultLabel(msg('fault/restart-flag', 'restart {machines}', { machines: namesIn(actions, nameOf) })),
  repairs: () => true,
  line: (action) => `restart(${action.member})`,
  verbs: {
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
  does: 'pauses the process and queues its events. Its disk keeps working',
  waitsForTurn: true,
  apply(world, action, cause) {
    const machine = world.machine(action.member);
    if (machine.acceptsSignals && !machine.paused) machine.pause(cause);
  },
  describe: (action, nameOf) => msg('fault/pause', 'pause {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    faultLabel(msg('fault/pause-flag', 'pause {machines}', { machines: namesIn(actions, nameOf) })),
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
  does: 'resumes the process, which handles the queued events in order',
  ends: ['pause'],
  waitsForTurn: true,
  apply(world, action, cause) {
    const machine = world.machine(action.member);
    if (machine.paused) machine.resume(cause);
  },
  describe: (action, nameOf) => msg('fault/resume', 'resume {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    faultLabel(msg('fault/resume-flag', 'resume {machines}', { machines: namesIn(actions, nameOf) })),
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
  does: 'SIGTERM: the process exits after syncing everything (trace event `stopped`)',
  ends: ['pause'],
  waitsForTurn: true,
  permits: (world, action) => world.machine(action.member).acceptsSignals,
  apply: (world, action, cause) => world.machine(action.member).terminate(cause),
  describe: (action, nameOf) =>
    msg('fault/stop', 'stop {machine} gracefully', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    faultLabel(msg('fault/stop-flag', 'stop {machines}', { machines: namesIn(actions, nameOf) })),
  line: (action) => `stop(${action.member})`,
  verbs: {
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
  does: 'SIGKILL: unsynced writes stay in the page cache',
  ends: ['pause'],
  permits: (world, action) => world.machine(action.member).acceptsSignals,
  apply: (world, action, cause) => world.machine(action.member).kill(cause),
  describe: (action, nameOf) => msg('fault/kill', 'kill {machine}', { machine: nameOf(action.member) }),
  flag: (actions, nameOf) =>
    faultLabel(msg('fault/kill-flag', 'kill {machines}', { machines: namesIn(actions, nameOf) })),
  line: (action) => `kill(${action.member})`,
  verbs: {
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

/**
 * The process faults. They are split into two lists, `lifeFaults` and `endFaults`, so that `genericFaults`
 * can put the network faults between them.
 */
export const lifeFaults = [crash, restart, pause, resume] as const;
export const endFaults = [stop, kill] as const;
