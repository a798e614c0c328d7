/**
 * Transactions across ranges, as TiKV has them from Percolator (Peng and Dabek 2010): what a range keeps of each key, and what a client does.
 *
 * The client is the coordinator. It reads as of one timestamp, locks each key with its new value, and commits the first of them, the primary. That
 * one entry in one range's log is the decision; whoever meets a lock on another key asks there.
 *
 *                    a (primary)                  b
 *     prewrite       lock of 7: 90                lock of 7: 110, see a
 *     commit at 9    record of 7: 90 from 9 on    lock of 7: 110, see a      <- the client dies
 *     a reader of b  finds the record             record of 7: 110 from 9 on
 *
 * Had it died a line earlier, the reader would have waited, and then written "record of 7: rolled back" at a. The first record stays for good, so
 * nobody can commit what another has rolled back. Every command may be done twice, so a client asks until it is answered.
 */
import { compareStrings } from '../../core/base/bytes.ts';
import type { Client } from '../../sim/run/clients.ts';
import type { Script } from '../../sim/world/script.ts';

// --- in a range

export type Value = number | readonly number[];

/** Without a value: the key was only read, and must not change until the commit. */
interface Lock {
  readonly startTs: number;
  readonly primary: string;
  readonly value?: Value | undefined;
}

/** How a transaction ended at one key. */
interface TransactionRecord {
  readonly startTs: number;
  readonly commitTs: number;
  readonly value?: Value | undefined;
}

/** As a `commitTs`. */
const rolledBack = 0;

interface Cell {
  lock: Lock | null;
  readonly records: TransactionRecord[];
}

/** The keys [start, end); null: to the last. */
export interface Range {
  readonly start: string;
  end: string | null;
  /** The last timestamp given out; only the first range is asked for them. */
  clock: number;
  cells: Record<string, Cell>;
}

export type Command = { readonly key: string } & (
  | { readonly op: 'timestamp' }
  /** Outside of any transaction, for keys that none touches: TiKV's raw API. */
  | { readonly op: 'put'; readonly value: Value }
  | { readonly op: 'get'; readonly startTs: number }
  | ({ readonly op: 'prewrite' } & Lock)
  | { readonly op: 'status'; readonly startTs: number }
  | { readonly op: 'end'; readonly startTs: number; readonly commitTs: number }
);

interface Result {
  readonly ts?: number;
  readonly value?: Value | undefined;
  /** Somebody else's, which is in the way. */
  readonly lock?: Lock;
  readonly conflict?: true;
}

/** Which range a store holds the key to be in, and who leads it. Without a result nothing was done: ask there. */
export interface Reply {
  readonly start: string;
  readonly leader: number;
  readonly result?: Result;
}

export function contains({ start, end }: Range, key: string): boolean {
  return key >= start && (end === null || key < end);
}

export function keysOf({ cells }: Range): string[] {
  return Object.keys(cells).sort(compareStrings);
}

/** Takes the keys from `start` on out of the range, with their locks. */
export function splitOff(range: Range, start: string): Range {
  const { end } = range;
  const cells = Object.entries(range.cells);
  range.end = start;
  range.cells = Object.fromEntries(cells.filter(([key]) => key < start));
  return { start, end, clock: 0, cells: Object.fromEntries(cells.filter(([key]) => key >= start)) };
}

export function applyCommand(range: Range, command: Command): Result {
  if (command.op === 'timestamp') return { ts: ++range.clock };
  if (command.op === 'put') {
    range.cells[command.key] = { lock: null, records: [{ startTs: 0, commitTs: 1, value: command.value }] };
    return {};
  }
  const cell = (range.cells[command.key] ??= { lock: null, records: [] });
  if (command.op === 'get') return read(cell, command.startTs);
  const record = cell.records.findLast(({ startTs }) => startTs === command.startTs);
  if (record !== undefined) return command.op === 'prewrite' ? { conflict: true } : { ts: record.commitTs };
  if (command.op === 'status') return {};
  return command.op === 'prewrite' ? prewrite(cell, command) : endAt(cell, command);
}

function read({ lock, records }: Cell, ts: number): Result {
  // Who began earlier may have a commit timestamp below this one already.
  if (lock !== null && lock.startTs < ts) return { lock };
  return { value: records.findLast(({ commitTs, value }) => commitTs <= ts && value !== undefined)?.value };
}

function prewrite(cell: Cell, { startTs, primary, value }: Lock): Result {
  if (cell.records.some(({ commitTs }) => commitTs > startTs)) return { conflict: true };
  if (cell.lock !== null && cell.lock.startTs !== startTs) return { lock: cell.lock };
  cell.lock = { startTs, primary, value };
  return {};
}

/** Without its lock a transaction can only be rolled back: the record keeps out a prewrite that is still on its way. */
function endAt(cell: Cell, { startTs, commitTs }: TransactionRecord): Result {
  const own = cell.lock?.startTs === startTs ? cell.lock : null;
  const ts = own === null ? rolledBack : commitTs;
  if (own !== null) cell.lock = null;
  cell.records.push({ startTs, commitTs: ts, value: ts === rolledBack ? undefined : own?.value });
  return { ts };
}

// --- in a client

const askMs = 700;
const pauseMs = 30;
/** A lock whose transaction is not decided after so many pauses counts as left behind. */
const lockPausesMax = 10;

/** Finds the leader of a key's range. What it remembers may be old: every reply mends it. */
export class Router {
  private readonly client: Client;
  /** By the range's first key. */
  private readonly leaders = new Map<string, number>();

  constructor(client: Client) {
    this.client = client;
  }

  *ask(command: Command): Script<Result> {
    const { client, leaders } = this;
    let start = '';
    for (const known of leaders.keys()) if (known <= command.key && known > start) start = known;
    for (let tries = 1, leader = leaders.get(start) ?? 0; ; tries++) {
      // Replicas that have been moved away may point at each other.
      const store = leader === 0 || tries % 4 === 0 ? client.random.pick(client.members) : leader;
      const answer = yield* client.ask(store, command, { timeoutMs: askMs, judged: false });
      const reply = answer.status === 'ok' ? (answer.answer as Reply) : null;
      leader = reply?.leader ?? 0;
      if (reply !== null) leaders.set(reply.start, leader);
      if (reply?.result !== undefined) return reply.result;
      if (tries > 1) yield* client.sleep(pauseMs);
    }
  }
}

/** `serializable`: what was read is locked like what is written, as by SELECT FOR UPDATE. */
export type Isolation = 'snapshot' | 'serializable';

export class Transaction {
  readonly startTs: number;
  private readonly client: Client;
  private readonly router: Router;
  private readonly reads = new Set<string>();
  private readonly writes = new Map<string, Value>();

  private constructor(client: Client, router: Router, startTs: number) {
    this.client = client;
    this.router = router;
    this.startTs = startTs;
  }

  static *begin(client: Client, router: Router): Script<Transaction> {
    return new Transaction(client, router, yield* timestamp(router));
  }

  *get(key: string): Script<Value | undefined> {
    this.reads.add(key);
    return this.writes.get(key) ?? (yield* this.pastLocks({ op: 'get', key, startTs: this.startTs })).value;
  }

  set(key: string, value: Value): void {
    this.writes.set(key, value);
  }

  /** False: it was rolled back. */
  *commit(isolation: Isolation): Script<boolean> {
    const { router, startTs, reads, writes } = this;
    if (writes.size === 0) return true;
    // All lock in one order, so nobody waits in a circle.
    const keys = [...new Set([...writes.keys(), ...(isolation === 'serializable' ? reads : [])])].sort(
      compareStrings,
    );
    const [primary = ''] = keys;
    const locked: string[] = [];
    for (const key of keys) {
      const { conflict } = yield* this.pastLocks({
        op: 'prewrite',
        key,
        startTs,
        primary,
        value: writes.get(key),
      });
      if (conflict === true) break;
      locked.push(key);
    }
    const wanted = locked.length === keys.length ? yield* timestamp(router) : rolledBack;
    const { ts: commitTs = rolledBack } = yield* router.ask({
      op: 'end',
      key: primary,
      startTs,
      commitTs: wanted,
    });
    for (const key of locked.slice(1)) yield* router.ask({ op: 'end', key, startTs, commitTs });
    return commitTs !== rolledBack;
  }

  private *pastLocks(command: Command): Script<Result> {
    for (;;) {
      const result = yield* this.router.ask(command);
      if (result.lock === undefined) return result;
      const { startTs } = result.lock;
      const commitTs = yield* this.fateOf(result.lock);
      yield* this.router.ask({ op: 'end', key: command.key, startTs, commitTs });
    }
  }

  /** The commit timestamp of somebody else's transaction. One that takes too long is rolled back, unless it is quicker still. */
  private *fateOf({ primary: key, startTs }: Lock): Script<number> {
    const { client, router } = this;
    for (let pauses = 0; pauses < lockPausesMax; pauses++) {
      const { ts } = yield* router.ask({ op: 'status', key, startTs });
      if (ts !== undefined) return ts;
      yield* client.sleep(pauseMs);
    }
    client.note('gave-up-on', startTs);
    return (yield* router.ask({ op: 'end', key, startTs, commitTs: rolledBack })).ts ?? rolledBack;
  }
}

function* timestamp(router: Router): Script<number> {
  return (yield* router.ask({ op: 'timestamp', key: '' })).ts as number;
}
