/** Formats the figures of an explanation for the terminal. */
import { formatShortTime } from '../faults/schedule.ts';
import { type BarsFigure, type Figure, layOutBars, type TableFigure } from '../trace/figure.ts';

/** Formats a figure as its caption and its rows. `>` marks a wrong row, and brackets a marked column. */
export function formatFigure(figure: Figure): string[] {
  const rows = figure.kind === 'table' ? tableLines(figure) : barLines(figure);
  const scale = figure.kind === 'bars' ? ' (in order, not to scale)' : '';
  return [`${figure.title.message}${scale}:`, ...rows.map((row) => row.trimEnd())];
}

const markOf = (isMarked = false): string => (isMarked ? '> ' : '  ');

function tableLines({ groups, rows }: TableFigure): string[] {
  const heads = groups.flatMap(({ columns }) =>
    columns.map(({ text, isMarked }) => (isMarked === true ? `[${text.message}]` : text.message)),
  );
  const widths = heads.map((head, at) =>
    Math.max(head.length, ...rows.map(({ cells }) => cells[at]?.text.message.length ?? 0)),
  );
  const labelWidth = Math.max(0, ...rows.map(({ label }) => label.message.length));
  const grouped = (texts: readonly string[]): string[] => {
    const cells = widths.map((width, at) => (texts[at] ?? '').padEnd(width));
    return groups.map(({ columns }) => cells.splice(0, columns.length).join('  '));
  };
  const line = (mark: string, label: string, parts: readonly string[]): string =>
    `${mark}${label.padEnd(labelWidth)}  ${parts.join('  |  ')}`;
  const titles = grouped([]).map(({ length }, at) => (groups[at]?.title?.message ?? '').padEnd(length));
  return [
    ...(groups.some(({ title }) => title !== undefined) ? [line('  ', '', titles)] : []),
    line('  ', '', grouped(heads)),
    ...rows.map(({ label, cells, isMarked }) =>
      line(markOf(isMarked), label.message, grouped(cells.map(({ text }) => text.message))),
    ),
  ];
}

const stepWidth = 2;

function barLines(figure: BarsFigure): string[] {
  // The labels leave too few columns for a scale.
  const { steps, extents } = layOutBars(figure, 1);
  return figure.bars.map(({ label, startNs, endNs, isMarked }, at) => {
    const [start = 0, end = 0] = extents[at] ?? [];
    const bar =
      start === end ? '|' : `[${'='.repeat((end - start) * stepWidth - 1)}${endNs === undefined ? '>' : ']'}`;
    const times = [...new Set([startNs, endNs ?? startNs])].map(formatShortTime).join(' to ');
    return `${markOf(isMarked)}${(' '.repeat(start * stepWidth) + bar).padEnd(steps * stepWidth + 1)}  ${label.message}, ${times}`;
  });
}
