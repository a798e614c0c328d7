/** States what an explanation's control run has shown, for the terminal and the viewer. */
import { msg, type StructuredMessage } from '../../base/message.ts';
import { formatShortTime } from '../../faults/schedule.ts';
import type { Explanation } from '../explanation.ts';

/** Returns the one sentence about the control run, or undefined if nothing was learned. */
export function describeControl(explanation: Explanation): StructuredMessage | undefined {
  const { passing, withoutFaults, faults } = explanation;
  if (withoutFaults === 'fails') return msg('control/fails', 'It also fails without any fault.');
  if (explanation.mayBeShift)
    return msg(
      'control/timing',
      'It depends on timing: a slight change of the latencies avoids it, so no replay shows which fault it needs.',
    );
  if (withoutFaults === 'passes') return msg('control/passes', 'It passes without faults.');
  const fault = faults[passing?.withoutFault ?? -1];
  if (fault === undefined) return undefined;
  if (faults.length === 1) return msg('control/only-fault', 'It passes without that fault.');
  // A fault that arms a failpoint is shown when that fires.
  const { atNs } =
    explanation.steps.find((step) => step.kind === 'fault' && faults[step.fault] === fault) ?? fault;
  const time = formatShortTime(atNs);
  if (faults.filter((other) => formatShortTime(other.atNs) === time).length > 1)
    return msg('control/named-fault', 'It passes without the {kind} fault at {time}.', {
      kind: fault.kind,
      time,
    });
  return msg('control/one-fault', 'It passes without the fault at {time}.', { time });
}
