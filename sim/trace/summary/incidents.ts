/**
 * Lists what happened in a run: its faults, and the elections, torn writes, lost entries, snapshots,
 * membership changes and exits that the reader of facts knows. The terminal, JSON, the report and the
 * viewer's chapters all show this list, so each thing has one time. The order is that of the trace, and says
 * nothing about causes.
 */
import { assert } from '../../../core/base/assert.ts';
import { isMachine, type Lane, type LaneId } from '../../base/lane.ts';
import { canInterrupt } from '../../faults/families.ts';
import { type EventSource, type Moment, placeOf, selectEvents } from '../facts/events.ts';
import type { MembershipChange, TraceFacts } from '../facts/facts.ts';
import type { GapSpan } from '../facts/lives.ts';
import type { EntryLoss } from '../facts/losses.ts';
import { argument } from '../kinds.ts';
import type { RunFault, RunInfo } from '../run_info.ts';
import { leaderChangesOf } from './leader_changes.ts';

/** A run with the figures of `withFigures`. */
export interface MeasuredRun {
  readonly trace: EventSource;
  readonly info: RunInfo;
}

interface IncidentBase extends Moment {
  /** Equals `atNs` if it has no duration. */
  readonly endNs: number;
  /** The machines that it is about. */
  readonly lanes: readonly LaneId[];
}

/** A fault. With `endsUnevenly`, some of its machines were up again earlier than others. */
export interface FaultIncident extends IncidentBase, Pick<RunFault, 'family' | 'label' | 'isOnLeader'> {
  readonly kind: 'fault';
  readonly endsUnevenly: boolean;
}

/** The same entries have left the logs of `lanes` at one instant. */
export interface LossIncident
  extends IncidentBase, Pick<EntryLoss, 'firstIndex' | 'lastIndex' | 'committedCount'> {
  /** In an `overwrite`, a leader has replaced them. */
  readonly kind: 'loss' | 'overwrite';
  /** The other members that have the committed ones, or all of them if none is committed. */
  readonly holders: readonly LaneId[];
}

/** A process has ended, and no fault ended it at that instant. */
export interface ExitIncident extends IncidentBase {
  readonly kind: 'exit' | 'staysDown';
  /** The error of an etcd member, or ''. A program's errors are among the notes, which are redacted. */
  readonly reason: string;
}

/** A fault, or something that the system did. It is plain JSON. */
export type Incident =
  | FaultIncident
  | LossIncident
  | ExitIncident
  | (IncidentBase & {
      readonly kind: 'election';
      readonly term: number;
      /** False if `term` is an epoch that a program has published. */
      readonly hasTerms: boolean;
      /** Whether it is the first of its service, and precedes all faults. */
      readonly isStartup: boolean;
    })
  | (IncidentBase & { readonly kind: 'stepDown' })
  /** A power loss has kept only some of the unsynced sectors of a file. */
  | (IncidentBase & { readonly kind: 'tear' })
  | (IncidentBase & { readonly kind: 'snapshotSaved' | 'snapshotInstalled'; readonly index: number })
  | (IncidentBase & Pick<MembershipChange, 'action' | 'refusal'> & { readonly kind: 'membership' });

/** Returns the incidents of a run in trace order. */
export function incidentsOf({ info, trace }: MeasuredRun, facts: TraceFacts): Incident[] {
  const {
    lanes,
    summary: { faults },
  } = info;
  assert(faults !== undefined, 'a decoded run needs `withFigures` before it is shown');
  const instantOf = ({ event, atNs }: Moment, lane: LaneId | null): IncidentBase => ({
    event,
    atNs,
    endNs: atNs,
    lanes: lane === null ? [] : [lane],
  });
  const raftMembers = new Set(selectEvents(trace, 'recovered', 'commit').map((event) => trace.lanes[event]));
  const changes = new Set(leaderChangesOf(facts.elections, lanes));
  const gapsByStart = Map.groupBy(
    lanes.flatMap(({ id }) => facts.lifeOf(id).gaps.map((gap) => ({ lane: id, gap }))),
    ({ gap }) => gap.startNs,
  );
  const gapsOf = ({ atNs, targets }: RunFault): GapSpan[] =>
    (gapsByStart.get(atNs) ?? []).flatMap(({ lane, gap }) => (targets.includes(lane) ? gap : []));
  const injected = new Set(faults.filter(({ family }) => canInterrupt(family)).flatMap(gapsOf));
  const incidents: Incident[] = [
    ...faults.map((fault): Incident => {
      const { event, atNs, endNs, family, label, isOnLeader, targets } = fault;
      const endsUnevenly = gapsOf(fault).some((gap) => isEndedBy(family, gap) && gap.endNs < endNs);
      return { kind: 'fault', event, atNs, endNs, lanes: targets, family, label, isOnLeader, endsUnevenly };
    }),
    ...facts.elections.map((each): Incident => {
      const isStartup = !changes.has(each) && each.event < (faults[0]?.event ?? Infinity);
      // The lanes of early traces name no service, and are etcd's.
      const { service, hasTerms = service === undefined || raftMembers.has(each.lane) } =
        lanes[each.lane] ?? {};
      return { kind: 'election', ...instantOf(each, each.lane), term: each.term, hasTerms, isStartup };
    }),
    ...lanes.flatMap(({ id }) =>
      facts.lifeOf(id).roles.flatMap(({ role, event, startNs }, at, all): Incident | [] => {
        const wasLeader = all[at - 1]?.role === 'leader' && all[at - 1]?.endEvent === event;
        return wasLeader && role !== 'leader'
          ? { kind: 'stepDown', ...instantOf({ event, atNs: startNs }, id) }
          : [];
      }),
    ),
    ...tearsOf(trace),
    ...lossesOf(facts.losses ?? []),
    ...facts.snapshots.map((each): Incident => ({
      kind: each.kind === 'saved' ? 'snapshotSaved' : 'snapshotInstalled',
      ...instantOf(each, each.lane),
      index: each.index,
    })),
    ...(facts.membershipChanges ?? []).map(({ action, refusal, ...each }): Incident => ({
      kind: 'membership',
      ...instantOf(each, each.member),
      action,
      refusal,
    })),
    ...lanes.filter(isMachine).flatMap((lane) => exitsOf(lane, raftMembers.has(lane.id), facts, injected)),
  ];
  return incidents.sort((a, b) => a.event - b.event);
}

/** Whether a fault of this family opens such a gap. Another fault may hit the machine at the same instant. */
function isEndedBy(family: string, { kind }: GapSpan): boolean {
  return kind === 'paused' ? family === 'pause' : ['crash', 'kill', 'stop'].includes(family);
}

/** Joins the machines on which one power loss tears a write. */
function tearsOf(trace: EventSource): Incident[] {
  const tears = selectEvents(trace, 'crash')
    .filter((event) => trace.arg(event, argument('crash', 'tornFiles')) > 0)
    .map((event) => placeOf(trace, event));
  return [...Map.groupBy(tears, ({ atNs }) => atNs)].map(([atNs, own]) => ({
    kind: 'tear',
    event: own[0].event,
    atNs,
    endNs: atNs,
    lanes: own.map(({ lane }) => lane),
  }));
}

/** Joins the members that lose the same entries at one instant, as in a power loss of all. */
function lossesOf(losses: readonly EntryLoss[]): LossIncident[] {
  const alike = Map.groupBy(losses, ({ atNs, by, runs, holders }) =>
    JSON.stringify([atNs, by, runs, holders]),
  );
  return [...alike.values()].map((own) => {
    const [{ event, atNs, by, firstIndex, lastIndex, committedCount, copies, holders: ofAll }] = own;
    const ofCommitted = copies.flatMap(({ lane, count }) => ((count ?? 0) >= committedCount ? lane : []));
    const kind = by === 'append' || by === 'snapshot' ? 'overwrite' : 'loss';
    const [lanes, holders] = [own.map(({ lane }) => lane), committedCount > 0 ? ofCommitted : ofAll];
    return { kind, event, atNs, endNs: atNs, lanes, firstIndex, lastIndex, committedCount, holders };
  });
}

/** Returns a machine's own exits. A member that fails in the same way at every start has only one. */
function exitsOf(
  lane: Lane,
  isMember: boolean,
  facts: TraceFacts,
  injected: ReadonlySet<GapSpan>,
): ExitIncident[] {
  const { roles, gaps } = facts.lifeOf(lane.id);
  // The life of a process that never takes a role is a single span, which starts where a gap ends.
  const failedStarts = new Map(roles.flatMap((span) => (span.role === null ? [[span.event, span]] : [])));
  const exits: ExitIncident[] = [];
  let previous: GapSpan | undefined;
  for (const gap of gaps) {
    const { kind, event, startNs, endNs, endEvent } = gap;
    // A job may finish, but a member that has stopped for good is missing.
    const isOrderly = kind === 'paused' || (kind === 'stopped' && !(isMember && endEvent === null));
    if (isOrderly || injected.has(gap)) continue;
    const reason = isMember ? gap.reason : '';
    const isRepeated =
      reason !== '' &&
      reason === previous?.reason &&
      failedStarts.get(previous.endEvent ?? -1)?.endEvent === event;
    const first = (isRepeated ? exits.pop() : undefined) ?? { event, atNs: startNs };
    exits.push({ ...first, kind: endEvent === null ? 'staysDown' : 'exit', endNs, lanes: [lane.id], reason });
    previous = gap;
  }
  return exits;
}
