/**
 * Finds the source line that a goroutine is executing. It reads the goroutine's stack and Go's symbol table
 * (the pclntab, described in `runtime/symtab.go`) from the process's memory. No Go code runs, so asking never
 * changes a run.
 *
 * On WebAssembly, a program counter is a function's number times 65,536 plus a block's number. A frame ends
 * with the return address into its caller:
 *
 *     sp - 8   where this function continues      sp   its locals      sp + size   where its caller continues
 */
import type { SourceLine } from '../../trace/violation.ts';
import { lineIdOf, type PreemptionLine } from '../../world/preemption.ts';
import type { GoBuild } from './build.ts';
import type { Memory } from './wasm.ts';

/** A line of the program or of a dependency. */
export interface Site extends SourceLine, PreemptionLine {
  readonly isDependency: boolean;
}

/** A function on a goroutine's stack. */
export interface Activation {
  /** With its package: `net/http.(*Client).Do`. */
  readonly name: string;
  /** Null in the standard library. */
  readonly site: Site | null;
}

interface Frame {
  /** The functions that are inlined at this point, innermost first, and then the frame's own. */
  readonly activations: readonly Activation[];
  /** Null if the code is the standard library's, and so is everything that it is inlined into. */
  readonly site: Site | null;
  /** The innermost of those functions that is not an atomic operation, if any. */
  readonly nonAtomic: Activation | undefined;
  /** The size in bytes, or -1 for a goroutine's outermost frame. */
  readonly size: number;
}

/** The offsets of fields in `pcHeader`, `_func` and `inlinedCall`. */
const Header = { count: 8, names: 32, units: 40, files: 48, values: 56, functions: 64 } as const;
const Func = {
  name: 4,
  size: 16,
  file: 20,
  line: 24,
  tableCount: 28,
  unit: 32,
  flags: 41,
  tables: 44,
} as const;
const InlinedCall = { name: 4, parent: 8, bytes: 16 } as const;
/** PCDATA_InlTreeIndex, FUNCDATA_InlTree and FuncFlagTopFrame. */
const inlineIndexTable = 2;
const inlineTreeData = 3;
const topFrameFlag = 1;
const blocksPerFunction = 65_536;
/** The number of the module's first own function. */
const firstFunction = 0x1000;

/** `Frames` starts with this length, because V8 turns an array with large gaps into a hash table. */
const usualFunctionsMax = 65_536;

/** The frames that have been read, by function number and block. */
type Frames = (Frame[] | undefined)[];

/** The rows of `Frames` are sparse, so V8 makes them hash tables. A direct-mapped cache precedes them. */
const recentBits = 14;

/** The frames of one build, which all its processes share. */
class FrameCache {
  readonly all: Frames = Array.from({ length: usualFunctionsMax });
  readonly recentPcs = new Float64Array(2 ** recentBits).fill(NaN);
  readonly recent = Array.from<Frame>({ length: 2 ** recentBits });
}

const framesByBuild = new WeakMap<GoBuild, FrameCache>();

/** A context's `Err` is an atomic load, on which a loop may spin. */
const isAtomic = (name: string): boolean =>
  /^(?:sync\/atomic\.|sync\.\(\*Map\)\.|context\..*\.Err$)/.test(name);

/** Whether a path in a stack trace is Go's own: its library, x/sys, or the `main` that `go test` writes. */
export function isStandardFile({ standardFolders, ownPackages }: GoBuild, path: string): boolean {
  if (path.startsWith('golang.org/x/sys@') || path === '_testmain.go') return true;
  if (ownPackages.has(withoutVersion(path).replace(/\/[^/]*$/, ''))) return false;
  return standardFolders.has(path.slice(0, path.indexOf('/'))) || path.startsWith('<');
}

/** Returns a path from a stack trace without its module's version. */
export const withoutVersion = (path: string): string => path.replace(/@[^/]*/, '');

/**
 * Returns the last name in a function's declaration. A closure counts as the function around it, because its
 * own name depends on what the compiler has inlined: `store.(*Store).Put.func1.2` gives `Put`.
 */
function declaredName(name: string): string {
  const outer = name.replace(/\[.*\]/, '').replace(/(?:\.(?:func|gowrap|deferwrap)?\d+|-range\d+|-fm)+$/, '');
  return outer.slice(outer.lastIndexOf('.') + 1);
}

/** The symbol table of one process. */
export class Symbols {
  readonly build: GoBuild;
  /** The address of `simShared`. The linker puts the globals that hold pointers shortly before it. */
  sharedAt = 0;
  private readonly memory: Memory;
  private readonly frames: FrameCache;
  private header = 0;
  private data = 0;
  private text = 0;

  constructor(build: GoBuild, memory: Memory) {
    this.build = build;
    this.memory = memory;
    this.frames = framesByBuild.getOrInsertComputed(build, () => new FrameCache());
  }

  /** Takes the fields `pcHeader`, `gofunc` and `text` of Go's `moduledata`. */
  locate(header: number, data: number, text: number): void {
    [this.header, this.data, this.text] = [header, data, text];
  }

  /** Returns the innermost line outside the standard library on the stack that starts at `sp`, if any. */
  siteOnStack(sp: number): Site | null {
    for (;;) {
      const { site, size } = this.frameAt(this.memory.uint64(sp - 8) - 1);
      if (site !== null || size < 0) return site;
      sp += size + 8;
    }
  }

  /** Like `siteOnStack`, but returns all such lines, innermost first. */
  sitesOnStack(sp: number): Site[] {
    return this.activationsOnStack(sp).flatMap(({ site }) => site ?? []);
  }

  /** Returns the functions on a stack, innermost first, including the inlined ones. */
  activationsOnStack(sp: number): Activation[] {
    return [...this.framesOnStack(sp)].flatMap(({ activations }) => activations);
  }

  /**
   * Finds the caller of the atomic operation in a stack's innermost frame. `isFixed` says that the
   * operation's return address alone has decided it.
   */
  callerOfAtomic(sp: number): { isOwn: boolean; isFixed: boolean } {
    for (let depth = 0; ; depth++) {
      const { nonAtomic, size } = this.frameAt(this.memory.uint64(sp - 8) - 1);
      if (nonAtomic !== undefined) return { isOwn: nonAtomic.site !== null, isFixed: depth <= 1 };
      if (size < 0) return { isOwn: false, isFixed: false };
      sp += size + 8;
    }
  }

  /** Returns the name of the function that owns a stack's innermost frame. */
  functionAt(sp: number): string | undefined {
    return this.frameAt(this.memory.uint64(sp - 8) - 1).activations.at(-1)?.name;
  }

  /** Returns the pointer on which a method was called, if the method has a frame on the stack. */
  receiverOnStack(sp: number, method: string): number | undefined {
    for (const { activations, argumentsAt } of this.framesOnStack(sp))
      if (activations.at(-1)?.name === method) return this.memory.uint64(argumentsAt);
    return undefined;
  }

  /** Returns the line of the call with this return address, unless it is in the standard library. */
  siteOfCall(returnAddress: number): Site | null {
    return this.frameAt(returnAddress - 1).site;
  }

  /** Returns the first line of a function, by its index among those that the module defines. */
  siteOfFunction(index: number): Site | null {
    return this.frameAt((firstFunction + index) * blocksPerFunction).site;
  }

  /** On WebAssembly, a function's arguments are at the start of its caller's frame. */
  private *framesOnStack(sp: number) {
    for (;;) {
      const { activations, size } = this.frameAt(this.memory.uint64(sp - 8) - 1);
      sp += size + 8;
      yield { activations, argumentsAt: sp };
      if (size < 0) return;
    }
  }

  private frameAt(pc: number): Frame {
    const { all, recentPcs, recent } = this.frames;
    // Fibonacci hashing.
    const slot = Math.imul(pc, 0x9e3779b1) >>> (32 - recentBits);
    if (recentPcs[slot] === pc) return recent[slot] as Frame;
    const number = Math.floor(pc / blocksPerFunction);
    const frame = ((all[number] ??= [])[pc - number * blocksPerFunction] ??= this.readFrame(pc));
    recentPcs[slot] = pc;
    return (recent[slot] = frame);
  }

  private readFrame(pc: number): Frame {
    const { memory } = this;
    const func = this.findFunction(Math.floor(pc / blocksPerFunction) - this.text);
    if (func === null) return { activations: [], site: null, nonAtomic: undefined, size: -1 };
    const block = pc % blocksPerFunction;
    const isTop = (memory.view.getUint8(func + Func.flags) & topFrameFlag) !== 0;
    const activations = this.activationsIn(func, block);
    const site = activations.find((each) => each.site !== null)?.site ?? null;
    const nonAtomic = activations.find(({ name }) => !isAtomic(name));
    return { activations, site, nonAtomic, size: isTop ? -1 : this.valueAt(func + Func.size, block) };
  }

  private activationsIn(func: number, block: number): Activation[] {
    const { memory } = this;
    const activationAt = (field: number): Activation => {
      const name = memory.cString(this.table(Header.names) + memory.uint32(field));
      return { name, site: this.siteIn(func, block, name) };
    };
    const tableCount = memory.uint32(func + Func.tableCount);
    const index =
      tableCount > inlineIndexTable ? this.valueAt(func + Func.tables + 4 * inlineIndexTable, block) : -1;
    if (index < 0) return [activationAt(func + Func.name)];
    const tree = this.data + memory.uint32(func + Func.tables + 4 * (tableCount + inlineTreeData));
    const call = tree + index * InlinedCall.bytes;
    const callers = this.activationsIn(func, memory.uint32(call + InlinedCall.parent));
    return [activationAt(call + InlinedCall.name), ...callers];
  }

  private siteIn(func: number, block: number, functionName: string): Site | null {
    const path = this.fileOf(func, this.valueAt(func + Func.file, block));
    if (isStandardFile(this.build, path)) return null;
    const [file, line] = [withoutVersion(path), this.valueAt(func + Func.line, block)];
    const name = `${file}:${line}`;
    const scope = `${file}:${declaredName(functionName)}`;
    return { file, line, name, scope, id: lineIdOf(name), isDependency: file !== path };
  }

  private table(field: number): number {
    return this.header + this.memory.uint32(this.header + field);
  }

  /**
   * Returns the address of a `_func`. The table has pairs of a function's number and its `_func`'s offset.
   */
  private findFunction(number: number): number | null {
    const { memory } = this;
    const table = this.table(Header.functions);
    for (let low = 0, high = memory.uint32(this.header + Header.count); low < high;) {
      const middle = (low + high) >> 1;
      const found = memory.uint32(table + 8 * middle);
      if (found === number) return table + memory.uint32(table + 8 * middle + 4);
      if (found < number) low = middle + 1;
      else high = middle;
    }
    return null;
  }

  private fileOf(func: number, file: number): string {
    const { memory } = this;
    const offset = memory.uint32(this.table(Header.units) + 4 * (memory.uint32(func + Func.unit) + file));
    if (file < 0 || offset === 0xffffffff) return '<unknown>';
    return memory.cString(this.table(Header.files) + offset);
  }

  /**
   * Returns the value that a block has in the table whose offset is at `field`, or -1. A table is a list of
   * varints: the zigzag-encoded change of the value, and then the number of blocks that have it.
   */
  private valueAt(field: number, block: number): number {
    const { view } = this.memory;
    const offset = this.memory.uint32(field);
    if (offset === 0) return -1;
    let at = this.table(Header.values) + offset;
    const next = (): number => {
      const byte = view.getUint8(at++);
      return byte < 128 ? byte : byte - 128 + 128 * next();
    };
    for (let value = -1, end = 0, isFirst = true; ; isFirst = false) {
      const change = next();
      if (change === 0 && !isFirst) return -1;
      value += -(change & 1) ^ (change >>> 1);
      end += next();
      if (block < end) return value;
    }
  }
}
