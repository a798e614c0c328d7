/** The results of `node:os` and `node:v8`. Every machine is the same small Linux host. */
import v8 from 'node:v8';
import { addressOf } from '../../world/dns.ts';

/** The facts that differ between machines, and between their processes. */
export interface MachineFacts {
  readonly name: () => string;
  /** The machine's number in the simulation. */
  readonly number: () => number;
  /** Its monotonic clock. */
  readonly nowNs: () => number;
  /** Returns one of the process's environment variables. */
  readonly variable: (name: string) => string | undefined;
}

const card = (address: string, internal: boolean) => [
  {
    address,
    netmask: '255.0.0.0',
    family: 'IPv4',
    mac: '00:00:00:00:00:00',
    internal,
    cidr: `${address}/8`,
  },
];

/** Returns the functions of `node:os` that describe the host. */
export function osFunctions({ name, number, nowNs, variable }: MachineFacts): Record<string, () => unknown> {
  return {
    hostname: () => name(),
    uptime: () => nowNs() / 1e9,
    networkInterfaces: () => ({
      lo: card('127.0.0.1', true),
      eth0: card(addressOf(number()), false),
    }),
    cpus: () => [{ model: 'simulated', speed: 1000, times: { user: 0, nice: 0, sys: 0, idle: 0, irq: 0 } }],
    userInfo: () => ({ uid: 1000, gid: 1000, username: 'node', homedir: '/home', shell: null }),
    availableParallelism: () => 1,
    loadavg: () => [0, 0, 0],
    totalmem: () => 2 ** 32,
    freemem: () => 2 ** 31,
    tmpdir: () =>
      (variable('TMPDIR') || variable('TMP') || variable('TEMP') || '/tmp').replace(/(?<=.)\/$/, ''),
    homedir: () => variable('HOME') ?? '/home',
    platform: () => 'linux',
    type: () => 'Linux',
    release: () => '6.1.0',
    arch: () => 'x64',
    machine: () => 'x86_64',
    version: () => '#1 SMP',
  };
}

/** Returns the functions of `node:v8` that describe the heap. */
export function heapFunctions(): Record<string, () => unknown> {
  const filled = (real: object, bytes: number) =>
    Object.fromEntries(Object.keys(real).map((name) => [name, bytes]));
  const [heap, code] = [filled(v8.getHeapStatistics(), 2 ** 25), filled(v8.getHeapCodeStatistics(), 2 ** 20)];
  return {
    getHeapStatistics: () => ({ ...heap, heap_size_limit: 2 ** 31 }),
    getHeapSpaceStatistics: () => [],
    getHeapCodeStatistics: () => code,
    ...('getCppHeapStatistics' in v8 && {
      getCppHeapStatistics: (level = 'detailed') => ({
        committed_size_bytes: 0,
        resident_size_bytes: 0,
        used_size_bytes: 0,
        space_statistics: [],
        type_names: [],
        detail_level: level,
      }),
    }),
  };
}
