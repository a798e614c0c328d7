/**
 * Any request that etcd's API can carry, drawn from a run's random stream. Nothing is listed by hand: messages are made from the tables in
 * core/api, so a field that is declared there is drawn here.
 *
 *     const random = new RandomStream('7/requests');
 *     anyRequest(random, { hostilePercent: 30 })         { kind: 'put', path: '/etcdserverpb.KV/Put', bytes }     for a wire
 *     anyClientRequest(random, { revision: 41 })         { kind: 'put', put: { key: 'b', value: '7' } }           for a member
 *     anyWatchRequest(random), anyV2Request(random)      for a watch stream, and for the old API
 *
 * A friendly request would be let in by a member, and meets others: few keys, ranges that overlap, revisions near the present one and the
 * compacted one, leases, users and roles out of a handful that other requests make. In a hostile one about every third value hurts: the ends of
 * its type, enum numbers without a name, bytes that are no text, keys that are there twice, lists of thousands, txns in txns in txns. The rest of
 * it stays friendly, so that it comes far before it hurts.
 *
 * They are made as bytes, since only there stands all that a client can send. What a member reads in them is up to its own reader.
 */
import { raftFields } from '../../../core/api/raft_request.ts';
import {
  type ClientRequest,
  type RequestKind,
  requestKinds,
  rpcs,
  snapshotRpc,
  validateRequest,
  watchRpc,
} from '../../../core/api/rpcs.ts';
import type { AnySchema, NamedField } from '../../../core/api/schema.ts';
import type { WatchRequest } from '../../../core/api/watch.ts';
import { decodeMessage, decodeRequest } from '../../../core/api/wire.ts';
import { type ByteString, emptyByteString, fromText } from '../../../core/base/bytes.ts';
import { ProtobufError, ProtobufWriter } from '../../../core/base/protobuf.ts';
import { makeV2Request, type V2Request } from '../../../core/store/v2/request.ts';
import { cleanPath } from '../../../core/store/v2/tree.ts';
import type { RandomStream } from '../../world/random.ts';

/** What callers may say; all of it may be left out. */
export interface AnyRequestOptions {
  /** Of a hundred requests so many are hostile; the others are friendly. Absent: none. */
  readonly hostilePercent?: number;
  /** The store's revision and the compacted one, near which requests read, watch and compact. */
  readonly revision?: number;
  readonly compacted?: number;
  /** Ids of members and of leases, for requests that name one. */
  readonly members?: readonly bigint[];
  readonly leases?: readonly bigint[];
  /** What friendly requests write, and compare with. */
  readonly values?: readonly ByteString[];
  /** Which kinds are drawn; one that stands there twice comes twice as often. Absent: all of them, and keys more often than the rest. */
  readonly kinds?: readonly AnyKind[];
  /** The longest list and string, and the deepest nesting, of a hostile request. */
  readonly sizeMax?: number;
}

/** Watch and Snapshot are answered by streams, all others by one answer. */
export type AnyKind = RequestKind | 'watch' | 'snapshot';

export interface AnyRequest {
  readonly kind: AnyKind;
  /** As in gRPC's `:path`. */
  readonly path: string;
  /** The message's body, without gRPC's frame. */
  readonly bytes: Uint8Array;
}

const everyRpc = { ...rpcs, watch: watchRpc, snapshot: snapshotRpc };
const mostlyKeys: readonly RequestKind[] = ['put', 'range', 'delete_range', 'txn'];
export const usualKinds: readonly AnyKind[] = [
  ...requestKinds,
  'watch',
  'snapshot',
  ...Array.from({ length: 8 }, () => mostlyKeys).flat(),
];
const usualSizeMax = 5000;
const usualMembers = [1n, 2n, 3n];
const usualLeases = [1n, 2n, 3n, 4n, 5n];

export function anyRequest(random: RandomStream, options: AnyRequestOptions = {}): AnyRequest {
  const kind = random.pick(options.kinds ?? usualKinds);
  return { kind, path: everyRpc[kind].grpcPath, bytes: drawn(random, kind, options).bytes };
}

/** `read`: as a member reads it, if that was needed to know that it would be let in. */
function drawn(
  random: RandomStream,
  kind: AnyKind,
  options: AnyRequestOptions,
): { readonly bytes: Uint8Array; readonly read: ClientRequest | null } {
  const isHostile = random.chance(options.hostilePercent ?? 0, 100);
  for (;;) {
    const bytes = new Draw(random, options, isHostile).message(everyRpc[kind].request as AnySchema);
    const read = isHostile || kind === 'watch' || kind === 'snapshot' ? null : decodeRequest(kind, bytes);
    if (read === null || validateRequest(read) === null) return { bytes, read };
  }
}

/** One with a single answer, as a member here reads it. What its reader refuses is not drawn. */
export function anyClientRequest(random: RandomStream, options: AnyRequestOptions = {}): ClientRequest {
  const kinds = (options.kinds ?? usualKinds).filter((kind) => kind !== 'watch' && kind !== 'snapshot');
  return readable(() => {
    const kind = random.pick(kinds);
    const { bytes, read } = drawn(random, kind, options);
    return read ?? decodeRequest(kind, bytes);
  });
}

/** For a watch stream. */
export function anyWatchRequest(random: RandomStream, options: AnyRequestOptions = {}): WatchRequest {
  return readable(() =>
    decodeMessage(watchRpc.request, anyRequest(random, { ...options, kinds: ['watch'] }).bytes),
  );
}

function readable<Request>(draw: () => Request): Request {
  for (;;) {
    try {
      return draw();
    } catch (error) {
      if (!(error instanceof ProtobufError)) throw error;
    }
  }
}

/**
 * The data of the log's entry for a request, as the member that was asked proposes it; null if the kind does not go through the log as it is.
 * `id` is by which that member knows it again.
 */
export function entryOf({ kind, bytes }: AnyRequest, id: number): Uint8Array | null {
  if (!Object.hasOwn(raftFields, kind)) return null;
  const writer = new ProtobufWriter();
  writer.bytes(raftFields[kind as keyof typeof raftFields].number, bytes);
  writer.message(100, id, (inner, value) => inner.varint(1, value));
  return writer.finish();
}

// --- what requests meet at

const keys = ['a', 'b', 'c', 'd', 'e', 'f'].map(fromText);
const texts = (...names: string[]): readonly ByteString[] => names.map(fromText);
const users = texts('root', 'u1', 'u2');
const roles = texts('root', 'r1', 'r2');

const rangeEnds = [emptyByteString, ...texts('b', 'c', 'd', 'e', 'f', 'g')];

/** Friendly byte strings by their fields' names; a name with its message goes before. */
const friendlyBytes: Readonly<Record<string, readonly ByteString[]>> = {
  key: keys,
  // Nothing, what stands behind each of the keys, and everything from the key on.
  range_end: [...rangeEnds, ...texts('\0')],
  // Other clients want to keep theirs.
  'DeleteRangeRequest.range_end': rangeEnds,
  value: texts('', '1', '2', '3', 'four', 'a longer value'),
  name: users,
  user: users,
  role: roles,
  'AuthRoleAddRequest.name': roles,
  'AuthRoleGrantPermissionRequest.name': roles,
  password: texts('secret', 'other'),
  peerURLs: texts('http://n4:2380', 'http://n5:2380'),
  // Only members write it.
  hashedPassword: [emptyByteString],
};

const hurtingBytes: readonly ByteString[] = [
  emptyByteString,
  ...['\0', 'a\0', 'b\0\0', '\xff', '\xff\xff', 'a\xff', '\xc3(', '\xed\xa0\x80'].map(
    (each) => each as ByteString,
  ),
  ...texts('/', '../0', '__proto__', 'constructor', '\x1b[2J\r\n', ' a', 'http://[fe80::1%25eth0]:2380'),
  ...texts('http://n4:99999', 'http://n4', 'unix://n4:1', '%FF', '\u2028', '\u{1f980}'),
];

/** The ends of all types and what is beside them; unsigned fields read negative ones as the largest. */
const hurtingNumbers: readonly bigint[] = [0n, 1n, 31n, 32n, 53n, 63n].flatMap((bits) => {
  const end = 1n << bits;
  return [end - 1n, end, end + 1n, -end, -end - 1n].map((each) => BigInt.asIntN(64, each));
});

/** How deep friendly txns, and those of a hostile one that are not all the same, are nested. */
const friendlyDepth = 2;
const hostileDepth = 6;

/** Of a large message's optional fields about two are there: with more of them a range would show nothing. */
function optionalShare({ fields }: AnySchema): readonly [number, number] {
  return [2, Math.max(5, fields.filter(({ presence }) => presence === 'optional').length)];
}

/** One message on its way. */
class Draw {
  private readonly random: RandomStream;
  private readonly options: AnyRequestOptions;
  private readonly isHostile: boolean;
  /** Elements of lists and bytes that may still come. */
  private left: number;

  constructor(random: RandomStream, options: AnyRequestOptions, isHostile: boolean) {
    this.random = random;
    this.options = options;
    this.isHostile = isHostile;
    this.left = options.sizeMax ?? usualSizeMax;
  }

  message(schema: AnySchema): Uint8Array {
    if (schema === rpcs.txn.request && this.hurts(12)) return this.nestedTxn();
    const writer = new ProtobufWriter();
    this.fields(writer, schema, 0);
    return writer.finish();
  }

  /** Whether something hurts here: in one of so many places of a hostile request. */
  private hurts(places = 3): boolean {
    return this.isHostile && this.random.chance(1, places);
  }

  private fields(writer: ProtobufWriter, schema: AnySchema, depth: number): void {
    const { random } = this;
    const choices = schema.fields.filter(
      ({ name, presence }) => presence === 'oneof' && (name !== 'request_txn' || this.mayNest(depth)),
    );
    const chosen = choices.length === 0 ? -1 : random.below(choices.length);
    for (const field of schema.fields) {
      if (
        field.presence === 'oneof' &&
        field !== choices[chosen] &&
        !(choices.includes(field) && this.hurts(12))
      )
        continue;
      if (field.presence === 'optional' && !random.chance(...optionalShare(schema))) continue;
      if (field.presence !== 'optional' && this.hurts(12)) continue;
      const count = field.repeated ? this.count() : this.hurts(24) ? 2 : 1;
      // A comparison's target names the operand that is there: both are in the same order.
      const isTarget = field.name === 'target' && choices.length > 0;
      if (field.repeated && field.type.kind === 'enum') this.packed(writer, field, count);
      else for (let i = 0; i < count; i++) this.value(writer, schema, field, isTarget ? chosen : -1, depth);
    }
  }

  private mayNest(depth: number): boolean {
    return depth < 2 * (this.isHostile ? hostileDepth : friendlyDepth);
  }

  /** Of a list's elements. Lists in lists share what is left. */
  private count(): number {
    const { random } = this;
    const wanted = this.hurts(8) ? random.pick([129, 1000, this.left]) : random.below(4);
    const count = Math.min(wanted, this.left);
    this.left -= count;
    return count;
  }

  private value(
    writer: ProtobufWriter,
    schema: AnySchema,
    field: NamedField,
    target: number,
    depth: number,
  ): void {
    const { number, type } = field;
    switch (type.kind) {
      case 'message':
        writer.message(number, type.schema(), (inner, nested) => this.fields(inner, nested, depth + 1));
        return;
      case 'bytes':
      case 'string':
        writer.byteString(number, this.byteString(nameIn(schema), field.name));
        return;
      case 'enum':
        writer.uint64(number, target >= 0 && !this.hurts() ? BigInt(target) : this.enumNumber(type.names));
        return;
      case 'bool':
        writer.bool(number, this.random.chance(1, 4));
        return;
      default:
        writer.uint64(
          number,
          this.hurts() ? this.random.pick(hurtingNumbers) : this.integer(nameIn(schema), field.name),
        );
    }
  }

  private enumNumber(names: readonly string[]): bigint {
    if (!this.hurts()) return BigInt(this.random.below(names.length));
    return this.random.pick([BigInt(names.length), 127n, 128n, ...hurtingNumbers]);
  }

  private packed(writer: ProtobufWriter, { number, type }: NamedField, count: number): void {
    const inner = new ProtobufWriter();
    const names = type.kind === 'enum' ? type.names : [];
    for (let i = 0; i < count; i++) inner.rawVarint(Number(BigInt.asIntN(53, this.enumNumber(names))));
    writer.bytes(number, inner.finish());
  }

  private byteString(message: string, name: string): ByteString {
    const { random } = this;
    if (this.hurts(24)) {
      const length = random.pick([255, 4096, this.left]);
      this.left = Math.max(0, this.left - length);
      return random.pick(['a', '\xff', '/']).repeat(length) as ByteString;
    }
    // Many that differ, as long lists need them.
    if (this.hurts(6)) return fromText(`k${random.below(10_000)}`);
    if (this.hurts()) return random.pick(hurtingBytes);
    const { values } = this.options;
    if (name === 'value' && values !== undefined) return random.pick(values);
    return random.pick(friendlyBytes[`${message}.${name}`] ?? friendlyBytes[name] ?? keys);
  }

  private integer(message: string, name: string): bigint {
    const { random, options } = this;
    const { revision = 1, compacted = 0, members = usualMembers, leases = usualLeases } = options;
    if (name === 'lease' || (name === 'ID' && message.startsWith('Lease'))) return random.pick(leases);
    if (name === 'ID' || name === 'memberID' || name === 'targetID') return random.pick(members);
    if (name === 'TTL') return BigInt(random.between(1, 30));
    // Any that is left, so that some history stays.
    if (message === 'CompactionRequest') return BigInt(random.between(compacted, revision + 1));
    if (name.endsWith('revision')) {
      const near = random.pick([compacted, revision, revision]) + random.between(-3, 2);
      return BigInt(Math.max(0, near));
    }
    return BigInt(random.below(4));
  }

  /** A txn in a txn in a txn, in time and memory that grow only as its bytes do: written from its innermost end to its beginning. */
  private nestedTxn(): Uint8Array {
    const levels = this.random.pick([130, 600, this.left]);
    const backwards: number[] = [];
    const lengthAndTag = (tag: number): void => {
      const length = new ProtobufWriter();
      length.rawVarint(backwards.length);
      backwards.push(...length.finish().toReversed(), tag);
    };
    for (let level = 0; level < levels; level++) {
      // RequestOp.request_txn is field 4, TxnRequest.success field 2.
      lengthAndTag(4 * 8 + 2);
      lengthAndTag(2 * 8 + 2);
    }
    return Uint8Array.from(backwards).reverse();
  }
}

/** `PutRequest` of `etcdserverpb.PutRequest`. */
function nameIn({ name }: AnySchema): string {
  return name.slice(name.lastIndexOf('.') + 1);
}

// --- the v2 API

/** As a member gets it from its v2 face: keys lie below /1. */
export function anyV2Request(random: RandomStream, options: AnyRequestOptions = {}): V2Request {
  const isHostile = random.chance(options.hostilePercent ?? 0, 100);
  const hurts = (): boolean => isHostile && random.chance(1, 3);
  const number = (): bigint =>
    hurts()
      ? BigInt.asUintN(64, random.pick(hurtingNumbers))
      : BigInt(random.below((options.revision ?? 1) + 2));
  const text = (): ByteString => random.pick(hurts() ? hurtingBytes : texts('', '1', '2'));
  const maybe = (): boolean => random.chance(1, 3);
  const levels = hurts() ? random.pick([0, 100, options.sizeMax ?? usualSizeMax]) : random.between(1, 3);
  const names = Array.from({ length: levels }, () => random.pick(hurts() ? hurtingBytes : keys.slice(0, 3)));
  return makeV2Request({
    method: random.pick(texts('PUT', 'PUT', 'POST', 'DELETE', 'QGET')),
    path: `/1${cleanPath(`/${names.join('/')}` as ByteString)}` as ByteString,
    val: text(),
    dir: maybe(),
    prevValue: maybe() ? text() : emptyByteString,
    prevIndex: maybe() ? number() : 0n,
    prevExist: random.pick([null, null, true, false]),
    expiration: hurts() ? random.pick(hurtingNumbers) : 0n,
    recursive: maybe(),
    sorted: maybe(),
    refresh: random.pick([null, null, true]),
  });
}
