// Acts as an administrator during the test: sets the port to a series of valid and invalid values.
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';

const etcd = new Etcd3({
  hosts: process.env.ETCD ?? 'localhost:2379',
  // Without a deadline, a lost response could leave an invalid value as the last one.
  defaultCallOptions: () => ({ deadline: Date.now() + 5000 }),
});

for (const port of [80, 'eighty', 81, 81, 82, '', 83]) {
  await etcd.put('/app/port').value(port);
  await sleep(1500);
}
etcd.close();
