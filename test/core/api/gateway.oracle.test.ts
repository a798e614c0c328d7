import { beforeAll, describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import { errorToJson, requestFromJson } from '../../../core/api/json.ts';
import { encodeRaftRequest, isRaftRequest, readRaftEntry } from '../../../core/api/raft_request.ts';
import { type ClientRequest, requestKinds, rpcs, validateRequest } from '../../../core/api/rpcs.ts';
import { decodeResponse, encodeRequest } from '../../../core/api/wire.ts';
import { fromText } from '../../../core/base/bytes.ts';
import { GrpcSession } from '../../support/etcd_grpc.ts';
import { EtcdProcess, hasEtcd } from '../../support/etcd_process.ts';
import { asEtcd34, httpStatusIn34 } from '../../support/since_etcd34.ts';
import { encodeResponse, requestToJson, responseFromJson, responseToJson } from './codecs.ts';
import { type Call, calls, rootCalls } from './gateway_calls.ts';
import { hex, normalEntries, withoutHeader } from './oracle.ts';

const unary = (kind: ClientRequest['kind']): boolean => kind !== 'lease_keep_alive';

/** Whether etcd writes this request to its Raft log unchanged. */
function goesThroughTheLog({ request }: Call): boolean {
  if (!isRaftRequest(request) || validateRequest(request) !== null) return false;
  // Linearizable reads need no entry, and the member adds an id to a lease grant that has none.
  if (request.kind === 'range') return false;
  return request.kind !== 'lease_grant' || request.lease_grant.ID !== undefined;
}

describe.runIf(hasEtcd)('the gateway of a real etcd', () => {
  let etcd: EtcdProcess;
  let grpc: GrpcSession;
  const proposed: ClientRequest[] = [];
  /** The latest successful member_add. */
  let added: { readonly call: Call; readonly id: string } | null = null;

  beforeAll(async () => {
    etcd = await EtcdProcess.start();
    grpc = new GrpcSession(etcd.url);
    return () => {
      grpc.close();
      return etcd.end();
    };
  });

  /** Sends a JSON request and checks that detcd formats the response exactly as etcd did. */
  async function send(call: Call, token?: string): Promise<void> {
    const { request, error } = call;
    const [path] = rpcs[request.kind].httpPaths;
    const json = requestToJson(request);
    expect(requestFromJson(request.kind, json), json).toEqual(request);
    // HashKV has a gateway path only since etcd 3.6.
    if (path === undefined || request.kind === 'hash_kv') return;
    const headers = token === undefined ? {} : { authorization: token };
    const { status, body: text } = await etcd.request('POST', path, json, headers);
    // etcd derives a member id from the URLs and the current second, so a duplicate add fails with "member
    // exists" only within the same second. If that second has passed, repeat both adds.
    if (error === 'memberExists' && text === asEtcd34(errorToJson(errors.peerUrlExists)) && added !== null) {
      await etcd.call('cluster/member/remove', { ID: added.id });
      await settle();
      await send(added.call, token);
      return send(call, token);
    }
    if (request.kind === 'member_add' && status === 200) added = { call, id: JSON.parse(text).member.ID };
    if (error !== undefined) {
      expect(text, `${path} ${json}`).toBe(asEtcd34(errorToJson(errors[error])));
      expect(status, `${path} ${json}`).toBe(httpStatusIn34(errors[error]));
    } else {
      const body = unary(request.kind) ? text : text.slice('{"result":'.length, -2);
      const printed = responseToJson(responseFromJson(request.kind, body));
      expect(unary(request.kind) ? printed : `{"result":${printed}}\n`, `${path} ${json}`).toBe(text);
      expect(status).toBe(200);
    }
    if (goesThroughTheLog(call)) proposed.push(request);
    if (request.kind.startsWith('member_')) await settle();
  }

  /**
   * etcd responds to a membership change before its raft node has marked the entry as applied. Until then,
   * raft silently drops further changes. Committing a write waits past that window.
   */
  async function settle(): Promise<void> {
    await etcd.request('POST', '/v3/kv/put', '{"key":"Zm9v"}');
  }

  it('uses the same JSON for requests, responses and errors', async () => {
    for (const call of calls) await send(call);
    const login = { name: fromText('root'), password: fromText('<p>') };
    const { body: text } = await etcd.request('POST', '/v3/auth/authenticate', JSON.stringify(login));
    const response = responseFromJson('authenticate', text);
    const token = response.kind === 'authenticate' ? response.authenticate.token : '';
    expect(token).toMatch(/^[A-Za-z]{16}\.\d+$/);
    for (const call of rootCalls) await send(call, token);
  });

  it('sends gRPC responses that re-encode to the same bytes', async () => {
    const reads = requestKinds.filter((kind) =>
      /_list$|^hash|^status$|_leases$|^defragment$|^alarm$/.test(kind),
    );
    expect(reads.length).toBeGreaterThan(7);
    for (const kind of reads) {
      const request = requestFromJson(kind, '{}');
      const { status, body } = await grpc.call(rpcs[kind].grpcPath.slice(1), encodeRequest(request));
      expect([kind, status]).toEqual([kind, 0]);
      expect(hex(encodeResponse(decodeResponse(kind, body))), kind).toBe(hex(body));
    }
  });

  it('writes the same WAL entries as detcd would', async () => {
    grpc.close();
    await etcd.stop();
    const entries = normalEntries(etcd.segment());
    const kinds = entries.map((data) => readRaftEntry(data).kind);
    expect(kinds.filter((kind) => kind === 'unknown')).toEqual([]);
    expect(kinds.filter((kind) => kind === 'v2').length).toBeGreaterThanOrEqual(2);
    const written = new Set<string>();
    for (const data of entries) {
      const entry = readRaftEntry(data);
      if (entry.kind !== 'v3') continue;
      const again = encodeRaftRequest({ header: entry.header, request: entry.request });
      expect(withoutHeader(again)).toBe(withoutHeader(data));
      written.add(withoutHeader(data));
    }
    const missing = proposed.filter(
      (request) =>
        isRaftRequest(request) &&
        !written.has(withoutHeader(encodeRaftRequest({ header: { ID: 1 }, request }))),
    );
    expect(missing.map((request) => requestToJson(request))).toEqual([]);
    expect(proposed.length).toBeGreaterThan(40);
  });
});
