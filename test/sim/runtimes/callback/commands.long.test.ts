/** The built CLI on a user's callback protocol. */
import { expect, it } from 'vitest';
import { detcdIn } from '../../../cli/run_here.ts';
import { exampleStore } from './example.ts';

// The command must exit even if several of its worker threads are stuck in the infinite loop.
it.each(['run', 'swarm --jobs 6 --seeds 6'])(
  'detcd %s reports the line of a callback that never returns',
  (command) => {
    const { folder, file } = exampleStore('lastSeen.set(from, machine.nowMs());', 'while (true);');
    const { code, out } = detcdIn(folder, ...command.split(' '), file);
    expect(out).toMatch(/spins: [^]*process\/no-spin[^]*my-store\.ts:\d+/);
    expect(code).toBe(1);
  },
);

it('checks sequential consistency if the scenario selects it', () => {
  const { folder, file } = exampleStore("name: 'my-store',", "consistency: 'sequential',");
  expect(detcdIn(folder, 'run', file, '--verbose').out).toMatch(
    /^FAILED[^]*\(history\/sequential-consistency\)[^]*A contradiction has/,
  );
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
      location: { file: 'my-store.ts', line: expect.any(Number), function: 'quiet' },
    }),
  );
});

it.each([
  ['output) => {', "throw new Error('boom');", /my-store\.ts:\d+:\d+: Error: boom\n$/],
  ["name: 'my-store',", 'async check() {},', /my-store\.ts:\d+: expected `check` to be a plain function/],
])('a usage error after %j is reported in one line', (anchor, added, message) => {
  const { folder, file } = exampleStore(anchor, added);
  expect(detcdIn(folder, 'run', file).err).toMatch(message);
});
