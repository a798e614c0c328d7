/** The system calls of Linux that are about neither files, mappings nor signals, as on amd64. */
import { nsPerSecond } from '../../../core/limits.ts';
import { noLinger, optionName } from '../socket_options.ts';
import { type Kernel, type SystemCalls, userId } from './kernel.ts';
import type { GoScheduler } from './scheduler.ts';
import { Errno, type Imports } from './wasm.ts';

const Resource = { stack: 3, openFiles: 7, count: 16 } as const;
/** The limit on open files of a process that has none: Linux's `fs.nr_open`. */
const openFilesMax = 2 ** 20;
const memoryBytes = 2 ** 32;
/** CLOCK_REALTIME and its coarse variant. */
const wallClocks = [0, 5];
/** The clocks of a process's and a thread's CPU time. Computing takes no time. */
const cpuClocks = [2, 3];
const nameBytes = 65;
const netlinkFamily = 16;
const peekFlag = 2;
const udpLevel = 17;

/** Calls one of the process's other imports. */
const callImport = (imports: Imports, name: string, ...args: number[]): number =>
  (imports[name] as (...args: number[]) => number)(...args);

/** Creates the calls that describe the machine and the process. */
export function hostCalls(kernel: Kernel, imports: Imports, scheduler: GoScheduler): SystemCalls {
  const { host, memory } = kernel;
  const returning = (value: number) => (): 0 => kernel.setResult(value);
  const readClock = (clock: number): readonly [seconds: number, ns: number] => {
    if (wallClocks.includes(clock)) return scheduler.readWallClock();
    const ns = cpuClocks.includes(clock) ? 0 : scheduler.readMonotonicNs();
    return [Math.floor(ns / nsPerSecond), ns % nsPerSecond];
  };
  return {
    ...limitCalls(kernel),
    ...Object.fromEntries(
      ['getpid', 'gettid', 'getpgrp', 'getpgid', 'getsid'].map((name) => [name, returning(host.pid)]),
    ),
    ...Object.fromEntries(
      ['getuid', 'geteuid', 'getgid', 'getegid'].map((name) => [name, returning(userId)]),
    ),
    getppid: returning(1),
    getgroups: (room, at) => kernel.setResult(1) + (room === 0 ? 0 : memory.setUint32(at, userId)),
    uname(at) {
      memory.setStruct(at, 6 * nameBytes);
      for (const [index, text] of ['Linux', host.name, '6.1.0', '#1 SMP', 'x86_64', '(none)'].entries())
        memory.setText(at + index * nameBytes, nameBytes - 1, text);
    },
    sysinfo: (at) =>
      memory.setStruct(at, 112, [
        readClock(1)[0],
        0,
        0,
        0,
        memoryBytes,
        memoryBytes / 2,
        0,
        0,
        0,
        0,
        1,
        0,
        0,
        1,
      ]),
    getrusage: (_who, at) => memory.setStruct(at, 144),
    times: (at) => memory.setStruct(at, 32),
    clock_gettime: (clock, at) => memory.setStruct(at, 16, readClock(clock)),
    clock_getres: (_clock, at) => memory.setStruct(at, 16, [0, 1]),
    gettimeofday(at) {
      const [seconds, ns] = scheduler.readWallClock();
      return memory.setStruct(at, 16, [seconds, Math.floor(ns / 1000)]);
    },
    nanosleep(at) {
      const delayNs = memory.int64(at) * nsPerSecond + memory.int64(at + 8);
      return kernel.block((finish) => host.setTimer(delayNs, () => finish(0)));
    },
    getrandom: (at, length) => callImport(imports, 'random_get', at, length) + kernel.setResult(length),
    sched_getaffinity: (_pid, bytes, at) => memory.setStruct(at, bytes, [1]) + kernel.setResult(8),
    sched_setaffinity: () => 0,
    sched_yield: () => 0,
    // The kernel returns 20 minus the nice value.
    getpriority: returning(20),
    setpriority: () => 0,
  };
}

/** Only the limit on open files has an effect. */
function limitCalls({ host, memory }: Kernel): SystemCalls {
  const openFiles = Math.min(host.descriptors.limit, openFilesMax);
  const limits = new Map<number, readonly [soft: number, hard: number]>([
    [Resource.stack, [8 * 2 ** 20, Infinity]],
    [Resource.openFiles, [openFiles, openFiles]],
  ]);
  const read = (at: number): number => (memory.int64(at) < 0 ? Infinity : memory.int64(at));
  const exchange = (resource: number, newAt: number, oldAt: number): number => {
    if (resource < 0 || resource >= Resource.count) return Errno.EINVAL;
    const old = limits.get(resource) ?? [Infinity, Infinity];
    if (newAt !== 0) {
      const [soft, hard] = [read(newAt), read(newAt + 8)];
      if (soft > hard) return Errno.EINVAL;
      if (hard > old[1]) return Errno.EPERM;
      limits.set(resource, [soft, hard]);
      if (resource === Resource.openFiles) host.descriptors.limit = soft;
    }
    return oldAt === 0
      ? 0
      : memory.setStruct(
          oldAt,
          16,
          old.map((each) => (each === Infinity ? -1 : each)),
        );
  };
  return {
    getrlimit: (resource, at) => exchange(resource, 0, at),
    setrlimit: (resource, at) => exchange(resource, at, 0),
    prlimit64: (_pid, resource, newAt, oldAt) => exchange(resource, newAt, oldAt),
  };
}

/** Creates the calls on the descriptor of a socket that package `net` has opened. */
export function rawSocketCalls(kernel: Kernel, imports: Imports): SystemCalls {
  const { memory, descriptors } = kernel;
  const errorOf = (fd: number): number => (descriptors.get(fd) === undefined ? Errno.EBADF : Errno.ENOTSOCK);
  return {
    socket: (family) => kernel.unsupported(family === netlinkFamily ? 'netlink sockets' : 'syscall.Socket'),
    // WASI counts from 1.
    shutdown: (fd, how) => callImport(imports, 'sock_shutdown', fd, how + 1),
    setsockopt(fd, level, option, at, length) {
      const first = length < 4 ? (memory.bytes(at, length)[0] ?? 0) : memory.uint32(at) | 0;
      // A `struct linger` is a switch and a time.
      const isLinger = optionName(level, option) === 'SO_LINGER' && length === 8;
      const value = isLinger ? (first === 0 ? noLinger : memory.uint32(at + 4)) : first;
      return callImport(imports, 'set_socket_option', fd, level, option, value);
    },
    getsockopt(fd, level, option, at, lengthAt) {
      const socket = descriptors.get(fd);
      if (socket?.isPollable !== true) return errorOf(fd);
      // The options of UDP turn on segmentation offload, which a program must not think that it has.
      if (memory.uint32(lengthAt) !== 4 || level === udpLevel) return Errno.ENOPROTOOPT;
      return memory.setUint32(at, socket.options?.get(optionName(level, option)) ?? 0);
    },
    /** Clients of databases peek to learn whether an idle connection was closed. */
    recvfrom(fd, at, length, flags) {
      const socket = descriptors.get(fd);
      if (socket?.isPollable !== true) return errorOf(fd);
      if (socket.peek === undefined) return kernel.unsupported('syscall.Recvfrom on this kind of socket');
      const into = memory.bytes(at, length);
      return (flags & peekFlag) === 0
        ? socket.read(into, kernel.resultAt)
        : socket.peek(into, kernel.resultAt);
    },
    sendto(fd, at, length, _flags, addressAt) {
      const socket = descriptors.get(fd);
      if (socket?.isPollable !== true) return errorOf(fd);
      if (addressAt !== 0) return kernel.unsupported('syscall.Sendto with an address');
      return socket.write(memory.bytes(at, length), kernel.resultAt);
    },
  };
}
