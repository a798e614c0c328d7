/**
 * Explains a hang by what is being waited for. It follows the wait from a stuck process to its peer:
 *
 *     c1 --connects--> app --awaits a response--> store
 *        nothing listens     the connection is half-open, and has no keep-alive
 *
 * For each process, the first of these that applies gives the findings:
 *
 *     dead connection    its request, what killed the connection, and what could notice that
 *     pending call       the chain through locks, pools and handlers (wait_graph.ts). A cycle is a deadlock
 *     failing calls      connections that are refused, or requests that it keeps giving up
 *     otherwise          its blocked code, its connections, and what it keeps repeating
 *
 * blockers.ts classifies the processes, this module collects the facts, and hang_text.ts renders them.
 */
import { nsPerMs } from '../../core/limits.ts';
import { noFailure } from '../run/machines/process.ts';
import { readSourceLines } from '../run/world/location.ts';
import type { Snapshot } from '../run/world/snapshot.ts';
import type { Violation } from '../trace/violation.ts';
import { lanesOf, type MessageAction } from './action.ts';
import { HangState, type StuckTask, waitStartNs } from './blockers.ts';
import { type Connection, findDeath, isDead, isOutgoing } from './connections.ts';
import type { DraftDiagnosis } from './diagnosis.ts';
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

const findingsMax = 7;
/** The most waiting lines of code that are reported for one process. */
const tasksMax = 2;
const waitNsMin = 250 * nsPerMs;

/** The facts that explain a hang, in reading order. */
interface HangAnalysis {
  readonly facts: readonly HangFact[];
  /** The lanes that take part, if a definite cause was found. */
  readonly lanes: readonly number[] | undefined;
}

/** Returns the diagnosis of a hang, or undefined if the violation is none or nothing was found. */
export function diagnoseHang(run: RunActions, violation: Violation): DraftDiagnosis | undefined {
  const snapshot = snapshotOf(run, violation);
  if (snapshot === undefined) return undefined;
  const hang = new HangState(run, snapshot, cutoffNsOf(run, snapshot, violation));
  const { facts, lanes } = analyzeDeadlock(hang) ?? analyzeWaits(hang, violation);
  if (facts.length === 0) return undefined;
  const findings = facts.map((fact) => describeHangFact(fact, hang));
  const shown = findings.flatMap(({ actions = [] }) => actions).filter((action) => action !== undefined);
  return { kind: 'hang', findings, ...(lanes && { lanes: new Set([...lanes, ...shown.flatMap(lanesOf)]) }) };
}

/** Whether the scenario's final `check` has reported the violation. */
const isFinalCheck = ({ id }: Violation): boolean => id === 'scenario/check';

/** Returns the snapshot of the processes at a violation, or undefined if the violation cannot be a hang. */
function snapshotOf({ capture: { recorder } }: RunActions, violation: Violation): Snapshot | undefined {
  if (isFinalCheck(violation)) {
    // A check that cites only its own event may be about progress. Its snapshot has the empty key.
    const final = violation.evidence.length <= 1 ? recorder.snapshots.get('') : undefined;
    return final !== undefined && final.atNs <= violation.atNs ? final : undefined;
  }
  const snapshot = recorder.snapshots.get(violation.id);
  // Go crashes when all its goroutines are blocked, and takes a snapshot at that instant.
  return violation.kind === 'liveness' || snapshot?.atNs === violation.atNs ? snapshot : undefined;
}

/** Returns the latest start of a stuck wait: halfway from the end of the faults to the snapshot. */
function cutoffNsOf({ capture: { world } }: RunActions, { atNs }: Snapshot, violation: Violation): number {
  // Go has itself detected a deadlock, so every wait counts.
  if (violation.id === noFailure.id) return atNs;
  const sinceFaultsNs = world.healedNs <= atNs ? atNs - world.healedNs : atNs;
  return atNs - Math.max(waitNsMin, sinceFaultsNs / 2);
}

/** Returns the whole cycle of a deadlock, if there is one. */
function analyzeDeadlock({ graph }: HangState): HangAnalysis | undefined {
  const cycle = graph.findDeadlock();
  if (cycle.length === 0) return undefined;
  const lanes = [...new Set(cycle.map(({ lane }) => lane))];
  const waits = cycle.map((node, index) => graph.factOf(node, cycle.at(index - 1)));
  return { facts: [{ kind: 'deadlock', lanes }, ...waits], lanes };
}

/** Follows the waits of the process that most likely caused the violation. */
function analyzeWaits(hang: HangState, violation: Violation): HangAnalysis {
  // A final check need not be about progress. Only a dead connection suggests that it is.
  const suspect = suspectsOf(hang, violation).find(
    (lane) => !isFinalCheck(violation) || hang.blockerOf(lane).kind === 'deadConnection',
  );
  if (suspect === undefined) return { facts: [], lanes: undefined };
  const collector = new FactCollector(hang);
  const { facts, visited } = collector;
  const hasDefiniteCause = (): boolean => [...visited].some((lane) => hang.isDefinitelyStuck(lane));
  collector.visit(suspect);
  // The process that the property watches may only be a victim of one that it never talks to.
  const unvisited = hang.programs().filter((lane) => !visited.has(lane));
  const other = unvisited.find(
    (lane) => hang.isDefinitelyStuck(lane) || hang.blockerOf(lane).kind === 'deadClient',
  );
  if (other !== undefined && !hasDefiniteCause()) collector.visit(other);
  return { facts: facts.slice(0, findingsMax), lanes: hasDefiniteCause() ? [...visited] : undefined };
}

/** Returns the programs that the violation names, or else those that should log what its property reads. */
function suspectsOf(hang: HangState, violation: Violation): number[] {
  const programs = hang.programs();
  const { clients, machine } = violation.fields;
  const names = isFinalCheck(violation) ? [] : [clients ?? machine ?? []].flat();
  if (names.length > 0) return programs.filter((lane) => names.includes(hang.run.nameOf(lane)));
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

/** Whether a string literal in a lane's code starts with a log topic, so that it probably logs it. */
function hasTopicInSource(hang: HangState, lane: number, topics: readonly string[]): boolean {
  const sources = [...hang.stuckUserTasksOf(lane), ...hang.actionsOf(lane)].flatMap(
    ({ source }) => source ?? [],
  );
  const lines = lastOfEach(sources, ({ file }) => file).flatMap((file) => readSourceLines(file) ?? []);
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

  /** Adds the facts about a process, and about those that it waits for. Each is visited only once. */
  visit(lane: number): void {
    const { hang } = this;
    if (this.visited.has(lane) || hang.run.internalLanes.has(lane)) return;
    this.visited.add(lane);
    const end = findEnd(hang, lane);
    const blocker = hang.blockerOf(lane);
    if (end !== undefined) this.add(end, ...findConnectionProblems(hang, lane));
    else if (blocker.kind === 'deadConnection') this.addDeadConnection(blocker.connection);
    else if (blocker.kind === 'pendingCall') this.addWaitChain(blocker.waiter);
    else this.addSymptoms(lane);
  }

  /** Adds those of the facts that were found. */
  private add(...facts: (HangFact | undefined)[]): void {
    this.facts.push(...facts.filter((fact) => fact !== undefined));
  }

  /** Adds the code that waits on a dead connection, the connection's last use, and the cause of its death. */
  private addDeadConnection(connection: Connection): void {
    this.addTasks(connection.lane, this.tasksWaitingOn(connection));
    this.add(findLastUse(this.hang, connection));
    this.addDeath(connection);
  }

  /** Returns the stuck tasks that may be waiting on a connection. No runtime records which ones are. */
  private tasksWaitingOn({ lane, address, opened }: Connection): StuckTask[] {
    const userTasks = this.hang.stuckUserTasksOf(lane);
    const onNetwork = userTasks.filter(({ reason }) => reason === 'network');
    if (onNetwork.length > 0) return onNetwork;
    if (userTasks.length > 0) return this.hang.stuckTasksOf(lane);
    // A library's promise from before the connection, and before its DNS lookup, does not wait for it.
    const lookups = this.hang.run.capture.recorder.lookups.filter((each) => each.lane === lane);
    const lookup = lookups.findLast(
      ({ order, name }) => order < opened.order && address.startsWith(`${name}:`),
    );
    return this.tasksStuckAfter(lane, (lookup ?? opened).atNs);
  }

  /** Returns a lane's stuck tasks that began to wait at `fromNs` or later. */
  private tasksStuckAfter(lane: number, fromNs: number): StuckTask[] {
    return this.hang.stuckTasksOf(lane).filter((task) => waitStartNs(task) >= fromNs);
  }

  /** Adds why a connection is dead, and why its process has not detected that. */
  private addDeath(connection: Connection): void {
    this.visited.add(connection.lane).add(connection.peer);
    this.add({ kind: 'dead', connection, death: findDeath(this.hang.run.capture.trace, connection) });
    this.add({ kind: 'undetected', connection, timers: findTimers(this.hang, connection.lane) });
  }

  /** Adds a wait, the waits that it depends on, and the reason why the last of them does not end. */
  private addWaitChain(first: Waiter): void {
    if (first.kind === 'call' && this.mayBeLongPoll(first.call))
      this.addTasks(first.lane, this.tasksStuckAfter(first.lane, first.call.atNs));
    const chain = this.hang.graph.chainFrom(first);
    for (const [index, node] of chain.entries()) {
      this.add(this.hang.graph.factOf(node, chain[index - 1]));
      this.visited.add(node.lane);
    }
    const last = chain.at(-1) as Waiter;
    if (last.kind === 'session') this.addWhyIdle(last.connection);
    if (last.kind === 'call') this.addWhyUnanswered(last.call);
  }

  /** Whether a call is clearly older than every wait in the user's code, and so may block none of them. */
  private mayBeLongPoll({ lane, atNs }: MessageAction): boolean {
    return this.hang.stuckUserTasksOf(lane).every((task) => waitStartNs(task) > atNs + waitNsMin);
  }

  /** Adds why a call gets no response: its connection is dead, or its server is stuck. */
  private addWhyUnanswered(call: MessageAction): void {
    const connection = this.hang.connections.find(({ sent }) => sent.includes(call));
    if (connection !== undefined && isDead(connection)) return this.addDeath(connection);
    // Without the call's own line, the stuck tasks show where the caller waits.
    if (call.source === undefined) this.addTasks(call.lane);
    this.addTimers(call.lane);
    this.visit(call.to);
  }

  /** Adds why a SQL session that holds a lock or a pooled connection sends no further statement. */
  private addWhyIdle(session: Connection): void {
    const { lane, state, sent, isOpen } = session;
    const serverEnds = this.hang.connections.filter((each) => each.state.remote === state.local);
    const dead = [session, ...serverEnds].find(isDead);
    if (dead !== undefined) return this.addDeath(dead);
    if (!isOpen) return;
    this.add({ kind: 'idleHolder', lane });
    this.addTasks(lane, this.tasksStuckAfter(lane, sent.at(-1)?.atNs ?? 0));
  }

  /** Adds the first of these that a process has: refused connections, ignored requests, or a dead client. */
  private addSymptoms(lane: number): void {
    const refused = findRefusedConnection(this.hang, lane);
    const ignored = findIgnoredRequests(this.hang, lane);
    const dead = this.hang.deadConnectionOf(lane);
    if (refused !== undefined) {
      this.add({ kind: 'refused', connection: refused });
      this.visit(refused.peer);
    } else if (ignored !== undefined) {
      this.add(ignored);
      this.visit(ignored.first.to);
    } else if (dead !== undefined) {
      this.addTasks(lane);
      this.add(findLastUse(this.hang, dead));
      this.addDeath(dead);
    } else this.addOverview(lane);
  }

  /** Adds all that is known about a process without a clear symptom, and visits the server that it uses. */
  private addOverview(lane: number): void {
    const { hang } = this;
    const loop = findLoop(hang, lane);
    this.addTasks(lane);
    this.add(findFullBuffer(hang, lane), ...findConnectionProblems(hang, lane), loop);
    // A process that only loops lacks no timeout.
    const isWaiting = this.selectTasks(hang.stuckTasksOf(lane)).length > 0;
    if (isWaiting || loop === undefined) this.addTimers(lane);
    if (loop?.first.kind === 'message') return this.visit(loop.first.to);
    const server = hang.connectionsOf(lane).findLast((each) => each.isOpen && isOutgoing(each))?.peer;
    if (server !== undefined && hang.blockerOf(server).kind !== 'none') this.visit(server);
  }

  /** Adds the lines at which a lane's code waits. Two waits for mutexes suggest a deadlock. */
  private addTasks(lane: number, candidates = this.hang.stuckTasksOf(lane)): void {
    const tasks = this.selectTasks(candidates);
    for (const task of tasks) this.add({ kind: 'stuckTask', lane, task });
    if (tasks.filter(({ reason }) => reason === 'lock').length === 2) this.add({ kind: 'twoMutexes', lane });
  }

  /** Selects the first few tasks to report, either all in the user's code or all in libraries. */
  private selectTasks(candidates: readonly StuckTask[]): StuckTask[] {
    // A reported wait for a connection pool also stands for the waits inside the pool's library.
    const tasks = this.facts.some(({ kind }) => kind === 'poolWait')
      ? candidates.filter(({ reason, isInLibrary }) => reason !== 'pool' && !isInLibrary)
      : candidates;
    return tasks.filter(({ isInLibrary }) => isInLibrary === tasks[0]?.isInLibrary).slice(0, tasksMax);
  }

  /** Adds a lane's armed timers, if its runtime can list them. */
  private addTimers(lane: number): void {
    const timers = findTimers(this.hang, lane);
    if (timers !== undefined) this.add({ kind: 'timers', lane, timers });
  }
}
