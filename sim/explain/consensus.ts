/**
 * Explains a run whose machines publish their consensus state. Any violation gets a grid of their logs.
 * A violation of a consensus check also gets the history of the entry, or of the election, that it is about.
 */
import { msg, type StructuredMessage, verbatim } from '../base/message.ts';
import type { StateChange } from '../checkers/consensus/published_state.ts';
import type { ServiceAccount, ServiceStep } from '../run/scenario/service.ts';
import type { GroupConsensus } from '../run/world/consensus.ts';
import type { Moment } from '../run/world/snapshot.ts';
import type { World } from '../run/world/world.ts';
import type { FigureCell, TableFigure } from '../trace/figure.ts';
import { type Violation, violationKey } from '../trace/violation.ts';

type Change = StateChange & Moment;

/** The rows that the faults and the violation leave free. */
const stepsMax = 8;

/** Returns the accounts of the groups that publish their state, by the group's name. */
export function consensusAccounts(world: World, violation: Violation): (ServiceAccount & { name: string })[] {
  return [...world.consensus].map(([name, group]) => {
    const [, own] =
      [...group.violations].find(([each]) => violationKey(each) === violationKey(violation)) ?? [];
    const changes =
      own === undefined
        ? group.changes.filter(({ atNs }) => atNs <= violation.atNs)
        : group.changes.slice(0, own.changeCount);
    const { index, term, leaderTerm = term } = own === undefined ? {} : violation.fields;
    const entry = typeof index === 'number' ? index : null;
    const isAboutVotes = entry === null || violation.id === 'raft/election-restriction';
    const chosen =
      own === undefined
        ? []
        : isAboutVotes
          ? followElection(changes, leaderTerm)
          : followEntry(changes, entry);
    // A wrong vote shows only when its candidate wins.
    const isFlaw = (change: Change): boolean =>
      violation.id === 'raft/election-restriction'
        ? change.kind === 'vote' &&
          change.term === leaderTerm &&
          world.nameOf(change.member) === violation.fields['member']
        : change.member === own?.member;
    const flaw = own === undefined ? undefined : changes.findLast(isFlaw);
    const steps = [...new Set([...(flaw === undefined ? [] : [flaw]), ...chosen])]
      .slice(0, stepsMax)
      .map((change): ServiceStep => ({
        lane: change.member,
        atNs: change.atNs,
        // Several changes may lie between the same two events.
        order: change.order + changes.indexOf(change) / (4 * changes.length),
        label: describeChange(change, world),
        isMessage: false,
        isFlaw: change === flaw,
      }));
    const figures = [logGrid(world, group, changes, entry, violation.atNs)];
    return { name, steps, operations: [], firings: [], figures };
  });
}

// --- Steps. Both functions return the most telling ones first.

function followElection(changes: readonly Change[], term: unknown): Change[] {
  const own = changes.filter(({ kind, term: each }) => each === term && (kind === 'vote' || kind === 'lead'));
  const restarts = changes.filter(
    (each) =>
      each.kind === 'term' &&
      each.isRecovery &&
      own.some((earlier) => earlier.member === each.member && earlier.atNs < each.atNs),
  );
  return [...own.filter(({ kind }) => kind === 'lead'), ...restarts.slice(-2), ...own];
}

function followEntry(changes: readonly Change[], index: number): Change[] {
  const writes = changes.filter(
    (each): each is Change & { kind: 'log' } =>
      each.kind === 'log' &&
      each.index <= index &&
      index < each.index + Math.max(each.terms.length, each.removed),
  );
  const creations = writes.filter(({ isLeader, isRecovery }) => isLeader && !isRecovery);
  const commit = changes.find((each) => each.kind === 'commit' && each.index >= index);
  const terms = [...creations, commit, changes.at(-1)].map((each) => each?.term);
  const elections = changes.filter(({ kind, term }) => kind === 'lead' && terms.includes(term));
  return [
    ...(commit === undefined ? [] : [commit]),
    ...creations.toReversed(),
    ...writes.filter(({ removed }) => removed > 0).toReversed(),
    ...elections.toReversed().slice(0, 2),
    ...writes.toReversed(),
    ...elections.toReversed(),
  ];
}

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
      return change.vote === 0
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

function describeLogChange({
  index,
  terms,
  removed,
  isRecovery,
}: Change & { kind: 'log' }): StructuredMessage {
  const last = index + terms.length - 1;
  if (isRecovery)
    return msg('consensus-step/recovers-log', 'starts with a log that ends at entry {last}', { last });
  if (terms.length === 0)
    return msg('consensus-step/truncates', 'removes its entries from {index} on', { index });
  const entries =
    terms.length === 1
      ? msg('consensus-step/entry', 'entry {index} of term {term}', { index, term: terms[0] ?? 0 })
      : msg('consensus-step/entries', 'entries {index} to {last}, the last of term {term}', {
          index,
          last,
          term: terms.at(-1) ?? 0,
        });
  return removed === 0
    ? msg('consensus-step/appends', 'appends {entries}', { entries })
    : msg('consensus-step/replaces', 'replaces the end of its log with {entries}', { entries });
}

// --- The grid

/** One member's state after some changes. */
interface MemberState {
  term: number;
  vote: number;
  commitIndex: number;
  snapshotIndex: number;
  /** By log index. */
  readonly terms: number[];
}

const lastIndexOf = ({ terms, snapshotIndex }: MemberState): number =>
  Math.max(terms.length - 1, snapshotIndex);

function stateAfter(changes: readonly Change[], member: number): MemberState {
  const state: MemberState = { term: 0, vote: 0, commitIndex: 0, snapshotIndex: 0, terms: [0] };
  for (const change of changes) {
    if (change.member !== member) continue;
    if (change.kind === 'term') [state.term, state.vote] = [change.term, change.vote ?? 0];
    if (change.kind === 'term' && change.isRecovery) state.commitIndex = 0;
    if (change.kind === 'vote') state.vote = change.vote;
    if (change.kind === 'commit') state.commitIndex = change.index;
    if (change.kind === 'snapshot') state.snapshotIndex = change.index;
    if (change.kind !== 'log') continue;
    state.terms.length = change.index;
    for (const term of change.terms) state.terms.push(term);
  }
  return state;
}

/** Shows the logs around `index`, or their ends. It also shows them at that entry's commit. */
function logGrid(
  world: World,
  { checker }: GroupConsensus,
  changes: readonly Change[],
  index: number | null,
  endNs: number,
): TableFigure {
  const members = checker.replicas.map(({ member }) => member);
  const commitAt = changes.findIndex((each) => each.kind === 'commit' && each.index >= (index ?? Infinity));
  const commitNs = changes[commitAt]?.atNs ?? endNs;
  const moments = [
    ...(endNs - commitNs >= 1e6 ? [{ atNs: commitNs, changes: changes.slice(0, commitAt + 1) }] : []),
    { atNs: endNs, changes },
  ].map((each) => ({ atNs: each.atNs, states: members.map((member) => stateAfter(each.changes, member)) }));
  const { states: final = [] } = moments.at(-1) ?? {};
  const lastIndex = Math.max(...final.map(lastIndexOf));
  const width = moments.length > 1 ? 3 : 7;
  const first = Math.max(1, index === null ? lastIndex - width + 1 : index - (width - 1) / 2);
  const indexes = Array.from(
    { length: index === null ? Math.min(width, lastIndex) : width },
    (_, at) => first + at,
  );
  const cell = (text: string | number): FigureCell => ({ text: verbatim(String(text)) });
  const entryCell = ({ terms, snapshotIndex, commitIndex }: MemberState, at: number): FigureCell => {
    const term = terms[at];
    if (at <= snapshotIndex) return cell('S');
    return term === undefined ? cell('') : { ...cell(at <= commitIndex ? term : `(${term})`), shade: term };
  };
  const entryHeads = indexes.map((at) => ({ ...cell(at), ...(at === index && { isMarked: true }) }));
  const stateHeads = [
    { text: msg('consensus-figure/last', 'last') },
    { text: msg('consensus-figure/term', 'term') },
    { text: msg('consensus-figure/vote', 'vote') },
  ];
  return {
    kind: 'table',
    title: msg(
      'consensus-figure/logs',
      "The term of each entry, and each member's last index, term and vote. Parentheses mean not committed, and S means in a snapshot",
    ),
    groups: moments.map(({ atNs, states }) => ({
      title: msg('consensus-figure/at', 'at {atNs}', { atNs: Math.round(atNs / 1e6) * 1e6 }),
      columns: states === final ? [...entryHeads, ...stateHeads] : entryHeads,
    })),
    rows: members.map((member, row) => {
      const state = final[row] as MemberState;
      const { term, vote } = state;
      return {
        label: verbatim(world.nameOf(member)),
        cells: [
          ...moments.flatMap(({ states }) => indexes.map((at) => entryCell(states[row] as MemberState, at))),
          cell(lastIndexOf(state)),
          cell(term),
          cell(vote === 0 ? '' : world.nameOf(vote)),
        ],
      };
    }),
  };
}
