// Prints the same lines in the real Node as in the simulator.
const { once } = require('node:events');
const { text } = require('node:stream/consumers');
const threads = require('node:worker_threads');
const { Worker, parentPort, receiveMessageOnPort, workerData } = threads;

const start = (role, data, options) => new Worker(__filename, { workerData: { role, ...data }, ...options });
const words = () => new Int32Array(new SharedArrayBuffer(8));

const roles = {
  echo() {
    parentPort.once('message', ({ port, buffer }) => {
      port.postMessage([buffer.byteLength, threads.isMainThread, threads.threadId, threads.getEnvironmentData('key'), globalThis.mine]);
      parentPort.postMessage('last');
      process.exit(5);
    });
  },
  fail() {
    throw Object.assign(new RangeError('failed'), { code: 'MINE' });
  },
  // A thread of a pool: it blocks until there is a task.
  pool({ shared }) {
    parentPort.on('message', () => {});
    parentPort.postMessage('ready');
    for (let done = 0; ; done++) {
      Atomics.wait(shared, 0, done);
      parentPort.postMessage(receiveMessageOnPort(parentPort).message * 2);
    }
  },
  slow({ shared }) {
    setTimeout(() => (Atomics.store(shared, 1, 7), Atomics.notify(shared, 1)), 20);
  },
  sleep: () => parentPort.postMessage(Atomics.wait(words(), 0, 0, 10)),
  broadcast() {
    const channel = new BroadcastChannel('news');
    channel.postMessage('hello');
    channel.close();
  },
  print: () => console.log('printed'),
};

async function main() {
  globalThis.mine = 1;
  threads.setEnvironmentData('key', 'value');
  const echo = start('echo');
  const { port1, port2 } = new MessageChannel();
  const buffer = new ArrayBuffer(3);
  try {
    echo.postMessage({ port: port2 });
  } catch {
    console.log('a port must be transferred');
  }
  echo.postMessage({ port: port2, buffer }, [port2, buffer]);
  const events = [once(echo, 'online'), once(port1, 'message'), once(port1, 'close'), once(echo, 'message'), once(echo, 'exit')];
  const [, [response], , last, exit] = await Promise.all(events);
  console.log(buffer.byteLength, response.join(), last, exit, echo.threadId);

  const failing = start('fail').on('error', (error) => console.log(error.name, error.message, error.code));
  console.log(await new Promise((resolve) => failing.on('exit', resolve)));

  const shared = words();
  const pool = start('pool', { shared });
  await once(pool, 'message');
  for (const task of [1, 2]) {
    pool.postMessage(task);
    Atomics.add(shared, 0, 1);
    Atomics.notify(shared, 0);
    console.log(await once(pool, 'message'));
  }
  console.log(await pool.terminate());

  start('slow', { shared });
  console.log(Atomics.wait(shared, 1, 0) !== 'timed-out', shared[1]);
  const other = words();
  const waited = Atomics.waitAsync(other, 1, 0).value;
  const keepAlive = setInterval(() => {}, 1000);
  start('slow', { shared: other });
  console.log(await waited, Atomics.notify(other, 1), await once(start('sleep'), 'message'));
  clearInterval(keepAlive);

  const channel = new BroadcastChannel('news');
  start('broadcast');
  console.log(await new Promise((resolve) => (channel.onmessage = ({ data }) => resolve(data))));
  channel.close();

  console.log(JSON.stringify(await text(start('print', {}, { stdout: true }).stdout)));
  console.log(await once(new Worker(`require('worker_threads').parentPort.postMessage(process.argv[2])`, { eval: true, argv: [1] }), 'message'));
  new Worker('setInterval(() => {}, 1000)', { eval: true }).unref();
}

if (threads.isMainThread) main();
else roles[workerData.role](workerData);
