// The option `--against` of the benchmarks.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, realpathSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fail, root, run } from '../../../tools/setup.ts';
import { newPath } from './measure.ts';

/** Returns the directory of a built checkout of `ref`, which may already be one. */
export function checkoutOf(ref: string) {
  const isDirectory = existsSync(join(ref, 'package.json'));
  const folder = isDirectory ? realpathSync(ref) : newPath();
  if (!isDirectory) {
    try {
      const commit = execFileSync('git', ['rev-parse', '--verify', `${ref}^{commit}`], {
        cwd: root,
        stdio: 'pipe',
      });
      execFileSync('git', ['clone', '--quiet', '--shared', '--no-checkout', root, folder]);
      execFileSync('git', ['checkout', '--quiet', '--detach', String(commit).trim()], { cwd: folder });
    } catch {
      fail(`--against ${ref}: expected a commit of this repository, or the directory of a checkout.`);
    }
  }
  run(process.execPath, [pathIn(folder, 'tools/build.ts'), 'program', 'report'], {
    cwd: folder,
    stdio: ['ignore', 2, 2],
  });
  return folder;
}

/** Returns a new directory in which `detcd` is the checkout. */
export function projectOf(checkout: string) {
  const folder = newPath();
  mkdirSync(join(folder, 'node_modules'), { recursive: true });
  symlinkSync(checkout, join(folder, 'node_modules/detcd'), 'junction');
  return folder;
}

/** The places in which an older commit has what a benchmark reads from it. */
const olderPaths = {
  'bench/bugs/programs': 'tools/bugs',
  'bench/mutants/directed.json': 'test/mutants/by_hand.json',
  'sim/faults/strategies': 'sim/faults',
  'tools/build.ts': 'tools/build.mjs',
};

/** Returns the path of a file or directory in a checkout of any commit. */
export const pathIn = (checkout: string, path: keyof typeof olderPaths) =>
  join(checkout, existsSync(join(checkout, path)) ? path : olderPaths[path]);

/** Measures each checkout in turn. An odd `position` reverses the order, so neither always goes first. */
export async function alternate<T>(
  checkouts: string[],
  position: number,
  work: (checkout: string, index: number) => Promise<T>,
) {
  const results: T[] = [];
  const order = [...checkouts.entries()];
  for (const [index, checkout] of position % 2 === 0 ? order : order.reverse())
    results[index] = await work(checkout, index);
  return results;
}
