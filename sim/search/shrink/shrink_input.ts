/**
 * Shrinks a run's input. The input is drawn from an arbitrary: a generator, as in fast-check, that also
 * offers simpler candidates for each value. `inputPath` lists the steps taken since the seed's value.
 *
 * The ends of its lists go first. What follows the failure cannot matter, and all that remains keeps its
 * timing. Then other items go, from the last to the first, and finally the values are simplified.
 *
 * Sometimes the input and the faults can shrink only together. In this example, the bug needs the fault to
 * hit operation c. Dropping a and b loses the bug, and so does moving the fault earlier. Doing both keeps it:
 *
 *     input    a   b   c         c
 *     fault           ^         ^
 *
 * If the fault script reads the input, a simpler input gets the faults that the script injects for it
 * instead.
 */
import { isFault } from '../../faults/classify.ts';
import { faultsOf } from '../../faults/registry.ts';
import { type Run, type RunRequest, worldSeedOf } from '../../run/run.ts';
import { DrawnInput, type InputArbitrary } from '../../run/workload/input.ts';
import { rootStream } from '../../run/world/world.ts';
import { defaultLinks } from '../../world/network.ts';
import { type Replay, type RunCase, simulate } from '../replays.ts';
import type { Search } from './candidates.ts';
import { bisect } from './removal.ts';
import { workloadCalls } from './shrunk_steps.ts';

/** Simplifies one input as far as the budget allows. */
class InputShrinker {
  private input: DrawnInput;
  private readonly search: Search;
  private readonly attempt: (candidate: DrawnInput, isSmaller: boolean) => boolean;
  /** The texts of the inputs that were tried, because different paths can lead to one value. */
  private readonly tried = new Set<string>();
  /** Whether the arbitrary has allowed a removal from an array. */
  private isEditable = false;

  /** `attempt` returns whether the run fails with a candidate, and then makes it the current case. */
  constructor(search: Search, request: RunRequest, attempt: InputShrinker['attempt']) {
    const arbitrary = request.scenario.input as InputArbitrary;
    this.input = DrawnInput.draw(arbitrary, rootStream(worldSeedOf(request)), search.current.inputPath);
    this.tried.add(this.input.text);
    this.search = search;
    this.attempt = attempt;
  }

  run(): void {
    for (let before; before !== this.input;) {
      before = this.input;
      this.forEachList((list, length) =>
        bisect(0, length, (kept) => this.remove(list, kept, this.lengthOf(list) - kept)),
      );
      while (!this.isEditable && this.acceptsAny(shortestByStart(this.input)));
      this.forEachList((list) => this.removeChunks(list));
      while (this.acceptsAny(this.simplerValues()));
    }
  }

  /** Lists the arbitrary's candidates, without the removals that the other steps cover. */
  private simplerValues(): Iterable<DrawnInput> {
    const count = countItems(this.input);
    return this.input.candidates().filter((each) => !this.isEditable || countItems(each) >= count);
  }

  private lengthOf(list: number): number {
    return this.input.lists[list]?.items.length ?? 0;
  }

  private forEachList(edit: (list: number, length: number) => void): void {
    for (let list = 0; list < this.input.lists.length && !this.search.isOutOfBudget; list++)
      edit(list, this.lengthOf(list));
  }

  private removeChunks(list: number): void {
    for (let size = this.lengthOf(list) >> 1; size > 0; size >>= 1)
      for (let end = this.lengthOf(list); end >= size && !this.search.isOutOfBudget; end -= size)
        this.remove(list, end - size, size);
  }

  private remove(list: number, start: number, count: number): boolean {
    const candidate = this.input.without(list, start, count);
    this.isEditable ||= candidate?.hasCommands === false;
    return candidate !== undefined && this.acceptsAny([candidate]);
  }

  private acceptsAny(candidates: Iterable<DrawnInput>): boolean {
    const size = sizeOf(this.input);
    for (const candidate of candidates) {
      if (this.search.isOutOfBudget) return false;
      const { text } = candidate;
      // A candidate of `fc.commands` may bring back commands that were removed.
      if (this.tried.has(text) || (candidate.hasCommands && sizeOf(candidate) > size)) continue;
      this.tried.add(text);
      if (!this.attempt(candidate, sizeOf(candidate) < size)) continue;
      this.input = candidate;
      return true;
    }
    return false;
  }
}

/** The arbitrary's candidates that `shortestByStart` looks at, and the most that it returns. */
const [scannedMax, pickedMax] = [2000, 4];

/**
 * Picks the arbitrary's own candidates that drop the end of a list, for a list that detcd may not edit, such
 * as one of mapped values. Of those that share the same start with the input, it takes the smallest.
 */
function shortestByStart(input: DrawnInput): DrawnInput[] {
  if (input.lists.length === 0) return [];
  const [{ text }, size] = [input, sizeOf(input)];
  const byStart = new Map<number, DrawnInput>();
  for (const candidate of input.candidates().take(scannedMax)) {
    if (sizeOf(candidate) >= size) continue;
    const other = candidate.text;
    let shared = 0;
    while (shared < other.length && other[shared] === text[shared]) shared++;
    // An arbitrary lists its simplest candidates first.
    byStart.getOrInsert(shared, candidate);
  }
  const bySize = [...byStart.values()].sort((a, b) => sizeOf(a) - sizeOf(b));
  const stride = Math.ceil(bySize.length / pickedMax);
  return bySize.filter((_, at) => at % stride === stride >> 1);
}

/**
 * Simplifies the input. Run it before single operations are removed: the remaining operations are identified
 * by number, and another input renumbers them. With `movesFaults`, it also tries each shorter input with the
 * faults moved earlier.
 */
export function shrinkInput(
  search: Search,
  request: RunRequest,
  { movesFaults }: { movesFaults: boolean },
): void {
  if (request.scenario.input === undefined || search.doFaultsFollowInput) return;
  new InputShrinker(search, request, ({ path: inputPath }, isSmaller) => {
    const { current } = search;
    // An input with fewer values takes less time, so it is also tried with the faults moved earlier.
    const cases = [0, ...(movesFaults && isSmaller ? faultShiftsNs(search) : [])].map((byNs) => ({
      ...current,
      inputPath,
      faultSchedule: current.faultSchedule.map((each) => ({ ...each, atNs: Math.max(0, each.atNs - byNs) })),
    }));
    return search.attemptFirst(cases) !== null;
  }).run();
}

/** Whether the scenario's fault script reads the input of the failing run. That takes a run. */
export function doesScriptReadInput(search: Search, request: RunRequest): boolean {
  const { input, nemesis } = request.scenario;
  if (input === undefined || typeof nemesis !== 'function') return false;
  let opened: Run | undefined;
  const { file } = playScript(search, request, search.current.inputPath, (run) => (opened = run));
  // A script that has thrown may have read the input.
  return file === undefined || opened?.hasNemesisReadInput === true;
}

/**
 * Simplifies an input that the fault script reads, by running the script again. The current case then has
 * the script's faults for its input. Returns whether the input lists those faults, so that an edit of them
 * would contradict it. That is assumed if the script injects at most one fault for the simplest input.
 */
export function shrinkInputOfScript(search: Search, request: RunRequest): boolean {
  const [original] = search.history as [RunCase];
  new InputShrinker(search, request, ({ path: inputPath }) => {
    const replay = playScript(search, request, inputPath);
    return search.attemptPlayed(
      { ...original, inputPath, faultSchedule: replay.outcome.faultSchedule },
      replay,
    );
  }).run();
  const { scenario } = request;
  const { inputPath } = withSimplestInput(search.current, request) ?? search.current;
  const { faultSchedule } = playScript(search, request, inputPath).outcome;
  const links = { ...defaultLinks, ...scenario.links };
  const faults = faultSchedule.filter((each) => isFault(each, faultsOf(scenario), links));
  const listsFaults = new Set(faults.map(({ atNs }) => atNs)).size <= 1;
  if (listsFaults && search.current.inputPath === original.inputPath) search.attempt(original);
  return listsFaults;
}

/** Runs the original case with another input, and with the scenario's script in place of its faults. */
function playScript(
  search: Search,
  request: RunRequest,
  inputPath: RunCase['inputPath'] = [],
  onOpen: (run: Run) => void = () => undefined,
): Replay {
  const [original] = search.history as [RunCase];
  const { draftRecoveryMs, replays } = search;
  const scripted = {
    ...original,
    inputPath,
    faultSchedule: undefined,
    ...(draftRecoveryMs && { draftRecoveryMs }),
  };
  return simulate(request, scripted, replays.eventsMaxOf(original), { onOpen });
}

const depthMax = 1000;

/** Returns the case with the simplest input, or null if it has no input or there is no simpler one. */
export function withSimplestInput(runCase: RunCase, request: RunRequest): RunCase | null {
  const { input: arbitrary } = request.scenario;
  if (arbitrary === undefined) return null;
  const seedStream = rootStream(worldSeedOf(request));
  // Start from the seed's value. A shrunk value no longer offers the candidates that were tried before it.
  let input = DrawnInput.draw(arbitrary, seedStream);
  // Keep taking the first candidate. An arbitrary may offer simpler values forever, hence the limit.
  while (input.path.length < depthMax) {
    const [simpler] = input.candidates();
    if (simpler === undefined) break;
    input = simpler;
  }
  const isSame = input.text === DrawnInput.draw(arbitrary, seedStream, runCase.inputPath).text;
  return isSame ? null : { ...runCase, inputPath: input.path };
}

/**
 * Returns the amounts by which to try moving the faults earlier. The bug probably needs the operation just
 * before or just after the first fault. An input without the earlier operations moves that one to the start,
 * so the faults must move as far.
 *
 * With operations at 1, 4 and 9 s and a fault at 5 s, the third would move by 8 s, and the second by 3 s.
 */
function faultShiftsNs({ current, file }: Search): number[] {
  const [fault] = current.faultSchedule;
  if (fault === undefined) return [];
  const times = workloadCalls(file).map(({ atNs }) => atNs);
  const [firstNs] = times;
  if (firstNs === undefined) return [];
  // A side of the fault without an operation gives a shift of 0, which is dropped.
  const afterNs = times.find((atNs) => atNs >= fault.atNs) ?? firstNs;
  const beforeNs = times.findLast((atNs) => atNs < fault.atNs) ?? firstNs;
  return [afterNs - firstNs, beforeNs - firstNs].filter((byNs) => byNs > 0);
}

const countItems = ({ lists }: DrawnInput): number => lists.reduce((sum, { items }) => sum + items.length, 0);

const sizeOf = (input: DrawnInput): number => countValues(input.copy(() => null));

/** Measures the size of nested data: each container and each primitive counts as one. */
function countValues(data: unknown): number {
  if (typeof data !== 'object' || data === null) return 1;
  const parts = data instanceof Map || data instanceof Set ? [...data.values()] : Object.values(data);
  return parts.reduce((count: number, part) => count + countValues(part), 1);
}
