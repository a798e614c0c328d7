// Changes the `config` key at a random time while the service is starting.
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';

const etcd = new Etcd3({ hosts: process.env.ETCD ?? 'localhost:2379' });

await sleep(Math.random() * 500);
await etcd.put('config').value('new');
etcd.close();
