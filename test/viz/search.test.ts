import { describe, expect, it } from 'vitest';
import { Kind, roleNames } from '../../sim/trace/kinds.ts';
import {
  Finder,
  inChinese,
  modelOf,
  parseQuery,
  tableCells,
  tableColumns,
  tableEvents,
} from './page_model.ts';
import { headOf, TraceBuilder } from './trace_builder.ts';
import { syntheticRun } from './synthetic_trace.ts';
import { isThorough } from '../support/runs.ts';

const builder = new TraceBuilder();
const note = builder.at(1, 0, 'note', { text: 'the Zo\u00eb note' });
const put = builder.at(2, 4, 'invoke', { operation: 7, text: '{"key":"/a/b","value":"x"}' });
const request = builder.at(3, 4, 'requestSend', { to: 1, operation: 7 }, put);
const get = builder.at(4, 4, 'invoke', { operation: 8, operationKind: 1, text: '{"key":"/c"}' });
const append = builder.message(5, 6, 1, 2, 3);
const vote = builder.message(7, 8, 2, 3, 5);
const lost = builder.at(9, 3, 'send', { to: 1, type: 3, term: 4 });
const drop = builder.at(10, 1, 'drop', { from: 3, type: 3, reason: 1 }, lost);
const leads = builder.at(11, 1, 'role', { role: roleNames.indexOf('leader'), term: 2, leader: 1 });
const leadsAgain = builder.at(12, 1, 'role', { role: roleNames.indexOf('leader'), term: 12, leader: 1 });
const logged = builder.at(13, 2, 'log', { text: 'evicted key:7 at t:x' });
const run = modelOf({ info: headOf(), trace: builder.trace });

function find(text: string, finder = new Finder(run)): number[] {
  const search = finder.find(parseQuery(text));
  let step = search.next();
  while (step.done !== true) step = search.next();
  return [...step.value];
}

describe('search', () => {
  it.each([
    ['zo\u00eb', [note]],
    ['note zo\u00eb', [note]],
    ['zo\u00eb vote', []],
    ['key:/a*', [put, request]],
    ['key:/c', [get]],
    ['op:7', [put, request]],
    ['type:vote', [vote, vote + 1]],
    ['type:msgapp node:n1', [append, drop]],
    ['kind:send term:4', [lost]],
    ['drop:true', [drop]],
    ['t:6.5ms..8ms', [vote, vote + 1]],
    ['t:9ms..10ms', [lost, drop]],
    ['t:12ms', [leadsAgain, logged]],
    ['t:1ms..1ms t:13ms', [note, logged]],
    ['n1 is leader in term 2', [leads]],
    ['leader 2 term', [leads]],
    ['n1 is leader in term 9', []],
    ['is leader in term 1', []],
    ['link  was\tCUT', [lost, drop]],
    ['lost', [lost, drop]],
    ['lane:n1 kind:role', [leads, leadsAgain]],
    ['drop:yes', [drop]],
    ['drop:no t:9ms..10ms', [lost]],
    ['node:n1 node:n3 t:9ms..10ms', [lost, drop]],
    ['evicted key:7', [logged]],
    ['at t:x', [logged]],
    [`event:${get}`, [get]],
    ['"x"', [put]],
    ['nothing-like-it', []],
  ])('%s', (text, events) => {
    expect(find(text)).toEqual(events);
  });

  it.each([
    ['链路已切断', [lost, drop]],
    ['RequestVote', [vote, vote + 1]],
    ['type：投票，快照', [vote, vote + 1]],
    ['kind:丢弃', [drop]],
    ['类型：丢弃', [drop]],
    ['消息:vote', [vote, vote + 1]],
    ['type:vote', [vote, vote + 1]],
  ])('in Chinese: %s', { tags: 'long' }, (text, events) => {
    expect(inChinese(() => find(text))).toEqual(events);
  });

  it('does not match across two adjacent strings', () => {
    // In the string table, a string that ends in "note" comes directly before an operation's JSON, which
    // starts with "{".
    expect(find('note{')).toEqual([]);
  });

  it.each(['drop:maybe', 'op:x', 'term:1.5'])('reports the invalid filter %s', (text) => {
    expect(parseQuery(text).error).toContain(`"${text.split(':')[1]}"`);
    expect(find(text)).toEqual([]);
  });

  it.each([
    ['node:n9', 'node: expected one of world, n1, n2, n3, c1, got "n9"'],
    ['kind:foo', 'kind: expected one of role, send, '],
    ['type:foo', 'type: expected one of MsgApp, MsgVote'],
    ['key:nope', 'key: no event of this run has "nope"'],
    ['op:99 node:n1', 'op: no event of this run has "99"'],
    ['t:2s..1s', 't: expected the earlier time first, got "2s..1s"'],
    ['t:99s', 't: the run ends at '],
    ['nod:n1', 'nod: there is no such filter.'],
    ['node: n9', 'node: expected a value right after the colon'],
  ])('says why %s cannot match', (text, reason) => {
    expect(find(text)).toEqual([]);
    expect(new Finder(run).whyNoHits(parseQuery(text))).toContain(reason);
  });

  it('blames no filter if each of them matches by itself', () => {
    expect(new Finder(run).whyNoHits(parseQuery('node:c1 kind:role'))).toBe('');
  });

  it('finds the machines of a group by its name', () => {
    const lanes = run.info.lanes.map((lane) =>
      lane.id === 1 || lane.id === 3 ? { ...lane, group: 'web' } : lane,
    );
    const grouped = new Finder({ ...run, info: { ...run.info, lanes } });
    expect(find('node:web', grouped)).toEqual(
      [append, lost, drop, vote + 1, leads, leadsAgain].sort((a, b) => a - b),
    );
  });

  it('finds every cell of every row, whichever language shows it', { tags: 'long' }, () => {
    const model = modelOf(syntheticRun({ events: 1500 }));
    const cellsOf = (event: number): string[] =>
      [-1, model.trace.kinds[event] as number].flatMap((kind) => tableCells(model, event, kind));
    const finder = inChinese(() => new Finder(model));
    for (let event = 0; event < model.trace.length; event += 13) {
      const cells = new Set([...cellsOf(event), ...inChinese(() => cellsOf(event))]);
      for (const cell of [...cells, tableCells(model, event, -1).join('\t')].filter(Boolean))
        expect(find(cell, finder).includes(event), cell).toBe(true);
    }
  });

  it('reads the commas of a printed number, and those of a list', () => {
    const valuesOf = (text: string) => parseQuery(text).fields.get('event');
    expect([valuesOf('event:2,409'), valuesOf('event:2,40')]).toEqual([['2409'], ['2', '40']]);
  });

  it('reports an invalid time', () => {
    expect(parseQuery('t:soon').error).toContain('"soon"');
    expect(parseQuery('t:1s..').error).toBe('');
  });

  it('agrees with a linear scan of a long run', () => {
    const model = modelOf(syntheticRun({ events: 8000 }));
    const { trace } = model;
    const expected: number[] = [];
    for (let i = 0; i < trace.length; i++)
      if (trace.kinds[i] === Kind.invoke && trace.text(i, 3).includes('value')) expected.push(i);
    expect(expected.length).toBeGreaterThan(10);
    expect(find('value kind:invoke', new Finder(model))).toEqual(expected);
  });
});

describe('the table of events', () => {
  it('is filtered by lane, kind and search hits', () => {
    expect([...tableEvents(run, { lane: 1, kind: -1, among: null })]).toEqual([
      append,
      drop,
      leads,
      leadsAgain,
    ]);
    expect([...tableEvents(run, { lane: -1, kind: Kind.invoke, among: null })]).toEqual([put, get]);
    expect([...tableEvents(run, { lane: 1, kind: -1, among: Int32Array.of(note, drop) })]).toEqual([drop]);
  });

  it('keeps each value under its heading if an argument does not apply', () => {
    const own = new TraceBuilder();
    const send = own.at(1, 1, 'send', { to: 2, type: 255, bytes: 77 });
    const cells = tableCells(modelOf({ info: headOf(), trace: own.trace }), send, Kind.send);
    const row = Object.fromEntries(tableColumns(Kind.send).map((name, at) => [name, cells[at]]));
    expect(row).toMatchObject({ to: 'n2', term: '', bytes: '77' });
  });

  it('has a column per argument for one kind, and a description otherwise', () => {
    expect(tableColumns(Kind.drop)).toEqual(['event', 'time', 'lane', 'from', 'type', 'reason']);
    expect(tableCells(run, drop, Kind.drop)).toEqual([
      String(drop),
      '0.01 s',
      'n1',
      'n3',
      'MsgApp',
      'partition',
    ]);
    expect(tableColumns(-1).at(-1)).toBe('what happened');
    expect(tableCells(run, note, -1)).toHaveLength(5);
    if (isThorough) expect(inChinese(() => tableCells(run, drop, -1))).toHaveLength(tableColumns(-1).length);
  });
});
