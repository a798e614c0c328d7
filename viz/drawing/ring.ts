/**
 * Draws one instant of a run: machines in a ring with messages in flight, clients next to them, and tables
 * with the machines' logs, leases and so on. Everything comes from the trace and from the machines' views
 * (sim/trace/machine_view.ts).
 *
 * The picture fills its SVG element. It is laid out in CSS pixels, so that text stays legible on a phone, and
 * is scaled up only on large screens and for a projector. Instants can be drawn in any order.
 * panels/stage.ts animates them.
 */
import type { Lane } from '../../sim/base/lane.ts';
import { machineOfClient } from '../model/connections.ts';
import { Group, groupNames } from '../model/messages.ts';
import type { RunModel } from '../model/run_model.ts';
import { networkAt, type Side } from '../model/sides.ts';
import { t, translated } from '../model/text.ts';
import { type Box, legibleSizeMin, RingCanvas, textWidth } from './ring_canvas.ts';
import { drawClients } from './ring_clients.ts';
import {
  type BeginnerLevel,
  colorsOf,
  detailedMax,
  type GoalPicture,
  type Highlight,
  type Instant,
  machineState,
  type MachineState,
  type StageFocus,
  type Subject,
} from './ring_frame.ts';
import { goalTable } from './ring_goal.ts';
import { layOut, type LayoutInput, Motion, type RingLayout } from './ring_layout.ts';
import { drawMachines } from './ring_machines.ts';
import { drawLinks, drawMessages, drawWalls } from './ring_network.ts';
import { drawTable, heightOf, type Table, tableOf } from './ring_tables.ts';
import { groupColor, type Palette } from './theme.ts';

export interface RingView {
  readonly palette: Palette;
  readonly plain: BeginnerLevel | null;
  /** Default: the values for beginners, and otherwise everything that the machines have and that fits. */
  readonly focus?: StageFocus | undefined;
  /** The clients that matter, most important first. Default: the first ones that fit. */
  readonly clients?: readonly string[] | undefined;
  /** Default: nothing is marked or dimmed. */
  readonly highlight?: Highlight | undefined;
  /** The goal of a challenge, which is drawn before any other table. */
  readonly goal?: GoalPicture | undefined;
  /** Whether the run cannot be changed, so that its machines and clients are no buttons (default false). */
  readonly isFixed?: boolean;
  /** Whether the picture is for a projector (default false). */
  readonly isPresented?: boolean;
  /** For a picture that is not on the page: its size in pixels, and the playback time in ms. */
  readonly offscreen?: { readonly width: number; readonly height: number; readonly nowMs: number };
}

/** A picture that is larger than this is scaled up instead of getting more detail. */
const usualSize = { width: 860, height: 560 };
/** The size in pixels of the smallest label on a projector. The excess covers rounding. */
const presentedSizeMin = 15.05;
/** The least height of a ring, and what a row of clients adds to it. */
const [ringHeightMin, clientsHeight] = [96, 44];
/** A client's card needs this much width. */
const clientPitchMin = 140;
const clientsMax = 6;
const lowHeight = 330;
const legendHeight = 26;

/** The state of an element, from which its next frame continues. */
interface Picture {
  readonly motion: Motion;
  size: string;
  frame: number;
  /** The latest layout and its input. Placing the clients takes too long to repeat in each frame. */
  laidOut?: { readonly key: string; readonly layout: RingLayout };
}

const pictures = new WeakMap<SVGSVGElement, Picture>();

export class Ring {
  private readonly element: SVGSVGElement;
  private readonly model: RunModel;
  private readonly atNs: number;
  private readonly view: RingView;

  constructor(element: SVGSVGElement, model: RunModel, atNs: number, view: RingView) {
    this.element = element;
    this.model = model;
    this.atNs = atNs;
    this.view = view;
  }

  /**
   * Draws the instant. If machines have to move, it keeps drawing until they rest or another instant is
   * drawn.
   */
  draw(): void {
    const { element, view } = this;
    const { width, height } = view.offscreen ?? { width: element.clientWidth, height: element.clientHeight };
    if (width === 0 || height === 0) return;
    const usualScale = Math.max(1, Math.min(width / usualSize.width, height / usualSize.height));
    const scale = Math.max(usualScale, view.isPresented === true ? presentedSizeMin / legibleSizeMin : 1);
    // A beginners' picture has less in it. The scale for a projector is needed only by the smallest labels.
    const font = Math.max(12, Math.round(((view.plain === null ? 14 : 17) * usualScale) / scale));
    const instant = this.instantOn(new RingCanvas(view.palette, width / scale, height / scale, font));
    const { canvas } = instant;
    const area = this.drawTablesAndLegend(instant);
    const size = `${width} ${height}`;
    const picture = pictures.get(element) ?? { motion: new Motion(), size, frame: 0 };
    pictures.set(element, picture);
    const input = layoutInputOf(instant);
    const key = JSON.stringify([area, input]);
    if (picture.laidOut?.key !== key) picture.laidOut = { key, layout: layOut(area, input) };
    const isStill = view.offscreen === undefined && reducedMotion().matches;
    const { motion } = picture;
    const layout = motion.follow(
      picture.laidOut.layout,
      view.offscreen?.nowMs ?? performance.now(),
      isStill || size !== picture.size,
    );
    picture.size = size;
    cancelAnimationFrame(picture.frame);
    if (motion.distance > 0 && view.offscreen === undefined)
      picture.frame = requestAnimationFrame(() => this.draw());

    const frame = { ...instant, ...layout, chipHeight: input.chipHeight };
    // Floating labels come last, because they avoid everything that is drawn before them.
    drawWalls(frame, Math.max(0, 1 - motion.distance / 80));
    drawMachines(frame);
    drawClients(frame);
    drawLinks(frame);
    drawMessages(frame);
    canvas.commit(element, scale);
  }

  private instantOn(canvas: RingCanvas): Instant {
    const { model, atNs, view } = this;
    const { plain } = view;
    const machines = model.machines.map((lane) => machineState(model, lane, atNs, plain));
    const wanted: StageFocus = view.focus ?? {
      subjects: plain === null ? subjectsOf(machines, canvas) : ['values'],
    };
    // In a low picture, values, a log and clients together would leave no room for the circles. A lesson
    // refers to its values and its clients.
    const { subjects } = wanted;
    const isCrowded =
      canvas.isSmall &&
      canvas.height < lowHeight &&
      plain === null &&
      view.goal === undefined &&
      subjects.includes('log') &&
      subjects.includes('values');
    const omitted = view.focus === undefined ? 'values' : 'log';
    const focus = isCrowded ? { ...wanted, subjects: subjects.filter((each) => each !== omitted) } : wanted;
    const clients =
      focus.hidesClients === true
        ? []
        : this.clientsFor(Math.max(1, Math.min(clientsMax, Math.floor(canvas.width / clientPitchMin))));
    const connections = this.connectionsOf(clients, machines, focus);
    const { marked = [], lit } = view.highlight ?? {};
    const suspects = machines.flatMap(({ lane, view: own }) =>
      marked.includes(lane.id) ? (own.suspicions ?? []) : [],
    );
    const kept = [...marked, ...(lit ?? []), ...suspects.map(({ member }) => member)].flatMap((id) => [
      id,
      connections.get(id),
    ]);
    const others = [...machines.flatMap(({ lane, state }) => (state === 'leader' ? [] : lane)), ...clients];
    return {
      canvas,
      model,
      atNs,
      plain,
      isFixed: view.isFixed ?? false,
      focus,
      machines,
      clients,
      connections,
      network: networkAt(model, atNs),
      marked: new Set(marked),
      dimmed: new Set(others.flatMap(({ id }) => (lit === undefined || kept.includes(id) ? [] : id))),
      goal: view.goal,
    };
  }

  /** Returns each client's machine: the one that serves its watch, or else the one that it sends to. */
  private connectionsOf(
    clients: readonly Lane[],
    machines: readonly MachineState[],
    { subjects }: StageFocus,
  ): Map<number, number> {
    const { model, atNs } = this;
    // A broken stream is drawn until the client has another.
    const servers = machines
      .filter(() => subjects.includes('watches'))
      .toSorted((a, b) => Number(a.state === 'down') - Number(b.state === 'down'));
    const connections = new Map<number, number>();
    const isPartitioned = networkAt(model, atNs).sides.length > 1;
    for (const { id } of machines.length > detailedMax ? [] : clients) {
      const server = servers.find(({ view }) =>
        view.watches?.some(({ client }) => model.clients[client - 1]?.id === id),
      );
      // The subject of a lesson's step must stand on the side of the partition that served it.
      const isExact = isPartitioned && this.view.highlight?.marked.includes(id) === true;
      const machine = server?.lane.id ?? machineOfClient(model, id, atNs, isExact);
      if (machines.some(({ lane }) => lane.id === machine)) connections.set(id, machine as number);
    }
    return connections;
  }

  private clientsFor(room: number): readonly Lane[] {
    const { clients } = this.model;
    const wanted = (this.view.clients ?? []).slice(0, room);
    const isChosen = ({ name }: Lane): boolean => wanted.includes(name);
    return clients.length > Math.min(room, 3) && clients.some(isChosen)
      ? clients.filter(isChosen)
      : clients.slice(0, room);
  }

  /** Draws the tables below the ring, or next to it in a wide picture. Returns the area that is left. */
  private drawTablesAndLegend(instant: Instant): Box {
    const { canvas, focus, machines, goal } = instant;
    const isOwnChoice = this.view.focus === undefined;
    const hasLegend =
      isOwnChoice && instant.plain === null && !canvas.isSmall && this.model.members.length > 0;
    if (hasLegend) drawLegend(canvas);
    const [width, height] = [canvas.width, canvas.height - (hasLegend ? legendHeight : 0)];
    const hasLog = focus.subjects.includes('log');
    // A goal's chart is low, and needs the whole width for its time axis.
    const isWide = width > 1.72 * height && width > 540 && (goal === undefined || canvas.isSmall || hasLog);
    const gap = canvas.isSmall ? 4 : 12;
    // A log can do with fewer entries, so that a narrow ring keeps its room.
    const share = hasLog && width <= 640 ? 0.3 : hasLog && isOwnChoice ? 0.5 : 0.44;
    const tablesWidth = isWide ? share * width : Math.min(width - 2, 820);
    const tables: Table[] = goal === undefined ? [] : [goalTable(instant, goal)];
    let used = tables.reduce((sum, table) => sum + heightOf(canvas, table) + gap, 0);
    // The ring keeps enough room for its circles, but gives way to a table that a lesson's text refers to.
    const ringHeightFor = (subject: Subject): number => {
      if (isOwnChoice || goal !== undefined) return isWide ? 0 : 0.55 * height;
      if (subject !== 'message') return -Infinity;
      return isWide ? 0 : ringHeightMin + (instant.clients.length > 0 ? clientsHeight : 0);
    };
    const othersHeight = (): number =>
      focus.subjects.reduce((sum, other) => {
        const table = other === 'log' ? null : tableOf(instant, other, tablesWidth);
        return table === null ? sum : sum + heightOf(canvas, table) + gap;
      }, 0);
    for (const subject of machines.length > detailedMax ? [] : focus.subjects) {
      const table = tableOf(
        instant,
        subject,
        tablesWidth,
        subject === 'log' && isOwnChoice && isWide ? height - othersHeight() - gap : 0,
      );
      if (table === null) continue;
      const needed = used + heightOf(canvas, table) + gap;
      if (needed > height - ringHeightFor(subject)) continue;
      // A message comes and goes, and must not move the other tables.
      tables.splice(subject === 'message' ? 0 : tables.length, 0, table);
      used = needed;
    }
    const x = isWide ? width - tablesWidth - 1 : (width - tablesWidth) / 2;
    let y = isWide ? (height - used) / 2 : height - used;
    const markedNames = machines.flatMap(({ lane }) => (instant.marked.has(lane.id) ? lane.name : []));
    for (const table of tables) {
      drawTable(canvas, table, { x, y: y + gap, width: tablesWidth, height: 0 }, markedNames);
      y += heightOf(canvas, table) + gap;
    }
    if (tables.length === 0) return { x: 0, y: 0, width, height };
    return isWide ? { x: 0, y: 0, width: x - 16, height } : { x: 0, y: 0, width, height: height - used };
  }
}

function layoutInputOf({
  canvas,
  focus,
  network,
  clients,
  connections,
  machines,
  plain,
}: Instant): LayoutInput {
  const { isSmall, font } = canvas;
  const hasChips = focus.subjects.some((subject) => chipSubjects.includes(subject));
  const isLarge = plain !== null && !isSmall;
  // A client that reaches several sides stands on the side of its machine.
  const sideOf = (client: number): Side | undefined =>
    network.sides.find((side) => side.clients.includes(client)) ??
    network.sides.find((side) => side.machines.includes(connections.get(client) ?? -1)) ??
    network.sides.at(-1);
  const ids = clients.map(({ id }) => id);
  const hasMonitors = machines.some(({ view }) => view.monitor !== undefined);
  return {
    sides: network.sides.map((side) => ({ ...side, clients: ids.filter((id) => sideOf(id) === side) })),
    connections: [...connections],
    chipHeight: !hasChips ? 0 : isLarge ? 28 : font + (isSmall && plain !== null ? 11 : 9),
    badgeWidth: plain === 'glance' ? 70 : (hasMonitors ? 14 : 11) * Math.min(14, font),
    card:
      plain === 'glance'
        ? { height: 28, widths: [46], gap: 36 }
        : {
            height: 2 * font + (isSmall ? 11 : 16),
            widths: isSmall ? [177, 150, 128] : [220, 195, 12 * font],
            gap: isSmall ? 36 : 70,
          },
    clientGapMin: focus.subjects.includes('watches') ? 30 : 6,
    radiusMax: isSmall ? 36 : plain === null ? 48 : 56,
  };
}

let reducedMotionQuery: MediaQueryList | undefined;
const reducedMotion = (): MediaQueryList =>
  (reducedMotionQuery ??= matchMedia('(prefers-reduced-motion: reduce)'));

const chipSubjects: readonly Subject[] = ['values', 'quorum', 'suspicions'];

/** Returns the subjects on which some machine has something to show, the most important first. */
function subjectsOf(machines: readonly MachineState[], { isSmall }: RingCanvas): Subject[] {
  const has = (test: (view: MachineState['view']) => unknown): boolean =>
    machines.some(({ view }) => Boolean(test(view)));
  const hasRoom = machines.length <= (isSmall ? 5 : 7);
  const found: Partial<Record<Subject, boolean>> = {
    suspicions: hasRoom && has(({ suspicions }) => suspicions),
    values: hasRoom && has(({ data }) => data),
    log: true,
    ranges: true,
    leases: has(({ leases }) => leases?.length),
    quota: has(
      ({ quota }) => quota && (quota.alarm !== undefined || quota.sizeBytes > quota.limitBytes / 10),
    ),
    watches: has(({ watches }) => watches?.length),
    snapshots: machines.some(({ lane, view }) => lane.hasTerms === true && Boolean(view.log?.compactedIndex)),
  };
  return (Object.keys(found) as Subject[]).filter((subject) => found[subject]);
}

/** Draws the meaning of the colours, in one line at the bottom. */
function drawLegend(canvas: RingCanvas): void {
  const { palette } = canvas;
  const [size, y] = [12, canvas.height - legendHeight / 2 + 2];
  const items = [
    ...groupNames.map((name, group) => ({
      text: translated(name),
      stroke: groupColor(palette, group),
      isFilled: true,
    })),
    { text: t`response`, stroke: palette.muted, isFilled: false },
  ];
  const timer = t`election timer`;
  const widthOf = (text: string): number => textWidth(text, size) + 32;
  let x = (canvas.width - items.reduce((sum, { text }) => sum + widthOf(text), widthOf(timer))) / 2 + 8;
  if (x < 8) return;
  canvas.reserve({ x: 0, y: canvas.height - legendHeight, width: canvas.width, height: legendHeight });
  const caption = (text: string): void => {
    canvas.write(text, { x: x + 16, y }, { size, fill: palette.muted, anchor: 'start' });
    x += widthOf(text);
  };
  items.forEach(({ text, stroke, isFilled }, group) => {
    const d = group === Group.heartbeat ? `M${x + 3} ${y - 3}l7 3l-7 3Z` : `M${x} ${y - 5}l11 5l-11 5Z`;
    canvas.add('walls', { d, stroke, 'stroke-width': 1.5, fill: isFilled ? stroke : 'none' });
    caption(text);
  });
  const arc = { pathLength: 3, 'stroke-dasharray': '2 1', 'stroke-width': 3, fill: 'none' };
  canvas.add('pips', { cx: x + 5, cy: y, r: 5.5, stroke: colorsOf(palette).vote, ...arc });
  caption(timer);
}
