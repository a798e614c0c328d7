/** The sentence with which a passing run opens, in the terminal and in the viewer. */
import { grouped } from '../../base/format_values.ts';
import { isMachine } from '../../base/lane.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { formatShortTime } from '../../faults/schedule.ts';
import type { RunInfo } from '../run_info.ts';
import type { CheckResult } from '../violation.ts';
import type { ServiceProfile } from './service_profile.ts';

/**
 * Adds to a check of linearizability the operations that it has not covered, such as `3 serializable reads`.
 */
export function withUnchecked<Check extends Pick<CheckResult, 'detail'>>(
  check: Check,
  unchecked: StructuredMessage,
): Check {
  const detail = msg('held/apart-from', '{checked} apart from {unchecked}', {
    checked: check.detail ?? '',
    unchecked,
  });
  return { ...check, detail };
}

/** States what a run's passed checks show. It claims linearizability only if that held on some operation. */
export function describeHeld(
  { verdict: { checks }, linearizations, lanes, summary }: RunInfo,
  profiles: readonly ServiceProfile[],
): StructuredMessage {
  const passed = checks.filter(({ status }) => status === 'passed').length;
  const histories = checks.filter(({ id }) => id === 'history/linearizability');
  const isLinearizable =
    histories.length > 0 &&
    histories.every(({ status }) => status === 'passed') &&
    linearizations.some(({ operations }) => operations.length > 0) &&
    // A restore loses writes, so only the parts before and after it were checked.
    summary.restores === undefined;
  if (!isLinearizable) {
    const time = formatShortTime(summary.virtualNs);
    return passed === 1
      ? msg('held/one', '1 check held for {time}', { time })
      : msg('held/checks', '{count} checks held for {time}', { count: grouped(passed), time });
  }
  // A program in front of a store has a check of its own only if the scenario has a `model`.
  const services = new Set(lanes.filter(isMachine).map(({ service }) => service));
  const isOfOneService = histories.length === 1 && services.size > 1;
  const [whole = msg('held/history', 'the history is linearizable')] = isOfOneService
    ? profiles.flatMap((each) => each.describeLinearizable?.(summary) ?? [])
    : [];
  // The scenario's model comes last, and gets the operations that the store's own checker leaves out.
  const unchecked = histories.at(-1)?.detail?.fields?.['unchecked'];
  const claim =
    unchecked === undefined
      ? whole
      : msg('held/apart-from', '{checked} apart from {unchecked}', { checked: whole, unchecked });
  const count = passed - histories.length;
  return count === 1
    ? msg('held/one-other', '{claim}, and 1 other check held', { claim })
    : msg('held/others', '{claim}, and {count} other checks held', { claim, count });
}
