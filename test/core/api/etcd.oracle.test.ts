import * as fc from 'fast-check';
import { beforeAll, describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import type { RequestOp } from '../../../core/api/kv.ts';
import { encodeRaftRequest, readRaftEntry } from '../../../core/api/raft_request.ts';
import { type ClientResponse, isRequestOp, validateRequest, withMember } from '../../../core/api/rpcs.ts';
import { decodeResponse, encodeRequest } from '../../../core/api/wire.ts';
import { isReadOnly } from '../../../core/server/apply.ts';
import { applyRequest } from '../../../core/server/apply_kv.ts';
import { GrpcSession } from '../../support/etcd_grpc.ts';
import { EtcdProcess, hasEtcd } from '../../support/etcd_process.ts';
import { newStore } from '../store/mvcc/support.ts';
import { grantedLease, requestOp } from './arbitraries.ts';
import {
  describeRequest,
  grantLease,
  hashKv,
  nested,
  normalEntries,
  stricterThanEtcd,
  withoutHeader,
} from './oracle.ts';

const calls = Number(process.env['DETCD_ORACLE_CALLS'] ?? 500);
const seed = Number(process.env['DETCD_ORACLE_SEED'] ?? 1);

// Zero the header fields that differ from a real etcd's. The revision is kept and must match.
const zeroMember = { cluster_id: 0n, member_id: 0n, raft_term: 0 };

const methods = { range: 'Range', put: 'Put', delete_range: 'DeleteRange', txn: 'Txn' } as const;

describe.runIf(hasEtcd)('compared with a real etcd', () => {
  const sent: RequestOp[] = [];
  let etcd: EtcdProcess;
  let grpc: GrpcSession;

  beforeAll(async () => {
    etcd = await EtcdProcess.start();
    grpc = new GrpcSession(etcd.url);
    return () => {
      grpc.close();
      return etcd.end();
    };
  });

  async function send(request: RequestOp): Promise<ClientResponse> {
    const { status, message, body } = await grpc.call(
      `etcdserverpb.KV/${methods[request.kind]}`,
      encodeRequest(request),
    );
    if (status !== 0) return { kind: 'error', code: status as 3, message };
    return withMember(decodeResponse(request.kind, body), zeroMember);
  }

  it(`detcd gives the same responses and hashes for ${calls} random calls`, async () => {
    const store = newStore();
    const leases = new Set([1n, grantedLease]);
    for (const lease of leases) await grantLease(grpc, lease);
    const requests = await fc.sample(requestOp({ revisionMax: 40 }), { numRuns: calls, seed });
    let succeeded = 0;
    for (const [position, request] of requests.entries()) {
      const refused = validateRequest(request);
      if (refused === errors.duplicateKey && stricterThanEtcd(request)) continue;
      const ours = refused ?? applyRequest(store, request, leases);
      if (ours.kind !== 'error') succeeded++;
      const theirs = await send(request);
      expect(ours, `call ${position} (seed ${seed}): ${describeRequest(request)}`).toEqual(theirs);
      if (refused === null && !isReadOnly(request)) sent.push(request);
    }
    expect(succeeded).toBeGreaterThan(calls / 3);
    for (const revision of [1, Math.floor(store.currentRevision / 2), store.currentRevision]) {
      expect(store.hashKv(revision).hash, `HashKV at ${revision}`).toBe(await hashKv(grpc, revision));
    }
  });

  it('detcd enforces the same nested operation limit', async () => {
    for (const [outer, inner] of [
      [128, 0],
      [129, 0],
      [1, 127],
      [1, 128],
      [64, 64],
      [65, 64],
    ] as const) {
      const request = nested(outer, inner);
      const refused = validateRequest(request);
      const theirs = await send(request);
      const wanted = refused ?? { kind: 'txn' };
      expect(theirs, `${outer} operations, ${inner} in a nested txn`).toMatchObject(wanted);
    }
  });

  it('detcd encodes the same WAL entry bytes', async () => {
    grpc.close();
    await etcd.stop();
    const entries = normalEntries(etcd.segment()).filter((data) => {
      const entry = readRaftEntry(data);
      return entry.kind === 'v3' && isRequestOp(entry.request);
    });
    expect(sent.length).toBeGreaterThan(calls / 4);
    expect(entries.length).toBeGreaterThanOrEqual(sent.length);
    for (const [position, request] of sent.entries()) {
      const theirs = entries[position] as Uint8Array;
      const ours = encodeRaftRequest({ header: { ID: 0 }, request });
      expect(withoutHeader(theirs), describeRequest(request)).toBe(withoutHeader(ours));
    }
  });
});
