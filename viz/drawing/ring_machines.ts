/**
 * Draws the stage's machines: a circle with the name and role, the election timer around it, the votes or
 * its monitor above it, and a row of chips below it.
 *
 * A leader is filled. If another machine leads a later term, it is only tinted. All timers use one scale, so
 * the shortest arc is the timer that expires first.
 */
import type { CopyView } from '../../sim/trace/machine_view.ts';
import { describeTerm } from '../model/describe_event.ts';
import { t, translated } from '../model/text.ts';
import { remainingMs } from '../model/views.ts';
import { keyLabels } from './key_labels.ts';
import { boxAround, type Chip, type Point, textWidth, tint } from './ring_canvas.ts';
import { colorsOf, detailedMax, type MachineState, type RingFrame } from './ring_frame.ts';
import { rim } from './ring_layout.ts';
import { inkOn } from './theme.ts';

export function drawMachines(frame: RingFrame): void {
  for (const machine of frame.machines) {
    const centre = frame.places.get(machine.lane.id) as Point;
    const chips = frame.chipHeight === 0 ? [] : chipsOf(frame, machine);
    const haloSize = 2 * (frame.radius + rim + (frame.canvas.isSmall ? 3 : 6));
    if (frame.marked.has(machine.lane.id)) frame.canvas.halo(boxAround(centre, haloSize, haloSize), haloSize);
    frame.canvas.dimming(frame.dimmed.has(machine.lane.id), () => {
      drawCircle(frame, machine, centre, chips);
      drawTimer(frame, machine, centre);
      if (machine.view.monitor === undefined) drawVotes(frame, machine, centre);
      else drawMonitor(frame, machine, centre);
      drawDiskFault(frame, machine, centre);
      drawChips(frame, chips, centre, keysBeyond(frame, machine));
    });
  }
}

function drawCircle(frame: RingFrame, machine: MachineState, centre: Point, chips: readonly Chip[]): void {
  const { canvas, radius, plain, model } = frame;
  const { lane, state, term, isAway } = machine;
  const { fill, stroke, ink } = looksOf(frame, machine);
  const [role, termLabel] = [roleLabel(frame, machine), term === 0 ? '' : describeTerm(model, lane.id, term)];
  canvas.reserveDisc(centre, radius + rim - 1);
  canvas.add('machines', {
    cx: centre.x,
    cy: centre.y,
    r: radius,
    fill,
    stroke,
    'stroke-width': isAway || radius < 20 ? 2 : 2.5,
    ...(isAway && { 'stroke-dasharray': '5 6' }),
    'aria-label': [`${lane.name}:`, role, termLabel, diskFaultOf(machine), ...chips.map(({ text }) => text)]
      .filter(Boolean)
      .join(' '),
    ...(!frame.isFixed && (plain === null || plain === 'glance')
      ? { 'data-lane': lane.id, role: 'button', tabindex: 0 }
      : { role: 'img' }),
  });
  if (frame.machines.length > detailedMax)
    return void canvas.write(String(lane.id), centre, { size: Math.round(radius), fill: ink, weight: 700 });
  const small = Math.max(11, Math.round(radius * 0.28));
  // A small circle has no room for the usual role, which its outline shows anyway.
  const details = radius < 26 && state === 'follower' ? [termLabel] : [role, termLabel];
  const lines = details.filter(Boolean).slice(0, radius < 20 ? 0 : radius < 26 ? 1 : 2);
  const fitting = (1.6 * radius) / textWidth(lane.name, 1, 700);
  const large = Math.max(11, Math.round(Math.min(Math.max(13, radius * 0.42), fitting)));
  const pitch = small * 1.25;
  const top = centre.y - (lines.length * pitch) / 2 - (lines.length > 0 ? 1 : 0);
  canvas.write(
    lane.name,
    { x: centre.x, y: top },
    { size: large, fill: ink, weight: 700, widthMax: 2 * radius + 4 },
  );
  lines.forEach((line, at) => {
    const y = top + (large - small) / 2 + pitch * (at + 1);
    canvas.write(line, { x: centre.x, y }, { size: small, fill: ink, widthMax: 2 * radius + 4 });
  });
}

function looksOf(
  { canvas: { palette }, machines }: RingFrame,
  { lane, state, term, isAway }: MachineState,
): Record<'fill' | 'stroke' | 'ink', string> {
  const { data, vote } = colorsOf(palette);
  const { background, ink } = palette;
  if (state === 'down') return { fill: background, stroke: palette.faultText, ink: palette.faultText };
  if (isAway) return { fill: background, stroke: palette.faint, ink: palette.muted };
  if (state === 'candidate' || state === 'preCandidate')
    return { fill: tint(palette, vote), stroke: vote, ink };
  if (state !== 'leader') return { fill: palette.stripe, stroke: palette.faint, ink };
  const isSuperseded = machines.some(
    (other) => other.state === 'leader' && other.lane.group === lane.group && other.term > term,
  );
  // The dark theme's blue is too bright for white text and too dark for black text.
  const fill = palette.name === 'dark' ? tint(palette, data, 0.7) : data;
  return isSuperseded
    ? { fill: tint(palette, data), stroke: data, ink }
    : { fill, stroke: data, ink: '#ffffff' };
}

function roleLabel({ plain }: RingFrame, { state, isAway, view }: MachineState): string {
  if (plain === 'glance') return { leader: t`decides`, down: t`off`, paused: t`paused` }[state] ?? '';
  if (state === 'down' && plain !== null) return t`dead`;
  if (view.role !== undefined && !isAway) return translated(view.role);
  return (
    { preCandidate: t`pre-vote`, off: t`off`, stopped: t`stopped`, runs: t`running` }[state] ??
    translated(state)
  );
}

function drawTimer(
  { canvas, model, atNs, plain, radius }: RingFrame,
  machine: MachineState,
  { x, y }: Point,
): void {
  const { timer } = machine.view;
  if (timer === undefined || machine.isAway || plain === 'copies') return;
  const { vote } = colorsOf(canvas.palette);
  const [r, scaleMs] = [radius + 4.5, model.views?.longestTimerMs ?? 1];
  const arc = (ms: number, stroke: string): void =>
    canvas.add('timers', {
      cx: x,
      cy: y,
      r,
      fill: 'none',
      stroke,
      'stroke-width': canvas.isSmall ? 3 : 4,
      'stroke-linecap': 'butt',
      pathLength: 100,
      'stroke-dasharray': `${((98 * ms) / scaleMs).toFixed(1)} 100`,
      transform: `rotate(-90 ${x.toFixed(1)} ${y.toFixed(1)})`,
    });
  arc(timer.endMs - timer.startMs, tint(canvas.palette, vote, 0.2));
  arc(remainingMs(model, machine.lane.id, timer, atNs), vote);
}

/**
 * Draws one pip for each voter: filled if the machine has its vote, pale if that vote has only been cast, and
 * red if it voted against.
 */
function drawVotes(
  { canvas, machines, plain, radius, places }: RingFrame,
  machine: MachineState,
  centre: Point,
): void {
  const { votes, voters = machines.length } = machine.view;
  if (votes === undefined || machine.isAway || plain === 'copies') return;
  const { palette } = canvas;
  const { granted, cast = granted, rejected = 0, isPreVote = false } = votes;
  const { vote } = colorsOf(palette);
  const count = isPreVote
    ? t`${granted} pre-votes`
    : cast > granted
      ? t`${cast} votes cast`
      : t`${granted} votes`;
  const [size, pitch, pips] = [
    Math.max(11, canvas.font - 2),
    canvas.isSmall ? 9 : 12,
    Math.min(voters, detailedMax),
  ];
  const fullWidth = pips * pitch + 15 + textWidth(count, size, 600);
  // Next to another candidate there may be room only for the pips.
  const isTight = machines.some(({ lane, view }) => {
    const other = places.get(lane.id) as Point;
    const isLevel =
      lane !== machine.lane && view.votes !== undefined && Math.abs(other.y - centre.y) < size + 8;
    return isLevel && Math.abs(other.x - centre.x) < fullWidth + 24;
  });
  const [text, width] = plain === 'glance' || isTight ? ['', pips * pitch + 10] : [count, fullWidth];
  const x = Math.max(width / 2 + 1, Math.min(canvas.width - width / 2 - 1, centre.x));
  const box = boxAround({ x, y: centre.y - radius - 4 }, width, size + 6);
  const y = box.y + box.height / 2;
  canvas.chip({ text: '', fill: palette.background, stroke: vote }, box, size);
  for (let at = 0; at < pips; at++) {
    const isAgainst = at >= pips - rejected;
    const color = at < cast ? vote : isAgainst ? palette.faultText : 'none';
    const fill = at >= granted && at < cast ? tint(palette, vote, 0.4) : color;
    const stroke = color === 'none' ? palette.faint : color;
    canvas.add('pips', { cx: box.x + 5 + pitch * (at + 0.5), cy: y, r: pitch * 0.33, fill, stroke });
  }
  canvas.write(text, { x: box.x + 9 + pips * pitch, y }, { size, weight: 600, anchor: 'start' });
}

const diskFaultOf = ({ isDiskStalled, isDiskLying }: MachineState): string =>
  isDiskStalled ? t`disk stalled` : isDiskLying ? t`fsync lies` : '';

/** Marks a lying or stalled disk above the machine, or above its votes or its monitor. */
function drawDiskFault({ canvas, radius }: RingFrame, machine: MachineState, centre: Point): void {
  const [text, size] = [diskFaultOf(machine), Math.max(11, canvas.font - 2)];
  if (text === '') return;
  const { palette } = canvas;
  const isTaken = !machine.isAway && (machine.view.votes ?? machine.view.monitor) !== undefined;
  const width = canvas.chipWidth(text, size);
  const x = Math.max(width / 2 + 1, Math.min(canvas.width - width / 2 - 1, centre.x));
  const y = Math.max(size / 2 + 4, centre.y - radius - 4 - (isTaken ? size + 7 : 0));
  const chip = { text, fill: tint(palette, palette.cause), stroke: palette.cause, ink: palette.causeText };
  canvas.chip(chip, boxAround({ x, y }, width, size + 6), size);
}

/** Draws the process that decides on a failover, with how far it has got. */
function drawMonitor(
  { canvas, model, radius, chipsWidth, machines }: RingFrame,
  { view, isAway }: MachineState,
  { x, y }: Point,
): void {
  const { monitor: name = '', votes, voters = machines.length, suspicions: [suspicion] = [] } = view;
  if (isAway) return;
  const { palette } = canvas;
  const { vote } = colorsOf(palette);
  let state = suspicion && t`${model.info.lanes[suspicion.member]?.name} is down`;
  if (votes !== undefined) state = 2 * votes.granted > voters ? t`won the vote` : t`${votes.granted} votes`;
  const size = Math.max(11, canvas.font - 2);
  const full = state === undefined ? name : `${name}: ${state}`;
  const text = canvas.chipWidth(full, size) <= chipsWidth + 8 ? full : name;
  const width = canvas.chipWidth(text, size);
  const centre = { x: Math.max(width / 2 + 1, Math.min(canvas.width - width / 2 - 1, x)), y: y - radius - 4 };
  const looks =
    state === undefined
      ? { fill: palette.background, stroke: palette.faint }
      : { fill: tint(palette, vote, 0.4), stroke: vote };
  canvas.chip({ text, ...looks }, boxAround(centre, width, size + 6), size);
}

// --- The chips below a machine

/** Returns the number of a machine's keys that have no chip, or null if its chips are not all its keys. */
function keysBeyond({ focus, plain }: RingFrame, { view: { data } }: MachineState): number | null {
  if (data === undefined || plain !== null || focus.keys !== undefined || !focus.subjects.includes('values'))
    return null;
  return Math.max(0, (data.keyCount ?? Object.keys(data.values).length) - valueChipsMax);
}

const valueChipsMax = 2;

/** Draws the chips that fit. If `beyond` is a number, it and the chips left out are counted next to them. */
function drawChips(
  { canvas, chipsWidth, chipHeight, radius }: RingFrame,
  chips: readonly Chip[],
  centre: Point,
  beyond: number | null,
): void {
  const gap = 3;
  const fits = (some: readonly Chip[], size: number): boolean =>
    some.reduce((sum, { text }) => sum + canvas.chipWidth(text, size) + gap, -gap) <= chipsWidth + 8;
  // Tighten the chips before leaving one out.
  const tight = chips.map((chip) => ({ ...chip, text: chip.text.replace(' = ', '=') }));
  const isTight = chips.length > 1 && !fits(chips, chipHeight - 9) && fits(tight, 11);
  const [all, size] = isTight ? [tight, 11] : [chips, chipHeight - 9];
  const widths = all.map(({ text }) => Math.min(chipsWidth, canvas.chipWidth(text, size)));
  const total = (): number => widths.reduce((sum, width) => sum + width + gap, -gap);
  while (widths.length > 1 && total() > chipsWidth + 8) widths.pop();
  let x = centre.x - total() / 2;
  widths.forEach((width, at) => {
    canvas.chip(all[at] as Chip, { x, y: centre.y + radius - 2, width, height: chipHeight - 1 }, size);
    x += width + gap;
  });
  const more = beyond === null ? 0 : beyond + chips.length - widths.length;
  const point = { x: centre.x + radius + rim, y: centre.y + radius - 10 };
  if (more > 0)
    canvas.write(`+${more}`, point, { size, fill: canvas.palette.muted, weight: 600, anchor: 'start' });
}

function chipsOf(frame: RingFrame, machine: MachineState): Chip[] {
  const { subjects } = frame.focus;
  const { palette } = frame.canvas;
  const { voters = 0 } = machine.view;
  const chips = subjects.includes('suspicions') ? suspicionChips(frame, machine) : [];
  if (subjects.includes('quorum') && voters > 0 && !machine.isAway) {
    const text = t`quorum ${Math.floor(voters / 2) + 1} of ${voters}`;
    chips.push({ text, fill: palette.background, stroke: palette.faint });
  }
  return subjects.includes('values') ? [...chips, ...valueChips(frame, machine)] : chips;
}

function suspicionChips({ canvas: { palette }, model, atNs }: RingFrame, machine: MachineState): Chip[] {
  const { vote } = colorsOf(palette);
  return (machine.isAway ? [] : (machine.view.suspicions ?? [])).map(({ member, state, timer }) => {
    const name = model.info.lanes[member]?.name ?? '';
    if (state === 'dead')
      return {
        text: t`${name} is dead`,
        fill: palette.faultText,
        stroke: palette.faultText,
        ink: inkOn(palette.faultText),
      };
    const seconds = timer && Math.ceil(remainingMs(model, machine.lane.id, timer, atNs) / 1000);
    const text = seconds === undefined ? t`${name} suspect` : t`${name} suspect ${seconds} s`;
    return { text, fill: tint(palette, vote), stroke: vote };
  });
}

/** The machine's values. In a beginners' lesson without the log, its last uncommitted entry follows them. */
function valueChips(
  { canvas: { palette }, machines, focus, plain }: RingFrame,
  { lane, view }: MachineState,
): Chip[] {
  const { data: own, log } = view;
  if (own === undefined) return [];
  const copies = machines.flatMap((each) => (each.lane.group === lane.group ? (each.view.data ?? []) : []));
  const newest = copies.reduce((best, copy) => (copy.version > best.version ? copy : best), own);
  const keys =
    focus.keys ??
    [...new Set([newest, own].flatMap(({ values }) => Object.keys(values)))].slice(0, valueChipsMax);
  const { data, vote } = colorsOf(palette);
  const labels = keyLabels(keys);
  const chips = keys.map((key, at): Chip => {
    const value = valueOf(own, key);
    const text = value === undefined ? t`no ${labels[at]}` : `${labels[at]} = ${value}`;
    if (value !== valueOf(newest, key) && own.version < newest.version)
      return {
        text: plain === null ? t`${text} · stale` : t`${text} · old`,
        fill: tint(palette, vote, 0.4),
        stroke: vote,
      };
    return value === undefined
      ? { text, fill: palette.background, stroke: palette.faint, ink: palette.muted }
      : { text, fill: tint(palette, data), stroke: data };
  });
  const pending = log?.entries.findLast(
    ({ index, isInternal }) => index > log.commitIndex && isInternal !== true,
  );
  if (pending === undefined || plain === null || focus.subjects.includes('log')) return chips;
  const waiting = { text: pending.command, fill: palette.background, stroke: palette.muted, isDashed: true };
  // Two chips only fit without the remark that one is old. Its colour still shows that.
  return [...chips.slice(0, 1).map((chip) => ({ ...chip, text: chip.text.split(' · ')[0] ?? '' })), waiting];
}

const valueOf = ({ values }: CopyView, key: string): string | undefined =>
  Object.hasOwn(values, key) ? values[key] : undefined;
