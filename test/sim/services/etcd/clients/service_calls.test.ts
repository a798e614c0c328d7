/** The watches and the programs' calls in the history, and the text that workloads and properties see. */
import { describe, expect, expectTypeOf, it } from 'vitest';
import { type ByteString, fromExactText, fromText, toExactText } from '../../../../../core/base/bytes.ts';
import {
  bytes,
  type EtcdScenario,
  Follower,
  prefixRange,
  text,
  withNamespace,
} from '../../../../../scenarios/api.ts';
import {
  callback,
  etcd,
  type HistoryEntry,
  node,
  none,
  run,
  scenario,
} from '../../../../../sim/api/library.ts';
import { completeScenario } from '../../../../../sim/load/complete_scenario.ts';
import { callsOf } from '../../../../../sim/trace/queries/listings.ts';
import { explain, outline } from '../../../explain/support.ts';
import { project } from '../../../runtimes/node/project.ts';

const slow = { tags: 'slow' };
const calm = { clients: 1, durationMs: 500, *nemesis() {} };
const machines = { etcd: etcd({ members: 1 }) };

/** Lists `/p/`, writes `/p/b`, and only then watches, so that it misses that write unless it `resumes`. */
const cache = (resumes: boolean): Partial<EtcdScenario> => ({
  ...calm,
  machines,
  *workload({ etcd: client }) {
    yield* client.put('/p/a', '1');
    const list = yield* client.range(prefixRange('/p/'));
    if (list.status !== 'ok') return;
    yield* client.put('/p/b', 'é');
    const start_revision = resumes ? list.response.header.revision + 1 : 0;
    const watch = yield* client.watch({ ...prefixRange('/p/'), start_revision });
    yield* watch.next(150);
    yield* client.delete('/p/a');
    yield* watch.next(150);
  },
});

const startsAfterList: EtcdScenario['check'] = ({ history }) => {
  const [list] = history({ service: 'etcd', kind: 'get' });
  const watches = history({ service: 'etcd', kind: 'watch' });
  none(watches.filter(({ response }) => response?.startRevision !== Number(list?.response?.revision) + 1));
};

describe('a watch', () => {
  it('is in the history with its events, but only for a filter that names it', slow, () => {
    const seen: Record<string, HistoryEntry[]> = {};
    const counts: unknown[] = [];
    const { passed } = run({
      ...cache(true),
      machines,
      always: {
        counts({ history }) {
          for (const { response } of history({ kind: 'watch', onlyNew: true }))
            counts.push(response?.events.length);
          return true;
        },
      },
      check({ history }) {
        expectTypeOf(history({ kind: 'watch' })[0]?.response?.startRevision).toEqualTypeOf<
          number | undefined
        >();
        Object.assign(seen, {
          all: history(),
          reads: history({ kind: 'read' }),
          watches: history({ kind: 'watch' }),
        });
      },
    });
    expect(passed).toBe(true);
    expect(seen['all']?.map(({ kind }) => kind)).toEqual(['put', 'get', 'put', 'delete']);
    expect(seen['reads']).toHaveLength(1);
    const events = [
      { type: 'PUT', kv: { key: '/p/b', value: 'é', mod_revision: 3 } },
      { type: 'DELETE', kv: { key: '/p/a', mod_revision: 4 } },
    ];
    expect(seen['watches']).toMatchObject([
      {
        client: 1,
        caller: 'c1',
        machine: 'n1',
        request: { kind: 'watch', key: '/p/', range_end: '/p0', start_revision: 3 },
        response: { startRevision: 3, revision: 4, events },
      },
    ]);
    expect(counts.slice(-4)).toEqual([undefined, 0, 1, 2]);
  });

  it.each([
    ['cites it', startsAfterList],
    ['reads its keys', ({ services }) => !('/p/b' in services.etcd.keys('/p/'))],
  ] as [string, EtcdScenario['check']][])(
    'is shown with its missed write if a check %s',
    slow,
    (_, check) => {
      const missesOf = (resumes: boolean, own = check) => {
        const file = explain({
          scenario: completeScenario({ ...cache(resumes), machines, check: own }, 'a.ts'),
        });
        const misses = file.explanation.steps.filter(
          ({ label }) => label.messageId === 'etcd-step/watch-misses',
        );
        return { file, misses: misses.map(({ label }) => label.fields) };
      };
      const { file, misses } = missesOf(false);
      expect(misses).toMatchObject([
        { client: 'c1', known: 2, start: 4, revision: 3, write: 'put /p/b = é' },
      ]);
      expect(outline(file.explanation).join('\n')).toMatch(/read of \/p\/[^]*put \/p\/b[^]*misses/);
      expect(callsOf(file)[3]).toMatchObject({
        request: 'watch /p/../p0',
        response: 'created at revision 3',
      });
      expect(missesOf(true, ({ services }) => !('/p/b' in services.etcd.keys('/p/'))).misses).toEqual([]);
    },
  );
});

describe("a program's calls", () => {
  const source = `import { Etcd3 } from 'etcd3';
    const etcd = new Etcd3({ hosts: 'etcd:2379' });
    await etcd.getAll().prefix('/p/').exec();
    await etcd.if('/p/b', 'Version', '==', 0).then(etcd.put('/p/b').value('é')).commit();
    await etcd.watch().prefix('/p/').create();
    await etcd.put('/p/c').value('1');`;
  const withProgram = () => ({ ...machines, app: node(`${project({ 'app.mjs': source })}/app.mjs`) });

  it("have a workload's shapes, and a filter needs `service` for them if there are clients", slow, () => {
    const seen: Record<string, HistoryEntry[]> = {};
    const runWith = (clients: number) =>
      run({
        ...calm,
        machines: withProgram(),
        clients,
        ...(clients > 0 && {
          *workload(client) {
            yield* client.put('a', '1');
          },
        }),
        check({ history }) {
          Object.assign(seen, { plain: history(), all: history({ service: 'etcd' }) });
          seen['watches'] = history({ service: 'etcd', kind: 'watch' });
        },
      });
    expect(runWith(0).violations).toEqual([]);
    expect(seen['plain']).toMatchObject([
      {
        caller: 'app',
        client: 0,
        machine: 'n1',
        request: { kind: 'get', key: '/p/' },
        response: { kvs: [] },
      },
      { request: { kind: 'compareAndSwap', key: '/p/b', value: 'é' }, response: { succeeded: true } },
      { request: { kind: 'put', key: '/p/c', value: '1' }, response: { revision: 3 } },
    ]);
    expect(seen['watches']).toMatchObject([
      { response: { startRevision: 3, events: [{ kv: { key: '/p/c' } }] } },
    ]);
    expect(runWith(1).violations).toEqual([]);
    expect(seen['plain']).toMatchObject([{ caller: 'c1', kind: 'put' }]);
    expect(seen['all']).toHaveLength(4);
    expect(seen['all']).toEqual(seen['all']?.toSorted((a, b) => a.startMs - b.startMs));
  });

  it('show a missed write', slow, () => {
    const definition = { ...calm, clients: 0, machines: withProgram(), check: startsAfterList };
    const { explanation } = explain({ scenario: completeScenario(definition as never, 'a.ts') });
    expect(explanation.steps.find(({ label }) => label.messageId === 'etcd-step/watch-misses')).toMatchObject(
      {
        label: { fields: { client: 'app', known: 1, revision: 2 } },
      },
    );
  });

  it('are refused for a name that is no etcd', slow, () => {
    expect(() =>
      run({ ...calm, machines, check: ({ history }) => none(history({ service: 'db' })) }),
    ).toThrow('`service` has "db", which names no service whose calls are recorded. Use etcd.');
  });
});

describe('keys and values', () => {
  it('are decoded without loss', () => {
    for (const raw of ['\xff\xff', 'a\xc3(', '\xed\xb2\x80', '\xc3\xa9\xe9', '\xf0\x9f\xa6\x80\x80'])
      expect(fromExactText(toExactText(raw as ByteString))).toBe(raw);
    expect(fromExactText('é键🦀')).toBe(fromText('é键🦀'));
  });

  it.each(['é', 'ÿ', 'п', '键', 'Ã©', '\udcff'])('are the text %j through every method', slow, (word) => {
    const read: unknown[] = [];
    const { violations } = run({
      ...calm,
      machines,
      *workload(client) {
        yield* client.put(`${word}/a`, word);
        const put = { key: bytes(`${word}/b`), value: word };
        yield* client.etcd.txn({
          compare: [],
          success: [
            { kind: 'put', put },
            { kind: 'put', put: { key: '🦀' } },
          ],
          failure: [],
        });
        const list = yield* client.etcd.range(
          word === '\udcff' ? prefixRange(`${word}/`) : prefixRange(word),
        );
        if (list.status === 'ok') read.push(list.response.kvs.map(({ key, value }) => [key, text(value)]));
      },
      check({ history, services }) {
        read.push(history({ kind: 'get' })[0]?.response?.kvs?.map(({ key, value }) => [key, value]));
        read.push(Object.entries(services.etcd.keys(word)));
      },
    });
    expect(violations).toEqual([]);
    const pairs = [
      [`${word}/a`, word],
      [`${word}/b`, word],
    ];
    expect(read.slice(-3)).toEqual([pairs, pairs, pairs]);
  });

  it.each([
    ['ÿ', 'Ā'],
    ['\x7f', '\udc80'],
    ['\udcff', '0'],
    ['\uffff', '🦀'],
  ])('keep a recipe with a prefix that ends in %j from a key that ends in %j', slow, (last, next) => {
    const prefix = bytes(`/${last}`);
    const read: unknown[] = [];
    run({
      ...calm,
      machines,
      *workload({ etcd: client }) {
        for (const key of [`${prefix}a`, `/${next}`, '0']) yield* client.put(key, '');
        const all = yield* withNamespace(client, prefix).range(prefixRange(''));
        if (all.status === 'ok') read.push(all.response.kvs.map(({ key }) => key));
        const follower = new Follower(client, prefix);
        yield* follower.next(100);
        read.push(follower.all().map(({ key }) => key));
      },
    });
    expect(read.slice(-2)).toEqual([['a'], [`${prefix}a`]]);
  });
});

describe.each([
  ['etcd', machines],
  ['a callback program', { app: callback(() => ({}), { count: 1 }) }],
])('`client.over` of a client of %s', (_, own) => {
  it.each([
    [{}, 1],
    [{ windDownMs: 0 }, 0],
  ])('with %j lets the code after its loop run %i times', slow, (options, count) => {
    let lines: unknown[] | undefined;
    run(
      scenario({
        ...calm,
        ...options,
        machines: own as typeof machines,
        *workload(client) {
          while (!client.over) yield* client.sleep(100);
          client.log('done');
        },
        check: ({ logs }) => void (lines = logs('done')),
      }),
    );
    expect(lines).toHaveLength(count);
  });
});
