/**
 * Faults of processes: their lives (crash, stop, pause), the program that they run, and what a person with etcdctl asks of the cluster.
 *
 * A power loss ends the process at once and leaves of the un-synced writes what `mode` says. SIGTERM ends it when everything is on its disk.
 * SIGKILL ends it at once, and the next one finds in the page cache what a later power loss may still take.
 * A paused process keeps its place: what comes meanwhile is handled when it goes on, in order. A failpoint is a power loss at a named place
 * in the program.
 */
import type { BugId } from '../../core/bugs.ts';
import type { CrashMode, DamageKind } from '../world/disk/faults.ts';
import {
  aMember,
  aText,
  boolean,
  fault,
  type Field,
  flagText,
  integer,
  namesIn,
  type Nemesis,
  oneOf,
  optional,
  type Target,
} from './fault.ts';

const crashed = {
  keep: { said: 'unsynced writes survive', flag: 'unsynced writes survive' },
  drop: { said: 'unsynced writes are lost', flag: 'unsynced writes are lost' },
  tear: { said: 'unsynced writes are torn', flag: 'unsynced writes are torn' },
  random: { said: 'unsynced writes are kept, lost or torn', flag: 'some unsynced writes survive' },
} as const satisfies Readonly<Record<CrashMode, object>>;

const crashModes = Object.keys(crashed) as CrashMode[];

/** The member that was pointed at, if its process runs or is paused; else 0. */
function runningOf(target: Target): number {
  return target.kind === 'member' && target.life !== 'down' ? target.member : 0;
}

const crash = fault('crash', { member: aMember, mode: oneOf(...crashModes), closes: optional(boolean) })({
  does: 'power loss: the process is gone at once; `mode` decides about un-synced writes. With `closes` its machine lives on, and tells who watches there at once',
  act(world, action, cause) {
    const machine = world.machine(action.member);
    const { disk, isUp, booting } = machine;
    if (action.closes === true) machine.closeStreams?.();
    // A machine whose process has stopped by itself still has a page cache to lose.
    if (isUp || booting || disk.hasUnsynced() || disk.hidesLoss) machine.crash(action.mode, cause);
  },
  sentence: (action, nameOf) => `crash ${nameOf(action.member)}, ${crashed[action.mode].said}`,
  flag: (actions) => {
    const short = `crash ${namesIn(actions)}`;
    return { long: `${short}: ${crashed[actions[0].mode].flag}`, short };
  },
  milder: (action) =>
    crashModes.slice(0, crashModes.indexOf(action.mode)).map((mode) => ({ ...action, mode })),
  line: (action, literal) =>
    `crash(${action.member}, ${literal(action.mode)}${action.closes === true ? ', true' : ''})`,
  verbs: {
    /** On a disk that has lied nothing is torn: half of a database that was never durable is a wrong state, not an old one. */
    crash(this: Nemesis, member: number, mode: CrashMode = 'random', closes = false): void {
      if (!this.isUp(member)) return;
      const whole = this.disk(member).hasLied && mode !== 'keep' ? 'drop' : mode;
      this.intervene({ kind: 'crash', member, mode: whole, ...(closes ? { closes } : {}) });
    },
  },
  menu(target) {
    const member = runningOf(target);
    if (member === 0) return [];
    return [
      [
        'crash',
        'crash: the process ends, the page cache survives',
        { kind: 'crash', member, mode: 'keep', closes: true },
      ],
      ['power', 'power loss: unsynced writes are lost', { kind: 'crash', member, mode: 'drop' }],
      ['tear', 'power loss: unsynced writes are torn', { kind: 'crash', member, mode: 'tear' }],
    ];
  },
});

const restart = fault('restart', { member: aMember })({
  does: 'starts the process 20 ms later, from what its disk has',
  /** A page cache that hides a loss, and an empty disk, make a member forget what it acknowledged. */
  harms(world, action) {
    const { disk, isUp, booting } = world.machine(action.member);
    if (isUp || booting) return null;
    const kinds: DamageKind[] = [];
    if (disk.hidesLoss) kinds.push('hiddenLoss');
    if (world.isWiped(action.member)) kinds.push('wipe');
    return kinds.length === 0 ? null : { kinds, members: [action.member] };
  },
  act(world, action) {
    const machine = world.machine(action.member);
    if (!machine.isUp && !machine.booting) machine.scheduleBoot();
  },
  sentence: (action, nameOf) => `restart ${nameOf(action.member)}`,
  flag: (actions) => flagText(`restart ${namesIn(actions)}`),
  repairs: () => true,
  line: (action) => `restart(${action.member})`,
  verbs: {
    /**
     * Starts a member that is down. False if it must stay down: its disk is empty. If a failed sync left lies in the page cache, the
     * machine is switched off and on before.
     */
    restart(this: Nemesis, member: number): boolean {
      if (this.isUp(member)) return true;
      if (this.disk(member).hidesLoss) this.intervene({ kind: 'crash', member, mode: 'drop' });
      return this.intervene({ kind: 'restart', member });
    },
  },
  menu: (target) =>
    target.kind === 'member' && target.life === 'down'
      ? [['restart', 'start', { kind: 'restart', member: target.member }]]
      : [],
});

const pause = fault('pause', { member: aMember })({
  does: 'the process stops; what comes meanwhile waits. Its disk goes on',
  act(world, action, cause) {
    const machine = world.machine(action.member);
    if (machine.isUp && !machine.paused) machine.pause(cause);
  },
  sentence: (action, nameOf) => `pause ${nameOf(action.member)}`,
  flag: (actions) => flagText(`pause ${namesIn(actions)}`),
  line: (action) => `pause(${action.member})`,
  verbs: {
    pause(this: Nemesis, member: number): void {
      if (this.isUp(member) && !this.isPaused(member)) this.intervene({ kind: 'pause', member });
    },
  },
  menu: (target) =>
    target.kind === 'member' && target.life === 'up'
      ? [['pause', 'pause (SIGSTOP)', { kind: 'pause', member: target.member }]]
      : [],
});

const resume = fault('resume', { member: aMember })({
  does: 'the process goes on; what came meanwhile is handled now, in order',
  act(world, action, cause) {
    const machine = world.machine(action.member);
    if (machine.paused) machine.resume(cause);
  },
  sentence: (action, nameOf) => `resume ${nameOf(action.member)}`,
  flag: (actions) => flagText(`resume ${namesIn(actions)}`),
  repairs: () => true,
  line: (action) => `resume(${action.member})`,
  verbs: {
    resume(this: Nemesis, member: number): void {
      if (this.isPaused(member)) this.intervene({ kind: 'resume', member });
    },
  },
  menu: (target) =>
    target.kind === 'member' && target.life === 'paused'
      ? [['resume', 'resume', { kind: 'resume', member: target.member }]]
      : [],
});

const stop = fault('stop', { member: aMember })({
  does: 'SIGTERM: the process ends when everything is on its disk (row `stopped`)',
  permits: (world, action) => world.machine(action.member).isUp,
  act: (world, action, cause) => world.machine(action.member).terminate(cause),
  sentence: (action, nameOf) => `ask ${nameOf(action.member)} to end`,
  flag: (actions) => flagText(`stop ${namesIn(actions)}`),
  line: (action) => `stop(${action.member})`,
  verbs: {
    /** Asks the member's process to end (SIGTERM); it does when everything is on its disk. False if it does not run. */
    stop(this: Nemesis, member: number): boolean {
      return this.intervene({ kind: 'stop', member });
    },
  },
  menu(target) {
    const member = runningOf(target);
    return member === 0 ? [] : [['stop', 'stop gracefully (SIGTERM)', { kind: 'stop', member }]];
  },
});

const kill = fault('kill', { member: aMember })({
  needsEtcd: true,
  does: 'SIGKILL: un-synced writes stay un-synced',
  permits: (world, action) => world.machine(action.member).isUp,
  act: (world, action, cause) => world.machine(action.member).endAtOnce(cause),
  sentence: (action, nameOf) => `kill ${nameOf(action.member)}`,
  flag: (actions) => flagText(`kill ${namesIn(actions)}`),
  line: (action) => `kill(${action.member})`,
  verbs: {
    /** Ends the member's process at once; its machine goes on. False if it does not run. */
    kill(this: Nemesis, member: number): boolean {
      return this.intervene({ kind: 'kill', member });
    },
  },
});

const failpoint = fault('failpoint', { member: aMember, site: aText, skip: integer(0) })({
  needsEtcd: true,
  does: 'the process ends, with power lost, at its next pass of a place but so many',
  permits: (world, action) => world.hasFailpoint(action.site),
  act: (world, action) => world.machine(action.member).failpoints.arm(action.site, action.skip),
  sentence: (action, nameOf) =>
    `crash ${nameOf(action.member)} at ${action.site}, ${action.skip === 0 ? 'the next time' : `after passing it ${action.skip} times`}`,
  flag: (actions) => {
    const [{ site, skip }] = actions;
    const after = skip > 0 ? ` after passing it ${skip} times` : '';
    return {
      long: `power of ${namesIn(actions)} fails at ${site}${after}`,
      short: `failpoint ${namesIn(actions)}`,
    };
  },
  milder: (action) => (action.skip === 0 ? [] : [{ ...action, skip: 0 }]),
  line: (action, literal) => `failpoint(${action.member}, ${literal(action.site)}, ${action.skip})`,
  verbs: {
    /** Lets the member end, with power lost, when it has passed this place `skip` times more (names: `failpointSites`). */
    failpoint(this: Nemesis, member: number, site: string, skip = 0): boolean {
      return this.intervene({ kind: 'failpoint', member, site, skip });
    },
  },
});

const disarm = fault('disarm', { member: aMember })({
  needsEtcd: true,
  does: 'what is armed of a member and has not ended it does not any more',
  permits: (world, action) => world.machine(action.member).failpoints.isArmed,
  act: (world, action) => world.machine(action.member).failpoints.disarm(),
  sentence: (action, nameOf) => `let ${nameOf(action.member)} pass every failpoint again`,
  flag: (actions) => ({
    long: `failpoints of ${namesIn(actions)} are armed no more`,
    short: `disarm ${namesIn(actions)}`,
  }),
  repairs: () => true,
  line: (action) => `disarmFailpoints([${action.member}])`,
});

const requests = {
  addMember: { ask: (name: string) => `add ${name} as a member`, flag: 'add' },
  addLearner: { ask: (name: string) => `add ${name} as a learner`, flag: 'add as a learner' },
  removeMember: { ask: (name: string) => `remove ${name}`, flag: 'remove' },
  promoteMember: { ask: (name: string) => `promote ${name}`, flag: 'promote' },
  moveLeader: { ask: (name: string) => `hand the lead to ${name}`, flag: 'make leader' },
} as const;

const admin = fault('admin', {
  via: aMember,
  request: oneOf(...(Object.keys(requests) as (keyof typeof requests)[])),
  member: aMember,
})({
  needsEtcd: true,
  does: 'a member is asked to change the cluster',
  permits: (world, action) => world.machine(action.via).serves,
  act: (world, action, cause) => world.changeCluster(action.via, action.request, action.member, cause),
  sentence: (action, nameOf) =>
    `ask ${nameOf(action.via)} to ${requests[action.request].ask(nameOf(action.member))}`,
  flag: ([{ via, request, member }]) => {
    const words = `${requests[request].flag} n${member}`;
    const whole = request === 'addLearner' ? `add n${member} as a learner` : words;
    return { long: `n${via} is asked to ${whole}`, short: words };
  },
  line: (action, literal) => `ask(${literal(action.request)}, ${action.member}, ${action.via})`,
  menu(target) {
    const member = runningOf(target);
    if (member === 0) return [];
    return [['lead', 'make it the leader', { kind: 'admin', via: member, request: 'moveLeader', member }]];
  },
});

const floodMax = 1000;

const flood = fault('flood', { member: aMember, count: integer(1, floodMax) })({
  needsEtcd: true,
  does: 'a member is asked so many things at once that go through the log and change nothing: a leader that is cut off gets a long tail that nobody else has',
  permits: (world, action) => world.machine(action.member).serves,
  act: (world, action, cause) => world.flood(action.member, action.count, cause),
  sentence: (action, nameOf) => `flood ${nameOf(action.member)} with ${action.count} proposals`,
  flag: ([{ member, count }]) => ({
    long: `flood n${member} with ${count} proposals`,
    short: `flood n${member}`,
  }),
  milder: (action) => (action.count > 1 ? [{ ...action, count: Math.floor(action.count / 2) }] : []),
  line: ({ member, count }) => `flood(${member}, ${count})`,
  verbs: {
    /** The member is asked for so many entries that change nothing. False if it can't be asked now. */
    flood(this: Nemesis, member: number, count: number): boolean {
      return this.intervene({ kind: 'flood', member, count });
    },
  },
});

const bug: Field<string> = {
  expects: (value, run) => (typeof value === 'string' && run.isBug(value) ? null : 'the id of a planted bug'),
};

const switchBug = fault('switchBug', { member: aMember, bug, on: boolean })({
  needsEtcd: true,
  does: "from its next start on a member's program has a planted bug, or has it no more: another version",
  permits: (world, action) => world.machine(action.member).hasBug(action.bug) !== action.on,
  act: (world, action) => world.machine(action.member).switchBug(action.bug, action.on),
  sentence: (action, nameOf) =>
    `${nameOf(action.member)} runs ${action.on ? 'with' : 'without'} the planted bug ${action.bug} from its next start on`,
  flag: ([action]) => {
    const words = `${action.on ? 'with' : 'without'} ${action.bug}`;
    return {
      long: `n${action.member} runs ${words} from its next start on`,
      short: `n${action.member} ${words}`,
    };
  },
  line: () => null,
  verbs: {
    /**
     * Which program the member runs from its next start on: one with exactly these planted bugs. Members with different ones are a
     * cluster of mixed versions.
     */
    version(this: Nemesis, member: number, bugs: readonly BugId[]): void {
      const now = this.bugsOf(member);
      const switchTo = (each: BugId, on: boolean): void => {
        this.intervene({ kind: 'switchBug', member, bug: each, on });
      };
      for (const each of now) if (!bugs.includes(each)) switchTo(each, false);
      for (const each of bugs) if (!now.includes(each)) switchTo(each, true);
    },
  },
});

/** In the order in which lists of all kinds name them. */
export const lifeFaults = [crash, restart, pause, resume] as const;
export const endFaults = [stop, kill] as const;
export const programFaults = [failpoint, disarm, admin, flood, switchBug] as const;
