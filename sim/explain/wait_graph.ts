/**
 * Follows a wait to what it is waiting for. The nodes are:
 *
 *     call      a request without a response     waits for its lock's holders, or for what its handler awaits
 *     session   a connection to a SQL database   waits for its statement, or for what followed its last one
 *     pool      a process's connection pool      waits for any one of its sessions
 *
 * "Its handler" and "what followed" are the trace's causes. A node is deadlocked if it can only ever wait for
 * nodes that are deadlocked too.
 *
 * A lane is the number of a machine or a client, and an order is a position among the trace's events. A task
 * is a pending `await` or a blocked goroutine, and its `since` is the start of its wait, if that is known.
 * The snapshot is the state of all processes at the moment under examination, and later events are ignored.
 */
import { groupBy } from '../base/group_by.ts';
import type { BlockedTask, Moment, Snapshot } from '../run/world/snapshot.ts';
import type { LockWait, SqlFacts } from '../trace/sql.ts';
import { type Action, type MessageAction, shapeOf } from './action.ts';
import { type Connection, isDead, isOutgoing, unansweredOn } from './connections.ts';
import { placeOf } from './diagnosis.ts';
import type { RunActions } from './run_actions.ts';

/** A node of the graph. */
export type Waiter =
  | { readonly kind: 'call'; readonly lane: number; readonly call: MessageAction }
  | { readonly kind: 'session'; readonly lane: number; readonly connection: Connection }
  | { readonly kind: 'pool'; readonly lane: number; readonly tasks: readonly BlockedTask[] };

/** A database's report that a statement waits for a lock. */
type LockWaitAction = Action & { readonly lockWait: LockWait };

/** The resource of a session that another node waits for. */
type Resource = 'lock' | 'pooledConnection';

/** The state of a node. A holder has its `last` statement, and `earlier` ones of its transaction. */
export type WaitFact = { readonly lane: number } & Readonly<
  | { kind: 'pendingCall'; call: MessageAction; wait: LockWaitAction | undefined }
  | { kind: 'poolWait'; task: BlockedTask; openCount: number }
  | { kind: 'holder'; holds: Resource; isInTransaction: boolean; last: Action; earlier: readonly Action[] }
>;

const hopsMax = 12;
const earlierStatementsMax = 2;
const opensTransaction = /^\s*(?:begin|start\s+transaction)\b/i;
const endsTransaction = /^\s*(?:commit|end|abort|rollback(?!\s+to))\b/i;
const takesSessionLock = /\bpg_advisory_lock/i;
const releasesSessionLock = /\bpg_advisory_unlock/i;

/** Whether a connection is open, and belongs to a connection pool on this lane. */
const isInPoolOf = (lane: number, connection: Connection): boolean =>
  connection.lane === lane && connection.isOpen && connection.opened.isPooled;

/**
 * Returns a process's tasks that are queued for a pooled connection. A task in `pool.query` looks the same
 * before and after it gets one. So if 5 tasks wait at a line that has 2 statements pending, only 3 are
 * queued: the last 3, because a pool serves its callers in order.
 */
function tasksQueuedForPool(tasks: readonly BlockedTask[], pendingCalls: readonly Action[]): BlockedTask[] {
  // `source` is the user's line that called the pool. A task that `isInLibrary` has no such line to match.
  const poolCallers = tasks.filter(({ reason, isInLibrary }) => reason === 'pool' && !isInLibrary);
  return [...groupBy(poolCallers, ({ source }) => placeOf(source))].flatMap(([place, atPlace]) => {
    const sent = pendingCalls.filter(({ source }) => source !== undefined && placeOf(source) === place);
    return atPlace.slice(sent.length);
  });
}

/** Returns the requests on these connections that have awaited a response since `cutoffNs` or earlier. */
function stuckCalls(snapshot: Snapshot, outgoing: readonly Connection[], cutoffNs: number): MessageAction[] {
  const open = outgoing.filter(({ isOpen }) => isOpen);
  // Only the oldest pending request of a connection counts, because later ones usually queue behind it.
  const oldest = open.map((each) => unansweredOn(each, snapshot)[0]).filter((call) => call !== undefined);
  // A message in an unknown protocol (`isUnpaired`) may need no response.
  return oldest.filter(({ atNs, isUnpaired }) => atNs <= cutoffNs && !isUnpaired);
}

/** Returns the nodes: all SQL sessions, and the calls and pools that have waited since `cutoffNs`. */
function findWaiters(snapshot: Snapshot, connections: readonly Connection[], cutoffNs: number): Waiter[] {
  const outgoing = connections.filter(isOutgoing);
  const calls = stuckCalls(snapshot, outgoing, cutoffNs);
  const sessions = outgoing.filter(({ sent }) => sent.some(({ sql }) => sql !== undefined));
  const pools: Waiter[] = [];
  for (const { lane, tasks } of snapshot.processes) {
    // A pool without sessions is not exhausted: it has no connection whose return it could wait for.
    if (!sessions.some((each) => isInPoolOf(lane, each))) continue;
    const ownCalls = calls.filter((call) => call.lane === lane);
    const queued = tasksQueuedForPool(tasks, ownCalls).filter(({ since }) => since && since.atNs <= cutoffNs);
    if (queued.length > 0) pools.push({ kind: 'pool', lane, tasks: queued });
  }
  return [
    ...calls.map((call): Waiter => ({ kind: 'call', lane: call.lane, call })),
    ...sessions.map((connection): Waiter => ({ kind: 'session', lane: connection.lane, connection })),
    ...pools,
  ];
}

/** Whether one of the statements explicitly unlocks a lock, which only an advisory lock allows. */
function unlocks(statements: readonly Action[], { isAdvisory }: LockWait['lock']): boolean {
  if (!isAdvisory) return false;
  return statements.some(({ sql }) => sql !== undefined && releasesSessionLock.test(sql.text));
}

/** Whether one of the statements commits or rolls back one of the transactions. */
function endsAny(statements: readonly Action[], transactions: readonly number[]): boolean {
  return statements.some(
    ({ sql }) =>
      sql !== undefined && transactions.includes(sql.transaction) && endsTransaction.test(sql.text),
  );
}

/** Whether the database reported a session as a lock's holder, and no `later` statement has released it. */
function keepsReportedLock(session: Connection, report: LockWait, later: readonly Action[]): boolean {
  const { machine, port } = session.state.local;
  const wasHolder = report.sessions.some((holder) => holder.machine === machine && holder.port === port);
  return wasHolder && !unlocks(later, report.lock) && !endsAny(later, report.holders);
}

/** Whether a session still holds the lock that one of its statements acquired, after the `later` ones. */
function keepsAcquiredLock(
  session: Connection,
  lock: LockWait['lock'],
  acquiring: SqlFacts,
  later: readonly Action[],
): boolean {
  if (unlocks(later, lock)) return false;
  // A session's advisory lock outlasts its transaction.
  if (takesSessionLock.test(acquiring.text)) return true;
  // Any other lock ends with its transaction, which without a BEGIN is that one statement.
  const hasBegin = session.sent.some(
    ({ sql }) => sql?.transaction === acquiring.transaction && opensTransaction.test(sql.text),
  );
  return hasBegin && !endsAny(later, [acquiring.transaction]);
}

/** The waits of one snapshot that began before `cutoffNs`. */
export class WaitGraph {
  private readonly nodes: readonly Waiter[];
  private readonly run: RunActions;
  private readonly snapshot: Snapshot;
  private readonly edges = new Map<Waiter, Waiter[]>();

  constructor(run: RunActions, snapshot: Snapshot, connections: readonly Connection[], cutoffNs: number) {
    this.run = run;
    this.snapshot = snapshot;
    this.nodes = findWaiters(snapshot, connections, cutoffNs);
  }

  /** Returns a call or a pool that a lane waits for, preferably one whose own wait can be followed. */
  waiterOf(lane: number): Waiter | undefined {
    const waiters = this.nodes.filter((node) => node.lane === lane && node.kind !== 'session');
    return waiters.find((node) => this.dependenciesOf(node).length > 0) ?? waiters[0];
  }

  /** Returns a node, the first node that it waits for, and so on, until the chain ends or would repeat. */
  chainFrom(first: Waiter): Waiter[] {
    const chain: Waiter[] = [];
    let node: Waiter | undefined = first;
    while (node !== undefined && !chain.includes(node)) {
      chain.push(node);
      node = this.dependenciesOf(node)[0];
    }
    return chain;
  }

  /** Returns the nodes of one cycle of a deadlock, in order, or none. */
  findDeadlock(): Waiter[] {
    const deadlocked = this.deadlockedNodes();
    // Follow the waits from any deadlocked node until one repeats. The cycle starts at that one.
    const path: Waiter[] = [];
    let [node] = deadlocked;
    while (node !== undefined && !path.includes(node)) {
      path.push(node);
      node = this.dependenciesOf(node).find((each) => deadlocked.has(each));
    }
    if (node === undefined) return [];
    const cycle = path.slice(path.indexOf(node));
    // A session is reported as the holder of what the previous node waits for, so it cannot come first.
    return node.kind === 'session' ? [...cycle.slice(1), node] : cycle;
  }

  /** Starts with all nodes, and removes those that could make progress, until no more can be removed. */
  private deadlockedNodes(): Set<Waiter> {
    const stuck = new Set(this.nodes);
    const isFree = (node: Waiter): boolean => !stuck.has(node);
    // A pool needs only one of its sessions back. Any other node needs all that it waits for.
    const canProgress = (node: Waiter): boolean =>
      node.kind === 'pool' ? this.dependenciesOf(node).some(isFree) : this.dependenciesOf(node).every(isFree);
    for (;;) {
      const freed = [...stuck].filter(canProgress);
      if (freed.length === 0) return stuck;
      for (const node of freed) stuck.delete(node);
    }
  }

  /** Returns the state of a node. `waitedOnBy` is the node before it in a chain of waits, if any. */
  factOf(node: Waiter, waitedOnBy: Waiter | undefined): WaitFact {
    const { kind, lane } = node;
    if (kind === 'call')
      return { kind: 'pendingCall', lane, call: node.call, wait: this.lockWaitOf(node.call) };
    if (kind === 'session') {
      // Only a pool waits for the connection itself. In any other case, report the session as a lock holder.
      const heldResource = waitedOnBy?.kind === 'pool' ? 'pooledConnection' : 'lock';
      return this.holderFact(node.connection, heldResource);
    }
    // Of a pool's queued tasks, one that already holds a connection is the likeliest cause. Otherwise the
    // first stands for them all.
    const task =
      node.tasks.find((each) => this.holdsConnection(each, node)) ?? (node.tasks[0] as BlockedTask);
    return { kind: 'poolWait', lane, task, openCount: this.sessionsOf(node).length };
  }

  /** Returns the last statements of a session that holds a resource, and whether its transaction is open. */
  private holderFact({ lane, sent }: Connection, holds: Resource): WaitFact {
    const completed = sent.filter(
      ({ response }) => response?.arrival !== undefined && response.arrival.order < this.snapshot.order,
    );
    // If no statement has completed, the pending first one stands for the session.
    const last = completed.at(-1) ?? (sent[0] as MessageAction);
    const beginAt = completed.findLastIndex(({ sql }) => opensTransaction.test(sql?.text ?? ''));
    const endAt = completed.findLastIndex(({ sql }) => endsTransaction.test(sql?.text ?? ''));
    // An index is -1 if there is no such statement, so a BEGIN without any end counts too.
    const isInTransaction = beginAt > endAt;
    const beforeLast = isInTransaction ? completed.slice(beginAt, -1) : [];
    // Add the transaction's previous statements, unless they differ from the last only in numbers and ids.
    const earlier = beforeLast.slice(-earlierStatementsMax).filter((each) => shapeOf(each) !== shapeOf(last));
    return { kind: 'holder', lane, holds, isInTransaction, last, earlier };
  }

  /**
   * Whether a task that waits for a pool already holds one of its connections. It does if the last statement
   * that the task ran is also the last one that was sent on that connection.
   */
  private holdsConnection({ since }: BlockedTask, pool: Waiter): boolean {
    // Without the start of its wait, a task cannot be traced back to a statement.
    const statement = since === undefined ? undefined : this.causingStatement(pool.lane, since);
    if (statement === undefined) return false;
    return this.sessionsOf(pool).some(({ connection }) => connection.sent.at(-1) === statement);
  }

  /** Returns the nodes of a pool's open connections. */
  private sessionsOf(pool: Waiter) {
    const sessions = this.nodes.filter((each) => each.kind === 'session');
    return sessions.filter(({ connection }) => isInPoolOf(pool.lane, connection));
  }

  /** Returns the database's report of the lock that a statement waits for, if it does. */
  private lockWaitOf({ sql, order, response }: MessageAction): LockWaitAction | undefined {
    if (sql === undefined) return undefined;
    // A report names only the transaction, so it is this statement's if it came while that was pending.
    const endOrder = Math.min(this.snapshot.order, response?.order ?? Infinity);
    return this.run.all
      .filter((each): each is LockWaitAction => each.lockWait?.transaction === sql.transaction)
      .findLast((wait) => wait.order > order && wait.order < endOrder);
  }

  /** Returns the nodes that a node waits for, and caches them. */
  private dependenciesOf(node: Waiter): Waiter[] {
    if (!this.edges.has(node)) this.edges.set(node, this.findDependencies(node));
    return this.edges.get(node) as Waiter[];
  }

  /** Finds the nodes that a node waits for, by the table at the top of this module. */
  private findDependencies(node: Waiter): Waiter[] {
    if (node.kind === 'session') return this.findSessionDependencies(node.connection);
    if (node.kind === 'pool') return this.sessionsOf(node);
    const sessions = this.nodes.filter((each) => each.kind === 'session');
    const { call } = node;
    const wait = this.lockWaitOf(call);
    if (wait !== undefined) return sessions.filter(({ connection }) => this.holdsLock(connection, wait));
    return this.waitsOfHandler(call);
  }

  /** Returns the waits that a call's server began while handling it. */
  private waitsOfHandler(call: MessageAction): Waiter[] {
    // The request that a server is handling is the nearest cause that comes from another machine.
    const requestHandledAt = (moment: Moment): Action | undefined =>
      this.ancestorsOf(call.to, moment).find(({ lane }) => lane !== call.to);
    return this.filterWaiters(call.to, (waitStart) => requestHandledAt(waitStart) === call);
  }

  /** Returns a session's pending statement, or else the waits of the code that got its last result. */
  private findSessionDependencies(session: Connection): Waiter[] {
    const { lane, sent, isOpen } = session;
    // No progress of the client's code can release a session that it can no longer reach.
    if (!isOpen || isDead(session)) return [];
    const pending = this.nodes.filter((each) => each.kind === 'call' && sent.includes(each.call));
    if (pending.length > 0) return pending;
    const isCausedByLastStatement = (waitStart: Moment): boolean =>
      this.causingStatement(lane, waitStart) === sent.at(-1);
    return this.filterWaiters(lane, isCausedByLastStatement);
  }

  /**
   * Whether a session holds the lock of a reported wait. The database reports the holders only as a wait
   * begins. Since then they may have released the lock, and a session that was ahead in the queue got it.
   */
  private holdsLock(session: Connection, { lockWait: report, order: reportOrder }: LockWaitAction): boolean {
    const completedSinceReport = session.sent.filter(
      ({ response }) => response && response.order > reportOrder && response.order < this.snapshot.order,
    );
    const waitedForSameLock = (call: MessageAction): boolean =>
      this.lockWaitOf(call)?.lockWait.lock.object === report.lock.object;
    const succeeded = completedSinceReport.filter(({ sql }) => sql?.result?.error === undefined);
    // A statement that waited for the lock and then succeeded must have acquired it.
    const acquiring = succeeded.findLast(waitedForSameLock);
    // If the session has not acquired the lock since the report, it can only have held it all along.
    if (acquiring === undefined) return keepsReportedLock(session, report, completedSinceReport);
    const completedSinceAcquiring = completedSinceReport.filter((call) => call.order > acquiring.order);
    // Only a SQL statement can wait for a lock. Its text tells whether the lock outlasts its transaction.
    return keepsAcquiredLock(session, report.lock, acquiring.sql as SqlFacts, completedSinceAcquiring);
  }

  /** Returns a lane's calls and pools with a wait whose start meets a condition. */
  private filterWaiters(lane: number, matches: (start: Moment) => boolean): Waiter[] {
    return this.nodes.filter((node) => {
      if (node.lane !== lane || node.kind === 'session') return false;
      return node.kind === 'call'
        ? matches(node.call)
        : node.tasks.some(({ since }) => since && matches(since));
    });
  }

  /** Returns the nearest SQL statement among the causes of a moment on a lane. */
  private causingStatement(lane: number, moment: Moment): Action | undefined {
    return this.ancestorsOf(lane, moment).find(({ sql }) => sql !== undefined);
  }

  /** Returns the causes of a moment, nearest first, back to the request or operation that began its task. */
  private ancestorsOf(lane: number, moment: Moment): Action[] {
    const ancestors = this.run.ancestorsOf(moment, hopsMax);
    const startAt = ancestors.findIndex((action) => action.lane !== lane || action.kind === 'operation');
    return startAt < 0 ? ancestors : ancestors.slice(0, startAt + 1);
  }
}
