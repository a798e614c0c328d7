import type { RunFile } from '../../trace/codec.ts';
import { verdictNameOf } from '../../trace/run_info.ts';
import { withVacuityCheck } from './verdict.ts';

/**
 * Makes a replay's verdict match the recorded one, which may have had one of two edits after its run:
 *
 * - A pass that tested nothing was made inconclusive. The replay then gets the same vacuity check.
 * - The shrinker moved the violation that it preserved to the front. The replay's is then moved too.
 */
export function asRecorded(recorded: RunFile, replayed: RunFile): RunFile {
  if (verdictNameOf(recorded.info.verdict) === 'inconclusive') return withVacuityCheck(replayed);
  const [first] = recorded.info.verdict.violations;
  const { verdict } = replayed.info;
  const same = verdict.violations.find(({ id, atNs }) => id === first?.id && atNs === first.atNs);
  // The recorded run passed, or the replay did not reproduce its violation.
  if (same === undefined) return replayed;
  const violations = [same, ...verdict.violations.filter((each) => each !== same)];
  return { ...replayed, info: { ...replayed.info, verdict: { ...verdict, violations } } };
}
