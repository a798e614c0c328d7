/** `detcd swarm --single-faults`. */
import { expect, it } from 'vitest';
import { detcdIn } from '../../cli/run_here.ts';
import { project } from '../runtimes/node/project.ts';

/** The program acknowledges a write before its fsync, so a power loss between the two repeats it. */
const scenarioWith = (faults: string): string => `import { callback, none } from 'detcd';
const program = ({ disk, log }) => {
  if (disk.read('state') !== null) return {};
  disk.write('state', 'x');
  log('stored');
  disk.sync('state', () => {});
  return {};
};
export default {
  machines: { idle: callback(() => ({}), { count: 1 }), app: callback(program, { count: 1 }) },
  nemesis: { faults: ${faults}, machines: ['app'] },
  durationMs: 1000,
  check: ({ logs }) => none(logs('stored').slice(1)),
};`;
const early = scenarioWith("['kill', 'crash']");

const search = ['swarm', './s.mjs', '--single-faults=all'];
const jsonOf = (folder: string, ...args: string[]) => JSON.parse(detcdIn(folder, ...args, '--json').out);

it('finds the same failures with any number of threads or shards, and reproduces each', () => {
  const folder = project({ 's.mjs': early });
  const args = [...search, '--from=7'];
  const { failures, ...report } = jsonOf(folder, ...args, '--jobs=1');
  expect(report.outcome).toBe('failed');
  expect(report.explanation).toBeDefined();
  expect(failures).toHaveLength(1);
  expect(jsonOf(folder, ...args, '--jobs=3').failures).toEqual(failures);

  for (const shard of ['1/2', '2/2']) detcdIn(folder, ...args, `--shard=${shard}`, '--out=parts');
  expect(jsonOf(folder, 'show', 'parts')).toMatchObject({ runs: report.runs, missing: [], failures });

  const last = failures[0].runs.at(-1);
  expect(last.seed).toMatch(/^7f\d+$/);
  const again = detcdIn(folder, ...last.reproduce.split(' ').slice(2));
  expect([again.code, again.out]).toEqual([1, expect.stringContaining('scenario/check')]);
});

it('claims all single faults only once it has tried them', () => {
  const folder = project({ 's.mjs': scenarioWith("['kill']") });
  expect(detcdIn(folder, 'swarm', './s.mjs', '--single-faults=2').out).toMatch(/2 of \d+ single faults/);
  expect(detcdIn(folder, ...search, '--seeds=2')).toMatchObject({
    code: 0,
    out: expect.stringMatching(/2 seeds and all \d+ single faults/),
  });
});

it.each([
  ['--single-faults all', '--single-faults needs a scenario'],
  ['./s.mjs --single-faults 0', 'expected "all" or a whole number'],
])('rejects %s', (line, message) => {
  const { code, err } = detcdIn(project({ 's.mjs': early }), 'swarm', ...line.split(' '));
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining(message) });
});
