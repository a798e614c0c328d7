/**
 * The life of a watch: the change that it missed or misreported, its creation on a member, the states of its
 * watcher there, and what happened to that member's history. The figure has the expected events next to the
 * received ones.
 */
import type { ByteString } from '../../../../core/base/bytes.ts';
import { keyRange, type KeyRange } from '../../../../core/store/mvcc/revision.ts';
import type { LaneId } from '../../../base/lane.ts';
import { msg, type StructuredMessage, verbatim } from '../../../base/message.ts';
import type { TableFigure } from '../../../trace/figure.ts';
import { argument } from '../../../trace/kinds.ts';
import { inRange, startRevisionOf, watchResponseKind } from '../checkers/history/etcd_history.ts';
import type { RecordedWatch } from '../clients/call_history.ts';
import { type JournalRecord, requestOf } from '../state/journal.ts';
import { type Account, describeChanges, describeKeys, Rank, textOf } from './account.ts';
import { addOrigin } from './member.ts';
import type { Past } from './past.ts';
import { addApply } from './replica.ts';

/** A row of the comparison. It has an event that was expected, or received, or both. */
interface Comparison {
  readonly revision: number;
  readonly key?: ByteString;
  readonly expected?: string;
  readonly received?: StructuredMessage;
  readonly isWrong: boolean;
}

/** Returns the watch that the violation names. */
export function watchOf({ violation, cluster }: Past): RecordedWatch | undefined {
  const { subject, fields } = violation;
  const { watches } = cluster.history;
  if (subject !== undefined && 'watch' in subject) return watches.find(({ id }) => id === subject.watch);
  return watches.find(({ id, client }) => id === fields['watch'] && client === fields['client']);
}

/** Adds the life of a watch. */
export function followWatch(account: Account, watch: RecordedWatch): void {
  const { past } = account;
  const { trace } = past;
  const watchEvents = past.all('watched').filter((event) => trace.arg(event, 0) === watch.id);
  const client = past.laneOf(watchEvents[0] ?? 0);
  const rows = compare(past, watch);
  const wrong = rows.find(({ isWrong }) => isWrong);
  addReceived(account, watch, watchEvents);
  const requests = past
    .records('watchRequest')
    .filter((each) => each.client === client && each.atNs >= watch.callNs);
  const created = requests.findLast(({ create }) => create?.key === watch.request.key);
  if (created === undefined) return followFromOutside(account, watch, watchEvents);
  account.figures.push(comparisonTable(rows, wrong));
  const { lane } = created;
  addCreation(account, created, Rank.pivot);
  const change = past
    .records('apply', lane)
    .find(({ replica, changes }) => replica.revision === wrong?.revision && changes.length > 0);
  if (change !== undefined) {
    addApply(account, change, Rank.pivot);
    account.addOperationOf(change.entry.index);
  }
  const since = Math.min(change?.order ?? created.order, created.order);
  addCompaction(account, lane, since, wrong);
  if (Math.max(past.lastOn('boot', lane), past.lastOn('snapshotInstalled', lane)) > since)
    addOrigin(account, lane, Rank.pivot);
  const own = JSON.stringify(keyRange(watch.request.key, watch.request.range_end));
  const watchers = past.records('watcher', lane).filter(({ order }) => order > created.order);
  const isOwn = (each: JournalRecord<'watcher'>): boolean =>
    each.client === client && JSON.stringify(each.range) === own;
  for (const watcher of watchers.filter(isOwn).slice(-3))
    addWatcher(account, watcher, watcher.next === watcher.before ? Rank.stage : Rank.pivot);
  // The watchers that are behind catch up together, in one pass over the history.
  const others = past
    .records('watcher', lane)
    .filter((each) => !isOwn(each) && each.state !== 'synced' && each.atNs > created.atNs - 100_000_000);
  for (const watcher of others.slice(-1)) addWatcher(account, watcher, Rank.stage);
  const progress = requests.findLast(({ create, order }) => create === undefined && order > created.order);
  account.add(
    progress,
    Rank.stage,
    msg('etcd-step/progress-requested', 'receives a progress request from {client}', {
      client: past.nameOf(client),
    }),
  );
  const sent = past
    .records('watchResponse', lane)
    .findLast((each) => each.client === client && watchResponseKind(each.response) === 'progress');
  if (sent !== undefined)
    account.add(
      sent,
      Rank.pivot,
      msg('etcd-step/reports-progress', 'reports progress up to revision {revision}', {
        revision: sent.response.header.revision,
      }),
    );
  const idle = past.records('apply', lane).at(-1);
  if (idle !== undefined && wrong?.expected === undefined) addApply(account, idle, Rank.context);
  const commit = past
    .records('site', lane)
    .findLast(({ site, order }) => site === 'beforeCommit' && order > since);
  if (commit !== undefined && wrong?.expected === undefined)
    account.add(
      commit,
      Rank.context,
      msg('etcd-step/commits-revision', 'commits its database at revision {revision}', {
        revision: commit.status.revision,
      }),
    );
}

/** Of an upstream member, only its responses, restarts and snapshots are known. */
function followFromOutside(
  account: Account,
  { id: watch }: RecordedWatch,
  watchEvents: readonly number[],
): void {
  const { past } = account;
  const [first, last = 0] = [watchEvents[0], watchEvents.at(-1)];
  account.add(first, Rank.stage, msg('etcd-step/watch-opens', 'opens watch {watch}', { watch }));
  const sent = past
    .records('watchResponse')
    .findLast(({ client, order }) => client === past.laneOf(last) && order < last);
  if (sent === undefined) return;
  account.add(sent, Rank.pivot, msg('etcd-step/serves-watch', 'serves watch {watch}', { watch }));
  addOrigin(account, sent.lane, Rank.pivot);
}

function addReceived(
  account: Account,
  { id: watch, responses }: RecordedWatch,
  watchEvents: readonly number[],
): void {
  const { past } = account;
  const received = watchEvents
    .filter((event) => past.trace.arg(event, argument('watched', 'count')) > 0)
    .slice(-2);
  const batches = responses
    .filter(
      ({ ns, response }) => (response.events?.length ?? 0) > 0 && ns <= past.timeOf(received.at(-1) ?? 0),
    )
    .slice(-2);
  for (const [at, event] of received.entries()) {
    const revisions = batches[at]?.response.events?.map(({ kv }) => kv.mod_revision) ?? [];
    const listed =
      revisions.length > 4 ? [...revisions.slice(0, 2), '\u2026', revisions.at(-1) ?? 0] : revisions;
    account.add(
      event,
      at === received.length - 1 ? Rank.pivot : Rank.context,
      msg('etcd-step/watch-receives', 'watch {watch} receives revision {revisions}', {
        watch,
        revisions: listed,
      }),
    );
  }
  const kindOf = (event: number): unknown =>
    (JSON.parse(past.trace.text(event, argument('watched', 'text'))) as { kind?: string }).kind;
  const resumed = watchEvents.slice(-50).findLast((event) => kindOf(event) === 'resumed');
  if (resumed !== undefined)
    account.add(
      resumed,
      Rank.stage,
      msg('etcd-step/watch-resumes', 'resumes watch {watch} from revision {revision}', {
        watch,
        revision: past.trace.arg(resumed, 1),
      }),
    );
}

function addCreation(account: Account, record: JournalRecord<'watchRequest'>, rank: Rank): void {
  const { create, client, status } = record;
  if (create === undefined) return;
  const fields = {
    client: account.past.nameOf(client),
    keys: describeKeys(create.key, create.range_end),
    revision: status.revision,
  };
  const start = create.start_revision ?? 0;
  account.add(
    record,
    rank,
    start === 0
      ? msg('etcd-step/watches-now', 'at revision {revision}, starts a watch of {client} on {keys}', fields)
      : msg(
          'etcd-step/watches',
          'at revision {revision}, starts a watch of {client} on {keys} from revision {start}',
          { ...fields, start },
        ),
  );
}

function addCompaction(account: Account, lane: LaneId, since: number, wrong: Comparison | undefined): void {
  const { past } = account;
  const compaction = past
    .records('apply', lane)
    .findLast(({ entry, error }) => requestOf(entry)?.kind === 'compact' && error === undefined);
  if (compaction === undefined || compaction.order < since) return;
  addApply(account, compaction, Rank.pivot);
  account.addOperationOf(compaction.entry.index);
  const key = wrong?.key;
  if (wrong === undefined || key === undefined) return;
  const states = [...past.records('site', lane), ...past.records('load', lane)].sort(
    (a, b) => a.order - b.order,
  );
  const gone = states.find(
    ({ order, keys }) =>
      order > compaction.order &&
      keys !== undefined &&
      !(keys.get(key) ?? []).some((each) => Math.abs(each) === wrong.revision),
  );
  const fields = { revision: wrong.revision, key: textOf(key) };
  if (gone === undefined) return;
  account.add(
    gone,
    Rank.pivot,
    'site' in gone
      ? msg(
          'etcd-step/compacted-away',
          'finishes the compaction to revision {compacted}. Its index no longer has revision {revision} of {key}',
          { ...fields, compacted: gone.status.compacted },
        )
      : msg(
          'etcd-step/loads-without',
          'rebuilds its index from the database, without revision {revision} of {key}',
          fields,
        ),
  );
}

const describeRange = (range: KeyRange): string =>
  range.kind === 'point' ? textOf(range.key) : describeKeys(range.low, range.high ?? ('\0' as ByteString));

function addWatcher(account: Account, record: JournalRecord<'watcher'>, rank: Rank): void {
  const { client, range, state, before, next } = record;
  const watcher = msg('etcd-step/watcher', 'the watcher of {client} on {keys}', {
    client: account.past.nameOf(client),
    keys: describeRange(range),
  });
  const condition =
    state === 'synced'
      ? msg('etcd-step/watcher-synced', 'counts as caught up')
      : state === 'unsynced'
        ? msg('etcd-step/watcher-unsynced', 'has to catch up')
        : msg('etcd-step/watcher-blocked', 'waits for room in its stream');
  account.add(
    record,
    rank,
    before === next
      ? msg('etcd-step/watcher-at', '{watcher} {condition}, from revision {next}', {
          watcher,
          condition,
          next,
        })
      : msg('etcd-step/watcher-moves', '{watcher} moves from revision {before} to {next}, and {condition}', {
          watcher,
          before,
          next,
          condition,
        }),
  );
}

/** Aligns what the watch received with the changes that the members applied. */
function compare(past: Past, { request, responses }: RecordedWatch): Comparison[] {
  const start = startRevisionOf(request) || (responses[0]?.response.header.revision ?? 0) + 1;
  const byRevision = new Map(
    past
      .records('apply')
      .flatMap(({ replica, changes }) => (changes.length > 0 ? [[replica.revision, changes] as const] : [])),
  );
  const filters = request.filters ?? [];
  const expected = [...byRevision]
    .filter(([revision]) => revision >= start)
    .sort(([a], [b]) => a - b)
    .flatMap(([revision, changes]) =>
      changes
        .filter(
          ({ kv, tombstone }) =>
            inRange(kv.key, request.key, request.range_end) &&
            !filters.includes(tombstone ? 'NODELETE' : 'NOPUT'),
        )
        .map((change) => ({ revision, key: change.kv.key, expected: describeChanges([change]) })),
    );
  const rows: Comparison[] = [];
  let next = 0;
  const skipBelow = (revision: number): void => {
    for (let each = expected[next]; each !== undefined && each.revision < revision; each = expected[++next])
      rows.push({ ...each, isWrong: true });
  };
  for (const { response } of responses.filter(({ ns }) => ns <= past.timeOf(past.end))) {
    if (watchResponseKind(response) === 'progress') {
      const { revision } = response.header;
      skipBelow(revision + 1);
      rows.push({ revision, received: msg('etcd-figure/progress', 'progress'), isWrong: false });
    }
    for (const { type, kv } of response.events ?? []) {
      const [revision, text] = [kv.mod_revision, describeChanges([{ tombstone: type === 'DELETE', kv }])];
      skipBelow(revision);
      const match = expected[next]?.revision === revision ? expected[next++] : undefined;
      rows.push({
        revision,
        key: kv.key,
        ...match,
        received: verbatim(text),
        isWrong: match?.expected !== text,
      });
    }
  }
  skipBelow(rows.some(({ isWrong }) => isWrong) ? 0 : (expected[next]?.revision ?? 0) + 1);
  return rows;
}

function comparisonTable(rows: readonly Comparison[], wrong: Comparison | undefined): TableFigure {
  const start = Math.max(0, (wrong === undefined ? rows.length - 4 : rows.indexOf(wrong)) - 2);
  const nothing = msg('etcd-figure/nothing', 'nothing');
  return {
    kind: 'table',
    title: msg('etcd-figure/watch', "The watch's events, by revision"),
    groups: [
      {
        columns: [
          { text: msg('etcd-figure/expected', 'expected') },
          { text: msg('etcd-figure/received', 'received') },
        ],
      },
    ],
    rows: rows.slice(start, start + 7).map(({ revision, expected, received, isWrong }) => ({
      label: verbatim(`${revision}`),
      cells: [{ text: expected === undefined ? nothing : verbatim(expected) }, { text: received ?? nothing }],
      ...(isWrong && { isMarked: true }),
    })),
  };
}
