/** Decides whether the results of an earlier search still hold, so that a search may continue from them. */
import { isSameResult } from '../search/swarm.ts';
import {
  fingerprintsIn,
  type ResultsFile,
  type SessionLine,
  type UnstampedSession,
} from '../search/swarm_results.ts';
import { describeNames } from '../trace/fingerprint.ts';
import { mayDiverge } from './confirm.ts';
import { executeRun } from './execute_run.ts';
import type { Subject } from './search_plan.ts';

/** One in this many earlier passes is repeated, from the last one back, up to `sampleMax` of them. */
const sampleEvery = 20;
const sampleMax = 10;
const settingNames = [
  'members',
  'clients',
  'durationMs',
  'bugs',
  'etcd',
  'against',
  'knownFailures',
] as const;

/**
 * Describes what has changed since `earlier` was written, or returns undefined if nothing has. `session` is
 * the new one, and `subjects` has its scenarios by their names in it.
 */
export function findChange(
  earlier: ResultsFile,
  session: UnstampedSession,
  subjects: ReadonlyMap<string, Subject>,
): string | undefined {
  const last = earlier.sessions.at(-1) as SessionLine;
  for (const field of settingNames) {
    const [was, is] = [JSON.stringify(last[field]), JSON.stringify(session[field])];
    if (was !== is) return `${field} was ${was ?? 'not given'}, but now it is ${is ?? 'not given'}`;
  }
  // Its entry may have been edited or deleted since, which no fingerprint shows.
  const untried = earlier.results.find((each) => each.untried !== undefined);
  if (untried !== undefined) return `the stored failure of seed ${untried.seed} could not be tried`;
  const fingerprints = fingerprintsIn([earlier]);
  const known = [...subjects].filter(([name]) =>
    earlier.sessions.some((each) => each.scenarios.includes(name)),
  );
  for (const [name, { scenario }] of known) {
    const changed = scenario.origin.code.changesSince(
      fingerprints.get(name)?.fingerprint ?? {},
      session.fingerprints[name],
    );
    if (changed.length > 0) return `${scenario.name} has changed: ${describeNames(changed)}`;
  }
  if (last.node !== session.node)
    return `Node was ${last.node ?? 'not recorded'}, but now it is ${session.node}`;
  // No fingerprint has what the scenario's own functions read, such as a variable of the environment.
  for (const [name, { scenario }] of known.filter(([, each]) => mayDiverge(each.scenario))) {
    const passes = earlier.results.filter((each) => each.scenario === name && each.passed && !each.canary);
    const sample = passes
      .toReversed()
      .filter((_, at) => at % sampleEvery === 0)
      .slice(0, sampleMax);
    const pass = sample.find(
      (each) => !isSameResult(each, executeRun(each, scenario, settingsOf(session)).result),
    );
    if (pass !== undefined)
      return `seed ${pass.seed} of ${scenario.name} runs differently, so something that the scenario reads has changed`;
  }
  return undefined;
}

function settingsOf(session: UnstampedSession) {
  const given = settingNames.filter((name) => session[name] !== undefined);
  return { ...Object.fromEntries(given.map((name) => [name, session[name]])), bugs: session.bugs };
}
