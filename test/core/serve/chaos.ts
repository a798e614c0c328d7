import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../../core/host/package_root.ts';
import { type Cluster, type ClusterMember, eventually, pause, type Program, withCluster } from './cluster.ts';
import { RecordedLoad } from './recorded_load.ts';

const detcdProgram = fileURLToPath(new URL('cli/detcd.mjs', packageRoot));
const clients = 6;
/** How long the leader is paused. It is longer than an election takes. */
const pausedMs = 2500;
const calmMs = 500;

/** Injects a fault into the leader and resolves once that member serves again. */
export type Fault = (cluster: Cluster, leader: ClusterMember) => Promise<void>;

export const killed: Fault = async (cluster, leader) => {
  await leader.end('SIGKILL');
  await pause(calmMs);
  cluster.restart(leader);
  await leader.isReady();
};

export const stoppedAndContinued: Fault = async (_cluster, leader) => {
  leader.signal('SIGSTOP');
  await pause(pausedMs);
  leader.signal('SIGCONT');
  await leader.isReady();
};

export interface ChaosFacts {
  readonly faults: number;
  readonly succeeded: number;
}

/**
 * Runs three members under load and injects `fault` into the leader until `isEnough` returns true. Throws
 * unless the history is linearizable, every acknowledged write is present and all members end with the same
 * data.
 */
export async function survives(
  fault: Fault,
  isEnough: (soFar: ChaosFacts) => boolean,
  programs: readonly Program[] = ['detcd', 'detcd', 'detcd'],
): Promise<ChaosFacts> {
  return withCluster(programs, { args: ['--snapshot-count=500'] }, async (cluster) => {
    const load = new RecordedLoad(cluster, clients);
    let faults = 0;
    try {
      for (; !isEnough({ faults, succeeded: load.succeeded }); faults++) {
        await pause(calmMs);
        await fault(cluster, await cluster.leader());
      }
    } finally {
      await load.stop();
    }
    const found = await eventually('the keys', () => keysOnce(cluster.members[0] as ClusterMember));
    const lost = load.acknowledged.filter((key) => !found.has(key));
    if (lost.length > 0) throw new Error(`acknowledged and lost: ${lost.join(', ')}`);
    const verdict = check(load.lines);
    if (!verdict.startsWith('PASSED ')) throw new Error(verdict);
    await cluster.agreedHash();
    return { faults, succeeded: load.succeeded };
  });
}

async function keysOnce(member: ClusterMember): Promise<ReadonlySet<string>> {
  const response = await member.call('kv/range', {
    key: btoa('once/'),
    range_end: btoa('once0'),
    keys_only: true,
  });
  const pairs = (response['kvs'] ?? []) as readonly { readonly key: string }[];
  return new Set(pairs.map(({ key }) => atob(key)));
}

/** Runs `detcd check` on the history. Throws if it finds a violation. */
function check(lines: readonly string[]): string {
  const directory = mkdtempSync(join(tmpdir(), 'detcd-history-'));
  try {
    const path = join(directory, 'history.jsonl');
    writeFileSync(path, `${lines.join('\n')}\n`);
    return execFileSync(process.execPath, [detcdProgram, 'check', path], { encoding: 'utf8' });
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
