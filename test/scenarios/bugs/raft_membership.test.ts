import { expect, it } from 'vitest';
import { etcd } from '../../../sim/services/etcd/service.ts';
import { mixedRegisters, registers } from '../../../scenarios/workloads/registers.ts';
import { runScenario } from '../../../sim/run/run.ts';

it(
  'ack-before-conf-change still applies only durable entries, such as those of a new cluster',
  { tags: 'slow' },
  () => {
    const { verdict } = runScenario({
      scenario: {
        name: 'start',
        description: 'A new cluster elects a leader.',
        clients: 2,
        machines: { etcd: etcd({ members: 3 }) },
        workload: registers(mixedRegisters),
        durationMs: 1000,
        *nemesis(nemesis) {
          yield* nemesis.untilLeader();
        },
      },
      seed: '1',
      bugs: ['ack-before-conf-change'],
    }).info;
    expect(verdict.violations).toEqual([]);
    expect(verdict.checks.find(({ id }) => id === 'storage/write-ahead')?.status).toBe('passed');
  },
);
