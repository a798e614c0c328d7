/**
 * Shrinks a failing run. Each pass removes or simplifies one kind of thing. The passes repeat until a whole
 * round makes no progress. They have then converged, unless the budget ran out first.
 *
 *     time            end the fault phase earlier
 *     annotations     remove notes and goals, which have no effect
 *     knobs           reset knobs to their defaults
 *     members         remove a member and renumber the rest
 *     faultSchedule   remove chunks of faults, then single faults
 *     lines           narrow each `preempt` fault down to the source lines at which it must stall
 *     input           simplify the value of the scenario's arbitrary
 *     clients         remove whole clients
 *     waits           shorten the gaps between faults and operations
 *     operations      remove operations from the end, then individually
 *     pairs           remove two faults together, such as a crash and its restart
 *     parameters      try each fault's shrink candidates
 *     times           round the times (once, at the end)
 *
 * A case is the editable input of a run, and `search.current` is the smallest failing one so far.
 * `search.attempt` runs a candidate case, and makes it the current one if the violation reproduces.
 * `search.attemptFirst` tries several, and returns the position of the accepted one, or null. A repair is an
 * entry of the fault schedule that ends a fault. A triggered fault waits for an event, not for a time.
 *
 * Some parts of a run are kept, because a correct system could fail without them. A violation that may be a
 * lack of progress keeps the run's times (recovery.ts). One that the scenario's own code reports loses
 * operations only from the end (outcomes.ts). The budget counts candidates and their events, so the result is
 * a function of the run and the budget.
 *
 * `kept` lists those parts, and a pass is skipped if it `reduces` one of them. `search.best` is the run of
 * `search.current`. `removeChunks` and `removePairs` propose subsets of a list to keep. Their callback tries
 * these in order, and returns the accepted one's position and the items from which to continue, or null.
 */
import { nsPerMs } from '../../core/limits.ts';
import { type ScheduledFault, type FaultAction, faultsEndNsOf, isAnnotation } from '../faults/schedule.ts';
import { layoutOf } from '../run/scenario/layout.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import { differentCode } from '../trace/fingerprint.ts';
import { argument, Kind } from '../trace/kinds.ts';
import {
  activeClients,
  isActive,
  operationRangesOf,
  numbersIn,
  type TimedOperation,
  rangesOf,
  Search,
  type SearchOptions,
  withOperations,
} from './candidates.ts';
import { mayDependOnOutcomes } from './outcomes.ts';
import { type Replay, Replays, type RunCase } from './replays.ts';
import { isSameBehaviour, mayBeLackOfProgress } from './recovery.ts';
import { isRepair } from '../faults/classify.ts';
import { shrinkInput, withSimplestInput } from './shrink_input.ts';
import type { KeptPart } from './shrunk_steps.ts';
import { type Violation, violationKey } from '../trace/violation.ts';
import { type FaultRegistry, faultsOf } from '../faults/registry.ts';
import { stallsAt } from '../world/preemption.ts';

/** The default budget of the library's `shrink`, the command and the fleet. */
export const attemptsDefault = 500;

/** Thrown when the run does not have the requested violation, or does not have it every time. */
export class ShrinkError extends Error {
  override readonly name = 'ShrinkError';
}

export interface ShrinkOptions extends SearchOptions {
  /** The id of the property whose violation to preserve (default: the run's first violation). */
  readonly check?: string;
  /**
   * Whether to shrink only the faults, the knobs and the duration (default false). The run then ends soon
   * after its violation, even one that may be a lack of progress, so the caller must check a longer run.
   */
  readonly onlyFaults?: boolean;
  /** The run of the request, if the caller has it. */
  readonly original?: RunFile;
  /** Called before the first attempt with the original run, whose first violation is the one to preserve. */
  readonly onStart?: (file: RunFile) => void;
}

export interface ShrinkResult {
  /** The smallest failing run found. It can be replayed like any other. `violation` is its first one. */
  readonly file: RunFile;
  readonly violation: Violation;
  /**
   * The violations that `file` has without its faults. Empty if it has no faults, and null if that run threw
   * or was abandoned.
   */
  readonly withoutFaults: readonly Violation[] | null;
  readonly before: RunCase;
  readonly after: RunCase;
  /** The number of candidates that ran. `accepted` counts those that reproduced the violation. */
  readonly tried: number;
  readonly accepted: number;
  /** True if a whole round made no progress, so more attempts would not help. */
  readonly exhausted: boolean;
  /** The number of runs that had too many events to be finished. One of them may hide a smaller run. */
  readonly abandoned: number;
  /** The parts that the shrinker left alone, because the smaller run could fail without the bug. */
  readonly kept: readonly KeptPart[];
  /** The runs of the search, for the explanation to reuse. */
  readonly replays: Replays;
}

/** Pairs are tried only in schedules up to this length, because their number grows quadratically. */
const pairsMax = 16;

/**
 * Shrinks a failing run. It removes faults, operations, clients and members, shortens the run, and simplifies
 * fault parameters. Each candidate is a full deterministic run, and must have the same violation. Throws
 * ShrinkError if the original run has no violation, or if the result does not reproduce.
 */
export function shrink(request: RunRequest, options: ShrinkOptions): ShrinkResult {
  const original = options.original ?? runScenario(request);
  const replays = new Replays(request, original);
  const search = new Search(replays, original, selectViolation(original, options.check), options);
  options.onStart?.(search.best);
  const before = search.current;
  const { didConverge, kept } = shrinkByStrategy(search, request, options);
  checkDeterminism(search, options);
  const { best, current: after, violation, tried, accepted } = search;
  const { strategies } = original.info;
  const hasFaults = !after.faultSchedule.every(isAnnotation);
  const violationsWithoutFaults = hasFaults ? search.violationsWithoutFaults(after) : [];
  return {
    file: strategies === undefined ? best : { ...best, info: { ...best.info, strategies } },
    violation,
    withoutFaults: violationsWithoutFaults,
    before,
    after,
    tried,
    accepted,
    // The candidates are exhausted, not the budget.
    exhausted: didConverge,
    abandoned: search.abandoned,
    kept: partsToReport(search, kept),
    replays,
  };
}

/** Whether the passes finished within the budget, and the parts that they left alone. */
interface PassesResult {
  readonly didConverge: boolean;
  readonly kept: readonly KeptPart[];
}

/** Returns the parts of the run without which a correct system could have this violation too. */
function partsToKeep({ violation, file, current }: Search, { scenario }: RunRequest): KeptPart[] {
  const kept: KeptPart[] = [];
  // The scenario's own code would see a removed operation as refused, so only a client's last ones may go.
  if (mayDependOnOutcomes(violation, file, scenario)) kept.push('earlierOperations');
  // A shorter run would leave the system less time to recover.
  if (mayBeLackOfProgress(violation, scenario, faultPhaseEndMs(current))) kept.push('time');
  return kept;
}

/**
 * Shrinks the run with one of three strategies. Returns whether the budget sufficed, and the kept parts.
 *
 *     `onlyFaults` is set       shrink the faults, the knobs and the duration
 *     the times may change      run all passes
 *     the times must be kept    shrink the faults, and then the workload, without moving anything
 */
function shrinkByStrategy(search: Search, request: RunRequest, { onlyFaults }: ShrinkOptions): PassesResult {
  const kept = partsToKeep(search, request);
  if (onlyFaults === true) return { didConverge: shrinkOnlyFaults(search, request, kept), kept };
  const mayChangeTimes = !kept.includes('time');
  if (mayChangeTimes) return { didConverge: runPassesAndRoundTimes(search, passesFor(request), kept), kept };
  const hasBudgetLeft = shrinkFaultsKeepingTime(search, request);
  if (!hasBudgetLeft) return { didConverge: false, kept };
  // Only this step can add to `kept`: it may find that the operations or the input must stay too.
  return shrinkWorkloadKeepingTime(search, request, kept);
}

/**
 * Ends the run at its violation, then runs the passes that leave the members and the workload alone. It cuts
 * the run even if time is kept, because `onlyFaults` obliges the caller to check a longer run. Returns false
 * if the budget ran out.
 */
function shrinkOnlyFaults(search: Search, request: RunRequest, kept: readonly KeptPart[]): boolean {
  endAtViolation(search);
  if (kept.includes('time')) return shrinkFaultsKeepingTime(search, request);
  const passes = passesFor(request).filter(({ name }) => !workloadPassNames.has(name));
  return runPassesAndRoundTimes(search, passes, kept);
}

/**
 * Returns the kept parts that the report should mention. "Kept the operations" is pointless if there are
 * none, and so is "kept the earlier operations" if no client has more than one.
 */
function partsToReport(search: Search, kept: readonly KeptPart[]): KeptPart[] {
  const parts = new Set(kept);
  const counts = activeClients(search.current).map((client) => startedOperations(search, client).length);
  const hasEarlierOperations = counts.some((count) => count > 1);
  // "All operations" includes the earlier ones.
  if (parts.has('operations') || !hasEarlierOperations) parts.delete('earlierOperations');
  if (counts.every((count) => count === 0)) parts.delete('operations');
  return [...parts];
}

/**
 * Runs the smallest case again, and throws ShrinkError unless that gives the same digest. The error blames an
 * edit to the tested code if there was one, and else nondeterminism.
 */
function checkDeterminism({ best, current, replays }: Search, { isExplained = false }: ShrinkOptions): void {
  // `record` may return `best` itself from its cache. Only another trace object proves a second run.
  const repeatsBest = ({ file }: Replay): boolean =>
    file?.info.digest === best.info.digest && file.trace !== best.trace;
  // The explanation needs a recording anyway, so that can serve as the second run.
  if (isExplained && repeatsBest(replays.record(best))) return;
  // This call always simulates the case again.
  if (repeatsBest(replays.run(current))) return;
  const wasCodeEdited = replays.tested.conflicts.length > 0;
  throw new ShrinkError(
    wasCodeEdited
      ? differentCode(replays.tested.conflicts).message
      : 'the run is not deterministic: does the scenario keep state in a variable outside its programs?',
  );
}

/** Returns the first violation of the property `check`, or of any. Throws ShrinkError if there is none. */
function selectViolation({ info }: RunFile, check: string | undefined): Violation {
  const { violations, passed } = info.verdict;
  if (violations.length === 0)
    throw new ShrinkError(
      `the run ${passed ? 'passes' : 'is inconclusive'}: there is no violation to shrink`,
    );
  const violation = violations.find((each) => check === undefined || each.id === check);
  if (violation === undefined) {
    const names = [...new Set(violations.map((each) => each.id))].join(', ');
    throw new ShrinkError(`the run has no violation of "${String(check)}"; it has: ${names}`);
  }
  return violation;
}

interface Pass {
  readonly name: string;
  readonly run: (search: Search) => void;
  /** The pass is skipped if this part must be kept. */
  readonly reduces?: KeptPart;
}

const workloadPassNames = new Set(['members', 'input', 'clients', 'operations']);

/**
 * Returns all passes that apply to the scenario, in the order of one round. A name is a label for progress
 * reports and for filtering, so related passes share one. `members` and `time` run twice, because a run with
 * less work left may need fewer members and less time.
 */
function passesFor(request: RunRequest): readonly Pass[] {
  const registry = faultsOf(request.scenario);
  const { groups, primary, sizes } = layoutOf(request.scenario, request);
  // Removing a client, or a member of the primary service, renumbers the machines that the faults name.
  const numbering = { registry, otherMachines: sizes.machines - primary.members.length };
  const passes: Pass[] = [
    { name: 'time', run: shortenRun },
    { name: 'annotations', run: removeAnnotations },
    { name: 'knobs', run: resetKnobs },
    // Remove members early, while the run has enough activity for the violation to recur at another time.
    { name: 'members', run: (search) => removeMembers(search, numbering) },
    { name: 'faultSchedule', run: (search) => keepOneTriggered(search, request, registry) },
    // Any entry may go, and the fault phase may grow if that delays a trigger.
    { name: 'faultSchedule', run: (search) => removeEntries(search, () => true, { mayExtend: true }) },
    { name: 'lines', run: removeStalledLines },
    { name: 'input', run: (search) => shrinkInput(search, request, { movesFaults: true }) },
    { name: 'clients', run: makeClientsIdle },
    { name: 'members', run: (search) => removeMembers(search, numbering) },
    { name: 'waits', run: closeGaps },
    { name: 'operations', run: endClientsEarly },
    { name: 'time', run: shortenRun },
    { name: 'operations', run: removeOperations, reduces: 'earlierOperations' },
    { name: 'pairs', run: removeFaultPairs },
    { name: 'parameters', run: (search) => simplifyFaults(search, registry) },
    { name: 'clients', run: (search) => removeIdleClients(search, numbering) },
  ];
  // Members must stay if other services may name them, or if they start from imported disk images.
  const supportsOtherSizes = primary.service.membersMin !== undefined;
  const isResizable = groups.length === 1 && supportsOtherSizes && request.imported === undefined;
  return isResizable ? passes : passes.filter(({ name }) => name !== 'members');
}

/**
 * Runs the passes until none helps. Only then does it round the times, because the passes would undo that. If
 * rounding has lengthened the run, it retries the removal of operations. Returns false if the budget ran out.
 */
function runPassesAndRoundTimes(search: Search, passes: readonly Pass[], kept: readonly KeptPart[]): boolean {
  if (!runPasses(search, passes, kept)) return false;
  const unroundedMs = search.current.durationMs;
  const hadLateOperations = hasLateOperations(search);
  search.pass = 'times';
  roundTimes(search);
  // A late operation starts after the fault phase, when a client stops at its first response. Of a late put
  // and get, only the put runs. In a longer phase both may run, so a rejected removal may now succeed.
  const isLonger = search.current.durationMs > unroundedMs;
  if (hadLateOperations && isLonger) {
    const removals = passes.filter(({ run }) => run === removeOperations);
    runPasses(search, removals, kept);
  }
  return !search.isOutOfBudget;
}

/** Whether a client of the current run started an operation after the run's planned duration. */
function hasLateOperations(search: Search): boolean {
  const operations = activeClients(search.current).flatMap((client) => startedOperations(search, client));
  return operations.some(({ atNs }) => atNs >= search.current.durationMs * nsPerMs);
}

/**
 * Shrinks a run's faults without changing its length, moving a fault or making one last longer. Returns false
 * if the budget ran out.
 */
function shrinkFaultsKeepingTime(search: Search, request: RunRequest): boolean {
  const registry = faultsOf(request.scenario);
  const endsFault: EntryFilter = (entry) => isRepair(entry, registry, request.scenario);
  const isFault: EntryFilter = (entry) => !endsFault(entry);
  const behavesSame = ({ trace }: RunFile): boolean => isSameBehaviour(trace, search.file.trace);
  const faultPasses: Pass[] = [
    { name: 'faultSchedule', run: () => search.attempt({ ...search.current, faultSchedule: [] }) },
    { name: 'annotations', run: removeAnnotations },
    { name: 'knobs', run: resetKnobs },
    { name: 'faultSchedule', run: () => removeEntries(search, isFault) },
    // A fault lasts longer without its repair, so only a repair without any effect may go.
    { name: 'repairs', run: () => removeEntries(search, endsFault, { acceptsRun: behavesSame }) },
    { name: 'lines', run: removeStalledLines },
    { name: 'parameters', run: () => simplifyFaults(search, registry, isFault) },
  ];
  return runPasses(search, faultPasses, []);
}

/**
 * Shrinks the workload of a run that may have failed from a lack of progress. A property such as "40 jobs are
 * done" fails for any small workload, even without a bug. So operations are removed only if the property
 * holds with idle clients. Otherwise, or if no client has operations, only the scenario's input is shrunk.
 *
 * Call it after the faults have been shrunk, because too little work could make a fault look unnecessary.
 */
function shrinkWorkloadKeepingTime(
  search: Search,
  request: RunRequest,
  kept: readonly KeptPart[],
): PassesResult {
  const clients = activeClients(search.current);
  const holdsWithIdleClients =
    clients.length > 0 && holdsWithoutFaults(search, withIdleClients(search.current, clients));
  if (!holdsWithIdleClients)
    return shrinkOnlyInput(search, request, [...kept, 'operations', 'earlierOperations']);
  const passes: Pass[] = [
    inputPassKeepingTime(request),
    { name: 'clients', run: makeClientsIdle },
    { name: 'operations', run: endClientsEarly },
    // Unlike the previous pass, this also removes operations before a client's last one.
    { name: 'operations', run: removeOperations, reduces: 'earlierOperations' },
  ];
  return { didConverge: runPasses(search, passes, kept), kept };
}

/**
 * Shrinks the input of a run whose times must be kept. The input is left unshrunk, and added to `kept`, if
 * the simplest one violates the property even without faults: a smaller input could fail without the bug.
 */
function shrinkOnlyInput(search: Search, request: RunRequest, kept: readonly KeptPart[]): PassesResult {
  const simplest = withSimplestInput(search.current, request);
  if (simplest === null) return { didConverge: true, kept };
  if (!holdsWithoutFaults(search, simplest)) return { didConverge: true, kept: [...kept, 'input'] };
  return { didConverge: runPasses(search, [inputPassKeepingTime(request)], kept), kept };
}

/** Returns the pass that simplifies the scenario's input without moving any fault. */
function inputPassKeepingTime(request: RunRequest): Pass {
  return { name: 'input', run: (search) => shrinkInput(search, request, { movesFaults: false }) };
}

/** Whether a case without its faults runs to its end, and lacks the violation that is being shrunk. */
function holdsWithoutFaults(search: Search, runCase: RunCase): boolean {
  const violations = search.violationsWithoutFaults(runCase);
  const didFinish = violations !== null;
  return didFinish && violations.every((each) => violationKey(each) !== search.target);
}

/**
 * Repeats the passes until a round makes no progress, because one pass can enable another. Returns false if
 * the budget ran out.
 */
function runPasses(search: Search, passes: readonly Pass[], kept: readonly KeptPart[]): boolean {
  for (;;) {
    const acceptedBefore = search.accepted;
    for (const { name, run, reduces } of passes) {
      if (reduces !== undefined && kept.includes(reduces)) continue;
      search.pass = name;
      run(search);
      if (search.isOutOfBudget) return false;
    }
    if (search.accepted === acceptedBefore) return true;
  }
}

/** Removes all notes and goals at once. They have no effect on the run. */
function removeAnnotations(search: Search): void {
  const faultSchedule = search.current.faultSchedule.filter((each) => !isAnnotation(each));
  search.attempt({ ...search.current, faultSchedule });
}

/** Resets knobs to their defaults: all at once, then in chunks, then individually. */
function resetKnobs(search: Search): void {
  removeChunks(Object.entries(search.current.knobs), (subsets) =>
    attemptSubsets(search, subsets, (subset) => ({ ...search.current, knobs: Object.fromEntries(subset) })),
  );
}

type EntryFilter = (entry: ScheduledFault) => boolean;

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
function removeEntries(
  search: Search,
  isRemovable: EntryFilter,
  { acceptsRun, mayExtend = false }: RemovalOptions = {},
): void {
  const removableEntries = () => search.current.faultSchedule.filter(isRemovable);
  const caseKeeping = (subset: readonly ScheduledFault[]): RunCase => {
    const kept = new Set(subset);
    const faultSchedule = search.current.faultSchedule.filter((each) => kept.has(each) || !isRemovable(each));
    const candidate = { ...search.current, faultSchedule };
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

/** The number of faults that `keepOneTriggered` tries. With fewer, removing chunks is just as fast. */
const triggeredTriedMin = 3;
const triggeredTriedMax = 8;

/**
 * Tries each of the last triggered faults alone, with the next repairs after it. If a violation depends on
 * random timing after its fault, the removal of any earlier fault may lose it. Removing them all at once
 * takes that risk only once.
 */
function keepOneTriggered(search: Search, { scenario }: RunRequest, registry: FaultRegistry): void {
  const { current } = search;
  const { faultSchedule: all } = current;
  const triggered = all.filter((each) => each.trigger !== undefined && !isRepair(each, registry, scenario));
  // Entries with the same time belong together, as the two directions of a partition do.
  const times = [...new Set(triggered.map(({ atNs }) => atNs))];
  // With so few faults, the next pass (`removeEntries`) isolates one just as fast.
  if (times.length < triggeredTriedMin) return;
  const withOnlyFaultAt = (faultNs: number): RunCase => {
    // The next repair may belong to another fault. The recovery phase then ends this one.
    const repairNs = all.find((each) => each.atNs > faultNs && isRepair(each, registry, scenario))?.atNs;
    return { ...current, faultSchedule: all.filter(({ atNs }) => atNs === faultNs || atNs === repairNs) };
  };
  const latestFirst = times.slice(-triggeredTriedMax).reverse();
  search.attemptFirst(latestFirst.map(withOnlyFaultAt));
}

/** Removes two entries of a short schedule at a time, such as a crash and its restart. */
function removeFaultPairs(search: Search): void {
  // The number of pairs grows quadratically.
  if (search.current.faultSchedule.length > pairsMax) return;
  removePairs(search.current.faultSchedule, (schedulesWithoutPair) => {
    const { current } = search;
    const candidates = mapLazily(schedulesWithoutPair, (faultSchedule) => ({ ...current, faultSchedule }));
    const position = search.attemptFirst(candidates);
    // The new schedule also lacks the faults that no longer have an effect.
    return position === null ? null : { position, remaining: search.current.faultSchedule };
  });
}

// --- removal

/** The position of the first accepted candidate, and the items that remain. */
interface AcceptedRemoval<Item> {
  readonly position: number;
  readonly remaining: readonly Item[];
}

/** Tries the candidate lists in order until one reproduces the violation. Returns null if none does. */
export type TrySubsets<Item> = (subsets: Iterable<readonly Item[]>) => AcceptedRemoval<Item> | null;

/**
 * Delta debugging by removal (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input"). It
 * tries to remove all items, then halves, then smaller chunks, until no single item can go. Returns the rest.
 * `trySubsets` returns null if each subset that it is given loses the violation.
 */
export function removeChunks<Item>(items: readonly Item[], trySubsets: TrySubsets<Item>): readonly Item[] {
  const noItems: Item[] = [];
  if (items.length === 0 || trySubsets([noItems]) !== null) return noItems;
  let remaining = items;
  for (let size = Math.ceil(items.length / 2); size > 1; size = Math.ceil(size / 2))
    remaining = removeChunksOfSize(remaining, size, trySubsets);
  // The removal of one item can make another one unnecessary.
  for (;;) {
    const before = remaining;
    remaining = removeChunksOfSize(remaining, 1, trySubsets);
    const removedNothing = remaining === before;
    if (removedNothing) return remaining;
  }
}

/**
 * Tries to remove each chunk of `size` items once. It works backwards, because later items depend on earlier
 * ones. Returns the remaining items, or `items` itself if no chunk can go.
 *
 * `trySubsets` stops at the first subset that keeps the violation, and returns its position and the items
 * that remain. It returns null if no subset does.
 */
function removeChunksOfSize<Item>(
  items: readonly Item[],
  size: number,
  trySubsets: TrySubsets<Item>,
): readonly Item[] {
  let remaining = items;
  // The items before this index have not been tried yet.
  let untriedEnd = items.length;
  while (untriedEnd > 0) {
    // Skip a chunk that is the whole list, because the caller has already tried the empty list.
    const chunks = chunksBefore(untriedEnd, size).filter(({ length }) => length < remaining.length);
    const accepted = trySubsets(chunks.map(({ start, length }) => remaining.toSpliced(start, length)));
    if (accepted === null) break;
    remaining = accepted.remaining;
    // Continue before the removed chunk. The attempt may have dropped other items too.
    const removed = chunks[accepted.position] as Chunk;
    untriedEnd = Math.min(removed.start, remaining.length);
  }
  return remaining;
}

type Chunk = { start: number; length: number };

/** Divides the indexes below `count` into chunks, last first. For 5 and a size of 2: 3-4, 1-2 and 0. */
function chunksBefore(count: number, size: number): Chunk[] {
  const chunks = [];
  for (let end = count; end > 0; end -= size)
    chunks.push({ start: Math.max(0, end - size), length: Math.min(size, end) });
  return chunks;
}

/**
 * Removes pairs of items that cannot be removed singly, such as a crash and its restart, and returns the
 * rest. `trySubsets` accepts the first subset that keeps the violation, or returns null.
 */
export function removePairs<Item>(items: readonly Item[], trySubsets: TrySubsets<Item>): readonly Item[] {
  let remaining = items;
  for (let first = remaining.length - 2; first >= 0; first--) {
    // Pair the item with each later one, starting from the end.
    const partners = [...remaining.keys()].slice(first + 1).reverse();
    const accepted = trySubsets(
      partners.map((second) => remaining.filter((_, i) => i !== first && i !== second)),
    );
    if (accepted !== null) remaining = accepted.remaining;
  }
  return remaining;
}

/** Maps on demand, so that the candidates after an accepted one are never built. */
function* mapLazily<From, To>(
  items: Iterable<From>,
  map: (item: From) => To,
): Generator<To, void, undefined> {
  for (const item of items) yield map(item);
}

/**
 * Binary search for the smallest value in [low, high] that satisfies `holds`. Assumes that `holds` is
 * monotonic and true for `high`.
 */
export function bisect(low: number, high: number, holds: (value: number) => boolean): number {
  let good = high;
  let bad = low - 1;
  while (good - bad > 1) {
    const middle = Math.floor((good + bad) / 2);
    if (holds(middle)) good = middle;
    else bad = middle;
  }
  return good;
}

/** Tries to end the fault phase at the violation, unless that would make the phase empty or no shorter. */
function endAtViolation(search: Search): void {
  const { current, violation } = search;
  const seenMs = Math.ceil(violation.atNs / nsPerMs);
  if (seenMs > 0 && seenMs < faultPhaseEndMs(current)) search.attempt(endingAt(current, seenMs));
}

/** The fractions of the fault phase to try keeping. All are exact in floating point. */
const durationFractions = [1 / 4, 1 / 2, 3 / 4, 7 / 8];

/** Shortens the fault phase: first to the violation, then to fractions of its length after the boot. */
function shortenRun(search: Search): void {
  endAtViolation(search);
  for (const fraction of durationFractions) {
    // Repeat this fraction for as long as the violation reproduces.
    for (;;) {
      const { bootMs = 0 } = search.current;
      const endMs = bootMs + Math.floor((faultPhaseEndMs(search.current) - bootMs) * fraction);
      const wouldBeEmpty = endMs <= bootMs;
      if (wouldBeEmpty || !search.attempt(endingAt(search.current, endMs))) break;
    }
  }
}

/** Returns the time at which the fault phase ends, including its extensions for long outages. */
function faultPhaseEndMs({ bootMs = 0, durationMs, faultSchedule }: RunCase): number {
  return faultsEndNsOf(bootMs + durationMs, faultSchedule) / nsPerMs;
}

/**
 * Cuts the fault phase off at `endMs`, but leaves at least 1 ms after the boot. Later faults are dropped. An
 * `extendFaults` entry prolongs the phase, so it is shortened to end by then too.
 */
function endingAt(runCase: RunCase, endMs: number): RunCase {
  const endNs = endMs * nsPerMs;
  const faultSchedule = runCase.faultSchedule
    .filter(({ atNs }) => atNs <= endNs)
    .map((each) =>
      each.kind === 'extendFaults' ? { ...each, forNs: Math.min(each.forNs, endNs - each.atNs) } : each,
    );
  const durationMs = Math.min(runCase.durationMs, Math.max(1, endMs - (runCase.bootMs ?? 0)));
  return { ...runCase, durationMs, faultSchedule };
}

/** Shortens the gaps between faults and operations, including the gap before the first one. */
function closeGaps(search: Search): void {
  // Each accepted shift changes the times, so they are read again for each gap.
  for (let i = 0; i < startTimesOf(search.current).length; i++) {
    if (search.isOutOfBudget) return;
    const { current } = search;
    const times = startTimesOf(current);
    const timeNs = times[i] as number;
    const gapNs = timeNs - (times[i - 1] ?? 0);
    // Try to keep ever larger fractions of the gap. A tiny shift is not worth a run.
    const shifts = gapFractions
      .map((fraction) => gapNs - Math.floor(gapNs * fraction))
      .filter((byNs) => byNs >= gapMinNs);
    search.attemptFirst(shifts.map((byNs) => shiftedEarlier(current, timeNs, byNs)));
  }
}

/** The fractions of a gap to try keeping: none, a quarter and a half. */
const gapFractions = [0, 1 / 4, 1 / 2];

/** A shorter shift than this is not worth a run. */
const gapMinNs = 20 * nsPerMs;

/** Returns the distinct start times of a case's faults and operation ranges, in ascending order. */
function startTimesOf({ faultSchedule, load }: RunCase): number[] {
  const times = new Set(faultSchedule.map(({ atNs }) => atNs));
  for (const { operations } of load) for (const { atNs } of operations) times.add(atNs);
  return [...times].sort((a, b) => a - b);
}

/** Moves everything at or after `fromNs`, and the end of the run, earlier by `byNs`. */
function shiftedEarlier(runCase: RunCase, fromNs: number, byNs: number): RunCase {
  const moved = withMovedTimes(runCase, (atNs) => (atNs < fromNs ? atNs : atNs - byNs));
  const endMs = Math.ceil(faultPhaseEndMs(runCase)) - Math.floor(byNs / nsPerMs);
  return endingAt(moved, Math.max(1, endMs));
}

/** Returns the case with `move` applied to the start time of each fault and each range of operations. */
function withMovedTimes(runCase: RunCase, move: (atNs: number) => number): RunCase {
  const load = runCase.load.map(({ client, operations }) => ({
    client,
    operations: operations.map((range) => ({ ...range, atNs: move(range.atNs) })),
  }));
  const faultSchedule = runCase.faultSchedule.map((each) => ({ ...each, atNs: move(each.atNs) }));
  return { ...runCase, faultSchedule, load };
}

const unitsMs = [1000, 500, 100, 50, 10, 5, 1];

/** Rounds times to the coarsest unit that still reproduces: all times together, then each one separately. */
function roundTimes(search: Search): void {
  for (const unitMs of unitsMs) {
    if (search.isOutOfBudget) return;
    if (search.attempt(withMovedTimes(search.current, (atNs) => roundNs(atNs, unitMs * nsPerMs)))) break;
  }
  for (let i = 0; i < startTimesOf(search.current).length; i++) roundTime(search, i);
  // The duration is rounded up, so that no fault is cut off.
  for (const unitMs of unitsMs) {
    const durationMs = Math.ceil(search.current.durationMs / unitMs) * unitMs;
    if (search.isOutOfBudget || search.attempt({ ...search.current, durationMs })) return;
  }
}

/** Rounds one start time to the coarsest unit that still reproduces, keeping the order of all times. */
function roundTime(search: Search, index: number): void {
  for (const unitMs of unitsMs) {
    const times = startTimesOf(search.current);
    const timeNs = times[index];
    // An accepted run drops the faults without an effect, so the index may no longer exist.
    if (search.isOutOfBudget || timeNs === undefined) return;
    const roundedNs = roundNs(timeNs, unitMs * nsPerMs);
    const isAlreadyRound = roundedNs === timeNs;
    if (isAlreadyRound) return;
    const previousNs = times[index - 1] ?? 0;
    const nextNs = times[index + 1] ?? Infinity;
    const keepsOrder = previousNs < roundedNs && roundedNs < nextNs;
    const rounded = withMovedTimes(search.current, (atNs) => (atNs === timeNs ? roundedNs : atNs));
    if (keepsOrder && search.attempt(rounded)) return;
  }
}

function roundNs(ns: number, unitNs: number): number {
  return Math.round(ns / unitNs) * unitNs;
}

/** Removes all operations of as many clients as possible. */
function makeClientsIdle(search: Search): void {
  const caseKeeping = (keptClients: readonly number[]): RunCase => {
    const others = activeClients(search.current).filter((client) => !keptClients.includes(client));
    return withIdleClients(search.current, others);
  };
  // The result is not needed, because each accepted subset updates `search.current`.
  removeChunks(activeClients(search.current), (subsets) => attemptSubsets(search, subsets, caseKeeping));
}

function withIdleClients(runCase: RunCase, clients: readonly number[]): RunCase {
  return clients.reduce((edited, client) => withOperations(edited, client, []), runCase);
}

/**
 * Tries subsets of some items in order, and returns the first that reproduces the violation, or null.
 * `caseWith` builds the case that has only the items of a subset.
 */
function attemptSubsets<Item>(
  search: Search,
  subsets: Iterable<readonly Item[]>,
  caseWith: (subset: readonly Item[]) => RunCase,
): AcceptedRemoval<Item> | null {
  const all = [...subsets];
  const position = search.attemptFirst(mapLazily(all, caseWith));
  return position === null ? null : { position, remaining: all[position] as readonly Item[] };
}

/** Finds the shortest prefix of each client's operations that reproduces the violation. */
function endClientsEarly(search: Search): void {
  for (let client = 1; client <= search.current.clients; client++) {
    if (search.isOutOfBudget) return;
    const operations = startedOperations(search, client);
    // The result is not needed, because each successful attempt becomes the current case.
    bisect(0, operations.length, (count) =>
      search.attempt(withOperations(search.current, client, rangesOf(operations.slice(0, count)))),
    );
  }
}

/** Removes as many of each client's operations as the violation allows: in chunks, then individually. */
function removeOperations(search: Search): void {
  for (let client = 1; client <= search.current.clients; client++) {
    if (search.isOutOfBudget) return;
    const caseKeeping = (keptOperations: readonly TimedOperation[]): RunCase =>
      withOperations(search.current, client, rangesOf(keptOperations));
    removeChunks(startedOperations(search, client), (subsets) =>
      attemptSubsets(search, subsets, caseKeeping),
    );
  }
}

/**
 * Returns the operations that the client started in the current run, each with its number in the client's
 * original script. If only 2-3 and 7 are left, the three calls in the trace are numbered 2, 3 and 7.
 */
function startedOperations({ current, file }: Search, client: number): TimedOperation[] {
  if (!isActive(current, client)) return [];
  // The clients have the last lanes of the trace.
  const lastMachineLane = file.info.lanes.length - 1 - current.clients;
  const times = invocationTimes(file, lastMachineLane + client);
  const ranges = operationRangesOf(current, client);
  const runsWholeScript = ranges === null;
  const numbers = runsWholeScript ? times.map((_, i) => i + 1) : numbersIn(ranges);
  // The run may have ended before the client started all of its operations.
  return numbers.slice(0, times.length).map((number, i) => ({ number, atNs: times[i] as number }));
}

/** Returns the start times of a client script's operations, without background ones like lease renewals. */
function invocationTimes({ info, trace }: RunFile, lane: number): number[] {
  const operation = argument('invoke', 'operation');
  const unscripted = new Set(info.unscriptedOperations);
  const times: number[] = [];
  for (let i = 0; i < trace.length; i++) {
    if (trace.kinds[i] !== Kind.invoke || trace.lanes[i] !== lane) continue;
    if (!unscripted.has(trace.arg(i, operation))) times.push(trace.timesNs[i] as number);
  }
  return times;
}

/** The facts for renumbering a schedule. Its endpoints are the members, other machines and then clients. */
interface Numbering {
  readonly registry: FaultRegistry;
  readonly otherMachines: number;
}

/** Tries to remove each member. Its faults are dropped, and later members are renumbered. */
function removeMembers(search: Search, numbering: Numbering): void {
  // Go below three members too. Such a cluster tolerates no failure, but the violation is still the same.
  for (let member = search.current.members; member >= 1 && search.current.members > 1; member--) {
    if (search.isOutOfBudget) return;
    search.attempt(withoutMember(search.current, member, numbering));
  }
}

/**
 * Returns the case without a member and its faults. Faults number members, other machines and clients in one
 * sequence of endpoints, so all later ones move down.
 */
function withoutMember(runCase: RunCase, member: number, { otherMachines, registry }: Numbering): RunCase {
  const endpoints = renumberWithout(member, runCase.members + otherMachines + runCase.clients);
  return {
    ...runCase,
    members: runCase.members - 1,
    faultSchedule: registry.renumbered(runCase.faultSchedule, endpoints),
  };
}

/** Maps the numbers from 1 to `count` to those after a removal. Without 2, 1 stays 1 and 3 becomes 2. */
function renumberWithout(removed: number, count: number): Map<number, number> {
  const remaining = Array.from({ length: count }, (_, i) => i + 1).filter((each) => each !== removed);
  return new Map(remaining.map((number, index) => [number, index + 1]));
}

/** Removes idle clients and renumbers the rest. A renumbered client draws from a different random stream. */
function removeIdleClients(search: Search, numbering: Numbering): void {
  // One client always stays, because the first client performs the final availability check.
  for (let client = search.current.clients; client >= 1; client--) {
    const { current } = search;
    if (search.isOutOfBudget || current.clients === 1) return;
    if (activeClients(current).includes(client)) continue;
    search.attempt(withoutClient(current, client, numbering));
  }
}

/**
 * Returns the case without a client and its faults. Later clients move down in both numberings that faults
 * use: among the clients, and among the network's endpoints, where they follow the machines.
 */
function withoutClient(runCase: RunCase, removed: number, { otherMachines, registry }: Numbering): RunCase {
  const machineCount = runCase.members + otherMachines;
  const endpoints = renumberWithout(machineCount + removed, machineCount + runCase.clients);
  const clients = renumberWithout(removed, runCase.clients);
  // `load` has an entry only for a client whose operations have been reduced.
  const load = [...clients].flatMap(([oldNumber, client]) => {
    const operations = operationRangesOf(runCase, oldNumber);
    const runsWholeScript = operations === null;
    return runsWholeScript ? [] : [{ client, operations }];
  });
  const faultSchedule = registry.renumbered(runCase.faultSchedule, endpoints, clients);
  return { ...runCase, clients: runCase.clients - 1, faultSchedule, load };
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
function removeStalledLines(search: Search): void {
  // All faults share one limit on failed attempts.
  const misses = { inRow: 0 };
  for (let index = search.current.faultSchedule.length - 1; index >= 0 && !search.isOutOfBudget; index--) {
    const fault = search.current.faultSchedule[index];
    if (fault?.kind !== 'preempt') continue;
    // A fault without a list may stall anywhere. First try to limit it to the lines at which it did stall.
    const lines = (fault.lines ?? search.file.info.stalledLines ?? []).filter((line) =>
      stallsAt(fault, line),
    );
    if (fault.lines === undefined) {
      const stillFails = attemptStallingAt(search, index, lines);
      if (!stillFails) continue;
    }
    removeChunks(lines, (subsets) => attemptLineSets(search, index, [...subsets], misses));
  }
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
  const { oneLineIn: _, ...narrowed } = { ...fault, lines };
  if (attemptReplacement(search, index, narrowed)) return true;
  return (
    fault.oneIn > 1 && attemptReplacement(search, index, { ...narrowed, oneIn: Math.ceil(fault.oneIn / 2) })
  );
}

/** Replaces each fault that `selects` accepts with its simplest variant that still has the violation. */
function simplifyFaults(search: Search, registry: FaultRegistry, selects: EntryFilter = () => true): void {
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
function attemptReplacement(search: Search, index: number, action: FaultAction): boolean {
  const faultSchedule = search.current.faultSchedule.map((each, i): ScheduledFault =>
    i === index ? { ...action, atNs: each.atNs, ...(each.trigger && { trigger: each.trigger }) } : each,
  );
  return search.attempt({ ...search.current, faultSchedule });
}
