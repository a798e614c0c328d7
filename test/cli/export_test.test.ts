/** The source that `detcd export` writes. export_test.long.test.ts runs the command and its tests. */
import { format } from 'prettier';
import { describe, expect, it } from 'vitest';
import { nemesisScript } from '../../sim/search/stored/nemesis_script.ts';
import { type TestParts, withOnlyTest } from '../../cli/export_test/test_source.ts';
import type { FaultStep } from '../../sim/faults/steps.ts';
import { builtInFaults as registry } from '../../sim/services/etcd/faults/index.ts';

const replicas = [1, 2, 3, 4, 5].map((id) => ({ id, kind: 'member', name: `n${id}` }) as const);

const options = { registry, programs: ['job'], durationMs: 2000 };

const steps: FaultStep[] = [
  { sleepMs: 1200 },
  { leader: 'n2' },
  { until: { machine: 'n2', kind: 'send', target: 'n4', text: 'append', nth: 2 } },
  { inject: { kind: 'partition', from: ['n2'], to: ['n1', 'n3', 'n4', 'n5', 'c1'] } },
  { inject: { kind: 'partition', from: ['n1', 'n3', 'n4', 'n5', 'c1'], to: ['n2'] } },
  { leader: 'n3' },
  { inject: { kind: 'crash', member: 'n3', mode: 'drop' } },
  { inject: { kind: 'pause', member: 'n5' } },
];

describe('the script', () => {
  it('selects replicas by role', () => {
    expect(nemesisScript(steps, { ...options, replicas, repeats: false })).toEqual([
      'yield* nemesis.sleep(1200);',
      'const leader = yield* nemesis.untilLeader();',
      'if (leader === 0) return;',
      'for (let i = 0; i < 2; i++) {',
      '  yield* nemesis.untilBoundary(',
      "    { machine: leader, kind: 'send', target: /^n\\d/, text: /^append$/ },",
      '    5000,',
      '  );',
      '}',
      "nemesis.partition([leader], [...nemesis.peers(leader), 'c1']);",
      'const leader2 = yield* nemesis.untilLeader(10_000, leader);',
      'if (leader2 === 0) return;',
      "nemesis.crash(leader2, 'drop');",
      'const follower = nemesis.random.pick(nemesis.peers(leader, leader2));',
      'nemesis.ifPossible(() => nemesis.pause(follower));',
    ]);
  });

  it('can name the machines instead', () => {
    expect(nemesisScript(steps, { ...options, replicas: null, repeats: false }).slice(-3)).toEqual([
      "nemesis.partition(['n2'], ['n1', 'n3', 'n4', 'n5', 'c1']);",
      "nemesis.crash('n3', 'drop');",
      "nemesis.ifPossible(() => nemesis.pause('n5'));",
    ]);
  });

  it('repeats in time even without its anchor, and never restarts a finished job', () => {
    const kill: FaultStep[] = [
      { until: { machine: 'job', kind: 'sync' } },
      { inject: { kind: 'kill', member: 'job' } },
      { inject: { kind: 'restart', member: 'job' } },
    ];
    expect(nemesisScript(kill, { ...options, replicas: null, repeats: true }).slice(1, 5)).toEqual([
      'for (;;) {',
      "  yield* nemesis.untilBoundary({ machine: 'job', kind: 'sync' }, 500);",
      "  if (!nemesis.isUp('job')) return;",
      "  nemesis.kill('job');",
    ]);
  });

  it('injects a fault without a method as data', () => {
    const slow = { kind: 'disk', member: 'n1', syncMinNs: 1, syncMeanNs: 2, lyingSync: true };
    expect(nemesisScript([{ inject: slow }], { ...options, replicas: null, repeats: false })).toEqual([
      "nemesis.inject({ kind: 'disk', member: 'n1', syncMinNs: 1, syncMeanNs: 2, lyingSync: true });",
    ]);
  });
});

describe('the copy of a test file', () => {
  const parts: TestParts = {
    name: "it's new",
    comment: ['Why.'],
    fields: ['seeds: 10'],
    script: ["nemesis.kill('app');"],
  };
  const copy = (source: string, name = 'second', given = {}): string =>
    withOnlyTest({ path: 'a.test.ts', source, name, isOnlyTest: false, options: given }, parts);

  it(
    'has only that test, its suites and the imports that they use, and is formatted',
    { tags: 'slow' },
    async () => {
      const copied = copy(`import { node, none, unique } from 'detcd';
import { simTest } from 'detcd/vitest';
import { describe, it } from 'vitest';
import { other } from './other.ts';

const app = node('./app.ts' as string);

// About the first.
simTest('first', { seeds: 1, check: ({ logs }) => unique(logs(other), 'id') });

describe('suite', () => {
  it('is plain', () => {});
  simTest(
    'second',
    { seeds: 200, clients: 2, finds: 'x' },
    {
      machines: { app },
      clients: 1,
      nemesis: { faults: ['kill'] },
      // Kept.
      check({ logs }) {
        none(logs('bad'));
      },
    },
  );
});

for (const name of ['a', 'b']) simTest(name, { seeds: 1 });
`);
      expect(copied).toBe(`import { node, none } from 'detcd';
import { simTest } from 'detcd/vitest';
import { describe } from 'vitest';

const app = node('./app.ts' as string);

describe('suite', () => {
  // Why.
  simTest('it\\'s new', {
    machines: { app },
    // Kept.
    check({ logs }) {
      none(logs('bad'));
    },
    clients: 2,
    seeds: 10,
    *nemesis(nemesis) {
      nemesis.kill('app');
    },
  });
});
`);
      const plain = copied.replace("it\\'s", 'it is');
      expect(await format(plain, { parser: 'typescript', singleQuote: true })).toBe(plain);
    },
  );

  it('spreads a scenario that is not written in the call', () => {
    expect(copy("simTest('second', { seeds: 5 }, billing(true));\n")).toContain(
      '  ...billing(true),\n  seeds: 10,',
    );
  });

  it('turns off a `finds` that it cannot leave out', () => {
    expect(copy("simTest('second', options, base);", 'second', { finds: 'x' })).toContain(
      'finds: undefined,',
    );
  });

  it('keeps other code, and stays valid', () => {
    const loop = 'for (const it of lines) it.trim();';
    const copied = copy(`${loop}\nif (a) simTest('first', {}); else simTest('second', {});`);
    expect(copied).toContain(`${loop}\nif (a) {} else`);
  });

  it.each([
    ['([a], b) => ({ ...base(a, b), seeds: 1 })', '([a], b) => ({\n  ...base(a, b),\n  seeds: 10,'],
    ['build', '(...row) => ({\n  ...(build)(...row),\n  seeds: 10,'],
  ])('keeps one row of a table that is built by %s', (build, expected) => {
    const source = `simTest.each(rows)('row %#', ${build});`;
    const table = { template: 'row %#', index: 1 };
    const test = { path: 'a.test.ts', source, name: 'row 1', isOnlyTest: false, options: {}, table };
    expect(withOnlyTest(test, { ...parts, name: '5%d' })).toContain(
      `simTest.each(rows.slice(1, 2))('5%%d', ${expected}`,
    );
  });

  it('is refused if the name is computed', () => {
    expect(() => copy("for (const name of ['second']) simTest(name, {});")).toThrow(
      /a\.test\.ts: .*plain string/,
    );
  });
});
