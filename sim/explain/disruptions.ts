/** Chooses the actions that show what a fault has done: a call and its retry, or the work that was lost. */
import { type Action, identityOf, isDisrupted, isProcessChange } from './action.ts';
import type { Failure } from './failure.ts';

/** Finds the next undisrupted call in which the same machine sends the same request. */
export function findRetry(call: Action, actions: readonly Action[]): Action | undefined {
  const identity = identityOf(call);
  return actions.find(
    (each) => each.order > call.order && !isDisrupted(each) && identityOf(each) === identity,
  );
}

/**
 * Returns the rows that show what power losses have undone: the changes whose loss the failure needs. If no
 * experiment has found which those are, it is the summary of the last power loss.
 */
export function lostWork({ experiments }: Failure, actions: readonly Action[]): Action[] {
  const needed = experiments?.neededLosses;
  if (needed === undefined) return actions.filter((action) => isProcessChange(action, 'dataLoss')).slice(-1);
  return needed.flatMap(
    ({ lane, event, kind, path }) =>
      actions.findLast((action) => {
        const loss = action.kind === 'file' && action.lane === lane ? action.loss : undefined;
        return action.order < event && loss?.kind === kind && loss.path === path;
      }) ?? [],
  );
}

/** Whether an action is one of the many that a power loss may have undone. `lostWork` chooses among those. */
export function isLostWork(action: Action): boolean {
  return isProcessChange(action, 'dataLoss') || (action.kind === 'file' && action.isUnsynced === true);
}
