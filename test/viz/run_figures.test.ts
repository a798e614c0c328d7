/** Tests each figure of a default screen on runs whose values are known by construction. */
import { describe, expect, it } from 'vitest';
import { steadyWrites } from '../../scenarios/api.ts';
import { callback, etcd, type Client, type Nemesis, type Scenario } from '../../sim/api/library.ts';
import { runScenario } from '../../sim/run/run.ts';
import { completeScenario } from '../../sim/load/complete_scenario.ts';
import { resultOf } from '../../sim/search/swarm.ts';
import type { RunInfo } from '../../sim/trace/run_info.ts';
import { describeLongestOutage } from '../../sim/trace/summary/service_text.ts';
import { outlineOf } from '../../sim/trace/summary/outline.ts';
import type { Script } from '../../sim/world/script.ts';
import { modelOf } from './page_model.ts';

type FaultScript = (nemesis: Nemesis) => Script;

/** Runs a scenario, and asserts that the summary, the metrics, a swarm and the viewer agree on it. */
function infoOf(scenario: Scenario): RunInfo {
  const file = runScenario({ scenario: completeScenario(scenario, 'figures.ts'), seed: '1' });
  const { info } = file;
  const { service, metrics, leaderChanges } = info.summary;
  const model = modelOf(file);
  const total = (counts: readonly number[]): number => counts.reduce((sum, count) => sum + count, 0);
  expect(total(Object.values(resultOf(file, { wallMs: 0, endedMs: 0 }, []).faults))).toBe(countFaults(info));
  expect(metrics?.['longestOutageMs']).toBe((service?.longestOutage?.durationNs ?? 0) / 1e6);
  expect(metrics?.['leaderChanges']).toBe(leaderChanges);
  expect(outlineOf(model)).toEqual(outlineOf(file));
  return info;
}

const outageOf = ({ summary }: RunInfo): string =>
  describeLongestOutage(summary.service?.longestOutage).message;
const countFaults = ({ summary }: RunInfo): number | undefined => summary.faults?.length;

/**
 * Two stores respond after 20 ms, and each has its own client. A client sends a request every 100 ms, and
 * gives up after 90 ms. `idle` gets no request.
 */
function stores(
  nemesis: FaultScript,
  { failsAfterRestart = false, requests = 40, readyMs = 0, slowFromMs = Infinity } = {},
): RunInfo {
  let nowMs = (): number => 0;
  const store = callback(
    (machine) => {
      const isBroken = failsAfterRestart && machine.nowMs() > 1000;
      return {
        onRequest: (_, respond) => {
          if (machine.nowMs() < readyMs) return;
          machine.after(machine.nowMs() < slowFromMs ? 20 : 600, () =>
            respond(isBroken ? { error: 'x' } : 'ok'),
          );
        },
      };
    },
    { count: 2 },
  );
  return infoOf({
    machines: { store, idle: callback(() => ({}), { count: 1 }) },
    clients: 2,
    durationMs: 4000,
    recoveryMs: 0,
    windDownMs: 3000,
    nemesis(own) {
      nowMs = () => own.nowNs / 1e6;
      return nemesis(own);
    },
    *workload(client: Client) {
      for (let count = 0; count < requests; count++) {
        yield* client.sleep(Math.max(0, 100 * count + 5 - nowMs()));
        yield* client.request(client.number, 'get', { timeoutMs: slowFromMs < Infinity ? 1000 : 90 });
      }
    },
  });
}

const pausing = (atMs: number, ...machines: number[]): FaultScript =>
  function* (nemesis) {
    yield* nemesis.sleep(atMs);
    for (const machine of machines) nemesis.pause(machine);
    yield* nemesis.sleep(1000);
    for (const machine of machines) nemesis.resume(machine);
  };

describe('the figures of two stores', () => {
  it('without a fault', { tags: 'slow' }, () => {
    const info = stores(function* () {});
    const { service, metrics = {} } = info.summary;
    expect([countFaults(info), service, outageOf(info)]).toEqual([0, { attempts: 80, served: 80 }, 'none']);
    expect(metrics['availability']).toBe(1);
    for (const latency of ['p50Ms', 'p99Ms', 'maxMs']) expect(metrics[latency]).toBeCloseTo(24, -1);
  });

  it.each([0, 10, 2000])('are the same with a fault at %i ms that changes nothing', (atMs) => {
    const [calm, info] = [stores(function* () {}), stores(pausing(atMs, 3))];
    expect([info.summary.service, info.summary.metrics]).toEqual([
      calm.summary.service,
      calm.summary.metrics,
    ]);
    expect(info.summary.faults).toMatchObject([{ label: { message: 'pause idle' } }]);
  });

  it.each([
    [{ readyMs: 800 }, /^7\d0 ms, from the start/],
    [{ slowFromMs: 1000, requests: 14 }, /^none$/],
  ])('have the same outage with such a fault if %o', (options, outage) => {
    for (const nemesis of [function* () {}, pausing(100, 3)])
      expect(outageOf(stores(nemesis, options))).toMatch(outage);
  });

  it('in a total outage of a second', () => {
    const info = stores(pausing(1000, 1, 2));
    expect(info.summary.service).toMatchObject({ attempts: 80, served: 60 });
    expect(info.summary.metrics?.['availability']).toBeCloseTo(0.75, 1);
    expect(outageOf(info)).toBe('990 ms');
  });

  it('in an outage before anything was served', () => {
    expect(outageOf(stores(pausing(0, 1, 2)))).toMatch(/^9\d0 ms, from the start$/);
  });

  it('with one hung member', () => {
    const info = stores(pausing(1000, 1));
    expect([info.summary.service, countFaults(info)]).toEqual([{ attempts: 80, served: 70 }, 1]);
    expect(info.summary.metrics?.['availability']).toBeCloseTo(0.875, 1);
  });

  it('without a recovery', () => {
    const info = stores(
      function* (nemesis) {
        yield* nemesis.sleep(1000);
        nemesis.crash('store');
        yield* nemesis.sleep(100);
        nemesis.restart('store');
      },
      { failsAfterRestart: true, requests: 60 },
    );
    expect(info.summary.service).toMatchObject({ attempts: 120, served: 20 });
    expect(outageOf(info)).toBe('4.9 s, never ended');
  });
});

describe('the figures of etcd', { tags: 'slow' }, () => {
  const cluster = { machines: { etcd: etcd() }, workload: steadyWrites() };

  it('count a partition once, and neither its repair nor the first election', () => {
    let isolated = '';
    const info = infoOf({
      ...cluster,
      durationMs: 6000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(500);
        isolated = `n${nemesis.leader()}`;
        nemesis.isolate(nemesis.leader());
        yield* nemesis.sleep(4000);
        nemesis.heal();
      },
    });
    expect(info.summary.leaderChanges).toBe(1);
    expect(info.summary.faults).toMatchObject([
      {
        family: 'partition',
        label: { message: `isolate ${isolated} (leader)` },
      },
    ]);
  });

  it('have a lower bound for an outage in which the clients stopped', () => {
    const info = infoOf({
      ...cluster,
      durationMs: 2000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(1000);
        nemesis.pause('etcd');
      },
    });
    expect(outageOf(info)).toMatch(/^at least (?:9\d0 ms|1 s)$/);
  });
});
