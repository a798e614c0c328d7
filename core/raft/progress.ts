/**
 * The leader's replication progress and flow control for each member.
 *
 * The member's log is known to match the leader's up to `match`. `match` never decreases within a term, and
 * it alone determines what is committed. `next` is an optimistic guess at the next index to send, and next >
 * match always holds. A wrong guess costs a round trip (see `handleRejection` in replication.ts).
 *
 *     probe       The match point is unknown. The leader sends one append and waits for the response.
 *     replicate   The logs match at `match`. The leader pipelines a window of appends.
 *     snapshot    The entry at `next` is compacted. The leader has sent a snapshot and sends no appends.
 *
 *     probe -> replicate      an append was acknowledged
 *     replicate -> probe      an append was rejected or undeliverable: `next` resets to match + 1
 *     any -> snapshot         the next entry is compacted
 *     snapshot -> probe       the snapshot was delivered or lost
 *     snapshot -> replicate   the member acknowledged an index from which the leader's log continues
 */
import { assert } from '../base/assert.ts';
import type { NodeId } from '../base/ids.ts';

/** A leader's view of one member of the configuration, itself included. */
export interface Progress {
  readonly id: NodeId;
  /** The highest index known to equal the leader's log. */
  match: number;
  /** The next index to send. */
  next: number;
  /**
   * The highest commit index that the messages sent so far allow the follower to reach. It avoids sending
   * redundant commit updates.
   */
  sentCommit: number;
  state: ProgressState;
  /** The index of the snapshot being sent in state 'snapshot', otherwise 0. */
  pendingSnapshot: number;
  /** Whether the member has responded since the last quorum check. */
  recentActive: boolean;
  /** While true, the leader sends no appends until the follower responds to a probe or a heartbeat. */
  flowPaused: boolean;
  inflights: Inflights;
  isLearner: boolean;
}

type ProgressState = 'probe' | 'replicate' | 'snapshot';

export function makeProgress(
  id: NodeId,
  next: number,
  isLearner: boolean,
  inflightMessagesMax: number,
  inflightBytesMax: number,
): Progress {
  return {
    id,
    match: 0,
    next,
    sentCommit: 0,
    state: 'probe',
    pendingSnapshot: 0,
    recentActive: false,
    flowPaused: false,
    inflights: makeInflights(inflightMessagesMax, inflightBytesMax),
    isLearner,
  };
}

/** Resets a member's progress when this node becomes leader. */
export function resetProgress(progress: Progress, match: number, next: number): void {
  enterState(progress, 'probe');
  progress.match = match;
  progress.next = next;
  progress.sentCommit = 0;
  progress.recentActive = false;
}

// --- state transitions

/**
 * Enters state 'probe', starting after `match` or after the pending snapshot. If the snapshot did not arrive,
 * the follower rejects the probe.
 */
export function becomeProbe(progress: Progress): void {
  const pending = progress.state === 'snapshot' ? progress.pendingSnapshot : 0;
  enterState(progress, 'probe');
  progress.next = Math.max(progress.match, pending) + 1;
  capSentCommit(progress);
}

export function becomeReplicate(progress: Progress): void {
  enterState(progress, 'replicate');
  progress.next = progress.match + 1;
}

export function becomeSnapshot(progress: Progress, index: number): void {
  enterState(progress, 'snapshot');
  progress.pendingSnapshot = index;
  progress.next = index + 1;
  progress.sentCommit = index;
}

function enterState(progress: Progress, state: ProgressState): void {
  progress.flowPaused = false;
  progress.pendingSnapshot = 0;
  progress.state = state;
  resetInflights(progress.inflights);
}

function capSentCommit(progress: Progress): void {
  progress.sentCommit = Math.min(progress.sentCommit, progress.next - 1);
}

// --- Updating progress on sent appends and their responses

export function isPaused(progress: Progress): boolean {
  return progress.state === 'snapshot' || progress.flowPaused;
}

/** Accounts for an append that was just sent. */
export function sentEntries(progress: Progress, count: number, bytes: number): void {
  if (progress.state === 'replicate') {
    if (count > 0) {
      progress.next += count;
      addInflight(progress.inflights, progress.next - 1, bytes);
    }
    // Once the window is full, pause until the follower responds.
    progress.flowPaused = isFull(progress.inflights);
    return;
  }
  assert(progress.state === 'probe', 'entries were sent to a follower in state snapshot');
  if (count > 0) progress.flowPaused = true;
}

export function canBumpCommit(progress: Progress, commit: number): boolean {
  // An append that ends at next - 1 cannot advance the follower's commit index beyond next - 1.
  return commit > progress.sentCommit && progress.sentCommit < progress.next - 1;
}

/** Records that the follower has all entries up to `index`. Returns false if that was already known. */
export function acknowledge(progress: Progress, index: number): boolean {
  if (index <= progress.match) return false;
  progress.match = index;
  progress.next = Math.max(progress.next, index + 1);
  progress.flowPaused = false;
  return true;
}

/**
 * Lowers `next` after the follower rejected an append with previous index `rejected`. `hint` is the highest
 * index at which the logs might match. Returns false if the rejection is stale.
 */
export function maybeDecreaseNext(progress: Progress, rejected: number, hint: number): boolean {
  if (progress.state === 'replicate') {
    if (rejected <= progress.match) return false;
    progress.next = progress.match + 1;
    capSentCommit(progress);
    return true;
  }
  if (progress.next - 1 !== rejected) return false;
  progress.next = Math.max(Math.min(rejected, hint + 1), progress.match + 1);
  capSentCommit(progress);
  progress.flowPaused = false;
  return true;
}

// --- the inflight window

/**
 * The unacknowledged appends to one follower: a queue of (last index, bytes), limited by count and by bytes.
 * One message may exceed the byte limit, since a large entry could otherwise never be sent.
 */
interface Inflights {
  readonly countMax: number;
  /** Infinity means no limit. */
  readonly bytesMax: number;
  /** Ring of (last index, bytes) pairs; it grows up to `countMax` pairs. */
  ring: number[];
  start: number;
  count: number;
  bytes: number;
}

export function makeInflights(countMax: number, bytesMax: number): Inflights {
  return { countMax, bytesMax, ring: [], start: 0, count: 0, bytes: 0 };
}

export function cloneInflights(inflights: Inflights): Inflights {
  return { ...inflights, ring: [...inflights.ring] };
}

export function resetInflights(inflights: Inflights): void {
  inflights.ring.length = 0;
  inflights.start = 0;
  inflights.count = 0;
  inflights.bytes = 0;
}

export function isFull(inflights: Inflights): boolean {
  return inflights.count === inflights.countMax || inflights.bytes >= inflights.bytesMax;
}

export function addInflight(inflights: Inflights, lastIndex: number, bytes: number): void {
  assert(!isFull(inflights), 'cannot add into a full window of inflight messages');
  if (inflights.count * 2 === inflights.ring.length) growRing(inflights);
  const { ring } = inflights;
  const slot = (2 * (inflights.start + inflights.count)) % ring.length;
  ring[slot] = lastIndex;
  ring[slot + 1] = bytes;
  inflights.count++;
  inflights.bytes += bytes;
}

const firstPairs = 8;

function growRing(inflights: Inflights): void {
  const { ring, start, count } = inflights;
  const pairs = Math.min(Math.max(firstPairs, count * 2), inflights.countMax);
  const grown = new Array<number>(pairs * 2).fill(0);
  for (let i = 0; i < count * 2; i++) grown[i] = ring[(2 * start + i) % ring.length] as number;
  inflights.ring = grown;
  inflights.start = 0;
}

/** Removes all inflight messages whose last index is at most `index`. */
export function freeUpTo(inflights: Inflights, index: number): void {
  const { ring } = inflights;
  while (inflights.count > 0 && (ring[2 * inflights.start] as number) <= index) {
    inflights.bytes -= ring[2 * inflights.start + 1] as number;
    inflights.count--;
    inflights.start = inflights.start + 1 === ring.length / 2 ? 0 : inflights.start + 1;
  }
}

// --- formatting

const stateNames = { probe: 'StateProbe', replicate: 'StateReplicate', snapshot: 'StateSnapshot' } as const;

/** Formats a follower's progress as etcd does in its logs and status. */
export function describeProgress(progress: Progress): string {
  let out = `${stateNames[progress.state]} match=${progress.match} next=${progress.next}`;
  if (progress.isLearner) out += ' learner';
  if (isPaused(progress)) out += ' paused';
  if (progress.pendingSnapshot > 0) out += ` pendingSnap=${progress.pendingSnapshot}`;
  if (!progress.recentActive) out += ' inactive';
  const { count } = progress.inflights;
  if (count > 0) out += ` inflight=${count}${isFull(progress.inflights) ? '[full]' : ''}`;
  return out;
}
