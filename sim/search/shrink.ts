/**
 * Shrinks a failing run. Each pass removes or simplifies one kind of thing. The passes repeat until a whole
 * round makes no progress.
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
 * A violation that may be a lack of progress gets only the passes that leave time alone (recovery.ts). One
 * that the scenario's own code reports loses operations only from the end (outcomes.ts). The budget counts
 * candidates and their events, so the result is a function of the run and the budget.
 */
import { nsPerMs } from '../../core/limits.ts';
import { type ScheduledFault, type FaultAction, faultsEndNsOf, isAnnotation } from '../faults/schedule.ts';
import { type Layout, layoutOf } from '../run/scenario/layout.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import { differentCode } from '../trace/fingerprint.ts';
import { argument, Kind } from '../trace/kinds.ts';
import {
  activeClients,
  isActive,
  loadOf,
  numbersIn,
  type PlacedOperation,
  rangesOf,
  Search,
  type SearchOptions,
  withLoad,
} from './candidates.ts';
import { mayDependOnOutcomes } from './outcomes.ts';
import { type Replay, Replays, type RunCase } from './replays.ts';
import { isSameBehaviour, mayBeLackOfProgress } from './recovery.ts';
import { isRepair } from '../faults/classify.ts';
import { shrinkInput, withSimplestInput } from './shrink_input.ts';
import type { KeptPart } from './shrunk_steps.ts';
import { type Violation, violationKey } from '../trace/violation.ts';
import { type FaultRegistry, faultsOf } from '../faults/registry.ts';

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
  /**
   * The parts that the shrinker did not try to reduce, because the smaller run could fail without the bug.
   */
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
  const original = selectViolation(options.original ?? runScenario(request), options.check);
  const replays = new Replays(request, original.file);
  const search = new Search(replays, original.file, original.violation, options);
  options.onStart?.(search.best);
  const before = search.current;
  const faults = faultsOf(request.scenario);
  const kept = new Set<KeptPart>();
  if (mayDependOnOutcomes(original.violation, original.file, request.scenario)) kept.add('earlierOperations');
  const { onlyFaults = false } = options;
  const passes = passesFor(request, faults, layoutOf(request.scenario, request)).filter(
    ({ name }) => !onlyFaults || !workloadPassNames.has(name),
  );
  if (onlyFaults) endAtViolation(search);
  const exhausted = mayBeLackOfProgress(original.violation, request.scenario, endMsOf(before))
    ? shrinkFaultsKeepingTime(search, request, faults, kept) &&
      (onlyFaults || shrinkWorkloadKeepingTime(search, request, kept))
    : shrinkEverything(search, passes, kept);
  const { tried, accepted, current: after, violation } = search;
  // Report only what the run still has.
  const counts = activeClients(after).map((client) => keptOperations(search, client).length);
  if (kept.has('operations') || counts.every((count) => count <= 1)) kept.delete('earlierOperations');
  if (counts.every((count) => count === 0)) kept.delete('operations');
  const file = search.best;
  // A recording that was kept may be the very run that is being checked.
  const repeats = ({ file: other }: Replay): boolean =>
    other?.info.digest === file.info.digest && other.trace !== file.trace;
  // The explanation's recording doubles as the check of determinism.
  const isRecorded = options.isExplained === true && repeats(replays.record(file));
  if (!isRecorded && !repeats(replays.run(after)))
    throw new ShrinkError(
      replays.tested.conflicts.length > 0
        ? differentCode(replays.tested.conflicts).message
        : 'the run is not deterministic: does the scenario keep state in a variable outside its programs?',
    );
  const withoutFaults = after.faultSchedule.every(isAnnotation) ? [] : search.controlOf(after);
  return {
    file,
    violation,
    withoutFaults,
    before,
    after,
    tried,
    accepted,
    exhausted,
    abandoned: search.abandoned,
    kept: [...kept],
    replays,
  };
}

function selectViolation(first: RunFile, check: string | undefined): { file: RunFile; violation: Violation } {
  const { violations, passed } = first.info.verdict;
  if (violations.length === 0)
    throw new ShrinkError(
      `the run ${passed ? 'passes' : 'is inconclusive'}: there is no violation to shrink`,
    );
  const violation = violations.find((each) => check === undefined || each.id === check);
  if (violation === undefined) {
    const names = [...new Set(violations.map((each) => each.id))].join(', ');
    throw new ShrinkError(`the run has no violation of "${String(check)}"; it has: ${names}`);
  }
  return { file: first, violation };
}

interface Pass {
  readonly name: string;
  readonly run: (search: Search) => void;
  /** The pass is skipped if this part must be kept. */
  readonly reduces?: KeptPart;
}

const workloadPassNames = new Set(['members', 'input', 'clients', 'operations']);

function passesFor(
  request: RunRequest,
  faults: FaultRegistry,
  { groups, primary, sizes }: Layout,
): readonly Pass[] {
  const machines = { faults, others: sizes.machines - primary.members.length };
  const passes: Pass[] = [
    { name: 'time', run: shortenRun },
    { name: 'annotations', run: removeAnnotations },
    { name: 'knobs', run: resetKnobs },
    // Remove members early, while the run has enough activity for the violation to recur at another time.
    { name: 'members', run: (search) => removeMembers(search, machines) },
    { name: 'faultSchedule', run: (search) => keepOneTriggered(search, request, faults) },
    { name: 'faultSchedule', run: (search) => removeEntries(search, () => true, { mayExtend: true }) },
    { name: 'lines', run: removeStalledLines },
    { name: 'input', run: (search) => shrinkInput(search, request, true) },
    { name: 'clients', run: removeClients },
    { name: 'members', run: (search) => removeMembers(search, machines) },
    { name: 'waits', run: closeGaps },
    { name: 'operations', run: endClientsEarly },
    { name: 'time', run: shortenRun },
    { name: 'operations', run: removeOperations, reduces: 'earlierOperations' },
    { name: 'pairs', run: removeFaultPairs },
    { name: 'parameters', run: (search) => simplifyActions(search, faults) },
    { name: 'clients', run: (search) => removeIdleClients(search, machines) },
  ];
  // Other services may refer to members by name, and imported directories belong to particular members.
  const isResizable =
    groups.length === 1 && primary.service.membersMin !== undefined && request.imported === undefined;
  return isResizable ? passes : passes.filter(({ name }) => name !== 'members');
}

/**
 * Runs all passes. Times are rounded last, because rounding may make them later. Returns false if the budget
 * ran out.
 */
function shrinkEverything(search: Search, passes: readonly Pass[], kept: ReadonlySet<KeptPart>): boolean {
  if (!runPasses(search, passes, kept)) return false;
  const { current } = search;
  const isLate = ({ atNs }: PlacedOperation): boolean => atNs >= current.durationMs * nsPerMs;
  const hasLateOperations = activeClients(current).some((each) => keptOperations(search, each).some(isLate));
  search.pass = 'times';
  roundTimes(search);
  // The recovery phase stops a client once it is served, so a removal could have cut off its last operation.
  if (hasLateOperations && search.current.durationMs > current.durationMs)
    runPasses(
      search,
      passes.filter(({ run }) => run === removeOperations),
      kept,
    );
  return !search.over;
}

/**
 * Shrinks a run's faults without changing its length, moving a fault or making one last longer. Returns false
 * if the budget ran out.
 */
function shrinkFaultsKeepingTime(
  search: Search,
  request: RunRequest,
  faults: FaultRegistry,
  kept: Set<KeptPart>,
): boolean {
  kept.add('time');
  const repairs: EntryFilter = (entry) => isRepair(entry, faults, request.scenario);
  const isFault: EntryFilter = (entry) => !repairs(entry);
  const faultPasses: Pass[] = [
    { name: 'faultSchedule', run: () => search.attempt({ ...search.current, faultSchedule: [] }) },
    { name: 'annotations', run: removeAnnotations },
    { name: 'knobs', run: resetKnobs },
    { name: 'faultSchedule', run: () => removeEntries(search, isFault) },
    {
      name: 'repairs',
      // Remove a repair only if the run behaves the same without it.
      run: () =>
        removeEntries(search, repairs, { allows: ({ trace }) => isSameBehaviour(trace, search.file.trace) }),
    },
    { name: 'lines', run: removeStalledLines },
    { name: 'parameters', run: () => simplifyActions(search, faults, isFault) },
  ];
  return runPasses(search, faultPasses, kept);
}

/**
 * Shrinks the workload, after the faults. Otherwise a run that fails from too little work could make a fault
 * look unnecessary. Adds the parts that it leaves alone to `kept`. Returns false if the budget ran out.
 */
function shrinkWorkloadKeepingTime(search: Search, request: RunRequest, kept: Set<KeptPart>): boolean {
  const { current } = search;
  const holdsWithoutFaults = (from: RunCase): boolean =>
    search.controlOf(from)?.some((each) => violationKey(each) === search.target) === false;
  const idle = activeClients(current).reduce((from, client) => withLoad(from, client, []), current);
  // Leave the operations alone if idle clients violate the property even without faults. A smaller workload
  // could then fail only because it does too little, whatever the bug is.
  if (idle === current || !holdsWithoutFaults(idle)) {
    kept.add('operations').add('earlierOperations');
    // The property may demand only the work that the input describes. It then holds for the simplest input.
    const simplest = withSimplestInput(current, request);
    if (simplest === null) return true;
    if (!holdsWithoutFaults(simplest)) kept.add('input');
  }
  const workloadPasses: Pass[] = [
    { name: 'input', run: () => shrinkInput(search, request, false), reduces: 'input' },
    { name: 'clients', run: removeClients, reduces: 'operations' },
    { name: 'operations', run: endClientsEarly, reduces: 'operations' },
    { name: 'operations', run: removeOperations, reduces: 'earlierOperations' },
  ];
  return runPasses(search, workloadPasses, kept);
}

/**
 * Repeats the passes until a round makes no progress, because one pass can enable another. Returns false if
 * the budget ran out.
 */
function runPasses(search: Search, passes: readonly Pass[], kept: ReadonlySet<KeptPart>): boolean {
  for (let accepted = -1; accepted !== search.accepted;) {
    accepted = search.accepted;
    for (const { name, run, reduces } of passes) {
      if (reduces !== undefined && kept.has(reduces)) continue;
      search.pass = name;
      run(search);
      if (search.over) return false;
    }
  }
  return true;
}

/** Removes all notes and goals at once. They have no effect on the run. */
function removeAnnotations(search: Search): void {
  const faultSchedule = search.current.faultSchedule.filter((each) => !isAnnotation(each));
  search.attempt({ ...search.current, faultSchedule });
}

/** Resets knobs to their defaults: all at once, then in chunks, then individually. */
function resetKnobs(search: Search): void {
  removeChunks(Object.entries(search.current.knobs), (rests) =>
    tryCases(search, rests, (rest) => ({ ...search.current, knobs: Object.fromEntries(rest) })),
  );
}

type EntryFilter = (entry: ScheduledFault) => boolean;

/** How much later a triggered fault may land, once the removal of other faults has shifted the run. */
const triggerSlackMs = 1000;

interface RemovalOptions {
  /** Can reject a run that reproduces the violation. */
  readonly allows?: (file: RunFile) => boolean;
  /** Whether the fault phase may be extended, so that it does not end before a triggered fault lands. */
  readonly mayExtend?: boolean;
}

/** Removes as many of the selected entries of the fault schedule as possible. */
function removeEntries(
  search: Search,
  selects: EntryFilter,
  { allows, mayExtend = false }: RemovalOptions = {},
): void {
  removeChunks(search.current.faultSchedule.filter(selects), (rests) => {
    const { current } = search;
    const candidates = mapped(rests, (rest) => {
      const kept = new Set(rest);
      const faultSchedule = current.faultSchedule.filter((each) => kept.has(each) || !selects(each));
      const last = mayExtend ? faultSchedule.findLast(({ trigger }) => trigger !== undefined) : undefined;
      const { bootMs = 0 } = current;
      // A fault after `durationMs` has the time that its `extendFaults` provides.
      const isPlanned = last !== undefined && last.atNs <= (bootMs + current.durationMs) * nsPerMs;
      const neededMs = isPlanned ? Math.ceil(last.atNs / nsPerMs) + triggerSlackMs - bootMs : 0;
      return { ...current, faultSchedule, durationMs: Math.max(current.durationMs, neededMs) };
    });
    const position = search.attemptFirst(candidates, allows);
    return position < 0 ? null : { position, left: search.current.faultSchedule.filter(selects) };
  });
}

/** `keepOneTriggered` tries at most this many faults. */
const triggeredTriedMax = 8;

/**
 * Tries the last triggered faults alone, each with the repairs that follow it. If a violation needs luck
 * after its fault, every removal of an earlier fault draws that luck again. It is then faster to remove them
 * all.
 */
function keepOneTriggered(search: Search, { scenario }: RunRequest, faults: FaultRegistry): void {
  const { current } = search;
  const { faultSchedule: all } = current;
  const triggered = all.filter((each) => each.trigger !== undefined && !isRepair(each, faults, scenario));
  const times = [...new Set(triggered.map(({ atNs }) => atNs))].slice(-triggeredTriedMax).reverse();
  if (times.length < 3) return;
  search.attemptFirst(
    times.map((timeNs) => {
      const repairNs = all.find((each) => each.atNs > timeNs && isRepair(each, faults, scenario))?.atNs;
      return { ...current, faultSchedule: all.filter(({ atNs }) => atNs === timeNs || atNs === repairNs) };
    }),
  );
}

function removeFaultPairs(search: Search): void {
  const list = search.current.faultSchedule;
  if (list.length > pairsMax) return;
  removePairs(list, (rests) => trySchedules(search, rests));
}

/**
 * Tries each schedule in order. The result may be shorter than the accepted candidate, because faults that no
 * longer have an effect are not recorded.
 */
function trySchedules(
  search: Search,
  rests: Iterable<readonly ScheduledFault[]>,
): AcceptedRemoval<ScheduledFault> | null {
  const { current } = search;
  const position = search.attemptFirst(mapped(rests, (faultSchedule) => ({ ...current, faultSchedule })));
  return position < 0 ? null : { position, left: search.current.faultSchedule };
}

// --- removal

/** The position of the first accepted candidate, and the items that remain. */
interface AcceptedRemoval<Item> {
  readonly position: number;
  readonly left: readonly Item[];
}

/** Tries the candidate lists in order until one reproduces the violation. Returns null if none does. */
export type KeepFirst<Item> = (rests: Iterable<readonly Item[]>) => AcceptedRemoval<Item> | null;

/**
 * Delta debugging by removal (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input"). It
 * removes chunks of half the list, then smaller chunks, until no single item can be removed. It works
 * backwards, because later items depend on earlier ones.
 */
export function removeChunks<Item>(items: readonly Item[], keepFirst: KeepFirst<Item>): readonly Item[] {
  let left = items;
  if (left.length > 0 && keepFirst([[]]) !== null) return [];
  let size = left.length;
  while (size >= 1) {
    let removed = false;
    for (let end = left.length; end > 0;) {
      const ends = chunkEnds(left.length, end, size);
      const kept = keepFirst(ends.map((each) => withoutChunk(left, each, size)));
      if (kept === null) break;
      left = kept.left;
      removed = true;
      end = Math.min((ends[kept.position] as number) - size, left.length);
    }
    if (size === 1 && !removed) break;
    if (size > 1) size = Math.ceil(size / 2);
  }
  return left;
}

/** Returns the end offsets of the chunks, from `from` backwards. Omits a chunk that is the whole list. */
function chunkEnds(length: number, from: number, size: number): number[] {
  const ends: number[] = [];
  for (let end = from; end > 0; end -= size) if (end - size > 0 || end < length) ends.push(end);
  return ends;
}

function withoutChunk<Item>(items: readonly Item[], end: number, size: number): readonly Item[] {
  return [...items.slice(0, Math.max(0, end - size)), ...items.slice(end)];
}

/** Removes pairs of items that cannot be removed singly, such as a crash and its restart. */
export function removePairs<Item>(items: readonly Item[], keepFirst: KeepFirst<Item>): readonly Item[] {
  let left = items;
  for (let first = left.length - 2; first >= 0; first--) {
    const seconds = Array.from(
      { length: Math.max(0, left.length - 1 - first) },
      (_, i) => left.length - 1 - i,
    );
    const kept = keepFirst(seconds.map((second) => left.filter((_, i) => i !== first && i !== second)));
    if (kept !== null) left = kept.left;
  }
  return left;
}

/** Maps an iterable lazily. */
function* mapped<From, To>(items: Iterable<From>, map: (item: From) => To): Generator<To, void, undefined> {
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

function endAtViolation(search: Search): void {
  const { current, violation } = search;
  const seenMs = Math.ceil(violation.atNs / nsPerMs);
  if (seenMs > 0 && seenMs < endMsOf(current)) search.attempt(endingAt(current, seenMs));
}

/** Shortens the fault phase as far as the violation allows. */
function shortenRun(search: Search): void {
  endAtViolation(search);
  for (const [numerator, denominator] of [
    [1, 4],
    [1, 2],
    [3, 4],
    [7, 8],
  ] as const) {
    // Repeat this fraction for as long as the violation reproduces.
    for (;;) {
      const { bootMs = 0 } = search.current;
      const endMs = bootMs + Math.floor(((endMsOf(search.current) - bootMs) * numerator) / denominator);
      if (endMs <= bootMs || !search.attempt(endingAt(search.current, endMs))) break;
    }
  }
}

function endMsOf({ bootMs = 0, durationMs, faultSchedule }: RunCase): number {
  return faultsEndNsOf(bootMs + durationMs, faultSchedule) / nsPerMs;
}

function endingAt(from: RunCase, endMs: number): RunCase {
  const endNs = endMs * nsPerMs;
  const faultSchedule = from.faultSchedule
    .filter(({ atNs }) => atNs <= endNs)
    .map((each) =>
      each.kind === 'extendFaults' ? { ...each, forNs: Math.min(each.forNs, endNs - each.atNs) } : each,
    );
  const durationMs = Math.min(from.durationMs, Math.max(1, endMs - (from.bootMs ?? 0)));
  return { ...from, durationMs, faultSchedule };
}

/** Shortens the gaps between faults and operations, including the gap before the first one. */
function closeGaps(search: Search): void {
  for (let i = 0; i < timesOf(search.current).length; i++) {
    if (search.over) return;
    const { current } = search;
    const times = timesOf(current);
    const here = times[i] as number;
    const gapNs = here - (times[i - 1] ?? 0);
    const shifts = gapsLeft
      .map(([numerator, denominator]) => gapNs - Math.floor((gapNs * numerator) / denominator))
      .filter((byNs) => byNs >= gapMinNs);
    search.attemptFirst(shifts.map((byNs) => earlierFrom(current, here, byNs)));
  }
}

/** The fractions of a gap to try keeping: none, a quarter and a half. */
const gapsLeft = [
  [0, 1],
  [1, 4],
  [1, 2],
] as const;

/** A shorter shift than this is not worth a run. */
const gapMinNs = 20 * nsPerMs;

/** Returns the distinct start times of a case's faults and operation ranges, in ascending order. */
function timesOf({ faultSchedule, load }: RunCase): number[] {
  const times = new Set(faultSchedule.map(({ atNs }) => atNs));
  for (const { operations } of load) for (const { atNs } of operations) times.add(atNs);
  return [...times].sort((a, b) => a - b);
}

/** Moves everything at or after `fromNs`, and the end of the run, earlier by `byNs`. */
function earlierFrom(from: RunCase, fromNs: number, byNs: number): RunCase {
  const moved = movedTimes(from, (atNs) => (atNs < fromNs ? atNs : atNs - byNs));
  return endingAt(moved, Math.max(1, Math.ceil(endMsOf(from)) - Math.floor(byNs / nsPerMs)));
}

function movedTimes(from: RunCase, move: (atNs: number) => number): RunCase {
  const load = from.load.map(({ client, operations }) => ({
    client,
    operations: operations.map((range) => ({ ...range, atNs: move(range.atNs) })),
  }));
  const faultSchedule = from.faultSchedule.map((each) => ({ ...each, atNs: move(each.atNs) }));
  return { ...from, faultSchedule, load };
}

const unitsMs = [1000, 500, 100, 50, 10, 5, 1];

/** Rounds times to the coarsest unit that still reproduces: all times together, then each one separately. */
function roundTimes(search: Search): void {
  for (const unitMs of unitsMs) {
    if (search.over) return;
    if (search.attempt(movedTimes(search.current, (atNs) => roundNs(atNs, unitMs * nsPerMs)))) break;
  }
  for (let i = 0; i < timesOf(search.current).length; i++) roundTime(search, i);
  for (const unitMs of unitsMs) {
    const durationMs = Math.ceil(search.current.durationMs / unitMs) * unitMs;
    if (search.over || search.attempt({ ...search.current, durationMs })) return;
  }
}

/** Rounds one time, without moving it past its neighbours. */
function roundTime(search: Search, index: number): void {
  for (const unitMs of unitsMs) {
    const times = timesOf(search.current);
    const here = times[index];
    if (search.over || here === undefined) return;
    const to = roundNs(here, unitMs * nsPerMs);
    if (to === here) return;
    if (to <= (times[index - 1] ?? 0) || to >= (times[index + 1] ?? Infinity)) continue;
    if (search.attempt(movedTimes(search.current, (atNs) => (atNs === here ? to : atNs)))) return;
  }
}

function roundNs(ns: number, unitNs: number): number {
  return Math.round(ns / unitNs) * unitNs;
}

/** Removes all operations of as many clients as possible. */
function removeClients(search: Search): void {
  removeChunks(activeClients(search.current), (rests) => {
    const { current } = search;
    return tryCases(search, rests, (rest) => {
      const gone = activeClients(current).filter((client) => !rest.includes(client));
      return gone.reduce((from, client) => withLoad(from, client, []), current);
    });
  });
}

/** Tries each list in order. `caseWith` builds the case that keeps only the items of a list. */
function tryCases<Item>(
  search: Search,
  rests: Iterable<readonly Item[]>,
  caseWith: (rest: readonly Item[]) => RunCase,
): AcceptedRemoval<Item> | null {
  const all = [...rests];
  const position = search.attemptFirst(mapped(all, caseWith));
  return position < 0 ? null : { position, left: all[position] as readonly Item[] };
}

/** Finds the shortest prefix of each client's operations that reproduces the violation. */
function endClientsEarly(search: Search): void {
  for (let client = 1; client <= search.current.clients; client++) {
    if (search.over) return;
    const operations = keptOperations(search, client);
    bisect(0, operations.length, (count) =>
      search.attempt(withLoad(search.current, client, rangesOf(operations.slice(0, count)))),
    );
  }
}

/** Removes individual operations. */
function removeOperations(search: Search): void {
  for (let client = 1; client <= search.current.clients; client++) {
    if (search.over) return;
    removeChunks(keptOperations(search, client), (rests) => {
      const { current } = search;
      return tryCases(search, rests, (rest) => withLoad(current, client, rangesOf(rest)));
    });
  }
}

/** Returns the operations that the client started in the current run. */
function keptOperations({ current, file }: Search, client: number): PlacedOperation[] {
  if (!isActive(current, client)) return [];
  const times = invocationTimes(file, file.info.lanes.length - 1 - current.clients + client);
  const ranges = loadOf(current, client);
  const numbers = ranges === null ? times.map((_, i) => i + 1) : numbersIn(ranges);
  return numbers.slice(0, times.length).map((number, i) => ({ number, atNs: times[i] as number }));
}

/**
 * Returns the start times of a client script's operations. Ignores background ones, such as lease renewals.
 */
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

/** The number of machines besides the primary service's members. The clients are numbered after them. */
interface Machines {
  readonly faults: FaultRegistry;
  readonly others: number;
}

/** Tries to remove each member. Its faults are dropped, and later members are renumbered. */
function removeMembers(search: Search, machines: Machines): void {
  // Go below three members too. Such a cluster tolerates no failure, but the violation is still the same.
  for (let member = search.current.members; member >= 1 && search.current.members > 1; member--) {
    if (search.over) return;
    search.attempt(withoutMember(search.current, member, machines));
  }
}

function withoutMember(from: RunCase, member: number, { others, faults }: Machines): RunCase {
  const gone = new Map<number, number>();
  const endpoints = from.members + others + from.clients;
  for (let endpoint = 1; endpoint <= endpoints; endpoint++) {
    if (endpoint !== member) gone.set(endpoint, endpoint > member ? endpoint - 1 : endpoint);
  }
  return { ...from, members: from.members - 1, faultSchedule: faults.renumbered(from.faultSchedule, gone) };
}

/** Removes idle clients and renumbers the rest. A renumbered client draws from a different random stream. */
function removeIdleClients(search: Search, machines: Machines): void {
  // One client always stays, because the first client performs the final availability check.
  for (let client = search.current.clients; client >= 1; client--) {
    const { current } = search;
    if (search.over || current.clients === 1) return;
    if (activeClients(current).includes(client)) continue;
    search.attempt(withoutClient(current, client, machines));
  }
}

function withoutClient(from: RunCase, client: number, { others, faults }: Machines): RunCase {
  const endpoint = from.members + others + client;
  const moved = new Map<number, number>();
  for (let each = 1; each <= from.members + others + from.clients; each++) {
    if (each !== endpoint) moved.set(each, each > endpoint ? each - 1 : each);
  }
  const clients = new Map<number, number>();
  for (let each = 1; each <= from.clients; each++) {
    if (each !== client) clients.set(each, each > client ? each - 1 : each);
  }
  let next: RunCase = {
    ...from,
    clients: from.clients - 1,
    faultSchedule: faults.renumbered(from.faultSchedule, moved, clients),
    load: [],
  };
  for (let each = 1; each <= from.clients; each++) {
    const operations = loadOf(from, each);
    if (each !== client && operations !== null)
      next = withLoad(next, each > client ? each - 1 : each, operations);
  }
  return next;
}

/**
 * `removeStalledLines` gives up after this many sets of lines in a row have lost the violation. It then
 * depends on the timing of the whole run, and trying each of a large program's lines would use up the budget.
 */
const lineMissesMax = 24;

/**
 * Restricts each `preempt` fault to as few lines as possible. Fewer stalls shift the rest of the run, which
 * may then miss the bug by chance. So each set of lines gets a second try, in which they stall more often.
 * The last fault comes first, because it shifts the least.
 */
function removeStalledLines(search: Search): void {
  let misses = 0;
  for (let i = search.current.faultSchedule.length - 1; i >= 0 && !search.over; i--) {
    const fault = search.current.faultSchedule[i];
    if (fault?.kind !== 'preempt') continue;
    const all = fault.lines ?? search.file.info.stalledLines ?? [];
    let { oneIn } = fault;
    const keep = (lines: readonly string[]): boolean =>
      [oneIn, Math.ceil(oneIn / 2)].some((rarity) => {
        const isKept = replaceAt(search, i, { ...fault, lines, oneIn: rarity });
        if (isKept) oneIn = rarity;
        return isKept;
      });
    // Naming the lines changes nothing in the run, but it lets the report name them.
    if (fault.lines === undefined && !keep(all)) continue;
    removeChunks(all, (rests) => {
      const lists = [...rests];
      const position = lists.findIndex((lines) => {
        if (lines.length === 0 || misses >= lineMissesMax) return false;
        misses = keep(lines) ? 0 : misses + 1;
        return misses === 0;
      });
      return position < 0 ? null : { position, left: lists[position] as readonly string[] };
    });
  }
}

/** Replaces each fault with its simplest shrink candidate that still reproduces the violation. */
function simplifyActions(search: Search, faults: FaultRegistry, selects: EntryFilter = () => true): void {
  for (let i = 0; i < search.current.faultSchedule.length; i++) {
    for (let changed = true; changed && !search.over;) {
      const each = search.current.faultSchedule[i];
      if (each === undefined) return;
      changed = selects(each) && faults.shrinkCandidates(each).some((action) => replaceAt(search, i, action));
    }
  }
}

function replaceAt(search: Search, index: number, action: FaultAction): boolean {
  const faultSchedule = search.current.faultSchedule.map((each, i): ScheduledFault =>
    i === index ? { ...action, atNs: each.atNs, ...(each.trigger && { trigger: each.trigger }) } : each,
  );
  return search.attempt({ ...search.current, faultSchedule });
}
