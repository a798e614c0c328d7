import { describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import { fromText } from '../../../core/base/bytes.ts';
import { requestId } from '../../../core/base/ids.ts';
import { LocalCluster } from './local_cluster.ts';
import { alarms, get, put } from './requests.ts';

const status = { kind: 'status', status: {} } as const;
const list = { kind: 'member_list', member_list: {} } as const;

describe('the cluster version', () => {
  it('rejects all requests with "not capable" until it is decided', () => {
    const cluster = new LocalCluster();
    for (const member of cluster.members) {
      for (const request of [put('x'), get('x'), get('x', true), status, list]) {
        const id = member.request(request);
        expect(member.responses.get(id)).toEqual(errors.notCapable);
      }
    }
    const leader = cluster.elect();
    expect(cluster.call(leader, status).kind).toBe('status');
  });

  it('is the minimum while a member is unreachable, and rises once all members have responded', () => {
    const cluster = new LocalCluster();
    const [, , absent] = cluster.members;
    if (absent === undefined) throw new Error('expected three members');
    absent.isolated = true;
    const leader = cluster.elect();
    expect(cluster.call(leader, put('x')).kind).toBe('put');
    const versionOf = (): string | undefined => {
      leader.member.onPeerCall(requestId(9999), leader.config.id, { kind: 'version' });
      const reported = cluster.peerResponses.at(-1);
      return reported?.kind === 'version' ? reported.cluster : undefined;
    };
    expect(versionOf()).toBe('3.0.0');
    absent.isolated = false;
    cluster.run(12_000);
    expect(versionOf()).toBe('3.4.0');
  });

  it.each([
    ['3.4.31', 'capable'],
    ['3.3.27', 'at the minimum version'],
  ])('with peers on etcd %s, the cluster is %s', (server, kind) => {
    const cluster = new LocalCluster();
    cluster.rewritePeerResponse = (response) =>
      response.kind === 'version' ? { ...response, server } : response;
    const leader = cluster.elect();
    expect(cluster.call(leader, put('x')).kind).toBe('put');
    cluster.rewritePeerResponse = (response) => response;
    leader.member.onPeerCall(requestId(9999), leader.config.id, { kind: 'version' });
    const cluster_version = kind === 'capable' ? '3.4.0' : '3.0.0';
    expect(cluster.peerResponses.at(-1)).toMatchObject({ cluster: cluster_version });
  });
});

describe('publishing', () => {
  it('every member publishes its name and client URLs through the log', () => {
    const cluster = new LocalCluster();
    const leader = cluster.elect();
    cluster.run(1000);
    expect(cluster.call(leader, list)).toMatchObject({
      member_list: {
        members: [1, 2, 3].map((id) => ({
          ID: BigInt(id),
          name: `n${id}`,
          clientURLs: [fromText(`http://n${id}:2379`)],
        })),
      },
    });
  });

  it('a member publishes again if it restarts with different client URLs', () => {
    const cluster = new LocalCluster();
    const leader = cluster.elect();
    cluster.run(1000);
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    Object.assign(follower.config, { clientUrls: ['http://moved:1'] });
    cluster.restart(follower);
    cluster.run(9000);
    const response = cluster.call(leader, list);
    const found = response.kind === 'member_list' ? response.member_list.members : [];
    expect(found.find(({ ID }) => ID === BigInt(follower.number))?.clientURLs).toEqual(['http://moved:1']);
  });
});

describe('the corruption check', () => {
  it('raises CORRUPT for a member whose data differs, after which all members reject requests', () => {
    const cluster = new LocalCluster(3, { config: { corruptCheckMs: 1000 } });
    const leader = cluster.elect();
    cluster.call(leader, put('x', 'right'));
    cluster.run(3000);
    expect(cluster.call(leader, alarms)).toMatchObject({ alarm: { alarms: [] } });
    const [follower] = cluster.followers();
    const txn = follower?.member.store?.write();
    txn?.put(fromText('x'), fromText('wrong'), 0n);
    txn?.end();
    cluster.call(leader, put('y'));
    cluster.call(leader, put('z'));
    cluster.run(3000);
    expect(cluster.call(leader, alarms)).toMatchObject({
      alarm: { alarms: [{ memberID: BigInt(follower?.number ?? 0), alarm: 'CORRUPT' }] },
    });
    for (const member of cluster.members) expect(cluster.call(member, put('x'))).toEqual(errors.corrupt);
  });

  it('does not report a member that lags or has a different compact revision', () => {
    const cluster = new LocalCluster(3, { config: { corruptCheckMs: 1000 } });
    const leader = cluster.elect();
    const [follower] = cluster.followers();
    if (follower === undefined) throw new Error('expected three members');
    follower.stalled = true;
    for (let i = 0; i < 10; i++) cluster.call(leader, put('x', String(i)));
    cluster.call(leader, { kind: 'compact', compact: { revision: 5 } });
    cluster.run(5000);
    follower.stalled = false;
    cluster.run(5000);
    expect(cluster.call(leader, alarms)).toMatchObject({ alarm: { alarms: [] } });
  });
});
