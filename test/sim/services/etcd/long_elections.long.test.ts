/** The deadlines of the catalogue's workloads, with an election timeout of 10 s. */
import { expect, it } from 'vitest';
import { slowApply } from '../../../../scenarios/etcd/slow_apply.ts';
import { checkLeaseLifetimes, expireOneLease } from '../../../../scenarios/workloads/lease_handovers.ts';
import { checkLeaseHolders, leaseHolders } from '../../../../scenarios/workloads/lease_holders.ts';
import { nsPerMs } from '../../../../core/limits.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import { etcd, type EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { scenarioWith } from './fault_scenario.ts';

const machines = { etcd: etcd({ electionTicks: 100, knobs: {}, triggeredFaults: false }) };
const durationMs = 22_000;

it.each<[string, Partial<EtcdScenario>]>([
  ['lease holders', { workload: leaseHolders(), check: checkLeaseHolders }],
  [
    'lease lifetimes',
    {
      *workload(client) {
        yield* client.sleep(durationMs - 1000);
        yield* expireOneLease(client, `${client.number}`, 2);
      },
      check: checkLeaseLifetimes,
    },
  ],
])('%s can wait for an election at the end of the faults', (_, parts) => {
  const { nemesis, ...base } = scenarioWith(function* (faults) {
    yield* faults.sleep(durationMs - 100 - faults.nowNs / nsPerMs);
    faults.kill(faults.leader());
  });
  const scenario = { ...base, ...parts, nemesis, machines, durationMs, windDownMs: 90_000 };
  const { verdict, summary } = runScenario({ scenario, seed: '1' }).info;
  expect([verdict.violations, summary.elections]).toEqual([[], 2]);
});

it('slow-apply waits for the first leader', () => {
  const { info } = runScenario({ scenario: { ...slowApply, machines, durationMs }, seed: '1' });
  expect(info.verdict.violations).toEqual([]);
});
