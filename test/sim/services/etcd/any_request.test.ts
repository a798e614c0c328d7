import { expect, test, vi } from 'vitest';
import { errors } from '../../../../core/api/errors.ts';
import { rpcs, snapshotRpc, validateRequest, watchRpc } from '../../../../core/api/rpcs.ts';
import type { AnySchema } from '../../../../core/api/schema.ts';
import { encodeRequest, encodeWatchRequest } from '../../../../core/api/wire.ts';
import { fromText } from '../../../../core/base/bytes.ts';
import { ProtobufReader } from '../../../../core/base/protobuf.ts';
import { wholeApi } from '../../../../scenarios/etcd/whole_api.ts';
import { wholeApiAlone } from '../../../../scenarios/etcd/whole_api_alone.ts';
import { run } from '../../../../sim/api/library.ts';
import { ExchangeLog } from '../../../../sim/services/etcd/checkers/api/exchanges.ts';
import { WatchStream } from '../../../../sim/services/etcd/checkers/api/watch_streams.ts';
import {
  anyClientRequest,
  anyRequest,
  anyV2Request,
} from '../../../../sim/services/etcd/workload/any_request.ts';
import { RandomStream } from '../../../../sim/world/random.ts';
import { entryOf } from './raft_entry.ts';

const requests = { ...rpcs, watch: watchRpc, snapshot: snapshotRpc };

/** Collects `message.field` for every field that is present on the wire, including nested ones. */
function fieldsIn(schema: AnySchema, reader: ProtobufReader, found: Set<string>): void {
  while (reader.next()) {
    const field = schema.fields.find(({ number }) => number === reader.field);
    if (field !== undefined) found.add(`${schema.name}.${field.name}`);
    if (field?.type.kind === 'message') fieldsIn(field.type.schema(), reader.message(), found);
    else reader.skip();
  }
}

function fieldsOf(schema: AnySchema, all: Set<string> = new Set()): Set<string> {
  for (const { name, type } of schema.fields) {
    const known = all.has(`${schema.name}.${name}`);
    all.add(`${schema.name}.${name}`);
    if (!known && type.kind === 'message') fieldsOf(type.schema(), all);
  }
  return all;
}

test('generates every field of every request, deterministically', { tags: 'slow' }, () => {
  const drawn = new Set<string>();
  const all = new Set<string>();
  const random = new RandomStream('1');
  const again = new RandomStream('1');
  for (const kind of Object.keys(requests) as (keyof typeof requests)[]) {
    const schema = requests[kind].request as AnySchema;
    fieldsOf(schema, all);
    for (let i = 0; i < 40; i++) {
      const options = { kinds: [kind], hostilePercent: i % 4 === 0 ? 100 : 0, sizeMax: 50 };
      const request = anyRequest(random, options);
      expect(request).toEqual(anyRequest(again, options));
      fieldsIn(schema, new ProtobufReader(request.bytes), drawn);
    }
  }
  expect([...all].filter((each) => !drawn.has(each))).toEqual([]);
});

test('friendly requests are valid, and hostile ones contain edge cases', { tags: 'slow' }, () => {
  const random = new RandomStream('2');
  for (let i = 0; i < 200; i++) expect(validateRequest(anyClientRequest(random))).toBeNull();
  const hostile = Array.from({ length: 400 }, () => anyRequest(random, { hostilePercent: 100 }));
  const lowest = '80808080808080808001';
  expect(hostile.some(({ bytes }) => Buffer.from(bytes).toString('hex').includes(lowest))).toBe(true);
  expect(hostile.some(({ kind, bytes }) => kind === 'txn' && bytes.length > 20_000)).toBe(true);
  expect(anyV2Request(random).path.startsWith('/1/')).toBe(true);
});

test('a common field is set in every second request, and keys come from the given ones', () => {
  const random = new RandomStream('3');
  const options = { kinds: ['put'], keys: [fromText('x')], commonFields: ['prev_kv'] } as const;
  const puts = Array.from({ length: 200 }, () => anyClientRequest(random, options)).flatMap((request) =>
    request.kind === 'put' ? request.put : [],
  );
  expect(new Set(puts.map(({ key }) => key))).toEqual(new Set(['x']));
  expect(puts.filter(({ prev_kv }) => prev_kv === true).length / puts.length).toBeCloseTo(0.5, 0.7);
});

test(
  'a few short runs of the whole API reach its sequences, and end with calm traffic',
  { tags: 'slow' },
  () => {
    const exchanges = vi.spyOn(ExchangeLog.prototype, 'complete');
    const streams = vi.spyOn(WatchStream.prototype, 'onRequest');
    const found = new Set<string>();
    const calmCalls: number[] = [];
    for (let seed = 1; seed <= 6; seed++) {
      expect(run(wholeApiAlone, { seed, durationMs: 4000 }).violations).toEqual([]);
      const calls = exchanges.mock.calls.splice(0).filter(([{ route }]) => route.operation !== 0);
      calmCalls.push(calls.filter(([{ isCalm, callNs }]) => isCalm && callNs > 7e9).length);
      let [deleted, compacted] = [0, 0];
      for (const [{ request }, response] of calls) {
        found.add(response?.kind === 'error' ? response.message : (response?.kind ?? ''));
        if (response?.kind === 'delete_range') deleted = response.delete_range.header.revision;
        if (request.kind === 'compact' && request.compact.revision === deleted) compacted = deleted;
        if (request.kind === 'watch' && request.watch.start_revision === compacted) found.add('edge');
      }
    }
    for (const [request] of streams.mock.calls)
      found.add(request.kind === 'create' ? request.create.key : request.kind);
    vi.restoreAllMocks();
    // A client's own leadership transfer or promotion can end the calm.
    expect(calmCalls.filter((count) => count > 30).length).toBeGreaterThan(4);
    const wanted = [
      'role_revoke_permission',
      'lease_revoke',
      errors.duplicateKey.message,
      'edge',
      'idle',
      'progress',
    ];
    expect(wanted.filter((each) => !found.has(each))).toEqual([]);
  },
);

test('a log entry holds the request in its field of the raft request', () => {
  const bytes = new Uint8Array([0x0a, 1, 0x61]);
  const put = { kind: 'put', path: rpcs.put.grpcPath, bytes } as const;
  expect(entryOf(put, 7)).toEqual(Uint8Array.from([0x22, 3, ...bytes, 0xa2, 6, 2, 8, 7]));
  expect(entryOf({ ...put, kind: 'status' }, 7)).toBeNull();
});

test('whole-api gets every RPC but Snapshot served, and sends every field', { tags: 'long' }, () => {
  const { snapshot: _, ...sendable } = requests;
  // Only members set a password's hash.
  const wanted = Object.entries(sendable)
    .flatMap(([kind, { request }]) => [kind, ...fieldsOf(request as AnySchema)])
    .filter((name) => !name.endsWith('.hashedPassword'));
  const exchanges = vi.spyOn(ExchangeLog.prototype, 'complete');
  const streams = vi.spyOn(WatchStream.prototype, 'onRequest');
  const found = new Set<string>();
  const missing = (): string[] => wanted.filter((name) => !found.has(name));
  for (let seed = 1; seed <= 60 && missing().length > 0; seed++) {
    expect(run(wholeApi, { seed }).violations).toEqual([]);
    for (const [{ request, route }, response] of exchanges.mock.calls.splice(0)) {
      if (route.operation === 0) continue;
      found.add(response?.kind ?? '');
      if (request.kind !== 'watch')
        fieldsIn(rpcs[request.kind].request as AnySchema, new ProtobufReader(encodeRequest(request)), found);
    }
    for (const [request] of streams.mock.calls.splice(0))
      fieldsIn(watchRpc.request as AnySchema, new ProtobufReader(encodeWatchRequest(request)), found);
  }
  vi.restoreAllMocks();
  expect(missing()).toEqual([]);
});
