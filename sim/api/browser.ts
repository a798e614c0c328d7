/**
 * The part of `detcd` that needs no Node: what defines scenarios, services and runtimes. Browsers get only
 * this.
 */
import type { Machines, Scenario } from '../run/scenario/scenario.ts';
import { type DefaultMachines } from '../load/scenario_schema.ts';

export type { BugId } from '../../core/bugs.ts';
export type { AutoCompaction } from '../../core/limits.ts';
export type { DiskErrorCode, LogLevel, Random, Token } from '../../core/ports.ts';
export type { MessageTypeName } from '../../core/raft/message_names.ts';
export { type FieldPath, UsageError } from '../base/usage_error.ts';
export { anyOf, impossible, type Model, type AnyOf } from '../checkers/linearizability/model.ts';
export { defaultNemesis, type FaultFamily, type NemesisOptions } from '../faults/default_nemesis.ts';
export { type CustomFault, defineFault, type FaultDefinition } from '../faults/define.ts';
export type { BitRotOptions } from '../faults/disk.ts';
export type { PreemptOptions } from '../faults/preemption.ts';
export type {
  AnyFaultType,
  DiskPolicy,
  NameOf,
  DrawOptions,
  ReplicaDamage,
  DiskView,
} from '../faults/fault.ts';
export {
  field,
  type Fields,
  type MachineList,
  type MachineRef,
  type ValuesOf,
  type MachineField,
  type FieldTypes,
  type InputsOf,
} from '../faults/fields.ts';
export type { ScheduledFault, FaultAction } from '../faults/schedule.ts';
export type { FaultTrigger } from '../faults/trigger.ts';
export {
  type BoundaryFilter,
  type GroupView,
  type Nemesis,
  usualDisk,
  type RandomFault,
  type RollingUpgradeOptions,
} from '../faults/nemesis.ts';
export type { LetThroughChoice, LinkChange, LinksChange, ReleaseOrder } from '../faults/network.ts';
export {
  type RequestResult,
  type RequestOptions,
  type Client,
  type ClientPool,
  type FetchOptions,
  type WorkloadPhase,
} from '../run/workload/clients.ts';
export { refused } from '../run/machines/process.ts';
export type { CallDescription, Finding, MessageDescription } from '../run/scenario/service.ts';
export type {
  AlignedRow,
  ExplainedFault,
  Explanation,
  ExplanationColumn,
  FaultStep,
  FaultWindow,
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
export type {
  CopyView,
  Countdown,
  HistoryView,
  LeaseView,
  LogEntryView,
  LogView,
  MachineView,
  QuotaView,
  RangeView,
  Suspicion,
  VoteCount,
  WatchView,
} from '../trace/machine_view.ts';
export type { HttpRequest, HttpResponse } from '../run/workload/http_client.ts';
export type { ArbitraryValue, InputArbitrary } from '../run/workload/input.ts';
export { ProgramError } from '../run/machines/datagrams.ts';
export type { FaultHooks } from '../run/machines/fault_injector.ts';
export { none, unique } from '../run/verdict/findings.ts';
export type { ClientNote, LogRecord } from '../run/world/logs.ts';
export type { NodeStatus, Process, Runtime } from '../run/machines/process.ts';
export type { RestartPolicy, SpawnedProcess, SpawnOptions } from '../run/machines/process_machine.ts';
export {
  type CombinedService,
  type Parts,
  processes,
  type ProcessesOptions,
  versions,
  type VersionsOptions,
} from '../run/scenario/deployment.ts';
export { VirtualMachine } from '../run/machines/machine.ts';
export { ProcessHost, withoutWatchdog } from '../run/machines/process.ts';
export type {
  ClientOf,
  CompleteScenario,
  Goal,
  HistoryModel,
  Liveness,
  Machines,
  NemesisOf,
  WithInput,
  WorkloadRecord,
  RunState,
  Scenario,
} from '../run/scenario/scenario.ts';
export type {
  AnyService,
  CheckReport,
  Invariant,
  Service,
  ServiceContext,
  ServiceInstance,
} from '../run/scenario/service.ts';
export type { WorkloadProgram } from '../run/workload/workload_program.ts';
export type { MachineGroup, ProcessExit, Shutdown, World } from '../run/world/world.ts';
export {
  callback,
  type CallbackOptions,
  type CallbackService,
  type Machine,
  type NodeState,
  type Program,
} from '../runtimes/callback/callback.ts';
export type { Files } from '../runtimes/callback/files.ts';
export type { WorkloadClient } from '../services/etcd/workload/scenario.ts';
export {
  etcd,
  type EtcdNemesis,
  type EtcdOptions,
  type EtcdService,
  type EtcdState,
} from '../services/etcd/service.ts';
export type { ClusterRequest } from '../services/etcd/faults/context.ts';
export type { ClientCall } from '../services/etcd/faults/client.ts';
export type { EtcdVerbs } from '../services/etcd/cluster/nemesis.ts';
export type { StubFault } from '../services/http_stub/faults.ts';
export {
  httpStub,
  type HttpStubOptions,
  type HttpStubState,
  type HttpStubVerbs,
  type ReceivedRequest,
  type StubFaultOptions,
  type StubRequest,
  type StubResponse,
} from '../services/http_stub/service.ts';
export { type MessageField, msg, type StructuredMessage, verbatim } from '../base/message.ts';
export type { RunSummary, RunWarning, Knobs } from '../trace/run_info.ts';
export type {
  CheckResult,
  Property,
  PropertyReport,
  SourceFile,
  SourceLine,
  SourceLocation,
  Violation,
  ViolationContext,
} from '../trace/violation.ts';
export type {
  CrashMode,
  DiskFaultSettings,
  DiskFaults,
  DamageKind,
  DiskLatency,
} from '../world/disk/faults.ts';
export {
  FileError,
  type FileErrorCode,
  type FileType,
  type FileWatcher,
  type FileAttributes,
} from '../world/disk/inodes.ts';
export type { FileStatus, FileSystem, OpenOptions } from '../world/disk/filesystem.ts';
export type { RecordLock } from '../world/disk/record_locks.ts';
export type { Boundary, BoundaryKind } from '../world/boundaries.ts';
export type { Dns, DnsMode, Lookup, Resolver } from '../world/dns.ts';
export type { LinkParameters } from '../world/network.ts';
export type { RandomStream } from '../world/random.ts';
export { type CallRules, type Script, script, sleep, until, type ScriptWait } from '../world/script.ts';
export type { KeepAlive, TcpErrorCode, TcpSocket } from '../world/tcp_socket.ts';
export { type TcpHandler, TcpStream } from '../world/tcp_stream.ts';
export type { BindOptions, SocketAddress } from '../world/ports.ts';
export type { Segmentation } from '../world/tcp_segment.ts';
export type { TcpListener, TcpSockets } from '../world/tcp.ts';

export type { DefaultMachines };

/**
 * Returns its argument. It infers the types of the client, the nemesis and `services` from `machines`.
 *
 * @example
 * import { etcd, scenario } from 'detcd';
 *
 * export default scenario({
 *   machines: { etcd: etcd({ members: 5 }) },
 *   eventually: { 'has-leader': ({ services }) => services.etcd.leader !== 0 },
 * });
 */
export function scenario<
  Of extends Machines = DefaultMachines,
  Primary extends string = string,
  Input = unknown,
>(given: Scenario<Of, Primary, Input>): NoInfer<Scenario<Of, Primary, Input>> {
  return given;
}
