/**
 * Uses the members' log to propose the write that produced a revision which no response claims.
 *
 * The log is only a hint: it decides which candidates the search tries first. The search verifies them like
 * any other, and tries the others if they fail. So a wrong log can cost steps, but cannot change a verdict.
 * The exception is an entry that is marked as observed (see cluster/history_checks.ts).
 *
 * An entry may state its revision. The entries of a WAL do not, and some of them change nothing, so they are
 * aligned with the revisions that the search has already explained:
 *
 *     log        put(x, 1)   delete(y)   put(y, 2)   put(x, 3)
 *     revision   2                       3 (open)    4
 *
 * For revision 3, the proposals start after put(x, 1). The replay rejects delete(y), because y is absent.
 */
import type { Compare } from '../../../../../core/api/kv.ts';
import { lowerBound } from '../../../../../core/base/binary_search.ts';
import { addTo } from '../../../../../core/base/maps.ts';
import {
  type EtcdRequest,
  expectedMod,
  noLease,
  operandOf,
  type PersistedEntry,
} from '../history/etcd_history.ts';
import type { Candidate, Candidates } from './candidates.ts';
import { mayWrite } from './writes.ts';
import type { IndexedHistory } from './indexed_history.ts';
import type { Slots } from './slots.ts';

/** The log of one search. A position is an index into the log. */
export class CommitOrder {
  /** The slots for which the proposals are the only candidates. */
  readonly observed = new Set<number>();
  private readonly plan: IndexedHistory;
  private readonly slots: Slots;
  private readonly candidates: Candidates;
  private readonly positionsByShape = new Map<string, number[]>();
  private readonly statedPositions = new Map<number, number>();
  /** The positions whose entry matches some candidate, and for each of them those candidates. */
  private readonly matched: number[] = [];
  private readonly matches: (readonly Candidate[])[] = [];
  /** Per slot: the position of the entry that produced it, as far as the search has advanced. */
  private readonly aligned: number[] = [-1];

  constructor(plan: IndexedHistory, slots: Slots, candidates: Candidates, log: readonly PersistedEntry[]) {
    this.plan = plan;
    this.slots = slots;
    this.candidates = candidates;
    const byShape = new Map<string, Candidate[]>();
    // A completed revoke can have produced only its own revision, so it precedes the lease's expiry.
    for (const each of candidates.all.toSorted((a, b) => a.highest - b.highest || a.lowest - b.lowest))
      addTo(byShape, shapeOf(plan.at(each.operation).input), each);
    withoutRejected(log).forEach(({ request, revision, isObserved }, position) => {
      const shape = shapeOf(request);
      addTo(this.positionsByShape, shape, position);
      if (revision !== undefined) this.statedPositions.set(revision - slots.initial, position);
      if (revision !== undefined && isObserved) this.observed.add(revision - slots.initial);
      const matching = byShape.get(shape);
      if (matching === undefined) return;
      this.matched.push(position);
      this.matches.push(matching);
    });
  }

  /**
   * Yields the operations to try first at `slots.open[index]`, in log order. `makers` has the operation of
   * each earlier slot, and `isUsed` tells whether an operation is among them.
   */
  *proposals(index: number, makers: Int32Array, isUsed: (operation: number) => boolean): Generator<number> {
    const { matched, matches, candidates } = this;
    const slot = this.slots.open[index] as number;
    const identified = candidates.identified[index];
    // Without other candidates, the search must learn which slot has used an operation, to jump back there.
    const isPossible = (each: Candidate): boolean =>
      (this.observed.has(slot) || !isUsed(each.operation)) &&
      (identified?.includes(each.operation) ?? candidates.fits(each, slot));
    const previous = this.align(index, makers);
    const stated = this.statedPositions.get(slot);
    const [first, last] = [stated ?? previous + 1, stated ?? Infinity];
    for (let at = lowerBound(matched, first); at < matched.length; at++) {
      if ((matched[at] as number) > last) return;
      for (const each of matches[at] ?? []) if (isPossible(each)) yield each.operation;
    }
  }

  /** Aligns the slots since the previous open one. Returns the position of the last of them. */
  private align(index: number, makers: Int32Array): number {
    const { aligned, plan } = this;
    const [from = 1, end = 0] = [this.slots.open[index - 1], this.slots.open[index]];
    for (let slot = from; slot < end; slot++)
      aligned[slot] =
        this.statedPositions.get(slot) ??
        this.find(plan.at(makers[slot] as number).input, aligned[slot - 1] as number);
    return aligned[end - 1] as number;
  }

  private find(request: EtcdRequest, after: number): number {
    const positions = this.positionsByShape.get(shapeOf(request)) ?? [];
    // If the request occurs only earlier, an equal request was matched too late, and this corrects that.
    return positions[lowerBound(positions, after + 1)] ?? positions.at(-1) ?? after;
  }
}

/**
 * Drops the entries that failed for a missing lease or a compacted revision. The replay cannot tell those,
 * because grants, compactions and the end of a lease without keys produce no revision.
 */
function withoutRejected(log: readonly PersistedEntry[]): PersistedEntry[] {
  const leases = new Set([noLease]);
  let compacted = 0;
  const fails = (request: EtcdRequest): boolean => {
    if (request.kind === 'put') return !leases.has(request.put.lease ?? noLease);
    if (request.kind === 'range') return (request.range.revision || Infinity) < compacted;
    if (request.kind !== 'txn' || !mayWrite(request)) return false;
    const { compare, success, failure } = request.txn;
    const branches = compare.length === 0 ? [success] : [success, failure];
    return branches.every((branch) => !branch.some(mayWrite) || branch.some(fails));
  };
  return log.filter(({ request, revision }) => {
    if (request.kind === 'lease_grant') leases.add(request.lease_grant.ID ?? noLease);
    if (request.kind === 'lease_revoke' && request.lease_revoke.ID !== noLease)
      leases.delete(request.lease_revoke.ID);
    if (request.kind === 'compact') compacted = Math.max(compacted, request.compact.revision);
    return revision !== undefined || !fails(request);
  });
}

/** Returns a map key that is equal for requests with the same conditions and the same writes. */
function shapeOf(request: EtcdRequest): string {
  return JSON.stringify(fieldsOf(request));
}

function fieldsOf(request: EtcdRequest): unknown {
  switch (request.kind) {
    case 'put': {
      const { key, value = '', lease = noLease, ignore_value = false, ignore_lease = false } = request.put;
      return [key, value, String(lease), ignore_value, ignore_lease];
    }
    case 'delete_range':
      return [request.delete_range.key, request.delete_range.range_end ?? ''];
    case 'lease_revoke':
      return String(request.lease_revoke.ID);
    case 'txn': {
      const { compare, success, failure } = request.txn;
      return [
        compare.map(conditionOf),
        ...[success, failure].map((each) => each.filter(mayWrite).map(fieldsOf)),
      ];
    }
    default:
      return null;
  }
}

/** A key is absent if its version, its create revision or its mod revision is 0. Those are one condition. */
function conditionOf(compare: Compare): unknown {
  const { key, range_end = '', target, result } = compare;
  const mod = expectedMod(compare);
  return mod >= 0 ? [key, mod] : [key, range_end, target, result, String(operandOf(compare))];
}
