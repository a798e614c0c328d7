/**
 * Places the stage's machines and clients. Each side of a partition gets a column, with its machines in a
 * ring and its clients next to the machines that they talk to. The circles are as large as the room allows.
 *
 *        n1     |      n2
 *               |
 *        n4     |   n5    n3
 *       [c1]    |     [c2]
 *
 * When the layout changes, `Motion` moves everything there gradually.
 */
import type { Side } from '../model/sides.ts';
import { type Box, boxAround, type Point } from './ring_canvas.ts';
import { type CardSizes, centreOf, placeCards } from './ring_cards.ts';

/** The machines and clients to place on the stage, and the space that they need. */
export interface LayoutInput {
  /** The sides, which together have all clients that are drawn. */
  readonly sides: readonly Side[];
  /** Pairs of a client and the machine that it talks to. */
  readonly connections: readonly (readonly [client: number, machine: number])[];
  /** The height of the row of chips below each machine, or 0. */
  readonly chipHeight: number;
  /** The room for a chip above each machine. */
  readonly badgeWidth: number;
  readonly card: CardSizes;
  /** The least room between the machines and a row of clients. */
  readonly clientGapMin: number;
  readonly radiusMax: number;
}

export interface RingLayout {
  /** The centre of each machine and client. */
  readonly places: ReadonlyMap<number, Point>;
  readonly radius: number;
  /** The width of a machine's row of chips. */
  readonly chipsWidth: number;
  /** The width of each client's card. */
  readonly cardWidths: ReadonlyMap<number, number>;
  readonly cardHeight: number;
  /** The area of each side. There is a wall between neighbours. */
  readonly columns: readonly Box[];
}

/** The room around a circle, for its timer. */
export const rim = 7;
/** The room above the top circles, for a count of votes. */
const headroom = 7;
const wallWidth = 16;
const radiusMin = 7;

/** The machines move only if that lowers the cost of a client's place (ring_cards.ts) by this much. */
const gainMin = 150;
/** A ring that is lower than this becomes a line, which costs `flatnessCost` for each missing pixel. */
const [roundHeightMin, flatnessCost] = [140, 8];

/**
 * Keeps a row below the machines free for the clients. If that leaves a client in a bad place, it tries a row
 * above them, and then both.
 */
export function layOut(area: Box, input: LayoutInput): RingLayout {
  let best = layOutWith(area, input, ['below']);
  for (const rows of [['above'], ['below', 'above']] as const) {
    if (best.cost < gainMin) break;
    const other = layOutWith(area, input, rows);
    if (other.cost + gainMin <= best.cost) best = other;
  }
  return best;
}

function layOutWith(
  area: Box,
  input: LayoutInput,
  rows: readonly ('above' | 'below')[],
): RingLayout & { readonly cost: number } {
  const { sides, card, chipHeight } = input;
  const rowHeight = sides.every(({ clients }) => clients.length === 0)
    ? 0
    : card.height + Math.min(56, Math.max(input.clientGapMin, area.height * 0.2 - 44));
  const columns = columnsOf(area, sides);
  const ring = {
    y: area.y + (rows.includes('above') ? rowHeight : 0),
    height: area.height - rows.length * rowHeight,
  };
  const rings = columns.map((column) => ({ ...column, ...ring }));
  const chipsWidth = Math.min(
    210,
    ...sides.map(({ machines }, at) =>
      machines.length === 0
        ? Infinity
        : (rings[at] as Box).width / widthInCircles(machines.length, sides) - 10,
    ),
  );
  const count = sides.reduce((sum, { machines }) => sum + machines.length, 0);
  const placesAt = (radius: number): [number, Point][] =>
    sides.flatMap(({ machines }, at) => placeRing(rings[at] as Box, machines, radius, chipsWidth, input));
  let radius = Math.floor(Math.min(input.radiusMax, (2 * area.width) / Math.max(1, count)));
  while (radius > radiusMin && isCrowded(placesAt(radius), radius, chipsWidth, input)) radius--;

  const places = new Map(placesAt(radius));
  const [machineOf, cardWidths] = [new Map(input.connections), new Map<number, number>()];
  const inset = card.height / 2 + 4;
  const rowYs = rows.map((row) => area.y + (row === 'above' ? inset : area.height - inset));
  const costs = sides.map((side, at) => {
    const machines = side.machines.map((id) => places.get(id) as Point);
    const chips = machines.flatMap(({ x, y }) => [
      boxAround({ x, y: y - radius - 4 }, input.badgeWidth, 3 * headroom),
      ...(chipHeight === 0 ? [] : [boxAround({ x, y: y + radius + chipHeight / 2 }, chipsWidth, chipHeight)]),
    ]);
    const { cards, cost } = placeCards(
      { column: columns[at] as Box, rows: rowYs, machines, reach: radius + rim, chips },
      side.clients.map((id) => ({ id, machine: places.get(machineOf.get(id) ?? -1) })),
      card,
    );
    for (const [id, box] of cards) {
      places.set(id, centreOf(box));
      cardWidths.set(id, box.width);
    }
    return cost;
  });
  const cost = Math.max(...costs) + flatnessCost * Math.max(0, roundHeightMin - ring.height);
  return { places, radius, chipsWidth, cardWidths, cardHeight: card.height, columns, cost };
}

/** Returns the number of machines that a ring has side by side. */
function widthInCircles(machines: number, sides: readonly Side[]): number {
  if (machines <= 2) return sides.length === 1 ? machines : 1;
  return machines <= 4 ? 2 : Math.ceil(machines / 3) + 1;
}

function columnsOf(area: Box, sides: readonly Side[]): Box[] {
  const weights = sides.map(({ machines, clients }) =>
    Math.max(widthInCircles(machines.length, sides), Math.min(2, clients.length), 1.15),
  );
  const unit =
    (area.width - wallWidth * (sides.length - 1)) / weights.reduce((sum, weight) => sum + weight, 0);
  let x = area.x;
  return weights.map((weight) => {
    const column = { ...area, x, width: unit * weight };
    x += column.width + wallWidth;
    return column;
  });
}

/** Spreads machines over an ellipse that fills the box, starting at the top and going clockwise. */
function placeRing(
  box: Box,
  machines: readonly number[],
  radius: number,
  chipsWidth: number,
  { chipHeight, sides }: LayoutInput,
): [number, Point][] {
  const { length } = machines;
  const firstAngle =
    length === 2 && sides.length === 1 ? -Math.PI / 2 : length === 2 || length === 4 ? -Math.PI / 4 : 0;
  const angles = machines.map((_, at) => firstAngle + (2 * Math.PI * at) / length);
  const [xs, ys] = [stretched(angles.map(Math.sin)), stretched(angles.map((angle) => -Math.cos(angle)))];
  const top = box.y + radius + rim + headroom;
  const roomY = Math.max(0, box.y + box.height - top - radius - Math.max(rim, chipHeight));
  const roomX = Math.max(0, box.width - 8 - Math.max(2 * (radius + rim), chipHeight > 0 ? chipsWidth : 0));
  // Keep the ring roughly round in a very wide or very tall box. A side of two is a column, which slants if
  // it is low.
  const wanted =
    length === 2 && sides.length > 1
      ? Math.max(0, 260 - roomY)
      : Math.max(1.7 * roomY, length > 4 ? 420 : 300);
  const spanX = Math.min(roomX, wanted);
  const spanY = length === 2 ? Math.min(roomY, 300) : Math.min(roomY, Math.max(1.2 * spanX, 200));
  return machines.map((id, at) => [
    id,
    {
      x: box.x + box.width / 2 + spanX * (xs[at] as number),
      y: top + roomY / 2 + spanY * (ys[at] as number),
    },
  ]);
}

/** Scales values so that they range from -0.5 to 0.5. */
function stretched(values: readonly number[]): number[] {
  const [low, high] = [Math.min(...values), Math.max(...values)];
  return values.map((value) => (high - low < 1e-6 ? 0 : (value - low) / (high - low) - 0.5));
}

function isCrowded(
  places: readonly [number, Point][],
  radius: number,
  chipsWidth: number,
  { chipHeight }: LayoutInput,
): boolean {
  // Large circles also leave room for the messages between them.
  const gap = places.length > 9 ? 3 : Math.max(2 * rim, 3 * (radius - 26));
  return places.some(([, a], at) =>
    places.slice(at + 1).some(([, b]) => {
      const [dx, dy] = [Math.abs(a.x - b.x), Math.abs(a.y - b.y)];
      if (Math.hypot(dx, dy) < 2 * radius + gap) return true;
      if (chipHeight === 0) return false;
      if (dy < chipHeight) return dx < chipsWidth;
      return dx < chipsWidth / 2 + radius && dy < 2 * radius + chipHeight + rim + headroom;
    }),
  );
}

/** The time in which a machine covers two thirds of its remaining way. */
const easeMs = 170;

/** The positions of one picture, which follow its layout with a delay. */
export class Motion {
  /** The longest distance that remains. It is 0 at rest. */
  distance = 0;
  private shown: RingLayout | null = null;
  private lastMs = 0;

  /** Returns the layout to draw at the wall time `nowMs`. With `jumps`, that is `target` itself. */
  follow(target: RingLayout, nowMs: number, jumps: boolean): RingLayout {
    // A move that starts after a rest starts from its beginning.
    const elapsedMs = this.distance === 0 ? 16 : Math.max(0, nowMs - this.lastMs);
    const [from, rest] = [this.shown ?? target, jumps ? 0 : Math.exp(-elapsedMs / easeMs)];
    const ease = (start: number, end: number): number => end + (start - end) * rest;
    let distance = 0;
    const places = new Map(
      [...target.places].map(([id, end]) => {
        const start = from.places.get(id) ?? end;
        distance = Math.max(distance, rest * Math.hypot(start.x - end.x, start.y - end.y));
        return [id, { x: ease(start.x, end.x), y: ease(start.y, end.y) }];
      }),
    );
    this.distance = distance < 0.5 ? 0 : distance;
    this.shown =
      this.distance === 0 ? target : { ...target, places, radius: ease(from.radius, target.radius) };
    this.lastMs = nowMs;
    return this.shown;
  }
}
