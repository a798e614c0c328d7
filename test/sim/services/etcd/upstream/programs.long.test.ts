/** The history checks on upstream etcd, with real client programs. */
import { describe, expect, it } from 'vitest';
import { etcd } from '../../../../../sim/api/library.ts';
import { verbatim } from '../../../../../sim/base/message.ts';
import type { RunRequest } from '../../../../../sim/run/run.ts';
import type { Scenario } from '../../../../../sim/run/scenario/scenario.ts';
import type { WorkloadClient } from '../../../../../sim/services/etcd/workload/scenario.ts';
import type { RunInfo } from '../../../../../sim/trace/run_info.ts';
import { hasGo } from '../../../runtimes/go/support.ts';
import { simulated } from '../../../runtimes/node/project.ts';

const connect = `import { setTimeout as sleep } from 'node:timers/promises';
  import { Etcd3 } from 'etcd3';
  const client = new Etcd3({ hosts: 'etcd:2379' });
  const post = async (path, body) =>
    (await fetch('http://etcd:2379/v3/' + path, { method: 'POST', body: JSON.stringify(body) })).json();`;

/** Runs a program on a cluster of one, without faults by default. */
function runProgram(program: string, fields: Scenario = {}, request: Partial<RunRequest> = {}) {
  return simulated(
    { 'app.mjs': `${connect}\n${program}` },
    (node) => ({
      machines: { etcd: etcd({ version: '3.6', members: 1, triggeredFaults: false }), app: node('app.mjs') },
      durationMs: 3000,
      recoveryMs: 0,
      ...fields,
    }),
    request,
  );
}

const checkOf = ({ verdict }: RunInfo, id: string) => verdict.checks.find((check) => check.id === id);
const statusesOf = (info: RunInfo, ...ids: string[]) => ids.map((id) => checkOf(info, id)?.status);
const storeCheck = 'history/linearizability';

describe.runIf(hasGo)('the history of programs on upstream etcd', () => {
  it('passes under the default nemesis', () => {
    const program = `${connect}
      const ignore = () => undefined;
      client.watch().prefix('').withPreviousKV().watcher().on('error', ignore);
      for (let n = 0; ; n++) {
        const lease = client.lease(2).on('lost', ignore);
        try {
          await lease.put('owner').value(process.env.HOSTNAME);
          const count = await client.get('count').string();
          await client.put('count').value(process.env.HOSTNAME + n);
          await client.if('count', 'Value', '==', count ?? '').then(client.delete().key('count')).commit();
          await lease.keepaliveOnce();
          if (n % 2 === 0) await lease.revoke();
        } catch {}
        lease.release();
        await sleep(200);
      }`;
    const { info, violations } = simulated({ 'app.mjs': program }, (node) => ({
      machines: { etcd: etcd({ version: '3.6' }), app: node('app.mjs', { count: 2, mayFail: true }) },
      durationMs: 8000,
      nemesis: {},
    }));
    const ids = ['history/linearizability', 'watch/reliable', 'watch/prev-kv', 'lease/renewal-holds'];
    expect([violations, statusesOf(info, ...ids)]).toEqual([[], ids.map(() => 'passed')]);
    expect(info.faultSchedule.length).toBeGreaterThan(0);
  });

  /** The member loses power right after it has acknowledged a write. v3.5.0 is then still syncing its WAL. */
  const powerLoss: Scenario = {
    durationMs: 5000,
    *nemesis(nemesis) {
      nemesis.slowDisk('n1', { syncMinMs: 500, syncMeanMs: 500, under: 'member/wal' });
      yield* nemesis.untilBoundary({ kind: 'log', text: 'acknowledged' });
      nemesis.crash('n1', 'drop');
    },
  };
  const writeOnce = `await sleep(1000);
    await client.put('key').value('value');
    console.log('acknowledged');`;

  it('shows that v3.5.0 loses an acknowledged write (#14370), and that 3.6 does not', () => {
    const knownFailures = [
      { id: 'raft/commit-quorum', reason: 'It shows the bug before any write is lost.' },
    ];
    const { violations } = runProgram(writeOnce, { ...powerLoss, knownFailures }, { etcd: 'v3.5.0' });
    expect(violations).toMatchObject([{ id: 'history/linearizability' }]);
    expect(violations[0]?.evidence).toHaveLength(2);
    const { info } = runProgram(writeOnce, powerLoss);
    expect([info.summary.crashes, statusesOf(info, storeCheck)]).toEqual([1, ['passed']]);
    // detcd's final read must not earn a pass for a program that never uses etcd.
    expect(info.activity?.exercised).toMatchObject({ written: ['key'], read: [] });
  });

  it("includes the JSON gateway's calls, the workload's, and those of a user", () => {
    const program = `await post('kv/put', { key: btoa('shared'), value: btoa('json') });
      await sleep(1000);
      await client.get('shared').string();
      await (await client.user('root').create('secret')).addRole('root');
      await client.auth.authEnable();
      await client.get('shared').string().catch(() => console.log('denied'));
      const root = new Etcd3({ hosts: 'etcd:2379', auth: { username: 'root', password: 'secret' } });
      await root.put('shared').value('root');
      await root.auth.authDisable();
      console.log('done');`;
    const { info, violations, lines } = runProgram(program, {
      clients: 1,
      *workload(client: WorkloadClient) {
        yield* client.sleep(500);
        yield* client.get('shared');
        yield* client.put('shared', 'workload');
      },
    });
    expect(lines).toEqual(expect.arrayContaining(['denied', 'done']));
    expect([violations, statusesOf(info, storeCheck, 'auth/linearizability')]).toEqual([
      [],
      ['passed', 'passed'],
    ]);
  });

  it('is checked only key by key once a program has used the lock service', () => {
    const { info, violations } = runProgram(`const { key } = await post('lock/lock', { name: btoa('lock') });
      await client.get(atob(key)).string();
      await client.put('key').value('value');`);
    expect([violations, statusesOf(info, storeCheck)]).toEqual([[], ['not applicable']]);
    expect(checkOf(info, 'history/linearizability')?.detail?.fields).toMatchObject({
      first: { messageId: 'history/operations-on-keys' },
      second: { messageId: 'upstream/gap-method' },
    });
  });

  it('passes, and the members converge, although a program never stops writing', () => {
    const program = `${connect}
      for (const key of ['a', 'b', 'c', 'd', 'e', 'f'])
        void (async () => {
          const timeout = () => ({ deadline: Date.now() + 200 });
          await sleep(1000);
          for (let n = 0; ; n++) await client.put(key).value(n).options(timeout()).exec();
        })();`;
    const { info, violations } = simulated({ 'app.mjs': program }, (node) => ({
      machines: { etcd: etcd({ version: '3.6', triggeredFaults: false }), app: node('app.mjs') },
      durationMs: 2000,
      recoveryMs: 0,
    }));
    expect([violations, statusesOf(info, storeCheck, 'etcd/convergence', 'etcd/hash-kv')]).toEqual([
      [],
      ['passed', 'passed', 'passed'],
    ]);
  });

  it("does not excuse the failure of a program's own check with a known issue", () => {
    const program = `const key = btoa('key');
      await post('kv/txn', { success: [{ request_put: { key } }, { request_range: { key, revision: 9 } }] });`;
    const violations = [{ ...verbatim('two owners'), atNs: 1 }];
    const { info } = runProgram(program, {
      check: () => [{ id: 'session/one-owner', guarantee: 'One owner.', violations }],
    });
    expect(info.verdict.violations.map(({ id }) => id)).toEqual(['session/one-owner']);
  });
});
