/**
 * Those who follow a prefix, as mirrors and configurations do: none goes back, two at one revision have the same, and all end with the
 * last.
 *
 *     follower 1   has {x: 1} at revision 4, then {x: 0} at revision 3      <- broken: it went back
 */
import {
  foundIn,
  judged,
  ofType,
  onlyTypes,
  type RecipeForm,
  type RecipeViolation,
  texts,
} from '../../../../checkers/objects/recipe_form.ts';
import { msg } from '../../../../base/message.ts';

const followersForm: RecipeForm = {
  recipe: 'followers',
  id: 'recipe/prefix-followers',
  guarantee:
    'No follower goes back, followers of one revision have one content, and all end with the last (mirrors, configurations).',
  head: ['last', 'followers'],
  read: (head, lines) => {
    const isEnded = head.has('last');
    const last = isEnded ? { content: head.text('last'), followers: texts(head, 'followers') } : null;
    onlyTypes(lines, ['view']);
    const views = ofType(lines, 'view', (fields): View => {
      fields.refuseOthers(['type', 'follower', 'revision', 'content']);
      return {
        follower: fields.text('follower'),
        revision: fields.integer('revision'),
        content: fields.text('content'),
      };
    });
    return {
      operations: lines.length,
      judge: () => judged(foundIn(checkFollowers(views.items, last), views)),
    };
  },
};

export const followerRecipes: readonly RecipeForm[] = [followersForm];

/** The whole of what somebody who follows a prefix had, at one time of its own. */
export interface View {
  readonly follower: string;
  /** The store's revision that the view stands for. */
  readonly revision: number;
  /** The content as text: equal contents have equal texts. */
  readonly content: string;
}

type FollowerRule = 'never back' | 'one content' | 'arrives';

/**
 * Followers of one prefix: none goes back, two that name the same revision have the same, and with `last` every one of `followers`
 * ends with it. Views are in the order in which they were seen.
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
        'at revision {revision} {follower} had {content}, but {otherFollower} {otherContent}',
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
