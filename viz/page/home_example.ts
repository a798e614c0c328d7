/**
 * The start page's failing test: the tutorial's billing test, next to the explanation that detcd gave for it.
 * A Node program cannot run in a browser, so home_example.json is a recording.
 * test/sim/report/readme_example.long.test.ts keeps it current.
 */
import type { Explanation, Step } from '../../sim/trace/explanation.ts';
import { h, replaceChildren } from '../drawing/dom.ts';
import { t, translatedMessage } from '../model/text.ts';
import { SequenceDiagram } from '../report/sequence_diagram.ts';
import { stepDetails } from '../report/step_details.ts';
import recording from './home_example.json?raw';

/** The contents of home_example.json. */
export interface HomeExample {
  /** The source of the test. */
  readonly test: string;
  readonly explanation: Explanation;
}

/** Renders the section. `links` go below the test. */
export function exampleSection(links: readonly HTMLElement[]): HTMLElement {
  const { test, explanation } = JSON.parse(recording) as HomeExample;
  const details = h('section', { class: 'step-details', 'aria-label': t`Selected step`, tabindex: 0 });
  const diagram = new SequenceDiagram(explanation, [], (step: Step, row) => {
    replaceChildren(details, ...stepDetails(explanation, step, null));
    row.append(details);
  });
  diagram.mark(explanation.steps.at(-1) as Step);
  return h(
    'section',
    { class: 'home-example', 'aria-labelledby': 'example-title' },
    h(
      'div',
      {},
      h('h2', { id: 'example-title' }, t`A failing test that explains itself`),
      h(
        'p',
        {},
        t`Three copies of a billing service share an etcd lock. The service is ordinary Node code, and the test runs in vitest. Each seed injects other faults.`,
      ),
      h('pre', {}, h('code', {}, test)),
      h(
        'p',
        {},
        t`detcd shrinks the failing run to the one fault that matters. A worker crashes right after it charges, its lease expires, and the invoice is charged again.`,
      ),
      h('nav', { class: 'more-links', 'aria-label': t`Tutorials` }, ...links),
    ),
    h(
      'div',
      { class: 'home-report' },
      h(
        'p',
        { class: 'home-verdict' },
        h('span', { class: 'report-verdict' }, t`Failed`),
        h('strong', {}, translatedMessage(explanation.violation)),
        h('span', { class: 'report-seed' }, t`seed ${explanation.seed}`),
      ),
      diagram.element,
    ),
  );
}
