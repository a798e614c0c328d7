/**
 * Explains a hang by what is being waited for. It follows the wait from a stuck process to its peer:
 *
 *     c1 --connects--> app --awaits a response--> store
 *        nothing listens     the connection is half-open, and has no keep-alive
 *
 * A process's findings start with its first error that lasts, followed by the first of these that applies:
 *
 *     dead connection    its request, what killed the connection, and what could notice that
 *     pending call       the chain through locks, pools and handlers (wait_graph.ts). A cycle is a deadlock
 *     failing calls      connections that are refused, or requests that the server reads but ignores
 *     otherwise          an overview: its blocked code, its connections, and what it keeps repeating
 *
 * blockers.ts classifies the processes, this module collects the facts, and hang_text.ts renders them.
 *
 * A log line's `order` is the index of its trace event. `internalLanes` belong to services, such as etcd.
 * A lane is the number of a machine or a client, and a task is a pending `await` or a blocked goroutine. A
 * wait is stuck if it began by `cutoffNs`. A dead connection looks open, but nothing can arrive on it.
 * A process is definitely stuck if it waits in a way that a healthy, idle one would not. `deadClient` is a
 * weaker sign: a dead connection that it has accepted. The final check is the scenario's `check`.
 * A topic is the start of the log lines that a property reads, such as `paid` in `logs('paid')`.
 */
import { nsPerMs } from '../../core/limits.ts';
import { noFailure } from '../run/machines/process.ts';
import { readSourceLines } from '../run/world/location.ts';
import type { Snapshot } from '../run/world/snapshot.ts';
import type { Violation } from '../trace/violation.ts';
import { byOrder, lanesOf, type MessageAction } from './action.ts';
import { HangState, type StuckTask, waitStartNs } from './blockers.ts';
import { type Connection, findDeath, isDead, isOutgoing } from './connections.ts';
import type { DraftDiagnosis } from './diagnosis.ts';
import { findLastingError } from './first_error.ts';
import {
  findConnectionProblems,
  findEnd,
  findFullBuffer,
  findIgnoredRequests,
  findLastUse,
  findLoop,
  findRefusedConnection,
  findTimers,
  type HangFact,
} from './hang_facts.ts';
import { describeHangFact } from './hang_text.ts';
import { lastOfEach } from './lists.ts';
import type { RunActions } from './run_actions.ts';
import type { Waiter } from './wait_graph.ts';

const findingsMax = 8;
/** The most waiting lines of code that are reported for one process. */
const tasksMax = 2;
const waitNsMin = 250 * nsPerMs;
/** The key of the snapshot for the final check. Other snapshots are stored by the id of their property. */
const finalSnapshotKey = '';

/** The facts that explain a hang, in reading order. */
interface HangAnalysis {
  readonly facts: readonly HangFact[];
  /** The lanes that take part, if a definite cause was found. */
  readonly lanes: readonly number[] | undefined;
}

/** Returns the diagnosis of a hang, or undefined if the violation is no hang or nothing was found. */
export function diagnoseHang(run: RunActions, violation: Violation): DraftDiagnosis | undefined {
  const snapshot = snapshotOf(run, violation);
  if (snapshot === undefined) return undefined;
  const hang = new HangState(run, snapshot, cutoffNsOf(run, snapshot, violation));
  const { facts, lanes } = analyzeDeadlock(hang) ?? analyzeWaits(hang, violation);
  if (facts.length === 0) return undefined;
  const findings = facts.map((fact) => describeHangFact(fact, hang));
  const firstError = facts.flatMap((fact) => (fact.kind === 'error' ? fact.first : [])).sort(byOrder)[0];
  if (lanes === undefined) return { kind: 'hang', findings, firstError };
  const shown = findings.flatMap(({ actions = [] }) => actions).filter((action) => action !== undefined);
  const isInsideProcess = lanes.some((lane) => hang.blockerOf(lane).kind === 'blockedGoroutine');
  // With a definite cause, the diagram is limited to its lanes and those of the findings' actions.
  return {
    kind: 'hang',
    findings,
    firstError,
    isInsideProcess,
    lanes: new Set([...lanes, ...shown.flatMap(lanesOf)]),
  };
}

/** Whether the scenario's final `check` has reported the violation. */
const isFinalCheck = ({ id }: Violation): boolean => id === 'scenario/check';

/** Returns the processes' state at a violation, or undefined if the violation cannot be a hang. */
function snapshotOf({ capture: { recorder } }: RunActions, violation: Violation): Snapshot | undefined {
  if (isFinalCheck(violation)) {
    const final = recorder.snapshots.get(finalSnapshotKey);
    // The check may have found a hang only if it cites neither wrong data nor an earlier event.
    return final !== undefined && mayBeAboutProgress(violation, final) ? final : undefined;
  }
  const snapshot = recorder.snapshots.get(violation.id);
  if (violation.kind === 'liveness') return snapshot;
  // Any other violation is a hang only if a snapshot was taken for it, in that same instant. That happens
  // when a Go program aborts because all its goroutines are blocked.
  return snapshot?.atNs === violation.atNs ? snapshot : undefined;
}

/** Whether a failed final check may be about missing progress, rather than wrong data or an earlier event. */
function mayBeAboutProgress({ evidence, atNs }: Violation, finalSnapshot: Snapshot): boolean {
  // One piece of evidence is the check's own event. Any others are the data that it objects to.
  const citesWrongData = evidence.length > 1;
  const isAboutEarlierEvent = atNs < finalSnapshot.atNs;
  return !citesWrongData && !isAboutEarlierEvent;
}

/**
 * Returns the time by which a wait must have begun to count as stuck. It must have lasted for half of the
 * time since the faults were healed, or for half of the run if they were not.
 */
function cutoffNsOf({ capture: { world } }: RunActions, { atNs }: Snapshot, violation: Violation): number {
  const isCrash = violation.id === noFailure.id;
  // A hang that is also a crash is a deadlock that Go has detected itself, so every wait counts.
  if (isCrash) return atNs;
  const wasHealed = world.healedNs <= atNs;
  const sinceFaultsNs = wasHealed ? atNs - world.healedNs : atNs;
  // However short that time is, a wait below `waitNsMin` is ordinary latency.
  return atNs - Math.max(waitNsMin, sinceFaultsNs / 2);
}

/** Returns the whole cycle of a deadlock, if there is one. */
function analyzeDeadlock({ graph }: HangState): HangAnalysis | undefined {
  const cycle = graph.findDeadlock();
  if (cycle.length === 0) return undefined;
  const lanes = [...new Set(cycle.map(({ lane }) => lane))];
  // Each node is described with the previous one, which waits for it. For the first, that is the last.
  const waits = cycle.map((node, index) => graph.factOf(node, cycle.at(index - 1)));
  return { facts: [{ kind: 'deadlock', lanes }, ...waits], lanes };
}

/** Follows the waits of the process that most likely caused the violation. */
function analyzeWaits(hang: HangState, violation: Violation): HangAnalysis {
  // A final check can fail for any reason, so it counts as a hang only if a suspect has a dead connection.
  const suspect = suspectsOf(hang, violation).find(
    (lane) => !isFinalCheck(violation) || hang.blockerOf(lane).kind === 'deadConnection',
  );
  if (suspect === undefined) return { facts: [], lanes: undefined };
  const collector = new FactCollector(hang);
  const hasDefiniteCause = (): boolean => [...collector.visited].some((lane) => hang.isDefinitelyStuck(lane));
  collector.visit(suspect);
  if (!hasDefiniteCause()) {
    // The suspect may only be a victim of a stuck process that it never talks to.
    const unvisited = hang.programs().filter((lane) => !collector.visited.has(lane));
    const other = unvisited.find(
      (lane) => hang.isDefinitelyStuck(lane) || hang.blockerOf(lane).kind === 'deadClient',
    );
    if (other !== undefined) collector.visit(other);
  }
  const { facts, visited } = collector;
  // `lanes` hides all other machines from the diagram, which is safe only if the cause is definite.
  return { facts: facts.slice(0, findingsMax), lanes: hasDefiniteCause() ? [...visited] : undefined };
}

/**
 * Returns the programs that may be hanging. The first of these rules that applies decides:
 *
 * 1. Those that the violation names, unless it is from the final check, which need not be about a hang.
 * 2. Those that have stopped logging a topic that the property read. The property probably waits for it.
 * 3. Those whose code mentions such a topic.
 * 4. All programs.
 */
function suspectsOf(hang: HangState, violation: Violation): number[] {
  const programs = hang.programs();
  const { clients, machine } = violation.fields;
  // A violation names its clients, or one machine, or neither.
  const named = clients ?? machine ?? [];
  const names: readonly unknown[] = Array.isArray(named) ? named : [named];
  if (names.length > 0 && !isFinalCheck(violation))
    return programs.filter((lane) => names.includes(hang.run.nameOf(lane)));
  const { topics } = hang.run.readsOf(violation);
  const silent = programs.filter((lane) => topics.some((topic) => hasStoppedLogging(hang, lane, topic)));
  if (silent.length > 0) return silent;
  const likelyLoggers = programs.filter((lane) => hasTopicInSource(hang, lane, topics));
  return likelyLoggers.length > 0 ? likelyLoggers : programs;
}

/** Whether a lane has logged lines of a topic, but none recently. */
function hasStoppedLogging(hang: HangState, lane: number, topic: string): boolean {
  const events = new Set(hang.run.capture.world.logs.eventsOf(topic));
  const last = hang.actionsOf(lane).findLast(({ kind, order }) => kind === 'log' && events.has(order));
  return last !== undefined && last.atNs < hang.cutoffNs;
}

/** Guesses whether a lane logs one of the failed property's topics: a string in its code starts with one. */
function hasTopicInSource(hang: HangState, lane: number, topics: readonly string[]): boolean {
  const sources = [...hang.stuckUserTasksOf(lane), ...hang.actionsOf(lane)]
    .map(({ source }) => source)
    .filter((source) => source !== undefined);
  const oneSourcePerFile = lastOfEach(sources, ({ file }) => file);
  const lines = oneSourcePerFile.flatMap((source) => readSourceLines(source) ?? []);
  const literals = topics.flatMap((topic) => ["'", '"', '`'].map((quoteMark) => quoteMark + topic));
  return lines.some((line) => literals.some((literal) => line.includes(literal)));
}

/** Walks from a stuck process to those that it waits for, and collects the facts about each. */
class FactCollector {
  readonly facts: HangFact[] = [];
  readonly visited = new Set<number>();
  private readonly hang: HangState;

  constructor(hang: HangState) {
    this.hang = hang;
  }

  /** Adds the facts about a process and those that it waits for, once each. Services' internals stay out. */
  visit(lane: number): void {
    const { hang } = this;
    if (this.visited.has(lane) || hang.run.internalLanes.has(lane)) return;
    this.visited.add(lane);
    const errors = findLastingError(hang.run, hang.actionsOf(lane), hang.cutoffNs);
    const [first] = errors;
    if (first !== undefined) this.add({ kind: 'error', lane, first, count: errors.length });
    // In a crash loop, the state of the latest process adds nothing.
    if (first?.kind === 'process') return;
    const processExit = findEnd(hang, lane);
    const blocker = hang.blockerOf(lane);
    // A process that has ended waits for nothing, but a lost connection may be why it ended.
    if (processExit !== undefined) this.add(processExit, ...findConnectionProblems(hang, lane));
    else if (blocker.kind === 'deadConnection') this.addDeadConnection(blocker.connection);
    else if (blocker.kind === 'pendingCall') this.addWaitChain(blocker.waiter);
    else this.addSymptoms(lane);
  }

  private add(...facts: (HangFact | undefined)[]): void {
    this.facts.push(...facts.filter((fact) => fact !== undefined));
  }

  /** Adds the code that waits on a dead connection, the connection's last use, and the cause of its death. */
  private addDeadConnection(connection: Connection): void {
    this.addTasks(connection.lane, this.tasksWaitingOn(connection));
    this.add(findLastUse(this.hang, connection));
    this.addWhyDead(connection);
  }

  /** Guesses which stuck tasks wait on a connection, because no runtime records that. */
  private tasksWaitingOn({ lane, address, opened }: Connection): StuckTask[] {
    const userTasks = this.hang.stuckUserTasksOf(lane);
    const onNetwork = userTasks.filter(({ reason }) => reason === 'network');
    if (onNetwork.length > 0) return onNetwork;
    // The user's code is stuck, but nothing shows on what, so return all tasks, including the libraries'.
    if (userTasks.length > 0) return this.hang.stuckTasksOf(lane);
    // Only libraries wait. Rule out the waits from before the attempt to connect, which starts with DNS.
    const lookups = this.hang.run.capture.recorder.lookups.filter((each) => each.lane === lane);
    const lookup = lookups.findLast(
      ({ order, name }) => order < opened.order && address.startsWith(`${name}:`),
    );
    // An attempt that needed no lookup starts with the connection itself.
    const connectStartNs = (lookup ?? opened).atNs;
    return this.tasksStuckAfter(lane, connectStartNs);
  }

  /** Returns a lane's stuck tasks that began to wait at `fromNs` or later. */
  private tasksStuckAfter(lane: number, fromNs: number): StuckTask[] {
    return this.hang.stuckTasksOf(lane).filter((task) => waitStartNs(task) >= fromNs);
  }

  /** Adds why a connection is dead, and why its process has not detected that. */
  private addWhyDead(connection: Connection): void {
    this.visited.add(connection.lane).add(connection.peer);
    this.add({ kind: 'dead', connection, death: findDeath(this.hang.run.capture.trace, connection) });
    this.add({ kind: 'undetected', connection, timers: findTimers(this.hang, connection.lane) });
  }

  /**
   * Adds a wait, the waits that it depends on, and the reason why the last of them does not end. A waiter is
   * a pending call, a wait for a connection pool, or a SQL session that holds a lock or a pooled connection.
   */
  private addWaitChain(first: Waiter): void {
    // This call may not be what blocks the process: a long poll stays pending while the code goes on.
    // In that case, also show where the code got stuck after sending it.
    if (first.kind === 'call' && this.mayBeLongPoll(first.call))
      this.addTasks(first.lane, this.tasksStuckAfter(first.lane, first.call.atNs));
    const chain = this.hang.graph.chainFrom(first);
    for (const [index, node] of chain.entries()) {
      const blockedByNode = chain[index - 1];
      this.add(this.hang.graph.factOf(node, blockedByNode));
      this.visited.add(node.lane);
    }
    const last = chain.at(-1) as Waiter;
    if (last.kind === 'session') this.addWhyIdle(last.connection);
    if (last.kind === 'call') this.addWhyUnanswered(last.call);
    // If the chain ends at a pool, the session that the pool waits for has been reported already.
  }

  /** Whether a call is clearly older than every wait in the user's code, and so may block none of them. */
  private mayBeLongPoll({ lane, atNs }: MessageAction): boolean {
    return this.hang.stuckUserTasksOf(lane).every((task) => waitStartNs(task) > atNs + waitNsMin);
  }

  /** Adds why a call gets no response: its connection is dead, or its server is stuck. */
  private addWhyUnanswered(call: MessageAction): void {
    const connection = this.hang.connections.find(({ sent }) => sent.includes(call));
    if (connection !== undefined && isDead(connection)) return this.addWhyDead(connection);
    // Without the call's own line, the stuck tasks show where the caller waits.
    if (call.source === undefined) this.addTasks(call.lane);
    // The caller's timers show whether the call will ever time out.
    this.addTimers(call.lane);
    this.visit(call.to);
  }

  /** Adds why a SQL session that holds a lock or a pooled connection sends no further statement. */
  private addWhyIdle(session: Connection): void {
    const { lane, state, sent, isOpen } = session;
    // If the client lost power, only the server's end is left, and that keeps the session alive.
    // The two ends of a connection share their address objects, so `===` finds the other end.
    const isOtherEnd = (other: Connection): boolean => other.state.remote === state.local;
    const serverEnds = this.hang.connections.filter(isOtherEnd);
    const dead = [session, ...serverEnds].find(isDead);
    if (dead !== undefined) return this.addWhyDead(dead);
    // A client that has closed the session is not holding it idle, so its code is not to blame.
    if (!isOpen) return;
    this.add({ kind: 'idleHolder', lane });
    // Only a task that got stuck after the session's last statement can be the one that was using it.
    const lastStatementNs = sent.at(-1)?.atNs ?? 0;
    this.addTasks(lane, this.tasksStuckAfter(lane, lastStatementNs));
  }

  /**
   * Adds the first symptom that a process without a pending call has: refused connections, ignored requests,
   * or a dead connection from a client. Without any of these, it adds an overview. After a failing call, it
   * goes on to add the facts about the server (`visit`).
   */
  private addSymptoms(lane: number): void {
    const refused = findRefusedConnection(this.hang, lane);
    const ignored = findIgnoredRequests(this.hang, lane);
    // This can only be an accepted connection, because `visit` handles those that the process opened.
    const dead = this.hang.deadConnectionOf(lane);
    if (refused !== undefined) {
      this.add({ kind: 'refused', connection: refused });
      this.visit(refused.peer);
    } else if (ignored !== undefined) {
      this.add(ignored);
      const silentServer = ignored.first.to;
      this.visit(silentServer);
    } else if (dead !== undefined) {
      this.addTasks(lane);
      this.add(findLastUse(this.hang, dead));
      this.addWhyDead(dead);
    } else this.addOverview(lane);
  }

  /** Adds all that is known about a process without a clear symptom, and visits the server that it uses. */
  private addOverview(lane: number): void {
    const { hang } = this;
    const loop = findLoop(hang, lane);
    const addedTasks = this.addTasks(lane);
    this.add(findFullBuffer(hang, lane), ...findConnectionProblems(hang, lane), loop);
    // The timers show whether a wait has a timeout. A loop is no wait, and a mutex cannot have one.
    const mayTimeOut = addedTasks.length > 0 ? addedTasks[0]?.reason !== 'lock' : loop === undefined;
    if (mayTimeOut) this.addTimers(lane);
    // Suspect the server that the loop calls, or else that of the newest open connection if it waits too.
    if (loop?.first.kind === 'message') return this.visit(loop.first.to);
    const server = hang.connectionsOf(lane).findLast((each) => each.isOpen && isOutgoing(each))?.peer;
    if (server !== undefined && hang.blockerOf(server).kind !== 'none') this.visit(server);
  }

  /** Adds a few of a lane's stuck tasks, and returns them. */
  private addTasks(lane: number, candidates = this.hang.stuckTasksOf(lane)): StuckTask[] {
    const tasks = this.selectTasks(candidates);
    for (const task of tasks)
      this.add(
        { kind: 'stuckTask', lane, task },
        task.lastLock && { kind: 'lastLock', lane, ...task.lastLock },
      );
    return tasks;
  }

  /** Selects the first few tasks to report, either all in the user's code or all in libraries. */
  private selectTasks(candidates: readonly StuckTask[]): StuckTask[] {
    // Once a wait for a connection pool is among the facts, the tasks in a pool would only repeat it. Those
    // in any library are dropped too, because they may be the pool's internals.
    const hasReportedPoolWait = this.facts.some(({ kind }) => kind === 'poolWait');
    const tasks = hasReportedPoolWait
      ? candidates.filter(({ reason, isInLibrary }) => reason !== 'pool' && !isInLibrary)
      : candidates;
    // The candidates are sorted, and the likeliest cause decides between the user's code and libraries.
    const [likeliest] = tasks;
    // The finding about a mutex also states where its holder waits. Any other kind of wait may well be idle.
    if (likeliest?.lastLock?.hasEnded === true) return [likeliest];
    if (likeliest?.lastLock) return tasks.filter(({ reason }) => reason === 'lock').slice(0, tasksMax);
    return tasks.filter(({ isInLibrary }) => isInLibrary === likeliest?.isInLibrary).slice(0, tasksMax);
  }

  /** Adds a lane's armed timers, if its runtime can list them. */
  private addTimers(lane: number): void {
    const timers = findTimers(this.hang, lane);
    if (timers !== undefined) this.add({ kind: 'timers', lane, timers });
  }
}
