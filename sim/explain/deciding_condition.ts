/**
 * Finds a condition in a program whose other outcome makes the failing run pass. Each trial forces one
 * suspicious condition from the fault on. Many changes rescue one run by chance, or by keeping the program
 * from its work, so a condition is named only if these controls agree:
 *
 * - The rescued run has the same faults, no further restart, and no less work.
 * - The run still fails with a placebo at the first forced evaluation (placebo.ts).
 * - It also rescues each of a few other failing runs, which have the fault at other times.
 * - Without faults, the forced program passes and does as much work as before.
 */
import { nsPerMs } from '../../core/limits.ts';
import { isSetting, type ScheduledFault } from '../faults/schedule.ts';
import { type Branch, parseSiteKey, type ProbeResult } from '../run/world/conditions.ts';
import { framesOf } from '../run/world/location.ts';
import type { RunCase } from '../search/replays.ts';
import type { RunFile } from '../trace/codec.ts';
import type { DecidingCondition } from '../trace/experiments.ts';
import { argument, statusNames } from '../trace/kinds.ts';
import { eventsOfKind } from '../trace/trace.ts';
import type { Trial, Trials } from './trials.ts';

/** The inputs of `findCondition`. */
export interface ConditionSearch {
  /** The failing run's schedule, and those of its entries that belong to the decisive fault. */
  readonly schedule: readonly ScheduledFault[];
  readonly decisive: readonly ScheduledFault[];
  /** The branches that the failing run has taken, dated from `fromNs` on. */
  readonly profile: ProbeResult;
  readonly fromNs: number;
  /** When the violation is complete. */
  readonly endNs: number;
  /** See `ExperimentOptions.mayForce`. */
  readonly mayForce: (branch: Branch) => boolean;
}

/** A run that fails unless a condition is forced from `fromNs` on. */
interface FailingRun {
  readonly edits: Partial<RunCase>;
  readonly fromNs: number;
  readonly file: RunFile;
}

/** With many more, one of them passes the controls by chance. */
const candidatesMax = 20;
const otherRunsMax = 3;
/** The distances by which the fault is moved for other failing runs. None is a multiple of a usual period. */
const shiftsMs = [211, -173, 641, -557, 29, -23, 1, -1];
/** The share by which the work of two runs may differ. */
const workTolerance = 0.1;

/** Returns the failing run's branches, or undefined if it has none or if probing them changes the run. */
export function profileOf(trials: Trials, fromNs: number): ProbeResult | undefined {
  const { result, file, conditions } = trials.run({}, { probeFromNs: fromNs, isWhole: true });
  if (result !== 'fails' || file === undefined || conditions?.dated.length === 0) return undefined;
  // The digest may differ, because the columns in a logged stack trace do.
  const [{ trace }, { trace: original }] = [file, trials.failing];
  const isSame = (column: 'kinds' | 'lanes' | 'timesNs'): boolean =>
    trace[column].subarray(0, trace.length).every((value, event) => value === original[column][event]);
  const isSameRun =
    trace.length === original.length && (['kinds', 'lanes', 'timesNs'] as const).every(isSame);
  return isSameRun ? conditions : undefined;
}

/** Returns the first suspicious condition whose controls agree, if any. */
export function findCondition(trials: Trials, search: ConditionSearch): DecidingCondition | undefined {
  const { schedule, profile, fromNs, endNs } = search;
  const withoutFaults = { faultSchedule: schedule.filter(isSetting) };
  const calm = trials.run(withoutFaults, { probeFromNs: fromNs });
  if (calm.result !== 'passes' || calm.file === undefined) return undefined;
  const calmWork = progressOf(calm.file);
  const rescues = (forced: Branch, { edits, fromNs: probeFromNs, file: failing }: FailingRun): boolean => {
    const { result, file } = trials.run(edits, { probeFromNs, forced });
    if (result !== 'passes' || file === undefined) return false;
    return (
      faultCountOf(file) >= faultCountOf(failing) &&
      bootCountOf(file) <= bootCountOf(failing) &&
      progressOf(file) >= (1 - workTolerance) * Math.min(calmWork, progressOf(failing))
    );
  };
  const isHarmless = (forced: Branch): boolean => {
    const { result, file } = trials.run(withoutFaults, { probeFromNs: 0, forced });
    return result === 'passes' && !!file && Math.abs(progressOf(file) - calmWork) <= workTolerance * calmWork;
  };
  let others: FailingRun[] | undefined;
  const taken = profile.dated.filter(({ atNs }) => atNs <= endNs);
  for (const { site, value, atNs, source } of rank(taken, trials.samples).slice(0, candidatesMax)) {
    const forced = { site, value: !value };
    if (!search.mayForce(forced)) continue;
    // Most candidates end here, so this trial is a cheap one.
    if (trials.run({}, { probeFromNs: fromNs, forced, isDraft: true }).result !== 'passes') continue;
    if (!rescues(forced, { edits: {}, fromNs, file: trials.failing }) || !isHarmless(forced)) continue;
    if (!trials.survivesPlacebos(atNs)) continue;
    others ??= findOtherFailures(trials, search);
    if (others.length === 0) return undefined;
    if (others.every((other) => rescues(forced, other)))
      return { code: parseSiteKey(site).code, source, passesIf: !value, atNs, otherRuns: others.length };
  }
  return undefined;
}

/** Returns a few runs with the same violation, which have the decisive fault at other times. */
function findOtherFailures(trials: Trials, { schedule, decisive, fromNs }: ConditionSearch): FailingRun[] {
  const found: FailingRun[] = [];
  for (const shiftNs of shiftsMs.map((ms) => ms * nsPerMs)) {
    if (found.length === otherRunsMax) break;
    if (decisive.some(({ atNs }) => atNs + shiftNs <= 0)) continue;
    // A triggered fault keeps its trigger, and so lands at the next boundary of the same site.
    const faultSchedule = schedule
      .map((entry) => (decisive.includes(entry) ? { ...entry, atNs: entry.atNs + shiftNs } : entry))
      .sort((a, b) => a.atNs - b.atNs);
    const { result, file } = trials.run({ faultSchedule }, { isWhole: true });
    if (result !== 'fails' || file === undefined) continue;
    const isNew = [trials.failing, ...found.map((each) => each.file)].every(
      ({ info }) => info.digest !== file.info.digest,
    );
    if (isNew) found.push({ edits: { faultSchedule }, fromNs: fromNs + shiftNs, file });
  }
  return found;
}

/**
 * Sorts the branches as Ochiai's coefficient does, which is highest for one that all failing samples have
 * taken and no passing one. A tie goes to the user's own code, then to a condition that passing runs evaluate
 * too, and then to the earlier branch. This only orders the trials: by itself, such a ranking misleads.
 */
function rank(branches: ProbeResult['dated'], samples: readonly Trial[]) {
  const keyOf = ({ site, value }: Branch): string => `${value} ${site}`;
  const [failing, passing] = (['fails', 'passes'] as const).map((wanted) => {
    const own = samples.filter(({ result }) => result === wanted);
    const keys = own.flatMap(({ conditions }) => [...new Set(conditions?.taken.map(keyOf))]);
    const byKey = Map.groupBy(keys, (key) => key);
    return (branch: Branch): number => byKey.get(keyOf(branch))?.length ?? 0;
  }) as [(branch: Branch) => number, (branch: Branch) => number];
  const ranked = branches.flatMap((branch) => {
    const { path, line } = parseSiteKey(branch.site);
    const score = (failing(branch) * failing(branch)) / (failing(branch) + passing(branch));
    const isFlipped = passing({ ...branch, value: !branch.value }) > 0;
    return framesOf(`    at ${path}:${line}:1`).map((frame) => ({ ...branch, ...frame, score, isFlipped }));
  });
  return ranked.sort(
    (a, b) =>
      b.score - a.score ||
      +a.isDependency - +b.isDependency ||
      +b.isFlipped - +a.isFlipped ||
      a.atNs - b.atNs,
  );
}

const bootCountOf = ({ trace }: RunFile): number => eventsOfKind(trace, 'boot').length;

const faultCountOf = ({ info }: RunFile): number =>
  info.faultSchedule.filter(({ inRecovery }) => inRecovery !== true).length;

/** Measures a run's work: its successful operations, or if it has no operations, its log lines. */
function progressOf({ trace }: RunFile): number {
  const returns = eventsOfKind(trace, 'return');
  if (returns.length === 0) return eventsOfKind(trace, 'log').length;
  return returns.filter((event) => statusNames[trace.arg(event, argument('return', 'status'))] === 'ok')
    .length;
}
