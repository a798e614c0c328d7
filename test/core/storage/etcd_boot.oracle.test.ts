import { describe, expect, it } from 'vitest';
import { longWayBack } from '../../../scenarios/etcd/long_way_back.ts';
import { majorityCrash } from '../../../scenarios/etcd/majority_crash.ts';
import { openRun } from '../../../sim/run/run.ts';
import { clusterOf, type EtcdScenario } from '../../../sim/services/etcd/service.ts';
import { imageAfterCrash } from '../../../sim/world/disk/image.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import { hasEtcd } from '../../support/etcd_process.ts';
import { contentsOfEtcd, contentsOfStore, importDirectory, storeOf, writeImage } from './directories.ts';
import { newDirectory, startOn } from './directories_in_use.ts';

const samples = 40;

/** Runs a scenario and writes n2's data directory as a killed process would leave it. */
function leave(scenario: EtcdScenario, seed: string, durationMs: number, directory: string) {
  const run = openRun({ scenario, seed, durationMs });
  run.finish();
  const disk = clusterOf(run).processes[1]?.disk;
  if (disk === undefined) throw new Error('n2 does not exist');
  // Keep unsynced writes in the exported directory. The latest commit index may be unsynced, and without it
  // --force-new-cluster would drop the entries that are not known to be committed.
  writeImage(imageAfterCrash(disk, 'keep', new RandomStream('crash')), directory);
  return contentsOfStore(storeOf(clusterOf(run), 2), samples);
}

describe.skipIf(!hasEtcd)('a directory that a simulated member wrote', () => {
  it('boots in a real etcd, with a log from its first entry on', async () => {
    const directory = newDirectory();
    const ours = leave(majorityCrash, '3', 4000, directory);
    const etcd = await startOn(directory, '--force-new-cluster');
    expect(await contentsOfEtcd(etcd, samples)).toEqual(ours);
  });

  it('boots in a real etcd from a snapshot, accepts writes, compacts and defragments', async () => {
    const directory = newDirectory();
    const ours = leave(longWayBack, '3', 6000, directory);
    const etcd = await startOn(directory, '--force-new-cluster');
    expect(await contentsOfEtcd(etcd, samples)).toEqual(ours);
    etcd.ctl('put', 'from-etcd', '1');
    etcd.ctl('compact', String(ours.revision - 5));
    etcd.ctl('defrag');
    const theirs = await contentsOfEtcd(etcd, samples);
    expect(theirs).toMatchObject({ revision: ours.revision + 1, compactRevision: ours.revision - 5 });
    await etcd.stop();
    const run = openRun({
      scenario: majorityCrash,
      seed: '1',
      members: 1,
      durationMs: 2000,
      faultSchedule: [],
      imported: [importDirectory(directory)],
    });
    run.runUntil(60_000_000);
    expect(contentsOfStore(storeOf(clusterOf(run), 1), samples)).toEqual(theirs);
  });
});
