import { join } from 'node:path';
import { expect, it } from 'vitest';
import { mixedRegisters, registers } from '../../../scenarios/api.ts';
import { etcd, replay, run, scenario, shrink, simTest } from '../../../sim/api/library.ts';
import { project } from '../runtimes/node/project.ts';
import { detcdHere } from '../../cli/run_here.ts';

const mine = scenario({
  name: 'mine',
  description: 'A member that responds before it has synced loses power.',
  machines: { etcd: etcd({ members: 1 }) },
  clients: 1,
  durationMs: 2000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    nemesis.slowDisk(yield* nemesis.untilLeader(), { syncMinMs: 100, syncMeanMs: 200 });
    yield* nemesis.sleep(500);
    yield* nemesis.bounce(1, 10);
  },
});

it('run() gives the same run as the CLI', { tags: 'slow' }, () => {
  const { out } = detcdHere(
    ...'run split-vote --seed 3 --duration 1s --members 3 --no-out --json'.split(' '),
  );
  expect(run('split-vote', { seed: 3, durationMs: 1000, members: 3 }).digest).toBe(JSON.parse(out).digest);
});

it('a failed run is shrunk, saved and replayed', { tags: 'slow' }, () => {
  const failed = run(mine, { bugs: ['self-counted-at-append'] });
  expect([failed.passed, run(mine).passed]).toEqual([false, true]);
  const small = shrink(failed, { attempts: Infinity });
  expect(small.summary.traceEvents).toBeLessThan(failed.summary.traceEvents);
  expect(replay(small)).toMatchObject({ passed: false, digest: small.digest, differences: [] });
  const { trace } = failed.save(project({}));
  expect(replay(trace, mine).differences).toEqual([]);
  expect(replay(trace, { ...mine, links: { lossPer10k: 5000 } }).differences[0]).toMatch(/^first difference/);
  expect(() => replay(join(trace, '..'))).toThrow('a custom scenario, mine');
});

it('an invalid call throws a descriptive error', () => {
  expect(() => run('split-vot')).toThrow('Did you mean split-vote?');
  expect(() => run(mine, { seeds: 3 } as object)).toThrow('unknown field `seeds`. Did you mean seed?');
  expect(() => run(mine, { members: 0 })).toThrow('`members` to be a whole number from 1 to 51');
  expect(() => run({ ...mine, clients: 0.5 })).toThrow('expected `clients` to be');
  expect(() => simTest('a', { seeds: 1 }, mine)).toThrow("import simTest from 'detcd/vitest'");
});

it('the replay of a shrunk run leads with the violation that was kept', { tags: 'slow' }, () => {
  const [folder, check] = [project({}), 'raft/durable-state'];
  const failed = run('bug-respond-before-fsync', { seed: 1, bugs: ['respond-before-fsync'] });
  expect(failed.violations[0]?.id).not.toBe(check);
  detcdHere('shrink', failed.save(folder).trace, '--property', check, '--attempts', '1', '--out', folder);
  expect(replay(folder).violations[0]?.id).toBe(check);
});
