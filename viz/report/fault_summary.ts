/** The report's list of faults, with what replays have shown about the decisive one. */
import { extent, scaleLinear, select, symbol, symbolCircle, symbolTimes } from 'd3';
import { describeControl } from '../../sim/trace/control_text.ts';
import type { Explanation, FaultWindow } from '../../sim/trace/explanation.ts';
import { h, svg } from '../drawing/dom.ts';
import { t, translatedMessage } from '../model/text.ts';
import { describeFaultDuration, formatStepTime, shortLabel } from './describe_step.ts';
import { isCompared } from './rows.ts';

/**
 * Unless the run is minimal, the list has little more than those of the diagram. The timeline has all.
 */
const listedMax = 6;

/** Renders the faults, the first difference from the passing run, and the decisive fault's window. */
export function faultSummary(explanation: Explanation, openWhatIf?: () => void): HTMLElement {
  const { faults, shrunk, passing, window, steps } = explanation;
  const drawn = new Set(steps.flatMap((step) => (step.kind === 'fault' ? [step.fault] : [])));
  const listed = [...faults.entries()]
    .toSorted(([a], [b]) => Number(drawn.has(b)) - Number(drawn.has(a)))
    .slice(0, shrunk?.isMinimal === true ? listedMax : Math.min(listedMax, Math.max(3, drawn.size)))
    .toSorted(([a], [b]) => a - b);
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
  const control = describeControl(explanation);
  const more = faults.length - listed.length;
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
    items.length === 0 ? h('p', {}, t`None: the run fails without any fault.`) : h('ul', {}, ...items),
    more > 0 ? h('p', { class: 'quiet' }, t`and ${more} more`) : null,
    passing === undefined || isCompared(explanation)
      ? null
      : h(
          'p',
          {},
          faults.length > 1
            ? t`Without fault ${passing.withoutFault + 1}, the run passes.`
            : t`Without the fault, the run passes.`,
        ),
    passing?.firstDifference === undefined
      ? null
      : h(
          'p',
          {},
          h('span', { class: 'quiet' }, t`First difference:`, ' '),
          shortLabel(passing.firstDifference.label),
        ),
    control === undefined ? null : h('p', {}, translatedMessage(control)),
    window === undefined
      ? null
      : h('figure', { class: 'fault-window' }, windowCaption(window), windowChart(window)),
  );
}

function windowCaption({ fromNs, toNs, label }: FaultWindow): HTMLElement {
  const [from, to] = [formatStepTime(fromNs), formatStepTime(toNs)];
  const range =
    fromNs === toNs
      ? t`Of the times tried, it fails only with the fault at ${from}`
      : t`Fails with the fault at each time tried from ${from} to ${to}`;
  return h(
    'figcaption',
    { title: translatedMessage(label) },
    range,
    h('span', { class: 'unseen' }, `. ${translatedMessage(label)}`),
  );
}

const chart = { width: 340, height: 36, axisY: 11, margin: 8 };

/** Plots each time at which the fault was tried: a cross if the run failed, and a circle if it passed. */
function windowChart({ trials, fromNs, toNs }: FaultWindow): SVGElement {
  const element = svg('svg', { viewBox: `0 0 ${chart.width} ${chart.height}`, 'aria-hidden': 'true' });
  const [firstNs = fromNs, lastNs = toNs] = extent(trials, ({ atNs }) => atNs);
  const x = scaleLinear([firstNs, lastNs], [chart.margin, chart.width - chart.margin]);
  const root = select(element);
  root.append('path').attr('class', 'window-axis').attr('d', `M0 ${chart.axisY}H${chart.width}`);
  root
    .append('rect')
    .attr('class', 'window-range')
    .attr('x', x(fromNs) - 7)
    .attr('y', chart.axisY - 9)
    .attr('width', x(toNs) - x(fromNs) + 14)
    .attr('height', 18)
    .attr('rx', 9);
  root
    .selectAll('.trial')
    .data(trials.toSorted((a, b) => Number(a.fails) - Number(b.fails)))
    .join('path')
    .attr('class', ({ fails }) => `trial ${fails ? 'fails' : 'passes'}`)
    .attr('transform', ({ atNs }) => `translate(${x(atNs)},${chart.axisY})`)
    .attr('d', ({ fails }) => symbol(fails ? symbolTimes : symbolCircle, 44)());
  root
    .selectAll('text')
    .data([
      { x: 0, anchor: 'start', text: formatStepTime(firstNs) },
      { x: chart.width / 2, anchor: 'middle', text: t`\u00d7 fails   \u25cb passes` },
      { x: chart.width, anchor: 'end', text: formatStepTime(lastNs) },
    ])
    .join('text')
    .attr('x', (label) => label.x)
    .attr('y', chart.height - 3)
    .attr('text-anchor', ({ anchor }) => anchor)
    .text(({ text }) => text);
  return element;
}
