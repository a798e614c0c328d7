/** Builds releases of upstream etcd, and runs scenarios on them. The first run of a release takes minutes. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { nodeId } from '../../../../../core/base/ids.ts';
import { bytes } from '../../../../../core/client/keys.ts';
import { catalogue } from '../../../../../scenarios/catalogue.ts';
import { etcd, none } from '../../../../../sim/api/library.ts';
import type { NemesisOptions } from '../../../../../sim/faults/strategies/default_nemesis.ts';
import { type RunRequest, runScenario } from '../../../../../sim/run/run.ts';
import { effectOf } from '../../../../../sim/services/etcd/faults/context.ts';
import type { EtcdScenario } from '../../../../../sim/services/etcd/service.ts';
import { sumKnownFailures } from '../../../../../sim/trace/known_failure.ts';
import type { RunInfo } from '../../../../../sim/trace/run_info.ts';
import type { Violation } from '../../../../../sim/trace/violation.ts';
import { writeCheckout } from '../../../../../bench/bugs/scoreboard/checkout.ts';
import { detcdIn } from '../../../../cli/run_here.ts';
import { hasGo } from '../../../runtimes/go/support.ts';
import { project, simulated } from '../../../runtimes/node/project.ts';
import { loader } from '../../../../../cli/shared/run_selection.ts';

function runOf(name: string, seed: number, request: Partial<RunRequest> = {}): RunInfo {
  return runScenario({ scenario: loader.load(name), seed: String(seed), ...request }).info;
}

const violatedIn = ({ verdict }: RunInfo): string[] => verdict.violations.map(({ id }) => id);

/** Returns the first seed with such a violation. Which one that is depends on the patch release of Go. */
function findSeed(
  name: string,
  request: Partial<RunRequest>,
  isWanted: (violation: Violation) => boolean,
): number {
  for (let seed = 1; seed <= 80; seed++)
    if (runOf(name, seed, request).verdict.violations.some(isWanted)) return seed;
  throw new Error(`no seed of ${name} has the violation`);
}

describe.runIf(hasGo)('upstream etcd', () => {
  const subjects = ['lease-holders', 'auto-compaction', 'lagging-followers', 'power-failure', 'slow-readers'];
  it.each(catalogue.filter(({ name }) => subjects.includes(name)))('3.6 passes $name', ({ name }) => {
    const { verdict, summary } = runOf(name, 1, { etcd: '3.6', members: 3, durationMs: 6000 });
    expect([verdict.violations, verdict.passed]).toEqual([[], true]);
    expect(summary.operations.ok).toBeGreaterThan(0);
  });

  it("gives a property the built-in etcd's deadline, whatever timers the members set", () => {
    const scenario = loader.load('lease-holders');
    const stuck = { ...scenario, eventually: { never: () => false } };
    const runOn = (edits: { etcd?: string }) =>
      runScenario({ scenario: stuck, seed: '1', members: 1, clients: 1, durationMs: 1000, ...edits }).info;
    const [builtIn, upstream] = [runOn({}), runOn({ etcd: '3.6' })];
    for (const info of [builtIn, upstream]) expect(violatedIn(info)).toEqual(['eventually/never']);
    expect(upstream.summary.virtualNs).toBeLessThan(2 * builtIn.summary.virtualNs);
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

  it.each([
    [1, ['raft/commit-quorum', 'storage/crash-recovery']],
    [3, ['raft/commit-quorum', 'storage/crash-recovery', 'storage/write-ahead']],
  ])('fails without any fault if its %i members do not sync', (members, ids) => {
    const machines = { etcd: etcd({ members, version: '3.6', flags: '--unsafe-no-fsync' }) };
    const given = { machines, durationMs: 500, nemesis: { faults: [] } };
    const { info } = runScenario({ scenario: loader.loadObject(given, 'etcd.long.test.ts'), seed: '1' });
    expect([new Set(violatedIn(info)), info.summary.crashes]).toEqual([new Set(ids), 0]);
  });

  it('gets the time to commit a backlog at one entry per round trip', () => {
    const scenario: EtcdScenario = {
      name: 'backlog',
      description: 'The leader is flooded a second before the recovery phase.',
      machines: { etcd: etcd({ members: 3, version: '3.6', messageBytesMax: 1, inflightMessagesMax: 1 }) },
      links: { delayMinNs: 60e6, delayMeanNs: 1e6 },
      clients: 1,
      durationMs: 17_000,
      *workload(client) {
        for (let n = 0; !client.over; n++) {
          yield* client.put('key', `${n}`);
          yield* client.sleep(20);
        }
      },
      *nemesis(nemesis) {
        yield* nemesis.sleep(16_000 - nemesis.nowNs / 1e6);
        nemesis.flood(nemesis.leader(), 400);
      },
    };
    expect(
      violatedIn(runScenario({ scenario: loader.loadObject(scenario, 'etcd.long.test.ts'), seed: '1' }).info),
    ).toEqual([]);
  });

  it('gets the time to serve many watches, one at a time and in no fixed order', () => {
    const scenario: EtcdScenario = {
      name: 'queued-watches',
      description: 'Many watches start from the first revision, right before the recovery phase.',
      machines: { etcd: etcd({ members: 1, version: '3.6', watchersPerSync: 1, watchBatchRevisionsMax: 1 }) },
      clients: 1,
      durationMs: 2000,
      nemesis: { faults: [] },
      *workload(client) {
        for (let n = 0; n < 5; n++) yield* client.put('key', `${n}`);
        for (let n = 0; n < 150; n++) yield* client.etcd.watch({ key: bytes('key'), start_revision: 1 });
        while (!client.over) yield* client.sleep(100);
      },
    };
    const { info } = runScenario({ scenario: loader.loadObject(scenario, 'etcd.long.test.ts'), seed: '1' });
    expect(violatedIn(info)).toEqual([]);
    expect(info.summary.virtualNs).toBeGreaterThan(60e9);
  });

  it('says which checks and faults are not applicable', () => {
    const given = { machines: { etcd: etcd({ version: '3.6', pageBytes: 1024 }) }, durationMs: 2000 };
    const { verdict, warnings } = runScenario({
      scenario: loader.loadObject(given, 'etcd.long.test.ts'),
      seed: '1',
    }).info;
    expect(verdict.checks.find(({ id }) => id === 'etcd/bounded-queues')?.status).toBe('not applicable');
    expect(warnings?.map(({ messageId }) => messageId)).toContain('upstream/no-flag');
  });

  it('is recorded in the trace, so that a replay needs no flag', () => {
    const folder = project({});
    const ran = detcdIn(
      folder,
      'run',
      'all-alone',
      '--seed',
      '2',
      '--duration',
      '3s',
      '--etcd',
      '3.6',
      '--verbose',
    );
    expect([ran.code, ran.out]).toEqual([0, expect.stringContaining('--etcd 3.6')]);
    expect(detcdIn(folder, 'replay', 'runs/all-alone-2-3.6/trace.detcd').code).toBe(0);
    const typo = JSON.stringify({ kind: 'failpoint', member: 1, site: 'defragOpenFileErro', skip: 0 });
    const fork = detcdIn(
      folder,
      'replay',
      'runs/all-alone-2-3.6/trace.detcd',
      '--at',
      '2s',
      '--inject',
      typo,
    );
    expect([fork.code, fork.err]).toEqual([2, expect.stringContaining('Did you mean defragOpenFileError?')]);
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

  it('has #18667, which a run avoids on 3.6 unless it is enabled, and which 3.7 lacks', () => {
    const [name, issue] = ['defrag-storm', 'etcd-18667'];
    const request = { etcd: '3.6', durationMs: 8000, bugs: [issue] };
    const seed = findSeed(name, request, ({ details }) => details[0]?.fields['issue'] === issue);
    const avoiding = runOf(name, seed, { ...request, bugs: [] });
    const fixed = runOf(name, seed, { ...request, etcd: '3.7' });
    expect([violatedIn(avoiding), violatedIn(fixed)]).toEqual([[], []]);
    expect(avoiding.warnings?.map(({ fields }) => fields['issue'])).toContain(issue);
  });

  it('counts a known issue without a trigger apart', () => {
    const runs = [1, 2, 3, 4, 5, 6].map((seed) => runOf('snapshot-storm', seed, { etcd: '3.7' }).verdict);
    expect(runs.flatMap(({ violations }) => violations)).toEqual([]);
    expect(sumKnownFailures(runs).map(({ entry }) => entry.cause?.['issue'])).toContain('etcd-18055');
    // A run goes on after the panic, and its members are still compared.
    const statuses = runs.map(({ checks }) => checks.find(({ id }) => id === 'etcd/hash-kv')?.status);
    expect(new Set(statuses)).toEqual(new Set(['passed']));
  });

  it('shows a reverted fix in a checkout', () => {
    const folder = project({});
    const edits: [RegExp, string][] = [[/max\(curRev\+1, w\.minRev\)/, 'curRev + 1']];
    writeCheckout('v3.6.18', { file: 'server/storage/mvcc/watchable_store.go', edits }, join(folder, 'etcd'));
    const request = { etcd: join(folder, 'etcd') };
    const seed = findSeed('snapshot-storm', request, ({ messageId }) => messageId === 'watch/before-start');
    expect(seed).toBeLessThan(10);
    const { out } = detcdIn(folder, 'run', 'snapshot-storm', '--seed', String(seed), '--etcd', './etcd');
    expect(out).toMatch(/ (n\d) +installs the leader's snapshot[^]* \1 +serves watch/);
  });

  it('compares a checkout with its release, and counts its changed lines', () => {
    const folder = project({});
    const edits: [RegExp, string][] = [[/(?<=DbSizeInUse: +)ms\.bg\.Backend\(\)\.SizeInUse\(\)/, '1']];
    const file = 'server/etcdserver/api/v3rpc/maintenance.go';
    writeCheckout('v3.6.18', { file, edits }, join(folder, 'etcd'));
    const flags = '--seeds 3 --duration 2s --jobs 1 --etcd ./etcd --against v3.6.18 --json';
    const report = JSON.parse(detcdIn(folder, 'swarm', 'whole-api-alone', ...flags.split(' ')).out);
    expect(report).toMatchObject({
      changes: { base: 'v3.6.18', lines: [{ line: `${file}:261`, runs: 3 }] },
      comparison: { differences: [{ kind: 'status', field: 'dbSizeInUse', found: '1' }] },
    });
  });

  it('sleeps, fails and crashes at failpoints, and takes a limit without a flag', () => {
    const results: (string | number)[] = [];
    const scenario: EtcdScenario = {
      name: 'failpoints',
      description: 'One member passes a failpoint of each kind.',
      machines: { etcd: etcd({ members: 1, version: '3.6', triggeredFaults: false, walSegmentBytes: 1000 }) },
      clients: 1,
      durationMs: 6000,
      *workload(client) {
        yield* client.sleep(100);
        const startNs = yield* client.etcd.now();
        yield* client.put('key', 'value'.repeat(300));
        results.push(Math.round(((yield* client.etcd.now()) - startNs) / 1e8));
        const defragmented = yield* client.etcd.defragment(nodeId(1));
        results.push(defragmented.status === 'ok' ? 'ok' : defragmented.message);
        yield* client.etcd.compact(2);
      },
      *nemesis(nemesis) {
        nemesis.failpoint(1, 'beforeApplyOneEntryNormal', 0, { sleepMs: 700 });
        nemesis.failpoint(1, 'defragOpenFileError', 0, 'error');
        nemesis.failpoint(1, 'compactBeforeSetFinishedCompact');
        yield* nemesis.untilDown(1, 5000);
        nemesis.restart(1);
      },
      check: ({ logs }) => logs().some(({ text }) => text.includes('created a new WAL segment')),
    };
    const { info } = runScenario({ scenario: loader.loadObject(scenario, 'etcd.long.test.ts'), seed: '1' });
    expect([violatedIn(info), results, info.summary.crashes, info.summary.firedFailpoints?.length]).toEqual([
      [],
      [7, expect.stringContaining('injected at failpoint defragOpenFileError')],
      1,
      3,
    ]);
  });

  it('has a stale applied index if a snapshot is the last thing that a member receives', () => {
    const settings = { snapshotCount: 10, catchUpEntries: 2 };
    const scenario: EtcdScenario = {
      name: 'last-snapshot',
      description: 'A follower needs a snapshot, and nothing is written after it.',
      machines: { etcd: etcd({ version: '3.7', triggeredFaults: false, ...settings }) },
      clients: 0,
      durationMs: 12_000,
      *nemesis(nemesis) {
        const leader = yield* nemesis.untilLeader();
        const [member = 0] = nemesis.followers();
        nemesis.partition([member], nemesis.peers(member));
        nemesis.flood(leader, 50);
        yield* nemesis.sleep(700);
        nemesis.resetConnections([member], nemesis.peers(member));
        nemesis.heal();
      },
    };
    const request = { scenario: loader.loadObject(scenario, 'etcd.long.test.ts'), seed: '1' };
    const issue = 'etcd-stale-applied-index';
    expect(runScenario(request).info.verdict.violations).toEqual([]);
    expect(runScenario({ ...request, bugs: [issue] }).info.verdict.violations).toMatchObject([
      { id: 'etcd/convergence' },
    ]);
  });

  it('gets the time that a watch needs to catch up in small batches', () => {
    const knobs = { watchBatchRevisionsMax: 1 };
    const scenario: EtcdScenario = {
      name: 'slow-catch-up',
      description: 'A watch is 200 revisions behind when the workload ends.',
      machines: { etcd: etcd({ members: 1, version: '3.6', triggeredFaults: false, knobs }) },
      clients: 1,
      durationMs: 4000,
      *workload(client) {
        for (let count = 0; count < 200; count++) yield* client.put('key', String(count));
        const watch = yield* client.etcd.watch({ key: bytes('key'), start_revision: 1 });
        for (;;) yield* watch.next(100);
      },
      nemesis: { faults: [] },
    };
    const { info } = runScenario({ scenario: loader.loadObject(scenario, 'etcd.long.test.ts'), seed: '1' });
    expect([violatedIn(info), info.summary.virtualNs > 20e9]).toEqual([[], true]);
  });

  it('recovers from a sleep at a failpoint that outlasts the faults', () => {
    const scenario: EtcdScenario = {
      name: 'long-sleep',
      description: 'The only member is still asleep when the faults end.',
      machines: { etcd: etcd({ members: 1, version: '3.6', triggeredFaults: false }) },
      clients: 0,
      durationMs: 2000,
      *nemesis(nemesis) {
        nemesis.failpoint(1, 'raftBeforeSave', 0, { sleepMs: 60_000 });
        nemesis.flood(1, 1);
        yield* nemesis.sleep(500);
      },
    };
    const { info } = runScenario({ scenario: loader.loadObject(scenario, 'etcd.long.test.ts'), seed: '1' });
    expect([violatedIn(info), info.summary.firedFailpoints?.length]).toEqual([[], 1]);
  });

  it('restarts a member that exits because of an injected error only after the faults', () => {
    const scenario: EtcdScenario = {
      name: 'late-exit',
      description: 'The only member stalls between an injected error and its exit.',
      machines: { etcd: etcd({ members: 1, version: '3.6', triggeredFaults: false }) },
      clients: 1,
      durationMs: 2000,
      *workload(client) {
        for (; ; yield* client.sleep(50)) yield* client.put('key', 'value');
      },
      *nemesis(nemesis) {
        nemesis.extendFaults(60_000);
        yield* nemesis.sleep(2000);
        yield* nemesis.untilBoundary({ kind: 'sync', target: '/db' });
        nemesis.failpoint(1, 'beforeWriteMetaError', 0, 'error');
        nemesis.preempt(1, { oneIn: 1, stallMs: 50, forMs: 30_000 });
        yield* nemesis.untilLog('writeMeta failed');
        nemesis.extendFaults(1);
      },
    };
    const { info } = runScenario({ scenario: loader.loadObject(scenario, 'etcd.long.test.ts'), seed: '1' });
    expect([violatedIn(info), info.summary.firedFailpoints?.length]).toEqual([[], 1]);
  });

  it('lets a lease expire whose first leader wrote no checkpoint', () => {
    const settings = { leaseCheckpoints: true, leaseCheckpointMs: 1000 };
    const scenario: EtcdScenario = {
      name: 'early-transfer',
      description: 'The leader changes right after a grant, and then more often than the TTL.',
      machines: { etcd: etcd({ version: '3.6', triggeredFaults: false, ...settings }) },
      clients: 1,
      durationMs: 24_000,
      recoveryMs: 0,
      *workload(client) {
        const granted = yield* client.etcd.leaseGrant(8);
        if (granted.status !== 'ok') return;
        yield* client.etcd.put(bytes('key'), bytes('held'), { lease: granted.response.ID });
        yield* client.sleep(21_000);
        const got = yield* client.get('key');
        if (got.status === 'ok' && got.value === null) client.log('expired');
      },
      *nemesis(nemesis) {
        for (let waitMs = 300; ; waitMs = 6000) {
          yield* nemesis.sleep(waitMs);
          yield* nemesis.admin('moveLeader', nemesis.followers()[0] ?? 0, nemesis.leader());
        }
      },
      // etcd logs "starting an etcd server", but a topic selects no line of a member.
      check: ({ logs }) => logs('expired').length === 1 && none(logs('starting')),
    };
    const { info } = runScenario({ scenario: loader.loadObject(scenario, 'etcd.long.test.ts'), seed: '1' });
    expect(violatedIn(info)).toEqual([]);
  });

  it('gets failpoints from the default nemesis, in the families that it has', () => {
    const effectsWith = (nemesis: NemesisOptions): Set<string> => {
      const given = { machines: { etcd: etcd({ members: 1, version: '3.6' }) }, nemesis, durationMs: 12_000 };
      const scenario = loader.loadObject(given, 'etcd.long.test.ts');
      const faults = ['1', '2', '3', '4'].flatMap(
        (seed) => runScenario({ scenario, seed }).info.faultSchedule,
      );
      return new Set(faults.flatMap((each) => (each.kind === 'failpoint' ? effectOf(each) : [])));
    };
    expect([effectsWith({}).size > 1, effectsWith({ faults: ['preemption'] })]).toEqual([
      true,
      new Set(['sleep']),
    ]);
  });

  it('follows the membership changes of 3.7', () => {
    const { verdict, sometimes } = runOf('calm-changes', 1, { etcd: '3.7', members: 3, durationMs: 25_000 });
    expect([verdict.violations, sometimes[0]?.reached]).toEqual([[], true]);
  });

  it('is lost if the leader of two exits before the other member learns of its removal', () => {
    expect(
      findSeed('leader-removes-itself', { etcd: '3.6' }, ({ id }) => id === 'etcd/progress'),
    ).toBeLessThan(10);
  });
});
