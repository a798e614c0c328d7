/**
 * Chooses among the log lines, file changes and operations that a failed property has read. They stand in for
 * evidence if the violation cites none. A property reads whole topics, so the lines that made it fail are a
 * guess.
 */
import { type Action, contentOf, identityOf, isDisrupted } from './action.ts';
import type { Failure } from './failure.ts';
import { actionsMentioning, idsIn, valuesIn } from './ids.ts';

const readsMax = 5;
const examplesMax = 2;

type ReadContext = Pick<Failure, 'run' | 'violation' | 'faultGroups' | 'passing'>;

/**
 * Returns those of `actions` that the violated property read, as one list for each topic, file and filter.
 */
export function actionsRead({ run, violation }: ReadContext, actions: readonly Action[]): Action[][] {
  const { topics, files, selections } = run.readsOf(violation);
  const ofTopics = topics.map((topic) => {
    // A log line's order is its trace event.
    const events = new Set(run.capture.world.logs.eventsOf(topic));
    return actions.filter(({ kind, order }) => kind === 'log' && events.has(order));
  });
  const ofFiles = files.map(({ lane, path }) =>
    actions.filter((each) => each.kind === 'file' && each.lane === lane && each.change.path === path),
  );
  const ofFilters = selections.slice(-readsMax).map(({ operations }) => {
    const ids = new Set<number | undefined>(operations.map(({ id }) => id));
    return actions.filter(({ operation }) => ids.has(operation));
  });
  return [...ofTopics, ...ofFiles, ...ofFilters];
}

/**
 * Guesses which of the actions that a property read made it fail, the likeliest first. Each topic and each
 * file has at least one, however many lines the others have.
 */
export function likelyEvidence(failure: ReadContext, actions: readonly Action[]): Action[] {
  const lists = actionsRead(failure, actions);
  const all = new Set(lists.flat());
  const read = actions.filter((action) => all.has(action));
  if (read.length === 0) return [];
  const { passing, faultGroups } = failure;
  // The fault to blame is the one without which a replay passes, or else the nemesis's last one. Without any
  // fault, all actions count as before it.
  const blamed = passing?.faultGroup ?? faultGroups.findLast(({ inRecovery }) => !inRecovery);
  const faultNs = blamed?.atNs ?? Infinity;
  const lastBeforeFault = read.findLast(({ atNs }) => atNs <= faultNs);
  const firstAfterFault = read.find(({ atNs }) => atNs > faultNs);
  const finalState = read.at(-1);
  const allIfFew = read.length <= readsMax ? read : [];
  const suspects = failure.run.readsOf(failure.violation).selections.flatMap(({ suspect }) => suspect ?? []);
  const suspicious = [
    ...read.filter(({ operation = 0 }) => suspects.includes(operation)).slice(-examplesMax),
    ...suspiciousAmong(read, failure, faultNs),
  ];
  const guesses = [...new Set([...suspicious, lastBeforeFault, firstAfterFault, finalState, ...allIfFew])]
    .filter((action) => action !== undefined)
    .slice(0, readsMax);
  const unrepresented = lists.filter((list) => !guesses.some((guess) => list.includes(guess)));
  return [...new Set([...guesses, ...unrepresented.flatMap((list) => list.slice(-1)).slice(0, readsMax)])];
}

/**
 * Returns actions that were disrupted, repeat earlier work after the fault, or mention an id that the
 * violation quotes, and the first one that its machine never took in the passing run.
 */
function suspiciousAmong(read: readonly Action[], { violation, passing }: ReadContext, faultNs: number) {
  const inPassingRun = new Set(passing?.run.all.map(identityOf));
  const disrupted = read.filter(isDisrupted).slice(-examplesMax);
  const doneTwice = findRepeatSince(read, faultNs);
  const withViolationIds = actionsMentioning(idsIn(valuesIn(violation)), read).slice(-examplesMax);
  const onlyInFailingRun =
    passing === undefined ? undefined : read.find((action) => !inPassingRun.has(identityOf(action)));
  return [...disrupted, ...doneTwice, ...withViolationIds, onlyInFailingRun];
}

/**
 * Looks for work that was done twice. Returns `[original, duplicate]` for the first action from `fromNs` on
 * that repeats an earlier one's content, or `[]`. A repeat is suspicious only if it breaks a pattern, so the
 * distinct actions before it must make up most of the list, as in `a b c c` but not in `a a b b`.
 */
function findRepeatSince(actions: readonly Action[], fromNs: number): Action[] {
  const originals = new Map<string, Action>();
  for (const action of actions) {
    const original = originals.get(contentOf(action));
    if (original === undefined) originals.set(contentOf(action), action);
    else if (action.atNs >= fromNs) {
      const breaksPattern = originals.size > actions.length / 2;
      return breaksPattern ? [original, action] : [];
    }
  }
  return [];
}
