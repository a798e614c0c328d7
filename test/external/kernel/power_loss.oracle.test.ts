/**
 * Compares detcd with real ext4 and XFS, each in a loop image. A copy of a mounted image is what a power loss
 * leaves. The tests are skipped without the filesystem's `mkfs`, or the right to mount.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, it } from 'vitest';
import { expectAgreement, type KernelRow, nativeOutcome, simulatedOutcomes } from './harness.ts';
import { outcomesAfterPowerLoss, powerLossRows } from './power_loss_rows.ts';

const filesystems = [
  { name: 'ext4', mebibytes: 64, options: ['-b', '4096'] },
  { name: 'xfs', mebibytes: 300, options: [] },
];

/** It needs a filesystem of its own, on which nothing else takes or frees space. */
const removedLog: KernelRow = {
  name: 'a removed file keeps its space until it is closed',
  manual: 'unlink(2)',
  program: `
    const freeMiB = () => (fs.statfsSync('.').bavail * fs.statfsSync('.').bsize) / 2 ** 20;
    const file = fs.openSync('log', 'w');
    fs.writeSync(file, Buffer.alloc(4 << 20, 1));
    fs.fsyncSync(file);
    const before = freeMiB();
    fs.unlinkSync('log');
    const whileOpen = Math.round(freeMiB() - before);
    fs.closeSync(file);
    // XFS frees the blocks in the background.
    while (freeMiB() - before < 3.5) await sleep(10);
    return whileOpen;`,
  allowed: ['0'],
};

/** Mounts an image for the duration of `use`, which receives the directory for a program. */
function withMounted<Result>(image: string, use: (directory: string) => Result): Result {
  const mountPoint = `${image}.mount`;
  mkdirSync(mountPoint, { recursive: true });
  execFileSync('mount', ['-o', 'loop', image, mountPoint], { stdio: 'pipe' });
  try {
    mkdirSync(join(mountPoint, 'data'), { recursive: true });
    return use(join(mountPoint, 'data'));
  } finally {
    execFileSync('umount', [mountPoint]);
  }
}

describe.each(filesystems)('on $name', ({ name, mebibytes, options }) => {
  const folder = mkdtempSync(join(tmpdir(), 'detcd-images-'));
  afterAll(() => rmSync(folder, { recursive: true }));
  const [image, copy] = [join(folder, `image.${name}`), join(folder, `copy.${name}`)];

  /** Creates an empty image. Returns false if this host cannot create or mount it. */
  function format(): boolean {
    writeFileSync(image, '');
    truncateSync(image, mebibytes * 2 ** 20);
    if (spawnSync(`mkfs.${name}`, ['-q', ...options, image]).status !== 0) return false;
    try {
      return withMounted(image, () => true);
    } catch {
      return false;
    }
  }

  for (const row of powerLossRows)
    it(row.name, ({ skip }) => {
      if (!format()) skip();
      withMounted(image, (directory) => {
        nativeOutcome(row.program, directory);
        execFileSync('cp', ['--sparse=always', image, copy]);
      });
      const native = withMounted(copy, (directory) => nativeOutcome(row.program, directory));
      expectAgreement(row, [native], outcomesAfterPowerLoss(row));
    });

  it(removedLog.name, ({ skip }) => {
    if (!format()) skip();
    const native = withMounted(image, (directory) => nativeOutcome(removedLog.program, directory));
    expectAgreement(removedLog, [native], simulatedOutcomes(removedLog));
  });
});
