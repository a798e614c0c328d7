/**
 * Checks that permission changes take effect without a delay. Each allowed or denied attempt must match the
 * permission at some instant during the attempt.
 *
 *     admin     revoke write of x from bob |---|
 *     bob                                         put(x, 1): ok |---|      <- violation: already revoked
 */
import { addTo } from '../../../../../core/base/maps.ts';
import { isOver, type RecipeViolation, type Span } from '../../../../checkers/objects/recipe.ts';
import { msg } from '../../../../base/message.ts';
import { about } from '../../../../trace/subject.ts';

/**
 * A change that grants or revokes a user's access to a key, for example by changing the user's roles or by
 * deleting the user.
 */
export interface PermissionChange extends Span {
  readonly user: string;
  /** The subject of the change: a key, or a name for a set of keys. */
  readonly key: string;
  readonly access: 'read' | 'write';
  readonly allowed: boolean;
}

export interface Attempt extends Span {
  readonly user: string;
  readonly key: string;
  readonly access: 'read' | 'write';
  readonly succeeded: boolean;
  /** True for a serializable read, which one member serves from its possibly stale state and permissions. */
  readonly serializable?: boolean;
}

type PermissionRule = 'no window' | 'no wrongful refusal';

/**
 * Checks that the user had permission at some instant during each successful attempt, and lacked it at some
 * instant during each denied attempt. Nothing is allowed initially. Changes to one permission must not
 * overlap. A change that never returned may take effect at any time after its call.
 */
export function checkAuthWindows(
  changes: readonly PermissionChange[],
  attempts: readonly Attempt[],
): RecipeViolation<PermissionRule>[] {
  const nameOf = ({ user, key, access }: Attempt | PermissionChange): string =>
    JSON.stringify([user, key, access]);
  const byName = new Map<string, PermissionChange[]>();
  for (const change of changes) addTo(byName, nameOf(change), change);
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
      : about('etcd:wronglyDenied').msg(
          'recipe/wrongly-denied',
          '{user} was denied {access} access to {key} although it had permission throughout the attempt',
          { user, access, key },
        );
    violations.push({ rule: succeeded ? 'no window' : 'no wrongful refusal', ...summary, involved: [at] });
  });
  return violations;
}

/** Whether the permission may have had the value `allowed` at some moment of the attempt. */
function couldBe(allowed: boolean, changes: readonly PermissionChange[], attempt: Attempt): boolean {
  if (attempt.serializable === true) return couldEverBe(allowed, changes, attempt);
  // Consider the last change that completed before the attempt began, and every change that overlaps the
  // attempt.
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

/** Like `couldBe`, but for any time before the attempt returned. Nothing is allowed initially. */
function couldEverBe(allowed: boolean, changes: readonly PermissionChange[], attempt: Attempt): boolean {
  return !allowed || changes.some((change) => change.allowed && !isOver(attempt, change));
}
