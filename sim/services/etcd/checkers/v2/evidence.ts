/**
 * What is known of the changes of a v2 store, from answers and from what watchers heard; and what that settles.
 *
 * An event at an index that no answer names was done by an operation without an answer, or something expired. Where only one operation can
 * have done it, its outcome is known from then on, and the search for an order need not try both:
 *
 *     client 1   set(/a, "1"): no answer
 *     a watcher  heard of set(/a, "1") of index 7            <- so it was done, at index 7, before the watcher heard of it
 *
 * Where none can have done it, the event is an invention.
 */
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

interface Settled {
  /** The operations, with what events tell of them. */
  readonly operations: readonly V2Operation[];
  /** By the operation that gave the node its time to live. */
  readonly expired: ReadonlyMap<number, WatchedEvent>;
  readonly violations: readonly V2WatchViolation[];
}

interface EvidenceOptions {
  readonly clockErrorNs: number;
  readonly time: TimeText;
}

export function settle(
  operations: readonly V2Operation[],
  changes: KnownChanges,
  options: EvidenceOptions,
): Settled {
  const violations: V2WatchViolation[] = [];
  const owners = resolve(operations, changes, violations, options.time);
  const expired = new Map<number, WatchedEvent>();
  for (const change of changes.all) {
    if (change.action !== 'expire' || change.watched === null) continue;
    const found = expiry(change, change.watched, operations, changes, owners, options);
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

// --- operations without an answer

/** By index, who must have done it. */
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
  // What one event has for sure, no other can have.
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
          'watch of {client} on {key}: it heard of {event}, which nobody asked for, at {time}',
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
    const output = { error: null, node: asAnswer(node), prevNode: prevNode ?? null };
    return { ...operation, returnNs: atNs, returnSequence: 1, outcome: { status: 'ok', output } };
  }
  const { outcome } = operation;
  if (outcome.status !== 'ok' || outcome.output.error !== null) return operation;
  const index = outcome.output.node?.modifiedIndex;
  const own = index === undefined ? null : changes.at(index);
  const event = own?.operation === operation ? (own.watched?.event ?? null) : null;
  if (event === null) return operation;
  const output = { ...outcome.output, prevNode: outcome.output.prevNode ?? event.prevNode ?? null };
  // Whoever heard of it proves that it was done by then.
  const isSooner =
    operation.returnNs !== null && event.atNs < operation.returnNs && event.atNs >= operation.callNs;
  return { ...operation, ...(isSooner ? { returnNs: event.atNs } : {}), outcome: { status: 'ok', output } };
}

function asAnswer({ key, value, dir, createdIndex, modifiedIndex }: V2NodeView): V2NodeView {
  return {
    ...(key === undefined ? {} : { key }),
    ...(value === undefined ? {} : { value }),
    ...(dir === undefined ? {} : { dir }),
    ...(createdIndex === undefined ? {} : { createdIndex }),
    ...(modifiedIndex === undefined ? {} : { modifiedIndex }),
  };
}

// --- what expired

/** Who gave the node the time that was over, a violation, or null where nobody knows. */
function expiry(
  change: KnownChange,
  watched: WatchedEvent,
  operations: readonly V2Operation[],
  changes: KnownChanges,
  owners: ReadonlyMap<number, V2Operation>,
  { clockErrorNs, time }: EvidenceOptions,
): V2Operation | V2WatchViolation | null {
  const { prevNode } = watched.event;
  const endNs = ({ callNs, input: { ttl } }: V2Operation): number =>
    ttl === undefined ? Infinity : callNs + ttl * nsPerSecond - clockErrorNs;
  // A directory keeps its index when it is given another time.
  const index = prevNode?.dir === true ? undefined : prevNode?.modifiedIndex;
  const giver = index === undefined ? undefined : (changes.at(index)?.operation ?? owners.get(index));
  if (giver === undefined) {
    const possible = operations.filter(
      (each) =>
        each.outcome.status !== 'fail' &&
        madeKey(each, changes, owners) === change.key &&
        endNs(each) <= watched.event.atNs,
    );
    const nameless = operations.some(
      ({ input, outcome }) => input.kind === 'createInOrder' && outcome.status === 'unknown',
    );
    if (possible.length > 0 || nameless) return null;
    return violation('expiry', watched, time, (context) =>
      msg(
        'v2/unexpected-expiry',
        'watch of {client} on {key}: it heard of {event}, but nobody gave it a time to live that was over, at {time}',
        context,
      ),
    );
  }
  if (giver.input.ttl === undefined) {
    return violation('expiry', watched, time, (context) =>
      msg(
        'v2/expiry-without-ttl',
        'watch of {client} on {key}: it heard of {event}, but what index {index} made has no time to live, at {time}',
        { ...context, index: index ?? null },
      ),
    );
  }
  if (endNs(giver) > watched.event.atNs) {
    return violation('expiry', watched, time, (context) =>
      msg(
        'v2/early-expiry',
        'watch of {client} on {key}: it heard of {event}, but what index {index} made had its time until {deadline}, at {time}',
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
      event: eventWords(event),
      time: time(event.atNs),
    }),
    details: [],
    atNs: event.atNs,
  };
}

/** A change whose index somebody told: who asked for it by the answer, or a watcher. */
export interface KnownChange {
  readonly index: number;
  readonly action: V2Action;
  readonly key: string;
  readonly node: V2NodeView;
  /** Null: nothing was there before. */
  readonly prevNode: V2NodeView | null | undefined;
  /** It only put off the end of its node: watchers do not hear of it. */
  readonly isRefresh: boolean;
  /** Who asked for it and was answered; null: only watchers tell of it. */
  readonly operation: V2Operation | null;
  /** The first that told of it, of watches only. */
  readonly watched: WatchedEvent | null;
}

/** All changes that were told, by their indexes. */
export class KnownChanges {
  private readonly byIndex = new Map<number, KnownChange>();
  /** Ascending. */
  private readonly indexes: readonly number[];

  constructor(operations: readonly V2Operation[], watches: readonly V2Watch[]) {
    for (const operation of operations) this.addAnswer(operation);
    for (const watch of watches) for (const event of watch.events) this.addEvent({ watch, event });
    this.indexes = [...this.byIndex.keys()].sort((a, b) => a - b);
  }

  at(index: number): KnownChange | null {
    return this.byIndex.get(index) ?? null;
  }

  get all(): readonly KnownChange[] {
    return this.indexes.map((index) => this.byIndex.get(index) as KnownChange);
  }

  /** The first from `from` to `to` (included) that `wanted` takes; null: none. */
  first(from: number, to: number, wanted: (change: KnownChange) => boolean): KnownChange | null {
    let [low, high] = [0, this.indexes.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.indexes[middle] as number) < from) low = middle + 1;
      else high = middle;
    }
    for (; low < this.indexes.length && (this.indexes[low] as number) <= to; low++) {
      const change = this.byIndex.get(this.indexes[low] as number) as KnownChange;
      if (wanted(change)) return change;
    }
    return null;
  }

  /** Whether the node was certainly there right before an index: a change made or kept it, and all that came between are known. */
  stood(key: string, index: number): boolean {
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

  private addAnswer(operation: V2Operation): void {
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
      // An answer that leaves it out says nothing.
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

/** How watchers hear of what was asked for. */
function actionOf(kind: Exclude<V2Operation['input']['kind'], 'get'>): V2Action {
  if (kind === 'createInOrder') return 'create';
  return kind === 'refresh' ? 'update' : kind;
}

/** In which part what an event tells differs from what is known of its index; null: they agree. */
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
      ? msg('v2/no-previous-node', 'nothing there before')
      : msg('v2/other-previous-node', 'another node there before');
  }
  const before = nodeDifference(prevNode, known.prevNode);
  return before === null ? null : msg('v2/previous-node', '{difference} before', { difference: before });
}

function nodeDifference(heard: V2NodeView, known: V2NodeView): string | null {
  for (const field of ['value', 'dir', 'createdIndex', 'modifiedIndex'] as const) {
    if (heard[field] === undefined || known[field] === undefined || heard[field] === known[field]) continue;
    return `${field} ${JSON.stringify(known[field])}`;
  }
  return null;
}

export function eventWords({ action, node, index }: V2WatchEvent): StructuredMessage {
  return words(action, node.key, node.value, index);
}

export function changeWords({ action, key, node, index }: KnownChange): StructuredMessage {
  return words(action, key, node.value, index);
}

/** `set(/a, "x") of index 7` */
function words(action: string, key: string, value: string | undefined, index: number): StructuredMessage {
  return msg('v2/change', '{action}({key}{value}) of index {index}', {
    action,
    key,
    value: value === undefined ? '' : `, ${JSON.stringify(value)}`,
    index,
  });
}

/** What the v2 API promises those who wait for changes (etcd: v2 API, "Waiting for a change" and "Watch from cleared event index"). */
export const v2WatchGuarantees = {
  filter: {
    id: 'v2-watch/filter',
    guarantee:
      'A watcher hears of its key, of keys below if it asked for that, and of the end of a directory above; never of hidden keys below or of a refresh.',
  },
  notBefore: {
    id: 'v2-watch/start-index',
    guarantee: 'A watcher hears of no change before the index that it asked for, or before it began.',
  },
  ordered: {
    id: 'v2-watch/ordered',
    guarantee:
      'Events come in the order of their indexes, each once, and just one where no stream was asked for.',
  },
  reliable: {
    id: 'v2-watch/reliable',
    guarantee:
      'The first event is the first matching change from the index on, and a stream leaves out none of those that follow.',
  },
  truthful: {
    id: 'v2-watch/truthful',
    guarantee:
      'An event tells what was done at its index: who asked for it, to which node, and what was there before.',
  },
  window: {
    id: 'v2-watch/history-window',
    guarantee:
      'Error 401 comes if and only if the index lies before the last 1,000 events, so that no loss goes unnoticed.',
  },
  expiry: {
    id: 'v2-watch/expiry',
    guarantee: 'What expires had a time to live, and it was over.',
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
