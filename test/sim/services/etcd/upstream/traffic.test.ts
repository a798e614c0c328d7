/** Observing upstream members. The members here are scripted, and speak the protocol with detcd's encoders. */
import { describe, expect, it } from 'vitest';
import { bigEndian64, concatBytes } from '../../../../../core/base/bytes.ts';
import { nodeId, NodeIdTable } from '../../../../../core/base/ids.ts';
import { nsPerSecond } from '../../../../../core/limits.ts';
import { emptySnapshot, EntryType, makeEntry } from '../../../../../core/raft/entry.ts';
import { type Message, MessageType } from '../../../../../core/raft/message.ts';
import { messageTypeNames } from '../../../../../core/raft/message_names.ts';
import { AppendEncoder, encodePeerMessage, MessageEncoder } from '../../../../../core/raft/peer_streams.ts';
import { encodeEntry, encodeWith } from '../../../../../core/raft/wire.ts';
import { FrameWriter, RecordType, writeSnapshotMark } from '../../../../../core/storage/wal/record.ts';
import type { ProcessHost } from '../../../../../sim/run/machines/process.ts';
import { ProcessMachine } from '../../../../../sim/run/machines/process_machine.ts';
import { tcpOf } from '../../../../../sim/run/world/tcp_bridge.ts';
import { World } from '../../../../../sim/run/world/world.ts';
import { Invariants } from '../../../../../sim/services/etcd/invariants/invariants.ts';
import { CallTraffic } from '../../../../../sim/services/etcd/upstream/call_traffic.ts';
import { PeerConnection, SeenIds } from '../../../../../sim/services/etcd/upstream/peer_connection.ts';
import { PeerTraffic } from '../../../../../sim/services/etcd/upstream/peer_traffic.ts';
import { arityOfKind, Kind, type KindName } from '../../../../../sim/trace/kinds.ts';
import { eventsOfKind } from '../../../../../sim/trace/trace.ts';
import { Dns } from '../../../../../sim/world/dns.ts';
import { defaultLinks } from '../../../../../sim/world/network.ts';
import type { TcpSocket } from '../../../../../sim/world/tcp_socket.ts';
import { encodeHardState } from '../../../../core/raft/codecs.ts';

const ids = new NodeIdTable();
const idOf = (machine: number) => ids.local(0xf000000000000000n + BigInt(machine));
const ascii = (text: string): Uint8Array => new TextEncoder().encode(text);
const chunk = (...parts: readonly Uint8Array[]): Uint8Array =>
  concatBytes([ascii(`${concatBytes(parts).length.toString(16)}\r\n`), ...parts, ascii('\r\n')]);
const streamHead = ascii('HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n');
const post = (body: Uint8Array): Uint8Array =>
  concatBytes([ascii(`POST /raft HTTP/1.1\r\nContent-Length: ${body.length}\r\n\r\n`), body]);

const entry = (term: number, index: number, data = 0) =>
  makeEntry(term, index, EntryType.normal, Uint8Array.of(data));
const append = (term: number, [index, logTerm]: [number, number], commit: number, ...terms: number[]) => ({
  type: MessageType.app,
  term,
  index,
  logTerm,
  commit,
  entries: terms.map((each, at) => entry(each, index + 1 + at)),
});
const heartbeat = (term: number, commit = 0) => ({ type: MessageType.heartbeat, term, commit, context: '' });
const grant = (term: number) => ({ type: MessageType.voteResp, term, reject: false });
const ack = (term: number, index: number) => ({
  type: MessageType.appResp,
  term,
  index,
  logTerm: 0,
  reject: false,
  rejectHint: 0,
});

type WalRecord = readonly [RecordType, Uint8Array];
const logged = (term: number, index: number): WalRecord => [
  RecordType.entry,
  encodeEntry(entry(term, index)),
];
const voted = (term: number, vote: number): WalRecord => [
  RecordType.state,
  encodeHardState({ term, vote: nodeId(vote), commit: 0 }),
];
const addressed = (from: number, to: number, fields: object): Message =>
  ({ from: idOf(from), to: idOf(to), ...fields }) as Message;

describe('a peer connection', () => {
  /** Feeds the bytes one at a time, and returns the messages. */
  const bytewise = (connection: PeerConnection, side: 'client' | 'server', ...parts: Uint8Array[]) =>
    [...concatBytes(parts)].flatMap((byte) => connection.push(side, Uint8Array.of(byte)));

  it('decodes both streams, after a request that was refused, wherever the bytes are split', () => {
    const messages = [append(2, [4, 1], 3, 2), append(2, [5, 2], 5, 2, 2)].map((each) =>
      addressed(1, 2, each),
    );
    for (const [path, encoder] of [
      ['msgapp', new AppendEncoder(ids)],
      ['message', new MessageEncoder(ids)],
    ] as const) {
      const connection = new PeerConnection(new SeenIds());
      const request = ascii(`GET /raft/stream/${path}/2 HTTP/1.1\r\nHost: n1\r\n\r\n`);
      bytewise(connection, 'client', request, request);
      const refusal = ascii('HTTP/1.1 404 Not Found\r\nContent-Length: 2\r\n\r\nno');
      const frames = concatBytes([encoder.heartbeat(), ...messages.flatMap((each) => encoder.encode(each))]);
      const body = [chunk(frames.subarray(0, 40)), chunk(frames.subarray(40))];
      expect(bytewise(connection, 'server', refusal, streamHead, ...body)).toMatchObject([
        { message: { term: 2, index: 4, logTerm: 1, commit: 3, entries: [{ index: 5 }] } },
        { message: { term: 2, index: 5, logTerm: 2, commit: 5, entries: [{ index: 6 }, { index: 7 }] } },
      ]);
    }
  });

  it('reports a snapshot with the last byte of its database, and then a pipelined message', () => {
    const connection = new PeerConnection(new SeenIds());
    const snapshot = { ...emptySnapshot, metadata: { ...emptySnapshot.metadata, index: 9, term: 2 } };
    const message = encodePeerMessage(addressed(1, 2, { type: MessageType.snap, term: 2, snapshot }), ids);
    const head = ascii('POST /raft/snapshot HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n');
    const body = [chunk(bigEndian64(message.length), message), chunk(new Uint8Array(100))];
    expect(bytewise(connection, 'client', head, ...body)).toEqual([]);
    const next = post(encodePeerMessage(addressed(1, 2, heartbeat(2)), ids));
    expect(bytewise(connection, 'client', chunk(), next)).toMatchObject([
      { message: { type: MessageType.snap }, snapshotBytes: 8 + message.length + 100 },
      { message: { type: MessageType.heartbeat }, snapshotBytes: 0 },
    ]);
  });

  it('ignores what is not the protocol', () => {
    for (const bytes of [
      ascii('\x16\x03\x01 hello\n'),
      post(Uint8Array.of(8, 3, 0xff)),
      new Uint8Array(9000),
    ])
      expect(new PeerConnection(new SeenIds()).push('client', bytes)).toEqual([]);
  });
});

/** Three observed machines that listen on the peer port. */
function cluster(preVote = false) {
  const lanes = [0, 1, 2, 3].map((id) => ({ id, kind: 'machine' as const, name: `n${id}` }));
  const world = new World(
    'peers',
    { lanes, dns: new Dns(), sizes: { machines: 3, clients: 0 } },
    defaultLinks,
  );
  const invariants = new Invariants(3, (member) => world.nameOf(member));
  const traffic = new PeerTraffic(world, invariants, { preVote, votersOf: () => [1, 2, 3] });
  const hosts: ProcessHost[] = [];
  for (const number of [1, 2, 3]) {
    const machine = new ProcessMachine(world, number);
    const start = (host: ProcessHost) => {
      traffic.attach((hosts[number] = host));
      host.tcp.listen(2380, () => undefined);
      return {};
    };
    machine.install({ name: 'member', start });
    machine.scheduleBoot();
  }
  const wait = (): void => world.run(world.scheduler.nowNs + nsPerSecond / 10);
  wait();
  const connect = (from: number, to: number): TcpSocket => {
    const socket = (hosts[from] as ProcessHost).tcp.connect({ machine: to, port: 2380 });
    wait();
    return socket;
  };
  const write = (socket: TcpSocket, ...messages: object[]): void => {
    const [from, to] = [socket.local.machine, socket.remote.machine];
    socket.write(
      concatBytes(messages.map((each) => post(encodePeerMessage(addressed(from, to, each), ids)))),
    );
    wait();
  };
  const send = (from: number, to: number, ...messages: object[]): void =>
    write(connect(from, to), ...messages);
  const { trace } = world;
  const argumentsOf = (event: number, kind: KindName): number[] =>
    Array.from({ length: arityOfKind[Kind[kind]] as number }, (_, at) => trace.arg(event, at));
  /** Returns the lane and the arguments of each event of a kind. */
  const events = (kind: KindName) =>
    eventsOfKind(trace, kind).map((event) => [trace.lanes[event], ...argumentsOf(event, kind)]);
  const raftEvents = (kind: KindName) =>
    events(kind).filter(([, , type = 0]) => type < messageTypeNames.length);
  const violations = () =>
    invariants.violations.map(({ invariant, description }) => ({ invariant, ...description }));
  /** Writes records to a new segment of a member's WAL, and returns a function that syncs them. */
  const save = (member: number, ...records: WalRecord[]) => {
    const frames = new FrameWriter(0);
    for (const [type, data] of records) frames.append(type, data);
    const { files } = hosts[member] as ProcessHost;
    const file = files.open(`/${trace.length}.wal`, { write: true, create: true });
    files.write(file, frames.view());
    return (): void => {
      files.fsync(file, () => undefined);
      wait();
    };
  };
  return { world, traffic, hosts, save, connect, write, send, events, raftEvents, violations };
}

describe('the trace', () => {
  it('has each message of a segment, and the delivery of each', () => {
    const { world, send, raftEvents } = cluster();
    send(1, 2, append(3, [4, 2], 1, 3, 3), heartbeat(3));
    expect(raftEvents('send')).toEqual([
      [1, 2, MessageType.app, 3, 2, 4, 1, 2, 0, 0, 2],
      [1, 2, MessageType.heartbeat, 3, 0, 0, 0, 0, 0, 0, 0],
    ]);
    const sends = eventsOfKind(world.trace, 'send').slice(-2);
    const deliveries = eventsOfKind(world.trace, 'deliver').slice(-2);
    expect(deliveries.map((event) => world.trace.causes[event])).toEqual(sends);
    expect(world.messageTypes).not.toContain('data');
  });

  it('has the loss of a message, which announces nothing to its receiver', () => {
    const { world, traffic, connect, write, send, raftEvents } = cluster();
    const socket = connect(1, 2);
    tcpOf(world).breakPath(socket, 'blackhole', -1);
    write(socket, heartbeat(2, 7));
    expect(raftEvents('drop').map((each) => each.slice(0, 3))).toEqual([[2, 1, MessageType.heartbeat]]);
    send(2, 1, { type: MessageType.heartbeatResp, term: 2, context: '' });
    expect([1, 2].map((machine) => traffic.commitIndexOf(machine))).toEqual([7, 0]);
  });

  it('has one vote for each term, and commits as far as a follower has acknowledged', () => {
    const { send, events } = cluster();
    for (const to of [2, 3])
      send(1, to, { type: MessageType.vote, term: 2, logTerm: 1, index: 3, context: '' });
    send(2, 1, grant(2));
    send(3, 1, { ...grant(2), reject: true });
    send(1, 2, append(2, [3, 1], 5, 2));
    send(2, 1, ack(2, 4));
    expect(events('vote')).toEqual([
      [1, 2, 1],
      [2, 2, 1],
    ]);
    expect(events('commit').map((each) => each.slice(0, 2))).toEqual([
      [1, 5],
      [2, 4],
    ]);
  });

  it('has the entries that a member writes to its WAL, when each is complete', () => {
    const { hosts, traffic, events } = cluster();
    const frames = new FrameWriter(0);
    frames.append(RecordType.state, Uint8Array.of(8, 1));
    for (const each of [entry(1, 1), entry(1, 2), entry(2, 3), entry(3, 2)])
      frames.append(RecordType.entry, encodeEntry(each));
    const { files } = hosts[1] as ProcessHost;
    const file = files.open('/0-0.wal', { write: true, create: true });
    files.write(file, frames.view().subarray(0, -8));
    expect(traffic.lastIndexOf(1)).toBe(3);
    files.write(file, frames.view().subarray(-8));
    expect(events('append')).toEqual([
      [1, 1, 2, 1, 2],
      [1, 3, 1, 2, 1],
      [1, 2, 1, 3, 1],
    ]);
    expect(traffic.lastIndexOf(1)).toBe(2);
  });
});

it("a client's call is traced with the frame that ends each side of its stream", () => {
  const frame = (type: number, flags: number, id: number) =>
    Uint8Array.of(0, 0, 1, type, flags, 0, 0, 0, id, 7);
  const [traffic, path, address] = [new CallTraffic(), { fault: null }, { machine: 1, port: 2379 }];
  const decode = (isAccepted: boolean, ...parts: Uint8Array[]) =>
    traffic.decoder({ local: address, remote: address, isAccepted, path }, concatBytes(parts));
  traffic.observe(path);
  traffic.track(path, { id: 1 }, 42);
  // The acknowledgement of SETTINGS has the same flag as END_STREAM.
  expect(decode(false, new Uint8Array(24), frame(4, 1, 1), frame(1, 4, 1), frame(0, 1, 3))).toBeUndefined();
  expect(decode(false, frame(0, 1, 1))).toEqual([{ operation: 42, isResponse: false }]);
  expect(decode(true, frame(0, 0, 1), frame(1, 5, 1).subarray(0, 9))).toBeUndefined();
  expect(decode(true, Uint8Array.of(7))).toEqual([{ operation: 42, isResponse: true }]);
});

describe('the invariants', () => {
  it('detect two leaders in a term', () => {
    const { send, violations } = cluster();
    send(1, 3, heartbeat(2));
    send(2, 3, heartbeat(2));
    expect(violations()).toMatchObject([
      { invariant: 'electionSafety', fields: { first: 'n1', second: 'n2' } },
    ]);
  });

  it('detect two votes in a term', () => {
    const { save, send, violations } = cluster();
    save(3, voted(3, 2))();
    send(3, 1, grant(2), grant(2));
    send(3, 2, grant(2), grant(3));
    expect(violations()).toMatchObject([{ messageId: 'raft/two-votes', fields: { member: 'n3', term: 2 } }]);
  });

  it('detect two entries with one index and term', () => {
    const { send, violations } = cluster();
    send(1, 2, append(2, [3, 1], 0, 2));
    send(1, 3, { ...append(2, [3, 1], 0), entries: [entry(2, 4, 99)] });
    expect(violations()).toMatchObject([{ invariant: 'logMatching', fields: { index: 4, term: 2 } }]);
  });

  it('detect a leader that replaces a committed entry', () => {
    const { send, violations } = cluster();
    send(1, 2, append(2, [3, 1], 3, 2, 2), append(2, [5, 2], 5));
    send(3, 2, append(3, [3, 1], 3, 3));
    expect(violations()).toMatchObject([
      { invariant: 'leaderCompleteness', fields: { member: 'n3', index: 4 } },
    ]);
  });

  it('allow a leader to replace an uncommitted entry, and a deposed one to resend it', () => {
    const { send, violations } = cluster();
    send(1, 2, append(2, [3, 1], 3, 2));
    send(3, 2, append(3, [3, 1], 3, 3), append(3, [4, 3], 4));
    send(1, 2, append(2, [3, 1], 3, 2));
    expect(violations()).toEqual([]);
  });
});

describe('the ordering invariants', () => {
  const round = (context: string) => ({ ...heartbeat(2), context });
  const response = (context: string) => ({ type: MessageType.heartbeatResp, term: 2, context });
  const read = { type: MessageType.readIndex, term: 0, context: 'read' };
  const confirmation = { type: MessageType.readIndexResp, term: 2, index: 1, context: 'read' };

  it.for([
    ['a later heartbeat, whose context sorts first', 'read', []],
    ['an earlier heartbeat', 'zzz', [{ invariant: 'confirmedReads', fields: { missing: ['n2', 'n3'] } }]],
  ] as const)('check a read that is confirmed by %s', ([, context, expected]) => {
    const { send, violations } = cluster();
    send(1, 3, round('zzz'));
    send(2, 1, read);
    send(1, 3, round('read'));
    send(3, 1, response(context));
    send(1, 2, confirmation);
    expect(violations()).toMatchObject(expected);
  });

  it('allow a heartbeat to commit only what its receiver has acknowledged', () => {
    const { save, send, violations } = cluster();
    send(1, 2, append(2, [0, 0], 0, 2));
    save(2, logged(2, 1))();
    send(2, 1, ack(2, 1));
    send(1, 2, heartbeat(2, 1));
    send(1, 3, heartbeat(2, 1));
    expect(violations()).toMatchObject([{ invariant: 'followerCommit', fields: { to: 'n3' } }]);
  });

  it('credit an acknowledgement to its member, whose disk may move to another machine', () => {
    const { save, send, violations } = cluster();
    send(1, 2, append(2, [0, 0], 0, 2));
    save(2, logged(2, 1))();
    send(2, 1, { ...ack(2, 1), from: idOf(3) });
    send(1, 3, heartbeat(2, 1));
    expect(violations()).toEqual([]);
    send(1, 2, heartbeat(2, 1));
    expect(violations()).toMatchObject([{ invariant: 'followerCommit', fields: { to: 'n2' } }]);
  });

  it('require a pre-vote before a campaign, except in a transfer', () => {
    const { save, send, violations } = cluster(true);
    const request = (term: number) => ({ type: MessageType.vote, term, index: 0, logTerm: 0, context: '' });
    save(1, voted(4, 1))();
    send(1, 2, { ...request(2), type: MessageType.preVote }, request(2));
    send(1, 2, { ...request(3), context: 'CampaignTransfer' });
    expect(violations()).toEqual([]);
    send(1, 2, request(4));
    expect(violations()).toMatchObject([{ invariant: 'leaderStability' }]);
  });

  it('know what was committed before a read', () => {
    const { world, traffic, send } = cluster();
    traffic.onApply(1, 1, 1, [1]);
    send(1, 2, heartbeat(2));
    const { nowNs } = world.scheduler;
    traffic.onApply(1, 1, 2, [1]);
    expect([0, nowNs, nowNs + 1].map((ns) => traffic.committedBefore(ns))).toEqual([0, 1, 2]);
  });
});

describe('the durability invariants', () => {
  it('require a synced vote, or a synced later term', () => {
    const { save, send, violations } = cluster();
    save(3, voted(2, 0))();
    const sync = save(3, voted(2, 1));
    send(3, 1, grant(2));
    sync();
    send(3, 1, grant(2));
    save(3, voted(4, 0))();
    send(3, 1, grant(3), { type: MessageType.vote, term: 4, logTerm: 1, index: 3, context: '' });
    expect(violations()).toMatchObject(
      [2, 4].map((term) => ({ messageId: 'storage/vote-before-sync', fields: { member: 'n3', term } })),
    );
  });

  it('require a synced entry or snapshot before an acknowledgement', () => {
    const { save, send, violations } = cluster();
    send(1, 2, append(2, [0, 0], 1));
    const snapshot = [RecordType.snapshot, encodeWith(writeSnapshotMark, { index: 9, term: 2 })] as const;
    for (const [index, record] of [
      [1, logged(2, 1)],
      [9, snapshot],
    ] as const) {
      const sync = save(2, record);
      send(2, 1, ack(2, index));
      sync();
      send(2, 1, ack(2, index));
    }
    expect(violations()).toMatchObject(
      [1, 9].map((index) => ({ messageId: 'storage/acknowledge-before-sync', fields: { index } })),
    );
  });

  it('allow a late acknowledgement of replaced entries, but require a sync of their replacement', () => {
    const { save, send, violations } = cluster();
    send(1, 2, append(2, [0, 0], 1));
    save(2, logged(2, 1), logged(2, 2), logged(2, 3))();
    send(3, 2, append(3, [0, 0], 1));
    save(2, logged(3, 2));
    send(2, 1, ack(2, 3));
    send(2, 3, ack(3, 2));
    expect(violations()).toMatchObject([{ invariant: 'logFirst', fields: { member: 'n2', index: 2 } }]);
  });

  it('take what a member finds at its start for durable', () => {
    const { traffic, save, send, violations } = cluster();
    save(2, logged(2, 1), logged(2, 2), voted(2, 1));
    traffic.onRecovered(2, 2, 1);
    send(1, 2, append(2, [0, 0], 1));
    send(2, 1, grant(2), ack(2, 2));
    traffic.onApply(2, 2, 1, [1, 2, 3]);
    expect(violations()).toEqual([]);
  });

  it('require a quorum of the current or the previous voters before an apply', () => {
    const { traffic, save, violations } = cluster();
    save(1, logged(2, 1), logged(2, 2), logged(2, 3), logged(2, 4))();
    save(2, logged(2, 1), logged(2, 2), logged(2, 3))();
    save(2, logged(2, 4));
    const voters = [[1], [1, 3], [1, 2, 3], [1, 2, 3]];
    for (const [at, each] of voters.entries()) traffic.onApply(3, 2, at + 1, each);
    expect(violations()).toMatchObject([
      { invariant: 'quorumDurable', fields: { member: 'n3', index: 4, missing: ['n2', 'n3'] } },
    ]);
  });
});
