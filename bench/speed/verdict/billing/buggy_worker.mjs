// The worker of docs/tutorials/test-your-service.md. It goes on charging after its lock has expired.
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';

const etcd = new Etcd3({ hosts: process.env.ETCD });

async function chargeNext() {
  const invoice = ((await etcd.get('charged').number()) ?? 0) + 1;
  await sleep(500); // the payment provider
  console.log('charged', { invoice });
  await etcd.put('charged').value(invoice);
}

for (;;) {
  await etcd
    .lock('billing')
    .ttl(2)
    .do(chargeNext)
    .catch(() => sleep(500));
}
