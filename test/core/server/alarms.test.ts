import { describe, expect, it } from 'vitest';
import { errors, outcomeOf } from '../../../core/api/errors.ts';
import type { RequestOp } from '../../../core/api/kv.ts';
import type { ClientRequest } from '../../../core/api/rpcs.ts';
import { type Message, MessageType } from '../../../core/raft/message.ts';
import { growthBytes } from '../../../core/server/apply.ts';
import { LocalCluster } from './local_cluster.ts';
import type { LocalMember } from './local_member.ts';
import { alarms, authSetup, del, disarm, get, grant, login, put, revoke, text } from './requests.ts';

const activate = (alarm: 'NOSPACE' | 'CORRUPT', member = 1): ClientRequest => ({
  kind: 'alarm',
  alarm: { action: 'ACTIVATE', memberID: BigInt(member), alarm },
});
const compact = (revision: number): ClientRequest => ({ kind: 'compact', compact: { revision } });
const defragment: ClientRequest = { kind: 'defragment', defragment: {} };

function txn(...success: readonly RequestOp[]): RequestOp {
  return { kind: 'txn', txn: { compare: [], success, failure: [] } };
}

/** A single-member cluster whose quota is only slightly above its initial database size. */
function small(quotaBytes = 256 * 1024): { cluster: LocalCluster; one: LocalMember } {
  const cluster = new LocalCluster(1, { config: { quotaBytes } });
  return { cluster, one: cluster.elect() };
}

/** Puts until the quota is reached, and returns the error response. */
function fill(cluster: LocalCluster, one: LocalMember): ReturnType<LocalCluster['call']> {
  for (let i = 0; i < 100; i++) {
    const response = cluster.call(one, put(`k${i}`, 'x'.repeat(8000)));
    if (response.kind === 'error') return response;
    cluster.run(200);
  }
  throw new Error('the quota is never reached');
}

describe('the quota', () => {
  it('charges 256 bytes plus key and value for a put, 64 for a lease, and the larger branch for a txn', () => {
    expect(growthBytes(put('abc', '12345'))).toBe(256 + 8);
    expect(growthBytes(grant(1n, 10))).toBe(64);
    expect(growthBytes(del('abc'))).toBe(0);
    const branches = {
      compare: [],
      success: [put('a', ''), put('b', '')],
      failure: [put('c', 'x'.repeat(300)), del('d')],
    };
    expect(growthBytes({ kind: 'txn', txn: branches })).toBe(256 + 301);
  });

  it('rejects an over-quota write at admission and raises NOSPACE', () => {
    const { cluster, one } = small();
    expect(fill(cluster, one)).toEqual(errors.noSpace);
    expect(cluster.call(one, alarms)).toMatchObject({
      alarm: { alarms: [{ memberID: 1n, alarm: 'NOSPACE' }] },
    });
  });

  it('NOSPACE rejects puts, txns with puts and lease grants, but allows deletes, compaction and defragmentation', () => {
    const { cluster, one } = small();
    cluster.call(one, put('x'));
    cluster.call(one, grant(5n, 100));
    cluster.call(one, activate('NOSPACE'));
    for (const growing of [
      put('y'),
      txn(put('y')),
      txn(get('x'), put('y')),
      txn(txn(put('y'))),
      grant(6n, 100),
    ]) {
      expect(cluster.call(one, growing)).toEqual(errors.noSpace);
    }
    const allowed = [get('x'), txn(get('x')), txn(del('x')), del('x'), compact(2), defragment, revoke(5n)];
    for (const request of allowed) expect(cluster.call(one, request).kind).toBe(request.kind);
  });

  it('NOSPACE stays until it is disarmed, even when the quota is raised', () => {
    const { cluster, one } = small();
    fill(cluster, one);
    Object.assign(one.config, { quotaBytes: 1024 * 1024 * 1024 });
    cluster.restart(one);
    cluster.elect();
    expect(cluster.call(one, put('x'))).toEqual(errors.noSpace);
    cluster.call(one, disarm('NOSPACE', 1));
    expect(cluster.call(one, put('x')).kind).toBe('put');
  });

  it('applies an entry on every member even if it exceeds one member’s quota, then raises the alarm through the log', () => {
    const cluster = new LocalCluster(3);
    const leader = cluster.elect();
    const [tight] = cluster.followers();
    if (tight === undefined) throw new Error('expected three members');
    Object.assign(tight.config, { quotaBytes: 1 });
    cluster.restart(tight);
    cluster.run(1000);
    // The leader admits the write. Only the follower is over its quota.
    expect(cluster.call(leader, put('x', 'applied')).kind).toBe('put');
    cluster.run(500);
    for (const member of cluster.members) {
      expect(cluster.call(member, get('x', true))).toMatchObject({ range: { kvs: [{ value: 'applied' }] } });
    }
    expect(new Set(cluster.members.map(({ member }) => member.stateDigest)).size).toBe(1);
    expect(cluster.call(leader, alarms)).toMatchObject({
      alarm: { alarms: [{ memberID: BigInt(tight.number), alarm: 'NOSPACE' }] },
    });
    expect(cluster.call(leader, put('y'))).toEqual(errors.noSpace);
  });

  it('returns NOSPACE with an unknown outcome for a write that exceeds the quota at apply time, but applies it', () => {
    const cluster = new LocalCluster(3, { config: { quotaBytes: 256 * 1024 } });
    const leader = cluster.elect();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    Object.assign(leader.config, { quotaBytes: 1024 * 1024 * 1024 });
    cluster.restart(leader);
    const proposals: Message[] = [];
    const present = cluster.elect();
    const contacted = cluster.members.find(
      ({ number }) => number !== present.number && number !== leader.number,
    );
    if (contacted === undefined) throw new Error('expected three members');
    cluster.filter = (message) => message.type !== MessageType.prop || proposals.push(message) === 0;
    const id = contacted.request(put('late', 'x'.repeat(1000)));
    cluster.settle();
    cluster.filter = () => true;
    for (let i = 0; i < 30; i++) cluster.call(leader, put(`k${i}`, 'x'.repeat(8000)));
    cluster.run(500);
    const [held] = proposals;
    if (held === undefined) throw new Error('expected a forwarded proposal');
    cluster.deliver(present, held);
    cluster.run(500);
    expect(contacted.responses.get(id)).toEqual(errors.noSpace);
    expect(outcomeOf(errors.noSpace)).toBe('unknown');
    expect(cluster.call(contacted, get('late', true))).toMatchObject({ range: { count: 1 } });
  });
});

describe('CORRUPT', () => {
  const everything = [put('x'), get('x'), del('x'), txn(put('x')), compact(1), grant(9n, 10), revoke(9n)];

  it('rejects key and lease requests with "corrupt cluster" but allows alarm requests', () => {
    const { cluster, one } = small();
    cluster.call(one, activate('CORRUPT'));
    for (const request of everything) expect(cluster.call(one, request)).toEqual(errors.corrupt);
    expect(cluster.call(one, alarms).kind).toBe('alarm');
    cluster.call(one, disarm('CORRUPT', 1));
    expect(cluster.call(one, put('x')).kind).toBe('put');
  });

  it('is persisted in the backend and survives a restart', () => {
    const { cluster, one } = small();
    cluster.call(one, activate('CORRUPT'));
    cluster.run(500);
    cluster.restart(one);
    cluster.elect();
    expect(cluster.call(one, put('x'))).toEqual(errors.corrupt);
  });
});

describe('the order of appliers', () => {
  it('is Corrupt, Capped, Auth, Quota, Backend', () => {
    const { cluster, one } = small();
    for (const request of authSetup()) expect(cluster.call(one, request).kind).not.toBe('error');
    const signedIn = (name: string): ReturnType<typeof text> => {
      const response = cluster.call(one, login(name));
      return response.kind === 'authenticate' ? response.authenticate.token : text('none');
    };
    const [alice, root] = [signedIn('alice'), signedIn('root')];
    const forbidden = put('not mine', 'x', 77n);
    // Permissions are checked before the store is, so a client without permission does not learn that the
    // lease is missing.
    expect(cluster.call(one, forbidden, alice)).toEqual(errors.permissionDenied);
    expect(cluster.call(one, put('mine', 'x', 77n), alice)).toEqual(errors.leaseNotFound);
    // A NOSPACE alarm takes precedence over the permission check.
    cluster.call(one, activate('NOSPACE'), root);
    expect(cluster.call(one, forbidden, alice)).toEqual(errors.noSpace);
    // A CORRUPT alarm takes precedence over a NOSPACE alarm.
    cluster.call(one, activate('CORRUPT'), root);
    expect(cluster.call(one, forbidden, alice)).toEqual(errors.corrupt);
    cluster.call(one, disarm('CORRUPT', 1), root);
    cluster.call(one, disarm('NOSPACE', 1), root);
    expect(cluster.call(one, forbidden, alice)).toEqual(errors.permissionDenied);
  });

  it('checks auth before quota, so a denied entry raises no alarm', () => {
    const cluster = new LocalCluster(3);
    const leader = cluster.elect();
    for (const request of authSetup()) cluster.call(leader, request);
    const [tight] = cluster.followers();
    if (tight === undefined) throw new Error('expected three members');
    const response = cluster.call(leader, login('alice'));
    const alice = response.kind === 'authenticate' ? response.authenticate.token : text('none');
    Object.assign(tight.config, { quotaBytes: 1 });
    cluster.restart(tight);
    cluster.run(1000);
    expect(cluster.call(leader, put('not mine'), alice)).toEqual(errors.permissionDenied);
    cluster.run(500);
    expect(cluster.call(leader, alarms, alice)).toMatchObject({ alarm: { alarms: [] } });
  });
});
