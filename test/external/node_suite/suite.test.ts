import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { compareRuns, eligibleTests, expectedFailures, prepare, simulate } from './suite.ts';

it('tells passing tests from those that fail, hang or use internals', { tags: 'slow' }, () => {
  const source = mkdtempSync(join(tmpdir(), 'detcd-node-source-'));
  for (const part of ['parallel', 'common', 'fixtures'])
    mkdirSync(join(source, 'test', part), { recursive: true });
  const tests = {
    'test-timers-called': "setTimeout(require('../common').mustCall(), 10);",
    'test-timers-endless': 'setInterval(() => {}, 1000);',
    'test-timers-internal': "require('internal/timers');",
    'test-timers-never-called': "require('../common').mustCall();",
  };
  for (const [name, text] of Object.entries(tests))
    writeFileSync(join(source, `test/parallel/${name}.js`), text);
  const folder = prepare(source);
  onTestFinished(() => [source, folder].forEach((path) => rmSync(path, { recursive: true })));
  expect(eligibleTests(folder).map((name) => simulate(folder, name))).toMatchObject([
    { name: 'test-timers-called', outcome: 'pass' },
    { name: 'test-timers-endless', outcome: 'hangs' },
    { name: 'test-timers-never-called', outcome: 'differs' },
  ]);
  expect(compareRuns(folder, 'test-timers-called')).toBeUndefined();
});

it('has a reason for each expected failure', () => {
  expect([...expectedFailures()].filter(([, reason]) => reason.length < 20)).toEqual([]);
});
