/**
 * Reports a replay that was meant to observe a run, and turned out to be another run. Its steps would explain
 * something that did not happen, so the report has none, and says why.
 */
import { msg, type StructuredMessage } from '../base/message.ts';
import type { Replay } from '../search/replays.ts';
import type { RunFile } from '../trace/codec.ts';
import { differentCode } from '../trace/fingerprint.ts';
import { firstDifferentEvent } from '../trace/first_different_event.ts';
import { hintDetail } from '../trace/violation.ts';
import { ranOutOfMemory } from '../trace/run_info.ts';

/** Says how a replay differs from its run. `edited` names the code that has changed between the two. */
export function describeDivergence(
  run: RunFile,
  replay: Replay,
  edited: readonly string[],
): StructuredMessage {
  return msg('explain/diverged', 'The steps and source lines of this run are unknown, because {reason}', {
    reason: edited.length > 0 ? differentCode(edited) : describeReplay(run, replay),
  });
}

function describeReplay(run: RunFile, { file, error, isOutOfMemory }: Replay): StructuredMessage {
  if (isOutOfMemory === true || ranOutOfMemory(run.info))
    return msg('explain/replay-lacks-memory', 'a replay does not fit into the memory.');
  if (error instanceof Error)
    return msg('explain/replay-threw', 'its replay ended with an error: {error}', { error: error.message });
  const { trace } = run;
  const difference =
    file === undefined
      ? msg('explain/replay-abandoned', 'had far more events')
      : msg('explain/replay-differs-at', 'differed from it at {atNs}', {
          atNs: trace.timesNs[Math.min(firstDifferentEvent(run, file), trace.length - 1)] ?? 0,
        });
  return msg(
    'explain/replay-differs',
    'its replay {difference}. Does the scenario keep state in a variable outside its programs? If not, this is a bug in detcd.',
    { difference },
  );
}

/** Returns the run with the divergence as the first detail of its first violation, or else as a warning. */
export function withDivergence(file: RunFile, divergence: StructuredMessage): RunFile {
  const { info } = file;
  const [first, ...others] = info.verdict.violations;
  if (first === undefined)
    return { ...file, info: { ...info, warnings: [...(info.warnings ?? []), divergence] } };
  const violations = [{ ...first, details: [hintDetail(divergence), ...first.details] }, ...others];
  return { ...file, info: { ...info, verdict: { ...info.verdict, violations } } };
}
