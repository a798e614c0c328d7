/**
 * Computes which writes without a response (open operations) can have produced each revision that no response
 * claims (an open slot). This runs before the checker's backtracking search (search.ts) and does not replay
 * the history.
 */
import { type ByteString, emptyByteString } from '../../../../../core/base/bytes.ts';
import { addTo } from '../../../../../core/base/maps.ts';
import {
  type EtcdRequest,
  type EtcdResponse,
  expectedMod,
  isOneKey,
  type Pair,
} from '../history/etcd_history.ts';
import { isBlindWrite, mayWrite, swapOf } from './writes.ts';
import type { KeyFacts } from './key_facts.ts';
import type { ObservedWrite } from './observed_writes.ts';
import { type IndexedHistory, Role } from './indexed_history.ts';
import type { Slots } from './slots.ts';

/** A change that a write without a response may have made to one key. */
interface Effect {
  readonly key: number;
  /** The value written. Null for a delete, undefined for a put that keeps the current value. */
  readonly value: ByteString | null | undefined;
}

export interface Candidate {
  readonly operation: number;
  readonly lowest: number;
  readonly highest: number;
  /** Every change that the operation may have made. */
  readonly effects: readonly Effect[];
  /** The keys that the operation always changes if it produces a revision. */
  readonly certain: readonly number[];
  /**
   * For a compare-and-swap, the mod revision that its key must have, or 0 if the key must be absent. -1 for
   * other operations.
   */
  readonly expects: number;
}

/**
 * A class of interchangeable writes without a response, all on one key: unconditional puts, puts that apply
 * only if the key is absent, or unconditional deletes. Candidate lists encode the class with index n as `~n`.
 */
export interface OpenClass {
  readonly key: number;
  readonly isPut: boolean;
  /** Whether the class consists of puts that apply only if the key is absent. */
  readonly isCreate: boolean;
  /** The class's operation indexes, sorted by the earliest revision that each can have produced. */
  readonly members: readonly number[];
}

type ByEffect = Map<number, Map<Candidate['effects'][number]['value'], Candidate[]>>;

export class Candidates {
  /** The classes of interchangeable operations. Classes on the same key are adjacent. */
  readonly classes: readonly OpenClass[];
  /**
   * For each revision that no response claims, indexed like `slots.open`: the operations that match the
   * change that a read or watch event observed there. Null if nothing observed the change.
   */
  readonly identified: readonly (number[] | null)[];
  /**
   * The writes without a response that are neither `assigned` nor in any of the `classes`, sorted by the
   * earliest revision that each can have produced.
   */
  readonly singles: readonly Candidate[];
  /**
   * Per operation: 1 if it must have produced a particular revision, because no other operation matches the
   * change that was observed there.
   */
  readonly assigned: Uint8Array;
  /** Per key: the lowest slot (revision) at which a write without a response can have changed the key. */
  readonly touchedFrom: Float64Array;
  /** Per key: the lowest slot (revision) at which a write without a response can have deleted the key. */
  readonly deletedFrom: Float64Array;
  /**
   * Per write without a response: the earliest slot (revision) that it can have produced, given its call
   * time.
   */
  readonly lowest: Float64Array;
  readonly all: readonly Candidate[];
  readonly facts: KeyFacts;
  private readonly byOperation: ReadonlyMap<number, Candidate>;
  /** Per key: 1 if some operation compares its value, sorts by it, or returns it without its mod revision. */
  private readonly hasComparedValue: Uint8Array;
  /** Per operation: 1 if it is one of several operations that match the change observed at some revision. */
  private readonly wanted: Uint8Array;
  private readonly plan: IndexedHistory;
  private readonly slots: Slots;

  constructor(plan: IndexedHistory, slots: Slots, facts: KeyFacts) {
    this.plan = plan;
    this.slots = slots;
    this.facts = facts;
    this.assigned = new Uint8Array(plan.count);
    this.touchedFrom = new Float64Array(plan.table.size).fill(Infinity);
    this.deletedFrom = this.touchedFrom.slice();
    this.lowest = new Float64Array(plan.count).fill(Infinity);
    const all = plan.open.map((operation) => this.candidate(operation));
    this.all = all;
    this.byOperation = new Map(all.map((each) => [each.operation, each]));
    this.identified = this.identify(all);
    this.propagate();
    this.wanted = new Uint8Array(plan.count);
    for (const list of this.identified) for (const operation of list ?? []) this.wanted[operation] = 1;
    this.hasComparedValue = comparedValues(plan);
    this.classes = this.classify(all);
    this.singles = all
      .filter((each) => this.assigned[each.operation] === 0 && this.classOf(each) < 0)
      .sort((a, b) => a.lowest - b.lowest || a.operation - b.operation);
  }

  /**
   * If a revision has only one candidate operation, removes that operation from the candidates of all other
   * revisions. This can leave further revisions with one candidate, so it repeats (unit propagation, as in a
   * SAT solver).
   */
  private propagate(): void {
    const { identified } = this;
    const within = new Map<number, number[]>();
    const singles: number[] = [];
    identified.forEach((list, index) => {
      if (list?.length === 1) singles.push(index);
      else for (const operation of list ?? []) addTo(within, operation, index);
    });
    for (let index = singles.pop(); index !== undefined; index = singles.pop()) {
      const [operation] = identified[index] as number[];
      if (operation === undefined) continue;
      this.assigned[operation] = 1;
      for (const other of within.get(operation) ?? []) {
        const list = identified[other] as number[];
        const at = list.indexOf(operation);
        if (other === index || at < 0) continue;
        list.splice(at, 1);
        if (list.length === 1) singles.push(other);
      }
    }
  }

  private candidate(i: number): Candidate {
    const { plan, slots } = this;
    const operation = plan.at(i);
    const effects: Effect[] = [];
    this.effectsOf(operation.input, effects);
    const isCompleted = plan.columns.role[i] === Role.revoke;
    const own = (plan.columns.revision[i] as number) - slots.initial;
    const lowest = isCompleted ? (slots.fits(i, own) ? own : Infinity) : slots.lowestSlot(i);
    this.lowest[i] = lowest;
    for (const { key, value } of effects) {
      if (lowest < (this.touchedFrom[key] as number)) this.touchedFrom[key] = lowest;
      if (value === null && lowest < (this.deletedFrom[key] as number)) this.deletedFrom[key] = lowest;
    }
    const highest = isCompleted ? own : this.highestSlot(operation.input);
    const certain = this.certainKeys(operation.input);
    const expects = swapOf(operation.input)?.expects ?? -1;
    return { operation: i, lowest, highest, effects, certain, expects };
  }

  private effectsOf(input: EtcdRequest, effects: Effect[]): void {
    const { table, leases } = this.plan;
    if (input.kind === 'put') {
      const { key, value = emptyByteString, ignore_value } = input.put;
      effects.push({ key: table.find(key), value: ignore_value === true ? undefined : value });
    } else if (input.kind === 'delete_range') {
      const { key: from, range_end } = input.delete_range;
      table.visit(from, range_end, (key) => effects.push({ key, value: null }));
    } else if (input.kind === 'lease_revoke') {
      const lease = leases.find(input.lease_revoke.ID);
      for (const key of this.keysOfLease(lease)) effects.push({ key, value: null });
    } else if (input.kind === 'txn') {
      for (const each of input.txn.success) this.effectsOf(each, effects);
      for (const each of input.txn.failure) this.effectsOf(each, effects);
    }
  }

  private byLease: Set<number>[] | null = null;

  /** Keys that some request attaches to the lease. */
  private keysOfLease(lease: number): Iterable<number> {
    const { table, leases } = this.plan;
    if (this.byLease === null) {
      const sets = leases.leases.map(() => new Set<number>());
      const visit = (input: EtcdRequest): void => {
        if (input.kind === 'txn') {
          input.txn.success.forEach(visit);
          input.txn.failure.forEach(visit);
        } else if (input.kind === 'put' && input.put.lease) {
          sets[leases.find(input.put.lease)]?.add(table.find(input.put.key));
        }
      };
      for (const { input } of this.plan.operations) visit(input);
      this.byLease = sets;
    }
    return this.byLease[lease] ?? [];
  }

  /** Keys that the request changes whenever it changes anything. */
  private certainKeys(input: EtcdRequest): readonly number[] {
    if (input.kind === 'put') return [this.plan.table.find(input.put.key)];
    if (input.kind === 'delete_range') {
      const { key, range_end } = input.delete_range;
      return isOneKey(range_end) ? [this.plan.table.find(key)] : [];
    }
    if (input.kind !== 'txn') return [];
    const { txn } = input;
    const [success, failure] = [txn.success.some(mayWrite), txn.failure.some(mayWrite)];
    if (success && failure && txn.compare.length > 0) return [];
    const branch = success ? txn.success : txn.failure;
    const keys = branch.filter(({ kind }) => kind === 'put').flatMap((put) => this.certainKeys(put));
    const [first] = branch;
    return keys.length === 0 && branch.length === 1 && first !== undefined ? this.certainKeys(first) : keys;
  }

  /**
   * Returns the last slot (revision) that the request can have produced, or Infinity. A txn that writes only
   * if a key has a given mod revision must precede the next known write of that key.
   */
  private highestSlot(input: EtcdRequest): number {
    if (input.kind !== 'txn' || input.txn.failure.some(mayWrite)) return Infinity;
    let highest = Infinity;
    for (const compare of input.txn.compare) {
      const mod = expectedMod(compare);
      if (mod <= 0) continue;
      const key = this.plan.table.find(compare.key);
      highest = Math.min(highest, this.facts.nextWrite(key, mod - this.slots.initial));
    }
    return highest;
  }

  /** Returns the keys that a write without a response always changes if it changes anything. */
  certainOf(operation: number): readonly number[] {
    return this.byOperation.get(operation)?.certain ?? [];
  }

  /**
   * Whether a candidate may change the key. `entry` is an operation index, or `~n` for the class with index
   * n.
   */
  touches(entry: number, key: number): boolean {
    if (entry < 0) return this.classes[~entry]?.key === key;
    return this.byOperation.get(entry)?.effects.some((effect) => effect.key === key) === true;
  }

  fits({ operation, lowest, highest, certain }: Candidate, slot: number): boolean {
    if (lowest > slot || slot > highest || this.assigned[operation] === 1) return false;
    for (let at = 0; at < certain.length; at++) {
      if (!this.facts.mayChange(certain[at] as number, slot)) return false;
    }
    return true;
  }

  // --- Candidates for revisions whose change a read or a watch event reveals

  /**
   * Returns an operation that observed a change at this slot which no open operation can have made there, or
   * -1. That response is impossible, whatever else was observed.
   */
  unexplainedObserver(slot: number): number {
    const inTime = this.all.filter(({ lowest }) => lowest <= slot);
    const isUnexplained = (seen: ObservedWrite): boolean =>
      seen.seenBy >= 0 && !inTime.some((candidate) => explainsAll(candidate, [seen]));
    return this.facts.evidence.get(slot)?.find(isUnexplained)?.seenBy ?? -1;
  }

  private identify(all: readonly Candidate[]): (number[] | null)[] {
    const { facts, slots } = this;
    const lists: (number[] | null)[] = slots.open.map(() => null);
    if (facts.evidence.size === 0) return lists;
    const byKey = this.byEffect(all);
    slots.open.forEach((slot, index) => {
      const evidence = facts.evidence.get(slot) ?? [];
      const first = evidence.find(({ value }) => value !== undefined);
      if (first === undefined) return;
      const list = this.explainers(byKey, first)
        .filter((candidate) => this.fits(candidate, slot) && explainsAll(candidate, evidence))
        .map(({ operation }) => operation);
      lists[index] = list;
      if (list.length === 1) this.assigned[list[0] as number] = 1;
    });
    return lists;
  }

  private explainers(byKey: ByEffect, { key, value }: ObservedWrite): readonly Candidate[] {
    const values = byKey.get(key);
    const sure = values?.get(value) ?? [];
    const keeping = value === null ? undefined : values?.get(undefined);
    return keeping === undefined ? sure : [...sure, ...keeping.filter((each) => !sure.includes(each))];
  }

  /** Indexes the candidates by each key that they may change, and then by the value that they would write. */
  private byEffect(all: readonly Candidate[]): ByEffect {
    const byKey: ByEffect = new Map();
    for (const candidate of all) {
      for (const { key, value } of candidate.effects) {
        const values = byKey.getOrInsertComputed(key, () => new Map());
        const others = values.get(value);
        if (others === undefined) values.set(value, [candidate]);
        else if (others[others.length - 1] !== candidate) others.push(candidate);
      }
    }
    return byKey;
  }

  // --- Candidates for revisions whose change was not observed

  private classify(all: readonly Candidate[]): OpenClass[] {
    const members = new Map<number, Candidate[]>();
    for (const candidate of all) {
      const number = this.classOf(candidate);
      if (number < 0) continue;
      addTo(members, number, candidate);
    }
    const classes = [...members].sort(([a], [b]) => a - b);
    return classes.map(([number, candidates]) => ({
      key: (number - (number % 3)) / 3,
      isPut: number % 3 > 0,
      isCreate: number % 3 === 2,
      members: candidates
        .sort((a, b) => a.lowest - b.lowest || a.operation - b.operation)
        .map(({ operation }) => operation),
    }));
  }

  /**
   * Returns the number of the class of interchangeable operations that a candidate belongs to, or -1 if none.
   * Puts of a key are interchangeable only if their values are never observed, so a put that may match an
   * observation has no class.
   */
  private classOf({ operation, expects, certain }: Candidate): number {
    if (this.assigned[operation] === 1) return -1;
    const isWanted = this.wanted[operation] === 1;
    const only = certain[0];
    if (expects === 0 && only !== undefined)
      return isWanted || this.hasComparedValue[only] === 1 ? -1 : 3 * only + 2;
    const { input } = this.plan.at(operation);
    if (!isBlindWrite(input) || only === undefined) return -1;
    if (input.kind === 'delete_range') return 3 * only;
    return isWanted || this.hasComparedValue[only] === 1 ? -1 : 3 * only + 1;
  }
}

export function explainsAll({ effects }: Candidate, evidence: readonly ObservedWrite[]): boolean {
  return evidence.every(({ key, value }) =>
    effects.some(
      (effect) =>
        effect.key === key &&
        (value === undefined
          ? effect.value !== null
          : effect.value === value || (effect.value === undefined && value !== null)),
    ),
  );
}

/** Per key: 1 if some operation compares its value, sorts by it, or returns it without its mod revision. */
function comparedValues(plan: IndexedHistory): Uint8Array {
  const { table } = plan;
  const compared = new Uint8Array(table.size);
  const mark = (key: ByteString, rangeEnd?: ByteString): void =>
    table.visit(key, rangeEnd, (id) => (compared[id] = 1));
  const visit = (input: EtcdRequest): void => {
    // A put with ignore_value keeps the value that an earlier put wrote, so it matters which put that was.
    if (input.kind === 'put' && input.put.ignore_value === true) mark(input.put.key);
    if (input.kind === 'range' && input.range.sort_target === 'VALUE')
      mark(input.range.key, input.range.range_end);
    if (input.kind !== 'txn') return;
    for (const { target, key, range_end } of input.txn.compare) if (target === 'VALUE') mark(key, range_end);
    input.txn.success.forEach(visit);
    input.txn.failure.forEach(visit);
  };
  const show = (output: EtcdResponse): void => {
    for (const pair of pairsOf(output)) if (pair.mod_revision === undefined) mark(pair.key);
    if (output.kind === 'txn') output.txn.responses.forEach(show);
  };
  for (const { input, outcome } of plan.operations) {
    visit(input);
    if (outcome.status === 'ok') show(outcome.output);
  }
  return compared;
}

function pairsOf(output: EtcdResponse): readonly Pair[] {
  if (output.kind === 'range') return output.range.kvs;
  if (output.kind === 'delete_range') return output.delete_range.prev_kvs ?? [];
  return output.kind === 'put' && output.put.prev_kv ? [output.put.prev_kv] : [];
}
