/**
 * `detcd/etcd`: the etcd scenario catalogue, workloads, helpers for keys and the recipes described in
 * docs/reference/recipes.md.
 */
export type { Workload, WorkloadClient } from '../sim/services/etcd/workload/scenario.ts';
export type { EtcdNemesis, EtcdScenario, EtcdState } from '../sim/services/etcd/service.ts';
export type {
  EtcdHistoryEntry,
  EtcdInput,
  EtcdOutput,
} from '../sim/services/etcd/clients/workload_history.ts';
export { catalogue, findScenario } from './catalogue.ts';
export { type RegistersOptions, mixedRegisters, registers } from './workloads/registers.ts';
export {
  type EtcdTrafficOptions,
  etcdMixes,
  etcdTraffic,
  etcdTrafficRange,
} from './workloads/etcd_traffic.ts';
export {
  type KubernetesOptions,
  kubernetesMixes,
  kubernetesRange,
  kubernetesTraffic,
} from './workloads/kubernetes_traffic.ts';
export { type MultiKeyOptions, checkMultiKeyTxns, multiKeyTxns } from './workloads/multi_key_txns.ts';
export { type V2TrafficOptions, checkV2Traffic, v2Traffic } from './workloads/v2_traffic.ts';
export { type V2WatcherOptions, checkV2Watchers, v2Watcher } from './workloads/v2_watches.ts';
export {
  type WatchReaderOptions,
  watchReaders,
  type CompactorOptions,
  compactor,
} from './workloads/watch_readers.ts';
export { checkUndisturbed, undisturbed } from './workloads/undisturbed.ts';
export { type SteadyWritesOptions, steadyWrites } from './workloads/steady_writes.ts';
export { type Role, roles } from './workloads/traffic.ts';
export { endOfKeys } from '../core/client/keys.ts';
export {
  bytes,
  prefixEnd,
  prefixRange,
  text,
  type TextClient,
} from '../sim/services/etcd/workload/text_client.ts';
export type { ByteString } from '../core/base/bytes.ts';
export type { EtcdClient, Outcome, Task } from '../core/client/api.ts';
export type { RecipeResult } from '../core/client/recipes/attempt.ts';
export { ownedBy, type Ownership } from '../core/client/recipes/lock.ts';
export { withNamespace } from '../core/client/recipes/namespace.ts';
export type { TxnRequest, Compare } from '../core/api/kv.ts';
export type { KeyValue } from '../core/store/mvcc/revision.ts';
export * from '../sim/services/etcd/workload/recipes.ts';
