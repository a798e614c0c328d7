import { expect, it } from 'vitest';
import { type ClusterMember, withCluster } from '../../core/serve/cluster.ts';
import { BackgroundCommand, runInProcess } from './programs.ts';

it('a member without a leader ends an open watch, and rejects a new one', async () => {
  await withCluster(['detcd', 'detcd'], {}, async ({ members }) => {
    const [survivor, other] = members as [ClusterMember, ClusterMember];
    const args = [`--endpoints=${survivor.url}`, 'watch', '--rev=1', 'key'];
    const message = 'watch was canceled (etcdserver: no leader)';
    await survivor.put('key', 'value');
    const open = new BackgroundCommand('detcd etcd ctl', args);
    await open.prints('value');
    await other.end();
    expect([await open.end(), open.err]).toEqual([5, expect.stringContaining(message)]);
    expect(await runInProcess(args)).toEqual({ status: 5, out: '', err: expect.stringContaining(message) });
  });
});
