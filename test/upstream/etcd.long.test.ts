/** Builds releases of upstream etcd, and runs scenarios on them. The first run of a release takes minutes. */
import { describe, expect, it } from 'vitest';
import { catalogue } from '../../scenarios/catalogue.ts';
import { etcd } from '../../sim/api/library.ts';
import { type RunRequest, runScenario } from '../../sim/run/run.ts';
import type { EtcdScenario } from '../../sim/services/etcd/service.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { detcdIn } from '../cli/run_here.ts';
import { hasGo } from '../runtimes/go/support.ts';
import { project, simulated } from '../runtimes/node/project.ts';
import { loader } from '../../cli/shared/run_selection.ts';

function runOf(name: string, seed: number, request: Partial<RunRequest> = {}): RunInfo {
  return runScenario({ scenario: loader.load(name), seed: String(seed), ...request }).info;
}

const violatedIn = ({ verdict }: RunInfo): string[] => verdict.violations.map(({ id }) => id);

/**
 * Returns the first seed from `first` on that violates `id`. The search makes up for another patch release of Go,
 * which gives other runs for the same seeds.
 */
function findSeed(name: string, id: string, first: number, request: Partial<RunRequest>): number {
  for (let seed = first; seed < first + 80; seed++)
    if (violatedIn(runOf(name, seed, request)).includes(id)) return seed;
  throw new Error(`no seed of ${name} violates ${id}`);
}

describe.runIf(hasGo)('upstream etcd', () => {
  const subjects = ['lease-holders', 'auto-compaction', 'lagging-followers', 'power-failure'];
  it.each(catalogue.filter(({ name }) => subjects.includes(name)))('3.6 passes $name', ({ name }) => {
    const { verdict, summary } = runOf(name, 1, { etcd: '3.6', members: 3, durationMs: 6000 });
    expect([verdict.violations, verdict.passed]).toEqual([[], true]);
    expect(summary.operations.ok).toBeGreaterThan(0);
  });

  // See "Progress overtakes the events of a new watch" in docs/reference/upstream-findings.md.
  it('3.6 passes slow-readers, except where progress overtakes a new watch', () => {
    const request = { etcd: '3.6', members: 3, durationMs: 6000 };
    const results = [1, 2, 3].map((seed) => violatedIn(runOf('slow-readers', seed, request)));
    expect(results).toContainEqual([]);
    expect(results.flat().filter((id) => id !== 'watch/bookmarkable')).toEqual([]);
  });

  it('repairs a torn WAL record', () => {
    let repairs = 0;
    const scenario: EtcdScenario = {
      name: 'torn-records',
      description: 'A member loses power while it syncs records that span several sectors.',
      machines: { etcd: etcd({ members: 1, version: '3.6' }) },
      clients: 4,
      durationMs: 60_000,
      *workload(client) {
        for (let n = 0; !client.over; n++) {
          yield* client.put(`key${client.number}`, `${n}`.padEnd(3000, '.'));
          yield* client.sleep(100);
        }
      },
      *nemesis(nemesis) {
        for (;;) {
          yield* nemesis.untilLeader();
          yield* nemesis.sleep(300);
          yield* nemesis.untilBoundary({ kind: 'sync', target: '.wal' });
          yield* nemesis.bounce(1, 50);
        }
      },
      check({ logs }) {
        repairs = logs().filter(({ text }) => text.includes('repaired WAL')).length;
        return true;
      },
    };
    expect(
      violatedIn(runScenario({ scenario: loader.loadObject(scenario, 'etcd.long.test.ts'), seed: '1' }).info),
    ).toEqual([]);
    expect(repairs).toBeGreaterThan(0);
  });

  it('says which checks and faults are not applicable', () => {
    const { verdict, warnings } = runOf('defrag-storm', 1, { etcd: '3.6', durationMs: 2000 });
    expect(verdict.checks.find(({ id }) => id === 'raft/state-machine-safety')?.status).toBe(
      'not applicable',
    );
    expect(warnings?.map(({ messageId }) => messageId)).toContain('upstream/no-flag');
  });

  it('is recorded in the trace, so that a replay needs no flag', () => {
    const folder = project({});
    const ran = detcdIn(folder, 'run', 'all-alone', '--seed', '2', '--duration', '3s', '--etcd', '3.6');
    expect([ran.code, ran.out]).toEqual([0, expect.stringContaining('--etcd 3.6')]);
    expect(detcdIn(folder, 'replay', 'runs/all-alone-2-3.6/trace.detcd').code).toBe(0);
  });

  it('serves an unmodified Node program', () => {
    const program = `import { Etcd3 } from 'etcd3';
      const client = new Etcd3({ hosts: 'etcd:2379' });
      const watcher = await client.watch().key('greeting').create();
      watcher.on('put', ({ value }) => console.log('seen', value.toString()));
      await client.lease(10).put('greeting').value('hello');
      console.log((await (await fetch('http://etcd:2379/version')).json()).etcdserver);
      const request = { method: 'POST', body: JSON.stringify({ key: btoa('greeting') }) };
      console.log('gateway', (await (await fetch('http://etcd:2379/v3/kv/range', request)).json()).count);`;
    const { lines, violations } = simulated({ 'app.mjs': program }, (node) => ({
      machines: { etcd: etcd({ version: 'v3.6.18' }), app: node('app.mjs') },
      durationMs: 5000,
    }));
    expect(violations).toEqual([]);
    expect(lines).toEqual(expect.arrayContaining(['seen hello', '3.6.18', 'gateway 1']));
  });

  it('is upgraded from 3.5 to 3.6 to 3.7', () => {
    const info = runOf('upstream-upgrade', 1);
    expect([violatedIn(info), info.sometimes.map(({ reached }) => reached)]).toEqual([[], [true, true]]);
  });

  it.each([
    ['loses an acknowledged write (#14370)', 'all-alone', 'history/linearizability', 23],
    ['skips an entry after a crash (#13766)', 'multi-key-txns', 'etcd/hash-kv', 18],
  ] as const)('3.5.0 %s, and 3.6 does not', (_, name, id, first) => {
    const seed = findSeed(name, id, first, { durationMs: 5000, etcd: 'v3.5.0' });
    expect(violatedIn(runOf(name, seed, { durationMs: 5000, etcd: '3.6' }))).toEqual([]);
  });

  it('3.6 diverges after a txn whose read fails (#18667), and 3.7 does not', () => {
    const seed = findSeed('defrag-storm', 'etcd/hash-kv', 1, { etcd: '3.6', durationMs: 5000 });
    const fixed = runOf('defrag-storm', seed, { etcd: '3.7', durationMs: 5000 });
    expect(violatedIn(fixed)).not.toContain('etcd/hash-kv');
  });

  it('is lost if the leader of two exits before the other member learns of its removal', () => {
    expect(findSeed('leader-removes-itself', 'etcd/progress', 1, { etcd: '3.6' })).toBeLessThan(10);
  });
});
