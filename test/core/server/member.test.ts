import { describe, expect, it } from 'vitest';
import { errors } from '../../../core/api/errors.ts';
import type { ClientRequest } from '../../../core/api/rpcs.ts';
import { type ByteString, fromText } from '../../../core/base/bytes.ts';
import { nodeId } from '../../../core/base/ids.ts';
import { requestBytesMax, requestTimeoutMs } from '../../../core/limits.ts';
import { makeHeartbeat, MessageType } from '../../../core/raft/message.ts';
import { SingleMember } from './single_member.ts';

const put = (key: string, value: string): ClientRequest => ({
  kind: 'put',
  put: { key: fromText(key), value: fromText(value) },
});
const get = (key: string): ClientRequest => ({ kind: 'range', range: { key: fromText(key) } });

function leading(): SingleMember {
  const alone = new SingleMember();
  alone.lead();
  expect(alone.member.role).toBe('leader');
  return alone;
}

describe('a member', () => {
  it('responds to a write only after it is synced', () => {
    const alone = leading();
    const id = alone.request(put('x', '1'));
    expect(alone.syncsInFlight).toBe(1);
    expect(alone.responses.has(id)).toBe(false);
    alone.completeSyncs();
    expect(alone.responses.get(id)).toMatchObject({
      kind: 'put',
      put: { header: { revision: 2, member_id: 1n, cluster_id: 7n } },
    });
  });

  it('with the injected bug, responds before the sync and loses an acknowledged write', () => {
    const alone = new SingleMember(1, ['respond-before-fsync']);
    alone.lead();
    const id = alone.request(put('x', '1'));
    expect(alone.responses.get(id)?.kind).toBe('put');
    alone.restart();
    alone.lead();
    const read = alone.request(get('x'));
    alone.completeSyncs();
    expect(alone.responses.get(read)).toMatchObject({ kind: 'range', range: { count: 0 } });
  });

  it('keeps acknowledged writes after a power loss, and loses unsynced ones', () => {
    const alone = leading();
    alone.request(put('x', '1'));
    alone.completeSyncs();
    alone.request(put('y', '2'));
    alone.restart();
    alone.lead();
    const x = alone.request(get('x'));
    const y = alone.request(get('y'));
    alone.completeSyncs();
    expect(alone.responses.get(x)).toMatchObject({
      range: { count: 1, kvs: [{ value: '1', mod_revision: 2 }] },
    });
    expect(alone.responses.get(y)).toMatchObject({ range: { count: 0, header: { revision: 2 } } });
  });

  it('sends nothing until its recovered log is synced', () => {
    const follower = new SingleMember(3);
    follower.completeSyncs();
    follower.restart();
    follower.member.onMessage(makeHeartbeat(nodeId(1), nodeId(2), 1, 0, '' as ByteString));
    expect(follower.sent).toEqual([]);
    follower.completeSyncs();
    expect(follower.sent.map(({ type }) => type)).toEqual([MessageType.heartbeatResp]);
  });

  it('queues requests while there is no leader, then times out with an unknown outcome', () => {
    const alone = leading();
    // This write also persists the commit index of the earlier entries.
    alone.request(put('x', '0'));
    alone.completeSyncs();
    alone.restart();
    alone.completeSyncs();
    const id = alone.request(put('x', '1'));
    expect(alone.responses.has(id)).toBe(false);
    // The sync of its own vote never completes, so it cannot become leader.
    alone.tick(requestTimeoutMs / 100);
    expect(alone.responses.get(id)).toEqual(errors.timeout);
  });

  it('rejects requests until the cluster version is decided', () => {
    const alone = new SingleMember(3);
    alone.completeSyncs();
    const id = alone.request(put('x', '1'));
    expect(alone.responses.get(id)).toEqual(errors.notCapable);
  });

  it('rejects invalid requests before proposing them, as etcd does', () => {
    const alone = leading();
    const empty = alone.request(put('', '1'));
    const large = alone.request(put('x', 'v'.repeat(requestBytesMax)));
    expect(alone.responses.get(empty)).toEqual(errors.emptyKey);
    expect(alone.responses.get(large)).toEqual(errors.requestTooLarge);
    expect(alone.syncsInFlight).toBe(0);
  });

  it('serves a serializable read locally, without the log', () => {
    const alone = leading();
    alone.request(put('x', '1'));
    alone.completeSyncs();
    const id = alone.request({ kind: 'range', range: { key: fromText('x'), serializable: true } });
    expect(alone.responses.get(id)).toMatchObject({ range: { count: 1 } });
  });

  it('stops permanently when a sync fails', () => {
    const alone = leading();
    const id = alone.request(put('x', '1'));
    alone.completeSyncs('EIO');
    expect(alone.member.failed).toBe(true);
    expect(alone.failures).toEqual([
      'disk: member/wal/0000000000000000-0000000000000000.wal: sync failed: EIO',
    ]);
    expect(alone.responses.has(id)).toBe(false);
  });

  it('bootstraps again if its first WAL write was torn before the hard state', () => {
    const alone = new SingleMember();
    alone.completeSyncs();
    const path = `member/wal/${alone.disk.list('member/wal')[0]}`;
    // Truncate the last record (24 bytes): the hard state that commits the initial members.
    alone.disk.truncate(path, alone.disk.sizeBytes(path) - 24);
    alone.disk.crash({ below: () => 0 }, 'keep');
    alone.restart();
    alone.lead();
    expect(alone.member.role).toBe('leader');
    expect(alone.failures).toEqual([]);
  });

  it('stops on corruption in the middle of the WAL, and reports the location', () => {
    const alone = leading();
    for (let i = 0; i < 20; i++) alone.request(put('x', String(i)));
    alone.completeSyncs();
    const [segment = ''] = alone.disk.list('member/wal');
    const path = `member/wal/${segment}`;
    const at = 200;
    const byte = alone.disk.read(path, at, 1)[0] ?? 0;
    alone.disk.write(path, at, Uint8Array.of(byte ^ 4));
    alone.disk.crash({ below: () => 0 }, 'keep');
    alone.restart();
    expect(alone.member.failed).toBe(true);
    expect(alone.failures[0]).toMatch(
      /^wal: \w+ in member\/wal\/0{16}-0{16}\.wal at byte \d+: expected .*, found /,
    );
  });
});
