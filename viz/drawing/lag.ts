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

/** A lane's height stands for at least this many entries, so that a normal lag of one or two looks small. */
const laneEntriesMin = 10;
/** The space above the highest lag, for the labels. */
const labelHeight = 13;
/** A smaller area, in pixels, could not be read, and is left out. */
const readable = { width: 24, height: 6 };
const lieHeight = 4;

/** A stretch of one kind of lag on one lane. */
interface LagArea extends Episode {
  readonly row: Row;
  readonly kind: LagKind;
  /** The lag in each pixel column of the frame. */
  readonly lags: Float32Array;
  /** The height of one entry, in pixels. */
  scale: number;
}

const areasOfFrame = new WeakMap<Frame, readonly LagArea[]>();

/** Returns the areas that are large enough to read. A kind counts only where it exceeds those before it. */
function lagAreas(frame: Frame): readonly LagArea[] {
  const known = areasOfFrame.get(frame);
  if (known !== undefined) return known;
  const wide = frame.rows.list.flatMap((row) => {
    const lag = frame.model.lags.get(row.lane.id);
    if (lag === undefined) return [];
    const covered = new Float32Array(Math.ceil(frame.width));
    return lagKinds.flatMap((kind) => {
      const lags = lastingLags(lag[kind], frame.window.startNs, frame.nsPerPixel, covered.length).map(
        (entries, x) => (entries > (covered[x] as number) ? (covered[x] = entries) : 0),
      );
      return episodesOf(lags)
        .filter(({ start, end }) => end - start >= readable.width)
        .map((episode): LagArea => ({ ...episode, row, kind, lags, scale: 0 }));
    });
  });
  const laneEntries = Math.max(laneEntriesMin, ...wide.map(peakOf));
  for (const area of wide) area.scale = (area.row.height - labelHeight - 3) / laneEntries;
  const areas = wide.filter((area) => peakOf(area) * area.scale >= readable.height);
  areasOfFrame.set(frame, areas);
  return areas;
}

const peakOf = ({ lags, peak }: LagArea): number => lags[peak] as number;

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
  // The areas are opaque, the highest at the back, so that no colours mix.
  for (const { row, kind, lags, scale, start, end } of lagAreas(frame).toReversed()) {
    frame.drawn.add(`${kind}Lag`);
    const base = row.y + row.height - 1;
    let y = base;
    context.beginPath();
    context.moveTo(start, y);
    for (let x = start; x <= end; x++) {
      const next = x === end ? base : base - Math.max(1.5, (lags[x] as number) * scale);
      if (next === y) continue;
      context.lineTo(x, y);
      context.lineTo(x, (y = next));
    }
    const color = lagColor(palette, kind);
    for (const fill of [palette.background, alpha(color, kind === 'log' ? 0.35 : 0.2)]) {
      context.fillStyle = fill;
      context.fill();
    }
    Object.assign(context, { strokeStyle: color, lineWidth: 1 });
    // The dashes tell the kinds apart without colour.
    context.setLineDash({ log: [], disk: [4, 2], applied: [1, 2] }[kind]);
    context.stroke();
    context.setLineDash([]);
  }
}

/** A label at the top of a lane. It goes to the right of `x` if there is room, and otherwise to its left. */
interface Label {
  readonly x: number;
  readonly text: string;
  readonly color: string;
  /** Whether to try the left first. */
  readonly isBefore?: boolean;
  /** The loss that it marks. */
  readonly loss?: EntryLoss;
}

/** The x ranges of the marks and labels of the losses that a frame has drawn. */
const lossesOfFrame = new WeakMap<Frame, { loss: EntryLoss; left: number; right: number }[]>();

/** Returns the loss whose mark or label is at a position of a lane. */
export function lossAt(frame: Frame, row: Row, x: number, y: number): EntryLoss | undefined {
  if (y > row.y + labelHeight) return undefined;
  return lossesOfFrame
    .get(frame)
    ?.find(({ loss, left, right }) => loss.lane === row.lane.id && x >= left && x <= right)?.loss;
}

/** Marks the losses, installed snapshots and lying disks, and labels them and the highest lags. */
export function drawLogMarks(frame: Frame): void {
  lossesOfFrame.set(frame, []);
  for (const row of frame.rows.list) {
    if (!frame.model.lives.has(row.lane.id)) continue;
    const slots = new LabelSlots();
    const marks = [...markLosses(frame, row), ...markSnapshots(frame, row)];
    for (const { x } of marks) slots.take(x - 4, 8, 0);
    for (const label of [...marks, ...lagLabels(frame, row), ...markLies(frame, row)])
      drawLabel(frame, row, label, slots);
  }
}

function drawLabel(
  frame: Frame,
  row: Row,
  { x, text, color, isBefore, loss }: Label,
  slots: LabelSlots,
): void {
  const { context, palette } = frame;
  const labelFont = font(11, 600);
  const width = textWidth(context, labelFont, text);
  const places = isBefore === true ? [x - width - 9, x + 8] : [x + 8, x - width - 9];
  const left = places.find((each) => each >= 0 && each + width <= frame.width && slots.take(each, width, 3));
  const range = { left: Math.min(x - 5, left ?? x), right: Math.max(x + 5, (left ?? -Infinity) + width) };
  if (loss !== undefined) lossesOfFrame.get(frame)?.push({ loss, ...range });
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
    return { x, color, text: describeLoss(loss), loss };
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
  return lagAreas(frame)
    .filter((area) => area.row === row && peakOf(area) > 1)
    .sort((a, b) => peakOf(b) - peakOf(a))
    .map((area) => ({
      x: area.peak,
      color: frame.palette.muted,
      text: describeLag(area.kind, peakOf(area)),
      isBefore: true,
    }));
}
