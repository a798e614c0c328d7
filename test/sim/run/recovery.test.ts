/** Correct programs that back off exponentially must not fail a liveness property. */
import { describe, expect, it } from 'vitest';
import { httpStub, type Nemesis, run, type Scenario } from '../../../sim/api/library.ts';
import { simulated } from '../runtimes/node/project.ts';

/** Partitions the first two machines from 1 s until the recovery phase. */
function* partition(nemesis: Nemesis) {
  yield* nemesis.sleep(1000);
  nemesis.partition([1], [2]);
}

function withApi(app: string, fields: Scenario) {
  return simulated(
    { 'app.mjs': `const sleep = (ms) => new Promise((done) => setTimeout(done, ms)); ${app}` },
    (program) => ({
      machines: { app: program('app.mjs'), api: httpStub() },
      ...fields,
    }),
  );
}

const backingOff = `await sleep(2000);
  for (let delayMs = 100; !(await fetch('http://api/', { signal: AbortSignal.timeout(100) }).catch(() => null)); delayMs *= 2) {
    console.log('retry', { delayMs });
    await sleep(delayMs);
  }
  console.log('done');`;
const isDone: Scenario['eventually'] = { done: ({ logs }) => logs('done').length > 0 };

it('recovery waits for a retransmission that is due after `recoveryMs`', { tags: 'long' }, () => {
  const app = `await (await fetch('http://api/')).text(); await sleep(1500); await fetch('http://api/'); console.log('done');`;
  const { violations, logs } = withApi(app, {
    durationMs: 30_000,
    nemesis: partition,
    check: (state) => state.logs('done').length === 1,
  });
  expect(violations).toEqual([]);
  expect(logs.at(-1)?.atMs).toBeGreaterThan(50_000);
});

describe('the default deadline', () => {
  it('allows for the backoff of a program', { tags: 'slow' }, () => {
    const { violations, logs } = withApi(backingOff, {
      durationMs: 60_000,
      nemesis: partition,
      eventually: isDone,
    });
    expect(violations).toEqual([]);
    expect(logs.at(-1)?.atMs).toBeGreaterThan(100_000);
  });

  it('allows for the backoff of a workload', () => {
    const { violations } = run({
      machines: { api: httpStub() },
      clients: 1,
      durationMs: 30_000,
      nemesis: partition,
      *workload(client) {
        yield* client.sleep(29_500);
        while ((yield* client.fetch('http://api/', { timeoutMs: 700 })).status !== 'ok')
          yield* client.sleep(25_000);
      },
    });
    expect(violations).toEqual([]);
  });

  it('still fails a program that gives up, and does not shrink with the run', () => {
    const { violations } = simulated({ 'app.mjs': '' }, { eventually: isDone }, { durationMs: 1000 });
    expect(violations).toMatchObject([{ id: 'eventually/done', fields: { withinMs: 60_000 } }]);
  });
});

it(
  "`always` and `sometimes` see a Node program's logs and a stub's state after every event",
  { tags: 'slow' },
  () => {
    const { violations, info } = withApi(backingOff, {
      durationMs: 3000,
      nemesis: partition,
      always: { 'no-long-delay': ({ logs }) => logs('retry').every(({ delayMs }) => delayMs < 400) },
      sometimes: {
        'exactly one retry': ({ logs }) => logs('retry').length === 1,
        'a request': ({ services }) => (services['api'] as { requests: unknown[] }).requests.length > 0,
        'a hundred retries': ({ logs }) => logs('retry').length === 100,
      },
    });
    expect(violations).toMatchObject([{ id: 'always/no-long-delay' }]);
    expect(info.sometimes).toEqual([
      { goal: 'exactly one retry', reached: true },
      { goal: 'a request', reached: true },
      { goal: 'a hundred retries', reached: false },
    ]);
  },
);
