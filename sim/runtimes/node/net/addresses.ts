/** Translates between the IP addresses and error numbers that Node's modules use and those of the world. */
import { addressOf } from '../../../world/dns.ts';
import { ipOf, isLoopback, isWildcard, type SocketAddress } from '../../../world/ports.ts';
import { internalBinding, requireInternal } from '../internals.ts';
import type { NodeProcess } from '../process.ts';

/** Returns libuv's negative number for an error code such as `EPIPE`. */
export const errno = (code: string): number =>
  Reflect.get(internalBinding('uv') as object, `UV_${code}`) as number;

/**
 * Like `net.isIP`. That module cannot be imported yet, because it must load after its bindings are replaced.
 */
export const { isIP } = requireInternal('internal/net') as { readonly isIP: (text: string) => 0 | 4 | 6 };

/** Returns the usual spelling of an IP address. An IPv4-mapped address becomes the IPv4 one. */
export function normalize(ip: string): string {
  if (/^[0:]+$/.test(ip)) return '::';
  return /^[0:]+:0*1$/.test(ip) ? '::1' : ip.replace(/^::ffff:(?=\d+\.)/i, '');
}

/** Whether a process can bind a socket to this normalized address. */
export function isOwnAddress({ spec }: NodeProcess, ip: string): boolean {
  return isWildcard(ip) || isLoopback(ip) || ip === addressOf(spec.machine);
}

/**
 * Returns where a connection or a datagram to this address goes. A wildcard stands for loopback, as on Linux.
 */
export function destinationOf(process: NodeProcess, given: string, port: number): SocketAddress {
  const normalized = normalize(given);
  const ip = isWildcard(normalized) ? (normalized === '::' ? '::1' : '127.0.0.1') : normalized;
  if (isLoopback(ip)) return { machine: process.spec.machine, port, ip };
  const [machine] = process.isOver ? [] : process.system.call.machinesAt(ip);
  return machine === undefined ? { machine: 0, port, ip } : { machine, port };
}

/** Returns an address as Node reports it. An IPv6 socket shows IPv4 addresses in their mapped form. */
export function formatAddress(
  place: SocketAddress,
  isIPv6: boolean,
): { address: string; family: string; port: SocketAddress['port'] } {
  const ip = ipOf(place);
  return {
    address: isIPv6 && !ip.includes(':') ? `::ffff:${ip}` : ip,
    family: isIPv6 ? 'IPv6' : 'IPv4',
    port: place.port,
  };
}
