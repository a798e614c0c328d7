/**
 * Compares a failing run with a passing one that lacks one fault. The two are identical up to that fault.
 *
 * Behaviour is compared for each program: the sequence of what it does, with the outcomes that it sees. Times
 * are ignored, because a fault shifts all that follows it.
 */
import { groupBy } from '../base/group_by.ts';
import { msg, renderField, type StructuredMessage } from '../base/message.ts';
import type { AlignedRow, Step } from '../trace/explanation.ts';
import {
  abridge,
  type Action,
  identityOf,
  isHit,
  isHousekeeping,
  outcomeOf,
  textOf,
  withoutNumbers,
} from './action.ts';
import { abridgeApart } from './distinguish.ts';
import type { RunActions } from './run_actions.ts';
import type { PlacedStep } from './steps.ts';
import type { Selection } from './select.ts';

/** The first actions of one program that differ. One of the two may be absent. */
export interface Difference {
  readonly lane: number;
  readonly failing: Action | undefined;
  readonly passing: Action | undefined;
}

const phraseMax = 48;

/**
 * Returns the programs' own actions, by lane. An event that merely happens to a program, such as the loss of
 * data, is left out, because it is part of the fault.
 */
function behaviourOf(run: RunActions): Map<number, Action[]> {
  const own = run.all.filter(
    (action) =>
      !run.internalLanes.has(action.lane) &&
      action.kind !== 'service' &&
      !isHousekeeping(action) &&
      !(action.kind === 'process' && isHit(action)),
  );
  return groupBy(own, ({ lane }) => lane);
}

/** An outcome that a fault held up until after the violation is no outcome. */
function outcomeInTime(action: Action, endNs: number): string {
  return outcomeOf(action, isHit(action) ? endNs : Infinity);
}

function isSameBehaviour(a: Action, b: Action, endNs: number): boolean {
  return identityOf(a) === identityOf(b) && outcomeInTime(a, endNs) === outcomeInTime(b, endNs);
}

/** Finds the earliest difference in the behaviour of the programs on these lanes, up to `endNs`. */
export function firstDifference(
  failing: RunActions,
  passing: RunActions,
  lanes: ReadonlySet<number>,
  endNs: number,
): Difference | undefined {
  const [ours, theirs] = [behaviourOf(failing), behaviourOf(passing)];
  const timeOf = (each: Difference): number =>
    Math.min(each.failing?.atNs ?? Infinity, each.passing?.atNs ?? Infinity);
  const differences = [...lanes].map((lane): Difference => {
    const [a = [], b = []] = [ours.get(lane), theirs.get(lane)];
    let at = 0;
    while (at < a.length && at < b.length && isSameBehaviour(a[at] as Action, b[at] as Action, endNs)) at++;
    return {
      lane,
      failing: a[at] !== undefined && (a[at] as Action).atNs <= endNs ? a[at] : undefined,
      passing: b[at],
    };
  });
  return differences.filter((each) => timeOf(each) <= endNs).sort((a, b) => timeOf(a) - timeOf(b))[0];
}

/** A restart counts too, because the fault that ended the process is not an action. */
function isEndOfProcess(action: Action): boolean {
  return action.kind === 'process' && /^explain\/(?:restarts|exits|fails)$/.test(action.label.messageId);
}

function fullTextOf(action: Action): string {
  const payload = action.kind === 'message' ? action.request.payload : undefined;
  return payload === undefined ? textOf(action) : `${payload.title} ${payload.body ?? ''}`;
}

/** Describes a difference in one sentence. */
export function describeDifference(
  { failing, passing }: Difference,
  machine: string,
  endNs: number,
): StructuredMessage {
  const phrase = (action: Action): string =>
    abridge(action.kind === 'message' ? textOf(action) : action.label.message, phraseMax);
  if (failing === undefined)
    return msg('explain/only-passing', '{machine} does not reach this step of the passing run: {passing}', {
      machine,
      passing: phrase(passing as Action),
    });
  if (passing !== undefined && isEndOfProcess(failing) && passing.kind !== 'process')
    return msg('explain/interrupted', '{machine} ends before this step of the passing run: {passing}', {
      machine,
      passing: phrase(passing),
    });
  if (passing === undefined)
    return msg('explain/only-failing', '{machine} takes a step that the passing run lacks: {failing}', {
      machine,
      failing: phrase(failing),
    });
  // A call that got no connection has only the caller's description, which cannot be compared.
  if (failing.kind === 'message' && failing.request.payload === undefined && passing.kind === 'message')
    return msg('explain/unsent', '{machine} gets no connection for: {failing}', {
      machine,
      failing: phrase(failing),
    });
  if (identityOf(failing) !== identityOf(passing)) {
    const phrases = [phrase(failing), phrase(passing)];
    const [ours = '', theirs = ''] =
      phrases[0] === phrases[1] ? abridgeApart([fullTextOf(failing), fullTextOf(passing)]) : phrases;
    return msg('explain/other-action', 'the next step of {machine} is "{failing}" instead of "{passing}"', {
      machine,
      failing: ours,
      passing: theirs,
    });
  }
  const outcome = (action: Action) =>
    outcomeInTime(action, endNs) === ''
      ? msg('explain/no-response', 'no response in time')
      : // A response that is a string has its quotes already.
        `"${abridge(outcomeOf(action).replace(/^"(.*)"$/, '$1'), phraseMax)}"`;
  return msg('explain/other-outcome', 'for "{call}", {machine} gets {failing} instead of {passing}', {
    call: phrase(failing),
    machine,
    failing: outcome(failing),
    passing: outcome(passing),
  });
}

/**
 * Returns the passing run's actions to show. Up to the first difference, and for what a fault hit, these are
 * the same occurrences of the same actions. Evidence that has no such counterpart gets the next action of its
 * kind, such as the next line of the same topic, with its cause.
 */
export function counterparts(
  { actions, evidence }: Selection,
  failing: RunActions,
  passing: RunActions,
  difference: Difference | undefined,
): Action[] {
  const [ours, theirs] = [groupBy(failing.all, identityOf), groupBy(passing.all, identityOf)];
  const found = new Set(difference?.passing && [difference.passing]);
  const sameUntilNs = (difference?.failing ?? difference?.passing)?.atNs ?? Infinity;
  let lastOrder = -1;
  for (const action of actions) {
    if (action.atNs > sameUntilNs && !evidence.has(action) && !isHit(action)) continue;
    const same = theirs.get(identityOf(action))?.[ours.get(identityOf(action))?.indexOf(action) ?? -1];
    const shape = withoutNumbers(textOf(action));
    const similar =
      same === undefined && evidence.has(action)
        ? passing.all.find(
            (each) =>
              each.order > lastOrder && each.atNs >= sameUntilNs && withoutNumbers(textOf(each)) === shape,
          )
        : undefined;
    const cause = similar && passing.parentOf(similar);
    for (const each of [same, cause?.kind === 'message' ? cause : undefined, similar])
      if (each !== undefined) found.add(each);
    lastOrder = Math.max(lastOrder, (same ?? similar)?.order ?? -1);
  }
  return [...found];
}

/** The two runs show different transactions, so the names of those must not count. */
function plainLabel({ label }: Step): string {
  return label.messageId === 'explain/in-transaction'
    ? renderField('step', label.fields['step'] ?? '')
    : label.message;
}

function keyOfStep({ step, action }: PlacedStep): string {
  if (action?.kind === 'file') return identityOf(action);
  if (step.kind === 'log') return withoutNumbers(step.label.message);
  const place = step.kind === 'message' ? `${step.from} ${step.to}` : 'column' in step ? step.column : '';
  return `${step.kind} ${place} ${plainLabel(step)}`;
}

function outcomeOfStep(step: Step): string {
  const { fate, reply } = step.kind === 'message' ? step : { fate: undefined, reply: undefined };
  return [
    'column' in step && step.column,
    plainLabel(step),
    fate?.status,
    fate?.note?.messageId,
    reply?.label.message,
    reply?.fate.status,
  ].join(' ');
}

/**
 * Aligns two lists of steps by their longest common subsequence. Unmatched steps keep their order in time.
 */
export function align(failing: readonly PlacedStep[], passing: readonly PlacedStep[]): AlignedRow[] {
  const [a, b] = [failing.map(keyOfStep), passing.map(keyOfStep)];
  const common = Array.from({ length: a.length + 1 }, () => new Int32Array(b.length + 1));
  const at = (i: number, j: number): number => common[i]?.[j] ?? 0;
  for (let i = a.length - 1; i >= 0; i--)
    for (let j = b.length - 1; j >= 0; j--)
      (common[i] as Int32Array)[j] =
        a[i] === b[j] ? at(i + 1, j + 1) + 1 : Math.max(at(i + 1, j), at(i, j + 1));
  const rows: AlignedRow[] = [];
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    const [ours, theirs] = [failing[i]?.step, passing[j]?.step];
    if (ours !== undefined && theirs !== undefined && a[i] === b[j])
      rows.push({ failing: i++, passing: j++, isSame: outcomeOfStep(ours) === outcomeOfStep(theirs) });
    else if (
      theirs === undefined ||
      (ours !== undefined && (at(i + 1, j) - at(i, j + 1) || theirs.atNs - ours.atNs + 0.5) > 0)
    )
      rows.push({ failing: i++, isSame: false });
    else rows.push({ passing: j++, isSame: false });
  }
  return rows;
}
