import { afterEach, describe, expect, it } from 'vitest';
import { fromText } from '../../../core/base/bytes.ts';
import { type NodeId, requestId } from '../../../core/base/ids.ts';
import { emptySnapshot, EntryType } from '../../../core/raft/entry.ts';
import { type Message, MessageType } from '../../../core/raft/message.ts';
import { WideIds } from '../../../core/serve/config/member_config.ts';
import type { PeerHandler, SnapshotReceipt } from '../../../core/serve/host/network.ts';
import { addressOf, headersOf, PeerDialer } from '../../../core/serve/peers/dialer.ts';
import { RaftHttp } from '../../../core/serve/peers/raft_http.ts';
import { encodePeerMessage } from '../../../core/raft/peer_streams.ts';
import type { PeerResponse, PeerCall } from '../../../core/server/ports.ts';
import { Membership } from '../../../core/server/state.ts';
import { freePort } from '../../support/free_port.ts';
import { waitUntil } from '../../support/timeouts.ts';

const clusterId = 0xcdf818194e3a8c32n;

/** A transport with a fake member that records its callbacks. */
class TestPeer implements PeerHandler {
  readonly ids = new WideIds();
  readonly id: NodeId;
  readonly url: string;
  readonly members: Membership;
  readonly messages: Message[] = [];
  readonly events: unknown[] = [];
  readonly lines: string[] = [];
  readonly transport: RaftHttp;
  reply: PeerResponse = { kind: 'refused' };

  constructor(foreign: bigint, port: number) {
    this.id = this.ids.local(foreign);
    this.url = `http://127.0.0.1:${port}`;
    this.members = new Membership(this.ids);
    this.transport = new RaftHttp({
      identity: { id: this.id, clusterId, ids: this.ids, peerUrls: [this.url] },
      listenUrls: [{ text: this.url, isSecure: false, host: '127.0.0.1', port }],
      serverTls: null,
      clientTls: null,
      remotes: new Map(),
      log: { enabled: () => true, line: (_level, text) => void this.lines.push(text) },
    });
  }

  knows(others: readonly (readonly [bigint, string])[], removed: readonly bigint[] = []): void {
    const all = [...others, [this.ids.foreign(this.id), this.url] as const];
    const members = all.map(([id, url]) => {
      return { id: this.ids.local(id), name: `n${id}`, peerUrls: [url], clientUrls: [], isLearner: false };
    });
    this.members.reset(
      members,
      removed.map((id) => this.ids.local(id)),
      '3.4.0',
    );
    this.transport.onMembers();
  }

  async start(): Promise<void> {
    await this.transport.listen();
    await this.transport.start(this);
  }

  onMessage(message: Message): void {
    this.messages.push(message);
  }

  receiveSnapshot(message: Message): SnapshotReceipt {
    let [size, last] = [0, 0];
    return {
      write: (bytes) => {
        size += bytes.length;
        last = bytes.at(-1) ?? last;
      },
      finish: (done) => {
        this.events.push(['snapshot', message.type, size, last]);
        done(null);
      },
      abort: () => undefined,
    };
  }

  onSnapshotSent(_to: NodeId, delivered: boolean): void {
    this.events.push(['sent', delivered]);
  }

  onPeerCall(id: number, _from: NodeId, call: PeerCall): void {
    this.events.push(call);
    this.transport.respondToPeer(requestId(id), this.reply);
  }

  onPeerResponse(token: number, reply: PeerResponse | null): void {
    this.events.push([token, reply]);
  }

  onUnreachable(to: NodeId): void {
    this.events.push(['unreachable', this.ids.foreign(to)]);
  }

  onRemoved(): void {
    this.events.push('removed');
  }

  membership(): Membership {
    return this.members;
  }
}

const [idA, idB] = [0xa000000000000001n, 0xb000000000000002n];
const ends: TestPeer[] = [];

async function newEnd(foreign: bigint): Promise<TestPeer> {
  const end = new TestPeer(foreign, await freePort());
  ends.push(end);
  return end;
}

async function pair(): Promise<readonly [TestPeer, TestPeer]> {
  const [a, b] = [await newEnd(idA), await newEnd(idB)];
  a.knows([[idB, b.url]]);
  b.knows([[idA, a.url]]);
  await Promise.all([a.start(), b.start()]);
  return [a, b];
}

function heartbeat(from: TestPeer, to: bigint, commit: number): Message {
  const { heartbeat: type } = MessageType;
  return { type, from: from.id, to: from.ids.local(to), term: 3, commit, context: fromText('c') };
}

const until = (holds: () => boolean): Promise<void> => waitUntil(String(holds), holds);

afterEach(async () => {
  await Promise.all(ends.splice(0).map((end) => end.transport.stop()));
});

describe('two rafthttp transports', () => {
  it('open two streams in each direction and deliver messages over them', { tags: 'slow' }, async () => {
    const [a, b] = await pair();
    const established = (end: TestPeer): number =>
      end.lines.filter((line) => line.includes('established')).length;
    await until(() => established(a) === 4 && established(b) === 4);
    const entries = [{ term: 3, index: 10, type: EntryType.normal, data: new Uint8Array(100_000).fill(7) }];
    const place = { term: 3, logTerm: 3, index: 9, commit: 9 };
    const append: Message = { type: MessageType.app, from: a.id, to: a.ids.local(idB), ...place, entries };
    a.transport.send(a.ids.local(idB), append);
    a.transport.send(a.ids.local(idB), heartbeat(a, idB, 5));
    b.transport.send(b.ids.local(idA), heartbeat(b, idA, 6));
    await until(() => b.messages.length === 2 && a.messages.length === 1);
    expect(b.messages).toContainEqual(append);
    expect(a.messages[0]).toMatchObject({ commit: 6, from: a.ids.local(idB) });
    expect([...a.events, ...b.events]).toEqual([]);
  });

  it('POST messages while there are no streams, and report unreachable peers', async () => {
    const [a, b] = [await newEnd(idA), await newEnd(idB)];
    a.knows([[idB, b.url]]);
    await a.start();
    a.transport.send(a.ids.local(idB), heartbeat(a, idB, 1));
    await until(() => a.events.length === 1);
    expect(a.events).toEqual([['unreachable', idB]]);
    expect(a.lines).toContainEqual(expect.stringMatching(/^rafthttp: peer b000000000000002 is unreachable/));
    // b knows no peers yet and learns a's URL from the message.
    b.knows([]);
    await b.start();
    a.transport.send(a.ids.local(idB), heartbeat(a, idB, 2));
    await until(() => b.messages.length === 1);
    b.transport.send(b.ids.local(idA), heartbeat(b, idA, 3));
    await until(() => a.messages.length === 1);
  });

  it('transfer a snapshot with its database and report the outcome', async () => {
    const [a, b] = await pair();
    const database = new Uint8Array(1_000_000).fill(9);
    const message: Message = {
      type: MessageType.snap,
      from: a.id,
      to: a.ids.local(idB),
      term: 3,
      snapshot: emptySnapshot,
    };
    a.transport.sendSnapshot(a.ids.local(idB), message, database);
    await until(() => a.events.length === 1);
    expect(b.events).toEqual([['snapshot', MessageType.snap, 1_000_000, 9]]);
    expect(a.events).toEqual([['sent', true]]);
    await b.transport.stop();
    a.transport.sendSnapshot(a.ids.local(idB), message, database);
    await until(() => a.events.length === 2);
    expect(a.events[1]).toEqual(['sent', false]);
  });

  it('exchange lease, hash and version calls', async () => {
    const [a, b] = await pair();
    const callB = async (call: PeerCall, reply: PeerResponse): Promise<unknown> => {
      b.reply = reply;
      a.events.length = 0;
      a.transport.callPeer(a.ids.local(idB), call, 7);
      await until(() => a.events.length === 1);
      return (a.events[0] as readonly unknown[])[1];
    };
    const same: readonly (readonly [PeerCall, PeerResponse])[] = [
      [
        { kind: 'lease_keep_alive', ID: -5n },
        { kind: 'lease_keep_alive', ttl: 12 },
      ],
      [
        { kind: 'lease_keep_alive', ID: 5n },
        { kind: 'lease_keep_alive', ttl: 0 },
      ],
      [
        { kind: 'lease_time_to_live', ID: 2n ** 62n, keys: true },
        { kind: 'lease_time_to_live', ttl: 8, grantedTtl: 9, keys: [fromText('k'), fromText('ü')] },
      ],
      [
        { kind: 'lease_time_to_live', ID: 1n, keys: false },
        { kind: 'lease_time_to_live', ttl: -1, grantedTtl: 0, keys: [] },
      ],
      [
        { kind: 'hash_kv', revision: 4 },
        { kind: 'hash_kv', revision: 4, compactRevision: 2, hash: 77 },
      ],
      [{ kind: 'hash_kv', revision: 4 }, { kind: 'refused' }],
      [{ kind: 'lease_keep_alive', ID: 5n }, { kind: 'removed' }],
    ];
    for (const [call, reply] of same) {
      expect(await callB(call, reply)).toEqual(reply);
      expect(b.events.at(-1)).toEqual(call);
    }
    expect(await callB({ kind: 'version' }, { kind: 'refused' })).toMatchObject({
      server: '3.4.23',
      cluster: '3.4.0',
    });
    await b.transport.stop();
    expect(await callB({ kind: 'version' }, { kind: 'refused' })).toBeNull();
  });

  it('detect which program the peer runs and remember it after a disconnect', async () => {
    const [a, b] = await pair();
    const other = a.ids.local(idB);
    expect(a.transport.programOf(other)).toBe('unknown');
    await until(() => a.transport.programOf(other) === 'detcd');
    await b.transport.stop();
    await until(() => a.lines.some((line) => line.includes('became inactive')));
    expect(a.transport.programOf(other)).toBe('detcd');
  });

  it('track only the most recent unknown senders, up to the cluster size', { tags: 'slow' }, async () => {
    const a = await newEnd(idA);
    a.knows([[idB, 'http://127.0.0.1:1']]);
    await a.start();
    const unknownSenders = Array.from({ length: 9 }, (_, i) => idB + BigInt(i + 1) * 2n ** 16n);
    for (const id of unknownSenders) {
      const identity = { id: a.ids.local(id), clusterId, ids: a.ids, peerUrls: ['http://127.0.0.1:1'] };
      await fetch(`${a.url}/raft`, {
        method: 'POST',
        headers: headersOf(identity),
        body: Uint8Array.of(8, 8),
      });
    }
    for (const id of unknownSenders) a.transport.send(a.ids.local(id), heartbeat(a, id, 1));
    await until(() => a.events.length === 2);
    expect(a.events).toEqual(unknownSenders.slice(-2).map((id) => ['unreachable', id]));
  });

  it('disconnect a removed member and notify it', async () => {
    const [a, b] = await pair();
    await until(() => b.lines.some((line) => line.includes('established')));
    a.knows([], [idB]);
    await until(() => b.events.includes('removed'));
  });
});

describe('a peer address', () => {
  it.each([
    ['http://10.0.0.1:2380', 'http 10.0.0.1 2380'],
    ['  HTTPS://u:p@h:2?q ', 'https h 2'],
    ['http://h:', 'http h 80'],
    ['https://[::1]:', 'https ::1 443'],
    ['http://[fe80::1%25eth0]:2380', 'http fe80::1%eth0 2380'],
    ['unix://h:2', 'http h 2'],
    ['http://10.0.0.1:99999', 'http nowhere.invalid undefined'],
  ])('%j resolves to %s', (url, expected) => {
    const { isSecure, host, port } = addressOf(url);
    expect(`${isSecure ? 'https' : 'http'} ${host} ${port}`).toBe(expected);
  });

  it('behaves like an unreachable peer if it is invalid', async () => {
    const dialer = new PeerDialer(null);
    const options = { method: 'GET', path: '/', headers: {} } as const;
    for (const url of ['http://10.0.0.1:99999', 'HTTPS://10.0.0.1:99999', 'http://[::1%25nothing]:1']) {
      expect(await dialer.request(url, { ...options, timeoutMs: 1000 }), url).toBeNull();
      const failure = await new Promise((resolve) => dialer.open(url, options).on('error', resolve).end());
      expect(failure, url).toBeInstanceOf(Error);
    }
    dialer.close();
  });

  it('rejects bad requests with etcd’s statuses and messages', { tags: 'slow' }, async () => {
    const a = await newEnd(idA);
    a.knows([[idB, 'http://127.0.0.1:1']], [0xdeadn]);
    await a.start();
    const ids = new WideIds();
    const own = { id: ids.local(idB), clusterId, ids, peerUrls: [] };
    const good = { ...headersOf(own), 'X-Raft-To': idA.toString(16) };
    const send = async (
      method: string,
      path: string,
      headers: object = good,
      body: Uint8Array | null = null,
    ) => {
      const response = await fetch(`${a.url}${path}`, { method, headers: { ...headers }, body });
      return `${response.status} ${(await response.text()).trim()}`;
    };
    expect(await send('GET', '/raft')).toBe('405 Method Not Allowed');
    expect(await send('POST', '/raft', {})).toBe('412 incompatible version');
    const newer = { ...good, 'X-Min-Cluster-Version': '3.5.0' };
    expect(await send('POST', '/raft', newer)).toBe('412 incompatible version');
    expect(await send('POST', '/raft', { ...good, 'X-Etcd-Cluster-ID': '1' })).toBe(
      '412 cluster ID mismatch',
    );
    expect(await send('POST', '/raft', good, Uint8Array.of(255))).toBe(
      '400 error unmarshalling raft message',
    );
    expect(await send('POST', '/raft/snapshot', good, new Uint8Array(8))).toBe('400 wrong raft message type');
    const from = { ...heartbeat(a, idA, 1), from: a.ids.local(0xdeadn) };
    expect(await send('POST', '/raft', good, encodePeerMessage(from, a.ids))).toBe(
      '403 cannot process message from removed member',
    );
    expect(await send('GET', '/raft/stream/other/1')).toBe('404 invalid path');
    expect(await send('GET', '/raft/stream/message/xyz')).toBe('404 invalid from');
    expect(await send('GET', '/raft/stream/message/dead')).toBe('410 removed member');
    expect(await send('GET', '/raft/stream/message/beef')).toBe('404 error sender not found');
    expect(await send('GET', `/raft/stream/msgapp/${idB.toString(16)}`, { ...good, 'X-Raft-To': '1' })).toBe(
      '412 to field mismatch',
    );
    expect(await send('GET', '/raft/probing', {})).toMatch(/^200 \{"OK":true,"Now":"/);
    expect(await send('GET', '/version', {})).toBe('200 {"etcdserver":"3.4.23","etcdcluster":"3.4.0"}');
    expect(await send('POST', '/members', {})).toBe('405 Method Not Allowed');
    expect(await send('POST', '/members/promote/x', {})).toBe('404 404 page not found');
    expect(await send('POST', '/leases', {}, Uint8Array.of(255))).toBe('400 error unmarshalling request');
    expect(await send('GET', '/members/hashkv', {})).toBe('400 error unmarshalling request');
    expect(await send('GET', '/members', {})).toContain(
      `{"id":${idA},"peerURLs":["${a.url}"],"name":"n${idA}"}`,
    );
    expect(a.messages).toEqual([]);
  });
});
