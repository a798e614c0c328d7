/** The report's list of the experiments without a result, and the button that runs the deferred ones. */
import type { Explanation } from '../../sim/trace/explanation.ts';
import { deferredExperiments, describeUnanswered } from '../../sim/trace/summary/unanswered_text.ts';
import { type DebuggedRun, ReplayOutlet, textButton } from './parts.ts';
import { h } from '../drawing/dom.ts';
import { t, translatedMessage } from '../model/text.ts';

/** Renders the section, or returns null if it would be empty. */
export function openQuestions(explanation: Explanation, run: DebuggedRun): HTMLElement | null {
  const questions = describeUnanswered(explanation);
  if (questions.length === 0) return null;
  const isDeferred = deferredExperiments(explanation).length > 0;
  return h(
    'section',
    { class: 'part open-questions' },
    h('h2', {}, t`Open questions`),
    ...questions.map(({ question, reason }) =>
      h('p', {}, translatedMessage(question), ' ', h('span', { class: 'quiet' }, translatedMessage(reason))),
    ),
    isDeferred ? runControl(run) : null,
  );
}

function runControl(run: DebuggedRun): HTMLElement {
  const { replays } = run;
  if (!replays.canReplay) return h('p', {}, h('code', {}, replays.command('show', 'cause')));
  const outlet = new ReplayOutlet<null>(run);
  const start = (): void =>
    outlet.load(
      'cause',
      (stop) => replays.send({ kind: 'cause' }, stop),
      // The server has rewritten the trace, whose steps may have changed too.
      () => (location.reload(), []),
    );
  outlet.set(textButton(t`Run the experiments`, start));
  return outlet.element;
}
