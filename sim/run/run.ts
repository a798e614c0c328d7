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
 * `Run` calls them in this order, and their steps are in phases/.
 *
 * The same request gives the same run, whether or not it is stopped along the way. Replaying, shrinking and
 * forking all rest on that.
 */
import { baseSeedOf, singleFaultOf } from '../base/seed.ts';
import { UsageError } from '../base/usage_error.ts';
import type { Operation } from '../checkers/history/operation.ts';
import type { ImpossibleFault } from '../faults/fault.ts';
import type { ScheduledFault } from '../faults/schedule.ts';
import type { RunFile } from '../trace/codec.ts';
import { selectFailure, withFailure } from '../trace/failure.ts';
import type { RunInfo } from '../trace/run_info.ts';
import type { Trace } from '../trace/trace.ts';
import type { VirtualDisk } from '../world/disk/disk.ts';
import { deterministic, withoutGuard } from '../world/guard.ts';
import {
  type Script,
  ScriptRunner,
  UntracedCallError,
  wakeDelayNs,
  withTracedCalls,
} from '../world/script.ts';
import { describeSoFar } from './phases/description.ts';
import type { FaultInjector } from './machines/fault_injector.ts';
import type { VirtualMachine } from './machines/machine.ts';
import { endingAtSpin } from './machines/spin.ts';
import { type BaselineChanges, type BaselineFinder, type RunningService, RunParts } from './phases/parts.ts';
import { bootServices } from './phases/boot.ts';
import { checkRun, summarizeBaseline } from './phases/checks.ts';
import { runFaults, sliceNs, startFaults, startFirstBootFaults, surveySites } from './phases/faults.ts';
import { awaitRecovery, endFaults, readFinalState } from './phases/recovery.ts';
import { injectsFaults, type RunRequest } from './phases/request.ts';
import { describeStoppedRun } from './phases/stopped_run.ts';
import { withConsole } from './scenario/console.ts';
import { originOf, type ScenarioOrigin } from './scenario/origin.ts';
import type { RunState } from './scenario/scenario.ts';
import type { AnyService } from './scenario/service.ts';
import { rejectBrokenProperty } from './verdict/broken_properties.ts';
import { withoutUnsimulated } from './verdict/tested_something.ts';
import {
  type Baseline,
  baselineInputsOf,
  findBaseline,
  findSurvey,
  replacedByBaseline,
  type Survey,
} from './verdict/works_without_faults.ts';
import type { Replay } from './workload/workload_program.ts';
import { UnawaitedPromises } from './world/unawaited.ts';
import { RunStopped, type World } from './world/world.ts';

export { injectsFaults, type RunRequest, worldSeedOf } from './phases/request.ts';

/** Runs a scenario to its end. `onProgress` is called now and then with the virtual time. */
export function runScenario(request: RunRequest, onProgress?: ProgressListener): RunFile {
  return runToEnd(openRun(request), request, onProgress);
}

type ProgressListener = (nowNs: number, endNs: number) => void;

/** Like `runScenario`, for a caller that has opened the run of `request` and will inspect it afterwards. */
export function runToEnd(run: Run, request: RunRequest, onProgress?: ProgressListener): RunFile {
  if (onProgress !== undefined)
    while (run.nowNs < run.world.faultsEndNs)
      onProgress(run.runUntil(run.nowNs + sliceNs), run.world.faultsEndNs);
  const file = run.close();
  rejectBrokenProperty(request, { world: run.world, info: file.info }, (other) => {
    const baseline = openRun(other);
    return { world: baseline.world, info: baseline.close().info };
  });
  return file;
}

/**
 * Starts a run and stops at time 0. If the scenario's baseline does not pass, a seed is replaced by that.
 * Throws UsageError if the request does not fit the scenario.
 */
export function openRun(request: RunRequest): Run {
  const { scenario, failure, capture, console } = request;
  const baselineFor: BaselineFinder = (user, changes) => baselineOf(request, user, changes);
  const baseline = replacementOf(request);
  if (baseline === undefined) return startRun(withSingleFault(request), baselineFor);
  const shown = { failure: failure ?? baseline.failure, console, ...(capture && { capture }) };
  const run = startRun({ scenario, ...baselineInputsOf(request), ...shown }, baselineFor);
  run.world.warn(replacedByBaseline, { kind: 'leftOut' });
  return run;
}

/** Starts a run again, with some fields of its request replaced. */
type Restart = (edits: Partial<RunRequest>, changes?: object) => Run;

const withoutProperties = { always: {}, sometimes: {} };

/** A run that can be advanced and inspected. Create it with `openRun`. */
export class Run {
  readonly world: World;
  readonly injector: FaultInjector;
  readonly services: readonly RunningService[];
  readonly state: RunState;
  private readonly parts: RunParts;
  private readonly origin: ScenarioOrigin;
  /** See `numberOf`. */
  private readonly scenarioNumber: number;
  private readonly restart: Restart;
  /** Whether a caller has changed the faults, so that the request alone does not repeat the run. */
  private isSteered = false;
  private readonly promises = new UnawaitedPromises();

  constructor(
    request: RunRequest,
    origin: ScenarioOrigin,
    baselineFor: BaselineFinder,
    scenarioNumber: number,
    restart: Restart,
  ) {
    const parts = new RunParts(request, origin, baselineFor);
    this.parts = parts;
    this.origin = origin;
    this.scenarioNumber = scenarioNumber;
    this.restart = restart;
    this.world = parts.world;
    this.injector = parts.injector;
    this.services = parts.services;
    this.state = parts.state;
    if (request.faultSchedule !== undefined) this.injector.schedule(request.faultSchedule);
    const start = new ScriptRunner(this.start());
    const resume = (): void => {
      const wait = start.wake(this.nowNs);
      if (wait !== null) this.world.after(wakeDelayNs(wait), resume);
    };
    resume();
    startFirstBootFaults(parts);
  }

  // --- the phases

  /** The boot and the setup. They are a script, so that a caller can stop the run at any time in them. */
  private *start(): Script {
    const { parts } = this;
    yield* bootServices(parts);
    if (!parts.hasBootFailed) yield* parts.workloadPhases.setup();
    startFaults(parts);
  }

  /** Handles all events up to `untilNs`, but not beyond the fault phase. Returns the time that it reached. */
  runUntil(untilNs: number): number {
    this.advance(() => runFaults(this.world, untilNs));
    return this.nowNs;
  }

  /** Runs all phases but the checks. */
  finish(): void {
    const { parts } = this;
    if (this.world.healedNs < Infinity) return;
    this.runUntil(Infinity);
    this.advance(() => {
      endFaults(parts);
      const normal = awaitRecovery(parts);
      readFinalState(parts, normal);
      this.world.flushOutput();
    });
  }

  /** Runs to the end and returns the trace with the verdict. */
  close(): RunFile {
    this.finish();
    const checked = this.guarded(() =>
      this.world.isStopped ? describeStoppedRun(this.parts) : checkRun(this.parts, this.replay),
    );
    const info = { ...checked, verdict: withoutUnsimulated(checked.verdict) };
    this.dispose();
    if (info.verdict.violations.length === 0) this.promises.requireFulfilled();
    const fingerprint = this.origin.fingerprintOfRun?.(this.world);
    const file = { info: fingerprint === undefined ? info : { ...info, fingerprint }, trace: this.trace };
    const failure = selectFailure(info.verdict.violations, this.parts.request.failure);
    return failure === undefined ? file : withFailure(file, failure);
  }

  /** Runs from time 0 to the end without the checks, and returns what the run shows about normal service. */
  closeAsBaseline(): Baseline {
    const sites = surveySites(this.parts);
    this.finish();
    const baseline = this.guarded(() => summarizeBaseline(this.parts, sites, this.replay));
    this.dispose();
    return baseline;
  }

  /** Runs from time 0 to the end of the fault phase, and returns its places for single faults. */
  closeAsSurvey(): Survey {
    const sites = surveySites(this.parts);
    this.runUntil(Infinity);
    this.dispose();
    return { sites, bootMs: this.bootMs };
  }

  /** Releases a run that is not going to be closed. */
  dispose(): void {
    for (const { instance } of this.services) instance.dispose?.();
    this.parts.program?.dispose();
  }

  /** Runs phases that handle events, until they end or the run stops early. */
  private advance(phases: () => void): void {
    if (this.world.isStopped) return;
    this.guarded(() => {
      try {
        endingAtSpin(this.world, this.scenarioNumber, phases);
      } catch (error) {
        if (!(error instanceof RunStopped)) throw error;
      }
    });
  }

  private guarded<Result>(work: () => Result): Result {
    try {
      return withConsole(this.parts.request.console, () => this.promises.watch(() => deterministic(work)));
    } catch (error) {
      this.dispose();
      if (error instanceof UsageError && error.cause instanceof UntracedCallError) this.throwWithLine();
      throw error;
    }
  }

  private readonly replay: Replay<RunParts> = (prepare) =>
    withoutGuard(() => {
      const silent = { console: undefined, onTestOutput: undefined, capture: undefined };
      const run = this.restart({ ...silent, faultSchedule: this.faultSchedule }, withoutProperties);
      prepare(run.parts);
      run.finish();
      run.dispose();
    });

  /** Replays a run that lacks a `yield*`, and throws that error with its line if it recurs. */
  private throwWithLine(): void {
    const faults = this.isSteered && { faultSchedule: this.faultSchedule };
    try {
      withTracedCalls(() => this.restart({ console: undefined, onTestOutput: undefined, ...faults }).close());
    } catch (error) {
      if (error instanceof UsageError) throw error;
    }
  }

  // --- inspecting and steering a run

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
    return this.parts.awaited !== null;
  }

  /** See `RunParts.isSettingUp`. */
  get isSettingUp(): boolean {
    return this.parts.isSettingUp;
  }

  /** See `RunParts.bootMs`. */
  get bootMs(): number {
    return this.parts.bootMs;
  }

  /** The faults that were applied so far, without those of the recovery phase. */
  get faultSchedule(): readonly ScheduledFault[] {
    return this.injector.record;
  }

  /** Whether the fault script has read the scenario's `input` so far. */
  get hasNemesisReadInput(): boolean {
    return this.parts.input?.isReadByNemesis === true;
  }

  /** The operations of the clients so far. */
  get history(): readonly Operation<unknown, unknown>[] {
    return this.parts.clients.history();
  }

  get disks(): readonly VirtualDisk[] {
    return this.machines.map(({ disk }) => disk);
  }

  get machines(): VirtualMachine[] {
    return this.parts.machines;
  }

  /** Describes the run so far, without the checks that need its end. */
  infoSoFar(): RunInfo {
    return describeSoFar(this.parts);
  }

  /** From now on, only the faults that are scheduled later apply. */
  stopNemesis(): void {
    this.isSteered = true;
    this.world.stopNemesis();
  }

  /** See `FaultInjector.schedule`. */
  scheduleFaults(schedule: readonly ScheduledFault[], onImpossible?: (error: ImpossibleFault) => void): void {
    this.isSteered = true;
    this.injector.schedule(schedule, onImpossible);
  }

  /** Saves memory by sharing records with a run of the same request that is further along. */
  shareWith(further: Run): void {
    for (const { instance } of this.services) instance.shareWith?.(further.world);
  }
}

const scenarioNumbers = new WeakMap<object, number>();
let scenarioCount = 0;

/** Numbers the scenarios of this thread, so that the watchdog can recognize their earlier spins. */
function numberOf(scenario: object): number {
  if (!scenarioNumbers.has(scenario)) scenarioNumbers.set(scenario, ++scenarioCount);
  return scenarioNumbers.get(scenario) as number;
}

function startRun(request: RunRequest, baselineFor: BaselineFinder, changes?: object): Run {
  const origin = originOf(request.scenario) ?? {};
  // The top level of the scenario's file has already printed when it was loaded.
  const own = withConsole(undefined, () => origin.reload?.()) ?? request.scenario;
  const scenario = changes === undefined ? own : { ...own, ...changes };
  const restart: Restart = (edits, others) =>
    startRun({ ...request, ...edits }, baselineFor, others ?? changes);
  const create = (): Run =>
    new Run({ ...request, scenario }, origin, baselineFor, numberOf(request.scenario), restart);
  return withConsole(request.console, () => deterministic(create));
}

// --- The runs without faults on which a request depends

/** Returns the baseline of a run, if its scenario has one. See `findBaseline`. */
export function baselineOf(
  request: RunRequest,
  user?: World,
  changes?: BaselineChanges,
): Baseline | undefined {
  const inputs = {
    scenario: request.scenario,
    ...baselineInputsOf(request),
    ...changes,
  };
  const simulate = () => {
    const run = startRun(inputs, () => undefined, withoutProperties);
    return { result: run.closeAsBaseline(), world: run.world };
  };
  // It may be needed in the middle of another run, whose clock is virtual.
  return withoutGuard(() => findBaseline(inputs, simulate, user));
}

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

/** Looks up the single fault that the seed names. */
function withSingleFault(request: RunRequest): RunRequest {
  const number = singleFaultOf(request.seed);
  if (number === 0 || (request.faultSchedule ?? request.singleFault) !== undefined) return request;
  return { ...request, singleFault: surveyOf(request)?.sites.faultOf(request.seed) };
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
    return { result: run.closeAsSurvey(), world: run.world };
  };
  return withoutGuard(() => findSurvey(scenario, inputs, simulate));
}

const hasVersions = ({ kind, parts = {} }: AnyService): boolean =>
  kind === 'versions' || Object.values(parts).some(hasVersions);
