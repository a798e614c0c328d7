// Only the elected leader charges invoices. It can still charge twice: it learns late that it has lost
// leadership, and it may crash between charging an invoice and recording the charge.
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';

const etcd = new Etcd3({ hosts: process.env.ETCD ?? 'localhost:2379' });

const campaign = etcd.election('biller', 2).campaign(process.env.HOSTNAME ?? 'me');
campaign.on('error', () => process.exit(1));
await campaign.wait();

for (;;) {
  const invoice = ((await etcd.get('charged').number()) ?? 0) + 1;
  await sleep(300); // the payment provider takes its time
  console.log('charged', { invoice });
  await etcd.put('charged').value(invoice);
}
