/** Bugs in a checkout of upstream etcd that only its files show. Each test compiles etcd. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { writeCheckout } from '../../../../../bench/bugs/scoreboard/checkout.ts';
import { hasGo } from '../../../runtimes/go/support.ts';
import { project } from '../../../runtimes/node/project.ts';
import { type Runbook, runRunbook } from '../runbook_scenarios.ts';

function checkoutWith(file: string, ...edits: [RegExp, string][]): string {
  const folder = join(project({}), 'etcd');
  writeCheckout('v3.6.18', { file, edits }, folder);
  return folder;
}

describe.runIf(hasGo)('a run without a crash', () => {
  it('fails if a backup lacks the pending batch', () => {
    const script: Runbook = function* (nemesis) {
      yield* nemesis.saveSnapshot();
    };
    const settings = { members: 1, triggeredFaults: false, knobs: { batchIntervalMs: 5000 } };
    const version = checkoutWith('server/storage/backend/backend.go', [
      /(?<=Snapshot\(\) Snapshot \{\s+)b\.batchTx\.Commit\(\)/,
      '',
    ]);
    expect(runRunbook(script, { ...settings, version: '3.6' }).violated).toEqual([]);
    expect(runRunbook(script, { ...settings, version }).violated).toEqual(['etcd/acknowledged-writes']);
  });

  it("fails if an old consistent index overwrites a snapshot's (#13933)", () => {
    const script: Runbook = function* (nemesis, { clusterState: { facts } }) {
      const [member = 0] = nemesis.followers();
      nemesis.partition([member], nemesis.peers(member));
      nemesis.flood(yield* nemesis.untilLeader(), 50);
      yield* nemesis.sleep(700);
      nemesis.resetConnections([member], nemesis.peers(member));
      nemesis.heal();
      while (facts.snapshotsInstalled === 0) yield* nemesis.sleep(100);
    };
    const settings = { triggeredFaults: false, snapshotCount: 10, catchUpEntries: 1 };
    const version = checkoutWith(
      'server/etcdserver/server.go',
      [/s\.consistIndex\.SetBackend\(newbe\)/, ''],
      [/(?=newbe\.SetTxPostLockInsideApplyHook\()/, 's.consistIndex.SetBackend(newbe); '],
    );
    const fixed = runRunbook(script, { ...settings, version: '3.6' });
    expect([fixed.violated, fixed.state.facts.snapshotsInstalled]).toEqual([[], 1]);
    expect(runRunbook(script, { ...settings, version }).violated).toContain('etcd/consistent-index');
  });
});
