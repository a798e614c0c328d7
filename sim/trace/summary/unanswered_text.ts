/** States why the experiments on a failure have no result, for the terminal and the viewer. */
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { ExperimentName, MissingResult } from '../experiments.ts';
import type { Explanation } from '../explanation.ts';

const questions: Record<ExperimentName, StructuredMessage> = {
  losses: msg('experiment/ask-losses', 'Which lost files does the failure need?'),
  window: msg('experiment/ask-window', 'When must the fault land?'),
  condition: msg('experiment/ask-condition', 'Which condition in a program decides the failure?'),
};

const reasons: Record<MissingResult, StructuredMessage> = {
  deferred: msg('experiment/deferred', 'Not tried to the end yet.'),
  outOfBudget: msg('experiment/out-of-budget', 'No result within the most replays that it gets.'),
  inconclusive: msg('experiment/inconclusive', 'The replays found no answer that held up.'),
  notForced: msg(
    'experiment/not-forced',
    'Not tried: it needs a process of its own, which could not repeat the failure or kept dying.',
  ),
};

const names = Object.keys(questions) as ExperimentName[];

/** Returns the experiments that apply to a failure, and have yet to run. */
export function deferredExperiments(explanation: Explanation | undefined): ExperimentName[] {
  return names.filter((name) => explanation?.unanswered?.[name] === 'deferred');
}

/** Returns the question of each experiment that applies and has no result, with the reason for that. */
export function describeUnanswered({
  unanswered = {},
}: Explanation): { readonly question: StructuredMessage; readonly reason: StructuredMessage }[] {
  return names.flatMap((name) => {
    const missing = unanswered[name];
    return missing === undefined ? [] : { question: questions[name], reason: reasons[missing] };
  });
}
