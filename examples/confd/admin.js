// Acts as an administrator during the test: sets the port to a series of valid and invalid values.
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';

const etcd = new Etcd3({
  hosts: process.env.ETCD ?? 'localhost:2379',
  // Without a deadline, a lost response could leave an invalid value as the last one.
  defaultCallOptions: () => ({ deadline: Date.now() + 5000 }),
});

// A write that has timed out can still arrive later. The condition keeps it from replacing a newer value.
async function set(key, value) {
  const { kvs } = await etcd.get(key).exec();
  const unchanged = etcd.if(key, 'Mod', '==', kvs[0]?.mod_revision ?? 0);
  const { succeeded } = await unchanged.then(etcd.put(key).value(value)).commit();
  if (!succeeded) await set(key, value);
}

for (const port of [80, 'eighty', 81, 81, 82, '', 83]) {
  await set('/app/port', port);
  await sleep(1500);
}
etcd.close();
