#!/usr/bin/env node
/**
 * With ETCD_VERIFY=assert, a leader panics if it sends a snapshot soon after its own crash.
 *
 * The WAL is not synced for a new commit index, so a member can restart with a database that is ahead of it.
 * If the member then leads, its snapshot has the lower index. That is harmless, because the receiver skips the
 * entries that its database has. But the assertion requires the two indexes to be equal.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { call, main, print, start } from '../cluster.ts';

process.env['ETCD_VERIFY'] = 'assert';

await main('the assertion rejected the snapshot of a restarted leader', async (directory) => {
  await using stack = new AsyncDisposableStack();
  const [first, second, third] = [1, 2, 3].map((member) => stack.use(start(member, 3, directory)));
  await call(1, 'kv/put', { key: 'YQ==' });
  await first?.stop('SIGTERM');
  for (let count = 0; count < 120; count++) await call(2, 'kv/put', { key: 'YQ==' });
  // The backend commits within 100 ms.
  await sleep(500);
  await Promise.all([second?.stop('SIGKILL'), third?.stop('SIGKILL')]);
  // n2 can commit nothing until n1 has its snapshot.
  const lines: string[] = [];
  stack.use(start(1, 3, directory));
  stack.use(start(2, 3, directory, (line) => lines.push(line)));
  await sleep(8000);
  const panic = lines.find((line) => line.startsWith('panic: consistent_index'));
  if (panic !== undefined) print(panic);
  return panic !== undefined;
});
