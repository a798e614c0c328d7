/**
 * Finds the user's code in a stack trace. The result identifies a failure (see `violationKey`), so it must be
 * the same on every host: paths are relative to their package.
 */
import type { SourceFile, SourceLine, SourceLocation } from '../../trace/violation.ts';

/** Frames of the engine, or of detcd's bundle. A browser has only bundles. */
const internalFrame = /[\\/]dist[\\/]program[\\/]|node:|https?:\/\/|blob:|<anonymous>[):]/;

/**
 * detcd's own `sim` directory, if it runs from its modules. Source maps remove `dist` from a compiled path.
 */
const ownRoot = /([^\s(:]*?)(?:[\\/]dist)?[\\/]sim[\\/]run[\\/]world[\\/]location\./
  .exec(new Error().stack ?? '')?.[1]
  ?.replace(/^\/+/, '/');

function isUserFrame(line: string): boolean {
  const isOwn = ownRoot !== undefined && /^(?:[\\/]dist)?[\\/]sim[\\/]/.test(line.split(ownRoot)[1] ?? '');
  return /^\s+at .*:\d+/.test(line) && !internalFrame.test(line) && !isOwn;
}

/** Returns an error's stack without its message, whose lines a peer may have chosen to look like frames. */
export function framesAfterMessage({ stack = '', message }: Pick<Error, 'stack' | 'message'>): string {
  const [first = '', ...more] = typeof message === 'string' ? message.split('\n') : [];
  const [head = '', ...rest] = stack.split('\n');
  // Paths in the stack have been mapped, so only the first line can be compared.
  return head.endsWith(first) ? [head, ...rest.slice(more.length)].join('\n') : stack;
}

/** Returns the frames of the user's code and of its packages, innermost first. */
export function userFrames(stack = ''): string[] {
  return stack
    .split('\n')
    .filter(isUserFrame)
    .map((line) => line.trim());
}

/** Names the file of a frame. The result also has a `line` if it comes from a source map. */
type FileNamer = (path: string, line: number, column: number) => SourceFile & { readonly line?: number };

let nameFile: FileNamer = (path) => ({ file: path.replace(/.*[\\/]/, '') });
let readFile = (_file: SourceFile): string | undefined => undefined;

/**
 * Sets how the path or URL in a frame becomes a relative path, and how the file of that path is read. Both
 * need a filesystem, which this layer does not have. The default keeps only the base name, and reads nothing.
 */
export function setSourceFiles(naming: FileNamer, reading: typeof readFile): void {
  [nameFile, readFile] = [naming, reading];
}

/** Returns the lines of a file that `locate` has named, or undefined if it cannot be read. */
export function readSourceLines(file: SourceFile): string[] | undefined {
  return readFile(file)?.split('\n');
}

/** A frame of the user's code or of a dependency. */
export interface StackFrame {
  /** Empty for an anonymous function. */
  readonly functionName: string;
  readonly isAsync: boolean;
  readonly isDependency: boolean;
  readonly source: SourceLine;
}

/** Whether a frame is in a library's connection pool, going by the name of its package or file. */
export const isInPool = ({ isDependency, source }: StackFrame): boolean =>
  isDependency && /^(?:[^/]*pool[^/]*|tarn)\/|\/[\w-]*pool\.[cm]?js$/i.test(source.file);

/** V8 puts this before a frame that awaits the one above it. */
const asyncMark = 'async ';

/** Returns undefined for a frame of Node or detcd. */
function parseUserFrame(text: string): StackFrame | undefined {
  const call = text.trim().slice('at '.length);
  const isAsync = call.startsWith(asyncMark);
  const match = /^(?:(.*?) \((?=.*\)$))?(.*):(\d+):(\d+)\)?$/.exec(
    call.slice(isAsync ? asyncMark.length : 0),
  );
  if (match === null || !isUserFrame(text)) return undefined;
  const [, functionName = '', path = '', line, column] = match;
  const dependency = /.*node_modules[\\/](.*)/.exec(path)?.[1]?.replaceAll('\\', '/');
  // V8 writes `Store.get [as read]`, `new Store` or `Server.<anonymous>`. Only the name is the source's own.
  const name = functionName.replaceAll(/^new | \[as .*\]$/g, '').replace(/.*\./, '');
  const named =
    dependency === undefined ? nameFile(path, Number(line), Number(column)) : { file: dependency };
  return {
    functionName,
    isAsync,
    isDependency: dependency !== undefined,
    source: {
      ...named,
      line: named.line ?? Number(line),
      ...(name !== '' && name !== '<anonymous>' && { function: name }),
    },
  };
}

/** Parses the frames of `userFrames`. */
export function framesOf(stack = ''): StackFrame[] {
  return stack.split('\n').flatMap((text) => parseUserFrame(text) ?? []);
}

/** Formats the frames of `userFrames` with relative paths, for a violation's details. */
export function formatUserFrames(stack = ''): string[] {
  return framesOf(stack).map(({ functionName, isAsync, source: { file, line } }) => {
    const place = functionName === '' ? `${file}:${line}` : `${functionName} (${file}:${line})`;
    return `at ${isAsync ? asyncMark : ''}${place}`;
  });
}

/** The innermost line of the user's code behind an action. */
export interface CallSite extends SourceLine {
  /** That line and its callers, innermost first. Absent if it has no caller in the user's code. */
  readonly stack?: readonly SourceLine[];
}

const callSiteFramesMax = 12;

/** Returns only the file and the line of a frame or a call site. */
export function lineOf(site: CallSite): SourceLine {
  const { function: _, stack: __, ...line } = site;
  return line;
}

/** Returns the call site that has these frames, or undefined if there are none. */
export function callSiteOf(frames: readonly SourceLine[]): CallSite | undefined {
  if (frames[0] === undefined) return undefined;
  const line = lineOf(frames[0]);
  return frames.length === 1 ? line : { ...line, stack: frames.slice(0, callSiteFramesMax) };
}

/** Returns the user's own frames in a stack trace, or else the innermost line of a dependency. */
export function parseCallSite(stack: string): CallSite | undefined {
  const lines = stack.split('\n').filter((text) => !text.endsWith('(<anonymous>)'));
  const start = lines.findIndex(isUserFrame);
  // The frames beyond detcd's own are those of the test that runs the simulation.
  const end = lines.findIndex((text, index) => index > start && !isUserFrame(text));
  const frames = lines.slice(0, end < 0 ? undefined : end).flatMap((text) => parseUserFrame(text) ?? []);
  const own = frames.filter(({ isDependency }) => !isDependency);
  return callSiteOf((own.length > 0 ? own : frames.slice(0, 1)).map(({ source }) => source));
}

/** Enough to get past an error factory and nested assertion helpers. More would split one bug needlessly. */
const callersMax = 4;

/** V8's default `Error.stackTraceLimit`. A stack of this length may have lost its outer frames. */
const stackFramesMax = 10;

/**
 * Returns the innermost line of the user's own code with its callers, or else the innermost line of a
 * dependency. Spread it into a violation.
 */
export function locate(stack = ''): { readonly location?: SourceLocation } {
  const lines = stack.split('\n').filter((text) => /^\s+at /.test(text));
  // A built-in such as `Array.forEach` does not end the user's call chain.
  const frames = lines.filter((text) => !text.endsWith('(<anonymous>)')).map(parseUserFrame);
  const start = frames.findIndex((frame) => frame?.isDependency === false);
  if (start < 0) {
    const location = frames.find((frame) => frame !== undefined)?.source;
    return location === undefined ? {} : { location };
  }
  const [location, ...callers] = callChain(frames.slice(start), lines.length >= stackFramesMax);
  return { location: { ...(location as SourceLine), ...(callers.length > 0 && { callers }) } };
}

/**
 * Returns the lines that identify a failure, innermost first. It leaves out what varies between occurrences
 * of one bug:
 *
 * - Everything from the first frame of Node, detcd or a dependency on. That is only what dispatched the call.
 * - Async callers, except a direct one, which distinguishes the uses of an async assertion helper.
 * - Recursive calls. If the recursion pushed frames off the stack, the chain ends at the recursive function,
 *   because the depth decides which of its callers remain.
 */
function callChain(frames: readonly (StackFrame | undefined)[], mayBeTruncated: boolean): SourceLine[] {
  const chain: SourceLine[] = [];
  const functions: string[] = [];
  let firstRecursive = Infinity;
  for (const frame of frames) {
    if (frame === undefined || frame.isDependency || (frame.isAsync && chain.length > 1)) return chain;
    const { functionName, source } = frame;
    const id = `${source.package ?? ''} ${source.file} ${functionName || source.line}`;
    if (functions.includes(id)) firstRecursive = Math.min(firstRecursive, functions.indexOf(id));
    else {
      functions.push(id);
      if (chain.push(source) > callersMax) return chain;
    }
  }
  return mayBeTruncated ? chain.slice(0, firstRecursive + 1) : chain;
}
