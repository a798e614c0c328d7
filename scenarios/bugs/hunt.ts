import type { SwarmPlan } from '../../sim/search/swarm.ts';
import { catalogue } from '../etcd/index.ts';
import type { BugScript, InjectedBug } from './injected_bug.ts';

/** The result of a hunt: a random search for one injected bug, without the bug's script. */
export interface HuntResult {
  readonly bug: string;
  /** The number of runs that were tried. If the bug was found, the last of them found it. */
  readonly runs: number;
  /** The run that found the bug, or null if none did. */
  readonly found: { readonly scenario: string; readonly seed: string } | null;
  /** Total wall time of the runs. */
  readonly wallMs: number;
}

export interface HuntReport {
  /** YYYY-MM-DD. */
  readonly date: string;
  readonly command: string;
  readonly findings: readonly HuntResult[];
}

/** Returns the names of the scenarios to search: those that the script lists, or else the whole catalogue. */
export function scenariosToSearch({ hunt }: Pick<BugScript, 'hunt'>): readonly string[] {
  return hunt.length > 0 ? hunt : catalogue.map(({ name }) => name);
}

/** Returns the plan of a hunt: every scenario with seed 1, then every scenario with seed 2, and so on. */
export function huntPlan(script: Pick<BugScript, 'hunt'>, runs: number): SwarmPlan {
  return {
    scenarios: scenariosToSearch(script),
    firstSeed: 1,
    runs,
    shard: { number: 1, count: 1 },
    canaryEvery: 0,
  };
}

/** Returns whether one of the checks that should catch a bug is among the checks that a run failed. */
export function isCaught(
  { check, otherChecks = [] }: Pick<InjectedBug, 'check' | 'otherChecks'>,
  brokenChecks: readonly string[],
): boolean {
  return brokenChecks.some((id) => id === check || otherChecks.includes(id));
}

/** Returns the median number of runs over the bugs that were found, or NaN if none was found. */
export function medianRuns(findings: readonly HuntResult[]): number {
  const needed = findings.flatMap(({ found, runs }) => (found === null ? [] : [runs])).sort((a, b) => a - b);
  if (needed.length === 0) return NaN;
  const middle = needed.length >> 1;
  const upper = needed[middle] as number;
  return needed.length % 2 === 1 ? upper : ((needed[middle - 1] as number) + upper) / 2;
}
