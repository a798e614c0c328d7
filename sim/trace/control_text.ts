/** States what an explanation's control runs have shown, for the terminal and the viewer. */
import { msg, type StructuredMessage } from '../base/message.ts';
import { formatShortTime } from '../faults/schedule.ts';
import type { Explanation } from './explanation.ts';

const timingsToBlame = 3;

/** Returns the sentence about the control runs, or undefined if there is nothing to state. */
export function describeControl({ control, faults }: Explanation): StructuredMessage | undefined {
  if (control === undefined) return undefined;
  const { tried, passed, failing } = control;
  const fault = faults[control.withoutFault ?? -1];
  if (failing !== undefined) {
    let needless = msg('control/no-scheduled-fault', 'No fault before the recovery phase is needed');
    if (!failing.isAfterFault) needless = msg('control/no-fault', 'No fault is needed');
    else if (fault !== undefined)
      needless = msg('control/not-this-fault', 'The fault at {time} is not needed', {
        time: formatShortTime(fault.atNs),
      });
    return msg(
      'control/fails',
      "{needless}: the same workload has this failure without it, in 1 timing of {tried} tried. To reproduce that, pass this run's trace to `npx detcd replay --control`.",
      { needless, tried },
    );
  }
  if (tried === 0)
    return (
      fault && msg('control/untried', 'No other timing was tried, so the failure may not need that fault.')
    );
  let rest: StructuredMessage | string = '';
  if (passed < tried) rest = msg('control/rest', ' The rest failed in another way or had no verdict.');
  else if (passed < timingsToBlame)
    rest = msg('control/too-few', ' That is too few to tell whether the failure needs a fault.');
  const fields = { passed, tried, rest };
  return fault === undefined
    ? msg(
        'control/passes',
        'Without these faults, it passes in {passed} of {tried} timings tried.{rest}',
        fields,
      )
    : msg(
        'control/also-passes',
        'Without that fault, it passes in {passed} of {tried} other timings tried.{rest}',
        fields,
      );
}
