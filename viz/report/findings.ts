/** The results of the experiments on a failure. */
import type { CitedStep } from '../../sim/trace/experiments.ts';
import type { Explanation } from '../../sim/trace/explanation.ts';
import { describeExperiments } from '../../sim/trace/summary/experiments_text.ts';
import { type Child, h } from '../drawing/dom.ts';
import { t, translatedMessage } from '../model/text.ts';
import { formatStepTime, shortLabel } from './describe_step.ts';

/** Returns the address of an event in the timeline. */
type EventLink = (event: number) => string;

/**
 * Renders the results, or returns null if there are none. `linkTo` is for a page with the diagram: the time
 * of a step is then a link, and the diagram's steps are not repeated.
 */
export function findingsSection(explanation: Explanation, linkTo?: EventLink): HTMLElement | null {
  const parts = describeExperiments(explanation, linkTo && explanation.steps).flatMap(
    ({ experiment, statement, steps }) => [
      h('p', {}, ...withCode(translatedMessage(statement))),
      ...(steps.length === 0
        ? []
        : [h('ol', { class: `of-${experiment}` }, ...steps.map((step) => citedRow(step, linkTo)))]),
    ],
  );
  if (parts.length === 0) return null;
  const title = t`What replays show`;
  return h(
    'section',
    { class: 'part findings', 'aria-label': title, tabindex: 0 },
    h('h2', {}, title),
    ...parts,
  );
}

/** Sets the text from the first backtick to the last as code, which may have backticks of its own. */
function withCode(text: string): Child[] {
  const [start, end] = [text.indexOf('`'), text.lastIndexOf('`')];
  if (start === end) return [text];
  return [text.slice(0, start), h('code', {}, text.slice(start + 1, end)), text.slice(end + 1)];
}

function citedRow(
  { atNs, actor, receiver, label, source, event }: CitedStep,
  linkTo?: EventLink,
): HTMLElement {
  const time = formatStepTime(atNs);
  const notes = [source && `${source.file}:${source.line}`, event === undefined && t`without the fault`];
  return h(
    'li',
    {},
    event === undefined || linkTo === undefined
      ? h('span', { class: 'quiet' }, time)
      : h('a', { href: linkTo(event), title: t`In the timeline` }, time),
    h(
      'span',
      {},
      h('b', {}, receiver === undefined ? actor : `${actor} \u2192 ${receiver}`),
      ' ',
      h('bdi', {}, shortLabel(label)),
      ' ',
      h('span', { class: 'quiet' }, notes.filter(Boolean).join(', ')),
    ),
  );
}
