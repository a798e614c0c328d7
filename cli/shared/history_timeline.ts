/**
 * Any history on the page's timeline: a run file that has nothing but clients. What was judged stands in it: the order that explains all answers as
 * far as one was found, and the operation that has no place.
 */
import { version } from '../../core/version.ts';
import { requestText, responseText } from '../../sim/services/etcd/checkers/history/call_words.ts';
import { callsOf, callWords } from '../../sim/checkers/history/jepsen.ts';
import type { Operation } from '../../sim/checkers/history/operation.ts';
import type { Judgement, Recorded } from '../../sim/api/history_file.ts';
import type { RunFile } from '../../sim/trace/codec.ts';
import { Kind, operationKindNames, statusNames } from '../../sim/trace/kinds.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import type { Lane } from '../../sim/base/lane.ts';
import { Trace } from '../../sim/trace/trace.ts';
import { createViolation } from '../../sim/trace/violation.ts';
import { summaryOf } from '../../sim/checkers/history/messages.ts';

interface Told {
  readonly operation: Operation<unknown, unknown>;
  readonly asked: string;
  readonly answer: string;
}

/** Logs have lines and no times: a line is shown as a millisecond. */
const nsPerLine = 1_000_000;

/** Null for what has no single operations to show: recipes, and histories of watches alone. */
export function historyTimeline(name: string, recorded: Recorded, judgement: Judgement): RunFile | null {
  const told = toldBy(recorded, judgement.model);
  if (told.length === 0) return null;
  const clientOf = ({ client, process }: Operation<unknown, unknown>): string =>
    client ?? `process ${process}`;
  const clients = [...new Set(told.map(({ operation }) => clientOf(operation)))];
  const lanes: Lane[] = [
    { id: 0, kind: 'world', name: 'world' },
    ...clients.map((client, at) => ({ id: at + 1, kind: 'client', name: client }) as const),
  ];
  const firstNs = told.reduce((least, { operation }) => Math.min(least, operation.callNs), Infinity);
  const scale = 'jepsen' in recorded ? nsPerLine : 1;
  const at = (ns: number): number => Math.round((ns - firstNs) * scale);
  const trace = new Trace();
  const rows = new Map<number, number>();
  for (const { told: each, isCall, ns } of eventsOf(told)) {
    const { operation, asked, answer } = each;
    const lane = clients.indexOf(clientOf(operation)) + 1;
    trace.nowNs = at(ns);
    const other = operationKindNames.indexOf('other');
    if (isCall) {
      const text = trace.string(JSON.stringify({ kind: 'other', words: asked }));
      rows.set(operation.id, trace.add(Kind.invoke, lane, -1, operation.id, operation.process, other, text));
      continue;
    }
    const status = statusNames.indexOf(operation.outcome.status);
    const text = trace.string(JSON.stringify({ words: answer }));
    trace.add(Kind.return, lane, rows.get(operation.id) ?? -1, operation.id, status, 0, text);
  }
  return { info: infoOf(name, judgement, lanes, trace, told), trace };
}

function toldBy(recorded: Recorded, model: string): readonly Told[] {
  if ('recipe' in recorded) return [];
  if ('jepsen' in recorded)
    return callsOf(recorded.jepsen, model).map((operation) => {
      const { input, outcome } = operation;
      const asked = callWords(input, undefined);
      if (outcome.status !== 'ok') return { operation, asked, answer: outcome.status };
      const whole = callWords(input, outcome.output);
      return {
        operation,
        asked,
        answer: whole === asked ? 'done' : `= ${whole.slice(`:${input.f} `.length)}`,
      };
    });
  return recorded.history.operations.map((operation) => {
    const { input, outcome } = operation;
    const answer = outcome.status === 'ok' ? responseText(input, outcome.output) : outcome.status;
    return { operation, asked: requestText(input), answer };
  });
}

interface Happened {
  readonly told: Told;
  readonly isCall: boolean;
  readonly ns: number;
  readonly sequence: number;
}

/** Calls and returns in their order. */
function eventsOf(told: readonly Told[]): readonly Happened[] {
  const events = told.flatMap((each): Happened[] => {
    const { callNs, callSequence, returnNs, returnSequence } = each.operation;
    const call = { told: each, isCall: true, ns: callNs, sequence: callSequence };
    if (returnNs === null) return [call];
    return [call, { told: each, isCall: false, ns: returnNs, sequence: returnSequence ?? callSequence }];
  });
  return events.sort((a, b) => a.ns - b.ns || a.sequence - b.sequence || Number(b.isCall) - Number(a.isCall));
}

function infoOf(
  name: string,
  { verdict, checks, violations, order = [], model }: Judgement,
  lanes: readonly Lane[],
  trace: Trace,
  told: readonly Told[],
): RunInfo {
  const count = (status: string): number =>
    told.filter(({ operation }) => operation.outcome.status === status).length;
  const virtualNs = trace.nowNs;
  return {
    build: version,
    scenario: name,
    sentence: `A recorded history, judged as ${model}.`,
    seed: '0',
    options: { members: 0, clients: lanes.length - 1, durationMs: Math.ceil(virtualNs / 1e6), bugs: [] },
    faultSchedule: [],
    lanes,
    verdict: {
      passed: verdict === 'linearizable',
      checks,
      violations: violations.map((violation) => {
        const { details, operations = [] } = violation;
        const first = told.find(({ operation }) => operation.id === operations[0])?.operation;
        const atNs = first === undefined ? 0 : timeOf(trace, first.id);
        return createViolation(violation.id, summaryOf(violation), atNs, { details, operations });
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

/** When the operation was called, on the timeline. */
function timeOf(trace: Trace, operation: number): number {
  for (let row = 0; row < trace.length; row++)
    if (trace.kinds[row] === Kind.invoke && trace.arg(row, 0) === operation)
      return trace.timesNs[row] as number;
  return 0;
}
