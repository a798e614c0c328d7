/** Finds the user's code in a stack trace. */
import type { SourceLocation } from '../trace/violation.ts';

/** Frames of the engine, or of detcd's bundle. A browser has only bundles. */
const internalFrame = /[\\/]dist[\\/]program[\\/]|node:|https?:\/\/|blob:|<anonymous>[):]/;

/**
 * detcd's own `sim` directory, if it runs from its modules. Source maps remove `dist` from a compiled path.
 */
const ownRoot = /([^\s(:]*?)(?:[\\/]dist)?[\\/]sim[\\/]run[\\/]location\./
  .exec(new Error().stack ?? '')?.[1]
  ?.replace(/^\/+/, '/');

function isUserFrame(line: string): boolean {
  const isOwn = ownRoot !== undefined && /^(?:[\\/]dist)?[\\/]sim[\\/]/.test(line.split(ownRoot)[1] ?? '');
  return /^\s+at .*:\d+/.test(line) && !internalFrame.test(line) && !isOwn;
}

/** Returns the frames of the user's code and of its packages, innermost first. */
export function userFrames(stack = ''): string[] {
  return stack
    .split('\n')
    .filter(isUserFrame)
    .map((line) => line.trim());
}

/** Returns the innermost line of the user's own code, or else of a package. Spread it into a violation. */
export function locate(stack = ''): { readonly location?: SourceLocation } {
  const lines = stack.split('\n');
  const own = lines.map((line) =>
    isUserFrame(line) && !line.includes('node_modules')
      ? parseFrame(/([^\\/( ]+):(\d+):\d+\)?$/, line)
      : undefined,
  );
  const index = own.findIndex((frame) => frame !== undefined);
  const location =
    own[index] ?? parseFrame(/.*node_modules[\\/](.*):(\d+):\d+/, lines.find(isUserFrame) ?? '');
  // Only the adjacent frame: one beyond detcd's frames is the code that started the run.
  const caller = own[index + 1];
  return location === undefined ? {} : { location: { ...location, ...(caller && { caller }) } };
}

function parseFrame(pattern: RegExp, frame: string): SourceLocation | undefined {
  const [, file, line] = pattern.exec(frame) ?? [];
  return file === undefined ? undefined : { file, line: Number(line) };
}
