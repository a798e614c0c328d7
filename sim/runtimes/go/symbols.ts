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

interface Frame {
  /** Null if the code is the standard library's, and so is everything that it is inlined into. */
  readonly site: Site | null;
  /** The size in bytes, or -1 for a goroutine's outermost frame. */
  readonly size: number;
}

/** The offsets of fields in `pcHeader`, `_func` and `inlinedCall`. */
const Header = { count: 8, units: 40, files: 48, values: 56, functions: 64 } as const;
const Func = { size: 16, file: 20, line: 24, tableCount: 28, unit: 32, flags: 41, tables: 44 } as const;
const InlinedCall = { parent: 8, bytes: 16 } as const;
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

const framesByBuild = new WeakMap<GoBuild, Frames>();

/** Whether a path in a stack trace is in the standard library, or in its extension for system calls. */
export function isStandardFile({ standardFolders, ownPackages }: GoBuild, path: string): boolean {
  if (path.startsWith('golang.org/x/sys@')) return true;
  if (ownPackages.has(withoutVersion(path).replace(/\/[^/]*$/, ''))) return false;
  return standardFolders.has(path.slice(0, path.indexOf('/'))) || path.startsWith('<');
}

/** Returns a path from a stack trace without its module's version. */
export const withoutVersion = (path: string): string => path.replace(/@[^/]*/, '');

/** The symbol table of one process. */
export class Symbols {
  readonly build: GoBuild;
  /** The address of `simShared`. The linker puts the globals that hold pointers shortly before it. */
  sharedAt = 0;
  private readonly memory: Memory;
  private readonly frames: Frames;
  private header = 0;
  private data = 0;
  private text = 0;

  constructor(build: GoBuild, memory: Memory) {
    this.build = build;
    this.memory = memory;
    this.frames = framesByBuild.get(build) ?? Array.from({ length: usualFunctionsMax });
    framesByBuild.set(build, this.frames);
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

  /** Like `siteOnStack`, but returns such a line for each frame that has one, innermost first. */
  sitesOnStack(sp: number): Site[] {
    const sites: Site[] = [];
    for (;;) {
      const { site, size } = this.frameAt(this.memory.uint64(sp - 8) - 1);
      if (site !== null) sites.push(site);
      if (size < 0) return sites;
      sp += size + 8;
    }
  }

  /** Returns the line of the call with this return address, unless it is in the standard library. */
  siteOfCall(returnAddress: number): Site | null {
    return this.frameAt(returnAddress - 1).site;
  }

  /** Returns the first line of a function, by its index among those that the module defines. */
  siteOfFunction(index: number): Site | null {
    return this.frameAt((firstFunction + index) * blocksPerFunction).site;
  }

  private frameAt(pc: number): Frame {
    const number = Math.floor(pc / blocksPerFunction);
    return ((this.frames[number] ??= [])[pc - number * blocksPerFunction] ??= this.readFrame(pc));
  }

  private readFrame(pc: number): Frame {
    const { memory } = this;
    const func = this.findFunction(Math.floor(pc / blocksPerFunction) - this.text);
    if (func === null) return { site: null, size: -1 };
    const block = pc % blocksPerFunction;
    const isTop = (memory.view.getUint8(func + Func.flags) & topFrameFlag) !== 0;
    return { site: this.siteIn(func, block), size: isTop ? -1 : this.valueAt(func + Func.size, block) };
  }

  private siteIn(func: number, block: number): Site | null {
    const { memory } = this;
    const path = this.fileOf(func, this.valueAt(func + Func.file, block));
    if (!isStandardFile(this.build, path)) {
      const [file, line] = [withoutVersion(path), this.valueAt(func + Func.line, block)];
      const name = `${file}:${line}`;
      return { file, line, name, id: lineIdOf(name), isDependency: file !== path };
    }
    const tableCount = memory.uint32(func + Func.tableCount);
    const call =
      tableCount > inlineIndexTable ? this.valueAt(func + Func.tables + 4 * inlineIndexTable, block) : -1;
    if (call < 0) return null;
    const tree = this.data + memory.uint32(func + Func.tables + 4 * (tableCount + inlineTreeData));
    return this.siteIn(func, memory.uint32(tree + call * InlinedCall.bytes + InlinedCall.parent));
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
