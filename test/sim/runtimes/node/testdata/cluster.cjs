// Prints the same lines in the real Node as in the simulator.
const cluster = require('node:cluster');
const { once } = require('node:events');
const http = require('node:http');
const { text } = require('node:stream/consumers');

const get = (port) => new Promise((resolve, reject) => http.get({ host: '127.0.0.1', port, agent: false }, (response) => resolve(text(response))).on('error', reject));

async function respondents(port) {
  const ids = new Set();
  for (let i = 0; i < 8; i++) ids.add(await get(port));
  return [...ids].sort().join();
}

async function primary() {
  const [one, other] = [cluster.fork({ NAME: 'a' }), cluster.fork({ NAME: 'b' })];
  const [[{ port }], [address]] = await Promise.all([once(one, 'listening'), once(other, 'listening')]);
  console.log(port === address.port, Object.keys(cluster.workers), await respondents(port));
  one.process.kill('SIGKILL');
  const [[worker, code, signal]] = await Promise.all([once(cluster, 'exit'), once(one, 'disconnect')]);
  console.log(worker.id, code, signal, worker.exitedAfterDisconnect, await respondents(port));
  await once(cluster.fork({ NAME: 'c' }), 'listening');
  console.log(await respondents(port));
  other.send('ping');
  console.log((await once(cluster, 'message'))[1]);
  const exits = Object.values(cluster.workers).map(async (each) => [await once(each, 'exit'), each.exitedAfterDisconnect].join());
  cluster.disconnect();
  console.log(await Promise.all(exits), await get(port).catch((error) => error.code));
}

if (cluster.isPrimary) primary();
else {
  http.createServer((_, response) => response.end(`${process.env.NAME}${cluster.worker.id}`)).listen(0, '127.0.0.1');
  process.on('message', (message) => process.send(`${message} ${cluster.isWorker}`));
}
