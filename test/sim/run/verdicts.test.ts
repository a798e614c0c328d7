/**
 * Tests edge cases of verdicts: runs that must not pass, runs that must not fail, and shrinking that must not
 * switch to a different bug.
 */
import { describe, expect, it } from 'vitest';
import {
  callback,
  etcd,
  impossible,
  type Nemesis,
  refused,
  run,
  type RunState,
  scenario,
  type Script,
  shrink,
} from '../../../sim/api/library.ts';

const echo = callback(
  ({ log }) => (log('boot {x}', { id: 1 }), { onRequest: (request, respond) => respond(request) }),
);
const base = { machines: { echo }, durationMs: 2000, nemesis: { faults: [] } };
const inconclusive = ({ checks }: ReturnType<typeof run>): string[] =>
  checks.filter(({ status }) => status === 'unknown').map(({ id }) => id);

function* bounce(nemesis: Nemesis): Script {
  yield* nemesis.sleep(500);
  yield* nemesis.bounce(1, 100);
}

describe('does not pass', () => {
  it('a collection returned as a verdict', () => {
    expect(run({ ...base, eventually: { x: ({ logs }) => logs('never') as never } }).passed).toBe(false);
    expect(run({ ...base, check: () => new Set(['lost']) as never }).passed).toBe(false);
  });

  it('a model whose operations were all refused', () => {
    const result = run({
      ...base,
      machines: { closed: callback(() => ({ onRequest: (_, respond) => respond(refused) })) },
      *workload(client) {
        yield* client.request(1, 'x');
      },
      model: { initial: 0, step: () => impossible },
    });
    expect(inconclusive(result)).toEqual(['workload/operations-succeed']);
  });

  it('a run that ends before its nemesis starts', { tags: 'slow' }, () => {
    expect(inconclusive(run({ machines: { etcd: etcd(), echo }, durationMs: 500, nemesis: bounce }))).toEqual(
      ['scenario/fault-phase'],
    );
  });

  it('a misspelt hook or handler', () => {
    const create: typeof echo.create = (context) => ({ ...echo.create(context), invariant: [] });
    expect(() => run({ machines: { echo: { ...echo, create } } })).toThrow(/`invariant`.*invariants/);
    expect(() => run({ machines: { echo: callback((): object => ({ onMesage() {} })) } })).toThrow(
      /`onMesage`.*onMessage/,
    );
  });
});

describe('passes', () => {
  it('a client that sleeps until the wind-down', () => {
    const result = run({
      ...base,
      windDownMs: 5000,
      *workload(client) {
        while (!client.over) yield* client.sleep(100);
        yield* client.request(1, 'final read');
      },
      check: ({ logs }) => logs('boot')[0]?.['id'] === 1,
    });
    expect(result).toMatchObject({ passed: true, summary: { operations: { ok: 3 } } });
  });

  it('a liveness property that needs the workload after healing', { tags: 'slow' }, () => {
    const keys = new Set<string>();
    const result = run({
      ...base,
      machines: { etcd: etcd() },
      *workload(client) {
        for (; ; yield* client.sleep(100))
          client.log('put', { status: (yield* client.put('a', '1')).status });
      },
      model: { initial: 0, step: (state: number, { key }: { key: string }) => (keys.add(key), state) },
      eventually: {
        writes: ({ logs, healedNs }) =>
          logs('put').some(({ atMs, status }) => status === 'ok' && atMs * 1e6 > healedNs + 1e9),
      },
    });
    expect(result).toMatchObject({ passed: true, violations: [] });
    expect([...keys]).toEqual(['a']);
  });
});

describe('shrinking keeps the fault and the bug', () => {
  function must(condition: boolean, message: string): void {
    if (!condition) throw new Error(message);
  }
  const checks: Record<string, (state: RunState) => string | void> = {
    'if fewer machines would fail the check, too': ({ logs }) => must(logs('boot').length === 3, 'data lost'),
    'if another use of an assertion helper fails'({ summary }) {
      must(summary.crashes === 0, 'data lost');
      must(false, 'rate limit');
    },
    'if the check returns another string': ({ summary }) =>
      summary.crashes > 0 ? 'data lost' : 'rate limit',
  };

  it.each(Object.entries(checks))('%s', (_, check) => {
    const small = shrink(run(scenario({ ...base, nemesis: bounce, check })));
    expect(small.violations[0]?.message).toBe('data lost');
    expect(small.faultSchedule).toMatchObject([{ kind: 'crash' }, { kind: 'restart' }]);
  });
});
