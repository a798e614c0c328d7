/**
 * Runs many `detcd` command lines in one process, because process startup would dominate the fuzzing time.
 */
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../../core/host/package_root.ts';

/** The outcome of one command line. */
export interface ReadResult {
  readonly code: number;
  /** The stack of an uncaught error, if any. */
  readonly thrown: string | null;
  /** stdout and stderr combined, truncated after `outputMax`. */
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
  // The query string re-runs only the main module. Its imports stay cached.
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
