/** Finds and calls the user's Go toolchain, always for the target wasip1/wasm. */
import { spawnSync } from 'node:child_process';
import { existsSync, symlinkSync } from 'node:fs';
import { join, sep } from 'node:path';
import { folderInCache } from '../../../core/host/cache_folder.ts';
import { UsageError } from '../../base/input.ts';
import { scratchFolder } from '../../host/disk_cache.ts';
import { asDetcd } from '../../host/host_calls.ts';

/** One release of Go on this computer. */
export interface Toolchain {
  /** Such as `go1.27.5`. */
  readonly version: string;
  /** GOROOT. */
  readonly root: string;
  /** GOMODCACHE. */
  readonly moduleCache: string;
}

/** A `go` command that exited with an error. The message is what it printed. */
export class GoCommandError extends Error {}

/**
 * The overlay edits Go's own sources, so it fits only the release that it was written for, with all its
 * patches. An edit that does not find its place stops the build. To move to a new release:
 *
 * 1. Change it here, in the workflows (such as the nightly job `go-releases`) and in the docs.
 * 2. Set GOTOOLCHAIN to it, run the long tests in test/sim/runtimes/go, and repair the edits that fail.
 * 3. Compare these sources below GOROOT/src with the previous release's. The compiler cannot check them.
 *
 *        symbols.ts             the layout of `pcHeader`, `_func` and `inlinedCall` in package runtime
 *        goroutines.ts          the offsets in `g` and `m`, and the `waitReason`s, in runtime/runtime2.go
 *        overlay/scheduler.go   `findRunnable`, which must take runnable goroutines only through `runqget`
 *        call_counter.ts        the linker's function names, and its first data address: above the counter
 *        test_process.ts        the lines that package testing prints with `-test.v=test2json`
 *
 * 4. Run `npm run suite -- compatibility-go`, `npm run bench -- go-tests` and a scenario with `--etcd`.
 */
const supportedRelease = '1.27';

/** Names it in messages. */
export const supportedGo = `Go ${supportedRelease}`;

/** These replace the user's settings. */
const settings = { GOOS: 'wasip1', GOARCH: 'wasm', GOWASM: '', CGO_ENABLED: '0' };

/** Returns the variables that keep the `go` command's own files in detcd's cache. The user's come first. */
function ownFolders(): NodeJS.ProcessEnv {
  return {
    GOTMPDIR: scratchFolder(),
    GOCACHE: folderInCache('go-build'),
    // Go has no other variable for the counters that each command writes.
    TEST_TELEMETRY_DIR: folderInCache('go-telemetry'),
  };
}

/**
 * Runs `go` in a directory, and returns its standard output. With GOROOT in `env`, that toolchain runs,
 * whichever Go would select. Throws GoCommandError if it fails, and UsageError if Go is not installed.
 */
export function runGo(
  args: readonly string[],
  directory: string,
  env: Readonly<Record<string, string | undefined>> = {},
): string {
  const own = env['GOROOT'] && join(env['GOROOT'], 'bin', process.platform === 'win32' ? 'go.exe' : 'go');
  // Some distributions keep the command elsewhere. Then it is the one on PATH.
  const { error, status, signal, stdout, stderr } = spawnSync(own && existsSync(own) ? own : 'go', args, {
    cwd: directory,
    env: {
      ...ownFolders(),
      ...process.env,
      ...settings,
      PWD: directory,
      ...(own && { GOTOOLCHAIN: 'local' }),
      ...env,
    },
    encoding: 'utf8',
    maxBuffer: Infinity,
  });
  if (error !== undefined)
    throw new UsageError(
      `Go programs need the \`go\` command, which cannot be run (${error.message}). Install ${supportedGo} from https://go.dev/dl and add it to PATH.`,
    );
  if (status !== 0) throw new GoCommandError(stderr.trim() || `go ${args[0]} ended with ${signal ?? status}`);
  return stdout;
}

/**
 * Returns the toolchain that `go` selects in a directory, by GOTOOLCHAIN and by the `go` and `toolchain`
 * lines of go.work or go.mod. Go downloads it if necessary. Throws UsageError if Go is missing or the release
 * is not supported, and GoCommandError if it does not work.
 */
export function findToolchain(directory: string, env: Readonly<Record<string, string>> = {}): Toolchain {
  const [version = '', root = '', moduleCache = ''] = runGo(
    ['env', 'GOVERSION', 'GOROOT', 'GOMODCACHE'],
    directory,
    env,
  ).split(/\r?\n/);
  if (/^go(\d+\.\d+)/.exec(version)?.[1] !== supportedRelease)
    throw new UsageError(
      `Go programs need ${supportedGo}, but \`go\` is ${version}. Install it from https://go.dev/dl, or let Go download it: set GOTOOLCHAIN=go${supportedRelease}.0 or a later patch release.`,
    );
  return { version, root, moduleCache };
}

/**
 * Returns the toolchain under a path that an overlay may change. Go refuses an overlay inside the module
 * cache, so a downloaded toolchain gets a link in `scratch`.
 */
export function outsideModuleCache(toolchain: Toolchain, scratch: string): Toolchain {
  if (!toolchain.root.startsWith(join(toolchain.moduleCache, sep))) return toolchain;
  const root = join(scratch, 'goroot');
  symlinkSync(toolchain.root, root, 'junction');
  return { ...toolchain, root };
}

/** Whether a Go that `go()` supports is on PATH. A test can use it to skip itself. */
export function hasGo(): boolean {
  try {
    asDetcd(() => findToolchain(process.cwd(), { GOWORK: 'off' }));
    return true;
  } catch (error) {
    if (error instanceof UsageError || error instanceof GoCommandError) return false;
    throw error;
  }
}
