/** Finds the place in the user's files that an error is about. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { isAbsolute, normalize, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../core/host/package_root.ts';
import { describeValue } from '../base/input.ts';
import { type FieldPath, UsageError } from '../base/usage_error.ts';
import { UntracedCallError } from '../world/script.ts';
import { ScenarioCodeError } from '../run/machines/process.ts';

/** Returns the text of one of the user's modules, or the empty string if there is no such file. */
export function readSource(file: string): string {
  return existsSync(file) && statSync(file).isFile() ? readFileSync(file, 'utf8') : '';
}

/** Returns `file:line` of the last pattern that matches. Each is searched from the previous match on. */
export function findLine(file: string, ...patterns: readonly RegExp[]): string {
  const lines = readSource(file).split('\n');
  const index = patterns.reduce(
    (from, pattern) =>
      Math.max(
        from,
        lines.findIndex((line, at) => at >= from && pattern.test(line)),
      ),
    -1,
  );
  return index < 0 ? file : `${file}:${index + 1}`;
}

/** Returns `file:line` of where a field seems to be written, or else the file. */
export function findField(file: string, path: FieldPath): string {
  const names = path.filter((key) => typeof key === 'string');
  return findLine(file, ...names.map((name) => new RegExp(`\\b${name.replaceAll(/\W/g, '.')}['"]? *[:(]`)));
}

function parseFrame(frame: string): { readonly file: string; readonly position: string } | null {
  const [, file, position = ''] = /^\s+at (?:.*? \((?=.*\)$))?(.*):(\d+:\d+)\)?$/.exec(frame) ?? [];
  return file === undefined
    ? null
    : { file: file.startsWith('file:') ? fileURLToPath(file) : file, position };
}

/** Returns the stack frame and the file from which a running function was called. */
export function callerOf(called: (...args: never[]) => unknown): {
  readonly frame: string;
  readonly file: string;
} {
  const holder = { stack: '' };
  Error.captureStackTrace(holder, called);
  const frame = holder.stack.split('\n')[1] ?? '';
  return { frame, file: parseFrame(frame)?.file ?? 'script' };
}

/** Returns the whole stack below a running function, innermost first, with the callers that await it. */
export function stackBelow(called: (...args: never[]) => unknown): { file: string; line: number }[] {
  const [holder, limit] = [{ stack: '' }, Error.stackTraceLimit];
  Error.stackTraceLimit = Infinity;
  Error.captureStackTrace(holder, called);
  Error.stackTraceLimit = limit;
  return holder.stack
    .split('\n')
    .flatMap((frame) => parseFrame(frame.replace('at async ', 'at ')) ?? [])
    .map(({ file, position }) => ({ file: normalize(file), line: parseInt(position, 10) }));
}

/** The errors that detcd throws when it is misused. */
const usageErrorNames = new Set(['UsageError', 'ScriptError', 'DeterminismError', 'ModelError']);

/** Whether detcd threw this because it was misused. */
export function isMisuse(error: unknown): boolean {
  return error instanceof UsageError || (error instanceof Error && usageErrorNames.has(error.name));
}

const ownFolders = ['dist/', 'core/', 'sim/', 'scenarios/', 'cli/', 'bin/'].map((folder) =>
  fileURLToPath(new URL(folder, packageRoot)),
);

/** Whether a file is a part of detcd itself. */
export function isOwnFile(path: string): boolean {
  // On Windows, vitest's paths have forward slashes.
  return ownFolders.some((folder) => normalize(path).startsWith(folder));
}

/**
 * Turns what the scenario in `path` threw into a UsageError that starts with the user's line. A bug of detcd
 * is returned as it is, because its whole stack is needed.
 */
export function withUserLine(path: string, error: unknown): unknown {
  if (!(error instanceof Error))
    return Object.assign(new ScenarioCodeError(`${path}: threw ${describeValue(error)}`), { cause: error });
  const { name, message, stack = '' } = error;
  const frames = stack.split('\n').flatMap((line) => parseFrame(line) ?? []);
  const frame = frames.find(
    ({ file }) => isAbsolute(file) && !file.includes('node_modules') && !isOwnFile(file),
  );
  const place =
    frame === undefined
      ? path
      : `${normalize(frame.file) === resolve(path) ? path : relative('.', frame.file)}:${frame.position}`;
  if (isMisuse(error)) {
    const located = new UsageError(`${place}: ${message}`, error instanceof UsageError ? error.path : []);
    // The runner replays the run to find the line of such a call.
    return Object.assign(located, { stack }, error instanceof UntracedCallError && { cause: error });
  }
  const thrower = frames.find(({ file }) => isAbsolute(file) && (isOwnFile(file) || file === frame?.file));
  const text = `${place}: ${name}: ${message}`;
  if (frame !== undefined && thrower === frame)
    return Object.assign(new ScenarioCodeError(text), { stack, cause: error });
  // A recipe throws a TypeError far from where it was given the wrong argument.
  return frame !== undefined && name === 'TypeError' ? Object.assign(new UsageError(text), { stack }) : error;
}
