import * as fc from 'fast-check';
import { type Entry, EntryType, type HardState, makeEntry } from '../../../../core/raft/entry.ts';
import type { RecoveredWal } from '../../../../core/storage/wal/recover.ts';
import { state } from './support.ts';

/**
 * Describes one call of the WAL's `save`, relative to the log's current state. That way any random sequence
 * of plans produces a log that is valid for Raft.
 */
export interface SavePlan {
  /** The term increases by this much. In a new term, the vote goes to `vote`. */
  readonly termUp: number;
  readonly vote: number;
  /**
   * How many entries at the end of the log the new entries overwrite. Committed entries are never
   * overwritten.
   */
  readonly back: number;
  /** The size of each new entry's data. If `zeros` is true, the data consists of zero bytes. */
  readonly sizes: readonly number[];
  readonly zeros: boolean;
  readonly commitUp: number;
  readonly withState: boolean;
}

export const savePlan: fc.Arbitrary<SavePlan> = fc.record({
  termUp: fc.constantFrom(0, 0, 0, 1, 2),
  vote: fc.integer({ min: 1, max: 3 }),
  back: fc.constantFrom(0, 0, 0, 1, 2),
  sizes: fc.array(fc.oneof(fc.nat(40), fc.nat(600), fc.constantFrom(0, 470, 512, 1500, 3000)), {
    maxLength: 4,
  }),
  zeros: fc.boolean(),
  commitUp: fc.nat(3),
  withState: fc.boolean(),
});

export type LogRecord = { readonly entry: Entry } | { readonly state: HardState };

export interface LogContent {
  readonly hardState: HardState;
  readonly entries: readonly Entry[];
}

/** The reference model: what a WAL holds after these records. */
export function contentOf(records: readonly LogRecord[]): LogContent {
  let hardState = state(0, 0, 0);
  let entries: Entry[] = [];
  for (const record of records) {
    if ('state' in record) hardState = record.state;
    else entries = [...entries.filter(({ index }) => index < record.entry.index), record.entry];
  }
  return { hardState, entries };
}

/** Formats the content as a string for comparison. */
export function contentText({ hardState, entries }: LogContent | RecoveredWal): string {
  const lines = entries.map(({ term, index, type, data }) => `${index} ${term} ${type} ${data.join(',')}`);
  return [`${hardState.term} ${hardState.vote} ${hardState.commit}`, ...lines].join('\n');
}

/** Resolves a plan to a concrete save, given the records so far. */
export function planned(plan: SavePlan, records: readonly LogRecord[]): [HardState | null, Entry[]] {
  const { hardState, entries } = contentOf(records);
  const lastTerm = entries.at(-1)?.term ?? 0;
  const term = Math.max(hardState.term + plan.termUp, lastTerm, 1);
  const first = Math.max(entries.length + 1 - plan.back, hardState.commit + 1);
  const made = plan.sizes.map((size, i) => {
    const data = new Uint8Array(size).fill(plan.zeros ? 0 : 1 + ((first + i + term * 7) % 250));
    return makeEntry(term, first + i, i === 3 ? EntryType.confChangeV2 : EntryType.normal, data);
  });
  const lastIndex = made.length > 0 ? first + made.length - 1 : entries.length;
  const commit = Math.min(hardState.commit + plan.commitUp, lastIndex);
  const vote = hardState.term === term && hardState.vote > 0 ? hardState.vote : plan.vote;
  const withState = plan.withState || term > hardState.term;
  return [withState ? state(term, vote, commit) : null, made];
}

export function recordsOf(hardState: HardState | null, entries: readonly Entry[]): LogRecord[] {
  const records: LogRecord[] = entries.map((entry) => ({ entry }));
  return hardState === null ? records : [...records, { state: hardState }];
}
