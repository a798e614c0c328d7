/**
 * Finds the loops in which machines repeat one exchange. recovery/livelock.ts decides which of them fail.
 *
 * A chain is the messages and writes that cause each other with no wait but for the network and the disk:
 *
 *     heartbeat    timer -> ping -> pong     timer -> ping -> pong       short chains
 *     catch-up     get 1 -> entry 1 -> get 2 -> entry 2 -> get 3 ...     one chain, with new contents
 *     loop         append -> reject -> append -> reject -> append ...    one chain, with the same contents
 *
 * A chain makes progress when it sends a new message, or puts new data into a file that it has written
 * before. A fresh file proves nothing, because a loop may give each turn's copy another name. Logs do not
 * count, because they have timestamps.
 *
 * Contents are compared only in long chains, so an ordinary message costs a few steps along the trace's
 * causes. Observing never changes a run.
 */
import { fromBytes } from '../../../core/base/bytes.ts';
import { crc32c } from '../../../core/base/crc32c.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { Kind } from '../../trace/kinds.ts';
import type { Trace } from '../../trace/trace.ts';

/** A longer gap between a cause and its effect is a wait, unless the runtime has reported I/O for it. */
const reactionNsMax = nsPerMs / 2;
/** A chain is followed once it has this many events. */
const chainEventsMin = 16;
/** A chain that makes progress remembers about this many contents. */
const contentsMax = 128;
/** Only this many recent events are sure to be known as parts of their chains. */
const recentEventsMax = 4096;
/** Fewer turns may be a coincidence. */
const establishedTurns = 10;
/** A loop that redoes its writes may have something new once in this many turns. */
const turnsPerNovelty = 4;
/** The bytes of a message that are kept. A checksum stands for the others. */
const headBytes = 1024;

interface Message {
  /** Identifies the sender, the receiver and the content. */
  readonly key: string;
  readonly from: number;
  readonly to: number;
  readonly content: string;
  /** The trace event that caused it. */
  readonly cause: number;
}

/** A message of a chain, as it was last sent. */
export interface ChainMessage extends Message {
  readonly atNs: number;
  /** The length of the trace when it was sent. */
  readonly position: number;
  /** The loop in which it was sent, and how often it was repeated there. */
  readonly loop: Loop;
  readonly repeats: number;
}

/** The part of a chain since its last progress. */
export interface Loop {
  readonly startNs: number;
  lastTurnNs: number;
  /** The most repeats of any message. */
  turns: number;
  writes: number;
  /** The new contents that did not count as progress. */
  novelties: number;
}

/** Whether a loop writes in every turn. It then redoes work, whereas another loop may only be polling. */
export function redoesWrites({ writes, turns }: Loop): boolean {
  return writes >= turns;
}

/** Whether a loop is established, and has not missed `establishedTurns` turns since its last. */
export function isRunning({ turns, startNs, lastTurnNs }: Loop, nowNs: number): boolean {
  if (turns < establishedTurns) return false;
  const turnNs = (lastTurnNs - startNs) / turns;
  return nowNs - lastTurnNs < establishedTurns * turnNs;
}

function startLoop(nowNs: number): Loop {
  return { startNs: nowNs, lastTurnNs: nowNs, turns: 0, writes: 0, novelties: 0 };
}

class Chain {
  loop: Loop;
  /** The number of its messages. */
  sent = 0;
  private readonly trace: Trace;
  private readonly messages = new Map<string, ChainMessage>();
  private readonly writes = new Set<string>();
  /** For each file, the value of `sent` at its first write. */
  private readonly files = new Map<string, number>();

  constructor(trace: Trace) {
    this.trace = trace;
    this.loop = startLoop(trace.nowNs);
  }

  /** Whether it is in a loop that has this message. */
  repeats(message: Message): boolean {
    return isRunning(this.loop, this.trace.nowNs) && this.messages.get(message.key)?.loop === this.loop;
  }

  /** Adds a message. If it starts another turn, returns the messages of the turn that it ends. */
  addMessage(message: Message): ChainMessage[] | undefined {
    const { messages, trace } = this;
    const { key, cause } = message;
    const previous = messages.get(key);
    this.sent++;
    if (previous === undefined) this.addNovelty();
    // Equal messages in one burst do not cause each other.
    else if (cause < previous.position) return undefined;
    const { loop } = this;
    const repeats = previous?.loop === loop ? previous.repeats + 1 : 0;
    let turn: ChainMessage[] | undefined;
    if (previous !== undefined && repeats > loop.turns) {
      [loop.turns, loop.lastTurnNs] = [repeats, trace.nowNs];
      turn = [...messages.values()].filter(({ position }) => position >= previous.position);
    }
    const { nowNs: atNs, length: position } = trace;
    messages.set(key, { ...message, atNs, position, loop, repeats });
    return turn;
  }

  addWrite(machine: number, path: string, offset: number, data: Uint8Array): void {
    const file = `${machine} ${path}`;
    this.loop.writes++;
    if (!this.files.has(file)) this.files.set(file, this.sent);
    const isFresh = this.files.get(file) === this.sent;
    if (isFresh) return;
    const key = `${machine} ${offset} ${crc32c(0, data)}`;
    if (!this.writes.has(key)) this.addNovelty();
    this.writes.add(key);
  }

  private addNovelty(): void {
    const { loop, messages, writes } = this;
    // A leader's rejected message grows with its log, while the follower keeps installing the same snapshot.
    if (redoesWrites(loop) && ++loop.novelties * turnsPerNovelty <= loop.turns) return;
    this.loop = startLoop(this.trace.nowNs);
    if (messages.size > contentsMax) messages.clear();
    if (writes.size > contentsMax) writes.clear();
  }
}

/** The machine that sends, and the trace event that it is reacting to. */
interface Sender {
  readonly number: number;
  readonly cause: number;
}

/** The loops of one run. */
export class Loops {
  /** Called with the messages of each completed turn, in no particular order. */
  onTurn: (loop: Loop, turn: readonly ChainMessage[]) => void = () => undefined;
  /** The number of messages so far, by sender. */
  readonly sentCounts: number[] = [];
  /** The `send` events of refused connections. To retry after one is to wait for a server. */
  readonly refusals = new Set<number>();
  private readonly trace: Trace;
  private readonly machineCount: number;
  /** By an event that has caused one of the chain's messages or writes. */
  private chains = new Map<number, Chain>();
  /** By event: the last time at which an effect is immediate, where that differs from `reactionNsMax`. */
  private readonly reactionEndsNs = new Map<number, number>();
  /** For each link, the last chain that had a running loop on it. */
  private readonly looping = new Map<string, Chain>();

  constructor(trace: Trace, machineCount: number) {
    this.trace = trace;
    this.machineCount = machineCount;
  }

  /** Records that a program is about to send bytes or plain data. */
  onSend({ number: from, cause }: Sender, to: number, data: unknown): void {
    this.sentCounts[from] = (this.sentCounts[from] ?? 0) + 1;
    let chain = this.chainOf(cause);
    if (chain === undefined) return;
    const [link, content] = [`${from} ${to}`, contentOf(data)];
    const message = { key: `${link} ${content}`, from, to, content, cause };
    // A stall, or work shared with a timer, breaks a chain now and then. The next one takes over its loop.
    const broken = this.looping.get(link);
    if (chain.sent === 0 && broken?.repeats(message)) {
      chain = broken;
      this.chains.set(cause, chain);
    }
    const turn = chain.addMessage(message);
    if (chain.repeats(message)) this.looping.set(link, chain);
    // With a single sender, nothing responds but the network.
    if (turn?.some((each) => each.from !== from)) this.onTurn(chain.loop, turn);
  }

  /** Records the data of a `write` event. */
  onWrite(event: number, path: string, offset: number, data: Uint8Array): void {
    if (this.chains.size === 0) return;
    const { causes, lanes } = this.trace;
    this.chainOf(causes[event] as number)?.addWrite(lanes[event] as number, path, offset, data);
  }

  /** Records that the reaction to `cause` goes on after I/O that the trace lacks, such as a lookup. */
  onIo(cause: number, delayNs: number): void {
    const { nowNs } = this.trace;
    if (this.isImmediate(cause, nowNs) && !this.isImmediate(cause, nowNs + delayNs + reactionNsMax))
      this.endReactionAt(cause, nowNs + delayNs + reactionNsMax);
  }

  /** Records that a timer has fired, which is a wait however short it was. */
  onTimer(cause: number): void {
    const { nowNs } = this.trace;
    if (this.isImmediate(cause, nowNs)) this.endReactionAt(cause, nowNs - 1);
  }

  private endReactionAt(cause: number, atNs: number): void {
    if (this.reactionEndsNs.size > recentEventsMax) this.reactionEndsNs.clear();
    this.reactionEndsNs.set(cause, atNs);
  }

  /** Whether an effect at `atNs` follows its cause without a wait. */
  private isImmediate(cause: number, atNs: number): boolean {
    if (cause < 0) return false;
    return atNs <= (this.reactionEndsNs.get(cause) ?? (this.trace.timesNs[cause] as number) + reactionNsMax);
  }

  /** Returns the long chain that an effect of `cause` continues now, if any. */
  private chainOf(cause: number): Chain | undefined {
    const { causes, nowNs } = this.trace;
    if (!this.isImmediate(cause, nowNs)) return undefined;
    let event = cause;
    for (let length = 0; length < chainEventsMin && !this.chains.has(event); length++) {
      if (!this.continuesChain(event)) return undefined;
      event = causes[event] as number;
    }
    const chain = this.chains.get(event) ?? new Chain(this.trace);
    if (this.chains.size > 2 * recentEventsMax)
      this.chains = new Map([...this.chains].slice(-recentEventsMax));
    this.chains.set(cause, chain);
    return chain;
  }

  /** Whether an event is in the same chain as its cause. */
  private continuesChain(event: number): boolean {
    const { timesNs, causes, kinds, lanes } = this.trace;
    const cause = causes[event] as number;
    // A workload may repeat one request for ever, and has liveness properties of its own.
    const isOfClient = (lanes[event] as number) > this.machineCount;
    if (cause < 0 || isOfClient) return false;
    if (kinds[cause] === Kind.syncStart) return true;
    if (kinds[cause] === Kind.send) return !this.refusals.has(cause);
    return this.isImmediate(cause, timesNs[event] as number);
  }
}

/** Returns a string that is equal for equal messages, and that starts with their readable part. */
function contentOf(message: unknown): string {
  if (!(message instanceof Uint8Array)) return JSON.stringify(message ?? null, toComparable);
  // An HTTP server's Date header changes every second, whatever the program does.
  const head = fromBytes(message, 0, Math.min(message.length, headBytes)).replace(/\r\ndate: .*/i, '');
  return message.length <= headBytes ? head : `${head} ${crc32c(0, message.subarray(headBytes))}`;
}

/** Converts the plain data that JSON would lose or reject. */
function toComparable(_key: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return `${value.length} bytes, checksum ${crc32c(0, value)}`;
  if (value instanceof Map || value instanceof Set) return [...value];
  return typeof value === 'bigint' ? String(value) : value;
}
