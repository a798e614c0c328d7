/**
 * Checks the v2 API's watch guarantees (etcd: v2 API, "Waiting for a change"). `checkV2History` checks
 * watches and operations together.
 *
 *     the store applied          set(/a, "1") of index 7, set(/a, "2") of index 8
 *     wait for /a from index 7   received set(/a, "2") of index 8      <- violation: index 7 was skipped
 */
import type { CheckOptions, LinearizabilityReport } from '../../../../checkers/linearizability/check.ts';
import { type TimeText, virtualTime } from '../../../../checkers/linearizability/report.ts';
import {
  formatV2Change,
  difference,
  formatV2Event,
  type KnownChange,
  KnownChanges,
  settle,
  type V2WatchGuarantee,
  type V2WatchViolation,
} from './evidence.ts';
import {
  cleanPath,
  parentOf,
  type V2Action,
  V2Error,
  type V2Operation,
  type V2Watch,
  type V2WatchEvent,
} from './operation.ts';
import { checkV2 } from './store.ts';
import { msg, type PendingMessage } from '../../../../base/message.ts';
import { about } from '../../../../trace/subject.ts';

export interface V2History {
  readonly operations: readonly V2Operation[];
  readonly watches: readonly V2Watch[];
}

export interface V2HistoryOptions extends CheckOptions {
  /**
   * The store index up to which every watch that stayed open had time to receive all changes. 0 if unknown.
   */
  readonly settled?: number;
}

export interface V2HistoryReport {
  readonly verdict: LinearizabilityReport['verdict'];
  /** The first violation of each watch, then the events that no operation explains. */
  readonly violations: readonly V2WatchViolation[];
  readonly store: LinearizabilityReport;
}

/**
 * Checks a v2 history's watches against each other and against the responses, and then checks the store for
 * linearizability. Watch events at indexes that no response reports are first attributed to operations
 * without a response or to expiries, which narrows the store check.
 */
export function checkV2History(
  { operations, watches }: V2History,
  { settled = 0, time = virtualTime, ...budget }: V2HistoryOptions,
): V2HistoryReport {
  const changes = new KnownChanges(operations, watches);
  const found = settle(operations, changes, time);
  const store = checkV2(found.operations, { ...budget, expired: found.expired, time });
  const violations = [
    ...watches.flatMap((watch) => new V2WatchReader(watch, changes, { settled, time }).read() ?? []),
    ...found.violations,
  ];
  return {
    verdict: violations.length > 0 ? 'violation' : store.verdict,
    violations,
    store,
  };
}

/** The size of etcd's event history (etcd: v2 API, "the last 1000 events across all keys"). */
const v2HistoryEvents = 1000;

interface ReaderOptions {
  /**
   * The store index up to which every watch that stayed open had time to receive all changes. 0 if unknown.
   */
  readonly settled: number;
  readonly time: TimeText;
}

/** Checks one watch's events, stopping at the first violation. */
class V2WatchReader {
  private readonly watch: V2Watch;
  private readonly key: string;
  private readonly changes: KnownChanges;
  private readonly options: ReaderOptions;
  /** The first index that the watch covers. 0 if unknown. */
  private readonly from: number;
  private last = 0;
  private repeats = 0;

  constructor(watch: V2Watch, changes: KnownChanges, options: ReaderOptions) {
    this.watch = watch;
    this.key = cleanPath(watch.key);
    this.changes = changes;
    this.options = options;
    this.from = watch.waitIndex > 0 ? watch.waitIndex : watch.etcdIndex === null ? 0 : watch.etcdIndex + 1;
  }

  read(): V2WatchViolation | null {
    const window = this.window();
    if (window !== null || this.watch.refused !== null) return window;
    for (const [at, event] of this.watch.events.entries()) {
      const found =
        this.order(event, at) ??
        this.shape(event, at) ??
        this.checkContent(event) ??
        this.missed(event.index - 1);
      if (found !== null) return found;
      this.last = event.index;
    }
    return this.atEnd();
  }

  private fail(
    guarantee: V2WatchGuarantee,
    index: number,
    atNs: number,
    what: PendingMessage<'watch' | 'time'>,
  ): V2WatchViolation {
    const { watch, options } = this;
    const { id, client, key, waitIndex, recursive, events } = watch;
    const since = waitIndex > 0 ? msg('v2/from-index', ' from index {waitIndex}', { waitIndex }) : '';
    const name = msg('v2/watch', 'watch of {client} on {key}{scope}{since}', {
      client,
      key,
      scope: recursive ? msg('v2/recursive', ' and below') : '',
      since,
    });
    const near = events.filter((each) => Math.abs(each.index - index) <= around);
    const known = this.changes.at(index);
    return {
      guarantee,
      watch: id,
      index,
      ...what({ watch: name, time: options.time(atNs) }),
      details: [
        ...near.map((each) =>
          msg('v2/received-event', '  it received {each}, at {time}', {
            each: formatV2Event(each),
            time: options.time(each.atNs),
          }),
        ),
        ...(known === null
          ? []
          : [
              msg('v2/store-change', '  at index {index} the store did {change}', {
                index,
                change: formatV2Change(known),
              }),
            ]),
      ],
      atNs,
    };
  }

  /**
   * Checks that the watch got error 401 if and only if its wait index is older than etcd's history of the
   * last 1,000 events. Event indexes are consecutive, so the store's current index determines the oldest
   * retained event.
   */
  private window(): V2WatchViolation | null {
    const { refused, waitIndex, etcdIndex, callNs, returnNs } = this.watch;
    if (refused !== null && refused !== V2Error.eventIndexCleared) return null;
    const atNs = returnNs ?? callNs;
    if (refused !== null && waitIndex === 0) {
      return this.fail('window', 0, atNs, (context) =>
        msg(
          'v2/cleared-without-index',
          '{watch}: it got an "event index cleared" error, but it requested no index, at {time}',
          context,
        ),
      );
    }
    if (etcdIndex === null || waitIndex === 0) return null;
    const oldest = Math.max(1, etcdIndex - v2HistoryEvents + 1);
    if (refused !== null) {
      if (waitIndex < oldest) return null;
      const what: PendingMessage<'watch' | 'time'> = (context) =>
        msg(
          'v2/wrongly-cleared',
          '{watch}: it got an "event index cleared" error for index {waitIndex}, but at index {etcdIndex} the events from {oldest} on are kept, at {time}',
          { ...context, waitIndex, etcdIndex, oldest },
        );
      return this.fail('window', waitIndex, atNs, what);
    }
    if (waitIndex >= oldest) return null;
    const what: PendingMessage<'watch' | 'time'> = (context) =>
      about('etcd:notCleared').msg(
        'v2/not-cleared',
        '{watch}: it got no "event index cleared" error for index {waitIndex}, although at index {etcdIndex} only the events from {oldest} on are kept, at {time}',
        { ...context, waitIndex, etcdIndex, oldest },
      );
    return this.fail('window', waitIndex, atNs, what);
  }

  /**
   * Whether an event with this index may have been served from etcd's history of past events rather than
   * live. When etcd searches that history, it also matches hidden keys, and compares paths as string
   * prefixes.
   */
  private isPast(index: number): boolean {
    const { waitIndex, etcdIndex } = this.watch;
    return waitIndex > 0 && (etcdIndex === null || index <= etcdIndex);
  }

  private shape(event: V2WatchEvent, at: number): V2WatchViolation | null {
    const { index, atNs, node } = event;
    const text = formatV2Event(event);
    if (!this.concerns(event, at === 0 && this.isPast(index))) {
      return this.fail('filter', index, atNs, (context) =>
        msg(
          'v2/outside-range',
          '{watch}: it received {event}, which does not match the watched key, at {time}',
          {
            ...context,
            event: text,
          },
        ),
      );
    }
    const known = this.changes.at(index);
    if (known?.isRefresh === true && cleanPath(node.key) === known.key) {
      return this.fail('filter', index, atNs, (context) =>
        about('etcd:refreshEvent').msg(
          'v2/refresh-event',
          '{watch}: it received {event}, which was a refresh, at {time}',
          {
            ...context,
            event: text,
          },
        ),
      );
    }
    if (index >= this.from) return null;
    const began =
      this.watch.waitIndex > 0 ? '' : msg('v2/implicit-start', ' (the first index after the watch began)');
    return this.fail('notBefore', index, atNs, (context) =>
      msg('v2/before-start', '{watch}: it received {event}, before index {index}{note}, at {time}', {
        ...context,
        event: text,
        index: this.from,
        note: began,
      }),
    );
  }

  private concerns({ node, action, prevNode }: V2WatchEvent, isPast: boolean): boolean {
    const path = cleanPath(node.key);
    const { key } = this;
    if (path === key) return true;
    if (isBelow(path, key)) return this.watch.recursive && (isPast || !isHiddenBelow(path, key));
    const wasDirectory = (prevNode?.dir ?? node.dir) !== false;
    if (!isRemoval(action) || !wasDirectory) return false;
    return isBelow(key, path) || (isPast && key.startsWith(path));
  }

  private order(event: V2WatchEvent, at: number): V2WatchViolation | null {
    const { index, atNs, action, node } = event;
    if (at > 0 && !this.watch.stream) {
      return this.fail('ordered', index, atNs, (context) =>
        about('etcd:extraEvent').msg(
          'v2/extra-event',
          '{watch}: it received {event} after the one event that it waited for, at {time}',
          { ...context, event: formatV2Event(event) },
        ),
      );
    }
    if (index < this.last) {
      return this.fail('ordered', index, atNs, (context) =>
        msg('v2/out-of-order', '{watch}: it received {event} after index {last}, at {time}', {
          ...context,
          event: formatV2Event(event),
          last: this.last,
        }),
      );
    }
    if (index > this.last) {
      this.repeats = 0;
      return null;
    }
    // A streaming watch on a removed node legitimately receives the event twice. etcd notifies it once for
    // the node's removal and once for the change at its path.
    this.repeats++;
    if (this.repeats === 1 && isRemoval(action) && cleanPath(node.key) === this.key) return null;
    return this.fail('ordered', index, atNs, (context) =>
      msg('v2/duplicate-event', '{watch}: it received {event} twice, at {time}', {
        ...context,
        event: formatV2Event(event),
      }),
    );
  }

  private checkContent(event: V2WatchEvent): V2WatchViolation | null {
    const { index, atNs } = event;
    const known = this.changes.at(index);
    if (known === null) return null;
    const other = difference(event, known);
    if (other !== null) {
      const by =
        known.operation === null
          ? msg('v2/other-watcher', 'another watcher received')
          : msg('v2/requester', 'the requester received');
      return this.fail('truthful', index, atNs, (context) =>
        msg('v2/event-mismatch', '{watch}: it received {event}, but {source} {other}, at {time}', {
          ...context,
          event: formatV2Event(event),
          source: by,
          other,
        }),
      );
    }
    const request = known.operation;
    if (request === null || atNs >= request.callNs) return null;
    const called = this.options.time(request.callNs);
    return this.fail('truthful', index, atNs, (context) =>
      msg(
        'v2/event-before-request',
        '{watch}: it received {event}, which was only requested at {called}, at {time}',
        { ...context, event: formatV2Event(event), called },
      ),
    );
  }

  /** Reports a change up to index `to` that the watch should have received but did not. */
  private missed(to: number, atNs: number | null = null): V2WatchViolation | null {
    const from = Math.max(this.last + 1, this.from);
    // No gap can be detected before the first event if the watch's start index is unknown.
    if (this.last === 0 && this.from === 0) return null;
    const left = this.changes.first(from, to, (change) => this.isWanted(change));
    if (left === null) return null;
    const next = this.watch.events.find(({ index }) => index > left.index);
    const what: PendingMessage<'watch' | 'time'> =
      next === undefined
        ? (context) =>
            msg('v2/never-delivered', '{watch}: it never received {change}, at {time}', {
              ...context,
              change: formatV2Change(left),
            })
        : (context) =>
            msg('v2/skipped-change', '{watch}: it received {event}, but not {change}, at {time}', {
              ...context,
              event: formatV2Event(next),
              change: formatV2Change(left),
            });
    return this.fail('reliable', left.index, atNs ?? next?.atNs ?? this.watch.callNs, what);
  }

  private isWanted({ key: path, action, isRefresh, node, prevNode, index }: KnownChange): boolean {
    const { key, watch } = this;
    if (isRefresh) return false;
    if (path === key) return true;
    if (isBelow(path, key)) return watch.recursive && !isHiddenBelow(path, key);
    const wasDirectory = (prevNode?.dir ?? node.dir) === true;
    return isRemoval(action) && wasDirectory && isBelow(key, path) && this.changes.existedBefore(key, index);
  }

  private atEnd(): V2WatchViolation | null {
    const { returnNs, stream, events } = this.watch;
    const [first] = events;
    if (returnNs !== null || (!stream && first !== undefined)) return null;
    // If a streaming watch's first event came from the history of past events, etcd sends it nothing more, so
    // later events are not missing.
    if (first !== undefined && this.isPast(first.index)) return null;
    const { settled } = this.options;
    return this.missed(settled, events.at(-1)?.atNs ?? this.watch.callNs);
  }
}

/** How many indexes before and after a violation to show as context. */
const around = 2;

const removals: readonly V2Action[] = ['delete', 'compareAndDelete', 'expire'];

function isRemoval(action: V2Action): boolean {
  return removals.includes(action);
}

function isBelow(path: string, directory: string): boolean {
  return path.startsWith(directory === '/' ? '/' : `${directory}/`) && path !== directory;
}

/**
 * Whether a path component below `directory` starts with `_`, which hides it from the directory's watchers.
 */
function isHiddenBelow(path: string, directory: string): boolean {
  for (let each = path; each !== directory && each !== '/'; each = parentOf(each)) {
    if (each.startsWith('_', each.lastIndexOf('/') + 1)) return true;
  }
  return false;
}
