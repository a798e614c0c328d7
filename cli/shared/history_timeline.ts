/**
 * Converts a recorded client history to a run file, so that the viewer can show it as a timeline with one
 * lane per client. The file includes the checker's result: the longest linearization found, and the operation
 * that cannot be linearized.
 */
import { version } from '../../core/version.ts';
import { requestText, responseText } from '../../sim/services/etcd/checkers/history/call_format.ts';
import { callsOf, formatCall } from '../../sim/checkers/history/jepsen.ts';
import type { Operation } from '../../sim/checkers/history/operation.ts';
import type { HistoryCheckResult, ParsedHistory } from '../../sim/files/history_file.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { Kind, operationKindNames, statusNames } from '../../sim/trace/kinds.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import type { Lane } from '../../sim/base/lane.ts';
import { Trace } from '../../sim/trace/trace.ts';
import { createViolation } from '../../sim/trace/violation.ts';
import { violationMessageOf } from '../../sim/trace/subject.ts';

interface DescribedOperation {
  readonly operation: Operation<unknown, unknown>;
  readonly request: string;
  readonly response: string;
}

/** A Jepsen history's times are positions in the order of its events. Each is drawn as one millisecond. */
const nsPerPosition = 1_000_000;

/** Returns the run file, or null if the history has no operations to draw (recipes, or only watches). */
export function historyTimeline(
  name: string,
  recorded: ParsedHistory,
  result: HistoryCheckResult,
): RunFile | null {
  const described = describeOperations(recorded, result.model);
  if (described.length === 0) return null;
  const clientOf = ({ client, process }: Operation<unknown, unknown>): string =>
    client ?? `process ${process}`;
  const clients = [...new Set(described.map(({ operation }) => clientOf(operation)))];
  const lanes: Lane[] = [
    { id: 0, kind: 'world', name: 'world' },
    ...clients.map((client, at) => ({ id: at + 1, kind: 'client', name: client }) as const),
  ];
  const firstNs = described.reduce((least, { operation }) => Math.min(least, operation.callNs), Infinity);
  const scale = 'jepsen' in recorded ? nsPerPosition : 1;
  const at = (ns: number): number => Math.round((ns - firstNs) * scale);
  const trace = new Trace();
  const rows = new Map<number, number>();
  for (const { described: each, isCall, ns } of eventsOf(described)) {
    const { operation, request, response } = each;
    const lane = clients.indexOf(clientOf(operation)) + 1;
    trace.nowNs = at(ns);
    const other = operationKindNames.indexOf('other');
    if (isCall) {
      const text = trace.string(JSON.stringify({ kind: 'other', description: request }));
      rows.set(operation.id, trace.add(Kind.invoke, lane, -1, operation.id, operation.process, other, text));
      continue;
    }
    const status = statusNames.indexOf(operation.outcome.status);
    const text = trace.string(JSON.stringify({ description: response }));
    trace.add(Kind.return, lane, rows.get(operation.id) ?? -1, operation.id, status, 0, text);
  }
  return { info: infoOf(name, result, lanes, trace, described), trace };
}

function describeOperations(recorded: ParsedHistory, model: string): readonly DescribedOperation[] {
  if ('jepsen' in recorded)
    return callsOf(recorded.jepsen, model).map((operation) => {
      const { input, outcome } = operation;
      const request = formatCall(input, undefined);
      if (outcome.status !== 'ok') return { operation, request, response: outcome.status };
      const whole = formatCall(input, outcome.output);
      return {
        operation,
        request,
        response: whole === request ? 'done' : `= ${whole.slice(`:${input.f} `.length)}`,
      };
    });
  return recorded.history.operations.map((operation) => {
    const { input, outcome } = operation;
    const response = outcome.status === 'ok' ? responseText(input, outcome.output) : outcome.status;
    return { operation, request: requestText(input), response };
  });
}

interface HistoryEvent {
  readonly described: DescribedOperation;
  readonly isCall: boolean;
  readonly ns: number;
  readonly sequence: number;
}

/** Returns all calls and returns in chronological order. */
function eventsOf(described: readonly DescribedOperation[]): readonly HistoryEvent[] {
  const events = described.flatMap((each): HistoryEvent[] => {
    const { callNs, callSequence, returnNs, returnSequence } = each.operation;
    const call = { described: each, isCall: true, ns: callNs, sequence: callSequence };
    if (returnNs === null) return [call];
    return [call, { described: each, isCall: false, ns: returnNs, sequence: returnSequence ?? callSequence }];
  });
  return events.sort((a, b) => a.ns - b.ns || a.sequence - b.sequence || Number(b.isCall) - Number(a.isCall));
}

function infoOf(
  name: string,
  { verdict, checks, violations, order = [], model }: HistoryCheckResult,
  lanes: readonly Lane[],
  trace: Trace,
  described: readonly DescribedOperation[],
): RunInfo {
  const count = (status: string): number =>
    described.filter(({ operation }) => operation.outcome.status === status).length;
  const virtualNs = trace.nowNs;
  return {
    build: version,
    scenario: name,
    description: `A recorded history, checked against the ${model} model.`,
    seed: '0',
    options: { members: 0, clients: lanes.length - 1, durationMs: Math.ceil(virtualNs / 1e6), bugs: [] },
    faultSchedule: [],
    lanes,
    verdict: {
      passed: verdict === 'passed',
      checks,
      violations: violations.map((violation) => {
        const { details, operations = [] } = violation;
        const first = described.find(({ operation }) => operation.id === operations[0])?.operation;
        const atNs = first === undefined ? 0 : timeOf(trace, first.id);
        return createViolation({ id: violation.id }, violationMessageOf(violation), atNs, {
          details,
          operations,
        });
      }),
    },
    summary: {
      virtualNs,
      schedulerEvents: 0,
      traceEvents: trace.length,
      operations: { ok: count('ok'), fail: count('fail'), unknown: count('unknown') },
      messages: { sent: 0, delivered: 0, dropped: 0 },
      elections: 0,
      crashes: 0,
      revision: 0,
    },
    sometimes: [],
    linearizations: order,
    digest: trace.digestText,
  };
}

/** Returns the operation's call time on the timeline, in nanoseconds. */
function timeOf(trace: Trace, operation: number): number {
  for (let row = 0; row < trace.length; row++)
    if (trace.kinds[row] === Kind.invoke && trace.arg(row, 0) === operation)
      return trace.timesNs[row] as number;
  return 0;
}
