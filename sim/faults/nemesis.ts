/**
 * The API of fault scripts: `nemesis.crash('n2'); yield* nemesis.sleep(200); nemesis.restart('n2');`.
 *
 * Each fault type contributes its own methods (its `nemesisMethods`), and a service may add more. This class
 * adds queries, waits and composite faults. Methods accept names and numbers, but return and record numbers.
 * A fault on one machine also takes a group or a zone, and is then injected on each of its members.
 * Naming a machine that the run does not have throws UsageError.
 */
import * as z from 'zod';
import { checkInput, syncFunction, UsageError, wholeNumber } from '../base/input.ts';
import { endpointsInZone, formatZones, type Lane } from '../base/lane.ts';
import { type Boundary, type BoundaryKind, boundaryKinds } from '../world/boundaries.ts';
import type { CrashMode } from '../world/disk/faults.ts';
import type { LinkParameters } from '../world/network.ts';
import type { RandomStream } from '../world/random.ts';
import { type Script, sleep, until, untilBoundary } from '../world/script.ts';
import { driftPpmMax } from '../world/time.ts';
import type { Heartbeats } from '../world/heartbeats.ts';
import type { Timeouts } from '../world/timeouts.ts';
import type { CustomFault } from './define.ts';
import { latencyChange } from './disk.ts';
import {
  type AnyAction,
  type DeclaredMethods,
  type DiskView,
  type DrawOptions,
  type FaultOrigin,
  type FaultWorld,
  type ProcessTarget,
  type VerbHost,
  nemesisMethodsOf,
} from './fault.ts';
import {
  aDuration,
  aTimeout,
  checkArguments,
  type Fields,
  type InputsOf,
  type MachineList,
  type MachineRef,
  mapReferences,
  type ReferenceMapper,
  type ReferenceTarget,
  splitByMachine,
} from './fields.ts';
import { NearMisses } from './near_misses.ts';
import { withParameters, withParametersOf } from './parameters.ts';
import { type FaultMethods, genericFaults, type ScheduledFault } from './schedule.ts';
import { aCrashMode, canRestart, findUnknownProcess, graceMsMax } from './process.ts';
import type { FaultRegistry } from './registry.ts';
import type { StrategyScheduler } from './strategy.ts';

/** A service's replicas, as the nemesis sees them. */
export interface GroupView {
  /** The current members, ascending. */
  readonly members: readonly number[];
  /** The spare machines: those that have never been members and can still be added. */
  readonly spares: readonly number[];
  /** Returns the running leader with the highest term, or 0. */
  leader(): number;
  /** Whether the member considers itself the leader, even if it has been replaced. */
  believesItLeads(member: number): boolean;
  /** Whether the member is a non-voting learner. */
  isLearner(member: number): boolean;
  /** Returns a member's commit index. If omitted, every member counts as caught up. */
  commitIndex?(member: number): number;
  /** Whether a member would pass a health check. If omitted, every member does. */
  isHealthy?(member: number): boolean;
  /** The longest that a member may need to stop, or to start and catch up (default 10,000). */
  readonly restartMs?: number;
  /** The shortest election timeout, if the service has one. */
  readonly electionMs?: number;
  /**
   * Reports the steps of a runbook that did not finish.
   * @internal
   */
  readonly steps?: { record(step: string, script: Script): Script<unknown> };
}

/** A service-specific fault type that the default nemesis can inject with random parameters. */
export interface RandomFault {
  /** The service's name in `machines`. */
  readonly group: string;
  /** The fault's name in the fault schedule. */
  readonly kind: string;
  /** Draws the fault's parameters and injects it. */
  inject(options: DrawOptions): void;
  /** Ends the fault. */
  heal(): void;
}

/** Options of `rollingUpgrade`. */
export interface RollingUpgradeOptions {
  /** The milliseconds to wait after each machine is ready (default 1,000). */
  readonly stepMs?: number;
  /** If false, `stepMs` starts as soon as the old version has exited (default true). */
  readonly waitsForReady?: boolean;
  /** The process to upgrade (default: each process that has the version). */
  readonly process?: string | undefined;
}

const rollingUpgradeSchema = z
  .strictObject({ stepMs: aDuration, waitsForReady: z.boolean(), process: z.string() })
  .partial();

/** Selects I/O boundaries. A boundary must meet all the conditions that are given. */
export interface BoundaryFilter {
  /** One kind or several (default: all). A service may define more kinds, such as etcd's `alarm`. */
  readonly kind?: BoundaryKind | (string & {}) | readonly (BoundaryKind | (string & {}))[];
  /** A machine, a group or a list of them (default: all machines, and for the kind `log` the clients too). */
  readonly machine?: MachineRef | MachineList;
  /** A part of the file's path or of the peer's name, or a pattern for it. */
  readonly target?: string | RegExp;
  /** A part of the logged line or of the message's type, or a pattern for it. */
  readonly text?: string | RegExp;
  /** Any other condition. It must not inject faults. */
  readonly where?: (boundary: Boundary) => boolean;
}

/**
 * The boundaries of a run without faults (see strategies/boundary_counts.ts).
 * @internal
 */
export interface BaselineCounts {
  /** Whether the run has seldom passed this variant of a boundary. */
  isRareVariant(variant: string): boolean;
  /** The same for a text or a step of a protocol, in whichever turn. */
  isRareDetail(detail: string): boolean;
  /** Whether one of these members has seldom sent to another. */
  hasQuietLink(members: readonly number[]): boolean;
}

/** The interface through which a nemesis observes its run and injects faults. */
export interface NemesisHost extends Pick<
  FaultWorld,
  'machine' | 'diskPolicy' | 'usualLinks' | 'network' | 'tcp' | 'nowNs' | 'deferred'
> {
  readonly lanes: readonly Lane[];
  readonly faults: FaultRegistry;
  /** The groups by their names in `machines`, in boot order. */
  readonly groups: ReadonlyMap<string, GroupView>;
  readonly randomFaults: readonly RandomFault[];
  /** The seed as a number. Any text gives one, and consecutive seeds give consecutive numbers. */
  readonly seedNumber: number;
  readonly strategies: StrategyScheduler;
  readonly timeouts: Timeouts;
  readonly heartbeats: Heartbeats;
  /** The number of events that the run has handled so far. */
  readonly eventCount: number;
  /** When the fault phase ends. */
  readonly faultsEndNs: number;
  readonly record: readonly ScheduledFault[];
  /** The kinds of boundary that the services define. */
  readonly serviceBoundaryKinds: readonly string[];
  /** Whether a program of the user's keeps writing files in the baseline. */
  isStore(): boolean;
  /** Returns the boundaries of the baseline, if the scenario has one. */
  baselineCounts(): BaselineCounts | undefined;
  /** Returns the machines of the ready-made servers, such as etcd and Postgres. */
  servers(): readonly number[];
  /** Returns the machines with this host name. */
  resolve(name: string): readonly number[];
  /** Returns a nemesis whose `members` are this group's, with this random stream or that of this label. */
  createNemesis(groupName: string, stream: string | RandomStream): Nemesis;
  hasReached(goal: string): boolean;
  isExempt(machine: number): boolean;
  /** Whether the endpoint's processes use the world's sockets. Those of etcd's own clients do not. */
  runsPrograms(endpoint: number): boolean;
  /** Validates, applies and records a fault. Returns false if nothing was done. */
  apply(action: AnyAction, origin: FaultOrigin): boolean;
}

/**
 * The default of `GroupView.restartMs`.
 * @internal
 */
export const defaultRestartMs = 10_000;

/** How often a script polls for the current leader. */
const leaderPollMs = 20;

/** The default fsync latency. Pass it to `slowDisk` to end a slowdown. */
export const usualDisk = { syncMinMs: 0.3, syncMeanMs: 1.7 };

const anAction = z.object({ kind: z.string() });
const aCount = wholeNumber(0);
const repetitions = z.union([aCount, z.literal(Infinity)]);
/** The upper limit of a random sleep that lasts at least 1 ms. */
const aSleepLimit = aDuration.min(1, 'at least 1 ms');

const aPattern = z.union([z.string(), z.instanceof(RegExp)]);

const filterSchema = z
  .strictObject({
    kind: z.union([z.string(), z.array(z.string())]),
    machine: z.unknown(),
    target: aPattern,
    text: aPattern,
    where: syncFunction,
  })
  .partial();

function contains(text: string, pattern: string | RegExp = ''): boolean {
  return typeof pattern === 'string' ? text.includes(pattern) : text.search(pattern) >= 0;
}

type MachineMethod = (this: Nemesis, member: MachineRef, ...rest: unknown[]) => unknown;

/** Makes a method for one machine take a group or a zone. It returns false if it does for any member. */
function forEachMachine(method: MachineMethod): MachineMethod {
  return withParametersOf<MachineMethod>(method, function (member, ...rest) {
    const results = this.machines([member]).map((each) => method.call(this, each, ...rest));
    return results.includes(false) ? false : results[0];
  });
}

const machineMethods = genericFaults
  .filter(({ fields }) => 'member' in fields)
  .flatMap((type) => Object.entries(nemesisMethodsOf([type]) as Record<string, MachineMethod>));

const genericMethods: DeclaredMethods<FaultMethods, typeof genericFaults> = {
  ...nemesisMethodsOf(genericFaults),
  ...Object.fromEntries(machineMethods.map(([name, method]) => [name, forEachMachine(method)])),
};

// The constructor assigns these methods at run time, in the same way that a run adds its services' methods.
// oxlint-disable-next-line typescript/no-unsafe-declaration-merging
export interface Nemesis extends FaultMethods {}

/**
 * Injects faults into any machine of a run. `members` and `leader()` refer to the scenario's primary service.
 * A method takes a machine's name or number, and a fault also takes a group or a zone. Times are virtual
 * milliseconds.
 */
// oxlint-disable-next-line typescript/no-unsafe-declaration-merging
export class Nemesis implements VerbHost {
  /** The script's random stream. Draw every random choice from it. */
  readonly random: RandomStream;
  /** @internal */
  origin: FaultOrigin;
  /**
   * Injects each fault in place of `apply`, and returns whether it had something to act on.
   * @internal
   */
  intercept: ((action: AnyAction, apply: () => boolean) => boolean) | null = null;
  /**
   * The time that a dry run of the script has added to `nowNs`.
   * @internal
   */
  skippedNs = 0;
  private readonly host: NemesisHost;
  private readonly group: GroupView;

  /** @internal */
  constructor(host: NemesisHost, group: GroupView, random: RandomStream, origin: FaultOrigin) {
    Object.assign(this, genericMethods);
    this.random = random;
    this.origin = origin;
    this.host = host;
    this.group = group;
  }

  /**
   * Injects a fault that is given as data. Returns false if it changes nothing, which the run's notes then
   * say. Throws UsageError if it is impossible, such as wiping the disk of a running machine.
   */
  inject(action: Parameters<VerbHost['inject']>[0]): boolean;
  /** Injects a service's own fault (see `defineFault`) with these parameter values. */
  inject<Of extends Fields>(type: CustomFault<string, Of>, values: NoInfer<InputsOf<Of>>): boolean;
  inject(actionOrType: AnyAction, values?: object): boolean {
    checkArguments('inject', { action: actionOrType }, { action: anAction });
    // Decide which overload was called. A fault type that has no fields may be passed without `values`, so
    // check whether the first argument has an `apply` method.
    const isType = typeof Reflect.get(actionOrType, 'apply') === 'function';
    if (!isType && values !== undefined)
      throw new UsageError(
        'inject: too many arguments: write inject(action), or inject(type, values) for a fault type from defineFault.',
      );
    const action = isType ? { ...values, kind: actionOrType.kind } : actionOrType;
    const fields = this.host.faults.find(action)?.fields ?? {};
    const mapperFor = (target: ReferenceTarget): ReferenceMapper => ({
      one: (given) => (target === 'client' ? this.clientNumber(given) : this.machine(given)),
      many: (given) => (target === 'endpoint' ? this.endpoints(given) : this.machines(given)),
    });
    return splitByMachine(fields, action, (name) => this.machines(name))
      .map((each) => mapReferences(fields, each, mapperFor) ?? each)
      .map((each) => {
        const apply = (): boolean => this.host.apply(each, this.origin);
        return this.intercept?.(each, apply) ?? apply();
      })
      .every(Boolean);
  }

  /**
   * Calls `inject`, and silently skips those of its faults that are impossible or change nothing:
   * `nemesis.ifPossible(() => nemesis.pause('worker'))`. With `yield*`, it allows a refusal of `addMember` or
   * `admin`, but covers no other step.
   */
  ifPossible<Result>(inject: () => Result): Result {
    checkArguments('ifPossible', { inject }, { inject: syncFunction });
    const { origin } = this;
    if (origin === 'named') this.origin = 'replayed';
    try {
      return inject();
    } finally {
      this.origin = origin;
    }
  }

  /**
   * Returns a nemesis with the same members and random stream, whose faults count as drawn by detcd.
   * @internal
   */
  asDrawn(): Nemesis {
    const [name = ''] = [...this.host.groups].find(([, group]) => group === this.group) ?? [];
    return this.host.createNemesis(name, this.random);
  }

  // --- Resolving the names of machines and clients

  /**
   * Resolves a machine's or client's name or number to its endpoint number. Throws UsageError if it does not
   * name exactly one.
   */
  machine(name: MachineRef): number {
    const { lanes } = this.host;
    if (typeof name !== 'string')
      return Number.isInteger(name) && name > 0 && name < lanes.length ? name : this.rejectMachine(name);
    const [first = 0, ...others] = this.machines(name);
    if (others.length === 0) return first;
    throw new UsageError(
      `${name} is ${others.length + 1} machines: name one, such as ${lanes[first]?.name}.`,
    );
  }

  /**
   * Resolves a group, a zone or a list of machines to machine numbers. A group or a zone stands for its
   * current members, without spares and clients. The default is the members of all services.
   */
  machines(names?: MachineList): number[] {
    const { host } = this;
    if (names === undefined) return [...host.groups.values()].flatMap(({ members }) => members);
    return [names].flat().flatMap((name) => {
      if (typeof name !== 'string') return this.machine(name);
      const zone = endpointsInZone(host.lanes, name);
      if (zone.length > 0) return this.machines().filter((each) => zone.includes(each));
      const found = host.groups.get(name)?.members ?? host.resolve(name);
      return found.length > 0 ? found : this.rejectMachine(name);
    });
  }

  /** Like `machines`, but a zone includes its spares and clients, because they share its network. */
  private endpoints(names: MachineList): number[] {
    return [names].flat().flatMap((name) => {
      const zone = endpointsInZone(this.host.lanes, name);
      return zone.length > 0 ? zone : this.machines([name]);
    });
  }

  /** Returns the zone of a machine or a client. Throws UsageError if the scenario has no `zones`. */
  zoneOf(machine: MachineRef): string {
    const { zone } = this.lane(machine);
    if (zone === undefined) throw new UsageError("zoneOf: the scenario needs `zones`, such as ['a', 'b'].");
    return zone;
  }

  /**
   * Returns a machine's name and group.
   * @internal
   */
  lane(machine: MachineRef): Lane {
    return this.host.lanes[this.machine(machine)] as Lane;
  }

  private rejectMachine(given: MachineRef): never {
    const zones = formatZones(this.host.lanes);
    if (zones !== '' && typeof given === 'string')
      throw new UsageError(`there is no zone or machine "${given}": use ${zones}.`);
    const known = this.host.lanes.slice(1).map(({ id, name }) => `${id} (${name})`);
    const hint = given === 0 ? ' leader() and untilLeader() return 0 when there is no leader.' : '';
    throw new UsageError(`there is no machine ${JSON.stringify(given)}: use ${known.join(', ')}.${hint}`);
  }

  private clientNumber(client: MachineRef): number {
    const { clientEndpoints } = this;
    const number = typeof client === 'string' ? clientEndpoints.indexOf(this.machine(client)) + 1 : client;
    if (clientEndpoints[number - 1] !== undefined) return number;
    throw new UsageError(
      `there is no client ${String(client)}: the run has ${clientEndpoints.length}, counted from 1`,
    );
  }

  private groupOf(machine: MachineRef): GroupView | undefined {
    return this.host.groups.get(this.lane(machine).group ?? '');
  }

  private restartMsOf(member: MachineRef): number {
    return this.groupOf(member)?.restartMs ?? defaultRestartMs;
  }

  // --- Querying the state of the cluster

  /** The machine numbers of the primary service's members. */
  get members(): readonly number[] {
    // Return a copy, because an untyped script could sort it in place.
    return [...this.group.members];
  }

  /** The virtual time in nanoseconds. */
  get nowNs(): number {
    return this.host.nowNs + this.skippedNs;
  }

  /** The size of the smallest majority. */
  get majority(): number {
    return Math.floor(this.members.length / 2) + 1;
  }

  /** Returns the running leader with the highest term, or 0 if there is none. */
  leader(): number {
    return this.group.leader();
  }

  /** Whether the member considers itself the leader. Several members can at once, in different terms. */
  believesItLeads(member: MachineRef): boolean {
    return this.groupOf(member)?.believesItLeads(this.machine(member)) ?? false;
  }

  /** Whether a process of the machine, or the named one, is running, paused or about to start. */
  isUp(member: MachineRef, process?: string): boolean {
    const { isUp, booting } = this.target(member, process);
    return isUp || booting;
  }

  /** Whether the machine, or the named process alone, is paused. */
  isPaused(member: MachineRef, process?: string): boolean {
    return this.target(member, process).paused;
  }

  /** Whether `restart` would start a process: one that is down, or that is handling SIGTERM. */
  canStart(member: MachineRef, process?: string): boolean {
    const action = { member: this.machine(member), ...(process !== undefined && { process }) };
    return this.target(member, process).canStart || canRestart(this.host, action);
  }

  /** Returns the names of the machine's supervised processes, by which a fault can target one of them. */
  processes(member: MachineRef): readonly string[] {
    return this.host.machine(this.machine(member)).processNames;
  }

  /**
   * Returns the names of the child processes that are running, such as a cluster's workers: `main#1`,
   * `main#2`, ... Only its parent can restart a child, so the default nemesis targets none.
   */
  childProcesses(member: MachineRef): readonly string[] {
    return [...this.host.machine(this.machine(member)).children.keys()];
  }

  private target(member: MachineRef, process: string | undefined): ProcessTarget {
    const number = this.machine(member);
    const machine = this.host.machine(number);
    if (process !== undefined) checkArguments(this.lane(number).name, { process }, { process: z.string() });
    const problem = findUnknownProcess(machine, process, this.lane(number).name);
    if (problem !== undefined) throw new UsageError(problem);
    return machine.target(process);
  }

  /** Whether the member is a non-voting learner. */
  isLearner(member: MachineRef): boolean {
    return this.groupOf(member)?.isLearner(this.machine(member)) ?? false;
  }

  /** Whether the machine's service is exempt from generic faults by default, as a stub is. */
  isExempt(machine: MachineRef): boolean {
    return this.host.isExempt(this.machine(machine));
  }

  /**
   * Whether any process of the run has listened on a TCP port so far.
   * @internal
   */
  get usesTcp(): boolean {
    return this.host.tcp.everBound.size > 0;
  }

  /**
   * Returns the machine or client at the other end of each open TCP connection of a machine, oldest first.
   * Its connections to itself are left out.
   */
  tcpPeers(machine: MachineRef): number[] {
    const own = this.machine(machine);
    const all = this.host.lanes.map(({ id }) => id);
    return this.host.tcp
      .connectionsBetween([own], all)
      .map(({ local, remote }) => (local.machine === own ? remote : local).machine);
  }

  /**
   * The parts of the run that only the default nemesis reads.
   * @internal
   */
  get internals(): Pick<
    NemesisHost,
    | 'lanes'
    | 'nowNs'
    | 'machine'
    | 'network'
    | 'tcp'
    | 'timeouts'
    | 'heartbeats'
    | 'isStore'
    | 'baselineCounts'
    | 'servers'
    | 'seedNumber'
    | 'strategies'
    | 'record'
    | 'eventCount'
    | 'faultsEndNs'
    | 'groups'
    | 'createNemesis'
  > {
    return this.host;
  }

  /** Returns a read-only view of the machine's disk. */
  disk(member: MachineRef): DiskView {
    return this.host.machine(this.machine(member)).disk;
  }

  /**
   * Returns the folder that bit rot and other media faults affect by default. The empty string means
   * anywhere.
   */
  mediaFolder(member: MachineRef): string {
    return this.host.diskPolicy(this.machine(member)).mediaFolder ?? '';
  }

  /** The link parameters of the network without faults, from the scenario's `links`. */
  get usualLinks(): LinkParameters {
    return this.host.usualLinks;
  }

  /** The service-specific fault types that the default nemesis can inject with random parameters. */
  get randomFaults(): readonly RandomFault[] {
    return this.host.randomFaults;
  }

  /** Returns all members except the leader, including those that are down. */
  followers(): number[] {
    const leader = this.leader();
    return this.members.filter((member) => member !== leader);
  }

  /**
   * Returns the members of all services except the given machines. The workload's clients are not included.
   */
  others(...machines: readonly MachineRef[]): number[] {
    // Do not validate numbers, so that `others(leader())` also works when there is no leader and `leader()`
    // returns 0.
    const excluded = machines.flatMap((each) =>
      typeof each === 'number' ? each : this.machines([each].flat()),
    );
    return this.machines().filter((machine) => !excluded.includes(machine));
  }

  /** Returns the primary service's members, except the given machines. */
  peers(...machines: readonly MachineRef[]): number[] {
    return this.others(...machines).filter((machine) => this.group.members.includes(machine));
  }

  /** Picks `count` machines at random from `from` (default: `members`). */
  some(count: number, from: MachineList = this.members): number[] {
    checkArguments('some', { count }, { count: aCount });
    return this.random.shuffle(this.machines(from)).slice(0, count);
  }

  /** Machines that were never members, and can be added. */
  get spares(): readonly number[] {
    return this.group.spares;
  }

  /** The number of clients. Clients are numbered from 1. */
  get clientCount(): number {
    return this.clientEndpoints.length;
  }

  /** Returns a client's endpoint number. On the network, clients are numbered after the machines. */
  endpointOfClient(client: MachineRef): number {
    return this.clientEndpoints[this.clientNumber(client) - 1] as number;
  }

  /** The endpoint numbers of all clients. */
  get clientEndpoints(): number[] {
    return this.host.lanes.filter(({ kind }) => kind === 'client').map(({ id }) => id);
  }

  /**
   * The endpoint numbers of the clients that use the world's sockets, unlike etcd's own.
   * @internal
   */
  get clientMachines(): number[] {
    return this.clientEndpoints.filter((each) => this.host.runsPrograms(each));
  }

  // --- Waiting, and adding notes and goals to the run

  /** Waits for `ms` milliseconds of virtual time. Call it with `yield*`. */
  sleep(ms: number): Script {
    return sleep(ms);
  }

  /** Sleeps for `lowMs` plus a random whole number of milliseconds, up to `highMs` in all. */
  sleepBetween(lowMs: number, highMs: number): Script {
    checkArguments('sleepBetween', { lowMs, highMs }, { lowMs: aDuration, highMs: aDuration });
    if (highMs < lowMs)
      throw new UsageError(`sleepBetween: expected \`highMs\` to be at least ${lowMs}, found ${highMs}.`, [
        'highMs',
      ]);
    return sleep(lowMs + this.random.below(Math.floor(highMs - lowMs + 1)));
  }

  /**
   * Waits until `condition` holds, and tests it every 5 ms. Returns false if `timeoutMs` passes first. Call
   * it with `yield*`.
   */
  until(condition: () => boolean, timeoutMs: number): Script<boolean> {
    checkArguments('until', { condition, timeoutMs }, { condition: syncFunction, timeoutMs: aTimeout });
    return until(condition, timeoutMs);
  }

  /**
   * Waits until a process passes an I/O boundary that matches, and returns it. Returns null if `timeoutMs`
   * passes first (default: never). Without a timeout, the test is inconclusive unless the wait matches in
   * some run. Throws UsageError for an unknown kind or machine.
   *
   * The script resumes inside the process's turn, so a `kill` or `crash` before its next wait lands exactly
   * at the boundary. A pause or a SIGTERM takes effect when that turn ends.
   *
   * @example
   * import type { Nemesis, Script } from 'detcd';
   *
   * export function* crashBeforeSync(nemesis: Nemesis): Script {
   *   yield* nemesis.untilBoundary({ machine: 'db', kind: 'write', target: 'wal' });
   *   yield* nemesis.bounce('db', 100, 'drop');
   * }
   */
  untilBoundary(filter: BoundaryFilter, timeoutMs = Infinity): Script<Boundary | null> {
    checkArguments('untilBoundary', { timeoutMs }, { timeoutMs: aTimeout });
    const { kind, machine, target, text, where } = checkInput(filterSchema, filter, 'untilBoundary');
    const kinds: readonly string[] | undefined = kind === undefined ? undefined : [kind].flat();
    const known = [...new Set([...boundaryKinds, ...this.host.serviceBoundaryKinds])];
    const unknown = kinds?.find((each) => !known.includes(each));
    if (unknown !== undefined)
      throw new UsageError(`untilBoundary: there is no kind "${unknown}": use ${known.join(', ')}.`);
    const machines = machine === undefined ? undefined : this.machines([machine].flat());
    const hasKind = (each: Boundary): boolean => kinds?.includes(each.kind) ?? true;
    const hasClientLogs = this.origin === 'named' && kinds?.includes('log') === true;
    const hasMachine = (each: Boundary): boolean =>
      machines?.includes(each.machine) ??
      (this.host.lanes[each.machine]?.kind !== 'client' || (hasClientLogs && each.kind === 'log'));
    const matches = (each: Boundary): boolean =>
      hasKind(each) &&
      hasMachine(each) &&
      contains(each.target, target) &&
      contains(each.text, text) &&
      (where?.(each) ?? true);
    if (this.origin !== 'named') return untilBoundary(matches, timeoutMs);
    const misses = new NearMisses();
    return untilBoundary(
      (each) => matches(each) || misses.add(each),
      timeoutMs,
      () => misses.nearest({ hasKind, hasMachine, target, text }),
    );
  }

  /** Like `untilBoundary`, but waits until a machine or a client logs a line with or matching `text`. */
  untilLog(text: string | RegExp, timeoutMs = Infinity): Script<Boundary | null> {
    checkArguments('untilLog', { text, timeoutMs }, { text: aPattern, timeoutMs: aTimeout });
    return this.untilBoundary({ kind: 'log', text }, timeoutMs);
  }

  /**
   * Waits for a leader (other than `except`) and returns it, or 0 after the timeout (default: 10 s, or five
   * election timeouts if that is longer).
   */
  *untilLeader(
    timeoutMs = Math.max(10_000, 5 * (this.group.electionMs ?? 0)),
    except: MachineRef = 0,
  ): Script<number> {
    checkArguments('untilLeader', { timeoutMs }, { timeoutMs: aTimeout });
    const not = typeof except === 'string' ? this.machine(except) : except;
    yield* until(() => this.leader() !== 0 && this.leader() !== not, timeoutMs);
    const leader = this.leader();
    return leader === not ? 0 : leader;
  }

  /**
   * Waits until the member's commit index reaches the highest commit index that any member has now. Returns
   * false after `timeoutMs` (default 10,000). It does not wait for a service that reports no such index.
   */
  *untilCaughtUp(member: MachineRef, timeoutMs = 10_000): Script<boolean> {
    checkArguments('untilCaughtUp', { timeoutMs }, { timeoutMs: aTimeout });
    const [number, group] = [this.machine(member), this.groupOf(member)];
    const indexOf = (each: number): number => group?.commitIndex?.(each) ?? 0;
    const target = Math.max(0, ...(group?.members.map(indexOf) ?? []));
    return yield* until(() => indexOf(number) >= target, timeoutMs);
  }

  /** Waits until the member is down, for example after it hits a failpoint. Returns false on timeout. */
  untilDown(member: MachineRef, timeoutMs: number): Script<boolean> {
    checkArguments('untilDown', { timeoutMs }, { timeoutMs: aTimeout });
    return until(() => !this.isUp(member), timeoutMs);
  }

  /** Marks one of the scenario's coverage goals (a name in its `sometimes`) as reached. */
  reached(goal: string): void {
    if (!this.host.hasReached(goal)) this.inject({ kind: 'goal', goal });
  }

  /** Adds a note to the timeline. */
  note(text: string): void {
    this.inject({ kind: 'note', text });
  }

  // --- Network partitions, which last until `heal`

  /**
   * Partitions the groups from each other, in both directions, until `heal`. Links within a group are not
   * changed.
   */
  partition(...groups: readonly MachineList[]): void {
    if (groups.length < 2 && this.origin === 'named')
      throw new UsageError(
        "partition: expected at least two groups, each as its own argument: partition(['n1'], ['n2', 'n3']).",
      );
    for (const from of groups) {
      for (const to of groups) if (from !== to) this.partitionOneWay(from, to);
    }
  }

  /**
   * Partitions a machine or a group from the members of all services. The workload's clients can still reach
   * it. If there are no other members, it is partitioned from the clients instead. A zone is partitioned from
   * everything outside it, so only its own clients reach it.
   */
  isolate(member: MachineRef): void {
    if (endpointsInZone(this.host.lanes, member).length > 0) {
      const outside = this.host.lanes
        .slice(1)
        .filter(({ zone }) => zone !== member)
        .map(({ id }) => id);
      if (outside.length > 0) this.partition([member], outside);
      return;
    }
    const isolated = this.machines([member]);
    const others = this.others(member);
    const rest = others.length > 0 ? others : this.clientEndpoints;
    if (rest.length > 0) this.partition(isolated, rest);
  }

  /**
   * Splits the members at random into `groups` non-empty groups (default 2) and partitions them from each
   * other. Returns the groups.
   */
  split(groups = 2): readonly (readonly number[])[] {
    checkArguments('split', { groups }, { groups: wholeNumber(1) });
    const shuffled = this.random.shuffle(this.members);
    const count = Math.min(groups, shuffled.length);
    const parts = shuffled.slice(0, count).map((member) => [member]);
    for (const member of shuffled.slice(count)) this.random.pick(parts).push(member);
    this.partition(...parts);
    return parts;
  }

  /**
   * Arranges the members in a random ring, in which each member reaches only its two neighbours. Returns the
   * order.
   */
  ring(): readonly number[] {
    const order = this.random.shuffle(this.members);
    const size = order.length;
    for (const [place, member] of order.entries()) {
      const neighbours = [order[(place + 1) % size], order[(place + size - 1) % size]];
      const far = order.filter((other) => other !== member && !neighbours.includes(other));
      if (far.length > 0) this.partitionOneWay([member], far);
    }
    return order;
  }

  /** Partitions the other members into two halves, both of which still reach `member`. */
  bridge(member: MachineRef): void {
    const others = this.random.shuffle(this.others(member));
    const half = Math.floor(others.length / 2);
    if (half > 0) this.partition(others.slice(0, half), others.slice(half));
  }

  /** Partitions one client from the given members (default: all) until `heal`. */
  partitionClient(client: MachineRef, members: MachineList = this.members): void {
    this.partition([this.endpointOfClient(client)], members);
  }

  /** Partitions all clients from the given members. Links between members are not changed. */
  partitionClients(members: MachineList): void {
    this.partition(this.clientEndpoints, members);
  }

  /**
   * Isolates the members one by one in random order, then reconnects them one by one in another random order.
   * Each step takes up to `stepMsMax`.
   */
  *swizzle(members: MachineList, stepMsMax: number): Script {
    checkArguments('swizzle', { stepMsMax }, { stepMsMax: aSleepLimit });
    for (const member of this.random.shuffle(this.machines(members))) {
      const others = this.others(member);
      if (others.length > 0) this.partition([member], others);
      yield* this.sleepBetween(1, stepMsMax);
    }
    const back = this.random.shuffle(this.machines(members));
    for (const [place, member] of back.entries()) {
      const inside = this.others(...back.slice(place));
      this.release([member], inside);
      this.release(inside, [member]);
      yield* this.sleepBetween(1, stepMsMax);
    }
  }

  // --- Composite faults: restarts, attacks on the leader, suspension and clock drift

  /**
   * Cuts the machine's power, waits `downMs` and restarts it. `mode` decides which unsynced writes survive
   * (default 'random').
   */
  *bounce(member: MachineRef, downMs: number, mode: CrashMode = 'random'): Script {
    checkArguments('bounce', { downMs, mode }, { downMs: aDuration, mode: aCrashMode });
    this.crash(member, mode);
    yield* sleep(downMs);
    this.restart(member);
  }

  /**
   * Sends SIGTERM, waits for the process to exit, waits `downMs` and restarts it. Returns false if the
   * process was not running or did not exit.
   */
  *restartGracefully(member: MachineRef, downMs: number): Script<boolean> {
    checkArguments('restartGracefully', { downMs }, { downMs: aDuration });
    const stopped = this.machines([member]).filter((each) => this.stop(each));
    if (stopped.length === 0) return false;
    const haveExited = (): boolean => stopped.every((each) => !this.target(each, undefined).isTerminating);
    const isSupervised = stopped.some((each) => this.processes(each).length > 0);
    // Another script may restart it as soon as it has exited, so `isUp` need never be false.
    const stopMs = Math.max(...stopped.map((each) => this.restartMsOf(each)));
    const ended = yield* until(haveExited, isSupervised ? graceMsMax + 1 : stopMs);
    yield* sleep(downMs);
    this.restart(member);
    return ended;
  }

  /**
   * Restarts the members one by one in random order, by default gracefully and at once. After each restart,
   * waits until that member is running and meets its `ready` condition. In etcd it must have caught up and
   * be healthy, and in Postgres and Redis the replicas must replicate again. It goes on after a timeout.
   */
  *rollingRestart(how: 'graceful' | 'crash' = 'graceful', downMs = 0): Script {
    checkArguments(
      'rollingRestart',
      { how, downMs },
      { how: z.enum(['graceful', 'crash']), downMs: aDuration },
    );
    const script = this.restartOneByOne(how, downMs);
    yield* this.group.steps?.record('rollingRestart()', script) ?? script;
  }

  private *restartOneByOne(how: 'graceful' | 'crash', downMs: number): Script {
    for (const member of this.random.shuffle(this.members)) {
      if (how === 'graceful') yield* this.restartGracefully(member, downMs);
      else yield* this.bounce(member, downMs);
      yield* this.awaitReady(member);
    }
  }

  private *awaitReady(member: number): Script {
    yield* this.untilCaughtUp(member, this.restartMsOf(member));
    yield* until(() => this.groupOf(member)?.isHealthy?.(member) ?? true, this.restartMsOf(member));
  }

  /**
   * Switches the machines to another of their `versions`, one by one in random order. After each, it waits
   * until the new version is ready, as `rollingRestart` does, and then for `stepMs`. To roll back, name the
   * older version.
   */
  *rollingUpgrade(machines: MachineList, version: string, options: RollingUpgradeOptions = {}): Script {
    const {
      stepMs = 1000,
      waitsForReady = true,
      process,
    } = checkInput(rollingUpgradeSchema, options, 'rollingUpgrade');
    for (const member of this.random.shuffle(this.machines(machines))) {
      this.upgrade(member, version, process);
      yield* until(() => !this.target(member, process).isTerminating, graceMsMax + 1);
      if (waitsForReady) yield* this.awaitReady(member);
      yield* sleep(stepMs);
    }
  }

  /**
   * Crashes a member `times` times, each time within `upMsMax` of its restart, while it may still be
   * recovering.
   */
  *killInALoop(member: MachineRef, times: number, upMsMax: number): Script {
    checkArguments('killInALoop', { times, upMsMax }, { times: repetitions, upMsMax: aSleepLimit });
    for (let i = 0; i < times; i++) {
      this.crash(member);
      yield* this.sleepBetween(1, 100);
      if (!this.restart(member) && !this.machines([member]).every((each) => this.isUp(each))) return;
      yield* this.sleepBetween(1, upMsMax);
    }
  }

  /**
   * Repeats `times` times: waits for a leader and, if there is one, runs `attack` on it. `attack`
   * must heal its own faults.
   */
  *huntLeaders(times: number, attack: (leader: number) => Script): Script {
    checkArguments('huntLeaders', { times, attack }, { times: repetitions, attack: syncFunction });
    for (let i = 0; i < times; i++) {
      const leader = yield* this.untilLeader();
      if (leader !== 0) yield* attack(leader);
    }
  }

  /**
   * Slows the disk of the current leader for `forMs`. The slowdown follows the leadership from member to
   * member.
   */
  *slowLeaderDisk(
    forMs: number,
    change: { readonly syncMinMs: number; readonly syncMeanMs?: number },
  ): Script {
    checkInput(latencyChange, change, 'slowLeaderDisk');
    checkArguments('slowLeaderDisk', { forMs }, { forMs: aTimeout });
    let slow = 0;
    for (let overMs = 0; overMs < forMs; overMs += leaderPollMs) {
      const leader = this.leader();
      if (leader !== 0 && leader !== slow) {
        if (slow !== 0) this.slowDisk(slow, usualDisk);
        this.slowDisk(leader, change);
        slow = leader;
      }
      yield* sleep(leaderPollMs);
    }
    if (slow !== 0) this.slowDisk(slow, usualDisk);
  }

  /**
   * Suspends the machine like a virtual machine: pauses its process and freezes its clock until `unsuspend`.
   */
  suspend(member: MachineRef): void {
    for (const each of this.machines([member])) {
      if (this.isPaused(each) || this.inject({ kind: 'pause', member: each })) this.freezeClock(each);
    }
  }

  /** Thaws the machine's clock and resumes its process. */
  unsuspend(member: MachineRef): void {
    this.thawClock(member);
    this.resume(member);
  }

  /** Gives every member's clock a random drift of up to `ppmMax` parts per million in either direction. */
  driftClocks(ppmMax: number): void {
    checkArguments('driftClocks', { ppmMax }, { ppmMax: wholeNumber(0, driftPpmMax) });
    for (const member of this.members) this.clockDrift(member, this.random.between(-ppmMax, ppmMax));
  }
}

withParameters<Omit<Nemesis, keyof FaultMethods>>(Nemesis.prototype, {
  inject: ['type', 'values'],
  ifPossible: ['inject'],
  asDrawn: [],
  machine: ['name'],
  machines: ['names'],
  zoneOf: ['machine'],
  lane: ['machine'],
  leader: [],
  believesItLeads: ['member'],
  isUp: ['member', 'process'],
  isPaused: ['member', 'process'],
  canStart: ['member', 'process'],
  processes: ['member'],
  childProcesses: ['member'],
  isLearner: ['member'],
  isExempt: ['machine'],
  tcpPeers: ['machine'],
  disk: ['member'],
  mediaFolder: ['member'],
  followers: [],
  others: ['...machines'],
  peers: ['...machines'],
  some: ['count', 'from'],
  endpointOfClient: ['client'],
  sleep: ['ms'],
  sleepBetween: ['lowMs', 'highMs'],
  until: ['condition', 'timeoutMs'],
  untilBoundary: ['filter', 'timeoutMs'],
  untilLog: ['text', 'timeoutMs'],
  untilLeader: ['timeoutMs', 'except'],
  untilCaughtUp: ['member', 'timeoutMs'],
  untilDown: ['member', 'timeoutMs'],
  reached: ['goal'],
  note: ['text'],
  partition: ['...groups'],
  isolate: ['member'],
  split: ['groups'],
  ring: [],
  bridge: ['member'],
  partitionClient: ['client', 'members'],
  partitionClients: ['members'],
  swizzle: ['members', 'stepMsMax'],
  bounce: ['member', 'downMs', 'mode'],
  restartGracefully: ['member', 'downMs'],
  rollingRestart: ['how', 'downMs'],
  rollingUpgrade: ['machines', 'version', 'options'],
  killInALoop: ['member', 'times', 'upMsMax'],
  huntLeaders: ['times', 'attack'],
  slowLeaderDisk: ['forMs', 'change'],
  suspend: ['member'],
  unsuspend: ['member'],
  driftClocks: ['ppmMax'],
});
