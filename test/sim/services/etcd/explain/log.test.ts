/** Truncations and reads of the WAL, in constructed traces: no injected bug makes these mistakes. */
import { expect, it } from 'vitest';
import type { Entry } from '../../../../../core/raft/entry.ts';
import { messageTypeNames } from '../../../../../core/raft/message_names.ts';
import { explainViolation } from '../../../../../sim/services/etcd/explain/violation.ts';
import { Journal } from '../../../../../sim/services/etcd/state/journal.ts';
import { Kind, kindSchemas, logChangeNames } from '../../../../../sim/trace/kinds.ts';
import { Trace } from '../../../../../sim/trace/trace.ts';

/**
 * n1 appends and acknowledges entries 1 to 5 of term 2. It then appends only entry 3 again, in `term`.
 * `readBack` has the terms of the entries that its WAL gives afterwards.
 */
function stepsAfterTruncation(term: number, readBack: number[] = []) {
  const trace = new Trace();
  const journal = new Journal(trace);
  const add = (kind: number, cause: number, ...args: number[]): number => {
    trace.nowNs++;
    const event = trace.begin(kind, 1, cause);
    for (const value of args) trace.argument(value);
    return event;
  };
  add(Kind.storeLoaded, add(Kind.recovered, add(Kind.boot, -1, 0), 0, 0, 0, 0), 0, 0);
  add(Kind.append, -1, 1, 5, 2, 0);
  trace.begin(Kind.send, 1, -1);
  const fields: Record<string, number> = {
    to: 2,
    type: messageTypeNames.indexOf('MsgAppResp'),
    term: 2,
    index: 5,
  };
  for (const name of kindSchemas[Kind.send]?.args ?? []) trace.argument(fields[name] ?? 0);
  const first = term === 2 ? 4 : 3;
  add(
    Kind.logLoss,
    add(Kind.append, -1, 3, 1, term, 0),
    first,
    6 - first,
    2,
    logChangeNames.indexOf('append'),
  );
  journal.add('readBack', 1, {
    entries: readBack.map((each, at) => ({ index: at + 1, term: each }) as Entry),
  });
  const lanes = [0, 1, 2].map((id) => ({ id, name: `n${id}`, kind: id === 0 ? 'scenario' : 'member' }));
  const cluster = {
    clusterState: { trace, journal, world: { lanes, nameOf: (lane: number) => `n${lane}` } },
    processes: [{ number: 1 }, { number: 2 }],
    clients: [],
    history: { calls: [], watches: [] },
  };
  const violation = { id: 'etcd/no-panic', messageId: '', message: '', fields: { member: 'n1' } };
  const account = explainViolation(
    cluster as never,
    { ...violation, atNs: trace.nowNs, evidence: [], operations: [] } as never,
    [],
  );
  const steps = (account?.steps ?? []).toSorted((a, b) => a.order - b.order);
  return steps.map(({ label, isFlaw }) => (isFlaw ? '! ' : '') + label.message);
}

it('shows an acknowledgement, and the append that removes its entries without a conflict', () => {
  expect(stepsAfterTruncation(2)).toEqual([
    'appends entry 4 of term 2',
    'MsgAppResp (term 2, has entry 5)',
    '! removes entries 4 to 5 from its log, in an append that conflicts with no entry',
  ]);
});

it('does not blame a truncation at a conflict, or a WAL that gives the same log', () => {
  expect(stepsAfterTruncation(3, [2, 2, 3]).slice(2)).toEqual([
    'removes entries 3 to 5 from its log, and appends entry 3 of term 3',
  ]);
});

it('shows a WAL that still gives the removed entries', () => {
  expect(stepsAfterTruncation(3, [2, 2, 3, 2, 2]).at(-1)).toBe(
    'reading its WAL back gives another log: entry 4 of term 2, but the log that it last wrote has no such entry',
  );
});
