import type { RunFile } from '../../trace/codec.ts';
import { verdictNameOf } from '../../trace/run_info.ts';
import { withVacuityCheck } from './verdict.ts';

/** Gives a replay the vacuity check if that may have made the recorded run inconclusive. */
export function asRecorded(recorded: RunFile, replayed: RunFile): RunFile {
  return verdictNameOf(recorded.info.verdict) === 'inconclusive' ? withVacuityCheck(replayed) : replayed;
}
