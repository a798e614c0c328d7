/**
 * The life of a client's operation and of its key. A write becomes an entry. A read gets a read index from
 * the leader, and is then served from a member's state, which may lack a write that was already committed.
 */
import type { ByteString } from '../../../../core/base/bytes.ts';
import type { Entry } from '../../../../core/raft/entry.ts';
import { msg, verbatim } from '../../../base/message.ts';
import { abridge } from '../../../explain/action.ts';
import type { BarsFigure } from '../../../trace/figure.ts';
import { requestText, responseText } from '../checkers/history/call_format.ts';
import {
  type EtcdRequest,
  type EtcdResponse,
  inRange,
  isCheckedRequest,
  isLocalRead,
} from '../checkers/history/etcd_history.ts';
import { type JournalRecord, type Place, requestOf } from '../state/journal.ts';
import { type Account, describeKeys, nameEntry, Rank } from './account.ts';
import {
  addAppend,
  addCommit,
  addElection,
  commitOf,
  describeCopies,
  followChanges,
  followEntry,
  lacks,
} from './entry.ts';
import { addDelivery, addOrigin, statusTable } from './member.ts';
import { inSnapshot, type Past } from './past.ts';
import { addApply, addKeyChanges, type Apply } from './replica.ts';

type Response = JournalRecord<'response'>;

/** Whether a request reads or writes a key. */
export function touches(request: EtcdRequest, key: ByteString): boolean {
  if (request.kind === 'put') return request.put.key === key;
  if (request.kind === 'range') return inRange(key, request.range.key, request.range.range_end);
  if (request.kind === 'delete_range')
    return inRange(key, request.delete_range.key, request.delete_range.range_end);
  if (request.kind !== 'txn') return false;
  const { compare, success, failure } = request.txn;
  return (
    compare.some((each) => each.key === key) || [...success, ...failure].some((each) => touches(each, key))
  );
}

/** Returns the newest write that had been applied somewhere before a call, but that its response lacks. */
function missedBy(
  past: Past,
  response: Response,
): { apply: Apply; isLost: boolean; isRelevant: boolean } | undefined {
  const { lane, order, request, status } = response;
  if (!isCheckedRequest(request)) return undefined;
  const invoke = past.eventOf('invoke', response.operation);
  const responses = past
    .records('response')
    .filter(({ operation }) => past.violation.operations.includes(operation));
  const isLost = ({ entry }: Apply): boolean =>
    entry.index <= status.applied &&
    ![entry.term, inSnapshot].includes(past.termAt(lane, entry.index, order));
  const missed = past
    .records('apply')
    .filter((each) => each.order < invoke && each.changes.length > 0)
    .slice(-2000)
    .filter((each) => each.entry.index > status.applied || isLost(each))
    .sort((a, b) => a.entry.index - b.entry.index);
  const relevant = missed.filter(({ changes }) => changes.some(({ kv }) => touches(request, kv.key)));
  const apply =
    relevant.findLast(({ entry }) => responses.some(({ index }) => index === entry.index)) ??
    relevant.at(-1) ??
    missed.at(-1);
  if (apply === undefined) return undefined;
  // A log that has lost many entries may not have reached the write's index again.
  const { index, term } = apply.entry;
  const isDropped = past.elections.some(
    (event) =>
      event < order &&
      past.trace.arg(event, 1) > term &&
      event > apply.order &&
      lacks(past, event, index, term),
  );
  return { apply, isLost: isDropped || isLost(apply), isRelevant: relevant.length > 0 };
}

const isLocal = ({ request }: Response): boolean => isCheckedRequest(request) && isLocalRead(request);

/** If an operation is a serializable read that lacks a write to its keys, adds both and returns true. */
export function followLocalRead(account: Account, operation: number): boolean {
  const { past } = account;
  const response = past.records('response').findLast((each) => each.operation === operation);
  const missed = response && isLocal(response) ? missedBy(past, response) : undefined;
  if (response === undefined || missed?.isRelevant !== true) return false;
  addStaleResponse(account, response, missed.apply);
  account.addOperationOf(missed.apply.entry.index);
  return true;
}

/** Adds the applies of the writes that the violation cites, which state their revisions. */
export function addCitedWrites(account: Account): void {
  const { past } = account;
  const cited = past.violation.operations.slice(0, 3);
  for (const { lane, index, order } of past
    .records('response')
    .filter((each) => each.index > 0 && cited.includes(each.operation))) {
    const apply = past
      .records('apply', lane)
      .findLast((each) => each.order <= order && each.entry.index === index);
    if (apply !== undefined) addApply(account, apply, Rank.pivot);
  }
}

/** Adds the life of the operation whose result violates a property, and of the writes that it depends on. */
export function followOperations(account: Account): void {
  const { past } = account;
  const responses = past.violation.operations
    .slice(0, 8)
    .flatMap((id) => past.records('response').findLast(({ operation }) => operation === id) ?? []);
  // The checker blames the operation that it could not place, but an earlier one may be the stale one.
  const stale = responses.flatMap((each) => {
    // A serializable read may be stale.
    const missed = isLocal(each) ? undefined : missedBy(past, each);
    return missed === undefined ? [] : [{ response: each, ...missed }];
  });
  const worst = stale.find(({ isRelevant }) => isRelevant) ?? stale[0];
  if (worst?.isLost === true) return followEntry(account, worst.apply.entry.index, worst.apply.entry.term);
  if (worst !== undefined) return followStaleRead(account, worst.response, worst.apply);
  const [response] = responses;
  if (response === undefined) return;
  const { lane, order, request, index } = response;
  const isRelevant = ({ changes }: Apply): boolean =>
    changes.some(({ kv }) => isCheckedRequest(request) && touches(request, kv.key));
  const applies = past.records('apply', lane).filter((each) => each.order <= order);
  // An entry that fails must change nothing.
  for (const apply of applies
    .filter(({ error, changes }) => error !== undefined && changes.length > 0)
    .slice(-1))
    addApply(account, apply, Rank.pivot);
  const own = applies.findLast(({ entry }) => entry.index === index);
  if (own !== undefined) addApply(account, own, Rank.pivot);
  else if (request.kind === 'range' || request.kind === 'txn') addServed(account, response, Rank.stage);
  const keys = new Set(applies.filter(isRelevant).flatMap(({ changes }) => changes.map(({ kv }) => kv.key)));
  addKeyChanges(account, lane, keys, own?.order ?? order, 3, Rank.stage);
  addCitedWrites(account);
  const compaction = applies.findLast(({ entry }) => requestOf(entry)?.kind === 'compact');
  if (compaction !== undefined) addApply(account, compaction, Rank.context);
  addOrigin(account, lane, Rank.context, order);
}

function addServed(account: Account, response: Response, rank: Rank): void {
  const { role, term, applied, revision } = response.status;
  const label = msg(
    'etcd-step/serves',
    'as {role} in term {term}, serves the read from entry {applied}, revision {revision}',
    { role, term, applied, revision },
  );
  account.add(response, rank, label);
}

/** Adds the commit of a write, and the response that lacks it. Returns the commit's event, or -1. */
function addStaleResponse(account: Account, response: Response, { entry }: Apply): number {
  const { past } = account;
  const commit = commitOf(past, entry.index, entry.term);
  if (commit >= 0) addCommit(account, commit, entry.index, Rank.stage);
  const { role, term, applied } = response.status;
  account.add(
    response,
    Rank.flaw,
    msg(
      'etcd-step/serves-stale',
      'as {role} in term {term}, responds from entry {applied}, without the committed {entry}',
      { role, term, applied, entry: nameEntry(past, entry.index, entry) },
    ),
  );
  return commit;
}

function followStaleRead(account: Account, response: Response, missed: Apply): void {
  const { past } = account;
  const { lane, order, status, operation } = response;
  const commit = addStaleResponse(account, response, missed);
  const arrival = past
    .all('requestDeliver', lane)
    .findLast((event) => event < order && past.trace.arg(event, 1) === operation);
  if (arrival === undefined) return;
  const grant = past
    .deliveries('MsgReadIndexResp', lane)
    .findLast((event) => event > arrival && event < order);
  if (grant !== undefined) followConfirmation(account, past.causeOf(grant));
  else if (status.role === 'leader') addConfirmation(account, { ...response, order: order - 1e-7 }, arrival);
  else
    account.add(
      arrival,
      Rank.flaw,
      msg('etcd-step/no-read-index', 'gets no read index from a leader before it responds'),
    );
  if (past.lastOn('boot', lane, order) > commit) addOrigin(account, lane, Rank.stage, order);
}

/** Adds how a leader came to send a read index to a follower. */
export function followConfirmation(account: Account, send: number): void {
  const { past } = account;
  const { lane, to } = past.messageOf(send);
  const request = past
    .deliveries('MsgReadIndex', lane)
    .findLast((event) => event < send && past.trace.arg(event, 0) === to);
  account.addMessage(send, Rank.stage);
  if (request === undefined) return;
  addDelivery(account, request, Rank.stage);
  addConfirmation(account, { lane, atNs: past.timeOf(send), order: send - 0.5 }, request);
}

/** Adds what a leader knew when it confirmed a read that had arrived at `arrival`. */
function addConfirmation(account: Account, place: Place, arrival: number): void {
  const { past } = account;
  const { lane, order } = place;
  const status = past.statusAt(lane, order);
  if (status === undefined) return;
  const { term, commit } = status;
  const heartbeatResponses = past
    .deliveries('MsgHeartbeatResp', lane)
    .filter((event) => event > arrival && event < order);
  const peers = [...new Set(heartbeatResponses.map((event) => past.nameOf(past.trace.arg(event, 0))))];
  const commitTerm = past.termAt(lane, commit, order);
  const basis =
    peers.length === 0
      ? msg('etcd-step/no-heartbeats', 'without a heartbeat round')
      : msg('etcd-step/heartbeats', 'after heartbeat responses from {peers}', { peers });
  account.add(
    place,
    (commitTerm > 0 && commitTerm < term) || (peers.length === 0 && status.configuration.voters.length > 1)
      ? Rank.flaw
      : Rank.pivot,
    commitTerm > 0 && commitTerm < term
      ? msg(
          'etcd-step/confirms-early',
          'confirms the read at commit index {commit}, before it has committed an entry of its term {term}',
          { commit, term },
        )
      : msg(
          'etcd-step/confirms',
          'as leader of term {term}, confirms the read at commit index {commit}, {basis}',
          { term, commit, basis },
        ),
  );
  // A response proves leadership only as of the heartbeat that it answers.
  const old = heartbeatResponses.findLast((event) => past.causeOf(event) < arrival);
  if (old !== undefined)
    account.addMessage(past.causeOf(old), Rank.flaw, (message) =>
      msg('etcd-step/sent-before-read', '{message}, sent before the read', { message }),
    );
  const newest = past.elections.findLast((event) => event < order);
  if (newest !== undefined && (past.trace.arg(newest, 1) > term || commitTerm < term))
    addElection(account, newest);
}

/** Adds the last operations of clients that a workload's own check names, and what became of their keys. */
export function followClients(account: Account, clients: readonly number[]): void {
  const { past } = account;
  const { trace } = past;
  for (const client of clients) {
    const operations = past
      .all('return', client)
      .map((event) => trace.arg(event, 0))
      .slice(-20);
    account.addOperation(operations.at(-1));
    if (followUncommitted(account, operations.at(-1))) continue;
    const writes = past
      .records('response')
      .filter(({ operation, index }) => index > 0 && operations.includes(operation));
    const applies = past.records('apply');
    const write = writes
      .map((response) => ({
        response,
        apply: applies.find(({ lane, entry }) => lane === response.lane && entry.index === response.index),
      }))
      .findLast(({ apply }) => (apply?.changes.length ?? 0) > 0);
    if (write?.apply === undefined) continue;
    const { lane, entry, changes } = write.apply;
    account.addOperation(write.response.operation);
    addKeyChanges(account, lane, new Set(changes.map(({ kv }) => kv.key)), past.end, 2, Rank.pivot);
    const append = past
      .records('append')
      .find(({ entries }) => entries.some(({ index, term }) => index === entry.index && term === entry.term));
    const commit = commitOf(past, entry.index, entry.term);
    if (append === undefined || commit < 0 || past.timeOf(commit) - append.atNs < slowCommitNs) continue;
    addAppend(account, append.order, entry.index, Rank.pivot);
    addCommit(account, commit, entry.index, Rank.pivot);
    followChanges(account, lane, Rank.pivot, append.order);
  }
}

/** Adds the life of an operation's entry if that was appended but has not been committed. */
function followUncommitted(account: Account, operation: number | undefined): boolean {
  const { past } = account;
  const call = past.cluster.history.calls.find(({ id }) => id === operation);
  if (call === undefined || call.outcome?.status === 'ok') return false;
  const own = past.facts.pathOf(call.id).entries ?? [];
  const isOwn = (entry: Entry): boolean =>
    own.some(({ index, term }) => index === entry.index && term === entry.term);
  const append = past.records('append').find(({ entries }) => entries.some(isOwn));
  const entry = append?.entries.find(isOwn);
  if (append === undefined || entry === undefined || commitOf(past, entry.index, entry.term) >= 0)
    return false;
  const [{ lane }, { index }] = [append, entry];
  addAppend(account, append.order, index, Rank.pivot);
  followChanges(account, lane, Rank.pivot, append.order);
  const last = Math.floor(past.end);
  const label = msg('etcd-step/uncommitted', 'has still not committed entry {index}: {copies}', {
    index,
    copies: describeCopies(past, lane, index, last),
  });
  account.add({ ...past.justAfter(last), lane }, Rank.pivot, label);
  account.figures.push(...statusTable(past, [lane]));
  return true;
}

const slowCommitNs = 300_000_000;

/** Adds the permissions that were granted last, and the last watch request, which is not an operation. */
export function followPermissions(account: Account): void {
  const { past } = account;
  const grants = past
    .records('apply')
    .filter(({ entry }) => /_(?:grant|revoke)_|auth_/.test(requestOf(entry)?.kind ?? ''));
  const firsts = grants.filter(
    ({ entry }, at) => grants.findIndex((each) => each.entry.index === entry.index) === at,
  );
  for (const apply of firsts.slice(-4)) addApply(account, apply, Rank.stage);
  const request = past.records('watchRequest').findLast(({ create }) => create !== undefined);
  if (request?.create === undefined) return;
  const { client, lane, order, create } = request;
  const responses = past
    .records('watchResponse', lane)
    .filter((each) => each.client === client && each.order > order);
  if (responses[0]?.response.canceled !== false) return;
  account.add(
    request,
    Rank.pivot,
    msg('etcd-step/allows-watch', 'accepts a watch of {client} on {keys}', {
      client: past.nameOf(client),
      keys: describeKeys(create.key, create.range_end),
    }),
  );
}

/** Draws the violation's operations from their calls to their responses. */
export function operationBars(past: Past): BarsFigure[] {
  const { operations } = past.violation;
  // The first is the impossible one, and the others are in the order of time.
  const shown = [operations[0], ...operations.slice(-5)];
  const bars = past.cluster.history.calls
    .filter(({ id }) => shown.includes(id))
    .map(({ id, client, request, outcome, callNs, returnNs }) => {
      const result = outcome?.status === 'ok' ? responseText(request, outcome.response as EtcdResponse) : '';
      return {
        label: verbatim(
          `${client}: ${abridge(requestText(request), 56)}${result && ` ${abridge(result, 32)}`}`,
        ),
        startNs: callNs,
        ...(returnNs >= 0 && outcome?.status !== 'unknown' && { endNs: returnNs }),
        ...(id === operations[0] && { isMarked: true }),
      };
    });
  const title = msg('etcd-figure/operations', 'The operations that contradict each other');
  return bars.length < 2 ? [] : [{ kind: 'bars', title, bars }];
}

/** Returns the last MsgReadIndexResp if a member sent it in the instant of the violation. */
export function confirmationAtViolation(past: Past): number | undefined {
  const send = past.sends('MsgReadIndexResp').at(-1);
  return send !== undefined && past.timeOf(send) === past.violation.atNs ? send : undefined;
}
