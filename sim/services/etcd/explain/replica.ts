/**
 * The life of the replicated state. Each apply, restart and snapshot leaves a member with a state at some log
 * index, which must equal the state of every member at that index, including its own before a crash. The
 * first state that differs is where members diverged, however much later a check notices it.
 */
import type { ByteString } from '../../../../core/base/bytes.ts';
import type { LaneId } from '../../../base/lane.ts';
import { msg, type StructuredMessage, verbatim } from '../../../base/message.ts';
import { roundToMs } from '../../../explain/action.ts';
import type { TableFigure } from '../../../trace/figure.ts';
import { type JournalRecord, type Replica, requestOf } from '../state/journal.ts';
import { type Account, describeChanges, nameEntry, Rank, textOf } from './account.ts';
import { followChanges } from './entry.ts';
import { addOrigin, addSite } from './member.ts';
import type { Past } from './past.ts';

export type Apply = JournalRecord<'apply'>;
type State = Apply | JournalRecord<'load'>;

const membersOf = ({ members }: Replica): string =>
  members.map(({ id, isLearner }) => `n${id}${isLearner ? ' (learner)' : ''}`).join(', ');
const orderOf = (state: State): string => ('changes' in state ? describeChanges(state.changes) : '');

function differ(first: Apply, state: State): boolean {
  const [a, b] = [first.replica, state.replica];
  if (a.revision !== b.revision || a.digest !== b.digest || a.authRevision !== b.authRevision) return true;
  if ('changes' in state) return state.changes.length > 1 && orderOf(first) !== orderOf(state);
  return false;
}

/** Adds the first divergence, if there is one. */
export function followDivergence(account: Account): boolean {
  const { past } = account;
  const states = [...past.records('apply'), ...past.records('load')].sort((a, b) => a.order - b.order);
  const firsts = new Map<number, Apply>();
  const isAboutMembers = past.violation.id === 'raft/membership-agreement';
  for (const state of states) {
    const first = firsts.get(state.replica.index);
    if (first === undefined) {
      if ('entry' in state) firsts.set(state.replica.index, state);
    } else if ('entry' in state && state.entry.term !== first.entry.term) return false;
    else if (differ(first, state) || (isAboutMembers && hasOtherLearners(first, state))) {
      addDivergence(account, first, state, firsts);
      return true;
    }
  }
  return false;
}

/** A restarted member replays membership changes, so only the roles of the same members can be compared. */
function hasOtherLearners({ replica: a }: Apply, { replica: b }: State): boolean {
  return (
    a.members.length === b.members.length &&
    a.members.some(
      ({ id, isLearner }, at) => b.members[at]?.id === id && b.members[at].isLearner !== isLearner,
    )
  );
}

function addDivergence(
  account: Account,
  first: Apply,
  state: State,
  firsts: ReadonlyMap<number, Apply>,
): void {
  const { past } = account;
  const { index } = state.replica;
  if ('entry' in state) {
    const hasSizes =
      first.databaseBytes !== state.databaseBytes &&
      [first, state].some(({ error }) => error?.includes('space'));
    for (const each of [first, state]) addApply(account, each, Rank.flaw, hasSizes);
    account.addOperation(
      past
        .records('response')
        .find(({ status }) => status.applied === index && firsts.get(index)?.error !== undefined)?.operation,
    );
    account.addOperationOf(index);
    for (const each of [state, first]) {
      const origin = addOrigin(account, each.lane, Rank.stage, each.order);
      if (origin < 0) addMaintenance(account, each);
    }
    if (hasOtherLearners(first, state)) followChanges(account, state.lane, Rank.stage);
    addKeyChanges(
      account,
      first.lane,
      new Set([first, state].flatMap(({ changes }) => changes.map(({ kv }) => kv.key))),
      first.order,
      2,
      Rank.context,
    );
  } else {
    const isSame = ({ replica }: Apply): boolean => !differ({ ...first, replica }, state);
    const matches = [...firsts.values()].filter(isSame);
    if (!differ(first, state)) followChanges(account, state.lane, Rank.stage);
    const nearest = !differ(first, state)
      ? undefined
      : (matches.findLast(({ entry }) => entry.index < index) ?? matches[0]);
    const fields = {
      index,
      found: describeState(state.replica, first.replica),
      expected: describeState(first.replica, state.replica),
    };
    const loaded =
      state.entries === undefined
        ? msg(
            'etcd-step/installs-other',
            'installs a snapshot of entry {index} with {found} instead of {expected}',
            fields,
          )
        : msg(
            'etcd-step/recovers-other',
            'restarts at consistent index {index} with {found} instead of {expected}',
            fields,
          );
    account.add(
      state,
      Rank.flaw,
      nearest === undefined
        ? loaded
        : msg('etcd-step/state-of', '{loaded}. That is the state after entry {other}', {
            loaded,
            other: nearest.entry.index,
          }),
    );
    addOrigin(account, state.lane, Rank.pivot, state.order);
    // The entries between the two states are those that the member skips or applies twice.
    const [low = index, high = index] = [index, nearest?.entry.index ?? index].sort((a, b) => a - b);
    const own = past
      .records('apply', state.lane)
      .filter(({ entry }) => entry.index >= Math.min(low + 1, index) && entry.index <= high);
    const [before, after] = [
      own.filter(({ order }) => order < state.order),
      own.filter(({ order }) => order > state.order),
    ];
    for (const each of [...before.slice(-2), ...after.slice(0, 1)]) addApply(account, each, Rank.stage);
    const deletion = past
      .records('apply', state.lane)
      .find(({ changes, replica }) => replica.revision === first.replica.revision && changes.length > 0);
    if (deletion !== undefined && first.replica.revision !== state.replica.revision)
      addApply(account, deletion, Rank.stage);
  }
  account.figures.push(differenceTable(past, first, state));
}

function addMaintenance(account: Account, { lane, order }: Apply): void {
  const site = account.past
    .records('site', lane)
    .findLast((each) => each.order < order && /^(?:defrag|compact)/.test(each.site));
  if (site !== undefined) addSite(account, site, Rank.stage);
}

function describeState(own: Replica, other: Replica): StructuredMessage {
  if (own.revision !== other.revision)
    return msg('etcd-step/revision', 'revision {revision}', { revision: own.revision });
  if (own.digest === other.digest && own.authRevision === other.authRevision) return verbatim(membersOf(own));
  return own.authRevision === other.authRevision
    ? msg('etcd-step/digest', 'the digest {digest}', { digest: own.digest })
    : msg('etcd-step/auth-revision', 'auth revision {revision}', { revision: own.authRevision });
}

/** Adds the apply of an entry with its effect. */
export function addApply(account: Account, apply: Apply, rank: Rank, hasSize = false): void {
  const { past } = account;
  const { entry: own, changes, error, replica, lane, order } = apply;
  const entry = nameEntry(past, own.index, own);
  const made = describeChanges(changes);
  const request = requestOf(own);
  // The entry's own name already states the change of such a request.
  const isPlain =
    changes.length === 1 &&
    (request?.kind === 'put' ||
      (request?.kind === 'delete_range' && request.delete_range.key === changes[0]?.kv.key));
  const { revision } = replica;
  const effects = [
    ...(error === undefined
      ? []
      : [msg('etcd-step/error', 'fails with "{error}"', { error: error.replace(/^etcdserver: /, '') })]),
    ...(changes.length === 0
      ? []
      : [
          isPlain
            ? msg('etcd-step/revision', 'revision {revision}', { revision })
            : msg('etcd-step/changes', 'revision {revision} ({made})', { revision, made }),
        ]),
    ...(hasSize
      ? [msg('etcd-step/database-size', 'its database has {bytes} bytes', { bytes: apply.databaseBytes })]
      : []),
  ];
  const isRepeated = past
    .records('apply', lane)
    .some((each) => each.order < order && each.entry.index === own.index && each.entry.term === own.term);
  const step = isRepeated
    ? msg('etcd-step/applies-again', 'applies {entry} again', { entry })
    : msg('etcd-step/applies', 'applies {entry}', { entry });
  account.add(
    apply,
    rank,
    effects.length === 0 ? step : msg('etcd-step/with-effects', '{step}: {effects}', { step, effects }),
  );
}

/** Adds the last `count` entries with which a member changed one of the keys before `upTo`. */
export function addKeyChanges(
  account: Account,
  lane: LaneId,
  keys: ReadonlySet<ByteString>,
  upTo: number,
  count: number,
  rank: Rank,
): void {
  const applies = account.past
    .records('apply', lane)
    .filter(({ order, changes }) => order < upTo && changes.some(({ kv }) => keys.has(kv.key)));
  for (const apply of applies.slice(-count)) addApply(account, apply, rank);
}

/** Returns a member's keys in a state, each with its last revision, and with that change if known. */
function keysIn(past: Past, state: State): Map<ByteString, string> {
  const load = past.records('load', state.lane).findLast(({ order }) => order <= state.order);
  const texts = new Map<string, string>();
  for (const { changes } of past.records('apply').filter(({ order }) => order <= state.order))
    for (const { kv, revision } of changes) texts.set(`${revision.main} ${kv.key}`, textOf(kv.value));
  const describe = (key: ByteString, revision: number): string =>
    `${texts.get(`${revision} ${key}`) ?? '?'} @${revision}`;
  const keys = new Map<ByteString, string>();
  for (const [key, revisions] of load?.keys ?? [])
    if ((revisions.at(-1) ?? 0) > 0) keys.set(key, describe(key, revisions.at(-1) ?? 0));
  for (const { order, changes } of past.records('apply', state.lane))
    for (const { kv, revision, tombstone } of order > (load?.order ?? 0) && order <= state.order
      ? changes
      : [])
      if (tombstone) keys.delete(kv.key);
      else keys.set(kv.key, `${textOf(kv.value)} @${revision.main}`);
  return keys;
}

function differenceTable(past: Past, ...states: [Apply, State]): TableFigure {
  const [ours, theirs] = states.map((state) => keysIn(past, state)) as [
    Map<ByteString, string>,
    Map<ByteString, string>,
  ];
  const keys = [...new Set([...ours.keys(), ...theirs.keys()])].filter(
    (key) => ours.get(key) !== theirs.get(key),
  );
  const row = (label: StructuredMessage, values: readonly (string | number | undefined)[]) => ({
    label,
    cells: values.map((value) => ({
      text: value === undefined ? msg('etcd-figure/absent', 'absent') : verbatim(`${value}`),
    })),
    ...(values[0] !== values[1] && { isMarked: true }),
  });
  const others = [
    row(
      msg('etcd-figure/auth-revision', 'auth revision'),
      states.map(({ replica }) => replica.authRevision),
    ),
    ...(hasOtherLearners(...states)
      ? [
          row(
            msg('etcd-figure/member-list', 'members'),
            states.map(({ replica }) => membersOf(replica)),
          ),
        ]
      : []),
    ...('entry' in states[1]
      ? [
          row(
            msg('etcd-figure/changes', 'changes'),
            states.map((state) => orderOf(state) || '-'),
          ),
        ]
      : []),
  ];
  return {
    kind: 'table',
    title: msg('etcd-figure/states', 'The state at entry {index}, with keys as value @revision', {
      index: states[0].entry.index,
    }),
    groups: [
      {
        columns: states.map(({ lane, atNs }) => ({
          text: msg('etcd-figure/member-at', '{member} at {atNs}', {
            member: past.nameOf(lane),
            atNs: roundToMs(atNs),
          }),
        })),
      },
    ],
    rows: [
      row(
        msg('etcd-figure/revision', 'revision'),
        states.map(({ replica }) => replica.revision),
      ),
      ...others.filter(({ isMarked }) => isMarked),
      ...keys.slice(0, 5).map((key) => row(verbatim(textOf(key)), [ours.get(key), theirs.get(key)])),
    ],
  };
}
