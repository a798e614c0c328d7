/**
 * The top of a report: what went wrong, any injected bug, how to reproduce it, and the folded other
 * violations.
 */
import { type StructuredMessage, verbatimText } from '../../sim/base/message.ts';
import type { Explanation } from '../../sim/trace/explanation.ts';
import { headlineOf } from '../../sim/trace/headline.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import type { Violation } from '../../sim/trace/violation.ts';
import { h } from '../drawing/dom.ts';
import { t, translatedMessage } from '../model/text.ts';

/** Renders the top of a report. Without a `headline`, it leads with the violation's message. */
export function reportHeadline(
  { verdict, options, input }: RunInfo,
  explanation: Explanation,
  headline: StructuredMessage | undefined,
): HTMLElement {
  const { violation, reproduce } = explanation;
  const { id, name = '', location } = violation;
  // The message of a property that the user named may say no more than that it returned false.
  const needsName = !(verbatimText(violation) ?? '').includes(name);
  return h(
    'section',
    { class: 'report-headline', 'aria-label': t`Violation` },
    h(
      'p',
      { class: 'report-message' },
      needsName ? `${name}: ` : '',
      translatedMessage(headline ?? violation),
    ),
    h(
      'div',
      { class: 'report-facts' },
      h('p', {}, h('code', {}, id), location && ` \u00b7 ${location.file}:${location.line}`),
      options.bugs.length === 0
        ? null
        : h('p', { class: 'report-bug' }, t`injected bug:`, ' ', h('code', {}, options.bugs.join(', '))),
      input === undefined ? null : h('p', { class: 'report-input' }, t`input: ${input}`),
      reproduce === undefined
        ? null
        : h('p', { class: 'report-reproduce' }, t`reproduce:`, ' ', h('code', {}, reproduce)),
      furtherViolations(verdict.violations),
    ),
    ...violation.details
      .filter(({ role }) => role === 'rule' || role === 'beyondLimits')
      .map((rule) => h('p', { class: 'report-rule' }, translatedMessage(rule))),
  );
}

/** Lists the first violation of each property among the later ones. */
function furtherViolations(all: readonly Violation[]): HTMLElement | null {
  const others = all.slice(1);
  if (others.length === 0) return null;
  const items = others
    .filter(({ id }, at) => others.findIndex((each) => each.id === id) === at)
    .map((each) => h('li', {}, h('code', {}, each.id), ' ', translatedMessage(headlineOf(each) ?? each)));
  return h(
    'details',
    { class: 'report-others' },
    h('summary', {}, t`${others.length} more violations`),
    h('ul', {}, ...items),
  );
}
