/** The first page of a run of tests without machines. It has no diagram, because nothing is distributed. */
import { verdictNameOf } from '../../sim/trace/run_info.ts';
import { factsOf, notesOf } from '../../sim/trace/summary/notes.ts';
import type { DebuggerDock } from '../debugger/dock.ts';
import { h } from '../drawing/dom.ts';
import type { Theme } from '../drawing/theme.ts';
import type { AddressedView } from '../model/address.ts';
import type { RunModel } from '../model/run_model.ts';
import { t, translatedMessage } from '../model/text.ts';
import { noteList } from '../panels/verdict_notes.ts';
import {
  describeTestCounts,
  failureSection,
  stallSection,
  stepSection,
  testSection,
} from '../report/test_sections.ts';
import { reportTop } from './report_page.ts';

/** Builds the report of a test run. It has no state for the address to hold. */
export function testRunPage(
  { info, durationNs }: RunModel,
  theme: Theme,
  dock: DebuggerDock | null,
): { readonly element: HTMLElement; readonly view: AddressedView } {
  const { verdict, explanation, scenario, seed, description } = info;
  const reproduce = explanation?.reproduce;
  const undecided = verdict.checks.filter(({ status }) => status === 'unknown');
  const { checks: _checks, ...facts } = factsOf(info);
  const title = { outcome: verdictNameOf(verdict), name: explanation?.test ?? scenario, seed };
  const headline = h(
    'section',
    { class: 'report-headline' },
    h('p', { class: 'test-counts' }, describeTestCounts(info)),
    h(
      'div',
      { class: 'report-facts' },
      h('p', {}, description),
      reproduce === undefined
        ? null
        : h('p', { class: 'report-reproduce' }, t`reproduce:`, ' ', h('code', {}, reproduce)),
    ),
  );
  const sections = h(
    'div',
    { class: 'test-sections', tabindex: 0 },
    ...undecided.map(({ detail }) => h('p', {}, translatedMessage(detail))),
    ...verdict.violations.slice(0, 1).map(failureSection),
    // Shrinking keeps the first failure, so the stalls follow that.
    stallSection(info),
    stepSection(info),
    ...verdict.violations.slice(1).map(failureSection),
    noteList(notesOf(facts)),
    testSection(info),
  );
  dock?.attach(
    () => undefined,
    () => true,
  );
  const element = h(
    'div',
    { class: 'report test-run' },
    reportTop(title, { startNs: 0, endNs: durationNs }, theme),
    h('main', {}, headline, sections),
    dock?.element,
  );
  return { element, view: { read: () => ({}), restore: () => undefined } };
}
