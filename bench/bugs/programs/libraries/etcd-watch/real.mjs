// Needs `etcd` on the PATH. The watcher's connection breaks, and breaks again when the watch is recreated.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { conclude, listen } from '../../confirm.ts';

const placeholders = [createServer(), createServer()];
const [port, peerPort] = await Promise.all(placeholders.map(listen));
for (const server of placeholders) server.close();
const [url, directory] = [`http://127.0.0.1:${port}`, mkdtempSync(join(tmpdir(), 'etcd-watch-'))];
const flags = [
  '--listen-client-urls',
  url,
  '--advertise-client-urls',
  url,
  '--listen-peer-urls',
  `http://127.0.0.1:${peerPort}`,
];
const etcd = spawn('etcd', ['--data-dir', directory, ...flags], { stdio: 'ignore' });
process.on('exit', () => {
  etcd.kill('SIGKILL');
  rmSync(directory, { recursive: true, maxRetries: 5 });
});
while (!(await fetch(`${url}/health`).catch(() => null))?.ok) await sleep(100);

const sockets = [];
const breakConnections = () => sockets.splice(0).forEach((socket) => socket.destroy());
let isDown = false;
const proxy = createServer((client) => {
  client.on('error', () => {});
  if (isDown) return client.destroy();
  const server = connect(port, '127.0.0.1').on('error', () => {});
  sockets.push(client, server);
  client.pipe(server).pipe(client);
});

const direct = new Etcd3({ hosts: url });
const watcher = await new Etcd3({ hosts: `127.0.0.1:${await listen(proxy)}` }).watch().key('k').create();
const received = [];
watcher.on('put', ({ value }) => received.push(String(value)));
await Promise.all([once(watcher, 'put'), direct.put('k').value(1).exec()]);

isDown = true;
breakConnections();
for (const value of [2, 3, 4]) await direct.put('k').value(value);
watcher.once('connected', breakConnections);
isDown = false;
await once(watcher, 'connected');
await once(watcher, 'connected');
await direct.put('k').value(5);
while (!received.includes('5')) await once(watcher, 'put');
conclude('1 2 3 4 5', received.join(' '));
