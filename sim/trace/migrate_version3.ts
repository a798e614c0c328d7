/**
 * Migrates the run info of a version 3 trace. Its events have today's form.
 *
 * Version 3 stored its figures, but not their `MeasurementInputs`. The stored figures bound those inputs, so
 * they are read once here and then dropped. Early files of that version also have fields that later ones
 * lack, such as an explanation's `control`.
 */
import * as z from 'zod';
import { nsPerMs } from '../../core/limits.ts';
import { arrayOf } from '../base/input.ts';
import { type StructuredMessage, verbatim } from '../base/message.ts';
import { faultsEndNsOf, isAnnotation } from '../faults/schedule.ts';
import { isSuiteRun } from './activity.ts';
import {
  findOutages,
  finiteOf,
  longestLatencyNs,
  measureOperations,
  readServiceEvents,
  seriesOf,
  type ServiceEvents,
  stallFactor,
  type TraceEvents,
  workloadEventsOf,
} from './availability.ts';
import { ownBuildName } from './fingerprint.ts';
import { Kind } from './kinds.ts';
import { type EarlyActivity, earlyActivitySchema, migrateActivity } from './migrate_activity.ts';
import type { MeasurementInputs, Outage, RunInfo } from './run_info.ts';
import { checkRunInfo, messageSchema, parseRunInfo } from './run_info_schema.ts';
import { hintDetail, type Violation } from './violation.ts';

/** The time for which the fault phase went on after a violation. */
const violationGraceNs = 3000 * nsPerMs;
/** The default metrics of early files that a `Measurement` lacks. */
const retiredMetrics = ['openOutageMs', 'recoveryMs'];

const count = z.int().min(0);
const object = z.looseObject({});

/** The fields that this migration reads. `parseRunInfo` validates the others. */
const version3 = z.looseObject({
  faultSchedule: arrayOf(z.looseObject({ kind: z.string() })),
  verdict: z.looseObject({ damage: z.looseObject({ expected: arrayOf(object).optional() }).optional() }),
  summary: z.looseObject({
    service: z.object({ attempts: count }).optional(),
    outages: arrayOf(z.object({ startNs: count, endNs: count })).optional(),
  }),
  activity: earlyActivitySchema.optional(),
  explanation: z
    .looseObject({
      diagnosis: z.object({ findings: arrayOf(z.object({ label: messageSchema })) }).optional(),
      window: z.object({ label: messageSchema }).optional(),
      control: z
        .object({
          withoutFault: count.optional(),
          tried: count,
          passed: count,
          failing: z.object({ isAfterFault: z.boolean() }).optional(),
        })
        .optional(),
    })
    .optional(),
});

/** A value that matches `version3`. */
interface Version3 {
  readonly faultSchedule: readonly { readonly kind: string }[];
  readonly verdict: { readonly damage?: { readonly expected?: readonly object[] } };
  readonly summary: {
    readonly service?: { readonly attempts: number };
    readonly outages?: readonly Pick<Outage, 'startNs' | 'endNs'>[];
  };
  readonly activity?: EarlyActivity;
  readonly explanation?: {
    readonly diagnosis?: { readonly findings: readonly { readonly label: StructuredMessage }[] };
    readonly window?: { readonly label: StructuredMessage };
    readonly control?: ControlRuns;
  };
}

/** Replays with fewer faults, each in another timing. Without `withoutFault`, they lack all faults. */
interface ControlRuns {
  readonly withoutFault?: number;
  readonly tried: number;
  readonly passed: number;
  readonly failing?: { readonly isAfterFault: boolean };
}

/**
 * Validates the run info of a version 3 trace. Returns a function that gives today's run info for the trace's
 * events. Throws TraceFormatError.
 */
export function migrateVersion3(value: unknown): (trace: TraceEvents) => RunInfo {
  checkRunInfo(version3, value);
  const old = value as Version3;
  const info = withFindings(parseRunInfo(withRenamedFields(old)), old);
  // Every build that wrote this version is another build, but a built-in scenario had no fingerprint.
  const fingerprint = { [ownBuildName]: 'unrecorded', ...info.fingerprint };
  return (trace) => {
    const measurement = measurementOf(info, old, trace);
    const { metrics, ...totals } = info.summary;
    const summary = measurement?.hasDefaultMetrics ? totals : { ...totals, ...(metrics && { metrics }) };
    return { ...info, summary, fingerprint, ...(measurement && { measurement }) };
  };
}

function withRenamedFields(old: Version3): unknown {
  const { verdict, activity, explanation } = old;
  const { expected, ...damage } = verdict.damage ?? {};
  const { control, diagnosis: _diagnosis, window: _window, ...otherExplanation } = explanation ?? {};
  const withoutFaults = control && resultWithoutFaults(control);
  return {
    ...old,
    // This setting only lifted the limits on disk faults.
    faultSchedule: old.faultSchedule.filter(({ kind }) => kind !== 'atlas'),
    verdict: { ...verdict, ...(expected && { damage: { ...damage, effects: expected } }) },
    ...(activity && { activity: migrateActivity(activity) }),
    ...(explanation && { explanation: { ...otherExplanation, ...(withoutFaults && { withoutFaults }) } }),
  };
}

function resultWithoutFaults(control: ControlRuns): 'passes' | 'fails' | undefined {
  const { withoutFault, tried, passed, failing } = control;
  if (failing !== undefined) return failing.isAfterFault ? undefined : 'fails';
  return withoutFault === undefined && tried > 0 && passed === tried ? 'passes' : undefined;
}

/** Puts the explained violation first, and gives it the explanation's findings as hints. */
function withFindings(info: RunInfo, old: Version3): RunInfo {
  const { explanation, verdict } = info;
  if (explanation === undefined) return info;
  const { diagnosis, window, control } = old.explanation ?? {};
  const findings = [
    ...(diagnosis?.findings ?? []).map(({ label }) => label),
    ...(window === undefined ? [] : [window.label]),
    ...(control?.failing?.isAfterFault === true
      ? [verbatim('With another timing, the same workload has this failure with fewer faults.')]
      : []),
  ];
  const withHints = (violation: Violation): Violation => ({
    ...violation,
    details: [
      ...violation.details.map((each) => (String(each.role) === 'crashKind' ? hintDetail(each) : each)),
      ...findings.map(hintDetail),
    ],
  });
  const { id, atNs } = explanation.violation;
  const failure = verdict.violations.find((each) => each.id === id && each.atNs === atNs);
  const others = verdict.violations.filter((each) => each !== failure);
  return {
    ...info,
    verdict: { ...verdict, violations: failure === undefined ? others : [withHints(failure), ...others] },
    explanation: { ...explanation, violation: withHints(explanation.violation) },
  };
}

/** Returns undefined for a run that has never been measured, such as a recorded history. */
function measurementOf(info: RunInfo, old: Version3, trace: TraceEvents): MeasurementInputs | undefined {
  const { service, outages } = old.summary;
  if (service === undefined && outages === undefined && info.activity === undefined) return undefined;
  const faultsEndNs = faultsEndOf(info, trace);
  const events = readServiceEvents(trace, info.lanes, faultsEndNs);
  const operations = events.attempts.filter(({ isOfWorkload }) => isOfWorkload);
  // The setup's operations and the final reads are among the unscripted ones.
  const unscripted = new Set(info.unscriptedOperations);
  const scripted = operations.filter(({ event }) => !unscripted.has(trace.arg(event, 0)));
  const firstNs = scripted[0]?.startNs;
  const setupEndNs = operations.findLast(({ endNs }) => endNs <= (firstNs ?? 0))?.endNs ?? 0;
  // `bootMs` is rounded up, and absent if the run did not wait for its machines to become ready.
  const readyNs = info.bootMs === undefined ? setupEndNs : info.bootMs * nsPerMs;
  const fromNs = Math.max(0, Math.min(readyNs, firstNs ?? Infinity));
  const workloadUntil = (toNs: number): ServiceEvents => workloadEventsOf(events, { fromNs, toNs });
  let toNs: number;
  if (service === undefined || isSuiteRun(info.activity)) toNs = fromNs;
  else if (outages !== undefined) {
    // The stored number of operations says between which two returns the measurement ended.
    const returnsNs = operations
      .filter(({ startNs, result }) => startNs >= fromNs && result !== 'none')
      .map(({ endNs }) => endNs)
      .sort((a, b) => a - b);
    const earliestNs = Math.max(returnsNs[service.attempts - 1] ?? fromNs, outages.at(-1)?.endNs ?? 0);
    toNs = Math.max(earliestNs, Math.min(faultsEndNs, (returnsNs[service.attempts] ?? Infinity) - 1));
  } else {
    // Early files count the operations of the whole run. Their measurement ended with the faults, unless the
    // workload went on, which the stored latencies show. A fault of the recovery phase ended it too.
    const workloadEndNs = Math.min(
      scripted.reduce((last, { endNs }) => Math.max(last, endNs), faultsEndNs),
      info.faultSchedule.find(({ inRecovery }) => inRecovery)?.atNs ?? Infinity,
    );
    const hasLatencies = info.summary.metrics?.['maxMs'] !== undefined;
    toNs = hasLatencies && hasLatenciesOf(workloadUntil(workloadEndNs), info) ? workloadEndNs : faultsEndNs;
  }
  const usualNs = usualLatencyNs(info, workloadUntil(toNs), outages);
  return {
    fromNs,
    toNs,
    faultsEndNs,
    ...(usualNs !== undefined && { usualNs }),
    ...(hasMetricsOf(workloadUntil(toNs), info) && { hasDefaultMetrics: true }),
  };
}

/** A violation may have ended the phase early. Then faults were healed at that time, or the run is short. */
function faultsEndOf(info: RunInfo, { length, kinds, timesNs }: TraceEvents): number {
  const { bootMs = 0, options, faultSchedule, verdict, summary } = info;
  const plannedNs = faultsEndNsOf(bootMs + options.durationMs, faultSchedule);
  const earlyNs = verdict.violations
    .map(({ atNs }) => Math.max(0, atNs) + violationGraceNs)
    .filter((ns) => ns < plannedNs);
  const [firstNs] = earlyNs;
  if (firstNs === undefined) return plannedNs;
  for (let event = 0; event < length; event++)
    if (kinds[event] === Kind.fault && earlyNs.includes(timesNs[event] as number))
      return timesNs[event] as number;
  return summary.virtualNs < plannedNs ? firstNs : plannedNs;
}

/** The baseline's latency was not stored. It is at least so long that no other wait is an outage. */
function usualLatencyNs(
  { faultSchedule }: RunInfo,
  workload: ServiceEvents,
  outages: Version3['summary']['outages'],
): number | undefined {
  if (faultSchedule.length === 0) return longestLatencyNs(workload.attempts);
  if (outages === undefined) return undefined;
  const waitsNs = findOutages(workload)
    .filter((gap) => !outages.some(({ startNs, endNs }) => startNs < gap.endNs && gap.startNs < endNs))
    .map(({ startNs, endNs }) => endNs - startNs);
  return waitsNs.length === 0 ? undefined : Math.ceil(waitsNs.reduce((a, b) => Math.max(a, b)) / stallFactor);
}

/**
 * Whether the stored metrics are the measurement of this workload. A user's own metrics may have the same
 * names, so the latencies must agree too. A built-in scenario has no fingerprint.
 */
function hasMetricsOf(workload: ServiceEvents, info: RunInfo): boolean {
  const names = Object.keys(info.summary.metrics ?? {}).filter(
    // `workload` has no leader changes.
    (name) => !retiredMetrics.includes(name) && name !== 'leaderChanges',
  );
  const computed = finiteOf(measureOperations(workload, workload.attempts, {}, false).figures);
  if (info.summary.metrics === undefined && info.summary.elections > 0) return false;
  if (names.join() !== Object.keys(computed).join()) return false;
  return info.fingerprint === undefined || hasLatenciesOf(workload, info);
}

function hasLatenciesOf(workload: ServiceEvents, { summary, faultSchedule }: RunInfo): boolean {
  // Early files leave out the startup, which lasted until the first served operation or the first fault.
  const [servedNs = 0] = seriesOf(workload.attempts).servedNs;
  const startsNs = [servedNs, faultSchedule.find((entry) => !isAnnotation(entry))?.atNs ?? 0];
  return [{}, ...startsNs.map((ns) => ({ fromMs: ns / nsPerMs }))].some((filter) => {
    const computed = finiteOf(measureOperations(workload, workload.attempts, filter, false).figures);
    return ['p50Ms', 'p99Ms', 'maxMs'].every((name) => summary.metrics?.[name] === computed[name]);
  });
}
