/**
 * Reads an operation's path through the cluster. The trace links the operation to its log entry or its
 * ReadIndex round. Every later step is one that a member takes for that entry, by term and index, or for that
 * round.
 */
import { messageTypeNames } from '../../../core/raft/message_names.ts';
import type { LaneId } from '../../base/lane.ts';
import { argument, Kind } from '../kinds.ts';
import { type EventSource, type Moment, placeOf, positionAt, selectEvents } from './events.ts';
import { type EntryId, type LogShape, termAt } from './log_shape.ts';
import type { MemberProgress, ProgressPoint } from './progress.ts';

/**
 * A step that a machine takes for an operation.
 *
 * - `request`, `response`: it receives the request, or sends a response.
 * - `unreachable`: the request arrives while it is down.
 * - `forward`: it forwards the proposal to the leader.
 * - `append`: it saves the entry to its WAL. With `gain`, it gets the entry in a snapshot or finds it at a
 *   start.
 * - `sync`: an fsync covers the entry. With `falseSync`, that reports success but the entry is not durable.
 * - `commit`, `apply`: it learns that the entry is committed, or its store gets the entry's effects. For a
 *   read, `apply` is when the store reaches the read index, if the read had to wait for that.
 * - `lose`: the entry leaves its log.
 * - `readWait`, `readIndex`: the read joins a ReadIndex round, and that round returns its index.
 */
export type PathStepKind =
  | 'request'
  | 'unreachable'
  | 'forward'
  | 'append'
  | 'gain'
  | 'sync'
  | 'falseSync'
  | 'commit'
  | 'apply'
  | 'lose'
  | 'readWait'
  | 'readIndex'
  | 'response';

export interface PathStep extends Moment {
  readonly lane: LaneId;
  readonly kind: PathStepKind;
  /** The entry that the step is about, if any. */
  readonly entry?: EntryId;
}

/** The steps and messages that served an operation. Those of its entry go on after the response. */
export interface OperationPath {
  /**
   * The entries that carry it: one for most writes, none for a read or a lost proposal, and several if it was
   * sent again. Null if the trace does not record that, as is `rounds`.
   */
  readonly entries: readonly EntryId[] | null;
  /** The ReadIndex rounds that it waited for. `index` is null if a round never returned one. */
  readonly rounds: readonly { readonly round: number; readonly index: number | null }[] | null;
  /** In trace order. One event can be several steps. */
  readonly steps: readonly PathStep[];
  /**
   * The events that send its messages, ascending. Of the appends, only those that a member took are listed.
   */
  readonly messages: readonly number[];
}

const msgApp = messageTypeNames.indexOf('MsgApp');
const msgAppResp = messageTypeNames.indexOf('MsgAppResp');
const msgHeartbeatResp = messageTypeNames.indexOf('MsgHeartbeatResp');
const sendType = argument('send', 'type');
const sendIndex = argument('send', 'index');
const sendEntries = argument('send', 'entries');
const sendReject = argument('send', 'reject');

/** A path while it is being collected. */
interface PathParts {
  readonly steps: PathStep[];
  readonly messages: Set<number>;
}

export class PathReader {
  private readonly trace: EventSource;
  private readonly members: ReadonlyMap<LaneId, MemberProgress>;
  private readonly isDown: (lane: LaneId, event: number) => boolean;
  private readonly eventsByOperation = new Map<number, number[]>();
  private readonly eventsByRound = new Map<number, number[]>();
  /** By the `send` of a heartbeat: the `send` of the response that its delivery caused. */
  private readonly heartbeatResponses = new Map<number, number>();

  /** `members` are those whose facts the trace records. */
  constructor(
    trace: EventSource,
    members: ReadonlyMap<LaneId, MemberProgress>,
    isDown: (lane: LaneId, event: number) => boolean,
  ) {
    this.trace = trace;
    this.members = members;
    this.isDown = isDown;
    const add = (into: Map<number, number[]>, event: number, position: number): void =>
      void into.getOrInsertComputed(trace.arg(event, position), () => []).push(event);
    for (const event of selectEvents(trace, 'requestSend', 'requestDeliver', 'responseSend'))
      add(this.eventsByOperation, event, 1);
    for (const event of selectEvents(trace, 'operationEntry', 'operationMessage', 'readWait'))
      add(this.eventsByOperation, event, 0);
    for (const event of selectEvents(trace, 'readMessage', 'readIndex')) add(this.eventsByRound, event, 0);
    for (const event of this.eventsByRound.size > 0 ? selectEvents(trace, 'send') : []) {
      const cause = this.causeOf(event);
      if (trace.arg(event, sendType) === msgHeartbeatResp && trace.kinds[cause] === Kind.deliver)
        this.heartbeatResponses.set(this.causeOf(cause), event);
    }
  }

  pathOf(operation: number): OperationPath {
    const { trace } = this;
    const path: PathParts = { steps: [], messages: new Set() };
    const entries: EntryId[] = [];
    const rounds: { round: number; index: number | null }[] = [];
    let isRecorded = false;
    for (const event of this.eventsByOperation.get(operation) ?? []) {
      const place = placeOf(trace, event);
      const kind = trace.kinds[event];
      const lane = kind === Kind.requestSend ? trace.arg(event, 0) : place.lane;
      isRecorded ||= this.members.has(lane);
      if (kind === Kind.requestSend) path.messages.add(event);
      else if (kind === Kind.requestDeliver)
        path.steps.push({ ...place, kind: this.isDown(lane, event) ? 'unreachable' : 'request' });
      else if (kind === Kind.responseSend) {
        path.messages.add(event);
        // The machine of a process that is down refuses the connection.
        if (!this.isDown(lane, event)) path.steps.push({ ...place, kind: 'response' });
      } else if (kind === Kind.operationMessage) {
        path.messages.add(this.causeOf(event));
        path.steps.push({ ...place, event: this.causeOf(event), kind: 'forward' });
      } else if (kind === Kind.operationEntry) {
        const entry = { term: trace.arg(event, 2), index: trace.arg(event, 1) };
        entries.push(entry);
        for (const [member, progress] of this.members)
          this.followEntry(path, entry, this.causeOf(event), member, progress);
      } else {
        const round = trace.arg(event, 1);
        path.steps.push({ ...place, kind: 'readWait' });
        rounds.push({ round, index: this.followRound(path, round) });
      }
    }
    return {
      entries: isRecorded ? entries : null,
      rounds: isRecorded ? rounds : null,
      steps: path.steps.sort((a, b) => a.event - b.event),
      messages: [...path.messages].sort((a, b) => a - b),
    };
  }

  private causeOf(event: number): number {
    return this.trace.causes[event] ?? -1;
  }

  /** Adds one member's steps for an entry, which was first appended at the event `since`. */
  private followEntry(
    path: PathParts,
    entry: EntryId,
    since: number,
    lane: LaneId,
    { points, removals, restores }: MemberProgress,
  ): void {
    const { index, term } = entry;
    const has = (log: LogShape | null): boolean => log !== null && termAt(log, index) === term;
    const end = restores.find((event) => event > since) ?? Infinity;
    const lastLoss = removals.findLast(({ firstIndex, log }) => firstIndex <= index && has(log))?.event ?? -1;
    let [isHeld, isSynced, isCommitted, isApplied] = [false, false, false, false];
    for (let at = positionAt(points, since - 1) + 1; at < points.length; at++) {
      const { event, atNs, log, committedLog, synced, durable, applied } = points[at] as ProgressPoint;
      if (event >= end) return;
      const add = (kind: PathStepKind): void => void path.steps.push({ event, atNs, lane, kind, entry });
      if (!isCommitted && has(committedLog)) {
        isCommitted = true;
        add('commit');
      }
      if (log === null) continue;
      if (isHeld !== has(log)) {
        [isHeld, isSynced, isApplied] = [!isHeld, false, false];
        const isAppend = this.trace.kinds[event] === Kind.append;
        add(!isHeld ? 'lose' : isAppend ? 'append' : 'gain');
        if (isHeld && isAppend && event > since) this.addReplication(path, index, since, event);
      }
      if (isHeld && !isSynced && (synced ?? 0) >= index) {
        isSynced = true;
        // An entry also becomes safe without an fsync, if it survives a power loss.
        if (this.trace.kinds[event] === Kind.syncDone) add((durable ?? index) < index ? 'falseSync' : 'sync');
      }
      if (isHeld && !isApplied && (applied ?? 0) >= index) {
        const kind = this.trace.kinds[event];
        isApplied = true;
        // A store that was loaded at a start can be ahead of the log, with the effects of another entry.
        if (kind === Kind.snapshotInstalled || (kind === Kind.apply && applied === index)) add('apply');
      }
      // The member has applied this entry or another in its place, so only a loss could follow.
      const isSettled = isHeld ? isSynced && isApplied && isCommitted : (applied ?? 0) >= index;
      if (isSettled && event >= lastLoss) return;
    }
  }

  /**
   * Adds the MsgApp that brought the entry at `index` to the member that appends it at `append`, and the
   * response.
   */
  private addReplication(path: PathParts, index: number, since: number, append: number): void {
    const { trace } = this;
    for (let event = append - 1; event > since; event--) {
      const kind = trace.kinds[event];
      if (trace.lanes[event] !== trace.lanes[append] || (kind !== Kind.deliver && kind !== Kind.duplicate))
        continue;
      const send = this.causeOf(event);
      const before = trace.arg(send, sendIndex);
      if (trace.arg(send, sendType) !== msgApp || before >= index) continue;
      if (before + trace.arg(send, sendEntries) < index) continue;
      path.messages.add(send);
      return this.addAcknowledgement(path, index, append);
    }
  }

  /** Adds the first MsgAppResp that acknowledges `index`, unless the member loses its role or log before. */
  private addAcknowledgement(path: PathParts, index: number, append: number): void {
    const { trace } = this;
    for (let event = append + 1; event < trace.length; event++) {
      if (trace.lanes[event] !== trace.lanes[append]) continue;
      const kind = trace.kinds[event] as number;
      if (interruptions.has(kind) && this.causeOf(event) !== append) return;
      if (kind !== Kind.send || trace.arg(event, sendType) !== msgAppResp) continue;
      if (trace.arg(event, sendReject) === 0 && trace.arg(event, sendIndex) >= index)
        return void path.messages.add(event);
    }
  }

  /** Adds the steps and messages of a round. Returns its read index, if it got one. */
  private followRound(path: PathParts, round: number): number | null {
    const { trace } = this;
    let readIndex: number | null = null;
    for (const event of this.eventsByRound.get(round) ?? []) {
      if (trace.kinds[event] === Kind.readMessage) {
        const send = this.causeOf(event);
        path.messages.add(send).add(this.heartbeatResponses.get(send) ?? send);
      } else if (readIndex === null) {
        readIndex = trace.arg(event, 1);
        path.steps.push({ ...placeOf(trace, event), kind: 'readIndex' });
        this.addCatchUp(path, event, readIndex);
      }
    }
    return readIndex;
  }

  /** Adds the step at which a member that is behind its read index reaches it, unless it goes down before. */
  private addCatchUp(path: PathParts, since: number, readIndex: number): void {
    const lane = this.trace.lanes[since] as number;
    const points = this.members.get(lane)?.points ?? [];
    for (let at = positionAt(points, since); at >= 0 && at < points.length; at++) {
      const { event, atNs, applied } = points[at] as ProgressPoint;
      if (applied === null) return;
      if (applied < readIndex) continue;
      if (event > since) path.steps.push({ event, atNs, lane, kind: 'apply' });
      return;
    }
  }
}

const interruptions = new Set([Kind.role, Kind.logLoss, Kind.crash, Kind.failed, Kind.stopped]);
