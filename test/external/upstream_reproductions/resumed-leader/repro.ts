#!/usr/bin/env node
/**
 * A leader that resumes after a pause revokes the leases that its successor has renewed meanwhile.
 *
 * Its lessor finds them expired before it learns of the new term. The guard from etcd#15247 lets a revocation
 * pass if the Raft loop has ticked lately, and that overdue tick fires at the same moment. The member then
 * forwards the revocations to the new leader. This is a race, so the script pauses up to 20 leaders.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { call, findLeader, main, print, start } from '../cluster.ts';

const ttlSeconds = 4;

/** Returns whether the lease still exists. */
async function renew(member: number, ID: unknown): Promise<boolean> {
  const { result } = await call(member, 'lease/keepalive', { ID });
  return (result as { TTL?: string }).TTL !== undefined;
}

await main('a former leader revoked a lease that had just been renewed', async (directory) => {
  await using stack = new AsyncDisposableStack();
  const members = [1, 2, 3].map((member) => stack.use(start(member, 3, directory)));
  for (let pauses = 1; pauses <= 20; pauses++) {
    const leader = await findLeader(3);
    const other = (leader % 3) + 1;
    const { ID } = await call(leader, 'lease/grant', { TTL: ttlSeconds });
    await call(other, 'kv/range', { key: 'AA==' });
    members[leader - 1]?.child.kill('SIGSTOP');
    // A new leader starts the TTL again.
    await sleep(ttlSeconds * 1000 + 500);
    const wasRenewed = await renew(other, ID);
    members[leader - 1]?.child.kill('SIGCONT');
    await sleep(1000);
    if (wasRenewed && !(await renew(other, ID))) {
      print(`after pause ${pauses}, a lease of ${ttlSeconds} s is gone 1 s after its renewal`);
      return true;
    }
  }
  return false;
});
