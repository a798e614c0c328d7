/**
 * Assembles a run: its world, its services and clients, and the observers that its checks need. The phases
 * work on these parts, and ../run.ts calls the phases in order.
 */
import { fromBytes, toText } from '../../../core/base/bytes.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { checkInput, UsageError } from '../../base/input.ts';
import { baseSeedOf, singleFaultOf } from '../../base/seed.ts';
import { entriesBesides } from '../../trace/known_failure.ts';
import type { RunOptions, RunSummary, Verdict } from '../../trace/run_info.ts';
import type { Violation } from '../../trace/violation.ts';
import { writtenBytesAt } from '../../world/disk/inodes.ts';
import { defaultLinks } from '../../world/network.ts';
import type { Script } from '../../world/script.ts';
import { createNamer } from '../activity/operation_kinds.ts';
import { FaultInjector } from '../machines/fault_injector.ts';
import { VirtualMachine } from '../machines/machine.ts';
import { ProcessMachine } from '../machines/process_machine.ts';
import { ReadyCheck } from '../normal/ready_check.ts';
import type { TrafficSample } from '../normal/traffic.ts';
import type { ScriptProgress } from '../activity/script_progress.ts';
import { History } from '../properties/history.ts';
import { Objectives, type OperationKinds } from '../properties/objectives.ts';
import { Reads } from '../properties/reads.ts';
import { RecoveryGoals } from '../recovery/goals.ts';
import { checkRequest, injectsFaults, type RunRequest, worldSeedOf } from './request.ts';
import { withoutCombinations } from '../scenario/deployment.ts';
import { layoutOf, type ServiceGroup } from '../scenario/layout.ts';
import type { ScenarioOrigin } from '../scenario/origin.ts';
import { logsOptions, type OnlyNewOption, ReadCursors } from '../world/read_cursors.ts';
import type { RunState } from '../scenario/scenario.ts';
import { type CheckReport, instanceSchema, type ServiceInstance } from '../scenario/service.ts';
import { KnownFailures } from '../verdict/known_failures.ts';
import { reportDeclared, watchInvariant } from '../verdict/properties_hold.ts';
import type { Baseline } from '../verdict/works_without_faults.ts';
import type { TestName } from '../workload/test_work.ts';
import { OpenRequests } from '../normal/open_requests.ts';
import { longBaselineMs } from '../normal/unexplained_rejections.ts';
import { type ClientPool, ScriptClients } from '../workload/clients.ts';
import { DrawnInput } from '../workload/input.ts';
import { WorkloadPhases } from '../workload/workload_phases.ts';
import { programScript, type WorkloadRuntime } from '../workload/workload_program.ts';
import { Recorder } from '../world/recorder.ts';
import { defaultEventsMax } from '../world/work_budget.ts';
import { World } from '../world/world.ts';

/** A service with its instance in one run. */
export interface RunningService extends ServiceGroup {
  readonly instance: ServiceInstance<unknown, unknown>;
}

/** The differences of a run without faults from the scenario's baseline. */
export type BaselineChanges = Pick<RunRequest, 'leftOutTests' | 'durationMs'>;

/** Returns the scenario's baseline, if it has one. The files that it has read become inputs of `user`. */
export type BaselineFinder = (user: World, changes?: BaselineChanges) => Baseline | undefined;

/** The parts of one run, and the facts that one phase leaves for a later one. */
export class RunParts {
  /** Its scenario's properties record what they read, in `reads`. */
  readonly request: RunRequest;
  readonly options: RunOptions;
  readonly world: World;
  readonly injector: FaultInjector;
  readonly services: readonly RunningService[];
  /** The service that the workload and the nemesis target. */
  readonly primary: ServiceGroup;
  readonly state: RunState;
  readonly input: DrawnInput | undefined;
  readonly clients: ClientPool<unknown>;
  readonly workloadPhases: WorkloadPhases;
  /** Set if the workload is a program. */
  readonly program: WorkloadRuntime | undefined;
  readonly knownFailures: KnownFailures;
  readonly recovery: RecoveryGoals;
  readonly readyCheck: ReadyCheck;
  readonly reads = new Reads();
  readonly history: History;
  readonly objectives: Objectives;
  /** The service that the boot or setup phase is waiting for. */
  awaited: string | null = null;
  /** The duration of the boot and setup phases, if `durationMs` counts from their end. */
  bootMs = 0;
  bootOutlastedFaults = false;
  /** Set if the run plays a user's fault script. */
  scriptProgress: ScriptProgress | undefined;
  /** The clients that have started a workload script. */
  readonly scriptedClients: object[] = [];
  /** See `RunState.woundDown`. */
  woundDown = false;
  /** The traffic until the workload ended. */
  loadedTraffic: TrafficSample | undefined;
  /** The coverage goals that have a predicate. */
  readonly goals: readonly {
    readonly goal: string;
    readonly state: RunState;
    holds(this: void, state: RunState): unknown;
  }[];
  /** Undefined if a service provides the clients. */
  readonly requests: OpenRequests | undefined;
  private readonly findBaseline: BaselineFinder;
  /** Whether another run in the middle of this one leaves the variables of its scenario alone. */
  private readonly hasOwnVariables: boolean;
  private knownBaseline: Baseline | undefined;

  /** Starts no machine. Throws UsageError if the request does not fit the scenario. */
  constructor(request: RunRequest, origin: ScenarioOrigin, baselineFor: BaselineFinder) {
    const { source, reload, reloadMachines, sharing, env } = origin;
    this.findBaseline = baselineFor;
    this.hasOwnVariables = reload !== undefined;
    const { scenario, bugs = [], load = [], durationMs = scenario.durationMs } = request;
    const layout = layoutOf(scenario, request);
    const { primary } = layout;
    checkRequest(request, primary);
    const worldSeed = worldSeedOf(request);
    const world = new World(worldSeed, layout, { ...defaultLinks, ...scenario.links });
    if (request.capture !== undefined)
      world.recorder = new Recorder(world.trace, request.capture === 'sources');
    world.env = Object.fromEntries(
      Object.entries(scenario.env ?? {}).flatMap(([name, value]) =>
        value === undefined ? [] : [[name, value]],
      ),
    );
    const injector = new FaultInjector(world, request.seed);
    injector.strategies.singlePlay = request.singlePlay;
    injector.isStore = () => injectsFaults(scenario) && this.baseline?.sites.writesFiles === true;
    injector.baselineCounts = () => (injectsFaults(scenario) ? this.baseline?.sites.counts : undefined);
    injector.servers = () => this.servers;
    injector.hasFailed = () => !this.verdictSoFar().passed;
    world.faultsEndNs = durationMs * nsPerMs;
    world.eventsMax = scenario.eventsMax ?? defaultEventsMax(Math.max(durationMs, scenario.durationMs));
    this.request = scenario.rejectsVacuousPass
      ? { ...request, scenario: this.reads.watch(scenario) }
      : request;
    this.primary = primary;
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
        reload: () => (reloadMachines?.() ?? reload?.().machines)?.[group.name],
        sharing,
        history: () => this.clients.history(),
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
      injector.register(group, group.service, instance);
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
    const history = new History(world, this.clients, injector, scenario, this.services);
    this.history = history;
    world.citeOperations = (items) => history.cite(items);
    const { operationKind, mayStayOpen } = scenario;
    if (this.clients instanceof ScriptClients)
      this.requests = new OpenRequests(world, this.clients, {
        ...(operationKind && { operationKind }),
        ...(mayStayOpen && { mayStayOpen }),
        findBaseline: () => (world.hasHadFault ? this.baseline : undefined),
      });
    const settings = {
      durationMs: scenario.durationMs,
      operationKind,
      injectsFaults: injectsFaults(scenario),
    };
    const { onTestOutput, leftOutTests } = request;
    const seed = baseSeedOf(request.seed);
    const { recovery } = this;
    const isServing = (client: number): boolean =>
      this.requests?.isServing(client, recovery.deadlineMs) === true;
    const context = {
      world,
      seed,
      recovery,
      settings,
      onTestOutput,
      isServing,
      baseline: (without?: readonly TestName[]) =>
        without ? baselineFor(world, { leftOutTests: without }) : this.baseline,
      leftOutTests,
    };
    const program = typeof scenario.workload === 'object' ? scenario.workload.create(context) : undefined;
    this.program = program;
    this.workloadPhases = new WorkloadPhases(world, this.clients, {
      setup: this.scriptOf('setup'),
      finalReads: this.scriptOf('finalReads'),
      checksOwnPhases: program?.checksOwnPhases,
      isExempt: (id) => history.isExempt(id),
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
        ...(env && { env }),
        ...(source && { source }),
      },
    );
    this.objectives = new Objectives(
      world,
      history,
      () => this.kindsById(),
      () => this.baseline?.latencyNs,
    );
    this.state = this.createState();
    for (const goal of Object.keys(scenario.sometimes ?? {})) world.declareGoal(goal);
    this.goals = Object.entries(scenario.sometimes ?? {}).flatMap(([goal, holds]) =>
      holds === 'reported' ? [] : { goal, holds, state: this.createWatchedState() },
    );
    for (const { instance } of this.services)
      for (const each of instance.invariants ?? []) watchInvariant(world, each);
  }

  get baseline(): Baseline | undefined {
    return (this.knownBaseline ??= this.findBaseline(this.world));
  }

  /** A much longer baseline, if that has passed. It is expensive, so few runs ask for it. */
  get longBaseline(): Baseline | undefined {
    if (!this.hasOwnVariables) return undefined;
    const durationMs = longBaselineMs(this.request.scenario.durationMs);
    const baseline = this.findBaseline(this.world, { durationMs });
    return baseline?.passed === true ? baseline : undefined;
  }

  /** The time that the boot may take in addition to `durationMs`. */
  get bootMsMax(): number {
    return this.readyCheck.limitMs + (this.services.at(-1)?.instance.bootMsMax ?? 0);
  }

  /** Whether a setup has yet to finish, or a process to become ready. Faults must not disturb that. */
  get isSettingUp(): boolean {
    const hasSetup =
      this.workloadPhases.hasSetup || this.services.some(({ instance }) => instance.setup !== undefined);
    return (hasSetup || this.readyCheck.limitMs > 0) && this.awaited !== null;
  }

  /** Whether the workload and the faults never start. */
  get hasBootFailed(): boolean {
    return this.readyCheck.hasFailed || this.workloadPhases.hasSetupFailed;
  }

  /** Marks the coverage goals whose predicates hold now. */
  evaluateGoals(): void {
    const { world } = this;
    // The recorder keeps only the reads of a failing property.
    if (world.recorder !== null) world.recorder.reads = [];
    for (const { goal, holds, state } of this.goals)
      if (!world.reachedGoals.has(goal) && holds(state) === true) world.reached(goal);
  }

  get hasSingleFault(): boolean {
    return singleFaultOf(this.request.seed) > 0;
  }

  get machines(): VirtualMachine[] {
    return this.world.endpoints.filter((endpoint) => endpoint instanceof VirtualMachine);
  }

  /** The machines of the ready-made servers, such as etcd and Postgres. */
  get servers(): number[] {
    return this.services
      .filter(({ service }) => withoutCombinations({ service }).some(({ collapsed }) => collapsed === true))
      .flatMap(({ machines }) => machines);
  }

  /** Returns the results of the properties that are checked while the run goes on. */
  reportsSoFar(): CheckReport[] {
    return [
      reportDeclared(this.world),
      ...this.services.flatMap(({ instance }) => instance.report?.() ?? []),
    ];
  }

  /** Returns the violations so far. It lists no checks, because those need the end of the run. */
  verdictSoFar(): Verdict {
    const violations = this.violationsOf(this.reportsSoFar());
    return this.knownFailures.applyTo({ passed: violations.length === 0, checks: [], violations });
  }

  /** Returns the violations of these reports, each with its `cause` if a service recognizes it. */
  violationsOf(reports: readonly CheckReport[]): Violation[] {
    return this.services.reduce(
      (all, { instance }) => all.map((each) => instance.identify?.(each) ?? each),
      reports.flatMap((report) => report.violations),
    );
  }

  /** Returns the run's counts so far. */
  summarize(): RunSummary {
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

  /** Returns the kinds of the operations that `measure` selects from, which need not be in the history. */
  private kindsById(): OperationKinds {
    const { clients, world } = this;
    if (!(clients instanceof ScriptClients)) return clients.kinds?.() ?? this.history.kinds();
    const attempts = [...clients.ended, ...clients.pending];
    const name = createNamer(attempts, this.request.scenario, world);
    return new Map(attempts.map(({ id, input }) => [id, name(input)]));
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

  /** Returns the state for one property that runs after every event. It knows what that has read. */
  createWatchedState(): RunState {
    return this.createState(new ReadCursors(this.world.scheduler));
  }

  private createState(cursors?: ReadCursors): RunState {
    const { world, clients, options, workloadPhases, history } = this;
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
      logs(topic: unknown = '', given?: OnlyNewOption) {
        if (typeof topic !== 'string')
          throw new UsageError(
            `logs(${String(topic)}): expected a string, the start of a message. To match a pattern, use logs().filter(({ text }) => PATTERN.test(text)).`,
          );
        world.recorder?.reads.push({ topic });
        // `topics.flatMap(logs)` passes an index.
        const isGiven = given !== undefined && typeof given !== 'number';
        const onlyNew = isGiven && checkInput(logsOptions, given, 'logs()').onlyNew === true;
        return world.logs.find(topic, { cursors: onlyNew ? cursors : undefined, isLazy: !world.isOver });
      },
      file: (machine, path) => readFile(world, machine, path),
      history: ((filter) => history.read(filter, cursors)) as RunState['history'],
      get faults() {
        return history.faults;
      },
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
          !clients.hasRequested() &&
          world.clientLogCount === workloadPhases.logCount &&
          options.load === undefined
        );
      },
      get summary() {
        return summarize();
      },
    };
  }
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
