/**
 * Tells a rejection that is a bug from one that is an answer. A correct service may reject more after the
 * faults, for good: a key whose write was lost stays absent, and a queue may now run empty. A short baseline
 * may also have missed a rare rejection. So a rejection is unexplained only if both of these hold:
 *
 * - The same read has succeeded since the healing, and the workload has only read since then.
 * - A much longer baseline has no rejection of that kind of operation.
 */
import { dataText } from '../../checkers/linearizability/model.ts';
import type { Attempt } from '../workload/attempt.ts';
import type { ScriptClients } from '../workload/clients.ts';

/** Returns the duration of the longer baseline. It is four default deadlines of a short run, at least. */
export function longBaselineMs(durationMs: number): number {
  return Math.max(120_000, 4 * durationMs);
}

/** Only HTTP says which operations change nothing. */
function isRead({ input }: Attempt): boolean {
  const { method } = Object(input) as { method?: unknown };
  return method === 'GET' || method === 'HEAD';
}

/** Whether a rejection that has just ended repeats a read that succeeded after `sinceNs` and every write. */
export function contradictsEarlierRead(
  rejected: Attempt,
  { ended, pending }: ScriptClients,
  sinceNs: number,
): boolean {
  if (![rejected, ...pending].every(isRead)) return false;
  const fromNs = Math.max(sinceNs, ended.findLast((each) => !isRead(each))?.endNs ?? 0);
  const request = dataText(rejected.input);
  return ended.some(
    (each) =>
      each.startNs >= fromNs &&
      each.endNs <= rejected.startNs &&
      each.disposition === 'succeeded' &&
      dataText(each.input) === request,
  );
}
