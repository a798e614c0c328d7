/** Reads files as `detcd` does, one command line after the other in one process: a process each would take most of the time to begin. */
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../core/serve/config/package_root.ts';

/** What became of a command line. */
export interface ReadResult {
  readonly code: number;
  /** What was thrown and not caught, with its stack. */
  readonly thrown: string | null;
  /** All that was written to stdout and stderr, or its beginning. */
  readonly output: string;
}

const program = new URL('dist/program/main.js', packageRoot);
const outputMax = 4_000_000;

let output = '';
const keep = (piece: Uint8Array | string): boolean => {
  if (output.length < outputMax) output += typeof piece === 'string' ? piece : Buffer.from(piece).toString();
  return true;
};
process.stdout.write = keep as typeof process.stdout.write;
process.stderr.write = keep as typeof process.stderr.write;

async function read(args: readonly string[], count: number): Promise<ReadResult> {
  output = '';
  process.exitCode = 0;
  process.argv = [process.execPath, fileURLToPath(program), ...args];
  // The main file alone runs again; what it is made of stays.
  const thrown = await import(`${program.href}?${count}`).then(
    () => null,
    (error: unknown) =>
      error instanceof Error ? (error.stack ?? error.message) : `thrown: ${String(error)}`,
  );
  const code = process.exitCode;
  process.exitCode = 0;
  return { code, thrown, output };
}

let count = 0;
process.on(
  'message',
  (args: readonly string[]) => void read(args, ++count).then((result) => process.send?.(result)),
);
