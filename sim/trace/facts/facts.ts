/**
 * The one reader of what happened in a run. The terminal, the report and the viewer all ask it, so that none
 * of them infers what the simulator knew.
 *
 *     const facts = new TraceFacts(trace, info.lanes, info.summary.virtualNs);
 *     facts.stateAt(2, event)              n2 right after an event: status, role, log positions
 *     facts.stateAt(2, facts.eventAt(ns))  the same at a virtual time
 *     facts.lifeOf(2)                      its roles, and when it was down, paused or had a lying disk
 *     facts.progressOf(2)                  every change of its log positions, for drawing lag
 *     facts.losses                         the entries that crashes and truncations removed
 *     facts.elections, facts.snapshots, facts.membershipChanges
 *     facts.refusalAt(event)               why a member ignored or rejected a message
 *     facts.pathOf(operation)              its entry or ReadIndex round, its steps and its messages
 *     facts.carriedBy(event)               the operations in a message or an append
 *
 * Null always means unknown or not applicable, and never zero or none. Lives, elections and lying disks are
 * known for every machine. Logs, commits and snapshots are known for etcd's members. The rest needs the
 * built-in etcd and a trace of version 5: see `isRecorded`.
 *
 * Each index is built on first use, in time linear in the trace. A trace that has grown needs a new reader.
 */
import type { Lane, LaneId } from '../../base/lane.ts';
import { Kind, type MemberActionName, memberActionNames } from '../kinds.ts';
import { readCarried } from './carried.ts';
import { type EventSource, lastEventAt, type Moment, placeOf, positionAt, selectEvents } from './events.ts';
import { type Election, type MachineLife, readLives, type Span } from './lives.ts';
import { runsOf } from './log_shape.ts';
import { type EntryLoss, readLosses } from './losses.ts';
import type { MemberState } from './member_state.ts';
import { type OperationPath, PathReader } from './paths.ts';
import { type MemberProgress, type ProgressPoint, readProgress } from './progress.ts';
import { readRefusal, type Refusal } from './refusals.ts';

export type { MemberState };

/** A member has `saved` a snapshot of its own state, or has `installed` one from the leader. */
export interface SnapshotFact extends Moment {
  readonly lane: LaneId;
  readonly kind: 'saved' | 'installed';
  readonly index: number;
}

/** A membership change, at the moment when the first member applied or refused it. */
export interface MembershipChange extends Moment {
  /** The member that applied or refused it. */
  readonly lane: LaneId;
  readonly action: MemberActionName;
  /** The member that it is about. Null if the request names an id or an address that no machine has. */
  readonly member: LaneId | null;
  /** The index of its entry. Null if it was refused before it entered the log. */
  readonly index: number | null;
  /** etcd's error, or null if the change took effect. */
  readonly refusal: string | null;
}

const noLife: MachineLife = { roles: [], gaps: [], lies: [] };

/** The facts of one trace. */
export class TraceFacts {
  private readonly trace: EventSource;
  private readonly lanes: readonly Lane[];
  private readonly endNs: number;
  private readonly cache: {
    lives?: ReturnType<typeof readLives>;
    members?: ReadonlyMap<LaneId, MemberProgress>;
    recorded?: ReadonlySet<LaneId>;
    losses?: readonly EntryLoss[];
    snapshots?: readonly SnapshotFact[];
    changes?: readonly MembershipChange[];
    paths?: PathReader;
    refusals?: Map<number, Refusal | null>;
  } = {};

  /** `endNs` is the virtual time at which open spans end. The default is the time of the last event. */
  constructor(trace: EventSource, lanes: readonly Lane[], endNs = trace.timesNs[trace.length - 1] ?? 0) {
    this.trace = trace;
    this.lanes = lanes;
    this.endNs = endNs;
  }

  /**
   * Whether the trace records a member's synced and durable index, its losses, its membership changes and its
   * operations' entries. Without a lane: whether it does for any member. It is false for one that never
   * started.
   */
  isRecorded(lane?: LaneId): boolean {
    const { trace, cache } = this;
    cache.recorded ??= new Set(
      selectEvents(trace, 'storeLoaded').map((event) => trace.lanes[event] as number),
    );
    return lane === undefined ? cache.recorded.size > 0 : cache.recorded.has(lane);
  }

  /** Returns the last event at or before a virtual time, or -1. */
  eventAt(atNs: number): number {
    return lastEventAt(this.trace, atNs);
  }

  /** Returns a machine's state right after `event`, which may be on any lane. */
  stateAt(lane: LaneId, event: number): MemberState {
    const { roles, lies } = this.lifeOf(lane);
    const span = spanAtEvent(roles, event);
    const points = this.progressOf(lane);
    const point = points[positionAt(points, event)];
    return {
      status: this.statusAt(lane, event),
      role: span?.role ?? null,
      term: span?.term ?? null,
      leader: span?.leader ?? null,
      log: point?.log ? runsOf(point.log) : null,
      lastIndex: point?.lastIndex ?? null,
      synced: point?.synced ?? null,
      durable: point?.durable ?? null,
      commit: point?.commit ?? null,
      applied: point?.applied ?? null,
      revision: point?.revision ?? null,
      isDiskLying: spanAtEvent(lies, event) !== undefined,
    };
  }

  private statusAt(lane: LaneId, event: number): MemberState['status'] {
    const { roles, gaps } = this.lifeOf(lane);
    const gap = spanAtEvent(gaps, event);
    if (gap !== undefined) return gap.kind === 'paused' ? 'paused' : 'down';
    return spanAtEvent(roles, event) === undefined ? 'notStarted' : 'up';
  }

  /** Returns a machine's roles, and the periods in which it was down or paused or its disk lied. */
  lifeOf(lane: LaneId): MachineLife {
    return this.lives.lives.get(lane) ?? noLife;
  }

  /** Returns each change of a member's log positions, in trace order. It is empty for any other machine. */
  progressOf(lane: LaneId): readonly ProgressPoint[] {
    return this.members.get(lane)?.points ?? [];
  }

  /** Every time that a machine became a leader, including the first of each service, in trace order. */
  get elections(): readonly Election[] {
    return this.lives.elections;
  }

  /** The entries that left the members' logs, in trace order. Null unless `isRecorded()`. */
  get losses(): readonly EntryLoss[] | null {
    if (!this.isRecorded()) return null;
    // Most runs lose nothing, and then need no history of their logs.
    this.cache.losses ??=
      selectEvents(this.trace, 'logLoss').length === 0 ? [] : readLosses(this.trace, this.recordedMembers);
    return this.cache.losses;
  }

  /** The snapshots of etcd's members, in trace order. */
  get snapshots(): readonly SnapshotFact[] {
    const { trace, cache } = this;
    cache.snapshots ??= selectEvents(trace, 'snapshotSaved', 'snapshotInstalled').map((event) => ({
      ...placeOf(trace, event),
      kind: trace.kinds[event] === Kind.snapshotSaved ? 'saved' : 'installed',
      index: trace.arg(event, 0),
    }));
    return cache.snapshots;
  }

  /** The membership changes, in trace order. Null unless `isRecorded()`. */
  get membershipChanges(): readonly MembershipChange[] | null {
    return this.isRecorded() ? (this.cache.changes ??= readMembershipChanges(this.trace, this.lanes)) : null;
  }

  /** Returns why the receiver ignored or rejected the Raft message that `event` delivers, or null. */
  refusalAt(event: number): Refusal | null {
    const refusals = (this.cache.refusals ??= new Map<number, Refusal | null>());
    return refusals.getOrInsertComputed(event, () => readRefusal(this.trace, this, event));
  }

  /** Returns the path of the operation with this id. */
  pathOf(operation: number): OperationPath {
    const isDown = (lane: LaneId, event: number): boolean => this.statusAt(lane, event) === 'down';
    this.cache.paths ??= new PathReader(this.trace, this.recordedMembers, isDown);
    return this.cache.paths.pathOf(operation);
  }

  /** Returns the ids of the operations that a `send` or an `append` of etcd carries. It reads all events. */
  carriedBy(event: number): number[] {
    const lane = this.trace.lanes[event] as LaneId;
    return this.isRecorded(lane) ? readCarried(this.trace, this.lanes, this.progressOf(lane), event) : [];
  }

  private get lives(): ReturnType<typeof readLives> {
    return (this.cache.lives ??= readLives(this.trace, this.endNs));
  }

  private get members(): ReadonlyMap<LaneId, MemberProgress> {
    if (this.cache.members !== undefined) return this.cache.members;
    const withLog = new Set(
      selectEvents(this.trace, 'recovered', 'append').map((event) => this.trace.lanes[event]),
    );
    const members = this.lanes.filter(({ id }) => withLog.has(id));
    const isRecorded = (lane: LaneId): boolean => this.isRecorded(lane);
    return (this.cache.members = readProgress(this.trace, members, isRecorded));
  }

  private get recordedMembers(): ReadonlyMap<LaneId, MemberProgress> {
    return new Map([...this.members].filter(([lane]) => this.isRecorded(lane)));
  }
}

/** Returns the span that holds right after `event`. */
function spanAtEvent<Found extends Span>(spans: readonly Found[], event: number): Found | undefined {
  const span = spans[positionAt(spans, event)];
  return span !== undefined && event < (span.endEvent ?? Infinity) ? span : undefined;
}

function readMembershipChanges(trace: EventSource, lanes: readonly Lane[]): MembershipChange[] {
  const changes: MembershipChange[] = [];
  // Every member applies a change, and only the first counts.
  const seen = new Set<string>();
  for (const event of selectEvents(trace, 'memberChange', 'newCluster')) {
    if (trace.kinds[event] === Kind.newCluster) {
      seen.clear();
      continue;
    }
    const action = memberActionNames[trace.arg(event, 0)];
    const [member, index] = [trace.arg(event, 1), trace.arg(event, 2)];
    const key = `${action} ${member} ${index}`;
    if (action === undefined || (index >= 0 && seen.has(key))) continue;
    seen.add(key);
    changes.push({
      ...placeOf(trace, event),
      action,
      member: lanes[member]?.kind === 'member' ? member : null,
      index: index < 0 ? null : index,
      refusal: trace.arg(event, 3) < 0 ? null : trace.text(event, 3),
    });
  }
  return changes;
}
