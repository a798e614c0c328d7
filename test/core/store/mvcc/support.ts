import { type ByteString, fromText } from '../../../../core/base/bytes.ts';
import type { Backend } from '../../../../core/storage/backend/backend.ts';
import { Buckets } from '../../../../core/storage/backend/bucket_names.ts';
import {
  keyRange,
  type LeaseId,
  parseRevisionKey,
  type StoredRevision,
} from '../../../../core/store/mvcc/revision.ts';
import type { LeaseAttachments } from '../../../../core/store/mvcc/state.ts';
import { MvccStore } from '../../../../core/store/mvcc/store.ts';
import type { CrashMode } from '../../../../sim/world/disk/faults.ts';
import { StorageBench } from '../../storage/backend/support.ts';

export const text = fromText;
export const everything = keyRange('' as ByteString, '\0' as ByteString);

/** A store on a backend on a virtual disk. */
export class StoreBench {
  readonly bench: StorageBench;
  readonly leases: LeaseAttachments | undefined;
  backend: Backend;
  store: MvccStore;

  constructor(seed = 'mvcc', leases?: LeaseAttachments) {
    this.bench = new StorageBench(seed);
    this.leases = leases;
    this.backend = this.bench.backend();
    this.store = MvccStore.open(this.backend, leases);
  }

  /** Makes everything durable. */
  save(): void {
    this.backend.commit();
    this.bench.settle();
  }

  /** Saves, then opens the store as a restarted process would. */
  reopen(): MvccStore {
    this.save();
    return this.openAgain();
  }

  /** Crashes, losing some or all unsynced data, and reopens the store. */
  crash(mode: CrashMode): MvccStore {
    this.bench.crash(mode);
    this.bench.host.scheduled.length = 0;
    return this.openAgain();
  }

  /** Restores the same store object from a snapshot of its backend. */
  restoreOnto(): void {
    const file = this.backend.snapshot();
    this.bench.settle();
    this.backend.close();
    this.bench.install(file);
    this.backend = this.bench.backend();
    this.store.restore(this.backend);
    this.bench.settle();
  }

  /** Visits all stored revisions, including unreadable ones. */
  visitRecords(visitor: (record: StoredRevision) => void): void {
    const view = this.backend.read();
    view.visit(Buckets.key, '' as ByteString, undefined, (key) => {
      visitor(parseRevisionKey(key));
      return true;
    });
    view.end();
  }

  private openAgain(): MvccStore {
    this.backend = this.bench.backend();
    this.store = MvccStore.open(this.backend, this.leases);
    return this.store;
  }
}

export function newStore(): MvccStore {
  return new StoreBench().store;
}

export function put(store: MvccStore, key: string, value = '', lease: LeaseId = 0n): number {
  const txn = store.write();
  txn.put(text(key), text(value), lease);
  return txn.end();
}

export function remove(store: MvccStore, key: string): number {
  const txn = store.write();
  txn.deleteRange(keyRange(text(key)));
  return txn.end();
}

/** Runs all compaction steps. */
export function compactAll(store: MvccStore): void {
  while (store.compactStep());
}
