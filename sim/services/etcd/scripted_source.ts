/** The etcd of an exported test, whose script replaces everything that the original drew at random. */
import { Expression, fieldsOf, literal } from '../../base/literal.ts';
import type { CompleteScenario } from '../../run/scenario/scenario.ts';
import type { Knobs } from '../../trace/run_info.ts';
import { isEtcdService } from './service.ts';
import { layoutOf } from '../../run/scenario/layout.ts';

/**
 * Returns the source of `machines`, with an etcd that injects no faults of its own, and has the run's knobs
 * and number of members. Returns undefined if the scenario has such an etcd already, or none. `original` is
 * an expression for the scenario.
 */
export function scriptedEtcd(
  scenario: CompleteScenario,
  run: { readonly knobs?: Knobs | undefined; readonly members?: number | undefined },
  original: string,
): string | undefined {
  const { machines } = scenario;
  const [name, service] = Object.entries(machines).find(([, each]) => isEtcdService(each)) ?? [];
  if (name === undefined || service === undefined || !isEtcdService(service)) return undefined;
  const { triggeredFaults = false, knobs = {}, ...options } = service.options;
  const { primary } = layoutOf(scenario);
  const { members = primary.members.length } = run;
  const isResized = primary.name === name && members !== primary.members.length;
  if (!triggeredFaults && !isResized && literal(knobs) === literal(run.knobs ?? {})) return undefined;
  const changed = { ...options, knobs: run.knobs, ...(isResized && { members, membersMin: undefined }) };
  const [field] = fieldsOf({ [name]: new Expression(`etcd(${literal(changed)})`) });
  return `machines: { ${Object.keys(machines).length > 1 ? `...${original}.machines, ` : ''}${field} }`;
}
