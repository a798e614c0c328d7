/** Runs in which members lose entries or fall behind, as models with the stage's views. */
import { steadyWrites } from '../../scenarios/api.ts';
import { etcd } from '../../sim/api/library.ts';
import { completeScenario } from '../../sim/load/complete_scenario.ts';
import type { EtcdNemesis } from '../../sim/services/etcd/service.ts';
import type { Script } from '../../sim/world/script.ts';
import type { RunModel } from '../../viz/model/run_model.ts';
import { ViewHistory } from '../../viz/model/view_history.ts';
import { runWithViews } from '../../viz/worker/requests.ts';
import { modelOf } from './page_model.ts';

/** Runs three members under steady writes. n1 leads when `faults` starts. */
export function storageRun(
  durationMs: number,
  faults: (nemesis: EtcdNemesis) => Script,
  options: Parameters<typeof etcd>[0] = {},
): RunModel {
  const scenario = completeScenario(
    {
      machines: { etcd: etcd({ members: 3, ...options }) },
      workload: steadyWrites(),
      durationMs,
      *nemesis(nemesis: EtcdNemesis) {
        yield* nemesis.moveLeader('n1');
        yield* faults(nemesis);
      },
    },
    'storage.ts',
  );
  const { file, views } = runWithViews({ scenario, seed: '1' });
  return { ...modelOf(file), views: new ViewHistory(views) };
}

/** n1 and n2 commit writes on lying disks, and lose power. n2 and n3 then go on without those writes. */
export function lostWriteRun(): RunModel {
  return storageRun(6000, function* (nemesis) {
    nemesis.isolate('n3');
    for (const member of ['n1', 'n2']) nemesis.diskFaults(member, { lyingSync: true });
    yield* nemesis.sleep(2000);
    for (const member of ['n1', 'n2']) nemesis.crash(member, 'drop');
    nemesis.heal();
    nemesis.restart('n2');
    yield* nemesis.untilLeader();
    nemesis.restart('n1');
  });
}

/** Returns a member's first loss. */
export function lossOf({ losses }: RunModel, lane: number) {
  const loss = losses?.find((each) => each.lane === lane);
  if (loss === undefined) throw new Error(`n${lane} has lost nothing`);
  return loss;
}
