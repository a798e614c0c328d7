/** Runs each recipe of docs/how-to/fault-recipes.md, and checks its faults and what the programs saw of them. */
import { runInThisContext } from 'node:vm';
import { expect, it } from 'vitest';
import { defaultNemesis } from '../../../sim/faults/strategies/default_nemesis.ts';
import type { Scenario } from '../../../sim/run/scenario/scenario.ts';
import { etcd } from '../../../sim/services/etcd/service.ts';
import { read } from '../../e2e/package/documents.ts';
import { isSetting } from '../../../sim/faults/schedule.ts';
import { simulated } from '../runtimes/node/project.ts';

/** The code of each recipe, by its title. */
const recipes = new Map(
  read('docs/how-to/fault-recipes.md')
    .split(/^## /m)
    .slice(1)
    .map((section) => [
      section.slice(0, section.indexOf('\n')),
      /```typescript\n([^]*?)```/.exec(section)?.[1],
    ]),
);

/** A client and a stand-in for its database, which needs no engine. Both log the symptoms of faults. */
const programs = {
  'api.js': `const call = () => {
    const socket = require('net').connect(5432, 'db', send);
    let sentMs;
    function send() { sentMs = Date.now(); socket.write('x') }
    socket.on('data', () => {
      const tookMs = Date.now() - sentMs;
      console.log(tookMs > 150 ? 'slow' : 'charged');
      setTimeout(send, 250);
    });
    socket.on('error', ({ code }) => console.log(code)).on('close', () => setTimeout(call, 250));
  };
  call();
  process.on('SIGTERM', () => process.exit());
  let lastMs = Date.now();
  setInterval(() => {
    if (Math.abs(Date.now() - lastMs) > 2000) console.log('time jumped');
    lastMs = Date.now();
  }, 500);`,
  'db.js': `require('net').createServer((socket) => socket.on('error', () => {}).on('data', async () => {
    await require('fs/promises').appendFile('/data/log', Buffer.alloc(4096), { flush: true })
      .catch(({ code }) => console.log(code));
    socket.write('x');
  })).listen(5432);`,
};

function runRecipe(title: string, seed = '1') {
  const fields = runInThisContext(`(defaultNemesis) => ({ ${recipes.get(title)} })`)(
    defaultNemesis,
  ) as Scenario;
  const { info, lines, violations } = simulated(
    programs,
    (node) => ({
      machines: {
        ...(title === 'Kill the leader' && { etcd: etcd() }),
        db: node('db.js'),
        api: node('api.js', { count: 2 }),
      },
      durationMs: 8000,
      recoveryMs: 0,
      ...fields,
    }),
    { seed },
  );
  expect(violations).toEqual([]);
  return { schedule: info.faultSchedule, lines: new Set(lines) };
}

/** Each recipe's title, the kinds of fault that it injects, and a line that a program then logs. */
const expectations: readonly (readonly [string, string[], string?])[] = [
  ['Use only some faults', ['kill', 'restart', 'pause', 'resume']],
  ['Kill a process', ['kill', 'restart']],
  ['Crash a machine with a power loss', ['crash', 'restart']],
  ['Crash at an exact moment', ['kill']],
  ['Test a graceful shutdown', ['stop']],
  ['Pause a process', ['pause', 'resume'], 'time jumped'],
  ['Restart the database', ['stop', 'restart'], 'ECONNREFUSED'],
  ['Kill the leader', ['kill']],
  ['Partition the network', ['partition', 'heal'], 'slow'],
  ['Make the network slow', ['links'], 'slow'],
  ['Drop packets', ['link'], 'slow'],
  ['Break a connection', ['tcpReset'], 'ECONNRESET'],
  ['Make DNS fail', ['dns', 'tcpReset'], 'EAI_AGAIN'],
  ['Fill the disk', ['diskFaults'], 'ENOSPC'],
  ['Make the disk slow', ['disk'], 'slow'],
  ['Make the disk return errors', ['diskFaults'], 'EIO'],
  ['Make a disk lose writes after fsync', ['diskFaults', 'crash', 'restart']],
  ['Change the clock', ['clockStep', 'clockDrift'], 'time jumped'],
  ['Combine a script with random faults', ['clockStep', 'kill', 'restart']],
];
/** One seed of the default nemesis enables only some of its faults. */
const drawnIn = (title: string) =>
  ['2', '3', '5', '7'].flatMap((seed) => runRecipe(title, seed).schedule).filter((each) => !isSetting(each));

const [off, exempt] = ['Turn faults off', 'Keep faults away from one machine'];

it('every recipe has a test', () => {
  expect(new Set(recipes.keys())).toEqual(new Set([off, exempt, ...expectations.map(([title]) => title)]));
});

it.for(expectations)('%s', { tags: 'slow' }, ([title, kinds, symptom]) => {
  const { schedule, lines } = runRecipe(title);
  const others = title === 'Use only some faults' ? drawnIn(title) : [];
  const faults = [...schedule, ...others].filter((each) => !isSetting(each));
  expect(new Set(faults.map(({ kind }) => kind))).toEqual(new Set(kinds));
  if (symptom !== undefined) expect(lines).toContain(symptom);
});

it(off, { tags: 'slow' }, () => {
  const { schedule, lines } = runRecipe(off);
  expect(schedule).toEqual([]);
  expect([...lines]).toEqual(['charged']);
});

it(exempt, { tags: 'slow' }, () => {
  const db = 1;
  const targets = drawnIn(exempt).flatMap((fault) => ('member' in fault ? fault.member : []));
  expect(targets).not.toEqual([]);
  expect(targets).not.toContain(db);
});
