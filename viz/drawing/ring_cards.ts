/**
 * Places the clients' cards on one side of the stage, each near the machine that it talks to.
 *
 * The cards start in the rows that the layout keeps free for them, where they always fit. Then each in turn
 * moves to the cheapest free place on a grid around its machine. A place costs more if it is far from the
 * machine, lies askew or inside the ring, covers a link or makes the card narrow. It costs much more if the
 * client's line would pass behind another machine or card.
 */
import { type Box, boxAround, distanceToBox, overlaps, type Point } from './ring_canvas.ts';

/** One side of the stage, with its machines in place. */
export interface Ground {
  readonly column: Box;
  /** The heights of the centres of the rows that are free of machines. */
  readonly rows: readonly number[];
  /** The machines' centres, clockwise. */
  readonly machines: readonly Point[];
  /** The radius of a machine with its timer. */
  readonly reach: number;
  /** The room for the chips above and below the machines. */
  readonly chips: readonly Box[];
}

export interface CardSizes {
  readonly height: number;
  /** The widths that a card may have, the best one first. */
  readonly widths: readonly number[];
  /** The ideal distance between a card and its machine. */
  readonly gap: number;
}

/** A client, and the centre of the machine that it talks to, which may be beyond a wall. */
export interface Visitor {
  readonly id: number;
  readonly machine: Point | undefined;
}

/** The cost of a line that passes behind something. All other costs are in pixels of distance. */
const blockedCost = 2000;
const crossedLinkCost = 120;
const coveredLinkCost = 200;
/** For a card inside the ring, or nearer to another machine than to its own. */
const misleadingCost = 120;
const narrowingCost = 3;
const margin = 4;
const gridStep = 16;

/** Returns each client's card, and the cost of the worst one. */
export function placeCards(
  ground: Ground,
  visitors: readonly Visitor[],
  sizes: CardSizes,
): { readonly cards: Map<number, Box>; readonly cost: number } {
  const [{ column }, { height }] = [ground, sizes];
  const cards = inRow(ground, visitors, sizes);
  const costsOf = (visitor: Visitor): ((card: Box, limit: number) => number) => {
    const others = visitors.flatMap(({ id, machine }) =>
      id === visitor.id ? [] : { card: cards.get(id) as Box, machine },
    );
    return (card, limit) => placeCost(ground, sizes, others, { card, machine: visitor.machine }, limit);
  };
  const currentCost = (visitor: Visitor): number => costsOf(visitor)(cards.get(visitor.id) as Box, Infinity);
  const movable = visitors.filter(({ machine }) => machine !== undefined);
  // The second round lets a card take the room that a later one has left.
  for (const visitor of movable.length > 1 ? [...movable, ...movable] : movable) {
    const [costOf, machine] = [costsOf(visitor), visitor.machine as Point];
    const aim = ground.machines.includes(machine) ? machine : { x: centreOf(column).x, y: machine.y };
    let best = currentCost(visitor);
    for (const width of new Set(sizes.widths.map((each) => Math.min(each, column.width - 2 * margin)))) {
      const narrowing = narrowingCost * ((sizes.widths[0] as number) - width);
      if (narrowing >= best) break;
      const xs = gridLine(aim.x - width / 2, column.x, column.width - width);
      // A place costs at least its distance, so the search stops at lines of the grid that are too far.
      const isTooFar = (start: number, size: number, ideal: number): boolean =>
        Math.abs(start + size / 2 - ideal) - size / 2 - ground.reach - sizes.gap > best - narrowing;
      for (const y of gridLine(aim.y - height / 2, column.y, column.height - height)) {
        if (isTooFar(y, height, aim.y)) break;
        for (const x of xs) {
          if (isTooFar(x, width, aim.x)) break;
          const card = { x, y, width, height };
          const cost = costOf(card, best);
          if (cost >= best) continue;
          best = cost;
          cards.set(visitor.id, card);
        }
      }
    }
  }
  return { cards, cost: Math.max(0, ...movable.map(currentCost)) };
}

/** Spreads the cards over the first row, in the order of their machines. */
function inRow({ column, rows }: Ground, visitors: readonly Visitor[], sizes: CardSizes): Map<number, Box> {
  const [pitch, middle] = [Math.min(300, column.width / visitors.length), column.x + column.width / 2];
  const width = Math.min(sizes.widths[0] as number, pitch - 2 * margin - 2);
  return new Map(
    visitors
      .toSorted((a, b) => (a.machine?.x ?? middle) - (b.machine?.x ?? middle))
      .map(({ id }, at) => {
        const centre = { x: middle + pitch * (at - (visitors.length - 1) / 2), y: rows[0] as number };
        return [id, boxAround(centre, width, sizes.height)];
      }),
  );
}

/** Returns the positions to try within a range, the nearest to `anchor` first. They keep a margin. */
function gridLine(anchor: number, start: number, length: number): number[] {
  const [low, high] = [start + margin, start + length - margin];
  const values = [high, low];
  for (let at = anchor + gridStep * Math.ceil((low - anchor) / gridStep); at < high; at += gridStep)
    values.push(at);
  return values.toSorted((a, b) => Math.abs(a - anchor) - Math.abs(b - anchor));
}

/** A card, and the centre of its client's machine. */
interface Place {
  readonly card: Box;
  readonly machine: Point | undefined;
}

/** Returns the cost of a place, or Infinity if it is taken. It gives up once the cost reaches `limit`. */
function placeCost(
  { column, machines, reach, chips, rows }: Ground,
  { widths, gap }: CardSizes,
  others: readonly Place[],
  { card, machine }: Place,
  limit: number,
): number {
  if (machine === undefined) return 0;
  const centre = centreOf(card);
  const distance = distanceToBox(machine, card) - reach;
  const isInRow = rows.some((y) => Math.abs(y - centre.y) < 1);
  const [dx, dy] = [Math.abs(centre.x - machine.x), Math.abs(centre.y - machine.y)];
  // A client that is cut off from its machine stands clear of the wall, so that its messages can hit that.
  const remoteness = !machines.includes(machine)
    ? Math.abs(centre.x - centreOf(column).x) + (machines.length === 0 ? dy : 0)
    : Math.abs(distance - gap) + Math.min(dx, dy) / 2 + 4 * Math.max(0, gap / 3 - distance);
  let cost = remoteness + narrowingCost * ((widths[0] as number) - card.width) + (isInRow ? 0 : 25);
  if (cost >= limit) return cost;
  const room = boxAround(centre, card.width + 2 * margin, card.height + 2 * margin);
  if (!isInRow && machines.some((each) => distanceToBox(each, room) < reach)) return Infinity;
  if (!isInRow && chips.some((box) => overlaps(room, box))) return Infinity;
  if (others.some((other) => overlaps(room, other.card))) return Infinity;
  const isInside = (one: Point, at: number): boolean =>
    crossProduct(one, machines[(at + 1) % machines.length] as Point, centre) > 0;
  if (machines.length > 2 && machines.every(isInside)) cost += misleadingCost;
  if (machines.includes(machine) && machines.some((each) => distanceToBox(each, card) - reach < distance))
    cost += misleadingCost;
  if (cost >= limit) return cost;
  const isBlocked =
    machines.some((each) => each !== machine && distanceToLine(each, centre, machine) < reach + margin) ||
    others.some(
      (other) =>
        crosses(centre, machine, other.card) ||
        (other.machine && crosses(centreOf(other.card), other.machine, room)),
    );
  if (isBlocked) cost += blockedCost;
  if (cost >= limit) return cost;
  // Messages travel on both sides of a link.
  const lane = boxAround(centre, card.width + reach / 2, card.height + reach / 2);
  machines.forEach((one, at) => {
    for (const two of machines.slice(at + 1)) {
      if (crosses(one, two, lane)) cost += coveredLinkCost;
      else if (one !== machine && two !== machine && intersect(one, two, centre, machine))
        cost += crossedLinkCost;
    }
  });
  return cost;
}

export const centreOf = ({ x, y, width, height }: Box): Point => ({ x: x + width / 2, y: y + height / 2 });

/** Returns the distance from a point to the line segment from `a` to `b`. */
export function distanceToLine({ x, y }: Point, a: Point, b: Point): number {
  const [dx, dy] = [b.x - a.x, b.y - a.y];
  const share = Math.max(0, Math.min(1, ((x - a.x) * dx + (y - a.y) * dy) / (dx * dx + dy * dy || 1)));
  return Math.hypot(x - a.x - share * dx, y - a.y - share * dy);
}

const crossProduct = (a: Point, b: Point, c: Point): number =>
  (b.x - a.x) * (c.y - a.y) - (b.y - a.y) * (c.x - a.x);

const intersect = (a: Point, b: Point, c: Point, d: Point): boolean =>
  crossProduct(a, b, c) * crossProduct(a, b, d) < 0 && crossProduct(c, d, a) * crossProduct(c, d, b) < 0;

/** Whether a line segment passes through a box. If it does, it crosses one of the diagonals. */
const crosses = (a: Point, b: Point, { x, y, width, height }: Box): boolean =>
  intersect(a, b, { x, y }, { x: x + width, y: y + height }) ||
  intersect(a, b, { x: x + width, y }, { x, y: y + height });
