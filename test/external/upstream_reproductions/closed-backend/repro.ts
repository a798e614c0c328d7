#!/usr/bin/env node
/**
 * With auth enabled, a member panics if it checks for the root role while it installs a snapshot.
 *
 * applySnapshot starts to close the old backend before it gives the new one to the auth store. A check in
 * between reads through a transaction that is gone. This is a race, so the script tries up to ten clusters.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { call, findLeader, main, print, send, start } from '../cluster.ts';

/** More messages than a leader keeps in flight to one follower. */
const puts = 700;

/** Returns the frame of the auth store in a follower's panic, if it has one. */
async function installUnderChecks(directory: string): Promise<string | undefined> {
  await using stack = new AsyncDisposableStack();
  const lines: string[] = [];
  const members = [1, 2, 3].map((member) =>
    stack.use(start(member, 3, directory, (line) => lines.push(line))),
  );
  const leader = await findLeader(3);
  const follower = (leader % 3) + 1;
  const root = { name: 'root', password: 'secret' };
  await call(leader, 'auth/user/add', root);
  await call(leader, 'auth/user/grant', { user: 'root', role: 'root' });
  await call(leader, 'auth/enable', {});
  const token = String((await call(follower, 'auth/authenticate', root))['token']);
  members[follower - 1]?.child.kill('SIGSTOP');
  for (let i = 0; i < puts; i++) await call(leader, 'kv/put', { key: 'YQ==' }, token);
  members[follower - 1]?.child.kill('SIGCONT');
  const endMs = Date.now() + 3000;
  // A follower rejects this request right after the check.
  const keepChecking = async (): Promise<void> => {
    while (Date.now() < endMs)
      await send(follower, 'maintenance/transfer-leadership', {}, token).then(
        (response) => response.text(),
        () => sleep(50),
      );
  };
  await Promise.all(Array.from({ length: 32 }, keepChecking));
  const hasPanicked = lines.some((line) => line.startsWith('panic: runtime error'));
  return hasPanicked ? lines.find((line) => line.includes('IsAdminPermitted')) : undefined;
}

await main('a follower panicked while it installed a snapshot', async (directory) => {
  for (let tries = 1; tries <= 10; tries++) {
    const frame = await installUnderChecks(join(directory, `${tries}`));
    if (frame === undefined) continue;
    print(`in cluster ${tries}, a nil pointer dereference below ${frame}`);
    return true;
  }
  return false;
});
