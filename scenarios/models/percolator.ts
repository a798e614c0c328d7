/**
 * Cross-range transactions as in TiKV, based on Percolator (Peng and Dabek 2010). This file has both the
 * per-key state in a range and the client side.
 *
 * The client is the coordinator. It reads at its start timestamp, which also identifies the transaction. It
 * then locks each key with its new value (prewrite), and commits the first key, the primary. That single log
 * entry decides the transaction. A client that finds a lock on another key looks up the outcome at the
 * primary. Here transaction 7 writes a = 90 and b = 110, and commits at timestamp 9:
 *
 *                    a (primary)                  b
 *     prewrite       lock of 7: 90                lock of 7: 110, see a
 *     commit at 9    record of 7: 90 from 9 on    lock of 7: 110, see a      <- the client crashes
 *     a reader of b  finds the record             record of 7: 110 from 9 on
 *
 * If the client had crashed before committing a, the reader would have waited and then written "record of 7:
 * rolled back" at a. A transaction's first record at a key is final, so a rolled-back transaction can never
 * commit. Every command is safe to repeat, so clients retry until they get a response.
 */
import { compareStrings } from '../../core/base/bytes.ts';
import type { Client } from '../../sim/run/workload/clients.ts';
import type { Script } from '../../sim/world/script.ts';

// --- the state of a range

export type Value = number | readonly number[];

/**
 * A transaction's lock on a key, with the value to write. A lock without a value marks a key that was only
 * read and must not change before the commit.
 */
interface Lock {
  readonly startTs: number;
  readonly primary: string;
  readonly value?: Value | undefined;
}

/** The outcome of a transaction for one key. */
interface TransactionRecord {
  readonly startTs: number;
  readonly commitTs: number;
  readonly value?: Value | undefined;
}

/** The `commitTs` of a rolled-back transaction. */
const rolledBack = 0;

interface Cell {
  lock: Lock | null;
  readonly records: TransactionRecord[];
}

/** The keys in [start, end). A null `end` is unbounded. */
export interface Range {
  readonly start: string;
  end: string | null;
  /** The last timestamp issued. Only the first range issues timestamps. */
  clock: number;
  cells: Record<string, Cell>;
}

export type Command = { readonly key: string } & (
  | { readonly op: 'timestamp' }
  /** A non-transactional write, as in TiKV's raw API. Use it only for keys that no transaction touches. */
  | { readonly op: 'put'; readonly value: Value }
  | { readonly op: 'get'; readonly startTs: number }
  | ({ readonly op: 'prewrite' } & Lock)
  | { readonly op: 'status'; readonly startTs: number }
  | { readonly op: 'end'; readonly startTs: number; readonly commitTs: number }
);

interface Result {
  readonly ts?: number;
  readonly value?: Value | undefined;
  /** Another transaction's lock that blocks this command. */
  readonly lock?: Lock;
  readonly conflict?: true;
}

/**
 * A store's reply to a command. It names the key's range and that range's leader, as far as the store knows.
 * Without `result`, the command was not executed and should be retried at `leader`.
 */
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

/** Moves the keys from `start` on, with their locks, into a new range. */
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
  // The read must wait for a lock of an earlier transaction, which may already have a commit timestamp below
  // `ts`.
  if (lock !== null && lock.startTs < ts) return { lock };
  return { value: records.findLast(({ commitTs, value }) => commitTs <= ts && value !== undefined)?.value };
}

function prewrite(cell: Cell, { startTs, primary, value }: Lock): Result {
  if (cell.records.some(({ commitTs }) => commitTs > startTs)) return { conflict: true };
  if (cell.lock !== null && cell.lock.startTs !== startTs) return { lock: cell.lock };
  cell.lock = { startTs, primary, value };
  return {};
}

/**
 * Commits or rolls back a transaction at one key. If the transaction does not hold the key's lock, it is
 * rolled back. The rollback record then rejects a prewrite that is still in flight.
 */
function endAt(cell: Cell, { startTs, commitTs }: TransactionRecord): Result {
  const own = cell.lock?.startTs === startTs ? cell.lock : null;
  const ts = own === null ? rolledBack : commitTs;
  if (own !== null) cell.lock = null;
  cell.records.push({ startTs, commitTs: ts, value: ts === rolledBack ? undefined : own?.value });
  return { ts };
}

// --- the client side

const requestTimeoutMs = 700;
const pauseMs = 30;
/**
 * A client that is blocked by a lock polls the lock's transaction this many times, `pauseMs` apart. If the
 * transaction is still undecided, the client treats the lock as abandoned.
 */
const lockPausesMax = 10;

/**
 * Sends commands to the leader of a key's range. Its cache of leaders may be stale, and every reply updates
 * it.
 */
export class Router {
  private readonly client: Client;
  /** The last known leader of each range, by the range's first key. */
  private readonly leaders = new Map<string, number>();

  constructor(client: Client) {
    this.client = client;
  }

  *request(command: Command): Script<Result> {
    const { client, leaders } = this;
    let start = '';
    for (const known of leaders.keys()) if (known <= command.key && known > start) start = known;
    for (let tries = 1, leader = leaders.get(start) ?? 0; ; tries++) {
      // Try a random store periodically, because removed replicas may redirect to each other.
      const store = leader === 0 || tries % 4 === 0 ? client.random.pick(client.members) : leader;
      const outcome = yield* client.request(store, command, {
        timeoutMs: requestTimeoutMs,
        inHistory: false,
      });
      const reply = outcome.status === 'ok' ? (outcome.response as Reply) : null;
      leader = reply?.leader ?? 0;
      if (reply !== null) leaders.set(reply.start, leader);
      if (reply?.result !== undefined) return reply.result;
      if (tries > 1) yield* client.sleep(pauseMs);
    }
  }
}

/**
 * With `snapshot`, a commit locks only the keys that the transaction writes. With `serializable`, it also
 * locks the keys that were read, like SELECT FOR UPDATE. A read-only transaction locks nothing.
 */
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
    return (
      this.writes.get(key) ??
      (yield* this.requestResolvingLocks({ op: 'get', key, startTs: this.startTs })).value
    );
  }

  set(key: string, value: Value): void {
    this.writes.set(key, value);
  }

  /** Runs the two-phase commit. Returns false if the transaction was rolled back. */
  *commit(isolation: Isolation): Script<boolean> {
    const { router, startTs, reads, writes } = this;
    if (writes.size === 0) return true;
    // Lock keys in sorted order to avoid deadlock.
    const keys = [...new Set([...writes.keys(), ...(isolation === 'serializable' ? reads : [])])].sort(
      compareStrings,
    );
    const [primary = ''] = keys;
    const locked: string[] = [];
    for (const key of keys) {
      const { conflict } = yield* this.requestResolvingLocks({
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
    const { ts: commitTs = rolledBack } = yield* router.request({
      op: 'end',
      key: primary,
      startTs,
      commitTs: wanted,
    });
    for (const key of locked.slice(1)) yield* router.request({ op: 'end', key, startTs, commitTs });
    return commitTs !== rolledBack;
  }

  private *requestResolvingLocks(command: Command): Script<Result> {
    for (;;) {
      const result = yield* this.router.request(command);
      if (result.lock === undefined) return result;
      const { startTs } = result.lock;
      const commitTs = yield* this.resolveTransaction(result.lock);
      yield* this.router.request({ op: 'end', key: command.key, startTs, commitTs });
    }
  }

  /**
   * Waits for the outcome of the transaction that holds a lock, and returns its commit timestamp or
   * `rolledBack`. If it stays undecided for too long, this client tries to roll it back.
   */
  private *resolveTransaction({ primary: key, startTs }: Lock): Script<number> {
    const { client, router } = this;
    for (let pauses = 0; pauses < lockPausesMax; pauses++) {
      const { ts } = yield* router.request({ op: 'status', key, startTs });
      if (ts !== undefined) return ts;
      yield* client.sleep(pauseMs);
    }
    client.log('gave-up-on', { startTs });
    return (yield* router.request({ op: 'end', key, startTs, commitTs: rolledBack })).ts ?? rolledBack;
  }
}

function* timestamp(router: Router): Script<number> {
  return (yield* router.request({ op: 'timestamp', key: '' })).ts as number;
}
