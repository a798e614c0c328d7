/** The error lines in an explanation. */
import assert from 'node:assert/strict';
import { expect, it } from 'vitest';
import { formatSummary } from '../../../sim/report/summary_text.ts';
import { none } from '../../../sim/run/properties/findings.ts';
import type { Client } from '../../../sim/run/workload/clients.ts';
import { scenarioOf } from '../runtimes/node/project.ts';
import { explain, outline } from './support.ts';

const quickly = { replays: 0 };
const short = { durationMs: 2000, recoveryMs: 0 };

/** Logs an error that passes at 0.2 s, works until 0.5 s, and runs `later` every 0.1 s from then on. */
const worker = (later: string) => ({
  'app.cjs': `let turn = 0;
    setInterval(() => {
      console.log('polling');
      if (++turn === 2) console.error('Error: busy');
      else if (turn <= 5) console.log('paid', turn);
      else { ${later} }
    }, 100);`,
});
const failing = worker("console.error('Error: no row', turn)");

it('shows the error that lasts for a failed check', { tags: 'slow' }, () => {
  const scenario = scenarioOf(failing, { ...short, recoveryMs: 500, check: () => false });
  expect(outline(explain({ scenario }, quickly).explanation)).toContain('app: Error: no row 6');
});

it('shows the last error line before the line that a check cites', { tags: 'slow' }, () => {
  const source = `console.log('2026/01/01 00:00:00 ERROR bad record'); console.log('INFO next file');
    setTimeout(() => console.log('skipped'), 100); setInterval(() => console.log('consumed'), 300);`;
  const scenario = scenarioOf(
    { 'app.cjs': source },
    { ...short, check: ({ logs }) => none(logs('skipped')) },
  );
  const { explanation } = explain({ scenario }, quickly);
  expect(outline(explanation)).toEqual(['app: ERROR bad record', 'app: skipped', 'violation']);
});

it('shows the lost write, the power loss and the first of several equal exits', { tags: 'slow' }, () => {
  const source = `const fs = require('fs'); setInterval(() => {}, 1000);
    if (fs.existsSync('/index') && fs.statSync('/index').size === 0) { console.log('index is corrupt'); process.exit(1); }
    const files = ['/index', '/x.log', '/y.log', '/z.log'].map((path) => fs.openSync(path, 'w'));
    fs.fsyncSync(fs.openSync('/'));
    for (const file of files) fs.writeSync(file, 'data');`;
  const scenario = scenarioOf({ 'app.cjs': source }, (program) => ({
    ...short,
    eventually: { works: { withinMs: 4000, holds: ({ logs }) => logs('index').length === 0 } },
    machines: { app: program('app.cjs', { mayFail: true }) },
  }));
  const faultSchedule = [
    { atNs: 300e6, kind: 'crash', member: 1, mode: 'drop' },
    { atNs: 400e6, kind: 'restart', member: 1 },
    { atNs: 1900e6, kind: 'clockStep', member: 1, byNs: 1e9 },
  ] as const;
  const { explanation } = explain({ scenario, faultSchedule }, { hasExperiments: true });
  expect(outline(explanation)).toContainEqual(expect.stringMatching(/^app: \d+ times: index is corrupt$/));
  expect(outline(explanation)).toContain(
    'app: writes `data` to /index (file not synced before the crash, which leaves 0 bytes in /index)',
  );
  expect(explanation.steps.filter(({ kind }) => kind === 'fault')).toMatchObject([{ atNs: 300e6 }]);
  expect(explanation.steps.at(-2)?.atNs).toBeLessThan(500e6);
});

it('starts a crash loop at its first exit, although a fault has excused that', { tags: 'slow' }, () => {
  const files = {
    'store.cjs': `const fs = require('fs'); setInterval(() => {}, 1000);
      if (!fs.existsSync('/lock')) require('net').createServer().listen(7);
      fs.writeFileSync('/lock', '');`,
    'app.cjs': `const quit = () => { console.log('no store'); process.exit(1); };
      setTimeout(() => require('net').connect(7, 'store').on('error', quit).on('end', quit).resume(), 100);`,
  };
  const faultSchedule = [{ atNs: 500e6, kind: 'kill', member: 1 }] as const;
  const scenario = scenarioOf(files, { durationMs: 4000, recoverWithinMs: 4000 });
  const { violation, steps } = explain({ scenario, faultSchedule }, quickly).explanation;
  expect(violation.atNs).toBeGreaterThan(4e9);
  expect(steps.find(({ kind }) => kind === 'log')?.atNs).toBeCloseTo(550e6, -8);
});

it('shows a failed assertion with its diff and both responses, and not as a crash', { tags: 'slow' }, () => {
  const server = (price: number) =>
    `require('http').createServer((_, response) => response.end('${price}')).listen(80);`;
  const scenario = scenarioOf(
    { 'origin.cjs': server(1), 'mirror.cjs': server(2) },
    {
      ...short,
      *finalReads(client: Client) {
        yield* client.fetch('http://origin/');
        yield* client.fetch('http://mirror/');
        assert.deepEqual({ item: 7, price: 1 }, { item: 7, price: 2 });
      },
    },
  );
  const { explanation, info } = explain({ scenario }, quickly);
  expect(outline(explanation)).toEqual([
    'c1 > origin delivered: GET / => 200 1',
    'c1 > mirror delivered: GET / => 200 2',
    'violation',
  ]);
  const lines = formatSummary(info).body;
  expect(lines).toEqual(expect.arrayContaining(['  |     item: 7,', '  | -   price: 2']));
});
