/**
 * Finds an order of all operations that explains every response, or proves that none exists.
 *
 * Most revisions are claimed by the response of the write that produced them. An unclaimed revision is an
 * open slot. Some write without a response must have produced it, and the search determines which:
 *
 *     revision   2           3        4           5
 *     maker      put(x, 1)   (open)   put(x, 3)   (open)      <- no response: put(x, 2), put(y, 9)
 *     seen       x = 1       y = 9    x = 3                   <- so put(y, 9) made 3, and put(x, 2) made 5
 */
import { partitionPoint } from '../../../../../core/base/binary_search.ts';
import { type ByteString, toText } from '../../../../../core/base/bytes.ts';
import { type EtcdRequest, isBlindPut, type PersistedEntry } from '../history/etcd_history.ts';
import { type Budget, Meter } from '../../../../checkers/linearizability/model.ts';
import type { CandidateOrder } from './candidate_order.ts';
import { hasFixedEffect } from './writes.ts';
import { CommitOrder } from './commit_order.ts';
import type { Compactions } from './errors_and_compactions.ts';
import type { LeaseEnds } from './lease_ends.ts';
import { type IndexedHistory, type PastRead, Role } from './indexed_history.ts';
import type { Clash } from './reads.ts';
import { Replay } from './replay.ts';
import { ReplayStore } from './replay_store.ts';
import type { Guess, Slots } from './slots.ts';
import type { WatchConstraints } from './watched.ts';
import { msg, type StructuredMessage } from '../../../../base/message.ts';

interface StoreClash {
  /**
   * The index of the operation whose response is impossible. -1 if no write can have produced the revision,
   * or if the conflict is with a watch event.
   */
  readonly operation: number;
  /** The revision of the conflict, counted from the initial revision. */
  readonly slot: number;
  readonly text: StructuredMessage | null;
  /** The key involved, or null if there is no single one. */
  readonly key: ByteString | null;
}

/** The constraints on a search, in addition to the responses that carry a revision. */
export interface Restrictions {
  /** Guesses that must not be made again. */
  readonly ruledOut: readonly Guess[];
  readonly leaseEnds: LeaseEnds | null;
}

export const unrestricted: Restrictions = { ruledOut: [], leaseEnds: null };

export interface StoreSearchResult {
  readonly verdict: 'linearizable' | 'violation' | 'unknown';
  /** The mismatch at the highest slot that the search reached. Earlier ones only refute wrong guesses. */
  readonly clash: StoreClash | null;
  readonly steps: number;
  /**
   * Per slot (revision): the index of the operation that produced it. Valid only if the verdict is
   * `linearizable`.
   */
  readonly makers: Int32Array;
  /**
   * If no write can have produced the revision in `clash`, the candidates that were tried. Each is an
   * operation index, or `~n` for the class of interchangeable operations with index n.
   */
  readonly tried: readonly number[];
}

/**
 * Searches for a valid order by backtracking. It replays the revisions in order. At each revision that no
 * response claims (an open slot), it tries the writes that got no response. On a mismatch it jumps back to
 * the latest open slot that can be responsible (conflict-directed backjumping, Prosser 1993). A mismatch that
 * no open slot can be responsible for is a violation.
 */
export class StoreSearch {
  private readonly plan: IndexedHistory;
  private readonly slots: Slots;
  /** The writes that may have produced each unclaimed revision. Null if responses claim every revision. */
  private readonly candidates: CandidateOrder['candidates'] | null;
  private readonly order: CandidateOrder | null;
  private readonly commitOrder: CommitOrder | null;
  private readonly store: ReplayStore;
  private readonly replay: Replay;
  private readonly responses: ResponseChecker;
  private readonly compactions: Compactions;
  private readonly watched: WatchConstraints | null;
  private readonly makers: Int32Array;
  private restrictions = unrestricted;
  private steps = 0;
  private clash: StoreClash | null = null;
  private tried: readonly number[] = [];
  // The following arrays have one entry per open slot (a revision that no response claims).
  /** The slot's untried candidates, best first. They are valid until the search changes an earlier slot. */
  private readonly untried: Iterator<number, readonly number[]>[] = [];
  private readonly marks: Int32Array;
  private readonly blamed: (Blame | null)[];
  /**
   * The keys that the slot's write must change. Any candidate that leaves one of them unchanged is known to
   * fail.
   */
  private readonly refuted: (number[] | null)[];
  /**
   * Per operation: the index in `slots.open` of the revision that it is currently assumed to have produced,
   * or -1.
   */
  private readonly fills: Int32Array;
  /**
   * Per class of interchangeable writes: the index of its first write that has not been assigned to a
   * revision yet.
   */
  readonly firstFree: Int32Array;
  /**
   * Per operation: the index of its class of interchangeable writes, and its position in that class. -1 if it
   * has no class.
   */
  private readonly classOf: Int32Array;
  private readonly placeInClass: Int32Array;
  /**
   * Per segment (the revisions between two observed versions of a key, see `KeyFacts`): how many changes of
   * the key have been assigned to revisions in that segment.
   */
  readonly spent: Int32Array;

  constructor(
    plan: IndexedHistory,
    slots: Slots,
    order: CandidateOrder | null,
    compactions: Compactions,
    past: readonly PastRead[],
    watched: WatchConstraints | null,
    log: readonly PersistedEntry[],
  ) {
    const candidates = order === null ? null : order.candidates;
    this.plan = plan;
    this.slots = slots;
    this.candidates = candidates;
    this.order = order;
    this.commitOrder = candidates && log.length > 0 ? new CommitOrder(plan, slots, candidates, log) : null;
    this.store = new ReplayStore(plan.table.size, plan.leases.size);
    this.replay = new Replay(this.store, plan.table, plan.leases);
    this.responses = new ResponseChecker(plan, slots, this.replay, past);
    this.compactions = compactions;
    this.watched = watched;
    this.makers = slots.owner.slice();
    const open = slots.open.length;
    this.marks = new Int32Array(open);
    this.blamed = Array.from({ length: open }, () => null);
    this.refuted = Array.from({ length: open }, () => null);
    this.firstFree = new Int32Array(candidates?.classes.length ?? 0);
    const operations = candidates === null ? 0 : plan.count;
    this.classOf = new Int32Array(operations).fill(-1);
    this.placeInClass = new Int32Array(operations);
    candidates?.classes.forEach(({ members }, number) => {
      members.forEach((member, place) => {
        this.classOf[member] = number;
        this.placeInClass[member] = place;
      });
    });
    this.spent = new Int32Array(candidates === null ? 0 : candidates.facts.quota.length);
    this.fills = new Int32Array(operations).fill(-1);
  }

  run(budget: Budget, restrictions: Restrictions): StoreSearchResult {
    this.restrictions = restrictions;
    const meter = new Meter(budget);
    let openAt = 0;
    const { slots } = this;
    if (this.candidates !== null) this.store.keepLog(slots.count + 1);
    for (let s = 0; s <= slots.count; s++) {
      let blame: Blame | null = null;
      const owner = slots.owner[s] as number;
      if (s > 0 && owner === -1) {
        this.untried[openAt] = this.candidatesAt(openAt);
        this.blamed[openAt] = null;
        this.refuted[openAt] = null;
        this.marks[openAt] = this.store.mark();
        blame = this.fill(openAt++);
      } else if (s > 0) {
        const mark = this.store.mark();
        blame = this.blameOf(this.responses.apply(s) ?? this.checkWatchedDeletes(s, mark));
      }
      blame ??= this.observe(s);
      while (blame !== null) {
        if (meter.isSpent(this.steps, 0)) return this.result('unknown');
        const back = blame.latest();
        if (back < 0) return this.result('violation');
        this.store.rollBack(this.marks[back] as number);
        this.leave(back, blame);
        for (let later = openAt - 1; later >= back; later--) this.unfill(later);
        openAt = back + 1;
        s = slots.open[back] as number;
        this.responses.goBack(s);
        blame = this.fill(back) ?? this.observe(s);
      }
    }
    return this.result('linearizable');
  }

  /**
   * Checks that the keys that a completed range delete or txn deleted in the replay match the watch events.
   * Which keys existed depends on the writes chosen for earlier revisions, so a mismatch causes backtracking.
   */
  private checkWatchedDeletes(slot: number, mark: number): WrongResponse | null {
    const { watched, plan, slots, store } = this;
    if (watched === null || hasFixedEffect(plan.at(slots.owner[slot] as number).input)) return null;
    // Only deletes matter here. A completed put makes the same change in every linearization, so if a watch
    // missed it, the watch checker reports that.
    const hasDeleted = store.keysChangedSince(mark).some((key) => store.mod[key] === 0);
    if (!hasDeleted || watched.agree(slot + slots.initial, store, mark)) return null;
    return {
      ...about(msg('store/watched-other-changes', 'a watcher received different changes')),
      operation: -1,
      slot,
    };
  }

  /**
   * Abandons the write chosen for the revision `slots.open[index]` after a conflict, and remembers which
   * other revisions the conflict involved. The caller must already have rolled the store back to before that
   * revision.
   */
  private leave(index: number, blame: Blame): void {
    const { plan, slots, candidates } = this;
    const operation = this.makers[slots.open[index] as number] as number;
    // A txn's effect depends on every key that it compared.
    const { input } = plan.at(operation);
    if (!hasFixedEffect(input)) this.blameFor(input, index, blame);
    const key = blame.keyOf(index);
    if (key >= 0 && candidates?.touches(operation, key) === false) (this.refuted[index] ??= []).push(key);
    blame.remove(index);
    const known = this.blamed[index];
    if (known) blame.addAll(known);
    this.blamed[index] = blame;
  }

  private observe(slot: number): Blame | null {
    return this.blameOf(this.responses.observe(slot, this.makers[slot] as number) ?? this.endLeases(slot));
  }

  /** Ends the leases that a client found gone by this slot. None of them may still have a key. */
  private endLeases(slot: number): WrongResponse | null {
    const { store, plan } = this;
    for (const lease of this.restrictions.leaseEnds?.bySlot.get(slot) ?? []) {
      if (store.hasKeys(lease)) {
        const key = store.firstKey(lease);
        const text = msg('lease/state', 'lease {lease} {state}', {
          lease: String(plan.leases.leases[lease]),
          state: msg('lease/revoked', 'had been revoked'),
        });
        return { ...about(text), key, from: store.lastSure[key] as number, operation: -1, slot };
      }
      store.end(lease, 1);
    }
    return null;
  }

  private result(verdict: StoreSearchResult['verdict']): StoreSearchResult {
    return {
      verdict,
      clash: verdict === 'linearizable' ? null : this.clash,
      steps: this.steps,
      makers: this.makers,
      tried: this.tried,
    };
  }

  // --- Choosing a write for each revision that no response claims (an open slot)

  /**
   * Tries the remaining candidate writes at an open slot. Returns null if one fits. Otherwise returns the
   * earlier slots whose choices may have caused the failure.
   */
  private fill(index: number): Blame | null {
    const untried = this.untried[index] as Iterator<number, readonly number[]>;
    let next = untried.next();
    for (; next.done !== true; next = untried.next())
      if (!this.isRefuted(next.value, index) && this.take(next.value, index)) return null;
    const slot = this.slots.open[index] as number;
    if (slot > (this.clash?.slot ?? -1)) {
      this.clash = { operation: -1, slot, text: null, key: null };
      this.tried = next.value;
    }
    return this.blameAt(index);
  }

  /** Yields the candidates for an open slot, those of the commit order first. Returns the list of all. */
  private *candidatesAt(index: number): Generator<number, readonly number[]> {
    const { store, fills, classOf } = this;
    const order = this.order as CandidateOrder;
    const yielded = new Set<number>();
    for (const operation of this.commitOrder?.proposals(index, this.makers, (i) => fills[i] !== -1) ?? []) {
      // One member of a class stands for all of them.
      const entry = (classOf[operation] as number) < 0 ? operation : ~(classOf[operation] as number);
      if (yielded.has(entry)) continue;
      if (fills[operation] === -1) yielded.add(entry);
      yield operation;
    }
    if (this.commitOrder?.observed.has(this.slots.open[index] as number) === true) return [...yielded];
    // A list for every slot would take quadratic memory, so it is kept only once its first entry has failed.
    const best = order.listAt(index, store.mod, this)[0];
    if (best !== undefined && !yielded.has(best)) yield best;
    const list = order.listAt(index, store.mod, this);
    yield* list.filter((entry) => entry !== best && !yielded.has(entry));
    return list;
  }

  /**
   * Returns the set of earlier slots whose choices made this open slot's candidates fail. The set is created
   * lazily, because the first candidate usually fits.
   */
  private blameAt(index: number): Blame {
    return (this.blamed[index] ??= new Blame());
  }

  /**
   * Whether earlier conflicts rule out this candidate write, because it does not touch a key that must change
   * at this revision (see `refuted`).
   */
  private isRefuted(entry: number, index: number): boolean {
    const { candidates } = this;
    const keys = this.refuted[index];
    if (!keys || candidates === null) return false;
    for (let at = 0; at < keys.length; at++) if (!candidates.touches(entry, keys[at] as number)) return true;
    return false;
  }

  /**
   * Tries to apply a candidate write at an open slot. If that fails, returns false and records which earlier
   * slots' choices prevented it.
   */
  private take(entry: number, index: number): boolean {
    const { slots, plan, replay, store } = this;
    const slot = slots.open[index] as number;
    this.steps++;
    const operation = entry >= 0 ? entry : this.freeMember(~entry, slot, index);
    if (operation < 0 || this.isRuledOut(operation, slot)) return false;
    const user = this.fills[operation] as number;
    if (user >= 0) {
      this.blameAt(index).add(user, anyKey);
      return false;
    }
    if (this.isSpent(operation, slot, index)) return false;
    const { input } = plan.at(operation);
    const revision = slot + slots.initial;
    const runs = replay.run(input, null, revision, false) && replay.changed;
    const matchesWatches =
      runs && (this.watched?.agree(revision, store, this.marks[index] as number) ?? true);
    if (matchesWatches && this.couldReadPast(operation, slot)) {
      this.fills[operation] = index;
      this.makers[slot] = operation;
      this.spend(operation, slot, 1);
      return true;
    }
    store.rollBack(this.marks[index] as number);
    // A fixed effect does not depend on earlier slots, so none of them is to blame if it is the wrong one.
    if (!(runs && hasFixedEffect(input))) this.blameFor(input, index, this.blameAt(index));
    return false;
  }

  private isRuledOut(operation: number, slot: number): boolean {
    const { ruledOut, leaseEnds } = this.restrictions;
    for (const guess of ruledOut) if (guess.operation === operation && guess.slot === slot) return true;
    return leaseEnds?.tooLate.has(operation) === true;
  }

  /**
   * Whether the txn that was just replayed can have read the old revisions that it asked for. If one of them
   * was already compacted, the txn would have failed without effect.
   */
  private couldReadPast(operation: number, slot: number): boolean {
    const { oldestRead } = this.replay;
    return oldestRead === Infinity || this.compactions.allow(operation, slot, oldestRead);
  }

  private unfill(index: number): void {
    const slot = this.slots.open[index] as number;
    const operation = this.makers[slot] as number;
    if (operation >= 0) {
      this.fills[operation] = -1;
      const number = this.classOf[operation] as number;
      if (number >= 0) {
        const place = this.placeInClass[operation] as number;
        this.firstFree[number] = Math.min(place, this.firstFree[number] as number);
      }
      this.spend(operation, slot, -1);
    }
    this.makers[slot] = -1;
  }

  /**
   * Whether the operation would change some key more often than the key's observed versions allow, counting
   * the changes already assigned to other revisions.
   */
  private isSpent(operation: number, slot: number, index: number): boolean {
    const candidates = this.candidates as CandidateOrder['candidates'];
    const { facts } = candidates;
    if (facts.evidence.has(slot)) return false;
    for (const key of candidates.certainOf(operation)) {
      const segment = facts.segmentAt(key, slot);
      if (segment < 0 || (this.spent[segment] as number) < (facts.quota[segment] as number)) continue;
      const from = (facts.segmentFrom[segment] as number) + this.slots.initial;
      this.blameBetween(key, from, index, this.blameAt(index));
      return true;
    }
    return false;
  }

  private spend(operation: number, slot: number, by: number): void {
    const candidates = this.candidates as CandidateOrder['candidates'];
    const { facts } = candidates;
    if (facts.evidence.has(slot)) return;
    for (const key of candidates.certainOf(operation)) {
      const segment = facts.segmentAt(key, slot);
      if (segment >= 0) this.spent[segment] = (this.spent[segment] as number) + by;
    }
  }

  /**
   * Returns an unused write from the class of interchangeable writes `number` that can have produced `slot`.
   * If there is none, returns -1 and blames the earlier slots that have used up the class's writes.
   */
  private freeMember(number: number, slot: number, index: number): number {
    const { candidates, fills } = this;
    const members = candidates?.classes[number]?.members ?? [];
    const alone = this.candidates?.identified[index]?.length === 1;
    let skipped = false;
    for (let at = this.firstFree[number] as number; at < members.length; at++) {
      const member = members[at] as number;
      if ((candidates?.lowest[member] as number) > slot) break;
      // Do not take a write that is the only explanation for the change observed at another slot.
      if (fills[member] === -1 && (alone || candidates?.assigned[member] !== 1)) return member;
      if (fills[member] === -1) skipped = true;
      else if (!skipped) this.firstFree[number] = at + 1;
    }
    const key = candidates?.classes[number]?.key ?? anyKey;
    for (const member of members) {
      const user = fills[member] as number;
      if (user >= 0 && user < index) this.blameAt(index).add(user, key);
    }
    return -1;
  }

  /**
   * Called when a request without a response failed or had no effect in the replay. Adds to `blame` the
   * earlier open slots that may have changed the keys that the request depends on.
   */
  private blameFor(input: EtcdRequest, index: number, blame: Blame): void {
    const { table } = this.plan;
    const add = (key: ByteString, rangeEnd: ByteString | undefined, whole: boolean): void =>
      table.visit(key, rangeEnd, (id) =>
        this.blameBetween(id, whole ? 0 : (this.store.lastSure[id] as number), index, blame),
      );
    if (input.kind === 'lease_revoke') this.blameBetween(-1, 0, index, blame);
    if (input.kind === 'delete_range') add(input.delete_range.key, input.delete_range.range_end, false);
    if (input.kind === 'put' && !isBlindPut(input.put)) this.blameBetween(-1, 0, index, blame);
    if (input.kind !== 'txn') return;
    for (const { key, range_end, target } of input.txn.compare)
      add(key, range_end, target !== 'MOD' && target !== 'VALUE');
    for (const each of input.txn.success) this.blameFor(each, index, blame);
    for (const each of input.txn.failure) this.blameFor(each, index, blame);
  }

  /**
   * Adds to `blame` each unclaimed revision after revision `from` at which the key may have changed. Only
   * entries of `slots.open` with an index below `end` are considered. A `key` of -1 means any key.
   */
  private blameBetween(key: number, from: number, end: number, blame: Blame): void {
    const { slots, candidates } = this;
    const touched = key < 0 ? 0 : (candidates?.touchedFrom[key] as number);
    const lowest = Math.max(from - slots.initial + 1, touched);
    for (let index = end - 1; index >= 0 && (slots.open[index] as number) >= lowest; index--)
      blame.add(index, key);
  }

  /**
   * Records a mismatch and returns the unclaimed revisions (open slots) whose chosen writes may have caused
   * it. Returns null if `wrong` is null.
   */
  private blameOf(wrong: WrongResponse | null): Blame | null {
    if (wrong === null) return null;
    this.steps++;
    const { operation, slot: s, key, from, until, text } = wrong;
    if (s >= (this.clash?.slot ?? -1))
      this.clash = {
        operation,
        slot: s,
        text,
        key: key < 0 ? null : (this.plan.table.keys[key] as ByteString),
      };
    const blame = new Blame();
    const { open, initial } = this.slots;
    const last = Math.min(s, until - initial);
    const end = partitionPoint(open, (slot) => slot <= last);
    this.blameBetween(key, from, end, blame);
    return blame;
  }
}

/** Stands for a conflict that is not about a single key. */
const anyKey = -1;

/**
 * A conflict set for backjumping. It holds the indexes of the open slots (revisions that no response claims)
 * whose chosen writes contribute to a conflict. If the conflict is about a single key, that key is stored
 * with the slot. Choosing another write for the slot can then help only if the old or the new write changes
 * that key.
 */
class Blame {
  private readonly keys = new Map<number, number>();

  add(index: number, key: number): void {
    const known = this.keys.get(index);
    if (known === undefined) this.keys.set(index, key);
    else if (known !== key) this.keys.set(index, anyKey);
  }

  addAll(other: Blame): void {
    for (const [index, key] of other.keys) this.add(index, key);
  }

  remove(index: number): void {
    this.keys.delete(index);
  }

  keyOf(index: number): number {
    return this.keys.get(index) ?? anyKey;
  }

  /** Returns the index of the latest open slot in the set, or -1 if the set is empty. */
  latest(): number {
    let latest = -1;
    for (const index of this.keys.keys()) if (index > latest) latest = index;
    return latest;
  }
}

/** A response that does not match the replayed store. */
interface WrongResponse extends Clash {
  /** The index of the operation with the wrong response, or -1 if the mismatch is in a watch event. */
  readonly operation: number;
  /** The slot (revision) whose state the response was compared with. */
  readonly slot: number;
}

/** Compares a history's responses with the replayed state, slot by slot. */
class ResponseChecker {
  private readonly plan: IndexedHistory;
  private readonly slots: Slots;
  private readonly replay: Replay;
  private readonly store: ReplayStore;
  /** The reads of past revisions, sorted by the revision that they read. */
  private readonly past: readonly PastRead[];
  private nextPast = 0;

  constructor(plan: IndexedHistory, slots: Slots, replay: Replay, past: readonly PastRead[]) {
    this.plan = plan;
    this.slots = slots;
    this.replay = replay;
    this.store = replay.store;
    this.past = past;
  }

  /** Replays the write whose response reported this slot's revision, and checks that response. */
  apply(slot: number): WrongResponse | null {
    const owner = this.slots.owner[slot] as number;
    if (!this.plan.effects.has(owner)) return this.check(owner, slot, true);
    this.replay.run(this.plan.at(owner).input, null, slot + this.slots.initial, true);
    return null;
  }

  /**
   * Checks the responses of the operations that observed the store at this slot (revision), including later
   * reads that explicitly asked for it. `maker` is the operation that produced the slot.
   */
  observe(slot: number, maker: number): WrongResponse | null {
    const { slots, plan } = this;
    const end = slots.bucketStart[slot + 1] as number;
    if (slots.bucketStart[slot] === end) return this.readLater(slot);
    const { role } = plan.columns;
    let revokes = false;
    for (let at = slots.bucketStart[slot] as number; at < end; at++) {
      const i = slots.bucket[at] as number;
      const each = role[i] as number;
      if (each === Role.revoke) revokes = true;
      if (each !== Role.observe && each !== Role.stale) continue;
      const wrong = this.check(i, slot, false);
      if (wrong !== null) return wrong;
    }
    if (revokes) {
      for (let at = slots.bucketStart[slot] as number; at < end; at++) {
        const i = slots.bucket[at] as number;
        const wrong = role[i] === Role.revoke && maker !== i ? this.revoke(i, slot) : null;
        if (wrong !== null) return wrong;
      }
    }
    return this.readLater(slot);
  }

  private readLater(slot: number): WrongResponse | null {
    const { past, replay } = this;
    if (this.nextPast === past.length) return null;
    const revision = slot + this.slots.initial;
    for (; this.nextPast < past.length; this.nextPast++) {
      const read = past[this.nextPast] as PastRead;
      if (read.revision > revision) break;
      if (!replay.runPast(read.request, read.response, revision))
        return this.wrong(read.by, slot, replay.reads.clash as Clash);
    }
    return null;
  }

  /**
   * Rewinds the position in `past` to `slot` when the checker backtracks, so that those reads are checked
   * again.
   */
  goBack(slot: number): void {
    const { past } = this;
    const revision = slot + this.slots.initial;
    let at = Math.min(this.nextPast, past.length);
    while (at > 0 && (past[at - 1] as PastRead).revision >= revision) at--;
    this.nextPast = at;
  }

  private check(i: number, s: number, sure: boolean): WrongResponse | null {
    const { plan, replay, slots } = this;
    const { input, outcome } = plan.at(i);
    if (outcome.status !== 'ok') return null;
    if (replay.run(input, outcome.output, s + slots.initial, sure)) {
      if (replay.changed === sure) return null;
      const text = sure
        ? msg('store/no-change', 'it reports a change, yet would leave the store unchanged')
        : msg('store/unexpected-change', 'it changes the store');
      return this.wrong(
        i,
        s,
        about(
          msg('store/change-at', '{change} at revision {revision}', {
            change: text,
            revision: s + slots.initial,
          }),
        ),
      );
    }
    return this.wrong(i, s, replay.reads.clash as Clash);
  }

  private revoke(i: number, s: number): WrongResponse | null {
    const { plan, store, replay, slots } = this;
    const { input } = plan.at(i);
    const lease = input.kind === 'lease_revoke' ? plan.leases.find(input.lease_revoke.ID) : -1;
    const revision = s + slots.initial;
    if (lease < 0) return null;
    const name = plan.leases.leases[lease];
    const ended = store.ended[lease] as number;
    if (plan.leases.possiblyGranted(lease, revision + 1) <= ended) {
      const state =
        ended > 0
          ? msg('lease/revoked-earlier', 'had been revoked before')
          : msg('lease/not-yet-granted', 'was not granted yet');
      return this.wrong(
        i,
        s,
        about(msg('lease/state', 'lease {lease} {state}', { lease: String(name), state })),
      );
    }
    if (store.hasKeys(lease)) {
      const key = toText(plan.table.keys[store.firstKey(lease)] as ByteString);
      const text = msg(
        'store/revoke-needs-revision',
        'at revision {revision} lease {lease} has the key {key}, so revoking it must create a new revision',
        { revision, lease: String(name), key },
      );
      return this.wrong(i, s, about(text));
    }
    // Replay the revoke as of the next revision, because the lease may have been granted at this same
    // revision.
    replay.run(input, null, revision + 1, true);
    return null;
  }

  private wrong(operation: number, slot: number, clash: Clash): WrongResponse {
    return { ...clash, operation, slot };
  }
}

/** Builds a mismatch that is not about a single key. */
function about(text: StructuredMessage): Clash {
  return { key: -1, from: 0, until: Infinity, text };
}
