import { describe, expect, it } from 'vitest';
import { Kind, kindSchemas } from '../../sim/trace/kinds.ts';
import { inFlightAt } from '../../viz/model/messages.ts';
import { operationPath } from '../../viz/model/operation_path.ts';
import type { Operation } from '../../viz/model/operations.ts';
import { runningModel } from './running_model.ts';

const model = runningModel('calm-days', 2500);
const { trace } = model;

const all = Array.from({ length: model.operations.length }, (_, row) => model.operations.at(row));
const done = all.filter(({ status, returnEvent }) => status === 0 && returnEvent >= 0);

function stepsOf(operation: Operation): Map<string, number[]> {
  const steps = new Map<string, number[]>();
  for (const { event, kind } of operationPath(model, operation).steps)
    steps.set(kind, [...(steps.get(kind) ?? []), event]);
  return steps;
}

describe("an operation's path through the cluster", () => {
  it('shows a write durable on a majority and applied before its response', () => {
    const writes = done.filter(({ label: words }) => words.startsWith('put '));
    expect(writes.length).toBeGreaterThan(20);
    const majority = Math.floor(model.members.length / 2) + 1;
    const lanesOf = (events: readonly number[]): number =>
      new Set(events.map((event) => trace.lanes[event])).size;
    for (const write of writes) {
      const steps = stepsOf(write);
      const response = steps.get('response')?.at(-1) ?? -1;
      expect(response).toBeGreaterThan(write.invokeEvent);
      // Compare timestamps instead of event indexes, because the effects of one input are recorded in no
      // particular order.
      const until = (step: string): number[] =>
        (steps.get(step) ?? []).filter(
          (event) => (trace.timesNs[event] as number) <= (trace.timesNs[response] as number),
        );
      expect(until('append').length).toBeGreaterThan(0);
      expect(until('apply').some((event) => trace.lanes[event] === trace.lanes[response])).toBe(true);
      expect(lanesOf(until('sync'))).toBeGreaterThanOrEqual(majority);
    }
  });

  it('shows a ReadIndex round and no append for a linearizable read', () => {
    const reads = done.filter(({ label: words }) => words.startsWith('get '));
    const passedOn = reads.filter((read) => (stepsOf(read).get('readIndex') ?? []).length > 0);
    expect(passedOn.length).toBeGreaterThan(0);
    for (const read of passedOn.slice(0, 40)) expect(stepsOf(read).get('append')).toBeUndefined();
  });

  it('includes only messages that were in flight after the invocation', () => {
    expect(done.length).toBeGreaterThan(0);
    for (const operation of done.slice(0, 60)) {
      const { messages } = operationPath(model, operation);
      expect(messages.length).toBeGreaterThan(1);
      for (const row of messages.filter((each) => (model.messages.endEvents[each] as number) >= 0))
        expect(model.messages.endEvents[row]).toBeGreaterThan(operation.invokeEvent);
    }
  });
});

describe('the network at a moment', () => {
  it('lists exactly the messages that were sent and not yet delivered or dropped', () => {
    const open = new Set<number>();
    let seen = 0;
    for (let event = 0; event < Math.min(trace.length, 3000); event++) {
      const kind = trace.kinds[event] as number;
      const cause = trace.causes[event] as number;
      if (kind === Kind.send || kind === Kind.requestSend || kind === Kind.responseSend) open.add(event);
      else if (kind !== Kind.duplicate && kindSchemas[kind]?.cause === 'send') open.delete(cause);
      if (event % 7 !== 0) continue;
      const sends = inFlightAt(model, event).flatMap(({ rows }) =>
        rows.map((row) => model.messages.sendEvents[row]),
      );
      expect(new Set(sends)).toEqual(open);
      seen += open.size;
    }
    expect(seen).toBeGreaterThan(100);
  });
});
