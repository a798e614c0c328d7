/** Helpers for the tests that depend on the rules of a verdict. */
import type { StructuredMessage } from '../../../sim/base/message.ts';
import type { Verdict } from '../../../sim/trace/run_info.ts';

/** Returns the undecided checks of a run that has no violation, each as its id and its reason. */
export function undecidedIn({ checks, violations }: Pick<Verdict, 'checks' | 'violations'>) {
  const undecided = violations.length > 0 ? [] : checks.filter(({ status }) => status === 'unknown');
  return undecided.map(({ id, detail }) => {
    const { messageId, fields } = detail as StructuredMessage;
    if (messageId !== 'verdict/at-line') return { id, ...(detail as StructuredMessage) };
    const { reason, ...location } = fields;
    return { id, ...(reason as StructuredMessage), location };
  });
}

/** Returns the first reason why a run has not passed: a violation, or else an undecided check. */
export const firstProblemIn = (verdict: Pick<Verdict, 'checks' | 'violations'>) =>
  verdict.violations[0] ?? undecidedIn(verdict)[0];

/** The fields of a scenario whose closures record what they see, to which a baseline would add. */
export const withoutBaseline: object = { rejectsVacuousPass: false };
