/**
 * A program of anybody's on a machine of a world. What `port.ts` promises it is made of the machine's clock, disk and links: every callback waits
 * under a token, and belongs to one life of the process. When that ends, nobody is called back any more.
 */
import { fromText, toBytes, toText, fromBytes } from '../../../core/base/bytes.ts';
import { nsPerMs } from '../../../core/limits.ts';
import type { Disk, DiskErrorCode, Token } from '../../../core/ports.ts';
import { VirtualMachine } from '../../run/machine.ts';
import type { AnyWorld } from '../../run/world.ts';
import { Kind, logLevelNames, roleNames } from '../../trace/kinds.ts';
import type { SyncCompletion } from '../../world/disk/disk.ts';
import type { RandomStream } from '../../world/random.ts';
import {
  type Data,
  type Files,
  type Machine,
  type Program,
  ProgramError,
  type Shown,
  type SystemScenario,
} from './port.ts';

/** What processes need of their world. */
interface Host extends AnyWorld {
  readonly scenario: SystemScenario;
  readonly members: readonly number[];
  readonly facts: { crashes: number; leaderChanges: number };
  send(from: number, cause: number, to: number, message: Data): void;
  onThrown(machine: number, error: unknown, cause: number): void;
}

type Callback = (error: string | null) => void;

/** Inputs that this thread has begun and ended, for a watchdog: where it finds the same one open again and again, a callback never returns. */
export const inputs = { begun: 0, ended: 0 };

/** More timers without any time passing are a loop. */
const timersAtOnceMax = 100_000;

/** Whatever runs on a machine: the system's program, or a client's script. */
export abstract class Process extends VirtualMachine {
  protected readonly world: Host;
  private readonly callbacks = new Map<Token, Callback>();
  private nextToken: Token = 1;
  private timersAtOnce = { atNs: 0, count: 0 };

  constructor(world: Host, number: number) {
    super(world, number, null);
    this.world = world;
  }

  protected abstract start(): void;

  boot(incarnation: number): void {
    if (incarnation !== this.incarnation) return;
    if (this.disk.stalled) {
      // Nothing can be read from it: the machine goes on trying.
      this.scheduleBoot();
      return;
    }
    this.booting = false;
    this.cause = this.world.trace.add(Kind.boot, this.number, -1, this.incarnation);
    this.input(this.cause, () => this.start());
  }

  /** One input. A program that throws has ended, and that is a finding. */
  input(cause: number, work: () => unknown, name = 'a callback of after or sync'): void {
    this.cause = cause;
    inputs.begun++;
    try {
      if (isPromise(work())) throw new ProgramError(name + ' returned a Promise: nothing here may wait');
    } catch (error) {
      this.world.onThrown(this.number, error, cause);
      this.end();
    }
    inputs.ended++;
  }

  protected override forget(): void {
    this.callbacks.clear();
  }

  protected override onPowerLoss(): void {
    this.world.facts.crashes++;
  }

  callback(then: Callback): Token {
    const token = this.nextToken++;
    this.callbacks.set(token, then);
    return token;
  }

  after(ms: number, then: () => void): void {
    if (typeof ms !== 'number' || !(ms >= 0 && ms < Infinity))
      throw new ProgramError(`after: expected milliseconds from 0 on, got ${String(ms)}`);
    const { nowNs } = this.world.scheduler;
    if (this.timersAtOnce.atNs !== nowNs) this.timersAtOnce = { atNs: nowNs, count: 0 };
    if (++this.timersAtOnce.count > timersAtOnceMax)
      throw new ProgramError('after: one timer follows the other, and no time passes');
    this.clock.armTimer(this.callback(then), Math.round(ms * nsPerMs));
  }

  timer(token: Token, incarnation: number): void {
    if (incarnation === this.incarnation && this.isUp) this.callBack(token, null, -1);
  }

  protected onSynced({ token, error }: SyncCompletion, cause: number): void {
    this.callBack(token, error, cause);
  }

  private callBack(token: Token, error: DiskErrorCode | null, cause: number): void {
    const then = this.callbacks.get(token);
    this.callbacks.delete(token);
    if (then !== undefined) this.input(cause, () => then(error));
  }

  // --- what some faults ask, and a program of anybody's has not

  readonly serves = false;

  /** SIGTERM: it ends at once, and the page cache stays. */
  terminate(cause: number): void {
    this.world.trace.add(Kind.stopped, this.number, cause);
    this.end();
  }

  hasBug(): boolean {
    return false;
  }

  switchBug(): void {
    // No fault gets here: there is no bug that it could have.
  }
}

const idle: Shown = { role: 'follower' };

/** A machine that runs the system's program. */
export class MemberProcess extends Process {
  program: Program | null = null;
  shown: Shown = idle;
  private readonly files: Files;
  private readonly random: RandomStream;

  constructor(world: Host, number: number) {
    super(world, number);
    this.files = filesOn(this.disk, (then) => this.callback(then));
    this.random = world.random.fork(`program/n${number}`);
  }

  get isUp(): boolean {
    return this.program !== null;
  }

  protected start(): void {
    // It is up while it starts: it may send and arm timers.
    this.program = {};
    this.program = programOf(this.world.scenario.program(this.port()));
  }

  protected override forget(): void {
    super.forget();
    this.program = null;
    this.shown = idle;
  }

  private port(): Machine {
    const { clock, files: disk, number, random, world } = this;
    return {
      number,
      members: world.members,
      random,
      disk,
      nowMs: () => clock.nowNs() / nsPerMs,
      wallMs: () => Number(clock.wallNs() / BigInt(nsPerMs)),
      after: (ms, then) => this.after(ms, then),
      send: (to, message) => world.send(number, this.cause, to, message),
      log: (text) => this.say(text),
      show: (state) => this.show(state),
    };
  }

  private say(text: string): void {
    const { trace } = this.world;
    trace.add(Kind.log, this.number, this.cause, logLevelNames.indexOf('info'), trace.string(text));
  }

  private show(state: Shown): void {
    const role = roleNames.indexOf(state.role);
    if (role < 0)
      throw new ProgramError(
        `show: expected a role of ${roleNames.join(', ')}, got ${String(state.role as unknown)}`,
      );
    const { epoch = 0, leader = 0 } = state;
    if (state.role === 'leader' && this.shown.role !== 'leader') this.world.facts.leaderChanges++;
    const before = this.shown;
    this.shown = { ...state };
    if (
      before === idle ||
      state.role !== before.role ||
      state.epoch !== before.epoch ||
      state.leader !== before.leader
    )
      this.world.trace.add(Kind.role, this.number, this.cause, role, epoch, leader);
    if (state.words !== undefined && state.words !== before.words) this.say(state.words);
  }
}

/** One that fails later would end the whole command: nobody is to hear of it. */
function isPromise(value: unknown): boolean {
  const promise = value as { then?: (done: undefined, failed: () => void) => void } | null | undefined;
  if (typeof promise?.then !== 'function') return false;
  promise.then(undefined, () => undefined);
  return true;
}

/** Says at once what is wrong with what a person's function returned. */
function programOf(value: unknown): Program {
  if (typeof value === 'object' && value !== null && !isPromise(value)) return value as Program;
  const found = isPromise(value) ? 'a Promise' : typeof value;
  throw new ProgramError(`program: expected it to return an object of callbacks, got ${found}`);
}

function bytesOf(content: Uint8Array | string): Uint8Array {
  if (typeof content === 'string') return toBytes(fromText(content));
  if (ArrayBuffer.isView(content)) return content;
  throw new ProgramError(`a file takes text or bytes, got a value of type ${typeof content}`);
}

export function filesOn(disk: Disk, callback: (then: Callback) => Token): Files {
  const read = (path: string): Uint8Array | null => {
    const size = disk.sizeBytes(path);
    return size < 0 ? null : disk.read(path, 0, size);
  };
  return {
    read,
    readText(path) {
      const bytes = read(path);
      return bytes === null ? null : toText(fromBytes(bytes));
    },
    write(path, content) {
      const bytes = bytesOf(content);
      if (disk.sizeBytes(path) > bytes.length) disk.truncate(path, bytes.length);
      disk.write(path, 0, bytes);
    },
    append(path, content) {
      disk.write(path, Math.max(0, disk.sizeBytes(path)), bytesOf(content));
    },
    rename: (from, to) => disk.rename(from, to),
    remove: (path) => disk.remove(path),
    list: () => disk.list(''),
    sync(path, then) {
      // Its bytes and its name, whichever is done first.
      let failed: string | null = null;
      let left = 2;
      const done: Callback = (error) => {
        failed ??= error;
        return --left === 0 ? then(failed) : undefined;
      };
      disk.sync(path, callback(done));
      disk.syncDirectory('', callback(done));
    },
  };
}

// --- what travels

const nestingMax = 1000;

/** A copy, as if it had gone over a wire: what the sender changes later changes nothing here. Throws ProgramError for what is no data. */
export function copied(data: Data, place = 'a message', depth = 0): Data {
  if (typeof data !== 'object' || data === null) {
    if (typeof data !== 'function' && typeof data !== 'symbol') return data;
    throw new ProgramError(`${place}: expected data, got a ${typeof data}`);
  }
  if (depth > nestingMax) throw new ProgramError(`${place}: it holds itself, or is nested too deeply`);
  if (data instanceof Uint8Array) return data.slice();
  if (Array.isArray(data)) return data.map((each) => copied(each, place, depth + 1));
  if (data instanceof Set) return new Set([...data].map((each) => copied(each, place, depth + 1)));
  if (data instanceof Map) {
    const pairs = [...data].map(([key, value]) => [key, copied(value, place, depth + 1)] as const);
    return new Map(pairs);
  }
  const prototype: unknown = Object.getPrototypeOf(data);
  if (prototype !== Object.prototype && prototype !== null) {
    const { name = 'class' } =
      (data as { readonly constructor?: { readonly name?: string } }).constructor ?? {};
    throw new ProgramError(`${place}: expected plain data, got a ${name}`);
  }
  return Object.fromEntries(
    Object.entries(data).map(([name, value]) => [name, copied(value, `${place}.${name}`, depth + 1)]),
  );
}

const numberBytes = 8;

/** About what it would take on a wire. */
export function bytesIn(data: Data): number {
  if (typeof data === 'string') return data.length;
  if (typeof data !== 'object' || data === null) return numberBytes;
  if (data instanceof Uint8Array) return data.length;
  let bytes = 0;
  if (data instanceof Map) for (const [key, value] of data) bytes += bytesIn(key) + bytesIn(value);
  else if (Array.isArray(data) || data instanceof Set) for (const each of data) bytes += bytesIn(each);
  else for (const [name, value] of Object.entries(data)) bytes += name.length + bytesIn(value);
  return bytes;
}

/** What the timeline calls a message: its `type` or `kind`, if it has one. */
export function typeNameOf(data: Data): string {
  if (typeof data === 'string') return data.split(' ', 1)[0] ?? '';
  if (typeof data !== 'object' || data === null) return 'message';
  const { type, kind } = data as { readonly type?: unknown; readonly kind?: unknown };
  const name = type ?? kind;
  return typeof name === 'string' ? name : 'message';
}
