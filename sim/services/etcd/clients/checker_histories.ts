/**
 * Converts a run's recorded calls into the two forms that checkers read:
 *
 * - `etcdHistoryOf` returns a history of the whole store.
 * - `registersOf` treats each key as a separate register. It covers only keys that are written by single-key
 *   operations alone.
 */
import { errors } from '../../../../core/api/errors.ts';
import { type ClientRequest, isRequestOp } from '../../../../core/api/rpcs.ts';
import { type ByteString, emptyByteString, fromText, toText } from '../../../../core/base/bytes.ts';
import { prefixRange } from '../../../../core/client/keys.ts';
import { authRefusalOf } from '../checkers/auth.ts';
import {
  type AuthInput,
  type AuthOperation,
  type EtcdHistory,
  type EtcdOperation,
  type EtcdRequest,
  type EtcdResponse,
  inRange,
  isLocalRead,
  type StoreError,
  storeErrors,
} from '../checkers/history/etcd_history.ts';
import type { Operation } from '../../../checkers/history/operation.ts';
import type { KvOperation } from '../../../checkers/history/registers.ts';
import { toKvOperation } from '../checkers/register_conversion.ts';
import type { RecordedCall, RecordedHistory } from './call_history.ts';

export function etcdHistoryOf(history: RecordedHistory): EtcdHistory {
  const { calls, watches } = history;
  return { operations: calls.map(operationOf), watches: [...watches], auth: authHistoryOf(history) };
}

function operationOf(call: RecordedCall): EtcdOperation {
  return operationWith(call, call.request, outcomeOf(call));
}

/** Returns a call as an operation with this request and outcome. */
export function operationWith<Input, Output>(
  call: Omit<RecordedCall, 'request'>,
  input: Input,
  outcome: Operation<Input, Output>['outcome'],
): Operation<Input, Output> {
  const isOpen = call.returnNs < 0;
  return {
    id: call.id,
    process: call.process,
    client: call.client,
    input,
    callNs: call.callNs,
    callSequence: call.callSequence,
    returnNs: isOpen ? null : call.returnNs,
    returnSequence: isOpen ? null : call.returnSequence,
    outcome,
  };
}

/** Returns the auth operations. If auth may have been enabled, the key operations are included. */
function authHistoryOf({ calls, authCalls }: RecordedHistory): AuthOperation[] {
  const mayBeOn = authCalls.some(
    ({ request, outcome }) => request.kind === 'auth_enable' && outcome?.status !== 'fail',
  );
  const all = mayBeOn
    ? [...authCalls, ...calls.filter(({ request }) => isRequestOp(request) && !isLocalRead(request))]
    : authCalls;
  return all
    .map((call) => {
      const request = call.request as AuthInput['request'];
      const { user } = call;
      const caller = user === null ? { user } : { user: user.name, password: user.password };
      return operationWith(call, { request, ...caller }, authOutcomeOf(call));
    })
    .sort((a, b) => a.callSequence - b.callSequence);
}

function authOutcomeOf({ request, outcome, user }: RecordedCall<ClientRequest>): AuthOperation['outcome'] {
  if (outcome === null || outcome.status === 'unknown') return { status: 'unknown' };
  if (outcome.status === 'ok') return { status: 'ok', output: outcome.response };
  const error = outcome.error === null ? null : authRefusalOf(outcome.message);
  // If the client's token refresh failed, the call was never sent. The error then comes from the authenticate
  // request and says nothing about this call.
  const isOfSignIn =
    request.kind !== 'authenticate' && (error === 'authFailed' || error === 'noPasswordUser');
  // A lagging member ignores a token until it has enabled auth. ../checkers/api knows which member that is.
  const isTokenIgnored = user !== null && error === 'userEmpty';
  return error === null || isOfSignIn || isTokenIgnored
    ? { status: 'fail' }
    : { status: 'ok', output: error };
}

/** The errors that reveal something about the store's state. */
const errorsOfStore: ReadonlyMap<string, StoreError> = new Map(
  storeErrors.map((name) => [errors[name].message, name]),
);

function outcomeOf({ request, outcome }: RecordedCall): EtcdOperation['outcome'] {
  if (outcome === null || outcome.status === 'unknown') return { status: 'unknown' };
  // The response has the same kind as the request.
  if (outcome.status === 'ok') return { status: 'ok', output: outcome.response as EtcdResponse };
  const error = outcome.error === null ? undefined : errorsOfStore.get(outcome.message);
  // A lagging member can reject a revision that was committed long ago, so this error reveals nothing about
  // the store.
  const isBehind = error === 'futureRevision' && isLocalRead(request);
  return error === undefined || isBehind
    ? { status: 'fail' }
    : { status: 'ok', output: { kind: 'error', error } };
}

/**
 * Returns the single-key operations, for checking each key as a separate register. A key is left out if
 * another kind of operation, such as a range delete or a multi-key txn, may have written it. So is a key
 * that a call in one of the history's gaps may have written, or that may have been imported.
 */
export function registersOf({ calls, gaps, freshPrefix }: RecordedHistory): KvOperation[] {
  const registers: KvOperation[] = [];
  const written = new Set<string>();
  const ranges: { readonly key: ByteString; readonly range_end?: ByteString }[] = [...gaps.keys()].map(
    (prefix) => prefixRange(prefix ?? emptyByteString),
  );
  /**
   * Collects the keys that a request may write, so that they are left out. A put with a lease also gets here,
   * because the lease's expiry can delete its key.
   */
  const addWrites = (request: EtcdRequest): void => {
    if (request.kind === 'put') written.add(toText(request.put.key));
    else if (request.kind === 'delete_range') ranges.push(request.delete_range);
    else if (request.kind === 'txn') [...request.txn.success, ...request.txn.failure].forEach(addWrites);
  };
  for (const call of calls) {
    const operation = operationOf(call);
    const register = toKvOperation(operation);
    if (register !== null) registers.push(call.isText ? withAbsentKey(register) : register);
    else if (operation.outcome.status !== 'fail') addWrites(call.request);
  }
  if (written.size + ranges.length === 0 && freshPrefix === '') return registers;
  return registers.filter(({ input: { key } }) => {
    if (!key.startsWith(freshPrefix)) return false;
    const bytes = fromText(key);
    return !written.has(key) && !ranges.some((each) => inRange(bytes, each.key, each.range_end));
  });
}

/** Sets `modRevision` to 0 in the output of a `get` that found no key. Returns other operations unchanged. */
function withAbsentKey(register: KvOperation): KvOperation {
  const { outcome } = register;
  if (outcome.status !== 'ok' || outcome.output.kind !== 'get' || outcome.output.value !== null)
    return register;
  return { ...register, outcome: { status: 'ok', output: { ...outcome.output, modRevision: 0 } } };
}
