/**
 * Finds the goroutines of a process by reading its memory. That never changes a run.
 *
 * Go's list of goroutines, `allgs`, has no symbol that the simulator knows. But a goroutine's descriptor (`g`
 * in `runtime/runtime2.go`) holds its own address, so one scan for each build finds the slice of them.
 */
import type { BlockedTask, LastLock, Moment } from '../../run/world/snapshot.ts';
import type { Resource } from '../../run/world/resources.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { SourceLine } from '../../trace/violation.ts';
import type { GoBuild } from './build.ts';
import { Mutexes } from './mutexes.ts';
import type { Site, Symbols } from './symbols.ts';
import type { Memory } from './wasm.ts';
import { msg } from '../../base/message.ts';
import type { Goroutine } from '../go_tasks.ts';

/** The offsets of `sched.sp`, `sched.g`, `atomicstatus`, `goid`, `waitreason`, `parentGoid` and `gopc`. */
const G = { sp: 56, self: 72, status: 144, id: 152, waitReason: 176, parentId: 280, createdAt: 288 } as const;
/** The offsets of `g.m`, a goroutine's thread, and of `m.curg`, the goroutine that the thread runs. */
const Thread = { ofGoroutine: 48, running: 136 } as const;
const Slice = { length: 8, capacity: 16 } as const;
const Status = { runnable: 1, running: 2, waiting: 4, dead: 6 } as const;
const mainId = 1;
const awaited = {
  lock: msg('wait/lock', 'a mutex'),
  send: msg('wait/send', 'a receiver'),
  receive: msg('wait/receive', 'a channel'),
  select: msg('wait/select', 'a select'),
  group: msg('wait/group', 'a WaitGroup or a Cond'),
  network: msg('wait/network', 'the network'),
  sleep: msg('wait/sleep', 'a sleep'),
};
/** By `waitReason`. The others are the runtime's own waits. */
const reasons: Readonly<Record<number, keyof typeof awaited>> = {
  2: 'network',
  13: 'lock',
  14: 'sleep',
  15: 'receive',
  16: 'send',
  18: 'select',
  19: 'receive',
  20: 'send',
  21: 'group',
  22: 'lock',
  23: 'lock',
  24: 'lock',
  25: 'group',
};
/** The `waitReason` of a writer that waits for the readers of an RWMutex. */
const awaitsReaders = 24;
const mutexLock = 'sync.(*Mutex).Lock';
/** An RWMutex starts with the Mutex that its writers lock, so the two have the same address. */
const anyLock = [mutexLock, 'sync.(*RWMutex).Lock', 'sync.(*RWMutex).RLock'];
const accept = 'internal/poll.(*FD).Accept';
const listAddresses = new WeakMap<GoBuild, number>();
/** The running processes of each machine. */
const processesOn = new WeakMap<object, Set<Goroutines>>();

/** Describes the goroutines of a machine's Go programs. Call it only between two events. */
export function goroutinesOn(machine: object): Omit<Goroutine, 'machine'>[] {
  return [...(processesOn.get(machine) ?? [])].flatMap((each) => each.describe());
}

/** The goroutines of one process. */
export class Goroutines {
  private readonly memory: Memory;
  private readonly symbols: Symbols;
  /** By goroutine id. */
  private readonly lastPoints = new Map<number, Moment>();
  private readonly mutexes = new Mutexes(
    ({ goroutine, mutex }) => this.receiverOf(goroutine, mutexLock) === mutex,
  );
  /** The address of the process's only thread. */
  private thread: number | undefined;

  constructor(memory: Memory, symbols: Symbols) {
    this.memory = memory;
    this.symbols = symbols;
  }

  /** Includes them in `goroutinesOn` until their process ends. */
  register(host: ProcessHost): void {
    const processes = processesOn.get(host.machine) ?? new Set();
    processesOn.set(host.machine, processes.add(this));
    host.onEnd(() => processes.delete(this));
  }

  /** Describes them by ascending id, except for those that belong entirely to the standard library. */
  describe(): Omit<Goroutine, 'machine'>[] {
    const { memory, symbols } = this;
    const lineOf = ({ file, line }: Site): SourceLine => ({ file, line });
    const all = this.descriptors().map((g) => {
      const activations = this.waitingStacks([g]).flatMap((sp) => symbols.activationsOnStack(sp));
      const isWaiting = memory.uint32(g + G.status) === Status.waiting;
      const statement = symbols.siteOfCall(memory.uint64(g + G.createdAt));
      // A preempted goroutine waits for the simulator, as one that does I/O.
      const isPreempted = activations.some(({ name }) => name === 'runtime.simPoint');
      const reason = isPreempted ? 'preempted' : reasons[memory.view.getUint8(g + G.waitReason)];
      return {
        id: memory.uint64(g + G.id),
        state: isWaiting ? (reason ?? 'waiting') : 'runnable',
        stack: activations.flatMap(({ name, site }) =>
          site === null ? [] : { ...lineOf(site), function: name.slice(name.lastIndexOf('/') + 1) },
        ),
        ...(statement && { createdAt: lineOf(statement) }),
      };
    });
    return all.filter(({ stack, createdAt }) => stack.length > 0 || createdAt).sort((a, b) => a.id - b.id);
  }

  /** Records that the running goroutine has reached a preemption point, which precedes most ways to block. */
  onPoint(now: Moment): void {
    const goroutine = this.running();
    if (goroutine !== undefined) this.lastPoints.set(this.memory.uint64(goroutine + G.id), now);
  }

  /** Records the call of `Lock` that the running goroutine starts at this preemption point, if any. */
  trackLocks(sp: number, site: Site | null): void {
    const { symbols } = this;
    const mutex = symbols.functionAt(sp) === mutexLock ? symbols.receiverOnStack(sp, mutexLock) : undefined;
    if (mutex === undefined && this.thread === undefined) return;
    const goroutine = this.running();
    if (goroutine === undefined) return;
    const goroutineId = this.memory.uint64(goroutine + G.id);
    this.mutexes.onPoint(
      goroutine,
      mutex === undefined ? undefined : { mutex, goroutine, goroutineId, site },
    );
  }

  /**
   * A goroutine has been blocked since its last preemption point. A sleep is none, but has lasted at least
   * since `lastTurn`.
   */
  blocked(lastTurn: Moment | undefined): BlockedTask[] {
    const { memory } = this;
    const all = this.descriptors();
    const writers = all.filter((g) => memory.view.getUint8(g + G.waitReason) === awaitsReaders);
    const heldByReaders = new Set(writers.map((g) => this.receiverOf(g, ...anyLock)));
    return all.flatMap((g) => {
      const reason = reasons[memory.view.getUint8(g + G.waitReason)];
      // A listener that waits for a connection is idle.
      if (reason === undefined || this.receiverOf(g, accept) !== undefined) return [];
      const sites = this.stackOf(g);
      const [top] = sites;
      if (top === undefined) return [];
      const own = sites.find(({ isDependency }) => !isDependency) ?? top;
      const mutex = reason === 'lock' ? this.receiverOf(g, ...anyLock) : undefined;
      return {
        reason,
        awaited: awaited[reason],
        source: { file: own.file, line: own.line },
        isInLibrary: own.isDependency,
        inside: own === top ? undefined : { file: top.file, line: top.line },
        since: reason === 'sleep' ? lastTurn : this.lastPoints.get(memory.uint64(g + G.id)),
        lastLock: mutex === undefined || heldByReaders.has(mutex) ? undefined : this.lastLockOf(mutex),
      };
    });
  }

  /** Lists the goroutines that the program or a dependency has started, with the line that did. */
  started(): Resource[] {
    const { memory, symbols } = this;
    return this.descriptors().flatMap((g) => {
      const statement = symbols.siteOfCall(memory.uint64(g + G.createdAt));
      // If a library has the `go` statement, as for an HTTP handler, the outermost own line says more.
      const stack = statement?.isDependency === false ? [] : this.stackOf(g).reverse();
      const source = ownLineOf(statement === null ? stack : [statement, ...stack]);
      return source === undefined ? [] : { kind: 'goroutine' as const, source };
    });
  }

  /**
   * Returns the line on whose behalf the running goroutine works. A library such as net/http dials in a
   * goroutine of its own, while the caller waits. So the parent's stack counts too.
   */
  callerOf(sp: number): SourceLine | undefined {
    return ownLineOf([sp, ...this.parentStack()].flatMap((each) => this.symbols.sitesOnStack(each)));
  }

  /** Returns the ids of the running goroutine and of the one that started it. */
  runningIds(): number[] {
    const g = this.running();
    return g === undefined ? [] : [this.memory.uint64(g + G.id), this.memory.uint64(g + G.parentId)];
  }

  /** Returns the id of the goroutine that was started last. Ids only grow. */
  newestId(): number {
    return this.descriptors().reduce((newest, g) => Math.max(newest, this.memory.uint64(g + G.id)), 0);
  }

  /** Returns the ids of the children of these goroutines that wait inside a function with such a name. */
  childrenInside(parentIds: ReadonlySet<number>, functionName: RegExp): number[] {
    const { memory, symbols } = this;
    const isInside = (sp: number): boolean =>
      symbols.activationsOnStack(sp).some(({ name }) => functionName.test(name));
    return this.descriptors()
      .filter((g) => parentIds.has(memory.uint64(g + G.parentId)) && this.waitingStacks([g]).some(isInside))
      .map((g) => memory.uint64(g + G.id));
  }

  /** Returns the stack pointer of the goroutine that started the running one, or none unless it waits. */
  parentStack(): number[] {
    const { memory } = this;
    const all = this.descriptors();
    const running = this.running();
    const parentId = running === undefined ? undefined : memory.uint64(running + G.parentId);
    return this.waitingStacks(all.filter((g) => memory.uint64(g + G.id) === parentId));
  }

  private lastLockOf(mutex: number): LastLock | undefined {
    const { memory } = this;
    const call = this.mutexes.lastLockOf(mutex);
    if (!call?.site) return undefined;
    const { goroutine: g, goroutineId, site } = call;
    const hasEnded = memory.uint32(g + G.status) === Status.dead || memory.uint64(g + G.id) !== goroutineId;
    const label = hasEnded
      ? msg('wait/locker-ended', 'the goroutine that last locked that mutex has ended')
      : msg('wait/last-lock', 'that mutex was last locked here');
    return { source: { file: site.file, line: site.line }, label };
  }

  /** Returns the descriptor of the running goroutine. Only the first call has to search for it. */
  private running(): number | undefined {
    const { memory } = this;
    if (this.thread !== undefined) return memory.uint64(this.thread + Thread.running);
    const running = this.descriptors().find((g) => memory.uint32(g + G.status) === Status.running);
    if (running !== undefined) this.thread = memory.uint64(running + Thread.ofGoroutine);
    return running;
  }

  /** Returns the receiver of one of these methods, if a goroutine is suspended inside it. */
  private receiverOf(g: number, ...methods: readonly string[]): number | undefined {
    const status = this.memory.uint32(g + G.status);
    if (status !== Status.waiting && status !== Status.runnable) return undefined;
    const sp = this.memory.uint64(g + G.sp);
    return methods
      .map((method) => this.symbols.receiverOnStack(sp, method))
      .find((each) => each !== undefined);
  }

  /** Returns the stack pointers of the goroutines that wait. Only those are sure to have saved theirs. */
  waitingStacks(among = this.descriptors()): number[] {
    const { memory } = this;
    const waiting = among.filter((g) => memory.uint32(g + G.status) === Status.waiting);
    return waiting.map((g) => memory.uint64(g + G.sp));
  }

  private stackOf(g: number): Site[] {
    return this.waitingStacks([g]).flatMap((sp) => this.symbols.sitesOnStack(sp));
  }

  /** Returns the descriptors of the goroutines that have not ended, in ascending order. */
  private descriptors(): number[] {
    const { memory } = this;
    const list = listAddresses.get(this.symbols.build) ?? findList(memory, this.symbols.sharedAt);
    if (list === undefined) return [];
    listAddresses.set(this.symbols.build, list);
    const [items, length] = [memory.uint64(list), memory.uint64(list + Slice.length)];
    return Array.from({ length }, (_, index) => memory.uint64(items + 8 * index))
      .filter((g) => memory.uint32(g + G.status) !== Status.dead)
      .sort((a, b) => a - b);
  }
}

/** Returns the first line of the program's own code, or else the first line. */
function ownLineOf(sites: readonly Site[]): SourceLine | undefined {
  const site = sites.find(({ isDependency }) => !isDependency) ?? sites[0];
  return site && { file: site.file, line: site.line };
}

/** Returns the address of the global variable `allgs`, searching downward from `start`. */
function findList(memory: Memory, start: number): number | undefined {
  const words = new Uint32Array(memory.view.buffer);
  const read = (address: number): number => (address % 8 === 0 ? (words[address / 4] ?? 0) : 0);
  const isDescriptor = (g: number): boolean => g !== 0 && read(g + G.self) === g;
  for (let at = start; at > 0; at -= 8) {
    const length = read(at + Slice.length);
    if (length < 2 || length > read(at + Slice.capacity)) continue;
    const first = read(read(at));
    const last = read(read(at) + 8 * (length - 1));
    if (isDescriptor(first) && read(first + G.id) === mainId && isDescriptor(last)) return at;
  }
  return undefined;
}
