/** The facts that explanations state about small programs. None of them is read from a text. */
import { expect, it } from 'vitest';
import type { RunRequest } from '../../sim/run/run.ts';
import type { Explanation } from '../../sim/trace/explanation.ts';
import { withoutBaseline } from '../run/support.ts';
import { scenarioOf } from '../runtimes/node/project.ts';
import { explain, outline } from './support.ts';

const idle = 'setInterval(() => {}, 1000);';
const tcp = (handler: string): string =>
  `require('net').createServer((socket) => { socket.on('error', () => {}); ${handler} }).listen(80);`;
const http = (handler: string): string =>
  `require('http').createServer((_, response) => { ${handler} }).listen(80);`;
const connect = "require('net').connect(80, 'store').on('error', () => {}).resume()";
const request = String.raw`'GET / HTTP/1.1\r\nHost: a\r\n\r\n'`;
const powerLoss = { atNs: 1000e6, kind: 'crash', mode: 'drop' } as const;

/** Explains why `app` logs `ok` only once. */
function explainHang(
  app: string,
  store: string,
  faultSchedule: RunRequest['faultSchedule'] = [],
): Explanation {
  const scenario = scenarioOf(
    { 'store.cjs': store, 'app.cjs': `console.log('ok'); setTimeout(async () => { ${app} }, 200);` },
    {
      durationMs: 2000,
      recoveryMs: 0,
      eventually: { works: { withinMs: 4000, holds: ({ logs }) => logs('ok').length > 1 } },
    },
  );
  return explain({ scenario, faultSchedule }, { replays: 0 }).explanation;
}

const idsOf = ({ diagnosis }: Explanation) => diagnosis?.findings.map(({ label }) => label.messageId);

it.each([
  { id: 'hang/not-running', app: 'process.exit(0)', store: idle },
  { id: 'hang/idle-exit', app: 'await new Promise(() => {})', store: idle },
  { id: 'hang/loop', app: "setInterval(() => console.log('retrying'), 300)", store: idle },
  { id: 'hang/no-connection', app: `${idle} ${connect}`, store: tcp('socket.end()') },
  { id: 'hang/buffer-full', app: `${connect}.write(Buffer.alloc(8e6))`, store: tcp('socket.pause()') },
  {
    id: 'hang/loop',
    app: `setInterval(() => ${connect}.write(${request}), 450)`,
    store: http('response.end()'),
  },
  {
    id: 'hang/ignored',
    app: `setInterval(() => ${connect}.setTimeout(200, function () { this.destroy(); }).write(${request}), 450)`,
    store: http(''),
  },
])('a hang is diagnosed with $id', { tags: 'slow' }, ({ id, app, store }) => {
  expect(idsOf(explainHang(app, store))).toContain(id);
});

it('states nothing about an idle connection', { tags: 'slow' }, () => {
  expect(idsOf(explainHang(`${connect}.write('hello')`, tcp('socket.resume()')))).toEqual(['hang/sentence']);
});

it('counts the requests on a dead connection', { tags: 'slow' }, () => {
  const app = `for (const ms of [1, 1, 2, 3, 4]) setTimeout(() => {}, ms * 9000); ${connect}.write(${request}.repeat(3))`;
  const { diagnosis } = explainHang(app, http(''), [{ ...powerLoss, member: 1 }]);
  expect(diagnosis?.findings[0]?.label).toMatchObject({ messageId: 'hang/requests', fields: { count: 2 } });
});

it("shows a program's own line that reads like the report of a crash", { tags: 'slow' }, () => {
  const scenario = scenarioOf({ 'app.cjs': "console.log('Uncaught fish: 3'); null.weight;" });
  const lines = outline(explain({ scenario }, { replays: 0 }).explanation);
  expect(lines.filter((line) => line.includes('Uncaught'))).toEqual(['app: Uncaught fish: 3']);
});

it('leaves out the report of a crash that has triggered a fault', { tags: 'slow' }, () => {
  const scenario = scenarioOf(
    { 'app.cjs': 'setTimeout(() => null.weight, 500);' },
    {
      ...withoutBaseline,
      durationMs: 2000,
      *nemesis(nemesis) {
        yield* nemesis.untilBoundary({ machine: 'app', kind: 'log' });
        nemesis.crash('app');
      },
    },
  );
  const lines = outline(explain({ scenario }, { replays: 0 }).explanation);
  expect(lines).toContain('fault');
  expect(lines.filter((line) => line.includes('Uncaught'))).toEqual([]);
});

it.each(['/names', '/a; b'])('names the file %s, whose data a power loss drops', { tags: 'slow' }, (path) => {
  const source = `const fs = require('fs'); ${idle}
    if (fs.existsSync('${path}')) null.lost;
    const file = fs.openSync('${path}', 'w');
    fs.fsyncSync(fs.openSync('/'));
    fs.writeSync(file, 'data');`;
  const scenario = scenarioOf({ 'app.cjs': source }, { durationMs: 2000 });
  const { explanation } = explain({ scenario, faultSchedule: [{ ...powerLoss, member: 1 }] }, { replays: 0 });
  const loss = explanation.steps.find(({ label }) => label.messageId === 'explain/lost-data');
  expect(loss?.label.fields).toMatchObject({ parts: [{ fields: { file: path } }] });
});
