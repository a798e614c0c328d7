const { Etcd3 } = require('etcd3');
const { serve } = require('./serve.cjs');

const etcd = new Etcd3({ hosts: 'etcd:2379' });
serve(async () => (await etcd.put('k').value('hello')) && etcd.get('k').string());
