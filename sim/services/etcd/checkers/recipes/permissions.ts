/**
 * Permissions without windows: what somebody was allowed to do, or refused, was so at one moment of the attempt at least.
 *
 *     admin     revoke write of x from bob |---|
 *     bob                                         put(x, 1): ok |---|      <- broken: it was not allowed at any moment
 */
import type { Fields } from '../../../../checkers/history/file_reading.ts';
import {
  foundIn,
  isOver,
  judged,
  ofType,
  onlyTypes,
  type RecipeForm,
  type RecipeViolation,
  span,
  type Span,
} from '../../../../checkers/objects/recipe_form.ts';
import { msg } from '../../../../base/message.ts';

const permissionsForm: RecipeForm = {
  recipe: 'permissions',
  id: 'recipe/permissions',
  guarantee:
    'Nobody sees or changes what was not allowed to them at any moment of the attempt; a serializable read may be as old as the state that it shows.',
  head: [],
  read: (_head, lines) => {
    onlyTypes(lines, ['change', 'attempt']);
    const changes = ofType(lines, 'change', (fields): PermissionChange => ({
      ...permission(fields, ['allowed']),
      allowed: fields.flag('allowed'),
    }));
    const attempts = ofType(lines, 'attempt', (fields): Attempt => ({
      ...permission(fields, ['succeeded', 'serializable']),
      succeeded: fields.flag('succeeded'),
      ...fields.maybeFlag('serializable'),
    }));
    return {
      operations: lines.length,
      judge: () => judged(foundIn(checkAuthWindows(changes.items, attempts.items), attempts)),
    };
  },
};

export const permissionRecipes: readonly RecipeForm[] = [permissionsForm];

function permission(fields: Fields, more: readonly string[]): Omit<PermissionChange, 'allowed'> {
  fields.refuseOthers(['type', 'user', 'key', 'access', 'call', 'return', ...more]);
  return {
    user: fields.text('user'),
    key: fields.text('key'),
    access: fields.oneOf('access', ['read', 'write']),
    ...span(fields),
  };
}

/** A change of what a user may do: a role granted or revoked, a permission, the user itself. */
export interface PermissionChange extends Span {
  readonly user: string;
  /** What the change is about: a key, or a name for a set of keys. */
  readonly key: string;
  readonly access: 'read' | 'write';
  readonly allowed: boolean;
}

export interface Attempt extends Span {
  readonly user: string;
  readonly key: string;
  readonly access: 'read' | 'write';
  readonly succeeded: boolean;
  /** It was answered from the state of one member, which may lag: permissions are as old as that (etcd: serializable reads). */
  readonly serializable?: boolean;
}

type PermissionRule = 'no window' | 'no wrongful refusal';

/**
 * Nobody sees or changes what their role excludes: an attempt that succeeded had a moment at which it was allowed, one that
 * was denied a moment at which it was not. Before the first change nothing is allowed. Changes of one permission do not
 * overlap (they go through one administrator); one without a return may hold at any time after its call.
 */
export function checkAuthWindows(
  changes: readonly PermissionChange[],
  attempts: readonly Attempt[],
): RecipeViolation<PermissionRule>[] {
  const nameOf = ({ user, key, access }: Attempt | PermissionChange): string =>
    JSON.stringify([user, key, access]);
  const byName = new Map<string, PermissionChange[]>();
  for (const change of changes) {
    const known = byName.get(nameOf(change));
    if (known === undefined) byName.set(nameOf(change), [change]);
    else known.push(change);
  }
  for (const list of byName.values()) list.sort((a, b) => a.callNs - b.callNs);
  const violations: RecipeViolation<PermissionRule>[] = [];
  attempts.forEach((attempt, at) => {
    if (attempt.returnNs === null || couldBe(attempt.succeeded, byName.get(nameOf(attempt)) ?? [], attempt))
      return;
    const { user, access, key, succeeded } = attempt;
    const summary = succeeded
      ? msg(
          'recipe/wrongly-allowed',
          '{user} could {access} {key} although that was not allowed at any moment of the attempt',
          { user, access, key },
        )
      : msg(
          'recipe/wrongly-denied',
          '{user} was refused to {access} {key} although that was allowed all the time',
          { user, access, key },
        );
    violations.push({ rule: succeeded ? 'no window' : 'no wrongful refusal', ...summary, involved: [at] });
  });
  return violations;
}

/** Whether the permission may have had this value at some moment of the attempt. */
function couldBe(allowed: boolean, changes: readonly PermissionChange[], attempt: Attempt): boolean {
  if (attempt.serializable === true) return couldEverBe(allowed, changes, attempt);
  // The last change that was over before the attempt, or those that may have come since.
  let settled = false;
  for (const change of changes) {
    if (isOver(change, attempt)) {
      settled = change.allowed;
    } else if (!isOver(attempt, change) && change.allowed === allowed) {
      return true;
    }
  }
  return settled === allowed;
}

/** As above at any moment before its end; in the beginning nothing is allowed. */
function couldEverBe(allowed: boolean, changes: readonly PermissionChange[], attempt: Attempt): boolean {
  return !allowed || changes.some((change) => change.allowed && !isOver(attempt, change));
}
