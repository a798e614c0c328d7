/** A workload's verdict is never dropped: its result, its commands and its last assertion. */
import assert from 'node:assert';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Client, etcd, httpStub, nodeWorkload, run, type Script } from '../../../sim/api/library.ts';
import { SyntaxTree } from '../../../sim/load/syntax.ts';
import { findLastAssertion } from '../../../sim/load/workload_ending.ts';
import { project } from '../runtimes/node/project.ts';
import { undecidedIn } from './support.ts';

const base = {
  machines: { api: httpStub() },
  clients: 1,
  durationMs: 500,
  recoveryMs: 100,
  nemesis: { faults: [] },
};
const runWith = (fields: object) => run({ ...base, ...fields });
const here = { file: expect.stringContaining('workload_ending.test.ts') };
const cutOff = { messageId: 'workload/assertion-not-reached' };

function* poll(client: Client): Script {
  yield* client.fetch('http://api/');
  yield* client.sleep(100);
}

function runModule(body: string, fields: object = {}) {
  const source = `const assert = require('assert');
    const poll = async (client) => { await client.operation('poll', async () => 1); await client.sleep(100); };
    module.exports = ${body};`;
  const folder = project({ 'clients.cjs': source });
  return runWith({ workload: nodeWorkload(join(folder, 'clients.cjs')), ...fields });
}

describe.for(['workload', 'finalReads'])('the result of `%s`', (phase) => {
  it.for([httpStub(), etcd({ members: 1 })])(
    'fails a generator if it is false (%#)',
    { tags: 'slow' },
    (api) => {
      const runReturning = (result: unknown) =>
        runWith({
          machines: { api },
          *[phase](client: Client) {
            yield* client.sleep(1);
            return result;
          },
        });
      expect(runReturning(false).violations).toContainEqual(
        expect.objectContaining({ id: 'workload/assertion', location: expect.objectContaining(here) }),
      );
      for (const result of [true, undefined, 0]) expect(runReturning(result).violations).toEqual([]);
    },
  );

  it('fails an async function if it is false', { tags: 'slow' }, () => {
    const name = phase === 'workload' ? 'default' : phase;
    const idsOf = (result: boolean) =>
      runModule(`{ default: poll, ${name}: (client) => poll(client).then(() => ${result}) }`).violations.map(
        ({ id }) => id,
      );
    expect(idsOf(false)).toContain('workload/assertion');
    expect(idsOf(true)).toEqual([]);
  });
});

describe('a command of fc.commands', () => {
  class Poll {
    #runs = 0;
    check = (): boolean => true;
    *run(_: object, client: Client): Script {
      yield* poll(client);
      client.log('ran', { runs: ++this.#runs });
    }
  }
  type Commanded = Client & { readonly input: Poll[] };
  const input = fc
    .commands([fc.constant(null).map(() => new Poll() as never)], { size: 'max', maxCommands: 5 })
    .filter((commands) => [...commands].length > 0);

  it('is a usage error with the line if it is never started', () => {
    function* withModelRun(client: Commanded): Script {
      fc.modelRun(() => ({ model: {}, real: client }), client.input as never[]);
      for (;;) yield* poll(client);
    }
    function* withoutYield(client: Commanded): Script {
      for (const command of client.input) command.run({}, client);
      yield* poll(client);
    }
    for (const workload of [withModelRun, withoutYield])
      expect(() => runWith({ input, workload })).toThrow(
        /ending.test.ts:\d+:\d+: command.run\(...\) does nothing/,
      );
  });

  it('runs with yield*, and keeps its private fields', () => {
    const { passed } = runWith({
      input,
      *workload(client: Commanded) {
        for (const command of client.input) yield* command.run({}, client);
      },
      check: ({ logs }: { logs: (topic: string) => unknown[] }) => logs('ran').length > 0,
    });
    expect(passed).toBe(true);
  });
});

describe('the last assertion', () => {
  it('leaves a run undecided until a generator reaches it', () => {
    function* workload(client: Client): Script {
      for (let i = 0; i < 50; i++) yield* poll(client);
      assert.equal(client.number, 1);
    }
    expect(undecidedIn(runWith({ workload }))).toMatchObject([{ ...cutOff, location: here }]);
    expect(runWith({ workload, windDownMs: 10_000 }).passed).toBe(true);
  });

  it('leaves a run undecided until an async function reaches it', { tags: 'slow' }, () => {
    const looping = (condition: string): string =>
      `async (client) => { while (${condition}) await poll(client); assert.ok(client); }`;
    expect(undecidedIn(runModule(looping('true')))).toMatchObject([{ ...cutOff, location: { line: 3 } }]);
    expect(runModule(looping('!client.over'), { windDownMs: 1000 }).passed).toBe(true);
  });

  const loop = 'while (yield* c.get()) yield* c.sleep(1);';
  it.for([
    [`${loop} assert.equal(yield* c.get(), 1);`, true],
    [`${loop} const got = yield* c.get(); expect(got).toBe(1); c.log('done');`, true],
    [`${loop} equal(1, 2);`, true],
    [`${loop} yield* verify(c);`, true],
    [`${loop} return (yield* c.get()) === 1;`, true],
    [`${loop} if (c.lost) throw new Error();`, true],
    [`${loop} if (c.number === 1) { const got = yield* c.get(); assert(got); }`, true],
    [`while (!c.over) yield* c.get(); ${loop} assert.fail();`, true],
    [`try { ${loop} } finally { assert.fail(); }`, true],
    [loop, false],
    [`${loop} assert(false);`, false],
    [`assert(c); ${loop}`, false],
    ['for (;;) assert(yield* c.get());', false],
    ['for (;;) yield* verify(c);', false],
    ['yield* checkForever(c);', false],
    ['yield* c.get(assert(c));', false],
    [`${loop} assert.fail('the loop must not end');`, false],
    [`${loop} throw new Error('the loop must not end');`, false],
    [`try { ${loop} } catch (error) { assert(error); }`, false],
    [`if (c.isEndless) { ${loop} } else assert(yield* c.get());`, false],
  ] as const)('in `%s` is found: %s', ([body, isFound]) => {
    const tree = new SyntaxTree(
      'workload.js',
      `import { equal } from 'node:assert';
      function* workload(c) { ${body} }
      function* verify(c) { assert(yield* c.get()); }
      function* checkForever(c) { assert(c); for (;;) yield* verify(c); }`,
    );
    const node = tree.nodes.find(({ type }) => type === 'FunctionDeclaration');
    assert(node);
    expect(findLastAssertion({ tree, node }) !== undefined).toBe(isFound);
  });
});
