/**
 * The remote calls that the gateway's endpoints, in the worker thread, can make on their member. Requests and
 * watches enter the member like those of the workload's clients, so the same invariants check them. Each
 * response is delivered to the gateway's process as a separate callback.
 */
import { type ErrorResponse, errors } from '../../../../core/api/errors.ts';
import type { ClientRequest, ClientResponse } from '../../../../core/api/rpcs.ts';
import type { ByteString } from '../../../../core/base/bytes.ts';
import { type NodeId, requestId } from '../../../../core/base/ids.ts';
import { backupRefusal } from '../../../../core/serve/host/backup.ts';
import type { ServedMember } from '../../../../core/serve/host/member_host.ts';
import type { V2Result } from '../../../../core/server/ports.ts';
import type { MemberState } from '../../../../core/server/state.ts';
import type { V2Error } from '../../../../core/store/v2/event.ts';
import { readV2, type V2Request } from '../../../../core/store/v2/request.ts';
import type { V2Watcher } from '../../../../core/store/v2/watchers.ts';
import type { World } from '../../../run/world/world.ts';
import type { CallbackId } from '../../../runtimes/node/protocol.ts';
import type { RemoteProcess } from '../../../runtimes/node/remote_process.ts';
import type { MemberProcess } from '../builtin/member/process.ts';
import type { StreamFrame } from '../builtin/member/streams.ts';
import { type ProgramRecorder, type ServingMember, WatchRecorder } from '../clients/program_recorder.ts';

/** The calls that the gateway process can make on its member, in addition to the usual system calls. */
export type MemberCalls = ReturnType<typeof createMemberCalls>;

/** A V2Error as plain data, because an error loses its custom fields when it is sent to another thread. */
export type V2ErrorData = { readonly kind: 'error' } & Pick<V2Error, 'code' | 'reason' | 'index'>;

/** The result of a v2 request as plain data. */
export type V2ResultData = Exclude<V2Result, { readonly kind: 'error' }> | V2ErrorData;

const errorData = ({ code, reason, index }: V2Error): V2ErrorData => ({ kind: 'error', code, reason, index });

/**
 * Implements the gateway's calls on one member. While `isAccepting` returns false, new requests are dropped
 * without a response.
 */
export function createMemberCalls(
  process: RemoteProcess,
  machine: MemberProcess,
  recorder: ProgramRecorder,
  isAccepting: () => boolean,
) {
  const streams = new Map<number, WatchRecorder>();
  const { world } = process.host;
  // A frame clears the member's cause, but one segment can carry further frames and requests.
  let last = { cause: -1, atNs: -1 };
  const member: ServingMember = {
    number: machine.number,
    get cause() {
      const { nowNs } = world.scheduler;
      if (machine.cause >= 0 || last.atNs !== nowNs) last = { cause: machine.cause, atNs: nowNs };
      return last.cause;
    },
  };
  return {
    ...inspectionCalls(machine),
    ...v2Calls(process, machine, isAccepting),
    onTerminate(callback: CallbackId): void {
      machine.onTerminate = () => process.post(callback);
    },
    load: () => ({
      requestsWaiting: machine.openRequests.size + machine.openV2Calls.size,
      streamsOpen: streams.size,
    }),
    request(
      request: ClientRequest,
      token: ByteString | undefined,
      callback: CallbackId<[ClientResponse]>,
    ): void {
      if (!isAccepting()) return;
      if (!machine.takesConnections) return process.post(callback, errors.stopped);
      // The liveness checks identify pending requests by this id.
      const operation = world.nextOperationId();
      const complete = recorder.begin(request, {
        id: operation,
        client: callerOf(world, member),
        server: machine.number,
        event: member.cause,
        token,
      });
      const respond = (response: ClientResponse): void => {
        complete(response);
        process.post(callback, response);
      };
      machine.request(
        { client: machine.number, call: requestId(0), operation, request, token, respond },
        machine.cause,
      );
    },
    /**
     * Creates a watch stream and returns its id. The first frame that the caller sends on it must be `open`.
     */
    createStream(callback: CallbackId<[StreamFrame]>): number {
      const watches = new WatchRecorder(recorder.cluster, callerOf(world, member), member);
      const stream = machine.createLocalStream((frame) => {
        if (frame.kind === 'response') watches.onResponse(frame.response);
        else streams.delete(stream);
        process.post(callback, frame);
      });
      streams.set(stream, watches);
      return stream;
    },
    sendFrame(stream: number, frame: StreamFrame): void {
      const watches = streams.get(stream);
      if (watches === undefined || (frame.kind === 'request' && !isAccepting())) return;
      if (frame.kind === 'request') watches.onRequest(frame.request);
      if (frame.kind === 'closed') streams.delete(stream);
      last = { cause: member.cause, atNs: world.scheduler.nowNs };
      machine.frame({ stream, frame });
    },
  };
}

/** Names the machine whose message the gateway is handling. The lock service's own calls are the member's. */
function callerOf(world: World, { number, cause }: ServingMember): string {
  const { trace, lanes } = world;
  let event = cause;
  while (trace.lanes[event] === number) event = trace.causes[event] as number;
  const sender = lanes[trace.lanes[event] ?? 0];
  const isProgram = sender !== undefined && sender.kind !== 'world' && sender.group !== lanes[number]?.group;
  return isProgram ? sender.name : world.nameOf(number);
}

/**
 * Returns the member's state. It is never null here, because the gateway starts only after the member has
 * loaded it.
 */
const stateOf = (machine: MemberProcess): MemberState => machine.requireMember().state as MemberState;

function inspectionCalls(machine: MemberProcess) {
  const { id, name, clusterId, quotaBytes, ids, electionTicks, heartbeatIntervalMs } = machine.config;
  return {
    config: () => ({ id, name, clusterId, quotaBytes, electionMs: electionTicks * heartbeatIntervalMs }),
    foreignId: (node: NodeId): bigint => ids.foreign(node),
    raftStatus: (field: keyof ServedMember['member']) => machine.requireMember()[field],
    state() {
      const { membership, alarms, backend, store, watches, v2, auth } = stateOf(machine);
      return {
        version: membership.version,
        members: membership.list(),
        removed: membership.removed(),
        alarms: alarms.list('NONE'),
        backend: {
          sizeBytes: backend.sizeBytes,
          sizeInUseBytes: backend.sizeInUseBytes,
          openReaders: backend.openReaders,
        },
        store: {
          currentRevision: store.currentRevision,
          compactRevision: store.compactRevision,
          keyCount: store.keyCount,
        },
        watches: {
          syncedCount: watches.syncedCount,
          unsyncedCount: watches.unsyncedCount,
          victimCount: watches.victimCount,
        },
        v2WatcherCount: v2.watcherCount,
        v2Stats: v2.statsJson(),
        authStatus: { ...auth.status() },
      };
    },
    backup: (token: ByteString | undefined): ErrorResponse | Uint8Array =>
      backupRefusal(stateOf(machine), token, machine.clock.nowNs()) ?? stateOf(machine).backend.snapshot(),
  };
}

function v2Calls(process: RemoteProcess, machine: MemberProcess, isAccepting: () => boolean) {
  /** The active v2 watchers, keyed by the id of the callback that notifies the gateway of their events. */
  const watchers = new Map<CallbackId, V2Watcher>();
  return {
    requestV2(request: V2Request, callback: CallbackId<[V2ResultData]>): void {
      const respond = (result: V2Result): void =>
        process.post(callback, result.kind === 'error' ? errorData(result.error) : result);
      if (isAccepting() && !machine.v2Request(process.host.world.nextOperationId(), request, respond))
        respond({ kind: 'refused', reason: errors.stopped });
    },
    readV2(request: V2Request, onReady: CallbackId) {
      const result = readV2(stateOf(machine).v2, request, machine.clock.wallNs());
      if (result.kind !== 'watcher') return result.kind === 'error' ? errorData(result.error) : result;
      watchers.set(onReady, result.watcher);
      result.watcher.onReady = () => process.post(onReady);
      return { kind: result.kind, startIndex: result.watcher.startIndex };
    },
    takeV2Event: (watcher: CallbackId) => watchers.get(watcher)?.take() ?? null,
    isV2WatcherClosed: (watcher: CallbackId): boolean => watchers.get(watcher)?.isClosed ?? true,
    removeV2Watcher: (watcher: CallbackId): void => watchers.get(watcher)?.remove(),
  };
}
