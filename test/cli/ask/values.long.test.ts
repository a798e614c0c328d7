/** `detcd show RUN value`. */
import { describe, expect, it } from 'vitest';
import type { Hit } from '../../../sim/trace/queries/question.ts';
import { savedProject } from './saved_project.ts';

describe('Node programs', () => {
  const { answer, problem, show } = savedProject({
    'app.ts': `import { double } from 'twice';
      import { add } from './a/util.cjs';
      import { halve } from './b/util.cjs';
      interface Order {
        id: number;
      }
      const queue: Order[] = [];
      async function take(order: Order, password = 'correct-horse-7'): Promise<void> {
        await null;
        const total = queue.reduce((sum, { id }) => add(sum, id), 0);
        queue.push(order);
        if (total < 0)
          console.log('negative', password);
        console.log(halve(double(total)));
      }
      async function main() {
        for (const id of [1, 2, 3]) {
          await new Promise((done) => setTimeout(done, 200));
          await take({ id });
        }
        for (let i = 0; i < 1e6; i++) add(i, 0);
      }
      void main();`,
    'a/util.cjs': 'exports.add = function add(a, b) {\nreturn a + b; };',
    'b/util.cjs': 'exports.halve = (n) => {\nreturn n / 2; };\n//# sourceMappingURL=util.map',
    'b/util.map': JSON.stringify({
      version: 3,
      sources: ['../src/halve.ts'],
      names: [],
      mappings: 'AAAA;AAIA',
    }),
    'node_modules/twice/index.js': 'exports.double = (n) => {\nreturn 2 * n; };',
    'clients.mjs': 'export default async (client) => client.log("ran");',
    'scenario.mjs': `import { node, nodeWorkload } from 'detcd';
      export default { machines: { app: node('./app.ts') }, workload: nodeWorkload('./clients.mjs'), clients: 1,
        durationMs: 1000, nemesis: { faults: [] }, check: () => true };`,
  });
  const valuesOf = (line: string, ...more: string[]) =>
    (answer(`value ${line}`, ...more).hits as Hit[]).map(({ value, error }) => value ?? error);

  it("has each hit's variables and async callers, and none for the line's own callback", () => {
    const { hits } = answer('value app.ts:10');
    expect(hits).toHaveLength(3);
    expect(hits[1]).toMatchObject({
      machine: 'app',
      variables: { order: '{ id: 2 }', queue: '[ { id: 1 } ]', password: '[redacted]' },
      stack: [
        { file: 'app.ts', line: 10, function: 'take' },
        { file: 'app.ts', line: 19, function: 'main' },
      ],
    });
  });

  it('goes on unchanged after an expression that throws or has a side effect', () => {
    const expression =
      'order.id === 1 ? order.a.b : order.id === 2 ? queue.pop() : [...queue].map((each) => each.id)';
    expect(valuesOf('app.ts:11', expression)).toEqual([
      expect.stringContaining('threw TypeError'),
      expect.stringContaining('side effect'),
      '[ 1, 2 ]',
    ]);
  });

  it('reads a dependency and the clock, within a period', () => {
    expect(valuesOf('twice/index.js:2 {n,ms:Date.now()%1000} --from 350ms --to 550ms')).toEqual([
      expect.stringMatching(/^\{ n: 1, ms: 4\d\d \}$/),
    ]);
  });

  it('does not read the clock inside a string', () => {
    expect(valuesOf('twice/index.js:2 `Date.now()=${Date.now()%1000}` --from 350ms --to 550ms')).toEqual([
      expect.stringMatching(/Date\.now\(\)=4\d\d/),
    ]);
  });

  it('follows a source map', () => {
    const { hits } = answer('value halve.ts:5 n');
    expect(hits[2].value).toBe('6');
    expect(hits[2].stack[0]).toMatchObject({ file: 'src/halve.ts', line: 5 });
  });

  it('reads a workload, in a function that shares its line', () => {
    expect(answer('value clients.mjs:1 --machine c1', 'typeof client').hits).toMatchObject([
      { value: "'undefined'" },
      { machine: 'c1', value: "'object'" },
    ]);
  });

  it('stops early on a hot line', () => {
    expect(answer('value a/util.cjs:2 a')).toMatchObject({ hits: { length: 100 }, isTruncated: true });
  });

  it('says that a line never ran', () => {
    expect(show('value app.ts:13')).toMatchObject({
      code: 0,
      err: expect.stringContaining('app.ts:13 never ran'),
    });
  });

  it.each([
    ['app.ts:5', 'app.ts:5 has no code'],
    ['util.cjs:2', 'ambiguous. Name one of a/util.cjs'],
    ['index.js:2', 'It loaded node_modules/twice/index.js'],
    ['app.ts:10 for(;;);', 'endless loop'],
    ['app.ts:10 queue[', 'not a JavaScript expression'],
  ])('rejects %s', (line, message) => {
    expect(problem(`value ${line}`)).toContain(message);
  });
});

describe("the scenario's own code", () => {
  const { answer } = savedProject({
    'scenario.mjs': `import { callback } from 'detcd';
      function counter(machine) {
        const ticks = [];
        for (const ms of [100, 200]) machine.after(ms, () => {
          ticks.push(ms);
        });
        return {};
      }
      export default { machines: { n: callback(counter, { count: 2 }) }, durationMs: 1000, nemesis: { faults: [] },
        check({ isFinal }) {
          return isFinal;
        } };`,
  });

  it('reads a callback machine', () => {
    expect(answer('value scenario.mjs:5 ticks --machine n-2').hits).toMatchObject([
      { machine: 'n-2', value: '[]', stack: [{ file: 'scenario.mjs', line: 5 }] },
      { machine: 'n-2', value: '[ 100 ]' },
    ]);
  });

  it('reads a check', () => {
    expect(answer('value scenario.mjs:11 isFinal').hits).toMatchObject([{ value: 'true' }]);
  });
});
