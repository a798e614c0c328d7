/**
 * The world of one run: scheduler, network, random streams and trace, and the only event loop.
 *
 * Endpoints are numbered from 1: the machines, then the workload's clients. An endpoint's number is also its
 * lane in the trace. Lane 0 belongs to the world.
 *
 *     take the next event -> move the clock -> pass it to its endpoint -> call the observers
 *
 * Only (time, sequence) decides which event is next, and every event is handled synchronously.
 */
import { callProgressHook } from '../../world/progress_hook.ts';
import type { Obstacle } from '../../trace/obstacle.ts';
import type { LoggedError, RunWarning } from '../../trace/run_info.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { endAfterExtension } from '../../faults/extension.ts';
import { Kind, customMessageTypes } from '../../trace/kinds.ts';
import { type StructuredMessage, templateKey, verbatim } from '../../base/message.ts';
import type { Lane, LaneId } from '../../base/lane.ts';
import { Trace } from '../../trace/trace.ts';
import {
  createViolation,
  type Property,
  type Violation,
  type ViolationContext,
  violationKey,
} from '../../trace/violation.ts';
import { Boundaries, type Boundary, type PassedBoundary } from '../../world/boundaries.ts';
import { type Dns, Resolver } from '../../world/dns.ts';
import { type LinkParameters, VirtualNetwork } from '../../world/network.ts';
import { RandomStream } from '../../world/random.ts';
import {
  type BoundaryWait,
  isBoundaryWait,
  type Script,
  ScriptRunner,
  type ScriptWait,
  wakeDelayNs,
} from '../../world/script.ts';
import { Scheduler } from '../../world/time.ts';
import { StalledPoints, StallLog } from '../../world/preemption.ts';
import { Heartbeats } from '../../world/heartbeats.ts';
import { Timeouts } from '../../world/timeouts.ts';
import type { GroupConsensus } from './consensus.ts';
import { Logs } from './logs.ts';
import { OpenItems } from './open_items.ts';
import type { CallDescriber } from '../../protocols/grpc.ts';
import type { ConditionProbe } from './conditions.ts';
import type { Recorder } from './recorder.ts';
import { toExactJson } from '../../trace/literals.ts';
import type { ViolationMessage } from '../../trace/subject.ts';
import type { ResourceGauge } from './resources.ts';
import { MemoryBudget } from './memory_budget.ts';

const eventsPerProgressCall = 64;

/** The scheduler's event kinds. A service with its own fast path numbers its kinds from `ownEvents`. */
export const WorldEvent = {
  /** target: machine, a: token, b: incarnation */
  machineTimer: 0,
  /** target: machine, a: sync id */
  diskDone: 1,
  /** target: machine, a: trace event of the completion, payload: a SyncCompletion deferred by a pause */
  syncCallback: 2,
  /** target: machine, b: incarnation */
  boot: 3,
  /** target: machine, payload: a function, deferred while the machine is paused */
  machineTask: 4,
  /** a: 1 if it belongs to the nemesis, payload: a function, never deferred */
  task: 5,
} as const;
export const ownEvents = 6;

/** Receives the events that target an endpoint. */
export interface Endpoint {
  onEvent(kind: number, a: number, b: number, payload: unknown, target: number): void;
}

/** The endpoints of a world. */
export interface Topology {
  /** Indexed by endpoint. */
  readonly lanes: readonly Lane[];
  readonly dns: Dns;
  readonly sizes: { readonly machines: number; readonly clients: number };
  /** By sender and receiver: the delay that the distance between their zones adds. */
  readonly zoneDelaysNs?: readonly (readonly number[])[];
}

/** A service's place in one run. */
export interface MachineGroup {
  /** Its key in the scenario's `machines`. */
  readonly name: string;
  /** The numbers of the machines that boot. They are consecutive. */
  readonly members: readonly number[];
  /** The same, followed by the spares. */
  readonly machines: readonly number[];
  /** Whether the workload targets it. */
  readonly isPrimary: boolean;
  /**
   * Whether the run uses this service's own `clients`, if it has any. True if the service is primary and the
   * workload is not a program.
   */
  readonly providesClients: boolean;
}

/** A process that exited by itself. */
export interface ProcessExit {
  /** The machine's name. */
  readonly machine: string;
  /** The process's name, if the machine has several. */
  readonly process?: string;
  /** True virtual time. */
  readonly atMs: number;
  /** The exit code. As in a shell, 128 + N means that signal N ended the process. */
  readonly code: number;
}

/** A process that ended after SIGTERM. */
export interface Shutdown extends ProcessExit {
  /** The time from SIGTERM to the end. */
  readonly durationMs: number;
  /** Whether it outlived its grace period. */
  readonly wasKilled: boolean;
}

/**
 * The workload continues this long after an invariant is violated, so that the history shows the
 * consequences.
 */
const violationGraceNs = 3000 * nsPerMs;

/** Returns the random stream from which all others of a world derive. */
export const rootStream = (worldSeed: string): RandomStream => new RandomStream(`detcd/${worldSeed}`);

/** Unwinds the phases of a run that has stopped early. */
export class RunStopped extends Error {}

/** Everything that the machines of a run share. */
export class World implements Topology {
  /** @internal */
  readonly lanes: readonly Lane[];
  /** Resolves the names of machines and groups. */
  readonly dns: Dns;
  /** Resolves names as a program does, subject to DNS faults. */
  readonly resolver: Resolver;
  /** @internal */
  readonly sizes: Topology['sizes'];
  /** The run's root random stream. Use `fork` to derive a stream of your own. */
  readonly random: RandomStream;
  /** @internal */
  readonly scheduler = new Scheduler();
  /** @internal */
  readonly trace = new Trace();
  /** @internal */
  readonly boundaries = new Boundaries(this.scheduler);
  /** @internal */
  readonly timeouts = new Timeouts();
  /** @internal */
  readonly heartbeats = new Heartbeats(this.scheduler);
  /** @internal */
  readonly network: VirtualNetwork;
  /** The parameters of a link without faults. */
  readonly links: LinkParameters;
  /**
   * The same between the two most distant zones. Deadlines derive from it.
   * @internal
   */
  readonly slowestLinks: LinkParameters;
  /**
   * Indexed by endpoint. A machine adds itself when it is created.
   * @internal
   */
  readonly endpoints: Endpoint[] = [];
  /**
   * Indexed by endpoint. A service with a fast path receives its endpoints' events in their place.
   * @internal
   */
  readonly routes: Endpoint[] = [];
  /** @internal */
  readonly logs = new Logs();
  /** @internal */
  readonly memory = new MemoryBudget(this.trace);
  /** @internal */
  readonly openItems = new OpenItems();
  /** Whether a client's workload has returned. It is kept only for those in `lastAssertions`. */
  hasWorkloadReturned = false;
  /**
   * The number of `client.log` calls.
   * @internal
   */
  clientLogCount = 0;
  /** @internal */
  readonly exits: ProcessExit[] = [];
  /** @internal */
  readonly shutdowns: Shutdown[] = [];
  /**
   * The coverage goals of the scenario and of its programs. See `RunInfo.sometimes`.
   * @internal
   */
  readonly goals = new Map<string, { readonly isOptional: boolean }>();
  /** @internal */
  readonly reachedGoals = new Set<string>();
  /**
   * The properties that are checked during the run, by id.
   * @internal
   */
  readonly properties = new Map<string, Property>();
  /** @internal */
  readonly violations: Violation[] = [];
  /**
   * The failures of servers that never listened, and crash loops. They cause other violations, so they are
   * reported before those.
   * @internal
   */
  readonly rootCauses = new Set<Violation>();
  /**
   * The checks of the groups whose machines publish a term, by the group's name.
   * @internal
   */
  readonly consensus = new Map<string, GroupConsensus>();
  /**
   * The groups of which a member has published a term, an epoch, or a role other than follower.
   * @internal
   */
  readonly groupsWithRoles = new Set<string>();
  /**
   * Returns the known failures that match a violation.
   * @internal
   */
  knownFailuresOf: (violation: Violation) => readonly object[] = () => [];
  /**
   * Returns the evidence of a property's failure, if some of the items that it cites came from `history()`.
   * @internal
   */
  citeOperations: (items: readonly unknown[]) => ViolationContext | undefined = () => undefined;
  /**
   * Returns the details that say what the workload is doing, which are added to each violation. With
   * `at`, they say what one client was doing at a trace event.
   * @internal
   */
  describeWorkload: (at?: { readonly lane: LaneId; readonly event: number }) => readonly StructuredMessage[] =
    () => [];
  /** @internal */
  readonly counts = {
    crashes: 0,
    elections: 0,
    sent: 0,
    delivered: 0,
    dropped: 0,
    operations: { ok: 0, fail: 0, unknown: 0 },
  };
  /**
   * Names of message types, numbered in the trace from `customMessageTypes.first`.
   * @internal
   */
  readonly messageTypes: string[] = [];
  /**
   * The resources of the running processes of Node and Go programs.
   * @internal
   */
  readonly gauges = new Set<ResourceGauge>();
  /** See `RunInfo.warnings`. */
  readonly warnings = new Map<string, RunWarning>();
  /**
   * See `RunInfo.errors`.
   * @internal
   */
  readonly errors = new Map<string, LoggedError>();
  /**
   * See `RunInfo.obstacles`.
   * @internal
   */
  readonly obstacles = new Map<string, Obstacle>();
  /**
   * Set only in a replay that captures detail for an explanation.
   * @internal
   */
  recorder: Recorder | null = null;
  /**
   * Set in an experiment on the conditions of programs, before any of them starts.
   * @internal
   */
  conditionProbe: ConditionProbe | undefined;
  /**
   * Whether a runtime has started a program whose conditions it can probe.
   * @internal
   */
  hasConditions = false;
  /**
   * The variables of the scenario's `env`, which override those of each of the user's programs.
   * @internal
   */
  env: Readonly<Record<string, string>> = {};
  /**
   * The `describeCall` of each service that has one.
   * @internal
   */
  readonly callDescribers: CallDescriber[] = [];
  /**
   * See `RunInfo.stalledLines`.
   * @internal
   */
  readonly stalledLines = new Set<string>();
  /**
   * See `RunInfo.stalledPoints`.
   * @internal
   */
  readonly stalledPoints = new StalledPoints();
  /**
   * See `RunInfo.testStalls`.
   * @internal
   */
  readonly testStalls = new StallLog();
  /** When the fault phase ends. */
  faultsEndNs = Infinity;
  /**
   * Whether `endFaultsEarly` has an effect.
   * @internal
   */
  endsAtViolation = true;
  /**
   * The time in which `extendFaults` slows the workload down, or null.
   * @internal
   */
  slowdown: { readonly startNs: number; readonly endNs: number } | null = null;
  /**
   * The time before which no operation of the workload starts, so that the system can finish its work.
   * @internal
   */
  workloadHeldUntilNs = 0;
  /**
   * The reasons why declared properties could not be decided, by id.
   * @internal
   */
  readonly undecided = new Map<string, StructuredMessage>();
  /**
   * The clients that have started an operation, by endpoint.
   * @internal
   */
  readonly activeClients = new Set<number>();
  /**
   * Whether a fault has been injected.
   * @internal
   */
  hasHadFault = false;
  /** When all faults were healed. Infinity until then. */
  healedNs = Infinity;
  /**
   * The time in which the workload is measured. It ends early if the recovery phase injects a fault.
   * @internal
   */
  readonly measured = { fromNs: 0, toNs: Infinity };
  /**
   * Whether the run has reached its checks. See `end`.
   * @internal
   */
  isOver = false;
  /**
   * The run stops once `events` exceeds this.
   * @internal
   */
  eventsMax = Infinity;
  /**
   * Whether the run has stopped early. See `stop`.
   * @internal
   */
  isStopped = false;
  /**
   * The machine whose process is running its code, or 0.
   * @internal
   */
  runningMachine = 0;
  /**
   * The work of computing that has no events of its own, as a number of them.
   * @internal
   */
  computingEvents = 0;
  private nemesisEvents = 0;
  private readonly observers: (() => void)[] = [];
  /**
   * The functions that log the unfinished last lines of the live processes.
   * @internal
   */
  readonly outputFlushes = new Set<() => void>();
  private readonly bootRandom: RandomStream;
  private isNemesisStopped = false;
  /** The end of the fault phase before its first extension, or -1 once a violation has set the end. */
  private plannedEndNs = Infinity;
  /** The two ends as they were before a violation set them, or null. */
  private withoutViolation: readonly [faultsEndNs: number, plannedEndNs: number] | null = null;
  /** The functions that cancel the pending calls of `scheduleFaultAtBoundary`. */
  private readonly boundaryWaits = new Set<() => void>();
  private operationCount = 0;

  /** @internal */
  constructor(seed: string, { lanes, dns, sizes, zoneDelaysNs = [] }: Topology, links: LinkParameters) {
    this.lanes = lanes;
    this.dns = dns;
    this.sizes = sizes;
    this.links = links;
    const farthestNs = Math.max(0, ...zoneDelaysNs.map((row) => Math.max(...row)));
    this.slowestLinks = { ...links, delayMinNs: links.delayMinNs + farthestNs };
    this.random = rootStream(seed);
    this.resolver = new Resolver(dns, this.random, () => this.scheduler.nowNs);
    this.bootRandom = this.random.fork('boot');
    this.network = new VirtualNetwork(
      lanes.length - 1,
      links,
      this.random,
      (endpoint) => this.nameOf(endpoint),
      zoneDelaysNs,
    );
  }

  /** Returns the name of a machine or client, such as `worker-2` or `c1`. */
  nameOf(endpoint: number): string {
    return this.lanes[endpoint]?.name ?? `#${endpoint}`;
  }

  /** @internal */
  endpointOfClient(client: number): number {
    return this.sizes.machines + client;
  }

  /**
   * Draws the delay of a machine's first boot, so that machines do not start in lockstep.
   * @internal
   */
  drawBootDelayNs(): number {
    return this.bootRandom.between(1, 50) * nsPerMs;
  }

  // --- the event loop

  /**
   * The work so far: the events of the scheduler and of the trace, as a runaway loop may show in only one.
   * The nemesis's wake-ups are left out, because a replay has others.
   * @internal
   */
  get events(): number {
    return (
      this.scheduler.processed - this.nemesisEvents + this.trace.length + Math.floor(this.computingEvents)
    );
  }

  /** @internal */
  get isOverBudget(): boolean {
    return this.events > this.eventsMax;
  }

  /**
   * Counts an event or a logged line, and returns whether the run must stop after the current event.
   * @internal
   */
  isOutOfMemory(): boolean {
    return !this.isOver && this.memory.isUsedUp();
  }

  /**
   * Makes `run` throw RunStopped after the current event. A run that has reached its checks is completed.
   * @internal
   */
  stop(): void {
    if (this.isOver) return;
    this.isStopped = true;
    this.faultsEndNs = Math.min(this.faultsEndNs, this.scheduler.nowNs);
  }

  /**
   * Handles the next event.
   * @internal
   */
  step(): void {
    const { scheduler, observers } = this;
    scheduler.next();
    this.trace.nowNs = scheduler.nowNs;
    const { kind, target, payload } = scheduler;
    const isNemesis = kind === WorldEvent.task && scheduler.a === 1;
    if (kind === WorldEvent.task) {
      const { length } = this.trace;
      if (isNemesis) this.nemesisEvents++;
      (payload as () => void)();
      // A replay lacks the events in which a script only waits, so no observer may notice them.
      if (isNemesis && this.trace.length === length) return this.boundaries.endTurn();
    } else
      (this.routes[target] ?? this.endpoints[target])?.onEvent(
        kind,
        scheduler.a,
        scheduler.b,
        payload,
        target,
      );
    this.boundaries.endTurn();
    // The turn may have lost log lines, so no observer may check it.
    if (this.isOutOfMemory()) return this.stop();
    for (let i = 0; i < observers.length; i++) (observers[i] as () => void)();
    if (!isNemesis && this.isOverBudget) this.stop();
    if (scheduler.processed % eventsPerProgressCall === 0) callProgressHook();
  }

  /** Handles events up to and including `untilNs`, or until `stop` returns true after one. */
  run(untilNs: number, stop: (() => boolean) | null = null): void {
    const { scheduler, trace } = this;
    while (scheduler.nextNs <= untilNs) {
      this.step();
      if (this.isStopped) throw new RunStopped();
      if (stop !== null && stop()) return;
    }
    if (stop === null && untilNs !== Infinity) {
      scheduler.nowNs = untilNs;
      trace.nowNs = untilNs;
    }
  }

  /**
   * Ends the run. A check may still query a server, which takes events and time. So that the check sees one
   * instant of the run, only the `servers` handle events from now on, and no observer is called.
   * @internal
   */
  end(servers: readonly number[]): void {
    if (this.violations.length === 0) this.recorder?.takeSnapshot('scenario/check');
    this.isOver = true;
    this.observers.length = 0;
    for (const { id } of this.lanes)
      if (!servers.includes(id)) this.routes[id] = { onEvent: () => undefined };
  }

  /**
   * Ends the run for good, so that `servers` can be queried at this instant. Unlike `end`, it also discards
   * the pending faults and the messages in flight.
   * @internal
   */
  freeze(servers: readonly number[]): void {
    this.stopNemesis();
    this.scheduler.takeOut((kind) => kind === WorldEvent.task);
    this.end(servers);
    this.isStopped = false;
  }

  /**
   * Logs the last lines that have no line break, and lets the observers check them.
   * @internal
   */
  flushOutput(): void {
    const { length } = this.logs.lines;
    for (const flush of this.outputFlushes) flush();
    if (this.logs.lines.length > length) for (const observer of this.observers) observer();
  }

  /** Calls `observer` after every event, once even if it is added again. */
  observe(observer: () => void): void {
    if (!this.observers.includes(observer)) this.observers.push(observer);
  }

  /** Runs a task after a delay in true time, whatever happens to any machine. */
  after(delayNs: number, task: () => void): void {
    this.scheduler.schedule(this.scheduler.nowNs + delayNs, WorldEvent.task, 0, 0, 0, task);
  }

  // --- the nemesis

  /**
   * Runs `inject` before all ordinary events of the same time. That is why a replay equals the scripted run.
   * @internal
   */
  scheduleFault(atNs: number, inject: () => void): void {
    this.scheduler.scheduleFault(atNs, WorldEvent.task, 1, inject);
  }

  /**
   * Runs `inject` at the first I/O boundary that matches. Returns a function that cancels the wait, and
   * returns whether it was still pending.
   * @internal
   */
  scheduleFaultAtBoundary(
    matches: (boundary: PassedBoundary) => boolean,
    inject: (boundary: Boundary) => void,
  ): () => boolean {
    const stopListening = this.boundaries.listen((boundary) => {
      if (matches(boundary) && cancel()) inject(boundary);
    });
    const cancel = (): boolean => {
      stopListening();
      return this.boundaryWaits.delete(cancel);
    };
    this.boundaryWaits.add(cancel);
    return cancel;
  }

  /**
   * Runs a fault script. Several can run at the same time.
   * @internal
   */
  startNemesis(script: Script, delayNs = 0): void {
    if (this.isNemesisStopped) return;
    const { scheduler } = this;
    const runner = new ScriptRunner(script);
    // A replay applies a fault without a trigger before all events of its time. At a boundary, some of those
    // have already run, so the script cannot wake up again at the same time.
    const timeAfter = (ns: number): number =>
      scheduler.nowNs + (this.boundaries.current === null ? ns : Math.max(1, ns));
    const proceed = (wait: ScriptWait | null): void => {
      if (wait === null) return;
      if (isBoundaryWait(wait)) awaitBoundary(wait);
      else this.scheduleFault(timeAfter(wakeDelayNs(wait)), wake);
    };
    const awaitBoundary = ({ matches, timeoutNs }: BoundaryWait): void => {
      const resume = (boundary: Boundary | null): void => proceed(runner.resume(scheduler.nowNs, boundary));
      const cancel = this.scheduleFaultAtBoundary(matches, resume);
      if (timeoutNs < Infinity) this.scheduleFault(timeAfter(timeoutNs), () => cancel() && resume(null));
    };
    const wake = (): void => proceed(runner.wake(scheduler.nowNs));
    this.scheduleFault(scheduler.nowNs + delayNs, wake);
  }

  /**
   * Ends all fault scripts and cancels the faults that are scheduled.
   * @internal
   */
  stopNemesis(): void {
    this.isNemesisStopped = true;
    // Even an event without effect would end a `run` with a condition earlier than in a replay, which lacks
    // it.
    this.scheduler.takeOut((kind, _, a) => kind === WorldEvent.task && a === 1);
    for (const cancel of this.boundaryWaits) cancel();
  }

  /**
   * Leaves the operations from `atNs` on out of the run's metrics.
   * @internal
   */
  stopMeasuring(atNs = this.scheduler.nowNs): void {
    this.measured.toNs = Math.min(this.measured.toNs, atNs);
  }

  /**
   * Ends the fault phase soon, because what follows a violated invariant is mostly noise.
   * @internal
   */
  endFaultsEarly(): void {
    if (!this.endsAtViolation) return;
    this.withoutViolation ??= [this.faultsEndNs, this.plannedEndNs];
    this.faultsEndNs = Math.min(this.faultsEndNs, this.scheduler.nowNs + violationGraceNs);
    this.plannedEndNs = -1;
  }

  /**
   * Whether a violation has moved the end of the fault phase forward.
   * @internal
   */
  get isEndingEarly(): boolean {
    return this.withoutViolation !== null && this.faultsEndNs < this.withoutViolation[0];
  }

  /**
   * Undoes `endFaultsEarly`, and ignores its later calls.
   * @internal
   */
  continueFaults(): void {
    if (this.withoutViolation !== null) [this.faultsEndNs, this.plannedEndNs] = this.withoutViolation;
    [this.endsAtViolation, this.withoutViolation] = [false, null];
  }

  /**
   * Moves the planned end of the fault phase, unless a violation has set the end.
   * @internal
   */
  planFaultsEnd(endNs: number): void {
    if (this.plannedEndNs >= 0) [this.faultsEndNs, this.plannedEndNs] = [endNs, Infinity];
    else this.withoutViolation = [endNs, Infinity];
  }

  /**
   * Makes the fault phase last for `forNs` more, and perhaps slows the workload down meanwhile.
   * @internal
   */
  extendFaults(forNs: number, isSlow: boolean): void {
    const { nowNs } = this.scheduler;
    this.slowdown = isSlow ? { startNs: nowNs, endNs: nowNs + forNs } : null;
    this.plannedEndNs = Math.min(this.plannedEndNs, this.faultsEndNs);
    if (this.plannedEndNs >= 0)
      this.faultsEndNs = endAfterExtension(this.plannedEndNs, this.faultsEndNs, { atNs: nowNs, forNs });
  }

  // --- recording

  /** Adds an event with a string to the world's lane, and returns its id. */
  addEvent(kind: 'fault' | 'sometimes' | 'violation' | 'note', text: string, cause = -1): number {
    return this.trace.add(Kind[kind], 0, cause, this.trace.string(text));
  }

  /**
   * Records a `client.log` call. The caller must not change `data` afterwards. In the trace it is an
   * annotation such as `c1 gone {"key":"a"}`, which the viewer draws as a tick on the client's lane.
   * Returns the logged line.
   * @internal
   */
  addClientLog(client: number, topic: string, data?: object, cause = -1): string {
    const json = toExactJson(data ?? null);
    const text = data === undefined ? topic : `${topic} ${json}`;
    this.clientLogCount++;
    this.logs.add({
      machine: `c${client}`,
      atNs: this.scheduler.nowNs,
      text,
      data: data ?? {},
      event: this.addEvent('note', `c${client} ${topic} ${json}`, cause),
    });
    return text;
  }

  /**
   * Reports something that a service did and that could explain a failure, such as `lease 7 expired`.
   * `machine` is a machine's number. The event appears in the failure's explanation, and never changes the
   * run or its digest.
   */
  addServiceEvent(machine: number, description: string | StructuredMessage): void {
    this.recorder?.addServiceEvent(
      { number: machine, cause: this.trace.length - 1 },
      typeof description === 'string' ? verbatim(description) : description,
    );
  }

  /**
   * Lists a coverage goal in the run's result. It is optional only if every declaration says so.
   * @internal
   */
  declareGoal(goal: string, { isOptional = false } = {}): void {
    if (!isOptional || !this.goals.has(goal)) this.goals.set(goal, { isOptional });
  }

  /** Marks a coverage goal as reached. */
  reached(goal: string): void {
    if (this.reachedGoals.has(goal)) return;
    this.reachedGoals.add(goal);
    this.addEvent('sometimes', goal);
  }

  /** Lists a property in the verdict, even if it is never violated. */
  declare({ id, guarantee, kind, scope }: Property): void {
    this.properties.set(id, { id, guarantee, ...(kind && { kind }), ...(scope && { scope }) });
  }

  /**
   * Makes the run inconclusive, unless it has a violation.
   * @internal
   */
  leaveUndecided(property: Property, reason: StructuredMessage): void {
    this.declare(property);
    this.undecided.set(property.id, reason);
  }

  /**
   * Whether a violation is no known failure.
   * @internal
   */
  isNew(violation: Violation): boolean {
    return this.knownFailuresOf(violation).length === 0;
  }

  /**
   * Records a violation now, unless the run already has one with the same `violationKey` and the same known
   * failures.
   */
  report(property: Property, message: ViolationMessage, context: ViolationContext = {}): void {
    this.declare(property);
    if (property.kind === 'liveness') this.recorder?.takeSnapshot(property.id);
    const violation = createViolation(property, message, this.scheduler.nowNs, context);
    const placeOf = (each: Violation): string => violationKey({ ...each, cause: {} });
    const similar = this.violations.filter((each) => placeOf(each) === placeOf(violation));
    const identityOf = (each: Violation): string =>
      violationKey(each) + JSON.stringify(this.knownFailuresOf(each));
    if (similar.some((each) => identityOf(each) === identityOf(violation))) return;
    // Violations at one place share an event, so that telling them apart does not change the digest.
    const event =
      similar[0]?.evidence.at(-1) ??
      this.addEvent('violation', property.id, violation.evidence.at(-1) ?? this.trace.length - 1);
    const details = [...violation.details, ...this.describeWorkload()];
    this.violations.push({ ...violation, details, evidence: [...violation.evidence, event] });
  }

  /** Records a warning, unless the run already has an equal one. It is not part of the trace. */
  warn(
    message: StructuredMessage,
    { location, kind, topic, evidence }: Omit<RunWarning, keyof StructuredMessage> = {},
  ): void {
    const key = JSON.stringify([templateKey(message), message.fields]);
    if (!this.warnings.has(key))
      this.warnings.set(key, {
        ...message,
        ...(location && { location }),
        ...(kind && { kind }),
        ...(topic && { topic }),
        ...(evidence && { evidence }),
      });
  }

  /**
   * Returns the number that stands for a message type in the trace.
   * @internal
   */
  messageTypeNumber(name: string): number {
    const known = this.messageTypes.indexOf(name);
    if (known >= 0) return customMessageTypes.first + known;
    // The last number is shared by all types that come later.
    const number = Math.min(this.messageTypes.length, customMessageTypes.count - 1);
    this.messageTypes[number] = number === customMessageTypes.count - 1 ? 'other' : name;
    return customMessageTypes.first + number;
  }

  /**
   * Returns an id for an operation in the trace. All clients and runtimes share one sequence.
   * @internal
   */
  nextOperationId(): number {
    return this.operationCount++;
  }
}
