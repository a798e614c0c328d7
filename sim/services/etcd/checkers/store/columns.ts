/**
 * Stores a history's operations in typed arrays, so that a million operations do not need a million objects.
 *
 * Most operations are "plain": a put, get, delete or compare-and-swap of one key without special options. For
 * those, only numbers and the value are stored, and the object is rebuilt on demand. All others keep their
 * object.
 *
 *     put(x, "5") at revision 7      role write     plain put   key 3   revision 7   value "5"
 *     get(x) = "5" at revision 9     role observe   plain get   key 3   revision 9   value "5", mod 7, ...
 *     put(y, "6"), no response       role open      plain put   key 4                value "6"
 *     txn of two puts at revision 8  role write     no          (the object is kept)
 */
import type {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../../../../../core/api/kv.ts';
import { type ByteString, emptyByteString } from '../../../../../core/base/bytes.ts';
import { nsPerSecond } from '../../../../../core/limits.ts';
import {
  type DeleteRangeResult,
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  expectedMod,
  foundByDelete,
  grantedLease,
  grantedTtl,
  type Header,
  isBlindPut,
  isInKeyOrder,
  isOneKey,
  noLease,
  type Pair,
  type PutResult,
  type RangeResult,
  type TxnResult,
} from '../history/etcd_history.ts';
import type { KeyTable } from './key_table.ts';

/** An operation's role in the store check. */
export const Role = {
  /** Irrelevant: a failed operation, or a read without a response. */
  none: 0,
  /** Produced the revision in its response. */
  write: 1,
  /** Observed the state at the revision in its response. */
  observe: 2,
  /** Observed a possibly stale state (a serializable read). */
  stale: 3,
  /** Got no response, and may have produced some revision. */
  open: 4,
  /**
   * A completed revoke. It produced the revision in its response if the lease had keys, and otherwise only
   * observed it.
   */
  revoke: 5,
  grant: 6,
  /** Its response has no usable revision: errors, compactions and renewals. */
  unnumbered: 7,
} as const;

/**
 * The kinds of plain operation: simple single-key operations that are stored only in the typed arrays of
 * `Columns`. `no` marks any other operation. A `swap` is a txn that puts a key if its mod revision matches,
 * and otherwise does nothing or reads the key.
 */
export const Plain = { no: 0, put: 1, get: 2, delete: 3, swap: 4 } as const;

/**
 * Whether this is a linearizable get of one key's latest pair, with a mod revision and no lease in the
 * response.
 */
function isPlainGet(read: RangeRequest, { kvs, count }: RangeResult): boolean {
  if (kvs.length > 1 || (count !== undefined && count !== kvs.length) || !isPlainRead(read)) return false;
  const pair = kvs[0];
  if (pair === undefined) return true;
  const { key, mod_revision, lease } = pair;
  return key === read.key && mod_revision !== undefined && (lease === undefined || lease === noLease);
}

/** Whether this reads one key's latest pair without special options. */
function isPlainRead(read: RangeRequest): boolean {
  const { range_end, revision, serializable, count_only, keys_only } = read;
  const isNewest = (revision === undefined || revision === 0) && serializable !== true;
  const isWhole = count_only !== true && keys_only !== true && isInKeyOrder(read);
  return isOneKey(range_end) && isNewest && isWhole;
}

/**
 * Whether a txn is a simple compare-and-swap. It puts one key if that key has a given mod revision (or is
 * absent). Its failure branch is empty or only reads the same key.
 */
export function isPlainSwap({ compare: compares, success, failure }: TxnRequest): boolean {
  if (compares.length !== 1 || success.length !== 1 || failure.length > 1) return false;
  const compare = compares[0];
  const write = success[0];
  const read = failure[0];
  if (compare === undefined || write?.kind !== 'put' || expectedMod(compare) < 0) return false;
  const { put } = write;
  if (put.key !== compare.key || put.prev_kv === true || !isBlindPut(put)) return false;
  return (
    read === undefined || (read.kind === 'range' && read.range.key === compare.key && isPlainRead(read.range))
  );
}

/**
 * Models the expiry of the lease that `operation` grants as a revoke without a response, called at the
 * earliest time that the TTL can elapse. Returns null if the operation grants no known lease.
 */
export function expiryOf(operation: EtcdOperation, number: number): EtcdOperation | null {
  const { input, outcome, callNs, callSequence } = operation;
  if (input.kind !== 'lease_grant' || outcome.status === 'fail') return null;
  const ID = grantedLease(operation);
  const ttl = grantedTtl(operation);
  if (ID === null || ttl === undefined) return null;
  return {
    id: -1 - number,
    process: -1,
    client: 'its time to live',
    input: { kind: 'lease_revoke', lease_revoke: { ID } },
    callNs: callNs + ttl * nsPerSecond,
    callSequence,
    returnNs: null,
    returnSequence: null,
    outcome: { status: 'unknown' },
  };
}

/** Whether the response shows that the request changed the store. */
export function hasWritten(input: EtcdRequest, output: EtcdResponse): boolean {
  if (input.kind === 'put') return true;
  if (input.kind === 'delete_range') return output.kind === 'delete_range' && output.delete_range.deleted > 0;
  if (input.kind !== 'txn' || output.kind !== 'txn') return false;
  const { succeeded, responses } = output.txn;
  const operations = succeeded ? input.txn.success : input.txn.failure;
  for (let i = 0; i < operations.length; i++) {
    const response = responses[i];
    if (response !== undefined && hasWritten(operations[i] as EtcdRequest, response)) return true;
  }
  return false;
}

/** Whether a request without a response may have changed the store. */
export function mayWrite(input: EtcdRequest): boolean {
  switch (input.kind) {
    case 'put':
    case 'delete_range':
    case 'lease_revoke':
      return true;
    case 'txn':
      return input.txn.success.some(mayWrite) || input.txn.failure.some(mayWrite);
    default:
      return false;
  }
}

/** The largest supported revision. Columns are 32 bits wide. */
export const revisionMax = 2 ** 31 - 2;

/** One typed array per operation field. The arrays grow by doubling. */
export class Columns {
  count = 0;
  role: Uint8Array<ArrayBuffer>;
  plain: Uint8Array<ArrayBuffer>;
  /** The revision in the response, if any. */
  revision: Int32Array<ArrayBuffer>;
  /** The key number for a put or a single-key range, otherwise -1. */
  key: Int32Array<ArrayBuffer>;
  /** Call and return times. An operation that never returned has Infinity. */
  callNs: Float64Array<ArrayBuffer>;
  callSequence: Float64Array<ArrayBuffer>;
  returnNs: Float64Array<ArrayBuffer>;
  returnSequence: Float64Array<ArrayBuffer>;
  // The metadata of the key-value pair that a simple single-key read returned, or 0 where the response omits
  // it. If `mod` is 0, the key was absent. If `lease` is 1, the response states that the key has no lease.
  mod: Int32Array<ArrayBuffer>;
  create: Int32Array<ArrayBuffer>;
  version: Int32Array<ArrayBuffer>;
  lease: Uint8Array<ArrayBuffer>;
  /**
   * A detail that depends on the operation's kind (see `Plain`):
   *
   * - For a single-key delete: the number of keys deleted.
   * - For a compare-and-swap: 0 if its failure branch is empty, 1 if that branch read the key, and 2 if that
   *   branch has a read but no result was recorded.
   */
  detail: Uint8Array<ArrayBuffer>;
  /** For a simple compare-and-swap (`Plain.swap`), the mod revision that it expects. */
  operand: Int32Array<ArrayBuffer>;
  /**
   * For a simple single-key operation (see `Plain`): the value that it wrote or may have written, or else the
   * value that it read.
   */
  readonly value: ByteString[];
  /**
   * By operation index: the value that a simple compare-and-swap would have written if its compare had not
   * failed.
   */
  readonly unwritten = new Map<number, ByteString>();
  id: Float64Array<ArrayBuffer>;
  private process: Float64Array<ArrayBuffer>;
  /** Per operation: the index of its client's name in `clients`, or 0 if it has none. */
  private client: Int32Array<ArrayBuffer>;
  private readonly clients: (string | undefined)[] = [undefined];
  private readonly clientNumbers = new Map<string, number>();

  constructor(capacity: number) {
    this.value = new Array<ByteString>(capacity);
    const bytes = (): Uint8Array<ArrayBuffer> => new Uint8Array(capacity);
    const integers = (): Int32Array<ArrayBuffer> => new Int32Array(capacity);
    const numbers = (): Float64Array<ArrayBuffer> => new Float64Array(capacity);
    [this.role, this.plain, this.lease, this.detail] = [bytes(), bytes(), bytes(), bytes()];
    [this.operand, this.client] = [integers(), integers()];
    [this.revision, this.key, this.mod, this.create, this.version] = [
      integers(),
      integers(),
      integers(),
      integers(),
      integers(),
    ];
    [this.callNs, this.callSequence, this.returnNs, this.returnSequence] = [
      numbers(),
      numbers(),
      numbers(),
      numbers(),
    ];
    [this.id, this.process] = [numbers(), numbers()];
  }

  /**
   * Adds a row with the operation's identity and times, and returns its index. The caller fills in the other
   * columns.
   */
  add(operation: EtcdOperation): number {
    const i = this.count++;
    if (i === this.role.length) this.grow();
    this.id[i] = operation.id;
    this.process[i] = operation.process;
    this.client[i] = operation.client === undefined ? 0 : this.numberOf(operation.client);
    this.value[i] = emptyByteString;
    this.key[i] = -1;
    this.callNs[i] = operation.callNs;
    this.callSequence[i] = operation.callSequence;
    this.returnNs[i] = operation.returnNs ?? Infinity;
    this.returnSequence[i] = operation.returnSequence ?? Infinity;
    return i;
  }

  private numberOf(client: string): number {
    const known = this.clientNumbers.get(client);
    if (known !== undefined) return known;
    this.clientNumbers.set(client, this.clients.length);
    return this.clients.push(client) - 1;
  }

  private grow(): void {
    const size = this.role.length * 2;
    const bytes = (old: Uint8Array): Uint8Array<ArrayBuffer> => {
      const grown = new Uint8Array(size);
      grown.set(old);
      return grown;
    };
    const integers = (old: Int32Array): Int32Array<ArrayBuffer> => {
      const grown = new Int32Array(size);
      grown.set(old);
      return grown;
    };
    const numbers = (old: Float64Array): Float64Array<ArrayBuffer> => {
      const grown = new Float64Array(size);
      grown.set(old);
      return grown;
    };
    this.role = bytes(this.role);
    this.plain = bytes(this.plain);
    this.lease = bytes(this.lease);
    this.detail = bytes(this.detail);
    this.operand = integers(this.operand);
    this.client = integers(this.client);
    this.revision = integers(this.revision);
    this.key = integers(this.key);
    this.mod = integers(this.mod);
    this.create = integers(this.create);
    this.version = integers(this.version);
    this.callNs = numbers(this.callNs);
    this.callSequence = numbers(this.callSequence);
    this.returnNs = numbers(this.returnNs);
    this.returnSequence = numbers(this.returnSequence);
    this.id = numbers(this.id);
    this.process = numbers(this.process);
  }

  setPair(i: number, pair: Pair): void {
    this.value[i] = pair.value;
    this.mod[i] = pair.mod_revision ?? 0;
    this.create[i] = pair.create_revision ?? 0;
    this.version[i] = pair.version ?? 0;
    this.lease[i] = pair.lease === undefined ? 0 : 1;
  }

  /**
   * Returns the key-value pair that the simple single-key read `i` returned, or null if the key was absent.
   */
  pair(i: number, key: ByteString): Pair | null {
    const [mod_revision, create_revision, version] = [
      this.mod[i] as number,
      this.create[i] as number,
      this.version[i] as number,
    ];
    if (mod_revision === 0) return null;
    const value = this.value[i] as ByteString;
    if (create_revision !== 0 && version !== 0 && this.lease[i] === 1)
      return { key, create_revision, mod_revision, version, value, lease: noLease };
    return {
      key,
      value,
      mod_revision,
      ...(create_revision === 0 ? {} : { create_revision }),
      ...(version === 0 ? {} : { version }),
      ...(this.lease[i] === 1 ? { lease: noLease } : {}),
    };
  }

  /** An operation's identity and times. */
  common(
    i: number,
  ): Pick<
    EtcdOperation,
    'id' | 'process' | 'client' | 'callNs' | 'callSequence' | 'returnNs' | 'returnSequence'
  > {
    const client = this.clients[this.client[i] as number];
    const returnNs = this.returnNs[i] as number;
    const returnSequence = this.returnSequence[i] as number;
    const common = {
      id: this.id[i] as number,
      process: this.process[i] as number,
      callNs: this.callNs[i] as number,
      callSequence: this.callSequence[i] as number,
      returnNs: returnNs === Infinity ? null : returnNs,
      returnSequence: returnSequence === Infinity ? null : returnSequence,
    };
    return client === undefined ? common : Object.assign(common, { client });
  }
}

/**
 * The functions below store simple single-key operations (see `Plain`) in the columns. This is the hot path,
 * so each request kind has its own function, which sees few object shapes and allocates nothing.
 */

/**
 * If a completed operation is plain (a simple single-key operation), fills its columns and returns its role.
 * Otherwise returns `Role.none`, and the caller must keep the operation's object.
 */
export function addPlainCompleted(
  columns: Columns,
  table: KeyTable,
  i: number,
  input: EtcdRequest,
  output: EtcdResponse,
): number {
  let role: number = Role.none;
  switch (input.kind) {
    case 'put':
      if (output.kind === 'put') role = addPut(columns, table, i, input.put, output.put);
      break;
    case 'range':
      if (output.kind === 'range') role = addGet(columns, table, i, input.range, output.range);
      break;
    case 'delete_range':
      if (output.kind === 'delete_range')
        role = addDelete(columns, table, i, input.delete_range, output.delete_range);
      break;
    case 'txn':
      if (output.kind === 'txn') role = addSwap(columns, table, i, input.txn, output.txn);
      break;
    default:
  }
  if (role !== Role.none) columns.role[i] = role;
  return role;
}

/** Stores the response's revision. Returns false if it is missing or too large. */
function addRevision(columns: Columns, i: number, header: Header | undefined): boolean {
  const revision = header === undefined ? undefined : header.revision;
  if (revision === undefined || revision > revisionMax) return false;
  columns.revision[i] = revision;
  return true;
}

/**
 * Fills the columns of an operation without a response. Returns false if it is not a simple single-key
 * operation (see `Plain`). The caller must then keep the operation's object.
 */
export function addPlainUnknown(columns: Columns, table: KeyTable, i: number, input: EtcdRequest): boolean {
  if (input.kind === 'put' && isBlindPut(input.put)) {
    columns.plain[i] = Plain.put;
    columns.value[i] = input.put.value ?? emptyByteString;
    columns.key[i] = table.intern(input.put.key);
  } else if (input.kind === 'range' && isPlainRead(input.range)) {
    // A read without a response constrains nothing.
    columns.plain[i] = Plain.get;
    columns.key[i] = table.intern(input.range.key);
    return true;
  } else if (input.kind === 'delete_range' && isOneKey(input.delete_range.range_end)) {
    columns.plain[i] = Plain.delete;
    columns.key[i] = table.intern(input.delete_range.key);
  } else if (input.kind === 'txn' && isPlainSwap(input.txn)) {
    const { compare, success, failure } = input.txn;
    const [{ key }, operand] = [compare[0] as Compare, expectedMod(compare[0] as Compare)];
    if (operand > revisionMax) return false;
    columns.plain[i] = Plain.swap;
    columns.operand[i] = operand;
    columns.detail[i] = failure.length === 0 ? 0 : 2;
    columns.value[i] = valueOf(success[0]);
    columns.key[i] = table.intern(key);
  } else {
    return false;
  }
  columns.role[i] = Role.open;
  return true;
}

/** Returns the value that a compare-and-swap txn writes, given the put in its success branch. */
function valueOf(write: RequestOp | undefined): ByteString {
  return (write?.kind === 'put' ? write.put.value : undefined) ?? emptyByteString;
}

function addPut(columns: Columns, table: KeyTable, i: number, put: PutRequest, result: PutResult): number {
  if (result.prev_kv !== undefined || put.prev_kv === true || !isBlindPut(put)) return Role.none;
  if (!addRevision(columns, i, result.header)) return Role.none;
  columns.plain[i] = Plain.put;
  columns.value[i] = put.value ?? emptyByteString;
  columns.key[i] = table.intern(put.key);
  return Role.write;
}

function addGet(
  columns: Columns,
  table: KeyTable,
  i: number,
  read: RangeRequest,
  result: RangeResult,
): number {
  if (!isPlainGet(read, result) || !addRevision(columns, i, result.header)) return Role.none;
  columns.plain[i] = Plain.get;
  const pair = result.kvs[0];
  if (pair !== undefined) columns.setPair(i, pair);
  columns.key[i] = table.intern(read.key);
  return Role.observe;
}

function addDelete(
  columns: Columns,
  table: KeyTable,
  i: number,
  { key, range_end, prev_kv }: DeleteRangeRequest,
  result: DeleteRangeResult,
): number {
  // The columns cannot hold a range delete, or the key-value pairs that a delete returned.
  if (result.deleted > 1 || foundByDelete(result, prev_kv) !== undefined || !isOneKey(range_end))
    return Role.none;
  if (!addRevision(columns, i, result.header)) return Role.none;
  columns.plain[i] = Plain.delete;
  columns.detail[i] = result.deleted;
  columns.key[i] = table.intern(key);
  return result.deleted === 1 ? Role.write : Role.observe;
}

function addSwap(columns: Columns, table: KeyTable, i: number, txn: TxnRequest, result: TxnResult): number {
  if (!isPlainSwap(txn)) return Role.none;
  const compare = txn.compare[0] as Compare;
  const read = txn.failure[0];
  const { succeeded, responses } = result;
  const response = responses[0];
  const operand = expectedMod(compare);
  if (operand > revisionMax) return Role.none;
  if (succeeded) {
    if (responses.length !== 1 || response?.kind !== 'put' || response.put.prev_kv !== undefined)
      return Role.none;
  } else {
    if (responses.length !== txn.failure.length) return Role.none;
    const isRead = read?.kind === 'range' && response?.kind === 'range';
    if (response !== undefined && !(isRead && isPlainGet(read.range, response.range))) return Role.none;
  }
  if (!addRevision(columns, i, result.header)) return Role.none;
  if (succeeded) {
    columns.value[i] = valueOf(txn.success[0]);
    columns.detail[i] = read === undefined ? 0 : 2;
  } else {
    if (response?.kind === 'range') {
      columns.detail[i] = 1;
      const pair = response.range.kvs[0];
      if (pair !== undefined) columns.setPair(i, pair);
    }
    columns.unwritten.set(i, valueOf(txn.success[0]));
  }
  columns.plain[i] = Plain.swap;
  columns.operand[i] = operand;
  columns.key[i] = table.intern(compare.key);
  return succeeded ? Role.write : Role.observe;
}

/** Rebuilds the object of a simple single-key operation (see `Plain`) from row `i` of the columns. */
export function plainOperation(columns: Columns, i: number, key: ByteString): EtcdOperation {
  const header = { revision: columns.revision[i] as number };
  const role = columns.role[i];
  const isUnknown = role === Role.open || role === Role.none;
  // Avoid a spread: it would give each operation its own V8 hidden class and slow down the checker.
  const put = (input: EtcdRequest, output: EtcdResponse): EtcdOperation =>
    Object.assign(columns.common(i), {
      input,
      outcome: isUnknown ? ({ status: 'unknown' } as const) : { status: 'ok' as const, output },
    });
  switch (columns.plain[i]) {
    case Plain.put: {
      const value = columns.value[i] as ByteString;
      return put({ kind: 'put', put: { key, value } }, { kind: 'put', put: { header } });
    }
    case Plain.delete: {
      const deleted = columns.detail[i] as number;
      return put(
        { kind: 'delete_range', delete_range: { key } },
        { kind: 'delete_range', delete_range: { header, deleted } },
      );
    }
    case Plain.swap:
      return put(...swapOf(columns, i, key, header));
    default:
      return put({ kind: 'range', range: { key } }, { kind: 'range', range: shown(columns, i, key, header) });
  }
}

function shown(columns: Columns, i: number, key: ByteString, header: Header): RangeResult {
  const pair = columns.pair(i, key);
  return { header, kvs: pair === null ? [] : [pair], count: pair === null ? 0 : 1 };
}

function swapOf(columns: Columns, i: number, key: ByteString, header: Header): [EtcdRequest, EtcdResponse] {
  const succeeded = columns.role[i] === Role.write;
  const value = (
    columns.role[i] === Role.observe ? columns.unwritten.get(i) : columns.value[i]
  ) as ByteString;
  const txn: TxnRequest = {
    compare: [{ target: 'MOD', result: 'EQUAL', key, mod_revision: columns.operand[i] as number }],
    success: [{ kind: 'put', put: { key, value } }],
    failure: columns.detail[i] === 0 ? [] : [{ kind: 'range', range: { key } }],
  };
  const seen: EtcdResponse[] =
    columns.detail[i] === 1 ? [{ kind: 'range', range: shown(columns, i, key, header) }] : [];
  const responses: EtcdResponse[] = succeeded ? [{ kind: 'put', put: {} }] : seen;
  return [
    { kind: 'txn', txn },
    { kind: 'txn', txn: { header, succeeded, responses } },
  ];
}
