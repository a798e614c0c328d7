/**
 * The first page of a failing run that has an explanation. It answers three questions on one screen:
 *
 *     what failed       the test, its seed, the violation's headline and the command that reproduces it
 *     what led to it    the sequence diagram, next to the nearest passing run
 *     why               what replays show, the faults, and the selected step's source and messages
 *
 * Its links to the timeline are ordinary links, so the browser's Back button returns to the report.
 */
import { summaryOf } from '../../sim/trace/summary/summary.ts';
import type { Explanation, Step } from '../../sim/trace/explanation.ts';
import type { VerdictName } from '../../sim/trace/run_info.ts';
import type { DebuggerDock } from '../debugger/dock.ts';
import { button, h, replaceChildren } from '../drawing/dom.ts';
import { type TimeWindow, windowAround } from '../drawing/frame.ts';
import type { Theme } from '../drawing/theme.ts';
import { type AddressedView, pageAddress } from '../model/address.ts';
import type { RunModel } from '../model/run_model.ts';
import { t } from '../model/text.ts';
import { languageSwitch, logo } from './header.ts';
import { timelineLink } from './link.ts';
import { faultSummary } from '../report/fault_summary.ts';
import { figureOf } from '../report/figures.ts';
import { findingsSection } from '../report/findings.ts';
import { openQuestions } from '../debugger/open_questions.ts';
import { reportHeadline } from '../report/report_headline.ts';
import { diagramOf, firstSelection, statesAtViolation, windowOfSteps } from '../report/rows.ts';
import { SequenceDiagram } from '../report/sequence_diagram.ts';
import { stepDetails } from '../report/step_details.ts';
import { builtInProfiles } from '../../sim/services/profiles.ts';

/** Below this width the page is one column, as in style/report.css. */
const narrow = '(width < 1000px)';

/** Builds the report of a run. Its view is the selected step. */
export function reportPage(
  model: RunModel,
  explained: Explanation,
  theme: Theme,
  dock: DebuggerDock | null,
  share: () => void,
): { readonly element: HTMLElement; readonly view: AddressedView } {
  const { failure } = summaryOf(model.info, builtInProfiles);
  const explanation = diagramOf(explained, failure);
  const fitted = windowOfSteps(explanation, model);
  const addressOf = (event: number, around = fitted): string => {
    const eventNs = model.trace.timesNs[event] ?? fitted.startNs;
    const { startNs, endNs } = around;
    const isInside = eventNs >= startNs && eventNs <= endNs;
    const window = isInside ? around : windowAround(eventNs, eventNs, model.durationNs, endNs - startNs);
    return timelineLink(new URL(location.href), window, event);
  };
  const linkTo = ({ events: [event] }: Step): HTMLElement | null =>
    event === undefined ? null : h('a', { href: addressOf(event) }, t`In the timeline`);
  const details = h('section', { class: 'step-details', 'aria-label': t`Selected step`, tabindex: 0 });
  const side = h(
    'div',
    { class: 'report-side' },
    ...(explanation.figures ?? []).map(figureOf),
    faultSummary(explanation, dock?.run.replays.canReplay ? () => dock.openWhatIf() : undefined),
    dock && openQuestions(explanation, dock.run),
    details,
  );
  const steps = [...explanation.steps, ...(explanation.passing?.steps ?? [])];
  const first = firstSelection(explanation);
  let selected = first;
  const show = (step: Step): void => {
    if (step !== selected) pageAddress.update();
    selected = step;
    replaceChildren(details, ...stepDetails(explanation, step, linkTo(step)));
    details.scrollTop = 0;
  };
  const diagram = new SequenceDiagram(explanation, statesAtViolation(model, explanation), (step, row) => {
    show(step);
    // The trace of the passing run is not kept.
    if (explanation.steps.includes(step)) dock?.followStep(step);
    // In one column, the details would be out of sight below the diagram.
    (matchMedia(narrow).matches ? row : side).append(details);
    details.scrollIntoView({ block: 'nearest' });
  });
  if (first !== undefined) {
    diagram.mark(first);
    show(first);
    dock?.followStep(first);
  }
  const { opens, closes } = explanation.experiments?.window ?? {};
  const aroundFault = opens && closes && windowAround(opens.atNs, closes.atNs, model.durationNs, 2_000_000);
  const findings = findingsSection(explanation, (event) => addressOf(event, aroundFault));
  const follow = (event: number): void => {
    const step = explanation.steps.find(({ kind, events }) => kind !== 'violation' && events.includes(event));
    if (step === undefined) return;
    diagram.mark(step);
    show(step);
  };
  dock?.attach(follow, () =>
    [diagram.element, findings].every((part) => !part || part.scrollHeight <= part.clientHeight + 1),
  );
  const view: AddressedView = {
    read: () => ({
      row: selected === undefined || selected === first ? null : String(steps.indexOf(selected) + 1),
    }),
    restore: (params) => {
      const step = steps[(pageAddress.valuesOf(params).whole('row', 1, steps.length) ?? 0) - 1];
      if (step !== undefined) diagram.choose(step);
    },
  };
  const element = h(
    'div',
    { class: 'report' },
    reportTop({ outcome: 'failed', name: explanation.test, seed: explanation.seed }, fitted, theme, share),
    h('main', {}, failure ? reportHeadline(model.info, failure) : null, findings, diagram.element, side),
    dock?.element,
  );
  return { element, view };
}

/** Builds the bar at the top of a report. Its link opens the timeline on `window`. */
export function reportTop(
  { outcome, name, seed }: { readonly outcome: VerdictName; readonly name: string; readonly seed: string },
  window: TimeWindow,
  theme: Theme,
  share?: () => void,
): HTMLElement {
  const label = { failed: t`Failed`, passed: t`passed`, inconclusive: t`inconclusive` }[outcome];
  return h(
    'header',
    { class: 'report-top' },
    logo(),
    h('span', { class: `report-verdict ${outcome}` }, label),
    h('h1', {}, name),
    h('span', { class: 'report-seed' }, t`seed ${seed}`),
    h(
      'div',
      { class: 'buttons' },
      h('a', { class: 'to-timeline', href: timelineLink(new URL(location.href), window) }, t`Full timeline`),
      share && button(t`Share`, t`Share the steps: a link, or a figure for your page`, share),
      languageSwitch(),
      button('\u25d0', t`Light or dark`, () => theme.toggle()),
    ),
  );
}
