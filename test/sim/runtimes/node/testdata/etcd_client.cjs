// Uses etcd as real programs do: repeated values, transactions, leases, watches, compactions and retries.
const { setTimeout: sleep } = require('node:timers/promises');
const { Etcd3 } = require('etcd3');

const etcd = new Etcd3({ hosts: `n${process.env.HOSTNAME.at(-1)}:2379` });
const pick = (...items) => items[Math.floor(Math.random() * items.length)];
const key = () => pick('k/a', 'k/b');
const ignore = () => {};

const operations = [
  () => etcd.put(key()).value(pick('x', 'y')),
  () => etcd.put(key()).value(pick('x', 'y')).getPrevious(),
  () => etcd.get(key()),
  () => etcd.get(key()).serializable(true),
  () => etcd.getAll().prefix('k/'),
  () => etcd.delete().key(key()),
  () => etcd.if(key(), 'Value', '==', 'x').then(etcd.put(key()).value('y')).else(etcd.get(key())).commit(),
  () => etcd.lock('lock').ttl(2).do(() => sleep(800)),
  () => etcd.lease(2, { autoKeepAlive: false }).on('lost', ignore).put(key()).value('leased'),
  async () => etcd.kv.compact({ revision: (await etcd.get('k/a').exec()).header.revision - 3 }),
  async () => {
    const watcher = await etcd.watch().prefix('k/').withPreviousKV().create();
    watcher.on('error', ignore);
    await sleep(3000);
    await watcher.cancel();
  },
];

setInterval(() => Promise.resolve(pick(...operations)()).catch(ignore), 200);
