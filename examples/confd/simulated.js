// Runs confd in the simulator. There is no shell there, so `check` and `reload` are functions, not commands.
import { existsSync, readFileSync } from 'node:fs';
import { confd } from './confd.js';

const dest = '/etc/app.conf';
const reload = async () => console.log('loaded', { content: readFileSync(dest, 'utf8') });
async function check(file) {
  if (!/^port \d+$/.test(readFileSync(file, 'utf8'))) throw new Error('invalid port');
}

if (existsSync(dest)) await reload();
await confd({ etcd: 'etcd:2379', template: '/etc/app.template', dest, check, reload });
