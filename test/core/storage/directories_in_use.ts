/** Temporary directories and etcd processes that are cleaned up when the test ends. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { EtcdProcess, scratchDirectory } from '../../support/etcd_process.ts';

/** Returns an unused path in a new temporary directory. */
export function newDirectory(): string {
  const directory = scratchDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return join(directory, 'data');
}

export async function startOn(directory: string, ...args: string[]): Promise<EtcdProcess> {
  const etcd = await EtcdProcess.start({ directory, args });
  onTestFinished(() => etcd.end('SIGKILL'));
  return etcd;
}
