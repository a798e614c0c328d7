/** A log line that resembles the topic of `none` is shown, and decides nothing. */
import { expect, it } from 'vitest';
import { callback, none, run } from '../../../sim/api/library.ts';
import { runNoteLines } from '../../../sim/report/verdict.ts';
import { simulated } from '../runtimes/node/project.ts';

it.each([
  ['Error: duplicate ticket', 'reads/topic-inside'],
  ['duplicte', 'reads/near-topic'],
  ['issued', 'scenario/logs-read'],
])('none() passes after the line "%s", with the detail %s', (text, messageId) => {
  const { passed, checks } = run({
    durationMs: 100,
    nemesis: { faults: [] },
    machines: { app: callback(({ log }) => (log(text), {})) },
    check: ({ logs }) => none(logs('duplicate')),
  });
  expect([passed, checks.find(({ id }) => id === 'scenario/check')]).toMatchObject([
    true,
    { detail: { messageId } },
  ]);
});

it.each([
  ['Duplicate ticket', [expect.stringContaining('`Duplicate`')]],
  ['issued', []],
])('the notes of a single run show a near match of the line "%s"', { tags: 'slow' }, (text, lines) => {
  const { info } = simulated(
    {},
    {
      durationMs: 100,
      nemesis: { faults: [] },
      machines: { app: callback(({ log }) => (log(text), {})) },
      check: ({ logs }) => none(logs('duplicate')),
    },
  );
  expect(runNoteLines(info)).toEqual(lines);
});
