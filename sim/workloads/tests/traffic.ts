/** Observes the connections and the calls of one execution of a test file, whatever its runtime. */
import type { CallEnd, CallObserver, ProcessHost } from '../../run/machines/process.ts';
import type { ProgramClient } from '../../run/workload/workload_program.ts';
import type { CallFacts } from '../../run/world/recorder.ts';
import { tcpOf } from '../../run/world/tcp_bridge.ts';
import { dispositionOf, isServed } from '../../trace/summary/served.ts';
import type { SocketAddress } from '../../world/ports.ts';

/** An HTTP or gRPC request of a test. */
export interface TestRequest {
  /** Its method and URL, as in `GET api/orders`. */
  readonly description: string;
  readonly isRead: boolean;
  readonly startNs: number;
  /** The trace event of its start. */
  readonly event: number;
  /** It is `unserved` until it has ended. */
  outcome: 'succeeded' | 'rejected' | 'unserved';
  /** The status of its HTTP response, once it has one. */
  httpStatus?: number | undefined;
  /** Whether the run had had a fault when it ended. */
  followsFault: boolean;
}

/** Records the requests as the client's operations. */
export class Traffic implements CallObserver {
  /** The names of the services that it has connected to. */
  readonly services = new Set<string>();
  /** Its requests, oldest first. */
  readonly sent: TestRequest[] = [];
  /** The number of its statements and commands to a database that have had no response. */
  private unansweredCalls = 0;
  private readonly host: ProcessHost;
  private readonly client: ProgramClient;

  constructor(host: ProcessHost, client: ProgramClient) {
    this.host = host;
    this.client = client;
  }

  /** Whether it has sent a write that may still take effect. */
  get hasWriteInDoubt(): boolean {
    return (
      this.unansweredCalls > 0 || this.sent.some(({ isRead, outcome }) => !isRead && outcome === 'unserved')
    );
  }

  onConnect({ machine }: SocketAddress): void {
    const service = this.host.world.lanes[machine]?.group;
    if (service !== undefined) this.services.add(service);
  }

  onCall(description: string, facts: CallFacts): (end: CallEnd) => void {
    const { world, machine } = this.host;
    // Of all calls, only requests have this fact. The others are a database's statements and commands.
    if (facts.description === undefined) {
      this.unansweredCalls++;
      return ({ status }) => void (status === 'unknown' || this.unansweredCalls--);
    }
    const [method = '', target] = description.split(' ');
    const input = facts.grpcPath === undefined ? { method, url: `http://${target}` } : description;
    const complete = this.client.observe(input);
    const request: TestRequest = {
      description,
      isRead: facts.grpcPath === undefined && ['GET', 'HEAD', 'QUERY'].includes(method),
      startNs: world.scheduler.nowNs,
      event: machine.cause,
      outcome: 'unserved',
      followsFault: true,
    };
    this.sent.push(request);
    return ({ status, text, httpStatus, isRejection }) => {
      const isAnswer = status === 'ok' || isRejection;
      if (httpStatus === undefined ? isAnswer : isServed(dispositionOf(null, httpStatus)))
        request.outcome = isRejection ? 'rejected' : 'succeeded';
      if (httpStatus !== undefined) complete({ status: 'ok', response: { status: httpStatus } });
      else complete(isAnswer ? { status: 'ok', response: text } : { status: 'unknown' }, text);
      request.httpStatus = httpStatus;
      request.followsFault = world.hasHadFault;
    };
  }
}

/**
 * Lets a client reach each service's ports on localhost, unless it listens there itself. `rotation` selects
 * among a service's machines.
 */
export function forwardLocalhost(
  { world, machine: { number: client } }: ProcessHost,
  rotation: number,
): void {
  const tcp = tcpOf(world);
  // The last forward of a port counts, so the first listener wins.
  for (const { machine, port, isLocal } of [...tcp.everBound.values()].toReversed()) {
    const service = world.lanes[machine]?.group;
    if (service === undefined || typeof port !== 'number') continue;
    tcp.forward({ machine: client, port }, () => {
      if (tcp.ports.find({ machine: client, port, ip: '127.0.0.1' }).length > 0) return undefined;
      const machines = world.resolver.machinesOf(service);
      return {
        machine: machines[rotation % machines.length] ?? machine,
        port,
        ...(isLocal && { ip: '127.0.0.1' }),
      };
    });
  }
}
