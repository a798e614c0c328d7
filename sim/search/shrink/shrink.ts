/**
 * Shrinks a failing run in two stages, each with its share of the budget (budget.ts). The first removes whole
 * faults, starting with the nemesis that made them (shrink_nemesis.ts). The second simplifies what is left.
 * Its passes repeat until a whole round makes no progress. They have then converged, if the budget lasted.
 *
 *     time            end the fault phase earlier
 *     annotations     remove notes and goals, which have no effect
 *     knobs           reset knobs to their defaults
 *     members         remove a member and renumber the rest
 *     faultSchedule   remove entries, such as one direction of a partition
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
 * Some parts of a run are `kept`, because a correct system could fail without them (kept_parts.ts). A pass is
 * skipped if it `reduces` one of them. A suite of tests has only its stalls to shrink (shrink_stalls.ts).
 */
import { nsPerMs } from '../../../core/limits.ts';
import type { LaneId } from '../../base/lane.ts';
import { singleFaultOf } from '../../base/seed.ts';
import { isAnnotation } from '../../faults/schedule.ts';
import { layoutOf } from '../../run/scenario/layout.ts';
import { type RunRequest, runScenario } from '../../run/run.ts';
import type { RunFile } from '../../trace/codec.ts';
import { differentCode } from '../../trace/fingerprint.ts';
import { argument, Kind } from '../../trace/kinds.ts';
import {
  activeClients,
  isActive,
  MisleadingDraft,
  operationRangesOf,
  numbersIn,
  type TimedOperation,
  rangesOf,
  Search,
  type SearchOptions,
  withOperations,
} from './candidates.ts';
import { isSuiteRun } from '../../trace/activity.ts';
import { endsWithAttack, playLastStrategies } from './shrink_nemesis.ts';
import { shrinkTestStalls } from './shrink_stalls.ts';
import { type Replay, Replays, type RunCase } from '../replays.ts';
import {
  haveSameEvents,
  isForbiddenLine,
  type KeptPart,
  mayBeLackOfProgress,
  mayDependOnOutcomes,
} from '../kept_parts.ts';
import { isRepair } from '../../faults/classify.ts';
import { doesScriptReadInput, shrinkInput, shrinkInputOfScript, withSimplestInput } from './shrink_input.ts';
import { type Violation, violationKey } from '../../trace/violation.ts';
import { type FaultRegistry, faultsOf } from '../../faults/registry.ts';
import { type AcceptedRemoval, bisect, mapLazily, removeChunks } from './removal.ts';
import {
  type EntryFilter,
  groupsOf,
  keepFaultAtEvidence,
  keepLastFaults,
  keepOneFault,
  keepWholeOutage,
  keepOnlySettings,
  removeEntries,
  removeFaultPairs,
  removeFaults,
  removeSpareRepairs,
  removeStalledLines,
  removeTargets,
  simplifyFaults,
} from './shrink_faults.ts';
import {
  closeGaps,
  endAtViolation,
  faultPhaseEndMs,
  firstSeenMs,
  roundTimes,
  shortenRun,
} from './shrink_time.ts';
import { selectFailure } from '../../trace/failure.ts';

/** The default of `detcd shrink` and of the fleet, which are more thorough than a test. */
export const attemptsDefault = 500;

/** Thrown when the run does not have the requested violation, or does not have it every time. */
export class ShrinkError extends Error {
  override readonly name = 'ShrinkError';
}

export interface ShrinkOptions extends SearchOptions {
  /** Has the run of the request as its original, if the caller has made that run. */
  readonly replays?: Replays | undefined;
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
  /** The work of the search's runs (budget.ts). */
  readonly work: number;
  /** True if a whole round made no progress, so more attempts would not help. */
  readonly exhausted: boolean;
  /** True if no single fault can be removed, even if the rest of the run could be simpler. */
  readonly areFaultsMinimal: boolean;
  /** The cases that led from `before` to `after`, with both. Those between may have failed only as drafts. */
  readonly history: readonly RunCase[];
  /** The number of runs that had too many events to be finished. One of them may hide a smaller run. */
  readonly abandoned: number;
  /** The parts that the shrinker left alone, because the smaller run could fail without the bug. */
  readonly kept: readonly KeptPart[];
  /** The runs of the search, for the explanation to reuse. */
  readonly replays: Replays;
}

/**
 * Shrinks a failing run. It removes faults, operations, clients and members, shortens the run, and simplifies
 * fault parameters. The result is a full deterministic run with the same violation. Throws
 * ShrinkError if the original run has no violation or lacks `request.failure`, or if the result does not
 * reproduce.
 */
export function shrink(request: RunRequest, options: ShrinkOptions): ShrinkResult {
  const { replays = new Replays(request, runScenario(request)) } = options;
  const { original } = replays;
  const search = new Search(replays, failureToKeep(request, original), options);
  options.onStart?.(search.best);
  const before = search.current;
  const isSuite = isSuiteRun(original.info.activity);
  const isMinimal = options.attempts === undefined && isSmallAlready(search, request);
  const { didConverge, kept } = isMinimal
    ? { didConverge: false, kept: [] }
    : isSuite
      ? shrinkSuite(search)
      : shrinkWithDrafts(search, request);
  const areFaultsMinimal = isMinimal || confirmFaults(search, request, kept);
  checkDeterminism(search, options);
  const { best, current: after, violation, tried, accepted } = search;
  const hasFaults = !after.faultSchedule.every(isAnnotation);
  const violationsWithoutFaults = hasFaults ? search.violationsWithoutFaults(after) : [];
  return {
    file: best,
    violation,
    withoutFaults: violationsWithoutFaults,
    before,
    after,
    tried,
    accepted,
    work: search.work,
    // The candidates are exhausted, not the budget.
    exhausted: didConverge && areFaultsMinimal,
    areFaultsMinimal,
    history: search.history,
    abandoned: search.abandoned,
    kept: partsToReport(search, kept),
    replays,
  };
}

/** Whether the run has a single fault (seed_run.ts), which the violation needs, and no input to simplify. */
function isSmallAlready(search: Search, { seed, scenario }: RunRequest): boolean {
  const { faultSchedule } = search.current;
  // A fault may have parts of several kinds, such as a clock's drift and its step.
  const parts = faultSchedule.filter(({ atNs }) => atNs === faultSchedule[0]?.atNs);
  const hasOneFault = singleFaultOf(seed) > 0 && new Set(parts.map(({ kind }) => kind)).size === 1;
  return hasOneFault && scenario.input === undefined && holdsWithoutFaults(search, search.current);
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

/** A suite runs to its end whatever its duration, and has no operations to remove. Only its stalls can go. */
function shrinkSuite(search: Search): PassesResult {
  search.spendOn('removingFaults');
  search.pass = 'stalls';
  if (!search.attempt({ ...search.current, faultSchedule: [] })) shrinkTestStalls(search);
  return { didConverge: !search.isOutOfBudget, kept: [] };
}

/** The recovery time of a draft whose violation does not need more. */
const draftRecoveryMsMin = 1000;

/** Runs both stages with drafts, and again without them if one has misled the search. */
function shrinkWithDrafts(search: Search, request: RunRequest): PassesResult {
  const kept = partsToKeep(search, request);
  const lateByMs = firstSeenMs(search) - faultPhaseEndMs(search.current);
  search.draftRecoveryMs = draftRecoveryMsMin;
  // A final check may date its violation from the end of the run, however early the harm was done.
  if (lateByMs > 0 && !search.isOutOfBudget && !search.failsAsDraft())
    search.draftRecoveryMs += Math.ceil(lateByMs);
  try {
    const result = runStages(search, request, kept);
    search.verify();
    return result;
  } catch (error) {
    if (!(error instanceof MisleadingDraft)) throw error;
    return runStages(search, request, kept);
  } finally {
    search.draftRecoveryMs = undefined;
  }
}

/** Removes faults, and then simplifies the rest. If the times must be kept, nothing moves. */
function runStages(search: Search, request: RunRequest, kept: readonly KeptPart[]): PassesResult {
  const keepsTime = kept.includes('time');
  search.keepsFaults = false;
  removeWholeFaults(search, request, keepsTime);
  // This comes second, because a stored failure needs few faults for the seed's own input.
  search.doFaultsFollowInput = doesScriptReadInput(search, request);
  if (search.doFaultsFollowInput && !(keepsTime && failsWithSimplestInput(search, request))) {
    search.spendOn('replayingScript');
    search.pass = 'input';
    const { current } = search;
    search.keepsFaults = shrinkInputOfScript(search, request);
    if (search.current !== current) removeWholeFaults(search, request, keepsTime);
  }
  search.spendOn(request.scenario.input === undefined ? 'simplifying' : 'simplifyingInput');
  if (!keepsTime)
    return { didConverge: runPassesAndRoundTimes(search, passesFor(search, request), kept), kept };
  if (!shrinkFaultsKeepingTime(search, request)) return { didConverge: false, kept };
  // Only this step can add to `kept`: it may find that the operations or the input must stay too.
  return shrinkWorkloadKeepingTime(search, request, kept);
}

/** The first stage. */
function removeWholeFaults(search: Search, request: RunRequest, keepsTime: boolean): void {
  search.spendOn('removingFaults');
  search.pass = 'faults';
  if (keepsTime) {
    removeFaults(search, request, { keepsTime });
    removeSpareRepairs(search, request, behavesAsCurrent(search));
    // A short recovery can look like a lack of progress, so find out before any more is built on it.
    search.verify();
  } else {
    keepWholeOutage(search, request);
    keepFaultAtEvidence(search, request);
    // An attack's faults seldom hit again at another time, so they are not worth trying as they are.
    let isPlay = endsWithAttack(search, request) && playLastStrategies(search, request);
    if (!isPlay) keepLastFaults(search, request);
    isPlay ||= playLastStrategies(search, request);
    endAtViolation(search);
    removeFaults(search, request, { keepsTime });
    // A play already starts early, on any machine, and its faults belong together.
    if (!isPlay) keepOneFault(search, request);
    keepFaultAtEvidence(search, request);
    if (!isPlay) keepLastFaults(search, request);
    keepOnlySettings(search);
  }
  if (removeTargets(search, request)) removeSpareRepairs(search, request, behavesAsCurrent(search));
  removeStalledLines(search);
}

/**
 * Tries to remove the remaining faults in full runs, because a draft may have ended too soon to show the
 * violation. Returns whether each is needed. For a single fault, the control run has already shown that.
 */
function confirmFaults(search: Search, request: RunRequest, kept: readonly KeptPart[]): boolean {
  search.spendOn('confirmingFaults');
  search.pass = 'faults';
  removeFaults(search, request, { keepsTime: kept.includes('time'), firstSize: 1 });
  const { length } = groupsOf(search, request);
  return (
    !search.isOutOfBudget || length === 0 || (length === 1 && holdsWithoutFaults(search, search.current))
  );
}

/** Returns a filter for the runs whose fault phase has the same events as that of the current run. */
function behavesAsCurrent(search: Search): (file: RunFile) => boolean {
  return ({ trace }) => haveSameEvents(trace, search.file.trace, faultPhaseEndMs(search.current) * nsPerMs);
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

/** Returns the failure of the request's run. Throws ShrinkError rather than substitute another violation. */
function failureToKeep({ failure }: RunRequest, { info }: RunFile): Violation {
  const { violations, passed } = info.verdict;
  if (violations.length === 0)
    throw new ShrinkError(
      `the run ${passed ? 'passes' : 'is inconclusive'}: there is no violation to shrink`,
    );
  const violation = selectFailure(violations, failure);
  if (violation !== undefined) return violation;
  const names = [...new Set(violations.map((each) => each.id))].join(', ');
  if (failure?.template === undefined && failure?.cause?.['test'] !== undefined)
    throw new ShrinkError(
      `the test ${failure.cause['test']} does not fail in the run; these do: ${violations.flatMap(({ cause }) => cause?.['test'] ?? []).join(', ')}`,
    );
  throw new ShrinkError(
    failure?.template === undefined
      ? `the run has no violation of "${failure?.id}"; it has: ${names}`
      : `the saved failure (${failure.id}) did not recur. The run now has other violations, of ${names}. To shrink those, run its seed again`,
  );
}

interface Pass {
  readonly name: string;
  readonly run: (search: Search) => void;
  /** The pass is skipped if this part must be kept. */
  readonly reduces?: KeptPart;
}

/**
 * Returns all passes that apply to the scenario, in the order of one round. A name is a label for progress
 * reports and for filtering, so related passes share one. `members` and `time` run twice, because a run with
 * less work left may need fewer members and less time.
 */
function passesFor({ violation }: Search, request: RunRequest): readonly Pass[] {
  const registry = faultsOf(request.scenario);
  const mayLengthenFaults = !isForbiddenLine(violation.subject);
  const mayEdit: EntryFilter = (entry) => mayLengthenFaults || !isRepair(entry, registry, request.scenario);
  const { groups, primary, sizes } = layoutOf(request.scenario, request);
  // Removing a client, or a member of the primary service, renumbers the machines that the faults name.
  const numbering = { registry, otherMachines: sizes.machines - primary.members.length };
  // It would also move them to other zones.
  const mayRenumber = request.scenario.zones === undefined;
  const passes: Pass[] = [
    { name: 'time', run: shortenRun },
    { name: 'annotations', run: removeAnnotations },
    { name: 'knobs', run: resetKnobs },
    // Remove members early, while the run has enough activity for the violation to recur at another time.
    { name: 'members', run: (search) => removeMembers(search, numbering) },
    // The fault phase may grow if a removal delays a trigger.
    { name: 'faultSchedule', run: (search) => removeEntries(search, mayEdit, { mayExtend: true }) },
    { name: 'lines', run: removeStalledLines },
    { name: 'input', run: (search) => shrinkInput(search, request, { movesFaults: true }) },
    { name: 'clients', run: makeClientsIdle },
    { name: 'members', run: (search) => removeMembers(search, numbering) },
    { name: 'waits', run: closeGaps },
    { name: 'operations', run: endClientsEarly },
    { name: 'time', run: shortenRun },
    { name: 'operations', run: removeOperations, reduces: 'earlierOperations' },
    { name: 'pairs', run: (search) => mayLengthenFaults && removeFaultPairs(search) },
    { name: 'parameters', run: (search) => simplifyFaults(search, registry, mayEdit) },
    { name: 'clients', run: (search) => mayRenumber && removeIdleClients(search, numbering) },
  ];
  // Members must stay if other services may name them, or if they start from imported disk images.
  const supportsOtherSizes = primary.service.membersMin !== undefined;
  const isResizable = groups.length === 1 && supportsOtherSizes && request.imported === undefined;
  return isResizable && mayRenumber ? passes : passes.filter(({ name }) => name !== 'members');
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
  const { bootMs = 0, durationMs } = search.current;
  return operations.some(({ atNs }) => atNs >= (bootMs + durationMs) * nsPerMs);
}

/**
 * Shrinks a run's faults without changing its length, moving a fault or making one last longer. Returns false
 * if the budget ran out.
 */
function shrinkFaultsKeepingTime(search: Search, request: RunRequest): boolean {
  const registry = faultsOf(request.scenario);
  const endsFault: EntryFilter = (entry) => isRepair(entry, registry, request.scenario);
  const isFault: EntryFilter = (entry) => !endsFault(entry);
  const behavesSame = behavesAsCurrent(search);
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
  // Fewer operations would give other figures, such as an availability of 0 from one error.
  const isMeasured = search.violation.subject?.kind === 'missedObjective';
  const holdsWithIdleClients =
    !isMeasured && clients.length > 0 && holdsWithoutFaults(search, withIdleClients(search.current, clients));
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
  if (withSimplestInput(search.current, request) === null) return { didConverge: true, kept };
  if (failsWithSimplestInput(search, request)) return { didConverge: true, kept: [...kept, 'input'] };
  return { didConverge: runPasses(search, [inputPassKeepingTime(request)], kept), kept };
}

/** Whether there is a simpler input, and the simplest one violates the property without faults. */
function failsWithSimplestInput(search: Search, request: RunRequest): boolean {
  const simplest = withSimplestInput(search.current, request);
  return simplest !== null && !holdsWithoutFaults(search, simplest);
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
      search.verifyIfDue();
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
function invocationTimes({ info, trace }: RunFile, lane: LaneId): number[] {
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
    const smaller = withoutMember(search.current, member, numbering);
    // Another cluster elects its leader at another time, which a tightly cut run may not reach.
    const durationMs = Math.min(2 * smaller.durationMs, search.replays.original.info.options.durationMs);
    search.attemptFirst([smaller, { ...smaller, durationMs }]);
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
