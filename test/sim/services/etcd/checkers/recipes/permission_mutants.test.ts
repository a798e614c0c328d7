/** Mutation tests for the permission checker: access is neither wrongly allowed nor wrongly denied. */
import {
  type Attempt,
  checkAuthWindows,
  type PermissionChange,
} from '../../../../../../sim/services/etcd/checkers/recipes/permissions.ts';
import { runs } from '../../../../../support/runs.ts';
import { changed, describeSensitivity, rulesOf, without } from '../../../../checkers/mutants.ts';

interface Permissions {
  readonly changes: readonly PermissionChange[];
  readonly attempts: readonly Attempt[];
}

/** Picks an attempt made while access was allowed (even indexes) or denied (odd indexes). */
function attemptOf({ attempts }: Permissions, pick: number, isAllowed: boolean): number {
  const at = 2 * (pick % (attempts.length >> 1));
  return isAllowed ? at : at + 1;
}

function trying(permissions: Permissions, at: number, change: (attempt: Attempt) => Attempt): Permissions {
  return { ...permissions, attempts: changed(permissions.attempts, at, change) };
}

/** Delays an attempt past the next permission change. */
const later = (each: Attempt): Attempt => ({
  ...each,
  callNs: each.callNs + 100,
  returnNs: each.callNs + 120,
});

describeSensitivity('a history of granted and revoked permissions', {
  numRuns: runs(40, 2000),
  truth: (size): Permissions => ({
    changes: Array.from({ length: 2 * size }, (_, n) => ({
      user: 'u',
      key: 'k',
      access: 'read',
      allowed: n % 2 === 0,
      callNs: 100 * n,
      returnNs: 100 * n + 10,
    })),
    attempts: Array.from({ length: 2 * size }, (_, n) => ({
      user: 'u',
      key: 'k',
      access: 'read',
      succeeded: n % 2 === 0,
      callNs: 100 * n + 40,
      returnNs: 100 * n + 60,
    })),
  }),
  check: ({ changes, attempts }) => rulesOf(checkAuthWindows(changes, attempts)),
  mutants: {
    'no window': [
      (all, pick) => trying(all, attemptOf(all, pick, false), (each) => ({ ...each, succeeded: true })),
      (all, pick) => trying(all, attemptOf(all, pick, true), later),
      (all, pick) => trying(all, attemptOf(all, pick, true), (each) => ({ ...each, access: 'write' })),
      (all, pick) => trying(all, attemptOf(all, pick, true), (each) => ({ ...each, user: 'v' })),
      // A serializable read may use stale permissions, but this key was never allowed.
      (all, pick) =>
        trying(all, attemptOf(all, pick, true), (each) => ({ ...each, key: 'other', serializable: true })),
      ({ changes, attempts }) => ({ attempts, changes: without(changes, 0) }),
    ],
    'no wrongful refusal': [
      (all, pick) => trying(all, attemptOf(all, pick, true), (each) => ({ ...each, succeeded: false })),
      (all, pick) => {
        const at = attemptOf(all, pick, false);
        return at === all.attempts.length - 1 ? null : trying(all, at, later);
      },
      ({ changes, attempts }, pick) => ({
        attempts,
        changes: without(changes, 1 + 2 * (pick % (changes.length >> 1))),
      }),
    ],
  },
});
