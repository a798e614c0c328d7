// Measures the same small system in detcd and in turmoil, a simulator for Rust. The programs are in turmoil/.
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { cacheDirectory, root, run } from '../../../tools/setup.mjs';
import { SkippedError } from './measure.mjs';

const cwd = join(root, 'bench/speed/verdict/turmoil');
const defaultSeeds = 200;

/**
 * @param {string} command
 * @param {string[]} args
 * @param {number} seeds
 */
function measureRing(command, args, seeds) {
  const { cpuSeconds, messages } = JSON.parse(execFileSync(command, args, { cwd, encoding: 'utf8' }));
  return { seeds, messages: Math.round(messages / seeds), 'seeds/CPU s': seeds / cpuSeconds };
}

/** @param {string} checkout */
export function measureDetcdRing(checkout, seeds = defaultSeeds) {
  return measureRing(
    process.execPath,
    ['ring.mjs', join(checkout, 'dist/program/library.js'), `${seeds}`],
    seeds,
  );
}

/**
 * Builds the Rust program into the user's cache, and measures it. Throws SkippedError without cargo.
 * @param {number} tickMs
 */
export function measureTurmoilRing(tickMs, seeds = defaultSeeds) {
  if (spawnSync('cargo', ['--version']).status !== 0)
    throw new SkippedError('turmoil needs `cargo` on the PATH: install Rust');
  const target = join(cacheDirectory, 'turmoil');
  run('cargo', ['build', '--quiet', '--release', '--locked', '--target-dir', target], { cwd });
  return measureRing(join(target, 'release/ring'), [`${seeds}`, `${tickMs}`], seeds);
}
