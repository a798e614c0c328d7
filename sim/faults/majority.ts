/**
 * `checkMajority`, which makes the recovery phase start with only a majority of a group
 * (sim/run/phases/majority.ts). It is an entry of the fault schedule, so replays, shrunk runs, stored
 * failures and exported tests keep it, and the shrinker removes it from a failure that does not need it.
 */
import * as z from 'zod';
import { msg, type StructuredMessage } from '../base/message.ts';
import { fault, faultLabel, type VerbHost } from './fault.ts';
import { checkArguments } from './fields.ts';
import { type MinorityState, stateDescriptions } from './minority_state.ts';

const fields = { group: z.string(), minority: z.enum(Object.keys(stateDescriptions) as MinorityState[]) };

function describe(action: { readonly group: string; readonly minority: MinorityState }): StructuredMessage {
  return msg('fault/check-majority', 'start the recovery with a minority of {group} {state}', {
    group: action.group,
    state: stateDescriptions[action.minority],
  });
}

export const checkMajority = fault(
  'checkMajority',
  fields,
)({
  does: 'makes the recovery phase first repair only a majority of `group`, which must serve. `minority` is the state of the other members meanwhile',
  family: null,
  whyNotDrawn: null,
  findProblem: ({ groups }, { group }) =>
    groups.has(group)
      ? undefined
      : `\`machines\` has no group "${group}": use ${[...groups.keys()].join(', ')}.`,
  // The recovery phase reads the entry from the schedule.
  apply: () => undefined,
  describe,
  flag: ([action]) => faultLabel(describe(action), msg('fault/check-majority-short', 'majority check')),
  line: ({ group, minority }, literal) => `checkMajority(${literal(group)}, ${literal(minority)})`,
  parameters: { checkMajority: ['group', 'minority'] },
  nemesisMethods: {
    checkMajority(this: VerbHost, group: string, minority: MinorityState = 'down'): void {
      checkArguments('checkMajority', { group, minority }, fields);
      this.inject({ kind: 'checkMajority', group, minority });
    },
  },
});

/** The nemesis method that checks a group's failover. */
export interface MajorityMethods {
  /**
   * Makes the recovery phase first repair only a majority of `group`, which must serve by the deadline.
   * `minority` is the state of the other members meanwhile (default 'down'). It replaces the previous call.
   */
  checkMajority(group: string, minority?: MinorityState): void;
}
