import { type ByteString, compareStrings } from '../../../../core/base/bytes.ts';
import { type KeyRange, type KeyValue, type LeaseId, noLease } from '../../../../core/store/mvcc/revision.ts';
import type { MvccStore } from '../../../../core/store/mvcc/store.ts';

export type Change =
  | {
      readonly kind: 'put';
      readonly key: ByteString;
      readonly value: ByteString;
      readonly lease?: LeaseId;
    }
  | { readonly kind: 'delete'; readonly range: KeyRange };

/** A change as a watcher would see it. A null `kv` is a delete. */
export interface ModelChange {
  readonly main: number;
  readonly key: ByteString;
  readonly kv: KeyValue | null;
}

/** A naive reference store that keeps a full sorted list of pairs for every revision. */
export class Model {
  states: (readonly KeyValue[])[] = [[], []];
  changes: ModelChange[] = [];
  compactRevision = -1;

  get revision(): number {
    return this.states.length - 1;
  }

  at(revision: number): readonly KeyValue[] {
    return this.states[revision] ?? [];
  }

  apply(changes: readonly Change[]): void {
    const main = this.states.length;
    let pairs = this.at(main - 1);
    const applied: ModelChange[] = [];
    for (const one of changes) {
      if (one.kind === 'put') {
        pairs = putInto(pairs, one, main);
        const kv = pairs.find(({ key }) => key === one.key) ?? null;
        applied.push({ main, key: one.key, kv });
        continue;
      }
      for (const { key } of pairs) if (rangeCovers(one.range, key)) applied.push({ main, key, kv: null });
      pairs = pairs.filter((kv) => !rangeCovers(one.range, kv.key));
    }
    if (applied.length === 0) return;
    this.states.push(pairs);
    this.changes.push(...applied);
  }

  /** Drops everything after a revision, as a crash may. */
  truncateAfter(revision: number): void {
    this.states.length = revision + 1;
    this.changes = this.changes.filter(({ main }) => main <= revision);
  }
}

function putInto(
  pairs: readonly KeyValue[],
  put: Extract<Change, { kind: 'put' }>,
  main: number,
): KeyValue[] {
  const before = pairs.find((kv) => kv.key === put.key);
  const after: KeyValue = {
    key: put.key,
    create_revision: before?.create_revision ?? main,
    mod_revision: main,
    version: (before?.version ?? 0) + 1,
    value: put.value,
    lease: put.lease ?? noLease,
  };
  const others = pairs.filter((kv) => kv.key !== put.key);
  return [...others, after].sort((a, b) => compareStrings(a.key, b.key));
}

export function applyTo(store: MvccStore, changes: readonly Change[]): void {
  const txn = store.write();
  for (const one of changes) {
    if (one.kind === 'put') txn.put(one.key, one.value, one.lease);
    else txn.deleteRange(one.range);
  }
  txn.end();
}

export function rangeCovers(range: KeyRange, key: ByteString): boolean {
  if (range.kind === 'point') return key === range.key;
  return key >= range.low && (range.high === null || key < range.high);
}
