/**
 * `detcd/etcd`: the etcd scenario catalogue, workloads, byte-string helpers and the recipes described in
 * docs/reference/recipes.md.
 */
export type {
  CallResult,
  MemberSettings,
  RunFacts,
  Workload,
  WorkloadClient,
} from '../sim/services/etcd/workload/scenario.ts';
export type { EtcdScenario } from '../sim/services/etcd/service.ts';
export type {
  V2Request,
  V2Response,
  V2Operation,
  V2Kind,
  V2NodeView,
  V2WatchEvent,
  V2Action,
} from '../sim/services/etcd/checkers/v2/operation.ts';
export type { V2WatchRequest, V2WatchStart, OpenV2Watch } from '../sim/services/etcd/workload/v2.ts';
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
  type KubernetesRead,
  type KubernetesWrite,
} from './workloads/kubernetes_traffic.ts';
export {
  type MultiKeyOptions,
  checkMultiKeyTxns,
  multiKeyTxns,
  type MultiKeyChoice,
} from './workloads/multi_key_txns.ts';
export { checkV2Watchers } from './workloads/v2_watches.ts';
export { type V2Choice, type V2TrafficOptions, checkV2Traffic, v2Traffic } from './workloads/v2_traffic.ts';
export { type V2WatcherOptions, v2Watcher } from './workloads/v2_watches.ts';
export { type WatchReaderOptions, watchReaders } from './workloads/watch_readers.ts';
export { type CompactorOptions, compactor } from './workloads/watch_readers.ts';
export { checkUndisturbed, undisturbed } from './workloads/undisturbed.ts';
export { type Role, roles } from './workloads/traffic.ts';
export { bytes, endOfKeys, prefixEnd, prefixRange, text } from '../core/client/keys.ts';
export type { ByteString } from '../core/base/bytes.ts';
export type { NodeId } from '../core/base/ids.ts';
export type { SortedMap } from '../core/base/sorted_map.ts';
export type {
  EtcdClient,
  Outcome,
  Task,
  CallOptions,
  GetOptions,
  PutOptions,
  DeleteOptions,
  LeaseKeeper,
  KeeperState,
  WatchOptions,
  WatchHandle,
  WatchUpdate,
  ClientEffect,
} from '../core/client/api.ts';
export type { RecipeResult, RecipeFailure } from '../core/client/recipes/attempt.ts';
export { ownedBy, type Ownership, type FencedWrite } from '../core/client/recipes/lock.ts';
export { withNamespace } from '../core/client/recipes/namespace.ts';
export type { Isolation, StmTransaction, TransactionBody, StmCommit } from '../core/client/recipes/stm.ts';
export type { Leader } from '../core/client/recipes/election.ts';
export type {
  FollowedState,
  Configuration,
  RegisteredInstance,
  PairChange,
  FollowerUpdate,
} from '../core/client/recipes/follow.ts';
export type { MirrorEnds } from '../core/client/recipes/mirror.ts';
export type { Claim } from '../core/client/recipes/queue.ts';
export type { AuthenticateResponse } from '../core/api/auth.ts';
export type { ErrorResponse, GrpcCode } from '../core/api/errors.ts';
export type {
  RangeRequest,
  RangeResponse,
  PutRequest,
  PutResponse,
  DeleteRangeRequest,
  DeleteRangeResponse,
  TxnRequest,
  TxnResponse,
  CompactionResponse,
  Compare,
  ResponseHeader,
  RequestOp,
  ResponseOp,
} from '../core/api/kv.ts';
export type {
  LeaseGrantResponse,
  LeaseRevokeResponse,
  LeaseKeepAliveResponse,
  LeaseTimeToLiveResponse,
} from '../core/api/lease.ts';
export type { DefragmentResponse } from '../core/api/maintenance.ts';
export type { ClientRequest, SuccessResponse } from '../core/api/rpcs.ts';
export type { LeaseId, KeyValue } from '../core/store/mvcc/revision.ts';
export type { WatchEvent, EventType, WatchFilter } from '../core/store/watch/messages.ts';
export * from '../sim/services/etcd/workload/recipes.ts';
