/**
 * The life of a log entry: its append by the leader, the acknowledgements, its commit, each loss of a copy,
 * and the election of a leader without it. The figure has the members' logs before and after.
 */
import { EntryType } from '../../../../core/raft/entry.ts';
import type { LaneId } from '../../../base/lane.ts';
import { msg, type StructuredMessage, verbatim } from '../../../base/message.ts';
import { roundToMs } from '../../../explain/action.ts';
import type { EntryLoss } from '../../../trace/facts/losses.ts';
import type { FigureCell, TableFigure } from '../../../trace/figure.ts';
import { Kind } from '../../../trace/kinds.ts';
import { type Account, nameEntry, Rank } from './account.ts';
import { addDiskFaults, addRestart } from './member.ts';
import { absent, inSnapshot, type Past } from './past.ts';

/** The most members for which the same kind of step is shown. */
const listedMax = 3;

/** Adds the life of the entry that the leader of `term` appended at `index`. */
export function followEntry(account: Account, index: number, term: number): void {
  const { past } = account;
  const appends = appendsOf(past, index, term);
  const [first] = appends;
  if (first === undefined) {
    const unwritten = past
      .all('commit')
      .find((event) => past.trace.arg(event, 0) === index && past.trace.arg(event, 1) === term);
    return account.add(
      unwritten,
      Rank.flaw,
      msg(
        'etcd-step/commits-unwritten',
        'commits entry {index} before any member has written it to its WAL',
        { index },
      ),
    );
  }
  const commit = commitOf(past, index, term);
  const losses = lossesOf(past, index, term);
  const lossEvents = losses.map((loss) => shownEventOf(past, loss)).sort((a, b) => a - b);
  addAppend(account, first, index, Rank.pivot);
  account.addOperationOf(index, lossEvents[0]);
  if (commit >= 0) addCommit(account, commit, index, Rank.pivot);
  const acks = appends.flatMap((append) => acknowledgementOf(past, append, index) ?? []);
  const early = acks.filter((ack) => !past.isSynced(past.laneOf(ack), index, ack));
  const isOfLoser = (ack: number): boolean => losses.some((loss) => loss.lane === past.laneOf(ack));
  for (const ack of early
    .filter((each) => each < commit || commit < 0 || isOfLoser(each))
    .slice(0, listedMax - 1))
    account.addMessage(ack, Rank.flaw, () =>
      msg('etcd-step/acknowledges-early', 'acknowledges entry {index} before its disk has it', { index }),
    );
  const elected = past.elections.findLast(
    (event) =>
      commit >= 0 && event > commit && past.trace.arg(event, 1) > term && lacks(past, event, index, term),
  );
  if (elected !== undefined) addElection(account, elected, index);
  const hasAcknowledged = ({ lane, event }: EntryLoss): number =>
    Number(acks.some((ack) => past.laneOf(ack) === lane && ack < (commit < 0 ? event : commit)));
  for (const [at, loss] of losses
    .toSorted((a, b) => hasAcknowledged(b) - hasAcknowledged(a))
    .slice(0, listedMax)
    .entries())
    addLoss(account, loss, index, at === 0 ? Rank.pivot : Rank.stage);
  for (const ack of acks.filter(isOfLoser)) if (!early.includes(ack)) account.addMessage(ack, Rank.context);
  if (commit >= 0 && elected !== undefined) followVoters(account, commit, elected);
  const lastHeld = Math.max(first, ...appends.filter((append) => append < (losses[0]?.event ?? Infinity)));
  const before = commit >= 0 ? commit : lastHeld;
  const after = elected ?? lossEvents.at(-1);
  account.figures.push(
    logGrid(past, index, after === undefined ? [before] : [before, after].sort((a, b) => a - b)),
  );
}

/** Whether the member of an event does not have the entry at that time. */
export function lacks(past: Past, event: number, index: number, term: number): boolean {
  return ![term, inSnapshot].includes(past.termAt(past.laneOf(event), index, event));
}

/** Returns the events in which members appended the entry. The leader's is the first. */
function appendsOf(past: Past, index: number, term: number): number[] {
  const { trace } = past;
  return past.all('append').filter((event) => {
    const offset = index - trace.arg(event, 0);
    return (
      offset >= 0 && offset < trace.arg(event, 1) && past.termAt(past.laneOf(event), index, event) === term
    );
  });
}

/** Returns the first event in which a member committed the entry, or -1. */
export function commitOf(past: Past, index: number, term: number): number {
  // A follower can commit an entry before it writes that over an older one, which the commit is not about.
  const precedesOverwrite = (event: number): boolean => {
    const written = past.termAt(past.laneOf(event), past.trace.arg(event, 0), event);
    return written > 0 && written < past.trace.arg(event, 1);
  };
  const commits = (event: number): boolean =>
    past.trace.arg(event, 0) >= index &&
    !past.isAtStart(event) &&
    past.termAt(past.laneOf(event), index, event) === term &&
    !precedesOverwrite(event);
  return past.all('commit').find(commits) ?? -1;
}

/** Returns the losses in which an entry left a member's log. */
function lossesOf(past: Past, index: number, term: number): EntryLoss[] {
  return past.losses.filter(({ runs }) =>
    runs.some((run) => run.term === term && run.firstIndex <= index && index <= run.lastIndex),
  );
}

/** Returns the event at which a loss is shown. That of a power loss is the next restart, if any. */
function shownEventOf(past: Past, { by, event, lane }: EntryLoss): number {
  return by === 'crash' ? (past.all('recovered', lane).find((each) => each > event) ?? event) : event;
}

/** Returns the first MsgAppResp with which a member acknowledged what it had appended. */
function acknowledgementOf(past: Past, append: number, index: number): number | undefined {
  const lane = past.laneOf(append);
  const ack = past.sends('MsgAppResp', lane).find((send) => {
    const message = send > append && past.messageOf(send);
    return message !== false && !message.isRejection && message.index >= index;
  });
  return ack !== undefined && past.sourceOf(lane, index, ack) === append ? ack : undefined;
}

/** Adds an append. That of a membership change also names an earlier one that the leader has not applied. */
export function addAppend(account: Account, append: number, index: number, rank: Rank): void {
  const { past } = account;
  const lane = past.laneOf(append);
  const own = past.entryAt(lane, index, append);
  const [entry, term] = [nameEntry(past, index, own), past.termAt(lane, index, append)];
  const applied = past.statusAt(lane, append)?.applied ?? index;
  const earlier =
    (own?.type ?? EntryType.normal) === EntryType.normal
      ? []
      : range(Math.max(applied + 1, index - 200), index - 1);
  const pending = earlier
    .map((each) => past.entryAt(lane, each, append))
    .findLast((each) => each !== undefined && each.type !== EntryType.normal);
  if (pending === undefined)
    account.add(append, rank, msg('etcd-step/appends', 'appends {entry} of term {term}', { entry, term }));
  else
    account.add(
      append,
      Rank.flaw,
      msg(
        'etcd-step/appends-second-change',
        'appends {entry} of term {term} before it has applied {pending}',
        {
          entry,
          term,
          pending: nameEntry(past, pending.index, pending),
        },
      ),
    );
}

/** Adds a commit, with the copies of the entry that were durable at that moment. */
export function addCommit(account: Account, commit: number, index: number, rank: Rank): void {
  const { past } = account;
  const lane = past.laneOf(commit);
  const entryTerm = past.termAt(lane, index, commit);
  const term = past.trace.arg(past.lastOn('role', lane, commit), 1);
  const copies = describeCopies(past, lane, index, commit);
  const label =
    past.trace.arg(commit, 1) < term
      ? msg(
          'etcd-step/commits-earlier',
          'in term {term}, commits entry {index} of term {entryTerm}, but no entry of its own term: {copies}',
          {
            term,
            index,
            entryTerm,
            copies,
          },
        )
      : msg('etcd-step/commits', 'commits entry {index}: {copies}', { index, copies });
  account.add(commit, past.trace.arg(commit, 1) < term ? Rank.flaw : rank, label);
}

/** States which of a member's voters had synced its entry at `index` by `order`. */
export function describeCopies(past: Past, lane: LaneId, index: number, order: number): StructuredMessage {
  const term = past.termAt(lane, index, order);
  const holds = (each: number): boolean =>
    [term, inSnapshot].includes(past.termAt(each, index, order)) && past.isSynced(each, index, order);
  // The same input may have changed the voters, before the commit or because of it.
  const [before = past.members, after = before] = [
    past.statusAt(lane, order),
    past.statusAfter(order, lane),
  ].map((status) => status?.configuration.voters);
  const isQuorum = (voters: readonly number[]): boolean => 2 * voters.filter(holds).length > voters.length;
  const ids: readonly number[] = isQuorum(after) && !isQuorum(before) ? after : before;
  const holders = ids.filter(holds);
  const [voters, synced] = [past.namesOf(ids), past.namesOf(holders)];
  if (holders.length === ids.length) return msg('etcd-step/all-copies', 'synced on all');
  return holders.length === 0
    ? msg('etcd-step/no-copy', 'none of the voters {voters} has synced it', { voters })
    : msg('etcd-step/copies', 'synced on {synced} of the voters {voters}', { synced, voters });
}

function addLoss(account: Account, fact: EntryLoss, index: number, rank: Rank): void {
  const { past } = account;
  const { trace } = past;
  const { lane, by, firstIndex, syncedCount } = fact;
  const loss = shownEventOf(past, fact);
  const wasSynced = index < firstIndex + syncedCount;
  if (by === 'append') {
    const [first, term] = [trace.arg(loss, 0), trace.arg(loss, 2)];
    const label = msg(
      'etcd-step/overwrites',
      'drops entry {index}: it overwrites its log from entry {first} on, for term {term}',
      { index, first, term },
    );
    return account.add(loss, rank, label);
  }
  if (trace.kinds[loss] !== Kind.recovered) {
    const label =
      by === 'snapshot'
        ? msg('etcd-step/loses-to-snapshot', "drops entry {index} for the leader's snapshot", { index })
        : wasSynced
          ? msg('etcd-step/loses-synced', 'loses entry {index}, which it had synced', { index })
          : msg('etcd-step/loses', 'loses entry {index}, which it had not synced', { index });
    return account.add(loss, rank, label);
  }
  const [last, bytes] = [trace.arg(loss, 0) + trace.arg(loss, 3), trace.arg(loss, 2)];
  const label = !wasSynced
    ? msg('etcd-step/starts-without', 'restarts without entry {index}, which it had not synced', { index })
    : bytes === 0
      ? msg(
          'etcd-step/starts-without-synced',
          'restarts without entry {index}, which it had synced: its log ends at {last}',
          { index, last },
        )
      : msg(
          'etcd-step/cuts-synced',
          'restarts without entry {index}, which it had synced: it cuts {bytes} bytes off its WAL, and its log ends at {last}',
          { index, bytes, last },
        );
  const found = past.termAt(lane, index, loss);
  account.add(
    loss,
    wasSynced ? Rank.flaw : rank,
    found === absent
      ? label
      : msg(
          'etcd-step/starts-with-older',
          'restarts with the entry {index} of term {found} that it had overwritten',
          { index, found },
        ),
  );
  if (!wasSynced) return;
  addDiskFaults(account, lane, loss, '.wal', past.sourceOf(lane, index, fact.event - 1));
  addRestart(account, lane, loss, Rank.context);
}

/** Adds an election with its votes. `missing` is the index of a committed entry that the winner lacks. */
export function addElection(account: Account, elected: number, missing?: number): void {
  const { past } = account;
  const { trace } = past;
  const [lane, term] = [past.laneOf(elected), trace.arg(elected, 1)];
  const votes = past
    .all('vote')
    .filter((event) => event <= elected && trace.arg(event, 0) === term && trace.arg(event, 1) === lane);
  const electors = [...new Set([lane, ...votes.map((event) => past.laneOf(event))])].sort((a, b) => a - b);
  const voters: readonly number[] = past.statusAt(lane, elected)?.configuration.voters ?? past.members;
  const isUnanimous = electors.length === voters.length && electors.every((each) => voters.includes(each));
  const names = { votes: past.namesOf(electors), voters: past.namesOf(voters) };
  const fields = {
    term,
    votes: isUnanimous
      ? msg('etcd-step/all', 'all')
      : msg('etcd-step/votes-of', '{votes} of the voters {voters}', names),
  };
  account.add(
    elected,
    Rank.pivot,
    missing === undefined
      ? msg('etcd-step/elected', 'is elected in term {term} by {votes}', fields)
      : msg('etcd-step/elected-without', 'is elected in term {term} without entry {index}, by {votes}', {
          ...fields,
          index: missing,
        }),
  );
  const own = endOfLog(past, lane, past.sends('MsgVote', lane).findLast((send) => send < elected) ?? elected);
  for (const vote of votes.filter((event) => past.laneOf(event) !== lane).slice(0, listedMax - 1)) {
    const end = endOfLog(past, past.laneOf(vote), vote);
    if (own === undefined || end === undefined) continue;
    const isAhead = end.term > own.term || (end.term === own.term && end.index > own.index);
    account.add(
      vote,
      isAhead && own.term !== inSnapshot ? Rank.flaw : Rank.context,
      msg(
        'etcd-step/votes',
        "votes for {candidate} in term {term}: its log ends at {own}, and the candidate's at {theirs}",
        {
          candidate: past.nameOf(lane),
          term,
          own: end.label,
          theirs: own.label,
        },
      ),
    );
  }
}

function endOfLog(past: Past, lane: LaneId, order: number) {
  const index = past.statusAt(lane, order)?.lastIndex;
  if (index === undefined) return undefined;
  const term = past.termAt(lane, index, order);
  const label =
    term > 0 ? msg('etcd-step/log-end', '{index} (term {term})', { index, term }) : verbatim(`${index}`);
  return { index, term, label };
}

/** If two quorums were counted among different voters, adds the membership changes that lie between them. */
function followVoters(account: Account, ...events: [number, number]): void {
  const { past } = account;
  const [one, other] = events.map((event) => past.statusAfter(event)?.configuration.voters.join());
  if (one !== other) followChanges(account, past.laneOf(events[1]), Rank.stage);
}

/** Adds the last two membership changes, with their appends and applies, and how far `lagging` got. */
export function followChanges(account: Account, lagging: number, rank: Rank, since = 0): void {
  const { past } = account;
  const seen = new Set<string>();
  const changes = past
    .records('append')
    .flatMap(({ order, entries }) =>
      entries
        .filter(
          ({ type, term, index }) =>
            type !== EntryType.normal && term > 1 && seen.size < seen.add(`${index} ${term}`).size,
        )
        .map((entry) => ({ order, entry })),
    );
  for (const { order, entry } of changes.slice(-2)) {
    const { index, term } = entry;
    const applies = past
      .records('apply')
      .filter((each) => each.entry.index === index && each.entry.term === term);
    const [first] = applies;
    if ((first?.order ?? Infinity) < since) continue;
    addAppend(account, order, index, Rank.context);
    const voters = first?.replica.members.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
    const fields = { entry: nameEntry(past, index, entry), voters: past.namesOf(voters ?? []) };
    const isMissed =
      past.isUp(lagging) &&
      !applies.some(({ lane }) => lane === lagging) &&
      (past.statusAt(lagging)?.applied ?? 0) < index;
    account.add(
      first,
      rank,
      isMissed
        ? msg(
            'etcd-step/applies-change-alone',
            'applies {entry}, and its voters are {voters}. {member} lags behind it',
            { ...fields, member: past.nameOf(lagging) },
          )
        : msg('etcd-step/applies-change', 'applies {entry}, and its voters are {voters}', fields),
    );
    const ack = past.sends('MsgAppResp', lagging).findLast((send) => past.messageOf(send).index > index);
    const commit = ack === undefined ? 0 : (past.statusAfter(ack)?.commit ?? 0);
    if (isMissed && ack !== undefined && commit >= index)
      account.addMessage(ack, Rank.flaw, () =>
        msg(
          'etcd-step/acknowledges-unapplied',
          'acknowledges entry {acknowledged} before it has applied the committed {entry}',
          {
            acknowledged: past.messageOf(ack).index,
            entry: fields.entry,
          },
        ),
      );
  }
}

const range = (first: number, last: number): number[] =>
  Array.from({ length: Math.max(0, last - first + 1) }, (_, at) => first + at);

/** Draws the members' logs around `index`, once for each of the moments. */
export function logGrid(past: Past, index: number, moments: readonly number[]): TableFigure {
  const radius = moments.length > 1 ? 2 : 4;
  const indexes = range(Math.max(1, index - radius), index + radius);
  const isFalselySynced = (lane: LaneId, at: number, order: number): boolean => {
    const { synced, durable } = past.facts.stateAt(lane, Math.floor(order));
    return at <= (synced ?? 0) && at > (durable ?? at) && past.isSynced(lane, at, order);
  };
  const hasLies = past.members.some((lane) =>
    moments.some((order) => indexes.some((at) => isFalselySynced(lane, at, order))),
  );
  const title = msg(
    'etcd-figure/logs',
    'The term of each log entry. Parentheses mean not synced, and S means in a snapshot',
  );
  const cellOf = (lane: LaneId, at: number, order: number): FigureCell => {
    const term = past.termAt(lane, at, order);
    if (term === absent) return { text: verbatim('') };
    if (term === inSnapshot) return { text: verbatim('S') };
    if (isFalselySynced(lane, at, order)) return { text: verbatim(`${term}*`) };
    return { text: verbatim(past.isSynced(lane, at, order) ? `${term}` : `(${term})`), shade: term };
  };
  return {
    kind: 'table',
    title: hasLies
      ? msg('etcd-figure/logs-with-lies', '{title}. * means synced, but not durable', { title })
      : title,
    groups: moments.map((order) => ({
      title: msg('etcd-figure/at', 'at {atNs}', { atNs: roundToMs(past.timeOf(order)) }),
      columns: indexes.map((at) => ({ text: verbatim(`${at}`), ...(at === index && { isMarked: true }) })),
    })),
    rows: past.members
      .filter((lane) => past.lastOn('boot', lane) >= 0)
      .map((lane) => ({
        label: verbatim(past.nameOf(lane)),
        cells: moments.flatMap((order) => indexes.map((at) => cellOf(lane, at, order))),
      })),
  };
}
