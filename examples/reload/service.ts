// Reads its configuration, then watches it. A change in between is missed, unless the watch starts at the
// revision after the read.
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';

const etcd = new Etcd3({ hosts: process.env.ETCD ?? 'localhost:2379' });
const use = (value?: Buffer) => console.log('configured', { value: value?.toString() });

const { kvs, header } = await etcd.get('config').exec();
use(kvs[0]?.value);
await sleep(200); // simulates startup work, such as opening connection pools

const watch = etcd.watch().key('config');
if (process.env.FROM_REVISION) watch.startRevision(String(BigInt(header.revision) + 1n));
(await watch.create()).on('put', ({ value }) => use(value));
