/**
 * A fuzzer for etcd's API: generates random requests from a run's random stream. Messages are built from the
 * schemas in core/api, so every field declared there is covered.
 *
 *     const random = new RandomStream('7/requests');
 *     anyRequest(random, { hostilePercent: 30 })    // { kind: 'put', path: '/etcdserverpb.KV/Put', bytes }
 *     anyClientRequest(random, { revision: 41 })    // { kind: 'put', put: { key: 'b', value: '7' } }
 *
 * A friendly request passes validation and is likely to conflict with other requests. It uses few keys,
 * overlapping ranges, revisions near the current and the compacted one, and a small pool of leases, users and
 * roles.
 *
 * In a hostile request, about one value in three is an edge case: an integer boundary, an undefined enum
 * value, invalid UTF-8, a duplicate key, a huge list or deeply nested txns. The other values stay friendly,
 * so that the request gets deep into the server.
 *
 * Requests are generated as protobuf bytes, because only bytes can express everything that a client can send.
 */
import {
  type ClientRequest,
  type RequestKind,
  requestKinds,
  rpcs,
  snapshotRpc,
  validateRequest,
  watchRpc,
} from '../../../../core/api/rpcs.ts';
import type { AnySchema, NamedField } from '../../../../core/api/schema.ts';
import type { WatchRequest } from '../../../../core/api/watch.ts';
import { decodeMessage, decodeRequest } from '../../../../core/api/wire.ts';
import { type ByteString, emptyByteString, fromText } from '../../../../core/base/bytes.ts';
import { ProtobufError, ProtobufWriter } from '../../../../core/base/protobuf.ts';
import { makeV2Request, type V2Request } from '../../../../core/store/v2/request.ts';
import { cleanPath } from '../../../../core/store/v2/tree.ts';
import type { RandomStream } from '../../../world/random.ts';

/** The options of the request generators. */
export interface AnyRequestOptions {
  /** The percentage of hostile requests (default 0). The others are friendly. */
  readonly hostilePercent?: number;
  /** The store's current and compacted revisions. Requests read, watch and compact near them. */
  readonly revision?: number;
  readonly compacted?: number;
  /** The member and lease ids that requests can name. */
  readonly members?: readonly bigint[];
  readonly leases?: readonly bigint[];
  /** The values that friendly requests write and compare with. */
  readonly values?: readonly ByteString[];
  /** The keys at which friendly requests start (default: a to f). */
  readonly keys?: readonly ByteString[];
  /** The users that friendly requests name (default: root, u1 and u2). */
  readonly users?: readonly ByteString[];
  /** The revision that every friendly request names, if it names one (default: one near those above). */
  readonly exactRevision?: number;
  /** The optional fields that every second message has, with a boolean being true (default: none). */
  readonly commonFields?: readonly string[];
  /**
   * The request kinds to draw from. Listing a kind twice doubles its weight. The default is all kinds,
   * weighted towards key-value requests.
   */
  readonly kinds?: readonly AnyKind[];
  /** The maximum list length, string length and nesting depth of a hostile request. */
  readonly sizeMax?: number;
}

/** A request kind. Watch and Snapshot are streaming RPCs, and all others are unary. */
export type AnyKind = RequestKind | 'watch' | 'snapshot';

export interface AnyRequest {
  readonly kind: AnyKind;
  /** The RPC's gRPC `:path`, such as `/etcdserverpb.KV/Put`. */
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
  return { kind, path: everyRpc[kind].grpcPath, bytes: generate(random, kind, options).bytes };
}

/**
 * Generates a request's bytes. A friendly unary request is drawn again until it passes validation, and its
 * decoded form is returned as `read`. For any other request, `read` is null.
 */
function generate(
  random: RandomStream,
  kind: AnyKind,
  options: AnyRequestOptions,
): { readonly bytes: Uint8Array; readonly read: ClientRequest | null } {
  const isHostile = random.chance(options.hostilePercent ?? 0, 100);
  for (;;) {
    const bytes = new MessageGenerator(random, options, isHostile).message(
      everyRpc[kind].request as AnySchema,
    );
    const read = isHostile || kind === 'watch' || kind === 'snapshot' ? null : decodeRequest(kind, bytes);
    if (read === null || validateRequest(read) === null) return { bytes, read };
  }
}

/** Generates a decoded unary request. Bytes that the decoder rejects are drawn again. */
export function anyClientRequest(random: RandomStream, options: AnyRequestOptions = {}): ClientRequest {
  const kinds = (options.kinds ?? usualKinds).filter((kind) => kind !== 'watch' && kind !== 'snapshot');
  return readable(() => {
    const kind = random.pick(kinds);
    const { bytes, read } = generate(random, kind, options);
    return read ?? decodeRequest(kind, bytes);
  });
}

/** Generates a decoded request for a watch stream. */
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

// --- Values from which request fields are drawn

const keys = ['a', 'b', 'c', 'd', 'e', 'f'].map(fromText);
const texts = (...names: string[]): readonly ByteString[] => names.map(fromText);
const users = texts('root', 'u1', 'u2');
const roles = texts('root', 'r1', 'r2');

const rangeEnds = [emptyByteString, ...texts('b', 'c', 'd', 'e', 'f', 'g')];

/**
 * The byte strings that friendly (valid) requests use, by field name. A `Message.field` entry takes
 * precedence over a `field` entry.
 */
const friendlyBytes: Readonly<Record<string, readonly ByteString[]>> = {
  key: keys,
  // A single key, the end of a range of pool keys, or all keys from `key` on.
  range_end: [...rangeEnds, ...texts('\0')],
  // No open-ended deletes, which would remove other clients' keys.
  'DeleteRangeRequest.range_end': rangeEnds,
  value: texts('', '1', '2', '3', 'four', 'a longer value'),
  name: users,
  user: users,
  role: roles,
  'AuthRoleAddRequest.name': roles,
  'AuthRoleGrantPermissionRequest.name': roles,
  password: texts('secret', 'other'),
  peerURLs: texts('http://n4:2380', 'http://n5:2380'),
  // Left empty, because only members set this field, never clients.
  hashedPassword: [emptyByteString],
};

const edgeCaseBytes: readonly ByteString[] = [
  emptyByteString,
  ...['\0', 'a\0', 'b\0\0', '\xff', '\xff\xff', 'a\xff', '\xc3(', '\xed\xa0\x80'].map(
    (each) => each as ByteString,
  ),
  ...texts('/', '../0', '__proto__', 'constructor', '\x1b[2J\r\n', ' a', 'http://[fe80::1%25eth0]:2380'),
  ...texts('http://n4:99999', 'http://n4', 'unix://n4:1', '%FF', '\u2028', '\u{1f980}'),
];

/**
 * The boundaries of all integer types and their neighbours. Unsigned fields decode negative values as very
 * large ones.
 */
const edgeCaseNumbers: readonly bigint[] = [0n, 1n, 31n, 32n, 53n, 63n].flatMap((bits) => {
  const end = 1n << bits;
  return [end - 1n, end, end + 1n, -end, -end - 1n].map((each) => BigInt.asIntN(64, each));
});

/** The maximum nesting depth of txns in friendly and hostile requests. `nestedTxn` ignores these limits. */
const friendlyDepth = 2;
const hostileDepth = 6;

/**
 * Returns the probability, as [numerator, denominator], that an optional field of this message is set. A
 * message with many optional fields gets about two of them, because a range request with more filters would
 * match no keys.
 */
function optionalShare({ fields }: AnySchema): readonly [number, number] {
  return [2, Math.max(5, fields.filter(({ presence }) => presence === 'optional').length)];
}

/** Generates one message. */
class MessageGenerator {
  private readonly random: RandomStream;
  private readonly options: AnyRequestOptions;
  private readonly isHostile: boolean;
  /** The remaining size budget, in list elements and bytes. */
  private left: number;

  constructor(random: RandomStream, options: AnyRequestOptions, isHostile: boolean) {
    this.random = random;
    this.options = options;
    this.isHostile = isHostile;
    this.left = options.sizeMax ?? usualSizeMax;
  }

  message(schema: AnySchema): Uint8Array {
    if (schema === rpcs.txn.request && this.drawEdgeCase(12)) return this.nestedTxn();
    const writer = new ProtobufWriter();
    this.fields(writer, schema, 0);
    return writer.finish();
  }

  /**
   * Randomly decides whether the next value is an edge case. The probability is 1 / `places` in a hostile
   * request and 0 in a friendly request.
   */
  private drawEdgeCase(places = 3): boolean {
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
        !(choices.includes(field) && this.drawEdgeCase(12))
      )
        continue;
      const share = this.isCommon(field) ? ([1, 2] as const) : optionalShare(schema);
      if (field.presence === 'optional' && !random.chance(...share)) continue;
      if (field.presence !== 'optional' && this.drawEdgeCase(12)) continue;
      const count = field.repeated ? this.count() : this.drawEdgeCase(24) ? 2 : 1;
      // In a txn's Compare message, the `target` enum must name the operand that is set in the oneof. Both
      // list their choices in the same order, so the index of the chosen operand is also the enum value.
      const isTarget = field.name === 'target' && choices.length > 0;
      if (field.repeated && field.type.kind === 'enum') this.packed(writer, field, count);
      else for (let i = 0; i < count; i++) this.value(writer, schema, field, isTarget ? chosen : -1, depth);
    }
  }

  private isCommon({ name }: NamedField): boolean {
    return this.options.commonFields?.includes(name) === true;
  }

  private mayNest(depth: number): boolean {
    return depth < 2 * (this.isHostile ? hostileDepth : friendlyDepth);
  }

  /** Draws a list's length. Nested lists share the size budget. */
  private count(): number {
    const { random } = this;
    const wanted = this.drawEdgeCase(8) ? random.pick([129, 1000, this.left]) : random.below(4);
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
        writer.uint64(
          number,
          target >= 0 && !this.drawEdgeCase() ? BigInt(target) : this.enumNumber(type.names),
        );
        return;
      case 'bool':
        writer.bool(number, this.isCommon(field) || this.random.chance(1, 4));
        return;
      default:
        writer.uint64(
          number,
          this.drawEdgeCase() ? this.random.pick(edgeCaseNumbers) : this.integer(nameIn(schema), field.name),
        );
    }
  }

  private enumNumber(names: readonly string[]): bigint {
    if (!this.drawEdgeCase()) return BigInt(this.random.below(names.length));
    return this.random.pick([BigInt(names.length), 127n, 128n, ...edgeCaseNumbers]);
  }

  private packed(writer: ProtobufWriter, { number, type }: NamedField, count: number): void {
    const inner = new ProtobufWriter();
    const names = type.kind === 'enum' ? type.names : [];
    for (let i = 0; i < count; i++) inner.rawVarint(Number(BigInt.asIntN(53, this.enumNumber(names))));
    writer.bytes(number, inner.finish());
  }

  private byteString(message: string, name: string): ByteString {
    const { random } = this;
    if (this.drawEdgeCase(24)) {
      const length = random.pick([255, 4096, this.left]);
      this.left = Math.max(0, this.left - length);
      return random.pick(['a', '\xff', '/']).repeat(length) as ByteString;
    }
    // Long lists need many distinct keys.
    if (this.drawEdgeCase(6)) return fromText(`k${random.below(10_000)}`);
    if (this.drawEdgeCase()) return random.pick(edgeCaseBytes);
    const usual = friendlyBytes[`${message}.${name}`] ?? friendlyBytes[name] ?? keys;
    const { values, keys: ownKeys, users: ownUsers } = this.options;
    const own = name === 'value' ? values : name === 'key' ? ownKeys : usual === users ? ownUsers : undefined;
    return random.pick(own ?? usual);
  }

  private integer(message: string, name: string): bigint {
    const { random, options } = this;
    const { revision = 1, compacted = 0, members = usualMembers, leases = usualLeases } = options;
    if (name === 'lease' || (name === 'ID' && message.startsWith('Lease'))) return random.pick(leases);
    if (name === 'ID' || name === 'memberID' || name === 'targetID') return random.pick(members);
    if (name === 'TTL') return BigInt(random.between(1, 30));
    if (name === 'revision' && options.exactRevision !== undefined) return BigInt(options.exactRevision);
    // Compact at a revision between the last compaction and one past the current revision, so that some
    // history usually remains.
    if (message === 'CompactionRequest') return BigInt(random.between(compacted, revision + 1));
    if (name.endsWith('revision')) {
      const near = random.pick([compacted, revision, revision]) + random.between(-3, 2);
      return BigInt(Math.max(0, near));
    }
    return BigInt(random.below(4));
  }

  /**
   * Generates a txn request with deeply nested txns. The bytes are written in reverse, starting from the
   * innermost txn, so that time and memory are linear in the depth.
   */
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

/** Strips the package from a message name: `etcdserverpb.PutRequest` becomes `PutRequest`. */
function nameIn({ name }: AnySchema): string {
  return name.slice(name.lastIndexOf('.') + 1);
}

// --- Generating requests of the v2 API

/** Generates a v2 request as a member receives it from the v2 endpoint, with keys below /1. */
export function anyV2Request(random: RandomStream, options: AnyRequestOptions = {}): V2Request {
  const isHostile = random.chance(options.hostilePercent ?? 0, 100);
  const drawEdgeCase = (): boolean => isHostile && random.chance(1, 3);
  const number = (): bigint =>
    drawEdgeCase()
      ? BigInt.asUintN(64, random.pick(edgeCaseNumbers))
      : BigInt(random.below((options.revision ?? 1) + 2));
  const text = (): ByteString => random.pick(drawEdgeCase() ? edgeCaseBytes : texts('', '1', '2'));
  const maybe = (): boolean => random.chance(1, 3);
  const levels = drawEdgeCase()
    ? random.pick([0, 100, options.sizeMax ?? usualSizeMax])
    : random.between(1, 3);
  const names = Array.from({ length: levels }, () =>
    random.pick(drawEdgeCase() ? edgeCaseBytes : keys.slice(0, 3)),
  );
  return makeV2Request({
    method: random.pick(texts('PUT', 'PUT', 'POST', 'DELETE', 'QGET')),
    path: `/1${cleanPath(`/${names.join('/')}` as ByteString)}` as ByteString,
    val: text(),
    dir: maybe(),
    prevValue: maybe() ? text() : emptyByteString,
    prevIndex: maybe() ? number() : 0n,
    prevExist: random.pick([null, null, true, false]),
    expiration: drawEdgeCase() ? random.pick(edgeCaseNumbers) : 0n,
    recursive: maybe(),
    sorted: maybe(),
    refresh: random.pick([null, null, true]),
  });
}
