/** Recognizes the history of a recipe, a format that detcd does not read, and says how to convert it. */
import { HistoryFormatError } from '../checkers/history/file_reading.ts';

/** The last commit of detcd that checks these histories. */
const lastReader = 'f804362e';

/** The value of `--model` for each recipe that has one. */
const modelOfRecipe: ReadonlyMap<string, string> = new Map([
  ['lock', 'owned-mutex'],
  ['election', 'owned-mutex'],
  ['queue', 'fifo-queue'],
  ['priorityQueue', 'unordered-queue'],
  ['stm', 'bank'],
  ['v2', 'registers'],
]);

/** Throws HistoryFormatError if `first`, the first line of a file, starts the history of a recipe. */
export function refuseRecipeHistory(first: string): void {
  if (!/^\{(?:[^{]*,)?\s*"type"\s*:\s*"recipe"/.test(first)) return;
  const [, recipe] = /"recipe"\s*:\s*"(\w{1,40})"/.exec(first) ?? [];
  const model = modelOfRecipe.get(recipe ?? '');
  const check =
    model === undefined
      ? 'no built-in model fits it, so choose the nearest --model or pass your own to `checkAgainstModel`'
      : `the nearest model is --model ${model}`;
  throw new HistoryFormatError(
    1,
    'a format that this release reads',
    `a recipe history${recipe === undefined ? '' : ` ("${recipe}")`}. The last commit of detcd that reads it is ${lastReader}. Convert it to Jepsen's EDN (docs/how-to/check-a-history.md): ${check}`,
  );
}
