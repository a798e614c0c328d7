/** Broken programs and blind checks must not pass, and sound ones that resemble them must. */
import { describe, expect, it } from 'vitest';
import { callback, type Client, none, run, type Scenario } from '../../sim/api/library.ts';
import { runScenario } from '../../sim/run/run.ts';
import { inconclusiveReasons } from '../../sim/run/verdict/tested_something.ts';
import { scenarioOf } from '../runtimes/node/project.ts';

const short = { durationMs: 3000, recoveryMs: 100, nemesis: { faults: [] } };

function reasonsOf(...[files, fields]: Parameters<typeof scenarioOf>) {
  const { info } = runScenario({
    scenario: { ...scenarioOf(files, fields), rejectsVacuousPass: true },
    seed: '1',
  });
  expect(info.verdict.violations).toEqual([]);
  return inconclusiveReasons(info.activity ? [info.activity] : [], 'sample');
}

function reasonsOfProgram(code: string, fields: Scenario = {}, count = 1) {
  return reasonsOf({ 'app.js': code }, (program) => ({
    ...short,
    machines: { app: program('app.js', { mayFail: true, count }) },
    ...fields,
  }));
}

describe('a program', () => {
  const idle = 'setInterval(() => {}, 1000);';
  const write = "require('fs').writeFileSync('done', '');";

  it.for([
    ["throw new Error('no config');", 'programs/keeps-failing'],
    ['setTimeout(() => process.exit(2), 100);', 'programs/keeps-failing'],
    [`${write} console.log('fatal', 'no queue');`, 'programs/gave-up'],
    ["console.error('no queue');", 'programs/gave-up'],
    [`${write} console.error('startup failed: no queue');`, 'programs/gave-up'],
    ['Promise.reject(new Error()).catch(() => {});', 'programs/did-nothing'],
  ])('never stays up: %s', ([code = '', messageId]) => {
    expect(reasonsOfProgram(code)).toMatchObject([
      { id: 'process/stays-up', fields: { program: 'app', hint: { messageId } } },
    ]);
  });

  it('never stays up on one of three replicas', () => {
    const code = `if (require('os').hostname() === 'app-2') process.exit(1); ${idle}`;
    expect(reasonsOfProgram(code, {}, 3)).toMatchObject([{ fields: { program: 'app-2' } }]);
  });

  it.for([
    "console.log('migrated, 0 errors');",
    "console.error('done');",
    "console.log('verified', { rows: 3, failed: 0 });",
    `${write} console.log('INFO=3 ERROR=0');`,
    write,
    `${write} console.error('1 row was skipped');`,
    `if (!require('fs').existsSync('done')) { ${write} process.exit(1); } ${idle}`,
    `${write} setTimeout(() => process.exit(1), 1200);`,
  ])('stays up or completes: %s', (code) => {
    expect(reasonsOfProgram(code)).toEqual([]);
  });

  it('may fail if a property reads the exits', () => {
    expect(reasonsOfProgram('process.exit(2);', { check: ({ exits }) => exits[0]?.code === 2 })).toEqual([]);
  });
});

describe('none()', () => {
  const resultOf = (text: string, fields?: object, otherTopic = 'started') =>
    run({
      ...short,
      machines: { app: callback((machine) => (machine.log(text, fields), machine.log('started'), {})) },
      check({ logs }) {
        logs(otherTopic);
        none(logs('duplicate'));
      },
    });
  const checkOf = (...args: Parameters<typeof resultOf>) =>
    resultOf(...args).checks.find(({ id }) => id === 'scenario/check');

  it.for<[string, object?]>([
    ['Error: duplicate ticket'],
    ['DUPLICATE ticket'],
    ['duplicates found'],
    ['duplicte'],
    ['TypeError: found a duplicate'],
    ['issued', { result: { status: 'Duplicate' } }],
    ['issued', { isDuplicate: true }],
  ])('is inconclusive after %s %j', ([text, fields]) => {
    expect(checkOf(text, fields)).toMatchObject({
      status: 'unknown',
      detail: { messageId: 'earned/near-match' },
    });
  });

  it.for<[string, object?]>([
    ['skipped a duplicate'],
    ['Duplicate detection enabled'],
    ['starting', { duplicate: 5000 }],
    ['starting', { conflictPolicy: 'duplicate' }],
  ])('only hints at %s %j', ([text, fields]) => {
    expect(checkOf(text, fields)).toMatchObject({
      status: 'passed',
      detail: { messageId: 'reads/near-match' },
    });
  });

  it.for<[string, object?, string?]>([
    ['no duplicate'],
    ['duplicates: 0'],
    ['deduplicated'],
    ['issued', { duplicate: false }],
    ['skipped', { duplicate: true }, 'skipped'],
  ])('ignores %s %j', (args) => {
    expect(checkOf(...args)).toMatchObject({ status: 'passed', detail: { messageId: 'scenario/logs-read' } });
  });
});

describe('unknown outcomes', () => {
  const resultOf = (responds: (count: number, nowMs: number) => boolean, fields: Scenario = {}) =>
    run({
      ...short,
      clients: 1,
      machines: {
        app: callback(
          ({ nowMs }) => {
            const startMs = nowMs();
            let count = 0;
            return { onRequest: (_, respond) => void (responds(count++, nowMs() - startMs) && respond(1)) };
          },
          { count: 1 },
        ),
      },
      *workload(client: Client) {
        for (;;) {
          yield* client.request(1, 'read', { timeoutMs: 30 });
          yield* client.sleep(20);
        }
      },
      ...fields,
    } as Scenario);

  it('make a run inconclusive if they are the majority without a fault', () => {
    expect(resultOf((count) => count % 3 === 0).checks[0]).toMatchObject({
      id: 'workload/outcomes-known',
      status: 'unknown',
    });
  });

  it('do not count if they are few, exempt, or precede the first response', () => {
    expect(resultOf((count) => count % 3 > 0).passed).toBe(true);
    expect(resultOf((count) => count % 3 === 0, { operationKind: () => null }).passed).toBe(true);
    expect(resultOf((_, nowMs) => nowMs > 2500).passed).toBe(true);
  });

  it('do not count during a fault', () => {
    const { passed } = resultOf(() => true, {
      *nemesis(nemesis) {
        yield* nemesis.sleep(200);
        nemesis.pause(1);
      },
    });
    expect(passed).toBe(true);
  });
});
