/** The lines that say what the runs of a passing test or swarm did. They are not indented. */
import { grouped } from '../base/format_values.ts';
import { isRestartSeed, singleFaultOf } from '../base/seed.ts';
import { faultFamilies } from '../faults/families.ts';
import { checkId } from '../run/properties/reads.ts';
import { activitiesOf, type SwarmResult } from '../search/swarm.ts';
import { type Activity, isSuiteRun, type NearMatch } from '../trace/activity.ts';
import { formatRow, plural } from './format.ts';
import { abridge } from './verdict.ts';

const familiesShown = 3;

/**
 * Returns a phrase such as `20 seeds and 10 of 3,100 single faults, plus 2 graceful restarts`. `total` is the
 * number of single faults that exist.
 */
export function describeTried(results: readonly SwarmResult[], total: number): string {
  const others = results.filter(({ seed }) => !isRestartSeed(seed));
  if (others.length < results.length) {
    const restarts = plural(results.length - others.length, 'graceful restart');
    return others.length === 0 ? restarts : `${describeTried(others, total)}, plus ${restarts}`;
  }
  const numbers = results.map(({ seed }) => singleFaultOf(seed));
  const seedCount = numbers.filter((number) => number === 0).length;
  // The seed of a stored failure may be beyond today's list. With DETCD_SEED, `total` is unknown and 0.
  const tried = numbers.filter((number) => number > 0 && (total === 0 || number <= total)).length;
  if (tried === 0) return plural(seedCount, 'seed');
  const share = tried < total ? `${grouped(tried)} of ` : total > 1 ? 'all ' : '';
  const faults = share + plural(Math.max(tried, total), 'single fault');
  return seedCount === 0 ? faults : `${plural(seedCount, 'seed')} and ${faults}`;
}

/** Returns a row such as `faults     31: crash 20, pause 11`. */
export function faultsLine(results: readonly SwarmResult[]): string {
  const stalled = results.filter(({ activity, faults }) => isSuiteRun(activity) && 'preemption' in faults);
  // The stalls of a suite's run are one fault, and its only one.
  if (stalled.length > 0 && results.every(({ activity }) => isSuiteRun(activity)))
    return formatRow(
      'stalls',
      `in ${grouped(stalled.length)} of ${plural(results.length, 'run')}`,
    ).trimStart();
  const families = new Map<string, number>();
  for (const [family, count] of results.flatMap(({ faults }) => Object.entries(faults)))
    families.set(family, (families.get(family) ?? 0) + count);
  const total = [...families.values()].reduce((sum, count) => sum + count, 0);
  const byFamily = [...families]
    .sort(([a, x], [b, y]) => y - x || (a < b ? -1 : 1))
    .map(([family, count]) => `${family} ${grouped(count)}`);
  const more =
    byFamily.length <= familiesShown ? '' : byFamily.length === familiesShown + 1 ? ' kind' : ' kinds';
  return formatRow(
    'faults',
    total === 0 ? 'none' : `${grouped(total)}: ${abridge(byFamily, familiesShown)}${more}`,
  ).trimStart();
}

/**
 * Returns a row such as `not tried  dns, stop on any machine; diskError on db`. It names each family of
 * faults that never reached a machine, because the pass says nothing about that.
 */
export function untriedLines(results: readonly SwarmResult[]): string[] {
  const runs = activitiesOf(results).filter(({ expectsFaults }) => expectsFaults);
  const machines = [...new Set(runs.flatMap((run) => run.machines))];
  const tried = new Map<string, Set<string>>();
  for (const run of runs)
    for (const [family, machine] of run.tries)
      for (const each of machine === null ? run.machines : [machine])
        tried.getOrInsertComputed(family, () => new Set()).add(each);
  const missedBy = (family: string): string[] => machines.filter((each) => !tried.get(family)?.has(each));
  // Few scenarios have a Go program, or a service with faults of its own.
  const families = faultFamilies.filter(
    (each) => each !== 'service' && (each !== 'preemption' || tried.has(each)),
  );
  const parts = [...Map.groupBy(families, (family) => missedBy(family).join(', '))]
    .filter(([missed]) => missed !== '')
    .sort(([a], [b]) => b.length - a.length)
    .map(([missed, own]) => {
      const isAll = machines.length > 1 && missed === machines.join(', ');
      return `${own.join(', ')} on ${isAll ? 'any machine' : missed}`;
    });
  return parts.length === 0 ? [] : [formatRow('not tried', parts.join('; ')).trimStart()];
}

/** Names what the properties read in vain, because a misspelt name passes in the same way. */
export function emptyReadLines(results: readonly SwarmResult[]): string[] {
  const activities = activitiesOf(results);
  const empty = alwaysEmptySources(activities);
  return [
    ...(empty.length === 0 ? [] : [`always empty: ${empty.join(', ')}`]),
    ...closestMatches(activities).map(({ hint }) => hint.message),
  ];
}

/**
 * Lists the sources, such as log topics, that were empty whenever `check` read them. They may be misspelt,
 * even if `check` found data in other sources.
 */
function alwaysEmptySources(runs: readonly Activity[]): string[] {
  const reads = runs.flatMap((run) => run.reads).filter(({ property }) => property === checkId);
  return [...Map.groupBy(reads, ({ source }) => source)].flatMap(([source, own]) =>
    own.every(({ isEmpty }) => isEmpty) ? [source] : [],
  );
}

/** Picks one similar log line for each topic that a property passed to `none`. */
function closestMatches(runs: readonly Activity[]): NearMatch[] {
  const all = runs.flatMap(({ nearMatches = [] }) => nearMatches);
  return [...Map.groupBy(all, ({ property, topic }) => `${property} ${topic}`).values()].map(
    ([first]) => first,
  );
}
