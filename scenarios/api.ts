/**
 * `detcd/scenario`: the etcd scenario catalogue, workloads, byte-string helpers and the recipes described in
 * docs/reference/recipes.md.
 */
export type {
  CallResult,
  MemberSettings,
  RunFacts,
  Workload,
  WorkloadClient,
} from '../sim/services/etcd/scenario.ts';
export type { EtcdScenario } from '../sim/services/etcd/service.ts';
export { catalogue, findScenario } from './catalogue.ts';
export { type RegistersOptions, mixedRegisters, registers } from './workloads/registers.ts';
export { type KeyChoice, uniformKeys } from './workloads/traffic.ts';
export { type PaceOptions, paceDefaults, turnedAwayTopic } from './workloads/traffic.ts';
export type { TrafficOptions } from './workloads/traffic.ts';
export type { Weights } from './workloads/traffic.ts';
export {
  type EtcdChoice,
  type EtcdTrafficOptions,
  etcdMixes,
  etcdTraffic,
  etcdTrafficRange,
} from './workloads/etcd_traffic.ts';
export {
  type KubernetesMix,
  type KubernetesOptions,
  kubernetesMixes,
  kubernetesRange,
  kubernetesTraffic,
} from './workloads/kubernetes_traffic.ts';
export { type MultiKeyOptions, checkMultiKeyTxns, multiKeyTxns } from './workloads/multi_key_txns.ts';
export { checkV2Watchers } from './workloads/v2_watches.ts';
export { type V2Choice, type V2TrafficOptions, checkV2Traffic, v2Traffic } from './workloads/v2_traffic.ts';
export { type V2WatcherOptions, v2Watcher } from './workloads/v2_watches.ts';
export { type WatchReaderOptions, watchReaders } from './workloads/watch_readers.ts';
export { type CompactorOptions, compactor } from './workloads/watch_readers.ts';
export { checkUndisturbed, undisturbed } from './workloads/undisturbed.ts';
export { type Role, roles } from './workloads/traffic.ts';
export { bytes, endOfKeys, prefixEnd, prefixRange, text } from '../core/client/keys.ts';
export type { ByteString } from '../core/base/bytes.ts';
export type { EtcdClient, Outcome, Task } from '../core/client/api.ts';
export type { RecipeResult } from '../core/client/recipes/attempt.ts';
export { ownedBy, type Ownership } from '../core/client/recipes/lock.ts';
export { withNamespace } from '../core/client/recipes/namespace.ts';
export type { Isolation, Transaction } from '../core/client/recipes/stm.ts';
export * from '../sim/services/etcd/recipes.ts';
