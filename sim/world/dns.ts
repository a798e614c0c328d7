/**
 * Host names. A name resolves to one machine (`worker-2`) or to all machines of a group (`worker`). `Dns`
 * holds the records, which never change. A program sees them through the `Resolver`, which faults affect.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { RandomStream } from './random.ts';

/** The IPv4 address of the machine with this number. */
export const addressOf = (machine: number): string => `10.0.${machine >> 8}.${machine & 255}`;

/** An address that this machine is said to have had before. Nothing responds there. */
const formerAddressOf = (machine: number): string => `10.1.${machine >> 8}.${machine & 255}`;

/** Whether a stale lookup may have returned this address. */
export const isFormerAddress = (address: string): boolean => address.startsWith('10.1.');

/** Returns the address that a name spells in a notation of inet_aton(3), such as `127.1`, or else null. */
export function numericAddressOf(name: string): string | null {
  const parts = name.split('.');
  if (parts.length > 4 || !parts.every((part) => /^(?:0x[\da-f]+|0[0-7]*|[1-9]\d*)$/i.test(part)))
    return null;
  const bytes = parts.map((part) => (/^0\d/.test(part) ? Number.parseInt(part, 8) : Number(part)));
  // The last part fills all remaining bytes.
  let rest = bytes.pop() as number;
  const low: number[] = [];
  for (; bytes.length + low.length < 4; rest = Math.floor(rest / 256)) low.unshift(rest % 256);
  return rest === 0 && bytes.every((byte) => byte < 256) ? [...bytes, ...low].join('.') : null;
}

/** The name service of one simulation. Names are case-insensitive. */
export class Dns {
  private readonly records = new Map<string, readonly number[]>();

  /**
   * Makes `name` resolve to these machines. Returns false, and changes nothing, if the name already belongs
   * to other machines.
   */
  register(name: string, machines: readonly number[]): boolean {
    const known = this.resolve(name);
    if (known.length > 0) return known.join() === machines.join();
    this.records.set(name.toLowerCase(), machines);
    return true;
  }

  /**
   * The names and addresses that have a record.
   * @internal
   */
  get names(): string[] {
    return [...this.records.keys()];
  }

  /** Returns the machines with this name or address, or an empty list. */
  resolve(name: string): readonly number[] {
    return this.records.get(name.toLowerCase()) ?? [];
  }
}

/**
 * The behaviour of a machine's lookups:
 *
 * - `normal`: they take a fraction of a millisecond.
 * - `slow`: they take up to 5 s, the time after which a lost query is sent again (resolv.conf(5)).
 * - `fail`: they fail with EAI_AGAIN, as when the name server responds with SERVFAIL (getaddrinfo(3)).
 * - `stale`: the first address is one that the machine no longer has, as when an old record is still cached.
 */
export type DnsMode = 'normal' | 'slow' | 'fail' | 'stale';

/** The outcome of a lookup. */
export interface Lookup {
  /** How long the caller must wait before it uses the result. */
  readonly delayNs: number;
  /** The IPv4 addresses, or getaddrinfo's error. The machines of a group are in random order. */
  readonly result: readonly string[] | 'EAI_AGAIN' | 'EAI_NONAME';
}

const lookupNs = 100_000;

/** Resolves names for programs, like getaddrinfo(3). */
export class Resolver {
  /**
   * The machines whose mode is not `normal`.
   * @internal
   */
  readonly modes = new Map<number, DnsMode>();
  /**
   * When the last slow lookup completes, or 0.
   * @internal
   */
  slowUntilNs = 0;
  /**
   * By machine: the number of lookups that its mode has affected.
   * @internal
   */
  readonly disturbedLookups = new Map<number, number>();
  private readonly dns: Dns;
  private readonly random: RandomStream;
  private readonly nowNs: () => number;
  private readonly pointed = new Map<string, readonly number[]>();
  private readonly streams = new Map<number, RandomStream>();

  /** @internal */
  constructor(dns: Dns, random: RandomStream, nowNs: () => number) {
    this.dns = dns;
    this.random = random;
    this.nowNs = nowNs;
  }

  /**
   * From now on, programs that look up `name` get these machines, as when a failover moves a database's
   * endpoint. The machines that faults and checks mean by the name stay the same.
   */
  point(name: string, machines: readonly number[]): void {
    this.pointed.set(name.toLowerCase(), machines);
  }

  /**
   * Returns the machines to which a name points now, whatever faults DNS has.
   * @internal
   */
  machinesOf(name: string): readonly number[] {
    return this.pointed.get(name.toLowerCase()) ?? this.dns.resolve(name);
  }

  /** Looks up a name for a process on `machine`. Its own name is in /etc/hosts, so no fault affects that. */
  lookUp(machine: number, name: string): Lookup {
    const random = this.streams.get(machine) ?? this.random.fork(`dns/n${machine}`);
    this.streams.set(machine, random);
    const bare = name.replace(/\.$/, '');
    const machines = random.shuffle(this.machinesOf(bare));
    const [first] = machines;
    const mode = machines.length === 1 && first === machine ? undefined : this.modes.get(machine);
    if (mode !== undefined) this.disturbedLookups.set(machine, (this.disturbedLookups.get(machine) ?? 0) + 1);
    let delayNs = lookupNs + random.exponential(lookupNs);
    if (mode === 'slow') {
      delayNs += random.between(100, 5000) * nsPerMs;
      this.slowUntilNs = Math.max(this.slowUntilNs, this.nowNs() + delayNs);
    }
    if (mode === 'fail') return { delayNs, result: 'EAI_AGAIN' };
    if (first === undefined) return { delayNs, result: 'EAI_NONAME' };
    return {
      delayNs,
      result: [...(mode === 'stale' ? [formerAddressOf(first)] : []), ...machines.map(addressOf)],
    };
  }
}
