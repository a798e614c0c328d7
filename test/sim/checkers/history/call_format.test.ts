import { expect, it } from 'vitest';
import { responseText } from '../../../../sim/services/etcd/checkers/history/call_format.ts';

it.each([
  [5, ' = renewed for 5 s'],
  [0, ' = lease not found'],
])('describes a keep-alive response with a TTL of %d', (TTL, text) => {
  const request = { kind: 'lease_keep_alive', lease_keep_alive: { ID: 7n } } as const;
  expect(responseText(request, { kind: 'lease_keep_alive', lease_keep_alive: { TTL } })).toBe(text);
});
