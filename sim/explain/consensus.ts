/**
 * Explains a run whose machines publish their consensus state. Any violation gets a grid of their logs.
 * A violation of a consensus check also gets the history of the entry, or of the election, that it is about.
 *
 * An account is a service's part of an explanation: steps and figures. A change is one update of a member's
 * published state, and `isRecovery` if a restart restored it. The flaw is the change that broke a rule.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { LaneId } from '../base/lane.ts';
import { msg, type StructuredMessage, verbatim } from '../base/message.ts';
import { consensusGuarantees } from '../checkers/consensus/guarantees.ts';
import type { StateChange } from '../checkers/consensus/published_state.ts';
import type { ServiceAccount, ServiceStep } from '../run/scenario/service.ts';
import type { GroupConsensus } from '../run/world/consensus.ts';
import type { Moment } from '../run/world/snapshot.ts';
import type { World } from '../run/world/world.ts';
import type { FigureCell, TableFigure } from '../trace/figure.ts';
import type { TracePosition } from '../trace/trace.ts';
import { type Violation, violationKey } from '../trace/violation.ts';
import { roundToMs } from './action.ts';

type Change = StateChange & Moment;

/** The rows that the faults and the violation leave free. */
const stepsMax = 8;
/** The most restarts, or elections, that come before less important steps. */
const examplesMax = 2;
/** The vote of a member that has not voted. Members are numbered from 1. */
const noVote = 0;
/** The part of the gap between two trace events over which `distinctOrderOf` spreads changes. */
const orderSpread = 0.25;

/** Returns the accounts of the groups that publish their state, by the group's name. */
export function consensusAccounts(world: World, violation: Violation): (ServiceAccount & { name: string })[] {
  return [...world.consensus].map(([name, group]) => ({
    name,
    // An account may also list client operations and fired failpoints, but published state has neither.
    operations: [],
    firings: [],
    ...accountOf(world, group, violation),
  }));
}

/** Returns the grid of a group's logs, and the steps to the violation if the group's checks found it. */
function accountOf(world: World, group: GroupConsensus, violation: Violation) {
  const detection = findDetection(group, violation);
  if (detection === undefined) {
    const changes = group.changes.filter(({ atNs }) => atNs <= violation.atNs);
    return { steps: [], figures: [logGrid(world, group, changes, violation.atNs)] };
  }
  // Keep only the changes up to the one at which the check failed.
  const changes = group.changes.slice(0, detection.changeCount);
  const { flaw, history } = findCause(world, violation, changes, detection.member);
  // `history` has the most important changes first, and may repeat a change or the flaw.
  const byImportance = flaw === undefined ? history : [flaw, ...history];
  const shown = [...new Set(byImportance)].slice(0, stepsMax);
  const steps = shown.map((change): ServiceStep => ({
    lane: change.member,
    atNs: change.atNs,
    order: distinctOrderOf(change, changes),
    label: describeChange(change, world),
    isMessage: false,
    isFlaw: change === flaw,
  }));
  const violatedLogIndex = subjectOf(violation).index;
  return { steps, figures: [logGrid(world, group, changes, violation.atNs, violatedLogIndex)] };
}

/**
 * Finds how a group's own checks detected a violation, if they did: the `member` whose state failed the
 * check, and how many changes the group had made by then (`changeCount`).
 */
function findDetection(group: GroupConsensus, violation: Violation) {
  // The group belongs to a replay, which has its own copy of the violation.
  for (const [reported, detection] of group.violations)
    if (violationKey(reported) === violationKey(violation)) return detection;
  return undefined;
}

/**
 * Returns the number by which a change's row is sorted. Changes between the same two trace events can tie,
 * so each gets a small offset that grows with its position in the list.
 */
function distinctOrderOf(change: Change, changes: readonly Change[]): TracePosition {
  return change.order + (orderSpread * changes.indexOf(change)) / changes.length;
}

/** Returns the log index, the election's term and the member that a consensus violation names. */
function subjectOf({ fields }: Violation) {
  const { index, term, leaderTerm, member } = fields;
  // If a violation names a leader's term separately, that is the election in question.
  const electionTerm = leaderTerm === undefined ? term : leaderTerm;
  return { index: typeof index === 'number' ? index : undefined, term: electionTerm, member };
}

// --- Steps

/**
 * Returns the flaw, and the history of the entry or the election that it concerns. The flaw is normally the
 * last change of `reporter`, the member whose published state failed the check.
 */
function findCause(world: World, violation: Violation, changes: readonly Change[], reporter: LaneId) {
  const { index, term, member: voter } = subjectOf(violation);
  // A wrong vote shows only when its candidate wins, so the flaw is not the reporter's.
  if (violation.id === consensusGuarantees.upToDateVotes.id) {
    const votes = changes.filter((change) => change.kind === 'vote' && change.term === term);
    const flaw = votes.findLast(({ member }) => world.nameOf(member) === voter);
    return { flaw, history: electionHistory(changes, term) };
  }
  // A violation without a log index is about an election.
  const history = index === undefined ? electionHistory(changes, term) : entryHistory(changes, index);
  return { flaw: changes.findLast(({ member }) => member === reporter), history };
}

/** Returns the changes behind a term's election, by importance: wins, voters' restarts, and votes. */
function electionHistory(changes: readonly Change[], term: unknown): Change[] {
  const wins = changes.filter((each) => each.kind === 'lead' && each.term === term);
  const votes = changes.filter((each) => each.kind === 'vote' && each.term === term);
  // A restart matters only after the member has voted or won, because it may then forget its vote.
  const hasTakenPart = ({ member, atNs }: Change): boolean =>
    [...wins, ...votes].some((earlier) => earlier.member === member && earlier.atNs < atNs);
  const restarts = changes.filter((each) => each.kind === 'term' && each.isRecovery).filter(hasTakenPart);
  return [...wins, ...restarts.slice(-examplesMax), ...votes];
}

/** Returns the changes that matter for a log index, by importance. A change may be listed more than once. */
function entryHistory(changes: readonly Change[], index: number): Change[] {
  const newestFirst = changes.toReversed();
  // A log change replaces `removed` entries, from its own index on, with one entry for each of its `terms`.
  const writes = newestFirst
    .filter((each) => each.kind === 'log')
    .filter((write) => {
      const affectedCount = Math.max(write.terms.length, write.removed);
      return write.index <= index && index < write.index + affectedCount;
    });
  const proposals = writes.filter(({ isLeader, isRecovery }) => isLeader && !isRecovery);
  const overwrites = writes.filter(({ removed }) => removed > 0);
  const firstCommit = changes.filter((each) => each.kind === 'commit' && each.index >= index).slice(0, 1);
  // `changes` ends with the one at which the check failed.
  const failedCheck = changes.slice(-1);
  const relevantTerms = [...proposals, ...firstCommit, ...failedCheck].map(({ term }) => term);
  const elections = newestFirst.filter(({ kind, term }) => kind === 'lead' && relevantTerms.includes(term));
  // Only the first few get a row. They show that the entry was committed, which leader proposed it, what
  // replaced it, and the leaders of those terms. The followers' copies and further elections fill the rest.
  return [firstCommit, proposals, overwrites, elections.slice(0, examplesMax), writes, elections].flat();
}

/** Describes a change of a member's published state, as a phrase whose subject is the member. */
function describeChange(change: Change, world: World): StructuredMessage {
  const { member, term } = change;
  switch (change.kind) {
    case 'lead':
      return msg('explain/leads-term', 'becomes the leader of term {term}', { term });
    case 'vote':
      return change.vote === member
        ? msg('consensus-step/campaigns', 'votes for itself in term {term}', { term })
        : msg('consensus-step/votes', 'votes for {candidate} in term {term}', {
            candidate: world.nameOf(change.vote),
            term,
          });
    case 'term':
      if (!change.isRecovery) return msg('consensus-step/term', 'enters term {term}', { term });
      return change.vote === noVote
        ? msg('consensus-step/starts-without-vote', 'starts in term {term}, without a vote', { term })
        : msg('consensus-step/starts', 'starts in term {term}', { term });
    case 'commit':
      return msg('consensus-step/commits', 'commits up to entry {index}, in term {term}', {
        index: change.index,
        term,
      });
    case 'snapshot':
      return msg('consensus-step/snapshot', 'has a snapshot up to entry {index}', { index: change.index });
    default:
      return describeLogChange(change);
  }
}

/** Describes a change that replaces `removed` entries from `index` on with entries of these `terms`. */
function describeLogChange(change: Change & { kind: 'log' }): StructuredMessage {
  const { index, terms, removed, isRecovery } = change;
  const last = index + terms.length - 1;
  if (isRecovery)
    return msg('consensus-step/recovers-log', 'starts with a log that ends at entry {last}', { last });
  if (terms.length === 0)
    return msg('consensus-step/truncates', 'removes its entries from {index} on', { index });
  const term = terms.at(-1) as number;
  const entries =
    terms.length === 1
      ? msg('consensus-step/entry', 'entry {index} of term {term}', { index, term })
      : msg('consensus-step/entries', 'entries {index} to {last}, the last of term {term}', {
          index,
          last,
          term,
        });
  return removed === 0
    ? msg('consensus-step/appends', 'appends {entries}', { entries })
    : msg('consensus-step/replaces', 'replaces the end of its log with {entries}', { entries });
}

// --- The grid

interface MemberState {
  term: number;
  vote: number;
  commitIndex: number;
  snapshotIndex: number;
  /** By log index. */
  readonly terms: number[];
}

/** Returns the index of a member's last entry, which may be in its snapshot. */
const lastIndexOf = ({ terms, snapshotIndex }: MemberState): number =>
  Math.max(terms.length - 1, snapshotIndex);

/** Replays a member's changes, and returns its final state. */
function stateAfter(changes: readonly Change[], member: LaneId): MemberState {
  // `terms` has each entry's term by log index. Logs start at 1, so index 0 is a placeholder.
  const state: MemberState = { term: 0, vote: noVote, commitIndex: 0, snapshotIndex: 0, terms: [0] };
  for (const change of changes) {
    if (change.member !== member) continue;
    if (change.kind === 'term') {
      state.term = change.term;
      state.vote = change.vote ?? noVote;
      // The commit index does not survive a restart.
      if (change.isRecovery) state.commitIndex = 0;
    }
    if (change.kind === 'vote') state.vote = change.vote;
    if (change.kind === 'commit') state.commitIndex = change.index;
    if (change.kind === 'snapshot') state.snapshotIndex = change.index;
    if (change.kind !== 'log') continue;
    // The change replaces the log from its index on.
    state.terms.length = change.index;
    for (const term of change.terms) state.terms.push(term);
  }
  return state;
}

/** The columns for entries, if the grid shows the logs at one time, and for each of two times. */
const gridWidth = { forOneTime: 7, forTwoTimes: 3 };

/**
 * Returns a table with a row for each member: its log entries around `index` (default: the last ones) at
 * `endNs`, then its last index, term and vote. If `index` was committed earlier, a first group of columns
 * shows the same entries at the time of that commit, for comparison:
 *
 *           at the commit  |  at the end
 *           4   5   6      |  4   5   6   last  term  vote
 *     m1    1   2  (2)     |  1   3   3   6     3     m2
 *
 * A cell is its entry's term, in parentheses if uncommitted. `changes` must end at `endNs`.
 */
function logGrid(
  world: World,
  { checker }: GroupConsensus,
  changes: readonly Change[],
  endNs: number,
  index?: number,
): TableFigure {
  const members = checker.replicas.map(({ member }) => member);
  if (!changes.some(({ kind }) => kind === 'log')) return termGrid(world, members, changes, endNs);
  const commit = index === undefined ? undefined : findEarlierCommit(changes, index, endNs);
  const lastIndex = Math.max(...members.map((member) => lastIndexOf(stateAfter(changes, member))));
  const indexes = shownIndexes(index, lastIndex, commit ? gridWidth.forTwoTimes : gridWidth.forOneTime);
  const entryHeads = indexes.map((each) => ({
    ...textCell(each),
    ...(each === index && { isMarked: true }),
  }));
  const groups = [columnGroup(endNs, [...entryHeads, heads.last, heads.term, heads.vote])];
  if (commit) groups.unshift(columnGroup(commit.atNs, entryHeads));
  const rows = members.map((member) => {
    const final = stateAfter(changes, member);
    const states = commit ? [stateAfter(commit.changes, member), final] : [final];
    const entryCells = states.flatMap((state) => indexes.map((each) => entryCell(state, each)));
    // Publishing an empty log is not a change.
    const hasLog =
      checker.replicaOf(member).hasLog ||
      changes.some((each) => each.kind === 'log' && each.member === member);
    const stateCells = [hasLog ? lastIndexOf(final) : '', final.term, voteOf(world, final)].map(textCell);
    return { label: verbatim(world.nameOf(member)), cells: [...entryCells, ...stateCells] };
  });
  return { kind: 'table', title: gridTitle, groups, rows };
}

/** Returns the grid of a group that has published no log entry: its terms, and its votes if it has any. */
function termGrid(
  world: World,
  members: readonly LaneId[],
  changes: readonly Change[],
  endNs: number,
): TableFigure {
  const hasVotes = changes.some(({ kind }) => kind === 'vote');
  const rows = members.map((member) => {
    const state = stateAfter(changes, member);
    const values = hasVotes ? [state.term, voteOf(world, state)] : [state.term];
    return { label: verbatim(world.nameOf(member)), cells: values.map(textCell) };
  });
  const title = msg('consensus-figure/terms', 'The state that each member last published');
  const columns = hasVotes ? [heads.term, heads.vote] : [heads.term];
  return { kind: 'table', title, groups: [columnGroup(endNs, columns)], rows };
}

const voteOf = (world: World, { vote }: MemberState): string => (vote === noVote ? '' : world.nameOf(vote));

const gridTitle = msg(
  'consensus-figure/logs',
  "The term of each entry, and each member's last index, term and vote. Parentheses mean not committed, and S means in a snapshot",
);
const heads = {
  last: { text: msg('consensus-figure/last', 'last') },
  term: { text: msg('consensus-figure/term', 'term') },
  vote: { text: msg('consensus-figure/vote', 'vote') },
};

/** Returns the time and changes up to an index's first commit, if it is old enough to contrast with now. */
function findEarlierCommit(changes: readonly Change[], index: number, nowNs: number) {
  const commit = changes.find((each) => each.kind === 'commit' && each.index >= index);
  if (commit === undefined || nowNs - commit.atNs < nsPerMs) return undefined;
  return { atNs: commit.atNs, changes: changes.slice(0, changes.indexOf(commit) + 1) };
}

/** Returns `width` log indexes around `center`, or without one the last indexes that exist. */
function shownIndexes(center: number | undefined, lastIndex: number, width: number): number[] {
  const range = (first: number, length: number) => Array.from({ length }, (_, offset) => first + offset);
  if (center !== undefined) return range(Math.max(1, center - Math.floor(width / 2)), width);
  const count = Math.min(width, lastIndex);
  return range(lastIndex - count + 1, count);
}

/** Returns the heads of the columns that show the state at one time. */
function columnGroup(atNs: number, columns: readonly FigureCell[]): TableFigure['groups'][number] {
  return { title: msg('consensus-figure/at', 'at {atNs}', { atNs: roundToMs(atNs) }), columns };
}

/** Returns a cell whose text is not translated. */
const textCell = (text: string | number): FigureCell => ({ text: verbatim(String(text)) });

/**
 * Returns the cell of a member's entry: its term, in parentheses if uncommitted, or S if in a snapshot. It is
 * blank if the log has no such entry. Entries of the same term get the same shade.
 */
function entryCell({ terms, snapshotIndex, commitIndex }: MemberState, index: number): FigureCell {
  const term = terms[index];
  if (index <= snapshotIndex) return textCell('S');
  if (term === undefined) return textCell('');
  return { ...textCell(index <= commitIndex ? term : `(${term})`), shade: term };
}
