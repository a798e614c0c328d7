/**
 * Finds a write that a client or a program has missed, because its watch began after the revision that it
 * knew. etcd has then kept its guarantees, but a cache is wrong.
 *
 *     revision     5       6       7
 *     writes     put a   put b   put c
 *     caller     list            watch ->        neither has `put b`
 */
import type { ClientRequest, SuccessResponse } from '../../../../core/api/rpcs.ts';
import type { ByteString } from '../../../../core/base/bytes.ts';
import { msg, type StructuredMessage } from '../../../base/message.ts';
import { inRange, isOneKey, revisionOf } from '../checkers/history/etcd_history.ts';
import {
  firstRevisionOf,
  nextRevisionOf,
  type OpenedWatch,
  type RecordedCall,
} from '../clients/call_history.ts';
import { type Account, describeChanges, describeKeys, Rank } from './account.ts';
import type { Past } from './past.ts';

/** A change of one key. */
interface Write {
  readonly revision: number;
  readonly key: ByteString;
  readonly isDelete: boolean;
  readonly text: string;
  /** The call that made it, if that is known. */
  readonly call?: RecordedCall;
}

/** A read of a watch's keys. */
interface List {
  readonly call: RecordedCall;
  readonly revision: number;
}

/**
 * Adds the last of these watches that has missed a write, with that write and the read before it. Returns
 * whether there is one. Unless `isCited`, a miss does not count if its caller has read the keys again since.
 */
export function followMissedWrite(
  account: Account,
  watches: readonly OpenedWatch[],
  isCited: boolean,
): boolean {
  const { past } = account;
  const writes = watches.length === 0 ? [] : writesOf(past);
  for (const watch of watches.toReversed()) {
    if (watch.responses.length === 0 || watch.event < 0) continue;
    const start = firstRevisionOf(watch);
    const lists = listsOf(past, watch);
    const list = lists.findLast(({ call }) => call.returnNs <= watch.callNs);
    const isRepaired = lists.some(
      ({ call, revision }) => call.returnNs > watch.callNs && revision >= start - 1,
    );
    const earlier = past.cluster.history.openedWatches.findLast(
      (each) => each.id > watch.id && each.responses.length > 0 && isAlike(each, watch),
    );
    if ((isRepaired && !isCited) || (list === undefined && earlier === undefined)) continue;
    // A list replaces what the caller knew, even if it is older.
    const isAfterList = list !== undefined && list.call.returnNs >= (earlier?.responses.at(-1)?.ns ?? 0);
    const known = isAfterList ? list.revision : nextRevisionOf(earlier as OpenedWatch) - 1;
    const missed = writes.filter(
      (each) => each.revision > known && each.revision < start && wants(watch, each),
    );
    // A later write of the same key would hide the miss.
    const write = missed.find((each) => writes.findLast(({ key }) => key === each.key) === each) ?? missed[0];
    if (write === undefined) continue;
    const fields = { client: watch.client, keys: keysOf(watch), start, known };
    if (isAfterList)
      addCall(
        account,
        list.call,
        msg('etcd-step/lists', 'the read of {keys} by {client} has revision {known}', fields),
      );
    else addWatch(account, earlier as OpenedWatch);
    const change = { write: write.text, revision: write.revision };
    const label = msg('etcd-step/writes-revision', 'revision {revision} is {write}', change);
    if (write.call !== undefined) addCall(account, write.call, label);
    else
      account.add(
        past.records('apply').find(({ replica }) => replica.revision === write.revision),
        Rank.pivot,
        label,
      );
    account.add(
      past.justAfter(watch.event),
      Rank.flaw,
      msg(
        'etcd-step/watch-misses',
        'the watch of {client} on {keys} starts at revision {start}, but {client} knows only revision {known}. It misses revision {revision} ({write})',
        { ...fields, ...change },
      ),
    );
    return true;
  }
  return false;
}

/** Adds the start of a watch, with the revisions that it has delivered. */
export function addWatch(account: Account, watch: OpenedWatch): void {
  if (watch.responses.length === 0 || watch.event < 0) return;
  const [start, revision] = [firstRevisionOf(watch), nextRevisionOf(watch) - 1];
  account.add(
    account.past.justAfter(watch.event),
    Rank.pivot,
    msg(
      'etcd-step/watch-delivers',
      'the watch of {client} on {keys} starts at revision {start}, and ends up at revision {revision}',
      { client: watch.client, keys: keysOf(watch), start, revision },
    ),
  );
}

/** Adds a workload's operation with a step at its return, or a step at the arrival of a program's call. */
function addCall(account: Account, call: RecordedCall, label: StructuredMessage): void {
  const { past } = account;
  const arrival = past.cluster.history.programCalls.find((each) => each.call === call)?.event;
  if (arrival === undefined) account.addOperation(call.id);
  const event = arrival ?? past.eventOf('return', call.id);
  // A watch may start at the same event.
  if (event >= 0) account.add({ ...past.placeOf(event), order: event + 1e-9 }, Rank.pivot, label);
}

const keysOf = ({ request }: OpenedWatch): string => describeKeys(request.key, request.range_end);

const isAlike = (a: OpenedWatch, b: OpenedWatch): boolean =>
  a.client === b.client &&
  a.request.key === b.request.key &&
  (a.request.range_end ?? '') === (b.request.range_end ?? '');

const wants = ({ request }: OpenedWatch, { key, isDelete }: Write): boolean =>
  inRange(key, request.key, request.range_end) &&
  request.filters?.includes(isDelete ? 'NODELETE' : 'NOPUT') !== true;

/** Returns the caller's reads of the watched keys, up to the violation. */
function listsOf({ cluster, violation }: Past, { client, request: watched }: OpenedWatch): List[] {
  return cluster.history.calls.flatMap((call) => {
    const { request, outcome } = call;
    if (call.client !== client || request.kind !== 'range' || outcome?.status !== 'ok') return [];
    const isOfKeys =
      (request.range.range_end ?? '') === (watched.range_end ?? '') &&
      inRange(request.range.key, watched.key, watched.range_end);
    const revision = request.range.revision || (revisionOf(outcome.response) ?? 0);
    return isOfKeys && call.returnNs <= violation.atNs ? { call, revision } : [];
  });
}

/**
 * Returns the changes in the order of their revisions. Upstream etcd has no journal, so there they come from
 * the calls that succeeded.
 */
function writesOf(past: Past): Write[] {
  const writes = new Map<string, Write>();
  const add = (
    revision: number,
    tombstone: boolean,
    kv: { key: ByteString; value?: ByteString },
    call?: RecordedCall,
  ): void => {
    const text = describeChanges([{ tombstone, kv: { key: kv.key, value: kv.value ?? ('' as ByteString) } }]);
    writes.set(`${revision} ${kv.key}`, {
      revision,
      key: kv.key,
      isDelete: tombstone,
      text,
      ...(call && { call }),
    });
  };
  for (const { replica, changes } of past.records('apply'))
    for (const { tombstone, kv } of changes) add(replica.revision, tombstone, kv);
  for (const call of past.cluster.history.calls) {
    if (call.outcome?.status !== 'ok') continue;
    const revision = revisionOf(call.outcome.response) ?? 0;
    const visit = (request: ClientRequest, response: SuccessResponse | undefined): void => {
      if (request.kind === 'put') add(revision, false, request.put, call);
      else if (request.kind === 'delete_range' && response?.kind === 'delete_range') {
        if (response.delete_range.deleted > 0 && isOneKey(request.delete_range.range_end))
          add(revision, true, request.delete_range, call);
      } else if (request.kind === 'txn' && response?.kind === 'txn')
        for (const [at, each] of request.txn[response.txn.succeeded ? 'success' : 'failure'].entries())
          visit(each, response.txn.responses[at]);
    };
    visit(call.request, call.outcome.response);
  }
  return [...writes.values()].sort((a, b) => a.revision - b.revision);
}
