/** One session of the soak: it replays the open failures, and then divides its time among the searches. */
import { randomInt } from 'node:crypto';
import { exitCodes } from '../../sim/report/exit_codes.ts';
import { plural } from '../../sim/report/format.ts';
import type { Failure, Ledger, SearchOutcome } from './ledger.ts';

export interface Search {
  readonly name: string;
  /** Its share of the time, relative to the other searches. */
  readonly weight: number;
  /** Searches for about `timeMs` of wall time. Returns null if there is nothing to search for. */
  run(firstSeed: number, timeMs: number): Promise<SearchOutcome | null>;
}

export interface SoakOptions {
  readonly ledger: Ledger;
  readonly searches: readonly Search[];
  readonly goals: readonly { readonly scenario: string; readonly goal: string }[];
  /** The wall time of all searches together. */
  readonly timeMs: number;
  /** The commit's hash, followed by `-dirty` if there are uncommitted changes. */
  readonly commit: string;
  readonly interrupted: AbortSignal;
  readonly isFixed: (failure: Failure) => Promise<boolean>;
  readonly print: (line: string) => void;
}

/**
 * A goal fails once this many runs in a row have missed it. The rarest goal is reached by one full run in
 * eight, and at least a third of the runs are full. So it fails by chance with a probability of 0.000002.
 */
export const missesMax = 300;

/** Runs a session, and returns its exit code. */
export async function soak(options: SoakOptions): Promise<number> {
  const { ledger, searches, commit, interrupted, print } = options;
  const stamp = () => ({ date: new Date().toISOString(), commit });
  for (const failure of ledger.openFailures) {
    if (interrupted.aborted) break;
    // On the same code, a replay that passes shows a flaky failure, not a fix.
    if (failure.commit === commit && /^[\da-f]+$/.test(commit)) continue;
    const isFixed = await options.isFixed(failure);
    if (isFixed) ledger.append({ kind: 'fix', ...stamp(), reproduce: failure.reproduce });
    print(`${isFixed ? 'passes now' : 'still fails'}: ${failure.reproduce}`);
  }

  const endMs = performance.now() + options.timeMs;
  const inconclusive: string[] = [];
  let [runs, skipped] = [0, 0];
  for (const [at, search] of searches.entries()) {
    if (interrupted.aborted) break;
    const { name, weight } = search;
    const share = weight / searches.slice(at).reduce((sum, each) => sum + each.weight, 0);
    // A random start gives each new ledger its own seeds.
    const firstSeed = ledger.nextSeed ?? randomInt(1e6, 1e9);
    const outcome = await search.run(firstSeed, Math.max(0, share * (endMs - performance.now())));
    if (outcome === null) {
      print(`${name.padEnd(17)}nothing to search for`);
      continue;
    }
    ledger.append({ kind: 'search', ...stamp(), name, firstSeed, ...outcome });
    print(
      `${name.padEnd(17)}${plural(outcome.runs, 'run')} from seed ${firstSeed}, ${plural(outcome.failures.length, 'failure')}`,
    );
    inconclusive.push(...outcome.inconclusive.map((reason) => `${name}: ${reason}`));
    runs += outcome.runs;
    skipped += outcome.skipped?.length ?? 0;
  }
  if (interrupted.aborted) inconclusive.push('the soak was interrupted');
  else if (runs === 0) inconclusive.push('nothing ran');

  const failures = ledger.openFailures.map(
    ({ message, reproduce }) => `${message}\n  reproduce: ${reproduce}`,
  );
  for (const { scenario, goal } of options.goals) {
    const misses = ledger.missesOf(scenario, goal);
    const text = `${scenario} has missed this goal in its last ${plural(misses, 'run')}: ${goal}`;
    if (misses >= missesMax) failures.push(text);
    else if (misses > 0) print(`  ${text}`);
  }
  print(`ledger: ${ledger.path}`);
  for (const reason of inconclusive) print(`INCONCLUSIVE  ${reason}`);
  for (const failure of failures) print(`FAILED  ${failure}`);
  if (failures.length > 0) return exitCodes.failed;
  if (inconclusive.length > 0) return exitCodes.inconclusive;
  print(
    `PASSED  no failure in ${plural(runs, 'run')}${skipped === 0 ? '' : `, ${plural(skipped, 'scenario')} skipped`}`,
  );
  return exitCodes.passed;
}
