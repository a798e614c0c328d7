/** A run counts only the faults that reached something. */
import { expect, it } from 'vitest';
import { httpStub, type Nemesis } from '../../../sim/api/library.ts';
import { inconclusiveReasons } from '../../../sim/run/verdict/tested_something.ts';
import type { Activity } from '../../../sim/trace/activity.ts';
import { simulated } from '../runtimes/node/project.ts';

/** It does each kind of I/O at 0.1 s, at 2 s and, in the recovery phase, at 4 s. */
const program = `const fs = require('fs'); let socket;
  const request = 'GET / HTTP/1.1\\r\\nHost: api\\r\\n\\r\\n', ignore = () => {};
  const work = () => {
    (socket ??= require('net').connect(80, 'api').on('error', ignore).resume()).write(request);
    require('dns').lookup('api', ignore);
    fs.appendFile('/data/a', Buffer.alloc(5000), { flush: true }, ignore);
  };
  for (const ms of [100, 2000, 4000]) setTimeout(work, ms);`;

/** Injects a fault at 1 s. The recovery phase heals it at `durationMs`. */
function activityOf(inject: (nemesis: Nemesis) => unknown, durationMs: number, source = program): Activity {
  const { info } = simulated({ 'a.js': source }, (node) => ({
    machines: { api: httpStub({ faults: ['serverError'] }), a: node('a.js') },
    durationMs,
    *nemesis(nemesis) {
      yield* nemesis.sleep(1000);
      inject(nemesis);
    },
  }));
  return info.activity as Activity;
}

const slowDisk = (nemesis: Nemesis) => nemesis.slowDisk('a', { syncMinMs: 50, syncMeanMs: 50 });

it.for<[string, (nemesis: Nemesis) => unknown]>([
  ['partition', (nemesis) => nemesis.isolate('a')],
  ['network', (nemesis) => nemesis.links({ delayMeanMs: 50 })],
  ['network', (nemesis) => nemesis.link('a', 'api', { delayMeanMs: 50 })],
  ['network', (nemesis) => nemesis.hold('a', 'api')],
  ['network', (nemesis) => nemesis.clog('a', 'api', 5000)],
  ['connection', (nemesis) => nemesis.stallConnections('a', 'api')],
  ['segmentation', (nemesis) => nemesis.segmentation('a', 'split')],
  ['dns', (nemesis) => nemesis.dns('a', 'fail')],
  ['slowDisk', slowDisk],
  ['slowDisk', (nemesis) => nemesis.stallDisk('a')],
  ['fullDisk', (nemesis) => nemesis.fillDisk('a')],
  ['openFiles', (nemesis) => nemesis.diskFaults('a', { openFilesMax: 4 })],
  ['service', (nemesis) => nemesis.inject({ kind: 'serverError', machine: 'api', requests: 1 })],
])('a fault of the family %s counts only if I/O meets it (%#)', { tags: 'slow' }, ([family, inject]) => {
  expect([activityOf(inject, 1500).faults, activityOf(inject, 3000).faults]).toEqual([{}, { [family]: 1 }]);
});

it('a slow disk reaches a blocking sync', { tags: 'slow' }, () => {
  const source = `setInterval(() => require('fs').appendFileSync('/data/a', 'x', { flush: true }), 100)`;
  expect(activityOf(slowDisk, 3000, source).faults).toEqual({ slowDisk: 1 });
});

it('a test whose faults all reached nothing is inconclusive', { tags: 'slow' }, () => {
  const activity = { ...activityOf((nemesis) => nemesis.dns('a', 'fail'), 1500), expectsFaults: true };
  const runs = ['1', '2', '3'].map((seed) => ({ scenario: 'a', seed, activity }));
  expect(inconclusiveReasons(runs, 'test')).toMatchObject([
    { id: 'scenario/fault-phase', fields: { families: ['dns'] } },
  ]);
});
