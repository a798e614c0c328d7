/**
 * The headline of a violation: one plain sentence that says what went wrong. The violation's own message,
 * with its operations, entries and times, follows it as a detail.
 *
 * A headline is derived when it is shown, and is never stored. It must be true of every violation that
 * selects it, so that of a broad property is broad too.
 *
 * This module has the headlines of the generic checkers. A service's are in its `ServiceProfile`.
 */
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { Violation } from '../violation.ts';
import type { Headlines, HeadlineSource, ServiceProfile } from './service_profile.ts';

/**
 * Returns the headline of a violation. `all` are the violations of its run. Returns undefined if the message
 * should lead instead, as that of the user's own check or of an uncaught error does.
 */
export function headlineOf(
  violation: HeadlineSource,
  profiles: readonly ServiceProfile[],
  all: readonly Violation[] = [],
): StructuredMessage | undefined {
  const { id, subject } = violation;
  const owners = [...profiles, genericProfile];
  return [
    ...owners.map((each) => each.specificHeadline?.(violation, all)),
    ...owners.map((each) => subject && lookUp(each.subjectHeadlines, subject.kind)),
    ...owners.map((each) => lookUp(each.headlines, id)),
  ].find((headline) => headline !== undefined);
}

/** The key comes from a trace file, and could name an inherited property such as `constructor`. */
function lookUp(table: Partial<Headlines> | undefined, key: string): StructuredMessage | undefined {
  return table !== undefined && Object.hasOwn(table, key) ? table[key] : undefined;
}

/** Names the key that was stale, the kind of operation that is not served, or the members left out. */
function specificHeadline({ id, subject, fields }: HeadlineSource): StructuredMessage | undefined {
  const { key, kind, group, minority } = fields;
  if (subject?.kind === 'staleRead' && key !== undefined)
    return msg('headline/stale-read', 'A client saw a stale value of {key}.', { key });
  if (id === 'workload/serves-again' && kind !== undefined)
    return msg('headline/kind-fails', '{kind} never recovered.', { kind });
  if (id !== 'failover/majority-serves' || group === undefined || minority === undefined) return undefined;
  return msg('headline/majority', 'A majority of {group} did not serve with {minority}.', {
    group,
    minority,
  });
}

const subjectHeadlines: NonNullable<ServiceProfile['subjectHeadlines']> = {
  futureRead: msg('headline/future-read', 'A client saw a value before it was written.'),
  readOfFailedWrite: msg('headline/failed-write', 'A write took effect although it had been refused.'),
  unwrittenValue: msg('headline/unwritten-value', 'A client saw a value that was never written.'),
  missedWrite: msg('headline/missed-value', 'An operation did not see an acknowledged write.'),
  duplicateRevision: msg('headline/duplicate-revision', 'Two writes got the same revision.'),
  regressedRevision: msg('headline/revision-regressed', 'The store’s revision went backwards.'),
  lostUpdate: msg('headline/lost-update', 'An update was lost: two transactions overwrote the same value.'),
  abortedRead: msg('headline/aborted-read', 'A transaction read a write of a failed transaction.'),
  lostElement: msg('headline/element-lost', 'An element that was in a set was lost.'),
  lostItem: msg('headline/item-lost', 'An item was accepted but never delivered.'),
  itemTakenTwice: msg('headline/taken-twice', 'A queue delivered an item twice.'),
  doubleVote: msg('headline/two-votes', 'A member voted twice in the same term.'),
  lostVote: msg('headline/vote-lost', 'A member forgot its vote or its term in a restart.'),
  lostElectingVote: msg('headline/votes-lost', 'A vote that had elected a leader was lost in a restart.'),
  lostCommittedEntry: msg('headline/committed-entry-lost', 'A committed entry was lost in a restart.'),
  removedCommittedEntry: msg(
    'headline/committed-entry-removed',
    'A member removed a committed entry from its log.',
  ),
  regressedTerm: msg('headline/term-decreased', 'A member went back to an earlier term.'),
  overwrittenLeaderEntry: msg('headline/leader-overwrote', 'A leader changed an entry of its own log.'),
  overwritableCommit: msg(
    'headline/rival-can-win',
    'An entry was committed although a later leader could overwrite it.',
  ),
  uncommittedSnapshot: msg(
    'headline/uncommitted-snapshot',
    'A snapshot includes entries that are not committed.',
  ),
  differentCommits: msg(
    'headline/committed-entry-differs',
    'Different entries were committed at the same log index.',
  ),
};

const writeOrder = msg('headline/write-order', 'A read saw a later write but missed an earlier one.');
const counter = msg('headline/counter', 'A counter does not match the sum of its adds.');
const balances = msg('headline/balances', 'A read of the accounts showed impossible balances.');

const headlines: Headlines = {
  'history/linearizability': msg(
    'headline/not-linearizable',
    'A response contradicts the other operations: the history is not linearizable.',
  ),
  'history/revisions': msg('headline/revisions', 'The revisions in the responses contradict each other.'),
  'history/sequential-consistency': msg(
    'headline/not-sequential',
    'The responses fit no order that all clients agree on.',
  ),
  'history/isolation': msg(
    'headline/isolation',
    'Transactions show an anomaly that their isolation level forbids.',
  ),
  'object/log': msg('headline/log', 'The clients of a log disagree about its messages.'),
  'object/watch': msg('headline/watchers', 'The watchers of a key did not see one sequence of values.'),
  'object/no-long-fork': msg('headline/long-fork', 'Two readers saw the same writes in opposite orders.'),
  'object/sequential': writeOrder,
  'object/comments': writeOrder,
  'object/echo': msg('headline/echo', 'A response did not echo its request.'),
  'object/set': msg('headline/set', 'A set does not hold exactly the elements that were added.'),
  'object/unique-ids': msg('headline/unique-ids', 'An id was issued twice.'),
  'object/counter-bounds': counter,
  'object/eventual-counter': counter,
  'object/bank': balances,
  'object/bank-total': balances,
  'object/total-queue': msg('headline/queue', 'A queue lost, repeated, invented or reordered an item.'),
  'raft/election-safety': msg('headline/two-leaders', 'Two members became leader in the same term.'),
  'raft/log-matching': msg('headline/log-matching', 'Two logs have the same entry but disagree up to it.'),
  'raft/leader-completeness': msg('headline/leader-completeness', 'A new leader lacks a committed entry.'),
  'raft/state-machine-safety': msg(
    'headline/state-machine-safety',
    'The replicated state diverged at the same log index.',
  ),
  'raft/durable-state': msg('headline/durable-state', 'A member forgot what it had acknowledged.'),
  'raft/commit-quorum': msg(
    'headline/commit-quorum',
    'An entry was committed before a quorum had it on disk.',
  ),
  'raft/election-quorum': msg(
    'headline/election-quorum',
    'A member became leader without the votes of a quorum.',
  ),
  'raft/one-vote': msg('headline/two-votes', 'A member voted twice in the same term.'),
  'raft/election-restriction': msg(
    'headline/election-restriction',
    'A member voted for a candidate whose log is behind its own.',
  ),
  'http/no-hang': msg('headline/request-hangs', 'A request still hung after the faults were healed.'),
};

const genericProfile: ServiceProfile = { headlines, subjectHeadlines, specificHeadline };
