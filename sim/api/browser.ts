/** The part of `detcd` that defines scenarios and needs no Node. Browsers get only this. */
import type { Machines, Scenario } from '../run/scenario/scenario.ts';
import { type DefaultMachines } from '../load/scenario_schema.ts';

export { msg } from '../base/message.ts';
export { UsageError } from '../base/usage_error.ts';
export { anyOf, impossible, type Model } from '../checkers/linearizability/model.ts';
export { defaultNemesis, type NemesisOptions } from '../faults/strategies/default_nemesis.ts';
export type { FaultFamily } from '../faults/families.ts';
export type { ScheduledFault } from '../faults/schedule.ts';
export { type Nemesis, usualDisk } from '../faults/nemesis.ts';
export type {
  RequestResult,
  RequestOptions,
  Client,
  FetchOptions,
  OutcomeOptions,
} from '../run/workload/clients.ts';
export { refused } from '../run/machines/process.ts';
export type { NodeStatus } from '../run/machines/status.ts';
export type { LogEntry } from '../checkers/consensus/published_log.ts';
export type { Finding } from '../run/scenario/service.ts';
export type { Explanation } from '../trace/explanation.ts';
export type { HttpRequest, HttpResponse } from '../run/workload/http_client.ts';
export { none, unique } from '../run/properties/findings.ts';
export type { LogRecord } from '../run/world/logs.ts';
export type { ReadyCondition } from '../run/machines/readiness.ts';
export {
  processes,
  type ProcessesOptions,
  versions,
  type VersionsOptions,
} from '../run/scenario/deployment.ts';
export type { Machines, RunState, Scenario } from '../run/scenario/scenario.ts';
export {
  callback,
  type CallbackOptions,
  type Machine,
  type NodeState,
  type Program,
  type ProgramFunction,
  type Timer,
} from '../runtimes/callback/callback.ts';
export type { Files } from '../runtimes/callback/files.ts';
export { openRecordLog, type RecordLog } from '../runtimes/callback/record_log.ts';
export { etcd, type EtcdOptions, type EtcdService } from '../services/etcd/service.ts';
export {
  httpStub,
  type HttpStubOptions,
  type HttpStubState,
  type ReceivedRequest,
  type StubRequest,
  type StubResponse,
} from '../services/http_stub/service.ts';
export type { HistoryEntry } from '../run/scenario/history_entry.ts';
export type { OnlyNewOption } from '../run/world/read_cursors.ts';
export type { InjectedFault, Measurement, OperationFilter } from '../trace/availability.ts';
export type { RunSummary, RunWarning } from '../trace/run_info.ts';
export type { FailurePattern, KnownFailure } from '../trace/known_failure.ts';
export type { CheckResult, PropertyReport, Violation } from '../trace/violation.ts';
export { FileError } from '../world/disk/inodes.ts';
export type { RandomStream } from '../world/random.ts';
export { type Script, script } from '../world/script.ts';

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
