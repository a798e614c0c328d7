/** Experiments on the real Linux, for what docs/reference/network.md and files.md state. */
import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { simulated } from '../runtimes/node/project.ts';

const prelude = `const fs = require('fs'), net = require('net'), { once } = require('events');
  const sleep = require('timers/promises').setTimeout;
  const listen = async () => { const server = net.createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1');
    await once(server, 'listening'); return server; };
  const dial = (server) => net.connect(server.address().port, '127.0.0.1');
  const pair = async (server) => { const client = dial(server);
    const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]); return [client, accepted]; };
  const drain = (socket) => new Promise((resolve) => { let bytes = 0;
    socket.on('data', ({ length }) => (bytes += length)).on('error', () => {}).on('close', () => resolve(bytes)).resume(); });`;

const programOf = (body: string): string => `${prelude} (async () => { ${body}; process.exit(); })();`;

/** Runs the body in a real process, after the shell command `setup`. */
function onLinux(body: string, setup = 'true'): string[] {
  const args = ['-c', `${setup} && exec "$0" -e "$1"`, process.execPath, programOf(body)];
  return execFileSync('sh', args, { encoding: 'utf8' }).trimEnd().split('\n');
}

function inSimulation(body: string, openFilesMax = 4096): string[] {
  return simulated({ 'a.js': programOf(body) }, (program) => ({
    machines: { a: program('a.js', { openFilesMax }) },
  })).lines;
}

describe.runIf(process.platform === 'linux')('on Linux', () => {
  it('bytes that have arrived stay readable after a reset, as in the simulation', { tags: 'slow' }, () => {
    const body = `const [sender, receiver] = await pair(await listen());
      await new Promise((resolve) => sender.write(Buffer.alloc(1000), resolve));
      await once(sender.resetAndDestroy(), 'close');
      await sleep(20);
      console.log(String(await drain(receiver)))`;
    expect([onLinux(body), inSimulation(body)]).toEqual([['1000'], ['1000']]);
  });

  it('a connection can end inside a small write that the kernel has accepted whole', { tags: 'slow' }, () => {
    // The sender fills both buffers, so the kernel joins its writes and divides them at the segment size.
    const body = `const server = await listen();
      for (const size of [37, 41, 43, 47]) {
        const [sender, receiver] = await pair(server);
        let accepted = 0;
        for (const bytes = Buffer.alloc(size); sender.write(bytes), sender.writableLength === 0; ) accepted += size;
        await once(sender.on('error', () => {}).resetAndDestroy(), 'close');
        const received = await drain(receiver);
        if (received < accepted && received % size !== 0) { console.log('torn'); break; }
      }`;
    expect(onLinux(body)).toEqual(['torn']);
  });

  it(
    'files and sockets share a limit, and a server sheds a connection at it, as in the simulation',
    { tags: 'slow' },
    () => {
      const body = `const server = await listen(), files = [];
      const say = process.stdout.write.bind(process.stdout);
      server.on('connection', () => say('accepted\\n')).on('error', ({ code }) => say('server ' + code + '\\n'));
      const held = await pair(server);
      try { for (;;) files.push(fs.openSync('/dev/null')); } catch ({ code }) { say('open ' + code + '\\n'); }
      say('connect ' + (await once(dial(server), 'error'))[0].code + '\\n');
      say('listen ' + (await listen().catch(({ code }) => code)) + '\\n');
      fs.closeSync(files.pop());
      say('shed after ' + (await drain(dial(server))) + ' bytes\\n');
      await Promise.all(held.map((socket) => once(socket.destroy(), 'close')));
      await pair(server)`;
      const expected = [
        'accepted',
        'open EMFILE',
        'connect EMFILE',
        'listen EMFILE',
        'shed after 0 bytes',
        'accepted',
      ];
      expect([onLinux(body, 'ulimit -n 64'), inSimulation(body, 64)]).toEqual([expected, expected]);
    },
  );

  it('Node raises its soft limit on descriptors', () => {
    const body = `for (let i = 0; i < 200; i++) fs.openSync('/dev/null'); console.log('opened')`;
    expect(onLinux(body, 'ulimit -Sn 64')).toEqual(['opened']);
  });
});
