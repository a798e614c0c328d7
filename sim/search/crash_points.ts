/**
 * Plans a campaign of single faults. A run without faults lists the I/O boundaries that the programs pass.
 * Each is a crash point, and gets one run for each kind of fault:
 *
 *     no fault   create | write | sync | rename | log |
 *     point 1    create X  ... restart, recovery, checks
 *     point 2    create | write X  ...
 *
 * A run is deterministic, so it equals the run without faults up to its fault. Each run confirms that its
 * fault landed at the intended boundary. The search covers one seed's order of events, and one fault per run.
 * The upgrades of `versions` are part of the scenario, so every run has them.
 */
import * as z from 'zod';
import { nsPerMs } from '../../core/limits.ts';
import { UsageError, wholeNumber } from '../base/input.ts';
import { targetsOf } from '../faults/default_nemesis.ts';
import type { FaultAction, ScheduledFault } from '../faults/schedule.ts';
import { type FaultTrigger, triggerAt } from '../faults/trigger.ts';
import { originOf, withOrigin } from '../run/scenario/origin.ts';
import { openRun, type Run, type RunRequest, runScenario } from '../run/run.ts';
import type { AnyService } from '../run/scenario/service.ts';
import type { RunFile } from '../trace/codec.ts';
import { type Fingerprint, FingerprintUnion } from '../trace/fingerprint.ts';
import { FaultRegistry } from '../faults/registry.ts';
import type { RunInfo } from '../trace/run_info.ts';

/** The names that `CrashPointOptions.faults` accepts. */
export const crashPointFaults = ['kill', 'crash', 'tear', 'stop', 'pause', 'partition'] as const;

/**
 * A fault to try at each crash point, on the machine that passes it:
 *
 * - `kill`: SIGKILL. Unsynced writes survive in the page cache.
 * - `crash`: a power loss that drops all unsynced writes.
 * - `tear`: a power loss that keeps one random subset of them. It is skipped where it would equal `crash`.
 * - `stop`, `pause`: SIGTERM and SIGSTOP. They take effect when the current turn ends.
 * - `partition`: the machine loses all its links.
 *
 * @useDeclaredType
 */
export type CrashPointFault = (typeof crashPointFaults)[number];

/** Selects the crash points and what happens at each. */
export interface CrashPointOptions {
  /** The faults to try at each point (default: `kill`, `crash` and `tear`). */
  readonly faults?: readonly CrashPointFault[];
  /**
   * The machines and groups whose boundaries count (default: the programs that the default nemesis targets).
   */
  readonly machines?: readonly string[];
  /** The virtual time from a fault to the restart, resumption or healing (default 100). */
  readonly downMs?: number;
  /** A scenario with more crash points than this is a UsageError, not a partial search (default 1,000). */
  readonly pointsMax?: number;
}

const defaults = { faults: ['kill', 'crash', 'tear'], downMs: 100, pointsMax: 1000 } as const;

/** The limit of `CrashPointOptions.downMs`: one hour. */
export const downMsMax = 3_600_000;

/** Validates `CrashPointOptions`. */
export const crashPointOptionsSchema = z
  .strictObject({
    faults: z.array(z.enum(crashPointFaults)).min(1),
    machines: z.array(z.string()).min(1),
    downMs: wholeNumber(1, downMsMax),
    pointsMax: wholeNumber(1),
  })
  .partial();

/** The options of a swarm, which can also reproduce a single point. */
export interface CrashPointSelection extends CrashPointOptions {
  /** The only point to try, counted from 1 (default: all). */
  readonly point?: number;
}

/** The findings of one seed's run without faults. It is plain JSON. */
export interface CrashPointSurvey {
  readonly scenario: string;
  /** Whether that run passed. Otherwise no point is tried. */
  readonly passed: boolean;
  /** The names of the machines whose boundaries count. */
  readonly machines: readonly string[];
  readonly faults: readonly CrashPointFault[];
  readonly points: number;
  /** The number of runs that it takes to try each fault at each point. */
  readonly runs: number;
}

/** Identifies a run of a search in its result, with the options that are needed to reproduce it. */
export interface CrashPointLabel {
  /** Counted from 1. The run without faults has 0, and no other field. */
  readonly point: number;
  readonly fault?: CrashPointFault;
  /** Equal for the points at one place in the program (see `siteOf`). */
  readonly site?: number;
  /** The fault and its boundary, without credentials. */
  readonly description?: string;
  readonly machines?: readonly string[] | undefined;
  readonly downMs?: number | undefined;
}

/** One planned run. */
export interface CrashPointRun {
  readonly scenario: string;
  readonly seed: string;
  readonly canary: false;
  readonly crashPoint: CrashPointLabel;
  readonly faultSchedule: readonly ScheduledFault[];
  /** The code whose crash points were listed. */
  readonly surveyedCode: Fingerprint | undefined;
}

/** The search of one seed. */
export interface CrashPointPlan {
  readonly survey: CrashPointSurvey;
  /** The run without faults comes first. */
  readonly runs: readonly [CrashPointRun, ...CrashPointRun[]];
}

interface CrashPoint {
  readonly number: number;
  readonly site: number;
  readonly atNs: number;
  readonly trigger: FaultTrigger;
  /** Whether the machine's disk has writes that no fsync has covered. */
  readonly hasUnsynced: boolean;
}

/**
 * Runs the request without faults, and plans one run for each fault at each of its crash points. `redactorOf`
 * removes credentials from their descriptions. Throws UsageError if the options do not fit the run.
 */
export function planCrashPoints(
  request: RunRequest,
  options: CrashPointSelection,
  redactorOf: (scenario: RunRequest['scenario'], file: RunFile) => (text: string) => string,
): CrashPointPlan {
  const faults = [...new Set(options.faults ?? defaults.faults)];
  const upgrades = automaticUpgrades(request);
  const { file, points, machines } = listCrashPoints(
    { ...request, faultSchedule: upgrades },
    options.machines,
  );
  const { scenario, seed, lanes, fingerprint, verdict } = file.info;
  const common = { scenario, seed, canary: false, surveyedCode: fingerprint } as const;
  const redact = redactorOf(request.scenario, file);
  const faultRegistry = new FaultRegistry();
  const planRun = (point: CrashPoint, fault: CrashPointFault): CrashPointRun => {
    const schedule = scheduleOf(fault, point, lanes, options.downMs ?? defaults.downMs);
    const [injection] = schedule;
    return {
      ...common,
      crashPoint: {
        point: point.number,
        fault,
        site: point.site,
        description: redact(faultRegistry.describeTimed(injection, file.info).message),
        machines: options.machines,
        downMs: options.downMs,
      },
      faultSchedule: [...upgrades, ...schedule].sort((a, b) => a.atNs - b.atNs),
    };
  };
  const runWithoutFaults = { ...common, crashPoint: { point: 0 }, faultSchedule: upgrades };
  // If the run fails even without faults, a failure at a crash point would show nothing.
  const selected = verdict.passed ? selectPoints(scenario, points, options) : [];
  // The survey counts the runs of a whole search, even if only one point is selected.
  const runCount = points.flatMap((point) => distinctFaultsAt(point, faults)).length;
  return {
    survey: { scenario, passed: verdict.passed, machines, faults, points: points.length, runs: runCount },
    runs: [
      runWithoutFaults,
      ...selected.flatMap((point) => distinctFaultsAt(point, faults).map((fault) => planRun(point, fault))),
    ],
  };
}

/** Returns the points to try. Throws UsageError if they are too many, or the requested one does not exist. */
function selectPoints(
  scenario: string,
  points: readonly CrashPoint[],
  { point, pointsMax = defaults.pointsMax }: CrashPointSelection,
): readonly CrashPoint[] {
  const count = `${scenario} has ${points.length} crash points`;
  if (point !== undefined) {
    if (point <= points.length) return points.filter(({ number }) => number === point);
    throw new UsageError(`--point ${point}: ${count}. Leave the flag out to try all of them.`);
  }
  if (points.length <= pointsMax) return points;
  throw new UsageError(
    `${count}, more than the limit of ${pointsMax}: shorten its duration, name fewer machines, or raise the limit.`,
  );
}

/** Returns the faults worth a run at a point. With no unsynced write, `tear` only repeats `crash`. */
function distinctFaultsAt(point: CrashPoint, faults: readonly CrashPointFault[]): readonly CrashPointFault[] {
  return !point.hasUnsynced && faults.includes('crash') ? faults.filter((each) => each !== 'tear') : faults;
}

/** Returns the first fault of a schedule that lands at an I/O boundary. */
export function firstTriggeredFault(schedule: readonly ScheduledFault[] = []): ScheduledFault | undefined {
  return schedule.find(({ trigger }) => trigger !== undefined);
}

/** Throws UsageError if a run was planned for a crash point, but its fault did not land exactly there. */
export function checkFaultLanded(run: Partial<Omit<CrashPointRun, 'canary'>>, info: RunInfo): void {
  const planned = firstTriggeredFault(run.faultSchedule);
  if (planned === undefined) return;
  const landed = firstTriggeredFault(info.faultSchedule);
  const hasLandedAsPlanned =
    landed?.atNs === planned.atNs && JSON.stringify(landed.trigger) === JSON.stringify(planned.trigger);
  if (hasLandedAsPlanned) return;
  // An edit during the search moves the points too. The verdict reports that as different code.
  const wasCodeEdited = new FingerprintUnion([run.surveyedCode, info.fingerprint]).conflicts.length > 0;
  if (wasCodeEdited) return;
  throw new UsageError(
    `${info.scenario} is not deterministic: a second run did not reach crash point ${run.crashPoint?.point}. Does the scenario keep state in a variable outside its programs?`,
  );
}

/**
 * Returns the upgrades that the scenario's `versions` services perform by themselves. It finds them by
 * running the scenario with a nemesis that injects nothing.
 */
function automaticUpgrades(given: RunRequest): ScheduledFault[] {
  // A given schedule would replace the upgrades that the run is meant to reveal.
  const { faultSchedule: _, ...request } = given;
  const hasVersions = ({ kind, parts = {} }: AnyService): boolean =>
    kind === 'versions' || Object.values(parts).some(hasVersions);
  if (!Object.values(request.scenario.machines).some(hasVersions)) return [];
  const withoutNemesis = (each: RunRequest['scenario']) => ({ ...each, nemesis: { faults: [] } });
  // A scenario from a file is loaded again for each run, so that copy must lose its nemesis too.
  const reload = originOf(request.scenario)?.reload;
  const origin = reload === undefined ? {} : { reload: () => withoutNemesis(reload()) };
  const scenario = withOrigin(withoutNemesis(request.scenario), origin);
  return runScenario({ ...request, scenario }).info.faultSchedule.filter(({ kind }) => kind === 'upgrade');
}

/** Runs the request, and lists the I/O boundaries that the named machines pass in its fault phase. */
function listCrashPoints(
  request: RunRequest,
  names: readonly string[] | undefined,
): { file: RunFile; points: CrashPoint[]; machines: string[] } {
  const run = openRun(request);
  const points: CrashPoint[] = [];
  const siteNumbers = new Map<string, number>();
  try {
    const machines = machinesToCrash(run, request, names);
    const stopListening = run.world.boundaries.listen((boundary) => {
      // No fault may disturb the test's setup, so it has no crash points.
      if (run.isSettingUp || !machines.includes(boundary.machine)) return;
      // A site is a place in the program. Sites are numbered in the order of their first use.
      const site = siteNumbers.get(boundary.site) ?? siteNumbers.size;
      siteNumbers.set(boundary.site, site);
      const hasUnsynced = run.injector.machine(boundary.machine).disk.hasUnsynced();
      points.push({
        number: points.length + 1,
        site,
        atNs: run.nowNs,
        trigger: triggerAt(boundary),
        hasUnsynced,
      });
    });
    run.runUntil(Infinity);
    stopListening();
    return { file: run.close(), points, machines: machines.map((each) => run.world.nameOf(each)) };
  } catch (error) {
    run.dispose();
    throw error;
  }
}

/**
 * Returns the named machines, or else those targets of the default nemesis that have crash points. Throws
 * UsageError if a named machine has none, or if no target has any.
 */
function machinesToCrash(run: Run, request: RunRequest, names: readonly string[] | undefined): number[] {
  const { world, injector } = run;
  const targets = resolveTargets(run, request, names);
  const machines = targets.filter((each) => injector.machine(each).isInterruptible);
  const skipped = targets.find((each) => !machines.includes(each));
  const maySkip = names === undefined && machines.length > 0;
  if (skipped === undefined || maySkip) return machines;
  throw new UsageError(
    `${world.nameOf(skipped)} has no crash points, because it does not run a program that can be interrupted. For etcd, use failpoints.`,
  );
}

/**
 * Returns the numbers of the named machines, or else of those that the default nemesis may crash. Throws
 * UsageError for an unknown name.
 */
function resolveTargets(run: Run, { scenario }: RunRequest, names: readonly string[] | undefined): number[] {
  const resolver = createNameResolver(run);
  // Called only to throw if a given name is unknown. The error of `targetsOf` would blame the scenario.
  resolver.machines(names);
  // A scenario with a nemesis script has no nemesis options, so the defaults apply.
  const scenarioOptions = typeof scenario.nemesis === 'object' ? scenario.nemesis : {};
  const selection = names === undefined ? scenarioOptions : { machines: names };
  // A crash is a generic fault, as opposed to one that a service defines.
  return targetsOf(resolver, selection).generic;
}

/** Creates a nemesis only to look up machines. It injects nothing, so any group and random stream will do. */
function createNameResolver({ injector, services }: Run) {
  const anyGroup = services[0]?.name ?? '';
  const streamLabel = 'crash points';
  return injector.createNemesis(anyGroup, streamLabel);
}

/** Returns the schedule that starts a fault at a point, on the machine that passes it, and later ends it. */
function scheduleOf(
  fault: CrashPointFault,
  { atNs, trigger }: CrashPoint,
  lanes: RunInfo['lanes'],
  downMs: number,
): [ScheduledFault, ...ScheduledFault[]] {
  const member = trigger.machine;
  const start = (action: FaultAction): ScheduledFault => ({ atNs, ...action, trigger });
  const end = (action: FaultAction): ScheduledFault => ({ atNs: atNs + downMs * nsPerMs, ...action });
  if (fault === 'partition') {
    // The first lane is the simulator's own.
    const others = lanes
      .slice(1)
      .map(({ id }) => id)
      .filter((id) => id !== member);
    // A partition blocks one direction, so it takes two to isolate the machine.
    return [
      start({ kind: 'partition', from: [member], to: others }),
      start({ kind: 'partition', from: others, to: [member] }),
      end({ kind: 'heal' }),
    ];
  }
  if (fault === 'pause') return [start({ kind: 'pause', member }), end({ kind: 'resume', member })];
  const restart = end({ kind: 'restart', member });
  if (fault === 'kill' || fault === 'stop') return [start({ kind: fault, member }), restart];
  // Both are power losses: `crash` drops all unsynced writes, and `tear` keeps some.
  return [start({ kind: 'crash', member, mode: fault === 'crash' ? 'drop' : 'tear' }), restart];
}
