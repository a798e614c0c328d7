/**
 * Real implementations of the core's clock, randomness, log and byte-copy ports. See also disk.ts and
 * network.ts.
 */
import { randomInt } from 'node:crypto';
import type { LongCopies } from '../../base/bytes.ts';
import type { NodeIdTable } from '../../base/ids.ts';
import { nsPerMs } from '../../limits.ts';
import type { Clock, Log, LogLevel, Random, Token } from '../../ports.ts';
import type { LogFormat } from '../config/serve_config.ts';

/** The longest delay that `setTimeout` supports. Node treats longer delays as 1 ms. */
const delayMsMax = 2 ** 31 - 1;

/**
 * The monotonic clock starts at the wall time modulo this value (26 days) instead of at 0. Proposal and lease
 * ids derive from the clock, so this makes them differ after a restart. The process can then run for at least
 * 78 days before the time in nanoseconds exceeds 2^53.
 */
const originNs = 2n ** 51n;

/**
 * Returns a clock offset derived from the member id. Proposal and lease ids consist of a timestamp and only a
 * few bits of the member id. The offset makes a collision unlikely when two members create an id at the same
 * instant.
 */
export function clockOffsetNs(member: bigint): number {
  return Number(member % originNs);
}

/** The machine's monotonic clock and wall clock. */
export class RealClock implements Clock {
  private readonly originNs: number;
  private readonly handles = new Set<NodeJS.Timeout>();
  private readonly onTimer: (token: Token) => void;
  /** While true, `armTimer` does nothing. Used while fast-forwarding ticks. */
  ignoresTimers = false;

  /** `offsetNs` shifts the monotonic clock (see `clockOffsetNs`). It does not affect the wall clock. */
  constructor(onTimer: (token: Token) => void, offsetNs = 0) {
    this.onTimer = onTimer;
    this.originNs = Number((this.wallNs() + BigInt(offsetNs)) % originNs) - performance.now() * nsPerMs;
  }

  nowNs(): number {
    return Math.floor(this.originNs + performance.now() * nsPerMs);
  }

  wallNs(): bigint {
    return BigInt(Date.now()) * BigInt(nsPerMs);
  }

  armTimer(token: Token, delayNs: number): void {
    if (this.ignoresTimers) return;
    const delayMs = Math.min(Math.ceil(delayNs / nsPerMs), delayMsMax);
    const handle = setTimeout(() => {
      this.handles.delete(handle);
      this.onTimer(token);
    }, delayMs);
    this.handles.add(handle);
  }

  /** Cancels all timers and ignores new ones. */
  stop(): void {
    for (const handle of this.handles) clearTimeout(handle);
    this.handles.clear();
    this.ignoresTimers = true;
  }
}

/** Cryptographic randomness, as required for auth tokens. */
export const systemRandom: Random = {
  below: (bound) => randomInt(bound),
};

const ranks: Readonly<Record<LogLevel, number>> = { debug: 0, info: 1, warning: 2, error: 3 };
const letters: Readonly<Record<LogLevel, string>> = { debug: 'D', info: 'I', warning: 'W', error: 'E' };

const zapNames: Readonly<Record<LogLevel, string>> = {
  debug: 'debug',
  info: 'info',
  warning: 'warn',
  error: 'error',
};

interface LineLogOptions {
  readonly level: LogLevel;
  readonly form: LogFormat;
  /** Used to replace process-local node numbers in Raft's log lines with the 64-bit member ids. */
  readonly ids: Pick<NodeIdTable, 'entries'>;
  write(line: string): void;
}

/** Writes timestamped log lines at or above the configured level. */
export class LineLog implements Log {
  private readonly options: LineLogOptions;

  constructor(options: LineLogOptions) {
    this.options = options;
  }

  enabled(level: LogLevel): boolean {
    return ranks[level] >= ranks[this.options.level];
  }

  line(level: LogLevel, text: string): void {
    if (!this.enabled(level)) return;
    const time = new Date().toISOString();
    const { form } = this.options;
    const message = this.withForeignIds(text);
    if (form === 'zap')
      this.options.write(`${JSON.stringify({ level: zapNames[level], ts: time, msg: message })}\n`);
    else this.options.write(`${time.replace('T', ' ').replace('Z', '')} ${letters[level]} | ${message}\n`);
  }

  private withForeignIds(text: string): string {
    const entries = this.options.ids.entries();
    if (entries.length === 0) return text;
    // Raft prints single ids in hexadecimal and lists of ids in decimal.
    const names = new Map(
      entries.flatMap(({ local, foreign }) => [
        [local.toString(16), foreign.toString(16)],
        [String(local), String(foreign)],
      ]),
    );
    return text.replace(/[0-9a-f]{13,16}/g, (number) => names.get(number) ?? number);
  }
}

const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** Fast copies between buffers and byte strings. Both Latin-1 and byte strings use one character per byte. */
export const bufferCopies: LongCopies = {
  read: (bytes, start, end) => bufferOf(bytes).toString('latin1', start, end),
  write: (text, into, at) => void bufferOf(into).write(text, at, 'latin1'),
};
