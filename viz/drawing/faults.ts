/**
 * Draws the fault lane at the top of the timeline. Every fault is a bar from its start to its repair. The
 * lane grows with the number of faults that overlap. If it is still too low, bars merge into a hatched one:
 *
 *     |partition n2 | n1 n3=========|     |crash n1
 *           |3 faults/////////|
 *     '     ' ' '                         '
 *
 * Any other flag has a label only where there is space, and otherwise only its tick at the bottom. The data
 * comes from model/flags.ts.
 */
import type { Flag } from '../model/flags.ts';
import { t, translated, translatedMessage } from '../model/text.ts';
import { eventAlpha, font, type Frame, stretch, xOf } from './frame.ts';
import { firstFitting, hatch, textWidth } from './pen.ts';
import { faultLineHeight, type Row } from './rows.ts';
import { alpha } from './theme.ts';

const size = { height: 16, top: 3, gap: 4, padding: 5, tick: 4, edge: 2 };
/** The most goals, notes and repairs that compete for the space between the bars. */
const labelsMax = 200;

/** A bar or a label on one line of the fault lane. */
interface PlacedFlags {
  /** One flag, or the faults that share a merged bar, in time order. */
  readonly flags: [Flag, ...Flag[]];
  readonly line: number;
  /** The left edge of its bar and its label. */
  readonly x: number;
  barWidth: number;
  text: string;
  /** The width of its bar or its label, whichever is wider. */
  width: number;
}

const marks = { fault: '', violation: '! ', repair: '', goal: '\u2713 ', note: '' } as const;
/** Flags with a lower rank are labelled first. */
const rank = { fault: 1, violation: 2, goal: 3, note: 4, repair: 5 } as const;

const endOf = ({ atNs, fault }: Flag): number => fault?.endNs ?? atNs;

/** Returns the flags in view. An overview has only faults and violations. */
function visibleFlags(frame: Frame): Flag[] {
  const { model, window, detail } = frame;
  const flags = model.flags.map((flag) =>
    flag.occurredNs === undefined ? flag : { ...flag, atNs: flag.occurredNs },
  );
  return flags.filter(
    (flag) =>
      endOf(flag) >= window.startNs &&
      flag.atNs <= window.endNs &&
      (detail === 'messages' ||
        flag.kind === 'fault' ||
        flag.kind === 'violation' ||
        (detail === 'operations' && flag.kind !== 'repair')),
  );
}

/** Whether a flag marks the violation that the banner shows. One bug sets off many others. */
function isShownViolation({ model, violation }: Frame, { kind, description }: Flag): boolean {
  return kind === 'violation' && description === model.info.verdict.violations[violation];
}

function flagFont(flag: Flag): string {
  return font(10.5, flag.kind === 'violation' ? 700 : flag.kind === 'fault' ? 600 : 500);
}

function labelsOf(flags: PlacedFlags['flags']): { readonly long: string; readonly short: string } {
  if (flags.length > 1) return { long: t`${flags.length} faults`, short: `\u00d7${flags.length}` };
  const [flag] = flags;
  const long = marks[flag.kind] + (translatedMessage(flag.description) || translated(flag.label));
  const short = translatedMessage(flag.shortDescription) || translated(flag.short);
  return { long, short: short === '' ? long : marks[flag.kind] + short };
}

function labelWidth({ context }: Frame, flag: Flag, text: string): number {
  return textWidth(context, flagFont(flag), text) + 2 * size.padding;
}

/** Gives each fault a bar. If no line is free, it joins the bar that ends first. */
function layOutBars(frame: Frame, faults: readonly Flag[], lines: readonly number[]): PlacedFlags[] {
  const placed: PlacedFlags[] = [];
  const lastBars: PlacedFlags[] = [];
  const barEnd = (bar?: PlacedFlags): number => (bar === undefined ? -Infinity : bar.x + bar.barWidth);
  const labelEnd = (bar?: PlacedFlags): number =>
    bar === undefined ? -Infinity : bar.x + labelWidth(frame, bar.flags[0], labelsOf(bar.flags).short);
  for (const flag of faults) {
    const x = Math.max(0, Math.min(xOf(frame, flag.atNs), frame.width - size.edge));
    const barWidth = Math.max(size.edge, Math.min(frame.width, xOf(frame, endOf(flag))) - x);
    const free = lines.filter((each) => barEnd(lastBars[each]) <= x);
    const line = free.find((each) => labelEnd(lastBars[each]) + size.gap <= x) ?? free[0];
    if (line === undefined) {
      const bar = lastBars.reduce((a, b) => (barEnd(b) < barEnd(a) ? b : a));
      bar.flags.push(flag);
      bar.width = bar.barWidth = Math.max(bar.barWidth, x + barWidth - bar.x);
    } else {
      lastBars[line] = { flags: [flag], line, x, barWidth, text: '', width: barWidth };
      placed.push(lastBars[line]);
    }
  }
  return placed;
}

/** Places the bars of all faults in view, and then as many labels as fit, the most important first. */
export function layOutFlags(frame: Frame, lane: Row): PlacedFlags[] {
  const flags = visibleFlags(frame);
  const lines = [...Array(Math.floor(lane.height / faultLineHeight)).keys()];
  const faults = flags.filter(({ kind }) => kind === 'fault');
  const placed = layOutBars(frame, faults, lines);
  const addLabel = (flag: Flag): void => {
    const text = labelsOf([flag]).short;
    const width = labelWidth(frame, flag, text);
    // A violation is usually at the very end of the run, so its label may go to its left.
    const xMax = flag.kind === 'violation' ? frame.width - width : Infinity;
    const x = Math.max(0, Math.min(xOf(frame, flag.atNs), xMax));
    const isApart = (other: PlacedFlags): boolean =>
      x + width + size.gap <= other.x || x >= other.x + other.width + size.gap;
    const free = lines.filter((each) => placed.every((other) => other.line !== each || isApart(other)));
    // The faults and their labels fill the lines from the top.
    const line = flag.kind === 'violation' ? free.at(-1) : free[0];
    if (line !== undefined && x + width <= frame.width)
      placed.push({ flags: [flag], line, x, barWidth: 0, text, width });
  };
  const fitLabel = (one: PlacedFlags, length: 'short' | 'long'): void => {
    const [flag] = one.flags;
    const next = placed.find(({ line, x }) => line === one.line && x > one.x);
    const space = Math.max(one.width, (next === undefined ? frame.width : next.x - size.gap) - one.x);
    // Outside its bar, a long label would look like a longer fault.
    const room =
      length === 'long' && flag.kind === 'fault' && frame.detail !== 'messages' ? one.width : space;
    const text = firstFitting(frame.context, flagFont(flag), room - 2 * size.padding, [
      labelsOf(one.flags)[length],
    ]);
    if (text !== '')
      Object.assign(one, { text, width: Math.max(one.barWidth, labelWidth(frame, flag, text)) });
  };
  const fitLabels = (length: 'short' | 'long'): void => {
    for (const one of placed.sort((a, b) => a.x - b.x)) fitLabel(one, length);
  };
  for (const flag of flags) if (isShownViolation(frame, flag)) addLabel(flag);
  fitLabels('short');
  const others = flags.filter(({ kind }) => kind !== 'fault' && kind !== 'violation');
  for (const flag of others.sort((a, b) => rank[a.kind] - rank[b.kind]).slice(0, labelsMax)) addLabel(flag);
  fitLabels('long');
  return placed;
}

/** Returns the flag whose bar, label or tick is at a position of the fault lane. */
export function flagAt(frame: Frame, lane: Row, x: number, y: number): Flag | undefined {
  const line = Math.floor((y - lane.y - size.top) / faultLineHeight);
  const distance = ({ atNs }: Flag): number => Math.abs(xOf(frame, atNs) - x);
  const hit = layOutFlags(frame, lane).find(
    (one) => one.line === line && x >= one.x - 2 && x <= one.x + one.width,
  );
  const candidates = hit?.flags ?? visibleFlags(frame).filter((flag) => distance(flag) <= 8);
  return candidates.toSorted((a, b) => distance(a) - distance(b))[0];
}

/** Draws the flags for faults, goals, notes and violations. */
export function drawFlags(frame: Frame): void {
  const world = frame.rows.list.find((row) => row.lane.kind === 'world');
  if (world === undefined) return;
  const { context } = frame;
  const ticks = new Set<number>();
  for (const flag of visibleFlags(frame)) {
    const x = Math.round(xOf(frame, flag.atNs));
    const hasLine = isShownViolation(frame, flag);
    if (!hasLine && frame.cone === null && ticks.has(x * 8 + rank[flag.kind])) continue;
    ticks.add(x * 8 + rank[flag.kind]);
    context.globalAlpha = eventAlpha(frame, flag.event);
    context.fillStyle = alpha(colorOf(frame, flag), hasLine ? 0.5 : 0.8);
    // A violation concerns every lane. Its line is translucent so that it does not hide their events.
    if (hasLine) context.fillRect(x - 1, world.y + size.top, 2, frame.rows.height - size.top);
    else context.fillRect(x, world.y + world.height - 1 - size.tick, 1, size.tick);
  }
  context.textBaseline = 'middle';
  context.textAlign = 'left';
  for (const one of layOutFlags(frame, world)) {
    context.globalAlpha = eventAlpha(frame, one.flags[0].event);
    drawFlag(frame, one, world.y);
  }
  context.globalAlpha = 1;
}

function colorOf({ palette }: Frame, flag: Flag): string {
  if (flag.kind === 'fault') return palette.cause;
  if (flag.kind === 'violation') return palette.fault;
  return flag.kind === 'goal' ? palette.good : palette.muted;
}

function drawFlag(frame: Frame, { flags, x, line, text, width, barWidth }: PlacedFlags, y: number): void {
  const { context, palette } = frame;
  const [flag] = flags;
  const top = y + size.top + line * faultLineHeight;
  const color = colorOf(frame, flag);
  const isViolation = flag.kind === 'violation';
  context.fillStyle = palette.background;
  context.fillRect(x, top, width, size.height);
  const fill =
    flags.length > 1 ? hatch(context, alpha(color, 0.4), 5, 2, frame.pixelRatio) : alpha(color, 0.26);
  context.fillStyle = isViolation ? color : fill;
  context.fillRect(x, top, isViolation ? width : barWidth, size.height);
  context.fillStyle = color;
  if (flag.atNs >= frame.window.startNs) context.fillRect(x, top, size.edge, size.height);
  context.font = flagFont(flag);
  context.fillStyle = isViolation ? '#ffffff' : flag.kind === 'fault' ? palette.causeText : palette.muted;
  if (text !== '') context.fillText(text, x + size.padding, top + size.height / 2 + 0.5);
}

/** Shades the machines that a partition separates from the largest group. */
export function drawCuts(frame: Frame): void {
  const { context, palette, rows, model } = frame;
  for (const cut of model.cuts) {
    const seen = stretch(frame, cut.startNs, cut.endNs);
    if (seen === null) continue;
    for (const member of cut.cutOff) {
      const lane = model.machines[member - 1];
      const row = lane && rows.byLane.get(lane.id);
      if (row === undefined) continue;
      frame.drawn.add('partitioned');
      context.fillStyle = alpha(palette.partition, 0.16);
      context.fillRect(seen.x, row.y, Math.max(1, seen.width), row.height - 1);
    }
  }
}

/** The edges of a window may be less than a pixel apart. */
const windowWidthMin = 8;

/** Shades the interval in which the decisive fault must land. Each edge is solid on the lane of its step. */
export function drawFaultWindow(frame: Frame): void {
  const { context, palette, rows, model } = frame;
  const { opens, closes } = model.info.explanation?.experiments?.window ?? {};
  const seen = opens && closes && stretch(frame, opens.atNs, closes.atNs);
  if (!seen) return;
  frame.drawn.add('faultWindow');
  const width = Math.max(windowWidthMin, seen.width);
  const x = seen.x - (width - seen.width) / 2;
  context.fillStyle = alpha(palette.leader, 0.14);
  context.fillRect(x, 0, width, rows.height);
  Object.assign(context, { fillStyle: palette.leader, strokeStyle: palette.leader, lineWidth: 1 });
  context.setLineDash([4, 3]);
  context.strokeRect(x, -1, width, rows.height + 1);
  context.setLineDash([]);
  for (const [step, edge] of [
    [opens, x],
    [closes, x + width],
  ] as const) {
    const row = rows.list.find(({ lane }) => lane.id >= 0 && lane.name === step?.actor);
    if (row !== undefined) context.fillRect(edge - 1.5, row.y, 3, row.height - 1);
  }
}
