/** Finds a counter's read that no subset of its uncertain adds explains. */
import { addTo } from '../../../core/base/maps.ts';
import { type ObjectOperation, timelineOf } from '../history/operation.ts';
import { isOpen } from '../linearizability/model.ts';

export const amountOf = ({ input: { value } }: ObjectOperation): number =>
  typeof value === 'number' ? value : 1;

/** With fewer different amounts, the search tries their sums quickly enough. */
const openAmountsMin = 10;
/** The most 64-bit words of sums that `hasUnreachableRead` computes. */
const sumWordsMax = 1 << 24;

/**
 * Whether no choice among the uncertain adds leads to a read's count, from the initial count or from an
 * earlier read. The search would try 2^n choices, but a bit set holds all their sums.
 */
export function hasUnreachableRead(operations: readonly ObjectOperation[], initial: number): boolean {
  const adds = [...operations.keys()].filter((at) => operations[at]?.input.f === 'add');
  const amounts = operations.map(amountOf);
  if (new Set(operations.filter(isOpen).map(amountOf)).size < openAmountsMin) return false;
  if (!Number.isInteger(initial) || !adds.every((at) => Math.abs(amounts[at] as number) < 2 ** 31))
    return false;
  if (!adds.every((at) => Number.isInteger(amounts[at]))) return false;
  const { events, callRank, returnRank } = timelineOf(operations, isOpen);
  const precedes = (a: number, b: number): boolean => (returnRank[a] as number) < (callRank[b] as number);
  let wordsLeft = sumWordsMax;
  const canChange = (from: number | null, to: number, change: number): boolean => {
    const uncertain = new Map<boolean, number[]>();
    for (const at of adds) {
      if (precedes(to, at) || (from !== null && precedes(at, from))) continue;
      addTo(uncertain, !precedes(at, to) || (from !== null && !precedes(from, at)), amounts[at] as number);
    }
    const sumOf = (all: readonly number[] = []): number => all.reduce((sum, each) => sum + each, 0);
    const choices = uncertain.get(true) ?? [];
    // Leaving out a negative amount adds its size to the lowest sum.
    const wanted = change - sumOf(uncertain.get(false)) - sumOf(choices.filter((each) => each < 0));
    const sizes = choices.map(Math.abs);
    wordsLeft -= adds.length;
    if (wanted < 0 || wanted > sumOf(sizes)) return false;
    wordsLeft -= (sizes.length * sumOf(sizes)) / 64;
    if (wordsLeft < 0) return true;
    return ((sizes.reduce((sums, size) => sums | (sums << BigInt(size)), 1n) >> BigInt(wanted)) & 1n) === 1n;
  };
  let last: { readonly at: number; readonly count: number } | null = null;
  for (const at of events) {
    const { input, outcome } = operations[at] ?? {};
    if (input?.f !== 'read' || outcome?.status !== 'ok' || !Number.isSafeInteger(outcome.output)) continue;
    if (wordsLeft < 0) break;
    const count = outcome.output as number;
    if (!canChange(null, at, count - initial)) return true;
    if (last !== null && precedes(last.at, at) && !canChange(last.at, at, count - last.count)) return true;
    last = { at, count };
  }
  return false;
}
