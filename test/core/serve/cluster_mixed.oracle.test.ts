import { describe, expect, it } from 'vitest';
import { hasEtcd } from '../../support/etcd_process.ts';
import { type ClusterMember, eventually, reconfigure, withCluster } from './cluster.ts';

/**
 * The number of log entries that etcd 3.4 keeps after a snapshot, regardless of --snapshot-count. A member
 * must lag by more than this to need a snapshot.
 */
const etcdCatchUpEntries = 5000;

describe.skipIf(!hasEtcd)('a detcd member among members of a real etcd 3.4', () => {
  it('catches up by snapshot, votes, leads, sends a snapshot, and is replaced', async () => {
    const args = ['--snapshot-count=100'];
    await withCluster(['etcd', 'etcd', 'etcd'], { args }, async (cluster) => {
      const [first] = cluster.members as [ClusterMember];
      await cluster.fill(etcdCatchUpEntries + 500, 'before/', first);

      const detcd = await cluster.join('detcd');
      expect(detcd.log).toContain('applied snapshot at index');
      await cluster.agreedHash();

      // A quorum of four is three, so with one etcd member down, elections and writes need the detcd
      // member.
      const away = await cluster.leader();
      await away.end();
      const others = cluster.members.filter((member) => member !== away);
      const [other] = others.filter((member) => member !== detcd) as [ClusterMember];
      await eventually('a write', () => Promise.resolve(other.ctl('put', 'with', 'detcd')));
      expect(detcd.ctl('get', '--print-value-only', 'with')).toBe('detcd\n');

      const { id } = await detcd.status();
      await eventually('detcd leads', async () => {
        const leader = await cluster.leader();
        // An aborted transfer ends only with the command's timeout, so keep that short and retry.
        if (leader !== detcd) leader.ctl('--command-timeout=5s', 'move-leader', id);
        return leader === detcd ? true : null;
      });
      // Write more than the leader keeps in its log, so that the stopped member needs a snapshot.
      await cluster.fill(600, 'led/', other);
      cluster.restart(away);
      await away.isReady();
      expect(away.log).toMatch(/received and saved database snapshot|saved database snapshot/);
      expect(detcd.log).toContain('sent database snapshot');
      expect(await cluster.agreedHash()).not.toBe('');

      await reconfigure(other, 'remove', id);
      expect(await detcd.ended()).toBe(1);
      expect(detcd.log).toContain('the member has been permanently removed from the cluster');
      cluster.forget(detcd);
      const successor = await cluster.join('detcd');
      await cluster.fill(50, 'after/', successor);
      await cluster.agreedHash();
      expect(other.ctl('get', '--prefix', '--keys-only', '--limit=1', 'after/')).toContain('after/0');
    });
  });
});
