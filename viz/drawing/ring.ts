/**
 * Draws one instant of a run: machines in a ring with messages in flight, clients below, and Raft logs
 * alongside.
 *
 * - The arc around a follower shows the time since it last received a message from a leader. It is full when
 *   the follower starts an election, or after two seconds.
 * - A log slot is dashed when written, solid when durable and filled when committed. Its colour and number
 *   show the entry's term.
 *
 * With a `BeginnerLevel`, the logs are hidden, each machine shows its copy of the single key, and labels use
 * only the terms taught so far.
 *
 * Drawing is stateless, so instants can be drawn in any order. panels/stage.ts animates it.
 */
import { range, select, type Selection } from 'd3';
import { formatShortDuration } from '../../sim/faults/fault.ts';
import { argument, Kind, roleNames } from '../../sim/trace/kinds.ts';
import type { Lane } from '../../sim/base/lane.ts';
import { raftLogAt } from '../model/disk.ts';
import { memberStateAt, Role } from '../model/members.ts';
import {
  Group,
  groupNames,
  messageChip,
  messagesTouching,
  Outcome,
  typeOf,
  visibleEndNs,
} from '../model/messages.ts';
import {
  fieldsOf,
  firstEndingAfter,
  formatAssignment,
  isSuccessfulGet,
  type Operation,
  Status,
} from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { translatable, t, translated } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';
import { alpha, groupColor, inkOn, type Palette, termColor } from './theme.ts';
import { describeTerm } from '../model/describe_event.ts';
import { isEtcdMember } from '../model/lanes.ts';

interface Point {
  readonly x: number;
  readonly y: number;
}

type Attributes = Readonly<Record<string, string | number>>;
type Root = Selection<SVGSVGElement, unknown, null, undefined>;

/** Clusters with more machines than this are drawn without links, Raft logs or status labels. */
const detailedMax = 9;
const clientsShown = 6;
const slots = 8;
/**
 * The drawn logs scroll back to the commit index only if at most this many entries are uncommitted. Otherwise
 * they show the newest entries.
 */
const waitingMax = 32;
const silenceNsMax = 2e9;

/**
 * How much a beginners' lesson has taught so far, which limits what is drawn:
 *
 * - `copies`: only each machine's copy of the data.
 * - `leaders`: also roles, votes and heartbeats.
 * - `terms`: also Raft terms.
 * - `glance`: like `leaders`, but with fewer labels and in everyday words.
 */
export type BeginnerLevel = 'glance' | 'copies' | 'leaders' | 'terms';

/** Whether to draw a message group. Votes and heartbeats are hidden until leaders have been introduced. */
export function isShown(group: number | undefined, plain: BeginnerLevel | null): boolean {
  return plain !== 'copies' || (group !== Group.vote && group !== Group.heartbeat);
}

const returnRevision = argument('return', 'revision');

/**
 * Returns a member's copy of the data right after `event`, such as "x = 1". Beginners' lessons use a single
 * key, so this is the last successful put that the member had applied. Returns '' if there is none.
 */
export function copyAt(
  { trace, lives, progress, operations }: RunModel,
  lane: number,
  event: number,
): string {
  const applies = progress.get(lane)?.applies.filter((each) => each <= event) ?? [];
  // A restarted member may reapply entries that its store already has, so take the highest revision.
  const revision = Math.max(
    ...Array.from(
      applies,
      (each) => memberStateAt(trace, lives.get(lane), progress.get(lane), each).revision,
    ),
  );
  for (let row = operations.length - 1; row >= 0; row--) {
    const operation = operations.at(row);
    const { method, status, returnEvent } = operation;
    if (method === 'put' && status === Status.ok && trace.arg(returnEvent, returnRevision) <= revision)
      return formatAssignment(operation);
  }
  return '';
}

/** Describes a request for beginners. */
export function plainCall({ method, key, request, label }: Operation): string {
  return method === 'range' && request['serializable'] === true ? `get ${key}, quickly` : label;
}

/**
 * Shortens a request whose description is JSON: `{"op": "get", "path": "/x", "seen": 0}` becomes "get /x",
 * and `["set", "x", "1"]` becomes "set x 1".
 */
function shortCall({ method, label }: Operation): string {
  if (method !== 'other' || !/^[[{]/.test(label)) return label;
  const { op, ...others } = fieldsOf(label);
  return stringsIn([op, others]).join(' ').trim() || label;
}

/** Returns the strings in a JSON value, in order, without the field names. */
function stringsIn(value: unknown): string[] {
  if (typeof value === 'string') return [value];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(stringsIn) : [];
}

/** Describes a response for beginners. */
export function plainResponse(operation: Operation): string {
  const { status, key, result } = operation;
  if (status !== Status.ok) return translatable('no reply');
  return isSuccessfulGet(operation) ? `${key} ${result}` : result;
}

interface RingView {
  readonly palette: Palette;
  /** Whether the Raft logs go below the ring instead of next to it. */
  readonly isUpright: boolean;
  readonly plain: BeginnerLevel | null;
  /** Whether to draw the members' Raft logs. Default: true. */
  readonly hasLogs?: boolean;
  /** On a phone, the drawing area's height divided by its width (see `phoneShape`). Otherwise undefined. */
  readonly phone?: number | undefined;
}

// --- Layout, in viewBox units

interface RingContents {
  readonly machines: number;
  readonly logs: number;
  readonly isPlain: boolean;
}

interface RingLayout {
  readonly viewBox: string;
  /** The width of the ring and its clients. */
  readonly width: number;
  readonly middleY: number;
  /** The ring's horizontal and vertical radius. */
  readonly reach: Point;
  readonly radius: number;
  readonly clientsY: number;
  readonly logs: { readonly at: Point; readonly pitch: Point } | null;
  /** The legend's position, or null if it does not fit. */
  readonly legend: Point | null;
  /** The minimum font size. */
  readonly typeMin: number;
}

function screenPlan({ machines, logs, isPlain }: RingContents, isUpright: boolean): RingLayout {
  const size = logs === 0 ? [640, 680] : isUpright ? [640, 790 + 56 * logs] : [1210, 680];
  const hasLegend = !isUpright && logs > 0 && logs <= 7;
  const at = isUpright ? { x: 130, y: 730 } : { x: 740, y: (hasLegend ? 250 : 320) - 28 * logs };
  return {
    viewBox: isPlain ? '-10 -20 660 720' : `0 0 ${size.join(' ')}`,
    width: 640,
    middleY: 300,
    reach: { x: 240, y: 228 },
    radius: Math.min(isPlain ? 72 : 54, 440 / machines + 2),
    clientsY: 625,
    logs: logs === 0 ? null : { at, pitch: { x: 56, y: 56 } },
    legend: hasLegend ? { x: at.x + 10, y: at.y + 56 * logs + 96 } : null,
    typeMin: 0,
  };
}

/** Returns the element's height divided by its width on a phone, and undefined on larger screens. */
export function phoneShape({ clientWidth, clientHeight }: Element): number | undefined {
  return innerWidth < 600 && clientWidth > 0 ? clientHeight / clientWidth : undefined;
}

/**
 * The phone layout. It enlarges text, which would otherwise be 5 to 8 pixels high, and flattens the ring to
 * fit.
 */
function phonePlan({ machines, logs, isPlain }: RingContents, shape: number): RingLayout {
  const [width, pitch] = [760, { x: 80, y: 38 }];
  const radius = Math.min(isPlain ? 94 : 70, 540 / machines + 2);
  const [margin, below] = [radius + 16, 90 + (logs === 0 ? 0 : 70 + pitch.y * logs)];
  // The ring's height as a multiple of its vertical radius. It is below 2 for an odd number of machines,
  // because then no machine is at the very bottom.
  const reaches = 1 + (machines % 2 === 0 ? 1 : Math.cos(Math.PI / Math.max(3, machines)));
  const fitting = (width * shape - below - 2 * margin) / reaches;
  const reach = {
    x: width / 2 - margin,
    y: Math.max(machines > 5 ? 260 : 1.75 * radius, Math.min(290, fitting)),
  };
  const bottom = 2 * margin + reaches * reach.y;
  return {
    viewBox: `0 0 ${width} ${Math.round(bottom + below)}`,
    width,
    middleY: margin + reach.y,
    reach,
    radius,
    clientsY: bottom + 24,
    logs: logs === 0 ? null : { at: { x: 100, y: bottom + 126 }, pitch },
    legend: null,
    typeMin: machines > detailedMax ? 0 : Math.min(26, radius * 0.38),
  };
}

/**
 * Sets only the attributes that changed, because any write triggers a relayout. The key `content` sets the
 * element's text.
 */
function assign(element: Element, attributes: Attributes): void {
  for (const key in attributes) {
    const value = String(attributes[key]);
    if (key !== 'content') {
      if (element.getAttribute(key) !== value) element.setAttribute(key, value);
    } else if (element.textContent !== value) element.textContent = value;
  }
}

export class Ring {
  private readonly root: Root;
  private readonly model: RunModel;
  private readonly palette: Palette;
  private readonly plain: BeginnerLevel | null;
  private readonly atNs: number;
  private readonly places = new Map<number, Point>();
  private readonly machines: readonly Lane[];
  private readonly clients: readonly Lane[];
  /** Whether the run has etcd members, and few enough to draw their logs and timers. */
  private readonly isRaft: boolean;
  private readonly plan: RingLayout;
  private readonly texts: Attributes[] = [];

  constructor(
    element: SVGSVGElement,
    model: RunModel,
    atNs: number,
    { palette, isUpright, plain, hasLogs: hasRoom = true, phone }: RingView,
  ) {
    const { machines, members, clients } = model;
    this.root = select(element);
    this.model = model;
    this.palette = palette;
    this.plain = plain;
    this.atNs = atNs;
    this.machines = machines;
    this.clients = clients.slice(0, clientsShown);
    const { length } = this.machines;
    this.isRaft = members.length > 0 && members.length <= detailedMax;
    const logs = this.isRaft && hasRoom && plain === null ? members.length : 0;
    const cast = { machines: length, logs, isPlain: plain !== null };
    this.plan = phone === undefined ? screenPlan(cast, isUpright) : phonePlan(cast, phone);
    const { viewBox, width, middleY, reach, clientsY } = this.plan;
    assign(element, { viewBox, 'stroke-width': 3, 'stroke-linecap': 'round', 'text-anchor': 'middle' });
    this.machines.forEach(({ id }, at) => {
      const angle = (2 * Math.PI * at) / length;
      this.places.set(id, {
        x: width / 2 + reach.x * Math.sin(angle),
        y: middleY - (length === 1 ? 40 : reach.y * Math.cos(angle)),
      });
    });
    this.clients.forEach(({ id }, at) =>
      this.places.set(id, { x: (width * (at + 0.5)) / this.clients.length, y: clientsY }),
    );
  }

  /** Draws the ring. All styling is in attributes, so the SVG can be exported as it is. */
  draw(): void {
    this.drawLinks();
    this.drawMessages();
    this.drawMachines();
    this.drawClients();
    this.drawLogs();
    this.drawLegend();
    this.layer('labels', 'text', this.texts);
  }

  /**
   * Updates the SVG group `name` so that it has one `tag` element per shape. Groups are stacked in the order
   * in which they are first drawn.
   */
  private layer(name: string, tag: string, shapes: readonly Attributes[]): void {
    const group = this.root
      .selectAll(`g.ring-${name}`)
      .data([0])
      .join((enter) => enter.append('g').attr('class', `ring-${name}`));
    group
      .selectAll<SVGElement, Attributes>(tag)
      // Key text elements by position so that they are reused: text layout is expensive.
      .data(shapes, ({ x, y }, at) => (tag === 'text' ? `${x} ${y}` : at))
      .join<SVGElement>(tag)
      .each(function (shape) {
        assign(this, shape);
      });
  }

  private write(
    caption: string,
    x: number,
    y: number,
    size: number,
    fill = this.palette.ink,
    weight = 500,
  ): void {
    this.texts.push({
      content: caption,
      x,
      y,
      dy: '0.35em',
      fill,
      'font-size': Math.max(size, this.plan.typeMin),
      'font-weight': weight,
    });
  }

  private placeOf(lane: number): Point {
    return this.places.get(lane) ?? { x: this.plan.width / 2, y: this.plan.clientsY + 55 };
  }

  private drawLinks(): void {
    const { machines, model, atNs, palette } = this;
    const cut = model.cuts.find(
      ({ startNs, endNs }) => startNs <= atNs && (atNs < endNs || endNs >= model.durationNs),
    );
    const sideOf = (id: number) => cut?.groups.findIndex((group) => group.includes(id));
    const links = (machines.length > detailedMax ? [] : machines).flatMap((one, at) =>
      machines.slice(at + 1).map((two) => {
        const [from, to, isCut] = [
          this.placeOf(one.id),
          this.placeOf(two.id),
          sideOf(one.id) !== sideOf(two.id),
        ];
        const delayNs = this.delayOf(one.id, two.id);
        if (delayNs > 0)
          this.write(
            formatShortDuration(delayNs),
            (from.x + to.x) / 2,
            (from.y + to.y) / 2 + 22,
            18,
            palette.muted,
          );
        return {
          'data-link': `${one.id} ${two.id}`,
          'stroke-width': delayNs > 0 ? 10 : 3,
          x1: from.x,
          y1: from.y,
          x2: to.x,
          y2: to.y,
          stroke: isCut ? palette.fault : palette.line,
          'stroke-dasharray': isCut ? '3 12' : 'none',
        };
      }),
    );
    this.layer('links', 'line', links);
    // Add a wide invisible line over each link, because the visible line is too thin to click or tap.
    const grips = links.map((link) => ({
      ...link,
      stroke: alpha(palette.background, 0),
      'stroke-width': 30,
      'stroke-dasharray': 'none',
    }));
    this.layer('grips', 'line', this.plain === null ? grips : []);
  }

  /** Returns the minimum delay injected on a link, or 0. */
  private delayOf(from: number, to: number): number {
    const last = this.model.info.faultSchedule.findLast(
      (each) =>
        each.kind === 'link' && each.atNs <= this.atNs && each.from.includes(from) && each.to.includes(to),
    );
    return last?.kind === 'link' ? (last.settings.delayMinNs ?? 0) : 0;
  }

  private drawMessages(): void {
    const {
      model: { messages, trace },
      atNs,
      palette,
      plan: { radius },
    } = this;
    const rows = messagesTouching(messages, atNs, atNs + 1, 300).filter(
      (row) =>
        isShown(messages.groups[row], this.plain) &&
        (messages.outcomes[row] !== Outcome.delivered || atNs < visibleEndNs(messages, row)),
    );
    const named: Point[] = [];
    // Start messages outside the sender's circle, so that they are visible when playback stops at a send.
    const clearOf = ({ y }: Point): number =>
      y >= this.plan.clientsY ? 38 : radius + Math.min(radius / 3, 14);
    const dots = rows.map((row) => {
      const [from, to] = [
        this.placeOf(messages.from[row] as number),
        this.placeOf(messages.to[row] as number),
      ];
      const [sentNs, outcome] = [messages.sentNs[row] as number, messages.outcomes[row]];
      const flightNs =
        outcome === Outcome.inFlight ? messages.typicalFlightNs : visibleEndNs(messages, row) - sentNs;
      const share = Math.min(1, (atNs - sentNs) / Math.max(1, flightNs));
      const [dx, dy] = [to.x - from.x, to.y - from.y];
      const length = Math.hypot(dx, dy) || 1;
      const [start, end] = [clearOf(from), clearOf(to)];
      // Offset the dot sideways, so that messages in opposite directions travel on opposite sides of the
      // link. A dropped message fades out partway.
      const [along, aside] = [
        (start + (length - start - end) * share * (outcome === Outcome.dropped ? 0.6 : 1)) / length,
        12 / length,
      ];
      const [cx, cy] = [from.x + dx * along - dy * aside, from.y + dy * along + dx * aside];
      const { group, response } = typeOf(messages.types[row] as number, messages.ownTypes);
      const stroke = outcome === Outcome.dropped ? palette.fault : groupColor(palette, group);
      const hasLabel =
        this.plain === null
          ? group !== Group.heartbeat && group !== Group.client
          : group === Group.vote && this.plain !== 'glance';
      const isFree = named.every(({ x, y }) => Math.abs(x - cx) > 90 || Math.abs(y - cy) > 24);
      if (hasLabel && isFree && rows.length <= 12 && share > 0.15 && share < 0.85) {
        named.push({ x: cx, y: cy });
        this.write(messageChip(trace, messages, row, { hasTerm: false }), cx, cy - 24, 18);
      }
      const opacity = outcome === Outcome.dropped ? 1 - share * share : 1;
      return {
        cx,
        cy,
        r: Math.min(radius / 3, group === Group.heartbeat ? 5 : 10),
        stroke,
        fill: response ? palette.background : stroke,
        opacity,
      };
    });
    this.layer('messages', 'circle', dots);
  }

  /**
   * Returns a machine's role or status (such as 'down') at the instant being drawn, and its Raft term. The
   * term is 0 if the machine has none or the lesson hides terms.
   */
  private stateOf(lane: Lane): { state: string; term: number; sinceNs: number } {
    const { model, atNs, plain } = this;
    const isNow = ({ startNs, endNs }: { startNs: number; endNs: number }): boolean =>
      startNs <= atNs && atNs <= endNs;
    const life = model.lives.get(lane.id);
    const [span, gap] = [life?.roles.findLast(isNow), life?.gaps.find(isNow)];
    // In a leaderless system, such as gossip, do not label the machines as followers.
    const hasRoles =
      isEtcdMember(lane) ||
      model.machines.some(
        ({ id, group }) =>
          group === lane.group && model.lives.get(id)?.roles.some((each) => each.role > Role.follower),
      );
    const role =
      span?.role === Role.none || !hasRoles ? 'runs' : plain === 'copies' ? '' : roleNames[span?.role ?? 0];
    const away = gap?.isClean === true ? 'stopped' : gap?.kind;
    const state = away ?? (span === undefined ? 'off' : (role ?? ''));
    const hasTerm = plain === null || plain === 'terms';
    return { state, term: hasTerm ? (span?.term ?? 0) : 0, sinceNs: span?.startNs ?? 0 };
  }

  private drawMachines(): void {
    const { palette, plain } = this;
    const { radius } = this.plan;
    const timers: Attributes[] = [];
    const discs = this.machines.map((machine) => {
      const { x: cx, y: cy } = this.placeOf(machine.id);
      const { state, term, sinceNs } = this.stateOf(machine);
      const isAway = state === 'paused' || state === 'off' || state === 'stopped';
      const own = plain !== null && term === 0 ? groupColor(palette, Group.append) : termColor(palette, term);
      const color = state === 'down' ? palette.fault : isAway ? palette.faint : own;
      const ink = state === 'leader' ? inkOn(color) : state === 'down' ? palette.faultText : palette.ink;
      const label = this.label(machine, state, term, ink);
      if (this.isRaft && isEtcdMember(machine) && ['follower', 'preCandidate', 'candidate'].includes(state)) {
        const hasEnded = state !== 'follower' && sinceNs === this.atNs;
        timers.push({
          cx,
          cy,
          r: radius + 10,
          fill: 'none',
          stroke: groupColor(palette, Group.vote),
          'stroke-width': 7,
          pathLength: 1,
          'stroke-dasharray': `${hasEnded ? 1 : this.silenceOf(machine.id, sinceNs)} 1`,
          transform: `rotate(-90 ${cx} ${cy})`,
        });
      }
      return {
        cx,
        cy,
        r: radius,
        fill: state === 'leader' ? color : palette.background,
        stroke: color,
        'stroke-dasharray': isAway || state === 'down' ? '7 7' : 'none',
        'stroke-width': 4,
        'aria-label': label,
        ...(plain === null ? { 'data-lane': machine.id, role: 'button', tabindex: 0 } : { role: 'img' }),
      };
    });
    this.layer('timers', 'circle', timers);
    this.layer('machines', 'circle', discs);
  }

  /** Writes the text inside a machine's circle. Returns a description of the machine for screen readers. */
  private label({ id, name }: Lane, state: string, term: number, ink: string): string {
    const { model, plain, atNs } = this;
    const [{ x, y }, { radius }] = [this.placeOf(id), this.plan];
    // The text scales with the circle.
    const zoom = Math.max(1, radius / (plain === null ? 54 : 72));
    const own: Record<string, string> = {
      preCandidate: t`pre-vote`,
      off: t`off`,
      stopped: t`stopped`,
      runs: t`running`,
    };
    const everyday: Record<string, string> = { leader: t`decides`, down: t`broken` };
    const known = state === 'down' && plain !== null ? t`dead` : (own[state] ?? translated(state));
    const caption = plain === 'glance' ? (everyday[state] ?? '') : known;
    const termLabel = term === 0 ? '' : describeTerm(model, id, term);
    const copy = plain === null ? '' : copyAt(model, id, lowerBound(model.trace.timesNs, atNs + 1) - 1);
    if (this.machines.length > detailedMax) this.write(String(id), x, y, radius, ink, 700);
    else if (plain === null) {
      this.write(name, x, y - 21 * zoom, (name.length > 4 ? 17 : 27) * zoom, ink, 700);
      this.write(caption, x, y + 5 * zoom, 18, ink);
      this.write(termLabel, x, y + 27 * zoom, 16, ink);
    } else {
      const lines = [name, caption, termLabel, copy].filter((line) => line !== '');
      const step = (lines.length > 3 ? 26 : 32) * zoom;
      lines.forEach((line, at) => {
        const isLarge = line === name || line === copy;
        const lineY = y + step * (at - (lines.length - 1) / 2);
        this.write(line, x, lineY, isLarge ? step - 2 : 21 * zoom, ink, isLarge ? 700 : 500);
      });
    }
    return `${name}: ${caption} ${termLabel} ${copy}`.trim();
  }

  /**
   * Estimates the elapsed fraction of a member's election timeout. Traces do not record timers, so the
   * timeout's length is known only if the member goes on to start an election. Otherwise `silenceNsMax` is
   * assumed.
   */
  private silenceOf(lane: number, sinceNs: number): number {
    const {
      model: { trace, lives },
      atNs,
    } = this;
    const isLeaderMessage = (event: number): boolean =>
      trace.lanes[event] === lane &&
      trace.kinds[event] === Kind.deliver &&
      /^Msg(?:App|Heartbeat)$/.test(typeOf(trace.arg(event, 1)).name);
    const [now, first] = [
      lowerBound(trace.timesNs, atNs + 1),
      lowerBound(trace.timesNs, Math.max(sinceNs, atNs - silenceNsMax)),
    ];
    let lastContact = now - 1;
    while (lastContact > first && !isLeaderMessage(lastContact)) lastContact--;
    const lastContactNs = trace.timesNs[lastContact] ?? 0;
    const next = lives.get(lane)?.roles.find(({ startNs }) => startNs > atNs);
    const stands =
      (next?.role === Role.candidate || next?.role === Role.preCandidate) &&
      next.startNs - lastContactNs > silenceNsMax / 4;
    return Math.min(
      1,
      (atNs - lastContactNs) / (stands ? Math.min(silenceNsMax, next.startNs - lastContactNs) : silenceNsMax),
    );
  }

  private drawClients(): void {
    const {
      model: { operations },
      atNs,
      palette,
      clients,
    } = this;
    const lettersMax = Math.floor((this.plan.typeMin > 16 ? 50 : 66) / clients.length);
    const cut = (caption: string): string =>
      caption.length > lettersMax ? `${caption.slice(0, lettersMax - 1)}\u2026` : caption;
    const boxes = clients.map(({ id, name }) => {
      const [{ x, y }, rows] = [this.placeOf(id), operations.rowsOf(id)];
      const next = firstEndingAfter(rows, operations.columns.endNs, atNs);
      const [row, last] = [rows[next], rows[next - 1]];
      const call = row === undefined || operations.at(row).startNs > atNs ? null : operations.at(row);
      const caption =
        call === null ? '' : this.plain === null ? shortCall(call) : translated(plainCall(call));
      const color = groupColor(palette, Group.client);
      const fill = caption === '' ? palette.background : color;
      const box = { x: x - 28, y: y - 18, width: 56, height: 36, rx: 10, stroke: color, fill };
      this.write(name, x, y, 18, caption === '' ? palette.ink : inkOn(color), 700);
      if (this.plain === 'glance') return box;
      this.write(cut(caption), x, y + (this.plain === null ? 36 : 44), this.plain === null ? 16 : 26);
      if (this.plain !== null && caption === '' && last !== undefined)
        this.write(
          t`received: ${translated(plainResponse(operations.at(last)))}`,
          x,
          y + 44,
          26,
          palette.muted,
        );
      const watched = this.model.rare.get(id)?.watched;
      const news = watched?.refs
        .subarray(0, lowerBound(watched.timesNs, atNs + 1))
        .findLast((event) => this.model.trace.arg(event, 2) > 0);
      if (caption === '' && news !== undefined)
        this.write(t`received revision ${this.model.trace.arg(news, 1)}`, x, y + 36, 16, palette.muted);
      return box;
    });
    this.layer('clients', 'rect', boxes);
  }

  private drawLegend(): void {
    const { palette, plan } = this;
    if (plan.legend === null) return void this.root.selectAll('g.ring-legend *').remove();
    const { x, y } = plan.legend;
    const quiet = { dy: '0.35em', fill: palette.muted, 'font-size': 17, 'font-weight': 500 };
    const texts: Attributes[] = [
      { content: t`number and colour: the term`, x: x + 194, y: y - 48, ...quiet },
    ];
    const mark = (caption: string, at: number, looks: Attributes): Attributes => {
      const [cx, cy] = [x + 150 * (at % 3), y + 32 * Math.floor(at / 3)];
      texts.push({ content: caption, x: cx + 20, y: cy, 'text-anchor': 'start', ...quiet });
      return { cx, cy, r: 8, fill: 'none', ...looks };
    };
    const messages = groupNames.map((name, group) => {
      const fill = groupColor(palette, group);
      return mark(translated(name), group, { fill, stroke: fill, r: group === Group.heartbeat ? 4 : 8 });
    });
    const arc = { pathLength: 3, 'stroke-dasharray': '2 1', 'stroke-width': 4, r: 10 };
    this.layer('legend', 'circle', [
      ...messages,
      mark(t`response`, 6, { stroke: palette.muted }),
      mark(t`time without a leader\u2019s message`, 7, { stroke: groupColor(palette, Group.vote), ...arc }),
    ]);
    this.layer('legend', 'text', texts);
  }

  /**
   * Returns the first log index to draw and each member's entries. These are the newest entries, unless that
   * would hide the commit index and at most `waitingMax` entries are uncommitted. In that case they start
   * just before the commit index.
   */
  private logsInSight(): { first: number; logs: ReturnType<typeof raftLogAt>[] } {
    const { model } = this;
    const { trace, lives, progress, members } = model;
    const event = lowerBound(trace.timesNs, this.atNs + 1) - 1;
    const newest = members.map(({ id }) => raftLogAt(model, id, event, slots));
    const last = Math.max(...newest.map(([entry]) => entry?.index ?? 0));
    const commit = Math.max(
      ...members.map(({ id }) => memberStateAt(trace, lives.get(id), progress.get(id), event).commit),
    );
    const first = Math.max(1, last - slots + 2);
    if (commit >= first || last - commit > waitingMax) return { first, logs: newest };
    return {
      first: Math.max(1, commit - 1),
      logs: members.map(({ id }) => raftLogAt(model, id, event, last - commit + 2)),
    };
  }

  private drawLogs(): void {
    const { model, palette, plan } = this;
    // A lesson may hide the logs after they have been drawn.
    if (plan.logs === null) return void this.root.selectAll('g.ring-logs rect').remove();
    const { at: logsAt, pitch } = plan.logs;
    const [width, height] = [pitch.x - 8, (pitch.y * 6) / 7];
    const { first, logs } = this.logsInSight();
    const [xOf, yOf] = [
      (slot: number) => logsAt.x + pitch.x * slot,
      (row: number) => logsAt.y + pitch.y * row,
    ];
    for (const slot of range(slots))
      this.write(String(first + slot), xOf(slot) + width / 2, logsAt.y - 20, 16, palette.muted);
    this.write(t`log`, logsAt.x - 34, logsAt.y - 20, 16, palette.muted);
    this.write(
      t`dashed: written \u00b7 solid: on disk \u00b7 filled: committed`,
      xOf(slots / 2) - (plan.typeMin > 0 ? 40 : 20),
      yOf(logs.length) + (pitch.y * 11) / 28,
      17,
      palette.muted,
    );
    const cells = logs.flatMap((log, row) => {
      this.write(model.members[row]?.name ?? '', logsAt.x - 34, yOf(row) + height / 2, 22, palette.ink, 700);
      return range(slots).map((slot) => {
        const entry = log.find(({ index }) => index === first + slot);
        const color = entry === undefined ? palette.line : termColor(palette, entry.term);
        const isFilled = entry?.committed === true && entry.durability === 'durable';
        if (entry !== undefined)
          this.write(
            String(entry.term),
            xOf(slot) + width / 2,
            yOf(row) + height / 2,
            21,
            isFilled ? inkOn(color) : palette.ink,
            600,
          );
        const line = {
          stroke: entry === undefined ? 'none' : color,
          'stroke-dasharray': entry?.durability === 'durable' ? 'none' : '5 5',
        };
        return {
          x: xOf(slot),
          y: yOf(row),
          width,
          height,
          rx: 9,
          fill: alpha(color, isFilled ? 1 : entry === undefined ? 0.4 : 0.12),
          ...line,
        };
      });
    });
    this.layer('logs', 'rect', cells);
  }
}
