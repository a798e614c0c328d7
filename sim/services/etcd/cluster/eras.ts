/**
 * Splits a run's history at its restores. An era is the life of one cluster, from the start of the run or
 * from a restore until the next restore. The checkers get one history for each era: its own calls, after
 * those of earlier eras whose effects its backup contains.
 *
 *     era 0    put a (revision 2)   save   put b (3)
 *     era 1    put a (2)                               restore   put c (3)       put b is lost
 *
 * A backup is also recorded as a read of all keys. The store's checker therefore compares it with the calls
 * before it, and with those after the restore. A call with an unknown outcome belongs to all later eras too.
 */
import type { ResponseOp } from '../../../../core/api/kv.ts';
import {
  type ClientRequest,
  isAuthRequest,
  isRequestOp,
  type SuccessResponse,
} from '../../../../core/api/rpcs.ts';
import { toText } from '../../../../core/base/bytes.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import type { ClusterRestore } from '../../../trace/run_info.ts';
import { type ApiRequest, type Exchange, hasSucceeded, mayTakeEffect } from '../checkers/api/exchanges.ts';
import { isLocalRead, revisionOf } from '../checkers/history/etcd_history.ts';
import {
  nextRevisionOf,
  type RecordedCall,
  type RecordedHistory,
  type RecordedWatch,
} from '../clients/call_history.ts';
import type { CommittedEntry } from '../state/cluster_state.ts';
import type { StoreContents } from './offline.ts';

/** A saved snapshot, or the data directory from which a new cluster is forced. */
export interface Backup extends StoreContents {
  readonly era: Era;
  readonly atNs: number;
}

/** A point of a run, by the event counters of the call history and of the exchange log. */
type Position = Readonly<Record<'calls' | 'exchanges', number>>;

/** The life of one cluster. */
export interface Era {
  /** Null for the first era. */
  readonly backup: Backup | null;
  readonly bumpRevision: number;
  /** The machines that it starts with. */
  readonly founders: readonly number[];
  /** The index of its first log entry that is not from the backup. */
  readonly firstIndex: number;
  readonly startNs: number;
  readonly start: Position;
  /** Set by the next restore, with the facts that the restore resets. */
  end?: Position & { readonly log: readonly CommittedEntry[] };
}

/** Whether an era has the effect of a successful request. */
type Fate = 'kept' | 'lost' | 'unknown';

/** A successful call or exchange, which ended at the event `end` of `counter`. */
interface Success {
  readonly request: ApiRequest;
  readonly response: SuccessResponse;
  readonly callNs: number;
  readonly counter: keyof Position;
  readonly end: number;
}

function fateIn({ start, end, backup }: Era, success: Success): Fate {
  if (success.end > (end?.[success.counter] ?? Infinity)) return 'lost';
  if (backup === null || success.end > start[success.counter]) return 'kept';
  const fates = [fateIn(backup.era, success), fateInBackup(backup, success)];
  return fates.includes('lost') ? 'lost' : fates.includes('unknown') ? 'unknown' : 'kept';
}

function fateInBackup(backup: Backup, { request, response, callNs }: Success): Fate {
  if (callNs > backup.atNs) return 'lost';
  if (request.kind === 'compact') return request.compact.revision <= backup.compactRevision ? 'kept' : 'lost';
  const revision = revisionOf(response) ?? Infinity;
  // Its header can have a later revision than its entry.
  if (request.kind === 'alarm') return revision < backup.revision ? 'kept' : 'unknown';
  const isOfLease = request.kind === 'lease_grant' || request.kind === 'lease_revoke';
  const isStored = isOfLease || isRequestOp(request) || isAuthRequest(request);
  if (!isStored || revision > backup.revision) return 'lost';
  if (revision < backup.revision) return 'kept';
  // Several entries can have the backup's revision, and the backup may lie between any two of them.
  if (response.kind === 'lease_grant') return backup.leases.has(response.lease_grant.ID) ? 'kept' : 'lost';
  if (!isRequestOp(request)) return 'unknown';
  return isLocalRead(request) || writtenKeys(request, response).length > 0 ? 'kept' : 'lost';
}

/** Returns the keys that a request has changed. A deleted range counts as its first key. */
function writtenKeys(request: ApiRequest, response: SuccessResponse | ResponseOp | undefined): string[] {
  if (request.kind === 'put') return [toText(request.put.key)];
  if (request.kind === 'delete_range' && response?.kind === 'delete_range')
    return response.delete_range.deleted > 0 ? [toText(request.delete_range.key)] : [];
  if (request.kind !== 'txn' || response?.kind !== 'txn') return [];
  const branch = response.txn.succeeded ? request.txn.success : request.txn.failure;
  return branch.flatMap((each, at) => writtenKeys(each, response.txn.responses[at]));
}

const isOnlyEra = ({ backup, end }: Era): boolean => backup === null && end === undefined;

/** Returns the calls and watches of an era. */
export function historyIn(era: Era, history: RecordedHistory): RecordedHistory {
  if (isOnlyEra(era)) return history;
  return {
    gaps: history.gaps,
    freshPrefix: history.freshPrefix,
    calls: callsIn(era, history.calls),
    authCalls: callsIn(era, history.authCalls),
    watches: history.watches.flatMap((watch) => watchIn(era, watch) ?? []),
  };
}

function callsIn<Call extends RecordedCall<ClientRequest>>(era: Era, calls: readonly Call[]): Call[] {
  const eraEnd = era.end?.calls ?? Infinity;
  return calls.flatMap((call) => {
    const { request, outcome, callNs, callSequence, returnSequence: end } = call;
    if (callSequence > eraEnd) return [];
    const pending = { ...call, outcome: null, returnNs: -1, returnSequence: -1 };
    if (end > eraEnd) return pending;
    if (end > era.start.calls || outcome === null || outcome.status === 'unknown') return call;
    if (outcome.status !== 'ok') return [];
    const fate = fateIn(era, { request, response: outcome.response, callNs, counter: 'calls', end });
    return { kept: [call], lost: [], unknown: [pending] }[fate];
  });
}

/** A watch that outlives a restore counts as a new one, from the revision at which its client resumes it. */
function watchIn({ start, end }: Era, watch: RecordedWatch): RecordedWatch | null {
  const untilEnd = watch.responses.filter(({ sequence }) => sequence < (end?.calls ?? Infinity));
  const earlier = untilEnd.filter(({ sequence }) => sequence < start.calls);
  if (earlier.length === untilEnd.length) return null;
  const request = { ...watch.request, start_revision: nextRevisionOf({ ...watch, responses: earlier }) };
  return { ...watch, request, responses: untilEnd.slice(earlier.length) };
}

/** Returns the exchanges of an era. An earlier one that has left no effect counts as never received. */
export function exchangesIn(era: Era, all: readonly Exchange[]): readonly Exchange[] {
  if (isOnlyEra(era)) return all;
  const [eraStart, eraEnd] = [era.start.exchanges, era.end?.exchanges ?? Infinity];
  return all.flatMap((exchange) => {
    const { start, end } = exchange;
    if (start > eraEnd) return [];
    if (start > eraStart && end <= eraEnd) return exchange;
    const pending = { ...exchange, response: undefined, end: Infinity, returnNs: Infinity };
    const lost = { ...exchange, response: null };
    if (!mayTakeEffect(exchange)) return lost;
    if (end > eraStart || !hasSucceeded(exchange)) return pending;
    const response = exchange.response as SuccessResponse;
    return { kept: exchange, lost, unknown: pending }[
      fateIn(era, { ...exchange, response, counter: 'exchanges' })
    ];
  });
}

/** Returns the entries that led to an era's state at `lastIndex`. `current` is the running cluster's log. */
export function logOf(era: Era, current: readonly CommittedEntry[], lastIndex = Infinity): CommittedEntry[] {
  const { backup, firstIndex, end } = era;
  const inherited = backup === null ? [] : logOf(backup.era, current, backup.index);
  return inherited.concat((end?.log ?? current).slice(firstIndex, lastIndex + 1));
}

/** Returns the acknowledged changes of keys and leases that one era has, and the next one lacks. */
export function lostWrites(
  before: Era,
  after: Era,
  calls: readonly RecordedCall[],
): ClusterRestore['lostWrites'] {
  const kept = new Set(callsIn(after, calls).map(({ id }) => id));
  return callsIn(before, calls).flatMap(({ id, client, request, outcome, returnNs }) => {
    if (outcome?.status !== 'ok' || kept.has(id)) return [];
    const keys = writtenKeys(request, outcome.response);
    if (keys.length === 0 && request.kind !== 'lease_grant' && request.kind !== 'lease_revoke') return [];
    const revision = revisionOf(outcome.response) ?? 0;
    return { operation: id, client, request: request.kind, keys, revision, atMs: returnNs / nsPerMs };
  });
}
