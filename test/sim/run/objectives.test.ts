import { describe, expect, it } from 'vitest';
import { steadyWrites } from '../../../scenarios/api.ts';
import {
  callback,
  etcd,
  httpStub,
  type Measurement,
  type OperationFilter,
  run,
  type RunState,
  scenario,
  shrink,
  unique,
} from '../../../sim/api/library.ts';
import { untilMs } from '../../../scenarios/workloads/timetable.ts';

/** A store that serves reads throughout, and rejects writes while its disk is full. Client 2 only reads. */
const store = (downMs: number) =>
  scenario({
    machines: {
      store: callback(
        (machine) => {
          let isFull = false;
          machine.after(1000, () => (isFull = true));
          machine.after(1000 + downMs, () => (isFull = false));
          return {
            onRequest: (request, respond) => respond(isFull && request === 'set' ? { error: 'full' } : 'ok'),
          };
        },
        { count: 1 },
      ),
    },
    clients: 2,
    durationMs: 2000,
    *nemesis() {},
    *workload(client) {
      for (let count = 0; count < 150; count++) {
        yield* client.request(1, client.number === 1 ? 'set' : 'get');
        yield* client.sleep(10);
      }
    },
  });

const statusOf = ({ checks }: ReturnType<typeof run>) =>
  checks.find(({ id }) => id === 'scenario/check')?.status;

describe('measure', () => {
  const measured = (filter: OperationFilter) =>
    run({ ...store(400), metrics: ({ measure }) => measure(filter) }).summary.metrics as Measurement;

  it.each([{ kind: 'set' }, { client: 1 }])('sees 400 ms without writes in %o', (filter) => {
    const { longestOutageMs, availability } = measured(filter);
    expect(longestOutageMs).toBeGreaterThan(375);
    expect(longestOutageMs).toBeLessThan(425);
    expect(availability).toBeCloseTo(0.79, 1);
  });

  it.each([{ kind: 'get' }, { client: 2 }, { client: 1, toMs: 900 }, { client: 1, fromMs: 1500 }])(
    'sees none in %o',
    (filter) => {
      const { longestOutageMs, availability, p50Ms, p99Ms } = measured(filter);
      expect([availability, longestOutageMs]).toEqual([1, 0]);
      expect(p50Ms).toBeLessThan(p99Ms);
    },
  );

  it.each([200, 5000])(
    'weighs the availability by time, with a timeout of %i ms',
    { tags: 'slow' },
    (timeoutMs) => {
      const { summary } = run({
        ...store(0),
        *nemesis(nemesis) {
          yield* nemesis.sleep(500);
          nemesis.pause(1);
          yield* nemesis.sleep(1000);
          nemesis.resume(1);
        },
        *workload(client) {
          for (;;) {
            yield* client.request(1, 'get', { timeoutMs });
            yield* client.sleep(10);
          }
        },
      });
      expect(summary.metrics?.['availability']).toBeCloseTo(0.5, 1);
    },
  );

  it('tells HTTP writes from reads, and leaves out the setup', () => {
    const { summary } = run({
      machines: { api: httpStub({}) },
      durationMs: 300,
      *nemesis() {},
      *setup(client) {
        yield* client.fetch('http://api/items');
      },
      *workload(client) {
        for (let count = 0; count < 3; count++) yield* client.fetch('http://api/items', { method: 'POST' });
      },
      metrics: ({ measure }) => ({
        writes: measure({ kind: 'write' }).availability,
        route: measure({ kind: 'POST /items' }).availability,
        reads: measure({ kind: 'read', fromMs: 0 }).availability,
      }),
    });
    expect(summary.metrics).toEqual({ writes: 1, route: 1 });
  });

  it.each([
    [{ check: ({ measure }: RunState) => void measure({ client: 3 }) }, /client/],
    [{ always: { up: ({ measure }: RunState) => void measure() } }, /call it in `check`/],
    [{ metrics: () => ({ lost: 'two' as never }) }, /lost/],
  ])('rejects misuse %#', (fields, error) => {
    expect(() => run({ ...store(0), ...fields })).toThrow(error);
  });
});

describe('an objective', () => {
  it.each([
    [100, { kind: 'set' }, 200, 'passed'],
    [100, { kind: 'set' }, 50, 'violated'],
    [1e6, { kind: 'set' }, 200, 'violated'],
    [1e6, { kind: 'set' }, 1e9, 'unknown'],
    [100, { kind: 'sett' }, 200, 'unknown'],
    [100, { fromMs: 60_000 }, 200, 'unknown'],
  ])('after %i ms without writes, %o under %i ms is %s', (downMs, filter, limitMs, status) => {
    const spellings = [(ms: number) => ms < limitMs, (ms: number) => !(ms >= limitMs)];
    for (const holds of spellings)
      expect(
        statusOf(run({ ...store(downMs), check: ({ measure }) => holds(measure(filter).longestOutageMs) })),
      ).toBe(status);
  });

  it.each(['p95Ms', 'longestOutage', 'recoveryMs', 'openOutageMs'])(
    'on the unknown figure %s is a usage error',
    (name) => {
      const check = ({ measure }: RunState) => !(Reflect.get(measure(), name) > 0);
      expect(() => run({ ...store(0), check })).toThrow(`no figure "${name}"`);
    },
  );

  it('is not hidden by an error in `metrics`', () => {
    const broken = { ...store(0), metrics: () => JSON.parse('{') as Record<string, number> };
    expect(statusOf(run({ ...broken, check: () => false }))).toBe('violated');
    expect(() => run({ ...broken, check: () => true })).toThrow('JSON');
  });

  it('without data hides no other failure', () => {
    const { violations } = run({
      ...store(0),
      check: ({ measure }) => unique([measure({ kind: 'sett' }).maxMs, 1, 1]),
    });
    expect(violations).toMatchObject([{ subject: { kind: 'duplicate' } }]);
  });

  it('on leader changes is undecided without a leader', () => {
    expect(statusOf(run({ ...store(0), check: ({ measure }) => measure().leaderChanges === 0 }))).toBe(
      'unknown',
    );
  });
});

describe('on etcd', { tags: 'slow' }, () => {
  const losingLeader = (how: 'stop' | 'kill') =>
    scenario({
      machines: { etcd: etcd() },
      durationMs: 8000,
      workload: steadyWrites({ pinned: true }),
      *nemesis(nemesis) {
        yield* nemesis.sleep(3000);
        yield* nemesis.bounce(nemesis.followers()[0] as number, 100);
        yield* nemesis.sleep(900);
        nemesis[how](nemesis.leader());
      },
      check: ({ measure }) => measure({ kind: 'write' }).longestOutageMs < 700,
    });

  it.each([1, 2, 3])('the recovery phase adds no outage and no election (seed %i)', (seed) => {
    const { passed, summary } = run(losingLeader('stop'), { seed });
    expect([passed, summary.metrics?.['leaderChanges']]).toEqual([true, 1]);
    expect(summary.service?.longestOutage?.durationNs ?? 0).toBeLessThan(700e6);
  });

  it('the availability counts a client that stalls while another is served', () => {
    const { summary } = run({
      ...losingLeader('kill'),
      clients: 2,
      workload: steadyWrites({ pinned: true, timeoutMs: 5000 }),
      *nemesis(nemesis) {
        yield* untilMs(nemesis, 3000);
        yield* nemesis.moveLeader(3);
        nemesis.pause(1);
        yield* nemesis.sleep(3000);
        nemesis.resume(1);
      },
      metrics: ({ measure }) => measure({ fromMs: 4000, toMs: 6000 }),
    });
    expect(summary.metrics?.['availability']).toBeCloseTo(0.5);
  });

  it('a logged generator asks for yield*', () => {
    expect(() =>
      run({
        ...losingLeader('kill'),
        *workload(client) {
          yield* client.sleep(1);
          client.log('time', { now: client.etcd.now() });
        },
      }),
    ).toThrow('got a generator: add yield*');
  });

  it('a missed objective shrinks to its fault, and keeps the workload', () => {
    const failed = run(losingLeader('kill'));
    const { faultSchedule, violations, summary } = shrink(failed, { attempts: 12 });
    expect(faultSchedule.filter(({ inRecovery }) => !inRecovery).map(({ kind }) => kind)).toEqual(['kill']);
    expect(violations).toMatchObject([
      { subject: { kind: 'missedObjective' }, details: [{ messageId: 'objective/outage' }] },
    ]);
    expect(summary.operations.ok).toBeGreaterThan(0.8 * failed.summary.operations.ok);
  });

  it("a lost quorum is not ended by the recovery phase's own write", () => {
    const result = run({
      ...losingLeader('kill'),
      durationMs: 4000,
      workload: steadyWrites({ timeoutMs: 5000 }),
      *nemesis(nemesis) {
        yield* nemesis.sleep(3600);
        for (const member of nemesis.followers()) nemesis.kill(member);
      },
    });
    expect(statusOf(result)).toBe('unknown');
    expect(result.summary.service?.longestOutage?.end).toBe('stopped');
  });
});
