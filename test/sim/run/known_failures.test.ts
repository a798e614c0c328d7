/** Tests the identity of failures, and that a known one hides no other. */
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  callback,
  type KnownFailure,
  none,
  replay,
  run,
  type Scenario,
  scenario as scenarioOf,
  shrink,
} from '../../../sim/api/library.ts';
import { patternOf } from '../../../sim/run/verdict/known_failures.ts';
import { hasOnlyKnownFailures } from '../../../sim/trace/known_failure.ts';
import { type Violation, violationKey } from '../../../sim/trace/violation.ts';
import { project, simulated } from '../runtimes/node/project.ts';

const entryFor = (violation: Violation | undefined): KnownFailure => ({
  reason: 'ticket 1',
  id: '',
  ...(violation && patternOf(violation)),
});
const quiet = { durationMs: 3000, recoveryMs: 100, nemesis: { faults: [] } } satisfies Scenario;
const idle = callback(() => ({}), { count: 1 });

/** Runs two machines of one program, which call `first` and later `second`. */
function crashing(first: string, second: string, knownFailures: KnownFailure[] = [], prefix = '') {
  const main = `${prefix}function must(holds) {
  if (!holds) throw new Error('broken');
}
if (require('os').hostname() === 'app-1') setTimeout(() => {
  ${first};
}, 100);
else setTimeout(() => {
  ${second};
}, 200);`;
  return simulated({ 'a.js': main }, (node) => ({
    ...quiet,
    machines: { app: node('a.js', { count: 2, restart: 'never' }) },
    knownFailures,
  })).info.verdict;
}

it('the printed entry of one `none` leaves another on the same line', () => {
  const logging = (topic: string, knownFailures: KnownFailure[] = []) =>
    run({
      ...quiet,
      machines: { app: callback(({ log }) => (log(topic), {}), { count: 1 }) },
      check: ({ logs }) => (none(logs('lost')), none(logs('late'))),
      knownFailures,
    }).violations;
  const entry = entryFor(logging('lost')[0]);
  expect([logging('lost', [entry]).length, logging('late', [entry]).length]).toEqual([0, 1]);
});

describe('the printed entry of a crash', () => {
  it.each([
    ['errors that differ in a number', "throw new Error('status 500')", "throw new Error('status 429')"],
    ['uses of one helper', 'must(1 > 2)', 'must(2 > 3)'],
    ['equal first lines', "throw new Error(\n'lost')", "throw new Error(\n'late')"],
    ['rejections without a stack', "Promise.reject('lost')", "Promise.reject('late')"],
    [
      'errors that one handler prints',
      "console.error(new Error('lost')), process.exit(1)",
      "console.error(new TypeError('late')), process.exit(1)",
    ],
    ['exit codes', 'process.exit(3)', 'process.exit(4)'],
  ])('leaves the second bug, also after lines have moved: %s', { tags: 'slow' }, (_, first, second) => {
    const entry = entryFor(crashing(first, second).violations[0]);
    const verdict = crashing(first, second, [entry], '\n\n');
    expect(verdict.knownFailures).toEqual([{ entry, runs: 1 }]);
    expect(verdict.violations.map(({ fields }) => fields['machine'])).toEqual(['app-2']);
    expect(hasOnlyKnownFailures(verdict)).toBe(false);
    expect(hasOnlyKnownFailures(crashing(first, '', [entry]))).toBe(true);
  });

  it('has no credential', () => {
    const line = "throw new Error('postgres://app:hunter2secret@db/app is down')";
    const entry = entryFor(crashing(line, '').violations[0]);
    expect(JSON.stringify(entry)).not.toContain('hunter');
    expect(crashing(line, '', [entry]).passed).toBe(true);
  });
});

it('matches by function', () => {
  const entry = { reason: 'r', id: 'process/no-failure', file: 'a.js', function: 'must' };
  expect(crashing('must(false)', 'null.x', [entry]).violations).toMatchObject([
    { fields: { name: 'TypeError' } },
  ]);
});

it('tells hangs apart by the awaited operation', () => {
  const hanging = scenarioOf({
    ...quiet,
    machines: {
      store: callback(({ nowMs }) => {
        const startMs = nowMs();
        return { onRequest: (_, respond) => nowMs() < startMs + 200 && respond(1) };
      }),
    },
    clients: 2,
    *workload(client) {
      for (;;) yield* client.request(1, { op: client.number === 1 ? 'read' : 'write' });
    },
  });
  const { violations } = run(hanging);
  expect(violations.map(({ cause }) => cause)).toEqual([{ operation: 'read' }, { operation: 'write' }]);
  expect(new Set(violations.map(violationKey)).size).toBe(2);
  const rest = run(hanging, { knownFailures: [entryFor(violations[0])] });
  expect(rest.violations).toMatchObject([{ cause: { operation: 'write' } }]);
});

it('continues the faults and the invariant after its known violation', () => {
  const scenario: Scenario = {
    machines: { a: idle },
    durationMs: 20_000,
    *nemesis(nemesis) {
      yield* nemesis.sleep(1000);
      yield* nemesis.bounce(1, 100);
      yield* nemesis.sleep(10_000);
      yield* nemesis.bounce(1, 100);
    },
    always: {
      calm: ({ summary: { crashes } }) => [
        crashes > 0 ? 'one crash' : null,
        crashes > 1 ? 'two crashes' : null,
      ],
    },
  };
  const { violations } = run(scenario);
  expect(violations).toMatchObject([{ message: 'one crash' }]);
  expect(run(scenario, { knownFailures: [entryFor(violations[0])] }).violations).toMatchObject([
    { message: 'two crashes' },
  ]);
});

describe('a violation after a known failure', () => {
  const thrower = callback(({ after }) => {
    after(100, () => {
      throw new Error('lost');
    });
    return {};
  });
  const crash = { reason: 'r', id: 'process/no-failure' };
  const scenario = { ...quiet, machines: { a: thrower }, check: () => 'a job is missing' };

  it('is reported with a hint', () => {
    expect(run(scenario, { knownFailures: [crash] }).violations).toMatchObject([
      { id: 'scenario/check', details: [{ messageId: 'known/earlier' }] },
    ]);
  });

  it('is tolerated as a consequence only in a run that has that failure', () => {
    const knownFailures = [{ ...crash, consequences: ['scenario/check'] }];
    expect(run(scenario, { knownFailures }).violations).toEqual([]);
    const without = run({ ...scenario, machines: { a: idle } }, { knownFailures });
    expect(without).toMatchObject({ violations: [{ id: 'scenario/check' }], knownFailures: [{ runs: 0 }] });
  });

  it('is tolerated if it only says that the failure ended a phase', () => {
    const finalReads = function* () {
      yield* [];
      throw new Error('lost');
    };
    const failing = { ...quiet, machines: { a: idle }, finalReads };
    expect(run(failing).violations).toHaveLength(2);
    expect(run(failing, { knownFailures: [crash] }).violations).toEqual([]);
  });

  it('is the one that a saved trace replays and shrinks', () => {
    const { trace } = run(scenario, { knownFailures: [crash] }).save(join(project({}), 'out'));
    expect(replay(trace, scenario).violations).toMatchObject([{ id: 'scenario/check' }]);
    expect(shrink(trace, { scenario, attempts: 3 }).violations).toMatchObject([{ id: 'scenario/check' }]);
  });
});

it("lists a service's entries only if they occur", () => {
  const knownFailures = ['scenario/check', 'other'].map((id) => ({ id, reason: 'upstream' }));
  const service: typeof idle = { ...idle, create: (context) => ({ ...idle.create(context), knownFailures }) };
  expect(run({ ...quiet, machines: { a: service }, check: () => false })).toMatchObject({
    passed: true,
    knownFailures: [{ entry: knownFailures[0], runs: 1 }],
  });
});

it("applies to etcd's checkers, which then leave some checks undecided", { tags: 'long' }, () => {
  const options = { seed: 1, durationMs: 6000, bugs: ['respond-before-fsync'] };
  const ids = new Set(run('power-failure', options).violations.map(({ id }) => id));
  expect(ids.size).toBeGreaterThan(0);
  const knownFailures = [...ids].map((id) => ({ id, reason: 'injected' }));
  expect(run('power-failure', { ...options, knownFailures }).passed).toBe(true);
});

it('never tolerates a program that cannot be simulated', { tags: 'slow' }, () => {
  const knownFailures = [{ id: 'process/fully-simulated', reason: 'r' }];
  const { info } = simulated({ 'a.js': "fetch('http://localhost:81').catch(() => {})" }, { knownFailures });
  expect(info.verdict.violations).toMatchObject([{ id: 'process/fully-simulated' }]);
});

it('needs a reason', () => {
  expect(() => run({ machines: { a: idle }, knownFailures: [{ id: 'x' } as never] })).toThrow(/reason/);
});
