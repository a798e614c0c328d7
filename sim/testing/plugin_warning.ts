/** Warns if vitest may skip a test whose programs have changed, because the plugin is missing. */
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { printUnbuffered } from '../../core/host/printing.ts';
import { ignoringErrors } from '../files/leftovers.ts';
import { readOpened } from '../files/opened_file.ts';
import { currentReads, hasPlugin, isWatching } from '../load/vitest_reads.ts';
import { runsDirectory } from './running_test.ts';

const warning = `warning: without detcd's plugin, \`vitest --changed\` skips tests whose simulated programs have changed,
  and \`--watch\` misses some changes. Add it to your vitest configuration, such as vitest.config.mjs:
    import { detcd } from 'detcd/vitest-plugin';
    export default { plugins: [detcd()] };
`;

/** Prints the warning at most once for each vitest command. Call it after a test. */
export function warnOfMissingPlugin(): void {
  if (hasPlugin() || currentReads()?.hasProgramFiles !== true) return;
  // A test that `--changed` skips cannot warn, so an ordinary run does, wherever that flag would work.
  if (!isWatching() && !isInRepository(process.cwd())) return;
  // Each test file has its own process or thread.
  const vitestPid = String(isMainThread ? process.ppid : process.pid);
  const marker = join(runsDirectory, '.warned');
  if (ignoringErrors(() => readOpened(marker, String)) === vitestPid) return;
  ignoringErrors(() => writeFileSync(marker, vitestPid));
  printUnbuffered(warning);
}

function isInRepository(folder: string): boolean {
  return existsSync(join(folder, '.git')) || (dirname(folder) !== folder && isInRepository(dirname(folder)));
}
