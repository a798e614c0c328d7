/**
 * Draws the state of each member's log on its lane: how far it lags, when its disk lies, which entries it
 * loses and when it installs a snapshot. The data comes from model/lag.ts and sim/trace/facts.
 */
import type { EntryLoss } from '../../sim/trace/facts/losses.ts';
import { describeLag, describeLoss } from '../model/describe_log.ts';
import { type LagKind, lagKinds, lastingLags } from '../model/lag.ts';
import { isOverwrite } from '../model/member_log.ts';
import { Group } from '../model/messages.ts';
import { t } from '../model/text.ts';
import { eventsOf } from '../model/trace.ts';
import { font, type Frame, stretch, xOf } from './frame.ts';
import { addTriangle, hatch, LabelSlots, textWidth } from './pen.ts';
import type { Row } from './rows.ts';
import { alpha, groupColor, type Palette } from './theme.ts';

/** A lag of this many entries or more fills the lane. It keeps the usual lag of one or two entries low. */
const fullLagMin = 10;
/** The space above the highest lag, for the labels. */
const labelHeight = 13;
/** A lag gets a label if it is this wide, in pixels. */
const labelledWidthMin = 24;
const lieHeight = 4;

/** By kind, the lag in each pixel column. The disk and the store have only a lag beyond that of the log. */
type LagColumns = Readonly<Record<LagKind, Float32Array>>;

const columnsOfFrame = new WeakMap<Frame, ReadonlyMap<Row, LagColumns>>();

function lagColumns(frame: Frame): ReadonlyMap<Row, LagColumns> {
  const known = columnsOfFrame.get(frame);
  if (known !== undefined) return known;
  const columns = new Map<Row, LagColumns>();
  for (const row of frame.rows.list) {
    const lag = frame.model.lags.get(row.lane.id);
    if (lag === undefined) continue;
    const sample = (kind: LagKind): Float32Array =>
      lastingLags(lag[kind], frame.window.startNs, frame.nsPerPixel, Math.ceil(frame.width));
    const log = sample('log');
    const beyondLog = (entries: number, x: number): number => (entries > (log[x] as number) ? entries : 0);
    columns.set(row, { log, disk: sample('disk').map(beyondLog), applied: sample('applied').map(beyondLog) });
  }
  columnsOfFrame.set(frame, columns);
  return columns;
}

function lagColor(palette: Palette, kind: LagKind): string {
  return {
    log: groupColor(palette, Group.read),
    disk: palette.cause,
    applied: groupColor(palette, Group.snapshot),
  }[kind];
}

/** A range of pixel columns with a lag, from `start` to before `end`. `peak` is its last highest column. */
interface Episode {
  readonly start: number;
  end: number;
  peak: number;
}

function episodesOf(lags: Float32Array): Episode[] {
  const episodes: Episode[] = [];
  lags.forEach((entries, x) => {
    if (entries === 0) return;
    const last = episodes.at(-1);
    if (last?.end !== x) return void episodes.push({ start: x, end: x + 1, peak: x });
    last.end = x + 1;
    if (entries >= (lags[last.peak] as number)) last.peak = x;
  });
  return episodes;
}

/** Draws each lag as an area that rises from the bottom of the lane. All members share one scale. */
export function drawLags(frame: Frame): void {
  const { context, palette } = frame;
  const columns = lagColumns(frame);
  const all = [...columns.values()].flatMap((each) => Object.values(each));
  const fullLag = Math.max(fullLagMin, ...all.map((lags) => lags.reduce((a, b) => Math.max(a, b), 0)));
  for (const [row, byKind] of columns) {
    const base = row.y + row.height - 1;
    const scale = (row.height - labelHeight - 3) / fullLag;
    for (const kind of lagKinds) {
      const lags = byKind[kind];
      const episodes = episodesOf(lags).filter(({ start, end }) => end - start > 1);
      if (episodes.length === 0) continue;
      frame.drawn.add(`${kind}Lag`);
      context.beginPath();
      for (const { start, end } of episodes) {
        let y = base;
        context.moveTo(start, y);
        for (let x = start; x <= end; x++) {
          const next = x === end ? base : base - Math.max(1.5, (lags[x] as number) * scale);
          if (next === y) continue;
          context.lineTo(x, y);
          context.lineTo(x, (y = next));
        }
      }
      const color = lagColor(palette, kind);
      Object.assign(context, {
        fillStyle: alpha(color, kind === 'log' ? 0.35 : 0.2),
        strokeStyle: color,
        lineWidth: 1,
      });
      context.fill();
      // The dashes tell the kinds apart without colour.
      context.setLineDash({ log: [], disk: [4, 2], applied: [1, 2] }[kind]);
      context.stroke();
      context.setLineDash([]);
    }
  }
}

/** A label at the top of a lane. It goes to the right of `x` if there is room, and otherwise to its left. */
interface Label {
  readonly x: number;
  readonly text: string;
  readonly color: string;
  /** Whether to try the left first. */
  readonly isBefore?: boolean;
}

/** Marks the losses, installed snapshots and lying disks, and labels them and the highest lags. */
export function drawLogMarks(frame: Frame): void {
  for (const row of frame.rows.list) {
    if (!frame.model.lives.has(row.lane.id)) continue;
    const slots = new LabelSlots();
    const marks = [...markLosses(frame, row), ...markSnapshots(frame, row)];
    for (const { x } of marks) slots.take(x - 4, 8, 0);
    for (const label of [...marks, ...lagLabels(frame, row), ...markLies(frame, row)])
      drawLabel(frame, row, label, slots);
  }
}

function drawLabel(frame: Frame, row: Row, { x, text, color, isBefore }: Label, slots: LabelSlots): void {
  const { context, palette } = frame;
  const labelFont = font(10, 600);
  const width = textWidth(context, labelFont, text);
  const places = isBefore === true ? [x - width - 9, x + 8] : [x + 8, x - width - 9];
  const left = places.find((each) => each >= 0 && each + width <= frame.width && slots.take(each, width, 3));
  if (left === undefined) return;
  Object.assign(context, { font: labelFont, textAlign: 'left', textBaseline: 'middle', lineWidth: 3 });
  Object.assign(context, { strokeStyle: palette.background, fillStyle: color });
  context.strokeText(text, left, row.y + labelHeight / 2);
  context.fillText(text, left, row.y + labelHeight / 2);
}

const isVisible = ({ window }: Frame, atNs: number): boolean =>
  atNs >= window.startNs && atNs <= window.endNs;

/** A new leader routinely overwrites entries that were never committed. */
const isRoutine = (loss: EntryLoss): boolean => isOverwrite(loss) && loss.committedCount === 0;

function markLosses(frame: Frame, row: Row): Label[] {
  const { context, palette, model } = frame;
  const losses = (model.losses ?? []).filter(
    ({ lane, atNs }) => lane === row.lane.id && isVisible(frame, atNs),
  );
  const shown = [
    ...losses.filter((loss) => !isRoutine(loss)),
    ...(frame.detail === 'overview' ? [] : losses.filter(isRoutine)),
  ];
  return shown.map((loss) => {
    const [x, color] = [xOf(frame, loss.atNs), isRoutine(loss) ? palette.muted : palette.faultText];
    frame.drawn.add(isRoutine(loss) ? 'overwrittenEntries' : 'lostEntries');
    context.fillStyle = color;
    context.fillRect(x - 4, row.y + 2, 8, 8);
    context.fillRect(x - 0.5, row.y + 2, 1, row.center - row.y - 6);
    context.fillStyle = palette.background;
    context.fillRect(x - 2.5, row.y + 5.25, 5, 1.5);
    return { x, color, text: describeLoss(loss) };
  });
}

function markSnapshots(frame: Frame, row: Row): Label[] {
  const { context, palette } = frame;
  const { trace } = frame.model;
  return [...eventsOf(trace, 'snapshotInstalled')]
    .filter((event) => trace.lanes[event] === row.lane.id && isVisible(frame, trace.timesNs[event] as number))
    .map((event) => {
      const x = xOf(frame, trace.timesNs[event] as number);
      frame.drawn.add('snapshotMark');
      context.fillStyle = groupColor(palette, Group.snapshot);
      context.beginPath();
      addTriangle(context, x, row.y + 5, 4.5);
      context.fill();
      return { x, color: palette.ink, text: t`installs snapshot ${trace.arg(event, 0)}` };
    });
}

function markLies(frame: Frame, row: Row): Label[] {
  const { context, palette, model } = frame;
  return (model.lives.get(row.lane.id)?.lies ?? []).flatMap(({ startNs, endNs }) => {
    const seen = stretch(frame, startNs, endNs);
    if (seen === null) return [];
    frame.drawn.add('lyingDisk');
    for (const fill of [alpha(palette.cause, 0.3), hatch(context, palette.cause, 5, 2, frame.pixelRatio)]) {
      context.fillStyle = fill;
      context.fillRect(seen.x, row.y + row.height - 1 - lieHeight, Math.max(2, seen.width), lieHeight);
    }
    return { x: Math.max(0, seen.x) - 6, color: palette.causeText, text: t`fsync lies` };
  });
}

/** Labels the peak of each wide lag, the highest first. */
function lagLabels(frame: Frame, row: Row): Label[] {
  const columns = lagColumns(frame).get(row);
  if (columns === undefined) return [];
  return lagKinds
    .flatMap((kind) =>
      episodesOf(columns[kind])
        .filter(({ start, end }) => end - start >= labelledWidthMin)
        .map(({ peak }) => ({ kind, x: peak, entries: columns[kind][peak] as number })),
    )
    .filter(({ entries }) => entries > 1)
    .sort((a, b) => b.entries - a.entries)
    .map(({ kind, x, entries }) => ({
      x,
      color: frame.palette.muted,
      text: describeLag(kind, entries),
      isBefore: true,
    }));
}
