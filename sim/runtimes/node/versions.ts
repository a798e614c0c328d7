/** The version of Node that detcd is tested on. The runtime replaces internals, which each major changes. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import thread from 'node:process';
import { isMainThread } from 'node:worker_threads';
import { printUnbuffered } from '../../../core/host/printing.ts';
import { scratchFolder } from '../../host/disk_cache.ts';

/** Change it once test/sim/runtimes/node passes on the new version, starting with contract.test.ts. */
const testedMajor = 26;

/**
 * Whether another worker of the same test runner has warned. The runner itself does not load detcd, so its
 * workers compete for an empty file that is named after its pid.
 */
function hasSiblingWarned(): boolean {
  const { env, pid, ppid } = thread;
  const isForked = isMainThread && (thread.send !== undefined || 'NODE_TEST_CONTEXT' in env);
  if (isMainThread && !isForked && !('JEST_WORKER_ID' in env)) return false;
  try {
    writeFileSync(join(scratchFolder(), `detcd-untested-node-${isForked ? ppid : pid}`), '', { flag: 'wx' });
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EEXIST';
  }
}

/** Writes a warning to stderr if this major version is untested. Threads and children do not repeat it. */
export function warnOfUntestedNode(): void {
  const major = Number.parseInt(thread.versions.node, 10);
  if (major === testedMajor || thread.env['DETCD_UNTESTED_NODE'] === String(major)) return;
  thread.env['DETCD_UNTESTED_NODE'] = String(major);
  if (hasSiblingWarned()) return;
  printUnbuffered(
    `warning: detcd is not tested on Node ${major}, so simulated programs may fail or not replay. ` +
      `Use Node ${testedMajor}.\n`,
  );
}
