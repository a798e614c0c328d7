/** The built program on a system of one's own. */
import { expect, it } from 'vitest';
import { detcdIn } from '../../cli/run_here.ts';
import { exampleStore } from './example.ts';

// Many threads that loop: none may hold up the end.
it.each(['run', 'swarm --jobs 6'])('detcd %s tells the line of a callback that never returns', (command) => {
  const { folder, file } = exampleStore('heard.set(from, machine.nowMs());', 'while (true);');
  const { code, err } = detcdIn(folder, ...command.split(' '), file);
  expect(err).toMatch(/^my-store\.ts:\d+: a callback has not returned for 5 s\..*\n$/);
  expect(code).toBe(2);
});

it('is explored, and judged by each client’s own order where it asks for that', () => {
  const { folder, file } = exampleStore("name: 'my-store',", "consistency: 'sequential',");
  expect(detcdIn(folder, 'run', file).out).toMatch(
    /VIOLATED {2}history\/sequential-consistency[^]*which follows/,
  );
  expect(detcdIn(folder, 'explore', '--guided', file, '--runs', '6').out).toContain('VIOLATED');
});

it('reports an invariant that throws as a violation, with its line', () => {
  const { folder, file } = exampleStore(
    "name: 'my-store',",
    "always: { quiet() { throw new Error('boom'); } },",
  );
  expect(JSON.parse(detcdIn(folder, 'run', file, '--json').out).verdict.violations).toContainEqual(
    expect.objectContaining({
      id: 'always/quiet',
      message: 'boom',
      location: { file: 'my-store.ts', line: expect.any(Number) },
    }),
  );
});

it.each([
  ['answer) => {', "throw new Error('boom');", /my-store\.ts:\d+:\d+: Error: boom\n$/],
  ["name: 'my-store',", 'async check() {},', /my-store\.ts:\d+: expected `check` to be a plain function/],
])('a mistake behind %j is told in a line', (behind, added, sentence) => {
  const { folder, file } = exampleStore(behind, added);
  expect(detcdIn(folder, 'run', file).err).toMatch(sentence);
});
