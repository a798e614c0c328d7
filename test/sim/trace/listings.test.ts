import { expect, it } from 'vitest';
import { Kind } from '../../../sim/trace/kinds.ts';
import { callsOf, logsOf } from '../../../sim/trace/queries/listings.ts';
import type { RunInfo } from '../../../sim/trace/run_info.ts';
import { Trace } from '../../../sim/trace/trace.ts';
import { dataText } from '../../../sim/checkers/linearizability/model.ts';

const lanes: RunInfo['lanes'] = [
  { id: 0, kind: 'world', name: 'world' },
  { id: 1, kind: 'machine', name: 'api-1', group: 'api' },
  { id: 2, kind: 'client', name: 'c1' },
];
const info = { lanes } as RunInfo;

it('lists the lines of programs and clients, by machine and period', () => {
  const trace = new Trace();
  trace.add(Kind.log, 1, -1, 3, trace.string('failed'));
  trace.nowNs = 5;
  for (const text of ['c1 paid 1', 'input 7']) trace.add(Kind.note, 0, -1, trace.string(text));
  expect(logsOf({ info, trace }, { machine: 'api' })).toMatchObject([{ level: 'error', text: 'failed' }]);
  expect(logsOf({ info, trace }, { from: { atNs: 5 } })).toMatchObject([{ machine: 'c1', text: 'paid 1' }]);
  expect(logsOf({ info, trace }, { to: { event: 0 } })).toHaveLength(1);
});

it('counts an error response and a pending call as not served', () => {
  const trace = new Trace();
  for (const id of [0, 1, 2])
    trace.add(Kind.invoke, 2, -1, id, 0, 4, trace.string('{"description":"GET /"}'));
  trace.nowNs = 5;
  trace.add(Kind.return, 2, 1, 1, 0, 0, trace.string('{"description":"503","isError":true}'));
  trace.add(Kind.return, 2, 0, 0, 0, 0, trace.string('{"description":"404"}'));
  expect(callsOf({ info, trace })).toMatchObject([
    { request: 'GET /', response: '404', isServed: true, durationNs: 5 },
    { response: '503', isServed: false },
    { status: 'pending', isServed: false },
  ]);
});

it('lists client.fetch as HTTP, and other data as it is', () => {
  const trace = new Trace();
  const text = (data: object) => trace.string(JSON.stringify({ description: dataText(data) }));
  trace.add(Kind.invoke, 2, -1, 0, 0, 4, text({ method: 'PUT', url: 'http://api/a', body: '{"n":1}' }));
  trace.add(Kind.return, 2, 0, 0, 0, 0, text({ status: 201, body: 'done' }));
  trace.add(Kind.invoke, 2, -1, 1, 0, 4, text({ method: 'add', n: 1 }));
  expect(callsOf({ info, trace })).toMatchObject([
    { request: 'PUT http://api/a {"n":1}', response: '201 done' },
    { request: '{"method": "add", "n": 1}' },
  ]);
});
