/**
 * Shrinks a run's input with its arbitrary's own shrink candidates.
 *
 * Sometimes the input and the faults can shrink only together. In this example, the bug needs the fault to
 * hit operation c. Dropping a and b loses the bug, and so does moving the fault earlier. Doing both keeps it:
 *
 *     input    a   b   c         c
 *     fault           ^         ^
 */
import { DrawnInput } from '../run/workload/input.ts';
import { type RunRequest, worldSeedOf } from '../run/run.ts';
import { rootStream } from '../run/world/world.ts';
import type { Search } from './candidates.ts';
import type { RunCase } from './replays.ts';
import { loadCalls } from './shrunk_steps.ts';

/**
 * Simplifies the input. Run it before single operations are removed: the remaining operations are identified
 * by number, and another input renumbers them. With `movesFaults`, it also tries each shorter input with the
 * faults moved earlier.
 */
export function shrinkInput(search: Search, request: RunRequest, movesFaults: boolean): void {
  const { input: arbitrary } = request.scenario;
  if (arbitrary === undefined) return;
  const root = rootStream(worldSeedOf(request));
  for (let position = 0; position >= 0;) {
    const input = DrawnInput.draw(arbitrary, root, search.current.inputPath);
    position = search.attemptFirst(casesFrom(search.current, input, movesFaults ? shiftsOf(search) : []));
  }
}

/** An arbitrary may offer simpler values forever. */
const depthMax = 1000;

/** Returns the case with the simplest input, or null if it has no input or there is no simpler one. */
export function withSimplestInput(from: RunCase, request: RunRequest): RunCase | null {
  const { input: arbitrary } = request.scenario;
  if (arbitrary === undefined) return null;
  const root = rootStream(worldSeedOf(request));
  // Start from the seed's value. A shrunk value no longer offers the candidates that were tried before it.
  let input = DrawnInput.draw(arbitrary, root);
  while (input.path.length < depthMax) {
    const [simpler] = input.candidates();
    if (simpler === undefined) break;
    input = simpler;
  }
  const isSame = input.text === DrawnInput.draw(arbitrary, root, from.inputPath).text;
  return isSame ? null : { ...from, inputPath: input.path };
}

function* casesFrom(current: RunCase, input: DrawnInput, shiftsNs: readonly number[]): Generator<RunCase> {
  const size = countValues(input.copy());
  for (const candidate of input.candidates()) {
    const simpler = { ...current, inputPath: candidate.path };
    yield simpler;
    if (countValues(candidate.copy()) >= size) continue;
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
 * Returns up to two distances by which to move the faults earlier. Each assumes that an operation next to the
 * first fault, just after it or just before it, becomes the run's first operation.
 */
function shiftsOf({
  current: {
    faultSchedule: [fault],
  },
  file,
}: Search): number[] {
  if (fault === undefined) return [];
  const times = loadCalls(file).map(({ atNs }) => atNs);
  return [times.find((atNs) => atNs >= fault.atNs), times.findLast((atNs) => atNs < fault.atNs)]
    .map((atNs = 0) => atNs - (times[0] ?? 0))
    .filter((byNs) => byNs > 0);
}

function countValues(data: unknown): number {
  if (typeof data !== 'object' || data === null) return 1;
  const parts = data instanceof Map || data instanceof Set ? [...data.values()] : Object.values(data);
  return parts.reduce((count: number, part) => count + countValues(part), 1);
}
