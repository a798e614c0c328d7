/** Queries on what the members did up to a violation, from the trace and the journal. */
import type { Entry } from '../../../../core/raft/entry.ts';
import { type MessageTypeName, messageTypeNames } from '../../../../core/raft/message_names.ts';
import type { LaneId } from '../../../base/lane.ts';
import { isMessage, type MessageField, type StructuredMessage } from '../../../base/message.ts';
import { TraceFacts } from '../../../trace/facts/facts.ts';
import type { EntryLoss } from '../../../trace/facts/losses.ts';
import { argument, Kind, type KindName, roleNames } from '../../../trace/kinds.ts';
import type { Trace } from '../../../trace/trace.ts';
import type { Violation } from '../../../trace/violation.ts';
import type { CallHistory } from '../clients/call_history.ts';
import {
  Journal,
  type JournalRecord,
  type MemberStatus,
  type Place,
  type RecordKind,
} from '../state/journal.ts';
import type { ClusterState } from '../state/cluster_state.ts';

/** The parts of a cluster that an explanation reads. */
export interface ExplainedCluster {
  readonly clusterState: ClusterState;
  readonly processes: readonly { readonly number: number }[];
  readonly clients: readonly { readonly number: number }[];
  readonly history: CallHistory;
}

/** Files, each with its member. */
export type NeededFiles = readonly { readonly lane: LaneId; readonly path: string }[];

/** The results of `Past.termAt` for an entry that a log lacks, and for one that a snapshot covers. */
export const [absent, inSnapshot] = [0, -1];

/** A Raft message, as the trace has it. */
export interface RaftMessage extends Place {
  readonly to: number;
  readonly type: MessageTypeName;
  readonly term: number;
  readonly logTerm: number;
  readonly index: number;
  readonly commit: number;
  readonly entries: number;
  readonly isRejection: boolean;
}

/** Returns the contents of the Raft message of a `send` event. */
export function raftMessageAt(trace: Trace, send: number): Omit<RaftMessage, keyof Place> {
  const [to = 0, type = 0, term = 0, logTerm = 0, index = 0, commit = 0, entries = 0, reject] =
    sendArguments.map((position) => trace.arg(send, position));
  const contents = { to, term, logTerm, index, commit, entries, isRejection: reject === 1 };
  return { type: messageTypeNames[type] as MessageTypeName, ...contents };
}

/** The run up to a violation. Upstream etcd cannot be inspected, so most of its journal is empty. */
export class Past {
  readonly cluster: ExplainedCluster;
  readonly trace: Trace;
  readonly journal: Journal;
  readonly facts: TraceFacts;
  readonly members: readonly LaneId[];
  readonly violation: Violation;
  /** The order of the last moment that belongs to the violation. */
  readonly end: number;
  /** The entries that left the members' logs. The trace of upstream etcd does not record them. */
  readonly losses: readonly EntryLoss[];
  /** The files whose loss the failure needs, if an experiment has found any. */
  readonly neededLosses: NeededFiles;
  private readonly events = new Map<number, number[]>();
  private readonly logChanges: Map<number, number[]>;
  /** By event: the first index that a power loss or a wipe has removed. */
  private readonly diskLosses: Map<number, number>;
  private readonly logged: Map<number, readonly Entry[] | undefined>;

  constructor(cluster: ExplainedCluster, violation: Violation, neededLosses: NeededFiles = []) {
    const { trace, journal, world } = cluster.clusterState;
    this.neededLosses = neededLosses;
    this.cluster = cluster;
    this.trace = trace;
    this.journal = journal ?? new Journal(trace);
    this.facts = new TraceFacts(trace, world.lanes);
    this.members = cluster.processes.map(({ number }) => number);
    this.violation = violation;
    const cited = new Set(violation.operations);
    let last = -1;
    for (let event = 0; event < trace.length; event++) {
      const kind = trace.kinds[event] as number;
      if (this.events.get(kind)?.push(event) === undefined) this.events.set(kind, [event]);
      const isCited = kind === Kind.return && cited.has(trace.arg(event, 0));
      if (isCited || (trace.timesNs[event] as number) <= violation.atNs) last = event;
    }
    this.end = last + 0.99;
    this.losses = (this.facts.losses ?? []).filter(({ event }) => event <= this.end);
    const ofDisks = this.losses.filter(({ by }) => by === 'crash' || by === 'wipe');
    this.diskLosses = new Map(ofDisks.map(({ event, firstIndex }) => [event, firstIndex]));
    const changes = [
      ...this.all('append'),
      ...this.all('recovered'),
      ...this.all('snapshotInstalled'),
      ...this.diskLosses.keys(),
    ];
    this.logChanges = Map.groupBy(
      changes.sort((a, b) => a - b),
      (event) => this.laneOf(event),
    );
    this.logged = new Map(
      [...this.records('append'), ...this.records('load')].map(({ order, entries }) => [order, entries]),
    );
  }

  // --- Events and records

  all(kind: KindName, lane?: LaneId): number[] {
    const events = this.events.get(Kind[kind]) ?? [];
    return events.filter((event) => event <= this.end && (lane === undefined || this.laneOf(event) === lane));
  }

  /** Returns the last event of a kind on a lane up to `upTo`, or -1. */
  lastOn(kind: KindName, lane: LaneId, upTo = this.end): number {
    const events = this.events.get(Kind[kind]) ?? [];
    return events.findLast((event) => event <= upTo && this.laneOf(event) === lane) ?? -1;
  }

  records<Name extends RecordKind>(kind: Name, lane?: LaneId): JournalRecord<Name>[] {
    return this.journal
      .all(kind)
      .filter((record) => record.order <= this.end && (lane === undefined || record.lane === lane));
  }

  laneOf(event: number): LaneId {
    return this.trace.lanes[event] as number;
  }

  timeOf(event: number): number {
    return this.trace.timesNs[Math.floor(event)] as number;
  }

  causeOf(event: number): number {
    return this.trace.causes[event] ?? -1;
  }

  placeOf(event: number): Place {
    return { lane: this.laneOf(event), atNs: this.timeOf(event), order: event };
  }

  /** Returns a place for a second step about an event, before anything that follows the event. */
  justAfter(event: number): Place {
    return { ...this.placeOf(event), order: event + 1e-8 };
  }

  nameOf(lane: LaneId): string {
    return this.cluster.clusterState.world.nameOf(lane);
  }

  /** Names members by their ids, which need not have a machine. */
  namesOf(ids: readonly number[]): string[] {
    return ids.map((id) => `n${id}`);
  }

  // --- The violation

  /** The strings among the violation's fields, however deeply they are nested. */
  get strings(): string[] {
    return partsOf(this.violation).flatMap(({ fields }) =>
      Object.values(fields)
        .flat()
        .filter((field) => typeof field === 'string'),
    );
  }

  /** The lanes among `lanes` that the violation's fields name, in the order of the fields. */
  named(lanes: readonly LaneId[]): LaneId[] {
    return [...new Set(this.strings.flatMap((name) => lanes.filter((lane) => this.nameOf(lane) === name)))];
  }

  /** The lanes of the clients that the violation names, by name or by number. */
  get namedClients(): number[] {
    const { clients, clusterState } = this.cluster;
    const lanes = clients.map(({ number }) => clusterState.world.endpointOfClient(number));
    const { client } = this.violation.fields;
    return typeof client === 'number' ? lanes.slice(client - 1, client) : this.named(lanes);
  }

  /** Returns the `invoke` or `return` event of an operation, or -1. */
  eventOf(kind: 'invoke' | 'return', operation: number | undefined): number {
    return this.events.get(Kind[kind])?.find((event) => this.trace.arg(event, 0) === operation) ?? -1;
  }

  // --- Raft

  get elections(): number[] {
    return this.all('role').filter((event) => roleNames[this.trace.arg(event, 0)] === 'leader');
  }

  /** Returns a member's status after the last input that it had finished by `order`. */
  statusAt(lane: LaneId, order = this.end): MemberStatus | undefined {
    return this.journal.all('status').findLast((each) => each.order <= order && each.lane === lane)?.status;
  }

  /** Returns a member's status once it has finished the input that it was handling at `event`. */
  statusAfter(event: number, lane = this.laneOf(event)): MemberStatus | undefined {
    const atNs = this.timeOf(event);
    return this.journal.all('status').findLast((each) => each.atNs <= atNs && each.lane === lane)?.status;
  }

  /** Returns the appends that removed entries from the log of one member, or of any. */
  truncations(lane?: LaneId): EntryLoss[] {
    return this.losses.filter((loss) => loss.by === 'append' && (lane === undefined || loss.lane === lane));
  }

  /** Whether an event is in the instant in which its member started. */
  isAtStart(event: number): boolean {
    return this.timeOf(this.lastOn('boot', this.laneOf(event), event)) === this.timeOf(event);
  }

  isUp(lane: LaneId): boolean {
    const ends = (['crash', 'failed', 'stopped'] as const).map((kind) => this.lastOn(kind, lane));
    return this.lastOn('boot', lane) > Math.max(...ends);
  }

  /** Returns the event that put the entry at `index` into a member's log as it was at `order`, or -1. */
  sourceOf(lane: LaneId, index: number, order: number): number {
    const { trace } = this;
    const changes = this.logChanges.get(lane) ?? [];
    for (let at = changes.findLastIndex((event) => event <= order); at >= 0; at--) {
      const event = changes[at] as number;
      const [first, second] = [trace.arg(event, 0), trace.arg(event, 1)];
      const firstLost = this.diskLosses.get(event);
      if (firstLost !== undefined) {
        if (index >= firstLost) return -1;
      } else if (trace.kinds[event] === Kind.append) {
        if (index >= first) return index < first + second ? event : -1;
      } else if (trace.kinds[event] === Kind.recovered) {
        if (index > first + trace.arg(event, argument('recovered', 'snapshot'))) return -1;
        if (this.logged.has(event)) return event;
      } else if (index <= first) return event;
      else if (!this.continuesSnapshot(changes[at - 1] ?? -1, first, second)) return -1;
    }
    return -1;
  }

  /** Whether an event appends the entries that came with a snapshot, which is installed later. */
  private continuesSnapshot(event: number, index: number, term: number): boolean {
    const { trace } = this;
    return (
      trace.kinds[event] === Kind.append && trace.arg(event, 0) === index + 1 && trace.arg(event, 2) >= term
    );
  }

  /** Returns the entry at `index` in a member's log, if the journal has it. */
  entryAt(lane: LaneId, index: number, order: number): Entry | undefined {
    const entries = this.logged.get(this.sourceOf(lane, index, order));
    return entries?.[index - (entries[0]?.index ?? 0)];
  }

  /** Returns the term of the entry at `index` in a member's log, or `absent` or `inSnapshot`. */
  termAt(lane: LaneId, index: number, order: number): number {
    const source = this.sourceOf(lane, index, order);
    if (source < 0) return absent;
    const isAppend = this.trace.kinds[source] === Kind.append;
    return this.entryAt(lane, index, order)?.term ?? (isAppend ? this.trace.arg(source, 2) : inSnapshot);
  }

  /** Whether the member had completed a WAL sync of its entry at `index` by `order`. */
  isSynced(lane: LaneId, index: number, order: number): boolean {
    const { trace } = this;
    const source = this.sourceOf(lane, index, order);
    return trace.kinds[source] === Kind.append ? this.hasSyncedWal(lane, source, order) : source >= 0;
  }

  /** Whether the member has completed a WAL sync by `order` that it started no earlier than `since`. */
  hasSyncedWal(lane: LaneId, since: number, order: number): boolean {
    const { trace } = this;
    return (this.events.get(Kind.syncDone) ?? []).some((done) => {
      if (done < since || done > order || this.laneOf(done) !== lane) return false;
      const isWal = trace.text(done, 0).includes('.wal') && trace.arg(done, 1) === 0;
      return isWal && this.causeOf(done) >= since;
    });
  }

  /** Reads a `send` event. */
  messageOf(send: number): RaftMessage {
    return { ...this.placeOf(send), ...raftMessageAt(this.trace, send) };
  }

  /** Returns the `send` events of a type of Raft message, from one member or from all. */
  sends(type: MessageTypeName, lane?: LaneId): number[] {
    const number = messageTypeNames.indexOf(type);
    return this.all('send', lane).filter((send) => this.trace.arg(send, 1) === number);
  }

  /** Returns the deliveries to a member of a type of Raft message. */
  deliveries(type: MessageTypeName, lane: LaneId): number[] {
    const number = messageTypeNames.indexOf(type);
    return [...this.all('deliver', lane), ...this.all('duplicate', lane)]
      .filter((event) => this.trace.arg(event, 1) === number)
      .sort((a, b) => a - b);
  }

  /** Whether an event is the delivery of a Raft message. */
  isDelivery(event: number): boolean {
    const kind = this.trace.kinds[event];
    const isRaft = this.members.includes(this.laneOf(this.causeOf(event)));
    return (
      (kind === Kind.deliver || kind === Kind.duplicate) &&
      isRaft &&
      this.trace.arg(event, 1) < messageTypeNames.length
    );
  }
}

const sendArguments = ['to', 'type', 'term', 'logTerm', 'index', 'commit', 'entries', 'reject'].map((name) =>
  argument('send', name),
);

/** Returns a message and all messages nested in its fields. */
export function partsOf(field: MessageField): StructuredMessage[] {
  if (typeof field !== 'object' || field === null) return [];
  if (isMessage(field)) return [field, ...Object.values(field.fields).flatMap(partsOf)];
  return Object.values(field).flatMap(partsOf);
}
