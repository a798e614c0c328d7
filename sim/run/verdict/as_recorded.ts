import type { RunFile } from '../../trace/codec.ts';
import { verdictNameOf } from '../../trace/run_info.ts';
import { withVacuityCheck } from './verdict.ts';

/**
 * Returns `replayed`, with its verdict in the form of the recorded one. If that was inconclusive, it applies
 * `withVacuityCheck`, so that the replay does not pass instead. If that leads with the violation that a
 * shrink has kept, so does the result, because the recorded explanation is about that violation.
 */
export function asRecorded(recorded: RunFile, replayed: RunFile): RunFile {
  if (verdictNameOf(recorded.info.verdict) === 'inconclusive') return withVacuityCheck(replayed);
  const [first] = recorded.info.verdict.violations;
  const { verdict } = replayed.info;
  const same = verdict.violations.find(({ id, atNs }) => id === first?.id && atNs === first.atNs);
  if (same === undefined) return replayed;
  const violations = [...new Set([same, ...verdict.violations])];
  return { ...replayed, info: { ...replayed.info, verdict: { ...verdict, violations } } };
}
