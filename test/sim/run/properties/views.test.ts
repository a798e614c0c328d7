/**
 * The history and the logs that properties read: they are immutable, and an invariant can read each part
 * once.
 */
import { types } from 'node:util';
import { describe, expect, it, vi } from 'vitest';
import { steadyWrites } from '../../../../scenarios/api.ts';
import {
  callback,
  type Client,
  etcd,
  type HistoryEntry,
  impossible,
  type LogRecord,
  none,
  type OperationFilter,
  run,
  type RunState,
  type Scenario,
  unique,
} from '../../../../sim/api/library.ts';
import { Selection } from '../../../../sim/run/properties/selection.ts';
import { frozenCopy } from '../../../../sim/run/world/frozen_copy.ts';
import { lazyLengthMin } from '../../../../sim/run/world/lazy_copies.ts';

const echo: Scenario = {
  machines: {
    app: callback(({ log }) => ({
      onRequest(request: unknown, respond: (response: unknown) => void) {
        log('served', { request });
        respond(request);
      },
    })),
  },
  clients: 2,
  durationMs: 600,
  recoveryMs: 100,
  nemesis: { faults: [] },
  *workload(client: Client) {
    for (let i = 0; ; i++) {
      yield* client.request(1, { f: i % 2 === 0 ? 'even' : 'odd', list: [2, 1] }, { timeoutMs: 50 });
      yield* client.sleep(20);
    }
  },
};

const runWith = (fields: Scenario) => run({ ...echo, ...fields }, { seed: 1 });
const violationsOf = (fields: Scenario): string[] => runWith(fields).violations.map(({ id }) => id);
const responsesOf = ({ history }: RunState): { list: number[] }[] =>
  history().flatMap(({ response }) => response ?? []);

describe('recorded data', { tags: 'slow' }, () => {
  const isSorted = ({ list }: { list: number[] }): boolean => list[0] === 1;
  const model = {
    initial: 0,
    step: (_: unknown, _input: unknown, output?: { list: number[] }) =>
      output === undefined || isSorted(output) ? 0 : impossible,
  };

  it.each<[string, (state: RunState) => { list: number[] }[]]>([
    ['a response', responsesOf],
    ['a request', ({ history }) => history().map(({ request }) => request)],
    ['a log record', ({ logs }) => logs('served').map(({ request }) => request)],
  ])('refuses to sort %s', (_, read) => {
    const sorts = (state: RunState): boolean => read(state).every(({ list }) => list.sort((a, b) => a - b));
    expect(() => runWith({ model, always: { sorts } })).toThrow('sort() on recorded data');
  });

  it('fails the model and `check` after an invariant has tried to repair it', () => {
    const repairs = (state: RunState): void => {
      for (const each of responsesOf(state)) {
        Reflect.set(each.list, 0, 1);
        Reflect.set(each, 'list', [1, 2]);
      }
      for (const entry of state.history()) Reflect.set(entry, 'response', { list: [1, 2] });
    };
    const check = (state: RunState): boolean => responsesOf(state).every(isSorted);
    expect(violationsOf({ model, always: { repairs } })).toEqual(['history/linearizability']);
    expect(violationsOf({ check, always: { repairs } })).toEqual(['scenario/check']);
  });

  it('fails `check` although the model sorts it', () => {
    const step = (_: unknown, _input: unknown, output?: { list: number[] }) => (
      output?.list.sort((a, b) => a - b),
      0
    );
    const check = (state: RunState): boolean => responsesOf(state).every(isSorted);
    expect(violationsOf({ model: { initial: 0, step }, check })).toEqual(['scenario/check']);
  });

  it('comes in lists that the property owns', () => {
    const empties = ({ history, logs }: RunState): void =>
      void [history().splice(0), logs('served').splice(0)];
    const check = ({ history, logs }: RunState): boolean =>
      history().length > 20 && logs('served').length > 20;
    expect(runWith({ always: { empties }, check }).passed).toBe(true);
  });
});

it('a frozen copy equals its original, and refuses to change a collection', () => {
  const data = { map: new Map([['a', [1]]]), set: new Set([1]), bytes: Uint8Array.of(2, 1), nothing: null };
  const copy = frozenCopy(data);
  expect(copy).toStrictEqual(data);
  expect(structuredClone(copy)).toEqual(data);
  const changes = [
    () => copy.map.clear(),
    () => copy.map.get('a')?.pop(),
    () => copy.set.add(2),
    () => copy.bytes.sort(),
  ];
  for (const change of changes) expect(change).toThrow('immutable');
});

describe('`onlyNew`', { tags: 'slow' }, () => {
  const pausing: Scenario = {
    *nemesis(nemesis) {
      yield* nemesis.sleep(200);
      nemesis.pause(1);
      yield* nemesis.sleep(200);
      nemesis.resume(1);
    },
  };
  const onEtcd = { machines: { etcd: etcd() }, workload: steadyWrites() } as unknown as Scenario;

  it.each<[string, Scenario, OperationFilter]>([
    ['all operations', {}, {}],
    ['a kind and a client', {}, { kind: 'odd', client: 2 }],
    ['a range of time', {}, { fromMs: 100, toMs: 300 }],
    ['a fault', {}, { during: 'pause' }],
    ["etcd's operations on a machine", onEtcd, { kind: 'write', machine: 'n1' }],
  ])('returns exactly the entries that are new among %s', (_, fields, filter) => {
    const seen = new Set<HistoryEntry>();
    const agrees = ({ history }: RunState): void => {
      const unseen = history(filter).filter((each) => !seen.has(each));
      expect(history({ ...filter, onlyNew: true })).toEqual(unseen);
      expect(history({ ...filter, onlyNew: true })).toEqual(unseen);
      for (const each of unseen) seen.add(each);
    };
    // Another property must not use up what is new.
    const other = ({ history }: RunState): void => void history({ ...filter, onlyNew: true });
    expect(violationsOf({ ...pausing, ...fields, always: { other, agrees } })).toEqual([]);
    expect(new Set([...seen].map(({ status }) => status)).size).toBeGreaterThan(1);
  });

  it('returns each log line once, also to a property that skips events, and all of them to `check`', () => {
    const seen = new Map<object, number>();
    let calls = 0;
    const reads = ({ logs }: RunState): void => {
      if (++calls % 7 !== 0) return;
      for (const each of logs('served', { onlyNew: true })) seen.set(each, (seen.get(each) ?? 0) + 1);
    };
    const check = ({ logs }: RunState): void => {
      expect(logs('served', { onlyNew: true })).toEqual(logs('served'));
      expect(
        logs('served')
          .slice(0, 20)
          .map((each) => seen.get(each)),
      ).toEqual(Array(20).fill(1));
    };
    expect(violationsOf({ always: { reads }, check })).toEqual([]);
  });

  it('fails at the operation that violates an invariant', () => {
    const early = ({ history }: RunState): void =>
      none(history({ onlyNew: true }).filter(({ id }) => id === 9));
    expect(runWith({ always: { early } }).violations).toMatchObject([
      { id: 'always/early', operations: [9] },
    ]);
  });

  it('is refused by unique(), which would compare only the lines of one event', () => {
    const distinct = (onlyNew: boolean): Scenario => ({
      always: { distinct: ({ logs }: RunState) => unique(logs('served', { onlyNew }), 'request') },
    });
    expect(() => runWith(distinct(true))).toThrow('Remove `onlyNew`');
    expect(runWith(distinct(false)).violations).toMatchObject([{ id: 'always/distinct' }]);
    const check = ({ logs }: RunState): void => unique(logs('served', { onlyNew: true }), 'atMs');
    expect(violationsOf({ clients: 1, check })).toEqual([]);
  });

  it('is refused if it is misspelt, or given to measure()', () => {
    expect(() => runWith({ check: ({ logs }) => none(logs('a', { new: true } as object)) })).toThrow('`new`');
    expect(() => runWith({ check: ({ measure }) => void measure({ onlyNew: true } as object) })).toThrow(
      '`onlyNew`',
    );
  });
});

it('unique() finds a duplicate in records that it has partly compared before', () => {
  const [a, b, c, again] = [1, 2, 3, 2].map((id) => frozenCopy({ id, kind: 'x' }));
  const changing = { id: 4 };
  const isUnique = (field: string, ...records: unknown[]): boolean => {
    try {
      unique(records as LogRecord[], field);
      return true;
    } catch {
      return false;
    }
  };
  expect([isUnique('id', a, b), isUnique('id', a, b, c), isUnique('id', a, again)]).toEqual([
    true,
    true,
    true,
  ]);
  expect([isUnique('id', a, again, b), isUnique('id', a, again, b), isUnique('kind', a, again)]).toEqual([
    false,
    false,
    false,
  ]);
  expect([isUnique('id', a), isUnique('id', a, changing)]).toEqual([true, true]);
  changing.id = 1;
  expect(isUnique('id', a, changing)).toBe(false);
});

it('a long list keeps its contents while the run goes on', { tags: 'slow' }, () => {
  const kept: { readonly lazy: unknown[]; readonly plain: unknown[] }[] = [];
  const keeps = ({ history, logs }: RunState): void => {
    const { length } = history();
    if (length < lazyLengthMin + 50 + 50 * kept.length) return;
    // Both are lazy, because nothing has needed a whole list lately.
    for (const [lazy, other] of [
      [history(), history()],
      [logs('served'), logs('served')],
    ] as const)
      kept.push({ lazy, plain: other.slice(0) });
  };
  expect(runWith({ clients: 20, durationMs: 2000, always: { keeps } }).passed).toBe(true);
  expect(kept.length).toBeGreaterThan(3);
  expect(kept.every(({ lazy }) => types.isProxy(lazy))).toBe(true);
  expect(kept.some(({ plain }) => plain.some((each) => (each as HistoryEntry).status === 'pending'))).toBe(
    true,
  );
  for (const { lazy, plain } of kept)
    expect(plain.every((each, at) => each === lazy[at]) && lazy.length).toBe(plain.length);
});

it('a filter examines an operation when it changes, and not at every event', { tags: 'slow' }, () => {
  const update = vi.spyOn(Selection.prototype, 'update');
  let [examined, count] = [0, 0];
  const reads = ({ history }: RunState): void => {
    count = history().length;
    const selection = update.mock.contexts.at(-1) as Selection;
    if (vi.isMockFunction(selection.accepts)) return;
    const { accepts } = selection;
    examined = 0;
    vi.spyOn(selection, 'accepts').mockImplementation((row) => (examined++, accepts(row)));
  };
  runWith({ always: { reads } });
  update.mockRestore();
  expect(count).toBeGreaterThan(40);
  expect(examined / count).toBeCloseTo(2, 0);
});
