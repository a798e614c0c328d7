/**
 * The runner. Every run has the same phases, whatever its machines execute:
 *
 *     boot          the services start in order, each once the previous one is ready
 *     setup         each service prepares its data before the next one boots, and then the workload does
 *     faults        the workload and the nemesis run until `durationMs`, or until a long outage is over. If a
 *                   boot has a time limit of its own, `durationMs` counts from here instead of from time 0
 *     recovery      all faults are healed, the system returns to normal, and the workload ends
 *     final reads   the clients and then the services read the final state
 *     checks        the history, the services' properties and the scenario's `check`
 *
 * The same request gives the same run, whether or not it is stopped along the way. Replaying, shrinking and
 * forking all rest on that.
 */
import { fromBytes, toText } from '../../core/base/bytes.ts';
import { baseSeedOf, singleFaultOf } from '../base/seed.ts';
import {
  noSuchSingleFault,
  playSingleFault,
  type SingleFault,
  SiteSurvey,
  type Stage,
} from '../faults/single_faults.ts';
import { quietStartMs } from '../faults/disruptor.ts';
import { nsPerMs } from '../../core/limits.ts';
import { version } from '../../core/version.ts';
import { checkInput, UsageError } from '../base/input.ts';
import { hintFor } from '../base/near_name.ts';
import {
  firstBootStrategy,
  type NemesisOptions,
  playStrategies,
  targetsOf,
} from '../faults/default_nemesis.ts';
import type { ImpossibleFault } from '../faults/fault.ts';
import { checkStrategies } from '../faults/strategy.ts';
import type { Nemesis } from '../faults/nemesis.ts';
import { graceMsMax } from '../faults/process.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import { resetAtWriteStrategy } from '../faults/write_faults.ts';
import { baselineAdvice, withBaselineAdvice } from './verdict/baseline_advice.ts';
import { dataAccessOf } from './machines/data_access.ts';
import type { Activity, KindOutcomes } from '../trace/activity.ts';
import { measureRun } from '../trace/run_figures.ts';
import type { RunFile } from '../trace/codec.ts';
import { messageOf, msg } from '../base/message.ts';
import type { RunInfo, RunOptions, RunSummary } from '../trace/run_info.ts';
import type { Trace } from '../trace/trace.ts';
import type { Property, Violation } from '../trace/violation.ts';
import { writtenBytesAt } from '../world/disk/inodes.ts';
import type { VirtualDisk } from '../world/disk/disk.ts';
import { deterministic, withoutGuard } from '../world/guard.ts';
import { defaultLinks } from '../world/network.ts';
import { type Script, ScriptRunner, until, wakeDelayNs } from '../world/script.ts';
import { type ClientPool, ScriptClients } from './workload/clients.ts';
import {
  describeStoppedRun,
  propertiesOf,
  withFailedKinds,
  withoutUnsimulated,
} from './verdict/tested_something.ts';
import { countFaultFamilies } from './activity/fault_counts.ts';
import { FaultInjector } from './machines/fault_injector.ts';
import { countTries } from './activity/fault_tries.ts';
import { faultGroupsOf } from '../trace/fault_groups.ts';
import { DrawnInput } from './workload/input.ts';
import { layoutOf, type ServiceGroup } from './scenario/layout.ts';
import { VirtualMachine } from './machines/machine.ts';
import { warningsOf } from './machines/obstacles.ts';
import { Objectives } from './properties/objectives.ts';
import {
  countOperations,
  createKindClassifier,
  type DetailedOperation,
  kindOf,
  nameAttempts,
} from './activity/operation_kinds.ts';
import { paced } from './workload/pace.ts';
import { limitOperations } from './workload/partial_workload.ts';
import { ProcessMachine } from './machines/process_machine.ts';
import {
  checkFinalState,
  checkModel,
  EventuallyGoals,
  reportDeclared,
  watchInvariant,
  withEvidence,
} from './verdict/properties_hold.ts';
import { ReadyCheck } from './normal/ready_check.ts';
import { Reads } from './properties/reads.ts';
import { awaitNetwork } from './recovery/deadline.ts';
import { RecoveryGoals } from './recovery/goals.ts';
import { findNormalOutcomes } from './normal/operations.ts';
import { findNormalExits } from './normal/processes.ts';
import { findNormalTraffic, sampleTraffic, type TrafficSample } from './normal/traffic.ts';
import { defaultEventsMax } from './world/work_budget.ts';
import { ReturnToNormal } from './verdict/returns_to_normal.ts';
import {
  type Baseline,
  baselineInputsOf,
  checkBaseline,
  findBaseline,
  findSurvey,
  type Survey,
  isBaselineRun,
  replacedByBaseline,
  requireSuccess,
} from './verdict/works_without_faults.ts';
import { groupBy } from '../base/group_by.ts';
import type { RecoveryStep } from './recovery/steps.ts';
import { originOf, type ScenarioOrigin } from './scenario/origin.ts';
import { rootCauseFirst } from './verdict/root_cause.ts';
import { readiness } from './machines/readiness.ts';
import type { CompleteScenario, RunState } from './scenario/scenario.ts';
import {
  type AnyService,
  type CheckReport,
  instanceSchema,
  type RunParameters,
  type ServiceInstance,
} from './scenario/service.ts';
import { WorkloadPhases } from './workload/workload_phases.ts';
import { programScript, type WorkloadRuntime } from './workload/workload_program.ts';
import { RunStopped, World } from './world/world.ts';
import { withoutCombinations } from './scenario/deployment.ts';
import { Recorder } from './world/recorder.ts';
import { entriesBesides } from '../trace/known_failure.ts';
import { KnownFailures } from './verdict/known_failures.ts';
import { findExercised } from './activity/exercised.ts';
import { checkIncompleteWrites } from './properties/incomplete_writes.ts';
import { findTransactions } from './activity/sql_transactions.ts';
import { withConsole } from './scenario/console.ts';
import { type FailureSelector, selectFailure, withFailure } from '../trace/failure.ts';

/** Everything that a run is a function of, besides the build. */
export interface RunRequest extends RunParameters {
  readonly scenario: CompleteScenario;
  /** A fault schedule to apply instead of running the nemesis. */
  readonly faultSchedule?: readonly ScheduledFault[];
  /** The fault to inject instead of running the nemesis (default: the one that the seed names, if any). */
  readonly singleFault?: SingleFault | undefined;
  /** The violation to list first if it occurs (default: the root cause). It does not change the run. */
  readonly failure?: FailureSelector | undefined;
  /** Gives the world a recorder, with or without source lines (default: none). It does not change the run. */
  readonly capture?: 'sources' | 'messages';
  /**
   * Makes the run a draft for the shrinker, with at most this `recoveryMs` and a tighter default deadline. A
   * correct system can fail in a draft, so its verdict is never reported.
   */
  readonly draftRecoveryMs?: number;
  /** The console to which the scenario's own code prints (default: none). It does not change the run. */
  readonly console?: object | undefined;
  /** Gets the lines that `go test` would print (default: none). It does not change the run. */
  readonly onTestOutput?: ((line: string) => void) | undefined;
}

/** Runs a scenario to its end. `onProgress` is called now and then with the virtual time. */
export function runScenario(
  request: RunRequest,
  onProgress?: (nowNs: number, endNs: number) => void,
): RunFile {
  const run = openRun(request);
  if (onProgress !== undefined)
    while (run.nowNs < run.world.faultsEndNs)
      onProgress(run.runUntil(run.nowNs + sliceNs), run.world.faultsEndNs);
  return run.close();
}

/**
 * Starts a run and stops at time 0. If the scenario's baseline does not pass, a seed is replaced by that.
 * Throws UsageError if the request does not fit the scenario.
 */
export function openRun(request: RunRequest): Run {
  const { scenario, failure, capture, console } = request;
  const baselineFor = (user?: World): Baseline | undefined => baselineOf(request, user);
  const baseline = replacementOf(request);
  if (baseline === undefined) return startRun(withSingleFault(request), baselineFor);
  const shown = { failure: failure ?? baseline.failure, console, ...(capture && { capture }) };
  const run = startRun({ scenario, ...baselineInputsOf(request), ...shown }, baselineFor);
  run.world.warn(replacedByBaseline, { kind: 'leftOut' });
  return run;
}

/** Looks up the single fault that the seed names. */
function withSingleFault(request: RunRequest): RunRequest {
  const number = singleFaultOf(request.seed);
  if (number === 0 || (request.faultSchedule ?? request.singleFault) !== undefined) return request;
  return { ...request, singleFault: surveyOf(request)?.sites.singleFaults[number - 1] };
}

/**
 * Returns the sites of the seed's run without faults, which is usually the baseline. Returns undefined if the
 * scenario has no baseline, or if that has not passed.
 */
export function surveyOf(request: RunRequest): Survey | undefined {
  const baseline = baselineOf(request);
  if (baseline?.passed !== true) return undefined;
  const { scenario, members, clients, durationMs, bugs = [] } = request;
  const inputs = {
    ...baselineInputsOf(request),
    seed: baseSeedOf(request.seed),
    ...(members !== undefined && { members }),
    ...(clients !== undefined && { clients }),
    ...(durationMs !== undefined && durationMs !== scenario.durationMs && { durationMs }),
    ...(bugs.length > 0 && { bugs }),
  };
  // The upgrades of `versions` are part of the scenario, but not of its baseline.
  const hasUpgrades = Object.values(scenario.machines).some(hasVersions);
  if (!hasUpgrades && JSON.stringify(inputs) === JSON.stringify(baselineInputsOf(request))) return baseline;
  const simulate = () => {
    const { faultSchedule: _, ...unscheduled } = inputs;
    const run = startRun({ scenario, ...unscheduled, seed: `${inputs.seed}f1` }, () => baseline);
    const sites = run.surveySites();
    run.runUntil(Infinity);
    run.dispose();
    return { result: { sites, bootMs: run.bootMs }, world: run.world };
  };
  return withoutGuard(() => findSurvey(scenario, inputs, simulate));
}

const hasVersions = ({ kind, parts = {} }: AnyService): boolean =>
  kind === 'versions' || Object.values(parts).some(hasVersions);

/** Returns the baseline that has not passed, if it takes the place of this run. */
export function replacementOf(request: RunRequest): Baseline | undefined {
  const { scenario, faultSchedule } = request;
  // The stalls of tests are no faults.
  const hasFaults =
    faultSchedule?.some((each) => each.kind !== 'preempt' || each.decays !== true) ??
    (injectsFaults(scenario) || singleFaultOf(request.seed) > 0);
  // The baseline comes before any run with faults, because it may reset the variables of the scenario's
  // closures.
  const baseline = hasFaults ? baselineOf(request) : undefined;
  return baseline?.passed === false && faultSchedule === undefined ? baseline : undefined;
}

/** Returns the baseline of a run, if its scenario has one. See `findBaseline`. */
export function baselineOf(request: RunRequest, user?: World): Baseline | undefined {
  const simulate = () => {
    const withoutProperties = { always: {}, sometimes: {} };
    const inputs = { scenario: request.scenario, ...baselineInputsOf(request) };
    const run = startRun(inputs, () => undefined, withoutProperties);
    return { result: run.closeAsBaseline(), world: run.world };
  };
  // It may be needed in the middle of another run, whose clock is virtual.
  return withoutGuard(() => findBaseline(request, simulate, user));
}

function startRun(request: RunRequest, baselineFor: Run['findBaseline'], changes?: object): Run {
  const origin = originOf(request.scenario) ?? {};
  // The top level of the scenario's file has already printed when it was loaded.
  const own = withConsole(undefined, () => origin.reload?.()) ?? request.scenario;
  const scenario = changes === undefined ? own : { ...own, ...changes };
  const create = (): Run => new Run({ ...request, scenario }, origin, baselineFor);
  return withConsole(request.console, () => deterministic(create));
}

/** The string from which all random streams of a run derive. */
export function worldSeedOf({ scenario, seed }: RunRequest): string {
  return `${scenario.seedPrefix ?? scenario.name}/${baseSeedOf(seed)}`;
}

/** Shorter than the grace period after a violation, so that no slice runs past an early end. */
const sliceNs = 250 * nsPerMs;
const defaultRecoveryMs = 5000;
/** How long the recovery phase waits for a boot that is still in progress. */
const settleTimeoutNs = 60_000 * nsPerMs;

const notIdle: Property = {
  id: 'workload/not-idle',
  scope: 'workload',
  guarantee: 'The workload sends at least one request. An idle run tests nothing.',
};

const noFaultPhase: CheckReport = {
  violations: [],
  checks: [
    {
      id: 'scenario/fault-phase',
      scope: 'scenario',
      guarantee: 'The nemesis gets time to inject faults.',
      status: 'unknown',
      detail: msg('scenario/boot-too-long', 'the services were still booting at `durationMs`: increase it'),
    },
  ],
};

/** A script without a parameter cannot inject anything. */
export function injectsFaults({ nemesis = {} }: CompleteScenario): boolean {
  return (typeof nemesis === 'function' ? nemesis.length : nemesis.faults?.length) !== 0;
}

interface RunningService extends ServiceGroup {
  readonly instance: ServiceInstance<unknown, unknown>;
}

/** A run that can be advanced and inspected. Create it with `openRun`. */
export class Run {
  readonly world: World;
  readonly injector: FaultInjector;
  readonly services: readonly RunningService[];
  readonly state: RunState;
  private readonly request: RunRequest;
  private readonly options: RunOptions;
  private readonly fingerprintOfRun: ScenarioOrigin['fingerprintOfRun'];
  private readonly input: DrawnInput | undefined;
  private readonly clients: ClientPool<unknown>;
  private readonly phases: WorkloadPhases;
  /** Set if the workload is a program. */
  private readonly program: WorkloadRuntime | undefined;
  private readonly knownFailures: KnownFailures;
  private readonly recovery: RecoveryGoals;
  private readonly readyCheck: ReadyCheck;
  private readonly findBaseline: (user: World) => Baseline | undefined;
  private knownBaseline: Baseline | undefined;
  /** The traffic until the workload ended. */
  private loadedTraffic: TrafficSample | undefined;
  /** The duration of the boot and setup phases, if `durationMs` counts from their end. */
  bootMs = 0;
  private readonly reads = new Reads();
  private readonly objectives: Objectives;
  /** The coverage goals that have a predicate. */
  private readonly goals: readonly { readonly goal: string; holds(this: void, state: RunState): unknown }[];
  /** The service that the boot or setup phase is waiting for. */
  private awaited: string | null = null;
  private woundDown = false;
  private isScriptRunning = false;
  private bootOutlastedFaults = false;

  constructor(request: RunRequest, origin: ScenarioOrigin, baselineFor: Run['findBaseline']) {
    const { source, reload } = origin;
    this.fingerprintOfRun = origin.fingerprintOfRun;
    this.findBaseline = baselineFor;
    const { scenario, bugs = [], load = [], durationMs = scenario.durationMs } = request;
    const layout = layoutOf(scenario, request);
    const { primary } = layout;
    checkRequest(request, primary);
    const worldSeed = worldSeedOf(request);
    const world = new World(worldSeed, layout, { ...defaultLinks, ...scenario.links });
    if (request.capture !== undefined)
      world.recorder = new Recorder(world.trace, request.capture === 'sources');
    const injector = new FaultInjector(world, request.seed);
    injector.isStore = () => injectsFaults(scenario) && this.baseline?.sites.writesFiles === true;
    injector.servers = () => this.servers;
    injector.hasFailed = () => !this.infoSoFar().verdict.passed;
    world.faultsEndNs = durationMs * nsPerMs;
    world.eventsMax = scenario.eventsMax ?? defaultEventsMax(Math.max(durationMs, scenario.durationMs));
    this.request = scenario.rejectsVacuousPass
      ? { ...request, scenario: this.reads.watch(scenario) }
      : request;
    this.world = world;
    this.injector = injector;
    this.recovery = new RecoveryGoals(world, scenario, request.draftRecoveryMs !== undefined);
    this.input = scenario.input && DrawnInput.draw(scenario.input, world.random, request.inputPath);
    if (this.input !== undefined) world.addEvent('note', `input ${this.input.text}`);
    this.services = layout.groups.map((group) => {
      const instance = group.service.create({
        ...group,
        world,
        worldSeed,
        injector,
        recovery: this.recovery,
        parameters: request,
        nemesisOptions: typeof scenario.nemesis === 'function' ? null : (scenario.nemesis ?? {}),
        reload: () => reload?.().machines[group.name],
        history: () => this.history,
        spawn: (runtime, options) =>
          group.machines.map((number) => {
            const known = world.endpoints[number];
            const machine = known instanceof ProcessMachine ? known : new ProcessMachine(world, number);
            return machine.install(runtime, options);
          }),
      });
      if (
        typeof instance !== 'object' ||
        group.machines.some((number) => world.endpoints[number] === undefined)
      )
        throw new UsageError(`machines.${group.name}: \`create\` must call \`spawn\` and return an object.`);
      // From descriptors, because a getter such as `state` may not work before the machines boot.
      const fields = Object.entries(Object.getOwnPropertyDescriptors(instance)).map(([key, { value }]) => [
        key,
        value,
      ]);
      checkInput(instanceSchema, Object.fromEntries(fields), `machines.${group.name}.create()`);
      injector.register(group, group.service.faults ?? [], instance);
      if (instance.appendOnly !== undefined) this.reads.setAppendOnly(group.name, instance.appendOnly);
      if (instance.describeCall !== undefined)
        world.callDescribers.push(instance.describeCall.bind(instance));
      return { ...group, instance };
    });
    const addedFailures = entriesBesides(request.knownFailures, scenario.knownFailures);
    this.knownFailures = new KnownFailures(
      [...(scenario.knownFailures ?? []), ...addedFailures],
      this.services.flatMap(({ instance }) => instance.knownFailures ?? []),
    );
    world.knownFailuresOf = (violation) => this.knownFailures.matching(violation);
    this.clients =
      this.services.find(({ providesClients }) => providesClients)?.instance.clients ??
      new ScriptClients(world, primary.members, scenario.consistency === 'sequential');
    const settings = { durationMs: scenario.durationMs, injectsFaults: injectsFaults(scenario) };
    const { onTestOutput } = request;
    const seed = baseSeedOf(request.seed);
    const { recovery } = this;
    const context = { world, seed, recovery, settings, onTestOutput, baseline: () => this.baseline };
    const program = typeof scenario.workload === 'object' ? scenario.workload.create(context) : undefined;
    this.program = program;
    this.phases = new WorkloadPhases(world, this.clients, {
      setup: this.scriptOf('setup'),
      finalReads: this.scriptOf('finalReads'),
      checksOwnPhases: program?.checksOwnPhases,
    });
    this.readyCheck = new ReadyCheck(world, this.services);
    world.faultsEndNs += this.bootMsMax * nsPerMs;
    this.options = this.services.reduce<RunOptions>(
      (options, { instance }) => ({ ...options, ...instance.recordedOptions }),
      {
        members: primary.members.length,
        clients: layout.sizes.clients,
        durationMs,
        ...(primary.service.spares !== undefined && { spares: primary.service.spares }),
        ...(load.length > 0 && { load }),
        ...(this.input && this.input.path.length > 0 && { inputPath: this.input.path }),
        bugs: [...bugs],
        ...(addedFailures.length > 0 && { knownFailures: addedFailures }),
        ...(source && { source }),
      },
    );
    const { clients } = this;
    this.objectives = new Objectives(
      world,
      () =>
        clients instanceof ScriptClients
          ? nameAttempts([...clients.ended, ...clients.pending], scenario, world)
          : (clients.kinds?.() ?? new Map()),
      () => this.baseline?.latencyNs,
    );
    this.state = this.createState();
    for (const goal of Object.keys(scenario.sometimes ?? {})) world.declareGoal(goal);
    this.goals = Object.entries(scenario.sometimes ?? {}).flatMap(([goal, holds]) =>
      holds === 'reported' ? [] : { goal, holds },
    );
    for (const { instance } of this.services)
      for (const each of instance.invariants ?? []) watchInvariant(world, each);
    if (request.faultSchedule !== undefined) this.scheduleFaults(request.faultSchedule);
    const boot = new ScriptRunner(this.boot());
    const resumeBoot = (): void => {
      const wait = boot.wake(this.nowNs);
      if (wait !== null) world.after(wakeDelayNs(wait), resumeBoot);
    };
    resumeBoot();
    injector.isSuspended = this.isSettingUp || this.hasBootFailed;
    const { nemesis = {} } = scenario;
    if (request.faultSchedule !== undefined) return;
    if (this.hasSingleFault) this.startSingleFault();
    if (this.hasSingleFault || typeof nemesis === 'function') return;
    const atFirstBoot = injector.createNemesis(primary.name, 'first boot');
    injector.strategies.selection = nemesis;
    injector.strategies.add([firstBootStrategy(atFirstBoot, nemesis, this.isSettingUp)]);
  }

  get trace(): Trace {
    return this.world.trace;
  }

  get nowNs(): number {
    return this.world.scheduler.nowNs;
  }

  /** The time of the next event. */
  get nextNs(): number {
    return this.world.scheduler.nextNs;
  }

  /** Whether the boot and setup phases have yet to finish. */
  get isBooting(): boolean {
    return this.awaited !== null;
  }

  /** The time that the boot may take in addition to `durationMs`. */
  private get bootMsMax(): number {
    return this.readyCheck.limitMs + (this.services.at(-1)?.instance.bootMsMax ?? 0);
  }

  private get awaitsReadiness(): boolean {
    return this.readyCheck.limitMs > 0;
  }

  /** Whether a setup has yet to finish, or a process to become ready. Faults must not disturb that. */
  get isSettingUp(): boolean {
    const hasSetup =
      this.phases.hasSetup || this.services.some(({ instance }) => instance.setup !== undefined);
    return (hasSetup || this.awaitsReadiness) && this.awaited !== null;
  }

  /** The faults that were applied so far, without those of the recovery phase. */
  get faultSchedule(): readonly ScheduledFault[] {
    return this.injector.record;
  }

  /** The operations of the clients so far. */
  get history(): ReturnType<ClientPool<unknown>['history']> {
    return this.clients.history();
  }

  get disks(): readonly VirtualDisk[] {
    return this.machines.map(({ disk }) => disk);
  }

  get machines(): VirtualMachine[] {
    return this.world.endpoints.filter((endpoint) => endpoint instanceof VirtualMachine);
  }

  /** From now on, only the faults that are scheduled later apply. */
  stopNemesis(): void {
    this.world.stopNemesis();
  }

  /** See `FaultInjector.schedule`. */
  scheduleFaults(schedule: readonly ScheduledFault[], onImpossible?: (error: ImpossibleFault) => void): void {
    this.injector.schedule(schedule, onImpossible);
  }

  /** Saves memory by sharing records with a run of the same request that is further along. */
  shareWith(further: Run): void {
    for (const { instance } of this.services) instance.shareWith?.(further.world);
  }

  // --- boot, setup and faults

  private *boot(): Script {
    const { services, world, phases, readyCheck } = this;
    for (const [index, group] of services.entries()) {
      const { name, members, instance } = group;
      this.awaited = name;
      const machines = this.machines.filter(({ number }) => members.includes(number));
      // A fault schedule may have started one already.
      for (const machine of machines)
        if (machine.incarnation === 0) machine.scheduleBoot(world.drawBootDelayNs());
      // The later services still boot after a failure, so that calls to them are not reported as well.
      if (!readyCheck.hasFailed) yield* readyCheck.awaitBoot(group);
      if (readyCheck.hasFailed) continue;
      const isReady = (): boolean =>
        instance.isReady?.() ?? machines.every(({ booting, incarnation }) => !booting || incarnation > 1);
      const isLast = index === services.length - 1 && !phases.hasSetup;
      const startsEarly = (): boolean => isLast && instance.startsEarly?.() === true;
      if (!startsEarly()) while (!(yield* until(() => isReady() || startsEarly(), 1000)));
      if (instance.setup !== undefined) yield* instance.setup();
    }
    if (!readyCheck.hasFailed) yield* phases.setup();
    this.awaited = null;
    if (this.bootMsMax > 0) {
      this.bootMs = Math.ceil(this.nowNs / nsPerMs);
      // The slice that is running must not outlast the phase.
      world.planFaultsEnd(this.bootMs * nsPerMs + Math.max(this.options.durationMs * nsPerMs, sliceNs));
    }
    if (this.hasBootFailed) return world.endFaultsEarly();
    this.injector.isSuspended = false;
    for (const [name, holds] of Object.entries(this.request.scenario.always ?? {}))
      watchInvariant(world, {
        id: `always/${name}`,
        name,
        scope: 'scenario',
        guarantee: 'It holds after every event.',
        check: () => holds(this.state),
      });
    if (this.goals.length > 0) world.observe(() => world.isOver || this.evaluateGoals());
    if (this.request.faultSchedule === undefined) this.startNemesis();
    world.measured.fromNs = this.nowNs;
    this.startWorkload();
  }

  /** Whether the workload and the faults never start. */
  private get hasBootFailed(): boolean {
    return this.readyCheck.hasFailed || this.phases.hasSetupFailed;
  }

  private evaluateGoals(): void {
    const { world, state } = this;
    for (const { goal, holds } of this.goals)
      if (!world.reachedGoals.has(goal) && holds(state) === true) world.reached(goal);
  }

  private get hasSingleFault(): boolean {
    return singleFaultOf(this.request.seed) > 0;
  }

  /** Returns the nemesis and the options for the single faults. They ignore a script. */
  private forSingleFaults(): [Nemesis, NemesisOptions] {
    const { nemesis = {} } = this.request.scenario;
    const { name } = this.services.find(({ isPrimary }) => isPrimary) as RunningService;
    // Each has a random stream of its own, or else all DNS faults of a seed would draw the same mode.
    const stream = `single fault ${singleFaultOf(this.request.seed)}`;
    return [this.injector.createNemesis(name, stream), typeof nemesis === 'function' ? {} : nemesis];
  }

  /** It starts with the run, so that it can interrupt a program's first boot. */
  private startSingleFault(): void {
    const { singleFault } = this.request;
    this.injector.strategies.selection = { strategies: ['rollout'] };
    if (singleFault === undefined) this.world.warn(noSuchSingleFault, { kind: 'leftOut' });
    else this.world.startNemesis(playSingleFault(...this.forSingleFaults(), singleFault));
  }

  /** Starts to record the sites of the fault phase. Call it at time 0. */
  surveySites(): SiteSurvey {
    const { world } = this;
    const stageNow = (): Stage => {
      if (this.isSettingUp || this.nowNs >= world.faultsEndNs) return 'no faults';
      if (this.request.scenario.workload === undefined) return 'at work';
      const hasHadTime = !this.isBooting && this.nowNs > world.measured.fromNs + quietStartMs * nsPerMs;
      return hasHadTime || world.activeClients.size === world.sizes.clients ? 'at work' : 'early';
    };
    return new SiteSurvey(...this.forSingleFaults(), (count) =>
      world.boundaries.listen((each) => count(each, stageNow())),
    );
  }

  /** The machines of the ready-made servers, such as etcd and Postgres. */
  private get servers(): number[] {
    return this.services
      .filter(({ service }) => withoutCombinations({ service }).some(({ collapsed }) => collapsed === true))
      .flatMap(({ machines }) => machines);
  }

  private startNemesis(): void {
    const { nemesis = {} } = this.request.scenario;
    const script =
      typeof nemesis === 'function'
        ? (own: Nemesis) => this.trackScript(nemesis(own))
        : (own: Nemesis) => playStrategies(own, nemesis, true);
    // A replay applies a fault before all events of its time. After a boot phase, some of those have already
    // run.
    const delayNs = this.world.scheduler.processed > 0 ? 1 : 0;
    const { injector, services, world } = this;
    const origin = typeof nemesis === 'function' ? 'named' : 'drawn';
    for (const { name, isPrimary } of services)
      if (isPrimary && !this.hasSingleFault)
        world.startNemesis(script(injector.createNemesis(name, 'nemesis', origin)), delayNs);
    for (const { name, instance } of services) {
      const rows = instance.strategies?.((stream) => injector.createNemesis(name, stream)) ?? [];
      checkStrategies(rows, `machines.${name}: strategies()`);
      injector.strategies.add(rows);
    }
    if (typeof nemesis === 'function') return;
    for (const { name } of services.filter(({ isPrimary }) => isPrimary)) {
      injector.strategies.add(this.program?.strategies?.(injector.createNemesis(name, 'tests')) ?? []);
      if (dataAccessOf(world).databases.size === 0) continue;
      const atWrites = injector.createNemesis(name, 'writes');
      injector.strategies.add([resetAtWriteStrategy(atWrites, targetsOf(atWrites, nemesis).generic)]);
    }
  }

  private *trackScript(script: Script): Script {
    this.isScriptRunning = true;
    yield* script;
    this.isScriptRunning = false;
  }

  /** Returns the clients' script for the setup or the final reads, if the scenario has one. */
  private scriptOf(phase: 'setup' | 'finalReads'): ((client: unknown) => Script) | undefined {
    const { program, input } = this;
    const script = program === undefined ? this.request.scenario[phase] : () => programScript(program, phase);
    if (script === undefined) return undefined;
    return (client) => {
      input?.giveTo(client as object);
      return script(client);
    };
  }

  private startWorkload(): void {
    const {
      scenario: { workload },
      load,
    } = this.request;
    if (workload === undefined) return;
    this.clients.start((client, number) => {
      this.input?.giveTo(client as object);
      const kept = load?.find((each) => each.client === number);
      if (typeof workload === 'object')
        return programScript(this.program as WorkloadRuntime, 'workload', kept?.operations);
      const script = workload(client);
      return paced(kept ? limitOperations(script, kept.operations, () => this.nowNs) : script, this.world);
    }, 'workload');
  }

  /** Handles all events up to `untilNs`, but not beyond the fault phase. Returns the time that it reached. */
  runUntil(untilNs: number): number {
    this.advance(() => {
      for (;;) {
        const atNs = Math.min(this.nowNs + sliceNs, this.world.faultsEndNs, untilNs);
        if (atNs <= this.nowNs) return;
        this.world.run(atNs);
      }
    });
    return this.nowNs;
  }

  // --- recovery and final reads

  /** Runs all phases but the checks. */
  finish(): void {
    const { services, world } = this;
    if (world.healedNs < Infinity) return;
    const { scenario, draftRecoveryMs = Infinity } = this.request;
    const neededMs = Math.max(...services.map(({ service }) => service.recoveryMs ?? defaultRecoveryMs));
    const { windDownMs = 0 } = scenario;
    const recoveryMs = Math.min(scenario.recoveryMs ?? neededMs, draftRecoveryMs);
    this.runUntil(Infinity);
    this.advance(() => {
      world.stopNemesis();
      this.bootOutlastedFaults = this.awaited !== null;
      const workloadContinues = windDownMs > 0 || Object.keys(scenario.eventually ?? {}).length > 0;
      const recover = (step: RecoveryStep): void => {
        for (const { instance } of services)
          this.recovery.reach(instance.recoveryGoals?.(step, workloadContinues));
      };
      recover('faulty');
      this.heal();
      this.waitFor(() => this.awaited === null);
      if (this.awaited !== null)
        world.report(
          readiness,
          msg('service/not-ready', '{service} never became ready', { service: this.awaited }),
        );
      world.healedNs = this.nowNs;
      // After a failed boot nothing can recover, and a process that keeps restarting costs real time.
      const hasBooted = this.awaited === null && !this.hasBootFailed;
      const normal = hasBooted ? this.watchRecovery(recoveryMs) : undefined;
      recover('healed');
      const liveness = new EventuallyGoals(
        world,
        this.recovery,
        hasBooted ? scenario.eventually : {},
        this.state,
      );
      // With `windDownMs`, the scripts decide when they end.
      if (windDownMs === 0) liveness.awaitWithWorkload();
      normal?.awaitWithWorkload();
      if (hasBooted) this.program?.finish?.();
      this.woundDown = this.clients.finish(windDownMs);
      world.stopMeasuring();
      this.loadedTraffic = sampleTraffic(world);
      normal?.awaitWithoutWorkload();
      this.recovery.settle();
      liveness.awaitAgain();
      if (hasBooted) this.phases.finalReads(Math.max(this.recovery.defaultMs, this.recovery.deadlineMs));
      normal?.conclude();
      this.program?.report?.();
      recover('final');
      for (const { instance } of services) instance.finalReads?.();
    });
  }

  /** Healing follows from the state of the world, so it is not part of the fault schedule. */
  private heal(): void {
    const { injector, services } = this;
    const selfHealing = services.flatMap(({ instance, machines }) =>
      instance.heal === undefined ? [] : machines,
    );
    const machines = this.machines.filter(({ number }) => !selfHealing.includes(number));
    const restart = ({ number: member, canStart, incarnation, isFinished }: VirtualMachine): void => {
      if (canStart && incarnation > 0 && !isFinished) injector.applyUnrecorded({ kind: 'restart', member });
    };
    injector.restore();
    for (const machine of machines) {
      injector.restoreMachine(machine.number);
      if (machine.paused) injector.applyUnrecorded({ kind: 'resume', member: machine.number });
      for (const process of [...machine.processNames, ...machine.children.keys()])
        if (machine.target(process).paused)
          injector.applyUnrecorded({ kind: 'resume', member: machine.number, process });
      restart(machine);
    }
    for (const { instance } of services) this.recovery.reach(instance.heal?.());
    // A process that is still handling SIGTERM restarts once it has exited, at the latest when it is killed.
    this.waitFor(() => !machines.some(({ isTerminating }) => isTerminating), graceMsMax * nsPerMs);
    awaitNetwork(this.world);
  }

  private waitFor(condition: () => boolean, timeoutNs = settleTimeoutNs): void {
    if (!condition()) this.world.run(this.nowNs + timeoutNs, condition);
  }

  private get baseline(): Baseline | undefined {
    return (this.knownBaseline ??= this.findBaseline(this.world));
  }

  private watchRecovery(recoveryMs: number): ReturnToNormal {
    const { world, clients, readyCheck, bootMs, program } = this;
    const { workload, operationKind } = this.request.scenario;
    return new ReturnToNormal({
      world,
      goals: this.recovery,
      baseline: world.hasHadFault ? this.baseline : undefined,
      recoveryMs,
      machines: this.supervised,
      readyCheck,
      bootMs,
      clients: workload !== undefined && clients instanceof ScriptClients ? clients : undefined,
      program,
      ...(operationKind && { operationKind }),
    });
  }

  // --- checks

  /** Runs to the end and returns the trace with the verdict. */
  close(): RunFile {
    this.finish();
    const checked = this.guarded(() =>
      this.world.isStopped ? describeStoppedRun(this.infoSoFar(), this.world) : this.check(),
    );
    const info = { ...checked, verdict: withoutUnsimulated(checked.verdict) };
    this.dispose();
    const fingerprint = this.fingerprintOfRun?.(this.world);
    const file = { info: fingerprint === undefined ? info : { ...info, fingerprint }, trace: this.trace };
    const failure = selectFailure(info.verdict.violations, this.request.failure);
    return failure === undefined ? file : withFailure(file, failure);
  }

  /** Runs to the end without the checks, and returns what the run shows about normal service. */
  closeAsBaseline(): Baseline {
    const sites = this.surveySites();
    this.finish();
    const { world } = this;
    const baseline = this.guarded((): Baseline => {
      const attempts = (this.clients.ended ?? []).filter(({ isScripted }) => isScripted);
      const classify = createKindClassifier(
        this.clients.ended === undefined ? this.operations : attempts,
        world,
      );
      const { operationKind } = this.request.scenario;
      const kinds = groupBy(attempts, (each) => kindOf(each, classify, operationKind));
      const operations = countOperations(world, this.operations, classify, operationKind);
      requireSuccess(world, this.request.scenario, operations);
      return {
        latencyNs: this.objectives.workloadEvents().usualNs ?? 0,
        ...checkBaseline(world, this.infoSoFar().verdict.violations),
        sites,
        bootMs: this.bootMs,
        lengthNs: this.nowNs,
        exits: findNormalExits(world),
        traffic: findNormalTraffic(world, this.loadedTraffic),
        classify,
        outcomes: new Map([...kinds].map(([kind, own]) => [kind, findNormalOutcomes(own)])),
        operations,
        tests: this.program?.activity?.().tests ?? [],
      };
    });
    this.dispose();
    return baseline;
  }

  /** Releases a run that is not going to be closed. */
  dispose(): void {
    for (const { instance } of this.services) instance.dispose?.();
    this.program?.dispose();
  }

  /** Describes the run so far, without the checks that need its end. */
  infoSoFar(): RunInfo {
    const reports = [
      reportDeclared(this.world),
      ...this.services.flatMap(({ instance }) => instance.report?.() ?? []),
    ];
    const violations = this.violationsOf(reports);
    return this.describe(
      this.knownFailures.applyTo({ passed: violations.length === 0, checks: [], violations }),
      [],
    );
  }

  private violationsOf(reports: readonly CheckReport[]): Violation[] {
    return this.services.reduce(
      (all, { instance }) => all.map((each) => instance.identify?.(each) ?? each),
      reports.flatMap((report) => report.violations),
    );
  }

  private check(): RunInfo {
    const { services, state, world } = this;
    const { scenario } = this.request;
    const growth = [...world.gauges].flatMap((gauge) => gauge.findGrowth());
    world.end(this.servers);
    const [damage] = services.flatMap(({ instance }) => instance.damage?.() ?? []);
    if (scenario.expectsRequests === true && this.isIdle() && !this.hasBootFailed)
      world.leaveUndecided(
        notIdle,
        this.program === undefined
          ? msg('workload/idle', 'no client sent a request: is a yield* missing in the workload?')
          : this.phases.operations.length > 0
            ? msg(
                'workload/no-operation-in-faults',
                "the workload's default export performed no operation, so nothing was tested under faults: `setup` and `finalReads` do not count. Put its calls inside client.operation()",
              )
            : msg(
                'workload/no-operation',
                'no client performed an operation: put each call inside client.operation()',
              ),
      );
    const historyReports = services.flatMap(({ instance }) => instance.checkHistory?.() ?? []);
    const modelReport = checkModel(scenario, () => this.clients.history());
    const finalReport = checkFinalState(world, scenario, state, this.objectives);
    const { metrics, error: metricsError } = this.objectives.metricsOf(scenario, state);
    // A failure, or an unfinished step of a service, already says why the script has not ended.
    const isExplained = (): boolean =>
      this.injector.hasFailed() || [...world.warnings.values()].some(({ kind }) => kind === 'lostSubject');
    if (scenario.rejectsVacuousPass === true && this.isScriptRunning && !isExplained())
      world.warn(
        msg(
          'nemesis/unfinished-script',
          'the fault phase ended before the nemesis script did. To run the rest, increase `durationMs`',
        ),
        { kind: 'leftOut' },
      );
    const reports: CheckReport[] = [...historyReports, modelReport, finalReport];
    this.evaluateGoals();
    const exercised = this.checkDataAccess();
    const isBaseline = isBaselineRun(this.request, world) && injectsFaults(scenario);
    const attempts = this.clients.ended ?? [];
    if (
      isBaseline &&
      requireSuccess(world, scenario, this.countOperations()) &&
      world.violations.length === 0
    ) {
      const [first] = attempts;
      for (const each of baselineAdvice(world, first?.endNs ?? 0, first)) world.warn(messageOf(each));
    }
    reports.push(
      reportDeclared(world),
      ...services.flatMap(({ instance }) => instance.report?.() ?? []),
      ...(this.bootOutlastedFaults && injectsFaults(scenario) ? [noFaultPhase] : []),
    );
    const checks = reports.flatMap((report) => report.checks);
    const found = this.violationsOf(reports)
      .map((each) => withEvidence(world, each))
      .map((each) => (isBaseline ? withBaselineAdvice(world, each, attempts) : each));
    // `metrics` may rely on a step that a violation has prevented, or that a smaller run lacks.
    const isWhole = this.request.faultSchedule === undefined && !this.hasSingleFault;
    if (metricsError && found.length === 0 && isWhole) throw metricsError;
    const verdict = {
      passed:
        found.length === 0 && checks.every(({ status }) => status !== 'violated' && status !== 'unknown'),
      checks,
      violations: rootCauseFirst(world, found),
      ...(damage && { damage }),
    };
    const activity = {
      ...this.activity(modelReport),
      ...(exercised && { exercised }),
      ...propertiesOf(scenario, [modelReport, finalReport], checks),
    };
    const linearizations = reports.flatMap((report) => report.linearizations ?? []);
    const info = this.describe(
      withFailedKinds(this.knownFailures.applyTo(verdict), activity, modelReport.uncheckedIds),
      linearizations,
      metrics,
    );
    return {
      ...info,
      activity: { ...activity, ...this.countTries(info) },
      ...(growth.length > 0 && { growth }),
    };
  }

  /** Checks the requests' writes, and returns what the run exercised. Built-in scenarios have neither. */
  private checkDataAccess(): Activity['exercised'] {
    const { world, clients } = this;
    const { rejectsVacuousPass, incompleteWrites } = this.request.scenario;
    if (rejectsVacuousPass !== true) return undefined;
    const transactions = findTransactions(world);
    const exercised = findExercised(world, clients.ended ?? [], transactions);
    checkIncompleteWrites(world, transactions, (exercised?.routes.length ?? 0) > 0, incompleteWrites);
    return exercised;
  }

  private countTries(info: RunInfo): Pick<Activity, 'machines' | 'tries'> {
    const { world, injector } = this;
    const reached = faultGroupsOf({ trace: world.trace, info }, injector.faults).filter(
      ({ entries, inRecovery }) => !inRecovery && entries.some((entry) => injector.reach.hasReached(entry)),
    );
    const machines = world.lanes.filter(({ kind }) => kind === 'member' || kind === 'machine');
    return {
      machines: machines.map(({ name }) => name),
      tries: countTries(reached, info),
    };
  }

  /** A program that only logs is idle too, unless there is a property that could read its lines. */
  private isIdle(): boolean {
    if (this.program?.finish !== undefined) return false;
    const { check, always, eventually } = this.request.scenario;
    const hasProperties = check !== undefined || Object.keys({ ...always, ...eventually }).length > 0;
    if (this.program === undefined || hasProperties) return this.state.idle;
    return !this.clients.hasRequested() && this.options.load === undefined;
  }

  private activity(modelReport: CheckReport): Activity {
    const unexercised = modelReport.checks.find(({ status }) => status === 'not exercised');
    const { world, injector } = this;
    const { scenario } = this.request;
    const { rejectsVacuousPass = false } = scenario;
    const reads = this.reads.list(world);
    const nearMatches = this.reads.listNearMatches(world);
    const reached = injector.record.filter((fault) => injector.reach.hasReached(fault));
    const faults = countFaultFamilies(reached, injector.faults, world.links);
    const injected = countFaultFamilies(injector.record, injector.faults, world.links);
    const idleFaults = Object.keys(injected).filter((family) => !(family in faults));
    return {
      faults,
      ...(idleFaults.length > 0 && { idleFaults }),
      expectsFaults: rejectsVacuousPass && injectsFaults(scenario),
      reads,
      operations: this.countOperations(),
      ...(unexercised && { unexercisedModel: unexercised.id }),
      ...(nearMatches.length > 0 && { nearMatches }),
      ...this.program?.activity?.(),
    };
  }

  /** The workload's own operations. A write of the setup must not hide that all of the workload's failed. */
  private get operations(): DetailedOperation[] {
    const { clients } = this;
    const { rejectsVacuousPass, workload } = this.request.scenario;
    if (rejectsVacuousPass !== true || workload === undefined) return [];
    const outside = new Set(this.phases.operations);
    const pending = clients instanceof ScriptClients ? clients.pending : [];
    const attempts = new Map([...(clients.ended ?? []), ...pending].map((each) => [each.id, each]));
    return clients
      .history()
      .filter(({ id }) => !outside.has(id))
      .map((each) => ({ ...each, attempt: attempts.get(each.id) }));
  }

  /** Counts the successes of the kinds of operation that the workload performs without faults. */
  private countOperations(): KindOutcomes[] {
    const { world, operations } = this;
    const baseline = world.hasHadFault && operations.length > 0 ? this.baseline : undefined;
    const classify = baseline?.classify ?? createKindClassifier(operations, world);
    const own = countOperations(world, operations, classify, this.request.scenario.operationKind);
    return (baseline?.operations ?? own).map((normal) =>
      // Rule 3 cannot check a kind that the baseline never served, so no other run makes up for that.
      normal.successes > 0 || baseline?.outcomes.get(normal.kind) === null
        ? normal
        : (own.find(({ kind, successes }) => kind === normal.kind && successes > 0) ?? normal),
    );
  }

  /** The machines of the services that leave restarts to the runner. The others check their own recovery. */
  private get supervised(): ProcessMachine[] {
    return this.services
      .flatMap(({ instance, machines }) => (instance.heal === undefined ? machines : []))
      .map((number) => this.world.endpoints[number])
      .filter((machine) => machine instanceof ProcessMachine);
  }

  private describe(
    verdict: RunInfo['verdict'],
    linearizations: RunInfo['linearizations'],
    metrics: RunSummary['metrics'] = {},
  ): RunInfo {
    const {
      world,
      options,
      request: { scenario, seed },
    } = this;
    const warnings = warningsOf(world);
    const unscriptedOperations = [...(this.clients.unscriptedOperations ?? []), ...this.phases.operations];
    const testStalls = world.testStalls.summarize();
    const info: RunInfo = {
      build: version,
      scenario: scenario.name,
      description: scenario.description,
      seed,
      options,
      ...(this.input && { input: this.input.text }),
      faultSchedule: [...this.faultSchedule, ...this.injector.recoveryFaults],
      ...(this.injector.strategies.used.size > 0 && { strategies: [...this.injector.strategies.used] }),
      ...(this.injector.descriptions.size > 0 && {
        faultDescriptions: Object.fromEntries(this.injector.descriptions),
      }),
      lanes: world.lanes.map((lane) =>
        world.consensus.has(lane.group ?? '') ? { ...lane, hasTerms: true } : lane,
      ),
      ...(Object.keys(scenario.links ?? {}).length > 0 && { links: scenario.links }),
      ...(this.bootMsMax > 0 && { bootMs: this.bootMs }),
      verdict,
      summary: {
        ...this.summarize(),
        ...(Object.keys(metrics).length > 0 && { metrics }),
      },
      sometimes: [...world.goals].map(([goal, { isOptional }]) => ({
        goal,
        reached: world.reachedGoals.has(goal),
        ...(isOptional && { isOptional }),
      })),
      linearizations,
      ...(unscriptedOperations.length > 0 && { unscriptedOperations }),
      ...(world.messageTypes.length > 0 && { messageTypes: [...world.messageTypes] }),
      ...(warnings.length > 0 && { warnings }),
      ...(world.errors.size > 0 && { errors: [...world.errors.values()] }),
      ...(world.obstacles.size > 0 && { obstacles: [...world.obstacles.values()] }),
      ...(world.stalledLines.size > 0 && { stalledLines: [...world.stalledLines] }),
      ...(testStalls && { testStalls }),
      digest: world.trace.digestText,
    };
    const [file, { faults }] = [{ trace: world.trace, info }, this.injector];
    const figures = measureRun(file, faultGroupsOf(file, faults), faults, {
      faultsEndNs: world.faultsEndNs,
      selectWorkload: (events) =>
        this.objectives.workloadEvents(this.program?.isSuite === true ? { ...events, attempts: [] } : events),
    });
    return { ...info, summary: { ...info.summary, ...figures } };
  }

  private summarize(): RunSummary {
    const {
      scheduler,
      trace,
      counts: { operations, sent, delivered, dropped, elections, crashes },
    } = this.world;
    return this.services.reduce<RunSummary>(
      (summary, { instance }) => instance.summarize?.(summary) ?? summary,
      {
        virtualNs: scheduler.nowNs,
        schedulerEvents: scheduler.processed,
        traceEvents: trace.length,
        operations: { ...operations },
        messages: { sent, delivered, dropped },
        elections,
        crashes,
        revision: 0,
      },
    );
  }

  private createState(): RunState {
    const { world, clients, options, phases } = this;
    const [woundDown, summarize] = [() => this.woundDown, () => this.summarize()];
    const services = {};
    // Getters, because a service may compute its state when it is read.
    for (const { name, instance } of this.services)
      Object.defineProperty(services, name, { enumerable: true, get: () => instance.state });
    return {
      services,
      input: this.input?.copy(),
      exits: world.exits,
      shutdowns: world.shutdowns,
      clients: options.clients,
      logs(topic: unknown = '') {
        if (typeof topic !== 'string')
          throw new UsageError(
            `logs(${String(topic)}): expected a string, the start of a message. To match a pattern, use logs().filter(({ text }) => PATTERN.test(text)).`,
          );
        world.recorder?.reads.push({ topic });
        return world.logs.find(topic);
      },
      file: (machine, path) => readFile(world, machine, path),
      measure: (filter) => this.objectives.measure(filter),
      get nowMs() {
        return world.scheduler.nowNs / nsPerMs;
      },
      get isFinal() {
        return world.isOver;
      },
      get healedNs() {
        return world.healedNs;
      },
      get woundDown() {
        return woundDown();
      },
      get idle() {
        return (
          !clients.hasRequested() && world.clientLogCount === phases.logCount && options.load === undefined
        );
      },
      get summary() {
        return summarize();
      },
    };
  }

  /** Runs phases that handle events, until they end or the run stops early. */
  private advance(phases: () => void): void {
    if (this.world.isStopped) return;
    this.guarded(() => {
      try {
        phases();
      } catch (error) {
        if (!(error instanceof RunStopped)) throw error;
      }
    });
  }

  private guarded<Result>(work: () => Result): Result {
    try {
      return withConsole(this.request.console, () => deterministic(work));
    } catch (error) {
      this.dispose();
      throw error;
    }
  }
}

function checkRequest(
  { scenario, bugs = [], faultSchedule }: RunRequest,
  { service, members }: ServiceGroup,
): void {
  const known = Object.values(scenario.machines).flatMap((each) => each.bugs ?? []);
  const unknown = bugs.find((bug) => !known.includes(bug));
  if (unknown !== undefined)
    throw new UsageError(
      `no service of ${scenario.name} has the injected bug "${unknown}". ${hintFor(unknown, known, '`detcd etcd bugs` lists those of etcd.')}`,
    );
  // The minimum exists for the nemesis. A shrunk fault schedule may need fewer members.
  const { membersMin = 1 } = service;
  if (faultSchedule === undefined && members.length < membersMin)
    throw new UsageError(`${scenario.name} needs at least ${membersMin} members, not ${members.length}.`);
}

function readFile({ dns, endpoints, lanes, recorder }: World, name: string, path: string): string | null {
  const [number = 0, ...others] = dns.resolve(name);
  const machine = endpoints[number];
  if (!(machine instanceof VirtualMachine) || others.length > 0)
    throw new UsageError(
      `file(): "${name}" is not one of ${lanes
        .slice(1)
        .map((lane) => lane.name)
        .join(', ')}.`,
    );
  recorder?.reads.push({ lane: number, path: path.replace(/^\//, '') });
  const bytes = writtenBytesAt(machine.disk, path);
  return bytes === null ? null : toText(fromBytes(bytes));
}
