/**
 * The shrinker's passes that remove and simplify faults. A fault group is what a reader sees as one fault,
 * such as both directions of a partition. A repair is an entry of the schedule that ends a fault. A triggered
 * fault waits for an event, not for a time.
 */
import { nsPerMs } from '../../../core/limits.ts';
import { type FaultRegistry, faultsOf } from '../../faults/registry.ts';
import { type FaultAction, isAnnotation, isSetting, type ScheduledFault } from '../../faults/schedule.ts';
import { triggerAt } from '../../faults/trigger.ts';
import { openRun, type RunRequest } from '../../run/run.ts';
import { layoutOf } from '../../run/scenario/layout.ts';
import type { RunFile } from '../../trace/codec.ts';
import { type FaultGroup, scheduleGroupsOf } from '../../trace/summary/fault_groups.ts';
import { argument, Kind } from '../../trace/kinds.ts';
import { eventsOfKind } from '../../trace/trace.ts';
import type { Lane } from '../../base/lane.ts';
import { findObstacle } from '../step_obstacles.ts';
import type { StalledPoint } from '../../world/preemption.ts';
import type { Search } from './candidates.ts';
import { type AcceptedRemoval, mapLazily, removeChunks, removePairs, type TrySubsets } from './removal.ts';
import { hasUnrestrictedTiming, isForbiddenLine } from '../kept_parts.ts';
import type { RunCase } from '../replays.ts';
import { endingAt, faultPhaseEndMs, firstSeenMs } from './shrink_time.ts';

/** Returns a run's fault groups, without those of its recovery phase, which no schedule can remove. */
export function groupsOf(
  { file }: Pick<Search, 'file'>,
  { scenario }: Pick<RunRequest, 'scenario'>,
): FaultGroup[] {
  return scheduleGroupsOf(file, faultsOf(scenario)).filter(({ inRecovery }) => inRecovery !== true);
}

/** Returns the case with only these groups, their repairs and the settings. */
function withOnly(runCase: RunCase, groups: readonly FaultGroup[]): RunCase {
  const kept = new Set(groups.flatMap(({ entries, repairs }) => [...entries, ...repairs]));
  return {
    ...runCase,
    faultSchedule: runCase.faultSchedule.filter((each) => kept.has(each) || isSetting(each)),
  };
}

/** The numbers of faults that `keepLastFaults` tries together. */
const lastCounts = [1, 2, 4, 8];
/** The most faults to try alone, and the most machines for each. */
const aloneMax = { faults: 4, machines: 3 };

/**
 * Tries short runs that start with the last few faults before the violation. Most failures need no more, and
 * every later candidate is then cheap.
 */
export function keepLastFaults(search: Search, request: RunRequest): void {
  const groups = groupsOf(search, request).filter(({ atNs }) => atNs <= firstSeenMs(search) * nsPerMs);
  if (groups.length === 0) return;
  const { current } = search;
  const isWorthRun = (each: RunCase): boolean =>
    each.faultSchedule.length < current.faultSchedule.length ||
    faultPhaseEndMs(each) < faultPhaseEndMs(current) - triggerSlackMs;
  search.attemptFirst(
    lastCounts.map((count) => startingWith(search, groups.slice(-count))).filter(isWorthRun),
  );
}

/**
 * Tries each of the last faults alone: at its time, at the start, and there on other copies of its program.
 * The other faults may only have shifted the run, or handed a lock to the machine that this one hits.
 */
export function keepOneFault(search: Search, request: RunRequest): void {
  const groups = groupsOf(search, request).slice(-aloneMax.faults).reverse();
  if (groups.length < 2) return;
  const inPlace = groups.map((group) => withTimeForLastTrigger(withOnly(search.current, [group])));
  const moved = groups.flatMap((group) => onEachCopy(startingWith(search, [group]), group.targets, request));
  search.attemptFirst([...inPlace, ...moved]);
}

/** The faults that keep a program from finishing what it has begun. */
const interruptions = new Set(['kill', 'crash', 'pause', 'partition']);

/**
 * A forbidden line may report a timeout. So this tries the outage that was active then, alone and at its full
 * length. Once the run ends at the line, any fault that made the wait start a little earlier looks necessary.
 */
export function keepWholeOutage(search: Search, request: RunRequest): void {
  const groups = groupsOf(search, request);
  const seenNs = firstSeenMs(search) * nsPerMs;
  const outage = groups.find((each) => interruptions.has(each.kind) && isActiveAt(each, seenNs));
  if (!isForbiddenLine(search.violation.subject) || groups.length < 2 || outage === undefined) return;
  const { atNs, endNs = Infinity } = outage;
  const { faultSchedule } = withOnly(search.current, [outage]);
  search.attempt(movedToStart(search, faultSchedule, atNs, Math.ceil(endNs / nsPerMs)));
}

function isActiveAt({ atNs, endNs = Infinity }: FaultGroup, timeNs: number): boolean {
  return atNs <= timeNs && timeNs <= endNs;
}

/**
 * A violation may cite an earlier log line, such as the first of two charges. A fault that interrupted that
 * work by luck needs all the faults that led to the luck. So this tries a single fault that such a line
 * triggers: the one that was active on its machine, or else a kill, if the default nemesis may inject one.
 */
export function keepFaultAtEvidence(search: Search, request: RunRequest): void {
  const { current, file, violation } = search;
  const { trace } = file;
  const [line = -1] = violation.evidence;
  const [atNs, machine] = [trace.timesNs[line] as number, trace.lanes[line] as number];
  const groups = groupsOf(search, request);
  const isEarlierLine = trace.kinds[line] === Kind.log && Math.ceil(atNs / nsPerMs) < firstSeenMs(search);
  if (groups.length < 2 || !isEarlierLine) return;
  const text = trace.text(line, argument('log', 'text'));
  const trigger = triggerAt({ machine, kind: 'log', target: '', text, ordinal: 0 });
  const active = groups
    .filter(({ kind, targets }) => interruptions.has(kind) && targets.includes(machine))
    .findLast((each) => isActiveAt(each, atNs));
  const candidates: RunCase[] = [];
  if (active !== undefined) {
    const faultSchedule = withOnly(current, [active]).faultSchedule.map((each) =>
      active.entries.includes(each) ? { ...each, trigger } : each,
    );
    candidates.push(movedToStart(search, faultSchedule, active.atNs));
  }
  if (mayKill(request, file.info.lanes[machine] as Lane)) {
    const kill = { atNs, kind: 'kill', member: machine, trigger } as const;
    candidates.push(
      movedToStart(search, [kill, { atNs: atNs + nsPerMs, kind: 'restart', member: machine }], atNs),
    );
  }
  search.attemptFirst(candidates.flatMap((each) => onEachCopy(each, [machine], request)));
}

/** Whether the scenario's nemesis could kill this machine at any of its log lines. */
function mayKill(request: RunRequest, { id, kind, name }: Lane): boolean {
  if (!hasUnrestrictedTiming(request.scenario) || kind === 'client' || kind === 'world') return false;
  if (findObstacle(request, { steps: [{ inject: { kind: 'kill', member: name } }] }) !== undefined)
    return false;
  // Only a service's instance says whether it is exempt, as a stub is.
  const run = openRun(request);
  const isExempt = run.injector.isExempt(id);
  run.dispose();
  return !isExempt;
}

/** The time that the programs get between their first start and a fault that is moved there. */
const warmUpMs = 1000;

/** Returns a case with only these groups, moved to the start. */
function startingWith(search: Search, groups: readonly FaultGroup[]): RunCase {
  return movedToStart(search, withOnly(search.current, groups).faultSchedule, (groups[0] as FaultGroup).atNs);
}

/** Returns a case that covers the time from `fromNs` until soon after `untilMs`, moved to the start. */
function movedToStart(
  search: Search,
  schedule: readonly ScheduledFault[],
  fromNs: number,
  untilMs = firstSeenMs(search),
): RunCase {
  const { current, file } = search;
  const { bootMs = 0 } = current;
  const startMs = Math.max(bootMs, lastFirstBootMs(file, fromNs)) + warmUpMs;
  const byMs = Math.max(0, Math.floor(fromNs / nsPerMs - startMs));
  const endMs = Math.min(untilMs + triggerSlackMs, Math.ceil(faultPhaseEndMs(current))) - byMs;
  // A longer `durationMs` would do for this run, but stored steps are replayed with the scenario's own.
  const needsExtension = endMs > bootMs + current.durationMs;
  const faultSchedule = [
    ...(needsExtension ? remainingExtension(current, fromNs) : []),
    ...schedule.flatMap((each) =>
      each.kind === 'checkMajority' && each.atNs < fromNs ? { ...each, atNs: fromNs } : [],
    ),
    ...schedule.filter(({ atNs }) => atNs >= fromNs),
  ].map((each) => ({ ...each, atNs: Math.max(0, each.atNs - byMs * nsPerMs) }));
  return endingAt({ ...current, faultSchedule }, endMs);
}

/** Returns an entry for the rest of the fault phase's last extension before `atNs`, if there is one. */
function remainingExtension({ faultSchedule }: RunCase, atNs: number): ScheduledFault[] {
  const last = faultSchedule.findLast((each) => each.kind === 'extendFaults' && each.atNs < atNs);
  if (last?.kind !== 'extendFaults') return [];
  return [{ atNs, kind: 'extendFaults', forNs: Math.max(0, last.atNs + last.forNs - atNs), pace: last.pace }];
}

/** Returns when a machine last started for the first time, up to `untilNs`. */
function lastFirstBootMs({ trace }: RunFile, untilNs: number): number {
  const timesNs = eventsOfKind(trace, 'boot')
    .filter((event) => trace.arg(event, argument('boot', 'incarnation')) === 1)
    .map((event) => trace.timesNs[event] as number);
  return (timesNs.findLast((atNs) => atNs <= untilNs) ?? 0) / nsPerMs;
}

/** Returns the case, and its variants on the machines that the nemesis treats like one of `targets`. */
function onEachCopy(runCase: RunCase, targets: readonly number[], { scenario }: RunRequest): RunCase[] {
  const { nemesis = {} } = scenario;
  // A script may spare a machine on purpose.
  if (typeof nemesis === 'function') return [runCase];
  const { groups, lanes } = layoutOf(scenario, runCase);
  const alike = groups.filter(
    ({ name, service }) => service.hasRoles !== true && nemesis.machines?.includes(name) !== false,
  );
  const isExempt = (machine: number): boolean =>
    nemesis.exempt?.includes(lanes[machine]?.name ?? '') === true;
  const swapped = (one: number, other: number): RunCase => {
    const numbers = new Map(lanes.map(({ id }) => [id, id])).set(one, other).set(other, one);
    return { ...runCase, faultSchedule: faultsOf(scenario).renumbered(runCase.faultSchedule, numbers) };
  };
  const variants = alike.flatMap(({ members }) => {
    const target = targets.find((each) => members.includes(each));
    const others = members
      .filter((each) => !targets.includes(each) && !isExempt(each))
      .slice(0, aloneMax.machines - 1);
    return target === undefined ? [] : others.map((other) => swapped(target, other));
  });
  return [runCase, ...variants];
}

/**
 * Removes as many fault groups as the violation allows. With `keepsTime`, the run keeps its length and all
 * repairs, because one may also end a part of another fault. `firstSize` is that of `removeChunks`.
 */
export function removeFaults(
  search: Search,
  request: RunRequest,
  { keepsTime, firstSize }: { readonly keepsTime: boolean; readonly firstSize?: number },
): void {
  let groups = groupsOf(search, request);
  const caseKeeping = (kept: readonly FaultGroup[]): RunCase => {
    const { current } = search;
    if (kept.length === 0) return { ...current, faultSchedule: [] };
    if (!keepsTime) return withTimeForLastTrigger(withOnly(current, kept));
    const removed = new Set(groups.filter((each) => !kept.includes(each)).flatMap(({ entries }) => entries));
    const faultSchedule = current.faultSchedule.filter((each) => !removed.has(each) && !isAnnotation(each));
    return { ...current, faultSchedule };
  };
  const tryKeeping: TrySubsets<FaultGroup> = (subsets) => {
    const position = search.attemptFirst(mapLazily(subsets, caseKeeping));
    // The accepted run also lacks the faults that no longer have an effect.
    return position === null ? null : { position, remaining: (groups = groupsOf(search, request)) };
  };
  removeChunks(groups, tryKeeping, firstSize);
}

/**
 * Narrows each fault on several machines, such as the crash of a whole service, to those that it must hit.
 * Returns whether any was narrowed.
 */
export function removeTargets(search: Search, request: RunRequest): boolean {
  const { accepted } = search;
  const wide = groupsOf(search, request).filter(({ entries, isOnLinks }) => entries.length > 1 && !isOnLinks);
  removeEntries(search, (entry) => wide.some(({ kind, atNs }) => kind === entry.kind && atNs === entry.atNs));
  return search.accepted > accepted;
}

/**
 * Tries the run without faults, but with its settings. An empty schedule lacks the check of a majority, and
 * the time that long outages have added, so it may end before a race that needs no fault.
 */
export function keepOnlySettings(search: Search): void {
  if (search.current.faultSchedule.some(({ kind }) => kind === 'extendFaults' || kind === 'checkMajority'))
    search.attempt(withOnly(search.current, []));
}

/** Removes the repairs of faults that are gone, if `acceptsRun` confirms that they had no effect. */
export function removeSpareRepairs(
  search: Search,
  request: RunRequest,
  acceptsRun: (file: RunFile) => boolean,
): void {
  search.attemptFirst([withOnly(search.current, groupsOf(search, request))], acceptsRun);
}

export type EntryFilter = (entry: ScheduledFault) => boolean;

/** How much later a triggered fault may land, once the removal of other faults has shifted the run. */
const triggerSlackMs = 1000;

interface RemovalOptions {
  /** Can reject a run that reproduces the violation. */
  readonly acceptsRun?: (file: RunFile) => boolean;
  /** Whether the fault phase may be extended, so that it does not end before a triggered fault lands. */
  readonly mayExtend?: boolean;
}

/**
 * Removes as many of the fault schedule's removable entries as the violation allows. `removeChunks` proposes
 * subsets of them to keep. `acceptsRun` can reject a run that has the violation. With `mayExtend`, the fault
 * phase may grow, so that a triggered fault that now comes later still lands.
 */
export function removeEntries(
  search: Search,
  isRemovable: EntryFilter,
  { acceptsRun, mayExtend = false }: RemovalOptions = {},
): void {
  const removableEntries = () => search.current.faultSchedule.filter(isRemovable);
  const caseKeeping = (subset: readonly ScheduledFault[]): RunCase => {
    const kept = new Set(subset);
    const faultSchedule = search.current.faultSchedule.filter((each) => kept.has(each) || !isRemovable(each));
    const candidate = { ...search.current, faultSchedule };
    // An entry may end the fault phase early. The current case stands in for one without it, and is skipped.
    if (faultPhaseEndMs(candidate) > faultPhaseEndMs(search.current)) return search.current;
    return mayExtend ? withTimeForLastTrigger(candidate) : candidate;
  };
  const tryKeeping: TrySubsets<ScheduledFault> = (subsets) => {
    const position = search.attemptFirst(mapLazily(subsets, caseKeeping), acceptsRun);
    const isAccepted = position !== null;
    // Continue from the accepted run's schedule, which also lacks the faults that no longer have an effect.
    return isAccepted ? { position, remaining: removableEntries() } : null;
  };
  removeChunks(removableEntries(), tryKeeping);
}

/**
 * Makes the fault phase last until `triggerSlackMs` after the last triggered fault. Removing other faults
 * shifts the run, so the trigger may now occur later.
 */
function withTimeForLastTrigger(runCase: RunCase): RunCase {
  const { faultSchedule, durationMs, bootMs = 0 } = runCase;
  const last = faultSchedule.findLast(({ trigger }) => trigger !== undefined);
  // A fault's time counts from the start of the run, but `durationMs` from the end of the boot.
  const plannedEndNs = (bootMs + durationMs) * nsPerMs;
  // A fault can lie beyond that end only if the schedule itself already prolongs the phase.
  if (last === undefined || last.atNs > plannedEndNs) return runCase;
  const neededEndMs = Math.ceil(last.atNs / nsPerMs) + triggerSlackMs;
  return { ...runCase, durationMs: Math.max(durationMs, neededEndMs - bootMs) };
}

/** Pairs are tried only in schedules up to this length, because their number grows quadratically. */
const pairsMax = 16;

/** Removes two entries of a short schedule at a time, such as a crash and its restart. */
export function removeFaultPairs(search: Search): void {
  if (search.current.faultSchedule.length > pairsMax) return;
  removePairs(search.current.faultSchedule, (schedulesWithoutPair) => {
    const { current } = search;
    const candidates = mapLazily(schedulesWithoutPair, (faultSchedule) => ({ ...current, faultSchedule }));
    const position = search.attemptFirst(candidates);
    // The new schedule also lacks the faults that no longer have an effect.
    return position === null ? null : { position, remaining: search.current.faultSchedule };
  });
}

/**
 * The most sets of lines in a row that may lose the violation. After that, the violation evidently depends on
 * the timing of the whole run, and trying each of a large program's lines would use up the budget.
 */
const lineMissesMax = 24;

/**
 * A `preempt` fault stalls a program at random source lines. This restricts each such fault to as few lines
 * as possible. The last fault comes first, because a change to it shifts the least of the run.
 */
export function removeStalledLines(search: Search): void {
  // All faults share one limit on failed attempts.
  const misses = { inRow: 0 };
  for (let index = search.current.faultSchedule.length - 1; index >= 0 && !search.isOutOfBudget; index--) {
    const fault = search.current.faultSchedule[index];
    if (fault?.kind !== 'preempt') continue;
    // A fault without a list may stall anywhere. First try to limit it to the lines at which it did stall.
    const isSelective = (fault.oneLineIn ?? fault.points) !== undefined;
    const lines = isSelective
      ? [...new Set(stalledPointsOf(search, fault.seed).map(({ line }) => line))]
      : (fault.lines ?? search.file.info.stalledLines ?? []);
    if (fault.lines === undefined) {
      const stillFails = attemptStallingAt(search, index, lines);
      if (!stillFails) continue;
    }
    removeChunks(lines, (subsets) => attemptLineSets(search, index, [...subsets], misses));
    attemptPoints(search, index);
  }
}

function stalledPointsOf(search: Search, seed: number): StalledPoint[] {
  return (search.file.info.stalledPoints ?? []).filter((each) => each.seed === seed);
}

/**
 * Adds their points to the lines of the `preempt` fault at `index`, so that it survives an edit. That comes
 * last, because an ordinal can change when other stalls go.
 */
function attemptPoints(search: Search, index: number): void {
  const fault = search.current.faultSchedule[index];
  if (fault?.kind !== 'preempt' || fault.lines === undefined || fault.points !== undefined) return;
  const points = [...new Set(stalledPointsOf(search, fault.seed).map(({ point }) => point))];
  if (points.length > 0) attemptReplacement(search, index, { ...fault, points });
}

/**
 * Tries the `preempt` fault at `index` with each set of lines, and returns the first that is accepted, or
 * null. To save the budget, it gives up once `misses` has counted too many rejections in a row.
 */
function attemptLineSets(
  search: Search,
  index: number,
  lineSets: readonly (readonly string[])[],
  misses: { inRow: number },
): AcceptedRemoval<string> | null {
  for (const [position, lines] of lineSets.entries()) {
    if (misses.inRow >= lineMissesMax) break;
    // Removing the whole fault is another pass's job.
    if (lines.length === 0) continue;
    if (attemptStallingAt(search, index, lines)) {
      misses.inRow = 0;
      return { position, remaining: lines };
    }
    misses.inRow++;
  }
  return null;
}

/**
 * Tries the `preempt` fault at `index` with only these lines, and returns whether that is accepted. Fewer
 * stalls shift the run, which may then miss the bug by chance. So a second try stalls twice as often.
 */
function attemptStallingAt(search: Search, index: number, lines: readonly string[]): boolean {
  const fault = search.current.faultSchedule[index];
  // An accepted run drops the faults without an effect, so another entry may have this index by now.
  if (fault?.kind !== 'preempt') return false;
  // The list takes the place of a random subset.
  const { oneLineIn: _, points: _points, ...narrowed } = { ...fault, lines };
  if (attemptReplacement(search, index, narrowed)) return true;
  return (
    fault.oneIn > 1 && attemptReplacement(search, index, { ...narrowed, oneIn: Math.ceil(fault.oneIn / 2) })
  );
}

/** Replaces each fault that `selects` accepts with its simplest variant that still has the violation. */
export function simplifyFaults(search: Search, registry: FaultRegistry, selects: EntryFilter): void {
  for (let i = 0; i < search.current.faultSchedule.length; i++) {
    // A simpler fault has shrink candidates of its own.
    let changed = true;
    while (changed && !search.isOutOfBudget) {
      const fault = search.current.faultSchedule[i];
      // An accepted run drops the faults without an effect, so the schedule may have become shorter.
      if (fault === undefined) return;
      if (!selects(fault)) break;
      changed = registry.shrinkCandidates(fault).some((action) => attemptReplacement(search, i, action));
    }
  }
}

/** Tries another fault at the time and trigger of the one at `index`. Returns whether that is accepted. */
export function attemptReplacement(search: Search, index: number, action: FaultAction): boolean {
  const faultSchedule = search.current.faultSchedule.map((each, i): ScheduledFault =>
    i === index ? { ...action, atNs: each.atNs, ...(each.trigger && { trigger: each.trigger }) } : each,
  );
  return search.attempt({ ...search.current, faultSchedule });
}
