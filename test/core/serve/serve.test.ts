import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Client, credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import type { SnapshotResponse } from '../../../core/api/maintenance.ts';
import { type Rpc, rpcs, snapshotRpc } from '../../../core/api/rpcs.ts';
import { encodeMessage } from '../../../core/api/wire.ts';
import { fromText } from '../../../core/base/bytes.ts';
import { unreadBytesMax } from '../../../core/limits.ts';
import { memberMethods } from '../../../core/serve/endpoints/grpc.ts';
import { type Call, methodOf } from '../../../core/serve/endpoints/grpc_server.ts';
import * as lockMessages from '../../../core/serve/endpoints/lock.ts';
import { UnreadResponses } from '../../../core/serve/host/responses.ts';
import type { LeaseId } from '../../../core/store/mvcc/revision.ts';
import { GrpcSession } from '../../support/etcd_grpc.ts';
import { scratchDirectory } from '../../support/etcd_process.ts';
import { InProcessDetcd } from './in_process_detcd.ts';
import { freePort } from '../../support/free_port.ts';

function call<Request, Response>(
  client: Client,
  rpc: Pick<Rpc<Request, Response>, 'grpcPath' | 'request' | 'response'>,
  request: Request,
): Promise<Response> {
  const { path, requestSerialize, responseDeserialize } = methodOf(rpc, 'unary');
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(path, requestSerialize, responseDeserialize, request, (error, reply) => {
      if (error === null && reply !== undefined) resolve(reply);
      else reject(error ?? new Error('no response'));
    });
  });
}

const raw = (bytes: Buffer): Buffer => bytes;

describe('a served member', () => {
  let detcd: InProcessDetcd;
  let client: Client;
  let metricsUrl = '';

  beforeAll(async () => {
    metricsUrl = `http://127.0.0.1:${await freePort()}`;
    const args = ['--enable-v2', '--election-timeout=500', `--listen-metrics-urls=${metricsUrl}`];
    detcd = await InProcessDetcd.start({ args });
    client = new Client(detcd.url.replace('http://', ''), credentials.createInsecure());
  });
  afterAll(async () => {
    client.close();
    await detcd.end();
  });

  it('serves gRPC, JSON and the v2 API on one port', { tags: 'slow' }, async () => {
    await call(client, rpcs.put, { key: fromText('a'), value: fromText('1') });
    const found = await fetch(`${detcd.url}/v3/kv/range`, { method: 'POST', body: '{"key":"YQ=="}' });
    expect(await found.json()).toMatchObject({ kvs: [{ key: 'YQ==', value: 'MQ==' }] });
    const made = await fetch(`${detcd.url}/v2/keys/k?value=v`, { method: 'PUT' });
    expect([made.status, made.headers.get('x-etcd-index')]).toEqual([201, '4']);
    expect(await (await fetch(`${detcd.url}/health`)).text()).toBe('{"health":"true","reason":""}');
    expect(await (await fetch(`${detcd.url}/metrics`)).text()).toMatch(/^etcd_server_has_leader 1$/m);
  });

  it('preallocates zeros after the end of its WAL', async () => {
    await call(client, rpcs.put, { key: fromText('a'), value: fromText('1') });
    const log = readFileSync(`${detcd.directory}/member/wal/0000000000000000-0000000000000000.wal`);
    expect(log.subarray(-100_000).equals(Buffer.alloc(100_000))).toBe(true);
  });

  it('serves only the health checks and /metrics on --listen-metrics-urls', async () => {
    expect(await (await fetch(`${metricsUrl}/readyz`)).text()).toBe('ok\n');
    expect(await (await fetch(`${metricsUrl}/health`)).text()).toBe('{"health":"true","reason":""}');
    expect(await (await fetch(`${metricsUrl}/metrics`)).text()).toMatch(/^etcd_server_has_leader 1$/m);
    const rejected = await fetch(`${metricsUrl}/v3/kv/range`, { method: 'POST', body: '{"key":"YQ=="}' });
    expect(rejected.status).toBe(404);
  });

  it('accepts a first request larger than the initial flow-control window', { tags: 'slow' }, async () => {
    const session = new GrpcSession(detcd.url);
    const body = encodeMessage(rpcs.put.request, {
      key: fromText('large'),
      value: fromText('v'.repeat(500_000)),
    });
    expect(await session.call('etcdserverpb.KV/Put', body)).toMatchObject({ status: 0 });
    session.close();
  });

  it('spreads the responses of one sync over several event loop iterations', async () => {
    const put = { key: fromText('a'), value: fromText('1') };
    let [given, givenAfterIteration] = [0, 0];
    const requests = Array.from({ length: 200 }, async () => {
      await detcd.served.host.request({ kind: 'put', put }, undefined);
      if (given++ === 100) setImmediate(() => (givenAfterIteration = given));
    });
    // Freeze the clock so that no response becomes overdue.
    const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now());
    await Promise.all(requests).finally(() => clock.mockRestore());
    expect(givenAfterIteration).toBeGreaterThan(100);
    expect(givenAfterIteration).toBeLessThan(110);
  });

  it('returns etcd’s error codes and messages', async () => {
    const wrong = call(client, rpcs.lease_revoke, { ID: 7n as LeaseId });
    await expect(wrong).rejects.toMatchObject({ code: 5, details: 'etcdserver: requested lease not found' });
  });

  it('sends its database in chunks, followed by the checksum', async () => {
    const { path, requestSerialize, responseDeserialize } = methodOf(snapshotRpc, 'serverStream');
    const stream = client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, {});
    const pieces: SnapshotResponse[] = [];
    for await (const piece of stream) pieces.push(piece as SnapshotResponse);
    const last = pieces.pop();
    expect(last?.blob).toHaveLength(32);
    expect(last?.version).toBe('3.4.0');
    const bytes = pieces.reduce((sum, { blob }) => sum + blob.length, 0);
    expect(pieces[0]?.remaining_bytes).toBe(bytes - (pieces[0]?.blob.length ?? 0));
    expect(bytes % 4096).toBe(0);
  });

  it('makes a second lock request wait for the first holder', async () => {
    const lock = {
      grpcPath: '/v3lockpb.Lock/Lock',
      request: lockMessages.lockRequest,
      response: lockMessages.lockResponse,
    };
    const unlock = {
      grpcPath: '/v3lockpb.Lock/Unlock',
      request: lockMessages.unlockRequest,
      response: lockMessages.unlockResponse,
    };
    const leases = await Promise.all([1, 2].map(() => call(client, rpcs.lease_grant, { TTL: 60 })));
    const [one, two] = leases.map(({ ID }) => ID);
    const name = fromText('l');
    const first = await call(client, lock, { name, lease: one ?? 0n });
    let isSecond = false;
    const second = call(client, lock, { name, lease: two ?? 0n }).then((reply) => {
      isSecond = true;
      return reply;
    });
    await new Promise((resolve) => setTimeout(resolve, 30));
    expect(isSecond).toBe(false);
    await call(client, unlock, { key: first.key });
    expect((await second).key).toBe(`l/${(two ?? 0n).toString(16)}`);
    await expect(call(client, lock, { name, lease: 99n })).rejects.toMatchObject({
      details: 'etcdserver: requested lease not found',
    });
  });

  it('serves health checks and reflection', async () => {
    const health = await new Promise((resolve, reject) => {
      client.makeUnaryRequest('/grpc.health.v1.Health/Check', raw, raw, Buffer.alloc(0), (error, reply) =>
        error === null ? resolve(reply?.toString('hex')) : reject(error),
      );
    });
    // The response has field 1 (status) set to 1 (SERVING).
    expect(health).toBe('0801');
    const named = (name: string): Buffer => Buffer.from(`\n${String.fromCharCode(name.length)}${name}`);
    const other = new Promise((resolve) => {
      client.makeUnaryRequest('/grpc.health.v1.Health/Check', raw, raw, named('other'), resolve);
    });
    expect(await other).toMatchObject({ code: 5 });
    const watched = client.makeServerStreamRequest(
      '/grpc.health.v1.Health/Watch',
      raw,
      raw,
      named('etcdserverpb.KV'),
    );
    expect(await new Promise((resolve) => watched.once('data', resolve))).toEqual(Buffer.from('0801', 'hex'));
    watched.on('error', () => undefined).cancel();
    const stream = client.makeBidiStreamRequest(
      '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo',
      raw,
      raw,
    );
    // Send a reflection request with field 7 (list_services).
    stream.write(Buffer.from('3a0161', 'hex'));
    const listed = await new Promise<string>((resolve) =>
      stream.once('data', (reply: Buffer) => resolve(reply.toString('latin1'))),
    );
    stream.cancel();
    stream.on('error', () => undefined);
    for (const service of ['etcdserverpb.KV', 'etcdserverpb.Maintenance', 'v3electionpb.Election']) {
      expect(listed).toContain(service);
    }
  });
});

describe('an entry that can not be applied', () => {
  /** Proposes an undecodable entry, as only a bug or a foreign member would. */
  function proposeGarbage({ served: { host } }: InProcessDetcd): void {
    const { running } = host.member as unknown as { running: { node: { propose(data: Uint8Array): void } } };
    running.node.propose(Uint8Array.of(0x12, 0xff));
    void host.request({ kind: 'put', put: { key: fromText('a') } }, undefined);
  }

  it(
    'stops the member with an error that names it, and is the only entry that can be skipped',
    { tags: 'slow' },
    async () => {
      const root = scratchDirectory();
      const directory = join(root, 'data');
      const start = (...args: string[]): Promise<InProcessDetcd> =>
        InProcessDetcd.start({
          directory,
          args: ['--heartbeat-interval=10', '--election-timeout=50', ...args],
        });
      const over = async ({ served }: InProcessDetcd): Promise<void> => {
        while (!served.host.isOver) await new Promise((resolve) => setTimeout(resolve, 1));
      };
      /**
       * Starts a member and returns the error or log with which it ends. It may fail during startup, or become
       * ready first and fail when it applies the bad entry.
       */
      const endOf = async (...args: string[]): Promise<string> => {
        try {
          const member = await start(...args);
          await over(member);
          await member.stop();
          return member.lines.join('\n');
        } catch (error) {
          return String(error);
        }
      };
      try {
        const first = await start();
        proposeGarbage(first);
        await over(first);
        const [, index = '', text = ''] = /^failed: entry (\d+) (.*)$/m.exec(first.lines.join('\n')) ?? [];
        expect(text).toMatch(/^of term \d+ \(v2 request\) can't be applied: .*--skip-entry=\d+ \(docs/);
        await first.stop();
        expect(await endOf()).toContain(`entry ${index} of term`);
        expect(await endOf('--skip-entry=3')).toContain(`the entry that failed is ${index}`);
        for (const args of [[`--skip-entry=${index}`], []]) {
          const next = await start(...args);
          await expect.poll(() => next.lines.join('')).toContain(`entry ${index} of term`);
          await expect.poll(() => next.served.host.state?.store.currentRevision).toBe(2);
          await next.stop();
        }
      } finally {
        rmSync(root, { recursive: true, force: true });
      }
    },
  );
});

describe('a client that does not read its responses', () => {
  it('is rejected once its unread responses exceed the limit', () => {
    const kv = { key: 'k', value: 'v'.repeat(unreadBytesMax / 1024) };
    const kvs = Array.from({ length: 1000 }, () => kv);
    const host = {
      unread: new UnreadResponses(),
      call: (_request: unknown, _token: unknown, reply: (response: unknown) => void) =>
        reply({ kind: 'range', range: { kvs } }),
    };
    const methods = memberMethods(host as never, { ofCall: () => undefined } as never, undefined as never);
    const range = methods.find(({ definition }) => definition.path === rpcs.range.grpcPath);
    const [socket, outcomes] = [{}, [] as string[]];
    for (let i = 0; i < 4; i++) {
      const fakeCall = {
        socket,
        headers: {},
        isOpen: true,
        respond: () => outcomes.push('response'),
        end: ({ message }: Error) => outcomes.push(message),
        whenFlushed: () => undefined,
      } as unknown as Call;
      range?.begin(fakeCall);
      fakeCall.onRequest({ key: 'k' });
    }
    const refused = 'etcdserver: response is too large';
    expect(outcomes).toEqual(['response', 'response', refused, refused]);
  });
});
