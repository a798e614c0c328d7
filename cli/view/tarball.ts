/** The running copy of detcd as a tarball, which `detcd view` serves for the start page. */
import { exec } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { packageRoot } from '../../core/host/package_root.ts';
import { version } from '../../core/version.ts';

export const tarballName = `detcd-${version}.tgz`;

let packed: Promise<Buffer> | undefined;

/** Packs detcd on the first call. In a clone that builds it first. Rejects if npm fails. */
export function readTarball(): Promise<Buffer> {
  packed ??= pack().catch((error: unknown) => {
    packed = undefined;
    throw error;
  });
  return packed;
}

async function pack(): Promise<Buffer> {
  const folder = await mkdtemp(join(tmpdir(), 'detcd-pack-'));
  // An installed package is complete, and lacks the build script that `prepack` runs.
  const isInstalled = !existsSync(new URL('tools/build.ts', packageRoot));
  try {
    await promisify(exec)(`npm pack --loglevel=error --ignore-scripts=${isInstalled}`, {
      cwd: packageRoot,
      env: { ...process.env, npm_config_pack_destination: folder },
    });
    return await readFile(join(folder, tarballName));
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
