/** The limit on a process's files and sockets. test/sim/world/linux.test.ts compares it with Linux. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { httpStub, nodeWorkload, run } from '../../../sim/api/library.ts';
import { project, simulated } from '../runtimes/node/project.ts';

it("a process has Linux's hard limit by default", { tags: 'slow' }, () => {
  const source = `let last; try { for (;;) last = require('fs').openSync('/data'); } catch ({ code }) { console.log(last, code); }`;
  expect(simulated({ 'a.js': source }).lines).toEqual(['4095 EMFILE']);
});

it.for([
  ['leaks', '', ['workload/serves-again']],
  ['closes', 'socket.destroy();', []],
] as const)('a low limit tells whether a client %s its sockets', { tags: 'slow' }, ([, close, ids]) => {
  const folder = project({
    'client.cjs': `module.exports = async (client) => { for (; !client.over; await client.sleep(50))
      await client.operation({ op: 'connect' }, async () => {
        const socket = require('net').connect(80, 'api'); await require('events').once(socket, 'connect'); ${close} return true; }); };`,
  });
  const { violations } = run({
    machines: { api: httpStub() },
    workload: nodeWorkload(join(folder, 'client.cjs'), { openFilesMax: 16 }),
    clients: 1,
    durationMs: 2000,
    nemesis: { faults: [] },
  });
  expect(violations.map(({ id }) => id)).toEqual(ids);
});

const openFilesRun = (source: string) =>
  simulated({ 'a.js': source }, (program) => ({
    machines: { api: httpStub(), a: program('a.js') },
    nemesis: { faults: ['openFiles'] },
    durationMs: 10_000,
    recoveryMs: 0,
  }));

it('the default nemesis finds a leak of sockets', { tags: 'slow' }, () => {
  const { violations } = openFilesRun(`setInterval(() => require('net').connect(80, 'api'), 50)`);
  expect(violations.map(({ fields }) => fields['text'])).toContainEqual(expect.stringContaining('EMFILE'));
});

it('the default nemesis spares a program whose sockets pile up only briefly', { tags: 'slow' }, () => {
  const { info, violations } = openFilesRun(`require('fs').openSync('/data');
    const dial = () => { const socket = require('net').connect(80, 'api', () => socket.destroy()); };
    setTimeout(dial, 100); setTimeout(() => Array.from({ length: 100 }, dial), 4000);`);
  expect([info.faultSchedule, violations]).toEqual([[], []]);
});
