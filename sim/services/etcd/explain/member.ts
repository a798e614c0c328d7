/**
 * The life of a member's state: where it last came from (a restart or a snapshot), the files that hold it,
 * and the input that the member was handling when an invariant failed.
 */
import { pageBytes } from '../../../../core/limits.ts';
import { dbPath } from '../../../../core/server/boot.ts';
import type { LaneId } from '../../../base/lane.ts';
import { msg, type StructuredMessage, verbatim } from '../../../base/message.ts';
import type { ServiceAccount } from '../../../run/scenario/service.ts';
import type { TableFigure } from '../../../trace/figure.ts';
import { argument, Kind } from '../../../trace/kinds.ts';
import type { JournalRecord } from '../state/journal.ts';
import { type Account, describeMessage, Rank } from './account.ts';
import type { Past } from './past.ts';

/** Returns the failpoints that fired, each with the fault that armed it. */
export function firingsOf(past: Past): ServiceAccount['firings'] {
  const armed = past.all('fault').map((event) => ({
    event,
    ...(JSON.parse(past.trace.text(event, 0)) as { member?: number; site?: string }),
  }));
  return past.records('failpoint').flatMap(({ lane, order, site, label: own }) => {
    const at = armed.findLastIndex(
      (each) => each.event < order && each.member === lane && each.site === site,
    );
    if (at < 0) return [];
    const label =
      own ??
      msg('etcd-step/failpoint', 'crash {machine} at {site}', {
        machine: past.nameOf(lane),
        site,
      });
    return armed.splice(at, 1).map(({ event }) => ({ fault: event, event: order, label }));
  });
}

/** Adds the last restart or snapshot from which a member got its state by `upTo`. Returns its event or -1. */
export function addOrigin(account: Account, lane: LaneId, rank: Rank, upTo = account.past.end): number {
  const { past } = account;
  const [boot, install] = [past.lastOn('boot', lane, upTo), past.lastOn('snapshotInstalled', lane, upTo)];
  if (install > boot) addInstall(account, install, rank);
  else if (past.lastOn('boot', lane, boot - 1) >= 0) addRestart(account, lane, upTo, rank);
  else return -1;
  return Math.max(boot, install);
}

function addInstall(account: Account, install: number, rank: Rank): void {
  const { past } = account;
  const fields = { index: past.trace.arg(install, 0), revision: past.trace.arg(install, 2) };
  const { consistentIndex = fields.index } = past.statusAfter(install) ?? {};
  if (consistentIndex < fields.index)
    return account.add(
      install,
      Rank.flaw,
      msg(
        'etcd-step/installs-old-index',
        "installs the leader's snapshot at entry {index}, but keeps the consistent index {consistentIndex}",
        { index: fields.index, consistentIndex },
      ),
    );
  // Upstream etcd does not log the revision.
  if (fields.revision === 0)
    return account.add(
      install,
      rank,
      msg('etcd-step/installs-entry', "installs the leader's snapshot at entry {index}", {
        index: fields.index,
      }),
    );
  const hasAuth = past.records('load').find(({ order }) => order === install)?.hasAuth === true;
  account.add(
    install,
    rank,
    hasAuth
      ? msg(
          'etcd-step/installs-auth',
          "installs the leader's snapshot at entry {index}, revision {revision}, with auth enabled",
          fields,
        )
      : msg(
          'etcd-step/installs',
          "installs the leader's snapshot at entry {index}, revision {revision}",
          fields,
        ),
  );
}

/** Adds a member's last restart up to `upTo`, and what it was doing to its database before. */
export function addRestart(account: Account, lane: LaneId, upTo: number, rank: Rank): void {
  const { past } = account;
  const boot = past.lastOn('boot', lane, upTo);
  const load = past
    .records('load', lane)
    .find(({ order }) => order > boot && past.timeOf(order) === past.timeOf(boot));
  account.add(
    load ?? boot,
    rank,
    load === undefined ? msg('etcd-step/starts', 'restarts from its disk') : describeRestart(past, load),
  );
  addDatabaseWork(
    account,
    lane,
    past.lastOn('boot', lane, boot - 1),
    boot,
    rank === Rank.pivot ? Rank.stage : Rank.context,
  );
}

/** Describes the state with which a member has restarted. */
function describeRestart({ trace }: Past, { order, replica }: JournalRecord<'load'>): StructuredMessage {
  const snapshot = trace.arg(order, argument('recovered', 'snapshot'));
  return msg(
    'etcd-step/recovers',
    'restarts at revision {revision}: consistent index {index}, commit {commit}, log up to {last}',
    {
      revision: replica.revision,
      index: replica.index,
      commit: trace.arg(order, argument('recovered', 'commit')),
      last: snapshot + trace.arg(order, 0),
    },
  );
}

/** Adds the last database commit, defragmentation and end of a compaction between two moments. */
export function addDatabaseWork(account: Account, lane: LaneId, from: number, to: number, rank: Rank): void {
  const sites = account.past
    .records('site', lane)
    .filter(({ order, site }) => order > from && order < to && site !== 'raftBeforeWALSaveSnapshot');
  for (const site of new Map(sites.map((each) => [each.site, each])).values()) addSite(account, site, rank);
}

/** Adds a database commit, the start of a defragmentation or the end of a compaction. */
export function addSite(account: Account, site: JournalRecord<'site'>, rank: Rank): void {
  const { applied, savedIndex: consistentIndex, revision, compacted } = site.status;
  const label =
    site.site === 'beforeCommit'
      ? msg(
          'etcd-step/commits-database',
          'commits its database at entry {applied}, revision {revision}, with consistent index {consistentIndex}',
          { applied, revision, consistentIndex },
        )
      : site.site === 'defragBeforeCopy'
        ? msg('etcd-step/defragments', 'starts to defragment its database, at entry {applied}', { applied })
        : msg('etcd-step/compacted', 'finishes the compaction to revision {compacted}', { compacted });
  // A restart skips the entries up to the consistent index, so the data must have exactly those.
  account.add(site, site.site === 'beforeCommit' && consistentIndex > applied ? Rank.flaw : rank, label);
}

/**
 * Adds the last disk faults of a member up to `upTo`, in the files whose paths include `file`. A lying disk
 * lies at every sync, so only one is shown: the first after the event `write`, or else the last.
 */
export function addDiskFaults(account: Account, lane: LaneId, upTo: number, file = '', write = upTo): void {
  const { trace } = account.past;
  const faults = account.past
    .all('diskFault', lane)
    .filter((each) => each <= upTo && trace.text(each, 1).includes(file));
  const isLie = (event: number): boolean => trace.text(event, 0) === 'lying sync';
  const lie = faults.find((each) => isLie(each) && each > write) ?? faults.findLast(isLie);
  if (lie !== undefined)
    account.add(
      lie,
      Rank.pivot,
      msg('etcd-step/lying-sync', 'fsync of {file} reports success, but persists nothing', {
        file: fileName(trace.text(lie, 1)),
      }),
    );
  for (const event of faults.filter((each) => !isLie(each)).slice(-2))
    account.add(
      event,
      Rank.pivot,
      msg('etcd-step/disk-fault', 'disk fault: {fault} in {file} at byte {offset}', {
        fault: trace.text(event, 0),
        file: fileName(trace.text(event, 1)),
        offset: trace.arg(event, 2),
      }),
    );
}

// --- Files

const fileName = (path: string): string =>
  path.replace(/^member\//, '').replaceAll(/\b0{4,}(?=[\da-f])/g, '');

/**
 * Adds the life of the files that the violation names on a member. Returns false if it names none. The file
 * at which a member fails need not be the one that was damaged, so it shows the writes whose loss is needed.
 */
export function followFiles(account: Account, lane: LaneId): boolean {
  const { past } = account;
  const { trace } = past;
  const lost = past.neededLosses.filter((loss) => loss.lane === lane).map(({ path }) => path);
  const named = past.strings.flatMap((text) => text.split(/[\s:,]+/));
  const words = new Set(named.some((word) => word.startsWith('member/')) ? [...named, ...lost] : named);
  const paths = (event: number): string[] =>
    trace.kinds[event] === Kind.rename
      ? [trace.text(event, 0), trace.text(event, 1)]
      : [trace.text(event, 0)];
  const own = (kind: 'write' | 'rename' | 'remove' | 'truncate'): number[] =>
    past.all(kind, lane).filter((event) => paths(event).some((path) => words.has(path)));
  const [writes, renames, removals] = [own('write'), own('rename'), [...own('remove'), ...own('truncate')]];
  if (writes.length + renames.length + removals.length === 0) return false;
  const crash = past.lastOn('crash', lane);
  const end = crash < 0 ? past.end : crash;
  // A file that has gone matters for where it went, and not for its contents.
  const isGone = own('remove').length > 0 || renames.some((event) => words.has(trace.text(event, 0)));
  if (!isGone)
    addWrites(
      account,
      writes.filter((event) => event < end && (lost.length === 0 || lost.includes(trace.text(event, 0)))),
      end,
    );
  const moves = [...renames, ...removals].sort((a, b) => a - b).slice(-2);
  const targets = new Set(moves.flatMap(paths).filter((path) => !path.includes('tmp')));
  const later = past
    .all('rename', lane)
    .filter((event) => event > (moves[0] ?? end) && (isGone || targets.has(trace.text(event, 1))));
  for (const event of [...moves, ...later.slice(-3)])
    addMove(account, event, isGone || writes.length === 0 ? Rank.pivot : Rank.context);
  const since = Math.min(...moves, ...writes.slice(-1));
  for (const delivery of past
    .deliveries('MsgSnap', lane)
    .filter((each) => isGone || past.timeOf(since) - past.timeOf(each) < 1e9)
    .slice(-2))
    account.addMessage(past.causeOf(delivery), Rank.stage);
  if (isGone) {
    const defragment = past.records('site', lane).findLast(({ site }) => site === 'defragBeforeCopy');
    if (defragment !== undefined) addSite(account, defragment, Rank.stage);
    const install = past.lastOn('snapshotInstalled', lane);
    if (install >= 0) addInstall(account, install, Rank.stage);
  }
  return true;
}

/** Adds the last writes to a file before `end`, and the first that overwrote a log. */
function addWrites(account: Account, writes: readonly number[], end: number): void {
  const { past } = account;
  const { trace } = past;
  const last = writes.at(-1);
  if (last === undefined) return;
  const path = trace.text(last, 0);
  // At its start a member rewrites the end of its WAL as it found it, to make sure that it is durable.
  const isAtStart = (event: number): boolean => path !== dbPath && past.isAtStart(event);
  const own = writes.filter((event) => trace.text(event, 0) === path && !isAtStart(event));
  const syncs = past
    .all('syncDone', past.laneOf(last))
    .filter((done) => done < end && trace.text(done, 0) === path);
  const isSynced = (write: number): boolean => syncs.some((done) => past.causeOf(done) > write);
  const fateOf = (write: number): StructuredMessage =>
    isSynced(write) ? msg('etcd-step/synced', 'synced') : msg('etcd-step/never-synced', 'never synced');
  if (path === dbPath) return addPageWrites(account, own, fateOf);
  const endOf = (write: number): number => trace.arg(write, 1) + trace.arg(write, 2);
  const lane = past.laneOf(last);
  const over = own.findIndex(
    (write, at) =>
      at > 0 &&
      trace.arg(write, 1) < endOf(own[at - 1] as number) &&
      own.slice(0, at).some((each) => trace.arg(each, 1) > trace.arg(write, 1) && isSynced(each)),
  );
  const words = past.strings.flatMap((text) => text.split(/[\s:,]+/));
  const offset =
    words.includes(path) && words.includes('byte') ? Number(words[words.indexOf('byte') + 1]) : NaN;
  const named = own.findLastIndex((write) => trace.arg(write, 1) <= offset && offset < endOf(write));
  const middle = over > 0 ? over : named >= 0 ? named : own.length - 1;
  const snapshots = past.records('site', lane).filter(({ site }) => site === 'raftBeforeWALSaveSnapshot');
  for (const write of own.slice(Math.max(0, middle - 1), middle + 2)) {
    const fields = { file: fileName(path), from: trace.arg(write, 1), to: endOf(write), fate: fateOf(write) };
    const { commit = 0 } = past.statusAfter(write) ?? {};
    const isSnapshot = snapshots.some(
      ({ order, atNs }) =>
        order < write && atNs === past.timeOf(write) && own.find((each) => each > order) === write,
    );
    const label =
      write === own[over]
        ? msg(
            'etcd-step/writes-over',
            'writes bytes {from} to {to} of {file}, over older records ({fate})',
            fields,
          )
        : isSnapshot
          ? msg(
              'etcd-step/writes-snapshot',
              'writes the record of a snapshot at bytes {from} to {to} of {file} ({fate})',
              fields,
            )
          : msg(
              'etcd-step/writes',
              'at commit index {commit}, writes entries or hard state at bytes {from} to {to} of {file} ({fate})',
              { ...fields, commit },
            );
    account.add(write, write === own[over] ? Rank.flaw : Rank.pivot, label);
    if (write === own[over]) addRestart(account, lane, write, Rank.stage);
  }
}

/** Adds the writes of the last two database commits. The first two pages of a database are its meta pages. */
function addPageWrites(
  account: Account,
  writes: readonly number[],
  fateOf: (write: number) => StructuredMessage,
): void {
  const { past } = account;
  const { trace } = past;
  const starts = past
    .records('site', past.laneOf(writes[0] as number))
    .filter(({ site, order }) => site === 'beforeCommit' && order < (writes.at(-1) as number));
  const [previous = 0, current = 0] = starts.slice(-2).map(({ order }) => order);
  const pagesOf = (write: number): number[] =>
    Array.from(
      { length: Math.ceil(trace.arg(write, 2) / pageBytes) },
      (_, at) => Math.floor(trace.arg(write, 1) / pageBytes) + at,
    );
  const isMeta = (write: number): boolean => trace.arg(write, 1) < 2 * pageBytes;
  const commits = [
    writes.filter((write) => write > previous && write < current),
    writes.filter((write) => write > current),
  ];
  const live = new Set(commits[0]?.filter((write) => !isMeta(write)).flatMap(pagesOf));
  for (const [at, commit] of commits.entries()) {
    const rank = at === 0 ? Rank.stage : Rank.pivot;
    const [meta, data] = [commit.find(isMeta), commit.filter((write) => !isMeta(write))];
    const [pages, first] = [data.flatMap(pagesOf), data[0]];
    const reused = at === 0 ? [] : pages.filter((page) => live.has(page));
    if (first !== undefined) {
      const fields = { pages: pages.slice(0, 8), fate: fateOf(data.at(-1) as number) };
      account.add(
        first,
        reused.length > 0 ? Rank.flaw : rank,
        reused.length > 0
          ? msg(
              'etcd-step/writes-live-pages',
              'writes database pages {pages} ({fate}). The previous commit has its data in {reused}',
              { ...fields, reused: reused.slice(0, 8) },
            )
          : msg('etcd-step/writes-pages', 'writes database pages {pages} ({fate})', fields),
      );
    }
    if (meta === undefined) continue;
    account.add(
      meta,
      meta < (first ?? Infinity) ? Rank.flaw : rank,
      meta < (first ?? Infinity)
        ? msg(
            'etcd-step/writes-meta-first',
            'writes the meta page of a commit before any of its data pages ({fate})',
            { fate: fateOf(meta) },
          )
        : msg('etcd-step/writes-meta', 'writes the meta page of that commit ({fate})', {
            fate: fateOf(meta),
          }),
    );
  }
}

function addMove(account: Account, event: number, rank: Rank): void {
  const { trace } = account.past;
  const file = fileName(trace.text(event, 0));
  if (trace.kinds[event] === Kind.remove)
    return account.add(event, rank, msg('etcd-step/removes', 'deletes {file}', { file }));
  if (trace.kinds[event] === Kind.truncate)
    return account.add(
      event,
      rank,
      msg('etcd-step/truncates', 'truncates {file} to {size} bytes', { file, size: trace.arg(event, 1) }),
    );
  const target = fileName(trace.text(event, 1));
  account.add(event, rank, msg('etcd-step/renames', 'renames {file} to {target}', { file, target }));
}

// --- The last input

/**
 * Adds the message that a member was handling when an invariant failed, and what it sent and logged. Returns
 * whether the input was a message.
 */
export function followLastInput(account: Account, lane: LaneId): boolean {
  const { past } = account;
  const { trace, violation } = past;
  const mark =
    violation.evidence.find((event) => trace.kinds[event] === Kind.violation) ?? Math.floor(past.end);
  const own: number[] = [];
  for (let event = mark; event >= 0 && past.timeOf(event) === violation.atNs; event--)
    if (past.laneOf(event) === lane) own.unshift(event);
  const [first] = own;
  if (first === undefined) return false;
  const input = own.find((event) => past.isDelivery(event));
  if (input !== undefined) addDelivery(account, input, Rank.pivot);
  else {
    // A response leaves once the disk has synced, in another input than the request.
    const last = past.all('deliver', lane).findLast((event) => past.isDelivery(event));
    if (last !== undefined) addDelivery(account, last, Rank.context);
  }
  const status = past.statusAt(lane, first);
  if (status !== undefined && trace.kinds[first] !== Kind.boot) {
    const { role, term, lastIndex, commit, applied } = status;
    const label = msg(
      'etcd-step/status',
      'is {role} in term {term}: log up to {lastIndex}, commit {commit}, applied {applied}',
      { role, term, lastIndex, commit, applied },
    );
    account.add(past.justAfter(first), Rank.pivot, label);
  }
  for (const send of own.filter((event) => trace.kinds[event] === Kind.send).slice(0, 2))
    account.addMessage(send, Rank.stage);
  for (const event of own
    .filter((each) => trace.kinds[each] === Kind.log && !past.isAtStart(each))
    .slice(0, 2))
    addLogLine(account, event, Rank.context);
  if (input === undefined) return false;
  const sender = past.laneOf(past.causeOf(input));
  account.addMessage(
    past.sends('MsgAppResp', lane).findLast((send) => send < input && trace.arg(send, 0) === sender),
    Rank.stage,
  );
  return true;
}

/** Adds the arrow of a delivered message. */
export function addDelivery(account: Account, delivery: number, rank: Rank): void {
  const { past } = account;
  const send = past.causeOf(delivery);
  const sent = past.messageOf(send);
  if (sent.to === past.laneOf(delivery)) return account.addMessage(send, rank);
  const fields = { message: describeMessage(sent), sender: past.nameOf(sent.lane), member: `n${sent.to}` };
  account.add(
    delivery,
    Rank.flaw,
    msg('etcd-step/misaddressed', 'receives {message}, which {sender} addressed to {member}', fields),
  );
}

/** Adds a line of a member's own log, without the member id with which Raft starts it. */
export function addLogLine(account: Account, event: number, rank: Rank): void {
  const line = account.past.trace
    .text(event, 1)
    .replace(/^[\da-f]+ /, '')
    .slice(0, 130);
  account.add(event, rank, msg('etcd-step/logs', 'logs: {line}', { line }));
}

/** Draws each member's position at the violation. */
export function statusTable(past: Past, marked: readonly number[]): TableFigure[] {
  const rows = past.members.flatMap((lane) => {
    const status = past.statusAt(lane);
    if (status === undefined) return [];
    const { role, term, lastIndex, commit, applied, configuration } = status;
    const cells = [
      past.isUp(lane) ? verbatim(role) : msg('etcd-figure/down', 'down'),
      ...[term, lastIndex, commit, applied, configuration.voters.join(' ')].map((value) =>
        verbatim(`${value}`),
      ),
    ];
    return {
      label: verbatim(past.nameOf(lane)),
      cells: cells.map((text) => ({ text })),
      ...(marked.includes(lane) && { isMarked: true }),
    };
  });
  const columns = [
    msg('etcd-figure/role', 'role'),
    msg('etcd-figure/term', 'term'),
    msg('etcd-figure/last', 'last'),
    msg('etcd-figure/commit', 'commit'),
    msg('etcd-figure/applied', 'applied'),
    msg('etcd-figure/voters', 'voters'),
  ].map((text) => ({ text }));
  const title = msg('etcd-figure/members', 'The members at the violation');
  return rows.length === 0 ? [] : [{ kind: 'table', title, groups: [{ columns }], rows }];
}
