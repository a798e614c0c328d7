import { expect, it } from 'vitest';
import { checkParsedHistory, parseRecorded } from '../../../../sim/files/history_file.ts';

function verdictOf(request: object, response: object): string {
  const operation = { type: 'operation', id: 1, process: 1, call: [1, 1], return: [2, 2], status: 'ok' };
  const file = parseRecorded(JSON.stringify({ ...operation, request, response }));
  return checkParsedHistory(file, { stepsMax: 1000 }).verdict;
}

it('checks the count of a get with a limit', () => {
  const verdicts = [0, 4].map((count) =>
    verdictOf({ kind: 'range', key: 'a', limit: 1 }, { kind: 'range', kvs: [], count }),
  );
  expect(verdicts).toEqual(['passed', 'failed']);
});

it('does not pass the previous pair of a swap, which a register lacks', () => {
  const compares = [{ target: 'version', result: 'equal', key: 'a', operand: 0 }];
  const success = [{ kind: 'put', key: 'a', value: '1', prevKv: true }];
  const results = [{ kind: 'put', prevKv: { key: 'a', value: 'never written' } }];
  expect(
    verdictOf({ kind: 'txn', compares, success, failure: [] }, { kind: 'txn', succeeded: true, results }),
  ).toBe('inconclusive');
});

it.for(['compacted', 'futureRevision'])('a get of a negative revision cannot fail as %s', (error) => {
  expect(verdictOf({ kind: 'range', key: 'a', revision: -1 }, { kind: 'error', error })).toBe('failed');
});

it('a get of a negative revision in a txn can only fail as compacted', () => {
  const txn = {
    kind: 'txn',
    compares: [],
    success: [{ kind: 'range', key: 'a', revision: -2 }],
    failure: [],
  };
  const verdicts = ['compacted', 'futureRevision'].map((error) => verdictOf(txn, { kind: 'error', error }));
  expect(verdicts).toEqual(['passed', 'failed']);
});
