/**
 * `detcd/extend`: the interfaces for new services, runtimes, faults and views (docs/how-to/extend.md), and
 * the types that the functions of `detcd` return but that a test rarely names.
 *
 * This entry point is unstable: it exposes the simulator's world, and can change in a minor release. It needs
 * no Node, so browsers can load it.
 */
export type { DiskErrorCode, LogLevel, Random, Token } from '../../core/ports.ts';
export { type MessageField, type StructuredMessage, verbatim } from '../base/message.ts';
export type { AnyOf } from '../checkers/linearizability/model.ts';
export { type CustomFault, defineFault, type FaultDefinition } from '../faults/define.ts';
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
export type { Strategy } from '../faults/strategy.ts';
export type { GroupView, RandomFault } from '../faults/nemesis.ts';
export type { FaultAction } from '../faults/schedule.ts';
export type { FaultTrigger } from '../faults/trigger.ts';
export type { DefaultMachines } from '../load/scenario_schema.ts';
export { ProgramError } from '../run/machines/datagrams.ts';
export type { FaultHooks } from '../run/machines/fault_injector.ts';
export { VirtualMachine } from '../run/machines/machine.ts';
export type { Process, Runtime } from '../run/machines/process.ts';
export { ProcessHost, withoutWatchdog } from '../run/machines/process.ts';
export type { SpawnedProcess, SpawnOptions } from '../run/machines/process_machine.ts';
export type { CombinedService, Parts } from '../run/scenario/deployment.ts';
export type {
  ClientOf,
  CompleteScenario,
  HistoryModel,
  NemesisOf,
  WithInput,
  WorkloadRecord,
} from '../run/scenario/scenario.ts';
export type { CallDescription, MessageDescription } from '../protocols/grpc.ts';
export type { RecoveryGoal, RecoveryScript } from '../run/recovery/goals.ts';
export type { RecoveryStep } from '../run/recovery/steps.ts';
export type {
  AnyService,
  CheckReport,
  Invariant,
  Service,
  ServiceContext,
  ServiceInstance,
} from '../run/scenario/service.ts';
export type { ClientPool, WorkloadPhase } from '../run/workload/clients.ts';
export type { InputArbitrary } from '../run/workload/input.ts';
export type { WorkloadProgram } from '../run/workload/workload_program.ts';
export type { MachineGroup, World } from '../run/world/world.ts';
export type { CallbackService } from '../runtimes/callback/callback.ts';
export type { GoService } from '../runtimes/go/go.ts';
export type { NodeService } from '../runtimes/node/node.ts';
export type { EtcdNemesisMethods } from '../services/etcd/cluster/nemesis.ts';
export type { StubFault } from '../services/http_stub/faults.ts';
export type { HttpStubNemesisMethods } from '../services/http_stub/service.ts';
export type { PostgresNemesisMethods } from '../services/postgres/faults.ts';
export type { BarsFigure, Figure, FigureCell, TableFigure } from '../trace/figure.ts';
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
export type {
  Property,
  SourceFile,
  SourceLine,
  SourceLocation,
  ViolationContext,
} from '../trace/violation.ts';
export type { Boundary, BoundaryKind } from '../world/boundaries.ts';
export type { DiskFaultSettings, DiskFaults, DamageKind, DiskLatency } from '../world/disk/faults.ts';
export type { FileStatus, FileSystem, SyncKind } from '../world/disk/filesystem.ts';
export type { OpenOptions } from '../world/disk/open_flags.ts';
export type { FileErrorCode, FileType, FileWatcher, FileAttributes } from '../world/disk/inodes.ts';
export type { RecordLock } from '../world/disk/record_locks.ts';
export type { Dns, DnsMode, Lookup, Resolver } from '../world/dns.ts';
export type { BindOptions, SocketAddress } from '../world/ports.ts';
export { type CallRules, type ScriptWait, sleep, until } from '../world/script.ts';
export type { TcpListener, TcpSockets } from '../world/tcp.ts';
export type { KeepAlive, Segmentation } from '../world/tcp_segment.ts';
export type { TcpErrorCode, TcpSocket } from '../world/tcp_socket.ts';
export { type TcpHandler, TcpStream } from '../world/tcp_stream.ts';
