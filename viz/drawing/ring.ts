/**
 * One moment of a run as a picture: machines in a ring with their messages on the way, clients below, and the logs beside them.
 *
 *     the arc around a follower   how long it has heard no leader: full when it stands for election, and after two seconds at the latest
 *     a slot of a log             dashed: only written; solid: on the disk; filled: committed. Its colour and number are its term
 *
 * For beginners it is `Plain`: no logs, each machine with its copy of the one key, and only the words that they have been told.
 *
 * It has no memory: any moment can be drawn after any other. Who moves through time: panels/stage.ts.
 */
import { range, select, type Selection } from 'd3';
import { durationText } from '../../sim/faults/fault.ts';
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
import { firstEndingAfter, type Operation, Status } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { later, t, translated } from '../model/text.ts';
import { lowerBound } from '../model/trace.ts';
import { alpha, groupColor, inkOn, type Palette, termColor } from './theme.ts';
import { isEtcdMember } from '../model/lanes.ts';

interface Point {
  readonly x: number;
  readonly y: number;
}

type Attributes = Readonly<Record<string, string | number>>;
type Root = Selection<SVGSVGElement, unknown, null, undefined>;

/** More machines are drawn without their links, logs and words. */
const detailedMax = 9;
const clientsShown = 6;
const slots = 8;
/** No log is read further back for a picture. */
const waitingMax = 32;
const silenceNsMax = 2e9;

/** What a beginner knows of so far; each has those before it. At a first `glance` there is all that `leaders` shows, and none of its words. */
export type Plain = 'glance' | 'copies' | 'leaders' | 'terms';

/** Who knows nothing of leaders is not shown how they are elected and how they stay. */
export function isShown(group: number | undefined, plain: Plain | null): boolean {
  return plain !== 'copies' || (group !== Group.vote && group !== Group.heartbeat);
}

const returnRevision = argument('return', 'revision');

/** "x = 1": the last put that a member has applied right after an event, of those that were answered; '' for none. */
export function copyAt(
  { trace, lives, progress, operations }: RunModel,
  lane: number,
  event: number,
): string {
  const applies = progress.get(lane)?.applies.filter((each) => each <= event) ?? [];
  // A member that starts again may apply once more what its store has already.
  const revision = Math.max(
    ...Array.from(
      applies,
      (each) => memberStateAt(trace, lives.get(lane), progress.get(lane), each).revision,
    ),
  );
  for (let row = operations.length - 1; row >= 0; row--) {
    const { words, status, returnEvent } = operations.at(row);
    if (
      words.startsWith('put ') &&
      status === Status.ok &&
      trace.arg(returnEvent, returnRevision) <= revision
    )
      return words.slice('put '.length);
  }
  return '';
}

/** What a client asks, for a beginner. */
export function plainCall({ words }: Operation): string {
  return words.replace(/^range (.*), serializable$/, 'get $1, quickly');
}

/** Other systems' calls are JSON: `{"op": "get", "path": "/x", "seen": 0}` is "get /x", `["set", "x", "1"]` is "set x 1". */
export function shortCall(words: string): string {
  if (!/^[[{]/.test(words)) return words;
  const op = /"op": ("[^"]*")/.exec(words)?.[1];
  const texts = [...words.matchAll(/("[^"]*")(:?)/g)].filter(
    ([, text, colon]) => colon === '' && text !== op,
  );
  return [op ?? '', ...texts.map(([text]) => text)].join(' ').replaceAll('"', '').trim() || words;
}

/** What it has heard. */
export function plainAnswer({ status, words, result }: Operation): string {
  if (status !== Status.ok) return later('no answer');
  return words.startsWith('get ') ? `${words.slice('get '.length)} ${result}` : result;
}

interface RingView {
  readonly palette: Palette;
  /** The logs lie below the ring. */
  readonly isUpright: boolean;
  readonly plain: Plain | null;
  /** False where there is no room for them. */
  readonly hasLogs?: boolean;
  /** See `phoneShape`. */
  readonly phone?: number | undefined;
}

// --- where things stand, in the units of the picture

interface Cast {
  readonly machines: number;
  readonly logs: number;
  readonly isPlain: boolean;
}

interface Plan {
  readonly viewBox: string;
  /** Of the ring and its clients. */
  readonly width: number;
  readonly middleY: number;
  /** From the middle to the machines. */
  readonly reach: Point;
  readonly radius: number;
  readonly clientsY: number;
  readonly logs: { readonly at: Point; readonly pitch: Point } | null;
  /** Where the marks are explained; null if there is no room. */
  readonly legend: Point | null;
  /** No type is smaller. */
  readonly typeMin: number;
}

function screenPlan({ machines, logs, isPlain }: Cast, isUpright: boolean): Plan {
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

/** On a phone the picture's height over its width; undefined on any other screen. */
export function phoneShape({ clientWidth, clientHeight }: Element): number | undefined {
  return innerWidth < 600 && clientWidth > 0 ? clientHeight / clientWidth : undefined;
}

/** The screen's picture would have type of 5 to 8 pixels. Here type and machines are larger, and the ring is as flat as the room demands. */
function phonePlan({ machines, logs, isPlain }: Cast, shape: number): Plan {
  const [width, pitch] = [760, { x: 80, y: 38 }];
  const radius = Math.min(isPlain ? 94 : 70, 540 / machines + 2);
  const [margin, below] = [radius + 16, 90 + (logs === 0 ? 0 : 70 + pitch.y * logs)];
  // An odd number of machines has none at the very bottom.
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

/** Only what differs is written: a browser lays all below an element out anew, even for the value that it had. `words` is its text. */
function assign(element: Element, attributes: Attributes): void {
  for (const key in attributes) {
    const value = String(attributes[key]);
    if (key !== 'words') {
      if (element.getAttribute(key) !== value) element.setAttribute(key, value);
    } else if (element.textContent !== value) element.textContent = value;
  }
}

export class Ring {
  private readonly root: Root;
  private readonly model: RunModel;
  private readonly palette: Palette;
  private readonly plain: Plain | null;
  private readonly atNs: number;
  private readonly places = new Map<number, Point>();
  private readonly machines: readonly Lane[];
  private readonly clients: readonly Lane[];
  /** Of few enough members that their logs and timers can be seen. */
  private readonly isRaft: boolean;
  private readonly plan: Plan;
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

  /** All that it looks like is in attributes, so that it can be saved as it is. */
  draw(): void {
    this.drawLinks();
    this.drawMessages();
    this.drawMachines();
    this.drawClients();
    this.drawLogs();
    this.drawLegend();
    this.layer('words', 'text', this.texts);
  }

  /** Layers lie in the order of their first drawing. */
  private layer(name: string, tag: string, shapes: readonly Attributes[]): void {
    const group = this.root
      .selectAll(`g.ring-${name}`)
      .data([0])
      .join((enter) => enter.append('g').attr('class', `ring-${name}`));
    group
      .selectAll<SVGElement, Attributes>(tag)
      // A text keeps its element while others come and go: laying one out is dear.
      .data(shapes, ({ x, y }, at) => (tag === 'text' ? `${x} ${y}` : at))
      .join<SVGElement>(tag)
      .each(function (shape) {
        assign(this, shape);
      });
  }

  private write(
    words: string,
    x: number,
    y: number,
    size: number,
    fill = this.palette.ink,
    weight = 500,
  ): void {
    this.texts.push({
      words,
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
          this.write(durationText(delayNs), (from.x + to.x) / 2, (from.y + to.y) / 2 + 22, 18, palette.muted);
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
    // A line is too thin for a finger.
    const grips = links.map((link) => ({
      ...link,
      stroke: alpha(palette.background, 0),
      'stroke-width': 30,
      'stroke-dasharray': 'none',
    }));
    this.layer('grips', 'line', this.plain === null ? grips : []);
  }

  /** What a link was given as its own least delay; 0 for none. */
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
    // A film rests where something was just sent: that must be seen whole.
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
      // Each direction keeps to its own side, and what is lost fades half way.
      const [along, aside] = [
        (start + (length - start - end) * share * (outcome === Outcome.dropped ? 0.6 : 1)) / length,
        12 / length,
      ];
      const [cx, cy] = [from.x + dx * along - dy * aside, from.y + dy * along + dx * aside];
      const { group, response } = typeOf(messages.types[row] as number, messages.ownTypes);
      const stroke = outcome === Outcome.dropped ? palette.fault : groupColor(palette, group);
      const hasWords =
        this.plain === null
          ? group !== Group.heartbeat && group !== Group.client
          : group === Group.vote && this.plain !== 'glance';
      const isFree = named.every(({ x, y }) => Math.abs(x - cx) > 90 || Math.abs(y - cy) > 24);
      if (hasWords && isFree && rows.length <= 12 && share > 0.15 && share < 0.85) {
        named.push({ x: cx, y: cy });
        this.write(messageChip(trace, messages, row).replace(/(?<=[?\uff1f]).*/, ''), cx, cy - 24, 18);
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

  /** What a machine is now, and the term that it is in: 0 for none, or none that is shown. */
  private stateOf(lane: Lane): { state: string; term: number; sinceNs: number } {
    const { model, atNs, plain } = this;
    const isNow = ({ startNs, endNs }: { startNs: number; endNs: number }): boolean =>
      startNs <= atNs && atNs <= endNs;
    const life = model.lives.get(lane.id);
    const [span, gap] = [life?.roles.findLast(isNow), life?.gaps.find(isNow)?.kind];
    // In a system without leaders, such as gossip, nobody follows.
    const hasRoles =
      isEtcdMember(lane) ||
      model.machines.some(
        ({ id, group }) =>
          group === lane.group && model.lives.get(id)?.roles.some((each) => each.role !== Role.follower),
      );
    const role =
      lane.kind === 'machine' || !hasRoles ? 'runs' : plain === 'copies' ? '' : roleNames[span?.role ?? 0];
    const state = gap ?? (span === undefined ? 'off' : (role ?? ''));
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
      const isAway = state === 'paused' || state === 'off';
      const own = plain !== null && term === 0 ? groupColor(palette, Group.append) : termColor(palette, term);
      const color = state === 'down' ? palette.fault : isAway ? palette.faint : own;
      const ink = state === 'leader' ? inkOn(color) : state === 'down' ? palette.faultText : palette.ink;
      const label = this.label(machine, state, term, ink);
      if (this.isRaft && isEtcdMember(machine) && /follower|andidate/.test(state)) {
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

  /** Writes into a machine's circle, and returns the same for who does not see it. */
  private label({ id, name }: Lane, state: string, term: number, ink: string): string {
    const { model, plain, atNs } = this;
    const [{ x, y }, { radius }] = [this.placeOf(id), this.plan];
    // What is written grows with its circle.
    const zoom = Math.max(1, radius / (plain === null ? 54 : 72));
    const own: Record<string, string> = { preCandidate: t`pre-vote`, off: t`off`, runs: t`running` };
    const everyday: Record<string, string> = { leader: t`decides`, down: t`broken` };
    const known = state === 'down' && plain !== null ? t`dead` : (own[state] ?? translated(state));
    const words = plain === 'glance' ? (everyday[state] ?? '') : known;
    const termWords = term === 0 ? '' : t`term ${term}`;
    const copy = plain === null ? '' : copyAt(model, id, lowerBound(model.trace.timesNs, atNs + 1) - 1);
    if (this.machines.length > detailedMax) this.write(String(id), x, y, radius, ink, 700);
    else if (plain === null) {
      this.write(name, x, y - 21 * zoom, (name.length > 4 ? 17 : 27) * zoom, ink, 700);
      this.write(words, x, y + 5 * zoom, 18, ink);
      this.write(termWords, x, y + 27 * zoom, 16, ink);
    } else {
      const lines = [name, words, termWords, copy].filter((line) => line !== '');
      const step = (lines.length > 3 ? 26 : 32) * zoom;
      lines.forEach((line, at) => {
        const isLarge = line === name || line === copy;
        const lineY = y + step * (at - (lines.length - 1) / 2);
        this.write(line, x, lineY, isLarge ? step - 2 : 21 * zoom, ink, isLarge ? 700 : 500);
      });
    }
    return `${name}: ${words} ${termWords} ${copy}`.trim();
  }

  /** From 0 to 1. A trace has no timers, so the length of one is known only if it ran out. */
  private silenceOf(lane: number, sinceNs: number): number {
    const {
      model: { trace, lives },
      atNs,
    } = this;
    const isHeard = (event: number): boolean =>
      trace.lanes[event] === lane &&
      trace.kinds[event] === Kind.deliver &&
      /^Msg(?:App|Heartbeat)$/.test(typeOf(trace.arg(event, 1)).name);
    const [now, first] = [
      lowerBound(trace.timesNs, atNs + 1),
      lowerBound(trace.timesNs, Math.max(sinceNs, atNs - silenceNsMax)),
    ];
    let heard = now - 1;
    while (heard > first && !isHeard(heard)) heard--;
    const heardNs = trace.timesNs[heard] ?? 0;
    const next = lives.get(lane)?.roles.find(({ startNs }) => startNs > atNs);
    const stands =
      (next?.role === Role.candidate || next?.role === Role.preCandidate) &&
      next.startNs - heardNs > silenceNsMax / 4;
    return Math.min(
      1,
      (atNs - heardNs) / (stands ? Math.min(silenceNsMax, next.startNs - heardNs) : silenceNsMax),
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
    const cut = (words: string): string =>
      words.length > lettersMax ? `${words.slice(0, lettersMax - 1)}\u2026` : words;
    const boxes = clients.map(({ id, name }) => {
      const [{ x, y }, rows] = [this.placeOf(id), operations.rowsOf(id)];
      const next = firstEndingAfter(rows, operations.columns.endNs, atNs);
      const [row, last] = [rows[next], rows[next - 1]];
      const call = row === undefined || operations.at(row).startNs > atNs ? null : operations.at(row);
      const words =
        call === null ? '' : this.plain === null ? shortCall(call.words) : translated(plainCall(call));
      const color = groupColor(palette, Group.client);
      const fill = words === '' ? palette.background : color;
      const box = { x: x - 28, y: y - 18, width: 56, height: 36, rx: 10, stroke: color, fill };
      this.write(name, x, y, 18, words === '' ? palette.ink : inkOn(color), 700);
      if (this.plain === 'glance') return box;
      this.write(cut(words), x, y + (this.plain === null ? 36 : 44), this.plain === null ? 16 : 26);
      if (this.plain !== null && words === '' && last !== undefined)
        this.write(t`heard: ${translated(plainAnswer(operations.at(last)))}`, x, y + 44, 26, palette.muted);
      const watched = this.model.rare.get(id)?.watched;
      const news = watched?.refs
        .subarray(0, lowerBound(watched.timesNs, atNs + 1))
        .findLast((event) => this.model.trace.arg(event, 2) > 0);
      if (words === '' && news !== undefined)
        this.write(t`heard of revision ${this.model.trace.arg(news, 1)}`, x, y + 36, 16, palette.muted);
      return box;
    });
    this.layer('clients', 'rect', boxes);
  }

  private drawLegend(): void {
    const { palette, plan } = this;
    if (plan.legend === null) return void this.root.selectAll('g.ring-legend *').remove();
    const { x, y } = plan.legend;
    const quiet = { dy: '0.35em', fill: palette.muted, 'font-size': 17, 'font-weight': 500 };
    const texts: Attributes[] = [{ words: t`number and colour: the term`, x: x + 194, y: y - 48, ...quiet }];
    const mark = (words: string, at: number, looks: Attributes): Attributes => {
      const [cx, cy] = [x + 150 * (at % 3), y + 32 * Math.floor(at / 3)];
      texts.push({ words, x: cx + 20, y: cy, 'text-anchor': 'start', ...quiet });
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

  /** The newest entries, unless so many wait that the last committed one would be out of sight: what happens next happens there. */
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
    // A lesson may take them from a stage that was drawn already.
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
