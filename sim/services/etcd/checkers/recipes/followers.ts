/**
 * Checks clients that follow a key prefix, such as mirrors and configuration watchers. A follower's revision
 * never decreases, followers at the same revision have the same content, and all converge to the final
 * content.
 *
 *     follower 1   has {x: 1} at revision 4, then {x: 0} at revision 3      <- violation: it went back
 */
import type { RecipeViolation } from '../../../../checkers/objects/recipe.ts';
import { msg } from '../../../../base/message.ts';

/** A snapshot of one follower's content. */
export interface View {
  readonly follower: string;
  /** The store revision that the follower's content corresponds to. */
  readonly revision: number;
  /** The content, serialized canonically. */
  readonly content: string;
}

type FollowerRule = 'never back' | 'one content' | 'arrives';

/**
 * Checks the clients that follow one key prefix. `views` must be in order of observation. If `last` is given,
 * each client in `last.followers` must end with `last.content`.
 */
export function checkFollowers(
  views: readonly View[],
  last: { readonly content: string; readonly followers: readonly string[] } | null,
): RecipeViolation<FollowerRule>[] {
  const violations: RecipeViolation<FollowerRule>[] = [];
  const latest = new Map<string, number>();
  const byRevision = new Map<number, number>();
  views.forEach(({ follower, revision, content }, at) => {
    const before = latest.get(follower);
    const earlier = before === undefined ? undefined : views[before];
    if (before !== undefined && earlier !== undefined && earlier.revision > revision) {
      const summary = msg(
        'recipe/follower-regressed',
        '{follower} had revision {from} and went back to {to}',
        { follower, from: earlier.revision, to: revision },
      );
      violations.push({ rule: 'never back', ...summary, involved: [before, at] });
    }
    latest.set(follower, at);
    const first = byRevision.get(revision);
    if (first === undefined) byRevision.set(revision, at);
    else if (views[first]?.content !== content) {
      const summary = msg(
        'recipe/followers-disagree',
        'at revision {revision} {follower} had {content}, but {otherFollower} had {otherContent}',
        {
          revision,
          follower,
          content,
          otherFollower: views[first]?.follower ?? null,
          otherContent: views[first]?.content ?? null,
        },
      );
      violations.push({ rule: 'one content', ...summary, involved: [first, at] });
    }
  });
  for (const follower of last?.followers ?? []) {
    const at = latest.get(follower);
    const content = at === undefined ? 'nothing' : views[at]?.content;
    if (content === last?.content) continue;
    const summary = msg(
      'recipe/follower-not-converged',
      '{follower} ended with {content} instead of {expected}',
      { follower, content: content ?? null, expected: last?.content ?? null },
    );
    violations.push({ rule: 'arrives', ...summary, involved: at === undefined ? [] : [at] });
  }
  return violations;
}
