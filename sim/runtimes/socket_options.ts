/**
 * Linux's socket options, for the runtimes whose programs call setsockopt(2). There are three kinds:
 *
 *     simulated    it has its effect
 *     a hint       it changes only speed or packet headers, or Linux ignores it here too
 *     any other    it is accepted, and the run lists it as not simulated
 */
import { msg } from '../base/message.ts';
import { reportObstacle } from '../run/machines/obstacles.ts';
import type { ProcessHost } from '../run/machines/process.ts';
import { udpBufferBytes } from '../world/ports.ts';
import { defaultKeepAlive, defaultSettings, type TcpSocket } from '../world/tcp_socket.ts';

/** Each table has `level/option` by name, as on amd64. */
const simulated = {
  SO_REUSEADDR: '1/2',
  SO_TYPE: '1/3',
  SO_ERROR: '1/4',
  SO_SNDBUF: '1/7',
  SO_RCVBUF: '1/8',
  SO_KEEPALIVE: '1/9',
  SO_LINGER: '1/13',
  SO_REUSEPORT: '1/15',
  SO_SNDBUFFORCE: '1/32',
  SO_RCVBUFFORCE: '1/33',
  IP_MULTICAST_LOOP: '0/34',
  IPV6_MULTICAST_LOOP: '41/19',
  IPV6_V6ONLY: '41/26',
  TCP_KEEPIDLE: '6/4',
  TCP_KEEPINTVL: '6/5',
  TCP_KEEPCNT: '6/6',
  TCP_SYNCNT: '6/7',
  TCP_USER_TIMEOUT: '6/18',
} as const;
const hints = {
  SO_PRIORITY: '1/12',
  // Go's sockets never block. The posix runtime has other numbers for these two, and applies them itself.
  SO_RCVTIMEO: '1/20',
  SO_SNDTIMEO: '1/21',
  SO_MARK: '1/36',
  SO_BUSY_POLL: '1/46',
  SO_INCOMING_CPU: '1/49',
  IP_TOS: '0/1',
  IP_TTL: '0/2',
  IP_MTU_DISCOVER: '0/10',
  IP_RECVTOS: '0/13',
  IP_BIND_ADDRESS_NO_PORT: '0/24',
  IP_MULTICAST_IF: '0/32',
  IP_MULTICAST_TTL: '0/33',
  IPV6_UNICAST_HOPS: '41/16',
  IPV6_MULTICAST_IF: '41/17',
  IPV6_MULTICAST_HOPS: '41/18',
  IPV6_MTU_DISCOVER: '41/23',
  IPV6_DONTFRAG: '41/62',
  IPV6_RECVTCLASS: '41/66',
  IPV6_TCLASS: '41/67',
  TCP_NODELAY: '6/1',
  TCP_MAXSEG: '6/2',
  TCP_QUICKACK: '6/12',
  TCP_CONGESTION: '6/13',
  TCP_FASTOPEN: '6/23',
} as const;
/** These are here for their names. */
const others = {
  SO_BROADCAST: '1/6',
  SO_OOBINLINE: '1/10',
  SO_PASSCRED: '1/16',
  SO_RCVLOWAT: '1/18',
  SO_BINDTODEVICE: '1/25',
  SO_ATTACH_FILTER: '1/26',
  SO_TIMESTAMP: '1/29',
  IP_PKTINFO: '0/8',
  IP_RECVERR: '0/11',
  IP_FREEBIND: '0/15',
  IP_TRANSPARENT: '0/19',
  IPV6_RECVPKTINFO: '41/49',
  TCP_CORK: '6/3',
  TCP_LINGER2: '6/8',
  TCP_DEFER_ACCEPT: '6/9',
  TCP_WINDOW_CLAMP: '6/10',
  TCP_NOTSENT_LOWAT: '6/25',
  TCP_FASTOPEN_CONNECT: '6/30',
} as const;

type OptionName = keyof typeof simulated | keyof typeof hints | keyof typeof others;

const names = new Map<string, OptionName>(
  Object.entries({ ...simulated, ...hints, ...others }).map(([name, key]) => [key, name as OptionName]),
);

/** Returns an option's name in C, or `level/option` if it is not in the tables. */
export const optionName = (level: number, option: number): string =>
  names.get(`${level}/${option}`) ?? `${level}/${option}`;

/** The value of SO_LINGER while it is off. Any other is its time in seconds. */
export const noLinger = -1;

/** The values that are not 0 until they are set. */
const defaults: Readonly<Record<string, number>> = {
  SO_TYPE: 1,
  SO_SNDBUF: udpBufferBytes,
  SO_RCVBUF: udpBufferBytes,
  SO_LINGER: noLinger,
  SO_RCVLOWAT: 1,
  IP_TTL: 64,
  IP_MULTICAST_TTL: 1,
  IP_MULTICAST_LOOP: 1,
  IPV6_MULTICAST_LOOP: 1,
  TCP_MAXSEG: 1460,
  TCP_KEEPIDLE: defaultKeepAlive.idleSeconds,
  TCP_KEEPINTVL: defaultKeepAlive.intervalSeconds,
  TCP_KEEPCNT: defaultKeepAlive.probes,
  TCP_SYNCNT: defaultSettings.connectRetries,
} satisfies Partial<Record<OptionName, number>>;

const ranges: Readonly<Record<string, readonly [min: number, max: number]>> = {
  TCP_KEEPIDLE: [1, 32_767],
  TCP_KEEPINTVL: [1, 32_767],
  TCP_KEEPCNT: [1, 127],
  TCP_SYNCNT: [1, 127],
  TCP_USER_TIMEOUT: [0, Infinity],
} satisfies Partial<Record<OptionName, [number, number]>>;

const bufferBytesMin: Readonly<Record<string, number>> = { SO_SNDBUF: 4608, SO_RCVBUF: 2304 };

/** Adds an option that was accepted, and that has no effect, to the run's list of what is not simulated. */
export function reportIgnoredOption({ world, name: machine }: ProcessHost, option: string): void {
  const message = msg(
    'socket/ignored-option',
    '{machine} sets the socket option {option}, which detcd does not simulate, so it has no effect',
    { machine, option },
  );
  reportObstacle(world, { ...message, kind: 'api', name: option, machine, isBlocking: false });
}

/** The options of one socket, by name. */
export class SocketOptions {
  private readonly host: ProcessHost;
  private readonly initial: Readonly<Record<string, number>>;
  private readonly values = new Map<string, number>();
  private connection: TcpSocket | null = null;

  /** `initial` has the values that the runtime itself gives a new socket. */
  constructor(host: ProcessHost, initial: Partial<Record<OptionName, number>> = {}) {
    this.host = host;
    this.initial = initial;
  }

  get(name: string): number {
    return this.values.get(name) ?? this.initial[name] ?? defaults[name] ?? 0;
  }

  isOn(name: OptionName): boolean {
    return this.get(name) !== 0;
  }

  /** Returns the error of setsockopt(2), or null. */
  set(name: string, value: number): 'EINVAL' | 'ENOPROTOOPT' | 'EPERM' | null {
    const [min, max] = ranges[name] ?? [-Infinity, Infinity];
    if (value < min || value > max) return 'EINVAL';
    if (name === 'SO_TYPE' || name === 'SO_ERROR') return 'ENOPROTOOPT';
    if (name === 'SO_SNDBUFFORCE' || name === 'SO_RCVBUFFORCE') return 'EPERM';
    if (this.isIgnored(name, value)) reportIgnoredOption(this.host, name);
    const bytesMin = bufferBytesMin[name];
    // Linux limits the size of a buffer, and then doubles it for its own bookkeeping.
    const stored =
      bytesMin === undefined ? value : Math.max(bytesMin, 2 * Math.min(value >>> 0, udpBufferBytes));
    this.values.set(name, stored);
    if (name.includes('_KEEP')) this.applyKeepAlive();
    else if (name in simulated) this.applySettings();
    return null;
  }

  /** Takes over the options of a listener, as an accepted socket does. */
  inherit(listener: SocketOptions): void {
    for (const [name, value] of listener.values) this.values.set(name, value);
  }

  /** Applies the options to a connection, now and whenever they change. */
  attach(connection: TcpSocket): void {
    this.connection = connection;
    this.applyKeepAlive();
    this.applySettings();
  }

  private isIgnored(name: string, value: number): boolean {
    // With a time, close(2) would block until the peer has acknowledged everything.
    if (name === 'SO_LINGER') return value > 0;
    // A multicast without hops would stay on its machine.
    if (name === 'IP_MULTICAST_TTL' || name === 'IPV6_MULTICAST_HOPS') return value === 0;
    return !(name in simulated || name in hints) && value !== this.get(name);
  }

  private applyKeepAlive(): void {
    if (!this.isOn('SO_KEEPALIVE')) return this.connection?.setKeepAlive(null);
    this.connection?.setKeepAlive({
      idleSeconds: this.get('TCP_KEEPIDLE'),
      intervalSeconds: this.get('TCP_KEEPINTVL'),
      probes: this.get('TCP_KEEPCNT'),
    });
  }

  private applySettings(): void {
    const receiveBytes = this.values.get('SO_RCVBUF');
    this.connection?.configure({
      userTimeoutMs: this.get('TCP_USER_TIMEOUT'),
      connectRetries: this.get('TCP_SYNCNT'),
      resetsOnClose: this.get('SO_LINGER') === 0,
      sendBufferBytes: this.values.get('SO_SNDBUF') ?? null,
      // Between 50 % and 90 % of the buffer hold data, depending on the sizes of the packets.
      windowBytes: receiveBytes === undefined ? null : Math.floor(0.75 * receiveBytes),
    });
  }
}
