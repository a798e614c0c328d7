/**
 * Finds the loops in which machines repeat one exchange. recovery/livelock.ts decides which of them fail.
 *
 * A chain is the messages and writes that cause each other with no wait but for the network and the disk:
 *
 *     heartbeat    timer -> ping -> pong     timer -> ping -> pong       short chains
 *     catch-up     get 1 -> entry 1 -> get 2 -> entry 2 -> get 3 ...     one chain, with new contents
 *     loop         append -> reject -> append -> reject -> append ...    one chain, with the same contents
 *
 * A novelty is a new message, or new data in a file that the chain has written before. A fresh file proves
 * nothing, because a loop may give each turn's copy another name. Logs do not count, as they have timestamps.
 *
 * A turn leads from a message or a write to an equal one, with no novelty in between. A novelty is progress
 * and ends the loop, unless the loop keeps redoing a write: a leader's rejected messages grow with its log,
 * while the follower installs the same snapshot again and again.
 *
 * Contents are compared only in long chains, so an ordinary message costs a few steps along the trace's
 * causes. Observing never changes a run.
 */
import { fromBytes } from '../../../core/base/bytes.ts';
import { crc32c } from '../../../core/base/crc32c.ts';
import { nsPerMs } from '../../../core/limits.ts';
import { Kind } from '../../trace/kinds.ts';
import type { Trace } from '../../trace/trace.ts';

/** A longer gap between a cause and its effect is a wait, unless the runtime has called `onIo` for it. */
const reactionNsMax = nsPerMs / 2;
/** A chain is followed once it has this many events. */
const chainEventsMin = 16;
/** A chain that makes progress remembers about this many contents. No turn has more messages. */
const contentsMax = 256;
/** Only this many recent events are sure to be known as parts of their chains. */
const recentEventsMax = 4096;
/** Fewer turns may be a coincidence. */
const establishedTurns = 10;
/** A loop redoes writes if this share of its messages lead from a write to an equal one. */
const redoingShare = 1 / 3;
/** The bytes of a message that are kept. A checksum stands for the others. */
const headBytes = 1024;

/** A message of a chain. */
export interface ChainMessage {
  /** Identifies the sender, the receiver and the content. */
  readonly key: string;
  readonly from: number;
  readonly to: number;
  readonly content: string;
  /** The trace event that caused it. */
  readonly cause: number;
  readonly atNs: number;
  /** The length of the trace when it was sent. */
  readonly position: number;
}

/** The part of a chain since its last progress. */
export interface Loop {
  readonly startNs: number;
  lastTurnNs: number;
  turns: number;
  messages: number;
  /** The messages of the turns that led from a write to an equal one. */
  redoingMessages: number;
}

/** Whether a loop keeps writing the same data. It then redoes work, whereas another may only be polling. */
export function redoesWrites({ redoingMessages, messages }: Loop): boolean {
  return redoingMessages > redoingShare * messages;
}

/** Whether a loop is established, and has not missed `establishedTurns` turns since its last. */
export function isRunning({ turns, startNs, lastTurnNs }: Loop, nowNs: number): boolean {
  if (turns < establishedTurns) return false;
  const turnNs = (lastTurnNs - startNs) / turns;
  return nowNs - lastTurnNs < establishedTurns * turnNs;
}

function startLoop(nowNs: number): Loop {
  return { startNs: nowNs, lastTurnNs: nowNs, turns: 0, messages: 0, redoingMessages: 0 };
}

/** Receives the messages of a completed turn, in order. */
type TurnListener = (loop: Loop, turn: readonly ChainMessage[]) => void;

/** Finds the turns of one chain. A place in the chain is the number of messages before it. */
class Chain {
  loop: Loop;
  private readonly trace: Trace;
  private readonly onTurn: TurnListener;
  private place = 0;
  /** The messages at which a turn may start: those after the last novelty and the last redone write. */
  private recent: ChainMessage[] = [];
  private lastTurnEnd = 0;
  /** The last place of each distinct message and write. */
  private readonly contents = new Map<string, number>();
  /** The place of the first write to each file. */
  private readonly files = new Map<string, number>();

  constructor(trace: Trace, onTurn: TurnListener) {
    this.trace = trace;
    this.onTurn = onTurn;
    this.loop = startLoop(trace.nowNs);
  }

  get isLooping(): boolean {
    return isRunning(this.loop, this.trace.nowNs);
  }

  hasSent({ key }: ChainMessage): boolean {
    return this.contents.has(key);
  }

  addMessage(message: ChainMessage): void {
    const previous = this.contents.get(message.key);
    if (previous === undefined) this.addNovelty();
    // Between two equal writes, one response may come several times. That is still one turn.
    else if (previous >= this.lastTurnEnd && !redoesWrites(this.loop))
      this.endTurn(this.turnSince(previous, message.cause));
    this.contents.set(message.key, this.place++);
    this.loop.messages++;
    if (previous !== undefined) this.recent.push(message);
    if (this.recent.length > contentsMax) this.recent.shift();
  }

  addWrite({ number: machine, cause }: Actor, path: string, offset: number, data: Uint8Array): void {
    const file = `${machine} ${path}`;
    if (!this.files.has(file)) this.files.set(file, this.place);
    const isFresh = this.files.get(file) === this.place;
    const key = `write ${machine} ${offset} ${crc32c(0, data)}`;
    const previous = this.contents.get(key);
    if (previous !== undefined) {
      const turn = this.turnSince(previous, cause);
      this.loop.redoingMessages += turn.length;
      if (turn.length > 0) this.recent = [];
      this.endTurn(turn);
    } else if (!isFresh) this.addNovelty();
    this.contents.set(key, this.place);
  }

  /** Returns the messages from the place `start` to an effect of `cause`, or none if they are no turn. */
  private turnSince(start: number, cause: number): ChainMessage[] {
    const index = this.recent.length - (this.place - start);
    const first = this.recent[index];
    // Equal messages in one burst do not cause each other.
    return first === undefined || cause < first.position ? [] : this.recent.slice(index);
  }

  private endTurn(turn: readonly ChainMessage[]): void {
    // With a single sender, nothing responds but the network.
    if (sendersOf(turn).length < 2) return;
    this.lastTurnEnd = this.place;
    this.loop.turns++;
    this.loop.lastTurnNs = this.trace.nowNs;
    this.onTurn(this.loop, turn);
  }

  private addNovelty(): void {
    this.recent = [];
    if (redoesWrites(this.loop)) return;
    this.loop = startLoop(this.trace.nowNs);
    if (this.contents.size > contentsMax) this.contents.clear();
  }
}

/** Returns the machines that take part in a turn, in ascending order. */
export function sendersOf(turn: readonly ChainMessage[]): number[] {
  return [...new Set(turn.map(({ from }) => from))].sort((a, b) => a - b);
}

/** The machine that sends or writes, and the trace event that it is reacting to. */
interface Actor {
  readonly number: number;
  readonly cause: number;
}

/** The loops of one run. */
export class Loops {
  onTurn: TurnListener = () => undefined;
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
  onSend({ number: from, cause }: Actor, to: number, data: unknown): void {
    let chain = this.chainOf(cause);
    if (chain === undefined) return;
    const { nowNs: atNs, length: position } = this.trace;
    const [link, content] = [`${from} ${to}`, contentOf(data)];
    const message = { key: `${link} ${content}`, from, to, content, cause, atNs, position };
    // A stall, or work shared with a timer, breaks a chain now and then. The next one takes over its loop.
    const broken = this.looping.get(link);
    if (!chain.isLooping && broken?.isLooping && broken.hasSent(message)) {
      chain = broken;
      this.chains.set(cause, chain);
    }
    chain.addMessage(message);
    if (chain.isLooping) this.looping.set(link, chain);
  }

  /** Records the data of a `write` event. */
  onWrite(event: number, path: string, offset: number, data: Uint8Array): void {
    if (this.chains.size === 0) return;
    const { causes, lanes } = this.trace;
    const writer = { number: lanes[event] as number, cause: causes[event] as number };
    this.chainOf(writer.cause)?.addWrite(writer, path, offset, data);
  }

  /** Records that the reaction to `cause` goes on after a delay that the trace lacks: I/O or a stall. */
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
    const chain = this.chains.get(event) ?? new Chain(this.trace, this.onTurn);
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
