import type { RunFile } from '../../trace/codec.ts';
import { verdictNameOf } from '../../trace/run_info.ts';
import { withVacuityCheck } from './verdict.ts';

/**
 * Gives a replay's verdict the two adjustments that the recorded verdict may have had after its run:
 *
 * - If the recorded run was inconclusive, the vacuity check is applied, so that the replay does not pass.
 * - The recorded run's first violation is moved to the front, because the recorded explanation is about it.
 */
export function asRecorded(recorded: RunFile, replayed: RunFile): RunFile {
  if (verdictNameOf(recorded.info.verdict) === 'inconclusive') return withVacuityCheck(replayed);
  const [first] = recorded.info.verdict.violations;
  const { verdict } = replayed.info;
  const same = verdict.violations.find(({ id, atNs }) => id === first?.id && atNs === first.atNs);
  if (same === undefined) return replayed;
  const violations = [same, ...verdict.violations.filter((each) => each !== same)];
  return { ...replayed, info: { ...replayed.info, verdict: { ...verdict, violations } } };
}
