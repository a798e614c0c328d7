/** Indexes the rare, important events that must stay visible when the user zooms out. */
import type { LaneId } from '../../sim/base/lane.ts';
import { argument, Kind } from '../../sim/trace/kinds.ts';
import { Role } from './members.ts';
import { Group, type MessageTable, Outcome } from './messages.ts';
import { eventsOf, merged, type TimeIndex, TimeIndexBuilder, type TraceView } from './trace.ts';

/** The categories of rare events, most important first. */
export const rareSorts = [
  'violation',
  'crash',
  'fault',
  'leader',
  'campaign',
  'diskFault',
  'snapshot',
  'drop',
  'peer',
  'watched',
] as const;
export type RareSort = (typeof rareSorts)[number];

/**
 * For each category of rare event, its events sorted by time. The `refs` of each index are trace event
 * indexes.
 */
export type RareEvents = Readonly<Record<RareSort, TimeIndex>>;

const roleArg = argument('role', 'role');

/** Returns the rare events by lane id. The entry with the key -1 combines all lanes. */
export function rareEvents(trace: TraceView, messages: MessageTable): ReadonlyMap<number, RareEvents> {
  const byLane = new Map<number, Record<RareSort, TimeIndexBuilder>>();
  const buildersOf = (lane: LaneId): Record<RareSort, TimeIndexBuilder> => {
    const known = byLane.get(lane);
    if (known !== undefined) return known;
    const fresh = Object.fromEntries(rareSorts.map((sort) => [sort, new TimeIndexBuilder()])) as Record<
      RareSort,
      TimeIndexBuilder
    >;
    byLane.set(lane, fresh);
    return fresh;
  };
  const all = buildersOf(-1);
  const events = merged(rareSends(messages), eventsOf(trace, ...rareKinds));
  for (let i = 0; i < events.length; i++) {
    const event = events[i] as number;
    const sort = sortOf(trace, event);
    if (sort === null) continue;
    const atNs = trace.timesNs[event] as number;
    all[sort].add(atNs, event);
    buildersOf(trace.lanes[event] as number)[sort].add(atNs, event);
  }
  const result = new Map<number, RareEvents>();
  for (const [lane, builders] of byLane) {
    const entries = rareSorts.map((sort) => [sort, builders[sort].finish()] as const);
    result.set(lane, Object.fromEntries(entries) as Record<RareSort, TimeIndex>);
  }
  return result;
}

/** The event kinds that `sortOf` handles, except `send`. */
const rareKinds = [
  'violation',
  'crash',
  'failed',
  'fault',
  'diskFault',
  'snapshotSaved',
  'snapshotInstalled',
  'peerRequest',
  'peerResponse',
  'watched',
  'role',
  'drop',
  'requestDrop',
] as const;

function sortOf(trace: TraceView, event: number): RareSort | null {
  switch (trace.kinds[event]) {
    case Kind.violation:
      return 'violation';
    case Kind.crash:
    case Kind.failed:
      return 'crash';
    case Kind.fault:
      return 'fault';
    case Kind.diskFault:
      // A disk that lies does so at every fsync, and its lane shows that as one period.
      return trace.text(event, 0) === 'lying sync' ? null : 'diskFault';
    case Kind.send:
    case Kind.snapshotSaved:
    case Kind.snapshotInstalled:
      return 'snapshot';
    case Kind.peerRequest:
    case Kind.peerResponse:
      return 'peer';
    case Kind.watched:
      return 'watched';
    case Kind.role:
      return roleSort(trace.arg(event, roleArg));
    case Kind.drop:
    case Kind.requestDrop:
      return 'drop';
    default:
      throw new Error(
        `event kind ${trace.kinds[event]} is not one of the infrequent kinds that the viewer indexes`,
      );
  }
}

function roleSort(role: number): RareSort | null {
  if (role === Role.leader) return 'leader';
  return role === Role.candidate || role === Role.preCandidate ? 'campaign' : null;
}

/** Returns the send events of snapshot messages that were not dropped. */
function rareSends({ length, groups, outcomes, sendEvents, rowOfEvent }: MessageTable): Int32Array {
  const sends: number[] = [];
  for (let row = 0; row < length; row++) {
    if (groups[row] !== Group.snapshot) continue;
    const send = sendEvents[row] as number;
    if (outcomes[row] !== Outcome.dropped && rowOfEvent[send] === row) sends.push(send);
  }
  return Int32Array.from(sends);
}
