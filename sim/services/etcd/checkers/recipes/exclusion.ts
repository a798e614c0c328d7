/**
 * Locks and elections: each owner has a token that is larger than those of all owners before, and what the lock protects refuses a lower
 * token after a higher one (etcd: concurrency.Mutex, concurrency.Election).
 *
 *     client 1   holds the lock with token 5, sleeps through its lease
 *     client 2   gets the lock with token 9, writes with token 9: accepted
 *     client 1   wakes up, writes with token 5: accepted                    <- broken: fencing
 *
 * That both believe to hold the lock at one time is no violation. No lock of leases can exclude it; the token does.
 */
import type { Fields } from '../../../../checkers/history/file_reading.ts';
import {
  foundIn,
  isOver,
  judged,
  maybeNs,
  ofType,
  onlyTypes,
  type RecipeForm,
  type RecipeViolation,
  span,
  type Span,
} from '../../../../checkers/objects/recipe_form.ts';
import { msg } from '../../../../base/message.ts';
import { counted } from '../../../../checkers/history/messages.ts';

const lockForm: RecipeForm = {
  recipe: 'lock',
  id: 'recipe/mutual-exclusion',
  guarantee:
    'Tokens are unique and grow from owner to owner, and a lower one is refused after a higher. That two owners believe to hold a lock at one time is not excluded (etcd: the lock alone does not).',
  head: [],
  read: (_head, lines) => {
    onlyTypes(lines, ['hold', 'use', 'sure']);
    const holds = ofType(lines, 'hold', (fields) => holdOf(fields, 'resource'));
    const uses = ofType(lines, 'use', use);
    const sure = ofType(lines, 'sure', sureHold);
    return {
      operations: lines.length,
      judge: () => {
        const { violations, overlaps } = checkExclusion(holds.items, uses.items);
        const ofUses = violations.filter(({ rule }) => rule === 'fencing');
        const ofHolds = violations.filter(({ rule }) => rule !== 'fencing');
        const more =
          overlaps === 0
            ? null
            : msg('recipe/overlapping-owners', '{pairs} of owners overlapped, which nobody excludes', {
                pairs: counted(overlaps, 'pair'),
              });
        const found = [
          ...foundIn(ofHolds, holds),
          ...foundIn(ofUses, uses),
          ...foundIn(checkSoleOwner(sure.items), sure),
        ];
        return judged(found, more);
      },
    };
  },
};

const electionForm: RecipeForm = {
  recipe: 'election',
  id: 'recipe/election',
  guarantee:
    'Each leader has a token of its own, larger than those of the leaders before; observers see leaders in that order, and of each only what it said, in order.',
  head: [],
  read: (_head, lines) => {
    onlyTypes(lines, ['win', 'proclaim', 'observe']);
    const wins = ofType(lines, 'win', (fields) => holdOf(fields, 'election'));
    const said = ofType(lines, 'proclaim', (fields): Proclamation => {
      fields.refuseOthers(['type', 'election', 'value']);
      return { election: fields.text('election'), value: fields.text('value') };
    });
    const observed = ofType(lines, 'observe', (fields): ObservedLeader => {
      fields.refuseOthers(['type', 'election', 'observer', 'token', 'modRevision', 'value']);
      return {
        election: fields.text('election'),
        observer: fields.text('observer'),
        token: fields.integer('token'),
        modRevision: fields.integer('modRevision'),
        value: fields.text('value'),
      };
    });
    return {
      operations: lines.length,
      judge: () =>
        judged([
          ...foundIn(checkExclusion(wins.items, []).violations, wins),
          ...foundIn(checkObservers(said.items, observed.items), observed),
        ]),
    };
  },
};

export const ownerRecipes: readonly RecipeForm[] = [lockForm, electionForm];

function holdOf(fields: Fields, resource: 'resource' | 'election'): Hold {
  fields.refuseOthers(['type', resource, 'owner', 'token', 'call', 'return', 'released']);
  return {
    resource: fields.text(resource),
    owner: fields.text('owner'),
    token: fields.integer('token'),
    ...span(fields),
    releasedNs: maybeNs(fields, 'released'),
  };
}

function use(fields: Fields): Use {
  fields.refuseOthers(['type', 'resource', 'token', 'at', 'accepted']);
  return {
    resource: fields.text('resource'),
    token: fields.integer('token'),
    ns: fields.integer('at'),
    accepted: fields.flag('accepted'),
  };
}

function sureHold(fields: Fields): SureHold {
  fields.refuseOthers(['type', 'resource', 'owner', 'token', 'from', 'until']);
  return {
    resource: fields.text('resource'),
    owner: fields.text('owner'),
    token: fields.integer('token'),
    fromNs: fields.integer('from'),
    untilNs: fields.integer('until'),
  };
}

/** A lock that somebody got, or an election that somebody won. */
export interface Hold extends Span {
  /** The lock's or election's name. */
  readonly resource: string;
  readonly owner: string;
  /** Grows with every owner: the create revision of the owner's key. */
  readonly token: number;
  /** When the owner began to give it up, null if it never did. */
  readonly releasedNs: number | null;
}

/** Somebody showed a token to what the lock protects, which accepts no lower one than it has seen. */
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
   * Pairs of owners that both believed to hold it at one time. No violation: a paused owner's lease runs out without its
   * knowledge (etcd: a lock alone does not exclude; the token does).
   */
  readonly overlaps: number;
}

/** Mutual exclusion by fencing token: tokens are unique, grow from owner to owner, and a lower one is refused after a higher. */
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
    // Whoever has a lower token must not have come later.
    const latest = holds[before.latest] as Hold;
    if (isOver(hold, latest)) {
      const summary = msg(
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

/** For how long an owner had every reason to be sure. */
export interface SureHold {
  readonly resource: string;
  readonly owner: string;
  /** The create revision of the owner's key. */
  readonly token: number;
  /** When it learned that it owns. */
  readonly fromNs: number;
  /** Until when its session's last answered renewal held; or when it began to give up, if that was before. */
  readonly untilNs: number;
}

/**
 * While an owner's session is certainly alive (a renewal was answered, and its time to live since then is not over) nobody else becomes
 * the owner. That is all that a lock of leases promises on clocks that agree; beyond it only the fencing token does.
 */
export function checkSoleOwner(holds: readonly SureHold[]): RecipeViolation<'one owner'>[] {
  const order = holds.map((_, at) => at).sort((a, b) => compareFrom(holds[a], holds[b]) || a - b);
  const violations: RecipeViolation<'one owner'>[] = [];
  const latest = new Map<string, number>();
  for (const at of order) {
    const hold = holds[at] as SureHold;
    const before = latest.get(hold.resource);
    const previous = before === undefined ? undefined : holds[before];
    // One hold may be told renewal by renewal.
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

/** What somebody had made known as a leader, or would if elected, noted before it was asked for. Values are unique. */
export interface Proclamation {
  readonly election: string;
  readonly value: string;
}

export interface ObservedLeader extends Proclamation {
  readonly observer: string;
  /** The leader's fencing token. */
  readonly token: number;
  /** Revision of the leader's key when it was observed. */
  readonly modRevision: number;
}

type ObserverRule = 'leaders in order' | 'never back' | 'no inventions';

/**
 * Who watches an election sees leaders in the order of their tokens, none come back, and of each only what was proclaimed, in order.
 * `observed` is in the order of observation.
 */
export function checkObservers(
  proclaimed: readonly Proclamation[],
  observed: readonly ObservedLeader[],
): RecipeViolation<ObserverRule>[] {
  const said = new Set(proclaimed.map(({ election, value }) => JSON.stringify([election, value])));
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
        '{observer} saw the leader of token {token} of {election} after that of {otherToken}',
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
    if (!said.has(JSON.stringify([election, value]))) {
      const summary = msg(
        'recipe/unproclaimed-value',
        "{observer} saw {value} as the leader's word in {election}, which nobody said",
        { observer, value, election },
      );
      violations.push({ rule: 'no inventions', ...summary, involved: [at] });
    }
    const word = JSON.stringify([election, modRevision]);
    const other = byRevision.get(word) ?? value;
    if (other !== value) {
      const summary = msg(
        'recipe/observers-disagree',
        '{observer} saw {value} at revision {modRevision} of {election}, where {other} was seen, too',
        { observer, value, modRevision, election, other },
      );
      violations.push({ rule: 'no inventions', ...summary, involved: [at] });
    }
    byRevision.set(word, other);
    last.set(name, seen);
  });
  return violations;
}
