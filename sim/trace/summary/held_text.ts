/** The sentence with which a passing run opens, in the terminal and in the viewer. */
import { grouped } from '../../base/format_values.ts';
import { isMachine } from '../../base/lane.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { formatShortTime } from '../../faults/schedule.ts';
import type { RunInfo } from '../run_info.ts';
import type { CheckResult } from '../violation.ts';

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
export function describeHeld({
  verdict: { checks },
  linearizations,
  lanes,
  summary,
}: RunInfo): StructuredMessage {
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
  // A program in front of etcd has a check of its own only if the scenario has a `model`.
  const services = new Set(lanes.filter(isMachine).map(({ service }) => service));
  const isOnlyEtcds = histories.length === 1 && summary.revision > 0 && services.size > 1;
  const whole = isOnlyEtcds
    ? msg('held/etcd-history', "etcd's history is linearizable")
    : msg('held/history', 'the history is linearizable');
  // The scenario's model comes last, and gets the operations that etcd's own checker leaves out.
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
