/** Lists a shrunk run's faults and client calls in time order, for `shrink()` and `detcd shrink --json`. */
import { nsPerMs } from '../../../core/limits.ts';
import { timesText } from '../../checkers/linearizability/report.ts';
import { type FaultAction, isAnnotation, formatShortTime } from '../../faults/schedule.ts';
import type { RunFile } from '../../trace/codec.ts';
import { argument, type KindName } from '../../trace/kinds.ts';
import { eventsOfKind } from '../../trace/trace.ts';
import { formatKnobs } from '../../base/format_values.ts';
import type { RunCase } from '../replays.ts';
import type { FaultRegistry } from '../../faults/registry.ts';
import { compareStrings } from '../../../core/base/bytes.ts';
import { describeInvocation, type Invocation } from '../../trace/operation_label.ts';

/** With more calls than this, the description shows only per-client counts. */
const callsShownMax = 12;

/**
 * Returns a line for the input, the knobs, each fault and each client call. Many calls are only counted per
 * client.
 */
export function describeShrunkRun(
  file: RunFile,
  { faultSchedule, knobs }: RunCase,
  registry: FaultRegistry,
): string[] {
  const calls = [...workloadCalls(file), ...watchesOpened(file)];
  const listsCalls = calls.length <= callsShownMax;
  const callLines = listsCalls ? calls.map((call) => ({ atNs: call.atNs, line: formatCallLine(call) })) : [];
  const timed = [...describeFaults(file, faultSchedule, registry), ...callLines].sort(
    (a, b) => a.atNs - b.atNs,
  );
  const knobSettings = formatKnobs(knobs);
  return [
    ...(file.info.input === undefined ? [] : [`input  ${file.info.input}`]),
    ...(knobSettings === '' ? [] : [`throughout  ${knobSettings}`]),
    ...timed.map(({ line }) => line),
    ...(listsCalls ? [] : summarizeByClient(calls)),
  ];
}

/**
 * Describes the scheduled faults. It adds what the recovery phase injected or healed before the violation, if
 * there is one, because that may have contributed to it.
 */
function describeFaults(
  file: RunFile,
  faultSchedule: RunCase['faultSchedule'],
  registry: FaultRegistry,
): { atNs: number; line: string }[] {
  const [violation] = file.info.verdict.violations;
  const ofRecovery = file.info.faultSchedule.filter(
    ({ inRecovery, atNs }) => inRecovery === true && violation !== undefined && atNs < violation.atNs,
  );
  const faults = [...faultSchedule, ...ofRecovery]
    .filter((each) => !isAnnotation(each))
    .map((each) => ({ atNs: each.atNs, line: registry.describeTimed(each, file.info).message }));
  // Without this step, a fault that the schedule never ends would seem to be active during the violation.
  const healedNs = healingTimeNs(file);
  if (healedNs !== null && violation !== undefined && healedNs <= violation.atNs)
    faults.push({ atNs: healedNs, line: `at ${formatShortTime(healedNs)}  all faults are healed` });
  return faults;
}

/**
 * Returns when the recovery phase healed the last fault, or null if no fault was active by then. Its repairs
 * are the fault events that are in the trace but not in the fault schedule.
 */
function healingTimeNs({ trace, info }: RunFile): number | null {
  const scheduled = new Set(info.faultSchedule.map(({ atNs, kind }) => `${atNs} ${kind}`));
  const unscheduled = [...eventsOfKind(trace, 'fault')]
    .map((event) => ({
      atNs: trace.timesNs[event] as number,
      kind: (JSON.parse(trace.text(event, argument('fault', 'text'))) as FaultAction).kind,
    }))
    .filter(({ atNs, kind }) => !scheduled.has(`${atNs} ${kind}`));
  return unscheduled.at(-1)?.atNs ?? null;
}

interface WorkloadCall {
  readonly atNs: number;
  readonly client: string;
  readonly kind: string;
  readonly description: string;
}

function formatCallLine({ atNs, client, description }: WorkloadCall): string {
  return `at ${formatShortTime(atNs)}  ${client}: ${description}`;
}

/** The fields in which a workload's own request may name its kind. `f` is Jepsen's. */
const fieldsThatNameRequest = ['f', 'op', 'type', 'kind'];

/** Returns the name under which a call is counted, such as `put`, or `request` if it has no name. */
function kindOf({ kind, description = '' }: Invocation): string {
  // Some calls are recorded with only a description, which then serves as the name.
  if (kind === undefined) return description;
  if (kind !== 'other') return kind;
  // The kind `other` is a workload's own request, described as JSON, such as `{"op":"enqueue"}`.
  try {
    const request = JSON.parse(description) as Readonly<Record<string, unknown>> | null;
    const names = fieldsThatNameRequest.map((field) => request?.[field]);
    return names.find((name) => typeof name === 'string') ?? 'request';
  } catch {
    // It has a value that JSON lacks, such as a Set.
    return 'request';
  }
}

/** Summarizes calls per client: `throughout  c2: put 20 times, watch 3 times`. */
function summarizeByClient(calls: readonly WorkloadCall[]): string[] {
  const byClient = [...Map.groupBy(calls, ({ client }) => client)].sort(([a], [b]) => compareStrings(a, b));
  return byClient.map(([client, ownCalls]) => {
    const byKind = [...Map.groupBy(ownCalls, ({ kind }) => kind).values()].sort(
      (a, b) => b.length - a.length,
    );
    const counts = byKind.map((group) => `${group[0].kind} ${timesText(group.length)}`);
    return `throughout  ${client}: ${counts.join(', ')}`;
  });
}

/** Returns the clients' calls, without the probes of the recovery phase. */
export function workloadCalls(file: RunFile): readonly WorkloadCall[] {
  const calls: WorkloadCall[] = [];
  for (const { atNs, client, json } of clientEvents(file, 'invoke')) {
    const invocation = JSON.parse(json) as Invocation;
    if (invocation.isProbe === true) continue;
    calls.push({ atNs, client, kind: kindOf(invocation), description: describeInvocation(invocation) });
  }
  return calls;
}

/**
 * Returns a call for each watch that a client opened within the run's planned duration. The cutoff keeps the
 * recovery phase's watches out. It is approximate: if a long outage has extended the fault phase, the watches
 * of that extension are omitted too.
 */
function watchesOpened(file: RunFile): readonly WorkloadCall[] {
  const plannedEndNs = ((file.info.bootMs ?? 0) + file.info.options.durationMs) * nsPerMs;
  const watches: WorkloadCall[] = [];
  for (const { atNs, client, json } of clientEvents(file, 'watched')) {
    const { kind, key, rangeEnd, startRevision } = JSON.parse(json) as WatchText;
    if (kind !== 'opened' || atNs > plannedEndNs) continue;
    const range = rangeEnd === undefined ? '' : `..${rangeEnd}`;
    const from = startRevision === undefined ? '' : ` from revision ${startRevision} on`;
    watches.push({ atNs, client, kind: 'watch', description: `watch ${key ?? ''}${range}${from}` });
  }
  return watches;
}

interface WatchText {
  readonly kind?: string;
  readonly key?: string;
  readonly rangeEnd?: string;
  readonly startRevision?: number;
}

/** Yields the trace events of one kind that the workload's clients caused, each with its JSON. */
function* clientEvents(
  { trace, info }: RunFile,
  kind: Extract<KindName, 'invoke' | 'watched'>,
): Generator<{ readonly atNs: number; readonly client: string; readonly json: string }> {
  const text = argument(kind, 'text');
  for (const index of eventsOfKind(trace, kind)) {
    const lane = info.lanes[trace.lanes[index] as number];
    // A program's own requests are not part of the workload, so the shrinker cannot remove them.
    if (lane?.kind !== 'client') continue;
    const client = lane.name;
    yield { atNs: trace.timesNs[index] as number, client, json: trace.text(index, text) };
  }
}
