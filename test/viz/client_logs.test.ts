import { expect, it } from 'vitest';
import { parseClientLog, logLane } from '../../viz/model/logs.ts';
import { describeTraceEvent, flagsOf, modelOf } from './page_model.ts';
import { headOf, TraceBuilder } from './trace_builder.ts';
import { etcdLanes } from './lanes.ts';

const builder = new TraceBuilder();
const nemesisNote = builder.at(1, 0, 'note', { text: 'c6 [sic] is slow' });
const cleared = builder.at(2, 0, 'note', {
  text: 'c1 v2-watch-cleared {"id":7,"waitIndex":36,"key":null,"event":{"key":"/d","dir":true}}',
});
const unknownClient = builder.at(3, 0, 'note', { text: 'c9 ruled {}' });
const missing = builder.at(4, 0, 'note', { text: 'c9 found {"result":false}' });
const { lanes } = headOf();
const model = modelOf({ info: headOf(), trace: builder.trace });

it("a client's line is on the client's lane, not on the fault lane", () => {
  const client = lanes.find(({ name }) => name === 'c1')?.id ?? -1;
  expect(client).toBeGreaterThan(0);
  expect(flagsOf(builder.trace, { lanes: etcdLanes() }).map(({ event }) => event)).toEqual([nemesisNote]);
  expect([...model.logs].map(([lane, { refs }]) => [lane, [...refs]])).toEqual([[client, [cleared]]]);
  expect([nemesisNote, cleared, unknownClient].map((event) => logLane(builder.trace, lanes, event))).toEqual([
    -1,
    client,
    -1,
  ]);
});

it("a client's line is described with its informative fields", () => {
  expect(describeTraceEvent(model, cleared)).toBe('c1 logs: v2 watch cleared; wait index 36, key /d, dir');
  expect(describeTraceEvent(model, unknownClient)).toBe('c9 logs: ruled');
  expect(describeTraceEvent(model, missing)).toBe('c9 logs: found; result false');
  expect(parseClientLog('c1 broken {"a":')).toBeNull();
});
