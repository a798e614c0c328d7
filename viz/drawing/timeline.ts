/** The timeline component. */
import { axisTop, type ScaleLinear, scaleLinear, select, type Selection } from 'd3';
import { isMachine } from '../../sim/base/lane.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import { formatVirtualTime } from '../../sim/base/format_values.ts';
import { describeGap, describeRole } from '../model/describe_event.ts';
import { spanAt } from '../model/members.ts';
import { messagesTouching } from '../model/messages.ts';
import { logLane } from '../model/logs.ts';
import type { Operation } from '../model/operations.ts';
import { t, tickText } from '../model/text.ts';
import { yieldToBrowser } from '../model/load_protocol.ts';
import { h, svg } from './dom.ts';
import { detailFor, type Frame, manyEvents, xOf } from './frame.ts';
import { describeScale } from './charts.ts';
import { drawFrame, drawInSteps } from './layers.ts';
import { arrowLine } from './messages.ts';
import type { Pen } from './pen.ts';
import { hasChartsAt, layOutRows, operationBarHeight, type Row, type Rows, rowsOfRun } from './rows.ts';
import type { Session } from './session.ts';
import { palettes, type Theme } from './theme.ts';
import { isEtcdMember } from '../model/lanes.ts';

export const axisHeight = 30;
/** A lower lane has no room for its state below its name. */
const twoLinesHeight = 34;
/**
 * The first frame of a run with at least `manyEvents` events is drawn in slices of this many milliseconds, so
 * that the browser stays responsive.
 */
const pieceMs = 8;

/**
 * Shows the lanes over time. Events are drawn on a canvas. The axis, cursor and selection are SVG. The lane
 * names are in the gutter, a column on the left.
 */
export class Timeline {
  readonly element: HTMLElement;
  readonly overlay: SVGSVGElement;
  scrollY = 0;
  rows: Rows;
  width = 0;
  height = 0;
  frame: Frame | null = null;
  private readonly canvas = h('canvas', { class: 'lanes' });
  private readonly moment = h('div', { class: 'gutter-moment' });
  private readonly gutter = h('div', { class: 'gutter' }, this.moment);
  private readonly axis: Selection<SVGGElement, unknown, null, undefined>;
  private readonly session: Session;
  private readonly theme: Pick<Theme, 'name' | 'onChange'>;
  private readonly rowsOf: typeof rowsOfRun;
  private hasCharts = true;
  private painted = false;
  private requested: 'nothing' | 'overlay' | 'all' = 'nothing';

  /** `rowsOf` divides the height among the lanes. */
  constructor(session: Session, theme: Pick<Theme, 'name' | 'onChange'>, rowsOf = rowsOfRun) {
    this.rowsOf = rowsOf;
    this.session = session;
    this.theme = theme;
    this.rows = layOutRows(session.model.info.lanes, 600);
    this.overlay = svg('svg', { class: 'overlay', 'aria-hidden': 'true' }) as SVGSVGElement;
    const axisSvg = svg('svg', { class: 'axis', 'aria-hidden': 'true' }, svg('g', {}));
    this.axis = select(axisSvg.firstChild as SVGGElement);
    const stage = h('div', {
      class: 'stage',
      tabindex: 0,
      role: 'application',
      'aria-label': t`Timeline. Arrow keys move, plus and minus zoom, question mark lists all keys.`,
    });
    stage.append(axisSvg, this.canvas, this.overlay);
    this.element = h('div', { class: 'timeline' }, this.gutter, stage);
    session.onChange((change) => {
      // Playback selects on every lane in turn, which would make the lanes jump.
      if ((change === 'selection' || change === 'violation') && session.playheadNs < 0)
        this.revealSelection();
      if (change === 'lanes') this.resize();
      else if (change === 'cursor' || change === 'playhead') this.requestOverlay();
      // A live run gets its charts with its first message.
      else if (change === 'model' || (change === 'window' && this.hasCharts !== this.needsCharts))
        this.layOut();
      else if (change !== 'search' && change !== 'table' && change !== 'drawn') this.request();
    });
    // Redraw synchronously, because printing does not wait for an animation frame.
    theme.onChange(() => this.draw());
    new ResizeObserver(() => this.resize()).observe(stage);
  }

  get stage(): HTMLElement {
    return this.overlay.parentElement as HTMLElement;
  }

  /** Schedules a redraw for the next animation frame. Repeated calls are coalesced. */
  request(): void {
    this.requestPart('all');
  }

  /** Like `request`, but redraws only the overlay (cursor, playhead and selection) and the lane labels. */
  requestOverlay(): void {
    if (this.requested !== 'all') this.requestPart('overlay');
  }

  private requestPart(part: 'overlay' | 'all'): void {
    const pending = this.requested !== 'nothing';
    this.requested = part;
    if (pending) return;
    requestAnimationFrame(() => {
      const wanted = this.requested;
      this.requested = 'nothing';
      if (wanted === 'all') this.draw();
      else this.drawOverlay();
    });
  }

  scrollBy(pixels: number): void {
    const most = Math.max(0, this.rows.height - this.height);
    this.scrollY = Math.min(most, Math.max(0, this.scrollY + pixels));
    this.request();
  }

  /** Scrolls as little as possible to bring the lane of the selected event into view. */
  private revealSelection(): void {
    const { model, selected } = this.session;
    const row = selectedRow({ model, selected, rows: this.rows });
    if (row === undefined || this.height === 0) return;
    // If the lane is higher than the viewport, show its middle.
    const half = Math.min(row.height, this.height) / 2;
    const [above, below] = [row.center - half - this.scrollY, row.center + half - this.scrollY - this.height];
    this.scrollBy(above < 0 ? above : Math.max(0, Math.ceil(below)));
  }

  private resize(): void {
    const { stage } = this;
    this.width = Math.max(50, stage.clientWidth);
    this.height = Math.max(50, stage.clientHeight - axisHeight);
    const ratio = Math.min(2, devicePixelRatio || 1);
    this.canvas.width = Math.round(this.width * ratio);
    this.canvas.height = Math.round(this.height * ratio);
    for (const { style } of [this.canvas, this.overlay])
      Object.assign(style, { width: `${this.width}px`, height: `${this.height}px` });
    this.layOut();
    this.revealSelection();
    this.session.emit('size');
  }

  private get needsCharts(): boolean {
    const { model, window } = this.session;
    return hasChartsAt(model, window.endNs - window.startNs);
  }

  private layOut(): void {
    const { model, lowerLanes: shown } = this.session;
    this.hasCharts = this.needsCharts;
    this.rows = this.rowsOf(model, this.height, shown, this.hasCharts);
    this.scrollBy(0);
  }

  private draw(): void {
    const context = this.canvas.getContext('2d', { alpha: false });
    if (this.width === 0 || context === null) return;
    const { window } = this.session;
    const scale = scaleLinear([window.startNs, window.endNs], [0, this.width]);
    const ticks = scale.ticks(Math.max(3, Math.floor(this.width / 110)));
    this.frame = this.makeFrame(
      context,
      ticks.map((tick) => scale(tick)),
    );
    this.drawAxis(scale, ticks);
    this.drawOverlay();
    if (!this.painted && this.session.model.trace.length >= manyEvents) void this.drawInPieces(this.frame);
    else {
      drawFrame(this.frame);
      this.markPainted();
    }
  }

  private async drawInPieces(frame: Frame): Promise<void> {
    const steps = drawInSteps(frame, pieceMs);
    do {
      // oxlint-disable-next-line no-await-in-loop
      await yieldToBrowser();
      // A newer frame has replaced this one.
      if (this.frame !== frame) return;
    } while (steps.next().done !== true);
    this.markPainted();
  }

  private markPainted(): void {
    if (!this.painted) performance.mark('detcd painted');
    this.painted = true;
    this.session.emit('drawn');
  }

  private drawOverlay(): void {
    if (this.frame === null) return;
    drawGutter(this.gutter, this.frame, momentNs(this.session), this.session);
    const moment = describeMoment(this.session);
    if (moment !== this.moment.textContent) this.moment.textContent = moment;
    drawOverlay(this.overlay, this.frame, this.session);
  }

  private makeFrame(context: Pen, grid: readonly number[]): Frame {
    const { session } = this;
    const { window, model } = session;
    return {
      context,
      model,
      window,
      rows: this.rows,
      palette: palettes[this.theme.name],
      width: this.width,
      height: this.height,
      scrollY: this.scrollY,
      pixelRatio: this.canvas.width / this.width,
      ...detailFor(model, window),
      grid,
      nsPerPixel: (window.endNs - window.startNs) / this.width,
      selected: session.selected,
      violation: Math.max(0, session.violation),
      operation: session.hoveredOperation >= 0 ? session.hoveredOperation : session.selectedOperation,
      path: session.path,
      cone: session.cone,
      drawn: new Set(),
    };
  }

  private drawAxis(scale: ScaleLinear<number, number>, ticks: readonly number[]): void {
    const step = (ticks[1] ?? 0) - (ticks[0] ?? 0);
    const axis = axisTop<number>(scale)
      .tickValues(ticks)
      .tickSizeOuter(0)
      .tickFormat((tick) => tickText(tick, step));
    this.axis
      .attr('transform', `translate(0,${axisHeight - 1})`)
      .call(axis as unknown as (group: typeof this.axis) => void)
      .selectAll<SVGTextElement, number>('text')
      // Keep the labels at both ends from being clipped.
      .attr('text-anchor', (tick) => anchorAt(scale(tick), this.width));
  }
}

/**
 * Returns the time for which the lane labels show each member's role. In order of preference, that is the
 * cursor's time, the playhead's or the selected event's. Otherwise it is the time on the clock: the start of
 * the window, or its end in a live run.
 */
export function momentNs({ selected, model, cursorNs, playheadNs, window, live }: Session): number {
  if (cursorNs >= 0) return cursorNs;
  if (playheadNs >= 0) return playheadNs;
  if (selected >= 0) return model.trace.timesNs[selected] as number;
  return live ? window.endNs : window.startNs;
}

/** Says which time the machines' states beside the lanes refer to. Returns '' if there is no machine. */
export function describeMoment(session: Session): string {
  return session.model.machines.length === 0
    ? ''
    : t`states at ${(momentNs(session) / 1e9).toFixed(3)}\u00a0s`;
}

function anchorAt(x: number, width: number): string {
  if (x < 24) return 'start';
  return x > width - 24 ? 'end' : 'middle';
}

interface Mark {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

/** Draws the cursor and its time, the playhead, and the outline of the selected event. */
function drawOverlay(
  overlay: SVGSVGElement,
  frame: Frame,
  { cursorNs, playheadNs }: Pick<Session, 'cursorNs' | 'playheadNs'>,
): void {
  const root = select(overlay);
  const cursorX = cursorNs < 0 ? -1 : xOf(frame, cursorNs);
  const cursor = cursorX >= 0 && cursorX <= frame.width ? [cursorX] : [];
  root
    .selectAll<SVGLineElement, number>('line.cursor')
    .data(cursor)
    .join('line')
    .attr('class', 'cursor')
    .attr('x1', (x) => x + 0.5)
    .attr('x2', (x) => x + 0.5)
    .attr('y1', 0)
    .attr('y2', frame.height);
  root
    .selectAll<SVGTextElement, number>('text.cursor')
    .data(cursor)
    .join('text')
    .attr('class', 'cursor')
    .attr('x', (x) => (x > frame.width - 100 ? x - 6 : x + 6))
    .attr('text-anchor', (x) => (x > frame.width - 100 ? 'end' : 'start'))
    .attr('y', frame.height - 6)
    .text((x) => formatVirtualTime(Math.round(frame.window.startNs + x * frame.nsPerPixel)));
  drawPlayhead(overlay, frame, playheadNs);
  const mark = selectionMark(frame);
  root
    .selectAll<SVGRectElement, Mark>('rect.selection')
    .data(mark === null ? [] : [mark])
    .join('rect')
    .attr('class', 'selection')
    .attr('x', (ring) => ring.x)
    .attr('y', (ring) => ring.y)
    .attr('width', (ring) => ring.width)
    .attr('height', (ring) => ring.height)
    .attr('rx', 5);
}

type SelectedEvent = Pick<Frame, 'model' | 'rows' | 'selected'>;

/** Returns the row on which the selected event is drawn. */
function selectedRow(frame: SelectedEvent): Row | undefined {
  const { selected, model } = frame;
  if (selected < 0) return undefined;
  const noted = logLane(model.trace, model.info.lanes, selected);
  const lane = noted < 0 ? (model.trace.lanes[selected] as number) : noted;
  const operation = operationOf(frame);
  return (operation && trackOf(frame, operation)) ?? frame.rows.byLane.get(lane);
}

function selectionMark(frame: Frame): Mark | null {
  const { selected, model } = frame;
  const [row, operation] = [selectedRow(frame), operationOf(frame)];
  if (row === undefined) return null;
  const x = xOf(frame, operation?.startNs ?? (model.trace.timesNs[selected] as number));
  if (operation !== undefined) {
    const height = operationBarHeight(row) + 8;
    const end = xOf(frame, operation.endNs);
    const left = Math.max(-20, x);
    return {
      x: left - 4,
      y: row.center - height / 2 - frame.scrollY,
      width: Math.max(6, Math.min(end, frame.width + 20) - left) + 8,
      height,
    };
  }
  if (x < -20 || x > frame.width + 20) return null;
  const height = row.lane.kind === 'world' ? 20 : Math.min(34, row.height - 4);
  const middle = row.lane.kind === 'world' ? row.y + row.height - 13 : row.center;
  return { x: x - 6, y: middle - height / 2 - frame.scrollY, width: 12, height };
}

/** Returns the row of an operation that is not drawn on its lane: a machine's call, or one grouped by key. */
function trackOf({ model, rows }: SelectedEvent, { invokeEvent }: Operation): Row | undefined {
  const { invokeEvents } = model.operations.columns;
  return rows.list.find(({ track }) => track?.rows.some((row) => invokeEvents[row] === invokeEvent));
}

function operationOf({ model, selected }: SelectedEvent): Operation | undefined {
  return model.trace.kinds[selected] === Kind.invoke || model.trace.kinds[selected] === Kind.return
    ? model.operations.byId(model.trace.arg(selected, 0))
    : undefined;
}

/**
 * During playback, messages in flight are animated only if a typical message's arrow is at least this many
 * pixels wide. Shorter flights would flicker.
 */
const flightPixelsMin = 4;
const dotsMax = 120;

interface Dot {
  readonly x: number;
  readonly y: number;
}

/** Draws the playhead, dims everything after it, and marks the messages in flight. */
function drawPlayhead(overlay: SVGSVGElement, frame: Frame, atNs: number): void {
  const root = select(overlay);
  const x = atNs < 0 ? -1 : xOf(frame, atNs);
  const shown = x >= 0 && x <= frame.width ? [x] : [];
  root
    .selectAll<SVGRectElement, number>('rect.to-come')
    .data(shown)
    .join('rect')
    .attr('class', 'to-come')
    .attr('x', (at) => at)
    .attr('width', (at) => frame.width - at)
    .attr('height', frame.height);
  root
    .selectAll<SVGLineElement, number>('line.playhead')
    .data(shown)
    .join('line')
    .attr('class', 'playhead')
    .attr('x1', (at) => at)
    .attr('x2', (at) => at)
    .attr('y2', frame.height);
  root
    .selectAll<SVGCircleElement, Dot>('circle.on-its-way')
    .data(shown.length === 0 ? [] : inFlight(frame, atNs, x))
    .join('circle')
    .attr('class', 'on-its-way')
    .attr('r', 4)
    .attr('cx', ({ x: cx }) => cx)
    .attr('cy', ({ y }) => y);
}

function inFlight(frame: Frame, atNs: number, x: number): Dot[] {
  const { messages } = frame.model;
  if (frame.detail !== 'messages' || messages.typicalFlightNs / frame.nsPerPixel < flightPixelsMin) return [];
  return messagesTouching(messages, atNs, atNs, dotsMax).flatMap((row) => {
    const line = arrowLine(frame, row);
    if (line === null || x < line.x0 || x > line.x1 || line.x1 === line.x0) return [];
    const y = line.y0 + ((line.y1 - line.y0) * (x - line.x0)) / (line.x1 - line.x0);
    return [{ x, y: y - frame.scrollY }];
  });
}

interface Label {
  readonly element: HTMLElement;
  readonly state: HTMLElement;
  readonly name: string;
  place: string;
  shownState: string;
}

const labels = new WeakMap<HTMLElement, Map<number, Label>>();

/** Updates the lane names and each member's role at `atNs`. */
function drawGutter(gutter: HTMLElement, frame: Frame, atNs: number, session: Session): void {
  const known = labels.get(gutter) ?? new Map<number, Label>();
  labels.set(gutter, known);
  for (const [id, { element, name }] of known) {
    const row = frame.rows.byLane.get(id);
    if (row !== undefined && rowName(row) === name) continue;
    element.remove();
    known.delete(id);
  }
  for (const row of frame.rows.list) {
    let label = known.get(row.lane.id);
    if (label === undefined) {
      const state = h('span', { class: 'lane-state' });
      const name = rowName(row);
      const element = h(
        'div',
        {
          class: `lane-label ${row.chart === undefined ? row.lane.kind : 'of-chart'}`,
          'data-lane': row.lane.id,
        },
        h('span', { class: 'lane-name', title: name }, name),
        state,
      );
      label = { element, state, name, place: '', shownState: '' };
      known.set(row.lane.id, label);
      gutter.append(element);
    }
    const top = row.y - frame.scrollY;
    const hidden = top + row.height < 8 || top > frame.height - 8;
    const state = stateText(frame, row, atNs, session);
    // Write to the DOM only on a change, to avoid a relayout in every frame.
    const place = `${top}/${row.height}/${hidden}`;
    if (place !== label.place) {
      label.place = place;
      label.element.style.top = `${top + 30}px`;
      label.element.style.height = `${row.height}px`;
      label.element.style.visibility = hidden ? 'hidden' : '';
      label.element.classList.toggle('is-low', row.height < twoLinesHeight);
    }
    if (state !== label.shownState) {
      label.shownState = state;
      label.state.textContent = state;
    }
  }
}

export function rowName({ lane }: Row): string {
  return lane.kind === 'world' ? t`faults` : lane.name;
}

/**
 * Describes a machine's role and term at `atNs`, or that it is down or paused. For a chart, it gives the
 * scale. Returns '' for other lanes.
 */
export function stateText(frame: Frame, row: Row, atNs: number, session: Session): string {
  if (row.chart !== undefined) return describeScale(frame, row.chart);
  if (!isMachine(row.lane)) return '';
  const { lives, durationNs } = session.model;
  const life = lives.get(row.lane.id);
  if (life === undefined) return '';
  // A machine that is down or paused until the end of the run still counts as such at the run's last instant.
  const gap = life.gaps.find(
    ({ startNs, endNs }) => startNs <= atNs && (endNs > atNs || endNs >= durationNs),
  );
  if (gap !== undefined) return describeGap(session.model, row.lane.id, gap);
  const span = spanAt(life.roles, Math.min(atNs, durationNs - 1));
  if (span === undefined) return '';
  if (span.term === 0) return describeRole(span);
  return `${describeRole(span)} ${isEtcdMember(row.lane) || row.lane.hasTerms ? 't' : 'e'}${span.term}`;
}
