/** Reads when each machine was up, down or paused, its roles and terms, and when its disk lied. */
import type { LaneId } from '../../base/lane.ts';
import { Kind, type RoleName, roleNames } from '../kinds.ts';
import { type EventSource, type Moment, placeOf, selectEvents } from './events.ts';

/** A period of a run. */
export interface Span {
  /** The event that starts it. */
  readonly event: number;
  /** The event that ends it, or null if it lasts until the end of the run. */
  readonly endEvent: number | null;
  readonly startNs: number;
  readonly endNs: number;
}

/** A period in which a process exists, paused or not, with one role, term and leader. */
export interface RoleSpan extends Span {
  /** Null until the process publishes a role, as are `term` and `leader`. */
  readonly role: RoleName | null;
  /** For a user's program, the epoch that it publishes, or 0. */
  readonly term: number | null;
  /** The lane of the leader that it knows of, or 0 if it knows of none. */
  readonly leader: LaneId | null;
}

/** A period in which a machine is down or paused. A machine whose last gap has no `endEvent` stays so. */
export interface GapSpan extends Span {
  /** A `crash` is a power loss, `stopped` a clean exit, and `failed` any other exit, including SIGKILL. */
  readonly kind: 'crash' | 'failed' | 'stopped' | 'paused';
  /** The error of a process that has `failed`, or else ''. */
  readonly reason: string;
}

/**
 * The history of a machine. Each list is in trace order, and its spans do not overlap. A span may be empty.
 */
export interface MachineLife {
  readonly roles: readonly RoleSpan[];
  readonly gaps: readonly GapSpan[];
  /** The periods in which fsync on its disk reports success without persisting anything. */
  readonly lies: readonly Span[];
}

/** A machine has become a leader. */
export interface Election extends Moment {
  readonly lane: LaneId;
  readonly term: number;
}

/** Collects spans of which at most one is open. */
class Spans<Fields extends object> {
  readonly list: (Fields & { -readonly [Name in keyof Span]: Span[Name] })[] = [];

  get open(): Fields | undefined {
    const last = this.list.at(-1);
    return last?.endEvent === null ? last : undefined;
  }

  begin({ event, atNs }: Moment, runEndNs: number, fields: Fields): void {
    this.end({ event, atNs });
    this.list.push({ ...fields, event, endEvent: null, startNs: atNs, endNs: Math.max(atNs, runEndNs) });
  }

  end({ event, atNs }: Moment): void {
    const last = this.list.at(-1);
    if (last?.endEvent !== null) return;
    last.endEvent = event;
    last.endNs = atNs;
  }
}

class LifeBuilder {
  readonly roles = new Spans<Omit<RoleSpan, keyof Span>>();
  readonly gaps = new Spans<Omit<GapSpan, keyof Span>>();
  readonly lies = new Spans<object>();
}

/** Returns the life of each machine that has one, and the elections in trace order. */
export function readLives(
  trace: EventSource,
  runEndNs: number,
): { readonly lives: ReadonlyMap<LaneId, MachineLife>; readonly elections: readonly Election[] } {
  const builders = new Map<LaneId, LifeBuilder>();
  const builderOf = (lane: LaneId): LifeBuilder =>
    builders.getOrInsertComputed(lane, () => new LifeBuilder());
  const elections: Election[] = [];
  const events = selectEvents(
    trace,
    'boot',
    'role',
    'crash',
    'failed',
    'stopped',
    'pause',
    'resume',
    'fault',
  );
  for (const event of events) {
    const at = placeOf(trace, event);
    const kind = trace.kinds[event];
    if (kind === Kind.fault) {
      const setting = lyingSyncSetting(trace.text(event, 0));
      if (setting === null) continue;
      const { lies } = builderOf(setting.lane);
      if (!setting.isOn) lies.end(at);
      else if (lies.open === undefined) lies.begin(at, runEndNs, {});
      continue;
    }
    const { roles, gaps } = builderOf(at.lane);
    const isDown = gaps.open !== undefined && gaps.open.kind !== 'paused';
    if (kind === Kind.boot) {
      gaps.end(at);
      roles.begin(at, runEndNs, { role: null, term: null, leader: null });
    } else if (isDown) {
      // A power loss or a signal does not change a machine that is already down.
      continue;
    } else if (kind === Kind.role) {
      const [role, term] = [roleNames[trace.arg(event, 0)] ?? null, trace.arg(event, 1)];
      if (role === 'leader' && (roles.open?.role !== role || roles.open.term !== term))
        elections.push({ ...at, term });
      roles.begin(at, runEndNs, { role, term, leader: trace.arg(event, 2) });
    } else if (kind === Kind.resume) {
      gaps.end(at);
    } else if (kind === Kind.pause) {
      if (roles.open !== undefined && gaps.open === undefined)
        gaps.begin(at, runEndNs, { kind: 'paused', reason: '' });
    } else {
      roles.end(at);
      if (kind === Kind.failed) gaps.begin(at, runEndNs, { kind: 'failed', reason: trace.text(event, 0) });
      else gaps.begin(at, runEndNs, { kind: kind === Kind.crash ? 'crash' : 'stopped', reason: '' });
    }
  }
  const lives = new Map<LaneId, MachineLife>();
  for (const [lane, { roles, gaps, lies }] of builders)
    lives.set(lane, { roles: roles.list, gaps: gaps.list, lies: lies.list });
  return { lives, elections };
}

/** The fields of the faults `disk` and `diskFaults` that make a disk lie. */
interface DiskFaultFields {
  readonly kind?: unknown;
  readonly member?: unknown;
  readonly lyingSync?: unknown;
  readonly faults?: { readonly lyingSync?: unknown } | null;
}

/** Returns how a fault, given as JSON, sets a disk's `lyingSync`. Returns null if it leaves that alone. */
function lyingSyncSetting(json: string): { readonly lane: LaneId; readonly isOn: boolean } | null {
  if (!json.includes('"kind":"disk')) return null;
  let fault: DiskFaultFields;
  try {
    fault = JSON.parse(json) as DiskFaultFields;
  } catch {
    // A trace is untrusted input.
    return null;
  }
  const { kind, member, lyingSync, faults } = fault;
  if (typeof member !== 'number') return null;
  if (kind === 'diskFaults') return { lane: member, isOn: faults?.lyingSync === true };
  return kind === 'disk' && lyingSync === true ? { lane: member, isOn: true } : null;
}
