import { expect } from 'vitest';
import type { KeyRange, KeyValue } from '../../../../core/store/mvcc/revision.ts';
import type { WatchEvent, WatchResponse } from '../../../../core/store/watch/messages.ts';
import { rangeCovers } from '../mvcc/model.ts';
import { type Change, text } from './support.ts';

/** The whole history: what every revision changed, and the state after it. */
export class History {
  readonly changes = new Map<number, WatchEvent[]>();
  private readonly states = new Map<number, ReadonlyMap<string, KeyValue>>([[1, new Map()]]);
  revision = 1;

  /**
   * Records one transaction as the next revision. A later change of a key sees the transaction's earlier
   * changes.
   */
  add(changes: readonly Change[]): void {
    const main = this.revision + 1;
    const state = new Map(this.states.get(this.revision));
    const events: WatchEvent[] = [];
    for (const [name, value] of changes) {
      const before = state.get(name);
      if (value === null) {
        if (before === undefined) continue;
        state.delete(name);
        events.push({ type: 'DELETE', kv: { ...nothing, key: text(name), mod_revision: main } });
        continue;
      }
      const kv: KeyValue = {
        key: text(name),
        create_revision: before?.create_revision ?? main,
        mod_revision: main,
        version: (before?.version ?? 0) + 1,
        value: text(value),
        lease: 0n,
      };
      state.set(name, kv);
      events.push({ type: 'PUT', kv });
    }
    if (events.length === 0) return;
    this.revision = main;
    this.changes.set(main, events);
    this.states.set(main, state);
  }

  pairAt(key: string, revision: number): KeyValue | undefined {
    return this.states.get(revision)?.get(key);
  }
}

const nothing = { create_revision: 0, version: 0, value: text(''), lease: 0n };

export interface Expectation {
  readonly range: KeyRange;
  /** The first revision whose events the watcher must receive. */
  readonly start: number;
  /**
   * The lowest revision that a progress notification may report. A watcher that starts at a future revision
   * gets none before then.
   */
  readonly progressFrom: number;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly prevKv: boolean;
}

/** Checks one watcher's responses against the history, and fails on the first wrong one. */
export class WatcherOracle {
  readonly expectation: Expectation;
  private readonly history: History;
  /** All events below this revision were received. */
  private next: number;
  /** The highest revision at which the watcher was known to be synced. */
  caughtUp: number;
  private parts: WatchEvent[] = [];
  private partsCompactRevision = 0;
  created = false;
  canceled = false;
  /** True if the client has canceled the watcher. */
  cancelRequested = false;
  /** True if a compaction canceled the watcher. The client's own cancel then still gets one response. */
  private compacted = false;

  constructor(history: History, expectation: Expectation) {
    this.history = history;
    this.expectation = expectation;
    this.next = expectation.start;
    this.caughtUp = expectation.start - 1;
  }

  private matching(low: number, high: number): WatchEvent[] {
    const { range, noPut, noDelete } = this.expectation;
    const found: WatchEvent[] = [];
    for (let revision = low; revision <= high; revision++) {
      for (const event of this.history.changes.get(revision) ?? []) {
        const wanted = event.type === 'PUT' ? !noPut : !noDelete;
        if (wanted && rangeCovers(range, event.kv.key)) found.push(event);
      }
    }
    return found;
  }

  /** Checks a response for this watcher. `compactRevision` is the store's at the time it was sent. */
  take(response: WatchResponse, compactRevision: number): void {
    if (this.canceled) {
      const own =
        this.compacted && this.cancelRequested && response.canceled && response.compact_revision === 0;
      expect(own, 'nothing comes after the cancellation').toBe(true);
      this.compacted = false;
      return;
    }
    if (response.created) {
      expect(this.created, 'created comes once').toBe(false);
      this.created = true;
      return;
    }
    expect(this.created, 'created comes first').toBe(true);
    if (response.canceled) this.takeCanceled(response);
    else if (response.events.length > 0) this.takeEvents(response, compactRevision);
    else this.takeProgress(response.revision);
  }

  private takeEvents(response: WatchResponse, compactRevision: number): void {
    const { prevKv } = this.expectation;
    // Previous pairs are looked up for the whole response when its first fragment is sent.
    if (this.parts.length === 0) this.partsCompactRevision = compactRevision;
    this.parts.push(...response.events);
    if (response.fragment) return;
    const last = this.parts[this.parts.length - 1]?.kv.mod_revision ?? 0;
    expect(response.revision).toBeGreaterThanOrEqual(last);
    const expected = this.matching(this.next, last).map((event) => {
      const before = this.history.pairAt(event.kv.key, event.kv.mod_revision - 1);
      const readable = event.kv.mod_revision - 1 >= this.partsCompactRevision;
      const created = event.type === 'PUT' && event.kv.create_revision === event.kv.mod_revision;
      return prevKv && readable && !created && before !== undefined ? { ...event, prev_kv: before } : event;
    });
    expect(this.parts, 'the events of whole revisions, in order').toEqual(expected);
    this.parts = [];
    this.next = last + 1;
  }

  /** Checks a progress notification, for this watcher or for the whole stream. */
  takeProgress(revision: number): void {
    expect(revision, 'no progress before the start').toBeGreaterThanOrEqual(this.expectation.progressFrom);
    expect(revision, 'progress does not go back').toBeGreaterThanOrEqual(this.next - 1);
    expect(this.matching(this.next, revision), 'no undelivered events below a progress notification').toEqual(
      [],
    );
    this.next = Math.max(this.next, revision + 1);
  }

  private takeCanceled(response: WatchResponse): void {
    this.canceled = true;
    if (response.compact_revision === 0) return;
    this.compacted = true;
    expect(response.compact_revision, 'only a lagging watcher is canceled').toBeGreaterThan(
      Math.max(this.next, this.caughtUp + 1),
    );
  }

  /** Checks that all events have arrived. Call it when nothing is queued and all watchers are synced. */
  settle(): void {
    expect(this.created).toBe(true);
    if (this.canceled) return;
    expect(this.matching(this.next, this.history.revision), 'all events have arrived').toEqual([]);
    this.caughtUp = Math.max(this.caughtUp, this.history.revision);
  }
}
