/**
 * IP addresses and ports, for TCP and UDP. A machine has one IPv4 address, the loopback addresses 127.0.0.0/8
 * and ::1, and no other IPv6 address. A socket is bound to one of them, to all IPv4 addresses (0.0.0.0), or
 * to all addresses (::), as in ip(7) and ipv6(7).
 */
import { addressOf } from './dns.ts';

/** The address of a socket. */
export interface SocketAddress {
  /** The machine's number, or 0 for an address that no machine has. */
  readonly machine: number;
  /** A number, or the path of a Unix socket. */
  readonly port: number | string;
  /** One of the machine's IP addresses (default: the one that other machines can reach). */
  readonly ip?: string;
  /**
   * The inode number of a Unix socket's file. It tells apart the sockets that were bound to one path.
   * @internal
   */
  readonly inode?: number | undefined;
}

/** The options for binding a socket to its port. */
export interface BindOptions {
  /** The local address (default `::`, all addresses). Other machines cannot reach a loopback address. */
  readonly ip?: string;
  /** Whether other sockets that also set this may use the same port, like SO_REUSEPORT (default false). */
  readonly isShared?: boolean;
  /**
   * See `SocketAddress.inode`.
   * @internal
   */
  readonly inode?: number | undefined;
}

/** The largest payload of an IPv4 datagram. */
export const udpPayloadBytesMax = 65_507;
/** The usual net.core.rmem_default and rmem_max, and the same for sending. */
export const udpBufferBytes = 212_992;

export const isLoopback = (ip: string): boolean => ip.startsWith('127.') || ip === '::1';
export const isWildcard = (ip: string): boolean => ip === '::' || ip === '0.0.0.0';
export const isBroadcast = (ip: string): boolean => ip === '255.255.255.255' || ip === '10.0.255.255';
export const isMulticast = (ip: string): boolean => /^(?:22[4-9]\.|23\d\.|ff)/i.test(ip);
export const ipOf = ({ machine, ip }: SocketAddress): string => ip ?? addressOf(machine);

/** Returns the local address from which a socket of `machine` reaches `remote`. */
export function sourceFor(
  { ip }: SocketAddress,
  machine: number,
  port: SocketAddress['port'],
): SocketAddress {
  if (ip === undefined || !isLoopback(ip)) return { machine, port };
  return { machine, port, ip: ip === '::1' ? ip : '127.0.0.1' };
}

/** Whether a socket that is bound to `bound` receives what is sent to `ip`. */
function covers(bound: string, ip: string): boolean {
  return bound === '::' || bound === ip || (bound === '0.0.0.0' && !ip.includes(':'));
}

/** Ranks a bound address: a single one is the most specific, and then comes 0.0.0.0. */
const specificityOf = (bound: string): number => (bound === '::' ? 0 : bound === '0.0.0.0' ? 1 : 2);

const firstEphemeralPort = 32_768;
const ephemeralPorts = 28_000;

export const portKeyOf = ({ machine, port }: SocketAddress): string => `${machine}:${port}`;

interface Bound<Owner> extends Required<BindOptions> {
  readonly owner: Owner;
}

/** The bound sockets of one protocol, on all machines. */
export class PortTable<Owner> {
  private readonly bound = new Map<string, Bound<Owner>[]>();
  private ephemeralCount = 0;

  /** Returns a free ephemeral port. */
  allocate(machine: number): number {
    const port = firstEphemeralPort + (this.ephemeralCount++ % ephemeralPorts);
    return this.bound.has(portKeyOf({ machine, port })) ? this.allocate(machine) : port;
  }

  /** Returns false if the address is in use (EADDRINUSE). */
  bind(address: SocketAddress, owner: Owner, { ip = '::', isShared = false, inode }: BindOptions): boolean {
    const others = this.bound.get(portKeyOf(address)) ?? [];
    const overlaps = (each: Bound<Owner>): boolean =>
      each.inode === inode && (covers(each.ip, ip) || covers(ip, each.ip));
    if (others.some((each) => overlaps(each) && !(isShared && each.isShared))) return false;
    this.bound.set(portKeyOf(address), [...others, { ip, isShared, inode, owner }]);
    return true;
  }

  unbind(address: SocketAddress, owner: Owner): void {
    const left = this.bound.get(portKeyOf(address))?.filter((each) => each.owner !== owner) ?? [];
    if (left.length > 0) this.bound.set(portKeyOf(address), left);
    else this.bound.delete(portKeyOf(address));
  }

  /** Returns the sockets that can receive what is sent to this address, oldest first. */
  find(address: SocketAddress): Owner[] {
    return this.covering(address).map(({ owner }) => owner);
  }

  /** Like `find`, but returns only those eligible sockets whose address is the most specific. */
  findClosest(address: SocketAddress, isEligible: (owner: Owner) => boolean = () => true): Owner[] {
    const all = this.covering(address).filter(({ owner }) => isEligible(owner));
    const best = Math.max(...all.map(({ ip }) => specificityOf(ip)));
    return all.filter(({ ip }) => specificityOf(ip) === best).map(({ owner }) => owner);
  }

  private covering(address: SocketAddress): Bound<Owner>[] {
    const all = this.bound.get(portKeyOf(address)) ?? [];
    return all.filter(({ ip, inode }) => covers(ip, ipOf(address)) && (address.inode ?? inode) === inode);
  }
}
