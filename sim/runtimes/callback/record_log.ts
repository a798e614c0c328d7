/**
 * A crash-safe log of records, for callback programs whose subject is not storage. It uses only `Files`.
 *
 * The file has one line for each record: a checksum and the JSON. A power loss can tear the lines that were
 * not synced, so reading stops at the first invalid one. Each checksum continues the previous one, which
 * keeps a stale line from becoming valid again.
 *
 * The first write after a boot replaces the whole file. That removes a torn end, and also makes the records
 * durable that a killed process had left in the page cache.
 */
import { fromText, toBytes } from '../../../core/base/bytes.ts';
import { crc32c } from '../../../core/base/crc32c.ts';
import { describeValue } from '../../base/input.ts';
import { ProgramError } from '../../run/machines/datagrams.ts';
import type { Machine } from './callback.ts';
import { ProgramPromise } from './event_loop.ts';

/** A sequence of records on a machine's disk. A crash keeps all synced changes, and perhaps later ones. */
export interface RecordLog<Item> {
  /** The records that were on the disk when the log was opened, oldest first. */
  readonly recovered: readonly Item[];
  /** Adds a copy of a record. Throws ProgramError unless JSON can represent it. */
  readonly append: (record: Item) => void;
  /** Replaces all records with copies of these. A crash never leaves a mix of old and new ones. */
  readonly replace: (records: readonly Item[]) => void;
  /**
   * Writes all changes so far, and calls back once they are durable. If they already are, it calls back at
   * once. Callbacks run in the order of their calls, and calls that overlap share an fsync. Without a
   * callback it returns a promise.
   */
  readonly sync: {
    (then: () => unknown): void;
    (): Promise<void>;
  };
}

const checksumOf = (previous: number, json: string): number => crc32c(previous, toBytes(fromText(json)));

function toJson(record: unknown): string {
  const json = JSON.stringify(record, (_, value: unknown) => {
    const isLossy =
      value instanceof Map ||
      value instanceof Set ||
      ArrayBuffer.isView(value) ||
      ['function', 'symbol', 'bigint'].includes(typeof value) ||
      (typeof value === 'number' && !Number.isFinite(value));
    if (!isLossy) return value;
    const found = typeof value === 'object' ? `a ${value?.constructor.name}` : describeValue(value);
    throw new ProgramError(`a record must be JSON, but it has ${found}: use plain objects and arrays.`);
  }) as string | undefined;
  if (json === undefined) throw new ProgramError('a record must be JSON, but it is undefined.');
  return json;
}

function readRecords(text: string): string[] {
  const records: string[] = [];
  let checksum = 0;
  for (const line of text.split('\n').slice(0, -1)) {
    const json = line.slice(line.indexOf(' ') + 1);
    checksum = checksumOf(checksum, json);
    if (line !== `${checksum} ${json}`) break;
    records.push(json);
  }
  return records;
}

/**
 * Opens the record log in the file `name` (default `records`), which is empty at first. Call it once at each
 * boot. If the disk fails, the program exits with the code 1, and starts again.
 *
 * @example
 * import { callback, openRecordLog } from 'detcd';
 *
 * export const counter = callback((machine) => {
 *   const records = openRecordLog<number>(machine);
 *   let count = records.recovered.at(-1) ?? 0;
 *   return {
 *     async onRequest(_request, respond) {
 *       const value = ++count;
 *       records.append(value);
 *       await records.sync();
 *       respond(value);
 *     },
 *   };
 * });
 */
export function openRecordLog<Item = unknown>(
  { disk, exit, log }: Machine,
  name = 'records',
): RecordLog<Item> {
  const contents = disk.readText(name);
  const recovered = readRecords(contents ?? '');
  /** The records that have yet to be written, and whether they replace the file. */
  let unwritten = { records: [...recovered], replacesFile: true };
  let isDirty = contents !== null;
  let checksum = 0;
  /** The callbacks of the write that is under way, or null, and those of the next one. */
  let current: (() => void)[] | null = null;
  let next: (() => void)[] = [];

  const syncFile = (path: string, then: () => void): void =>
    disk.sync(path, (error) => {
      if (error === null) return then();
      log(`cannot sync ${path}: ${error}`);
      exit(1);
    });

  const finish = (): void => {
    // A callback may call `sync`, which adds to this list as long as nothing has changed.
    for (const then of current ?? []) then();
    current = null;
    if (next.length > 0) write();
  };

  function write(): void {
    const { records, replacesFile } = unwritten;
    [current, next, unwritten, isDirty] = [next, [], { records: [], replacesFile: false }, false];
    if (replacesFile) checksum = 0;
    const text = records.map((json) => `${(checksum = checksumOf(checksum, json))} ${json}\n`).join('');
    if (!replacesFile) {
      disk.append(name, text);
      return syncFile(name, finish);
    }
    const temporary = `${name}.new`;
    disk.write(temporary, text);
    syncFile(temporary, () => {
      disk.rename(temporary, name);
      syncFile(name, finish);
    });
  }

  function sync(then: () => unknown): void;
  function sync(): Promise<void>;
  function sync(then?: () => unknown): Promise<void> | void {
    if (then === undefined) return new ProgramPromise((resolve) => sync(resolve));
    if (typeof then !== 'function')
      throw new ProgramError('sync: expected a function to call once the records are durable, or nothing.');
    if (!isDirty) return void (current === null ? then() : current.push(then));
    next.push(then);
    if (current === null) write();
  }

  return {
    recovered: recovered.map((json) => JSON.parse(json) as Item),
    append(record) {
      unwritten.records.push(toJson(record));
      isDirty = true;
    },
    replace(records) {
      unwritten = { records: records.map(toJson), replacesFile: true };
      isDirty = true;
    },
    sync,
  };
}
