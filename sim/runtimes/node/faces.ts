/**
 * Port 2379 of a simulated member: the gRPC and HTTP faces that `detcd serve` has, as a Node process on the member's machine. They pause and end with
 * the member. A request is the member's input at once; its answer is a turn of the faces.
 */
import http from 'node:http';
import net from 'node:net';
import { Credentials, LeaderMonitor, memberMethods } from '../../../core/serve/endpoints/grpc.ts';
import { GrpcServer } from '../../../core/serve/endpoints/grpc_server.ts';
import { Gateway, HttpFace, Origins } from '../../../core/serve/endpoints/http.ts';
import { LockGateway, lockMethods } from '../../../core/serve/endpoints/lock.ts';
import { addHostFigures, MemberMetrics } from '../../../core/serve/endpoints/metrics.ts';
import { V2Face } from '../../../core/serve/endpoints/v2.ts';
import { allowBackup, type ServedMember, watchWindowAnswers } from '../../../core/serve/host/member_host.ts';
import { NodeNetwork, NoPeers } from '../../../core/serve/host/network.ts';
import { ResponseScheduler, UnreadResponses } from '../../../core/serve/host/responses.ts';
import type { MemberState } from '../../../core/server/state.ts';
import type { MemberProcess } from '../../services/etcd/process.ts';
import type { Callback, NodeProcess } from './process.ts';

export class MemberFaces {
  readonly answers = new NodeNetwork(new NoPeers());
  /** Watchers of v2 are called by the store itself: from the first request on, each input of the member must be a turn. */
  servesV2 = false;
  readonly end: () => void;
  private readonly machine: MemberProcess;
  private readonly process: NodeProcess;

  constructor(machine: MemberProcess, process: NodeProcess, end: () => void) {
    this.machine = machine;
    this.process = process;
    this.end = end;
  }

  /** In a turn of its process. */
  listen(): void {
    const metrics = new MemberMetrics(false);
    const host = this.served(metrics);
    const credentials = new Credentials(null);
    const monitor = new LeaderMonitor(
      host.member,
      host.config.electionTicks * host.config.heartbeatIntervalMs,
    );
    const methods = [...memberMethods(host, credentials, monitor), ...lockMethods(host, credentials)];
    const grpc = new GrpcServer(methods, metrics.calls.of, Infinity, host.scheduler);
    addHostFigures(metrics, host, monitor);
    const gateway = new Gateway(host, credentials, new LockGateway(host));
    const face = new HttpFace({
      host,
      origins: new Origins(['*'], ['*']),
      gateway,
      metrics,
      v2: new V2Face(host),
    });
    const pages = http.createServer((request, response) => {
      this.servesV2 ||= request.url?.startsWith('/v2') === true;
      face.handle(request, response);
    });
    const accept = (socket: net.Socket): void => {
      socket.on('error', () => undefined);
      socket.once('data', (first: Buffer) => {
        socket.pause().unshift(first);
        if (first.toString('latin1', 0, 4) === 'PRI ') grpc.accept(socket);
        else pages.emit('connection', socket.resume());
      });
    };
    net.createServer(accept).listen(2379);
  }

  private served({ requests: figures }: MemberMetrics): ServedMember {
    const { answers, machine, process } = this;
    const { clock, config } = machine;
    const member = machine.requireMember();
    const give: typeof machine.fromFaces = (input) =>
      process.isOver ? (0 as never) : machine.fromFaces(input);
    const inTurn =
      (then: Callback): Callback =>
      (answer) =>
        process.post(() => then(answer));
    const call: ServedMember['call'] = (request, token, then) =>
      void give((_, id) => {
        answers.requests.set(id, inTurn(then));
        member.onRequest(id, request, token);
      });
    return {
      member,
      clock,
      config,
      figures,
      scheduler: new ResponseScheduler(),
      unread: new UnreadResponses(),
      call,
      get state() {
        return member.state;
      },
      get requestsWaiting() {
        return answers.requests.size + answers.v2Requests.size;
      },
      get streamsOpen() {
        return answers.streams.size;
      },
      request: (request, token) => new Promise((resolve) => call(request, token, resolve)),
      requestV2: (request) =>
        new Promise((resolve) =>
          give((_, id) => {
            answers.v2Requests.set(id, inTurn(resolve));
            member.onV2Request(id, request);
          }),
        ),
      openWatch(sink, token) {
        const stream = give((_, id) => {
          answers.streams.set(id, {
            onAnswer: inTurn(sink.onAnswer.bind(sink)),
            onClosed: inTurn(sink.onClosed.bind(sink)),
          });
          member.onWatchOpen(id, watchWindowAnswers, token);
        });
        return {
          request: (request) => void give(() => member.onWatchRequest(stream, request)),
          taken: (count) => void give(() => member.onWatchTaken(stream, count)),
          close: () => void (answers.streams.delete(stream), give(() => member.onWatchClosed(stream))),
        };
      },
      async backup(token) {
        const state = member.state as MemberState;
        allowBackup(state, token, clock);
        const bytes = Buffer.from(state.backend.snapshot());
        return {
          sizeBytes: bytes.length,
          read: async (at, count) => bytes.subarray(at, at + count),
          close: async () => undefined,
        };
      },
    };
  }
}
