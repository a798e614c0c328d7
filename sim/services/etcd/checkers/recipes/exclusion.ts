/**
 * Checks locks and elections (etcd's concurrency.Mutex and concurrency.Election). Each owner's fencing token
 * is larger than those of all earlier owners, and the protected resource rejects a lower token after a higher
 * one.
 *
 *     client 1   holds the lock with token 5, is paused until its lease expires
 *     client 2   gets the lock with token 9, writes with token 9: accepted
 *     client 1   resumes, writes with token 5: accepted                     <- violation: fencing
 *
 * Two clients may both believe that they hold the lock. That is not a violation, because no lease-based lock
 * can prevent it.
 */
import { isOver, type RecipeViolation, type Span } from '../../../../checkers/objects/recipe.ts';
import { msg } from '../../../../base/message.ts';
import { about } from '../../../../trace/subject.ts';

/** One acquisition of a lock, or one election win. */
export interface Hold extends Span {
  /** The lock's or election's name. */
  readonly resource: string;
  readonly owner: string;
  /** The fencing token: the create revision of the owner's key. Each new owner has a larger token. */
  readonly token: number;
  /** When the owner started to release the lock, or to resign as leader. Null if it never did. */
  readonly releasedNs: number | null;
}

/** A token presented to the protected resource, which must reject tokens lower than one it has accepted. */
export interface Use {
  readonly resource: string;
  readonly token: number;
  readonly ns: number;
  readonly accepted: boolean;
}

type ExclusionRule = 'unique token' | 'growing tokens' | 'fencing';

export interface ExclusionReport {
  readonly violations: readonly RecipeViolation<ExclusionRule>[];
  /**
   * The number of times that two consecutive owners both believed that they held the lock. This is not a
   * violation: a paused owner does not notice that its lease expired.
   */
  readonly overlaps: number;
}

/**
 * Checks mutual exclusion through fencing tokens. Tokens must be unique and increase from owner to owner, and
 * the protected resource must reject a lower token after it has accepted a higher one.
 */
export function checkExclusion(holds: readonly Hold[], uses: readonly Use[]): ExclusionReport {
  const violations: RecipeViolation<ExclusionRule>[] = [];
  const order = holds
    .map((_, at) => at)
    .sort((a, b) => (holds[a] as Hold).token - (holds[b] as Hold).token || a - b);
  const last = new Map<string, { token: number; latest: number }>();
  let overlaps = 0;
  for (const at of order) {
    const hold = holds[at] as Hold;
    const { resource, owner, token } = hold;
    const before = last.get(resource);
    if (before === undefined) {
      last.set(resource, { token: at, latest: at });
      continue;
    }
    const previous = holds[before.token] as Hold;
    if (previous.token === token) {
      const summary = msg(
        'recipe/duplicate-token',
        '{owner} and {otherOwner} both got {resource} with token {token}',
        { owner: previous.owner, otherOwner: owner, resource, token },
      );
      violations.push({ rule: 'unique token', ...summary, involved: [before.token, at] });
    }
    // Holds are visited in token order. It is a violation if this hold was acquired before a hold with a
    // lower token was even requested.
    const latest = holds[before.latest] as Hold;
    if (isOver(hold, latest)) {
      const summary = about('etcd:tokenRegressed').msg(
        'recipe/token-regressed',
        '{owner} got {resource} with token {token} after {otherOwner} had got it with the higher token {otherToken}',
        { owner: latest.owner, resource, token: latest.token, otherOwner: owner, otherToken: token },
      );
      violations.push({ rule: 'growing tokens', ...summary, involved: [at, before.latest] });
    }
    if (previous.releasedNs === null || (hold.returnNs !== null && hold.returnNs < previous.releasedNs))
      overlaps++;
    last.set(resource, { token: at, latest: hold.callNs >= latest.callNs ? at : before.latest });
  }
  const highest = new Map<string, number>();
  const inTime = uses.map((_, at) => at).sort((a, b) => (uses[a] as Use).ns - (uses[b] as Use).ns || a - b);
  for (const at of inTime) {
    const { resource, token, accepted } = uses[at] as Use;
    const seen = highest.get(resource) ?? -Infinity;
    if (accepted && token < seen) {
      const summary = msg(
        'recipe/stale-token-accepted',
        '{resource} accepted token {token} after token {seen}',
        { resource, token, seen },
      );
      violations.push({ rule: 'fencing', ...summary, involved: [at] });
    }
    if (accepted) highest.set(resource, Math.max(seen, token));
  }
  return { violations, overlaps };
}

/** An interval during which an owner certainly held the lock. */
export interface SureHold {
  readonly resource: string;
  readonly owner: string;
  /** The create revision of the owner's key. */
  readonly token: number;
  /** When the client learned that it was the owner. */
  readonly fromNs: number;
  /**
   * When ownership stops being certain: the expiry of the session's last acknowledged renewal, or the start
   * of the lock's release, whichever is earlier.
   */
  readonly untilNs: number;
  /** Whether the client was paused while it acquired the lock. It may then have learned that too late. */
  readonly wasPaused?: boolean;
}

/**
 * Checks that no other client becomes the owner while an owner's session is certainly alive (within the TTL
 * of an acknowledged renewal). This is all that a lease-based lock guarantees, and it assumes accurate
 * clocks.
 */
export function checkSoleOwner(holds: readonly SureHold[]): RecipeViolation<'one owner'>[] {
  const order = holds.map((_, at) => at).sort((a, b) => compareFrom(holds[a], holds[b]) || a - b);
  const violations: RecipeViolation<'one owner'>[] = [];
  const latest = new Map<string, number>();
  for (const at of order) {
    const hold = holds[at] as SureHold;
    if (hold.wasPaused === true && hold.untilNs <= hold.fromNs) continue;
    const before = latest.get(hold.resource);
    const previous = before === undefined ? undefined : holds[before];
    // The same acquisition may be recorded again for each session renewal, so only a different token means a
    // different owner.
    const isAnother = previous?.token !== hold.token;
    if (before !== undefined && previous !== undefined && isAnother && previous.untilNs > hold.fromNs) {
      const summary = msg(
        'recipe/two-owners',
        '{owner} got {resource} (token {token}) while {otherOwner} (token {otherToken}) had it and its session was alive',
        {
          owner: hold.owner,
          resource: hold.resource,
          token: hold.token,
          otherOwner: previous.owner,
          otherToken: previous.token,
        },
      );
      violations.push({ rule: 'one owner', ...summary, involved: [before, at] });
    }
    if (previous === undefined || hold.untilNs >= previous.untilNs) latest.set(hold.resource, at);
  }
  return violations;
}

function compareFrom(a: SureHold | undefined, b: SureHold | undefined): number {
  return (a?.fromNs ?? 0) - (b?.fromNs ?? 0);
}

/** A value that a leader or candidate proclaimed, recorded before the request was sent. Values are unique. */
export interface Proclamation {
  readonly election: string;
  readonly value: string;
}

export interface ObservedLeader extends Proclamation {
  readonly observer: string;
  /** The leader's fencing token. */
  readonly token: number;
  /** The mod revision of the leader's key when it was observed. */
  readonly modRevision: number;
}

type ObserverRule = 'leaders in order' | 'never back' | 'no inventions';

/**
 * Checks that each observer sees leaders in token order, never sees an older revision after a newer one, and
 * sees only proclaimed values. `observed` must be in order of observation.
 */
export function checkObservers(
  proclaimed: readonly Proclamation[],
  observed: readonly ObservedLeader[],
): RecipeViolation<ObserverRule>[] {
  const proclamations = new Set(proclaimed.map(({ election, value }) => JSON.stringify([election, value])));
  const last = new Map<string, ObservedLeader>();
  const byRevision = new Map<string, string>();
  const violations: RecipeViolation<ObserverRule>[] = [];
  observed.forEach((seen, at) => {
    const { election, observer, token, modRevision, value } = seen;
    const name = JSON.stringify([election, observer]);
    const before = last.get(name);
    if (before !== undefined && before.token > token) {
      const summary = msg(
        'recipe/leader-order',
        '{observer} saw the leader with token {token} in {election} after the leader with token {otherToken}',
        { observer, token, election, otherToken: before.token },
      );
      violations.push({ rule: 'leaders in order', ...summary, involved: [at] });
    } else if (before?.token === token && before.modRevision > modRevision) {
      const summary = msg(
        'recipe/observer-regressed',
        '{observer} saw revision {modRevision} of {election} after {otherModRevision}',
        { observer, modRevision, election, otherModRevision: before.modRevision },
      );
      violations.push({ rule: 'never back', ...summary, involved: [at] });
    }
    if (!proclamations.has(JSON.stringify([election, value]))) {
      const summary = msg(
        'recipe/unproclaimed-value',
        "{observer} saw {value} as the leader's value in {election}, which was never proclaimed",
        { observer, value, election },
      );
      violations.push({ rule: 'no inventions', ...summary, involved: [at] });
    }
    const revisionKey = JSON.stringify([election, modRevision]);
    const other = byRevision.get(revisionKey) ?? value;
    if (other !== value) {
      const summary = msg(
        'recipe/observers-disagree',
        '{observer} saw {value} at revision {modRevision} of {election}, but {other} was also seen at that revision',
        { observer, value, modRevision, election, other },
      );
      violations.push({ rule: 'no inventions', ...summary, involved: [at] });
    }
    byRevision.set(revisionKey, other);
    last.set(name, seen);
  });
  return violations;
}
