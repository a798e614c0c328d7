/** Questions about a redacted run whose program has been edited since. */
import { expect, it } from 'vitest';
import { savedProject } from './saved_project.ts';

const app = `import fs from 'node:fs';
  const user = { name: 'ann', password: 'correct-horse-7' };
  fs.writeFileSync('/data/first', 'a');
  console.log('started', process.env.API_TOKEN);
  setTimeout(() => console.log('waiting'), 100);
  setTimeout(() => console.log('step'), 150);
  setTimeout(() => fs.writeFileSync('/data/first', user.name), 300);
  setTimeout(() => fs.writeFileSync('/data/last', 'c'), 1200);
  setInterval(() => {}, 1000);`;
const project = savedProject({
  'app.mjs': app,
  'scenario.mjs': `import { node } from 'detcd';
    export default {
      machines: { app: node('./app.mjs', { env: { API_TOKEN: 'tok-8f3a91c2' } }) },
      durationMs: 1000, recoveryMs: 1000, nemesis: { faults: [] }, check: () => false,
    };`,
});
const { answer, problem } = project;
const edit = (from = '', to = ''): void => project.write('app.mjs', app.replace(from, to));

it('stops at a time whose last event is a log line that has changed', () => {
  edit("'step'", "'other'");
  expect(answer('file app:/data/first --at 0.25s').content).toBe('a');
});

it('rejects the event of a changed line, and keeps those of the next lines', () => {
  edit();
  const [, waiting, step] = answer('logs').logs;
  edit("'waiting'", "'other'");
  expect(problem(`file app:/data/first --at ${waiting.event}`)).toContain('did not repeat event');
  expect(answer(`file app:/data/first --at ${step.event}`).content).toBe('a');
});

it('notices an event that differs only in its text', () => {
  edit('/data/last', '/data/lost');
  expect(problem('file app:/data')).toContain('diverged');
});

it('notices that the last events are missing', () => {
  edit("fs.writeFileSync('/data/last', 'c')", '0');
  expect(problem('file app:/data')).toContain('diverged');
});

it('may have enough hits before the last event of a period', () => {
  edit();
  const { event } = answer('logs').logs.at(-1);
  expect(answer(`value app.mjs:3 --limit 0 --to ${event}`).isTruncated).toBe(true);
});

it('redacts a value by the name in its expression', () => {
  edit();
  expect(answer('value app.mjs:3 user.password').hits).toMatchObject([{ value: '[redacted]' }]);
  expect(answer('value app.mjs:3 user.name').hits).toMatchObject([{ value: "'ann'" }]);
});
