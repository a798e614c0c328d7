import { contentOf, contentText, type LogRecord, planned, recordsOf, type SavePlan } from './history.ts';
import { WalBench } from './support.ts';

/** A WAL together with the list of records written to it. */
export class RecordedLog {
  readonly bench: WalBench;
  /** The records written, oldest first. Each recovery truncates the list to what it found. */
  records: LogRecord[] = [];
  /** How many of the records a completed sync covers. */
  acked = 0;
  /**
   * Earlier versions of `records`, from before a recovery truncated it. A stale disk read can bring their
   * records back.
   */
  private cutOff: LogRecord[][] = [];
  private readonly recordsByToken = new Map<number, number>();
  private nextToken = 100;

  constructor(seed: string, segmentBytes: number) {
    this.bench = new WalBench(seed, segmentBytes);
    this.bench.create();
  }

  save(plan: SavePlan): void {
    const [hardState, entries] = planned(plan, this.records);
    this.records.push(...recordsOf(hardState, entries));
    this.bench.wal?.save(hardState, entries);
  }

  sync(): void {
    this.recordsByToken.set(this.nextToken, this.records.length);
    this.bench.wal?.sync(this.nextToken++);
  }

  /** Records that the sync with this token has completed. */
  acknowledge(token: number): void {
    this.acked = Math.max(this.acked, this.recordsByToken.get(token) ?? 0);
  }

  /** Forgets pending syncs, which never complete after a power loss. */
  dropPendingSyncs(): void {
    this.recordsByToken.clear();
  }

  /** Resets to an empty WAL. */
  forget(): void {
    this.records = [];
    this.cutOff = [];
    this.acked = 0;
    this.recordsByToken.clear();
  }

  /**
   * Checks that the recovered `text` matches a prefix of at least `least` records, and truncates the list to
   * that prefix. With `staleReads`, records that an earlier recovery truncated may also reappear. Throws
   * otherwise.
   */
  keepPrefix(text: string, least: number, staleReads = false): void {
    const found = [this.records, ...(staleReads ? this.cutOff : [])]
      .map((records, i) => prefixOf(records, text, i === 0 ? least : 0))
      .find((prefix) => prefix !== null);
    if (found === undefined)
      throw new Error(`not a prefix of at least ${least} of ${this.records.length} records`);
    if (staleReads) this.cutOff.push(this.records);
    this.records = found;
    this.acked = found.length;
  }
}

function prefixOf(records: readonly LogRecord[], text: string, least: number): LogRecord[] | null {
  for (let length = records.length; length >= least; length--) {
    const prefix = records.slice(0, length);
    if (contentText(contentOf(prefix)) === text) return prefix;
  }
  return null;
}
