import { describe, expect, it } from 'vitest';
import { callback, type Machine, run } from '../../../sim/api/library.ts';
import { type Service } from '../../../sim/api/extend.ts';
import { withoutBaseline } from './support.ts';

const noFaults = { faults: [] };
const idsOf = ({ violations }: ReturnType<typeof run>): string[] => violations.map(({ id }) => id);

/** Logs `tick` once a second. */
function ticking({ after, log }: Machine): object {
  const tick = (): unknown => after(1000, () => (log('tick'), tick()));
  tick();
  return {};
}

const ticker = {
  machines: { clock: callback(ticking, { count: 1 }) },
  durationMs: 3000,
  recoveryMs: 0,
  nemesis: noFaults,
};

describe('phases', () => {
  it('run in order, and a service boots only after the previous one is ready and set up', () => {
    const seen: string[] = [];
    const service: Service = {
      kind: 'slow',
      members: 1,
      create({ spawn, name }) {
        const step = (what: string): void => void seen.push(`${name} ${what}`);
        spawn({
          name: 'slow',
          start: (host) => (step('boots'), host.setTimer(3e8, () => step('ready')), {}),
        });
        return {
          isReady: () => seen.includes(`${name} ready`),
          *setup() {
            yield { kind: 'sleep', ns: 2e8 };
            step('setup');
          },
          finalReads: () => step('final reads'),
        };
      },
    };
    run({
      ...withoutBaseline,
      machines: { a: service, b: service },
      *nemesis(nemesis) {
        seen.push('faults');
        yield* nemesis.sleep(1);
        nemesis.crash('a');
      },
      check: () => void seen.push('check'),
    });
    expect(seen.join(', ')).toBe(
      'a boots, a ready, a setup, b boots, b ready, b setup, faults, a boots, a ready, a final reads, b final reads, check',
    );
  });

  it('start no operation of the workload before the last machine has booted', () => {
    const seen: string[] = [];
    const server = () => (
      seen.push('boot'),
      { onRequest: (_: unknown, respond: (ok: 1) => void) => respond(1) }
    );
    run({
      ...withoutBaseline,
      machines: { a: callback(server, { count: 1 }), b: callback(server, { count: 8 }) },
      clients: 8,
      durationMs: 500,
      nemesis: noFaults,
      *workload(client) {
        seen.push((yield* client.request(`b-${client.number}`, 'ping')).status);
      },
    });
    expect(seen.slice(0, 17)).toEqual([...Array(9).fill('boot'), ...Array(8).fill('ok')]);
  });

  it('a service that never becomes ready fails the run, and that violation is listed first', () => {
    const stuck: Service = {
      kind: 'stuck',
      members: 1,
      create: ({ spawn }) => (spawn({ name: 'idle', start: () => ({}) }), { isReady: () => false }),
    };
    expect(run({ machines: { db: stuck }, check: () => false }).violations).toMatchObject([
      { id: 'service/ready', fields: { service: 'db' } },
      { id: 'scenario/check' },
    ]);
  });

  it('recovery restarts a process that was still handling SIGTERM', () => {
    let boots = 0;
    const graceful: Service = {
      kind: 'graceful',
      members: 1,
      create: ({ spawn }) => ({
        state: spawn({
          name: 'graceful',
          start: (host) => (boots++, { onTerminate: () => host.setTimer(2e9, () => host.exit(0)) }),
        }),
      }),
    };
    run({
      machines: { graceful },
      durationMs: 1000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        nemesis.stop('graceful');
      },
    });
    // The third boot is the baseline's.
    expect(boots).toBe(3);
  });
});

describe('always', () => {
  it('catches a transient violation, with its line and time', () => {
    const { violations } = run({
      ...ticker,
      always: { 'not-one': ({ logs }) => expect(logs('tick')).not.toHaveLength(1) },
    });
    expect(violations).toMatchObject([
      { id: 'always/not-one', location: { file: 'test/sim/run/phases.test.ts' } },
    ]);
    expect(Math.floor((violations[0]?.atNs ?? 0) / 1e9)).toBe(1);
    expect(violations[0]?.evidence).not.toEqual([]);
  });

  it('does not change a run by reading it', () => {
    const read = run({
      ...ticker,
      always: { reads: ({ logs, file }) => void [logs(), file('clock', '/x')] },
    });
    expect(read).toMatchObject({ passed: true, digest: run(ticker).digest });
  });
});

describe('eventually', () => {
  it.each([
    [2500, []],
    [1500, ['eventually/five-ticks']],
  ])('counts its deadline of %i ms from the end of the faults', (withinMs, ids) => {
    const result = run({
      ...ticker,
      eventually: { 'five-ticks': { withinMs, holds: ({ logs }) => logs('tick').length >= 5 } },
    });
    expect(idsOf(result)).toEqual(ids);
  });

  it('is not satisfied by what held only during the faults', () => {
    expect(idsOf(run({ ...ticker, eventually: { early: ({ nowMs }) => nowMs < 2000 } }))).toEqual([
      'eventually/early',
    ]);
  });

  it('is not satisfied by a search that found nothing', () => {
    const never = run({ ...ticker, eventually: { done: ({ logs }) => logs('done')[0]?.['ok'] } });
    expect(idsOf(never)).toEqual(['eventually/done']);
  });
});

it('a model without a workload does not pass', () => {
  const { passed, checks } = run({ ...ticker, model: { initial: 0, step: (state: number) => state } });
  expect([passed, checks[0]?.status]).toEqual([false, 'unknown']);
});
