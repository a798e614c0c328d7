/**
 * Finds the blocked goroutines of a process by reading its memory. That never changes a run.
 *
 * Go's list of goroutines has no symbol that the simulator knows. But a goroutine's descriptor (`g` in
 * `runtime/runtime2.go`) holds its own address, so a scan of the memory finds them all.
 */
import type { BlockedTask, Moment } from '../../run/world/snapshot.ts';
import type { Site, Symbols } from './symbols.ts';
import type { Memory } from './wasm.ts';

/** The offsets of `stack.lo`, `stack.hi`, `sched.sp`, `sched.g`, `atomicstatus` and `waitreason` in a `g`. */
const G = { stackStart: 0, stackEnd: 8, sp: 56, self: 72, status: 144, waitReason: 176 } as const;
const waitingStatus = 4;
/** By `waitReason`. The others are the runtime's own waits. */
const reasons: Readonly<Record<number, BlockedTask['reason']>> = {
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
/** The memory is grown far ahead of its use. This many zero bytes in a row count as its end. */
const unusedBytesMin = 64 * 1024 * 1024;
const passesMax = 256;

/** The times at which goroutines passed each line, from which follows how long they have been blocked. */
export class Goroutines {
  private readonly memory: Memory;
  private readonly symbols: Symbols;
  private readonly passes = new Map<string, Moment[]>();

  constructor(memory: Memory, symbols: Symbols) {
    this.memory = memory;
    this.symbols = symbols;
  }

  /** Records that a goroutine has reached a preemption point, which precedes most ways to block. */
  onPoint({ name }: Site, now: Moment): void {
    const passes = this.passes.get(name) ?? [];
    if (passes.push(now) > 2 * passesMax) passes.splice(0, passesMax);
    this.passes.set(name, passes);
  }

  /**
   * If n goroutines are blocked at a line, one has been there at least since the line's nth last pass. A
   * sleep is no preemption point, but has lasted at least since `lastTurn`.
   */
  blocked(lastTurn: Moment | undefined): BlockedTask[] {
    const { memory } = this;
    const counts = new Map<string, number>();
    return this.descriptors().flatMap((g) => {
      const reason = reasons[memory.view.getUint8(g + G.waitReason)];
      if (reason === undefined || memory.uint32(g + G.status) !== waitingStatus) return [];
      const sites = this.symbols.sitesOnStack(memory.uint64(g + G.sp));
      const [top] = sites;
      if (top === undefined) return [];
      const own = sites.find(({ isDependency }) => !isDependency) ?? top;
      const count = (counts.get(top.name) ?? 0) + 1;
      counts.set(top.name, count);
      const passes = this.passes.get(top.name) ?? [];
      return {
        reason,
        source: { file: own.file, line: own.line },
        isInLibrary: own.isDependency,
        inside: own === top ? undefined : { file: top.file, line: top.line },
        since: reason === 'sleep' ? lastTurn : (passes.at(-count) ?? passes[0]),
      };
    });
  }

  private descriptors(): number[] {
    const { memory } = this;
    const words = new Uint32Array(memory.view.buffer);
    const found: number[] = [];
    for (let at = G.self, usedAt = 0; at < 4 * words.length && at - usedAt < unusedBytesMin; at += 8) {
      const g = words[at / 4] as number;
      if (g === 0) continue;
      usedAt = at;
      if (g !== at - G.self) continue;
      const sp = memory.uint64(g + G.sp);
      if (sp > memory.uint64(g + G.stackStart) && sp < memory.uint64(g + G.stackEnd)) found.push(g);
    }
    return found;
  }
}
