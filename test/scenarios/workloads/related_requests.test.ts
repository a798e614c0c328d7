import { expect, it } from 'vitest';
import { type ClientRequest, type SuccessResponse, validateRequest } from '../../../core/api/rpcs.ts';
import { focusOf, sometimesInTxn } from '../../../scenarios/workloads/related_requests.ts';
import { operationsOf } from '../../../sim/services/etcd/checkers/api/exchanges.ts';
import { anyClientRequest } from '../../../sim/services/etcd/workload/any_request.ts';
import { RandomStream } from '../../../sim/world/random.ts';
import { addMember, grant, put, text } from '../../core/server/requests.ts';

const random = new RandomStream('related');

it('puts a plain request alone into either branch of a txn, or into a nested one', () => {
  const requests = Array.from({ length: 100 }, () => sometimesInTxn(random, put('a')));
  const shapeOf = (request: ClientRequest | undefined): string => {
    if (request?.kind !== 'txn') return 'put';
    const { success, failure } = request.txn;
    return success.length > 0 ? `success ${shapeOf(success[0])}` : `failure ${shapeOf(failure[0])}`;
  };
  expect(requests.map(shapeOf)).toEqual(
    expect.arrayContaining(['put', 'success put', 'failure put', 'success success put']),
  );
  for (const each of requests)
    expect([validateRequest(each), operationsOf(each)]).toEqual([null, [put('a')]]);
  expect(sometimesInTxn(random, grant(1n, 1))).toEqual(grant(1n, 1));
});

it.for([
  [addMember(4, true), { member_add: { member: { ID: 77n } } }, 'member_promote', { ID: 77n }],
  [grant(0n, 5), { lease_grant: { ID: 88n } }, 'lease_keep_alive', { ID: 88n }],
  [put('only'), {}, 'delete_range', { key: 'only' }],
  [{ kind: 'compact', compact: { revision: 41 } }, {}, 'compact', { revision: 41 }],
  [{ kind: 'user_delete', user_delete: { name: text('u7') } }, {}, 'user_add', { name: 'u7' }],
] as const)('names the subject of request %# in the next one', ([request, body, kind, expected]) => {
  const focus = focusOf(request, { kind: request.kind, ...body } as SuccessResponse);
  expect(anyClientRequest(random, { kinds: [kind], ...focus })).toMatchObject({ [kind]: expected });
});
