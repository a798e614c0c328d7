/**
 * Explains the violation of a user's `check` or `always` that rests on etcd. The violation names no object,
 * so the objects come from what the property read:
 *
 *     logs(topic)              the call after which a client logged each line, and the keys of that call
 *     services.etcd.keys(p)    the keys with that prefix
 *     history(filter)          the operations and watches that the violation cites, and their keys
 *
 * etcd has kept its own guarantees, or else one of its checks would have failed. The account therefore shows
 * where it behaved as a client may not expect:
 *
 * - a watch starts after a write that its client has not read (missed_write.ts)
 * - a serializable read lacks a committed write
 * - a write overwrites another one that its client has not read
 * - a write takes effect although its client got no response
 * - a lease expires, or a new leader extends it
 */
import { type ByteString, toText } from '../../../../core/base/bytes.ts';
import { msg } from '../../../base/message.ts';
import type { ServiceAccount } from '../../../run/scenario/service.ts';
import type { Violation } from '../../../trace/violation.ts';
import {
  type EtcdRequest,
  type EtcdResponse,
  type LeaseId,
  noLease,
  type Pair,
  revisionOf,
} from '../checkers/history/etcd_history.ts';
import type { RecordedCall } from '../clients/call_history.ts';
import { Account, Rank, textOf } from './account.ts';
import { addElection } from './entry.ts';
import { followLease } from './lease.ts';
import { firingsOf } from './member.ts';
import { addWatch, followMissedWrite } from './missed_write.ts';
import { followLocalRead, touches } from './operation.ts';
import { type ExplainedCluster, Past } from './past.ts';
import { addApply, type Apply } from './replica.ts';

/** Two clients that each read and then write need this many operations. */
const operationsMax = 4;
const changesMax = 3;

type KeyFilter = (key: ByteString) => boolean;

/** Returns the account, or null if the property rests on no key or lease. `lines` are events of log lines. */
export function explainUserProperty(
  cluster: ExplainedCluster,
  violation: Violation,
  lines: readonly number[],
): ServiceAccount | null {
  const { recorder, logs } = cluster.clusterState.world;
  const reads = recorder?.failedReads.get(violation.id) ?? [];
  const prefixes = reads.flatMap((read) => ('keyPrefix' in read ? read.keyPrefix : []));
  const logged = lines.flatMap((line) => logs.lines.find(({ event }) => event === line) ?? []);
  const { operations, evidence } = violation;
  const { clients, clusterState, history } = cluster;
  const cited = history.openedWatches.filter(({ event }) => evidence.includes(event));
  const readsState = prefixes.length + operations.length + cited.length > 0;
  if (!readsState && logged.length === 0) return null;
  // Nothing that follows the last line can have changed the lines.
  const atNs = readsState ? violation.atNs : Math.max(...logged.map((line) => line.atNs));
  const account = new Account(new Past(cluster, { ...violation, atNs }));
  const watches = history.openedWatches.filter(
    ({ client, request, callNs }) =>
      callNs <= atNs &&
      (logged.some(({ machine }) => machine === client) ||
        prefixes.some((prefix) => toText(request.key).startsWith(prefix)) ||
        history.calls.some((call) => operations.includes(call.id) && call.client === client)),
  );
  if (followMissedWrite(account, cited, true) || followMissedWrite(account, watches, false))
    return account.finish(firingsOf(account.past), operationsMax);
  // The general rules explain what a program did.
  if (clients.length === 0 || clusterState.machines !== clusterState.world.sizes.machines) return null;
  const calls = history.calls.filter(({ returnNs }) => returnNs >= 0 && returnNs <= atNs);
  const lastCalls = logged.flatMap(
    (line) =>
      calls.findLast(({ client, returnNs }) => client === line.machine && returnNs <= line.atNs) ?? [],
  );
  lastCalls.push(...calls.filter(({ id }) => operations.includes(id)));
  const isRead: KeyFilter = (key) =>
    prefixes.some((prefix) => toText(key).startsWith(prefix)) ||
    lastCalls.some(({ request }) => touches(request, key));
  const changes = changesOf(account.past, isRead);

  const surprising =
    followStaleRead(account, lastCalls) ??
    followOverwrite(account, calls, isRead) ??
    followUnknownWrite(account, calls, changes) ??
    [];
  const shown = [...surprising, ...lastCalls];
  for (const { id } of shown) account.addOperation(id);
  const lease = leaseBehind(account.past, calls, shown, changes);
  if (lease !== undefined) followLeaseOfClient(account, lease);
  else if (surprising.length === 0) addLastChanges(account, changes);
  const lastWatch = watches.findLast(({ request }) => isRead(request.key));
  for (const watch of cited.length > 0 ? cited : [lastWatch ?? []].flat()) addWatch(account, watch);
  return account.hasPivot ? account.finish(firingsOf(account.past), operationsMax) : null;
}

/** Returns the first apply of each entry that has changed one of the keys. */
function changesOf(past: Past, isRead: KeyFilter): Apply[] {
  const seen = new Set<number>();
  return past
    .records('apply')
    .filter(({ changes }) => changes.some(({ kv }) => isRead(kv.key)))
    .filter(({ entry }) => seen.size < seen.add(entry.index).size);
}

function addLastChanges(account: Account, changes: readonly Apply[]): void {
  for (const apply of changes.slice(-changesMax)) {
    addApply(account, apply, Rank.pivot);
    account.addOperationOf(apply.entry.index);
  }
}

/** Adds the first of these calls that is a stale read, and returns it. */
function followStaleRead(account: Account, calls: readonly RecordedCall[]): RecordedCall[] | undefined {
  const stale = calls.find(({ id }) => followLocalRead(account, id));
  return stale && [stale];
}

// --- Overwrites

/** The keys that one request has read and written. */
interface Access {
  readonly read: readonly Pair[];
  readonly written: readonly ByteString[];
}

function accessOf(request: EtcdRequest, response: EtcdResponse | undefined): Access {
  if (request.kind === 'put') return { read: [], written: [request.put.key] };
  if (response?.kind === 'range') return { read: response.range.kvs, written: [] };
  if (request.kind !== 'txn' || response?.kind !== 'txn') return { read: [], written: [] };
  const { succeeded, responses } = response.txn;
  const parts = request.txn[succeeded ? 'success' : 'failure'].map((each, at) =>
    accessOf(each, responses[at]),
  );
  return { read: parts.flatMap(({ read }) => read), written: parts.flatMap(({ written }) => written) };
}

/** A call that has read or written a key, and the revision of the value that it read or wrote. */
interface KeyCall {
  readonly call: RecordedCall;
  readonly revision: number;
}

/** A write, with its client's read of the same key if that was the client's previous access to the key. */
interface Write extends KeyCall {
  readonly key: ByteString;
  readonly read: KeyCall | undefined;
}

/** Returns the acknowledged puts of the keys, in the order of their revisions. */
function writesOf(calls: readonly RecordedCall[], isRead: KeyFilter): Write[] {
  const lastReads = new Map<string, KeyCall>();
  const writes: Write[] = [];
  for (const call of calls) {
    if (call.outcome?.status !== 'ok') continue;
    const response = call.outcome.response as EtcdResponse;
    const { read, written } = accessOf(call.request, response);
    for (const key of written.filter(isRead)) {
      const slot = `${call.client} ${key}`;
      writes.push({ call, key, revision: revisionOf(response) ?? 0, read: lastReads.get(slot) });
      lastReads.delete(slot);
    }
    for (const { key, mod_revision: revision } of read)
      if (revision !== undefined && isRead(key)) lastReads.set(`${call.client} ${key}`, { call, revision });
  }
  return writes.sort((a, b) => a.revision - b.revision);
}

/** Adds the first write that replaces another client's value without having read it. Returns the calls. */
function followOverwrite(
  account: Account,
  calls: readonly RecordedCall[],
  isRead: KeyFilter,
): RecordedCall[] | undefined {
  const { past } = account;
  const lastWrites = new Map<ByteString, Write>();
  for (const write of writesOf(calls, isRead)) {
    const { call, key, read } = write;
    const other = lastWrites.get(key);
    lastWrites.set(key, write);
    if (read === undefined || other === undefined) continue;
    if (other.call.client === call.client || other.revision <= read.revision) continue;
    const fields = {
      key: textOf(key),
      read: read.revision,
      client: other.call.client,
      revision: other.revision,
    };
    account.add(
      past.justAfter(past.eventOf('return', call.id)),
      Rank.flaw,
      msg(
        'etcd-step/overwrites-unread',
        'has overwritten {key}: it read revision {read}, but {client} has written revision {revision} since',
        fields,
      ),
    );
    return [read.call, call, other.call, ...(other.read ? [other.read.call] : [])];
  }
  return undefined;
}

// --- Unknown outcomes

/** Adds the first write that took effect although its outcome is unknown, and its client's next write. */
function followUnknownWrite(
  account: Account,
  calls: readonly RecordedCall[],
  changes: readonly Apply[],
): RecordedCall[] | undefined {
  const byIndex = new Map(changes.map((apply) => [apply.entry.index, apply]));
  const applyOf = ({ id }: RecordedCall): Apply | undefined => {
    const entries = account.past.facts.pathOf(id).entries ?? [];
    const applied = entries.find(({ index, term }) => byIndex.get(index)?.entry.term === term);
    return applied && byIndex.get(applied.index);
  };
  const unknown = calls.find((call) => call.outcome?.status === 'unknown' && applyOf(call) !== undefined);
  if (unknown === undefined) return undefined;
  const next = calls.find(
    (call) => call.client === unknown.client && call.id > unknown.id && applyOf(call) !== undefined,
  );
  const shown = next === undefined ? [unknown] : [unknown, next];
  for (const call of shown) addApply(account, applyOf(call) as Apply, Rank.pivot);
  return shown;
}

// --- Leases

/**
 * Returns the lease to follow: one that the client of a shown call was last granted, or that one of the keys
 * was attached to. One that has expired comes first.
 */
function leaseBehind(
  past: Past,
  calls: readonly RecordedCall[],
  shown: readonly RecordedCall[],
  changes: readonly Apply[],
): LeaseId | undefined {
  const grantedBy = ({ outcome }: RecordedCall): LeaseId | undefined =>
    outcome?.status === 'ok' && outcome.response.kind === 'lease_grant'
      ? outcome.response.lease_grant.ID
      : undefined;
  const grants = calls.filter((call) => grantedBy(call) !== undefined);
  const held = shown.flatMap(
    ({ id, client }) => grants.findLast((each) => each.client === client && each.id <= id) ?? [],
  );
  const attached = changes.flatMap((apply) => apply.changes).findLast(({ kv }) => kv.lease !== noLease);
  const leases = [...held.map(grantedBy), attached?.kv.lease].filter((lease) => lease !== undefined);
  return leases.find((lease) => expiryOf(past, lease) !== undefined) ?? leases[0];
}

/** Returns the cluster's report that a lease has expired. */
function expiryOf({ cluster, end }: Past, lease: LeaseId) {
  const reports = cluster.clusterState.world.recorder?.serviceEvents ?? [];
  return reports.find(({ label, order }) => order <= end && label.fields['lease'] === `${lease}`);
}

/** Adds the life of a lease, with the last election that has restarted its timer, and its expiry. */
function followLeaseOfClient(account: Account, lease: LeaseId): void {
  const { past } = account;
  followLease(account, lease);
  const promotion = past
    .records('leaseTimer')
    .findLast((each) => each.lease === lease && each.reason === 'promotion');
  const elected = past.elections.findLast((event) => event < (promotion?.order ?? 0));
  if (elected !== undefined) addElection(account, elected);
  const expiry = expiryOf(past, lease);
  if (expiry !== undefined) account.add(expiry, Rank.pivot, expiry.label);
}
