/**
 * Checks barriers. No participant passes before all have arrived (etcd's recipe.DoubleBarrier), or while the
 * gate is closed (recipe.Barrier).
 *
 *     barrier for 3   client 1 arrives |------|  passes      <- violation if only two had arrived by then
 *                     client 2 arrives     |------------
 */
import { compareNumbers } from '../../../../../core/base/bytes.ts';
import type { RecipeViolation, Span } from '../../../../checkers/objects/recipe.ts';
import { msg } from '../../../../base/message.ts';

/** A participant arrives at a barrier (the call) and is let through (the return). */
export interface Passage extends Span {
  /** Identifies the round: one use of the barrier, in which a group of participants wait for each other. */
  readonly round: string;
  readonly participant: string;
}

/** Checks that no participant passes before `count` distinct participants have arrived. */
export function checkBarrier(passages: readonly Passage[], count: number): RecipeViolation<'all came'>[] {
  const arrivals = new Map<string, Map<string, number>>();
  for (const { round, participant, callNs } of passages) {
    const came = arrivals.getOrInsertComputed(round, () => new Map());
    came.set(participant, Math.min(callNs, came.get(participant) ?? Infinity));
  }
  return passages.flatMap(({ round, participant, returnNs }, at) => {
    if (returnNs === null) return [];
    const came = [...(arrivals.get(round)?.values() ?? [])].sort(compareNumbers);
    if ((came[count - 1] ?? Infinity) <= returnNs) return [];
    const present = came.filter((ns) => ns <= returnNs).length;
    const summary = msg(
      'recipe/barrier-passed-early',
      '{participant} passed {round} when only {present} of {count} participants had arrived',
      { participant, round, present, count },
    );
    return [{ rule: 'all came', ...summary, involved: [at] }];
  });
}

/**
 * One closing of a gate. The call and return times are those of the close operation. `releasedNs` is when the
 * client started to reopen the gate, or null if it never did.
 */
export interface Closure extends Span {
  readonly gate: string;
  readonly releasedNs: number | null;
}

export interface Crossing extends Span {
  readonly gate: string;
  readonly participant: string;
}

/** Checks that a participant that arrives at a closed gate does not pass before the gate starts to reopen. */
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
    const summary = msg('recipe/closed-gate-passed', '{participant} passed {gate} while it was closed', {
      participant,
      gate,
    });
    return [{ rule: 'closed', ...summary, involved: [at] }];
  });
}
