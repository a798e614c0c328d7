/** Turns a Go process's standard output and error into logged lines, and reads the report of a panic. */
import type { LogLevel } from '../../../core/ports.ts';
import { LineSplitter } from '../../run/machines/line_splitter.ts';
import type { SourceLine, SourceLocation } from '../../trace/violation.ts';
import type { GoBuild } from './build.ts';
import { type Descriptor, FileTypes } from './kernel.ts';
import { isStandardFile, withoutVersion } from './symbols.ts';
import type { Memory } from './wasm.ts';

/** A standard stream. Reading it gives the end of the file. */
export class StandardStream implements Descriptor {
  readonly type = FileTypes.device;
  readonly isPollable = false;
  private readonly memory: Memory;
  private readonly lines: LineSplitter;
  private readonly decoder = new TextDecoder();

  constructor(memory: Memory, onLine: (text: string) => void) {
    this.memory = memory;
    this.lines = new LineSplitter(onLine);
  }

  read(_into: Uint8Array, countAt: number): number {
    return this.memory.setUint32(countAt, 0);
  }

  write(bytes: Uint8Array, countAt: number): number {
    this.lines.write(this.decoder.decode(bytes, { stream: true }));
    return this.memory.setUint32(countAt, bytes.length);
  }

  /** Logs a last line that has no line break. */
  close(): void {
    this.lines.flush();
  }
}

/** Go's loggers write everything to standard error, so only a line's own words tell its level. */
export function levelOf(line: string): LogLevel {
  const level = /(?:level"?[=:]"?|\[)(warn|err|fatal|panic)/i.exec(line.slice(0, 80))?.[1]?.toLowerCase();
  return level === undefined ? 'info' : level === 'warn' ? 'warning' : 'error';
}

/** A panic or a fatal error of Go's runtime. */
export interface GoCrash {
  /** Go's first line, such as `panic: runtime error: index out of range [3] with length 3`. */
  readonly text: string;
  /** The calls of the goroutine that failed, innermost first, as `function (file:line)`. */
  readonly stack: readonly string[];
  /** Whether that goroutine runs `main`. */
  readonly isMain?: boolean;
  /** The innermost line of the program, or else of a dependency. */
  readonly location?: SourceLocation;
}

const callersMax = 4;

/** Reads what Go's runtime printed as it died. A call takes two lines: its function, and then its place. */
export function parseCrash(build: GoBuild, lines: readonly string[]): GoCrash {
  const start = lines.findIndex((line) => /^goroutine \d+ /.test(line));
  const end = lines.indexOf('', start);
  const frames = lines.slice(start + 1, end < 0 ? undefined : end).flatMap((line, index, all) => {
    const [, path, number] = /^\t(.*):(\d+)/.exec(line) ?? [];
    const name = all[index - 1]?.replace(/\([^()]*\)$| in goroutine \d+$/, '') ?? '';
    return path === undefined ? [] : [{ name, path, file: withoutVersion(path), line: Number(number) }];
  });
  // What comes before the last call of `panic`, or of a logger's `Panicf`, only reports the failure.
  const origin = frames.slice(frames.findLastIndex(({ name }) => /^panic$|\.Panic\w*$/.test(name)) + 1);
  const outside = origin.filter(({ path }) => !isStandardFile(build, path));
  const own = outside.filter(({ path, file }) => path === file);
  const [first, ...callers] = (own.length > 0 ? own : outside)
    .filter(({ name }) => !name.startsWith('created by'))
    .slice(0, 1 + callersMax)
    .map(({ file, line, name }): SourceLine => ({ file, line, function: name }));
  return {
    text: lines.find((line) => /^(?:panic|fatal error): /.test(line)) ?? lines[0] ?? '',
    stack: origin.map(({ name, file, line }) => `${name} (${file}:${line})`),
    isMain: lines[start]?.startsWith('goroutine 1 ') === true,
    ...(first && { location: { ...first, ...(callers.length > 0 && { callers }) } }),
  };
}
