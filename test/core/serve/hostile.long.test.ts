/** Sends hostile input to one process of the built program. The member must still serve after each test. */
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { request as httpRequest } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { fromText } from '../../../core/base/bytes.ts';
import { EntryType } from '../../../core/raft/entry.ts';
import { type Message, MessageType } from '../../../core/raft/message.ts';
import { WideIds } from '../../../core/serve/config/member_config.ts';
import { headersOf } from '../../../core/serve/peers/dialer.ts';
import { encodePeerMessage } from '../../../core/raft/peer_streams.ts';
import { scratchDirectory } from '../../support/etcd_process.ts';
import { flagsOf, withDetcd } from './in_process_detcd.ts';
import { ServeProcess } from './serve_process.ts';
import { freePort } from '../../support/free_port.ts';

const root = scratchDirectory();
const secret = 'a password that nobody may read';
let member: ServeProcess;
let port = 0;
let peerPort = 0;

beforeAll(async () => {
  [port, peerPort] = [await freePort(), await freePort()];
  const more = ['--enable-v2', `--listen-peer-urls=http://127.0.0.1:${peerPort}`];
  member = new ServeProcess(flagsOf(join(root, 'data'), `http://127.0.0.1:${port}`, more));
  await member.isReady();
});
afterAll(async () => {
  const { code } = await member.end('SIGTERM');
  rmSync(root, { recursive: true, force: true });
  expect(code).toBe(0);
});
afterEach(async () => {
  expect(await send('POST', '/v3/kv/range', '{"key":"YQ=="}')).toMatch(/^200 /);
});

interface RequestOptions {
  readonly headers?: Readonly<Record<string, string>>;
  readonly at?: number;
}

/** Sends a request without normalizing the path, which `fetch` would do. */
function send(
  method: string,
  path: string,
  body: string | Uint8Array = '',
  { headers = {}, at = port }: RequestOptions = {},
): Promise<string> {
  return new Promise((resolve, reject) => {
    const call = httpRequest(
      { host: '127.0.0.1', port: at, method, path, headers, agent: false },
      (response) => {
        const pieces: Buffer[] = [];
        response.on('data', (piece: Buffer) => pieces.push(piece));
        response.on('end', () => resolve(`${response.statusCode} ${Buffer.concat(pieces).toString()}`));
      },
    );
    call.on('error', reject);
    call.end(body);
  });
}

/** Sends raw bytes and returns everything received until the connection closes or goes idle. */
function sendRaw(bytes: Uint8Array | string, silenceMs = 100): Promise<Buffer> {
  return new Promise((resolve) => {
    const pieces: Buffer[] = [];
    const socket = connect(port, '127.0.0.1', () => socket.write(bytes));
    socket.setTimeout(silenceMs, () => socket.destroy());
    socket.on('data', (piece: Buffer) => pieces.push(piece));
    socket.on('error', () => undefined);
    socket.on('close', () => resolve(Buffer.concat(pieces)));
  });
}

describe('HTTP/1', () => {
  it('no path reaches the internal v2 keys', async () => {
    for (const path of ['/v2/keys/../0/members', '/v2/keys/..%2f0', '/v2/keys/a/%2E%2e/%2e./0/version']) {
      expect(await send('GET', path)).toMatch(/^301 /);
      expect(await send('PUT', path, 'value=x')).toMatch(/^301 /);
    }
    expect(await send('GET', '/v2/0/members')).toMatch(/^404 /);
    expect(await send('GET', '/v2/keys/a%FF')).toMatch(/^404 .*Key not found/);
  });

  it('parses numbers in time linear in their length', async () => {
    const digits = '9'.repeat(4_000_000);
    // Converting this many digits to a BigInt would take 13 s per request, so the server must reject them
    // first.
    // This member runs in the test's process, so that its CPU time can be measured.
    await withDetcd({ args: ['--enable-v2'] }, async ({ port: at }) => {
      const before = process.cpuUsage();
      for (const limit of [digits, `"${digits}"`])
        expect(await send('POST', '/v3/kv/range', `{"key":"YQ==","limit":${limit}}`, { at })).toMatch(
          /^400 .*limit/,
        );
      const headers = { 'content-type': 'application/x-www-form-urlencoded' };
      expect(await send('PUT', '/v2/keys/a', `value=1&ttl=${digits}`, { headers, at })).toMatch(/^400 .*ttl/);
      expect(process.cpuUsage(before).user / 1000).toBeLessThan(8000);
    });
  });

  it('a cross-origin web page cannot modify data', async () => {
    const headers = { origin: 'http://evil.example', 'content-type': 'text/plain' };
    const put = '{"key":"YQ==","value":"YQ=="}';
    expect(await send('POST', '/v3/kv/put', put, { headers })).toMatch(/^403 .*--cors/);
    expect(await send('PUT', '/v2/keys/a', 'value=1', { headers })).toMatch(/^403 /);
    expect(await send('OPTIONS', '/v3/kv/put', '', { headers })).toBe('200 ');
    // DNS rebinding: the attacker's host name now points to this machine.
    const rebound = { ...headers, host: 'evil.example' };
    expect(await send('POST', '/v3/kv/put', put, { headers: rebound })).toMatch(/^403 /);
    const socket = { ...headers, upgrade: 'websocket', connection: 'upgrade' };
    expect(await send('GET', '/v3/watch', '', { headers: socket })).toMatch(/^403 /);
    expect(await send('POST', '/v3/kv/range', '{"key":"YQ=="}')).not.toContain('kvs');
  });
});

const frameTypes = { data: 0, headers: 1, reset: 3, settings: 4, continuation: 9 } as const;

function frame(
  type: keyof typeof frameTypes,
  flags: number,
  stream: number,
  payload: Uint8Array | string,
): Buffer {
  const body = Buffer.from(payload);
  const head = Buffer.alloc(9);
  head.writeUIntBE(body.length, 0, 3);
  head[3] = frameTypes[type];
  head[4] = flags;
  head.writeUInt32BE(stream, 5);
  return Buffer.concat([head, body]);
}

/** Encodes HPACK literal fields without indexing. Strings must be shorter than 127 bytes. */
function fields(named: Readonly<Record<string, string>>): Buffer {
  const texts = Object.entries(named).flatMap(([name, value]) => [
    Buffer.from([0, name.length]),
    Buffer.from(name),
    Buffer.from([value.length]),
    Buffer.from(value),
  ]);
  return Buffer.concat(texts);
}

const opening = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
  frame('settings', 0, 0, ''),
  frame('settings', 1, 0, ''),
]);
const endHeaders = 4;

function fieldsOfCall(path: string, more: Readonly<Record<string, string>> = {}): Buffer {
  const pseudo = { ':method': 'POST', ':scheme': 'http', ':path': path, ':authority': 'x' };
  return fields({ ...pseudo, 'content-type': 'application/grpc', te: 'trailers', ...more });
}

describe('HTTP/2', () => {
  it('survives a call that is reset in the packet that opens it', async () => {
    const cancel = Buffer.from([0, 0, 0, 8]);
    const paths = [
      '/nothing',
      '/etcdserverpb.KV/Range',
      '/etcdserverpb.Watch/Watch',
      '/grpc.health.v1.Health/Watch',
    ];
    const types = ['application/grpc', 'text/plain'];
    for (const type of types) {
      const calls = paths.flatMap((path, i) => [
        frame('headers', endHeaders, 2 * i + 1, fieldsOfCall(path, { 'content-type': type })),
        frame('reset', 0, 2 * i + 1, cancel),
      ]);
      await sendRaw(Buffer.concat([opening, ...calls]));
    }
  });
});

/** Frames an uncompressed gRPC message. */
function grpcMessage(hex: string): Buffer {
  const bytes = Buffer.from(hex, 'hex');
  const head = Buffer.alloc(5);
  head.writeUInt32BE(bytes.length, 1);
  return Buffer.concat([head, bytes]);
}

it('rejects a client that requests large responses without reading them, and keeps serving', async () => {
  const value = Buffer.alloc(1_000_000).toString('base64');
  expect(await send('POST', '/v3/kv/put', `{"key":"YmlnIQ==","value":"${value}"}`)).toMatch(/^200 /);
  const client = connectHttp2(`http://127.0.0.1:${port}`, { settings: { initialWindowSize: 0 } });
  client.on('error', () => undefined);
  await new Promise((resolve) => client.once('remoteSettings', resolve));
  const outcomes = await Promise.all(
    Array.from({ length: 180 }, (_, i) => {
      // Read the same key directly or through a nested txn.
      const range = '0a0462696721';
      const [method, payload] = i % 2 === 0 ? ['Range', range] : ['Txn', `120c220a12080a06${range}`];
      const headers = {
        ':method': 'POST',
        ':path': `/etcdserverpb.KV/${method}`,
        'content-type': 'application/grpc',
      };
      const stream = client.request({ ...headers, te: 'trailers' });
      stream.end(grpcMessage(payload));
      return new Promise((resolve) =>
        stream.once('response', (responseHeaders) => resolve(responseHeaders['grpc-status'] ?? 'served')),
      );
    }),
  );
  // Leave the last response's callback before the client is destroyed.
  await new Promise((resolve) => setImmediate(resolve));
  client.destroy();
  expect(outcomes.filter((outcome) => outcome === 'served').length).toBeLessThan(150);
  expect(new Set(outcomes)).toEqual(new Set(['served', '8']));
});

describe('the peer URL', () => {
  const ids = new WideIds();
  const outsider = 0xfd422379fda50e48n;
  let own = 0n;
  let headers: Record<string, string> = {};

  beforeAll(async () => {
    const listed = await send('GET', '/members', '', { at: peerPort });
    own = BigInt(/"id":(\d+)/.exec(listed)?.[1] ?? 0);
    const { headers: responseHeaders } = await fetch(`http://127.0.0.1:${peerPort}/members`);
    const clusterId = BigInt(`0x${responseHeaders.get('x-etcd-cluster-id') ?? ''}`);
    headers = headersOf({ id: ids.local(outsider), clusterId, ids, peerUrls: ['http://127.0.0.1:1'] });
  });

  it('rejects and logs invalid Raft messages', async () => {
    const [to, from] = [ids.local(own), ids.local(outsider)];
    const { app, appResp, heartbeat, prop, timeoutNow } = MessageType;
    const entry = { term: 1, index: 2, type: EntryType.normal, data: Buffer.from('junk') };
    const change = { ...entry, type: EntryType.confChange };
    const forged: readonly Message[] = [
      { type: heartbeat, to, from, term: 2 ** 53 - 1, commit: 0, context: fromText('') },
      { type: heartbeat, to, from, term: 9, commit: 1_000_000, context: fromText('') },
      { type: heartbeat, to: from, from, term: 9, commit: 0, context: fromText('') },
      { type: app, to, from, term: 9, logTerm: 0, index: 0, commit: 9, entries: [entry] },
      { type: app, to, from, term: 0, logTerm: 0, index: 0, commit: 9, entries: [] },
      { type: appResp, to, from, term: 2, logTerm: 0, index: 1_000_000, reject: false, rejectHint: 0 },
      { type: prop, to, from, term: 0, entries: [] },
      { type: prop, to, from, term: 0, entries: [change] },
      { type: prop, to, from, term: 0, entries: [entry] },
      { type: timeoutNow, to, from: to, term: 2 },
    ];
    for (const message of forged) {
      expect(await send('POST', '/raft', encodePeerMessage(message, ids), { headers, at: peerPort })).toBe(
        '204 ',
      );
    }
    expect(member.written).toMatch(/rejected an invalid MsgHeartbeat: term 9007199254740991/);
    expect(await send('GET', '/v2/stats/self')).toContain('StateLeader');
  });

  it('survives false lengths, invalid addresses and cross-origin requests', async () => {
    const at = peerPort;
    const length = (bytes: bigint): Buffer => {
      const head = Buffer.alloc(16);
      head.writeBigUInt64BE(bytes);
      return head;
    };
    for (const bytes of [0n, 2n ** 31n, 2n ** 63n]) {
      expect(await send('POST', '/raft/snapshot', length(bytes), { headers, at })).toMatch(/^400 /);
    }
    for (const [i, url] of ['nonsense', 'http://x:99999', 'http://[::1%lo]:1', 'http://a b', ','].entries()) {
      const other = { ...headers, 'X-Server-From': `fd42${i}`, 'X-PeerURLs': url };
      expect(await send('POST', '/raft', Uint8Array.of(8, 8), { headers: other, at })).toBe('204 ');
      expect(await send('POST', '/raft', Uint8Array.of(255), { headers: other, at })).toMatch(/^400 /);
    }
    const added = await send(
      'POST',
      '/v3/cluster/member/add',
      '{"peerURLs":["http://127.0.0.1:1"],"isLearner":true}',
    );
    expect(added).toMatch(/^200 /);
    // The new member is unreachable, so the server cannot know whether it runs etcd or detcd. The forged peer
    // messages above must not have made the server assume either.
    const user = `{"name":"alice","password":"${secret}"}`;
    expect(await send('POST', '/v3/auth/user/add', user)).toMatch(/^200 /);
    expect(member.written).toContain('a password was set while a member was unreachable');
    const logs = join(root, 'data/member/wal');
    const log = Buffer.concat(readdirSync(logs).map((name) => readFileSync(join(logs, name))));
    expect([log.includes('alice'), log.includes(secret)]).toEqual([true, false]);
    const page = { origin: 'http://evil.example' };
    expect(await send('POST', '/members/promote/1', '', { headers: page, at })).toMatch(/^403 /);
  });
});
