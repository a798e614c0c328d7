/** Chooses the actions that show what a fault has done: a call and its retry, or the work that was lost. */
import { type Action, byOrder, contentOf, identityOf, isDisrupted, outcomeOf, shapeOf } from './action.ts';
import { lastOfEach, sortByPreference } from './lists.ts';

const lossesMax = 3;
const filesMax = 2;
/** A file's last change before a power loss, and the state in which that left it. */
const stepsPerFile = 2;

/** Finds the next undisrupted call in which the same machine sends the same request. */
export function findRetry(call: Action, actions: readonly Action[]): Action | undefined {
  const identity = identityOf(call);
  return actions.find(
    (each) => each.order > call.order && !isDisrupted(each) && identityOf(each) === identity,
  );
}

/** Returns the last lost or failed local work, once per file. Files that `evidence` names come first. */
export function mainLosses(disrupted: readonly Action[], evidence: string): Action[] {
  const keyOf = (action: Action): string => (action.kind === 'file' ? action.change.path : shapeOf(action));
  const losses = lastOfEach(
    disrupted.filter(({ kind }) => kind !== 'message'),
    keyOf,
  );
  const isNamed = (action: Action): boolean => evidence.includes(keyOf(action).replace(/.*\//, ''));
  return sortByPreference(losses.sort(byOrder).reverse(), isNamed).slice(0, lossesMax);
}

/**
 * Returns what the last power loss did to the files that are used afterwards. A file is used if one of the
 * `shown` actions changes or names it, or if `violationText` names it. The trace has no event for a read, but
 * a program that fails on a file usually reports its name.
 */
export function lossesOfUsedFiles(
  actions: readonly Action[],
  shown: readonly Action[],
  violationText: string,
): Action[] {
  const losses = actions
    .filter((action) => action.kind === 'file')
    .filter(({ disruptedBy }) => disruptedBy !== undefined);
  const uses = [
    ...shown.map((each) => ({ order: each.order, text: `${contentOf(each)} ${outcomeOf(each)}` })),
    { order: Infinity, text: violationText },
  ].map(({ order, text }) => ({ order, names: new Set(text.match(/[\w@+-]+(?:\.[\w@+-]+)*/g)) }));
  const byFile = Map.groupBy(losses, ({ lane, change }) => `${lane} ${change.path}`);
  const used = [...byFile.values()].flatMap((ofFile) => {
    const name = ofFile[0].change.path.replace(/.*\/\.?/, '');
    const useOrder = Math.max(-1, ...uses.filter(({ names }) => names.has(name)).map(({ order }) => order));
    // `disruptedBy` is the event of the power loss.
    const before = ofFile.filter(({ disruptedBy = Infinity }) => disruptedBy < useOrder);
    const last = before.at(-1);
    return last
      ? [before.filter(({ disruptedBy }) => disruptedBy === last.disruptedBy).slice(-stepsPerFile)]
      : [];
  });
  return used.slice(-filesMax).flat();
}
