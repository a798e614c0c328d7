import { expect, it } from 'vitest';
import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import { runScenario, type RunRequest } from '../../../../sim/run/run.ts';
import { etcd, type EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { drawKnobs } from '../../../../sim/services/etcd/state/knobs.ts';
import { argument, Kind } from '../../../../sim/trace/kinds.ts';
import { RandomStream } from '../../../../sim/world/random.ts';
import { runs } from '../../../support/runs.ts';

const harmless: EtcdScenario = {
  name: 'harmless',
  description: 'The only fault sets a disk to the latency that it already has.',
  machines: { etcd: etcd() },
  clients: 3,
  durationMs: 4000,
  workload: registers(mixedRegisters),
  *nemesis(nemesis) {
    nemesis.slowDisk('n1', { syncMinMs: 0.3, syncMeanMs: 1.7 });
    yield* nemesis.sleep(1);
  },
};

/** Also returns whether a request and a fault came before the first leader. */
function boot(request: Partial<RunRequest>) {
  const { trace, info } = runScenario({ scenario: harmless, seed: '1', ...request });
  const elected = trace.kinds.findIndex(
    (kind, event) => kind === Kind.role && trace.arg(event, argument('role', 'leader')) !== 0,
  );
  const before = trace.kinds.subarray(0, elected);
  return { ...info, early: { request: before.includes(Kind.invoke), fault: before.includes(Kind.fault) } };
}

it.for([1, 3, 5])('the clients and the nemesis wait for a cluster of %i', { tags: 'slow' }, (members) => {
  for (let seed = 1; seed <= runs(1, 100); seed++) {
    const { early, summary, faultSchedule } = boot({ members, seed: String(seed) });
    expect(early).toEqual({ request: false, fault: false });
    expect(faultSchedule[0]).toMatchObject({ kind: 'disk' });
    expect(summary).toMatchObject({ service: { served: summary.service?.attempts }, outages: [] });
  }
});

it('the boot takes no time from the script', () => {
  const scenario: EtcdScenario = {
    ...harmless,
    *nemesis(nemesis) {
      yield* nemesis.sleep(499);
      nemesis.kill(1);
    },
  };
  expect(boot({ scenario, durationMs: 500 }).faultSchedule[0]).toMatchObject({ kind: 'kill' });
});

it('the knob earlyStart starts both during the boot', { tags: 'slow' }, () => {
  expect(boot({ knobs: { earlyStart: 1 } }).early).toEqual({ request: true, fault: true });
});

it('about a quarter of the seeds draw earlyStart', () => {
  const drawn = Array.from({ length: 200 }, (_, seed) => drawKnobs(new RandomStream(String(seed)), {}));
  expect(drawn.filter((knobs) => 'earlyStart' in knobs).length / drawn.length).toBeCloseTo(0.25, 1);
});

it('the clients do not wait for a member that a scheduled fault takes down during the boot', () => {
  const { early, verdict } = boot({ faultSchedule: [{ atNs: 500e6, kind: 'kill', member: 1 }] });
  expect(early).toEqual({ request: true, fault: true });
  expect(verdict.passed).toBe(true);
});

it('the clients do not wait forever for a cluster that cannot form', { tags: 'slow' }, () => {
  const scenario = {
    ...harmless,
    machines: { etcd: etcd({ flags: '--heartbeat-interval=10 --election-timeout=50', preVote: false }) },
    links: { delayMinNs: 100e6 },
  };
  const { summary } = boot({ scenario, durationMs: 2000 });
  expect(summary).toMatchObject({ service: { served: 0 }, outages: [{}] });
});
