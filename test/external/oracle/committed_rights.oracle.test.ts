/**
 * Tests how a committed request is applied if its user's permissions changed after it was proposed. Clients
 * cannot time that race, so the test forges proposals through the peer URL.
 */
import { describe, expect, it } from 'vitest';
import type { RequestOp, TxnRequest } from '../../../core/api/kv.ts';
import { encodeRaftRequest } from '../../../core/api/raft_request.ts';
import { encodeBase64 } from '../../../core/base/base64.ts';
import { type ByteString, fromText as text } from '../../../core/base/bytes.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import { makeEntry } from '../../../core/raft/entry.ts';
import { makeProp } from '../../../core/raft/message.ts';
import { WideIds } from '../../../core/serve/config/member_config.ts';
import { headersOf } from '../../../core/serve/peers/dialer.ts';
import { encodePeerMessage } from '../../../core/raft/peer_streams.ts';
import { hasEtcd, withEtcd } from '../../support/etcd_process.ts';
import { withDetcd } from '../../core/serve/in_process_detcd.ts';
import { freePort } from '../../support/free_port.ts';

const put = (key: string, more: object = {}): RequestOp => ({
  kind: 'put',
  put: { key: text(key), ...more },
});
const txn = (parts: Partial<TxnRequest>): RequestOp => ({
  kind: 'txn',
  txn: { compare: [], success: [], failure: [], ...parts },
});
const compareVersion = (key: string): TxnRequest['compare'] => [
  { target: 'VERSION', result: 'LESS', version: 9, key: text(key) },
];

/**
 * The requests to test, each named after the key that it writes if it is applied. The user alice can write
 * but not read the range [w, x). Lease 7 is attached to a key outside that range.
 */
const requests: Readonly<Record<string, RequestOp>> = {
  w1: put('w1'),
  w2: txn({ success: [put('w2')] }),
  w3: txn({ success: [txn({ success: [put('w3')] })] }),
  w4: txn({ success: [put('w4', { prev_kv: true })] }),
  w5: txn({ success: [put('w5', { lease: 7n })] }),
  w6: txn({ compare: compareVersion('w6'), success: [txn({ success: [put('w6')] })] }),
  w7: put('w7', { prev_kv: true }),
  w8: put('w8', { lease: 7n }),
  b1: txn({ success: [put('b1')] }),
  b2: txn({ success: [txn({ success: [put('b2')] })] }),
  b3: txn({ success: [put('w9'), txn({ success: [put('b3')] })] }),
};

/** Returns the keys that alice's requests wrote. `isLate` proposes them with a stale auth revision. */
async function keysDone(url: string, peerUrl: string, isLate: boolean): Promise<readonly string[]> {
  const call = async (path: string, body: object, token = ''): Promise<Record<string, never>> => {
    const headers = token === '' ? {} : { authorization: token };
    const response = await fetch(`${url}/v3/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
      headers,
    });
    return (await response.json()) as Record<string, never>;
  };
  const key = (name: string): string => encodeBase64(text(name));
  await call('lease/grant', { ID: 7, TTL: 1000 });
  await call('kv/put', { key: key('other'), lease: 7 });
  for (const name of ['root', 'alice']) {
    await call('auth/user/add', { name, password: 'pw' });
    await call('auth/role/add', { name });
    await call('auth/user/grant', { user: name, role: name });
  }
  const perm = { permType: 'WRITE', key: key('w'), range_end: key('x') };
  await call('auth/role/grant', { name: 'alice', perm });
  await call('auth/enable', {});
  // The auth revision starts at 1, and each of the seven changes increments it.
  const auth_revision = isLate ? 7 : 8;
  const membersResponse = await fetch(`${peerUrl}/members`);
  const [ids, outsider] = [new WideIds(), 5 as NodeId];
  const to = ids.local(BigInt(/"id":(\d+)/.exec(await membersResponse.text())?.[1] ?? 0));
  const clusterId = BigInt(`0x${membersResponse.headers.get('x-etcd-cluster-id') ?? ''}`);
  const headers = headersOf({ id: outsider, clusterId, ids, peerUrls: [] });
  for (const [i, request] of Object.values(requests).entries()) {
    const header = { ID: 1000 + i, username: 'alice' as ByteString, auth_revision, as34: true };
    const entry = makeEntry(0, 0, 0, encodeRaftRequest({ header, request }));
    const body = encodePeerMessage(makeProp(to, outsider, [entry]), ids);
    expect((await fetch(`${peerUrl}/raft`, { method: 'POST', headers, body })).status).toBe(204);
  }
  const { token } = await call('auth/authenticate', { name: 'root', password: 'pw' });
  const { kvs = [] } = await call('kv/range', { key: key('\0'), range_end: key('\0') }, token);
  return (kvs as { key: string }[]).map((kv) => atob(kv.key)).filter((name) => name in requests);
}

describe.skipIf(!hasEtcd)('a user’s committed request', () => {
  it.each([false, true])(
    'is applied as in a real etcd 3.4 (proposed before a permission change: %s)',
    async (isLate) => {
      const peerUrl = `http://127.0.0.1:${await freePort()}`;
      const args = [`--listen-peer-urls=${peerUrl}`];
      const theirs = await withEtcd({ args }, ({ url }) => keysDone(url, peerUrl, isLate));
      expect(await withDetcd({ args }, ({ url }) => keysDone(url, peerUrl, isLate))).toEqual(theirs);
    },
  );
});
