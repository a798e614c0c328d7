/**
 * Stack traces as a program sees them. Its files have their simulated paths, TypeScript has its source
 * positions, and nothing shows where detcd is installed. Programs send stacks to each other, so a real path
 * would make a run differ between hosts. `realStackOf` (process.ts) restores the real paths for reports.
 */
import { sep } from 'node:path';
import { internalBinding, requireInternal } from '../internals.ts';
import { type Callback, currentOrNone, type NodeProcess, stackPosition } from '../process.ts';

function mapFrame(process: NodeProcess, frame: string): string {
  return frame.replace(stackPosition, (position, path: string, line: string, column: string) => {
    const script = process.scripts.get(path);
    if (script === undefined)
      return position.replaceAll(sep, '/').replace(/^.*\/dist\/program\//, '/detcd/dist/program/');
    // Under a debugger, `path` is the real one.
    const entry = script.sourceMap?.().findEntry(Number(line) - 1, Number(column) - 1);
    return entry !== undefined && 'originalLine' in entry
      ? `${script.filename}:${entry.originalLine + 1}:${entry.originalColumn + 1}`
      : `${script.filename}:${line}:${column}`;
  });
}

/** Post-processes the text of every stack trace. A program's `Error.prepareStackTrace` still comes first. */
export function installStackTraces(): void {
  const { prepareStackTraceCallback } = requireInternal('internal/errors') as Record<string, Callback>;
  const { setPrepareStackTraceCallback } = internalBinding('errors') as Record<string, Callback>;
  // A program may also print an error as `${error}`, which formats no stack.
  // oxlint-disable-next-line eslint/no-extend-native
  Error.prototype.toString = new Proxy(Reflect.get(Error.prototype, 'toString'), {
    apply(toString, error: unknown): string {
      currentOrNone()?.errors.onSeen(error);
      return toString.call(error);
    },
  });
  setPrepareStackTraceCallback?.((global: unknown, error: unknown, frames: readonly unknown[]) => {
    const [stack, process] = [prepareStackTraceCallback?.(global, error, frames), currentOrNone()];
    // An error without a message only captures a stack, as detcd's own do.
    if (Object.hasOwn(error as object, 'message')) process?.errors.onSeen(error);
    if (typeof stack !== 'string' || process === null) return stack;
    // The message may contain another stack, which has been mapped already.
    const lines = stack.split('\n');
    return lines
      .map((line, at) => (at < lines.length - frames.length ? line : mapFrame(process, line)))
      .join('\n');
  });
}
