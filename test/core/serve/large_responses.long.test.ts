/**
 * Tests that every endpoint spreads a large response over many event loop iterations. The tests count the
 * bytes written per iteration instead of measuring time.
 */
import { ServerResponse } from 'node:http';
import { connect } from 'node:http2';
import { Duplex } from 'node:stream';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { RequestOp } from '../../../core/api/kv.ts';
import { rpcs, type SuccessResponse, watchRpc } from '../../../core/api/rpcs.ts';
import { encodeRequest, encodeWatchRequest } from '../../../core/api/wire.ts';
import { fromText } from '../../../core/base/bytes.ts';
import type { KeyValue } from '../../../core/store/mvcc/revision.ts';
import { encodeResponse, requestToJson, responseToJson } from '../api/codecs.ts';
import { InProcessDetcd } from './in_process_detcd.ts';

const [key, value] = [fromText('large'), fromText('x'.repeat(300_000))];
const count = 16;
const get: RequestOp = { kind: 'range', range: { key } };
const txnOf = (success: RequestOp[]): RequestOp => ({
  kind: 'txn',
  txn: { compare: [], success, failure: [] },
});
const txn = txnOf(Array.from({ length: count }, () => get));
const create = { key, start_revision: 1, prev_kv: true };
let detcd: InProcessDetcd;

const execute = (request: RequestOp) =>
  detcd.served.host.request(request, undefined) as Promise<SuccessResponse>;

beforeAll(async () => {
  detcd = await InProcessDetcd.start({ args: ['--enable-v2'] });
  for (let i = 0; i < count; i++) {
    await execute({ kind: 'put', put: { key, value } });
    await putV2(`dir/${i}`);
  }
});
afterAll(() => detcd.end());

async function putV2(path: string): Promise<string> {
  return (
    await fetch(`${detcd.url}/v2/keys/${path}`, { method: 'PUT', body: new URLSearchParams({ value }) })
  ).text();
}

/** Runs `work` and checks how much the server hands to its HTTP/1 and HTTP/2 streams in any one iteration. */
async function expectBoundedIterations(work: () => Promise<unknown>): Promise<void> {
  let [inIteration, peak, total] = [0, 0, 0];
  for (const prototype of [ServerResponse.prototype, Duplex.prototype]) {
    for (const name of ['write', 'end']) {
      const original = Reflect.get(prototype, name) as (...args: unknown[]) => unknown;
      onTestFinished(() => void Reflect.set(prototype, name, original));
      Reflect.set(prototype, name, function (this: object, data?: Uint8Array | string, ...rest: unknown[]) {
        if (this instanceof ServerResponse || 'respond' in this) {
          total += data?.length ?? 0;
          peak = Math.max(peak, (inIteration += data?.length ?? 0));
        }
        return original.call(this, data, ...rest);
      });
    }
  }
  let immediate = setImmediate(function reset() {
    inIteration = 0;
    immediate = setImmediate(reset);
  });
  await work().finally(() => clearImmediate(immediate));
  expect(total).toBeGreaterThanOrEqual(count * value.length);
  expect(peak).toBeLessThan(2_000_000);
}

/** Reads to the end, or disconnects after `bytesMax`. */
async function read(body: AsyncIterable<Uint8Array>, bytesMax = Infinity): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body) {
    chunks.push(chunk);
    if ((bytes += chunk.length) >= bytesMax) break;
  }
  return Buffer.concat(chunks);
}

async function http(path: string, body?: string): Promise<AsyncIterable<Uint8Array>> {
  const response = await fetch(detcd.url + path, body === undefined ? {} : { method: 'POST', body });
  // The iterator locks the body. Node cancels an unlocked one when it collects the response.
  return (response.body as ReadableStream<Uint8Array>).values();
}

function framed(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function grpc(path: string, message: Uint8Array): AsyncIterable<Uint8Array> {
  const session = connect(detcd.url);
  onTestFinished(() => session.destroy());
  return session
    .request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' })
    .end(framed(message));
}

const cases: Record<string, () => Promise<unknown>> = {
  'a JSON txn': async () => {
    const body = await read(await http('/v3/kv/txn', requestToJson(txn)));
    expect(body.toString() === responseToJson(await execute(txn))).toBe(true);
    expect(body.includes(`"${btoa(value)}"`)).toBe(true);
  },
  'a gRPC txn': async () => {
    const body = await read(grpc(rpcs.txn.grpcPath, encodeRequest(txn)));
    expect(body.equals(framed(encodeResponse(await execute(txn))))).toBe(true);
  },
  'a JSON watch that catches up': async () =>
    read(
      await http('/v3/watch', JSON.stringify({ create_request: { ...create, key: btoa(key) } })),
      count * value.length,
    ),
  'a gRPC watch that catches up': () =>
    read(grpc(watchRpc.grpcPath, encodeWatchRequest({ kind: 'create', create })), count * value.length),
  'many election observers': async () => {
    const put = (text: string) =>
      execute({ kind: 'put', put: { key: fromText('election/1'), value: fromText(text) } });
    await put('small');
    const body = JSON.stringify({ name: btoa('election') });
    const observers = await Promise.all(
      Array.from({ length: count }, () => http('/v3/election/observe', body)),
    );
    await put(value);
    await Promise.all(observers.map((observer) => read(observer, value.length)));
  },
  'a recursive v2 get': async () => {
    const body = await read(await http('/v2/keys/dir?recursive=true'));
    expect(JSON.parse(body.toString())).toHaveProperty('node.nodes.length', count);
  },
  'many v2 watchers': async () => {
    const watchers = await Promise.all(
      Array.from({ length: count }, () => http('/v2/keys/watched?wait=true')),
    );
    const event = await putV2('watched');
    for (const watcher of watchers) expect((await read(watcher)).toString() === event).toBe(true);
  },
};

it.each(Object.entries(cases))('bounds the work per iteration for %s', (_name, work) =>
  expectBoundedIterations(work),
);

it('reads a previous value once for all watchers', async () => {
  const previous: (KeyValue | undefined)[] = [];
  for (let i = 0; i < 2; i++) {
    const watch = detcd.served.host.openWatch(
      {
        onResponse: ({ events }) => previous.push(...events.map((event) => event.prev_kv)),
        onClosed: () => undefined,
      },
      undefined,
    );
    onTestFinished(() => watch.close());
    watch.request({ kind: 'create', create: { key, prev_kv: true } });
  }
  await execute({ kind: 'put', put: { key, value } });
  await expect.poll(() => previous.length).toBe(2);
  expect(previous[0] !== undefined && previous[0] === previous[1]).toBe(true);
});

it('reads a repeated range once per txn, and again after a write', async () => {
  const response = await execute(txnOf([get, get, { kind: 'put', put: { key, value } }, get]));
  const results = response.kind === 'txn' ? response.txn.responses : [];
  const [first, second, third] = results.flatMap((result) =>
    result.kind === 'range' ? [result.range.kvs] : [],
  );
  expect(first === second).toBe(true);
  expect(third?.[0]?.version).toBe((first?.[0]?.version ?? 0) + 1);
});
