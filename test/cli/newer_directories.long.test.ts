/**
 * Upstream etcd as the oracle of the data directory tools: they read what it writes, and it continues what they
 * import. DETCD_UPDATE=1 regenerates the fixtures of newer_directories.test.ts.
 *
 * `npm run renew` skips this file: it builds upstream etcd, and its fixtures stay valid.
 */
import { describe, expect, it } from 'vitest';
import { readImports } from '../../cli/data_directory/import_directory.ts';
import { mixedRegisters, registers } from '../../scenarios/api.ts';
import { loader } from '../../cli/shared/run_selection.ts';
import type { Nemesis } from '../../sim/faults/nemesis.ts';
import type { VirtualMachine } from '../../sim/run/machines/machine.ts';
import { openRun } from '../../sim/run/run.ts';
import { etcd } from '../../sim/services/etcd/service.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import { type DiskImage, imageAfterCrash } from '../../sim/world/disk/image.ts';
import { hasGo } from '../sim/runtimes/go/support.ts';
import { directoryOf, expectReadable, releases, saveFixture } from './newer_directories.ts';
import { detcdHere } from './run_here.ts';

/** Runs a cluster in which a follower falls behind, and returns the directories after a power failure. */
function runCluster(version: string): string[] {
  const scenario = loader.loadObject(
    {
      name: 'directories',
      machines: { etcd: etcd({ version, snapshotCount: 10, triggeredFaults: false }) },
      clients: 1,
      durationMs: 5000,
      workload: registers({ ...mixedRegisters, anyCallsPer100: 0 }),
      *nemesis(nemesis: Nemesis) {
        yield* nemesis.bounce(yield* nemesis.untilLeader(), 500);
      },
    },
    import.meta.filename,
  );
  const run = openRun({ scenario, seed: '1' });
  run.finish();
  const { world, trace } = run;
  // The same run shows that this release's peer traffic, WAL writes and responses are decoded.
  expect([...new Set(trace.kinds)]).toEqual(
    expect.arrayContaining([Kind.vote, Kind.append, Kind.commit, Kind.requestDeliver, Kind.responseDeliver]),
  );
  const paths = [1, 2, 3].map((number) => {
    const image = imageAfterCrash((world.endpoints[number] as VirtualMachine).disk, 'keep', world.random);
    const files = image.files.filter(({ path }) => /^member\/.*(?:\.wal|\.snap|\/db)$/.test(path));
    return directoryOf({ directories: ['member', 'member/snap', 'member/wal'], files });
  });
  run.dispose();
  return paths;
}

describe.runIf(hasGo).each(releases)('etcd %s', (minor, version) => {
  it('writes directories that the tools read, and continues them', { timeout: 1_200_000 }, () => {
    const paths = runCluster(version);
    if (process.env['DETCD_UPDATE'] === '1')
      saveFixture(minor, readImports(paths)[0]?.directory as DiskImage);
    for (const path of paths) expectReadable(path, minor);
    const out = directoryOf({ directories: [], files: [] });
    for (const imported of [paths, paths.slice(0, 1)]) {
      const flags = ['--etcd', version, '--duration', '3s', '--clients', '1', '--out', out];
      // A single member of v3.5.0 commits an entry before it has synced it (etcd #14370).
      const expected =
        version === 'v3.5.0' && imported.length === 1
          ? { code: 1, out: expect.stringContaining('(raft/commit-quorum)') }
          : { code: 0, err: '' };
      expect(detcdHere('etcd', 'import', ...imported, ...flags)).toMatchObject(expected);
    }
  });
});
