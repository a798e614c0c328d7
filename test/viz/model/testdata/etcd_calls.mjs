import { Etcd3 } from 'etcd3';

const etcd = new Etcd3({ hosts: 'etcd:2379' });
await etcd.getAll().prefix('/p/').exec();
await etcd.if('/p/b', 'Version', '==', 0).then(etcd.put('/p/b').value('é')).commit();
await etcd.watch().prefix('/p/').create();
await etcd.put('/p/c').value('1');
