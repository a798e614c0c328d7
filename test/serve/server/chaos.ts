import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../../core/serve/config/package_root.ts';
import { type Cluster, type ClusterMember, eventually, pause, type Program, withCluster } from './cluster.ts';
import { RecordedLoad } from './recorded_load.ts';
import { testMsMax } from '../../timeouts.ts';

const detcdProgram = fileURLToPath(new URL('bin/detcd.mjs', packageRoot));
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

/** The least amount of work that a test does, however long that takes. */
export interface ChaosWork {
  readonly faults: number;
  /** The number of successful operations. */
  readonly succeeded: number;
}

export interface ChaosResult {
  /** The keys whose write was acknowledged, but which are missing at the end. */
  readonly lost: readonly string[];
  /** The first word that `detcd check` prints for the history. */
  readonly verdict: string;
}

/**
 * Runs three members under load and injects `fault` into the leader until `work` is done. Throws if the
 * history is not linearizable, or unless all members end with the same data.
 */
export async function runWithFaults(
  fault: Fault,
  work: ChaosWork,
  programs: readonly Program[] = ['detcd', 'detcd', 'detcd'],
): Promise<ChaosResult> {
  return withCluster(programs, { args: ['--snapshot-count=500'] }, async (cluster) => {
    const load = new RecordedLoad(cluster, clients);
    try {
      const deadline = Date.now() + testMsMax;
      for (let faults = 0; faults < work.faults || load.succeeded < work.succeeded; faults++) {
        if (Date.now() > deadline) throw new Error(`only ${load.succeeded} operations in ${faults} faults`);
        await pause(calmMs);
        await fault(cluster, await cluster.leader());
      }
    } finally {
      await load.stop();
    }
    const found = await eventually('the keys', () => keysOnce(cluster.members[0] as ClusterMember));
    const lost = load.acknowledged.filter((key) => !found.has(key));
    const [verdict = ''] = check(load.lines).split(' ');
    await cluster.agreedHash();
    return { lost, verdict };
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
