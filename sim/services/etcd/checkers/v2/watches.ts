/**
 * Whether those who waited for changes of the v2 store heard what they were promised (etcd: v2 API, "Waiting for a change"):
 * `checkV2History`, which judges watches and operations together.
 *
 *     the store did              set(/a, "1") of index 7, set(/a, "2") of index 8
 *     wait for /a from index 7   heard of set(/a, "2") of index 8            <- broken: the first match is index 7
 */
import type { CheckOptions, LinearizabilityReport } from '../../../../checkers/linearizability/check.ts';
import {
  type HistoryCheck,
  type TimeText,
  virtualTime,
} from '../../../../checkers/linearizability/report.ts';
import {
  changeWords,
  difference,
  eventWords,
  type KnownChange,
  KnownChanges,
  settle,
  type V2WatchGuarantee,
  v2WatchGuarantees,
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
import { counted, groupedCount } from '../../../../checkers/history/messages.ts';

export interface V2History {
  readonly operations: readonly V2Operation[];
  readonly watches: readonly V2Watch[];
}

export interface V2HistoryOptions extends CheckOptions {
  /** How much earlier than its time to live a node may expire because clocks differ, in nanoseconds. */
  readonly clockErrorNs?: number;
  /** Up to this index every watch that was open to the end had the time to hear; 0: not known. */
  readonly settled?: number;
}

export interface V2HistoryReport {
  readonly verdict: LinearizabilityReport['verdict'];
  readonly checks: readonly HistoryCheck[];
  /** Of each watch the first, then what no operation explains. */
  readonly violations: readonly V2WatchViolation[];
  readonly store: LinearizabilityReport;
}

/**
 * Judges watches against each other and against the answers, whose indexes tell what the store did and when; what is told of an index
 * that no answer names settles an operation without an answer, or an expiry. Then the store is judged by all that is known.
 */
export function checkV2History(
  { operations, watches }: V2History,
  { clockErrorNs = 0, settled = 0, time = virtualTime, ...budget }: V2HistoryOptions,
): V2HistoryReport {
  const changes = new KnownChanges(operations, watches);
  const found = settle(operations, changes, { clockErrorNs, time });
  const store = checkV2(found.operations, { ...budget, clockErrorNs, expired: found.expired, time });
  const violations = [
    ...watches.flatMap((watch) => new V2WatchReader(watch, changes, { settled, time }).read() ?? []),
    ...found.violations,
  ];
  return {
    verdict: violations.length > 0 ? 'violation' : store.verdict,
    checks: [...store.checks, ...(watches.length > 0 ? watchChecks(watches, violations) : [])],
    violations,
    store,
  };
}

function watchChecks(
  watches: readonly V2Watch[],
  violations: readonly V2WatchViolation[],
): readonly HistoryCheck[] {
  let events = 0;
  for (const watch of watches) events += watch.events.length;
  const seen = msg('v2/watch-events', '{events} of {watches}', {
    events: counted(events, 'event'),
    watches:
      watches.length === 1
        ? msg('watch/one', '1 watch')
        : msg('watch/count', '{count} watches', { count: groupedCount(watches.length) }),
  });
  return (Object.keys(v2WatchGuarantees) as V2WatchGuarantee[]).map((guarantee): HistoryCheck => {
    const broken = violations.filter((each) => each.guarantee === guarantee).length;
    return {
      ...v2WatchGuarantees[guarantee],
      status: broken > 0 ? 'violated' : 'passed',
      detail:
        broken > 0
          ? msg('v2/watch-violations', '{seen}; broken {times}', { seen, times: counted(broken, 'time') })
          : seen,
    };
  });
}

/** Events that etcd keeps for those who come late (etcd: v2 API, "the last 1000 events across all keys"). */
const v2HistoryEvents = 1000;

interface ReaderOptions {
  /** Up to this index every watch that was open to the end had the time to hear; 0: not known. */
  readonly settled: number;
  readonly time: TimeText;
}

/** Reads what one watch heard, up to its first violation. */
class V2WatchReader {
  private readonly watch: V2Watch;
  private readonly key: string;
  private readonly changes: KnownChanges;
  private readonly options: ReaderOptions;
  /** The first index of interest; 0: not known. */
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
        this.order(event, at) ?? this.shape(event, at) ?? this.truth(event) ?? this.missed(event.index - 1);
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
          msg('v2/received-event', '  it heard of {each}, at {time}', {
            each: eventWords(each),
            time: options.time(each.atNs),
          }),
        ),
        ...(known === null
          ? []
          : [
              msg('v2/store-change', '  at index {index} the store did {change}', {
                index,
                change: changeWords(known),
              }),
            ]),
      ],
      atNs,
    };
  }

  /** 401 if and only if what it asked for is no longer kept. Indexes are consecutive, so the window follows from the newest. */
  private window(): V2WatchViolation | null {
    const { refused, waitIndex, etcdIndex, callNs, returnNs } = this.watch;
    if (refused !== null && refused !== V2Error.eventIndexCleared) return null;
    const atNs = returnNs ?? callNs;
    if (refused !== null && waitIndex === 0) {
      return this.fail('window', 0, atNs, (context) =>
        msg(
          'v2/cleared-without-index',
          '{watch}: it was told that its index is cleared, but it asked for none, at {time}',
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
          '{watch}: it was told that index {waitIndex} is cleared, but at index {etcdIndex} the events from {oldest} on are kept, at {time}',
          { ...context, waitIndex, etcdIndex, oldest },
        );
      return this.fail('window', waitIndex, atNs, what);
    }
    if (waitIndex >= oldest) return null;
    const what: PendingMessage<'watch' | 'time'> = (context) =>
      msg(
        'v2/not-cleared',
        '{watch}: it was not told that index {waitIndex} is cleared, though at index {etcdIndex} only the events from {oldest} on are kept, at {time}',
        { ...context, waitIndex, etcdIndex, oldest },
      );
    return this.fail('window', waitIndex, atNs, what);
  }

  /** Whether the event came out of the history: there etcd also looks at hidden keys, and takes paths for texts. */
  private isPast(index: number): boolean {
    const { waitIndex, etcdIndex } = this.watch;
    return waitIndex > 0 && (etcdIndex === null || index <= etcdIndex);
  }

  private shape(event: V2WatchEvent, at: number): V2WatchViolation | null {
    const { index, atNs, node } = event;
    const text = eventWords(event);
    if (!this.concerns(event, at === 0 && this.isPast(index))) {
      return this.fail('filter', index, atNs, (context) =>
        msg('v2/outside-range', '{watch}: it heard of {event}, which is not what it watches, at {time}', {
          ...context,
          event: text,
        }),
      );
    }
    const known = this.changes.at(index);
    if (known?.isRefresh === true && cleanPath(node.key) === known.key) {
      return this.fail('filter', index, atNs, (context) =>
        msg('v2/refresh-event', '{watch}: it heard of {event}, which was a refresh, at {time}', {
          ...context,
          event: text,
        }),
      );
    }
    if (index >= this.from) return null;
    const began =
      this.watch.waitIndex > 0 ? '' : msg('v2/implicit-start', ', for it began at the one before');
    return this.fail('notBefore', index, atNs, (context) =>
      msg('v2/before-start', '{watch}: it heard of {event}, before index {index}{note}, at {time}', {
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
        msg(
          'v2/extra-event',
          '{watch}: it heard of {event} after the one event that it waited for, at {time}',
          { ...context, event: eventWords(event) },
        ),
      );
    }
    if (index < this.last) {
      return this.fail('ordered', index, atNs, (context) =>
        msg('v2/out-of-order', '{watch}: it heard of {event} after index {last}, at {time}', {
          ...context,
          event: eventWords(event),
          last: this.last,
        }),
      );
    }
    if (index > this.last) {
      this.repeats = 0;
      return null;
    }
    // A stream on the node that goes hears of it as of one that goes, and once more as of a change at its path (as in etcd).
    this.repeats++;
    if (this.repeats === 1 && isRemoval(action) && cleanPath(node.key) === this.key) return null;
    return this.fail('ordered', index, atNs, (context) =>
      msg('v2/duplicate-event', '{watch}: it heard of {event} twice, at {time}', {
        ...context,
        event: eventWords(event),
      }),
    );
  }

  private truth(event: V2WatchEvent): V2WatchViolation | null {
    const { index, atNs } = event;
    const known = this.changes.at(index);
    if (known === null) return null;
    const other = difference(event, known);
    if (other !== null) {
      const by =
        known.operation === null
          ? msg('v2/other-watcher', 'another watcher heard of')
          : msg('v2/requester', 'who asked was told of');
      return this.fail('truthful', index, atNs, (context) =>
        msg('v2/event-mismatch', '{watch}: it heard of {event}, but {source} {other}, at {time}', {
          ...context,
          event: eventWords(event),
          source: by,
          other,
        }),
      );
    }
    const asked = known.operation;
    if (asked === null || atNs >= asked.callNs) return null;
    const called = this.options.time(asked.callNs);
    return this.fail('truthful', index, atNs, (context) =>
      msg(
        'v2/event-before-request',
        '{watch}: it heard of {event}, which was only asked for at {called}, at {time}',
        { ...context, event: eventWords(event), called },
      ),
    );
  }

  /** A change before the next event, or before the end, of which it should have heard. */
  private missed(to: number, atNs: number | null = null): V2WatchViolation | null {
    const from = Math.max(this.last + 1, this.from);
    // Where it began is not known.
    if (this.last === 0 && this.from === 0) return null;
    const left = this.changes.first(from, to, (change) => this.isWanted(change));
    if (left === null) return null;
    const next = this.watch.events.find(({ index }) => index > left.index);
    const what: PendingMessage<'watch' | 'time'> =
      next === undefined
        ? (context) =>
            msg('v2/never-delivered', '{watch}: it never heard of {change}, at {time}', {
              ...context,
              change: changeWords(left),
            })
        : (context) =>
            msg('v2/skipped-change', '{watch}: it heard of {event}, but not of {change}, at {time}', {
              ...context,
              event: eventWords(next),
              change: changeWords(left),
            });
    return this.fail('reliable', left.index, atNs ?? next?.atNs ?? this.watch.callNs, what);
  }

  private isWanted({ key: path, action, isRefresh, node, prevNode, index }: KnownChange): boolean {
    const { key, watch } = this;
    if (isRefresh) return false;
    if (path === key) return true;
    if (isBelow(path, key)) return watch.recursive && !isHiddenBelow(path, key);
    const wasDirectory = (prevNode?.dir ?? node.dir) === true;
    return isRemoval(action) && wasDirectory && isBelow(key, path) && this.changes.stood(key, index);
  }

  private atEnd(): V2WatchViolation | null {
    const { returnNs, stream, events } = this.watch;
    const [first] = events;
    if (returnNs !== null || (!stream && first !== undefined)) return null;
    // etcd ends a stream's service with the event that it found in the history, without telling.
    if (first !== undefined && this.isPast(first.index)) return null;
    const { settled } = this.options;
    return this.missed(settled, events.at(-1)?.atNs ?? this.watch.callNs);
  }
}

/** Events this near to the one in question are shown with it. */
const around = 2;

const removals: readonly V2Action[] = ['delete', 'compareAndDelete', 'expire'];

function isRemoval(action: V2Action): boolean {
  return removals.includes(action);
}

function isBelow(path: string, directory: string): boolean {
  return path.startsWith(directory === '/' ? '/' : `${directory}/`) && path !== directory;
}

/** Whether a name between them begins with `_`: who watches the directory does not hear of it. */
function isHiddenBelow(path: string, directory: string): boolean {
  for (let each = path; each !== directory && each !== '/'; each = parentOf(each)) {
    if (each.startsWith('_', each.lastIndexOf('/') + 1)) return true;
  }
  return false;
}
