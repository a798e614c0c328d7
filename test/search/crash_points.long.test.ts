/** `detcd swarm --crash-points`. */
import { expect, it } from 'vitest';
import { detcdIn } from '../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

/** The program acknowledges a write before its fsync, so a power loss at the points 3 and 4 repeats it. */
const early = `import { callback, none } from 'detcd';
const program = ({ disk, log }) => {
  if (disk.read('state') !== null) return {};
  disk.write('state', 'x');
  log('stored');
  disk.sync('state', () => {});
  return {};
};
export default {
  machines: { idle: callback(() => ({}), { count: 1 }), app: callback(program, { count: 1 }) },
  durationMs: 1000,
  check: ({ logs }) => none(logs('stored').slice(1)),
};`;

const search = ['swarm', './s.mjs', '--crash-points', '--machines=app', '--downtime=50ms'];
const jsonOf = (folder: string, ...args: string[]) => JSON.parse(detcdIn(folder, ...args, '--json').out);

it('finds the same failures with any number of threads or shards, and reproduces each', () => {
  const folder = project({ 's.mjs': early });
  const args = [...search, '--faults=kill,crash', '--from=7'];
  const { failures, ...report } = jsonOf(folder, ...args, '--jobs=1');
  expect(report).toMatchObject({ outcome: 'failed', runs: 11, crashPoints: [{ points: 5, runs: 10 }] });
  expect(report.explanation).toBeDefined();
  expect(failures).toMatchObject([
    { runs: [3, 4].map((point) => ({ crashPoint: { point, fault: 'crash' } })) },
  ]);
  expect(jsonOf(folder, ...args, '--jobs=3').failures).toEqual(failures);

  for (const shard of ['1/2', '2/2']) detcdIn(folder, ...args, `--shard=${shard}`, '--out=parts');
  expect(jsonOf(folder, 'show', 'parts')).toMatchObject({ runs: 11, missing: [], failures });

  const [, last] = failures[0].runs;
  expect(jsonOf(folder, ...last.reproduce.split(' ').slice(2)).failures[0].runs).toEqual([last]);
});

it('claims all points only once it has tried them, and resumes only the same search', () => {
  const folder = project({ 's.mjs': early });
  expect(detcdIn(folder, ...search, '--jobs=1', '--stop-on-failure').out).toContain('only some of 5 crash');
  expect(detcdIn(folder, ...search, '--resume', '--faults=kill').code).toBe(2);
  expect(detcdIn(folder, ...search, '--resume').out).toContain('all 5 crash points');
  expect(detcdIn(folder, ...search, '--faults=kill', '--seeds=2')).toMatchObject({
    code: 0,
    out: expect.stringContaining('all 10 crash points'),
  });
});

it.each([
  ['--crash-points', '--crash-points needs a scenario'],
  ['./s.mjs --faults kill', '--faults applies only with --crash-points'],
  ['./s.mjs --crash-points --time 5s', '--time'],
  ['./s.mjs --crash-points --canary', '--canary'],
  ['./s.mjs --crash-points --downtime 500', 'such as 500ms'],
  ['./s.mjs --crash-points --point 7', '--point 7: s has 6 crash points'],
  ['./s.mjs --crash-points --max-points 5', 'more than the limit of 5'],
])('rejects %s', (line, message) => {
  const { code, err } = detcdIn(project({ 's.mjs': early }), 'swarm', ...line.split(' '));
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining(message) });
});
