/**
 * Finds what blocks each process in the snapshot of a hang. A lane is the number of a machine or a client. A
 * task is a pending `await` or a blocked goroutine. A connection is dead if it looks open, but nothing can
 * arrive on it.
 * An `order` is a position in the trace. Actions count only up to the snapshot's. `cutoffNs` is an earlier
 * limit: a wait that began by then is stuck, and anything later is recent.
 */
import { groupBy } from '../base/group_by.ts';
import type { BlockedTask, ProcessSnapshot, Snapshot } from '../run/world/snapshot.ts';
import type { Action } from './action.ts';
import { type Connection, connectionsOf, isDead, isOutgoing, unansweredOn } from './connections.ts';
import { placeOf } from './diagnosis.ts';
import { sortByPreference } from './lists.ts';
import type { RunActions } from './run_actions.ts';
import { type Waiter, WaitGraph } from './wait_graph.ts';

/** The strongest sign that a process is stuck. The first kind that applies counts. */
export type Blocker =
  /** Nothing can arrive on a connection that it has opened. */
  | { readonly kind: 'deadConnection'; readonly connection: Connection }
  /** It waits for a response, or for a connection from its pool. */
  | { readonly kind: 'pendingCall'; readonly waiter: Waiter }
  /** A goroutine waits for a mutex, or for a receiver on a channel. */
  | { readonly kind: 'blockedGoroutine' }
  /** Nothing can arrive on a connection that it has accepted. */
  | { readonly kind: 'deadClient' }
  /** The user's code waits for something else, as that of an idle server does too. */
  | { readonly kind: 'otherWait' }
  | { readonly kind: 'none' };

/** The oldest of the `count` tasks that wait at one line of code. */
export type StuckTask = BlockedTask & { readonly count: number };

/** Returns when a task began to wait. If its runtime does not know, the wait counts from the run's start. */
export const waitStartNs = ({ since }: BlockedTask): number => since?.atNs ?? 0;

/** Whether a goroutine waits for a mutex or for a receiver, which an idle one normally does not. */
const isContended = ({ reason }: BlockedTask): boolean => reason === 'lock' || reason === 'send';

/** Merges the tasks that wait at the same line of code into the oldest of them, with their count. */
function oldestTaskPerLine(tasks: readonly BlockedTask[]): StuckTask[] {
  const oldestFirst = tasks.toSorted((a, b) => waitStartNs(a) - waitStartNs(b));
  const tasksByLine = groupBy(oldestFirst, ({ source }) => placeOf(source));
  return [...tasksByLine.values()].map((atLine) => ({ ...atLine[0], count: atLine.length }));
}

/** The state of a run's processes at the snapshot of a hang. */
export class HangState {
  readonly run: RunActions;
  readonly snapshot: Snapshot;
  /** A wait that began after this time is too short to count as stuck. */
  readonly cutoffNs: number;
  readonly connections: readonly Connection[];
  readonly graph: WaitGraph;
  private readonly actionsByLane: ReadonlyMap<number, readonly Action[]>;
  private readonly blockers = new Map<number, Blocker>();

  constructor(run: RunActions, snapshot: Snapshot, cutoffNs: number) {
    this.run = run;
    this.snapshot = snapshot;
    this.cutoffNs = cutoffNs;
    this.connections = connectionsOf(run, snapshot);
    this.graph = new WaitGraph(run, snapshot, this.connections, cutoffNs);
    const actions = run.all.filter(({ order }) => order < snapshot.order);
    this.actionsByLane = groupBy(actions, ({ lane }) => lane);
  }

  /** Returns a lane's actions up to the snapshot. */
  actionsOf(lane: number): readonly Action[] {
    return this.actionsByLane.get(lane) ?? [];
  }

  /** Returns a lane's ends of its open and closed connections, oldest first. */
  connectionsOf(lane: number): Connection[] {
    return this.connections.filter((connection) => connection.lane === lane);
  }

  processesOf(lane: number): ProcessSnapshot[] {
    return this.snapshot.processes.filter((each) => each.lane === lane);
  }

  /** Returns the lanes of the user's programs and clients, the most clearly stuck first. */
  programs(): number[] {
    const lanes = [...this.actionsByLane.keys()].sort((a, b) => a - b);
    return sortByPreference(
      // Lane 0 is the scenario itself, and internal lanes belong to built-in services.
      lanes.filter((lane) => lane > 0 && !this.run.internalLanes.has(lane)),
      (lane) => this.blockerOf(lane).kind === 'deadConnection',
      // This adds `pendingCall` and `blockedGoroutine`, which rank equally.
      (lane) => this.isDefinitelyStuck(lane),
      (lane) => this.blockerOf(lane).kind === 'deadClient',
      (lane) => this.blockerOf(lane).kind === 'otherWait',
    );
  }

  /** Whether a lane has a blocker that a healthy, idle process would not have. */
  isDefinitelyStuck(lane: number): boolean {
    const { kind } = this.blockerOf(lane);
    return kind === 'deadConnection' || kind === 'pendingCall' || kind === 'blockedGoroutine';
  }

  blockerOf(lane: number): Blocker {
    if (!this.blockers.has(lane)) this.blockers.set(lane, this.findBlocker(lane));
    return this.blockers.get(lane) as Blocker;
  }

  /** Returns the strongest sign that a lane is stuck. A dead connection is a weak one on the server's end. */
  private findBlocker(lane: number): Blocker {
    const dead = this.deadConnectionOf(lane);
    if (dead !== undefined && isOutgoing(dead)) return { kind: 'deadConnection', connection: dead };
    const waiter = this.graph.waiterOf(lane);
    if (waiter !== undefined) return { kind: 'pendingCall', waiter };
    const tasks = this.stuckUserTasksOf(lane);
    if (tasks.some(isContended)) return { kind: 'blockedGoroutine' };
    if (dead !== undefined) return { kind: 'deadClient' };
    return { kind: tasks.length > 0 ? 'otherWait' : 'none' };
  }

  /**
   * Returns the dead connection that a lane most likely waits on, if it has any: preferably one that it
   * opened, and then one with a pending request. A connection that it has replaced and given up does not
   * count.
   */
  deadConnectionOf(lane: number): Connection | undefined {
    const dead = this.connectionsOf(lane).filter((each) => isDead(each) && !this.isAbandoned(each));
    const hasPendingRequest = (each: Connection): boolean => unansweredOn(each, this.snapshot).length > 0;
    return sortByPreference(dead, isOutgoing, hasPendingRequest)[0];
  }

  /**
   * Whether a client has given up a dead connection, which then cannot explain the hang. It has if it
   * recently read from a newer connection to the same server, and nothing can still wait on the old one.
   */
  private isAbandoned(connection: Connection): boolean {
    if (!isOutgoing(connection)) return false;
    const { lane, address, opened } = connection;
    const isReplaced = this.connectionsOf(lane)
      .filter((other) => other.address === address && other.opened.order > opened.order)
      .some(({ lastRead }) => lastRead !== undefined && lastRead.atNs > this.cutoffNs);
    // A message in an unknown protocol (`isUnpaired`) may need no response.
    const expectsResponse = unansweredOn(connection, this.snapshot).some((call) => !call.isUnpaired);
    // No runtime records which connection a task waits on, so any stuck task may wait on this one.
    const mayBeAwaited = expectsResponse || this.stuckUserTasksOf(lane).length > 0;
    return isReplaced && !mayBeAwaited;
  }

  /** Returns a lane's long waits, one for each line of code, the likeliest cause of the hang first. */
  stuckTasksOf(lane: number): StuckTask[] {
    const tasks = this.processesOf(lane).flatMap((each) => each.tasks);
    const stuck = oldestTaskPerLine(tasks).filter((task) => waitStartNs(task) <= this.cutoffNs);
    // A server's main task waits from its start, so of two lines the later one is the likelier cause.
    const newestFirst = stuck.sort((a, b) => waitStartNs(b) - waitStartNs(a));
    // Recency decides only if all of these tie. Each condition breaks the ties of the one before it.
    return sortByPreference(
      newestFirst,
      // An idle process waits for neither a mutex nor a channel's receiver.
      isContended,
      // A wait in the user's own code, and one with a known start, tell the reader more.
      ({ isInLibrary }) => !isInLibrary,
      ({ since }) => since !== undefined,
      // Of the two kinds of contended wait, a mutex is the likelier sign of a deadlock.
      ({ reason }) => reason === 'lock',
    );
  }

  /** Returns a lane's long waits in the user's own code, as opposed to a library's. */
  stuckUserTasksOf(lane: number): StuckTask[] {
    return this.stuckTasksOf(lane).filter(({ isInLibrary }) => !isInLibrary);
  }
}
