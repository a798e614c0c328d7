/** Runs an operator's experiment on either implementation of etcd. */
import { loader } from '../../../../cli/shared/run_selection.ts';
import { nodeId } from '../../../../core/base/ids.ts';
import { bytes } from '../../../../core/client/keys.ts';
import { etcd } from '../../../../sim/api/library.ts';
import { runScenario } from '../../../../sim/run/run.ts';
import type { EtcdNemesis, EtcdOptions, EtcdScenario } from '../../../../sim/services/etcd/service.ts';
import type { RunInfo } from '../../../../sim/trace/run_info.ts';
import type { Script } from '../../../../sim/world/script.ts';

export function experiment(
  options: EtcdOptions,
  fields: Partial<EtcdScenario> = {},
  bugs: string[] = [],
): RunInfo {
  const given: Partial<EtcdScenario> = {
    machines: { etcd: etcd(options) },
    clients: 1,
    durationMs: 3000,
    *workload(client) {
      for (let i = 0; ; i++) {
        yield* client.put('key', `${i}`);
        yield* client.sleep(200);
      }
    },
    *nemesis() {},
    ...fields,
  };
  return runScenario({ scenario: loader.loadObject(given, 'own_cluster.ts'), seed: '1', bugs }).info;
}

export const pausedLeader: Partial<EtcdScenario> = {
  durationMs: 15_000,
  *nemesis(nemesis) {
    const leader = yield* nemesis.untilLeader(11_000);
    yield* nemesis.sleep(500);
    nemesis.pause(leader);
    yield* nemesis.sleep(3000);
    nemesis.resume(leader);
  },
};

/** Returns the lists of flags that a run has left out. */
export const flagsLeftOut = ({ warnings = [] }: RunInfo): unknown[] =>
  warnings.flatMap(({ kind, fields }) => (kind === 'leftOut' ? (fields['flags'] ?? []) : []));

/** A defragmentation takes 2 s, and a snapshot 12 s. */
export const database = { sizeBytes: 6e8, inUseBytes: 2e8, networkBytesPerSecond: 5e7 };

/** Defragments n1 while clients write to n1 and n2. Returns the whole seconds that each of the three took. */
export function timeDefragmentation(options: EtcdOptions, bugs?: string[]) {
  const seconds: number[] = [];
  const info = experiment(
    options,
    {
      clients: 3,
      durationMs: 8000,
      *workload(client) {
        const { number, etcd: api } = client;
        yield* client.sleep(number === 1 ? 3000 : 3500);
        const startNs = yield* api.now();
        const target = { endpoint: nodeId(number === 3 ? 2 : 1), timeoutMs: 5000 };
        if (number === 1) yield* api.call({ kind: 'defragment', defragment: {} }, target);
        else yield* api.put(bytes('a'), bytes('b'), target);
        seconds[number - 1] = Math.floor(((yield* api.now()) - startNs) / 1e9);
      },
    },
    bugs,
  );
  return { seconds, violations: info.verdict.violations };
}

/** Makes n3 need a snapshot. Returns the whole seconds until it has caught up. */
export function timeSnapshot(options: EtcdOptions, meanwhile?: (nemesis: EtcdNemesis) => Script) {
  let seconds = NaN;
  const info = experiment(
    { flags: '--snapshot-count=3 --snapshot-catchup-entries=1', ...options },
    {
      durationMs: meanwhile === undefined ? 25_000 : 30_000,
      *nemesis(nemesis) {
        yield* nemesis.sleep(2500);
        nemesis.stop('n3');
        yield* nemesis.sleep(5000);
        nemesis.restart('n3');
        const startNs = nemesis.nowNs;
        if (meanwhile !== undefined) yield* meanwhile(nemesis);
        yield* nemesis.untilBoundary({ machine: 'n3', kind: 'snapshotInstalled' });
        seconds = Math.floor((nemesis.nowNs - startNs) / 1e9);
      },
    },
  );
  return { seconds, violations: info.verdict.violations };
}
