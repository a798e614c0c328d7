import { describe, expect, it } from 'vitest';
import { fromText } from '../../../../core/base/bytes.ts';
import { requestJson, responseJson } from '../../../../sim/services/etcd/checkers/history/call_json.ts';
import type {
  EtcdRequest,
  EtcdResponse,
} from '../../../../sim/services/etcd/checkers/history/etcd_history.ts';

const [x, value] = [fromText('x'), fromText('v')];

describe('requests and responses as JSON', () => {
  it('of a traced put includes ignoreValue and ignoreLease, and then always a lease', () => {
    const put = (more: object): EtcdRequest => ({ kind: 'put', put: { key: x, value, ...more } });
    expect(requestJson(put({}))).toEqual({ kind: 'put', key: 'x', value: 'v' });
    expect(requestJson(put({ ignore_value: true }), 'trace')).toMatchObject({
      lease: '0',
      ignoreValue: true,
    });
    expect(requestJson(put({ ignore_lease: true }), 'trace')).toMatchObject({
      lease: '0',
      ignoreLease: true,
    });
  });

  it('of a traced range includes its sort order and filters unless they are the defaults', () => {
    const json = (more: object): unknown =>
      requestJson({ kind: 'range', range: { key: x, ...more } }, 'trace');
    const plain = { kind: 'range', key: 'x' };
    expect(json({ sort_order: 'ASCEND', sort_target: 'KEY', min_mod_revision: 0 })).toEqual(plain);
    expect(json({ sort_order: 'DESCEND' })).toEqual({ ...plain, sortOrder: 'descend' });
    expect(json({ sort_target: 'CREATE' })).toEqual({ ...plain, sortTarget: 'create' });
    expect(
      json({
        sort_order: 'ASCEND',
        sort_target: 'VALUE',
        min_mod_revision: 1,
        max_mod_revision: 2,
        min_create_revision: 3,
        max_create_revision: 4,
      }),
    ).toEqual({
      ...plain,
      sortOrder: 'ascend',
      sortTarget: 'value',
      minModRevision: 1,
      maxModRevision: 2,
      minCreateRevision: 3,
      maxCreateRevision: 4,
    });
  });

  it('of a txn includes what it read at older revisions', () => {
    const request: EtcdRequest = {
      kind: 'txn',
      txn: {
        compare: [],
        success: [
          { kind: 'range', range: { key: x, revision: 2 } },
          { kind: 'put', put: { key: x, value } },
        ],
        failure: [],
      },
    };
    const json = requestJson(request);
    expect(json).toEqual({
      kind: 'txn',
      compares: [],
      success: [
        { kind: 'range', key: 'x', revision: 2 },
        { kind: 'put', key: 'x', value: 'v' },
      ],
      failure: [],
    });
    const response = {
      kind: 'txn',
      txn: {
        header: { revision: 5, raft_term: 3 },
        succeeded: true,
        responses: [
          { kind: 'range', range: { kvs: [], count: 0, more: false } },
          { kind: 'put', put: {} },
        ],
      },
    } as unknown as EtcdResponse;
    expect(responseJson(request, response)).toEqual({
      kind: 'txn',
      succeeded: true,
      revision: 5,
      term: 3,
      results: [{ kind: 'range', kvs: [], count: 0, more: false }, { kind: 'put' }],
    });
  });
});
