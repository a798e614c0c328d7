/** Two unrelated bugs whose messages differ only in a number and in parentheses are never confused. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run, shrink } from '../../sim/api/library.ts';
import { detcdIn } from '../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

const twoBugs = `import { callback } from 'detcd';

function program(machine) {
  if (machine.disk.readText('started') !== null) throw new Error('status 500 (data lost)');
  machine.disk.write('started', 'yes');
  machine.disk.sync('started', () => {});
  if (machine.number === 3) machine.after(2000, () => { throw new Error('status 429 (rate limit)'); });
  return { onRequest: (_, respond) => respond('ok') };
}

export default {
  name: 'two-bugs',
  machines: { store: callback(program) },
  durationMs: 3000,
  *workload(client) {
    yield* client.sleep(100);
    yield* client.request(1, 'ping');
  },
  *nemesis(nemesis) {
    yield* nemesis.sleep(500);
    if (nemesis.random.chance(1, 2)) yield* nemesis.bounce(1, 100);
  },
};`;

it('swarm puts them in two groups', () => {
  const { out } = detcdIn(
    project({ 'two_bugs.mjs': twoBugs }),
    'swarm',
    './two_bugs.mjs',
    '--seeds',
    '8',
    '--jobs',
    '1',
  );
  for (const part of ['in 2 groups', 'two_bugs.mjs:4', 'data lost', 'two_bugs.mjs:7', 'rate limit'])
    expect(out).toContain(part);
});

it('swarm shows both if they are strings that one check returns', () => {
  const strings = twoBugs.replace(
    'durationMs',
    "check: ({ summary }) => (summary.crashes > 0 ? 'lost' : 'late'), durationMs",
  );
  const { out } = detcdIn(project({ 's.mjs': strings }), 'swarm', './s.mjs', '--seeds', '8', '--jobs', '1');
  expect(out).toMatch(/lost\s+also: late|late\s+also: lost/);
});

it('shrink keeps the one that it started from', () => {
  const failed = run(join(project({ 'two_bugs.mjs': twoBugs }), 'two_bugs.mjs'), { seed: 2 });
  const dataLoss = {
    location: { file: 'two_bugs.mjs', line: 4 },
    fields: { text: 'status 500 (data lost)' },
  };
  expect(failed.violations[0]).toMatchObject(dataLoss);
  expect(shrink(failed).violations[0]).toMatchObject(dataLoss);
});

it('so does `detcd shrink`, with the fault that causes it', () => {
  const { out, code } = detcdIn(
    project({ 'two_bugs.mjs': twoBugs }),
    'shrink',
    './two_bugs.mjs',
    '--seed',
    '2',
    '--jobs',
    '2',
    '--json',
  );
  expect(code).toBe(0);
  const { violation, after } = JSON.parse(out) as { violation: object; after: { faults: number } };
  expect(violation).toMatchObject({ location: { file: 'two_bugs.mjs', line: 4 } });
  expect(after.faults).toBeGreaterThan(0);
});
