import { expect, it } from 'vitest';
import { eventually, pause, withCluster } from './cluster.ts';

// With this election timeout, only a transfer can produce a successor before the leader exits.
const args = ['--election-timeout=4000'];

it('a leader finishes its open requests and transfers its leadership on SIGTERM', async () => {
  await withCluster(['detcd', 'detcd', 'detcd'], { args }, async (cluster) => {
    const leader = await cluster.leader();
    const followers = cluster.members.filter((member) => member !== leader);
    const ids = await Promise.all(followers.map(async (member) => (await member.status()).id));
    for (const member of followers) member.signal('SIGSTOP');
    const put = leader.call('kv/put', { key: btoa('k'), value: btoa('v') });
    await eventually('the put is open', async () =>
      /^etcd_server_proposals_pending 1$/m.exec(await (await fetch(`${leader.url}/metrics`)).text()),
    );
    leader.signal('SIGTERM');
    // Longer than the time that connections get once the member has stopped.
    await pause(1200);
    for (const member of followers) member.signal('SIGCONT');
    expect(await put).toHaveProperty('header');
    expect(await leader.ended()).toBe(0);
    for (const member of followers) expect(ids).toContain((await member.status()).leader);
  });
});

it('a leader attempts no transfer to a peer that has exited', async () => {
  await withCluster(['detcd', 'detcd'], { args }, async (cluster) => {
    const leader = await cluster.leader();
    await cluster.members.find((member) => member !== leader)?.end();
    await eventually('the leader notices', () => Promise.resolve(/became inactive/.exec(leader.log)));
    leader.signal('SIGTERM');
    expect(await leader.ended()).toBe(0);
    expect(leader.log).not.toContain('leadership transfer');
  });
});
