// Helpers that the repository's scripts share: they check Node's version, run commands and install
// dependencies. This module imports no package, because it runs before any is installed.
import '../cli/require_node.mjs';
import { spawnSync, type SpawnSyncOptions, type StdioOptions } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** The user's cache, which all clones and projects share. */
export const cacheDirectory =
  process.env.DETCD_CACHE_DIR || join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'detcd');

export function fail(message: string): never {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}

/** Runs a command with inherited output. Exits with the command's code unless it is one of `okCodes`. */
export function run(
  command: string,
  args: string[],
  { okCodes = [0], ...options }: SpawnSyncOptions & { okCodes?: (number | null)[] } = {},
) {
  const result = spawnSync(command, args, { cwd: root, stdio: 'inherit', ...options });
  if (result.error) fail(`could not run ${command}: ${result.error.message}`);
  if (!okCodes.includes(result.status)) process.exit(result.status ?? 1);
}

function npm(args: string[], cwd: string) {
  /** The caller's stdout may be JSON. */
  const stdio: StdioOptions = ['inherit', 2, 2];
  // npm sets npm_execpath for the scripts it runs; without it, npm is looked up on the PATH.
  const script = process.env.npm_execpath;
  if (script?.endsWith('npm-cli.js')) run(process.execPath, [script, ...args], { cwd, stdio });
  else run('npm', args, { cwd, stdio, shell: process.platform === 'win32' });
}

export function install(folder = root) {
  const wanted = join(folder, 'package-lock.json');
  const installed = join(folder, 'node_modules', '.package-lock.json');
  if (existsSync(installed) && statSync(installed).mtimeMs >= statSync(wanted).mtimeMs) return;
  process.stderr.write(
    `installing dependencies (npm ci${folder === root ? '' : ` in ${relative(root, folder)}`}) ...\n`,
  );
  // The first two flags override NODE_ENV=production, and the settings of an outer `npm pack --dry-run`.
  npm(
    [
      'ci',
      '--include=dev',
      '--dry-run=false',
      '--ignore-scripts',
      '--no-audit',
      '--no-fund',
      '--loglevel=error',
    ],
    folder,
  );
}

export const bin = (name: string) =>
  join(root, 'node_modules', '.bin', process.platform === 'win32' ? `${name}.cmd` : name);
export const shell = process.platform === 'win32';
