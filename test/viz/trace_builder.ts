import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import { Kind, type KindName, kindSchemas } from '../../sim/trace/kinds.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import type { Lane } from '../../sim/base/lane.ts';
import { Trace } from '../../sim/trace/trace.ts';
import type { Violation } from '../../sim/trace/violation.ts';

const ms = 1_000_000;

/**
 * Builds a trace event by event. `builder.at(12, 1, 'role', { role: 3, term: 2 })` adds an event at 12 ms on
 * lane 1.
 */
export class TraceBuilder {
  readonly trace = new Trace();

  /** Adds an event and returns its index. Strings are interned, and omitted arguments are 0. */
  at(
    timeMs: number,
    lane: number,
    kind: KindName,
    args: Readonly<Record<string, number | string>> = {},
    cause = -1,
  ): number {
    const { trace } = this;
    trace.nowNs = timeMs * ms;
    const names: readonly string[] = kindSchemas[Kind[kind]]?.args ?? [];
    for (const name of Object.keys(args))
      if (!names.includes(name)) throw new RangeError(`${kind} has no ${name}`);
    const values = names.map((name) => args[name] ?? 0);
    const event = trace.begin(Kind[kind], lane, cause);
    for (const value of values) trace.argument(typeof value === 'string' ? trace.string(value) : value);
    return event;
  }

  /** Adds a delivered message and returns its send event. */
  message(sentMs: number, arrivedMs: number, from: number, to: number, type: number): number {
    const send = this.at(sentMs, from, 'send', { to, type, term: 1 });
    this.at(arrivedMs, to, 'deliver', { from, type }, send);
    return send;
  }
}

export const threeMembers: readonly Lane[] = [
  { id: 0, kind: 'world', name: 'world' },
  { id: 1, kind: 'member', name: 'n1' },
  { id: 2, kind: 'member', name: 'n2' },
  { id: 3, kind: 'member', name: 'n3' },
  { id: 4, kind: 'client', name: 'c1' },
];

/** Returns a minimal `RunInfo` with the given overrides. */
export function headOf(
  change: {
    readonly violations?: readonly Violation[];
    readonly faultSchedule?: readonly ScheduledFault[];
    readonly linearizations?: RunInfo['linearizations'];
    readonly virtualMs?: number;
  } = {},
): RunInfo {
  const violations = change.violations ?? [];
  return {
    build: 'test',
    scenario: 'handmade',
    description: 'Something happens.',
    seed: '1',
    options: { members: 3, clients: 1, durationMs: change.virtualMs ?? 1000, bugs: [] },
    faultSchedule: change.faultSchedule ?? [],
    lanes: threeMembers,
    verdict: { passed: violations.length === 0, checks: [], violations },
    summary: {
      virtualNs: (change.virtualMs ?? 1000) * ms,
      schedulerEvents: 0,
      traceEvents: 0,
      operations: { ok: 0, fail: 0, unknown: 0 },
      messages: { sent: 0, delivered: 0, dropped: 0 },
      elections: 0,
      crashes: 0,
      revision: 1,
    },
    sometimes: [],
    linearizations: change.linearizations ?? [],
    digest: '',
  };
}
