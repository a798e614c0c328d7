/**
 * Chooses the boundaries that take the place of an anchor which no longer fires. A fix removes an anchor, but
 * so does a renamed file or log line, and only a run with the fault at the new boundary tells them apart.
 *
 * A survey notes the boundaries of some runs. Its candidates for an anchor are ordered by their likeness to
 * it, so that a small budget reaches the likely ones. For "app truncates /data/count":
 *
 *     truncates /data/total     the same kind
 *     writes to /data/total     another kind of disk I/O
 *     logs "saved"              anything else
 *
 * Each candidate gets several rounds, in which the caller varies the timing and the occurrence to wait for.
 */
import { editDistance } from '../../base/near_name.ts';
import { type Anchor, targetsPeer } from '../../faults/steps.ts';
import type { Run } from '../../run/run.ts';
import { anchorOf } from './anchors.ts';

/** The extent of a search at other boundaries. */
export interface BoundarySearch {
  /** The first anchor that never fired. */
  readonly trigger: Anchor;
  /** The number of its machine's distinct boundaries that were tried, and that the survey has found. */
  readonly tried: number;
  readonly total: number;
}

/** A boundary that the surveyed runs have passed. */
export interface Candidate {
  readonly anchor: Anchor;
  /** The most occurrences in one run, and the time of the latest. */
  readonly count: number;
  readonly lastNs: number;
}

/** A candidate for each missing anchor, unless its machine has none. */
export interface Move {
  /** Counts from 0. */
  readonly round: number;
  readonly choices: readonly (Candidate | undefined)[];
}

const rounds = 7;
/** A candidate gets its next round after this many less likely ones have had their current round. */
const candidatesPerRound = 8;
const diskKinds = new Set(['create', 'truncate', 'write', 'rename', 'remove', 'sync', 'synced']);
/** Only the ends of two paths or texts are compared, to bound the cost. */
const comparedLength = 40;

/** The distinct boundaries of some runs' fault phases. */
export class BoundarySurvey {
  private readonly found = new Map<string, Candidate>();

  /** Notes the boundaries that `run` passes while `isUsable`. */
  watch(run: Run, isUsable: () => boolean): void {
    const { world } = run;
    const counts = new Map<string, number>();
    world.boundaries.listen((boundary) => {
      if (run.nowNs >= world.faultsEndNs || !isUsable()) return;
      const anchor = anchorOf(boundary, world.nameOf(boundary.machine));
      const key = JSON.stringify(anchor);
      const now = (counts.get(key) ?? 0) + 1;
      counts.set(key, now);
      const { count = 0, lastNs = 0 } = this.found.get(key) ?? {};
      this.found.set(key, { anchor, count: Math.max(count, now), lastNs: Math.max(lastNs, run.nowNs) });
    });
  }

  /** Returns the boundaries of the machines with these names, those most like `missed` first. */
  candidatesFor(missed: Anchor, machines: readonly string[]): Candidate[] {
    return [...this.found.values()]
      .filter(({ anchor }) => machines.includes(anchor.machine))
      .map((candidate) => ({ candidate, distance: distanceBetween(missed, candidate.anchor) }))
      .sort((a, b) => a.distance - b.distance)
      .map(({ candidate }) => candidate);
  }
}

/** The kind counts most. The likeness of the targets and texts, from 0 to 1, orders the rest. */
function distanceBetween(one: Anchor, other: Anchor): number {
  const classOf = ({ kind }: Anchor): string =>
    diskKinds.has(kind) ? 'disk' : targetsPeer(kind) ? 'network' : kind;
  const labelOf = ({ target = '', text = '' }: Anchor): string => `${target} ${text}`.slice(-comparedLength);
  const [a, b] = [labelOf(one), labelOf(other)];
  const ofKinds = one.kind === other.kind ? 0 : classOf(one) === classOf(other) ? 1 : 2;
  return ofKinds + editDistance(a, b) / Math.max(a.length, b.length);
}

/**
 * Yields the moves for the missing anchors that have these candidates. Each candidate of the first anchor
 * gets all rounds. The other anchors have their best candidate in the first round, and then rotate.
 */
export function* movesOf(candidates: readonly (readonly Candidate[])[]): Generator<Move, void> {
  const [ofFirst = []] = candidates;
  for (let rank = 0; rank < ofFirst.length + rounds * candidatesPerRound; rank++)
    for (let round = 0; round < rounds; round++) {
      const position = rank - round * candidatesPerRound;
      if (ofFirst[position] === undefined) continue;
      const otherPosition = round === 0 ? 0 : position + round - 1;
      const choices = candidates.map((own, at) => own[at === 0 ? position : otherPosition % own.length]);
      yield { round, choices };
    }
}
