import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { dropReasons } from '../../sim/trace/kinds.ts';
import {
  Group,
  messageChip,
  describeMessageRow,
  messagesTouching,
  messageTable,
  Outcome,
  typeOf,
  visibleEndNs,
} from './page_model.ts';
import { TraceBuilder } from './trace_builder.ts';

const ms = 1_000_000;
const endNs = 1000 * ms;

describe('messages', () => {
  it('pairs both ends, in the order of sending, whatever the order of arrival', () => {
    const builder = new TraceBuilder();
    const first = builder.at(10, 1, 'send', { to: 2, type: 3 });
    const second = builder.at(11, 1, 'send', { to: 3, type: 8 });
    const early = builder.at(12, 3, 'deliver', { from: 1, type: 8 }, second);
    const late = builder.at(15, 2, 'deliver', { from: 1, type: 3 }, first);
    const table = messageTable(builder.trace, endNs);
    expect([...table.sendEvents]).toEqual([first, second]);
    expect([...table.endEvents]).toEqual([late, early]);
    expect([...table.to]).toEqual([2, 3]);
    expect([...table.groups]).toEqual([Group.append, Group.heartbeat]);
    expect(table.rowOfEvent[late]).toBe(0);
    expect(table.rowOfEvent[second]).toBe(1);
  });

  it('keeps dropped messages with their reason, and draws an immediate drop with a minimum length', () => {
    const builder = new TraceBuilder();
    builder.message(0, 4, 1, 2, 3);
    const send = builder.at(10, 1, 'send', { to: 2, type: 3 });
    builder.at(10, 2, 'drop', { from: 1, type: 3, reason: dropReasons.indexOf('partition') }, send);
    const table = messageTable(builder.trace, endNs);
    expect(table.outcomes[1]).toBe(Outcome.dropped);
    expect(table.typicalFlightNs).toBe(4 * ms);
    expect(visibleEndNs(table, 1)).toBe(12 * ms);
    expect(messagesTouching(table, 11 * ms, 11.5 * ms, 10)).toEqual([1]);
    expect(describeMessageRow(builder.trace, table, 1, (lane) => `n${lane}`)).toBe(
      'AppendEntries (MsgApp) from n1 to n2, lost: the link was cut; term 0, leaderId n1, prevLogIndex 0, prevLogTerm 0, entries none, leaderCommit 0',
    );
  });

  it('gives a duplicate a row of its own and leaves a message in flight until the end', () => {
    const builder = new TraceBuilder();
    const send = builder.at(10, 1, 'send', { to: 2, type: 5 });
    builder.at(12, 2, 'deliver', { from: 1, type: 5 }, send);
    builder.at(14, 2, 'duplicate', { from: 1, type: 5 }, send);
    builder.at(20, 3, 'send', { to: 1, type: 6 });
    const table = messageTable(builder.trace, endNs);
    expect([...table.copies]).toEqual([0, 1, 0]);
    expect([...table.endNs]).toEqual([12 * ms, 14 * ms, endNs]);
    expect([...table.outcomes]).toEqual([Outcome.delivered, Outcome.delivered, Outcome.inFlight]);
    expect(table.to[2]).toBe(1);
  });

  it('joins requests and responses with their operation', () => {
    const builder = new TraceBuilder();
    const invoke = builder.at(1, 4, 'invoke', { operation: 7 });
    const request = builder.at(1, 4, 'requestSend', { to: 1, operation: 7 }, invoke);
    const arrived = builder.at(2, 1, 'requestDeliver', { from: 4, operation: 7 }, request);
    const response = builder.at(3, 1, 'responseSend', { to: 4, operation: 7 }, arrived);
    builder.at(4, 4, 'requestDrop', { from: 1, operation: 7, reason: 0 }, response);
    const table = messageTable(builder.trace, endNs);
    expect([...table.groups]).toEqual([Group.client, Group.client]);
    expect([...table.from]).toEqual([4, 1]);
    expect(table.outcomes[1]).toBe(Outcome.dropped);
    expect(messageChip(builder.trace, table, 0)).toBe('op 7');
  });

  it('finds exactly the messages that overlap a time range', { tags: 'slow' }, async () => {
    const flights = fc.array(fc.tuple(fc.nat(500), fc.nat(80)), { minLength: 1, maxLength: 40 });
    await fc.assert(
      fc.property(flights, fc.nat(500), fc.integer({ min: 1, max: 100 }), (all, startMs, lengthMs) => {
        const builder = new TraceBuilder();
        const events: { at: number; run: () => void }[] = [];
        const sends = new Map<number, number>();
        all.forEach(([sent, flight], i) => {
          events.push({ at: sent, run: () => sends.set(i, builder.at(sent, 1, 'send', { to: 2, type: 3 })) });
          events.push({
            at: sent + flight + 0.5,
            run: () => builder.at(sent + flight + 0.5, 2, 'deliver', { from: 1, type: 3 }, sends.get(i)),
          });
        });
        for (const event of events.toSorted((a, b) => a.at - b.at)) event.run();
        const table = messageTable(builder.trace, endNs);
        const found = messagesTouching(table, startMs * ms, (startMs + lengthMs) * ms, Infinity);
        const expected: number[] = [];
        for (let row = 0; row < table.length; row++) {
          const sent = table.sentNs[row] ?? 0;
          if (sent < (startMs + lengthMs) * ms && (table.endNs[row] ?? 0) >= startMs * ms) expected.push(row);
        }
        expect(found).toEqual(expected);
      }),
    );
  });

  it('distinguishes requests from responses and groups types by purpose', () => {
    const words = (type: number): readonly unknown[] => [typeOf(type).group, typeOf(type).response];
    expect(words(5)).toEqual([Group.vote, false]);
    expect(words(6)).toEqual([Group.vote, true]);
    expect(words(7)).toEqual([Group.snapshot, false]);
    expect(words(16)).toEqual([Group.read, true]);
    expect([typeOf(17).preVote, typeOf(5).preVote]).toEqual([true, false]);
    expect(typeOf(99).name).toBe('type 99');
  });
});
