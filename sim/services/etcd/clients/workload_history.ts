/**
 * The calls of the workload's clients, as a scenario's `model` and `history()` get them. A get, a put, a
 * delete and a compare-and-swap have a form of their own, whichever method made them. Any other call has the
 * request and the response of `client.etcd.call`. All keys and values are text.
 */
import type {
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from '../../../../core/api/kv.ts';
import { type ClientRequest, isRequestOp, type SuccessResponse } from '../../../../core/api/rpcs.ts';
import type { WatchCreateRequest, WatchEvent } from '../../../../core/api/watch.ts';
import { isReadOnly } from '../../../../core/client/calls.ts';
import type { Operation } from '../../../checkers/history/operation.ts';
import type { Expected } from '../../../checkers/history/registers.ts';
import type { HistoryEntry } from '../../../run/scenario/history_entry.ts';
import type { OperationDetails } from '../../../run/workload/clients.ts';
import { isOneKey, revisionOf } from '../checkers/history/etcd_history.ts';
import { swapInput } from '../checkers/register_conversion.ts';
import { decoded } from '../workload/text_client.ts';
import type { CallHistory, WorkloadCall } from './call_history.ts';
import { operationWith } from './checker_histories.ts';

/** The kinds of `ClientRequest` that `EtcdInput` and `EtcdOutput` have in a form of their own. */
export type KeyRequestKind = 'range' | 'put' | 'delete_range';

/** A request of an etcd workload. A field of etcd's API, such as `lease`, is present only if it is set. */
export type EtcdInput =
  | ({ readonly kind: 'get'; readonly key: string } & Omit<RangeRequest, 'key'>)
  | ({ readonly kind: 'put'; readonly key: string; readonly value: string } & Omit<
      PutRequest,
      'key' | 'value'
    >)
  | ({ readonly kind: 'delete'; readonly key: string } & Omit<DeleteRangeRequest, 'key'>)
  | {
      readonly kind: 'compareAndSwap';
      readonly key: string;
      readonly expected: Expected;
      readonly value: string;
      readonly txn: TxnRequest;
    }
  | Exclude<ClientRequest, { readonly kind: KeyRequestKind }>;

/**
 * The response to the `EtcdInput` of the same kind. `revision` is the store's. The `value` of a get is that
 * of its first key, or null if it found none. A get with `range_end` or `count_only` also has `kvs` and
 * `count`.
 */
export type EtcdOutput =
  | ({
      readonly kind: 'get';
      readonly value: string | null;
      readonly modRevision?: number;
      readonly version?: number;
      readonly revision: number;
    } & Partial<Omit<RangeResponse, 'header'>>)
  | ({ readonly kind: 'put'; readonly revision: number } & Omit<PutResponse, 'header'>)
  | ({ readonly kind: 'delete'; readonly deleted: number; readonly revision: number } & Partial<
      Pick<DeleteRangeResponse, 'prev_kvs'>
    >)
  | {
      readonly kind: 'compareAndSwap';
      readonly succeeded: boolean;
      readonly revision: number;
      readonly txn: TxnResponse;
    }
  | Exclude<SuccessResponse, { readonly kind: KeyRequestKind }>;

/** The request of a watch. A field of etcd's API, such as `start_revision`, is present only if it is set. */
export interface WatchInput extends Omit<WatchCreateRequest, 'watch_id'> {
  /** Always `watch`. */
  readonly kind: 'watch';
}

/** The changes that an established watch has delivered so far. */
export interface WatchOutput {
  /** Always `watch`. */
  readonly kind: 'watch';
  /** The first revision that it covers: its `start_revision`, or else the one after its creation. */
  readonly startRevision: number;
  /** The revision up to which it has delivered every change. */
  readonly revision: number;
  /** Its events in order, as `watch.next` returns them. */
  readonly events: readonly WatchEvent[];
  /** Set if a compaction to this revision has ended it. */
  readonly compactRevision?: number;
}

/** A call to etcd, or a watch. Its `kind` decides the types of its request and its response. */
export type EtcdHistoryEntry =
  | {
      [Kind in EtcdInput['kind']]: HistoryEntry<
        Extract<EtcdInput, { readonly kind: Kind }>,
        Extract<EtcdOutput, { readonly kind: Kind }>,
        Kind
      >;
    }[EtcdInput['kind']]
  | HistoryEntry<WatchInput, WatchOutput, 'watch'>;

/** Converts a cluster's calls on demand, and each one that has ended only once. */
export class WorkloadHistory {
  private readonly calls: readonly WorkloadCall[];
  private readonly operations: Operation<EtcdInput, EtcdOutput>[] = [];
  private readonly pending = new Set<number>();

  constructor({ workloadCalls }: CallHistory) {
    this.calls = workloadCalls;
  }

  /** See `ClientPool.history`. */
  list(): readonly Operation<EtcdInput, EtcdOutput>[] {
    const { calls, operations, pending } = this;
    for (let position = operations.length; position < calls.length; position++) pending.add(position);
    for (const position of pending) {
      const { call } = calls[position] as WorkloadCall;
      const input = operations[position]?.input ?? inputOf(call.request);
      const { outcome, isText } = call;
      operations[position] = operationWith(
        call,
        input,
        outcome?.status === 'ok'
          ? { status: 'ok', output: outputOf(input, outcome.response, isText) }
          : { status: outcome?.status ?? 'unknown' },
      );
      if (outcome !== null) pending.delete(position);
    }
    return operations;
  }

  /** See `ClientPool.detailsAt`. */
  detailsAt(position: number): OperationDetails {
    const { call, phase, origin, server } = this.calls[position] as WorkloadCall;
    const { request, outcome } = call;
    const { input } = this.operations[position] as Operation<EtcdInput, EtcdOutput>;
    return {
      server,
      phase,
      origin,
      kinds: kindsOf(request, input),
      ...(outcome !== null && outcome.status !== 'ok' && { error: outcome.message }),
    };
  }
}

/** Returns the kinds by which a filter selects a request, with that of its `input` first. */
export function kindsOf(request: ClientRequest, { kind }: EtcdInput): string[] {
  // Only operations on keys are reads or writes. A lease renewal needs no log, and could hide an outage.
  const access = isRequestOp(request) ? [isReadOnly(request) ? 'read' : 'write'] : [];
  return [kind, ...(kind === 'compareAndSwap' ? ['txn'] : []), ...access];
}

/** Returns the fields that do not have protobuf's default value. */
export function setFieldsOf<Fields extends object>(fields: Fields): Partial<Fields> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => Boolean(value))) as Partial<Fields>;
}

/** A compare-and-swap is also selected as a txn, so it has that field too. Messages leave it out. */
function withTxn<Fields extends object, Txn>(fields: Fields, txn: Txn): Fields & { readonly txn: Txn } {
  return Object.defineProperty(fields, 'txn', { value: txn }) as Fields & { readonly txn: Txn };
}

/** Converts a request to its form in the history. */
export function inputOf(sent: ClientRequest): EtcdInput {
  const request = decoded(sent);
  if (request.kind === 'range') {
    const { key, ...options } = request.range;
    return { kind: 'get', key, ...setFieldsOf(options) };
  }
  if (request.kind === 'put') {
    const { key, value = '', ...options } = request.put;
    return { kind: 'put', key, value, ...setFieldsOf(options) };
  }
  if (request.kind === 'delete_range') {
    const { key, ...options } = request.delete_range;
    return { kind: 'delete', key, ...setFieldsOf(options) };
  }
  if (request.kind !== 'txn') return request;
  const swap = swapInput(request.txn, (text) => text);
  return swap === null ? request : withTxn(swap, request.txn);
}

/** Converts the response to `input` to its form in the history. */
export function outputOf(input: EtcdInput, received: SuccessResponse, isText: boolean): EtcdOutput {
  const response = decoded(received);
  const revision = revisionOf(response) ?? 0;
  if (response.kind === 'range') {
    const { kvs, count, more } = response.range;
    const [pair] = kvs;
    const found =
      pair === undefined
        ? { value: null, ...(isText && { modRevision: 0 }) }
        : { value: pair.value, modRevision: pair.mod_revision, version: pair.version };
    const isList = input.kind === 'get' && (!isOneKey(input.range_end) || input.count_only === true);
    return { kind: 'get', ...found, revision, ...(isList && { kvs, count, more }) };
  }
  if (response.kind === 'put') {
    const { prev_kv } = response.put;
    return { kind: 'put', revision, ...(prev_kv && { prev_kv }) };
  }
  if (response.kind === 'delete_range') {
    const { deleted, prev_kvs } = response.delete_range;
    return { kind: 'delete', deleted, revision, ...('prev_kv' in input && { prev_kvs }) };
  }
  if (response.kind !== 'txn' || input.kind !== 'compareAndSwap') return response;
  return withTxn({ kind: input.kind, succeeded: response.txn.succeeded, revision }, response.txn);
}
