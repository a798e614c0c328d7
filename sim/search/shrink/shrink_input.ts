/**
 * Shrinks a run's input. The input is drawn from an arbitrary: a generator, as in fast-check, that also
 * offers simpler candidates for each value. `inputPath` lists the candidates taken since the seed's value.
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
import { ScenarioCodeError } from '../../run/machines/process.ts';
import { DrawnInput, type InputArbitrary } from '../../run/workload/input.ts';
import { UsageError } from '../../base/input.ts';
import { openRun, type RunRequest, worldSeedOf } from '../../run/run.ts';
import { rootStream } from '../../run/world/world.ts';
import type { Search } from './candidates.ts';
import { requestOfCase, type RunCase } from '../replays.ts';
import { workloadCalls } from './shrunk_steps.ts';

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
  const { input: arbitrary } = request.scenario;
  if (arbitrary === undefined || search.doFaultsFollowInput) return;
  const seedStream = rootStream(worldSeedOf(request));
  let hasShrunk = true;
  while (hasShrunk) {
    const input = DrawnInput.draw(arbitrary, seedStream, search.current.inputPath);
    const shiftsNs = movesFaults ? faultShiftsNs(search) : [];
    // The first simpler run that still fails becomes `search.current`, from which the next round starts.
    const acceptedPosition = search.attemptFirst(casesWithSimplerInput(search.current, input, shiftsNs));
    hasShrunk = acceptedPosition !== null;
  }
}

/** Whether the scenario's fault script reads the input of the failing run. That takes a run. */
export function doesScriptReadInput({ history: [original] }: Search, request: RunRequest): boolean {
  const { input, nemesis } = request.scenario;
  if (input === undefined || typeof nemesis !== 'function' || original === undefined) return false;
  // A script that has thrown may have read the input.
  return playScript(request, original)?.hasReadInput ?? true;
}

/**
 * Simplifies an input that the fault script reads, by running the script again. Returns whether that has
 * replaced the current case, whose faults are then not shrunk yet.
 */
export function shrinkInputOfScript(search: Search, request: RunRequest): boolean {
  const { input: arbitrary } = request.scenario;
  const [original] = search.history;
  if (arbitrary === undefined || original === undefined) return false;
  const seedStream = rootStream(worldSeedOf(request));
  function* simplerCases(base: RunCase): Generator<RunCase> {
    const input = DrawnInput.draw(arbitrary as InputArbitrary, seedStream, search.current.inputPath);
    for (const { path: inputPath } of input.candidates()) {
      const played = playScript(request, { ...base, inputPath });
      if (played !== null) yield { ...base, inputPath, faultSchedule: played.faultSchedule };
    }
  }
  let hasShrunk = false;
  while (search.attemptFirst(simplerCases(original)) !== null) hasShrunk = true;
  return hasShrunk;
}

/** Runs a case's fault phase with the scenario's script in place of its faults. Null if the script throws. */
function playScript(
  request: RunRequest,
  runCase: RunCase,
): { faultSchedule: RunCase['faultSchedule']; hasReadInput: boolean } | null {
  const { faultSchedule: _, ...scripted } = requestOfCase(request, runCase);
  const run = openRun(scripted);
  try {
    run.runUntil(Infinity);
    return { faultSchedule: run.faultSchedule, hasReadInput: run.hasNemesisReadInput };
  } catch (error) {
    if (error instanceof UsageError || error instanceof ScenarioCodeError) return null;
    throw error;
  } finally {
    run.dispose();
  }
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
 * Yields a case for each simpler input. An input with fewer values takes less time, so it is also tried with
 * the faults moved earlier by each of `shiftsNs`.
 */
function* casesWithSimplerInput(
  current: RunCase,
  input: DrawnInput,
  shiftsNs: readonly number[],
): Generator<RunCase> {
  const size = countValues(input.copy());
  for (const candidate of input.candidates()) {
    const simpler = { ...current, inputPath: candidate.path };
    yield simpler;
    const hasFewerValues = countValues(candidate.copy()) < size;
    if (!hasFewerValues) continue;
    for (const byNs of shiftsNs) {
      const faultSchedule = current.faultSchedule.map((each) => ({
        ...each,
        atNs: Math.max(0, each.atNs - byNs),
      }));
      yield { ...simpler, faultSchedule };
    }
  }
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

/** Measures the size of nested data: each container and each primitive counts as one. */
function countValues(data: unknown): number {
  if (typeof data !== 'object' || data === null) return 1;
  const parts = data instanceof Map || data instanceof Set ? [...data.values()] : Object.values(data);
  return parts.reduce((count: number, part) => count + countValues(part), 1);
}
