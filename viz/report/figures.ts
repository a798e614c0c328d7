/** Draws the figures of an explanation. Their texts may come from a file, so they only become text nodes. */
import { type BarsFigure, type Figure, layOutBars, type TableFigure } from '../../sim/trace/figure.ts';
import { h } from '../drawing/dom.ts';
import { t } from '../model/text.ts';
import { formatStepTime, shortLabel } from './describe_step.ts';

/** Renders a figure with its caption. */
export function figureOf(figure: Figure): HTMLElement {
  return h(
    'figure',
    { class: 'part report-figure' },
    h('figcaption', {}, shortLabel(figure.title)),
    figure.kind === 'table' ? table(figure) : bars(figure),
  );
}

const marked = (isMarked = false): string => (isMarked ? 'marked' : '');

function table({ groups, rows }: TableFigure): HTMLElement {
  const columns = groups.flatMap((group) =>
    group.columns.map(({ text, isMarked }, at) => ({
      text,
      kinds: `${marked(isMarked)} ${at === 0 ? 'group-start' : ''}`,
    })),
  );
  const titles = groups.map(({ title, columns: { length } }) =>
    h('th', { colspan: length, class: 'group-start' }, title && shortLabel(title)),
  );
  return h(
    'table',
    {},
    h(
      'thead',
      {},
      groups.some(({ title }) => title !== undefined) ? h('tr', {}, h('td', {}), ...titles) : null,
      h(
        'tr',
        {},
        h('td', {}),
        ...columns.map(({ text, kinds }) => h('th', { scope: 'col', class: kinds }, shortLabel(text))),
      ),
    ),
    h(
      'tbody',
      {},
      ...rows.map(({ label, cells, isMarked }) =>
        h(
          'tr',
          { class: marked(isMarked) },
          h('th', { scope: 'row' }, shortLabel(label)),
          ...cells.map(({ text, shade }, at) =>
            h(
              'td',
              {
                class: `${columns[at]?.kinds ?? ''} ${shade === undefined ? '' : `shade-${shade % 3}`}`,
              },
              shortLabel(text),
            ),
          ),
        ),
      ),
    ),
  );
}

/** Makes the shortest interval about five pixels wide. */
const barResolution = 60;

function bars(figure: BarsFigure): HTMLElement {
  const { steps, extents } = layOutBars(figure, figure.isToScale === true ? barResolution : 1);
  const items = figure.bars.map(({ label, startNs, endNs, isMarked }, at) => {
    const [start = 0, end = 0] = extents[at] ?? [];
    const times = [...new Set([startNs, endNs ?? startNs].map(formatStepTime))].join(' \u2013 ');
    return h(
      'li',
      { class: marked(isMarked) },
      h('span', {}, isMarked === true ? '\u2717 ' : null, shortLabel(label)),
      h('span', { class: 'quiet' }, endNs === undefined ? t`from ${times}` : times),
      h('i', { style: `margin-left: ${(99 * start) / steps}%; width: ${(99 * (end - start)) / steps}%` }),
    );
  });
  const scale =
    figure.isToScale === true
      ? t`The bars are to scale, but very short intervals are widened.`
      : t`In order, not to scale.`;
  const note = h('p', { class: 'quiet' }, scale);
  return h('div', {}, h('ul', { class: 'figure-bars' }, ...items), note);
}
