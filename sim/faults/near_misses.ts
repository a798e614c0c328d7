/** Finds the boundaries that came closest to a script's wait, to explain why it never matched. */
import type { Boundary, PassedBoundary } from '../world/boundaries.ts';

/** The conditions of a wait, one by one. */
export interface WantedBoundary {
  readonly hasKind: (boundary: Boundary) => boolean;
  readonly hasMachine: (boundary: Boundary) => boolean;
  readonly target: string | RegExp | undefined;
  readonly text: string | RegExp | undefined;
}

/** A program may put data into the first word of its lines, which makes a new site each time. */
const sitesMax = 2000;
const nearestCount = 3;

/** The first boundary of each site that one wait has rejected. */
export class NearMisses {
  private readonly bySite = new Map<string, Boundary>();

  /** Records a boundary that did not match, and returns false. */
  add(boundary: PassedBoundary): false {
    const { bySite } = this;
    if (bySite.size < sitesMax && !bySite.has(boundary.site)) bySite.set(boundary.site, boundary);
    return false;
  }

  /** Returns the boundaries that meet the most conditions, closest first. */
  nearest({ hasKind, hasMachine, target, text }: WantedBoundary): Boundary[] {
    const scoreOf = (each: Boundary): number =>
      2 * Number(hasKind(each)) +
      Number(hasMachine(each)) +
      2 * (resemblance(each.target, target) + resemblance(each.text, text));
    return [...this.bySite.values()]
      .map((boundary) => ({ boundary, score: scoreOf(boundary) }))
      .sort((a, b) => b.score - a.score)
      .slice(0, nearestCount)
      .map(({ boundary }) => boundary);
  }
}

/** Returns the share of the pattern's pairs of letters that the text has: 2/3 for `wall` and `/0.wal`. */
function resemblance(text: string, pattern: string | RegExp = ''): number {
  const wanted = (typeof pattern === 'string' ? pattern : pattern.source).toLowerCase();
  if (wanted.length < 2) return 0;
  const found = text.toLowerCase();
  const pairs = Array.from({ length: wanted.length - 1 }, (_, at) => wanted.slice(at, at + 2));
  return pairs.filter((pair) => found.includes(pair)).length / pairs.length;
}
