/**
 * Orders a run's violations so that the first is the one to fix. Reports, swarm groups and the shrinker all
 * go by the first.
 *
 *     1  a program could not be simulated, so nothing else is reliable
 *     2  a server failed before it listened or is in a crash loop, even if its clients gave up earlier
 *     3  the workload's setup failed, so the workload never started
 *     4  a service never became ready
 *     5  a consensus protocol broke a rule, which the clients may have noticed later
 *     6  all others, in the order of their checks
 *
 * Within 4 to 6, a process failure or a failed assertion is placed before the first violation that occurred
 * at the same time or later.
 */
import type { Property, Violation } from '../../trace/violation.ts';
import { fullySimulated, noFailure } from '../machines/process.ts';
import { readiness } from '../machines/readiness.ts';
import { assertionsHold } from '../machines/thrown.ts';
import { setupCompletes } from '../workload/workload_phases.ts';
import type { World } from '../world/world.ts';

/** Returns the same violations, in the order that the top of this file lists. */
export function rootCauseFirst(world: World, violations: readonly Violation[]): Violation[] {
  const withId = ({ id }: Property): Violation[] => violations.filter((each) => each.id === id);
  // A crash here is a process failure, which violates `noFailure`, or a failed assertion.
  const crashes = violations.filter(({ id }) => id === noFailure.id || id === assertionsHold.id);
  const notSimulated = withId(fullySimulated);
  const serverFailures = crashes.filter((each) => world.rootCauses.has(each));
  const failedSetups = withId(setupCompletes);
  const notReady = withId(readiness);
  const protocols = [...world.consensus.values()];
  const brokenRules = violations.filter((each) =>
    protocols.some((protocol) => protocol.violations.has(each)),
  );
  const nonCrashes = [...notReady, ...brokenRules, ...violations].filter((each) => !crashes.includes(each));
  const first = [...notSimulated, ...serverFailures, ...failedSetups];
  // The lists overlap. The Set keeps each violation only in its earliest place.
  return [...new Set([...first, ...insertCrashes(nonCrashes, crashes)])];
}

/** Puts each crash before the first other violation that is no earlier, because it may have caused that. */
function insertCrashes(others: readonly Violation[], crashes: readonly Violation[]): Violation[] {
  const ordered = [...others];
  for (const crash of crashes) {
    const effect = others.find(({ atNs }) => atNs >= crash.atNs);
    if (effect === undefined) ordered.push(crash);
    else ordered.splice(ordered.indexOf(effect), 0, crash);
  }
  return ordered;
}
