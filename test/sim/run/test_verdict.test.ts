import { expect, it } from 'vitest';
import { callback, run, type Scenario, unique } from '../../../sim/api/library.ts';
import { msg } from '../../../sim/base/message.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { noteLines } from '../../../sim/report/verdict.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { interrupted, runResultOf, verdictOf, withVacuityCheck } from '../../../sim/run/verdict/verdict.ts';
import { parseLogLine } from '../../../sim/trace/log_formats.ts';
import { sumNotes } from '../../../sim/trace/summary/notes.ts';
import { redactText } from '../../../sim/trace/redaction/redact.ts';
import { failing, result } from '../search/swarm/results.ts';
import { formatRunReport } from '../../../cli/shared/run_report.ts';

const logging = (...ids: bigint[]): Scenario => ({
  machines: { app: callback(({ log }) => (ids.forEach((id) => log('issued', { id })), {}), { count: 1 }) },
  nemesis: { faults: [] },
  durationMs: 1000,
  check: ({ logs }) => unique(logs('issued').map(({ id }) => BigInt(id as string))),
});

it('lets only a violation override an interruption, an undecided run or a lost thread', () => {
  const undecided = result('a', 2, { passed: false, outcome: 'inconclusive' });
  const lost = result('a', 3, { passed: false, outcome: 'internal' });
  expect(verdictOf([result('a', 1)], 'test').outcome).toBe('passed');
  expect(verdictOf([result('a', 1)], 'test', [interrupted]).outcome).toBe('inconclusive');
  expect(verdictOf([result('a', 1), undecided], 'test').outcome).toBe('inconclusive');
  expect(verdictOf([undecided, lost], 'test').outcome).toBe('internal');
  expect(verdictOf([undecided, lost, failing('a', 4, 'c', 'm')], 'test', [interrupted]).outcome).toBe(
    'failed',
  );
});

it('is inconclusive unless a property has held on some data', () => {
  const knownFailures = [{ id: 'scenario/check', reason: 'known' }];
  const reasonsOf = (...all: Scenario[]) => {
    const scenarios = all.map((each) => completeScenario({ ...each, knownFailures }, 'test.ts'));
    const runs = scenarios.map((scenario) => runResultOf(runScenario({ scenario, seed: '1' }).info));
    return verdictOf(runs, 'test').reasons;
  };
  expect(reasonsOf(logging(1n, 1n), logging()).at(-1)).toMatchObject({
    id: 'scenario/check',
    messageId: 'earned/never-held',
  });
  expect(reasonsOf(logging(1n, 1n), logging(1n, 2n))).toEqual([]);
  expect(reasonsOf({ ...logging(1n, 1n), always: { other: () => true } })).toEqual([]);
});

it('lists everything that was left out', () => {
  const warnings = ['a', 'b', 'c', 'd'].map((name) => ({
    ...msg('test/left', '{name}', { name }),
    kind: 'leftOut' as const,
  }));
  expect(noteLines(verdictOf([result('a', 1, { warnings })], 'test')).at(-1)).toBe('left out: d');
});

it('notes an outage that never ended before any longer one', () => {
  const runs = (['served', 'never', 'stopped'] as const).map((end, seed) => {
    const longestOutage = { startNs: 0, durationNs: end === 'never' ? 1e9 : 9e9, end, faults: [] };
    return result('a', seed, { service: { attempts: 10, served: 9, longestOutage } });
  });
  expect(verdictOf(runs, 'test').service?.longestOutage).toMatchObject({ end: 'never', seed: '1' });
});

it('prints a lost subject once', () => {
  const warnings = [{ ...msg('test/lost', 'no quota'), kind: 'lostSubject' as const }];
  const file = runScenario({ scenario: completeScenario(logging(1n), 'test.ts'), seed: '1' });
  const { info } = withVacuityCheck({ ...file, info: { ...file.info, warnings } });
  const text = formatRunReport({ ...file, info }, { footer: [] }, String);
  expect(text.match(/no quota|INCONCLUSIVE/g)).toEqual(['INCONCLUSIVE', 'no quota']);
});

it('groups the notes over seeds, in any batches', () => {
  const runs = [1, 2, 3].map((seed) =>
    result('a', seed, {
      warnings: seed === 1 ? [] : [{ ...msg('test/exit', 'exited {seed} times', { seed }), kind: 'excused' }],
      errors: [{ service: 'api', text: 'TypeError: x', stack: ['at api.mjs:6'], key: 'x', count: 2 }],
      checks: { 'not applicable': ['raft/log'] },
      service: {
        attempts: 10,
        served: 9,
        longestOutage: { startNs: 0, durationNs: seed * 1e9, end: 'served', faults: [] },
      },
    }),
  );
  const verdict = verdictOf(runs, 'test');
  expect(verdict).toMatchObject(
    sumNotes([verdictOf(runs.slice(0, 2), 'test'), verdictOf(runs.slice(2), 'test')]),
  );
  expect(noteLines(verdict)).toEqual([
    'operations 27 of 30 served',
    'outage     longest: 3 s (a, seed 3)',
    'error 6 times in 3 of 3 runs: api: TypeError: x, at api.mjs:6',
    'not applicable: raft/log (3 runs)',
    'excused in 2 of 3 runs (a, seed 2): exited 2 times',
  ]);
});

it.for([
  ['9007199254740991', 9_007_199_254_740_991],
  ['0.30000000000000004', 0.1 + 0.2],
  ['1.500000000000000000', 1.5],
  ['1800000000000000000'],
  ['-9007199254740993'],
  ['0.12345678901234567891'],
  ['1e999'],
] as [string, number?][])('does not round the logged number %s', ([numeral, id = numeral]) => {
  for (const line of [
    `{"a":[{"id":${numeral}}],"s":"\\" ${numeral}"}`,
    `x { a: [ { id: ${numeral} } ], s: '" ${numeral}' }`,
  ])
    expect(parseLogLine(line, undefined, () => []).fields).toEqual({ a: [{ id }], s: `" ${numeral}` });
  expect(redactText(`{"password":"k7Qw81zzTx","id":${numeral}}`)).toContain(String(id));
});

it('compares and quotes bigints exactly', () => {
  const id = 1_800_000_000_000_000_001n;
  expect(run(logging(id, id + 1n)).passed).toBe(true);
  expect(run(logging(id, id)).violations).toMatchObject([{ fields: { value: `"${id}"` } }]);
});
