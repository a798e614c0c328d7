/**
 * A history's operations as columns of numbers: so that a million of them need neither a million objects nor a look at them.
 *
 * Most of a history are puts, gets, deletes and compare-and-swaps of one key with nothing special to them ("plain" ones). Of those only
 * numbers and the value are kept, and the operation is put together again when somebody asks for it. All others keep their object.
 *
 *     put(x, "5") at revision 7, answered    role write     plain put   key 3   revision 7   value "5"
 *     get(x) = "5" at revision 9             role observe   plain get   key 3   revision 9   value "5", mod 7, create 2, version 4
 *     put(y, "6"), no answer                 role open      plain put   key 4                value "6"
 *     txn of two puts at revision 8          role write     no          (the object is kept)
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
  type DeleteRangeAnswer,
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
  type PutAnswer,
  type RangeAnswer,
  type TxnAnswer,
} from '../history/etcd_history.ts';
import type { KeyTable } from './key_table.ts';

/** What an operation is for the check. */
export const Role = {
  /** Says nothing: refused, or a read without an answer. */
  none: 0,
  /** Made the revision of its answer. */
  write: 1,
  /** Saw the state at the revision of its answer. */
  observe: 2,
  /** Saw a state, but without a promise about real time. */
  stale: 3,
  /** May have made some revision: nobody heard. */
  open: 4,
  /** An answered revoke: it made the revision of its answer if its lease had keys, else it only saw it. */
  revoke: 5,
  grant: 6,
  /** No revision in its answer: errors, compactions, renewals. */
  unnumbered: 7,
} as const;

/**
 * Requests of one key with nothing to them: most of a history, and checked without a look at their objects. A swap is a put if
 * the mod revision is the expected one, else nothing or a get.
 */
export const Plain = { no: 0, put: 1, get: 2, delete: 3, swap: 4 } as const;

/** A linearizable get of one key's newest pair, answered with all that etcd tells of it. */
function isPlainGet(read: RangeRequest, { kvs, count }: RangeAnswer): boolean {
  if (kvs.length > 1 || (count !== undefined && count !== kvs.length) || !isPlainRead(read)) return false;
  const pair = kvs[0];
  if (pair === undefined) return true;
  const { key, mod_revision, lease } = pair;
  return key === read.key && mod_revision !== undefined && (lease === undefined || lease === noLease);
}

/** A read of one key's newest pair that asks for nothing special. */
function isPlainRead(read: RangeRequest): boolean {
  const { range_end, revision, serializable, count_only, keys_only } = read;
  const isNewest = (revision === undefined || revision === 0) && serializable !== true;
  const isWhole = count_only !== true && keys_only !== true && isInKeyOrder(read);
  return isOneKey(range_end) && isNewest && isWhole;
}

/** A put of a key that is only made if the key has a certain mod revision, or is absent; else the key may be read. */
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

/** Nobody calls for a lease to run out: it is an open revoke, called when its time to live is over at the earliest. */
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

/** Whether an answer says that the request changed the store. */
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

/** Whether a request without an answer may have changed the store. */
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

/** Revisions above this are not etcd's: columns are 32 bits wide. */
export const revisionMax = 2 ** 31 - 2;

/** The numbers of a history's operations, a column each. They grow by doubling. */
export class Columns {
  count = 0;
  role: Uint8Array<ArrayBuffer>;
  plain: Uint8Array<ArrayBuffer>;
  /** Revision of the answer, where there is one. */
  revision: Int32Array<ArrayBuffer>;
  /** Number of the key of a put or of a range of one key, else -1. */
  key: Int32Array<ArrayBuffer>;
  /** No return: Infinity. */
  callNs: Float64Array<ArrayBuffer>;
  callSequence: Float64Array<ArrayBuffer>;
  returnNs: Float64Array<ArrayBuffer>;
  returnSequence: Float64Array<ArrayBuffer>;
  // Of plain gets what the pair told, 0 for what it did not (mod 0: absent). `lease` 1: it told that there is none.
  mod: Int32Array<ArrayBuffer>;
  create: Int32Array<ArrayBuffer>;
  version: Int32Array<ArrayBuffer>;
  lease: Uint8Array<ArrayBuffer>;
  /** Of plain deletes how many keys went; of plain swaps 1 if the answer shows the pair that was found, 2 if it would have. */
  detail: Uint8Array<ArrayBuffer>;
  /** Of plain swaps the mod revision that was asked for. */
  operand: Int32Array<ArrayBuffer>;
  /** Of plain puts, gets and swaps: what was written or, by those that wrote nothing, seen; unanswered ones may write it. */
  readonly value: ByteString[];
  /** Of plain swaps that wrote nothing: what they would have written. */
  readonly unwritten = new Map<number, ByteString>();
  id: Float64Array<ArrayBuffer>;
  private process: Float64Array<ArrayBuffer>;
  /** Numbers of the names of clients; 0 for none. */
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

  /** Adds who and when; the rest is the caller's. Returns the position. */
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

  /** The pair that a plain get told, null for none. */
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

  /** Who and when. */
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
 * Puts, gets, deletes and swaps of one key with nothing to them, as numbers. They are most of a history, so that this is written
 * for speed: a function per kind of request, each of which sees only few shapes of objects, and nothing made for an operation.
 */

/** Fills the columns of an answered operation. Returns its role; `none` if it is not a plain one, and has to be kept whole. */
export function addAnsweredPlainly(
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

/** Writes down the revision of an answer; false if there is none. */
function addRevision(columns: Columns, i: number, header: Header | undefined): boolean {
  const revision = header === undefined ? undefined : header.revision;
  if (revision === undefined || revision > revisionMax) return false;
  columns.revision[i] = revision;
  return true;
}

/** The same of an operation without an answer; false if it is not a plain one. */
export function addUnansweredPlainly(
  columns: Columns,
  table: KeyTable,
  i: number,
  input: EtcdRequest,
): boolean {
  if (input.kind === 'put' && isBlindPut(input.put)) {
    columns.plain[i] = Plain.put;
    columns.value[i] = input.put.value ?? emptyByteString;
    columns.key[i] = table.intern(input.put.key);
  } else if (input.kind === 'range' && isPlainRead(input.range)) {
    // It may have read anything, or nothing.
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

/** What the put of a plain swap writes. */
function valueOf(write: RequestOp | undefined): ByteString {
  return (write?.kind === 'put' ? write.put.value : undefined) ?? emptyByteString;
}

function addPut(columns: Columns, table: KeyTable, i: number, put: PutRequest, answer: PutAnswer): number {
  if (answer.prev_kv !== undefined || put.prev_kv === true || !isBlindPut(put)) return Role.none;
  if (!addRevision(columns, i, answer.header)) return Role.none;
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
  answer: RangeAnswer,
): number {
  if (!isPlainGet(read, answer) || !addRevision(columns, i, answer.header)) return Role.none;
  columns.plain[i] = Plain.get;
  const pair = answer.kvs[0];
  if (pair !== undefined) columns.setPair(i, pair);
  columns.key[i] = table.intern(read.key);
  return Role.observe;
}

function addDelete(
  columns: Columns,
  table: KeyTable,
  i: number,
  { key, range_end, prev_kv }: DeleteRangeRequest,
  answer: DeleteRangeAnswer,
): number {
  // One that shows what it deleted is kept whole.
  if (answer.deleted > 1 || foundByDelete(answer, prev_kv) !== undefined || !isOneKey(range_end))
    return Role.none;
  if (!addRevision(columns, i, answer.header)) return Role.none;
  columns.plain[i] = Plain.delete;
  columns.detail[i] = answer.deleted;
  columns.key[i] = table.intern(key);
  return answer.deleted === 1 ? Role.write : Role.observe;
}

function addSwap(columns: Columns, table: KeyTable, i: number, txn: TxnRequest, answer: TxnAnswer): number {
  if (!isPlainSwap(txn)) return Role.none;
  const compare = txn.compare[0] as Compare;
  const read = txn.failure[0];
  const { succeeded, responses } = answer;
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
  if (!addRevision(columns, i, answer.header)) return Role.none;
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

/** An operation of which only columns were kept. */
export function plainOperation(columns: Columns, i: number, key: ByteString): EtcdOperation {
  const header = { revision: columns.revision[i] as number };
  const role = columns.role[i];
  const isUnanswered = role === Role.open || role === Role.none;
  // Not by spreading, which makes every operation an object of a shape of its own: a search would be compiled anew for each.
  const put = (input: EtcdRequest, output: EtcdResponse): EtcdOperation =>
    Object.assign(columns.common(i), {
      input,
      outcome: isUnanswered ? ({ status: 'unknown' } as const) : { status: 'ok' as const, output },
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

function shown(columns: Columns, i: number, key: ByteString, header: Header): RangeAnswer {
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
