/**
 * `detcd replay --inspect --at`: hands a replay to a debugger at one step. A call often takes effect after
 * its line has left the stack, so two replays first find out where to stop:
 *
 *     1. with source lines     the step, and the line of the user's code behind it
 *     2. with a breakpoint     how often that line runs before the step
 *     3. the debugger's        waits for the debugger at the last of those hits
 */
import { describeOtherBuild } from '../../sim/load/recorded_run.ts';
import { printError } from '../../core/host/printing.ts';
import { UsageError } from '../../sim/base/usage_error.ts';
import { formatShortTime } from '../../sim/faults/schedule.ts';
import { redacted } from '../../sim/report/explained_run.ts';
import { openRun, type Run, type RunRequest } from '../../sim/run/run.ts';
import { hitCollectors } from '../../sim/runtimes/node/breakpoint/hit_collector.ts';
import { nameProjectFile } from '../../sim/host/project_paths.ts';
import { withDebugger } from '../../sim/runtimes/node/session.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import type { RunMoment } from '../../sim/trace/queries/listings.ts';
import { eventInReplay, matchReplay } from '../../sim/trace/replay_match.ts';
import type { SourceLine } from '../../sim/trace/violation.ts';
import { checkMoments, earliestShownAs } from '../ask/moments.ts';
import { withOutput } from '../../sim/pool/seed_console.ts';

/** An event that a line of a Node program has caused. */
interface ProgramStep {
  readonly event: number;
  readonly atNs: number;
  readonly machine: number;
  readonly source: SourceLine;
}

/** Replays a run, and waits for a debugger at the first step from `at` on. Throws UsageError. */
export function debugAt(request: RunRequest, recorded: RunFile, at: RunMoment): RunFile {
  checkMoments(recorded, { at });
  const step = findStep(request, recorded, at);
  const place = `${step.source.file}:${step.source.line}`;
  let hitsLeft = countHitsBefore(request, step);
  if (hitsLeft === 0) throw new UsageError(`--at: a debugger cannot stop at ${place}. Choose another step.`);
  const machine = recorded.info.lanes[step.machine]?.name;
  printError(`Stopping at ${place} on ${machine}, for its step at ${formatShortTime(step.atNs)}.\n`);
  return withDebugger('lastHit', () => {
    const run = openRun(withOutput(request));
    watchLine(run, step, () => --hitsLeft > 0);
    return run.close();
  });
}

function findStep(request: RunRequest, recorded: RunFile, at: RunMoment): ProgramStep {
  const run = openRun({ ...request, capture: 'sources' });
  const replayed = redacted(request, run.close());
  if (matchReplay(recorded, replayed) === 'diverged')
    throw new UsageError(
      `--at: the run no longer replays. ${describeOtherBuild(recorded.info) ?? '`detcd replay` without flags shows why.'}`,
    );
  const { timesNs, lanes } = replayed.trace;
  const steps = [...(run.world.recorder?.sources ?? [])]
    .map(([event, source]) => ({ event, source, atNs: timesNs[event] ?? 0, machine: lanes[event] ?? 0 }))
    .filter(
      ({ source, machine }) =>
        !source.file.endsWith('.go') && recorded.info.lanes[machine]?.service !== 'callback',
    );
  let step: ProgramStep | undefined;
  if ('event' in at) {
    const first = eventInReplay(recorded.trace, replayed.trace, at.event);
    const later = steps.filter(({ event }) => event >= first);
    step = later.find(({ machine }) => machine === lanes[first]) ?? later[0];
  } else {
    const fromNs = earliestShownAs(at.atNs);
    step = steps.find(({ atNs }) => atNs >= fromNs);
  }
  if (step !== undefined) return step;
  throw new UsageError('--at: no Node program sends, writes or logs from there on. Choose an earlier step.');
}

function countHitsBefore(request: RunRequest, step: ProgramStep): number {
  const run = openRun(request);
  let count = 0;
  watchLine(run, step, () => {
    const isBefore = run.trace.length <= step.event;
    if (isBefore) count++;
    return isBefore;
  });
  run.close();
  return count;
}

/** Calls `onHit` whenever the step's machine is about to run the step's line, until it returns false. */
function watchLine(run: Run, step: ProgramStep, onHit: () => boolean): void {
  const { file, line } = step.source;
  let isActive = true;
  hitCollectors.set(run.world, {
    breakpointFor: (machine) =>
      isActive && machine === step.machine ? { file, line, isActive, isForDebugger: true } : undefined,
    addSources: () => undefined,
    addHit(_machine, { path }) {
      // The breakpoint is also in the files whose paths only end with that name.
      if (nameProjectFile(path).file === file) isActive = onHit();
      return isActive;
    },
  });
}
