// The worker of docs/tutorials/test-your-service.md with its bug fixed: it claims an invoice before it
// charges it.
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';

const etcd = new Etcd3({ hosts: process.env.ETCD });

async function chargeNext() {
  const last = await etcd.get('charged').number();
  const invoice = (last ?? 0) + 1;
  const { succeeded } = await etcd
    .if('charged', 'Version', '==', invoice - 1)
    .then(etcd.put('charged').value(invoice))
    .commit();
  if (!succeeded) return;
  await sleep(500); // the payment provider
  console.log('charged', { invoice });
}

for (;;) {
  await etcd
    .lock('billing')
    .ttl(2)
    .do(chargeNext)
    .catch(() => sleep(500));
}
