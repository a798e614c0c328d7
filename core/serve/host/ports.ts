/** The machine's clock, randomness, log and copying as the core's ports. (The disk is in disk.ts, the network in network.ts.) */
import { randomInt } from 'node:crypto';
import type { LongCopies } from '../../base/bytes.ts';
import type { NodeIdTable } from '../../base/ids.ts';
import { nsPerMs } from '../../limits.ts';
import type { Clock, Log, LogLevel, Random, Token } from '../../ports.ts';
import type { LogForm } from '../config/serve_config.ts';

/** Node takes longer delays for 1 ms. */
const delayMsMax = 2 ** 31 - 1;

/**
 * The clock's origin is the time of day, cut to this: 26 days. So the ids that a member makes from its clock (of proposals, of leases)
 * are other ones after a restart, and there are 78 days until the count of nanoseconds is no longer exact to the last one.
 */
const originNs = 2n ** 51n;

/**
 * How far a member's clock is off the others', by its id: ids made from clocks in the same moment must differ, and of the member itself
 * only a few bits fit into them.
 */
export function clockOffsetNs(member: bigint): number {
  return Number(member % originNs);
}

/** The machine's clocks: the monotonic one for intervals, the wall clock for what others read. */
export class RealClock implements Clock {
  private readonly originNs: number;
  private readonly handles = new Set<NodeJS.Timeout>();
  private readonly onTimer: (token: Token) => void;
  /** Timers that are armed now never come: for ticks that are given out of turn. */
  ignoresTimers = false;

  /** `offsetNs` is added to the time. */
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

  /** No timer comes any more. */
  stop(): void {
    for (const handle of this.handles) clearTimeout(handle);
    this.handles.clear();
    this.ignoresTimers = true;
  }
}

/** The operating system's randomness: tokens of users are made from it. */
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
  readonly form: LogForm;
  /** Members' numbers of this process, which raft's lines name: they are shown as what they stand for. */
  readonly ids: Pick<NodeIdTable, 'entries'>;
  write(line: string): void;
}

/** Lines with a time and a level, from the given level on. */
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
    const shown = this.withForeignIds(text);
    if (form === 'zap')
      this.options.write(`${JSON.stringify({ level: zapNames[level], ts: time, msg: shown })}\n`);
    else this.options.write(`${time.replace('T', ' ').replace('Z', '')} ${letters[level]} | ${shown}\n`);
  }

  private withForeignIds(text: string): string {
    const entries = this.options.ids.entries();
    if (entries.length === 0) return text;
    // In hexadecimal where raft names a member, in decimal where it lists them.
    const names = new Map(
      entries.flatMap(({ local, foreign }) => [
        [local.toString(16), foreign.toString(16)],
        [String(local), String(foreign)],
      ]),
    );
    return text.replace(/[0-9a-f]{14,16}/g, (number) => names.get(number) ?? number);
  }
}

const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** Latin-1 is one byte a character, as a byte string is. */
export const bufferCopies: LongCopies = {
  read: (bytes, start, end) => bufferOf(bytes).toString('latin1', start, end),
  write: (text, into, at) => void bufferOf(into).write(text, at, 'latin1'),
};
