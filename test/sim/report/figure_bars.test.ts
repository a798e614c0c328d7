import { expect, it } from 'vitest';
import { verbatim } from '../../../sim/base/message.ts';
import { formatFigure } from '../../../sim/report/figure_text.ts';
import { type BarsFigure, layOutBars } from '../../../sim/trace/figure.ts';

const figureOf = (...spans: { startNs: number; endNs?: number }[]): BarsFigure => ({
  kind: 'bars',
  title: verbatim('Timers'),
  bars: spans.map((span) => ({ label: verbatim('timer'), ...span })),
});

it('gives bars lengths in proportion to their durations', () => {
  const figure = figureOf({ startNs: 0, endNs: 15e9 }, { startNs: 19e9, endNs: 30e9 });
  expect(layOutBars(figure, 30).extents.flat()).toEqual([0, 15, 19, 30]);
});

it('keeps a tiny gap visible, and draws an endless bar beyond the others', () => {
  const figure = figureOf({ startNs: 0, endNs: 1e9 }, { startNs: 1e9 + 1 });
  expect(layOutBars(figure, 30).extents.flat().map(Math.round)).toEqual([0, 30, 31, 32]);
});

it('lays out a single instant', () => {
  expect(layOutBars(figureOf({ startNs: 5, endNs: 5 }), 30)).toEqual({ steps: 1, extents: [[0, 0]] });
});

it('says in the terminal that the bars are not to scale', () => {
  expect(formatFigure(figureOf({ startNs: 0, endNs: 1e9 }))[0]).toBe('Timers (in order, not to scale):');
});
