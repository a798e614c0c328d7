/** Observes the connections and the calls of one execution of a test file, whatever its runtime. */
import type { CallEnd, CallObserver, ProcessHost } from '../../run/machines/process.ts';
import type { ProgramClient } from '../../run/workload/workload_program.ts';
import type { CallFacts } from '../../run/world/recorder.ts';
import { tcpOf } from '../../run/world/tcp_bridge.ts';
import { dispositionOf, isServed } from '../../trace/summary/served.ts';
import type { SocketAddress } from '../../world/ports.ts';

/** Records the requests as the client's operations. */
export class Traffic implements CallObserver {
  /** The names of the services that it has connected to. */
  readonly services = new Set<string>();
  /** The number of its HTTP and gRPC requests. */
  requests = 0;
  /** The number of those that were served. */
  served = 0;
  private readonly host: ProcessHost;
  private readonly client: ProgramClient;

  constructor(host: ProcessHost, client: ProgramClient) {
    this.host = host;
    this.client = client;
  }

  onConnect({ machine }: SocketAddress): void {
    const service = this.host.world.lanes[machine]?.group;
    if (service !== undefined) this.services.add(service);
  }

  onCall(description: string, facts: CallFacts): ((end: CallEnd) => void) | undefined {
    // Of all calls, only requests have this fact. The others are a database's statements and commands.
    if (facts.description === undefined) return undefined;
    const [method = '', target] = description.split(' ');
    const input = facts.grpcPath === undefined ? { method, url: `http://${target}` } : description;
    const complete = this.client.observe(input);
    this.requests++;
    return ({ status, text, httpStatus, isRejection }) => {
      const isAnswer = status === 'ok' || isRejection;
      if (httpStatus === undefined ? isAnswer : isServed(dispositionOf(null, httpStatus))) this.served++;
      if (httpStatus !== undefined) complete({ status: 'ok', response: { status: httpStatus } });
      else complete(isAnswer ? { status: 'ok', response: text } : { status: 'unknown' }, text);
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
