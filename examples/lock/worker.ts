// Increments the counter under a lock. But the lock is a lease, and a paused worker does not notice it
// expire.
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';

const etcd = new Etcd3({ hosts: process.env.ETCD ?? 'localhost:2379' });

async function store(method: string, query: string): Promise<number> {
  const response = await fetch(`http://store/?${query}`, { method });
  if (!response.ok) throw new Error(await response.text());
  return Number(await response.text());
}

for (;;) {
  const lease = etcd.lease(2).on('lost', () => console.log('lease lost'));
  try {
    const take = etcd
      .put('lock')
      .value('held')
      .lease(await lease.grant());
    const { succeeded, header } = await etcd.if('lock', 'Create', '==', 0).then(take).commit();
    if (succeeded) {
      // The revision increases with each lock holder, so it serves as the fencing token.
      const value = await store('GET', `token=${header.revision}`);
      await sleep(400);
      await store('PUT', `token=${header.revision}&value=${value + 1}`);
    }
  } catch (error) {
    console.log(String(error));
  }
  await lease.revoke().catch(() => undefined);
  await sleep(200 + Math.random() * 400);
}
