/**
 * One moment of a run as a picture: machines in a ring with their messages on the way, clients below, and the logs beside them.
 *
 *     the arc around a follower   how long it has heard no leader: full when it stands for election, and after two seconds at the latest
 *     a slot of a log             dashed: only written; solid: on the disk; filled: committed. Its colour and number are its term
 *
 * It has no memory: any moment can be drawn after any other. Who moves through time: panels/stage.ts.
 */
import { range, select, type Selection } from 'd3';
import { Kind, roleNames } from '../../sim/trace/kinds.ts';
import type { Lane } from '../../sim/trace/run_info.ts';
import { raftLogAt } from '../model/disk.ts';
import { Role } from '../model/members.ts';
import { Group, messageChip, messagesTouching, Outcome, typeOf, visibleEndNs } from '../model/messages.ts';
import { firstEndingAfter } from '../model/operations.ts';
import type { RunModel } from '../model/run_model.ts';
import { lowerBound } from '../model/trace.ts';
import { alpha, groupColor, inkOn, type Palette, termColor } from './theme.ts';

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
const silenceNsMax = 2e9;

export class Ring {
  private readonly root: Root;
  private readonly model: RunModel;
  private readonly palette: Palette;
  private readonly atNs: number;
  private readonly places = new Map<number, Point>();
  private readonly machines: readonly Lane[];
  private readonly clients: readonly Lane[];
  private readonly radius: number;
  private readonly logsAt: Point | null;
  private readonly texts: Attributes[] = [];

  /** `isUpright`: the logs lie below the ring. */
  constructor(element: SVGSVGElement, model: RunModel, palette: Palette, atNs: number, isUpright: boolean) {
    const { members, clients, info } = model;
    const hasPrograms = info.options.programs === true;
    this.root = select(element);
    this.model = model;
    this.palette = palette;
    this.atNs = atNs;
    this.machines = hasPrograms ? [...members, ...clients] : members;
    this.clients = hasPrograms ? [] : clients.slice(0, clientsShown);
    const { length } = this.machines;
    this.radius = Math.min(54, 440 / length + 2);
    const hasLogs =
      (info.messageTypes === undefined || hasPrograms) && members.length > 0 && members.length <= detailedMax;
    this.logsAt = !hasLogs ? null : isUpright ? { x: 130, y: 730 } : { x: 740, y: 320 - 28 * members.length };
    const size = !hasLogs ? [640, 680] : isUpright ? [640, 790 + 56 * members.length] : [1210, 680];
    this.root.attr('viewBox', `0 0 ${size.join(' ')}`);
    this.machines.forEach(({ id }, at) => {
      const angle = (2 * Math.PI * at) / length;
      this.places.set(id, { x: 320 + 240 * Math.sin(angle), y: 300 - 228 * Math.cos(angle) });
    });
    this.clients.forEach(({ id }, at) =>
      this.places.set(id, { x: (640 * (at + 0.5)) / this.clients.length, y: 625 }),
    );
  }

  draw(): void {
    this.drawLinks();
    this.drawMessages();
    this.drawMachines();
    this.drawClients();
    this.drawLogs();
    this.layer('words', 'text', this.texts);
  }

  /** Layers lie in the order of their first drawing. `words` is an element's text. */
  private layer(name: string, tag: string, shapes: readonly Attributes[]): void {
    const group = this.root.selectAll(`g.ring-${name}`).data([0]).join('g').attr('class', `ring-${name}`);
    group
      .selectAll<SVGElement, Attributes>(tag)
      .data(shapes)
      .join(tag)
      .each(function ({ words, ...attributes }) {
        const shape = select(this);
        for (const [key, value] of Object.entries(attributes))
          if (shape.attr(key) !== String(value)) shape.attr(key, value);
        if (words !== undefined && shape.text() !== words) shape.text(words);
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
    this.texts.push({ words, x, y, fill, 'font-size': size, 'font-weight': weight });
  }

  private placeOf(lane: number): Point {
    return this.places.get(lane) ?? { x: 320, y: 680 };
  }

  private drawLinks(): void {
    const { machines, model, atNs, palette } = this;
    const cut = model.cuts.find(({ startNs, endNs }) => startNs <= atNs && atNs <= endNs);
    const sideOf = (id: number) => cut?.groups.findIndex((group) => group.includes(id));
    const links = (machines.length > detailedMax ? [] : machines).flatMap((one, at) =>
      machines.slice(at + 1).map((two) => {
        const [from, to, isCut] = [
          this.placeOf(one.id),
          this.placeOf(two.id),
          sideOf(one.id) !== sideOf(two.id),
        ];
        return {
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
  }

  private drawMessages(): void {
    const {
      model: { messages, trace },
      atNs,
      palette,
      radius,
    } = this;
    const rows = messagesTouching(messages, atNs, atNs + 1, 300);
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
      // Each direction keeps to its own side, and what is lost fades half way.
      const [along, aside] = [
        (radius + (length - 2 * radius) * share * (outcome === Outcome.dropped ? 0.6 : 1)) / length,
        12 / length,
      ];
      const [cx, cy] = [from.x + dx * along - dy * aside, from.y + dy * along + dx * aside];
      const { group, response } = typeOf(messages.types[row] as number, messages.ownTypes);
      const stroke = outcome === Outcome.dropped ? palette.fault : groupColor(palette, group);
      if (group !== Group.heartbeat && group !== Group.client && rows.length <= 12 && share > 0.15)
        this.write(messageChip(trace, messages, row).replace(/ term.*/, ''), cx, cy - 24, 18);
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

  private drawMachines(): void {
    const { model, atNs, palette, radius } = this;
    const isNow = ({ startNs, endNs }: { startNs: number; endNs: number }): boolean =>
      startNs <= atNs && atNs <= endNs;
    const timers: Attributes[] = [];
    const discs = this.machines.map(({ id, name, kind }) => {
      const [{ x: cx, y: cy }, life] = [this.placeOf(id), model.lives.get(id)];
      const span = life?.roles.findLast(isNow);
      const state =
        life?.gaps.find(isNow)?.kind ??
        (span === undefined ? 'off' : kind === 'client' ? 'runs' : roleNames[span.role]);
      const color =
        state === 'down'
          ? palette.fault
          : span === undefined || state === 'paused'
            ? palette.faint
            : termColor(palette, span.term);
      const ink = state === 'leader' ? inkOn(color) : state === 'down' ? palette.faultText : palette.ink;
      const term = span === undefined || span.term === 0 ? '' : `term ${span.term}`;
      const words = state === 'preCandidate' ? 'pre-vote' : (state ?? '');
      if (this.machines.length > detailedMax) this.write(String(id), cx, cy, radius, ink, 700);
      else {
        this.write(name, cx, cy - 21, name.length > 4 ? 17 : 27, ink, 700);
        this.write(words, cx, cy + 5, 18, ink);
        this.write(term, cx, cy + 27, 16, ink);
      }
      if (this.logsAt !== null && span !== undefined && /follower|andidate/.test(state ?? '')) {
        const share = this.silenceOf(id, span.startNs);
        timers.push({
          cx,
          cy,
          r: radius + 10,
          pathLength: 1,
          'stroke-dasharray': `${share} 1`,
          transform: `rotate(-90 ${cx} ${cy})`,
        });
      }
      const look = {
        fill: state === 'leader' ? color : palette.background,
        stroke: color,
        'stroke-dasharray': /down|paused|off/.test(words) ? '7 7' : 'none',
      };
      return {
        cx,
        cy,
        r: radius,
        ...look,
        'data-lane': id,
        role: 'button',
        tabindex: 0,
        'aria-label': `${name}: ${words} ${term}`,
      };
    });
    this.layer('timers', 'circle', timers);
    this.layer('machines', 'circle', discs);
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
    const lettersMax = Math.floor(66 / clients.length);
    const boxes = clients.map(({ id, name }) => {
      const [{ x, y }, rows] = [this.placeOf(id), operations.rowsOf(id)];
      const row = rows[firstEndingAfter(rows, operations.columns.endNs, atNs)];
      const words = row === undefined || operations.at(row).startNs > atNs ? '' : operations.at(row).words;
      const color = groupColor(palette, Group.client);
      this.write(name, x, y, 18, words === '' ? palette.ink : inkOn(color), 700);
      this.write(
        words.length > lettersMax ? `${words.slice(0, lettersMax - 1)}\u2026` : words,
        x,
        y + 36,
        16,
      );
      return {
        x: x - 28,
        y: y - 18,
        width: 56,
        height: 36,
        rx: 10,
        stroke: color,
        fill: words === '' ? palette.background : color,
      };
    });
    this.layer('clients', 'rect', boxes);
  }

  private drawLogs(): void {
    const { model, atNs, palette, logsAt } = this;
    if (logsAt === null) return;
    const event = lowerBound(model.trace.timesNs, atNs + 1) - 1;
    const logs = model.members.map(({ id }) => raftLogAt(model, id, event, slots));
    const first = Math.max(1, ...logs.map(([newest]) => (newest?.index ?? 0) - slots + 2));
    const [xOf, yOf] = [(slot: number) => logsAt.x + 56 * slot, (row: number) => logsAt.y + 56 * row];
    for (const slot of range(slots))
      this.write(String(first + slot), xOf(slot) + 24, logsAt.y - 20, 16, palette.muted);
    this.write('log', logsAt.x - 34, logsAt.y - 20, 16, palette.muted);
    this.write(
      'dashed: written \u00b7 solid: on disk \u00b7 filled: committed',
      xOf(slots / 2) - 20,
      yOf(logs.length) + 22,
      17,
      palette.muted,
    );
    const cells = logs.flatMap((log, row) => {
      this.write(model.members[row]?.name ?? '', logsAt.x - 34, yOf(row) + 24, 22, palette.ink, 700);
      return range(slots).map((slot) => {
        const entry = log.find(({ index }) => index === first + slot);
        const color = entry === undefined ? palette.line : termColor(palette, entry.term);
        const isFilled = entry?.committed === true && entry.durability === 'durable';
        if (entry !== undefined)
          this.write(
            String(entry.term),
            xOf(slot) + 24,
            yOf(row) + 24,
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
          width: 48,
          height: 48,
          rx: 9,
          fill: alpha(color, isFilled ? 1 : entry === undefined ? 0.4 : 0.12),
          ...line,
        };
      });
    });
    this.layer('logs', 'rect', cells);
  }
}
