/** The order of timers, immediates and I/O. testdata/phases.cjs is compared with Node in programs.test.ts. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { simulated } from './project.ts';

/** Reads heartbeats, and logs when it misses them for a second. */
const watcher = (port: number, host: string): string => `
  const watchdog = setTimeout(() => (console.log('timer'), process.exit()), 1000);
  require('net').connect(${port}, '${host}').on('data', () => (console.log('data'), watchdog.refresh()));`;

it('after a pause, an overdue timer fires before the waiting data is read', { tags: 'slow' }, () => {
  const { logs } = simulated(
    {
      'server.js': `require('net').createServer((s) => setInterval(() => s.write('.'), 100) && s.on('error', () => {})).listen(7)`,
      'watcher.js': watcher(7, 'server'),
    },
    {
      *nemesis(nemesis) {
        yield* nemesis.sleep(2050);
        nemesis.pause('watcher');
        yield* nemesis.sleep(3000);
        nemesis.resume('watcher');
      },
    },
  );
  expect(logs.filter(({ atMs }) => atMs > 5000).map(({ text }) => text)).toEqual(['timer']);
});

it.runIf(process.platform === 'linux')(
  'the real Node does the same after SIGSTOP',
  { tags: 'long' },
  async () => {
    const server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const child = spawn(process.execPath, [
      '-e',
      watcher((server.address() as AddressInfo).port, '127.0.0.1'),
    ]);
    onTestFinished(() => void (child.kill('SIGKILL'), server.close()));
    let output = '';
    child.stdout.on('data', (text) => (output += String(text)));
    const closed = once(child, 'close');
    const [socket] = (await once(server, 'connection')) as [Socket];
    socket.on('error', () => undefined);
    await sleep(300);
    child.kill('SIGSTOP');
    await sleep(1100);
    socket.write('.');
    child.kill('SIGCONT');
    await closed;
    expect(output).toBe('timer\n');
  },
);

it('timers are usually less than a millisecond late, and sometimes several', { tags: 'slow' }, () => {
  const { logs } = simulated({
    'a.js': `const { setTimeout } = require('node:timers/promises'), late = [];
      (async () => {
      for (let i = 0; i < 500; i++) { const start = Date.now(); await setTimeout(10); late.push(Date.now() - start - 10); }
      late.sort((a, b) => a - b);
      console.log({ least: late[0], median: late[250], isSometimesLate: late[499] > 1 }); })()`,
  });
  expect(logs).toMatchObject([{ least: 0, median: 0, isSometimesLate: true }]);
});

it('in the entry module, either setTimeout(0) or setImmediate may run first', () => {
  const { logs } = simulated(
    {
      'a.js': `new Promise((go) => (setTimeout(go, 0, 'timer'), setImmediate(go, 'immediate'))).then(console.log)`,
    },
    (program) => ({ machines: { a: program('a.js', { count: 16 }) } }),
  );
  expect(new Set(logs.map(({ text }) => text))).toEqual(new Set(['timer', 'immediate']));
});
