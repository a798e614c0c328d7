import * as fc from 'fast-check';
import { beforeAll, describe, expect, it } from 'vitest';
import { type ByteString, fromBytes, toText } from '../../../../core/base/bytes.ts';
import { NodeIdTable } from '../../../../core/base/ids.ts';
import { ProtobufReader } from '../../../../core/base/protobuf.ts';
import { type Entry, EntryType } from '../../../../core/raft/entry.ts';
import { readEntry } from '../../../../core/raft/wire.ts';
import { decodeSnapFile } from '../../../../core/storage/snap/snapshotter.ts';
import { RecordType, SegmentReader } from '../../../../core/storage/wal/record.ts';
import {
  errorJson,
  eventIndex,
  eventJson,
  isCreated,
  V2Error,
  type V2Event,
  withoutPrefix,
} from '../../../../core/store/v2/event.ts';
import { parseTime } from '../../../../core/store/v2/json.ts';
import {
  attributesJson,
  attributesKey,
  clusterVersionKey,
  raftAttributesJson,
  raftAttributesKey,
} from '../../../../core/store/v2/membership_keys.ts';
import { applyV2, decodeV2Request, encodeV2Request, readV2 } from '../../../../core/store/v2/request.ts';
import { keysNamespace, V2Store } from '../../../../core/store/v2/store.ts';
import { EtcdProcess, hasEtcd } from '../../../support/etcd_process.ts';
import { latest, type Operation, operation, requestOf, urlOf, watching } from './operations.ts';
import { bytes, noonNs, refusal, takenEvents, text } from './support.ts';
import { type V2HttpResponse, requestV2Api, streamV2 } from './v2_api.ts';

/** Entries between two snapshots. */
const snapshotCount = 250;
const permanent = { dir: false, expireNs: null, refresh: false } as const;

/** The store of a new single-member cluster, after its first three changes. */
function initialStore(member: bigint, peerUrl: string, clientUrl: string): V2Store {
  const store = new V2Store();
  const raftAttributes = raftAttributesJson({ peerUrls: [peerUrl], isLearner: false });
  store.create(raftAttributesKey(member), { ...permanent, value: raftAttributes, unique: false }, noonNs);
  const attributes = attributesJson({ name: 's1', clientUrls: [clientUrl] });
  store.set(attributesKey(member), { ...permanent, value: attributes }, noonNs);
  store.set(clusterVersionKey, { ...permanent, value: bytes('3.4.0') }, noonNs);
  return store;
}

/** Masks TTLs, which depend on the time, and read counters, which include etcd's internal reads. */
function withoutClock(json: string): string {
  return json.replaceAll(/"ttl":-?\d+/g, '"ttl":T').replaceAll(/"gets(Success|Fail)":\d+/g, '"gets":N');
}

function withIndex(sampled: Operation, store: V2Store): Operation {
  if (sampled.fields['prevIndex'] !== latest) return sampled;
  const node = readV2(store, requestOf({ ...sampled, method: 'GET', fields: {} }, noonNs), noonNs);
  const index = node.kind === 'event' ? eventIndex(node.event) : 7;
  return { ...sampled, fields: { ...sampled.fields, prevIndex: `${index === 0 ? 7 : index}` } };
}

function formatEvent(event: V2Event): string {
  return `${text(eventJson(withoutPrefix(event, keysNamespace)))}\n`;
}

/**
 * Returns the event that a watch at `waitIndex` gets immediately from the history, or null if the watch would
 * have to wait.
 */
function waitAt(
  store: V2Store,
  { path, recursive, waitIndex }: { path: string; recursive: boolean; waitIndex: number },
): string | null {
  const key = bytes(`/1${path}`);
  const watcher = store.watch(key, { recursive, stream: false, sinceIndex: waitIndex });
  const event = watcher.take();
  watcher.remove();
  return event === null ? null : formatEvent(event);
}

function ourResponse(store: V2Store, input: Operation, theirs: V2HttpResponse): V2HttpResponse {
  const expiration = /"node":\{[^{}]*"expiration":"([^"]+)"/.exec(theirs.body)?.[1];
  const expireNs = expiration === undefined ? noonNs : (parseTime(expiration) ?? 0n);
  const request = requestOf(input, expireNs);
  const local = input.method === 'GET' && (request.method as string) === 'GET';
  const nowNs = BigInt(Date.now()) * 1_000_000n;
  const done = local ? readV2(store, request, nowNs) : applyV2(store, request, nowNs);
  if (done.kind === 'event') {
    const status = isCreated(done.event) ? 201 : 200;
    return { status, body: formatEvent(done.event) };
  }
  if (done.kind !== 'error') throw new Error(done.kind);
  const { code, reason, index, httpStatus } = done.error;
  const trimmed = reason.startsWith(keysNamespace) ? (reason.slice(2) as ByteString) : reason;
  return { status: httpStatus, body: `${text(errorJson(new V2Error(code, trimmed, index)))}\n` };
}

describe.runIf(hasEtcd)('the v2 store compared with a real etcd', () => {
  let etcd: EtcdProcess;
  const store = initialStore(1n, 'http://peer', 'http://client');
  beforeAll(async () => {
    etcd = await EtcdProcess.start({ args: ['--enable-v2=true', `--snapshot-count=${snapshotCount}`] });
    return () => etcd.end();
  });

  it('returns the same responses and counters for random operations', async () => {
    const codes = new Map<string, number>();
    const errors = '100 101 102 104 105 107 108';
    const actions = 'compareAndDelete compareAndSwap create delete get set update';
    const kinds = `${errors} ${actions}`.split(' ');
    for (const [count, sampled] of (await fc.sample(operation, { numRuns: 7000 })).entries()) {
      // Some responses are rare, so 700 operations do not produce all of them in every seed.
      if (count >= 700 && kinds.every((kind) => codes.has(kind))) break;
      const input = withIndex(sampled, store);
      const { path, form } = urlOf(input);
      const theirs = await requestV2Api(etcd, input.method, path, form);
      const ours = ourResponse(store, input, theirs);
      const actual = { status: ours.status, body: withoutClock(ours.body), input };
      expect(actual).toEqual({ status: theirs.status, body: withoutClock(theirs.body), input });
      const code =
        /"errorCode":(\d+)/.exec(theirs.body)?.[1] ?? `${/"action":"(\w+)"/.exec(theirs.body)?.[1]}`;
      codes.set(code, (codes.get(code) ?? 0) + 1);
    }
    const stats = await requestV2Api(etcd, 'GET', '/v2/stats/store');
    expect(withoutClock(text(store.statsJson()))).toBe(withoutClock(stats.body));
    // Check that the random requests produced every kind of response.
    const seen = [...codes.keys()].toSorted((a, b) => (a < b ? -1 : 1));
    expect(seen).toEqual(kinds);
  });

  it('finds the same events in the history', async () => {
    let found = 0;
    for (const input of await fc.sample(watching, { numRuns: 150 })) {
      const { path, recursive, waitIndex } = input;
      const ours = waitAt(store, input);
      if (ours === null) continue;
      const query = `wait=true&recursive=${recursive}&waitIndex=${waitIndex}`;
      const theirs = await requestV2Api(etcd, 'GET', `/v2/keys${encodeURI(path)}?${query}`);
      expect({ input, body: withoutClock(ours) }).toEqual({ input, body: withoutClock(theirs.body) });
      found++;
    }
    expect(found).toBeGreaterThan(50);
  });

  it('sends watchers the same events', async () => {
    const stops = new AbortController();
    const views = ['/', '/a', '/a/b', '/_h', '/b'].flatMap((path) =>
      [true, false].map((recursive) => ({ path, recursive })),
    );
    const pairs = await Promise.all(
      views.map(async ({ path, recursive }) => {
        const lines = await streamV2(
          etcd,
          `/v2/keys${path}?wait=true&stream=true&recursive=${recursive}`,
          stops.signal,
        );
        const watcher = store.watch(bytes(`/1${path}`), { recursive, stream: true, sinceIndex: 0 });
        return { path, recursive, lines, watcher, ours: [] as string[] };
      }),
    );
    for (const sampled of await fc.sample(operation, { numRuns: 300 })) {
      const input = withIndex(sampled, store);
      const { path, form } = urlOf(input);
      ourResponse(store, input, await requestV2Api(etcd, input.method, path, form));
      for (const { watcher, ours } of pairs) ours.push(...takenEvents(watcher).map(formatEvent));
    }
    for (const { path, recursive, lines, watcher, ours } of pairs) {
      watcher.remove();
      const theirs = await lines(ours.length);
      expect({ path, recursive, lines: theirs.map(withoutClock) }).toEqual({
        path,
        recursive,
        lines: ours.map(withoutClock),
      });
    }
    expect(pairs.flatMap(({ ours }) => ours).length).toBeGreaterThan(100);
    stops.abort();
    expect(store.watcherCount).toBe(0);
  });

  it('replays etcd’s log into the same bytes as etcd’s snapshots', async () => {
    const put = (key: string, form: string) => requestV2Api(etcd, 'PUT', `/v2/keys/${key}`, form);
    await put('gone/file', 'value=1&ttl=1');
    await put('gone/directory', 'dir=true&ttl=1');
    await put('gone/directory/below', 'value=2&ttl=500');
    // Enough events to wrap the history's ring buffer.
    for (let i = 0; i < 800; i += 50) {
      await Promise.all(Array.from({ length: 50 }, (_, at) => put(`many/${i + at}`, `value=${i}`)));
    }
    await expect
      .poll(async () => (await requestV2Api(etcd, 'GET', '/v2/keys/gone')).body, { interval: 100 })
      .not.toContain('nodes');
    for (let i = 0; i <= snapshotCount; i++) await put('last', `value=${i}&ttl=300`);
    const tooOld = await requestV2Api(etcd, 'GET', '/v2/keys/a?wait=true&waitIndex=5');
    await etcd.stop();

    const snaps = etcd.files('member/snap', '.snap');
    expect(snaps.length).toBeGreaterThan(3);
    const log = new LogOfEtcd(etcd.segment());
    for (const name of snaps) {
      const file = etcd.file(`member/snap/${name}`);
      const { data, metadata } = decodeSnapFile(file, name, new NodeIdTable());
      const theirs = toText(fromBytes(data));
      expect(withoutTtl(text(fromBytes(log.storeAt(metadata.index).save())))).toBe(withoutTtl(theirs));

      const recovered = new V2Store();
      recovered.recovery(data);
      expect(toText(fromBytes(recovered.save()))).toBe(theirs);
    }
    const all = log.storeAt(Infinity);
    expect(log.expired).toBe(2);
    const error = refusal(() => all.watch(bytes('/1/a'), { recursive: false, stream: false, sinceIndex: 5 }));
    expect(`${text(errorJson(error))}\n`).toBe(tooOld.body);
    expect(error.code).toBe(401);
    expect(log.methods).toEqual(new Set(['PUT', 'POST', 'DELETE', 'QGET', 'SYNC']));
  });
});

function withoutTtl(json: string): string {
  return withoutClock(json).replaceAll('"ttl":T,', '');
}

/** A single member's log, applied up to a requested index. */
class LogOfEtcd {
  private readonly entries: Entry[] = [];
  private readonly store = new V2Store();
  private applied = 0;
  expired = 0;
  readonly methods = new Set<string>();

  constructor(wal: Uint8Array) {
    for (const reader = new SegmentReader(wal, 0); reader.next();) {
      if (reader.type === RecordType.entry) this.entries.push(readEntry(new ProtobufReader(reader.data)));
    }
  }

  storeAt(index: number): V2Store {
    for (; this.applied < Math.min(index, this.entries.length); this.applied++) {
      const entry = this.entries[this.applied];
      if (entry !== undefined && entry.data.length > 0) this.apply(entry);
    }
    return this.store;
  }

  private apply({ type, data }: Entry): void {
    if (type !== EntryType.normal) {
      this.addMember(data);
      return;
    }
    const request = decodeV2Request(data);
    expect(encodeV2Request(request)).toEqual(data);
    this.methods.add(request.method);
    const applied = applyV2(this.store, request, noonNs);
    if (applied.kind === 'synced') this.expired += applied.expired;
  }

  private addMember(change: Uint8Array): void {
    let context = '';
    let member = 0n;
    for (const reader = new ProtobufReader(change); reader.next();) {
      if (reader.field === 3) member = reader.uint64();
      else if (reader.field === 4) context = toText(reader.byteString());
      else reader.skip();
    }
    const peerUrls = (JSON.parse(context) as { peerURLs: string[] }).peerURLs;
    const value = raftAttributesJson({ peerUrls, isLearner: false });
    this.store.create(raftAttributesKey(member), { ...permanent, value, unique: false }, noonNs);
  }
}
