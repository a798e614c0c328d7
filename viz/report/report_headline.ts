/**
 * The top of a report: what went wrong, any injected bug, how to reproduce it, and the folded other
 * violations.
 */
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { headlineOf } from '../../sim/trace/summary/headline.ts';
import type { FailureSummary } from '../../sim/trace/summary/summary.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import { h } from '../drawing/dom.ts';
import { t, translatedMessage } from '../model/text.ts';
import { builtInProfiles } from '../../sim/services/profiles.ts';

/** Renders the top of a report. */
export function reportHeadline({ explanation, input }: RunInfo, failure: FailureSummary): HTMLElement {
  const { id, name, location, headline, details, bugs, others } = failure;
  const reproduce = explanation?.reproduce;
  return h(
    'section',
    { class: 'report-headline', 'aria-label': t`Violation` },
    h('p', { class: 'report-message' }, name === undefined ? '' : `${name}: `, translatedMessage(headline)),
    h(
      'div',
      { class: 'report-facts' },
      h('p', {}, h('code', {}, id), location && ` \u00b7 ${location.file}:${location.line}`),
      bugs.length === 0
        ? null
        : h('p', { class: 'report-bug' }, t`injected bug:`, ' ', h('code', {}, bugs.join(', '))),
      input === undefined ? null : h('p', { class: 'report-input' }, t`input: ${input}`),
      reproduce === undefined
        ? null
        : h('p', { class: 'report-reproduce' }, t`reproduce:`, ' ', h('code', {}, reproduce)),
      furtherViolations(others),
    ),
    ...details
      .filter(({ role }) => role === 'rule' || role === 'beyondLimits')
      .map((rule) => h('p', { class: 'report-rule' }, translatedMessage(rule))),
  );
}

/** Lists the other properties that failed. */
function furtherViolations(others: readonly Violation[]): HTMLElement | null {
  if (others.length === 0) return null;
  const items = others.map((each) =>
    h('li', {}, h('code', {}, each.id), ' ', translatedMessage(headlineOf(each, builtInProfiles) ?? each)),
  );
  return h(
    'details',
    { class: 'report-others' },
    h('summary', {}, t`${others.length} other properties failed`),
    h('ul', {}, ...items),
  );
}
