/**
 * The figures of an explanation, which show the object of a violation in its natural form. A service
 * describes a figure as data, and the report and the terminal each draw it.
 */
import type { StructuredMessage } from '../base/message.ts';

/** A picture that accompanies the steps of an explanation. */
export type Figure = TableFigure | BarsFigure;

/** A grid, such as the members' logs, or a watch's expected and received events. */
export interface TableFigure {
  /** Always `table`. */
  readonly kind: 'table';
  /** The caption. */
  readonly title: StructuredMessage;
  /** The column heads, in groups such as "before" and "after". */
  readonly groups: readonly { readonly title?: StructuredMessage; readonly columns: readonly FigureCell[] }[];
  /** The rows, each with one cell for every column of every group. A marked row is a wrong one. */
  readonly rows: readonly {
    readonly label: StructuredMessage;
    readonly cells: readonly FigureCell[];
    readonly isMarked?: boolean;
  }[];
}

/** A cell or a column head of a table. */
export interface FigureCell {
  /** Its contents. */
  readonly text: StructuredMessage;
  /** Cells with the same number get the same colour, as do the entries of one term. */
  readonly shade?: number;
  /** In a column head: whether the violation is about this column. */
  readonly isMarked?: boolean;
}

/** Intervals of time, such as operations. */
export interface BarsFigure {
  /** Always `bars`. */
  readonly kind: 'bars';
  /** The caption. */
  readonly title: StructuredMessage;
  /** Whether their lengths matter, as those of timers do. By default, the bars show only their order. */
  readonly isToScale?: boolean;
  /** The bars. One without `endNs` never ends, and a marked one is the wrong one. */
  readonly bars: readonly {
    readonly label: StructuredMessage;
    readonly startNs: number;
    readonly endNs?: number;
    readonly isMarked?: boolean;
  }[];
}

/**
 * Returns the extent of each bar in steps, of which there are `steps` in all. The time that the figure covers
 * is scaled to `resolution` steps. Distinct times are then moved at least one step apart, so that a gap of a
 * microsecond stays visible. A resolution of 1 therefore shows only their order.
 */
export function layOutBars(
  { bars }: BarsFigure,
  resolution: number,
): { steps: number; extents: [start: number, end: number][] } {
  const times = [...new Set(bars.flatMap(({ startNs, endNs = startNs }) => [startNs, endNs]))].sort(
    (a, b) => a - b,
  );
  const stepNs = (Math.max(...times) - Math.min(...times)) / resolution;
  const positions = new Map<number | undefined, number>();
  let steps = 0;
  for (const [at, ns] of times.entries()) {
    if (at > 0) steps += Math.max(1, (ns - (times[at - 1] as number)) / stepNs);
    positions.set(ns, steps);
  }
  // A bar that never ends reaches beyond all others.
  if (bars.some(({ endNs }) => endNs === undefined)) steps += 1;
  return {
    steps: Math.max(1, steps),
    extents: bars.map(({ startNs, endNs }) => [positions.get(startNs) ?? 0, positions.get(endNs) ?? steps]),
  };
}
