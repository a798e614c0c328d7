/**
 * Describes a run's incidents, for the terminal and the viewer. A long list is shortened by joining incidents
 * of one kind, the most frequent first, so a rare one keeps its own row:
 *
 *     1.204 s  FAULT  7x crash, the last at 28.100 s: n1 (3), n2 (4)
 *     9.310 s         n3 catches up by a snapshot up to entry 412
 */
import { grouped } from '../../base/format_values.ts';
import type { LaneId } from '../../base/lane.ts';
import { msg, type StructuredMessage, verbatim } from '../../base/message.ts';
import type { Family } from '../../faults/families.ts';
import { formatShortDuration } from '../../faults/fault.ts';
import { formatShortTime } from '../../faults/schedule.ts';
import type { MemberActionName } from '../kinds.ts';
import type { RunInfo } from '../run_info.ts';
import { type ExitIncident, type FaultIncident, type Incident, type LossIncident } from './incidents.ts';
import type { FaultRegistry } from '../../faults/registry.ts';

/** One incident, or several of one kind. Its time and event are those of the first. */
export interface IncidentRow extends Pick<Incident, 'kind' | 'atNs' | 'event'> {
  readonly text: StructuredMessage;
}

/** The number of rows at which grouping stops. Each kind of incident keeps a row, so there may be more. */
const rowsWanted = 10;

/**
 * Returns the rows that summarize a run, in time order. They leave out the first election, and the leaders
 * that step down. With `isComplete`, no incidents are joined.
 */
export function incidentRows(
  incidents: readonly Incident[],
  info: RunInfo,
  registry: FaultRegistry,
  isComplete = false,
): IncidentRow[] {
  const listed = incidents.filter((each) =>
    each.kind === 'election' ? !each.isStartup : each.kind !== 'stepDown',
  );
  const groups = groupsOf(isComplete ? [] : listed);
  return listed.flatMap((incident) => {
    const { kind, atNs, event } = incident;
    const group = groups.get(incident);
    if (group !== undefined && group[0] !== incident) return [];
    const text = group ? describeGroup(incident, group, info, registry) : describeIncident(incident, info);
    return { kind, atNs, event, text };
  });
}

/** Returns the incidents that share a row, each with all incidents of that row. */
function groupsOf(incidents: readonly Incident[]): Map<Incident, readonly Incident[]> {
  const byKind = Map.groupBy(incidents, groupKeyOf);
  byKind.delete(null);
  // Members save snapshots all the time, so those always share a row.
  const isRoutine = ([{ kind }]: readonly [Incident, ...Incident[]]): boolean => kind === 'snapshotSaved';
  const candidates = [...byKind.values()]
    .filter((group) => group.length > 1)
    .sort((a, b) => Number(isRoutine(b)) - Number(isRoutine(a)) || b.length - a.length);
  const groups = new Map<Incident, readonly Incident[]>();
  let rows = incidents.length;
  for (const group of candidates) {
    if (rows <= rowsWanted && !isRoutine(group)) break;
    for (const incident of group) groups.set(incident, group);
    rows -= group.length - 1;
  }
  return groups;
}

/** Returns the value that the incidents of one row share, or null for one that is never joined. */
function groupKeyOf(incident: Incident): string | null {
  if (incident.kind === 'staysDown') return null;
  if (incident.kind === 'fault') return `fault ${incident.family}`;
  if (incident.kind === 'membership') return `membership ${incident.refusal === null}`;
  return 'committedCount' in incident ? `${incident.kind} ${incident.committedCount > 0}` : incident.kind;
}

function describeGroup(
  first: Incident,
  all: readonly Incident[],
  info: RunInfo,
  registry: FaultRegistry,
): StructuredMessage {
  const group = msg('incident/group', '{count}x {kind}, the last at {time}', {
    count: grouped(all.length),
    kind: describeKind(first, registry),
    time: formatShortTime(all.at(-1)?.atNs ?? first.atNs),
  });
  const byLane = Map.groupBy(
    all.flatMap(({ lanes }) => lanes),
    (lane) => lane,
  );
  const machines = [...byLane]
    .sort(([a], [b]) => a - b)
    .map(([lane, { length }]) => nameOf(info, lane) + (length === 1 ? '' : ` (${grouped(length)})`));
  return machines.length === 0 ? group : withDetail(group, machines.join(', '));
}

const familyNames: Readonly<Record<Exclude<Family, 'service'>, StructuredMessage>> = {
  crash: msg('family/crash', 'crash'),
  kill: msg('family/kill', 'kill'),
  stop: msg('family/stop', 'graceful stop'),
  upgrade: msg('family/upgrade', 'upgrade'),
  pause: msg('family/pause', 'pause'),
  preemption: msg('family/preemption', 'preemption'),
  partition: msg('family/partition', 'partition'),
  network: msg('family/network', 'slow or lossy link'),
  connection: msg('family/connection', 'broken connection'),
  segmentation: msg('family/segmentation', 'TCP segmentation'),
  dns: msg('family/dns', 'DNS fault'),
  slowDisk: msg('family/slow-disk', 'slow disk'),
  fullDisk: msg('family/full-disk', 'full disk'),
  diskError: msg('family/disk-error', 'disk error'),
  openFiles: msg('family/open-files', 'open file limit'),
  disk: msg('family/disk', 'disk fault'),
  clock: msg('family/clock', 'clock fault'),
};

function describeKind(incident: Incident, registry: FaultRegistry): StructuredMessage {
  switch (incident.kind) {
    case 'fault':
      return Object.hasOwn(familyNames, incident.family)
        ? familyNames[incident.family as keyof typeof familyNames]
        : (registry.find({ kind: incident.family })?.kindLabel ?? verbatim(incident.family));
    case 'election':
    case 'stepDown':
      return msg('incident/kind-election', 'election');
    case 'loss':
    case 'overwrite':
      if (incident.committedCount > 0) return msg('incident/kind-committed', 'loss of committed entries');
      return incident.kind === 'loss'
        ? msg('incident/kind-loss', 'loss of uncommitted entries')
        : msg('incident/kind-overwrite', 'overwrite of uncommitted entries');
    case 'tear':
      return msg('incident/kind-tear', 'torn write');
    case 'snapshotSaved':
      return msg('incident/kind-saved', 'snapshot saved');
    case 'snapshotInstalled':
      return msg('incident/kind-installed', 'catch-up by snapshot');
    case 'membership':
      return incident.refusal === null
        ? msg('incident/kind-change', 'membership change')
        : msg('incident/kind-refusal', 'refused membership change');
    case 'exit':
    case 'staysDown':
      return msg('incident/kind-exit', 'exit');
  }
}

/** Describes one incident, without its time. */
export function describeIncident(incident: Incident, info: RunInfo): StructuredMessage {
  const [lane] = incident.lanes;
  const machine =
    lane === undefined ? msg('incident/unknown-member', 'an unknown member') : nameOf(info, lane);
  switch (incident.kind) {
    case 'fault':
      return describeFault(incident, info);
    case 'election': {
      const { term } = incident;
      if (term === 0) return msg('incident/leads', '{machine} becomes the leader', { machine });
      return incident.hasTerms
        ? msg('incident/elected', '{machine} is elected in term {term}', { machine, term })
        : msg('incident/elected-epoch', '{machine} is elected in epoch {term}', { machine, term });
    }
    case 'stepDown':
      return msg('incident/steps-down', '{machine} steps down', { machine });
    case 'loss':
    case 'overwrite':
      return describeLoss(incident, info);
    case 'tear':
      return msg('incident/tear', 'the crash tears a write on {machines}', {
        machines: namesOf(info, incident.lanes),
      });
    case 'snapshotSaved':
      return msg('incident/saved', '{machine} saves a snapshot up to entry {index}', {
        machine,
        index: incident.index,
      });
    case 'snapshotInstalled':
      return msg('incident/installed', '{machine} catches up by a snapshot up to entry {index}', {
        machine,
        index: incident.index,
      });
    case 'membership':
      return describeChange(incident.action, machine, incident.refusal);
    case 'exit':
    case 'staysDown':
      return describeExit(incident, machine);
  }
}

function describeFault(incident: FaultIncident, { summary }: RunInfo): StructuredMessage {
  const { label: fault, atNs, endNs, endsUnevenly } = incident;
  if (endNs === atNs) return fault;
  const length = formatShortDuration(endNs - atNs);
  if (endsUnevenly) return msg('incident/for-up-to', '{fault}, for up to {length}', { fault, length });
  return endNs >= summary.virtualNs
    ? msg('incident/until-end', '{fault}, until the end', { fault })
    : msg('incident/for', '{fault}, for {length}', { fault, length });
}

function describeLoss(incident: LossIncident, info: RunInfo): StructuredMessage {
  const { kind, lanes, firstIndex: first, lastIndex: last, committedCount, holders } = incident;
  const range =
    first === last
      ? msg('incident/entry', 'entry {first}', { first })
      : msg('incident/entries', 'entries {first} to {last}', { first, last });
  const entries =
    committedCount === 0
      ? msg('incident/uncommitted', 'the uncommitted {range}', { range })
      : committedCount > last - first
        ? msg('incident/committed', 'the committed {range}', { range })
        : msg('incident/part-committed', '{range}, {committedCount} of them committed', {
            range,
            committedCount,
          });
  const fields = { machines: namesOf(info, lanes), entries };
  const loss =
    kind === 'overwrite'
      ? msg('incident/overwritten', 'the leader overwrites {entries} on {machines}', fields)
      : lanes.length === 1
        ? msg('incident/loses', '{machines} loses {entries}', fields)
        : msg('incident/lose', '{machines} lose {entries}', fields);
  if (holders.length === 0) return loss;
  const kept = { loss, holders: namesOf(info, holders) };
  return holders.length === 1
    ? msg('incident/one-holder', '{loss}, which {holders} has', kept)
    : msg('incident/holders', '{loss}, which {holders} have', kept);
}

function describeChange(
  action: MemberActionName,
  machine: StructuredMessage | string,
  refusal: string | null,
): StructuredMessage {
  const change = {
    add: msg('incident/add', 'adding {machine}', { machine }),
    addLearner: msg('incident/add-learner', 'adding {machine} as a learner', { machine }),
    promote: msg('incident/promote', 'promoting {machine}', { machine }),
    update: msg('incident/update', 'updating {machine}', { machine }),
    remove: msg('incident/remove', 'removing {machine}', { machine }),
  }[action];
  return refusal === null
    ? msg('incident/takes-effect', '{change} takes effect', { change })
    : withDetail(msg('incident/refused', '{change} is refused', { change }), refusal);
}

function describeExit(incident: ExitIncident, machine: StructuredMessage | string): StructuredMessage {
  const length = formatShortDuration(incident.endNs - incident.atNs);
  const exit =
    incident.kind === 'staysDown'
      ? msg('incident/stays-down', '{machine} exits and stays down', { machine })
      : msg('incident/down', '{machine} goes down for {length}', { machine, length });
  // A panic of Go goes on with its stack.
  const [reason = ''] = incident.reason.split('\n');
  return reason === '' ? exit : withDetail(exit, reason);
}

const withDetail = (text: StructuredMessage, detail: string): StructuredMessage =>
  msg('incident/with-detail', '{text}: {detail}', { text, detail });

const nameOf = ({ lanes }: RunInfo, lane: LaneId): string => lanes[lane]?.name ?? `#${lane}`;

function namesOf(info: RunInfo, lanes: readonly LaneId[]): StructuredMessage {
  const others = lanes.toSorted((a, b) => a - b).map((lane) => nameOf(info, lane));
  const last = others.pop() ?? '';
  return others.length === 0 ? verbatim(last) : msg('incident/and', '{others} and {last}', { others, last });
}
