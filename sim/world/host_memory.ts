/**
 * Measures the host's memory, so that work can stop before V8 aborts or the system kills the process. No
 * result may influence a run except by stopping it. A browser has no such figures, so it finds no shortage.
 */
import { withoutGuard } from './guard.ts';

/** The parts of Node's modules that are used. This layer has no types of Node. */
interface HostModules {
  readonly 'node:os': { totalmem(): number };
  readonly 'node:vm': { runInNewContext(code: string): unknown };
  readonly 'node:v8': {
    getHeapStatistics(): Record<'heap_size_limit' | 'used_heap_size' | 'external_memory', number>;
    getHeapSpaceStatistics(): { readonly space_name: string; readonly space_used_size: number }[];
    setFlagsFromString(flags: string): void;
  };
}

interface HostProcess {
  readonly execArgv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly memoryUsage: { rss(): number };
  constrainedMemory(): number | undefined;
  getBuiltinModule<Name extends keyof HostModules>(name: Name): HostModules[Name];
}

/** A limit that is nearly reached: this thread's heap, or the memory of the computer or container. */
export interface MemoryShortage {
  readonly kind: 'heap' | 'host';
  readonly limitBytes: number;
}

export const mebibyte = 2 ** 20;
/** The size of the young generation that Node gives its main thread. */
const defaultYoungMebibytes = 96;
/** The rest of the heap is for the checks and the report, which need about half as much again. */
const heapShareMax = 0.6;
const hostShareMax = 0.8;
/** The growth between two measurements, as a share of the limit. Each may take a full GC. */
const stepShare = 0.05;

const { process: hostProcess } = globalThis as { readonly process?: Partial<HostProcess> };

/** Returns the size of a thread's young generation, which V8's flag overrides for the whole process. */
export function youngBytesOf(ownMebibytes: number): number {
  const { env, execArgv } = hostProcess as HostProcess;
  const flags = [env['NODE_OPTIONS'], ...execArgv].join(' ');
  const semiSpace = /.*--max[-_]semi[-_]space[-_]size=(\d+)/.exec(flags)?.[1];
  return (semiSpace === undefined ? ownMebibytes : 3 * Number(semiSpace)) * mebibyte;
}

/** Measures one thread's heap. It keeps Node's own functions, because a program's thread replaces them. */
export class HeapGauge {
  readonly limitBytes: number;
  private readonly v8: HostModules['node:v8'];
  private readonly vm: HostModules['node:vm'];
  /** The size of the old generation, with its garbage, at which the live data is measured next. */
  private nextBytes = 0;
  private collectGarbage: (() => void) | undefined;

  /** Node reports only the limit of the whole heap. `youngBytes` is at least that of its young generation. */
  constructor(youngBytes: number) {
    const host = hostProcess as HostProcess;
    this.v8 = { ...host.getBuiltinModule('node:v8') };
    this.vm = { ...host.getBuiltinModule('node:vm') };
    const { heap_size_limit: allBytes } = this.v8.getHeapStatistics();
    this.limitBytes = Math.max(allBytes - youngBytes, allBytes / 4);
  }

  /** Whether the live data is near the limit. `usedBytes` includes the garbage. */
  isFull(usedBytes = this.v8.getHeapStatistics().used_heap_size): boolean {
    const budgetBytes = heapShareMax * this.limitBytes;
    const nextBytes = Math.max(budgetBytes, this.nextBytes);
    if (usedBytes < nextBytes || this.oldBytes() < nextBytes) return false;
    // Much of it may be the garbage of earlier runs.
    this.collect();
    const liveBytes = this.v8.getHeapStatistics().used_heap_size;
    if (liveBytes >= budgetBytes) return true;
    this.nextBytes = liveBytes + stepShare * this.limitBytes;
    return false;
  }

  collect(): void {
    if (this.collectGarbage === undefined) {
      // V8 offers its GC only to the contexts that are created while this flag is set.
      this.v8.setFlagsFromString('--expose-gc');
      this.collectGarbage = this.vm.runInNewContext('gc') as () => void;
      this.v8.setFlagsFromString('--no-expose-gc');
    }
    this.collectGarbage();
  }

  private oldBytes(): number {
    const spaces = this.v8
      .getHeapSpaceStatistics()
      .filter(({ space_name: name }) => !name.startsWith('new_'));
    return spaces.reduce((sum, space) => sum + space.space_used_size, 0);
  }
}

class MemoryGauge {
  private readonly host: HostProcess;
  private readonly v8: HostModules['node:v8'];
  private readonly heap: HeapGauge;
  private readonly hostLimitBytes: number;
  /** The least memory that this thread has had since the size of the process was read. */
  private leastBytes = 0;

  constructor(host: HostProcess) {
    this.host = host;
    this.v8 = host.getBuiltinModule('node:v8');
    this.heap = new HeapGauge(youngBytesOf(defaultYoungMebibytes));
    this.hostLimitBytes = Math.min(
      host.constrainedMemory() || Infinity,
      host.getBuiltinModule('node:os').totalmem(),
    );
  }

  findShortage(): MemoryShortage | undefined {
    const { used_heap_size: heapBytes, external_memory: externalBytes } = this.v8.getHeapStatistics();
    if (this.heap.isFull(heapBytes)) return { kind: 'heap', limitBytes: this.heap.limitBytes };
    return this.isHostFull(heapBytes + externalBytes)
      ? { kind: 'host', limitBytes: this.hostLimitBytes }
      : undefined;
  }

  /** Disks, WebAssembly and other threads are outside the heap, so this goes by the size of the process. */
  private isHostFull(ownBytes: number): boolean {
    this.leastBytes = Math.min(this.leastBytes, ownBytes);
    if (ownBytes - this.leastBytes < Math.min(64 * mebibyte, stepShare * this.hostLimitBytes)) return false;
    this.leastBytes = ownBytes;
    const isFull = (): boolean => this.host.memoryUsage.rss() >= hostShareMax * this.hostLimitBytes;
    if (!isFull()) return false;
    // V8 frees the buffers that one GC has found in the background, and the next GC waits for that.
    this.heap.collect();
    this.heap.collect();
    return isFull();
  }
}

let gauge: MemoryGauge | undefined;

/** Returns the limit that this thread has nearly reached, if any. It is cheap until then. */
export function findMemoryShortage(): MemoryShortage | undefined {
  if (hostProcess?.getBuiltinModule === undefined) return undefined;
  return withoutGuard(() => (gauge ??= new MemoryGauge(hostProcess as HostProcess)).findShortage());
}
