/**
 * Collects the known changes of a v2 store from responses and watch events, and uses them to resolve unknown
 * outcomes.
 *
 * An event at an index that no response claims comes from an operation without a response, or from an expiry.
 * If only one operation can have caused it, that operation's outcome becomes known, which leaves fewer orders
 * for the linearizability check to try:
 *
 *     client 1    set(/a, "1"): no response
 *     a watcher   received set(/a, "1") of index 7      <- so the set took effect, at index 7
 *
 * If no operation can have caused the event, it is a violation.
 */
import { lowerBound } from '../../../../../core/base/binary_search.ts';
import { nsPerSecond } from '../../../../../core/limits.ts';
import type { TimeText } from '../../../../checkers/linearizability/report.ts';
import {
  cleanPath,
  nameInOrder,
  type V2Action,
  type V2NodeView,
  type V2Operation,
  type V2Watch,
  type V2WatchEvent,
  type WatchedEvent,
} from './operation.ts';
import { msg, type StructuredMessage, type PendingMessage } from '../../../../base/message.ts';
import type { Property } from '../../../../trace/violation.ts';

interface ResolvedHistory {
  /** The operations, updated with what the events reveal. */
  readonly operations: readonly V2Operation[];
  /** Expiry events, keyed by the id of the operation that set the node's TTL. */
  readonly expired: ReadonlyMap<number, WatchedEvent>;
  readonly violations: readonly V2WatchViolation[];
}

export function settle(
  operations: readonly V2Operation[],
  changes: KnownChanges,
  time: TimeText,
): ResolvedHistory {
  const violations: V2WatchViolation[] = [];
  const owners = resolve(operations, changes, violations, time);
  const expired = new Map<number, WatchedEvent>();
  const ttls = ttlsOf(operations, changes, owners);
  for (const change of changes.all) {
    if (change.action !== 'expire' || change.watched === null) continue;
    const found = expiry(change, change.watched, ttls, changes, owners, time);
    if (found === null) continue;
    if ('guarantee' in found) violations.push(found);
    else expired.set(found.id, change.watched);
  }
  const byOperation = new Map([...owners].map(([index, { id }]) => [id, changes.at(index) as KnownChange]));
  return {
    operations: operations.map((operation) => withEvidence(operation, byOperation, changes)),
    expired,
    violations,
  };
}

// --- Attributing watch events to operations without a response

/**
 * For each store index that only a watch event reports, finds the operations without a response that can have
 * caused it. Returns the indexes that have exactly one such operation, mapped to that operation.
 */
function resolve(
  operations: readonly V2Operation[],
  changes: KnownChanges,
  violations: V2WatchViolation[],
  time: TimeText,
): Map<number, V2Operation> {
  const lost = operations.filter(
    ({ input, outcome }) => outcome.status === 'unknown' && input.kind !== 'get',
  );
  const owners = new Map<number, V2Operation>();
  const taken = new Set<number>();
  let open = changes.all.flatMap(({ action, operation, watched }) => {
    if (operation !== null || watched === null || action === 'expire') return [];
    return [{ watched, possible: lost.filter((each) => couldBe(each, watched)) }];
  });
  // An operation assigned to one event is no longer a candidate for the others.
  for (let isNew = true; isNew;) {
    isNew = false;
    for (const each of open) each.possible = each.possible.filter(({ id }) => !taken.has(id));
    for (const { watched, possible } of open) {
      const [only] = possible;
      if (possible.length !== 1 || only === undefined || taken.has(only.id)) continue;
      owners.set(watched.event.index, only);
      taken.add(only.id);
      isNew = true;
    }
    open = open.filter(({ watched }) => !owners.has(watched.event.index));
  }
  for (const { watched, possible } of open) {
    if (possible.length > 0) continue;
    violations.push(
      violation('truthful', watched, time, (context) =>
        msg(
          'v2/unrequested-change',
          'watch of {client} on {key}: it received {event}, which no client requested, at {time}',
          context,
        ),
      ),
    );
  }
  return owners;
}

function couldBe({ input, callNs }: V2Operation, { event }: WatchedEvent): boolean {
  const { kind, key, value = '', dir } = input;
  if (kind === 'get' || kind === 'expire' || kind === 'refresh' || actionOf(kind) !== event.action)
    return false;
  if (callNs > event.atNs) return false;
  const path = kind === 'createInOrder' ? `${key}/${nameInOrder(event.index)}` : key;
  if (cleanPath(event.node.key) !== cleanPath(path)) return false;
  const { prevValue, prevIndex } = input;
  const before = event.prevNode;
  if (prevValue !== undefined && (before?.value ?? prevValue) !== prevValue) return false;
  if (prevIndex !== undefined && (before?.modifiedIndex ?? prevIndex) !== prevIndex) return false;
  if (kind === 'delete' || kind === 'compareAndDelete') return true;
  return dir === true || event.node.value === undefined || event.node.value === value;
}

function withEvidence(
  operation: V2Operation,
  byOperation: ReadonlyMap<number, KnownChange>,
  changes: KnownChanges,
): V2Operation {
  const change = byOperation.get(operation.id);
  if (change !== undefined && change.watched !== null) {
    const { node, prevNode, atNs } = change.watched.event;
    const output = { error: null, node: toResponseNode(node), prevNode: prevNode ?? null };
    return { ...operation, returnNs: atNs, returnSequence: 1, outcome: { status: 'ok', output } };
  }
  const { outcome } = operation;
  if (outcome.status !== 'ok' || outcome.output.error !== null) return operation;
  const index = outcome.output.node?.modifiedIndex;
  const own = index === undefined ? null : changes.at(index);
  const event = own?.operation === operation ? (own.watched?.event ?? null) : null;
  if (event === null) return operation;
  const output = { ...outcome.output, prevNode: outcome.output.prevNode ?? event.prevNode ?? null };
  // If the watch event arrived before the response, use the event's time as the return time, because the
  // operation had taken effect by then.
  const isSooner =
    operation.returnNs !== null && event.atNs < operation.returnNs && event.atNs >= operation.callNs;
  return { ...operation, ...(isSooner ? { returnNs: event.atNs } : {}), outcome: { status: 'ok', output } };
}

function toResponseNode({ key, value, dir, createdIndex, modifiedIndex }: V2NodeView): V2NodeView {
  return {
    ...(key === undefined ? {} : { key }),
    ...(value === undefined ? {} : { value }),
    ...(dir === undefined ? {} : { dir }),
    ...(createdIndex === undefined ? {} : { createdIndex }),
    ...(modifiedIndex === undefined ? {} : { modifiedIndex }),
  };
}

// --- Checking expiry events

/** The earliest time at which the TTL that an operation sets can elapse. */
function endNs({ callNs, input: { ttl } }: V2Operation): number {
  return ttl === undefined ? Infinity : callNs + ttl * nsPerSecond;
}

interface Ttls {
  /** By path: the earliest time at which any TTL of that node can elapse. */
  readonly firstEndNs: ReadonlyMap<string, number>;
  /** Whether a createInOrder got no response, so that it may have made a node of any name. */
  readonly hasNameless: boolean;
}

function ttlsOf(
  operations: readonly V2Operation[],
  changes: KnownChanges,
  owners: ReadonlyMap<number, V2Operation>,
): Ttls {
  const firstEndNs = new Map<string, number>();
  for (const operation of operations) {
    if (operation.outcome.status === 'fail' || operation.input.ttl === undefined) continue;
    const key = madeKey(operation, changes, owners);
    if (key !== null) firstEndNs.set(key, Math.min(firstEndNs.get(key) ?? Infinity, endNs(operation)));
  }
  const hasNameless = operations.some(
    ({ input, outcome }) => input.kind === 'createInOrder' && outcome.status === 'unknown',
  );
  return { firstEndNs, hasNameless };
}

/**
 * Checks an expiry event. Returns a violation if the node had no TTL or expired too early. Otherwise returns
 * the operation that set the TTL, or null if that operation is unknown.
 */
function expiry(
  change: KnownChange,
  watched: WatchedEvent,
  { firstEndNs, hasNameless }: Ttls,
  changes: KnownChanges,
  owners: ReadonlyMap<number, V2Operation>,
  time: TimeText,
): V2Operation | V2WatchViolation | null {
  const { prevNode } = watched.event;
  // The modified index identifies the operation that set the TTL. That does not work for a directory, which
  // keeps its index when its TTL changes.
  const index = prevNode?.dir === true ? undefined : prevNode?.modifiedIndex;
  const giver = index === undefined ? undefined : (changes.at(index)?.operation ?? owners.get(index));
  if (giver === undefined) {
    if ((firstEndNs.get(change.key) ?? Infinity) <= watched.event.atNs || hasNameless) return null;
    return violation('expiry', watched, time, (context) =>
      msg(
        'v2/unexpected-expiry',
        'watch of {client} on {key}: it received {event}, but no client gave it a time to live that had elapsed, at {time}',
        context,
      ),
    );
  }
  if (giver.input.ttl === undefined) {
    return violation('expiry', watched, time, (context) =>
      msg(
        'v2/expiry-without-ttl',
        'watch of {client} on {key}: it received {event}, but the node written at index {index} has no time to live, at {time}',
        { ...context, index: index ?? null },
      ),
    );
  }
  if (endNs(giver) > watched.event.atNs) {
    return violation('expiry', watched, time, (context) =>
      msg(
        'v2/early-expiry',
        'watch of {client} on {key}: it received {event}, but the node written at index {index} should have lived until {deadline}, at {time}',
        { ...context, index: index ?? null, deadline: time(endNs(giver)) },
      ),
    );
  }
  return giver;
}

function madeKey(
  operation: V2Operation,
  changes: KnownChanges,
  owners: ReadonlyMap<number, V2Operation>,
): string | null {
  const { input, outcome } = operation;
  if (input.kind === 'get') return null;
  if (input.kind !== 'createInOrder') return cleanPath(input.key);
  if (outcome.status === 'ok' && outcome.output.error === null)
    return cleanPath(outcome.output.node?.key ?? '/');
  for (const [index, { id }] of owners) if (id === operation.id) return changes.at(index)?.key ?? null;
  return null;
}

function violation(
  guarantee: V2WatchGuarantee,
  { watch, event }: WatchedEvent,
  time: TimeText,
  what: PendingMessage<'client' | 'key' | 'event' | 'time'>,
): V2WatchViolation {
  return {
    guarantee,
    watch: watch.id,
    index: event.index,
    ...what({
      client: watch.client,
      key: cleanPath(watch.key),
      event: formatV2Event(event),
      time: time(event.atNs),
    }),
    details: [],
    atNs: event.atNs,
  };
}

/** A change whose index a response or a watch event reported. */
export interface KnownChange {
  readonly index: number;
  readonly action: V2Action;
  readonly key: string;
  readonly node: V2NodeView;
  /** The node before the change. Null if there was none, and undefined if it is unknown. */
  readonly prevNode: V2NodeView | null | undefined;
  /** True if the change only extended the node's TTL. Watchers are not notified of such a change. */
  readonly isRefresh: boolean;
  /** The completed operation that made the change. Null if only watch events report it. */
  readonly operation: V2Operation | null;
  /** The earliest watch event that reported the change, or null if none did. */
  readonly watched: WatchedEvent | null;
}

/** All reported changes, by index. */
export class KnownChanges {
  private readonly byIndex = new Map<number, KnownChange>();
  /** The indexes of all known changes, in ascending order. */
  private readonly indexes: readonly number[];

  constructor(operations: readonly V2Operation[], watches: readonly V2Watch[]) {
    for (const operation of operations) this.addResponse(operation);
    for (const watch of watches) for (const event of watch.events) this.addEvent({ watch, event });
    this.indexes = [...this.byIndex.keys()].sort((a, b) => a - b);
  }

  at(index: number): KnownChange | null {
    return this.byIndex.get(index) ?? null;
  }

  get all(): readonly KnownChange[] {
    return this.indexes.map((index) => this.byIndex.get(index) as KnownChange);
  }

  /** Returns the first change with an index in [from, to] that satisfies `wanted`, or null. */
  first(from: number, to: number, wanted: (change: KnownChange) => boolean): KnownChange | null {
    const { indexes } = this;
    for (let at = lowerBound(indexes, from); at < indexes.length && (indexes[at] as number) <= to; at++) {
      const change = this.byIndex.get(indexes[at] as number) as KnownChange;
      if (wanted(change)) return change;
    }
    return null;
  }

  /**
   * Whether the node certainly existed just before `index`. That requires a known write of the node, and that
   * every change since that write is known and did not remove the node.
   */
  existedBefore(key: string, index: number): boolean {
    for (let at = index - 1; at > 0; at--) {
      const change = this.byIndex.get(at);
      if (change === undefined) return false;
      const isEnd =
        change.action === 'delete' || change.action === 'compareAndDelete' || change.action === 'expire';
      if (isEnd && (key === change.key || key.startsWith(`${change.key}/`))) return false;
      if (!isEnd && key === change.key) return true;
    }
    return false;
  }

  private addResponse(operation: V2Operation): void {
    const { input, outcome } = operation;
    if (input.kind === 'get' || input.kind === 'expire') return;
    if (outcome.status !== 'ok' || outcome.output.error !== null) return;
    const { node, prevNode } = outcome.output;
    const index = node?.modifiedIndex;
    if (node === null || index === undefined || this.byIndex.has(index)) return;
    this.byIndex.set(index, {
      index,
      action: actionOf(input.kind),
      key: cleanPath(node.key ?? input.key),
      node,
      // A response without `prevNode` does not prove that there was none.
      prevNode: prevNode ?? undefined,
      isRefresh: input.kind === 'refresh',
      operation,
      watched: null,
    });
  }

  private addEvent(watched: WatchedEvent): void {
    const { event } = watched;
    const { index, action, node } = event;
    const known = this.byIndex.get(index);
    if (known === undefined) {
      const key = cleanPath(node.key);
      const { prevNode } = event;
      this.byIndex.set(index, {
        index,
        action,
        key,
        node,
        prevNode,
        isRefresh: false,
        operation: null,
        watched,
      });
    } else if (known.watched === null || event.atNs < known.watched.event.atNs) {
      this.byIndex.set(index, { ...known, watched });
    }
  }
}

/** The action that watchers see for a kind of request. */
function actionOf(kind: Exclude<V2Operation['input']['kind'], 'get'>): V2Action {
  if (kind === 'createInOrder') return 'create';
  return kind === 'refresh' ? 'update' : kind;
}

/** Describes how an event differs from the known change at its index. Returns null if they agree. */
export function difference(event: V2WatchEvent, known: KnownChange): StructuredMessage | string | null {
  if (event.action !== known.action) return msg('v2/action', 'a {action}', { action: known.action });
  if (cleanPath(event.node.key) !== known.key)
    return msg('v2/change-of-key', 'a change of {key}', { key: known.key });
  const node = nodeDifference(event.node, known.node);
  if (node !== null) return node;
  const { prevNode } = event;
  if (prevNode === undefined || known.prevNode === undefined) return null;
  if (prevNode === null || known.prevNode === null) {
    if (prevNode === known.prevNode) return null;
    return known.prevNode === null
      ? msg('v2/no-previous-node', 'no previous node')
      : msg('v2/other-previous-node', 'a different previous node');
  }
  const before = nodeDifference(prevNode, known.prevNode);
  return before === null
    ? null
    : msg('v2/previous-node', 'a previous node with {difference}', { difference: before });
}

function nodeDifference(received: V2NodeView, known: V2NodeView): string | null {
  for (const field of ['value', 'dir', 'createdIndex', 'modifiedIndex'] as const) {
    if (received[field] === undefined || known[field] === undefined || received[field] === known[field])
      continue;
    return `${field} ${JSON.stringify(known[field])}`;
  }
  return null;
}

export function formatV2Event({ action, node, index }: V2WatchEvent): StructuredMessage {
  return formatChange(action, node.key, node.value, index);
}

export function formatV2Change({ action, key, node, index }: KnownChange): StructuredMessage {
  return formatChange(action, key, node.value, index);
}

/** Formats a change for a message: `set(/a, "x") of index 7`. */
function formatChange(
  action: string,
  key: string,
  value: string | undefined,
  index: number,
): StructuredMessage {
  return msg('v2/change', '{action}({key}{value}) of index {index}', {
    action,
    key,
    value: value === undefined ? '' : `, ${JSON.stringify(value)}`,
    index,
  });
}

/**
 * The v2 API's watch guarantees (etcd: v2 API, "Waiting for a change" and "Watch from cleared event index").
 */
export const v2WatchGuarantees = {
  filter: {
    id: 'v2-watch/filter',
    guarantee:
      'A watcher receives changes of its key, of keys below it if recursive, and the removal of a directory above it; never changes of hidden keys below it, or a refresh.',
  },
  notBefore: {
    id: 'v2-watch/start-index',
    guarantee: 'A watcher receives no change from before its wait index, or from before it began.',
  },
  ordered: {
    id: 'v2-watch/ordered',
    guarantee: 'Events arrive in index order, each once, and a watch that is not a stream gets only one.',
  },
  reliable: {
    id: 'v2-watch/reliable',
    guarantee:
      'The first event is the first matching change from the index on, and a stream leaves out none of those that follow.',
  },
  truthful: {
    id: 'v2-watch/truthful',
    guarantee: 'An event matches the change at its index: the action, the node and the previous node.',
  },
  window: {
    id: 'v2-watch/history-window',
    guarantee:
      'Error 401 comes if and only if the index lies before the last 1,000 events, so that no loss goes unnoticed.',
  },
  expiry: {
    id: 'v2-watch/expiry',
    guarantee: 'A node expires only if it had a time to live and that has elapsed.',
  },
} as const satisfies Record<string, Property>;

export type V2WatchGuarantee = keyof typeof v2WatchGuarantees;

export interface V2WatchViolation extends StructuredMessage {
  readonly guarantee: V2WatchGuarantee;
  readonly watch: number;
  readonly index: number;
  readonly details: readonly StructuredMessage[];
  readonly atNs: number;
}
