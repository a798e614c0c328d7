/** Lists the programs of a run that never stayed up, each with the reason and the fix. */
import { msg, type StructuredMessage } from '../../base/message.ts';
import type { DownProgram } from '../../trace/activity.ts';
import type { ProcessMachine } from '../machines/process_machine.ts';
import type { FailedStart } from '../machines/start_record.ts';
import type { World } from '../world/world.ts';
import type { QuietPeriod } from './fault_counts.ts';

/**
 * Returns the programs that never stayed up, each with one failed start as an example. It prefers a start in
 * a `quiet` period, where no fault can be the cause. That makes the program suspect: broken in any seed.
 */
export function findDownPrograms(
  world: World,
  machines: readonly ProcessMachine[],
  quiet: readonly QuietPeriod[],
): DownProgram[] {
  return machines.flatMap((machine) =>
    machine.downPrograms.flatMap(({ program, failures }) => {
      const withoutFault = failures.findLast(({ startedNs, endedNs }) =>
        quiet.some(({ fromNs, toNs }) => startedNs >= fromNs && endedNs < toNs),
      );
      const failure = withoutFault ?? (failures.at(-1) as FailedStart);
      // Exit code 0 may mean a finished job. Do not report it if a property checks its work through its logs.
      if (failure.code === 0 && wereLogsRead(world, world.nameOf(machine.number))) return [];
      return {
        program,
        hint: describeFailedStart(failure, failures.length),
        isSuspect: withoutFault !== undefined,
      };
    }),
  );
}

/** Whether a property has read a log topic in which the machine with this name has a line. */
function wereLogsRead({ logs }: World, name: string): boolean {
  // The empty topic is a read of the whole log, which shows no interest in this machine.
  const namedTopics = logs.topicsRead.filter(({ topic }) => topic !== '');
  const read = new Set(namedTopics.flatMap(({ topic }) => logs.eventsOf(topic)));
  return logs.lines.some(({ event, machine }) => machine === name && read.has(event));
}

/**
 * Says how a program's start failed, and how to fix that. A start fails in one of three ways: with an error
 * code, with code 0 before any output or I/O, or with code 0 after logging an error. `text` is its last log
 * line, if it has one.
 */
function describeFailedStart(
  { startedNs, endedNs, code, text }: FailedStart,
  exitCount: number,
): StructuredMessage {
  const afterNs = endedNs - startedNs;
  if (code !== 0)
    return msg(
      'programs/keeps-failing',
      'all its exits ({exits}) were failures, such as one with code {code} after {afterNs}: {text}. Fix the program, or its `args`, `env` or `files`. If it is meant to fail, assert on `exits` in `check`',
      { exits: exitCount, code, afterNs, text: text ?? msg('programs/no-output', '(no output)') },
    );
  if (text === undefined)
    return msg(
      'programs/did-nothing',
      'it exited with code 0 at once, without any output or I/O. Check that it calls and awaits its main function. If it is a job that only reads, let it log a line',
    );
  return msg(
    'programs/gave-up',
    'it exited with code 0 after {afterNs}, and its last line was `{text}`. Fix that error. If it is a job that has done its work, read one of its log topics in `check`',
    { afterNs, text },
  );
}
