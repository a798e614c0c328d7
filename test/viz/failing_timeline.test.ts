/** Tests what the timeline of a failing run links to, finds and leaves out. */
import { beforeAll, describe, expect, it } from 'vitest';
import { messageTypeNames } from '../../core/raft/message_names.ts';
import { argument, Kind } from '../../sim/trace/kinds.ts';
import { carriedOperations, originOf } from '../../viz/model/operation_path.ts';
import {
  chaptersOf,
  chartLanes,
  eventsOf,
  Finder,
  layOutRows,
  messageChip,
  parseQuery,
  type RunModel,
} from './page_model.ts';
import { lostWriteRun, storageRun } from './storage_runs.ts';

describe('the timeline of a run that loses writes', { tags: 'slow' }, () => {
  let model: RunModel;
  beforeAll(() => void (model = lostWriteRun()));

  const field = (send: number, name: string): number => model.trace.arg(send, argument('send', name));
  const appends = (): number[] =>
    [...eventsOf(model.trace, 'send')].filter((send) => messageTypeNames[field(send, 'type')] === 'MsgApp');

  it('links each message on the path of a write to that write', () => {
    const { facts, operations, trace } = model;
    const sends = [...operations.columns.ids].flatMap((id) =>
      facts.pathOf(id).messages.map((send) => ({ id, send })),
    );
    const carriers = sends.filter(
      ({ send }) =>
        trace.kinds[send] === Kind.send &&
        /^Msg(App|Prop)$/.test(messageTypeNames[field(send, 'type')] ?? ''),
    );
    expect(carriers.length).toBeGreaterThan(50);
    for (const { id, send } of carriers) expect(facts.carriedBy(send)).toContain(id);
    for (const send of appends())
      expect(facts.carriedBy(send).length).toBeLessThanOrEqual(field(send, 'entries'));
  });

  it('goes back from an append to an operation that it carries, although another one caused it', () => {
    let misleading = 0;
    for (const send of appends()) {
      const carried = carriedOperations(model, send);
      if (carried.length === 0) continue;
      let event = originOf(model, send, carried);
      if (event !== model.trace.causes[send]) misleading++;
      while (model.trace.kinds[event] !== Kind.invoke)
        event = originOf(model, event, carriedOperations(model, event));
      expect(carried.map(({ invokeEvent }) => invokeEvent)).toContain(event);
    }
    expect(misleading).toBeGreaterThan(0);
  });

  it('does not take the entry of an older term for the one that has replaced it', () => {
    const { facts, trace } = model;
    for (const append of eventsOf(trace, 'append'))
      for (const id of facts.carriedBy(append))
        expect(facts.pathOf(id).entries?.map(({ term }) => term)).toContain(trace.arg(append, 2));
  });

  it('labels an append with the entries that it carries', () => {
    const send = appends().find((each) => field(each, 'entries') === 1) as number;
    const row = model.messages.rowOfEvent[send] as number;
    expect(messageChip(model.trace, model.messages, row)).toBe(`append ${field(send, 'index') + 1}`);
  });

  it('finds every line of the summary', () => {
    const finder = new Finder(model);
    const lines = chaptersOf(model).flatMap(({ incidents }) => incidents);
    expect(lines.map(({ describe: text }) => text()).join()).toMatch(/isolate.*elected/);
    for (const { event, describe: text } of lines.filter((line) => line.event >= 0)) {
      const search = finder.find(parseQuery(text()));
      let step = search.next();
      while (step.done !== true) step = search.next();
      expect([...step.value], text()).toContain(event);
    }
  });

  it('puts the members before the charts, and keeps one chart where the members need the height', () => {
    const namesAt = (height: number, hasFailed: boolean): string =>
      layOutRows(model.info.lanes, height, [], new Map(), chartLanes(model), 0, hasFailed)
        .list.map(({ lane, chart }) => chart ?? lane.name)
        .slice(1)
        .join(' ');
    expect([namesAt(400, false), namesAt(400, true), namesAt(800, true)]).toEqual([
      'throughput latency errors n1 n2 n3',
      'n1 n2 n3 throughput',
      'n1 n2 n3 throughput latency errors',
    ]);
  });

  it('has no chart of errors for a run without any', () => {
    const calm = storageRun(1000, function* () {});
    expect(chartLanes(calm).map(({ chart }) => chart)).toEqual(['throughput', 'latency']);
  });
});
