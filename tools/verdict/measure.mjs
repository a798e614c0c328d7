// Runs the commands of a checkout and measures them. The benchmark uses nothing but commands, so that it can
// also measure an earlier commit.
import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

/** @typedef {{ cpuSecondsMax?: number, isDone?: () => boolean, env?: NodeJS.ProcessEnv }} MeasureOptions */
/** @typedef {Record<'cpuSeconds' | 'wallSeconds' | 'peakMegabytes', number>} Usage */
/** @typedef {Usage & { code: number | null, output: string }} Measurement */

/** A temporary directory, which is deleted at exit. */
export const scratch = mkdtempSync(join(tmpdir(), 'detcd-verdict-'));
/** @type {Set<import('node:child_process').ChildProcess>} */
const children = new Set();
let folderCount = 0;
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL');
  rmSync(scratch, { recursive: true, force: true });
});
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));

/** Returns a path in `scratch` that is not in use. */
export const newPath = () => join(scratch, String(++folderCount));

/**
 * Runs `node ARGS` in `cwd`. It kills the process once that has used `cpuSecondsMax`, or once `isDone()` is
 * true. The result has the exit `code` (null if it was killed), `cpuSeconds`, `wallSeconds`, `peakMegabytes`
 * and `output`.
 * @param {string} cwd
 * @param {string[]} args
 * @param {MeasureOptions} [options]
 * @returns {Promise<Measurement>}
 */
export function measure(cwd, args, { cpuSecondsMax = Infinity, isDone = () => false, env = {} } = {}) {
  const startMs = performance.now();
  const child = spawn(process.execPath, ['--import', new URL('meter.mjs', import.meta.url).href, ...args], {
    cwd,
    env: { ...process.env, NO_COLOR: '1', ...env },
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
  });
  children.add(child);
  const result = { cpuSeconds: 0, peakMegabytes: 0, output: '' };
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (text) => (result.output += text));
  createInterface({ input: /** @type {NodeJS.ReadableStream} */ (child.stdio[3]) }).on('line', (line) => {
    if (child.killed) return;
    [result.cpuSeconds = 0, result.peakMegabytes = 0] = line.split(' ').map(Number);
    if (result.cpuSeconds >= cpuSecondsMax || isDone()) child.kill('SIGKILL');
  });
  return new Promise((resolve) =>
    child.on('close', (code) => {
      children.delete(child);
      resolve({ ...result, code, wallSeconds: (performance.now() - startMs) / 1000 });
    }),
  );
}

/**
 * Returns the runs that a swarm has written to the directory `out` so far.
 * @param {string} out
 * @returns {import('../../sim/search/swarm.ts').SwarmResult[]}
 */
export function runsIn(out) {
  const path = join(out, 'results.jsonl');
  const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(1, -1) : [];
  return lines.map((line) => JSON.parse(line));
}

/**
 * Measures `detcd swarm ARGS` of a checkout. The result also has its `runs`.
 * @param {string} checkout
 * @param {string[]} args
 * @param {MeasureOptions & { stopsOnFailure?: boolean, cwd?: string }} [options]
 */
export async function measureSwarm(
  checkout,
  args,
  { stopsOnFailure = false, cwd = checkout, ...options } = {},
) {
  const out = newPath();
  const isDone = () => stopsOnFailure && runsIn(out).some(({ passed }) => !passed);
  const command = [join(checkout, 'bin/detcd.mjs'), 'swarm', '--no-canary', '--out', out, ...args];
  return { ...(await measure(cwd, command, { ...options, isDone })), runs: runsIn(out) };
}
