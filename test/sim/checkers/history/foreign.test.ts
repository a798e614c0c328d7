import { describe, expect, it } from 'vitest';
import { type EdnMap, parseEdnStart } from '../../../../sim/checkers/history/edn.ts';
import { registersOf } from '../../../../sim/checkers/history/jepsen.ts';
import { readJepsenMaps } from '../../../../sim/checkers/history/jepsen_maps.ts';
import {
  joinClients,
  parseRobustnessOperations,
  parseRobustnessWatches,
} from '../../../../sim/services/etcd/checkers/history/robustness.ts';
import { checkParsedHistory, parseRecorded } from '../../../../sim/files/history_file.ts';

const stepsMax = 100_000;

/** Returns a put operation as a line of JSON, in the format that etcd's robustness suite writes. */
const put = (key: string, value: string, call: number, revision: number, error = ''): string =>
  JSON.stringify({
    ClientId: 1,
    Input: {
      Type: 'txn',
      LeaseGrant: null,
      LeaseRevoke: null,
      Range: null,
      Txn: {
        Conditions: null,
        OperationsOnSuccess: [
          {
            Type: 'put-operation',
            Range: { Start: '', End: '', Limit: 0 },
            Put: { Key: key, Value: { Value: value }, LeaseID: 0 },
            Delete: { Key: '' },
          },
        ],
        OperationsOnFailure: null,
      },
      Defragment: null,
      Compact: null,
    },
    Call: call,
    Output: {
      Txn: error === '' ? { Failure: false, Results: [{ KVs: null, Count: 0, Deleted: 0 }] } : null,
      Range: null,
      ClientError: '',
      Revision: error === '' ? revision : 0,
      Persisted: false,
      PersistedRevision: 0,
      Error: error,
    },
    Return: error === '' ? call + 5 : 0,
  });

const list = (call: number, revision: number, kvs: readonly (readonly [string, string, number])[]): string =>
  JSON.stringify({
    ClientId: 2,
    Input: { Type: 'range', Range: { Start: 'key', End: 'kez', Limit: 0, Revision: 0 } },
    Call: call,
    Output: {
      Range: {
        KVs: kvs.map(([Key, Value, ModRevision]) => ({ Key, Value: { Value }, ModRevision, Version: 1 })),
        Count: kvs.length,
      },
      ClientError: '',
      Revision: revision,
      Error: '',
    },
    Return: call + 5,
  });

describe("reports of etcd's robustness suite", () => {
  const first = parseRobustnessOperations(
    [put('key1', 'a', 10, 2), put('key2', 'b', 20, 0, 'timeout')].join('\n'),
  );
  const check = (line: string, watch = ''): string => {
    const operations = joinClients([first, parseRobustnessOperations(line)]);
    const watches = parseRobustnessWatches(watch, 'client-2');
    return checkParsedHistory(
      { form: "etcd's robustness report", history: { operations, watches } },
      { stepsMax },
    ).verdict;
  };

  it('may show the effect of a write without a response, but not a value that was never written', () => {
    expect(check(list(40, 2, [['key1', 'a', 2]]))).toBe('passed');
    expect(
      check(
        list(40, 3, [
          ['key1', 'a', 2],
          ['key2', 'b', 3],
        ]),
      ),
    ).toBe('passed');
    expect(
      check(
        list(40, 3, [
          ['key1', 'a', 2],
          ['key2', 'c', 3],
        ]),
      ),
    ).toBe('failed');
    expect(check(list(40, 2, []))).toBe('failed');
  });

  it('include watches, which are checked against the linearization', () => {
    const watch = (value: string): string =>
      JSON.stringify({
        Request: { Key: 'key', Revision: 2, WithPrefix: true, WithProgressNotify: true, WithPrevKV: true },
        Responses: [
          {
            Events: [
              {
                Type: 'put-operation',
                Key: 'key1',
                Value: { Value: value },
                Revision: 2,
                IsCreate: true,
                PrevValue: null,
              },
            ],
            IsProgressNotify: false,
            Revision: 2,
            Time: 50,
          },
          { Events: null, IsProgressNotify: true, Revision: 2, Time: 60 },
        ],
      });
    expect(check(list(40, 2, [['key1', 'a', 2]]), watch('a'))).toBe('passed');
    expect(check(list(40, 2, [['key1', 'a', 2]]), watch('z'))).toBe('failed');
    const asProgress = watch('z').replace('"IsProgressNotify":false', '"IsProgressNotify":true');
    expect(parseRobustnessWatches(asProgress, 'client-2')[0]?.responses[0]?.response.events).toHaveLength(1);
  });

  it('are rejected if a response has an unknown error, or more results than operations', () => {
    const failed = list(40, 2, []).replace('"ClientError":""', '"ClientError":"corrupt"');
    expect(() => parseRobustnessOperations(failed)).toThrow(/Output.ClientError/);
    const Output = { Txn: { Results: [{ Deleted: 1 }] }, Revision: 1 };
    const empty = JSON.stringify({
      ClientId: 1,
      Input: { Type: 'txn', Txn: {} },
      Call: 1,
      Output,
      Return: 2,
    });
    expect(() => parseRobustnessOperations(empty)).toThrow(/Txn.Results/);
  });

  it('distinguish 64-bit lease ids, and long values by their hashes', () => {
    const line =
      '{"ClientId":1,"Input":{"Type":"leaseGrant","LeaseGrant":{"LeaseID":7587881234567890123}},"Call":1,"Output":{"LeaseGrant":{"LeaseID":0},"Revision":1,"Error":""},"Return":2}';
    expect(parseRobustnessOperations(line)[0]?.input).toEqual({
      kind: 'lease_grant',
      lease_grant: { ID: 7587881234567890123n },
    });
    const hashed = put('key1', 'a', 1, 2).replace('{"Value":"a"}', '{"Hash":12345}');
    expect(parseRobustnessOperations(hashed)[0]?.input).toEqual({
      kind: 'put',
      put: { key: 'key1', value: '#12345' },
    });
  });

  it('include compactions and their errors', () => {
    const compact = (call: number, revision: number, error: string): string =>
      JSON.stringify({
        ClientId: 2,
        Input: { Type: 'compact', Compact: { Revision: revision } },
        Call: call,
        Output: { Compact: {}, ClientError: error, Revision: -1, Error: '' },
        Return: call + 1,
      });
    expect(check(compact(30, 2, ''))).toBe('passed');
    expect(
      check(
        `${compact(30, 2, '')}\n${compact(40, 2, 'etcdserver: mvcc: required revision has been compacted')}`,
      ),
    ).toBe('passed');
    expect(check(`${compact(30, 2, '')}\n${compact(40, 2, '')}`)).toBe('failed');
    expect(check(compact(40, 2, 'etcdserver: mvcc: required revision is a future revision'))).toBe('failed');
  });
});

describe('EDN', () => {
  it('is parsed in the subset that Jepsen writes', () => {
    const { value } = parseEdnStart(1, '{:a [1 -2 nil] :b "x y", :c #{true} :d :k}');
    expect((value as EdnMap).entries()).toEqual([
      [':a', [1, -2, null]],
      [':b', { text: 'x y' }],
      [':c', [true]],
      [':d', ':k'],
    ]);
    expect(() => parseEdnStart(3, '{:a [1}').value).toThrow('line 3');
  });

  it('of registers is checked, plain or as tuples with versions', () => {
    const plain = (value: number): string =>
      [
        '{:process 0, :type :invoke, :f :write, :value 3}',
        '{:process 0, :type :ok, :f :write, :value 3}',
        '{:process :nemesis, :type :info, :f :start, :value nil}',
        '{:process 1, :type :invoke, :f :read, :value nil}',
        `{:process 1, :type :ok, :f :read, :value ${value}}`,
      ].join('\n');
    expect(checkParsedHistory(parseRecorded(plain(3)), { stepsMax }).verdict).toBe('passed');
    expect(checkParsedHistory(parseRecorded(plain(4)), { stepsMax }).verdict).toBe('failed');
    const tuples = registersOf(
      readJepsenMaps(
        [
          '{:type :invoke, :f :cas, :value [7 [nil [1 2]]], :process 4, :time 1, :index 0}',
          '{:type :fail, :f :cas, :value [7 [nil [1 2]]], :error :did-not-succeed, :process 4, :time 2, :index 1}',
          '{:type :invoke, :f :read, :value [7 [nil nil]], :process 4, :time 3, :index 2}',
          '{:type :ok, :f :read, :value [7 [1 5]], :process 4, :time 4, :index 3}',
        ].join('\n'),
        false,
      ),
    );
    expect(tuples.map(({ input }) => input)).toEqual([
      { kind: 'compareAndSwap', key: '7', expected: { value: '1' }, value: '2' },
      { kind: 'get', key: '7' },
    ]);
    expect(tuples[1]?.outcome).toEqual({
      status: 'ok',
      output: { kind: 'get', value: '5', modRevision: 1, revision: 1 },
    });
  });
});
