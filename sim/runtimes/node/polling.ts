/**
 * Recognizes a turn that polls, as in `while (existsSync(lock));`. Nothing else runs during a turn, so the
 * result of such a call cannot change. A turn makes progress with each system call that
 *
 *     adds to the trace, as a write or a log line does,
 *     moves data, because a descriptor's position may have advanced, or
 *     is new: no call since the last write or read had its arguments and its result.
 */
import type { NamedCall } from './protocol.ts';

/**
 * A turn polls once it has repeated one call this often without progress. An endless recursion overflows the
 * stack sooner.
 */
const defaultRepeatsMax = 100_000;
/** The first calls of a turn are not examined, so that an ordinary turn costs nothing. */
const freeCalls = 1000;

/** Counts the repeated system calls of one turn. */
export class PollCounter {
  /** Whether the turn has reached `repeatsMax`, and has made no progress since. */
  isPolling = false;
  private calls = 0;
  private traceLength = 0;
  private readonly seen = new Set<string>();
  private readonly repeats = new Map<string, number>();
  private readonly repeatsMax: number;

  constructor(repeatsMax = defaultRepeatsMax) {
    this.repeatsMax = repeatsMax;
  }

  /** Counts a call that has returned `result`, after which the trace has `traceLength` events. */
  count([name, args]: NamedCall, result: unknown, traceLength: number): void {
    if (++this.calls <= freeCalls) return;
    const key = traceLength === this.traceLength ? keyOf([name, args, result]) : undefined;
    this.traceLength = traceLength;
    if (key !== undefined && this.seen.has(key)) {
      const count = (this.repeats.get(key) ?? 0) + 1;
      this.repeats.set(key, count);
      this.isPolling ||= count >= this.repeatsMax;
      return;
    }
    this.isPolling = false;
    this.repeats.clear();
    if (key === undefined) this.seen.clear();
    else this.seen.add(key);
  }
}

/** Returns a string that is equal for equal values, or undefined if they contain bytes. */
function keyOf(values: readonly unknown[]): string | undefined {
  let hasBytes = false;
  const key = JSON.stringify(values, (_, value: unknown) => {
    if (!ArrayBuffer.isView(value)) return typeof value === 'bigint' ? String(value) : value;
    hasBytes ||= value.byteLength > 0;
    return null;
  });
  return hasBytes ? undefined : key;
}
