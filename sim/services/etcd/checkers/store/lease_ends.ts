/**
 * Uses "lease not found" responses to derive by when a lease had ended. The search for a valid order then
 * need not consider that a later open put (one without a response) attached a key to that lease.
 *
 *     grant(7) |---|   put(a, lease 7) = not found |---|   put(b, lease 7) |--- no response
 *                                                          ^ cannot have produced a revision
 *
 * This holds only for a lease id that was granted once, and for a response that follows the grant.
 */
import { addTo } from '../../../../../core/base/maps.ts';
import { type EtcdOperation, type LeaseId } from '../history/etcd_history.ts';
import { leaseEventOf } from './lease_order.ts';
import type { IndexedHistory } from './indexed_history.ts';
import { returnedBefore, type Slots } from './slots.ts';

/** The facts that a history proves about the ends of its leases. */
export interface LeaseEnds {
  /** For each slot (see slots.ts): the leases, by number, that had ended before the next revision. */
  readonly bySlot: ReadonlyMap<number, readonly number[]>;
  /** The open operations that use or end a lease, and were called after it had ended. */
  readonly tooLate: ReadonlySet<number>;
}

/** The operations on one lease, by index. */
interface LeaseOperations {
  readonly grants: number[];
  /** Completed operations that show that it had been granted. */
  readonly alive: number[];
  /** Completed operations that found it absent. */
  readonly gone: number[];
  /** Puts and revokes without a response, and its expiry. */
  readonly open: number[];
}

/** Finds the leases that certainly ended, and when. */
export function leaseEndsOf(plan: IndexedHistory, slots: Slots): LeaseEnds {
  const bySlot = new Map<number, number[]>();
  const tooLate = new Set<number>();
  const isAfter = (earlier: readonly number[], operation: EtcdOperation): boolean =>
    earlier.some((i) => returnedBefore(plan.at(i), operation));
  for (const [lease, { grants, alive, gone, open }] of byLease(plan)) {
    const ended = gone.filter((i) => isAfter(alive, plan.at(i)));
    if (grants.length !== 1 || ended.length === 0) continue;
    const slot = ended.reduce((first, i) => Math.min(first, slots.highestBucket(i)), Infinity);
    addTo(bySlot, slot, plan.leases.find(lease));
    for (const i of open) if (isAfter(ended, plan.at(i))) tooLate.add(i);
  }
  return { bySlot, tooLate };
}

function byLease(plan: IndexedHistory): Map<LeaseId, LeaseOperations> {
  const leases = new Map<LeaseId, LeaseOperations>();
  for (const [i, operation] of plan.operations.entries()) {
    const event = leaseEventOf(operation, true, plan.lives);
    if (event === null) continue;
    const [lease, input, output] = event;
    const own = leases.getOrInsertComputed(lease, () => ({ grants: [], alive: [], gone: [], open: [] }));
    if (input === 'grant') {
      if (output !== 'refused') own.grants.push(i);
      if (output !== undefined) own.alive.push(i);
    } else if (operation.outcome.status !== 'ok') own.open.push(i);
    else own[output === 'refused' ? 'gone' : 'alive'].push(i);
  }
  return leases;
}
