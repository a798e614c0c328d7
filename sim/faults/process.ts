/**
 * Process faults:
 *
 * - Power loss ends the process at once. `mode` decides which unsynced writes survive.
 * - SIGTERM asks the process to exit. If it is still running after its grace period, it is killed.
 * - SIGKILL ends the process at once. The page cache survives, so the next process sees unsynced writes that
 *   a later power loss can still drop.
 * - A pause queues the process's events. They are handled when it resumes.
 * - An upgrade is SIGTERM, followed by a start of another version on the same disk.
 *
 * All but a power loss can name one `process`. Without that, they hit all processes of the machine.
 */
import * as z from 'zod';
import { msg } from '../base/message.ts';
import type { CrashMode, DamageKind } from '../world/disk/faults.ts';
import {
  type AnyAction,
  type DiskView,
  fault,
  faultLabel,
  type FaultWorld,
  type Machine,
  type MenuTarget,
  type NameOf,
  namesIn,
  type ProcessTarget,
  type VerbHost,
} from './fault.ts';
import { aMachine, checkArguments, type MachineRef } from './fields.ts';

/** The longest time between SIGTERM and SIGKILL that a process can be given. */
export const graceMsMax = 600_000;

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

const processFields = { member: aMachine, process: z.string().optional() };

interface ProcessAction {
  readonly member: number;
  readonly process?: string;
}

function targetOf(world: FaultWorld, { member, process }: ProcessAction): ProcessTarget {
  return world.machine(member).target(process);
}

/** Describes the problem if the machine, which is called `name`, has no such process. */
export function findUnknownProcess(
  { processNames }: Machine,
  process: string | undefined,
  name: string,
): string | undefined {
  if (process === undefined || processNames.includes(process.replace(/#\d+$/, ''))) return undefined;
  const fix =
    processNames.length > 1 ? `use ${processNames.join(', ')}` : 'it runs only one, so leave the name out';
  return `${name} has no process "${process}": ${fix}.`;
}

function findProblem(
  world: FaultWorld,
  { member, process }: ProcessAction,
  nameOf: NameOf,
): string | undefined {
  return findUnknownProcess(world.machine(member), process, nameOf(member));
}

/** Formats the targets of faults: `api-1 app-2/worker`. */
function targetNames(actions: readonly ProcessAction[], nameOf: NameOf): string {
  const names = actions.map(({ member, process }) =>
    process === undefined ? nameOf(member) : `${nameOf(member)}/${process}`,
  );
  return [...new Set(names)].join(' ');
}

/** Returns the `line` of a fault whose method takes a machine and optionally a process. */
function lineOf(method: string) {
  return ({ member, process }: ProcessAction, literal: (value: unknown) => string): string =>
    `${method}(${member}${process === undefined ? '' : `, ${literal(process)}`})`;
}

function named(process: string | undefined): { readonly process?: string } {
  return process === undefined ? {} : { process };
}

const crash = fault('crash', { member: aMachine, mode: aCrashMode, closes: z.boolean().optional() })({
  does: 'power loss: the process ends at once, and `mode` decides which unsynced writes survive. `keep` makes them all durable, unlike SIGKILL (`kill`). With `closes`, peers see the connections close',
  family: 'crash',
  whyNotDrawn: null,
  ends: ['pause'],
  hasEffect(world, { member }) {
    const { disk, isUp, booting } = world.machine(member);
    return isUp || booting || hasVolatileState(disk);
  },
  // A database relies on the order of its syncs. If only some of them were kept, it is corrupt.
  replicaDamage: (world, { member, mode }) =>
    world.machine(member).disk.hasLied && (mode === 'tear' || mode === 'random')
      ? { kinds: ['stateRot'], members: [member] }
      : null,
  apply(world, action, cause) {
    const machine = world.machine(action.member);
    if (action.closes === true) machine.closeStreams();
    machine.crash(action.mode, cause);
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
  parameters: { crash: ['member', 'mode', 'closes'] },
  nemesisMethods: {
    crash(this: VerbHost, member: MachineRef, mode: CrashMode = 'random', closes = false): void {
      checkArguments('crash', { mode, closes }, { mode: aCrashMode, closes: z.boolean() });
      const isDrawn = mode === 'random' || (mode === 'tear' && this.origin === 'drawn');
      const whole = this.disk(member).hasLied && isDrawn ? 'drop' : mode;
      this.inject({ kind: 'crash', member, mode: whole, ...(closes ? { closes } : {}) });
    },
  },
  menu(target) {
    const member = runningOf(target);
    if (member === 0) return [];
    return [
      [
        'power',
        msg('fault/menu-power-loss', 'crash: power loss, unsynced writes are lost'),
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

/** Whether a restart would start a process: one that is down, or that is handling or about to get SIGTERM. */
export function canRestart(world: Pick<FaultWorld, 'machine' | 'deferred'>, action: ProcessAction): boolean {
  const stops = (each: AnyAction): boolean =>
    each.kind === 'stop' && Reflect.get(each, 'member') === action.member;
  return world.machine(action.member).target(action.process).canStart || world.deferred.some(stops);
}

const restart = fault(
  'restart',
  processFields,
)({
  does: 'starts the process 20 ms later, from the contents of its disk. A process that is handling SIGTERM exits first',
  family: null,
  whyNotDrawn: null,
  ends: ['crash', 'kill', 'stop'],
  findProblem,
  hasEffect: canRestart,
  /**
   * Reports the damage that this restart would cause. A member has lost acknowledged data if it starts on a
   * wiped disk, or on a page cache that still serves data from a failed sync.
   */
  replicaDamage(world, action) {
    const { disk, isUp, booting } = world.machine(action.member);
    if (isUp || booting) return null;
    const kinds: DamageKind[] = [];
    if (disk.hidesLoss) kinds.push('hiddenLoss');
    if (world.diskPolicy(action.member).isWiped?.(action.member) === true) kinds.push('wipe');
    return kinds.length === 0 ? null : { kinds, members: [action.member] };
  },
  apply(world, action) {
    const target = targetOf(world, action);
    if (target.canStart) target.scheduleBoot();
  },
  describe: (action, nameOf) =>
    msg('fault/restart', 'restart {machine}', { machine: targetNames([action], nameOf) }),
  flag: (actions, nameOf) =>
    faultLabel(msg('fault/restart-flag', 'restart {machines}', { machines: targetNames(actions, nameOf) })),
  repairs: () => true,
  line: lineOf('restart'),
  parameters: { restart: ['member', 'process'] },
  nemesisMethods: {
    restart(this: VerbHost, member: MachineRef, process?: string): boolean {
      if (!this.isUp(member) && this.disk(member).hidesLoss)
        this.inject({ kind: 'crash', member, mode: 'drop' });
      return this.inject({ kind: 'restart', member, ...named(process) });
    },
  },
  menu: (target) =>
    target.kind === 'member' && target.life === 'down'
      ? [['restart', msg('fault/menu-start', 'start'), { kind: 'restart', member: target.member }]]
      : [],
});

const pause = fault(
  'pause',
  processFields,
)({
  does: 'pauses the process and queues its events. Its disk keeps working',
  family: 'pause',
  whyNotDrawn: null,
  findProblem,
  waitsForTurn: true,
  whyImpossible: (world, action, nameOf) =>
    targetOf(world, action).acceptsSignals
      ? undefined
      : msg('fault/not-running', '{machine} is not running', { machine: targetNames([action], nameOf) }),
  hasEffect: (world, action) => !targetOf(world, action).paused,
  apply: (world, action, cause) => targetOf(world, action).pause(cause),
  describe: (action, nameOf) =>
    msg('fault/pause', 'pause {machine}', { machine: targetNames([action], nameOf) }),
  flag: (actions, nameOf) =>
    faultLabel(msg('fault/pause-flag', 'pause {machines}', { machines: targetNames(actions, nameOf) })),
  line: lineOf('pause'),
  parameters: { pause: ['member', 'process'] },
  nemesisMethods: {
    pause(this: VerbHost, member: MachineRef, process?: string): void {
      this.inject({ kind: 'pause', member, ...named(process) });
    },
  },
  menu: (target) =>
    target.kind === 'member' && target.life === 'up'
      ? [['pause', msg('fault/menu-pause', 'pause (SIGSTOP)'), { kind: 'pause', member: target.member }]]
      : [],
});

const resume = fault(
  'resume',
  processFields,
)({
  does: 'resumes the process, which handles the queued events',
  family: null,
  whyNotDrawn: null,
  ends: ['pause'],
  findProblem,
  waitsForTurn: true,
  hasEffect: (world, action) => targetOf(world, action).paused,
  apply: (world, action, cause) => targetOf(world, action).resume(cause),
  describe: (action, nameOf) =>
    msg('fault/resume', 'resume {machine}', { machine: targetNames([action], nameOf) }),
  flag: (actions, nameOf) =>
    faultLabel(msg('fault/resume-flag', 'resume {machines}', { machines: targetNames(actions, nameOf) })),
  repairs: () => true,
  line: lineOf('resume'),
  parameters: { resume: ['member', 'process'] },
  nemesisMethods: {
    resume(this: VerbHost, member: MachineRef, process?: string): void {
      this.inject({ kind: 'resume', member, ...named(process) });
    },
  },
  menu: (target) =>
    target.kind === 'member' && target.life === 'paused'
      ? [['resume', msg('fault/menu-resume', 'resume'), { kind: 'resume', member: target.member }]]
      : [],
});

const stop = fault(
  'stop',
  processFields,
)({
  does: 'SIGTERM, and SIGKILL if the process outlives its grace period',
  family: 'stop',
  whyNotDrawn: null,
  ends: ['pause'],
  findProblem,
  waitsForTurn: true,
  hasEffect: (world, action) => targetOf(world, action).acceptsSignals,
  apply: (world, action, cause) => targetOf(world, action).terminate(cause),
  describe: (action, nameOf) =>
    msg('fault/stop', 'stop {machine} gracefully', { machine: targetNames([action], nameOf) }),
  flag: (actions, nameOf) =>
    faultLabel(msg('fault/stop-flag', 'stop {machines}', { machines: targetNames(actions, nameOf) })),
  line: lineOf('stop'),
  parameters: { stop: ['member', 'process'] },
  nemesisMethods: {
    stop(this: VerbHost, member: MachineRef, process?: string): boolean {
      return this.inject({ kind: 'stop', member, ...named(process) });
    },
  },
  menu(target) {
    const member = runningOf(target);
    return member === 0
      ? []
      : [['stop', msg('fault/menu-stop', 'stop gracefully (SIGTERM)'), { kind: 'stop', member }]];
  },
});

const kill = fault(
  'kill',
  processFields,
)({
  does: 'SIGKILL: unsynced writes stay in the page cache',
  family: 'kill',
  whyNotDrawn: null,
  ends: ['pause'],
  findProblem,
  hasEffect: (world, action) => targetOf(world, action).acceptsSignals,
  apply: (world, action, cause) => targetOf(world, action).kill(cause),
  describe: (action, nameOf) =>
    msg('fault/kill', 'kill {machine}', { machine: targetNames([action], nameOf) }),
  flag: (actions, nameOf) =>
    faultLabel(msg('fault/kill-flag', 'kill {machines}', { machines: targetNames(actions, nameOf) })),
  line: lineOf('kill'),
  parameters: { kill: ['member', 'process'] },
  nemesisMethods: {
    kill(this: VerbHost, member: MachineRef, process?: string): boolean {
      return this.inject({ kind: 'kill', member, ...named(process) });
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

const upgrade = fault('upgrade', { ...processFields, version: z.string() })({
  does: 'installs another of the `versions` of a process, and restarts the process gracefully if it is running',
  family: 'upgrade',
  whyNotDrawn: null,
  waitsForTurn: true,
  findProblem(world, action, nameOf) {
    const { versions } = targetOf(world, action);
    const fix = versions.length > 0 ? `use ${versions.join(', ')}` : 'declare its versions with versions()';
    return (
      findProblem(world, action, nameOf) ??
      (versions.includes(action.version)
        ? undefined
        : `${targetNames([action], nameOf)} has no version "${action.version}": ${fix}.`)
    );
  },
  apply: (world, action, cause) => targetOf(world, action).upgrade?.(action.version, cause),
  describe: (action, nameOf) =>
    msg('fault/upgrade', 'switch {machine} to {version}', {
      machine: targetNames([action], nameOf),
      version: action.version,
    }),
  flag: (actions, nameOf) =>
    faultLabel(
      msg('fault/upgrade-flag', '{machines} to {version}', {
        machines: targetNames(actions, nameOf),
        version: actions[0].version,
      }),
    ),
  line: ({ member, version, process }, literal) =>
    `upgrade(${member}, ${literal(version)}${process === undefined ? '' : `, ${literal(process)}`})`,
  parameters: { upgrade: ['member', 'version', 'process'] },
  nemesisMethods: {
    upgrade(this: VerbHost, member: MachineRef, version: string, process?: string): void {
      this.inject({ kind: 'upgrade', member, ...named(process), version });
    },
  },
});

/** The nemesis methods of the process faults. */
export interface ProcessFaultMethods {
  /**
   * Simulates a power loss. For SIGKILL, use `kill`. `mode` decides which unsynced writes survive (default
   * 'random'). If `closes` is true, peers see the machine's connections close.
   *
   * If the disk has reported a sync as successful without persisting it, 'random' means 'drop', which
   * leaves a stale database. 'tear' leaves a corrupt one.
   */
  crash(member: MachineRef, mode?: CrashMode, closes?: boolean): void;
  /**
   * Starts a machine that is down, or one that is handling SIGTERM once it has exited. If its page cache
   * still serves data from a failed sync, the machine is power-cycled first. Returns false if it is running:
   * to reboot it, use `bounce`.
   */
  restart(member: MachineRef, process?: string): boolean;
  /** Pauses a running process until `resume`, like SIGSTOP. Its disk keeps working. */
  pause(member: MachineRef, process?: string): void;
  /** Resumes a paused process, which then handles its queued events. */
  resume(member: MachineRef, process?: string): void;
  /**
   * Sends SIGTERM, and SIGKILL if the process outlives its grace period. It then stays down until `restart`.
   * Returns false if it is not running.
   */
  stop(member: MachineRef, process?: string): boolean;
  /**
   * Sends SIGKILL: the process ends at once and the machine keeps running. Returns false if the process is
   * not running.
   */
  kill(member: MachineRef, process?: string): boolean;
  /**
   * Installs another of the machine's `versions`, newer or older. A running process gets SIGTERM, and that
   * version starts once it has exited. Throws UsageError if there is no such version.
   */
  upgrade(member: MachineRef, version: string, process?: string): void;
}

/**
 * The process faults. They are split into two lists, `lifeFaults` and `endFaults`, so that `genericFaults`
 * can put the network faults between them.
 */
export const lifeFaults = [crash, restart, pause, resume] as const;
export const endFaults = [stop, kill, upgrade] as const;
