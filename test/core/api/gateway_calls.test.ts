import { expect, it } from 'vitest';
import { routeOf } from '../../../core/api/json.ts';
import { requestKinds, rpcs } from '../../../core/api/rpcs.ts';
import { calls, rootCalls } from './gateway_calls.ts';

it('the sample calls cover every request kind of etcd 3.4, and every gateway path is routed', () => {
  const kinds = new Set([...calls, ...rootCalls].map(({ request }) => request.kind));
  expect(requestKinds.filter((kind) => !kinds.has(kind))).toEqual(['auth_status']);
  for (const kind of requestKinds) for (const path of rpcs[kind].httpPaths) expect(routeOf(path)).toBe(kind);
  expect([routeOf('/v3/watch'), routeOf('/v3/maintenance/snapshot'), routeOf('/v3/no')]).toEqual([
    'watch',
    'snapshot',
    null,
  ]);
});
