/**
 * The only way in which faults enter a world.
 *
 *     validate -> possible? -> any effect? -> if drawn: survivable? -> record -> trace -> apply
 *
 * A fault that is skipped (see `FaultOrigin`) is not recorded, so a replay never sees it. A fault that is
 * injected at an I/O boundary is recorded with that boundary as its trigger (see faults/trigger.ts).
 */
import { UsageError } from '../../base/input.ts';
import type { Lane } from '../../base/lane.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { sortedJson } from '../../base/sorted_json.ts';
import type { VirtualDisk } from '../../world/disk/disk.ts';
import type { Resolver } from '../../world/dns.ts';
import type { RandomStream } from '../../world/random.ts';
import type { TcpNetwork } from '../../world/tcp.ts';
import type { Heartbeats } from '../../world/heartbeats.ts';
import type { Timeouts } from '../../world/timeouts.ts';
import type { LinkParameters, VirtualNetwork } from '../../world/network.ts';
import {
  type AnyAction,
  type AnyFaultType,
  type DiskPolicy,
  type FaultOrigin,
  type FaultWorld,
  ImpossibleFault,
} from '../../faults/fault.ts';
import { referencesIn } from '../../faults/fields.ts';
import {
  formatShortTime,
  genericFaults,
  type ScheduledFault,
  type FaultAction,
} from '../../faults/schedule.ts';
import {
  defaultRestartMs,
  type GroupView,
  Nemesis,
  type NemesisHost,
  type RandomFault,
} from '../../faults/nemesis.ts';
import { FaultRegistry, type FaultSource } from '../../faults/registry.ts';
import { StrategyScheduler } from '../../faults/strategy.ts';
import { type FaultTrigger, selectorOfTrigger, triggerAt } from '../../faults/trigger.ts';
import { FaultReach } from './fault_reach.ts';
import { VirtualMachine } from './machine.ts';
import type { NodeStatus } from './status.ts';
import { gatedProcessesOn, ProcessMachine } from './process_machine.ts';
import { longestBootMs } from './readiness.ts';
import { tcpOf } from '../world/tcp_bridge.ts';
import type { MachineGroup, World } from '../world/world.ts';

/**
 * The hooks through which a service's instance takes part in fault injection. The generic faults need none of
 * this.
 */
export interface FaultHooks<Methods = unknown> {
  /** The first argument that the service's own faults receive. */
  readonly faultContext?: unknown;
  /**
   * Whether the service stands for a system that is not under test, as a stub does (default false). On its
   * machines, the default nemesis then injects only the service's own faults, unless `nemesis.machines` names
   * the service.
   */
  readonly exempt?: boolean;
  /**
   * Its current members and leader (default: the machines that boot, and the status that their processes
   * set).
   */
  readonly groupView?: GroupView;
  /**
   * Whether a rollout may go on after it has restarted this machine (default: once it is `ready`). It is not
   * called if the service has a `groupView`.
   */
  isHealthy?(machine: number): boolean;
  /** Limits the damage of the disk faults that detcd draws (default: no limit). */
  readonly diskPolicy?: DiskPolicy;
  /**
   * Whether the service tags its messages with raft's types, so that `only` can select them (default false).
   */
  readonly hasTypedMessages?: boolean;
  /**
   * The kinds of I/O boundary that its machines report besides the generic ones (default: none).
   * @internal
   */
  readonly boundaryKinds?: readonly string[];
  /**
   * Returns why a fault of any service is impossible now. It adds to the reasons of the fault's type.
   * @internal
   */
  whyImpossible?(action: AnyAction): StructuredMessage | undefined;
  /**
   * Called first for every fault. Returns true to leave out one that `isDrawn`.
   * @internal
   */
  avoids?(action: AnyAction, isDrawn: boolean): boolean;
  /** Returns methods to add to a nemesis. They must change the run only by injecting faults. */
  nemesisMethods?(nemesis: Nemesis): Methods;
}

interface RegisteredGroup extends MachineGroup {
  readonly faults: readonly AnyFaultType[];
  readonly hooks: FaultHooks;
}

const million = 1_000_000;
const noDiskPolicy: DiskPolicy = {};

/** Applies and records the faults of one run. */
export class FaultInjector implements FaultWorld, NemesisHost {
  /** The fault schedule so far. */
  readonly record: ScheduledFault[] = [];
  /** The faults of the recovery phase, which follow `record` in `RunInfo.faultSchedule`. */
  readonly recoveryFaults: ScheduledFault[] = [];
  /** See `RunInfo.faultDescriptions`. */
  readonly descriptions = new Map<string, string>();
  readonly deferred: AnyAction[] = [];
  readonly faults = new FaultRegistry();
  /** @internal */
  readonly reach: FaultReach;
  readonly groups = new Map<string, GroupView>();
  readonly randomFaults: RandomFault[] = [];
  readonly lanes: readonly Lane[];
  readonly endpoints: readonly number[];
  readonly network: VirtualNetwork;
  readonly tcp: TcpNetwork;
  readonly resolver: Resolver;
  readonly usualLinks: LinkParameters;
  readonly seedNumber: number;
  readonly strategies: StrategyScheduler;
  readonly timeouts: Timeouts;
  readonly heartbeats: Heartbeats;
  /**
   * While true, scheduled faults are dropped. It is true until the setups of the services and the workload
   * have ended. The shrinker could otherwise move faults into them.
   */
  isSuspended = false;
  /**
   * Whether the run has a violation so far.
   * @internal
   */
  hasFailed = (): boolean => false;
  /** @internal */
  isStore = (): boolean => false;
  /** @internal */
  baselineCounts: NemesisHost['baselineCounts'] = () => undefined;
  /** @internal */
  servers = (): readonly number[] => [];
  private readonly world: World;
  private readonly services: RegisteredGroup[] = [];

  constructor(world: World, seed: string) {
    this.world = world;
    this.reach = new FaultReach(world, this.faults);
    this.seedNumber = Number(/\d{1,15}$/.exec(seed)?.[0] ?? 0);
    this.strategies = new StrategyScheduler({
      record: this.record,
      startScript: (script, delayNs) => world.startNemesis(script, delayNs),
    });
    this.timeouts = world.timeouts;
    this.heartbeats = world.heartbeats;
    this.lanes = world.lanes;
    this.endpoints = world.lanes.slice(1).map(({ id }) => id);
    this.network = world.network;
    this.tcp = tcpOf(world);
    this.resolver = world.resolver;
    this.usualLinks = world.links;
  }

  /** Adds a service. Throws UsageError if the kind of one of its faults is taken. */
  register(group: MachineGroup, service: FaultSource, hooks: FaultHooks): void {
    const { faults = [] } = service;
    this.faults.add(service);
    this.services.push({ ...group, faults, hooks });
    this.groups.set(group.name, hooks.groupView ?? this.defaultView(group, hooks));
    for (const each of faults) {
      if (each.draw === undefined) continue;
      this.randomFaults.push({
        group: group.name,
        kind: each.kind,
        inject: (options) => {
          const action = each.draw?.(hooks.faultContext, options) ?? null;
          if (action !== null) this.apply(action);
        },
        heal: () => each.restores?.(hooks.faultContext).forEach((action) => this.apply(action)),
      });
    }
  }

  /** Creates a nemesis with the nemesis methods of all services. Its `members` are this group's. */
  createNemesis(groupName: string, stream: string | RandomStream, origin: FaultOrigin = 'drawn'): Nemesis {
    const group = this.groups.get(groupName);
    if (group === undefined) throw new UsageError(`\`machines\` has no service called ${groupName}.`);
    const { singlePlay } = this.strategies;
    const suffix = singlePlay === undefined ? '' : `/${singlePlay.draw}`;
    const random = typeof stream === 'string' ? this.world.random.fork(stream + suffix) : stream;
    const nemesis = new Nemesis(this, group, random, origin);
    const builtIn = new Set(Object.keys(nemesis));
    for (const { name, hooks } of this.services) {
      for (const [methodName, method] of Object.entries(hooks.nemesisMethods?.(nemesis) ?? {})) {
        if (methodName in Nemesis.prototype || builtIn.has(methodName))
          throw new UsageError(
            `machines.${name}: the nemesis already has \`${methodName}\`: rename that method.`,
          );
        // Two groups of one service have the same methods, and those of the nemesis' own group win.
        if (name === groupName || !(methodName in nemesis)) Object.assign(nemesis, { [methodName]: method });
      }
    }
    return nemesis;
  }

  // --- injecting

  /**
   * Applies and records a fault. Returns false if it is skipped. Throws UsageError if it is invalid, or named
   * and impossible.
   */
  apply(action: FaultAction | AnyAction, origin: FaultOrigin = 'drawn'): boolean {
    this.faults.checkAction(action, this.lanes, action.kind);
    this.checkTargets(action, action.kind);
    if (this.perform(action, origin)) return true;
    if (origin !== 'named') return false;
    const error = this.errorOf(action);
    // A failure, such as a crash of the target, may be the reason. A usage error would hide that failure.
    if (error !== undefined && !this.hasFailed()) throw error;
    if (!this.faults.isRepair(action as FaultAction))
      this.world.warn(
        msg('fault/no-effect', 'a call of the script had nothing to act on: {fault}', {
          fault: this.describe(action),
        }),
        { kind: 'leftOut' },
      );
    return false;
  }

  /** Applies a repair that follows from the state of the world, and that a replay therefore derives again. */
  applyUnrecorded(action: FaultAction): boolean {
    return this.perform(action, 'derived');
  }

  /** Applies a fault of the recovery phase. See `ScheduledFault.inRecovery`. */
  applyInRecovery(action: FaultAction): void {
    this.world.stopMeasuring();
    if (this.perform(action, 'derived'))
      this.recoveryFaults.push({ atNs: this.nowNs, ...action, inRecovery: true });
  }

  /**
   * Applies each fault at its time. One that is impossible then is skipped, and passed to `onImpossible`.
   * Throws UsageError, and schedules nothing, if one is invalid.
   */
  schedule(schedule: readonly ScheduledFault[], onImpossible?: (error: ImpossibleFault) => void): void {
    this.faults.parseSchedule(schedule, this.lanes);
    schedule.forEach((entry, i) => this.checkTargets(entry, `fault ${i + 1} (${entry.kind})`));
    const inject = (action: AnyAction): void => {
      if (!this.isSuspended && this.perform(action, 'replayed')) return;
      const error = this.errorOf(action);
      if (error !== undefined) onImpossible?.(error);
    };
    /** The indexes of the repairs whose triggered fault has not landed yet. */
    const early = new Set<number>();
    for (const [index, { atNs, trigger, inRecovery, ...action }] of schedule.entries()) {
      if (inRecovery === true) continue;
      if (trigger === undefined) {
        this.world.scheduleFault(atNs, () => inject(action));
        continue;
      }
      const at = schedule.findIndex((later, i) => i > index && this.mayRepair(later, action));
      const repair = early.has(at) ? undefined : schedule[at];
      if (repair !== undefined) early.add(at);
      this.awaitTrigger(atNs, trigger, () => {
        inject(action);
        if (repair === undefined) return;
        early.delete(at);
        // If an edit of the schedule made the fault land after its repair, it must still last as long.
        const { atNs: dueNs, trigger: _, ...late } = repair;
        if (dueNs > atNs && dueNs <= this.nowNs)
          this.world.scheduleFault(this.nowNs + dueNs - atNs, () => inject(late));
      });
    }
  }

  private awaitTrigger(fromNs: number, trigger: FaultTrigger, inject: () => void): void {
    const selects = selectorOfTrigger(trigger);
    let { skip = 0 } = trigger;
    this.world.scheduleFaultAtBoundary(
      (boundary) => this.nowNs >= fromNs && selects(boundary) && skip-- === 0,
      inject,
    );
  }

  /** Whether `later` ends faults of this kind, everywhere or on a machine that `fault` names. */
  private mayRepair(later: FaultAction, fault: FaultAction): boolean {
    if (!this.faults.isRepair(later) || this.faults.find(later)?.ends?.includes(fault.kind) !== true)
      return false;
    const repaired = this.referencesOf(later).map(({ number }) => number);
    return repaired.length === 0 || this.referencesOf(fault).some(({ number }) => repaired.includes(number));
  }

  /** Heals the network and the services' own faults. */
  restore(): void {
    const heal = (faults: readonly AnyFaultType[], context: unknown): void => {
      for (const each of faults)
        for (const action of each.restores?.(context) ?? []) this.perform(action, 'derived');
    };
    heal(genericFaults, this);
    for (const { faults, hooks } of this.services) heal(faults, hooks.faultContext);
  }

  /** Returns the repairs that would end the active faults now, without applying them. */
  pendingRepairs(): AnyAction[] {
    const named = new Set(
      this.record.flatMap((fault) => this.referencesOf(fault).map(({ number }) => number)),
    );
    const machines = this.world.endpoints.filter(
      (each): each is VirtualMachine => each instanceof VirtualMachine && named.has(each.number),
    );
    const ofMachine = (machine: VirtualMachine): FaultAction[] => {
      const { number: member, processNames, children, paused, canStart, incarnation, isFinished } = machine;
      const pausedAlone = [...processNames, ...children.keys()].filter((name) => machine.target(name).paused);
      return [
        ...genericFaults.flatMap((each): readonly FaultAction[] => each.restoresMachine?.(machine) ?? []),
        ...(paused ? [{}] : pausedAlone.map((process) => ({ process }))).map(
          (target) => ({ kind: 'resume', member, ...target }) as const,
        ),
        ...(canStart && incarnation > 0 && !isFinished ? [{ kind: 'restart', member } as const] : []),
      ];
    };
    return [
      ...genericFaults.flatMap((each): readonly AnyAction[] => each.restores?.(this) ?? []),
      ...this.services.flatMap(({ faults, hooks }) =>
        faults.flatMap((each) => each.restores?.(hooks.faultContext) ?? []),
      ),
      ...machines.flatMap(ofMachine),
    ];
  }

  /** Heals a machine's clock and disk. What the disk has lost stays lost. */
  restoreMachine(member: number): void {
    const machine = this.machine(member);
    for (const each of genericFaults)
      for (const action of each.restoresMachine?.(machine) ?? []) this.perform(action, 'derived');
  }

  /**
   * The largest clock drift of the run in each direction, in parts per million. A freeze counts as a million
   * slow. The clocks of clients do not count.
   */
  get clocks(): { readonly fastestPpm: number; readonly slowestPpm: number } {
    const faults = this.record.filter(
      (each) => 'member' in each && this.lanes[each.member]?.kind !== 'client',
    );
    const drifts = faults.map((each) => (each.kind === 'clockDrift' ? each.ppm : 0));
    const froze = faults.some(({ kind }) => kind === 'clockFreeze');
    const slowestPpm = drifts.reduce((most, ppm) => Math.max(most, -ppm), 0);
    return {
      fastestPpm: drifts.reduce((most, ppm) => Math.max(most, ppm), 0),
      slowestPpm: froze ? million : slowestPpm,
    };
  }

  /** Returns the rules of a fault's type, the context that they act on, and the service that has them. */
  private typeOf(action: AnyAction) {
    const owner = this.ownerOf(action);
    const rules =
      owner?.faults.find(({ kind }) => kind === action.kind) ?? (this.faults.find(action) as AnyFaultType);
    return { owner, rules, context: owner === undefined ? this : owner.hooks.faultContext };
  }

  private describe(action: AnyAction): StructuredMessage {
    return this.typeOf(action).rules.describe(
      action,
      (each) => this.world.nameOf(each),
      this.faults.tasksName,
    );
  }

  private whyImpossible(action: AnyAction): StructuredMessage | undefined {
    const { rules, context } = this.typeOf(action);
    const [ofService] = this.services.flatMap(({ hooks }) => hooks.whyImpossible?.(action) ?? []);
    return ofService ?? rules.whyImpossible?.(context, action, (each) => this.world.nameOf(each));
  }

  private errorOf(action: AnyAction): ImpossibleFault | undefined {
    const reason = this.isSuspended
      ? msg('fault/during-setup', 'the services are still being set up. Choose a later time')
      : this.whyImpossible(action);
    return (
      reason &&
      new ImpossibleFault({ fault: this.describe(action), time: formatShortTime(this.nowNs), reason })
    );
  }

  /** A `derived` fault is detcd's own, like a drawn one, but it is not recorded. */
  private perform(given: AnyAction, origin: FaultOrigin | 'derived'): boolean {
    const { owner, rules, context } = this.typeOf(given);
    const action = rules.identify?.(context, given) ?? given;
    const isRecorded = origin !== 'derived';
    const isDrawn = origin === 'drawn' || origin === 'derived';
    const applies = (): boolean =>
      this.whyImpossible(action) === undefined && rules.hasEffect?.(context, action) !== false;
    if (this.services.some(({ hooks }) => hooks.avoids?.(action, isDrawn) === true) || !applies())
      return false;
    const damage = rules.replicaDamage?.(context, action) ?? null;
    if (damage !== null) {
      const policy = this.diskPolicy(damage.members[0] ?? 0);
      if (isDrawn && policy.tolerates?.(damage) === false) return false;
      policy.damaged?.(damage);
    }
    const { world } = this;
    const { current: boundary } = world.boundaries;
    const placed = boundary === null ? action : { ...action, trigger: triggerAt(boundary) };
    const entry = { atNs: this.nowNs, ...placed } as ScheduledFault;
    if (isRecorded) this.record.push(entry);
    if (owner !== undefined) this.descriptions.set(sortedJson(action), this.describe(action).message);
    const apply = (): void => {
      this.reach.settle(action);
      const event = rules.isAnnotation === true ? -1 : world.addEvent('fault', sortedJson(placed));
      rules.apply(context, action, event);
      if (isRecorded) this.reach.watch(entry, rules.hitCounter?.(context, action));
    };
    // A restart must not overtake the SIGTERM before it.
    const followsStop = action.kind === 'restart' && this.deferred.some(({ kind }) => kind === 'stop');
    if (boundary === null || (rules.waitsForTurn !== true && !followsStop)) apply();
    else {
      this.deferred.push(action);
      world.boundaries.afterTurn(() => {
        this.deferred.shift();
        if (applies()) apply();
      });
    }
    return true;
  }

  private referencesOf(action: AnyAction): ReturnType<typeof referencesIn> {
    return referencesIn(this.faults.find(action)?.fields ?? {}, action);
  }

  /** The service that applies this action. Undefined for a generic fault. */
  private ownerOf(action: AnyAction): RegisteredGroup | undefined {
    const owners = this.services.filter(({ faults }) => faults.some(({ kind }) => kind === action.kind));
    if (owners.length < 2) return owners[0];
    const member = this.referencesOf(action).find(({ target }) => target === 'member')?.number ?? 0;
    return owners.find(({ machines }) => machines.includes(member)) ?? owners[0];
  }

  private hooksOf(machine: number): FaultHooks | undefined {
    return this.services.find(({ machines }) => machines.includes(machine))?.hooks;
  }

  /**
   * Validates a fault's targets against the services. The lanes alone do not show which service owns what.
   */
  private checkTargets(action: AnyAction, subject: string): void {
    const owner = this.ownerOf(action);
    const selectsTypes = owner === undefined && 'only' in action && action.only !== undefined;
    const reject = (problem: string): never => {
      throw new UsageError(`${subject}: ${problem}`);
    };
    let policy: DiskPolicy | undefined;
    for (const { target, number } of this.referencesOf(action)) {
      const name = this.world.nameOf(number);
      const isMachine = this.world.endpoints[number] instanceof VirtualMachine;
      if (target === 'client' && owner?.isPrimary === false)
        reject(`c${number} is not a client of ${owner.name}, which is not the scenario's \`primary\`.`);
      if (target === 'client' && owner?.providesClients === false)
        reject(
          `c${number} runs a workload program, so the client faults of ${owner.name} do not apply to it.`,
        );
      if (target === 'member' && owner?.machines.includes(number) === false)
        reject(`${name} is not a machine of ${owner.name}.`);
      const isOwnClient = this.lanes[number]?.kind === 'client' && !this.runsPrograms(number);
      if (selectsTypes && !isOwnClient && this.hooksOf(number)?.hasTypedMessages !== true)
        reject(`\`only\` selects raft messages, and ${name} exchanges none: leave it out.`);
      if (target !== 'machine') continue;
      if (!isMachine) reject(notAMachine(name));
      policy ??= this.diskPolicy(number);
      if (policy !== this.diskPolicy(number))
        reject(`${name} has a different disk policy: name machines of one service.`);
    }
    const nameOf = (number: number): string => this.world.nameOf(number);
    const problem =
      owner === undefined ? this.faults.find(action)?.findProblem?.(this, action, nameOf) : undefined;
    if (problem !== undefined) reject(problem);
  }

  private defaultView({ members, machines }: MachineGroup, hooks: FaultHooks): GroupView {
    const statusOf = (number: number): NodeStatus | undefined => {
      const machine = this.machine(number);
      const statuses = machine instanceof ProcessMachine ? machine.hosts.map(({ status }) => status) : [];
      return statuses.find(({ role }) => role !== 'follower') ?? statuses[0];
    };
    const isMember = (number: number): boolean =>
      members.includes(number) || this.machine(number).incarnation > 0;
    const believesItLeads = (number: number): boolean => statusOf(number)?.role === 'leader';
    const epochOf = (number: number): number => statusOf(number)?.epoch ?? 0;
    const { world } = this;
    return {
      get members() {
        return machines.filter(isMember);
      },
      get spares() {
        return machines.filter((number) => !isMember(number));
      },
      leader: () =>
        machines
          .filter((number) => believesItLeads(number) && !this.machine(number).paused)
          .sort((a, b) => epochOf(b) - epochOf(a) || a - b)[0] ?? 0,
      believesItLeads,
      isLearner: (number) => statusOf(number)?.role === 'learner',
      isHealthy: (number) =>
        !this.machine(number).booting &&
        hooks.isHealthy?.(number) !== false &&
        gatedProcessesOn(world, [number]).every(
          ({ isFinished, readiness }) => isFinished || readiness?.holds === true,
        ),
      get restartMs() {
        return Math.max(defaultRestartMs, longestBootMs(gatedProcessesOn(world, machines)));
      },
    };
  }

  // --- what faults and the nemesis see of the world

  get nowNs(): number {
    return this.world.scheduler.nowNs;
  }

  get serviceBoundaryKinds(): readonly string[] {
    return this.services.flatMap(({ hooks }) => hooks.boundaryKinds ?? []);
  }

  machine(member: number): VirtualMachine {
    const machine = this.world.endpoints[member];
    if (machine instanceof VirtualMachine) return machine;
    throw new UsageError(notAMachine(this.world.nameOf(member)));
  }

  resolve(name: string): readonly number[] {
    return this.world.dns.resolve(name);
  }

  runsPrograms(endpoint: number): boolean {
    return this.world.endpoints[endpoint] instanceof ProcessMachine;
  }

  isExempt(machine: number): boolean {
    return this.hooksOf(machine)?.exempt === true;
  }

  diskPolicy(member: number): DiskPolicy {
    return this.hooksOf(member)?.diskPolicy ?? noDiskPolicy;
  }

  changeDisk(member: number, cause: number, change: (disk: VirtualDisk) => void): void {
    const machine = this.machine(member);
    // Attribute the disk's next trace events to this fault, not to the machine's last input.
    machine.cause = cause;
    change(machine.disk);
    this.diskPolicy(member).changed?.(member);
  }

  get faultsEndNs(): number {
    return this.world.faultsEndNs;
  }

  get eventCount(): number {
    return this.world.scheduler.processed;
  }

  extendFaults(forNs: number, isSlow: boolean): void {
    this.world.extendFaults(forNs, isSlow);
  }

  shortenFaults(forNs: number): void {
    this.world.faultsEndNs = Math.min(this.world.faultsEndNs, this.nowNs + forNs);
  }

  get endsAtViolation(): boolean {
    return this.world.endsAtViolation;
  }

  continueFaults(): void {
    this.world.continueFaults();
  }

  annotate(kind: 'note', text: string): void {
    this.world.addEvent(kind, text);
  }

  reached(goal: string): void {
    this.world.reached(goal);
  }

  hasReached(goal: string): boolean {
    return this.world.reachedGoals.has(goal);
  }
}

function notAMachine(name: string): string {
  return `${name} is a client without a process, disk or clock: use a network fault, or one of its service's client faults.`;
}
