/**
 * The gateway process, which runs in the worker thread. It serves the same gRPC and HTTP endpoints as `detcd
 * serve`, and forwards requests to a simulated member in the simulation's thread.
 */
import http from 'node:http';
import net from 'node:net';
import { nsPerMs } from '../../../../core/limits.ts';
import { RequestFailure } from '../../../../core/serve/config/errors.ts';
import { Credentials, LeaderMonitor, memberMethods } from '../../../../core/serve/endpoints/grpc.ts';
import { GrpcServer } from '../../../../core/serve/endpoints/grpc_server.ts';
import { Gateway, HttpRouter, OriginPolicy } from '../../../../core/serve/endpoints/http.ts';
import { LockGateway, lockMethods } from '../../../../core/serve/endpoints/lock.ts';
import { addHostMetrics, MemberMetrics } from '../../../../core/serve/endpoints/metrics.ts';
import { V2Handler } from '../../../../core/serve/endpoints/v2.ts';
import {
  type ServedMember,
  type ServedState,
  type ServedV2Watcher,
  watchWindowResponses,
} from '../../../../core/serve/host/member_host.ts';
import { ResponseScheduler, UnreadResponses } from '../../../../core/serve/host/responses.ts';
import { V2Error } from '../../../../core/store/v2/event.ts';
import type { NodeProcess } from '../../../runtimes/node/process.ts';
import type { StreamFrame } from '../builtin/member/streams.ts';
import type { MemberCalls, V2ResultData, V2ErrorData } from './member_calls.ts';

/** Starts the gateway's gRPC and HTTP endpoints on port 2379. */
export function startEtcdGateway(process: NodeProcess): void {
  const metrics = new MemberMetrics(false);
  const config = process.remote<MemberCalls>().call.config();
  const host = createRemoteMember(process, config, metrics);
  const credentials = new Credentials(null);
  const monitor = new LeaderMonitor(host.member, config.electionMs);
  const methods = [...memberMethods(host, credentials, monitor), ...lockMethods(host, credentials)];
  const grpc = new GrpcServer(methods, metrics.calls.of, Infinity, host.scheduler);
  addHostMetrics(metrics, host, monitor);
  const gateway = new Gateway(host, credentials, new LockGateway(host));
  const routes = new HttpRouter({
    host,
    origins: new OriginPolicy(['*'], ['*']),
    gateway,
    metrics,
    v2: new V2Handler(host),
  });
  const http1 = http.createServer((request, response) => routes.handle(request, response));
  const accept = (socket: net.Socket): void => {
    socket.on('error', () => undefined);
    let head = Buffer.alloc(0);
    const sniff = (bytes: Buffer): void => {
      head = Buffer.concat([head, bytes]);
      if (head.length < 'PRI '.length) return;
      socket.off('data', sniff).pause().unshift(head);
      if (head.toString('latin1', 0, 4) === 'PRI ') grpc.accept(socket);
      else http1.emit('connection', socket.resume());
    };
    socket.on('data', sniff);
  };
  const server = net.createServer(accept).listen(2379);
  // As in `detcd etcd serve`, the open calls finish, and clients take their new ones to another member.
  const drain = (): void => {
    server.close();
    grpc.drain();
  };
  process.remote<MemberCalls>().send.onTerminate(process.registerOnce(drain));
}

function createRemoteMember(
  process: NodeProcess,
  config: ReturnType<MemberCalls['config']>,
  metrics: MemberMetrics,
): ServedMember {
  const { send, call } = process.remote<MemberCalls>();
  return {
    ...createRemoteV2(process),
    member: new Proxy({} as ServedMember['member'], {
      get: (_, field: keyof ServedMember['member']) => call.raftStatus(field),
    }),
    config: { ...config, ids: { foreign: call.foreignId } },
    clock: { wallNs: () => BigInt(process.wallMs) * BigInt(nsPerMs) },
    metrics: metrics.requests,
    scheduler: new ResponseScheduler(),
    unread: new UnreadResponses(),
    get state() {
      return toServedState(call.state());
    },
    get requestsWaiting() {
      return call.load().requestsWaiting;
    },
    get streamsOpen() {
      return call.load().streamsOpen;
    },
    call: (request, token, then) => send.request(request, token, process.registerOnce(then)),
    request: (request, token) =>
      new Promise((resolve) =>
        send.request(
          request,
          token,
          process.registerOnce((response) => resolve(response)),
        ),
      ),
    openWatch(sink, token) {
      const onFrame = process.register((frame: StreamFrame) => {
        if (frame.kind === 'response') sink.onResponse(frame.response);
        else if (frame.kind === 'closed') sink.onClosed(frame.reason);
      });
      const stream = call.createStream(onFrame);
      send.sendFrame(stream, { kind: 'open', window: watchWindowResponses, token });
      return {
        request: (request) => send.sendFrame(stream, { kind: 'request', request }),
        taken: (count) => send.sendFrame(stream, { kind: 'taken', count }),
        close() {
          process.unregister(onFrame);
          send.sendFrame(stream, { kind: 'closed', reason: 'the client closed it' });
        },
      };
    },
    async backup(token) {
      const result = call.backup(token);
      if (!(result instanceof Uint8Array)) throw new RequestFailure(result);
      const bytes = Buffer.from(result);
      return {
        sizeBytes: bytes.length,
        read: async (at, count) => bytes.subarray(at, at + count),
        close: async () => undefined,
      };
    },
  };
}

function toServedState(data: ReturnType<MemberCalls['state']>): ServedState {
  const { version, members, backend, store, watches } = data;
  return {
    membership: {
      version,
      list: () => members,
      removed: () => data.removed,
      get: (id) => members.find((member) => member.id === id),
    },
    alarms: { list: () => data.alarms },
    backend,
    store,
    watches,
    v2: { watcherCount: data.v2WatcherCount, statsJson: () => data.v2Stats },
    auth: { status: () => data.authStatus },
  };
}

const toV2Error = ({ kind, code, reason, index }: V2ErrorData) => ({
  kind,
  error: new V2Error(code, reason, index),
});

function createRemoteV2(process: NodeProcess): Pick<ServedMember, 'requestV2' | 'readV2'> {
  const { send, call } = process.remote<MemberCalls>();
  return {
    requestV2: (request) =>
      new Promise((resolve) =>
        send.requestV2(
          request,
          process.registerOnce((result: V2ResultData) =>
            resolve(result.kind === 'error' ? toV2Error(result) : result),
          ),
        ),
      ),
    readV2(request) {
      const id = process.register(() => watcher.onReady?.());
      const result = call.readV2(request, id);
      if (result.kind !== 'watcher') {
        process.unregister(id);
        return result.kind === 'error' ? toV2Error(result) : result;
      }
      const watcher: ServedV2Watcher = {
        startIndex: result.startIndex,
        onReady: null,
        take: () => call.takeV2Event(id),
        remove: () => send.removeV2Watcher(id),
        get isClosed() {
          return call.isV2WatcherClosed(id);
        },
      };
      return { kind: 'watcher', watcher };
    },
  };
}
