/**
 * Formats responses so that equivalent ones compare equal. Ids become names, TTLs are approximate, and tokens
 * are only present or absent.
 */
import type { LeaseTimeToLiveResponse } from '../../../core/api/lease.ts';
import type { StatusResponse } from '../../../core/api/maintenance.ts';
import type { ClientRequest, ClientResponse } from '../../../core/api/rpcs.ts';
import type { WatchResponse } from '../../../core/api/watch.ts';
import { compareStrings } from '../../../core/base/bytes.ts';
import type { Names } from './names.ts';
import { describeValue } from './steps.ts';

/**
 * An upper bound on the duration of a sequence of steps. A lease's remaining TTL may be this much below its
 * granted TTL.
 */
const slackSeconds = 15;

export function normalised(request: ClientRequest, response: ClientResponse, names: Names): string {
  if (response.kind === 'error') return `error ${response.code}: ${response.message}`;
  const body = (response as unknown as Readonly<Record<string, unknown>>)[response.kind];
  return describeValue(plain(maskNondeterminism(request, response, names) ?? body, names));
}

/** The response with its nondeterministic parts masked, or null if it has none. */
function maskNondeterminism(request: ClientRequest, response: ClientResponse, names: Names): unknown {
  switch (response.kind) {
    case 'authenticate':
      return { ...response.authenticate, token: response.authenticate.token === '' ? 'none' : 'a token' };
    case 'lease_time_to_live':
      return withoutTime(response.lease_time_to_live);
    case 'lease_leases': {
      // Leases are listed in expiry order, which can differ between the two sides.
      const { leases } = response.lease_leases;
      return { ...response.lease_leases, leases: { unordered: leases } };
    }
    case 'alarm':
      return { ...response.alarm, alarms: { unordered: response.alarm.alarms } };
    case 'hash_kv': {
      // The hash is not comparable if the store holds generated lease ids, or if a compaction may still be
      // deleting in the background. At a revision without keys, etcd also hashes entries that compaction has
      // not deleted yet.
      const isNondeterministic = names.holdsChosenIds || names.removesInBackground;
      return isNondeterministic ? { ...response.hash_kv, hash: 'one of several' } : null;
    }
    case 'status':
      return withoutSizes(response.status);
    case 'member_list':
      return { ...response.member_list, members: { unordered: response.member_list.members } };
    case 'member_add':
      return { ...response.member_add, members: { unordered: response.member_add.members } };
    case 'member_remove':
      return { ...response.member_remove, members: { unordered: response.member_remove.members } };
    case 'member_update':
      return { ...response.member_update, members: { unordered: response.member_update.members } };
    case 'member_promote':
      return { ...response.member_promote, members: { unordered: response.member_promote.members } };
    default:
      return request.kind === response.kind ? null : { responseTo: request.kind, is: response };
  }
}

function withoutTime(body: LeaseTimeToLiveResponse): unknown {
  const { TTL, grantedTTL } = body;
  const fresh = TTL >= 0 && TTL <= grantedTTL && TTL >= grantedTTL - slackSeconds;
  const keys = { unordered: body.keys };
  return fresh ? { ...body, keys, TTL: 'about grantedTTL' } : { ...body, keys };
}

function withoutSizes({ header, leader, errors, isLearner, ...rest }: StatusResponse): unknown {
  const { dbSize, dbSizeInUse, raftIndex, raftAppliedIndex } = rest;
  return {
    header,
    leader,
    errors: { unordered: errors },
    isLearner,
    sizesMakeSense: dbSizeInUse > 0 && dbSizeInUse <= dbSize,
    // The commit index advances before an entry is applied.
    appliedIsCommitted: raftAppliedIndex > 0 && raftAppliedIndex <= raftIndex,
  };
}

/** Reduces headers to their revision, replaces ids with names and sorts `{ unordered }` lists. */
function plain(value: unknown, names: Names): unknown {
  if (typeof value === 'bigint') return names.nameOf(value);
  if (Array.isArray(value)) return value.map((element: unknown) => plain(element, names));
  if (typeof value !== 'object' || value === null) return value;
  if ('unordered' in value) {
    const elements = (value.unordered as readonly unknown[]).map((element) => plain(element, names));
    return elements.toSorted((a, b) => compareStrings(describeValue(a), describeValue(b)));
  }
  const parts = Object.entries(value).map(([name, part]) => {
    if (name !== 'header') return [name, plain(part, names)] as const;
    return [name, { revision: (part as { readonly revision: number }).revision }] as const;
  });
  return Object.fromEntries(parts);
}

/**
 * Formats a watch stream's output, one line per event or other response. How events are batched into
 * responses is not compared.
 */
export function watchLines(received: readonly WatchResponse[], names: Names): string[] {
  return received.flatMap((response) => {
    const { watch_id, events, created, canceled, compact_revision, cancel_reason, header } = response;
    if (events.length > 0) {
      return events.map((event) => `watcher ${watch_id}: ${describeValue(plain(event, names))}`);
    }
    const what = created || canceled ? { created, canceled, compact_revision, cancel_reason } : 'progress';
    return [`watcher ${watch_id}: ${describeValue(what)} at revision ${header.revision}`];
  });
}
