import { mixedRegisters, registers } from '../../../../scenarios/workloads/registers.ts';
import { etcd, type EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import { verbatim } from '../../../../sim/base/message.ts';

/** A scenario that is small enough to run a hundred times in a second. */
export const tiny: EtcdScenario = {
  name: 'tiny-power-failure',
  description: 'Disks are slow, and then the power fails.',
  machines: { etcd: etcd({ members: 3 }) },
  clients: 2,
  durationMs: 2000,
  workload: registers({ ...mixedRegisters, pauseMeanMs: 40 }),
  *nemesis(nemesis) {
    for (const member of nemesis.members) nemesis.slowDisk(member, { syncMinMs: 8, syncMeanMs: 20 });
    yield* nemesis.untilLeader();
    for (const [healthyMs, isolatedMs] of [
      [300, 66],
      [257, 62],
    ] as const) {
      yield* nemesis.sleep(healthyMs);
      nemesis.isolate(3);
      yield* nemesis.sleep(isolatedMs);
      nemesis.heal();
      for (const member of nemesis.members) nemesis.crash(member, 'drop');
      yield* nemesis.sleep(30);
      for (const member of nemesis.members) nemesis.restart(member);
    }
  },
};

/**
 * A scenario that fails regardless of the faults. Its check is violated once a client's third or later write
 * succeeds.
 */
export const alwaysFailing: EtcdScenario = {
  name: 'never-three',
  description: 'From the third on no write is acknowledged.',
  machines: { etcd: etcd({ members: 5 }) },
  clients: 2,
  durationMs: 2500,
  *workload(client) {
    for (let written = 1; ; written++) {
      yield* client.sleep(100);
      const put = yield* client.put('a', String(written));
      if (put.status === 'ok') client.log('written', { written });
    }
  },
  *nemesis() {},
  check: ({ logs }) => {
    const third = logs('written').find(({ written }) => written >= 3);
    const violations =
      third === undefined ? [] : [{ ...verbatim('a third write'), atNs: Math.round(third.atMs * 1e6) }];
    return [{ id: 'never three', guarantee: 'None; a test.', violations }];
  },
};
