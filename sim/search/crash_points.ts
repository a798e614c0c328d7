/**
 * Exhaustive single faults. A run without faults lists the I/O boundaries that the programs pass. Each is a
 * crash point, and gets one run for each kind of fault:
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
import { type NemesisOptions, targetsOf } from '../faults/default_nemesis.ts';
import type { FaultAction, ScheduledFault } from '../faults/schedule.ts';
import { type FaultTrigger, triggerAt } from '../faults/trigger.ts';
import { originOf, withOrigin } from '../run/scenario/origin.ts';
import { openRun, type RunRequest, runScenario } from '../run/run.ts';
import type { AnyService } from '../run/scenario/service.ts';
import type { RunFile } from '../trace/codec.ts';
import { FingerprintUnion } from '../trace/fingerprint.ts';
import { violationKey } from '../trace/violation.ts';
import { type RunResult, runResultOf } from '../run/verdict/verdict.ts';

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

/** Validates `CrashPointOptions`. */
export const crashPointOptionsSchema = z
  .strictObject({
    faults: z.array(z.enum(crashPointFaults)).min(1),
    machines: z.array(z.string()).min(1),
    downMs: wholeNumber(1, 3_600_000),
    pointsMax: wholeNumber(1),
  })
  .partial();

/** The runs that did not pass for the same reason. */
export interface FailureGroup {
  /** The first of the runs, and the request that repeats it. */
  readonly file: RunFile;
  readonly request: RunRequest;
  /** The fault of each run. Empty if the run without faults failed. */
  readonly faults: ScheduledFault[];
}

interface CrashPoint {
  readonly atNs: number;
  readonly trigger: FaultTrigger;
  readonly hasUnsynced: boolean;
}

/** Tries each fault at each crash point of one run. It ignores the scenario's nemesis. */
export class CrashPointSearch {
  /** The run without faults. If it does not pass, it is the only failure, and no point is tried. */
  readonly baseline: RunFile;
  /** The names of the machines whose boundaries count. */
  readonly machines: readonly string[];
  readonly faults: readonly CrashPointFault[];
  readonly failures: FailureGroup[] = [];
  /** The result of each run, including the one without faults. */
  readonly results: RunResult[] = [];
  /** The code that the runs tested. */
  readonly tested = new FingerprintUnion();
  /** The number of points at which every fault has been tried. */
  pointsTried = 0;
  /** The number of runs with a fault. */
  runs = 0;
  private readonly request: RunRequest;
  /** Removes the credentials from a run that goes into `results`. */
  private readonly redact: (file: RunFile) => RunFile['info'];
  private readonly downNs: number;
  private readonly rollout: readonly ScheduledFault[];
  private readonly list: readonly CrashPoint[];

  /** Does the run without faults. Throws UsageError for an unknown machine or too many points. */
  constructor(request: RunRequest, options: CrashPointOptions, redact = ({ info }: RunFile) => info) {
    const { faults = ['kill', 'crash', 'tear'], downMs = 100, pointsMax = 1000 } = options;
    this.rollout = rolloutOf(request);
    const { baseline, points, machines } = survey(
      { ...request, faultSchedule: this.rollout },
      options.machines,
    );
    if (baseline.info.verdict.passed && points.length > pointsMax)
      throw new UsageError(
        `${request.scenario.name} has ${points.length} crash points, more than the limit of ${pointsMax}: shorten its duration, name fewer machines, or raise the limit.`,
      );
    this.request = request;
    this.redact = redact;
    this.baseline = baseline;
    this.machines = machines;
    this.faults = [...new Set(faults)];
    this.downNs = downMs * nsPerMs;
    this.list = points;
    this.tested.add(baseline.info.fingerprint);
    this.record(baseline, this.rollout);
  }

  get points(): number {
    return this.list.length;
  }

  /**
   * Tries the next point. Returns false if none is left. Throws UsageError if the run is not deterministic.
   */
  advance(): boolean {
    const { request, faults, baseline } = this;
    const point = this.list[this.pointsTried];
    if (point === undefined || !baseline.info.verdict.passed) return false;
    const { atNs, trigger, hasUnsynced } = point;
    const endpoints = baseline.info.lanes.slice(1).map(({ id }) => id);
    for (const name of faults) {
      if (name === 'tear' && !hasUnsynced && faults.includes('crash')) continue;
      const [actions, repair] = actionsOf(name, trigger.machine, endpoints);
      const faultSchedule: ScheduledFault[] = [
        ...this.rollout,
        ...actions.map((action) => ({ atNs, ...action, trigger })),
        { atNs: atNs + this.downNs, ...repair },
      ].sort((a, b) => a.atNs - b.atNs);
      const file = runScenario({ ...request, faultSchedule });
      this.tested.add(file.info.fingerprint);
      // The points are those of the old code.
      if (this.tested.conflicts.length > 0) return false;
      const landed = file.info.faultSchedule.find((each) => each.trigger !== undefined);
      if (landed?.atNs !== atNs || JSON.stringify(landed.trigger) !== JSON.stringify(trigger))
        throw new UsageError(
          `${request.scenario.name} is not deterministic: a second run did not reach crash point ${this.pointsTried + 1}. Does the scenario keep state in a variable outside its programs?`,
        );
      this.runs++;
      this.record(file, faultSchedule);
    }
    this.pointsTried++;
    return true;
  }

  private record(file: RunFile, faultSchedule: readonly ScheduledFault[]): void {
    this.results.push(runResultOf(this.redact(file)));
    if (file.info.verdict.passed) return;
    const faults = faultSchedule.filter(({ trigger }) => trigger !== undefined).slice(0, 1);
    const group = this.failures.find((each) => reasonOf(each.file) === reasonOf(file));
    if (group === undefined)
      this.failures.push({ file, request: { ...this.request, faultSchedule }, faults });
    else group.faults.push(...faults);
  }
}

/** Returns the upgrades that the scenario's `versions` make by themselves in a run without other faults. */
function rolloutOf(given: RunRequest): ScheduledFault[] {
  const { faultSchedule: _, ...request } = given;
  const hasVersions = ({ kind, parts = {} }: AnyService): boolean =>
    kind === 'versions' || Object.values(parts).some(hasVersions);
  if (!Object.values(request.scenario.machines).some(hasVersions)) return [];
  const nemesis = { faults: [] };
  const reload = originOf(request.scenario)?.reload;
  const scenario = withOrigin(
    { ...request.scenario, nemesis },
    { ...(reload && { reload: () => ({ ...reload(), nemesis }) }) },
  );
  return runScenario({ ...request, scenario }).info.faultSchedule.filter(({ kind }) => kind === 'upgrade');
}

/** Runs the request, and lists the crash points of its fault phase. */
function survey(
  request: RunRequest,
  names: readonly string[] | undefined,
): { baseline: RunFile; points: CrashPoint[]; machines: string[] } {
  const run = openRun(request);
  const { world, injector, services } = run;
  const { nemesis: given } = request.scenario;
  const options: NemesisOptions =
    names === undefined ? (typeof given === 'object' ? given : {}) : { machines: names };
  const points: CrashPoint[] = [];
  try {
    const nemesis = injector.createNemesis(services[0]?.name ?? '', 'crash points');
    // Check the names here, because `targetsOf` would blame `nemesis.machines`.
    nemesis.machines(names);
    const targets = targetsOf(nemesis, options).generic;
    const machines = targets.filter((each) => injector.machine(each).isInterruptible);
    const other = targets.find((each) => !machines.includes(each));
    if (other !== undefined && (names !== undefined || machines.length === 0))
      throw new UsageError(
        `${world.nameOf(other)} has no crash points, because it does not run a program that can be interrupted. For etcd, use failpoints.`,
      );
    const stopListening = world.boundaries.listen((boundary) => {
      if (run.isSettingUp || !machines.includes(boundary.machine)) return;
      const hasUnsynced = injector.machine(boundary.machine).disk.hasUnsynced();
      points.push({ atNs: run.nowNs, trigger: triggerAt(boundary), hasUnsynced });
    });
    run.runUntil(Infinity);
    stopListening();
    return { baseline: run.close(), points, machines: machines.map((each) => world.nameOf(each)) };
  } catch (error) {
    run.dispose();
    throw error;
  }
}

/** Returns the actions that start a fault on a machine, and the one that ends it. */
function actionsOf(
  name: CrashPointFault,
  member: number,
  endpoints: readonly number[],
): [FaultAction[], FaultAction] {
  if (name === 'pause') return [[{ kind: 'pause', member }], { kind: 'resume', member }];
  if (name === 'partition') {
    const others = endpoints.filter((each) => each !== member);
    const directions = [
      { from: [member], to: others },
      { from: others, to: [member] },
    ];
    return [directions.map((each) => ({ kind: 'partition', ...each })), { kind: 'heal' }];
  }
  const action: FaultAction =
    name === 'kill' || name === 'stop'
      ? { kind: name, member }
      : { kind: 'crash', member, mode: name === 'crash' ? 'drop' : 'tear' };
  return [[action], { kind: 'restart', member }];
}

function reasonOf({ info }: RunFile): string {
  const [violation] = info.verdict.violations;
  return violation === undefined ? 'inconclusive' : violationKey(violation);
}
