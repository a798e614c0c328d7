/**
 * Compares a failing run with a passing one that lacks one fault. The two are identical up to that fault.
 *
 * Behaviour is compared for each program: the sequence of what it does, with the outcomes that it sees. Times
 * are ignored, because a fault shifts all that follows it.
 *
 * An action is something that a program did, and a step is a row of the diagram that shows it. A leg is a
 * request or a response. An action is disrupted if it failed, or was lost or held up. An arrow's fate is
 * whether its leg was delivered, delayed or lost. The evidence is the actions that the violation rests on.
 * `endNs` is the time of the violation. In either run, a response that is held up past it counts as missing.
 */
import type { LaneId } from '../base/lane.ts';
import { type MessageField, msg, type StructuredMessage } from '../base/message.ts';
import type { AlignedRow } from '../trace/explanation.ts';
import {
  abridge,
  type Action,
  contentOf,
  identityOf,
  isDisrupted,
  isRoutineSetup,
  isCreation,
  isProcessChange,
  labelKeyOf,
  type Leg,
  outcomeOf,
  withoutNumbers,
} from './action.ts';
import { labelOf, textOf } from './action_text.ts';
import { abridgeApart } from './distinguish.ts';
import type { Difference } from './failure.ts';
import type { RunActions } from './run_actions.ts';
import type { PlacedStep } from './steps.ts';
import type { Selection } from './select.ts';

const phraseMax = 48;

/**
 * Returns the actions that the user's programs chose to take, by lane. That leaves out built-in services, the
 * pings and handshakes of client libraries, and the loss of data, which is part of the fault.
 */
function behaviourOf(run: RunActions): Map<LaneId, Action[]> {
  const own = run.all
    .filter(({ lane, kind }) => !run.internalLanes.has(lane) && kind !== 'service')
    .filter((action) => !isRoutineSetup(action) && !isProcessChange(action, 'dataLoss'))
    .filter((action) => !isCreation(action));
  return Map.groupBy(own, ({ lane }) => lane);
}

/**
 * Returns an action's response or error, or '' if a fault held that up until after the violation at `endNs`.
 * An ordinary response counts even if it comes later, because a mere shift in time is no difference.
 */
function outcomeInTime(action: Action, endNs: number): string {
  return outcomeOf(action, isDisrupted(action) ? endNs : Infinity);
}

/** Whether two actions both exist, do the same thing, and have the same outcome by `endNs`. */
function isSameBehaviour(a: Action | undefined, b: Action | undefined, endNs: number): boolean {
  if (a === undefined || b === undefined) return false;
  return identityOf(a) === identityOf(b) && outcomeInTime(a, endNs) === outcomeInTime(b, endNs);
}

/** Finds the earliest difference in the behaviour of the programs on these lanes, up to `endNs`. */
export function firstDifference(
  failingRun: RunActions,
  passingRun: RunActions,
  lanes: ReadonlySet<LaneId>,
  endNs: number,
): Difference | undefined {
  const failingByLane = behaviourOf(failingRun);
  const passingByLane = behaviourOf(passingRun);
  const differences = [...lanes].map((lane): Difference => {
    const failing = failingByLane.get(lane) ?? [];
    const passing = passingByLane.get(lane) ?? [];
    let index = 0;
    while (index < failing.length && isSameBehaviour(failing[index], passing[index], endNs)) index++;
    // An action after the violation cannot have caused it, so it counts as missing.
    const isInTime = (failing[index]?.atNs ?? Infinity) <= endNs;
    return { lane, failing: isInTime ? failing[index] : undefined, passing: passing[index] };
  });
  // A lane on which neither run has an action left does not differ. Its infinite time filters it out.
  const timeOf = ({ failing, passing }: Difference): number =>
    Math.min(failing?.atNs ?? Infinity, passing?.atNs ?? Infinity);
  return differences.filter((each) => timeOf(each) <= endNs).sort((a, b) => timeOf(a) - timeOf(b))[0];
}

/**
 * Returns the actions of the passing run to draw next to the selected ones of the failing run:
 *
 * - the action with which the passing run first differs
 * - each selected action that it has too (after the runs diverge, only evidence and disrupted actions)
 * - a similar action for any evidence that it lacks, so that the reader sees what happens instead
 */
export function counterparts(
  selection: Selection,
  failing: RunActions,
  passing: RunActions,
  difference: Difference | undefined,
): Action[] {
  // Without a known difference, the runs count as never diverging.
  const divergedNs = (difference?.failing ?? difference?.passing)?.atNs ?? Infinity;
  const found: Action[] = [];
  for (const action of actionsToCompare(selection, divergedNs)) {
    const same = sameOccurrence(action, failing, passing);
    if (same !== undefined) found.push(same);
    else if (selection.evidence.has(action)) {
      // Search only after the last action found, so that both runs show the same sequence.
      const lastFoundOrder = Math.max(-Infinity, ...found.map(({ order }) => order));
      const later = passing.all.filter(({ atNs, order }) => atNs >= divergedNs && order > lastFoundOrder);
      found.push(...findSimilarWithCause(action, later, passing));
    }
  }
  return [...new Set([difference?.passing, ...found])].filter((action) => action !== undefined);
}

/**
 * Returns the failing run's selected actions that are worth comparing. After the runs diverge, most actions
 * differ by accident, so only the evidence and the disrupted ones remain.
 */
function actionsToCompare({ actions, evidence }: Selection, divergedNs: number): Action[] {
  return actions.filter((action) => action.atNs <= divergedNs || evidence.has(action) || isDisrupted(action));
}

/**
 * Finds a substitute for an action that the passing run lacks: the first candidate that differs only in
 * numbers and ids. Returns it after the message that caused it, if one did.
 */
function findSimilarWithCause(action: Action, candidates: readonly Action[], passing: RunActions): Action[] {
  const content = withoutNumbers(contentOf(action));
  const similar = candidates.find((each) => withoutNumbers(contentOf(each)) === content);
  if (similar === undefined) return [];
  const cause = passing.causeOf(similar);
  return cause?.kind === 'message' ? [cause, similar] : [similar];
}

/** Maps an action to the passing run: a machine's third `GET /a` corresponds to its third `GET /a` there. */
function sameOccurrence(action: Action, failing: RunActions, passing: RunActions): Action | undefined {
  const identity = identityOf(action);
  const isSame = (other: Action): boolean => other.lane === action.lane && identityOf(other) === identity;
  const occurrence = failing.all.filter(isSame).indexOf(action);
  return passing.all.filter(isSame)[occurrence];
}

// --- Aligning the steps of both runs

/** Returns a key that is equal for a failing and a passing step that may be drawn side by side. */
function alignmentKey({ step, action, legs }: PlacedStep): string {
  if (step.kind === 'fault') return `fault ${step.fault}`;
  if (step.kind === 'message') {
    // An arrow matches by its columns, its attempt number if it was retried, and its text.
    const sent = legs?.[0];
    return `message ${step.from} ${step.to} ${sent?.attempt} ${sent?.summary}`;
  }
  // The violation's step has no action.
  if (action === undefined) return step.kind;
  // Log lines match even if their counters or ids differ: `job 7 done` has the key `log job # done`.
  if (action.kind === 'log') return `log ${withoutNumbers(action.summary)}`;
  // Another action on one machine, such as a write to a file, must show the same data.
  if (action.kind !== 'message') return `${step.kind} ${action.lane} ${labelKeyOf(action)}`;
  // This step belongs to a call but is no arrow: it shows the call's error, or a call within one machine.
  return `${step.kind} ${action.lane} ${action.request.summary} ${outcomeOf(action)}`;
}

/**
 * The two runs' steps are first paired by what they do. A pair differs if these keys do: they show how a
 * message was delivered and answered, or a log line's exact text.
 */
function outcomeKey({ step, action, legs = [] }: PlacedStep): string {
  const [request, response] = legs;
  if (step.kind === 'message' && request !== undefined) {
    // `deliveryKey` adds finer points to the fate, such as whether the request was read in pieces or in part.
    const requestKey = [step.fate.status, deliveryKey(request)].join();
    // `response` and its arrow, `step.reply`, are present only if the response is drawn in this row.
    const responseKey = [response?.summary, step.reply?.fate.status].join();
    return `${requestKey},${responseKey}`;
  }
  // Log lines are aligned even across machines, so their lanes can differ too.
  return action?.kind === 'log' ? `${action.lane} ${action.summary}` : '';
}

/** Returns a key that is equal for messages that are delivered in the same way. */
function deliveryKey({ framing, arrival, torn, obstacle }: Leg): string {
  return [framing?.kind, arrival !== undefined, torn !== undefined, obstacle !== undefined].join();
}

/**
 * Returns a function that gives the length of the longest common subsequence of `a.slice(i)` and
 * `b.slice(j)`. This is the textbook dynamic program, which fills its table from the ends of the lists.
 */
function commonSubsequenceLengths(
  a: readonly string[],
  b: readonly string[],
): (i: number, j: number) => number {
  const table = a.map(() => new Int32Array(b.length));
  // Past the end of either list, nothing is left to match.
  const lengthAt = (i: number, j: number): number => table[i]?.[j] ?? 0;
  for (const [i, row] of [...table.entries()].reverse())
    for (let j = b.length - 1; j >= 0; j--)
      row[j] = a[i] === b[j] ? lengthAt(i + 1, j + 1) + 1 : Math.max(lengthAt(i + 1, j), lengthAt(i, j + 1));
  return lengthAt;
}

/** Aligns two lists of steps by their longest common subsequence, as `diff` does with lines. */
export function align(failing: readonly PlacedStep[], passing: readonly PlacedStep[]): AlignedRow[] {
  const matchesFrom = commonSubsequenceLengths(failing.map(alignmentKey), passing.map(alignmentKey));
  // Past the end of a list there is no step. Its infinite time lets the other list go next.
  const timeOf = (placed: PlacedStep | undefined): number => placed?.step.atNs ?? Infinity;
  const rows: AlignedRow[] = [];
  for (let i = 0, j = 0; i < failing.length || j < passing.length;) {
    const left = failing[i];
    const right = passing[j];
    if (left && right && alignmentKey(left) === alignmentKey(right)) {
      rows.push({ failing: i++, passing: j++, isSame: outcomeKey(left) === outcomeKey(right) });
      continue;
    }
    // One step gets a row to itself: the one that leaves more matches, or else the earlier one.
    const matchesWithoutLeft = matchesFrom(i + 1, j);
    const matchesWithoutRight = matchesFrom(i, j + 1);
    const isTie = matchesWithoutLeft === matchesWithoutRight;
    const isLeftNext = isTie ? timeOf(left) <= timeOf(right) : matchesWithoutLeft > matchesWithoutRight;
    rows.push(isLeftNext ? { failing: i++, isSame: false } : { passing: j++, isSame: false });
  }
  return rows;
}

// --- Rendering

/** Describes a difference in one message. A side is undefined if the machine does no more in that run. */
export function describeDifference(
  { failing, passing }: Difference,
  machine: string,
  endNs: number,
): StructuredMessage {
  const failingFields = { machine, failing: failing ? phraseOf(failing) : '' };
  const passingFields = { machine, passing: passing ? phraseOf(passing) : '' };
  if (failing === undefined)
    return msg(
      'explain/only-passing',
      '{machine} does not reach this step of the passing run: {passing}',
      passingFields,
    );
  if (passing === undefined)
    return msg(
      'explain/only-failing',
      '{machine} takes a step that the passing run lacks: {failing}',
      failingFields,
    );
  // A restart counts as an end, because the fault that ended the process is not an action.
  if (isProcessChange(failing, 'restart', 'exit', 'failure') && passing.kind !== 'process')
    return msg(
      'explain/interrupted',
      '{machine} ends before this step of the passing run: {passing}',
      passingFields,
    );
  // A request without a payload never got a connection, so it has no content to compare.
  if (failing.kind === 'message' && failing.request.payload === undefined && passing.kind === 'message')
    return msg('explain/unsent', '{machine} gets no connection for: {failing}', failingFields);
  if (identityOf(failing) !== identityOf(passing)) return describeOtherAction(failing, passing, machine);
  // Both runs make the same call, so only its outcome can differ.
  return msg('explain/other-outcome', 'for "{call}", {machine} gets {failing} instead of {passing}', {
    call: phraseOf(failing),
    machine,
    failing: quoteOutcome(failing, endNs),
    passing: quoteOutcome(passing, endNs),
  });
}

/** States that a machine does one thing instead of another. Long texts are cut so that they still differ. */
function describeOtherAction(actual: Action, expected: Action, machine: string): StructuredMessage {
  const phrases = [phraseOf(actual), phraseOf(expected)];
  const readsTheSame = phrases[0] === phrases[1];
  const distinct = readsTheSame ? abridgeApart([fullTextOf(actual), fullTextOf(expected)]) : phrases;
  const [failing, passing] = distinct as [string, string];
  const fields = { machine, failing, passing };
  return msg(
    'explain/other-action',
    'the next step of {machine} is "{failing}" instead of "{passing}"',
    fields,
  );
}

/** Returns an action's label, shortened for use within a sentence. */
function phraseOf(action: Action): string {
  return abridge(action.kind === 'message' ? action.request.summary : labelOf(action).message, phraseMax);
}

/**
 * Returns an action's text before it was cut for a label. A message has that in its payload, if it was sent.
 */
function fullTextOf(action: Action): string {
  const payload = action.kind === 'message' ? action.request.payload : undefined;
  return payload === undefined ? textOf(action) : `${payload.title} ${payload.body ?? ''}`;
}

/** Quotes the outcome of a call, or states that it had none by `endNs`. */
function quoteOutcome(action: Action, endNs: number): MessageField {
  const outcome = outcomeInTime(action, endNs);
  if (outcome === '') return msg('explain/no-response', 'no response in time');
  // A response that is a string has its quotes already.
  const unquoted = outcome.replace(/^"(.*)"$/, '$1');
  return `"${abridge(unquoted, phraseMax)}"`;
}
