/** Chooses the actions that show what a fault has done: a call and its retry, or the work that was lost. */
import {
  type Action,
  contentOf,
  identityOf,
  isDisrupted,
  isProcessChange,
  withoutNumbers,
} from './action.ts';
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
 * experiment has found which those are, it is the summary of the last power loss. A sync that only seems to
 * cover one of the changes comes with them.
 */
export function lostWork({ experiments }: Failure, actions: readonly Action[]): Action[] {
  const needed = experiments?.neededLosses;
  if (needed === undefined)
    return actions
      .filter((action) => isProcessChange(action, 'dataLoss'))
      .slice(-1)
      .flatMap((summary) => [summary, ...(findEarlySync(actions, summary) ?? [])]);
  return needed.flatMap(({ lane, event, kind, path }) => {
    const change = actions.findLast((action) => {
      const loss = action.kind === 'file' && action.lane === lane ? action.loss : undefined;
      return action.order < event && loss?.kind === kind && loss.path === path;
    });
    return (
      (kind === 'contents' ? findEarlySync(actions, { lane, order: event }, path) : undefined) ?? change ?? []
    );
  });
}

/**
 * Returns the first write that a power loss has undone although a sync of its file completed after it, and
 * that sync, which had begun too early. `path` selects a file (default: any).
 */
function findEarlySync(
  actions: readonly Action[],
  crash: Pick<Action, 'lane' | 'order'>,
  path?: string,
): Action[] | undefined {
  const own = actions.filter((action) => action.lane === crash.lane && action.order < crash.order);
  const sinceBoot = own.slice(own.findLastIndex((action) => isProcessChange(action, 'restart')) + 1);
  const files = sinceBoot.filter((action) => action.kind === 'file');
  for (const write of files.filter(
    (each) => each.isUnsynced && (path ?? each.change.path) === each.change.path,
  )) {
    const sync = files.find(
      ({ change, start, order }) =>
        change.path === write.change.path && (start?.order ?? Infinity) < write.order && write.order < order,
    );
    if (sync !== undefined) return [write, sync];
  }
  return undefined;
}

/**
 * Returns the messages that a machine missed because it had not booted yet, and that their sender never sent
 * again.
 */
export function missedBeforeBoot(actions: readonly Action[]): Action[] {
  const starts = new Map(
    actions.filter((action) => isProcessChange(action, 'start')).map(({ lane, order }) => [lane, order]),
  );
  const messages = actions.filter((action) => action.kind === 'message');
  const missed = messages.filter(
    ({ to, order, request }) => request.arrival === undefined && order < (starts.get(to) ?? 0),
  );
  return missed.filter((lost) => {
    const shape = withoutNumbers(contentOf(lost));
    return !messages.some(
      (each) =>
        each.order > lost.order &&
        each.lane === lost.lane &&
        each.to === lost.to &&
        withoutNumbers(contentOf(each)) === shape,
    );
  });
}

/** Whether an action is one of the many that a power loss may have undone. `lostWork` chooses among those. */
export function isLostWork(action: Action): boolean {
  return isProcessChange(action, 'dataLoss') || (action.kind === 'file' && action.isUnsynced === true);
}
