/** Tests the claims that the verdict on a recorded history makes. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { bankModel, calls, checkAgainstModel, checkRecording } from '../../../sim/api/checkers.ts';
import { decimalSum } from '../../../sim/checkers/objects/decimal.ts';
import { oneByOne } from './history/one_by_one.ts';

const given = (file: string): string => readFileSync(new URL(`given/${file}`, import.meta.url), 'utf8');

it('a guessed model comes with the others that fit', () => {
  const overtaken = oneByOne(['enqueue', '1'], ['enqueue', '2'], ['dequeue', 'nil', '2']);
  expect(checkRecording(overtaken)).toMatchObject({
    verdict: 'passed',
    model: 'unordered-queue',
    otherModels: ['fifo-queue', 'total-queue'],
  });
  expect(checkRecording(overtaken, { model: 'fifo-queue' })).toMatchObject({
    verdict: 'failed',
    otherModels: [],
  });
  expect(checkRecording(oneByOne(['write', '1']))).toMatchObject({ model: 'registers', otherModels: [] });
});

it('only a passed linearizability check is called linearizable', () => {
  const set = oneByOne(['add', '1'], ['read', 'nil', '#{1}']);
  expect(checkRecording(set)).toMatchObject({ verdict: 'passed', isLinearizable: false });
  expect(checkRecording(set, { model: 'linearizable-set' }).isLinearizable).toBe(true);
  expect(checkRecording(oneByOne(['txn', '[[:append 1 1]]'], ['txn', '[[:r 1 [1]]]']))).toMatchObject({
    verdict: 'passed',
    isLinearizable: false,
  });
  expect(checkRecording(given('two_hold_one_lock.edn')).isLinearizable).toBe(false);
  expect(checkRecording(given('lost_puts_name_expired_leases.jsonl')).isLinearizable).toBe(true);
});

it('a pass without real time claims only sequential consistency', () => {
  const history = calls([{ client: 1, input: { f: 'read' }, output: {}, start: 0, end: 1 }]);
  const { checks } = checkAgainstModel(history, bankModel(new Map()), { stepsMax: 100, isTimeless: true });
  expect(checks).toMatchObject([{ id: 'history/sequential-consistency', status: 'passed' }]);
});

it('a history in which nothing was answered is inconclusive', () => {
  const lostPut = given('unwritten_value_at_an_open_revision.jsonl').split('\n').slice(0, 2).join('\n');
  for (const text of [given('nothing_answered.edn'), lostPut])
    expect(checkRecording(text)).toMatchObject({
      verdict: 'inconclusive',
      isLinearizable: false,
      checks: [{ id: 'history/responses', detail: { messageId: 'history/nothing-answered' } }],
    });
});

it('the read of an unwritten value is blamed, not the next write', () => {
  expect(checkRecording(given('unwritten_value_at_an_open_revision.jsonl')).violations).toMatchObject([
    { messageId: 'store/unexplained-write', data: { culprit: 2, contradiction: [2] } },
  ]);
});

it('a transaction that reads an unwritten value breaks every isolation level', () => {
  const { violations } = checkRecording(given('txn_reads_an_unwritten_value.edn'), {
    model: 'read-uncommitted',
  });
  expect(violations).toMatchObject([{ data: { anomaly: 'garbage read', holds: [] } }]);
});

it('balances are added as decimals, and a lost cent still fails', () => {
  const text = given('bank_with_decimals.edn');
  expect(checkRecording(text).verdict).toBe('passed');
  expect(checkRecording(text.replace('1 0.2M}}', '1 0.19M}}')).violations).toMatchObject([
    { messageId: 'object/wrong-total', fields: { sum: 0.29, expected: 0.3 } },
  ]);
  expect(decimalSum([1e12, 0.01, -0.3])).toBe(999_999_999_999.71);
});

it('negative balances pass only if they are allowed', () => {
  const text = given('bank_with_an_overdraft.edn');
  const model = 'bank-negative-balances';
  expect(checkRecording(text)).toMatchObject({ verdict: 'failed', otherModels: [model] });
  expect(checkRecording(text, { model }).verdict).toBe('passed');
  expect(checkRecording(text.replace('0 -5', '0 -6'), { model }).verdict).toBe('failed');
  const history = calls([
    {
      client: 1,
      input: { f: 'transfer', value: { from: 'a', to: 'b', amount: 0.2 } },
      output: true,
      start: 0,
      end: 1,
    },
    { client: 1, input: { f: 'read' }, output: { a: -0.1, b: 0.3 }, start: 2, end: 3 },
  ]);
  const accounts = new Map(Object.entries({ a: 0.1, b: 0.1 }));
  const verdicts = [false, true].map(
    (negativeBalances) =>
      checkAgainstModel(history, bankModel(accounts, { negativeBalances }), { stepsMax: 100 }).verdict,
  );
  expect(verdicts).toEqual(['violation', 'linearizable']);
});
