/**
 * The `forward` option of the runtimes. A program is often written for a developer's computer, where Docker
 * publishes each database on localhost, or for a host with a reverse proxy in front of it.
 */
import * as z from 'zod';
import { UsageError } from '../base/input.ts';
import type { ServiceContext } from '../run/scenario/service.ts';
import { tcpOf } from '../run/world/tcp_bridge.ts';

const isPort = (text: string): boolean => /^[1-9]\d*$/.test(text) && Number(text) < 65_536;

/** Validates the option. */
export const forwardSchema = z.record(
  z.string().refine(isPort, 'a port'),
  z
    .string()
    .refine(
      (target) => /^\w[\w.-]*(?::\d+)?$/.test(target) && isPort(target.split(':')[1] ?? '1'),
      '`host` or `host:port`',
    ),
);

/** Makes a database service available on localhost at its usual port. See `TcpNetwork.publish`. */
export function publishPort({ world, name }: Pick<ServiceContext, 'world' | 'name'>, port: number): void {
  tcpOf(world).publish(port, name, () => world.resolver.machinesOf(name)[0] ?? 0);
}

/** Forwards these ports of a service's machines. Throws UsageError if a target is no machine. */
export function forwardPorts(
  { world, machines, name }: Pick<ServiceContext, 'world' | 'machines' | 'name'>,
  targets: Readonly<Record<number, string>> = {},
): void {
  for (const [from, target] of Object.entries(targets)) {
    const [host = '', to = from] = target.split(':');
    if (host !== 'localhost' && world.resolver.machinesOf(host).length === 0)
      throw new UsageError(
        `machines.${name}: \`forward\` sends port ${from} to "${host}", but no machine has that name.`,
      );
    const port = Number(to);
    for (const machine of machines)
      tcpOf(world).forward({ machine, port: Number(from) }, () =>
        host === 'localhost'
          ? { machine, port, ip: '127.0.0.1' }
          : { machine: world.resolver.machinesOf(host)[0] ?? 0, port },
      );
  }
}
