/**
 * Read and write permissions on keys.
 *
 * A permission covers one key or a range. A user has the permissions of all its roles, merged into as few
 * ranges as possible. A request is allowed if one merged range contains it. For a user who may read [a, c),
 * the key c and [d, f):
 *
 *     [a, c) and c       = [a, c\0)      adjacent: the key c is the range [c, c\0)
 *     [d, f)                             separate, because keys such as "ca" lie in between
 *
 *     get [a, c)         allowed
 *     get [b, c\0)       allowed, although no single permission covers it
 *     get [b, e)         denied: no permission covers "ca"
 *     get a, end "\0"    denied: this means every key >= a
 */
import { partitionPoint } from '../../base/binary_search.ts';
import { type ByteString, compareStrings } from '../../base/bytes.ts';
import { endsBefore, type KeyRange, keyRange } from '../mvcc/revision.ts';
import type { AuthErrorName } from './errors.ts';
import { type AuthState, isRoot, type Permission, type Role, type User } from './records.ts';
import type { AuthInfo } from './tokens.ts';

/**
 * Checks users' key permissions, and caches each user's permissions merged over all its roles. An entry is
 * computed only on the user's first request after an auth change, because recomputing all users on every
 * change would be slow.
 */
export class PermissionCache {
  private state: AuthState | null = null;
  private readonly accesses = new Map<ByteString, Access>();

  /**
   * Clears the cache and switches to `state`. Call it after every change and after loading a state, or stale
   * permissions stay in effect (etcd issue 14571).
   */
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

  /**
   * Returns the auth error, or null if the user may access the keys. `state` must be the one passed to
   * `reset`.
   */
  check(
    state: AuthState,
    info: AuthInfo | null,
    mode: AccessMode,
    key: ByteString,
    rangeEnd: ByteString | undefined,
  ): AuthErrorName | null {
    if (!state.enabled) return null;
    if (info === null || info.revision === 0) return 'userEmpty';
    // Reject requests admitted at an older auth revision, because a permission may have been revoked since.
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
 * Checks for admin rights. Returns null if auth is disabled or the user has the root role, and otherwise the
 * auth error. As in etcd, an old auth revision in `info` is accepted.
 */
export function checkAdmin(state: AuthState, info: AuthInfo | null): AuthErrorName | null {
  if (!state.enabled) return null;
  if (info === null || info.username.length === 0) return 'userEmpty';
  const user = state.users.get(info.username);
  return user !== undefined && isRoot(user) ? null : 'permissionDenied';
}

/** Returns `userEmpty` for an unauthenticated request while auth is enabled, otherwise null. */
export function checkUser(state: AuthState, info: AuthInfo | null): AuthErrorName | null {
  return state.enabled && (info === null || info.username.length === 0) ? 'userEmpty' : null;
}

/** A user's permissions, merged over all its roles. */
interface Access {
  readonly read: IntervalUnion;
  readonly write: IntervalUnion;
}

type AccessMode = keyof Access;

/**
 * The key interval of a request or permission. A `rangeEnd` of "\0" means unbounded and must be passed
 * unchanged. If the caller dropped it, a watch on all keys >= "a" would be checked as a watch on "a" alone
 * (etcd, GHSA-xg4h-6gfc-h4m8).
 */
export function requestedInterval(key: ByteString, rangeEnd: ByteString | undefined): Interval {
  return intervalOf(keyRange(key, rangeEnd));
}

/**
 * Whether a permission is valid: it needs a key, and its range must not be empty. This is checked only before
 * a grant is proposed. A committed grant is applied even if it is invalid.
 */
export function isValidPermission({ key, range_end }: Permission): boolean {
  return key.length > 0 && !isEmptyInterval(requestedInterval(key, range_end));
}

export function accessOf(user: User, roleOf: (name: ByteString) => Role | undefined): Access {
  const read: Interval[] = [];
  const write: Interval[] = [];
  for (const name of user.roles) {
    // Only the root role can lack a record, because deleting any other role also revokes it from its users.
    for (const permission of roleOf(name)?.keyPermission ?? []) {
      // Skip invalid permissions, which an older etcd version may have stored.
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

/** A single key becomes the interval up to its successor, which is the key followed by a zero byte. */
function intervalOf(range: KeyRange): Interval {
  if (range.kind === 'span') return range;
  return { low: range.key, high: `${range.key}\0` as ByteString };
}

/** Whether the interval ends at or before its start, and so has no key. */
export function isEmptyInterval({ low, high }: Interval): boolean {
  return high !== null && high <= low;
}

/**
 * A union of intervals, stored sorted and disjoint. Adjacent intervals are merged, so a range is covered if
 * and only if one stored interval contains it.
 */
export class IntervalUnion {
  private readonly parts: readonly Interval[];

  /** Empty intervals have no effect. */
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
   * Whether the union contains every key of the interval. For an empty interval (high <= low), only `low` is
   * checked. etcd's result in that case depends on the shape of its interval tree.
   */
  contains({ low, high }: Interval): boolean {
    const part = this.partFrom(low);
    return part !== undefined && endsBefore(low, part.high) && !endsBefore(part.high, high);
  }

  /** Returns the last stored interval that starts at or before the key. */
  private partFrom(key: ByteString): Interval | undefined {
    return this.parts[partitionPoint(this.parts, ({ low }) => low <= key) - 1];
  }
}
