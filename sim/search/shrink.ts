/**
 * Makes a failing run smaller. Passes leave out or simplify one sort of thing each, round after round, until a whole round finds nothing more:
 *
 *     time            the load ends earlier
 *     words           notes and goals go, which change nothing
 *     knobs           bounds that are not the standard ones become so
 *     members         one fewer, and the others move up
 *     interventions   chunks of the list, then single ones, then pairs (a crash with its restart)
 *     clients         whole ones, then what they do: from the end, then one by one
 *     waits           what follows a wait comes earlier
 *     parameters      the plainest form of each fault (its record says which there are)
 *     times           round moments, last of all
 */
import { nsPerMs } from '../../core/limits.ts';
import { type ScheduledFault, type FaultAction, isAnnotation } from '../faults/schedule.ts';
import { type Layout, layoutOf } from '../run/layout.ts';
import { type RunRequest, runScenario } from '../run/run.ts';
import type { RunFile } from '../trace/codec.ts';
import { argument, Kind } from '../trace/kinds.ts';
import {
  activeClients,
  caseOf,
  isActive,
  loadOf,
  numbersIn,
  type PlacedOperation,
  rangesOf,
  Search,
  type SearchHooks,
  type ShrinkCase,
  withLoad,
} from './candidates.ts';
import type { Violation } from '../trace/violation.ts';
import { type FaultRegistry, faultsOf } from '../faults/registry.ts';

/** There is nothing to shrink: the run passes, or its violation does not come again. */
export class ShrinkError extends Error {
  override readonly name = 'ShrinkError';
}

export interface ShrinkOptions extends SearchHooks {
  /** The check whose violation is to stay; absent: the first violation that the run tells. */
  readonly check?: string;
}

export interface Shrunk {
  /** The smallest run that was found: an ordinary file, which replays. */
  readonly file: RunFile;
  readonly violation: Violation;
  readonly before: ShrinkCase;
  readonly after: ShrinkCase;
  /** Runs that were tried, and those of them that failed in the same way. */
  readonly tried: number;
  readonly accepted: number;
  /**
   * Whether a whole round of passes found nothing more to remove, so that a longer time would not help; false if the time was up.
   */
  readonly exhausted: boolean;
}

/** A list of more than this is not tried in pairs: there are too many. */
const pairsMax = 16;

/**
 * Makes a failing run smaller for as long as `goOn` says: fewer interventions, client operations, clients and members, less time,
 * plainer parameters. Every candidate is a whole deterministic run, and counts only if it has the same violation: of the same check,
 * with the same `violationKey`. Throws ShrinkError if there is none to begin with.
 */
export function shrink(request: RunRequest, options: ShrinkOptions): Shrunk {
  const { file, violation } = failing(request, options.check);
  const base = { ...request, faultSchedule: file.info.faultSchedule };
  const search = new Search(base, file, violation, options);
  const before = caseOf(file.info);
  const layout = layoutOf(request.scenario, request);
  const exhausted = runPasses(search, passesFor(request, layout));
  const { tried, accepted, current: after } = search;
  return { file: search.file, violation: search.violation, before, after, tried, accepted, exhausted };
}

function failing(request: RunRequest, check: string | undefined): { file: RunFile; violation: Violation } {
  const first = runScenario(request);
  const { violations, passed } = first.info.verdict;
  if (violations.length === 0)
    throw new ShrinkError(`the run ${passed ? 'passes' : 'is undecided'}: there is no violation to keep`);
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
}

function passesFor(request: RunRequest, { groups, primary, sizes }: Layout): readonly Pass[] {
  const faults = faultsOf(request.scenario);
  const machines = { faults, others: sizes.machines - primary.members.length };
  const passes: Pass[] = [
    { name: 'time', run: shortenRun },
    { name: 'words', run: removeWords },
    { name: 'knobs', run: turnKnobsBack },
    // Early, as long as there is enough going on for the violation to come at another moment.
    { name: 'members', run: (search) => removeMembers(search, machines) },
    { name: 'faultSchedule', run: removeInterventions },
    { name: 'clients', run: removeClients },
    { name: 'members', run: (search) => removeMembers(search, machines) },
    { name: 'waits', run: closeGaps },
    { name: 'operations', run: endClientsEarly },
    { name: 'time', run: shortenRun },
    { name: 'operations', run: removeOperations },
    { name: 'pairs', run: removePairsOfInterventions },
    { name: 'parameters', run: (search) => simplifyActions(search, faults) },
    { name: 'clients', run: (search) => removeIdleClients(search, machines) },
  ];
  // Other services may refer to members by name, and imported directories belong to particular members.
  const isResizable =
    groups.length === 1 && primary.service.membersMin !== undefined && request.imported === undefined;
  return isResizable ? passes : passes.filter(({ name }) => name !== 'members');
}

/**
 * A shrunk run can open new ways, so all passes go round until one round finds nothing. Rounder times come last, for they may be later
 * ones. False if the time was up before.
 */
function runPasses(search: Search, passes: readonly Pass[]): boolean {
  for (let accepted = -1; accepted !== search.accepted;) {
    accepted = search.accepted;
    for (const { name, run } of passes) {
      search.pass = name;
      run(search);
      if (search.over) return false;
    }
  }
  search.pass = 'times';
  roundTimes(search);
  return !search.over;
}

/** Notes and goals change nothing; all at once. */
function removeWords(search: Search): void {
  const faultSchedule = search.current.faultSchedule.filter((each) => !isAnnotation(each));
  search.attempt({ ...search.current, faultSchedule });
}

/** Bounds become the standard ones: all at once, then in parts, then one by one. */
function turnKnobsBack(search: Search): void {
  removeChunks(Object.entries(search.current.knobs), (rests) =>
    keepCase(search, rests, (rest) => ({ ...search.current, knobs: Object.fromEntries(rest) })),
  );
}

function removeInterventions(search: Search): void {
  removeChunks(search.current.faultSchedule, (rests) => keepInterventions(search, rests));
}

function removePairsOfInterventions(search: Search): void {
  const list = search.current.faultSchedule;
  if (list.length > pairsMax) return;
  removePairs(list, (rests) => keepInterventions(search, rests));
}

/** What is left then: perhaps less, for what has no effect any more is not recorded. */
function keepInterventions(
  search: Search,
  rests: Iterable<readonly ScheduledFault[]>,
): Kept<ScheduledFault> | null {
  const { current } = search;
  const position = search.attemptFirst(mapped(rests, (faultSchedule) => ({ ...current, faultSchedule })));
  return position < 0 ? null : { position, left: search.current.faultSchedule };
}

// --- removal

/** What is left after the first of several ways to leave something out that does: which way it was, and what then was left. */
interface Kept<Item> {
  readonly position: number;
  readonly left: readonly Item[];
}

/** Tries these, in their order, until one does; null if none does. */
export type KeepFirst<Item> = (rests: Iterable<readonly Item[]>) => Kept<Item> | null;

/**
 * Delta debugging by removal (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input"): chunks of half the list
 * first, then smaller ones, down to single items, until no single item can go. From the end to the beginning, for what comes late depends
 * on what comes early.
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

/** Where the chunks of a size end, from `from` to the beginning; not of one that is everything. */
function chunkEnds(length: number, from: number, size: number): number[] {
  const ends: number[] = [];
  for (let end = from; end > 0; end -= size) if (end - size > 0 || end < length) ends.push(end);
  return ends;
}

function withoutChunk<Item>(items: readonly Item[], end: number, size: number): readonly Item[] {
  return [...items.slice(0, Math.max(0, end - size)), ...items.slice(end)];
}

/** Tries to remove two items at once, which alone can't go: a crash with its restart, a cut with its heal. */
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

/** One after the other, only as far as they are asked for. */
function* mapped<From, To>(items: Iterable<From>, map: (item: From) => To): Generator<To, void, undefined> {
  for (const item of items) yield map(item);
}

/** The smallest number from `low` to `high` that holds, by bisection as if all above it held; `high` is known to hold. */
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

/** The load ends as early as it may. */
function shortenRun(search: Search): void {
  const { current, violation } = search;
  const seenMs = Math.ceil(violation.atNs / nsPerMs);
  if (seenMs > 0 && seenMs < current.durationMs) search.attempt(endingAt(current, seenMs));
  for (const [numerator, denominator] of [
    [1, 4],
    [1, 2],
    [3, 4],
    [7, 8],
  ] as const) {
    // As long as it goes on working.
    for (;;) {
      const durationMs = Math.floor((search.current.durationMs * numerator) / denominator);
      if (durationMs < 1 || !search.attempt(endingAt(search.current, durationMs))) break;
    }
  }
}

function endingAt(from: ShrinkCase, durationMs: number): ShrinkCase {
  const faultSchedule = from.faultSchedule.filter(({ atNs }) => atNs <= durationMs * nsPerMs);
  return { ...from, durationMs, faultSchedule };
}

/** What follows a wait comes earlier: the waits between faults and operations, and before the first, become as short as they may. */
function closeGaps(search: Search): void {
  for (let i = 0; i < momentsOf(search.current).length; i++) {
    if (search.over) return;
    const { current } = search;
    const moments = momentsOf(current);
    const here = moments[i] as number;
    const gapNs = here - (moments[i - 1] ?? 0);
    const shifts = gapsLeft
      .map(([numerator, denominator]) => gapNs - Math.floor((gapNs * numerator) / denominator))
      .filter((byNs) => byNs >= gapMinNs);
    search.attemptFirst(shifts.map((byNs) => earlierFrom(current, here, byNs)));
  }
}

/** What may be left of a wait: nothing, a quarter, half of it. */
const gapsLeft = [
  [0, 1],
  [1, 4],
  [1, 2],
] as const;

/** A shorter shift than this is not worth a run. */
const gapMinNs = 20 * nsPerMs;

/** The times that a case names, ascending, each once. */
function momentsOf({ faultSchedule, load }: ShrinkCase): number[] {
  const moments = new Set(faultSchedule.map(({ atNs }) => atNs));
  for (const { operations } of load) for (const { atNs } of operations) moments.add(atNs);
  return [...moments].sort((a, b) => a - b);
}

/** Everything from a moment on, and the end, comes this much earlier. */
function earlierFrom(from: ShrinkCase, momentNs: number, byNs: number): ShrinkCase {
  const moved = movedTimes(from, (atNs) => (atNs < momentNs ? atNs : atNs - byNs));
  return { ...moved, durationMs: Math.max(1, from.durationMs - Math.floor(byNs / nsPerMs)) };
}

function movedTimes(from: ShrinkCase, move: (atNs: number) => number): ShrinkCase {
  const load = from.load.map(({ client, operations }) => ({
    client,
    operations: operations.map((range) => ({ ...range, atNs: move(range.atNs) })),
  }));
  const faultSchedule = from.faultSchedule.map((each) => ({ ...each, atNs: move(each.atNs) }));
  return { ...from, faultSchedule, load };
}

const unitsMs = [1000, 500, 100, 50, 10, 5, 1];

/** Rounder times: whole seconds if that does, else halves, and so on; all at once, then one moment after the other. */
function roundTimes(search: Search): void {
  for (const unitMs of unitsMs) {
    if (search.over) return;
    if (search.attempt(movedTimes(search.current, (atNs) => roundNs(atNs, unitMs * nsPerMs)))) break;
  }
  for (let i = 0; i < momentsOf(search.current).length; i++) roundMoment(search, i);
  for (const unitMs of unitsMs) {
    const durationMs = Math.ceil(search.current.durationMs / unitMs) * unitMs;
    if (search.over || search.attempt({ ...search.current, durationMs })) return;
  }
}

/** The order stays: no moment passes another. */
function roundMoment(search: Search, index: number): void {
  for (const unitMs of unitsMs) {
    const moments = momentsOf(search.current);
    const here = moments[index];
    if (search.over || here === undefined) return;
    const to = roundNs(here, unitMs * nsPerMs);
    if (to === here) return;
    if (to <= (moments[index - 1] ?? 0) || to >= (moments[index + 1] ?? Infinity)) continue;
    if (search.attempt(movedTimes(search.current, (atNs) => (atNs === here ? to : atNs)))) return;
  }
}

function roundNs(ns: number, unitNs: number): number {
  return Math.round(ns / unitNs) * unitNs;
}

/** Clients that can be left out whole. */
function removeClients(search: Search): void {
  removeChunks(activeClients(search.current), (rests) => {
    const { current } = search;
    return keepCase(search, rests, (rest) => {
      const gone = activeClients(current).filter((client) => !rest.includes(client));
      return gone.reduce((from, client) => withLoad(from, client, []), current);
    });
  });
}

/** `caseWith`: the case of which this is left. */
function keepCase<Item>(
  search: Search,
  rests: Iterable<readonly Item[]>,
  caseWith: (rest: readonly Item[]) => ShrinkCase,
): Kept<Item> | null {
  const all = [...rests];
  const position = search.attemptFirst(mapped(all, caseWith));
  return position < 0 ? null : { position, left: all[position] as readonly Item[] };
}

/** Clients that stop earlier: after the fewest operations. */
function endClientsEarly(search: Search): void {
  for (let client = 1; client <= search.current.clients; client++) {
    if (search.over) return;
    const operations = keptOperations(search, client);
    bisect(0, operations.length, (count) =>
      search.attempt(withLoad(search.current, client, rangesOf(operations.slice(0, count)))),
    );
  }
}

/** Single operations that can be left out. */
function removeOperations(search: Search): void {
  for (let client = 1; client <= search.current.clients; client++) {
    if (search.over) return;
    removeChunks(keptOperations(search, client), (rests) => {
      const { current } = search;
      return keepCase(search, rests, (rest) => withLoad(current, client, rangesOf(rest)));
    });
  }
}

/** The operations that a client does now, as far as it came with them. */
function keptOperations({ current, file }: Search, client: number): PlacedOperation[] {
  if (!isActive(current, client)) return [];
  const times = invocationTimes(file, file.info.lanes.length - 1 - current.clients + client);
  const ranges = loadOf(current, client);
  const numbers = ranges === null ? times.map((_, i) => i + 1) : numbersIn(ranges);
  return numbers.slice(0, times.length).map((number, i) => ({ number, atNs: times[i] as number }));
}

/** When the operations of the script on a client's lane began. What a client does by itself in between is none of the script. */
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

/** Fewer members: whoever goes, those after it move up, and what was done to it is left out. */
function removeMembers(search: Search, machines: Machines): void {
  // A cluster of fewer than three survives nothing, so what breaks it says little; but the bug is the same.
  for (let member = search.current.members; member >= 1 && search.current.members > 1; member--) {
    if (search.over) return;
    search.attempt(withoutMember(search.current, member, machines));
  }
}

function withoutMember(from: ShrinkCase, member: number, { others, faults }: Machines): ShrinkCase {
  const gone = new Map<number, number>();
  const endpoints = from.members + others + from.clients;
  for (let endpoint = 1; endpoint <= endpoints; endpoint++) {
    if (endpoint !== member) gone.set(endpoint, endpoint > member ? endpoint - 1 : endpoint);
  }
  return { ...from, members: from.members - 1, faultSchedule: faults.renumbered(from.faultSchedule, gone) };
}

/** Clients that do nothing are taken out of the world, and those after them move up: their scripts then draw from other streams. */
function removeIdleClients(search: Search, machines: Machines): void {
  // The first client asks at the end whether the cluster works, so one always stays.
  for (let client = search.current.clients; client >= 1; client--) {
    const { current } = search;
    if (search.over || current.clients === 1) return;
    if (activeClients(current).includes(client)) continue;
    search.attempt(withoutClient(current, client, machines));
  }
}

function withoutClient(from: ShrinkCase, client: number, { others, faults }: Machines): ShrinkCase {
  const endpoint = from.members + others + client;
  const moved = new Map<number, number>();
  for (let each = 1; each <= from.members + others + from.clients; each++) {
    if (each !== endpoint) moved.set(each, each > endpoint ? each - 1 : each);
  }
  const clients = new Map<number, number>();
  for (let each = 1; each <= from.clients; each++) {
    if (each !== client) clients.set(each, each > client ? each - 1 : each);
  }
  let next: ShrinkCase = {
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

/** Plainer parameters: each intervention becomes the plainest of its kind that still does it. */
function simplifyActions(search: Search, faults: FaultRegistry): void {
  for (let i = 0; i < search.current.faultSchedule.length; i++) {
    for (let changed = true; changed && !search.over;) {
      const each = search.current.faultSchedule[i];
      if (each === undefined) return;
      changed = faults.shrinkCandidates(each).some((action) => replaceAt(search, i, action));
    }
  }
}

function replaceAt(search: Search, index: number, action: FaultAction): boolean {
  const faultSchedule = search.current.faultSchedule.map((each, i): ScheduledFault =>
    i === index ? { ...action, atNs: each.atNs } : each,
  );
  return search.attempt({ ...search.current, faultSchedule });
}
