/** `setup` and `finalReads` of script workloads. */
import { describe, expect, it } from 'vitest';
import { registerModel } from '../../../sim/api/checkers.ts';
import { completeScenario } from '../../../sim/load/complete_scenario.ts';
import { callback, type Client, etcd, run, scenario, shrink } from '../../../sim/api/library.ts';
import { runScenario } from '../../../sim/run/run.ts';
import { undecidedIn } from './support.ts';

/** A register that a restart erases. */
const store = callback(
  () => {
    let held: unknown = null;
    return {
      onRequest(request, respond) {
        const { f, value } = request as { f: string; value?: unknown };
        if (f === 'write') held = value;
        respond(held);
      },
    };
  },
  { count: 1 },
);

const base = scenario({
  machines: { store },
  durationMs: 3000,
  clients: 2,
  nemesis: { faults: [] },
  model: registerModel(),
  *setup(client) {
    yield* client.sleep(500);
    yield* client.request(1, { f: 'write', value: 'first' });
    client.log('setup');
  },
  *workload(client) {
    client.log('workload');
    for (;;) {
      yield* client.request(1, { f: 'write', key: 'other', value: 'first' }, { inHistory: false });
      yield* client.sleep(5000);
    }
  },
  *finalReads(client) {
    client.log('final', yield* client.request(1, { f: 'read' }));
  },
});

it('one client runs the setup before the faults, and all run the final reads after recovery', () => {
  const seen: string[] = [];
  const { violations, faultSchedule } = run({
    ...base,
    *nemesis(nemesis) {
      nemesis.pause('store');
      yield* nemesis.sleep(1);
    },
    check({ logs, healedNs }) {
      seen.push(
        ...logs().map(
          ({ text, atMs }) => `${text.split(' ')[0]} ${atMs * 1e6 > healedNs + 5e9 ? 'after' : 'before'}`,
        ),
      );
    },
  });
  expect(violations).toEqual([]);
  expect(seen).toEqual(['setup before', 'workload before', 'workload before', 'final after', 'final after']);
  expect(faultSchedule[0]?.atNs).toBeGreaterThan(5e8);
});

it(
  'the model sees both phases, and shrinking neither removes them nor moves a fault into the setup',
  { tags: 'slow' },
  () => {
    const failed = run({
      ...base,
      *workload(client) {
        yield* client.request(1, { f: 'read' });
      },
      *nemesis(nemesis) {
        yield* nemesis.sleep(1000);
        nemesis.kill('store');
      },
    });
    expect(failed.violations).toMatchObject([{ id: 'history/linearizability' }]);
    const shrunk = shrink(failed);
    expect(shrunk.faultSchedule).toMatchObject([{ kind: 'kill' }]);
    expect(shrunk.summary.operations).toEqual({ ok: 2, fail: 0, unknown: 0 });
  },
);

it('a scheduled fault is not applied during the setup', () => {
  const faultSchedule = [{ atNs: 2e8, kind: 'kill', member: 1 }] as const;
  const { info } = runScenario({ scenario: completeScenario(base, 'a.ts'), seed: '1', faultSchedule });
  expect(info).toMatchObject({ faultSchedule: [], verdict: { passed: true } });
});

describe.each([
  ['setup', 'workload/setup'],
  ['finalReads', 'workload/final-reads'],
])('%s fails the run', (phase, id) => {
  const failureOf = (script: (client: Client) => Generator) =>
    run({ ...base, [phase]: script }).violations.find((each) => each.id === id);

  it('if it throws', () => {
    const failure = failureOf(function* (client) {
      yield* client.sleep(1);
      throw new Error('no table');
    });
    expect(failure).toMatchObject({
      messageId: 'workload/phase-failed',
      fields: { phase, reason: { fields: { text: 'no table' } } },
    });
  });

  it('if it does not finish', () => {
    const failure = failureOf((client) => client.sleep(100_000));
    expect(failure).toMatchObject({ messageId: 'workload/phase-timeout', fields: { phase, seconds: 30 } });
  });

  it('if none of its operations succeeds', () => {
    const failure = failureOf((client) => client.fetch('http://store:81/'));
    expect(failure).toMatchObject({ messageId: 'workload/phase-unanswered', fields: { outcome: 'refused' } });
  });

  it('if it gets only server errors, but not if it gets a 404', () => {
    const failureWith = (status: number) =>
      run({
        machines: { api: callback(() => ({ onRequest: (_, respond) => respond({ status }) })) },
        durationMs: 1000,
        nemesis: { faults: [] },
        *[phase](client: Client) {
          yield* client.sleep(100);
          yield* client.request(1, 'read');
        },
      }).violations;
    expect(failureWith(500)).toMatchObject([{ id, messageId: 'workload/phase-unanswered' }]);
    expect(failureWith(404)).toEqual([]);
  });
});

it('a failed setup is listed first, and the workload never starts', () => {
  const { violations, summary } = run({
    ...base,
    setup: (client) => client.sleep(100_000),
    check: () => false,
  });
  expect(violations.map(({ id }) => id)).toEqual(['workload/setup', 'scenario/check']);
  expect(summary.operations.ok).toBe(0);
});

it('the two phases do not hide an idle workload', () => {
  expect(undecidedIn(run({ ...base, workload: (client) => client.sleep(1) }))).toMatchObject([
    { id: 'workload/not-idle' },
  ]);
});

it("both phases work with etcd's client, also without a workload", { tags: 'slow' }, () => {
  const values: unknown[] = [];
  const phases = scenario({
    machines: { etcd: etcd() },
    durationMs: 4000,
    *setup(client) {
      yield* client.put('a', '1');
    },
    *finalReads(client) {
      values.push(yield* client.get('a'));
    },
  });
  expect(run(phases).violations).toEqual([]);
  const withWorkload = run({
    ...phases,
    clients: 1,
    *workload(client) {
      for (;;) yield* client.put('a', '2');
    },
    durationMs: 2500,
  });
  expect(withWorkload.violations).toEqual([]);
  expect(values).toMatchObject([{ value: '1' }, { value: '2' }]);
});

it('the phases need a client', () => {
  expect(() => run({ ...base, clients: 0 })).toThrow(expect.objectContaining({ path: ['clients'] }));
});

it('registerModel rejects a function that it does not know', () => {
  const finalReads = function* (client: Client) {
    yield* client.request(1, { f: 'get' });
  };
  expect(() => run({ ...base, finalReads })).toThrow(/read, write or cas/);
});
