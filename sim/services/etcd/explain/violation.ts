/**
 * Explains a violation of one of etcd's own properties by following the object that it is about, from its
 * creation to the violation, across every member that touched it:
 *
 *     object             found from                                    module
 *     replicated state   the first index at which two states differ    replica.ts
 *     watch              the violation's watch and client              watch.ts
 *     lease              its id, or a key that is attached to it       lease.ts
 *     operation, key     the violation's operations or clients         operation.ts
 *     log entry          its index and term, or a write that is gone   entry.ts
 *     vote               a second one in a term, or one that is lost   vote.ts
 *     file, last input   the member that failed                        member.ts
 *     log of a member    its last truncation, or its WAL read back      log.ts
 *     round of requests  a cluster without progress                    no_progress.ts
 *     key, lease         what a user's property read                   user_property.ts
 *
 * Each step states a fact together with the values that decided it, such as the synced copies of an entry at
 * its commit. No step depends on which bug is injected. sim/explain adds the faults and draws the operations.
 */
import { messageTypeNames } from '../../../../core/raft/message_names.ts';
import type { ClientRequest } from '../../../../core/api/rpcs.ts';
import { entryName } from '../../../../core/server/apply.ts';
import type { KeyValue } from '../../../../core/store/mvcc/revision.ts';
import type { LaneId } from '../../../base/lane.ts';
import { msg } from '../../../base/message.ts';
import type { ServiceAccount } from '../../../run/scenario/service.ts';
import { Kind } from '../../../trace/kinds.ts';
import type { Property, Violation } from '../../../trace/violation.ts';
import { isCheckedRequest } from '../checkers/history/etcd_history.ts';
import { requestOf } from '../state/journal.ts';
import { Account, describeMessage, Rank } from './account.ts';
import { addAppend, addElection, followChanges, followEntry } from './entry.ts';
import { followLease, leaseOf } from './lease.ts';
import { followNeedlessTruncation, followReadBack, followTruncation } from './log.ts';
import {
  addDatabaseWork,
  addDiskFaults,
  addOrigin,
  firingsOf,
  followFiles,
  followLastInput,
  statusTable,
} from './member.ts';
import {
  addCitedWrites,
  confirmationAtViolation,
  followClients,
  followConfirmation,
  followOperations,
  followPermissions,
  operationBars,
  touches,
} from './operation.ts';
import { type ExplainedCluster, type NeededFiles, Past, raftMessageAt } from './past.ts';
import { addApply, addKeyChanges, followDivergence } from './replica.ts';
import { followLastRound } from './no_progress.ts';
import { explainUserProperty } from './user_property.ts';
import { followDoubleVote, followVote } from './vote.ts';
import { followWatch, watchOf } from './watch.ts';
import { endGuarantees, invariantGuarantees } from '../invariants/invariants.ts';
import { apiGuarantees } from '../checkers/api/check.ts';
import { authGuarantee } from '../checkers/auth.ts';
import { leaseGuarantees } from '../checkers/leases.ts';
import { watchGuarantees } from '../checkers/watches.ts';

/** The ids of the properties that are etcd's even if only programs use the cluster. */
const ownIds = new Set(
  [invariantGuarantees, endGuarantees, apiGuarantees, leaseGuarantees, watchGuarantees, [authGuarantee]]
    .flatMap((properties) => Object.values<Property>(properties))
    .map(({ id }) => id),
);

/**
 * Returns the account of a violation, or null if the violated property does not rest on etcd. `lines` are the
 * events of the log lines behind it.
 */
export function explainViolation(
  cluster: ExplainedCluster,
  violation: Violation,
  lines: readonly number[],
  neededLosses: NeededFiles = [],
): ServiceAccount | null {
  const { id, scope, kind } = violation;
  const { clients } = cluster;
  // The general rules explain what never happened.
  if (scope === 'scenario')
    return kind === 'liveness' ? null : explainUserProperty(cluster, violation, lines);
  const isOfClients = clients.length > 0 && scope !== 'process';
  if (!ownIds.has(id) && !isOfClients) return null;
  const account = new Account(new Past(cluster, violation, neededLosses));
  follow(account);
  return account.finish(firingsOf(account.past));
}

/** Describes the Raft message of a `send` event, or returns undefined for another call between members. */
export function describeSend({ clusterState }: ExplainedCluster, send: number): string | undefined {
  const message = raftMessageAt(clusterState.trace, send);
  return messageTypeNames.includes(message.type) ? describeMessage(message) : undefined;
}

function follow(account: Account): void {
  const { past } = account;
  const { id, scope, operations } = past.violation;
  const [watch, lease, members] = [watchOf(past), leaseOf(past), past.named(past.members)];
  if (lease === undefined) account.figures.push(...operationBars(past));
  followDoubleVote(account);
  followNeedlessTruncation(account);
  // Whatever else goes wrong after members have diverged follows from that.
  if (followDivergence(account)) return addCitedWrites(account);
  if (watch !== undefined) return followWatch(account, watch);
  if (lease !== undefined) return followLease(account, lease);
  if (scope === 'etcd:auth') followPermissions(account);
  if (operations.length > 0) return followOperations(account);
  const lacksProgress = id === invariantGuarantees.liveness.id || id === endGuarantees.convergence.id;
  if (lacksProgress && !breaksRaftRule(past.violation)) {
    const byProgress = members.toSorted(
      (a, b) => (past.statusAt(a)?.applied ?? 0) - (past.statusAt(b)?.applied ?? 0),
    );
    followLastRound(account, byProgress.slice(0, 1));
    account.figures.push(...statusTable(past, byProgress.slice(0, 1)));
  } else if (members[0] !== undefined) {
    followMembers(account, members[0], members.slice(1));
    for (const lane of members) if (!followReadBack(account, lane)) followTruncation(account, lane);
  } else {
    followEntries(account, []);
    followClients(account, past.namedClients);
  }
}

/** Whether a member took a step that Raft forbids, or omitted one that it requires. */
function breaksRaftRule({ scope, subject }: Violation): boolean {
  return scope === 'consensus' || subject?.kind === 'withheldEntry' || subject?.kind === 'mishandledTransfer';
}

/** Follows the entry that the violation names. Without a term, it is the one that `members` have there. */
function followEntries(account: Account, members: readonly LaneId[]): boolean {
  const { past } = account;
  const { index, term } = past.violation.fields;
  if (typeof index !== 'number') return false;
  const held = [...members, ...past.members].map((lane) => past.termAt(lane, index, past.end));
  const own = typeof term === 'number' ? term : held.find((each) => each > 0);
  if (own === undefined) return false;
  followEntry(account, index, own);
  return account.hasPivot;
}

/** Follows the first entry in which two members' logs differ. */
function followDifference(account: Account, members: readonly LaneId[]): void {
  const { past } = account;
  const termsAt = (index: number): number[] => members.map((lane) => past.termAt(lane, index, past.end));
  const differs = (index: number): boolean => new Set(termsAt(index).filter((term) => term > 0)).size > 1;
  let index = Number(past.violation.fields['index']);
  while (differs(index - 1)) index--;
  for (const term of new Set(termsAt(index).sort((a, b) => b - a))) followEntry(account, index, term);
  account.figures.splice(1);
}

/** Follows the entry that a member was applying when it panicked, and the keys that the entry affects. */
function followUnapplied(account: Account, lane: LaneId): void {
  const { past } = account;
  const applied = Math.max(
    past.statusAt(lane)?.applied ?? 0,
    past.records('apply', lane).findLast(({ atNs }) => atNs === past.violation.atNs)?.entry.index ?? 0,
  );
  const entry = past.entryAt(lane, applied + 1, past.end);
  if (entry === undefined || !past.strings.some((text) => text.includes(entryName(entry)))) return;
  const append = past.sourceOf(lane, entry.index, past.end);
  if (past.trace.kinds[append] === Kind.append) addAppend(account, append, entry.index, Rank.pivot);
  const request = requestOf(entry) as ClientRequest | undefined;
  const affects = ({ key, lease }: KeyValue): boolean =>
    request?.kind === 'lease_revoke'
      ? lease === request.lease_revoke.ID
      : request !== undefined && isCheckedRequest(request) && touches(request, key);
  const pairs = past.records('apply', lane).flatMap(({ changes }) => changes.map(({ kv }) => kv));
  addKeyChanges(account, lane, new Set(pairs.filter(affects).map(({ key }) => key)), past.end, 5, Rank.stage);
}

function followMembers(account: Account, lane: LaneId, others: readonly number[]): void {
  const { past } = account;
  const { subject, fields } = past.violation;
  const kind = subject?.kind;
  const isOfEntry = kind === 'leaderWithoutEntry' || kind === 'lostEntry' || kind === 'commitWithoutQuorum';
  const confirmation = confirmationAtViolation(past);
  if (followFiles(account, lane)) {
    addDiskFaults(account, lane, past.end);
    account.add(
      past.lastOn('crash', lane) < 0 ? -1 : past.lastOn('boot', lane),
      Rank.pivot,
      msg('etcd-step/starts', 'restarts from its disk'),
    );
    return;
  }
  if (confirmation !== undefined) followConfirmation(account, confirmation);
  else if (kind === 'twoLeaders') {
    for (const elected of past.elections.filter((event) => past.trace.arg(event, 1) === fields['term']))
      addElection(account, elected);
    for (const each of past.members) addOrigin(account, each, Rank.context);
    followChanges(account, lane, Rank.context);
  } else if (kind === 'differentLogs') {
    return followDifference(account, [lane, ...others]);
  } else if (followEntries(account, [lane, ...others]) && isOfEntry) return;
  else {
    const isMessage = followLastInput(account, lane);
    const origin = addOrigin(account, lane, Rank.stage);
    addDiskFaults(account, lane, past.end);
    if (!breaksRaftRule(past.violation) && !isMessage) {
      addDatabaseWork(account, lane, origin, past.end, Rank.stage);
      for (const apply of past.records('apply', lane).slice(-2)) addApply(account, apply, Rank.context);
    }
    if (kind === 'doubleVote' || kind === 'lostVote' || kind === 'improperVote')
      followVote(account, past.all('vote', lane).findLast((event) => !past.isAtStart(event)) ?? -1);
    if (kind === 'panic') followUnapplied(account, lane);
    followChanges(account, lane, Rank.context);
  }
  if (account.figures.length === 0) account.figures.push(...statusTable(past, [lane]));
}
