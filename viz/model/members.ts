/**
 * Each machine's roles, its downtime and the lies of its disk, as the time ranges that the viewer draws. They
 * come from sim/trace/facts.
 */
import type { Lane } from '../../sim/base/lane.ts';
import type { TraceFacts } from '../../sim/trace/facts/facts.ts';
import type { MachineLife } from '../../sim/trace/facts/lives.ts';

/** The indexes of `roleNames`. `none` is for a running process that has not published a role. */
export const Role = { none: -1, follower: 0, preCandidate: 1, candidate: 2, leader: 3, learner: 4 } as const;

/** A time range in which a machine runs, and its role, term and leader stay the same. */
export interface RoleSpan {
  readonly startNs: number;
  readonly endNs: number;
  readonly event: number;
  readonly role: number;
  readonly term: number;
  /** The member number of the leader that this member knows of, or 0 if it knows of none. */
  readonly leader: number;
}

/** A time range in which a member is down or paused. */
export interface GapSpan {
  readonly startNs: number;
  readonly endNs: number;
  readonly event: number;
  readonly kind: 'down' | 'paused';
  /** Whether the process is down because it exited with code 0, which is no failure. */
  readonly isClean: boolean;
}

export interface MemberLife {
  readonly roles: readonly RoleSpan[];
  readonly gaps: readonly GapSpan[];
  /** The periods in which its fsyncs report success without persisting anything. */
  readonly lies: MachineLife['lies'];
}

/** Returns the history of each machine that has one, by lane id. Roles that ended at once are left out. */
export function memberLives(facts: TraceFacts, lanes: readonly Lane[]): ReadonlyMap<number, MemberLife> {
  const lives = new Map<number, MemberLife>();
  for (const { id } of lanes) {
    const { roles, gaps, lies } = facts.lifeOf(id);
    if (roles.length + gaps.length === 0) continue;
    lives.set(id, {
      roles: roles
        .filter(({ startNs, endNs, endEvent }) => endNs > startNs || endEvent === null)
        .map(({ startNs, endNs, event, role, term, leader }) => ({
          startNs,
          endNs,
          event,
          role: Role[role ?? 'none'],
          term: term ?? 0,
          leader: leader ?? 0,
        })),
      gaps: gaps.map(({ startNs, endNs, event, kind }) => ({
        startNs,
        endNs,
        event,
        kind: kind === 'paused' ? 'paused' : 'down',
        isClean: kind === 'stopped',
      })),
      lies,
    });
  }
  return lives;
}

/** Whether the machine has a role, such as leader or follower, at any time in the run. */
export function hasRoles(life: MemberLife | undefined): boolean {
  return life?.roles.some(({ role }) => role !== Role.none) ?? false;
}

/** The span that holds `atNs`, or undefined. Spans are sorted and do not overlap. */
export function spanAt<Span extends { readonly startNs: number; readonly endNs: number }>(
  spans: readonly Span[],
  atNs: number,
): Span | undefined {
  const at = firstSpanEndingAfter(spans, atNs);
  const span = spans[at];
  return span !== undefined && span.startNs <= atNs ? span : undefined;
}

/** Index of the first span that ends after `atNs`. */
export function firstSpanEndingAfter(spans: readonly { readonly endNs: number }[], atNs: number): number {
  let low = 0;
  let high = spans.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((spans[middle]?.endNs ?? 0) <= atNs) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the leader and its term at the end of the run, or null if there is no leader. */
export function leaderOf({
  lives,
  durationNs,
}: {
  readonly lives: ReadonlyMap<number, MemberLife>;
  readonly durationNs: number;
}): { readonly member: number; readonly term: number } | null {
  let found: { readonly member: number; readonly term: number } | null = null;
  for (const [member, { roles, gaps }] of lives) {
    const last = roles.at(-1);
    const down = gaps.some(({ kind, endNs }) => kind === 'down' && endNs >= durationNs);
    if (last?.role !== Role.leader || down) continue;
    if (found === null || last.term > found.term) found = { member, term: last.term };
  }
  return found;
}
