/** `npm run bench -- bugs`, on a cheap case of each set but `upstream`, which downloads etcd. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { reportOf, runDriver } from '../../../bench/bugs/run_driver.ts';

it.each([
  'scripted/no-drain',
  'stored/wall-clock-ids/request',
  'stored/wall-clock-ids/exported',
  'known/rename-not-synced',
  'mutants/vote-ignores-log-length',
  'lab/candidate-timer',
])('%s is found, and its twin passes', (name) => {
  expect(reportOf(name).sets).toMatchObject([
    { cases: [{ outcome: 'found', twinRuns: 1, falsePositives: [] }] },
  ]);
});

it('each random mutant is found, or has a reason why not', () => {
  const outcome = expect.toBeOneOf(['found', 'unseen', 'no difference', 'never reached']);
  const { sets } = reportOf('random-mutants/storage/snap', '--sample=2', '--seeds=1');
  expect(sets).toMatchObject([{ cases: [{ outcome }, { outcome }] }]);
});

it('a program is searched from each first seed, in both checkouts', () => {
  const shrunk = { steps: expect.any(Array), faults: 1, failsOnTwin: false };
  const cases = [1, 101].map((from) => ({ from, outcome: 'found', shrunk }));
  expect(reportOf('wall-clock-ids', '--from=1,101', '--against=.', '--shrink', '--warm')).toMatchObject({
    sets: [{ name: 'programs', cases }],
    against: { sets: [{ cases }], lost: [] },
  });
});

it('a strategy that has found a bug can be left out', () => {
  const strategiesOf = (...flags: string[]) =>
    Object.keys(reportOf('graphql-ws', '--twins=0', ...flags).sets[0]?.bugsByStrategy ?? {});
  const [first] = strategiesOf();
  const others = strategiesOf(`--without=${first}`);
  expect(others).not.toEqual([]);
  expect(others).not.toContain(first);
});

it('a case that needs Go is skipped without it', () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('PATH', '');
  const { status, stdout } = runDriver('deep/bunt', '--json');
  expect([status, JSON.parse(stdout)]).toMatchObject([0, { sets: [{ cases: [{ outcome: 'skipped' }] }] }]);
});

it('a missed bug does not fail the command, but a case that cannot run does', () => {
  expect(runDriver('known/rename-not-synced', '--seeds=0', '--twins=0').status).toBe(0);
  expect(runDriver('known/rename-not-synced', '--save=package.json').status).toBe(1);
});

it.each([
  ['--fast', "unknown option '--fast'"],
  ['--from=1,x', '--from: expected a whole number'],
  ['known/X1', 'no case of known matches "X1"'],
  ['(', '"(" is not a regular expression'],
])('%s is refused without a stack trace', (argument, problem) => {
  const { status, stderr } = runDriver(argument);
  expect([status, stderr]).toEqual([2, expect.stringContaining(problem)]);
  expect(stderr).not.toMatch(/^\s+at /m);
});
