// Helpers that the repository's scripts share: they check Node's version, run commands and install
// dependencies. This module imports no package, because it runs before any is installed.
import { spawnSync } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = dirname(dirname(fileURLToPath(import.meta.url)));
const nodeVersionMin = [20, 19];

export function requireNode() {
  const [major, minor] = process.versions.node.split('.').map(Number);
  if (major > nodeVersionMin[0] || (major === nodeVersionMin[0] && minor >= nodeVersionMin[1])) return;
  fail(`detcd needs Node.js ${nodeVersionMin.join('.')} or later; this is ${process.versions.node}.`);
}

export function fail(message) {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}

/** Runs a command with inherited output. Exits with the command's code unless it is one of `okCodes`. */
export function run(command, args, { okCodes = [0], ...options } = {}) {
  const result = spawnSync(command, args, { cwd: root, stdio: 'inherit', ...options });
  if (result.error) fail(`could not run ${command}: ${result.error.message}`);
  if (!okCodes.includes(result.status)) process.exit(result.status ?? 1);
}

function npm(args, cwd) {
  // npm sets npm_execpath for the scripts it runs; without it, npm is looked up on the PATH.
  const script = process.env.npm_execpath;
  if (script?.endsWith('npm-cli.js')) run(process.execPath, [script, ...args], { cwd });
  else run('npm', args, { cwd, shell: process.platform === 'win32' });
}

export function install(folder = root) {
  const wanted = join(folder, 'package-lock.json');
  const installed = join(folder, 'node_modules', '.package-lock.json');
  if (existsSync(installed) && statSync(installed).mtimeMs >= statSync(wanted).mtimeMs) return;
  process.stderr.write('installing dependencies (npm ci) ...\n');
  npm(['ci', '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error'], folder);
}

export const bin = (name) =>
  join(root, 'node_modules', '.bin', process.platform === 'win32' ? `${name}.cmd` : name);
export const shell = process.platform === 'win32';
