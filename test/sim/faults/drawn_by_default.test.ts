/** Each fault and each routine operation is drawn by default, or the reference says why it is not. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { callback, etcd, versions } from '../../../sim/api/library.ts';
import type { FaultAction } from '../../../sim/faults/schedule.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { builtInFaults } from '../../../sim/services/etcd/faults/index.ts';
import { replicationFaults } from '../../../sim/services/postgres/faults.ts';
import { noDiskFaults } from '../../../sim/world/disk/faults.ts';
import { scenarioOf } from '../runtimes/node/project.ts';

const reference = readFileSync(new URL('../../../docs/api/fault-kinds.md', import.meta.url), 'utf8');
const table = /^\| Not drawn[^]*/m.exec(reference)?.[0] ?? '';
const excused = table.split('\n').flatMap((row) => row.split('|')[1]?.match(/(?<=`)\w+(?=`)/g) ?? []);

/** The fields that select one of several operations. */
const selectors: Readonly<Record<string, string>> = { maintain: 'task', admin: 'request' };

/** Returns the kind of a fault, with its operation or its disk settings. */
function namesOf(fault: FaultAction): string[] {
  const operation = (fault as Record<string, unknown>)[selectors[fault.kind] ?? ''] as string | undefined;
  return [
    fault.kind,
    ...(fault.kind === 'diskFaults' ? Object.keys(fault.faults) : []),
    operation ?? [],
  ].flat();
}

/** A store that has a connection with a timeout, and many open files. */
const store = `const fs = require('fs'), net = require('net');
net.createServer((socket) => socket.on('error', () => {}).pipe(socket)).listen(1);
for (let i = 0; i < 40; i++) fs.openSync('/data', 'r');
let socket;
(function open() {
  socket = net.connect(1, process.env.PEER).setTimeout(25_000).resume().on('error', () => {}).on('close', () => setTimeout(open, 200));
})();
setInterval(() => (socket.write('a'), fs.writeFile('/data/a', 'a', { flush: true }, () => {})), 400);`;

/** A group whose first member leads, and sends heartbeats. */
const star = callback(({ number, show, send, after }) => {
  const beat = (): unknown => (send(2, 'beat'), send(3, 'beat'), after(100, beat));
  show({ role: number === 1 ? 'leader' : 'follower' });
  if (number === 1) beat();
  return { onMessage: () => undefined };
});

function drawnIn(seeds: number, ...args: Parameters<typeof scenarioOf>): string[] {
  const scenario = scenarioOf(...args);
  return Array.from({ length: seeds }, (_, at) => runScenario({ scenario, seed: String(at + 1) })).flatMap(
    ({ info }) => info.faultSchedule.flatMap(namesOf),
  );
}

it('has each fault of the registry either in a default run or in the reference', { tags: 'slow' }, () => {
  const idle = () => callback(() => ({}), { count: 1 });
  const common = { nemesis: {}, recoveryMs: 0 };
  const drawn = new Set([
    ...drawnIn(60, { 'store.js': store }, (program) => ({
      ...common,
      // That strategy would take time from the rarest conditions.
      nemesis: { strategies: ['!rare-moment'] },
      machines: {
        a: program('store.js', { env: { PEER: 'b' } }),
        b: program('store.js', { env: { PEER: 'a' } }),
      },
    })),
    // A fault of the network spares the links of the machines that are no targets.
    ...drawnIn(10, {}, { ...common, machines: { a: idle(), b: idle() }, nemesis: { exempt: ['b'] } }),
    ...drawnIn(20, {}, { ...common, machines: { etcd: etcd(), app: versions({ v1: idle(), v2: idle() }) } }),
    ...drawnIn(30, {}, { ...common, machines: { star }, failover: { star: true } }),
    // These need a client with a lease, Go and Postgres. Their own tests see them drawn.
    'deafClient',
    'preempt',
    ...replicationFaults(false).flatMap((each) => ('draw' in each ? each.kind : [])),
  ]);
  const all = [
    ...[...builtInFaults.all, ...replicationFaults(false)].map(({ kind }) => kind),
    ...Object.keys(noDiskFaults()),
    ...builtInFaults.all.flatMap(({ kind, fields }) => {
      const selector = (fields as unknown as Record<string, { options: string[] } | undefined>)[
        selectors[kind] ?? ''
      ];
      return selector?.options ?? [];
    }),
  ];
  expect(all.filter((name) => !drawn.has(name)).sort()).toEqual(excused.sort());
});
