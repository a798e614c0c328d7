/** The report's list of faults. */
import type { Explanation } from '../../sim/trace/explanation.ts';
import { describeControl } from '../../sim/trace/summary/control_text.ts';
import { h } from '../drawing/dom.ts';
import { t, translatedMessage } from '../model/text.ts';
import { describeFaultDuration, formatStepTime, shortLabel } from './describe_step.ts';

/** Renders the faults, the result of the control run, and the first difference from that run. */
export function faultSummary(explanation: Explanation, openWhatIf?: () => void): HTMLElement {
  const { faults, shrunk, passing, steps } = explanation;
  const drawn = new Set(steps.flatMap((step) => (step.kind === 'fault' ? [step.fault] : [])));
  // A minimal run needs each of its faults. The timeline has those that are left out here.
  const listed = [...faults.entries()].filter(
    ([index]) => shrunk?.isMinimal === true || drawn.has(index) || index === passing?.withoutFault,
  );
  const items = listed.map(([index, fault]) =>
    h(
      'li',
      {},
      faults.length > 1 ? h('span', { class: 'fault-number' }, String(index + 1)) : null,
      h(
        'span',
        {},
        h('b', {}, translatedMessage(fault.label)),
        ' ',
        h(
          'span',
          { class: 'quiet fault-time' },
          `${t`at ${formatStepTime(fault.atNs)}`} ${describeFaultDuration(fault)}`,
        ),
      ),
    ),
  );
  const more = faults.length - listed.length;
  const control = describeControl(explanation);
  return h(
    'section',
    { class: 'part fault-summary' },
    h(
      'h2',
      {},
      t`Faults`,
      shrunk === undefined || shrunk.faultsBefore <= faults.length
        ? null
        : h('span', { class: 'quiet' }, ' ', t`shrunk from ${shrunk.faultsBefore}`),
      openWhatIf && faults.length > 0
        ? h('button', { type: 'button', class: 'to-what-if', onclick: openWhatIf }, t`What if`, ' \u2026')
        : null,
    ),
    faults.length === 0 ? h('p', {}, t`None: the run fails without any fault.`) : h('ul', {}, ...items),
    more > 0 ? h('p', { class: 'quiet' }, t`Faults that no step uses: ${more}`) : null,
    control === undefined ? null : h('p', {}, translatedMessage(control)),
    passing?.firstDifference === undefined
      ? null
      : h(
          'p',
          {},
          h('span', { class: 'quiet' }, t`First difference:`, ' '),
          shortLabel(passing.firstDifference.label),
        ),
  );
}
