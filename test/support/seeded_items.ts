/**
 * Tests of the gallery scripts, lessons and challenges. Each shows its point only with some seeds, so a change of
 * timing can break it. With DETCD_UPDATE=1, a failing test searches for another seed and writes it to the source.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { it, type RunnerTestCase } from 'vitest';
import type { RunInfo } from '../../sim/trace/run_info.ts';

/** A failure that another seed would hide instead of repair, such as a violation in a run without a bug. */
export class VerdictError extends Error {}

/** Throws a `VerdictError` if a run that has no injected bug does not pass. */
export function checkPasses({ verdict, seed }: RunInfo): void {
  if (verdict.passed && verdict.violations.length === 0) return;
  const violations = verdict.violations.map(({ id, message }) => `${id}: ${message}`);
  throw new VerdictError(`Seed ${seed} fails without an injected bug. ${violations.join('; ')}`);
}

/** A top-level object in the source that has an `id` and one or more `seed` fields. */
export interface SeededItem {
  readonly id: string;
  /** The directory of its source file. */
  readonly directory: URL;
  /** Its seeds, in the order of the source. */
  readonly seeds: readonly string[];
}

/** Runs an item's checks with these seeds, and returns the failure or null. */
type Attempt = (seeds: readonly string[]) => Promise<Error | null>;

/** The highest seed that a search tries. */
const seedMax = 100;

/**
 * Lists the seeds to try, lowest first. Runs that share a seed keep sharing one, because lessons compare them. If
 * the runs have different seeds, each of those also changes alone.
 */
export function* candidatesOf(seeds: readonly string[]): Generator<readonly string[]> {
  const tried = new Set([seeds.join()]);
  for (let number = 1; number <= seedMax; number++) {
    const seed = String(number);
    const partial = seeds.map((changed) => seeds.map((each) => (each === changed ? seed : each)));
    for (const candidate of [...partial, seeds.map(() => seed)]) {
      if (tried.has(candidate.join())) continue;
      tried.add(candidate.join());
      yield candidate;
    }
  }
}

/**
 * Returns an item's source file, and its text with other values in the first `seed` fields after the item's `id`.
 * Throws if those fields are not the item's seeds.
 */
function sourceWithSeeds({ id, directory, seeds }: SeededItem, renewed: readonly string[]): [URL, string] {
  const field = `  id: '${id}',`;
  const files = readdirSync(directory)
    .filter((name) => name.endsWith('.ts'))
    .map((name) => new URL(name, directory))
    .filter((file) => readFileSync(file, 'utf8').includes(field));
  const [file] = files;
  if (file === undefined || files.length > 1)
    throw new Error(
      `Expected one file with "${field.trim()}" in ${directory.pathname}, found ${files.length}.`,
    );
  const text = readFileSync(file, 'utf8');
  const start = text.indexOf(field);
  const old: string[] = [];
  const rest = text
    .slice(start)
    .replaceAll(/(?<=\bseed: ')\w+(?=')/g, (seed) => renewed[old.push(seed) - 1] ?? seed);
  if (old.slice(0, seeds.length).join() !== seeds.join())
    throw new Error(`Write the seeds of ${id} as string literals after its id, in ${file.pathname}.`);
  return [file, text.slice(0, start) + rest];
}

/**
 * Writes the first seeds with which an item holds to its source, unless it holds already. Returns the failure
 * that this has repaired, followed by the `VerdictError` of each seed that the search has skipped. Throws, and
 * writes nothing, if no seeds hold or if the item's own seeds fail with a `VerdictError`.
 */
export async function renewSeeds(item: SeededItem, attempt: Attempt): Promise<Error[]> {
  const failure = await attempt(item.seeds);
  if (failure === null) return [];
  if (failure instanceof VerdictError) throw failure;
  const verdictErrors: VerdictError[] = [];
  for (const seeds of candidatesOf(item.seeds)) {
    const error = await attempt(seeds);
    if (error instanceof VerdictError) verdictErrors.push(error);
    if (error !== null) continue;
    writeFileSync(...sourceWithSeeds(item, seeds));
    return [failure, ...verdictErrors];
  }
  throw new Error(`No seed up to ${seedMax} holds. With seed ${item.seeds.join(', ')}: ${failure.message}`);
}

/** Removes the failures of `expect.soft` from a running test, and returns the first one. */
function takeSoftFailure({ result }: Readonly<RunnerTestCase>): Error | null {
  const first = result?.errors?.splice(0)[0];
  if (result === undefined || first === undefined) return null;
  result.state = 'run';
  return new Error(first.message);
}

/** Defines the slow test of an item. `check` must cover all that depends on the seeds. */
export function itHoldsWithSeeds(
  item: SeededItem,
  check: (seeds: readonly string[]) => void | Promise<void>,
): void {
  const updates = process.env['DETCD_UPDATE'] === '1';
  // `npm run renew` selects these tests by the end of their name.
  it(`${item.id} holds with its seed`, { tags: 'slow', ...(updates && { timeout: 0 }) }, async ({ task }) => {
    // The gate also fails if a search could not write the item's seeds.
    sourceWithSeeds(item, item.seeds);
    if (!updates) return check(item.seeds);
    const [repaired, ...skipped] = await renewSeeds(item, async (seeds) => {
      try {
        await check(seeds);
      } catch (error) {
        takeSoftFailure(task);
        return error as Error;
      }
      return takeSoftFailure(task);
    });
    // `npm run renew` prints this, so that a check that has become weaker does not go unnoticed.
    if (repaired === undefined) return;
    const notices = skipped.map(({ message }) => `${item.id}: ${message}`);
    Object.assign(task.meta, { renewed: [`${item.id} no longer held: ${repaired.message}`, ...notices] });
  });
}
