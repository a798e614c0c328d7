/** Shrinks a run's input with its arbitrary's own shrink candidates. */
import { DrawnInput } from '../run/input.ts';
import { type RunRequest, worldSeedOf } from '../run/run.ts';
import { rootStream } from '../run/world.ts';
import type { Search, ShrinkCase } from './candidates.ts';

/**
 * Simplifies the input, in turn with `faultPasses`, until neither makes progress. A shorter input ends
 * before a late fault, so the faults must move earlier before the input can shrink further. This has to
 * finish before single operations are removed: they are kept by number, and another input renumbers them.
 */
export function shrinkInput(
  search: Search,
  request: RunRequest,
  faultPasses: readonly ((search: Search) => void)[],
): void {
  const { input: arbitrary } = request.scenario;
  if (arbitrary === undefined) return;
  const root = rootStream(worldSeedOf(request));
  let input = DrawnInput.draw(arbitrary, root, search.current.inputPath);
  for (let accepted = -1; accepted !== search.accepted && !search.over;) {
    accepted = search.accepted;
    while (search.attemptFirst(casesFrom(search.current, input)) >= 0)
      input = DrawnInput.draw(arbitrary, root, search.current.inputPath);
    for (const pass of faultPasses) pass(search);
  }
}

function* casesFrom(current: ShrinkCase, input: DrawnInput): Generator<ShrinkCase, void, undefined> {
  for (const { path } of input.candidates()) yield { ...current, inputPath: path };
}
