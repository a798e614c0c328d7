/**
 * Draws the stage's tables, which have a heading and one row for each machine: logs, snapshots, leases, the
 * history for watches, the quota and key ranges. A message's fields are laid out as a table too.
 */
import type { EntryLoss } from '../../sim/trace/facts/losses.ts';
import type { LogEntryView, LogView } from '../../sim/trace/machine_view.ts';
import { laneName } from '../model/describe_event.ts';
import { isOverwrite } from '../model/member_log.ts';
import { paperMessage } from '../model/paper_messages.ts';
import { formatCount, t, translated } from '../model/text.ts';
import { logBefore, remainingMs, type StageLog } from '../model/views.ts';
import { type Attributes, type Box, type RingCanvas, textWidth, tint } from './ring_canvas.ts';
import { watchProgress } from './ring_clients.ts';
import { colorsOf, type Instant, type MachineState, type Subject } from './ring_frame.ts';
import { inkOn, type Palette } from './theme.ts';

/** A table whose size is known before it has a place. */
export interface Table {
  readonly title: string;
  /** Samples of the table's marks, with their meaning. */
  readonly key?: readonly { readonly text: string; readonly looks: Attributes }[];
  readonly rows: readonly TableRow[];
  /** Whether the rows are lines of text, which need less height (default false). */
  readonly isText?: boolean;
  /** The height of a row, with its gap. Default: that of one line. */
  readonly pitch?: number;
  /** Draws a line of column labels above the rows. */
  readonly drawColumns?: (box: Box) => void;
}

interface TableRow {
  readonly name: string;
  readonly isFaded?: boolean;
  readonly draw: (box: Box) => void;
}

/**
 * Returns the table of a subject, or null if the subject has none or no machine has anything for it. A log
 * grows into `spareHeight`.
 */
export function tableOf(instant: Instant, subject: Subject, width: number, spareHeight = 0): Table | null {
  const make = tables[subject];
  const table = make?.(instant, width, spareHeight) ?? null;
  return table === null || table.rows.length === 0 ? null : table;
}

const tables: Partial<Record<Subject, (instant: Instant, width: number, spareHeight: number) => Table>> = {
  message: messageFields,
  log: (instant, _, spareHeight) => logTable(instant, instant.model.views !== undefined, spareHeight),
  terms: (instant) => logTable(instant, false),
  snapshots: snapshotTable,
  leases: leaseTable,
  watches: historyTable,
  quota: quotaTable,
  ranges: rangeTable,
};

function metricsOf(
  { isSmall, font }: RingCanvas,
  { rows, drawColumns, isText = false, pitch: ownPitch }: Table,
): Record<'head' | 'columns' | 'pitch', number> {
  const barPitch = isSmall ? (rows.length > 3 ? 17 : 20) : font + (rows.length > 4 ? 13 : 18);
  const pitch = ownPitch ?? (isText ? font + 4 : barPitch);
  return { head: font + (isSmall ? 6 : 10), columns: drawColumns === undefined ? 0 : font + 2, pitch };
}

export function heightOf(canvas: RingCanvas, table: Table): number {
  const { head, columns, pitch } = metricsOf(canvas, table);
  return head + columns + pitch * table.rows.length + 2;
}

/** Draws a table. The rows with the `marked` names get a halo. */
export function drawTable(
  canvas: RingCanvas,
  table: Table,
  { x, y, width }: Box,
  marked: readonly string[],
): void {
  const { palette, font } = canvas;
  const { head, columns, pitch } = metricsOf(canvas, table);
  const [size, middle] = [Math.max(11, font - 1), y + head / 2 - 1];
  canvas.reserve({ x, y, width, height: heightOf(canvas, table) });
  const left =
    x + canvas.write(table.title, { x, y: middle }, { size, weight: 700, anchor: 'start', widthMax: width });
  let right = x + width;
  for (const { text, looks } of (table.key ?? []).toReversed()) {
    if (right - textWidth(text, size) - 24 < left) break;
    right -= canvas.write(text, { x: right, y: middle }, { size, fill: palette.muted, anchor: 'end' }) + 17;
    canvas.add('bars', {
      x: right,
      y: middle - 5,
      width: 13,
      height: 10,
      rx: 3,
      'stroke-width': 1.5,
      ...looks,
    });
    right -= font - 2;
  }
  const nameWidth = Math.min(
    width / 3,
    Math.max(...table.rows.map(({ name }) => textWidth(name, font, 700))),
  );
  const body = { x: x + nameWidth + 8, width: width - nameWidth - 9 };
  table.drawColumns?.({ ...body, y: y + head - 1, height: columns });
  table.rows.forEach(({ name, isFaded, draw }, at) => {
    const box = { ...body, y: y + head + columns + pitch * at + 1, height: pitch - (canvas.isSmall ? 3 : 5) };
    if (marked.includes(name)) canvas.halo({ ...box, x: x - 4, width: nameWidth + 8 }, 5);
    const fill = isFaded === true ? palette.faultText : palette.ink;
    canvas.write(
      name,
      { x, y: middleOf(box) },
      { size: font, weight: 700, fill, anchor: 'start', widthMax: nameWidth + 1 },
    );
    draw(box);
  });
}

const middleOf = ({ y, height }: Box): number => y + height / 2;

const countFrom = (first: number, length: number): number[] => Array.from({ length }, (_, at) => first + at);

/** Returns a row for each machine that has, or may later have, this part of a view. */
function machineRows<Part>(
  { machines }: Instant,
  partOf: (machine: MachineState) => Part | undefined,
  draw: (part: Part, box: Box) => void,
): TableRow[] {
  // A machine that has not started yet has an empty row, so that the table keeps its size.
  const groups = new Set(machines.filter((each) => partOf(each) !== undefined).map(({ lane }) => lane.group));
  return machines
    .filter(({ lane }) => groups.has(lane.group))
    .map((machine) => ({
      name: machine.lane.name,
      isFaded: machine.state === 'down',
      draw(box) {
        const part = partOf(machine);
        if (part !== undefined) draw(part, box);
      },
    }));
}

// --- A message

/** Shows a Raft message under both of its names, with the paper's fields on as many lines as they need. */
function messageFields({ canvas, model, atNs, focus }: Instant, width: number): Table {
  const { trace, messages } = model;
  const nameOf = (lane: number): string => laneName(model, lane);
  const send = focus.sends?.findLast((event) => (trace.timesNs[event] as number) <= atNs) ?? -1;
  const message = paperMessage(trace, send, nameOf);
  if (message === undefined) return { title: '', rows: [] };
  const size = Math.max(11, canvas.font - 1);
  const lines: { name: string; value: string; x: number }[][] = [];
  let x = Infinity;
  for (const field of message.fields) {
    const needed = textWidth(field.name, size) + 4 + textWidth(field.value, size, 700);
    if (x + needed > width - 10) {
      lines.push([]);
      x = 0;
    }
    lines.at(-1)?.push({ ...field, x });
    x += needed + size;
  }
  const drawLine = (fields: (typeof lines)[number], box: Box): void => {
    for (const { name, value, x: left } of fields) {
      const point = { x: box.x + left, y: middleOf(box) };
      const used = canvas.write(name, point, { size, fill: canvas.palette.muted, anchor: 'start' });
      canvas.write(value, { ...point, x: point.x + used + 4 }, { size, weight: 700, anchor: 'start' });
    }
  };
  const receiver = messages.to[messages.rowOfEvent[send] as number] as number;
  return {
    title: t`${nameOf(trace.lanes[send] as number)} to ${nameOf(receiver)}: ${message.name}`,
    isText: true,
    rows: lines.map((fields) => ({ name: '', draw: (box) => drawLine(fields, box) })),
  };
}

// --- Logs

/** The logs scroll back to the commit index only if at most this many entries are uncommitted. */
const waitingMax = 32;

/** The cells of an overwrite are outlined for this long. */
const overwriteNs = 1_000_000_000;

const lastIndexOf = ({ entries, compactedIndex = 0 }: LogView): number =>
  entries.at(-1)?.index ?? compactedIndex;

/** Returns the first index at which two logs have entries of different terms, or Infinity. */
function firstConflict(logs: readonly LogView[]): number {
  // Term 0 stands for an unknown one.
  const entries = logs.flatMap((log) => log.entries.filter(({ term }) => term > 0));
  const conflicts = [...Map.groupBy(entries, ({ index }) => index)].filter(([, own]) =>
    own.some(({ term }) => term !== own[0]?.term),
  );
  return Math.min(...conflicts.map(([index]) => index));
}

/**
 * Returns the indexes to draw: the newest, unless that would hide the last committed entry, or the first at
 * which the logs conflict. `earlier` has logs from before an overwrite, so that the columns stay in place.
 */
export function indexesInSight(
  current: readonly LogView[],
  earlier: readonly LogView[],
  slots: number,
  hidesInternal: boolean,
): number[] {
  const logs = [...current, ...earlier];
  if (hidesInternal) {
    const written = logs.flatMap(({ entries }) => entries.filter(({ isInternal }) => isInternal !== true));
    return [...new Set(written.map(({ index }) => index))].toSorted((a, b) => a - b).slice(-slots);
  }
  const [last, commit] = [
    Math.max(...logs.map(lastIndexOf)),
    Math.max(...logs.map((log) => log.commitIndex)),
  ];
  const newest = last - slots + 1;
  const first = commit < newest && last - commit <= waitingMax ? commit - (slots > 5 ? 1 : 0) : newest;
  // The entries that set the cluster up, before the first write, only distract, unless logs differ in them.
  const firstWrites = logs.flatMap(({ entries }) =>
    entries[0]?.index === 1 ? (entries.find(({ isInternal }) => isInternal !== true)?.index ?? []) : 1,
  );
  const firstMissing = Math.min(...logs.map((log) => lastIndexOf(log) || Infinity)) + 1;
  const firstWanted =
    firstWrites.length === 0 ? 1 : Math.min(...firstWrites, firstMissing, firstConflict(logs));
  return countFrom(Math.min(Math.max(first, firstWanted), firstConflict(current)), slots);
}

/** The colour of a term's entries. Term 2 is a cluster's first, so it gets the usual colour of data. */
function entryColor(palette: Palette, term: number): string {
  const { data, watch, client, vote } = colorsOf(palette);
  return [palette.good, palette.faint, data, watch, client, vote][term % 6] as string;
}

const compactedColor = (palette: Palette): string => tint(palette, palette.groups[2] as string, 0.4);

/**
 * An entry is dashed while it is only in memory, outlined once it is on disk, and filled once it is
 * committed. If a log does not say what is on disk, its entries are outlined until they are committed.
 */
function logTable(instant: Instant, hasCommands: boolean, spareHeight = 0): Table {
  const { canvas, machines, plain, focus, model, atNs } = instant;
  const { markedEntry } = focus;
  const { palette, isSmall, font } = canvas;
  const logs = machines.flatMap(({ view }) => view.log ?? []);
  const withLost = logs.map((log) => ({ ...log, entries: [...log.entries, ...(log.lost ?? [])] }));
  const overwrites = instant.isFixed
    ? []
    : (model.losses ?? []).filter((loss) => isOverwrite(loss) && loss.atNs <= atNs);
  const logsBefore = (isRecent: boolean): LogView[] =>
    overwrites
      .slice(-machines.length)
      .flatMap((loss) => (atNs - loss.atNs < overwriteNs === isRecent ? (logBefore(model, loss) ?? []) : []));
  // A conflict stays in sight while its overwrite is outlined.
  const [current, earlier] = [[...withLost, ...logsBefore(true)], logsBefore(false)];
  // A tall cell has its term on one line and its command on another.
  const tallPitch = Math.min(4.6 * font, (spareHeight - 4 * font) / Math.max(1, machines.length));
  const isTall = hasCommands && tallPitch >= 3.4 * font;
  const size = isTall ? font + 2 : Math.max(11, font - 1);
  // The first term of a user's protocol is 1, and not 2 as in etcd.
  const termShift = Number(machines.some(({ lane }) => lane.hasTerms));
  const overflow = plain === null ? 2.4 * size : 0;
  const gridOf = ({ width }: Box): { indexes: number[]; slots: number; pitch: number } => {
    const wanted = !hasCommands ? 3 * size : plain !== null ? 6 * size : isTall ? 5.2 * size : 104;
    const slots = Math.max(1, Math.min(16, Math.floor((width - overflow) / wanted)));
    const indexes =
      markedEntry === undefined
        ? indexesInSight(current, earlier, slots, plain !== null)
        : countFrom(Math.max(1, markedEntry - Math.floor(slots / 5)), slots);
    return { indexes, slots, pitch: (width - overflow) / slots };
  };
  const looksOf = (color: string, isCommitted: boolean, isDurable: boolean): Attributes => ({
    fill: isCommitted && isDurable ? tint(palette, color, 0.4) : palette.background,
    stroke: color,
    ...(!isDurable && { 'stroke-dasharray': '3 3' }),
  });
  const lostLooks = { fill: tint(palette, palette.faultText), stroke: palette.faultText };
  const drawLost = (cell: Box): void => {
    canvas.add('logs', { ...cell, rx: 5, 'stroke-width': 1.5, ...lostLooks });
    const point = { x: cell.x + cell.width / 2, y: middleOf(cell) };
    const style = { size, fill: palette.faultText, weight: 700, widthMax: cell.width - 4 };
    canvas.write(hasCommands ? t`lost` : '\u00d7', point, style);
  };
  const drawEntry = ({ index, term, command, isInternal }: LogEntryView, log: LogView, cell: Box): void => {
    const termText = term === 0 ? '?' : String(term);
    const color = plain === null ? entryColor(palette, term + termShift) : colorsOf(palette).data;
    const isCommitted = index <= log.commitIndex;
    // Beginners only learn whether an entry is committed.
    const isDurable = plain === null ? index <= (log.durableIndex ?? Infinity) : isCommitted;
    canvas.add('logs', { ...cell, rx: 5, 'stroke-width': 1.5, ...looksOf(color, isCommitted, isDurable) });
    const [fill, y, text] = [palette.ink, middleOf(cell), translated(command)];
    const within = (width: number): string =>
      textWidth(text, size, 600) > width - 4 ? text.replace(/ (\+?=) /, '$1') : text;
    if (!hasCommands)
      return void canvas.write(termText, { x: cell.x + cell.width / 2, y }, { size, fill, weight: 700 });
    if (isTall) {
      const [x, widthMax] = [cell.x + cell.width / 2, cell.width - 6];
      canvas.write(t`term ${termText}`, { x, y: y - 0.62 * size }, { size: size - 2, fill, widthMax });
      const style = { size, fill, weight: isInternal === true ? 400 : 700, widthMax };
      return void canvas.write(within(widthMax + 4), { x, y: y + 0.62 * size }, style);
    }
    const termWidth =
      plain === null
        ? 5 + canvas.write(termText, { x: cell.x + 4, y }, { size, fill, weight: 700, anchor: 'start' })
        : 0;
    const widthMax = cell.width - termWidth - 4;
    canvas.write(
      within(widthMax),
      { x: cell.x + (cell.width + termWidth) / 2, y },
      { size, fill, weight: isInternal === true ? 400 : 600, widthMax },
    );
  };
  const drawCompacted = (cell: Box): void => {
    canvas.add('logs', { ...cell, rx: 5, fill: compactedColor(palette) });
    const point = { x: cell.x + cell.width / 2, y: middleOf(cell) };
    if (hasCommands) canvas.write(t`snapshot`, point, { size, fill: palette.ink, widthMax: cell.width - 4 });
  };
  const drawOverwrite = (lane: number, index: number, cell: Box): void => {
    const isRecent = (loss: EntryLoss): boolean =>
      loss.lane === lane &&
      atNs - loss.atNs < overwriteNs &&
      loss.firstIndex <= index &&
      index <= loss.lastIndex;
    if (overwrites.some(isRecent))
      canvas.add('bars', { ...cell, rx: 5, fill: 'none', stroke: palette.faultText, 'stroke-width': 5 });
  };
  const drawLog = ({ log, lane }: { readonly log: StageLog; readonly lane: number }, box: Box): void => {
    const { indexes, slots, pitch } = gridOf(box);
    const [last, y] = [lastIndexOf(log), middleOf(box)];
    const quiet = { size, fill: palette.muted, anchor: 'start' } as const;
    if (log.isUnknown === true) return void canvas.write(t`unknown`, { x: box.x, y }, quiet);
    const isLost = (index: number | undefined): boolean =>
      log.lost?.some((entry) => entry.index === index) === true;
    if (plain === null && last > 0 && last < (indexes[0] ?? 0) && !indexes.some(isLost))
      return void canvas.write(t`← ends at ${last}`, { x: box.x, y }, { ...quiet, widthMax: box.width });
    for (let at = 0; at < slots; at++) {
      const cell = { ...box, x: box.x + pitch * at, width: pitch - 4 };
      const entry = log.entries.find(({ index }) => index === indexes[at]);
      drawOverwrite(lane, indexes[at] ?? 0, cell);
      if (entry !== undefined) drawEntry(entry, log, cell);
      else if (isLost(indexes[at])) drawLost(cell);
      else if (plain === null && (indexes[at] as number) <= (log.compactedIndex ?? 0)) drawCompacted(cell);
      else canvas.add('logs', { ...cell, rx: 5, fill: tint(palette, palette.faint) });
    }
    const more = plain === null ? last - (indexes.at(-1) ?? last) : 0;
    if (more > 0)
      canvas.write(`+${more}`, { x: box.x + pitch * slots - 1, y }, { ...quiet, widthMax: overflow + 2 });
  };
  const sample = palette.muted;
  const rows = machineRows(instant, ({ view: { log }, lane }) => log && { log, lane: lane.id }, drawLog);
  if (plain !== null) return { title: t`log`, rows };
  return {
    title: isSmall ? t`log` : hasCommands ? t`log: term and command` : t`log: each entry’s term`,
    key: [
      ...(logs.some(({ durableIndex }) => durableIndex === null)
        ? [{ text: t`appended`, looks: looksOf(sample, false, true) }]
        : [
            { text: t`in memory`, looks: looksOf(sample, false, false) },
            { text: t`on disk`, looks: looksOf(sample, false, true) },
          ]),
      { text: t`committed`, looks: looksOf(sample, true, true) },
      ...(!hasCommands && logs.some(({ lost = [] }) => lost.length > 0)
        ? [{ text: t`lost`, looks: lostLooks }]
        : []),
    ],
    rows,
    ...(isTall && { pitch: tallPitch }),
    drawColumns(box) {
      const { indexes, pitch } = gridOf(box);
      indexes.forEach((index, at) => {
        const point = { x: box.x + pitch * (at + 0.5) - 2, y: middleOf(box) };
        const style = index === markedEntry ? { weight: 700 } : { fill: palette.muted };
        canvas.write(String(index), point, { size: isTall ? font : 11, widthMax: pitch - 2, ...style });
        if (index !== markedEntry) return;
        const height = box.height + metricsOf(canvas, { title: '', rows }).pitch * rows.length;
        const column = { x: box.x + pitch * at - 2, y: box.y, width: pitch, height };
        canvas.add('bars', { ...column, rx: 6, fill: 'none', stroke: palette.ink, 'stroke-width': 2.5 });
      });
    },
  };
}

// --- Bars

/** A part of a bar, from and to a share of its length. */
type Stretch = readonly [from: number, to: number, fill: string];

/** Draws a bar on a track, with a caption to its right. The captions of a table are `letters` wide. */
function drawBar(
  canvas: RingCanvas,
  box: Box,
  stretches: readonly Stretch[],
  caption: string,
  letters: number,
  ink?: string,
): void {
  const { palette, font } = canvas;
  const captionWidth = Math.min(box.width / 2, letters * font * 0.62);
  const track = { ...box, y: box.y + 2, height: box.height - 4, width: box.width - captionWidth - 8, rx: 4 };
  canvas.add('bars', { ...track, fill: tint(palette, palette.faint) });
  for (const [from, to, fill] of stretches) {
    const [start, end] = [from, to].map((share) => track.width * Math.max(0, Math.min(1, share))) as [
      number,
      number,
    ];
    if (end > start)
      canvas.add('bars', { ...track, x: track.x + start, width: Math.max(2, end - start), fill });
  }
  const point = { x: box.x + box.width - captionWidth, y: middleOf(box) };
  canvas.write(caption, point, {
    size: font,
    fill: ink ?? palette.ink,
    anchor: 'start',
    widthMax: captionWidth,
  });
}

const spanText = (first: number, last: number): string => `${formatCount(first)} \u2013 ${formatCount(last)}`;

function snapshotTable(instant: Instant): Table {
  const { canvas, machines } = instant;
  const { palette } = canvas;
  const [kept, replaced] = [colorsOf(palette).data, compactedColor(palette)];
  const end = Math.max(
    1,
    ...machines.map(({ view }) => (view.log === undefined ? 0 : lastIndexOf(view.log))),
  );
  const drawLog = (log: LogView, box: Box): void => {
    const [first, last] = [log.compactedIndex ?? 0, lastIndexOf(log)];
    const stretches: Stretch[] = [
      [0, first / end, replaced],
      [first / end, last / end, kept],
    ];
    drawBar(canvas, box, stretches, last > first ? spanText(first + 1, last) : t`up to ${last}`, 10);
  };
  return {
    title: t`whole log`,
    key: [
      { text: t`only in a snapshot`, looks: { fill: replaced } },
      { text: t`entries`, looks: { fill: kept } },
    ],
    rows: machineRows(instant, ({ view }) => view.log, drawLog),
  };
}

const leasesShown = 3;

/** Draws the leases as the machine that times them sees them. */
function leaseTable({ canvas, machines, model, atNs }: Instant): Table {
  const { palette, font } = canvas;
  const holders = machines.filter(({ view, state }) => view.leases !== undefined && state !== 'down');
  const owner =
    holders.find(({ view }) => view.leases?.some(({ timer }) => timer !== undefined)) ?? holders[0];
  if (owner === undefined) return { title: '', rows: [] };
  const leases = owner.view.leases?.slice(0, leasesShown) ?? [];
  const rows = leases.map(({ keys, timer }): TableRow => {
    const leftMs = timer === undefined ? 0 : remainingMs(model, owner.lane.id, timer, atNs);
    const share = timer === undefined ? 0 : leftMs / (timer.endMs - timer.startMs);
    const color = share < 1 / 3 ? colorsOf(palette).vote : colorsOf(palette).watch;
    const caption =
      timer === undefined ? '' : leftMs === 0 ? t`expired` : t`${(leftMs / 1000).toFixed(1)} s left`;
    return {
      name: keys.join(', ') || t`no key`,
      draw: (box) => drawBar(canvas, box, [[0, share, color]], caption, 10),
    };
  });
  const drawNone = (box: Box): void =>
    void canvas.write(
      t`no lease`,
      { x: box.x - 8, y: middleOf(box) },
      { size: font, fill: palette.muted, anchor: 'start' },
    );
  return {
    title: leases[0]?.timer === undefined ? t`leases` : t`leases and their keys`,
    rows: rows.length > 0 ? rows : [{ name: '', draw: drawNone }],
  };
}

function quotaTable(instant: Instant): Table {
  const { canvas } = instant;
  const { palette } = canvas;
  const { data } = colorsOf(palette);
  const free = tint(palette, data, 0.4);
  const alarm = instant.machines.map(({ view }) => view.quota?.alarm).find((name) => name !== undefined);
  const rows = machineRows(
    instant,
    ({ view }) => view.quota,
    ({ sizeBytes, inUseBytes = sizeBytes, limitBytes, alarm: own }, box) => {
      const [unit, name] = limitBytes < 2 ** 21 ? [2 ** 10, 'KB'] : [2 ** 20, 'MB'];
      const caption = t`${Math.round(sizeBytes / unit)} of ${Math.round(limitBytes / unit)} ${name}`;
      const stretches: Stretch[] = [
        [0, sizeBytes / limitBytes, free],
        [0, inUseBytes / limitBytes, data],
      ];
      drawBar(canvas, box, stretches, caption, 13, own === undefined ? palette.ink : palette.faultText);
    },
  );
  const key = [
    { text: t`in use`, looks: { fill: data } },
    { text: t`free pages`, looks: { fill: free } },
  ];
  if (alarm !== undefined) key.push({ text: t`alarm ${alarm}`, looks: { fill: palette.faultText } });
  return { title: canvas.isSmall ? t`file` : t`database file`, key, rows };
}

// --- The history for watches

/**
 * Returns the revisions to draw in `slots` cells, with null for a gap. They are the newest ones. If the
 * slowest watcher is further behind, half of the cells show the revisions around its position.
 */
export function revisionsInSight(newest: number, slowest: number, slots: number): (number | null)[] {
  const first = Math.max(1, newest - slots + 1);
  if (slowest >= first || first === 1) return countFrom(first, slots);
  const older = Math.floor(slots / 2);
  const newer = slots - older - 1;
  return [...countFrom(Math.max(1, slowest), older), null, ...countFrom(newest - newer + 1, newer)];
}

/** The looks of a revision's cell, and the colour of its number. */
type RevisionLooks = readonly [looks: Attributes, ink: string];

/** Draws one cell for each revision: those that each member keeps, and how far each watcher has come. */
function historyTable(instant: Instant): Table {
  const { canvas, machines, clients, model, atNs } = instant;
  const { palette, font } = canvas;
  const { data, watch } = colorsOf(palette);
  const size = Math.max(11, font - 1);
  const newest = Math.max(1, ...machines.map(({ view }) => view.history?.last ?? 0));
  const watchers = clients
    .map(({ id, name }) => ({ id, name, progress: watchProgress(model, id, atNs) }))
    .filter(({ id, progress }) => progress !== null || model.rare.get(id)?.watched.refs[0] !== undefined)
    .slice(0, 3);
  const slowest = Math.min(newest, ...watchers.flatMap(({ progress }) => progress?.received ?? []));
  const kept: RevisionLooks = [{ fill: tint(palette, data, 0.4) }, palette.ink];
  const discarded: RevisionLooks = [{ fill: 'none', stroke: palette.faint }, palette.muted];
  const received: RevisionLooks = [{ fill: tint(palette, watch, 0.4) }, palette.ink];
  const pending: RevisionLooks = [{ fill: 'none', stroke: watch, 'stroke-dasharray': '3 3' }, palette.muted];
  const skipped: RevisionLooks = [
    { fill: tint(palette, palette.faultText), stroke: palette.faultText },
    palette.faultText,
  ];
  const drawCells = (box: Box, looksOf: (revision: number) => RevisionLooks | undefined): void => {
    const wanted = textWidth(String(Math.max(10, newest)), size, 600) + size;
    const slots = Math.max(3, Math.floor(box.width / wanted));
    const pitch = box.width / slots;
    revisionsInSight(newest, slowest, slots).forEach((revision, at) => {
      const cell = { ...box, x: box.x + pitch * at, width: pitch - 3 };
      const centre = { x: cell.x + cell.width / 2, y: middleOf(cell) };
      if (revision === null) return void canvas.write('\u2026', centre, { size, fill: palette.muted });
      const [looks, fill] = looksOf(revision) ?? [{ fill: tint(palette, palette.faint) }];
      canvas.add('bars', { ...cell, rx: 5, 'stroke-width': 1.5, ...looks });
      if (fill !== undefined) canvas.write(String(revision), centre, { size, fill, weight: 600 });
    });
  };
  const rows = machineRows(
    instant,
    ({ view }) => view.history,
    ({ first, last }, box) =>
      drawCells(box, (revision) => (revision > last ? undefined : revision < first ? discarded : kept)),
  );
  for (const { name, progress } of rows.length === 0 ? [] : watchers) {
    const looksOf = (revision: number): RevisionLooks | undefined => {
      if (progress === null || revision > newest) return undefined;
      if (revision > progress.revision) return pending;
      if (revision > progress.received) return skipped;
      // A v2 watcher may also have skipped the changes before its last event.
      return revision === progress.received || !progress.isV2 ? received : undefined;
    };
    rows.push({ name, draw: (box) => drawCells(box, looksOf) });
  }
  const hasDiscarded = machines.some(({ view }) => (view.history?.first ?? 1) > 1);
  return {
    title: t`history`,
    key: [
      ...(hasDiscarded ? [{ text: t`discarded`, looks: discarded[0] }] : []),
      { text: t`kept`, looks: kept[0] },
      { text: t`seen`, looks: received[0] },
      watchers.some(({ progress }) => progress !== null && progress.received < progress.revision)
        ? { text: t`skipped`, looks: skipped[0] }
        : { text: t`not yet`, looks: pending[0] },
    ],
    rows,
  };
}

// --- Key ranges

function rangeTable(instant: Instant): Table {
  const { canvas, machines } = instant;
  const { palette } = canvas;
  const { data, vote } = colorsOf(palette);
  const size = Math.max(11, canvas.font - 1);
  const all = machines.flatMap(({ view }) => view.ranges ?? []);
  const starts = [
    ...new Set(all.flatMap(({ start, end }) => (end === null ? [start] : [start, end]))),
  ].toSorted((a, b) => (a < b ? -1 : 1));
  const looksOf = (isLeader: boolean): Attributes => ({
    fill: isLeader ? data : tint(palette, data),
    stroke: data,
  });
  const rows = machineRows(
    instant,
    ({ view }) => view.ranges,
    (ranges, box) => {
      const pitch = box.width / starts.length;
      // A lagging replica may still claim keys that its machine already has in a newer range.
      const taken = ranges.map(({ start }) => starts.indexOf(start));
      for (const { start, end, isLeader, locks = [] } of ranges) {
        const first = starts.indexOf(start);
        const last = Math.min(
          end === null ? starts.length : starts.indexOf(end),
          ...taken.filter((at) => at > first),
        );
        const cell = { ...box, x: box.x + pitch * first, width: Math.max(1, pitch * (last - first) - 4) };
        canvas.add('bars', { ...cell, rx: 5, 'stroke-width': 1.5, ...looksOf(isLeader) });
        const write = (text: string, { x, width }: Box, fill: string, weight: number): number =>
          canvas.write(
            text,
            { x: x + width / 2, y: middleOf(cell) },
            { size, fill, weight, widthMax: width - 4 },
          );
        // The locked keys take at most half of a range, so that its bounds and its leader stay visible.
        const locked = locks.join(' ');
        const width = locked === '' ? 0 : Math.min(cell.width / 2, canvas.chipWidth(locked, size) + 6);
        const bounds = `${start || '\u2026'}\u2013${end ?? '\u2026'}`;
        write(bounds, { ...cell, width: cell.width - width }, isLeader ? inkOn(data) : palette.ink, 500);
        if (locked === '') continue;
        const lock = { ...cell, x: cell.x + cell.width - width, width };
        canvas.add('bars', { ...lock, rx: 5, fill: vote });
        write(locked, lock, inkOn(vote), 700);
      }
    },
  );
  const key = [
    { text: t`leader`, looks: looksOf(true) },
    { text: t`replica`, looks: looksOf(false) },
    { text: t`locked keys`, looks: { fill: vote } },
  ];
  return { title: t`ranges`, key, rows };
}
