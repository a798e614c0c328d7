/** Socket addresses in the form in which they pass between Go's package net and the simulator. */
import type { ProcessHost } from '../../run/machines/process.ts';
import { addressOf } from '../../world/dns.ts';
import { ipOf, isLoopback, isWildcard, type SocketAddress } from '../../world/ports.ts';

/** Parses `ip:port`, `[ip]:port` or `:port`. An empty string is the port 0. */
export function parseAddress(text: string): { readonly ip: string; readonly port: number } {
  const colon = text.lastIndexOf(':');
  return {
    ip: text.slice(0, Math.max(0, colon)).replace(/^\[|(?:%.*)?\]$/g, ''),
    port: Number(text.slice(colon + 1)),
  };
}

export function formatAddress(address: SocketAddress): string {
  if (typeof address.port === 'string') return address.port;
  const ip = ipOf(address);
  return `${ip.includes(':') ? `[${ip}]` : ip}:${address.port}`;
}

/** Whether a socket of this process can be bound to the address. */
export function isOwnIp({ machine }: ProcessHost, ip: string): boolean {
  return isLoopback(ip) || isWildcard(ip) || ip === addressOf(machine.number);
}

/** Returns the address that a destination stands for. Linux takes a wildcard for the loopback interface. */
export function destinationIp(ip: string): string {
  return ip === '' || ip === '0.0.0.0' ? '127.0.0.1' : ip === '::' ? '::1' : ip;
}
