/** The facts that explanations state about small programs. None of them is read from a text. */
import { expect, it } from 'vitest';
import { withoutBaseline } from '../run/support.ts';
import { scenarioOf } from '../runtimes/node/project.ts';
import { explain, outline } from './support.ts';

const idle = 'setInterval(() => {}, 1000);';
const powerLoss = { atNs: 1000e6, kind: 'crash', mode: 'drop' } as const;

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
