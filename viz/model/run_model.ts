/** The viewer's model of a run: the trace and everything derived from it. */
import type { TraceColumns } from '../../sim/trace/codec.ts';
import { TraceFacts } from '../../sim/trace/facts/facts.ts';
import type { EntryLoss } from '../../sim/trace/facts/losses.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { isMachine, type Lane } from '../../sim/base/lane.ts';
import type { LaneSyncs } from './disk.ts';
import type { CutSpan } from './faults.ts';
import { measureRun, type RunFigures } from '../../sim/trace/summary/run_figures.ts';
import { faultGroupsIn, type Flag, flagsOf, withFaultEnds, withViolations } from './flags.ts';
import type { MemberLag } from './lag.ts';
import { hasRoles, type MemberLife } from './members.ts';
import type { MessageTable } from './messages.ts';
import type { Metrics } from './metrics.ts';
import { type OperationColumns, OperationTable } from './operations.ts';
import type { RareEvents } from './rare.ts';
import { ColumnTrace, type Groups, Effects, type TimeIndex } from './trace.ts';
import type { ViewHistory } from './view_history.ts';
import { builtInFaults } from '../../sim/services/etcd/faults/index.ts';
import { isEtcdMember, isRecordedHistory } from './lanes.ts';

/**
 * Everything that the viewer draws, as plain data. Large data is in typed arrays, so that a worker can
 * transfer it without copying.
 */
export interface RunColumns {
  readonly info: RunInfo;
  readonly trace: TraceColumns;
  readonly durationNs: number;
  readonly lives: ReadonlyMap<number, MemberLife>;
  readonly lags: ReadonlyMap<number, MemberLag>;
  /** `TraceFacts.losses`, read in advance because the first frame needs them. */
  readonly losses: readonly EntryLoss[] | null;
  readonly messages: MessageTable;
  readonly metrics: Metrics;
  readonly syncs: ReadonlyMap<number, LaneSyncs>;
  readonly operations: OperationColumns;
  /** The events that have a flag on the fault lane. */
  readonly flagged: Int32Array;
  /**
   * The log lines to draw on each lane, by lane id. They come from clients, and from machines that
   * have no Raft role.
   */
  readonly logs: ReadonlyMap<number, TimeIndex>;
  readonly cuts: readonly CutSpan[];
  readonly rare: ReadonlyMap<number, RareEvents>;
  readonly byKind: Groups;
}

/**
 * The run as the viewer's components use it: the data of `RunColumns`, wrapped in objects with lookup
 * methods. Immutable once built.
 */
export interface RunModel extends Omit<RunColumns, 'trace' | 'operations' | 'flagged' | 'byKind'> {
  readonly flags: readonly Flag[];
  readonly trace: ColumnTrace;
  /** The reader of a member's state at any moment, and of each operation's path. */
  readonly facts: TraceFacts;
  /** The machines of all services. */
  readonly machines: readonly Lane[];
  /** The machines that run etcd. */
  readonly members: readonly Lane[];
  readonly clients: readonly Lane[];
  readonly operations: OperationTable;
  readonly effects: Effects;
  /** The faults, the outages and the totals. */
  readonly figures: RunFigures;
  /**
   * The history of the machines' views, which the stage draws. Only a run that the viewer simulated or
   * replayed has this.
   */
  readonly views?: ViewHistory;
}

/** Whether any machine of the run has a role, so that there can be leaders and elections. */
export function hasElections({ members, lives }: RunModel): boolean {
  return members.length > 0 || [...lives.values()].some(hasRoles);
}

/**
 * A run that the viewer is simulating has measured itself. A file has only its events. The viewer shows no
 * `metrics`, which would cost as much as all other figures.
 */
function figuresOf(trace: ColumnTrace, info: RunInfo): RunFigures {
  const { faults, outages } = info.summary;
  if (faults !== undefined && outages !== undefined) return { ...info.summary, faults, outages };
  const figures = measureRun({ trace, info }, faultGroupsIn(trace, info), builtInFaults);
  return isRecordedHistory(info) ? { ...figures, outages: [] } : figures;
}

export function modelOfColumns(columns: RunColumns): RunModel {
  const { info, flagged, messages, byKind, ...derived } = columns;
  builtInFaults.checkRecorded(info);
  const trace = new ColumnTrace(columns.trace, byKind);
  const figures = figuresOf(trace, info);
  return {
    ...derived,
    figures,
    messages: {
      ...messages,
      ownTypes: info.messageTypes ?? [],
      sqlServers: new Set(info.lanes.flatMap(({ id, service }) => (service === 'postgres' ? id : []))),
    },
    info: { ...info, summary: { ...info.summary, ...figures } },
    trace,
    facts: new TraceFacts(trace, info.lanes, derived.durationNs),
    flags: withViolations(
      withFaultEnds(flagsOf(trace, info, flagged), figures.faults, derived.metrics.faultsEndNs),
      info.verdict,
    ),
    machines: info.lanes.filter(isMachine),
    members: info.lanes.filter(isEtcdMember),
    clients: info.lanes.filter((lane) => lane.kind === 'client'),
    operations: new OperationTable(columns.operations, trace, info),
    effects: new Effects(trace),
  };
}
