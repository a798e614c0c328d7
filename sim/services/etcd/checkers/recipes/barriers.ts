/**
 * Barriers: nobody passes before all have come (etcd: recipe.DoubleBarrier), and nobody passes a gate that is closed (recipe.Barrier).
 *
 *     barrier for 3   client 1 comes |------|  passes      <- broken if only two had come by then
 *                     client 2 comes     |------------
 */
import { compareNumbers } from '../../../../../core/base/bytes.ts';
import {
  foundIn,
  judged,
  maybeNs,
  ofType,
  onlyTypes,
  type RecipeForm,
  type RecipeViolation,
  span,
  type Span,
} from '../../../../checkers/objects/recipe_form.ts';
import { msg } from '../../../../base/message.ts';

const barrierForm: RecipeForm = {
  recipe: 'barrier',
  id: 'recipe/barrier',
  guarantee:
    'Nobody passes a round before so many different participants have come, and nobody a gate that is closed.',
  head: ['count'],
  read: (head, lines) => {
    const count = head.integer('count');
    if (count < 1) head.fail('count', 'at least 1');
    onlyTypes(lines, ['pass', 'close', 'cross']);
    const passages = ofType(lines, 'pass', (fields): Passage => {
      fields.refuseOthers(['type', 'round', 'participant', 'call', 'return']);
      return { round: fields.text('round'), participant: fields.text('participant'), ...span(fields) };
    });
    const closures = ofType(lines, 'close', (fields): Closure => {
      fields.refuseOthers(['type', 'gate', 'call', 'return', 'released']);
      return { gate: fields.text('gate'), ...span(fields), releasedNs: maybeNs(fields, 'released') };
    });
    const crossings = ofType(lines, 'cross', (fields): Crossing => {
      fields.refuseOthers(['type', 'gate', 'participant', 'call', 'return']);
      return { gate: fields.text('gate'), participant: fields.text('participant'), ...span(fields) };
    });
    return {
      operations: lines.length,
      judge: () =>
        judged([
          ...foundIn(checkBarrier(passages.items, count), passages),
          ...foundIn(checkGate(closures.items, crossings.items), crossings),
        ]),
    };
  },
};

export const barrierRecipes: readonly RecipeForm[] = [barrierForm];

/** Somebody came to a barrier (the call) and was let through (the return). */
export interface Passage extends Span {
  /** One barrier, used once. */
  readonly round: string;
  readonly participant: string;
}

/** Nobody passes before `count` different participants have come. */
export function checkBarrier(passages: readonly Passage[], count: number): RecipeViolation<'all came'>[] {
  const arrivals = new Map<string, Map<string, number>>();
  for (const { round, participant, callNs } of passages) {
    let came = arrivals.get(round);
    if (came === undefined) arrivals.set(round, (came = new Map()));
    came.set(participant, Math.min(callNs, came.get(participant) ?? Infinity));
  }
  return passages.flatMap(({ round, participant, returnNs }, at) => {
    if (returnNs === null) return [];
    const came = [...(arrivals.get(round)?.values() ?? [])].sort(compareNumbers);
    if ((came[count - 1] ?? Infinity) <= returnNs) return [];
    const present = came.filter((ns) => ns <= returnNs).length;
    const summary = msg(
      'recipe/barrier-passed-early',
      '{participant} passed {round} when {present} of {count} had come',
      { participant, round, present, count },
    );
    return [{ rule: 'all came', ...summary, involved: [at] }];
  });
}

/** Somebody closed a gate (call to return) and opened it again, beginning at `releasedNs`; null: never. */
export interface Closure extends Span {
  readonly gate: string;
  readonly releasedNs: number | null;
}

export interface Crossing extends Span {
  readonly gate: string;
  readonly participant: string;
}

/** Nobody who comes to a gate while it is closed passes before somebody begins to open it. */
export function checkGate(
  closures: readonly Closure[],
  crossings: readonly Crossing[],
): RecipeViolation<'closed'>[] {
  return crossings.flatMap((crossing, at) => {
    const { gate, participant, callNs, returnNs } = crossing;
    const shut = closures.find(
      (closure) =>
        closure.gate === gate &&
        closure.returnNs !== null &&
        closure.returnNs < callNs &&
        returnNs !== null &&
        returnNs < (closure.releasedNs ?? Infinity),
    );
    if (shut === undefined) return [];
    const summary = msg(
      'recipe/closed-gate-passed',
      '{participant} came to {gate} and passed while it was closed',
      { participant, gate },
    );
    return [{ rule: 'closed', ...summary, involved: [at] }];
  });
}
