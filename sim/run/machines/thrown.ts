/** Classifies the errors that JavaScript code throws, and describes a workload's failed assertion. */
import type { LaneId } from '../../base/lane.ts';
import { type StructuredMessage, verbatim } from '../../base/message.ts';
import { dataText } from '../../checkers/linearizability/model.ts';
import { Kind } from '../../trace/kinds.ts';
import { withoutColours } from '../../trace/log_formats.ts';
import type { Property } from '../../trace/violation.ts';
import { locate } from '../world/location.ts';
import type { World } from '../world/world.ts';
import { about } from '../../trace/subject.ts';

/** Violated by a workload whose `assert` or `expect` fails. */
export const assertionsHold: Property = {
  id: 'workload/assertion',
  scope: 'workload',
  guarantee: "The workload's assertions hold.",
};

const bugNames = ['TypeError', 'RangeError', 'ReferenceError', 'SyntaxError', 'AssertionError'];
const diffLinesMax = 60;

/** Whether an error comes from a bug in the code. The TypeErrors of `fetch` wrap another, and do not. */
export function isBug(error: Pick<Error, 'name'>): boolean {
  return bugNames.includes(error.name) && !('cause' in error);
}

/** Returns the lines of a failed assertion of Node, Chai or Jest. Undefined for any other error. */
export function assertionOf(error: Pick<Error, 'name' | 'message'>): string[] | undefined {
  if (error.name !== 'AssertionError' && !('matcherResult' in error)) return undefined;
  const lines = withoutColours(error.message).split('\n').filter(Boolean);
  const { actual, expected } = error as { readonly actual?: unknown; readonly expected?: unknown };
  // Chai's message has no diff, and nor has a message that the user wrote.
  if (lines.length > 1 || expected === undefined || expected === true) return lines;
  return [...lines, '+ actual - expected', `+ ${dataText(actual)}`, `- ${dataText(expected)}`];
}

/** Returns the failed assertion for a phase of a workload that has returned false. */
export function returnedFalse(phase: string): Error {
  return Object.assign(new Error(`\`${phase}\` returned false`), { name: 'AssertionError' });
}

/** Returns the further lines of an error's message, such as a diff, as a violation's details. */
export function detailsOf(lines: readonly string[]): StructuredMessage[] {
  return (lines.length > diffLinesMax ? [...lines.slice(0, diffLinesMax), '...'] : lines).map(verbatim);
}

/** Returns the trace events of a client's last two responses. */
export function lastResponsesOf({ trace }: World, lane: LaneId): number[] {
  const evidence: number[] = [];
  for (let event = trace.length - 1; event >= 0 && evidence.length < 2; event--)
    if (trace.kinds[event] === Kind.return && trace.lanes[event] === lane) evidence.unshift(event);
  return evidence;
}

/** Reports the result of `assertionOf` for a client's lane. Its last two responses are the evidence. */
export function reportAssertion(
  world: World,
  lane: LaneId,
  [first = '', ...diff]: readonly string[],
  stack?: string,
): void {
  const fields = { machine: world.nameOf(lane), text: first.replace(/:$/, '') };
  world.report(
    assertionsHold,
    about('workload:assertion').msg(
      'workload/assertion-failed',
      'an assertion of {machine} failed: {text}',
      fields,
    ),
    {
      ...locate(stack),
      details: detailsOf(diff),
      evidence: lastResponsesOf(world, lane),
    },
  );
}
