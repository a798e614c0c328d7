import { expect, it, onTestFinished, vi } from 'vitest';
import { checkRecording } from '../../../sim/api/checkers.ts';
import { redactedHistory } from '../../../sim/report/redacted_history.ts';
import { parseJsonLines, writeJsonLines } from '../../../sim/services/etcd/checkers/history/json_lines.ts';

type Call = [request: object, response: object];

function save(calls: Call[], auth: object[] = []): string {
  const lines = calls.map(([request, response], id) => ({
    type: 'operation',
    id,
    process: 1,
    call: [2 * id, 2 * id],
    return: [2 * id + 1, 2 * id + 1],
    request,
    status: 'ok',
    response: {
      ...response,
      revision: 1 + calls.slice(0, id + 1).filter(([each]) => 'value' in each).length,
    },
  }));
  const text = [{ type: 'history', format: 'detcd', version: 1 }, ...lines].map((each) =>
    JSON.stringify(each),
  );
  const history = { ...parseJsonLines(text.join('\n')), auth: auth as never };
  return writeJsonLines(redactedHistory(history, [{ API_TOKEN: 'SECRET-k7' }, { API_TOKEN: 'SECRET-m3' }]));
}

const put = (key: string, value: string): Call => [{ kind: 'put', key, value }, { kind: 'put' }];
const range = (request: object, ...kvs: [string, string][]): Call => [
  { kind: 'range', ...request },
  { kind: 'range', kvs: kvs.map(([key, value]) => ({ key, value })) },
];

function expectVerdicts(writes: Call[], right: Call, wrong: Call): void {
  const texts = [right, wrong].map((last) => save([...writes, last]));
  expect(texts.join()).not.toContain('SECRET');
  expect(texts.map((text) => checkRecording(text).verdict)).toEqual(['passed', 'failed']);
}

it.for([
  ['db/password', 'aSECRET', 'bSECRET'],
  ['tokens/ann', 'aSECRET', 'bSECRET'],
  ['config', '{"password":"aSECRET"}', '{"password":"bSECRET"}'],
  ['url', 'postgres://a:aSECRET@db', 'postgres://a:bSECRET@db'],
  ['copy', 'SECRET-k7', 'SECRET-m3'],
] as const)('hides the values of %s, and a stale read still fails', ([key, old, current]) => {
  expectVerdicts(
    [put(key, old), put(key, current)],
    range({ key }, [key, current]),
    range({ key }, [key, old]),
  );
});

it('hides a token that is part of its key', () => {
  const key = 'tokens/f3SECRET91Lm';
  expectVerdicts(
    [put(key, 'ann'), put(key, 'bob')],
    range({ key }, [key, 'bob']),
    range({ key }, [key, 'ann']),
  );
});

it('keeps the order of keys, and the keys in a range', () => {
  const keys = ['s/A', 's/SECRET-k7', 's/SECRET-m3', 's/T', 's/a'];
  const pairs = keys.map((key): [string, string] => [key, '1']);
  const writes = keys.map((key) => put(key, '1'));
  const all = { key: 's/', rangeEnd: 's0' };
  expectVerdicts(writes, range(all, ...pairs), range(all, ...pairs.toSpliced(1, 1)));
  const prefix = { key: 's/SECRET-k7', rangeEnd: 's/SECRET-k8' };
  expectVerdicts(writes, range(prefix, ...pairs.slice(1, 2)), range(prefix, ...pairs.slice(1, 3)));
});

it('keeps the order of values that a txn compares', () => {
  const compares = [{ target: 'value', result: 'less', key: 'a', operand: 'T' }];
  const txn = (succeeded: boolean): Call => [
    { kind: 'txn', compares, success: [], failure: [] },
    { kind: 'txn', succeeded, results: [] },
  ];
  expectVerdicts([put('a', 'SECRET-k7')], txn(true), txn(false));
});

it("hides the passwords of etcd's users, and keeps other data", () => {
  const text = save([put('a', 'hunter-22'), put('lock/token', '17')], [{ input: { password: 'hunter-22' } }]);
  expect(text.match(/(?<="value":")[^"]*/g)).toEqual(['[redacted 1]', '17']);
});

it('keeps credentials if DETCD_REDACT is 0', () => {
  vi.stubEnv('DETCD_REDACT', '0');
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(save([put('password', 'SECRET')])).toContain('SECRET');
});
