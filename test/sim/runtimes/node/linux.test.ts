import fs from 'node:fs';
import { constants } from 'node:os';
import { expect, it } from 'vitest';
import { errnos, fileConstants, signals } from '../../../../sim/runtimes/javascript/linux_constants.ts';
import { simulated } from './project.ts';

it.runIf(process.platform === 'linux' && process.arch === 'x64')('the constants are those of Linux', () => {
  expect([errnos, signals, fileConstants]).toEqual([constants.errno, constants.signals, fs.constants]);
});

it('a program sees Linux’s paths and numbers on every host', () => {
  const program = `import { fork } from 'node:child_process';
    import fs from 'node:fs';
    import net from 'node:net';
    import os from 'node:os';
    import path from 'node:path';
    import url from 'node:url';
    import util from 'node:util';
    console.log(path.resolve('data', 'x'), import.meta.url, url.pathToFileURL('a b').href, JSON.stringify(os.EOL));
    console.log(url.fileURLToPath(import.meta.url), fs.readFileSync(new URL('package.json', import.meta.url), 'utf8'));
    fs.mkdirSync('/data/a/b', { recursive: true });
    fs.closeSync(fs.openSync('/data/a/b/c', fs.constants.O_WRONLY | 0o100));
    console.log(fs.readdirSync('/data', { recursive: true }).join(), fs.realpathSync('/data/a/../a'));
    try { fs.rmdirSync('/data/a') } catch ({ errno, message }) { console.log(errno, message) }
    console.log(new Error().stack.includes('\\\\'), os.constants.signals.SIGUSR2, os.constants.errno.EAGAIN);
    const errorOf = (emitter) => new Promise((resolve) => emitter.on('error', resolve));
    net.createServer().listen(80);
    for (const start of [() => net.connect(81, '127.0.0.1'), () => net.createServer().listen(80)]) {
      const { errno, code } = await errorOf(start());
      console.log(errno, code, util.getSystemErrorName(errno));
    }
    const child = fork('child.js').on('message', () => child.kill('SIGUSR2'));
    child.on('exit', (_, signal) => console.log(signal));`;
  const files = { 'a.mjs': program, 'child.js': 'process.send(1); setInterval(() => {}, 1000)' };
  const { lines } = simulated(files, (node) => ({ machines: { a: node('a.mjs') } }));
  expect(lines).toEqual([
    '/app/data/x file:///app/a.mjs file:///app/a%20b "\\n"',
    '/app/a.mjs {}',
    'a,a/b,a/b/c /data/a',
    "-39 ENOTEMPTY: directory not empty, rmdir '/data/a'",
    'false 12 11',
    '-111 ECONNREFUSED ECONNREFUSED',
    '-98 EADDRINUSE EADDRINUSE',
    'SIGUSR2',
  ]);
});
