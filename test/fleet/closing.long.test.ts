/** Closes failures in a local database. The builds are stubs that fail at the given seeds. */
import { expect, it, onTestFinished } from 'vitest';
import type { UnpackedBuild } from '../../fleet/builds.ts';
import { Database } from '../../fleet/database.ts';
import { submit } from '../../fleet/queue.ts';
import { failureLines, failuresOf } from '../../fleet/report.ts';
import { FleetWorker } from '../../fleet/worker.ts';
import { project } from '../sim/runtimes/node/project.ts';
import { failing, result } from '../sim/search/swarm/results.ts';

it('a rare failure stays open until enough distinct seeds of its scenario and flags have passed', async () => {
  const db = await Database.open({ address: project({}), name: 'main', creates: true });
  onTestFinished(() => db.close());
  const failingSeeds = new Map<string, readonly number[]>();
  const unpack = ({ name }: { readonly name: string }) => {
    const swarm = (args: readonly string[]) => {
      const [from = 0, length = 0] = args.slice(-2).map((flag) => Number(flag.split('=')[1]));
      const seeds = Array.from({ length }, (_, at) => from + at);
      const fails = (seed: number): boolean => failingSeeds.get(name)?.includes(seed) === true;
      return Promise.resolve(
        seeds.map((seed) => (fails(seed) ? failing('a', seed, 'lost', 'lost') : result('a', seed))),
      );
    };
    return Promise.resolve({ swarm, shrink: () => Promise.resolve(null) } as unknown as UnpackedBuild);
  };
  const settings = {
    machine: 'm',
    jobs: 1,
    untilDone: true,
    webhook: undefined,
    shrinkAttempts: 0,
    log: () => undefined,
  };
  const worker = new FleetWorker(db, { unpack }, { ...settings, signal: new AbortController().signal });
  const run = async (name: string, seeds: number, failed: number[], scenario = 'a', flags: string[] = []) => {
    failingSeeds.set(name, failed);
    const build = { name, package: 'p', sha256: name, tarball: Buffer.alloc(0) };
    await submit(db, {
      build,
      scenarios: [scenario],
      flags,
      seeds,
      from: null,
      batchMs: 60_000,
      mutants: null,
    });
    await worker.work();
    return failuresOf(db.sql);
  };
  expect(await run('buggy', 150, [40, 90])).toMatchObject([{ closedBy: null, absence: null }]);
  // An edit shifts the timing, so that other seeds have the same bug.
  const notSeen = [{ closedBy: null, absence: { passedSeeds: 150, neededSeeds: 547 } }];
  const shifted = await run('shifted', 150, [200]);
  expect(shifted).toMatchObject(notSeen);
  expect(shifted.flatMap(failureLines).join('\n')).toContain('not seen in 150 seeds');
  expect(await run('same seeds', 150, [200])).toMatchObject(notSeen);
  expect(await run('other scenario', 600, [], 'b')).toMatchObject(notSeen);
  expect(await run('other flags', 600, [], 'a', ['--members=1'])).toMatchObject(notSeen);
  expect(await run('recurs', 300, [200])).toMatchObject([{ id: 1, seeds: 3, closedBy: null, absence: null }]);
  expect(await run('fixed', 3000, [])).toMatchObject([{ id: 1, closedBy: 'fixed', absence: null }]);
}, 120_000);
