/**
 * Checks watch events against etcd's Watch API guarantees, the same ones that its robustness suite validates.
 *
 * The reference is the list of the store's changes, as reconstructed by the store's linearizability check.
 * Each watch's responses are scanned once, alongside the changes that it should receive:
 *
 *     the store applied   put(x, 1) at revision 2, put(x, 2) at 3, put(x, 3) at 4
 *     a watch received    put(x, 1) of 2, put(x, 3) of 4        <- violation: revision 3 is missing
 *
 * If that list is not available, only contradictions within a watcher's own responses are found. The
 * guarantees that need the list are reported as `unknown`. So is one that a watch seems to break in a
 * revision that changed a key twice, as upstream etcd lets a nested txn do: the API does not define those
 * events.
 */
import { type ByteString, emptyByteString, toText } from '../../../../core/base/bytes.ts';
import { quoted } from './history/call_format.ts';
import {
  type EtcdHistory,
  firstKeyOf,
  inRange,
  isOneKey,
  type Pair,
  pairBefore,
  type ReceivedResponse,
  startRevisionOf,
  toTheEnd,
  type WatchEvent,
  type WatchRecord,
  type WatchResponse,
  watchResponseKind,
} from './history/etcd_history.ts';
import { type HistoryCheck, type TimeText, virtualTime } from '../../../checkers/linearizability/report.ts';
import { writesTwice } from './history/txn_writes.ts';
import type { Changes } from './store/changes.ts';
import {
  msg,
  type StructuredMessage,
  type MessageField,
  type PendingMessage,
} from '../../../base/message.ts';
import type { Property } from '../../../trace/violation.ts';
import { counted, groupedCount, indented } from '../../../checkers/history/messages.ts';
import { about, type ViolationMessage, type ViolationSubject } from '../../../trace/subject.ts';

interface WatchReport {
  readonly verdict: 'passed' | 'violation' | 'unknown';
  readonly checks: readonly HistoryCheck[];
  /** The first violation of each watch, in history order. */
  readonly violations: readonly WatchViolation[];
}

/** The guarantees that cannot be checked without the store's changes. */
const needChanges: readonly WatchGuarantee[] = ['resumable', 'reliable', 'isCreate', 'prevKv'];

/**
 * Checks all watches of a history. `changes` comes from the store check. If it is null, the guarantees that
 * need it are `unknown`.
 */
export function checkWatches(
  { watches, operations }: Pick<EtcdHistory, 'watches' | 'operations'>,
  changes: Changes | null,
  time: TimeText = virtualTime,
): WatchReport {
  let compacted = 0;
  for (const { input, outcome } of operations) {
    if (input.kind === 'compact' && outcome.status !== 'fail')
      compacted = Math.max(compacted, input.compact.revision);
  }
  const violations: WatchViolation[] = [];
  const doubtful = new Set<WatchGuarantee>();
  const isDoubtful = ({ guarantee, revision }: WatchViolation): boolean =>
    changes === null
      ? guarantee === 'unique' &&
        operations.some(
          ({ input, outcome }) => input.kind === 'txn' && outcome.status !== 'fail' && writesTwice([input]),
        )
      : changes.revision.some(
          (each, at) => each === revision && changes.revision[changes.previous[at] as number] === revision,
        );
  let events = 0;
  for (const watch of watches) {
    const reader = new WatchReader(watch, changes, compacted, time);
    const found = reader.read();
    events += reader.events;
    if (found === null) continue;
    if (isDoubtful(found)) doubtful.add(found.guarantee);
    else violations.push(found);
  }
  const undecided = changes === null && watches.length > 0;
  const verdict = violations.length > 0 ? 'violation' : undecided || doubtful.size > 0 ? 'unknown' : 'passed';
  const detail = msg('watch/events', '{events} of {watches}', {
    events: counted(events, 'event'),
    watches: countWatches(watches),
  });
  const checks = (Object.keys(watchGuarantees) as WatchGuarantee[]).map((guarantee): HistoryCheck => {
    const broken = violations.filter((each) => each.guarantee === guarantee).length;
    const unknown = doubtful.has(guarantee) || (undecided && needChanges.includes(guarantee));
    const status = broken > 0 ? 'violated' : unknown ? 'unknown' : 'passed';
    return {
      ...watchGuarantees[guarantee],
      status,
      detail:
        broken > 0
          ? msg('watch/violations', '{detail}; broken on {broken}', { detail, broken: groupedCount(broken) })
          : doubtful.has(guarantee)
            ? msg('watch/changed-twice', 'a txn changed one key twice')
            : unknown
              ? msg('watch/changes-unknown', 'the changes of the store are not known')
              : detail,
    };
  });
  return { verdict, checks, violations };
}

function countWatches(watches: readonly WatchRecord[]): StructuredMessage {
  return watches.length === 1
    ? msg('watch/one', '1 watch')
    : msg('watch/count', '{count} watches', { count: groupedCount(watches.length) });
}

/** etcd's Watch API guarantees, as its robustness suite validates them. */
export const watchGuarantees = {
  filter: {
    id: 'watch/filter',
    guarantee: 'A watcher receives only keys in its range, and no kind of change that it filters out.',
  },
  notBefore: {
    id: 'watch/start-revision',
    guarantee: 'A watcher receives no change and no progress from before its start revision.',
  },
  ordered: { id: 'watch/ordered', guarantee: 'Events come in the order of their revisions.' },
  unique: { id: 'watch/unique', guarantee: 'No event appears twice on a watch.' },
  atomic: {
    id: 'watch/atomic',
    guarantee: 'The events of one revision come in one response; a watcher never sees a part of a txn.',
  },
  bookmarkable: {
    id: 'watch/bookmarkable',
    guarantee:
      'After a progress notification, no event at or below its revision arrives, and the progress revision never decreases.',
  },
  resumable: {
    id: 'watch/resumable',
    guarantee: 'The first event is the first change in the range from the requested revision on.',
  },
  reliable: {
    id: 'watch/reliable',
    guarantee: 'No event is lost or invented: a watcher receives exactly the changes that the store made.',
  },
  isCreate: {
    id: 'watch/is-create',
    guarantee: 'An event is marked as creating its key if and only if the key did not exist before.',
  },
  prevKv: {
    id: 'watch/prev-kv',
    guarantee:
      'The prev_kv of an event is the key-value pair just before its revision. It is omitted only if that revision was compacted.',
  },
} as const satisfies Record<string, Property>;

export type WatchGuarantee = keyof typeof watchGuarantees;

/** The first event that a watch wrongly received or missed. */
export interface WatchViolation extends ViolationMessage {
  readonly guarantee: WatchGuarantee;
  readonly watch: number;
  readonly details: readonly StructuredMessage[];
  readonly atNs: number;
  /** The revision of the wrong or missing event. */
  readonly revision: number;
  readonly key: string | null;
}

const notLookedUp = -2;

/** Checks one watch's responses in order. */
class WatchReader {
  events = 0;
  private readonly watch: WatchRecord;
  private readonly changes: Changes | null;
  /** The highest revision that any client requested to compact. */
  private readonly compacted: number;
  private readonly time: TimeText;
  /** The first key of the watched range. If `single` is true, it is the only watched key. */
  private readonly from: ByteString;
  private readonly single: boolean;
  private readonly noPut: boolean;
  private readonly noDelete: boolean;
  private violation: WatchViolation | null = null;
  private atNs = 0;
  /** The watch's start revision. It must not receive events with a lower revision. */
  private start = 0;
  private last = 0;
  private lastResponse: WatchResponse | null = null;
  /**
   * The keys of the events received for the latest revision, used to detect duplicates. `lastKey` is the
   * first of them, and `lastKeys` holds the rest.
   */
  private lastKey = '';
  private readonly lastKeys = new Set<string>();
  private progress = 0;
  /** The first progress notification from before the start. It hides no worse violation. */
  private beforeStart: { readonly revision: number; readonly atNs: number } | null = null;
  /**
   * The position of the next change that the watch should receive. It is an index into `changes`, or into
   * `own` for a single-key watch.
   */
  private next = 0;
  private received = false;
  /** False while the watch's start revision is unknown. */
  private anchored = false;
  /** Per key of the store: 1 if it is in the watched range. */
  private readonly wanted: Uint8Array;
  /** For a single-key watch, the indexes of that key's changes. Null for a range watch. */
  private readonly own: readonly number[] | null;
  /**
   * Caches the result of `due()`: the index of the next expected change, -1 if there is none, or
   * `notLookedUp`.
   */
  private dueNow = notLookedUp;
  private readonly formatter: WatchFormatter;

  constructor(watch: WatchRecord, changes: Changes | null, compacted: number, time: TimeText) {
    this.watch = watch;
    this.changes = changes;
    this.compacted = compacted;
    this.time = time;
    this.formatter = new WatchFormatter(changes, time);
    const { range_end, filters = [] } = watch.request;
    this.from = firstKeyOf(watch.request);
    this.single = isOneKey(range_end);
    this.noPut = filters.includes('NOPUT');
    this.noDelete = filters.includes('NODELETE');
    this.wanted = Uint8Array.from(changes?.table.keys ?? [], (each) =>
      inRange(each, this.from, range_end) ? 1 : 0,
    );
    const id = changes?.table.find(this.from) ?? -1;
    this.own = !this.single ? null : id < 0 ? [] : (changes?.ofKey[id] as number[]);
  }

  read(): WatchViolation | null {
    const { responses, request } = this.watch;
    this.start = startRevisionOf(request);
    // Without a start revision, the watch starts after the revision in its creation response.
    const first = responses[0]?.response;
    if (this.start === 0 && first !== undefined && watchResponseKind(first) === 'created')
      this.start = first.header.revision + 1;
    this.anchored = this.start > 0;
    this.seek(this.start);
    for (const { ns, response } of responses) {
      this.atNs = ns;
      const kind = watchResponseKind(response);
      if (response.events?.length !== 0) this.onEvents(response);
      if (kind === 'progress') this.onProgress(response);
      else if (kind === 'canceled') this.onCanceled(response);
      if (this.violation !== null) break;
    }
    if (this.violation === null) this.atEnd();
    if (this.violation === null) this.checkProgressBeforeStart();
    return this.violation;
  }

  /** A client that resumes from such a notification receives events from before its start (etcd #20221). */
  private checkProgressBeforeStart(): void {
    if (this.beforeStart === null) return;
    const { revision, atNs } = this.beforeStart;
    this.atNs = atNs;
    this.fail('notBefore', revision, null, (context) =>
      about('earlyProgress').msg(
        'watch/progress-before-start',
        '{watch}: progress was reported at revision {revision}, before its start, at {time}',
        {
          ...context,
          revision,
        },
      ),
    );
  }

  /**
   * At the end of the history, checks that the watch received all events of the last revision that it started
   * to receive.
   */
  private atEnd(): void {
    const due = this.due();
    if (due < 0 || this.changes?.revision[due] !== this.last || this.lastResponse?.fragment === true) return;
    const what: PendingMessage<'watch' | 'time'> = (context) =>
      msg(
        'watch/partial-revision',
        '{watch}: it received a part of revision {revision}, but not {change}, at {time}',
        { ...context, revision: this.last, change: this.formatter.changeText(due) },
      );
    this.fail('atomic', this.last, this.formatter.keyOf(due), what);
  }

  private fail(
    guarantee: WatchGuarantee,
    revision: number,
    key: ByteString | null,
    what: PendingMessage<'watch' | 'time'>,
  ): void {
    const { watch, time } = this;
    const { range_end } = watch.request;
    const start = startRevisionOf(watch.request);
    const from = toText(this.from);
    const end = range_end === undefined || range_end === toTheEnd ? '' : toText(range_end);
    const range = this.single ? from : `${from}..${end}`;
    const since = start > 0 ? msg('watch/from-revision', ' from revision {start}', { start }) : '';
    const watchName =
      watch.client === undefined
        ? msg('watch/id', 'watch {id}', { id: watch.id })
        : msg('watch/id-and-client', 'watch {id} of {client}', { id: watch.id, client: watch.client });
    const finding: ViolationMessage = what({
      watch: msg('watch/description', '{watch} on {range}{since}', { watch: watchName, range, since }),
      time: time(this.atNs),
    });
    this.violation ??= {
      guarantee,
      watch: watch.id,
      ...finding,
      subject: { kind: 'watch', ...finding.subject, watch: watch.id } as ViolationSubject,
      details: this.formatter.context(this.watch, revision),
      atNs: this.atNs,
      revision,
      key: key === null ? null : toText(key),
    };
  }

  // --- Checking each watch response

  private onProgress({ header: { revision } }: WatchResponse): void {
    if (revision < this.progress) {
      this.fail('bookmarkable', revision, null, (context) =>
        msg(
          'watch/progress-regressed',
          '{watch}: progress went back from revision {progress} to {revision}, at {time}',
          { ...context, progress: this.progress, revision },
        ),
      );
    }
    if (revision < this.start - 1) this.beforeStart ??= { revision, atNs: this.atNs };
    this.progress = Math.max(this.progress, revision);
    const due = this.due();
    if (due < 0 || (this.changes?.revision[due] as number) > revision) return;
    const missing = this.changes?.revision[due] as number;
    const key = this.formatter.keyOf(due);
    const late = this.comesLater(missing, key);
    // An event that arrives after a progress notification for its revision violates `bookmarkable`. An event
    // that never arrives violates `reliable`.
    const rest =
      late === null
        ? msg('watch/never-delivered', 'was never delivered')
        : msg('watch/delivered-late', 'came only at {time}', { time: this.time(late.ns) });
    this.fail(late === null ? 'reliable' : 'bookmarkable', missing, key, (context) =>
      msg(
        'watch/early-progress',
        '{watch}: progress was reported at revision {revision}, but {change} {outcome}, at {time}',
        { ...context, revision, change: this.formatter.changeText(due), outcome: rest },
      ),
    );
  }

  /**
   * Finds the response that delivered the event for this key and revision, or returns null if none did.
   * Called only after a violation, to tell a late event from a missing one.
   */
  private comesLater(revision: number, key: ByteString): ReceivedResponse | null {
    const isIt = ({ kv }: WatchEvent): boolean => kv.mod_revision === revision && kv.key === key;
    return this.watch.responses.find(({ response }) => response.events?.some(isIt) === true) ?? null;
  }

  private onCanceled({ compact_revision: compactRevision }: WatchResponse): void {
    if (compactRevision === 0) return;
    const needed = Math.max(this.start, this.last + 1, this.progress + 1);
    if (needed >= compactRevision) {
      this.fail('reliable', compactRevision, null, (context) =>
        msg(
          'watch/needless-cancel',
          '{watch}: cancelled as compacted at revision {compactRevision}, but it needed nothing below {needed}, at {time}',
          { ...context, compactRevision, needed },
        ),
      );
    } else if (compactRevision > this.compacted) {
      this.fail('reliable', compactRevision, null, (context) =>
        msg(
          'watch/unrequested-compaction',
          '{watch}: cancelled as compacted at revision {compactRevision}, which no client requested, at {time}',
          { ...context, compactRevision },
        ),
      );
    }
  }

  private onEvents(response: WatchResponse): void {
    for (const event of response.events ?? []) {
      this.events++;
      this.onEvent(event, response);
      if (this.violation !== null) return;
    }
    const { revision } = response.header;
    if (revision < this.last) {
      this.fail('ordered', this.last, null, (context) =>
        msg(
          'watch/event-after-header',
          '{watch}: a response of revision {revision} holds an event of revision {eventRevision}, at {time}',
          { ...context, revision, eventRevision: this.last },
        ),
      );
    }
  }

  private onEvent(event: WatchEvent, response: WatchResponse): void {
    const { key, mod_revision: modRevision } = event.kv;
    if (!this.isWanted(key)) {
      return this.fail('filter', modRevision, key, (context) =>
        msg('watch/outside-range', '{watch}: it received {event}, which is not in its range, at {time}', {
          ...context,
          event: eventText(event),
        }),
      );
    }
    if (event.type === 'PUT' ? this.noPut : this.noDelete) {
      return this.fail('filter', modRevision, key, (context) =>
        about('filteredEvent').msg(
          'watch/filtered-event',
          '{watch}: it received {event}, which it had filtered out, at {time}',
          {
            ...context,
            event: eventText(event),
          },
        ),
      );
    }
    if (modRevision < this.start) {
      return this.fail('notBefore', modRevision, key, (context) =>
        about('earlyEvent').msg(
          'watch/before-start',
          '{watch}: it received {event}, before revision {start}, at {time}',
          {
            ...context,
            event: eventText(event),
            start: this.start,
          },
        ),
      );
    }
    if (modRevision < this.last) {
      return this.fail('ordered', modRevision, key, (context) =>
        msg(
          'watch/out-of-order',
          '{watch}: it received {event} after an event of revision {last}, at {time}',
          { ...context, event: eventText(event), last: this.last },
        ),
      );
    }
    if (modRevision <= this.progress) {
      return this.fail('bookmarkable', modRevision, key, (context) =>
        msg(
          'watch/event-after-progress',
          '{watch}: it received {event} after progress at revision {progress}, at {time}',
          { ...context, event: eventText(event), progress: this.progress },
        ),
      );
    }
    const isNext = modRevision > this.last;
    if (!isNext && (key === this.lastKey || this.lastKeys.has(key))) {
      return this.fail('unique', modRevision, key, (context) =>
        about('duplicateEvent').msg(
          'watch/duplicate-event',
          '{watch}: it received {event} twice, at {time}',
          {
            ...context,
            event: eventText(event),
          },
        ),
      );
    }
    if (!isNext && this.lastResponse !== response && this.lastResponse?.fragment !== true) {
      return this.fail('atomic', modRevision, key, (context) =>
        msg(
          'watch/split-revision',
          '{watch}: it received {event} in a different response from the rest of its revision, at {time}',
          { ...context, event: eventText(event) },
        ),
      );
    }
    if (isNext) this.oneKey(key);
    else this.lastKeys.add(key);
    this.last = modRevision;
    this.lastResponse = response;
    if (this.changes !== null) this.compare(event, this.changes);
  }

  private oneKey(key: ByteString): void {
    this.lastKey = key;
    if (this.lastKeys.size > 0) this.lastKeys.clear();
  }

  private isWanted(key: ByteString): boolean {
    if (this.single) return key === this.from;
    // Fast path: the key is almost always that of the expected change.
    const due = this.due();
    if (due >= 0 && key === this.formatter.keyOf(due)) return true;
    const id = this.changes?.table.find(key) ?? -1;
    return id >= 0 ? this.wanted[id] === 1 : inRange(key, this.from, this.watch.request.range_end);
  }

  // --- Comparing events with the store's changes

  /** Advances `next` to the first change at or after a revision. */
  private seek(revision: number): void {
    const { changes } = this;
    if (changes === null) return;
    this.dueNow = notLookedUp;
    const { own } = this;
    if (own === null) {
      this.next = changes.firstFrom(revision);
      return;
    }
    while (this.next < own.length && (changes.revision[own[this.next] as number] as number) < revision)
      this.next++;
  }

  /**
   * Returns the index of the next change that the watch should receive, or -1 if there is none or it is
   * unknown.
   */
  private due(): number {
    if (this.dueNow === notLookedUp) this.dueNow = this.lookUp();
    return this.dueNow;
  }

  private lookUp(): number {
    const { changes, own, wanted, noPut, noDelete } = this;
    if (changes === null || !this.anchored) return -1;
    const { key, create } = changes;
    const count = own === null ? changes.count : own.length;
    for (; this.next < count; this.next++) {
      const change = own === null ? this.next : (own[this.next] as number);
      if (own === null && wanted[key[change] as number] === 0) continue;
      if (create[change] === 0 ? !noDelete : !noPut) return change;
    }
    return -1;
  }

  private compare(event: WatchEvent, changes: Changes): void {
    const { key, value, mod_revision: modRevision } = event.kv;
    if (!this.anchored) {
      this.anchored = true;
      this.seek(modRevision);
    }
    const due = this.due();
    const wanted: WatchGuarantee = this.received ? 'reliable' : 'resumable';
    this.received = true;
    if (due < 0)
      return this.fail('reliable', modRevision, key, (context) =>
        about('phantomEvent').msg(
          'watch/phantom-event',
          '{watch}: it received {event}, which never happened in the store, at {time}',
          {
            ...context,
            event: eventText(event),
          },
        ),
      );
    const revision = changes.revision[due] as number;
    if (revision < modRevision) {
      return this.fail(wanted, revision, this.formatter.keyOf(due), (context) =>
        about('skippedEvent').msg(
          'watch/skipped-change',
          '{watch}: it received {event}, but not {change}, at {time}',
          {
            ...context,
            event: eventText(event),
            change: this.formatter.changeText(due),
          },
        ),
      );
    }
    const isPut = changes.create[due] !== 0;
    const same =
      key === this.formatter.keyOf(due) && (event.type === 'PUT') === isPut && value === changes.value[due];
    if (revision > modRevision || !same) {
      const instead =
        revision === modRevision
          ? msg('watch/actual-change', "; the store's change is {change}", {
              change: this.formatter.changeText(due),
            })
          : '';
      return this.fail('reliable', modRevision, key, (context) =>
        about('phantomEvent').msg(
          'watch/wrong-event',
          '{watch}: it received {event}, which never happened in the store{instead}, at {time}',
          { ...context, event: eventText(event), instead },
        ),
      );
    }
    this.details(event, due, changes);
    this.next++;
    this.dueNow = notLookedUp;
  }

  private details(event: WatchEvent, due: number, changes: Changes): void {
    const { key, mod_revision: modRevision, create_revision: createRevision, version, lease } = event.kv;
    const isPut = event.type === 'PUT';
    if (version !== undefined && version !== changes.version[due]) {
      return this.fail('reliable', modRevision, key, (context) =>
        msg(
          'watch/wrong-version',
          '{watch}: {event} has version {version} instead of {expected}, at {time}',
          { ...context, event: eventText(event), version, expected: changes.version[due] ?? null },
        ),
      );
    }
    if (lease !== undefined && lease !== changes.lease[due]) {
      const what: PendingMessage<'watch' | 'time'> = (context) =>
        msg('watch/wrong-lease', '{watch}: {event} has lease {lease} instead of {expected}, at {time}', {
          ...context,
          event: eventText(event),
          lease: String(lease),
          expected: String(changes.lease[due]),
        });
      return this.fail('reliable', modRevision, key, what);
    }
    const created = isPut && changes.create[due] === modRevision;
    const claimed =
      event.is_create ?? (createRevision === undefined || !isPut ? created : createRevision === modRevision);
    if (claimed === created && createRevision !== undefined && createRevision !== changes.create[due])
      return this.fail('isCreate', modRevision, key, (context) =>
        msg(
          'watch/wrong-create-revision',
          '{watch}: {event} has create_revision {createRevision} instead of {expected}, at {time}',
          { ...context, event: eventText(event), createRevision, expected: changes.create[due] ?? null },
        ),
      );
    if (claimed !== created) {
      const truth = created
        ? msg('watch/key-was-new', 'the key did not exist before')
        : msg('watch/key-existed', 'the key exists since revision {revision}', {
            revision: changes.create[due] ?? null,
          });
      return this.fail('isCreate', modRevision, key, (context) =>
        msg('watch/wrong-create-flag', '{watch}: {event} is marked as {claim}, but {actual}, at {time}', {
          ...context,
          event: eventText(event),
          claim: claimed
            ? msg('watch/creating', 'creating its key')
            : msg('watch/changing', 'changing a key'),
          actual: truth,
        }),
      );
    }
    const shown = pairBefore(event, this.watch.request.prev_kv);
    if (shown !== undefined) this.previous(event, due, changes, shown);
  }

  private previous(event: WatchEvent, due: number, changes: Changes, shown: Pair | null): void {
    const { key, mod_revision: modRevision } = event.kv;
    const before = changes.foundKey(due) ? (changes.previous[due] as number) : -1;
    if (shown === null) {
      // An event may lack the previous pair if the key did not exist, or if that pair may have been compacted
      // before the event was sent.
      if (before < 0 || modRevision - 1 < this.compacted) return;
      return this.fail('prevKv', modRevision, key, (context) =>
        msg(
          'watch/missing-previous',
          '{watch}: {event} lacks its prev_kv, which should be {change}, at {time}',
          {
            ...context,
            event: eventText(event),
            change: this.formatter.changeText(before),
          },
        ),
      );
    }
    const isSameChange =
      before >= 0 &&
      shown.key === key &&
      shown.value === changes.value[before] &&
      (shown.mod_revision === undefined || shown.mod_revision === changes.revision[before]);
    if (isSameChange) return this.previousFields(event, before, changes, shown);
    const truth =
      before < 0 ? msg('watch/no-previous', 'the key did not exist') : this.formatter.changeText(before);
    this.fail('prevKv', modRevision, key, (context) =>
      msg(
        'watch/wrong-previous',
        '{watch}: {event} has the prev_kv {value} of revision {revision}, which does not match the store ({actual}), at {time}',
        {
          ...context,
          event: eventText(event),
          value: quoted(shown.value),
          revision: shown.mod_revision ?? '?',
          actual: truth,
        },
      ),
    );
  }

  /**
   * Checks the other fields of a previous pair that has the value and the revision of the change `before`.
   */
  private previousFields(event: WatchEvent, before: number, changes: Changes, shown: Pair): void {
    const fields = [
      ['lease', changes.lease[before]],
      ['version', changes.version[before]],
      ['create_revision', changes.create[before]],
    ] as const;
    const wrong = fields.find(([name, value]) => shown[name] !== undefined && shown[name] !== value);
    if (wrong === undefined) return;
    const [field, expected] = wrong;
    this.fail('prevKv', event.kv.mod_revision, event.kv.key, (context) =>
      msg(
        'watch/wrong-previous-field',
        '{watch}: the prev_kv of {event} has {field} {reported} instead of {expected}, at {time}',
        {
          ...context,
          event: eventText(event),
          field,
          reported: String(shown[field]),
          expected: String(expected),
        },
      ),
    );
  }
}

const linesMax = 12;
/** How many revisions before and after a violation its message shows as context. */
const around = 2;

/** Formats watch events and store changes for messages. */
class WatchFormatter {
  private readonly changes: Changes | null;
  private readonly time: TimeText;

  constructor(changes: Changes | null, time: TimeText) {
    this.changes = changes;
    this.time = time;
  }

  keyOf(change: number): ByteString {
    return this.changes?.table.keys[this.changes.key[change] as number] ?? emptyByteString;
  }

  /** Formats a change for a message: `put(x, "2") of revision 7`. */
  changeText(change: number): MessageField {
    const { changes } = this;
    if (changes === null) return '';
    const key = toText(this.keyOf(change));
    const isDelete = changes.create[change] === 0;
    const what = isDelete ? `delete(${key})` : `put(${key}, ${quoted(changes.value[change] as ByteString)})`;
    return msg('watch/change', '{change} of revision {revision}', {
      change: what,
      revision: changes.revision[change] ?? null,
    });
  }

  /** Lists the watch's events and the store's changes around a revision. */
  context({ request, responses }: WatchRecord, revision: number): StructuredMessage[] {
    const near = (at: number): boolean => at >= revision - around && at <= revision + around;
    const received: StructuredMessage[] = [];
    for (const { ns, response } of responses) {
      const upTo = response.header.revision;
      if (watchResponseKind(response) === 'progress' && near(upTo)) {
        received.push(
          msg('watch/progress-line', '  progress at revision {revision}, at {time}', {
            revision: upTo,
            time: this.time(ns),
          }),
        );
      }
      for (const event of response.events ?? []) {
        if (near(event.kv.mod_revision))
          received.push(
            msg('watch/event-line', '  {event}, at {time}', { event: eventText(event), time: this.time(ns) }),
          );
      }
    }
    const { changes } = this;
    const did: StructuredMessage[] = [];
    if (changes !== null) {
      const end = changes.firstFrom(revision + around + 1);
      for (let at = changes.firstFrom(revision - around); at < end; at++) {
        if (inRange(this.keyOf(at), firstKeyOf(request), request.range_end))
          did.push(indented(this.changeText(at)));
      }
    }
    return [
      ...(received.length > 0
        ? [msg('watch/received-heading', 'It received:'), ...received.slice(0, linesMax)]
        : []),
      ...(did.length > 0 ? [msg('watch/store-heading', 'The store did:'), ...did.slice(0, linesMax)] : []),
    ];
  }
}

/** Formats a change for a message: `put(x, "2") of revision 7`. */
function eventText({ type, kv: { key, value, mod_revision } }: WatchEvent): StructuredMessage {
  const what = type === 'PUT' ? `put(${toText(key)}, ${quoted(value)})` : `delete(${toText(key)})`;
  return msg('watch/change', '{change} of revision {revision}', { change: what, revision: mod_revision });
}
