/** Searches actions for a violation's values. An id is a word with a digit, such as `order-17`. */
import { isMessage, type MessageField } from '../base/message.ts';
import { type Action, contentOf, outcomeOf } from './action.ts';

/** A value that more actions mention identifies at most the action that introduced it. */
const rareMentionsMax = 8;
/** A value that more actions mention identifies nothing. */
const mentionsMax = 24;

/**
 * Returns the actions that mention one of the ids. A rare id gives all its actions, a frequent one only the
 * first, which introduced it, and a very frequent one none.
 */
export function actionsMentioning(ids: readonly string[], among: readonly Action[]): Action[] {
  const byId = new Map(ids.map((id) => [id, [] as Action[]]));
  for (const action of among) for (const id of idsOfAction(action)) byId.get(id)?.push(action);
  return [...byId.values()]
    .filter(({ length }) => length <= mentionsMax)
    .flatMap((actions) => (actions.length <= rareMentionsMax ? actions : actions.slice(0, 1)));
}

/** Returns the words that may identify something: those with a digit, such as `order-17` or `2.5`. */
export function idsIn(texts: readonly string[]): string[] {
  const wordOrDecimal = /[\w-]+(?:\.\d+)?/g;
  const words = new Set(texts.join(' ').match(wordOrDecimal));
  return [...words].filter((word) => /\d/.test(word));
}

/** Returns the ids in an action's content, its outcome and the bodies of its messages. */
export function idsOfAction(action: Action): string[] {
  const legs = action.kind === 'message' ? [action.request, action.response] : [];
  return idsIn([contentOf(action), outcomeOf(action), ...legs.map((leg) => leg?.payload?.body ?? '')]);
}

/** Returns all values that a message quotes, however deeply they are nested, without its wording. */
export function valuesIn(field: MessageField): string[] {
  if (typeof field !== 'object' || field === null) return [String(field)];
  return Object.values(isMessage(field) ? field.fields : field).flatMap(valuesIn);
}
