/**
 * Draws the fault lane at the top of the timeline. A fault is a bar from its start to its repair, on one of
 * three lines. A bar that finds no space on them leaves only its tick at the bottom:
 *
 *     |partition n2 | n1 n3=========|     |crash n1
 *           |stall n1======|
 *     '     '  '                          '
 *
 * The data comes from model/flags.ts.
 */
import type { Flag } from '../model/flags.ts';
import { translated, translatedMessage } from '../model/text.ts';
import { eventAlpha, font, type Frame, stretch, xOf } from './frame.ts';
import { firstFitting, textWidth } from './pen.ts';
import { alpha } from './theme.ts';

const size = { height: 16, top: 3, nextLine: 18, lines: 3, gap: 4, padding: 5, tick: 4 };
/** The most flags that compete for the lines. */
const flagsMax = 200;

interface PlacedFlag {
  readonly flag: Flag;
  readonly line: number;
  /** The left edge of its bar and its label. */
  readonly x: number;
  readonly barWidth: number;
  text: string;
  /** The width of its bar or its label, whichever is wider. */
  width: number;
}

const marks = { fault: '', violation: '! ', repair: '', goal: '\u2713 ', note: '' } as const;
/** Flags with a lower rank are placed first. */
const rank = { fault: 1, violation: 2, goal: 3, note: 4, repair: 5 } as const;

const endOf = ({ atNs, fault }: Flag): number => fault?.endNs ?? atNs;

/** Returns the flags in view, most important first. An overview has only faults and violations. */
function visibleFlags({ model, window, detail }: Frame): Flag[] {
  const visible = model.flags.filter(
    (flag) =>
      endOf(flag) >= window.startNs &&
      flag.atNs <= window.endNs &&
      (detail === 'messages' ||
        flag.kind === 'fault' ||
        flag.kind === 'violation' ||
        (detail === 'operations' && flag.kind !== 'repair')),
  );
  // One bug sets off many violations, whose labels must not crowd out the faults that caused it.
  const labelled =
    visible.find(({ isFailure }) => isFailure) ?? visible.find(({ kind }) => kind === 'violation');
  const lastFault = visible.findLast(
    ({ kind, event }) => kind === 'fault' && event < (labelled?.event ?? -1),
  );
  const rankOf = (flag: Flag): number =>
    flag === lastFault
      ? -1
      : flag === labelled
        ? 0
        : rank[flag.kind] - (flag.fault?.isSevere === true ? 0.5 : 0);
  return visible.sort(
    (a, b) => rankOf(a) - rankOf(b) || endOf(b) - b.atNs - (endOf(a) - a.atNs) || a.event - b.event,
  );
}

function flagFont(flag: Flag): string {
  return font(10.5, flag.kind === 'violation' ? 700 : flag.kind === 'fault' ? 600 : 500);
}

function labelsOf(flag: Flag): { readonly long: string; readonly short: string } {
  const long = marks[flag.kind] + (translatedMessage(flag.description) || translated(flag.label));
  const short = translatedMessage(flag.shortDescription) || translated(flag.short);
  return { long, short: short === '' ? long : marks[flag.kind] + short };
}

/**
 * Places the flags with their short labels, or else with none. Then it lengthens the labels that have space.
 */
function layOutFlags(frame: Frame, flags: readonly Flag[]): PlacedFlag[] {
  const { context } = frame;
  const placed: PlacedFlag[] = [];
  const labelled = flags.find(({ kind }) => kind === 'violation');
  const freeLine = (x: number, width: number): number =>
    Array.from({ length: size.lines }).findIndex((_, line) =>
      placed.every(
        (other) =>
          other.line !== line || x + width + size.gap <= other.x || x >= other.x + other.width + size.gap,
      ),
    );
  // Only one violation gets a label: the run's failure if it is in view, or else the earliest.
  for (const flag of flags
    .filter((each) => each.kind !== 'violation' || each === labelled)
    .slice(0, flagsMax)) {
    const x = Math.max(0, xOf(frame, flag.atNs));
    const barWidth = Math.max(0, Math.min(frame.width, xOf(frame, endOf(flag))) - x);
    const text = labelsOf(flag).short;
    const width = Math.max(barWidth, textWidth(context, flagFont(flag), text) + 2 * size.padding);
    // A violation is usually at the very end of the run, so its label may go to its left.
    const left = flag.kind === 'violation' ? Math.max(0, Math.min(x, frame.width - width)) : x;
    const [line, bareLine] = [left + width > frame.width ? -1 : freeLine(left, width), freeLine(x, barWidth)];
    if (line >= 0) placed.push({ flag, line, x: left, barWidth, text, width });
    else if (bareLine >= 0 && barWidth >= size.gap)
      placed.push({ flag, line: bareLine, x, barWidth, text: '', width: barWidth });
  }
  for (const one of placed) {
    const nextX = Math.min(
      frame.width,
      ...placed.map(({ line, x }) => (line === one.line && x > one.x ? x - size.gap : Infinity)),
    );
    // Outside its bar, a long label would look like a longer fault.
    const room = frame.detail === 'messages' || one.flag.kind !== 'fault' ? nextX - one.x : one.width;
    one.text =
      firstFitting(context, flagFont(one.flag), room - 2 * size.padding, [labelsOf(one.flag).long]) ||
      one.text;
    if (one.text !== '')
      one.width = Math.max(one.barWidth, textWidth(context, flagFont(one.flag), one.text) + 2 * size.padding);
  }
  return placed;
}

/** Returns the flag whose bar, label or tick is at a position. `y` counts from the top of the fault lane. */
export function flagAt(frame: Frame, x: number, y: number): Flag | undefined {
  const flags = visibleFlags(frame);
  const line = Math.floor((y - size.top) / size.nextLine);
  const distance = ({ atNs }: Flag): number => Math.abs(xOf(frame, atNs) - x);
  return (
    layOutFlags(frame, flags).find((one) => one.line === line && x >= one.x - 2 && x <= one.x + one.width)
      ?.flag ?? flags.filter((flag) => distance(flag) <= 8).sort((a, b) => distance(a) - distance(b))[0]
  );
}

/** Draws the flags for faults, goals, notes and violations. */
export function drawFlags(frame: Frame): void {
  const world = frame.rows.list.find((row) => row.lane.kind === 'world');
  if (world === undefined) return;
  const { context } = frame;
  const flags = visibleFlags(frame);
  const ticks = new Set<number>();
  for (const flag of flags) {
    const x = Math.round(xOf(frame, flag.atNs));
    if (frame.cone === null && ticks.has(x * 8 + rank[flag.kind])) continue;
    ticks.add(x * 8 + rank[flag.kind]);
    context.globalAlpha = eventAlpha(frame, flag.event);
    context.fillStyle = alpha(colorOf(frame, flag), flag.kind === 'violation' ? 0.5 : 0.8);
    // A violation concerns every lane. Its line is translucent so that it does not hide their events.
    if (flag.kind === 'violation')
      context.fillRect(x - 1, world.y + size.top, 2, frame.rows.height - size.top);
    else context.fillRect(x, world.y + world.height - 1 - size.tick, 1, size.tick);
  }
  context.textBaseline = 'middle';
  context.textAlign = 'left';
  for (const one of layOutFlags(frame, flags)) {
    context.globalAlpha = eventAlpha(frame, one.flag.event);
    drawFlag(frame, one, world.y);
  }
  context.globalAlpha = 1;
}

function colorOf({ palette }: Frame, flag: Flag): string {
  if (flag.kind === 'fault') return palette.cause;
  if (flag.kind === 'violation') return palette.fault;
  return flag.kind === 'goal' ? palette.good : palette.muted;
}

function drawFlag(frame: Frame, { flag, x, line, text, width, barWidth }: PlacedFlag, y: number): void {
  const { context, palette } = frame;
  const top = y + size.top + line * size.nextLine;
  const color = colorOf(frame, flag);
  const isViolation = flag.kind === 'violation';
  context.fillStyle = palette.background;
  context.fillRect(x, top, width, size.height);
  context.fillStyle = isViolation ? color : alpha(color, 0.26);
  context.fillRect(x, top, isViolation ? width : barWidth, size.height);
  context.fillStyle = color;
  if (flag.atNs >= frame.window.startNs) context.fillRect(x, top, 2, size.height);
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
      context.fillStyle = alpha(palette.cause, 0.16);
      context.fillRect(seen.x, row.y, Math.max(1, seen.width), row.height - 1);
    }
  }
}
