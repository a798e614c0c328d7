/** Finds and calls the user's Go toolchain, always for the target wasip1/wasm. */
import { spawnSync } from 'node:child_process';
import { UsageError } from '../../base/input.ts';

/** The installed Go. */
export interface Toolchain {
  /** Such as `go1.26.8`. */
  readonly version: string;
  /** GOROOT. */
  readonly root: string;
  /** GOMODCACHE. */
  readonly moduleCache: string;
}

/** A `go` command that exited with an error. The message is what it printed. */
export class GoCommandError extends Error {}

/** The overlay edits Go's own sources, so it fits only the releases that it was written for. */
export const supportedRelease = '1.26';

const installHint = `Install Go ${supportedRelease} from https://go.dev/dl and add it to PATH.`;

/**
 * These replace the user's settings. A downloaded toolchain would be in the module cache, which an overlay
 * cannot change.
 */
const settings = { GOOS: 'wasip1', GOARCH: 'wasm', GOWASM: '', GOTOOLCHAIN: 'local', CGO_ENABLED: '0' };

/**
 * Runs `go` in a directory, and returns its standard output. Throws GoCommandError if it fails, and
 * UsageError if Go is not installed.
 */
export function runGo(
  args: readonly string[],
  directory: string,
  env: Readonly<Record<string, string | undefined>> = {},
): string {
  const { error, status, signal, stdout, stderr } = spawnSync('go', args, {
    cwd: directory,
    env: { ...process.env, ...settings, PWD: directory, ...env },
    encoding: 'utf8',
    maxBuffer: Infinity,
  });
  if (error !== undefined)
    throw new UsageError(
      `Go programs need the \`go\` command, which cannot be run (${error.message}). ${installHint}`,
    );
  if (status !== 0) throw new GoCommandError(stderr.trim() || `go ${args[0]} ended with ${signal ?? status}`);
  return stdout;
}

/**
 * Returns the Go on PATH. Throws UsageError if there is none, or if it is not a supported release, and
 * GoCommandError if it does not work.
 */
export function findToolchain(): Toolchain {
  const [version = '', root = '', moduleCache = ''] = runGo(
    ['env', 'GOVERSION', 'GOROOT', 'GOMODCACHE'],
    process.cwd(),
    { GOWORK: 'off' },
  ).split(/\r?\n/);
  if (/^go(\d+\.\d+)/.exec(version)?.[1] !== supportedRelease)
    throw new UsageError(`Go programs need Go ${supportedRelease}, but \`go\` is ${version}. ${installHint}`);
  return { version, root, moduleCache };
}

/** Whether a Go that `go()` supports is on PATH. A test can use it to skip itself. */
export function hasGo(): boolean {
  try {
    findToolchain();
    return true;
  } catch (error) {
    if (error instanceof UsageError || error instanceof GoCommandError) return false;
    throw error;
  }
}
