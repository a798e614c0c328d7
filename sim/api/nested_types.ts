/**
 * Types that occur only inside the exported ones, such as the type of a field. The API reference documents
 * them, but no entry point exports them, so their names can change. To name one, index the type that has it:
 * `Run['errors'][number]`.
 */
export type { AuthenticateResponse } from '../../core/api/auth.ts';
export type { ErrorResponse, GrpcCode } from '../../core/api/errors.ts';
export type {
  CompactionResponse,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RequestOp,
  ResponseHeader,
  ResponseOp,
  TxnResponse,
} from '../../core/api/kv.ts';
export type {
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseRevokeResponse,
  LeaseTimeToLiveResponse,
} from '../../core/api/lease.ts';
export type { DefragmentResponse } from '../../core/api/maintenance.ts';
export type { ClientRequest, SuccessResponse } from '../../core/api/rpcs.ts';
export type { NodeId } from '../../core/base/ids.ts';
export type { SortedMap } from '../../core/base/sorted_map.ts';
export type { BugId } from '../../core/bugs.ts';
export type {
  CallOptions,
  ClientEffect,
  DeleteOptions,
  GetOptions,
  KeeperState,
  LeaseKeeper,
  PutOptions,
  WatchHandle,
  WatchOptions,
  WatchUpdate,
} from '../../core/client/api.ts';
export type { RecipeFailure } from '../../core/client/recipes/attempt.ts';
export type { Leader } from '../../core/client/recipes/election.ts';
export type {
  Configuration,
  FollowedState,
  FollowerUpdate,
  PairChange,
  RegisteredInstance,
} from '../../core/client/recipes/follow.ts';
export type { FencedWrite } from '../../core/client/recipes/lock.ts';
export type { MirrorEnds } from '../../core/client/recipes/mirror.ts';
export type { Claim } from '../../core/client/recipes/queue.ts';
export type { Isolation, StmCommit, StmTransaction, TransactionBody } from '../../core/client/recipes/stm.ts';
export type { AutoCompaction } from '../../core/limits.ts';
export type { MessageTypeName } from '../../core/raft/message_names.ts';
export type { LeaseId } from '../../core/store/mvcc/revision.ts';
export type { EventType, WatchEvent, WatchFilter } from '../../core/store/watch/messages.ts';
export type { EtcdChoice } from '../../scenarios/workloads/etcd_traffic.ts';
export type {
  KubernetesMix,
  KubernetesRead,
  KubernetesWrite,
} from '../../scenarios/workloads/kubernetes_traffic.ts';
export type { MultiKeyChoice } from '../../scenarios/workloads/multi_key_txns.ts';
export type { KeyChoice, PaceOptions, TrafficOptions, Weights } from '../../scenarios/workloads/traffic.ts';
export type { V2Choice } from '../../scenarios/workloads/v2_traffic.ts';
export type { LaneId } from '../base/lane.ts';
export type { FieldPath } from '../base/usage_error.ts';
export type { BitRotOptions } from '../faults/disk.ts';
export type { BoundaryFilter, RollingUpgradeOptions } from '../faults/nemesis.ts';
export type { LetThroughChoice, LinkChange, LinksChange, ReleaseOrder } from '../faults/network.ts';
export type { MinorityState } from '../faults/minority_state.ts';
export type { PreemptOptions } from '../faults/preemption.ts';
export type { Stall } from '../world/preemption.ts';
export type { BackgroundStrategy, TurnStrategy } from '../faults/strategy.ts';
export type { WrittenFiles } from '../files/run_files.ts';
export type { RunOverrides } from '../load/run_overrides.ts';
export type { RestartPolicy } from '../run/machines/process_machine.ts';
export type { OperationFacts, ServiceOption } from '../run/scenario/history_entry.ts';
export type { OperationPhase } from '../trace/availability.ts';
export type { KeyRequestKind, WatchInput, WatchOutput } from '../services/etcd/clients/workload_history.ts';
export type { WithStrings } from '../services/etcd/workload/text_client.ts';
export type { Expected } from '../checkers/history/registers.ts';
export type { EntryOfKind, HistoryEntryOf, Liveness, WritePolicy } from '../run/scenario/scenario.ts';
export type { ArbitraryValue } from '../run/workload/input.ts';
export type { ProcessExit, Shutdown } from '../run/world/world.ts';
export type { GoMachine, PerMachine } from '../runtimes/go/go.ts';
export type { NodeTestOptions } from '../workloads/tests/node_suite.ts';
export type { OperationSignal } from '../runtimes/node/async_client.ts';
export type {
  V2Action,
  V2Kind,
  V2NodeView,
  V2Operation,
  V2Request,
  V2Response,
  V2WatchEvent,
} from '../services/etcd/checkers/v2/operation.ts';
export type { ClientCall } from '../services/etcd/faults/client.ts';
export type { ClusterRequest } from '../services/etcd/faults/context.ts';
export type { DatabaseOptions } from '../services/etcd/state/database_size.ts';
export type { RunbookSteps } from '../services/etcd/cluster/runbook.ts';
export type { CallResult, MemberSettings, RunFacts } from '../services/etcd/workload/scenario.ts';
export type { OpenV2Watch, V2WatchRequest, V2WatchStart } from '../services/etcd/workload/v2.ts';
export type { StubFaultOptions } from '../services/http_stub/service.ts';
export type { SqlParameter } from '../services/postgres/client.ts';
export type { QueryOptions } from '../services/postgres/queries.ts';
export type { PostgresSettings } from '../services/postgres/server.ts';
export type { InlineSql } from '../services/postgres/setup.ts';
export type { RedisDirectives } from '../services/redis/config.ts';
export type { RedisCommandOptions } from '../services/redis/queries.ts';
export type {
  CitedStep,
  DecidingCondition,
  ExperimentName,
  Experiments,
  FaultWindow,
  MissingResult,
  NeededLoss,
  NeededLosses,
} from '../trace/experiments.ts';
export type {
  AlignedRow,
  ExplainedFault,
  ExplanationColumn,
  FaultStep,
  LocalStep,
  MessageFate,
  MessageStep,
  PassingRun,
  Payload,
  SourceExcerpt,
  Step,
  StepBase,
  ViolationStep,
} from '../trace/explanation.ts';
export type { KnownFailureCount } from '../trace/known_failure.ts';
export type { Obstacle } from '../trace/obstacle.ts';
export type {
  Knobs,
  LoggedError,
  LongestOutage,
  Outage,
  OutageSummary,
  RunFault,
  ResourceKind,
  ServiceSummary,
  ClusterRestore,
} from '../trace/run_info.ts';
export type { ServiceOverrides } from '../trace/service_overrides.ts';
export type { ViolationMessage, ViolationSubject } from '../trace/subject.ts';
export type { TracePosition } from '../trace/trace.ts';
export type { ViolationDetail } from '../trace/violation.ts';
export type { CrashMode } from '../world/disk/faults.ts';
export type { ConnectionName } from '../faults/tcp.ts';
export type { LinkParameters } from '../world/network.ts';
export type { ClientSettings } from '../../core/client/balancer.ts';
