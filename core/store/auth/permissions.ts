/**
 * Who may read and write which keys.
 *
 * A permission covers one key or a range; a user has those of all its roles together. They are joined to as few ranges as possible, and a
 * request is allowed if one of these holds all that it asks for. A user who may read [a, c), the key c and [d, f) may read:
 *
 *     [a, c) and c       = [a, c\0)      they touch: c is the range from c up to the next possible key, c and a zero byte
 *     [d, f)                             apart, since keys such as "ca" lie between
 *
 *     get [a, c)         allowed
 *     get [b, c\0)       allowed, although no single permission covers it
 *     get [b, e)         refused: nobody granted "ca"
 *     get a, end "\0"    refused: that is every key from a on
 */
import { type ByteString, compareStrings } from '../../base/bytes.ts';
import { endsBefore, type KeyRange, keyRange } from '../mvcc/revision.ts';
import type { AuthErrorName } from './errors.ts';
import { type AuthState, isRoot, type Permission, type Role, type User } from './records.ts';
import type { AuthInfo } from './tokens.ts';

/** Every user's access: needed by every request, and worked out with the first after a change, since there may be many users and changes. */
export class PermissionCache {
  private state: AuthState | null = null;
  private readonly accesses = new Map<ByteString, Access>();

  /** Must be called after every change, and when a state was loaded (etcd issue 14571). */
  reset(state: AuthState): void {
    this.state = state;
    this.accesses.clear();
  }

  private accessFor(name: ByteString): Access | undefined {
    const known = this.accesses.get(name);
    const user = this.state?.users.get(name);
    if (known !== undefined || user === undefined) return known;
    const access = accessOf(user, (role) => this.state?.roles.get(role));
    this.accesses.set(name, access);
    return access;
  }

  /** Why the user may not do this to the keys, or null. The state is the one of the last `reset`. */
  check(
    state: AuthState,
    info: AuthInfo | null,
    mode: AccessMode,
    key: ByteString,
    rangeEnd: ByteString | undefined,
  ): AuthErrorName | null {
    if (!state.enabled) return null;
    if (info === null || info.revision === 0) return 'userEmpty';
    // What was admitted under an older state must not be done under this one: a permission may be gone.
    if (info.revision < state.revision) return 'authOldRevision';
    const user = state.users.get(info.username);
    if (user === undefined) return 'permissionDenied';
    if (isRoot(user)) return null;
    const access = this.accessFor(info.username);
    const permitted = access?.[mode].contains(requestedInterval(key, rangeEnd)) === true;
    return permitted ? null : 'permissionDenied';
  }
}

/**
 * Why the user may not manage auth, members and the like, or null. The token's revision does not matter: whoever has the root
 * role now may, as in etcd.
 */
export function checkAdmin(state: AuthState, info: AuthInfo | null): AuthErrorName | null {
  if (!state.enabled) return null;
  if (info === null || info.username.length === 0) return 'userEmpty';
  const user = state.users.get(info.username);
  return user !== undefined && isRoot(user) ? null : 'permissionDenied';
}

/** Why the request may not come from nobody in particular, or null. */
export function checkUser(state: AuthState, info: AuthInfo | null): AuthErrorName | null {
  return state.enabled && (info === null || info.username.length === 0) ? 'userEmpty' : null;
}

/** What a user may do, all roles together. */
interface Access {
  readonly read: IntervalUnion;
  readonly write: IntervalUnion;
}

type AccessMode = keyof Access;

/**
 * The keys that a request or a permission means. The end "\0" is "no end" and must arrive here as it was sent: taken for no
 * `range_end` before, a watch on every key from "a" on would be checked as one on "a" alone (etcd, GHSA-xg4h-6gfc-h4m8).
 */
export function requestedInterval(key: ByteString, rangeEnd: ByteString | undefined): Interval {
  return intervalOf(keyRange(key, rangeEnd));
}

/** One on no key, the empty key or with an end at or before the key, is refused before it is proposed. What is in the log is done. */
export function isValidPermission({ key, range_end }: Permission): boolean {
  return key.length > 0 && !isEmptyInterval(requestedInterval(key, range_end));
}

export function accessOf(user: User, roleOf: (name: ByteString) => Role | undefined): Access {
  const read: Interval[] = [];
  const write: Interval[] = [];
  for (const name of user.roles) {
    // The root role need not exist; any other is taken from its users when it is deleted.
    for (const permission of roleOf(name)?.keyPermission ?? []) {
      // An etcd without the check may have stored such ones.
      if (!isValidPermission(permission)) continue;
      const interval = requestedInterval(permission.key, permission.range_end);
      const { permType } = permission;
      if (permType === 'READ' || permType === 'READWRITE') read.push(interval);
      if (permType === 'WRITE' || permType === 'READWRITE') write.push(interval);
    }
  }
  return { read: new IntervalUnion(read), write: new IntervalUnion(write) };
}

/** Keys in [low, high); `high` null means no end. */
export interface Interval {
  readonly low: ByteString;
  readonly high: ByteString | null;
}

/** A single key is the interval up to its successor in byte order: the key with a zero byte after it. */
function intervalOf(range: KeyRange): Interval {
  if (range.kind === 'span') return range;
  return { low: range.key, high: `${range.key}\0` as ByteString };
}

/** Holds no key. */
function isEmptyInterval({ low, high }: Interval): boolean {
  return high !== null && high <= low;
}

/**
 * The keys of several intervals together, kept as ascending intervals with gaps between them. What touches is one interval, so
 * that a range is covered exactly if one of them holds it whole.
 */
export class IntervalUnion {
  private readonly parts: readonly Interval[];

  /** Intervals without keys count for nothing. */
  constructor(intervals: readonly Interval[]) {
    const ascending = intervals.toSorted((a, b) => compareStrings(a.low, b.low));
    const parts: Interval[] = [];
    for (const next of ascending) {
      const last = parts.at(-1);
      if (last === undefined || endsBefore(last.high, next.low)) parts.push(next);
      else if (endsBefore(last.high, next.high)) parts[parts.length - 1] = { low: last.low, high: next.high };
    }
    this.parts = parts;
  }

  /**
   * Whether every key of the interval is in the union. One without keys (its end lies at or before its start) is where it starts;
   * etcd's answer about such a range depends on the shape of its tree.
   */
  contains({ low, high }: Interval): boolean {
    const part = this.partFrom(low);
    return part !== undefined && endsBefore(low, part.high) && !endsBefore(part.high, high);
  }

  /** The last part that starts at or before the key. */
  private partFrom(key: ByteString): Interval | undefined {
    let from = 0;
    let to = this.parts.length;
    while (from < to) {
      const middle = (from + to) >>> 1;
      if ((this.parts[middle] as Interval).low <= key) from = middle + 1;
      else to = middle;
    }
    return this.parts[from - 1];
  }
}
