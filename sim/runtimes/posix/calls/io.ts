/** The system calls that work on any descriptor: reading, writing, waiting, duplicating and closing. */
import { nsPerMs } from '../../../../core/limits.ts';
import type { DiskErrorCode } from '../../../../core/ports.ts';
import type { SyncKind } from '../../../world/disk/filesystem.ts';
import { OpenFlag, requireAligned, syncsWrites } from '../../../world/disk/open_flags.ts';
import { Errno, hasFlag, Poll, Signal, SystemError } from '../kernel/abi.ts';
import { DiskFile, type OpenFile, PipeBuffer, PipeEnd } from '../kernel/descriptors.ts';
import { failUnsupported, type SystemCalls } from '../kernel/executor.ts';
import type { Kernel } from '../kernel/kernel.ts';
import type { Block, Memory } from '../kernel/memory.ts';
import type { Blocking } from '../kernel/process.ts';

/** The flags of send(2) and recv(2). */
const MessageFlag = { peek: 2, dontWait: 0x40, waitAll: 0x100, noSignal: 0x4000 } as const;

const FileControl = { dup: 0, getFd: 1, setFd: 2, getFlags: 3, setFlags: 4, dupCloseOnExec: 1030 } as const;
const IoControl = { readableBytes: 0x541b, setNonBlocking: 0x5421 } as const;
const changeableFlags = OpenFlag.nonBlocking | OpenFlag.append | OpenFlag.direct;
/** The events that poll(2) reports even if they were not asked for. */
const alwaysReported = Poll.error | Poll.hangUp | Poll.invalid;

/** Reads an array of `struct iovec`. */
export function buffersAt(memory: Memory, vectors: number, count: number): Block[] {
  const buffers: Block[] = [];
  for (let at = vectors; at < vectors + 8 * count; at += 8)
    buffers.push({ at: memory.int(at), size: memory.int(at + 4) });
  return buffers;
}

const sizeOf = (buffers: readonly Block[]): number => buffers.reduce((sum, { size }) => sum + size, 0);

/** Returns the contents of the buffers. It is a view of the memory if there is only one. */
function gather(memory: Memory, buffers: readonly Block[]): Uint8Array {
  const parts = buffers.map(({ at, size }) => memory.range(at, size));
  return parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts);
}

function scatter(memory: Memory, buffers: readonly Block[], bytes: Uint8Array): number {
  let done = 0;
  for (const { at, size } of buffers) {
    memory.bytes.set(size >= bytes.length && done === 0 ? bytes : bytes.subarray(done, done + size), at);
    done += size;
  }
  return bytes.length;
}

// --- Pipes, sockets and logs

/** Waits until a file has an event. Returns 0, or the result of a call that could not wait for it. */
export function* awaitEvent(
  kernel: Kernel,
  file: OpenFile,
  direction: 'read' | 'write',
  flags = 0,
): Blocking {
  if (hasFlag(file.flags, OpenFlag.nonBlocking) || hasFlag(flags, MessageFlag.dontWait)) return -Errno.EAGAIN;
  const event = direction === 'read' ? Poll.in : Poll.out;
  const deadlineNs = kernel.scheduler.deadlineAfter(file.timeoutsNs[direction]);
  const until = (): boolean => hasFlag(file.events(event), event | alwaysReported);
  const outcome = yield* kernel.wait({ until, deadlineNs });
  if (outcome === 'ready') return 0;
  // A socket with a timeout is never restarted (signal(7)).
  return outcome === 'timeout' ? -Errno.EAGAIN : deadlineNs < Infinity ? -Errno.EINTR : -Errno.ERESTARTSYS;
}

/** Reads from a stream, and waits until there is something to read. */
export function* receive(kernel: Kernel, file: OpenFile, buffers: readonly Block[], flags = 0): Blocking {
  const size = sizeOf(buffers);
  if (hasFlag(flags, MessageFlag.waitAll)) failUnsupported(kernel, 'MSG_WAITALL');
  if (size === 0) return 0;
  for (;;) {
    const bytes = file.read(size, hasFlag(flags, MessageFlag.peek));
    if (typeof bytes !== 'number') return scatter(kernel.memory, buffers, bytes);
    const error = bytes === -Errno.EAGAIN ? yield* awaitEvent(kernel, file, 'read', flags) : bytes;
    if (error < 0) return error;
  }
}

/** Writes to a stream, and waits until all is written. After an error it returns what was written, if any. */
export function* send(kernel: Kernel, file: OpenFile, buffers: readonly Block[], flags = 0): Blocking {
  const size = sizeOf(buffers);
  let sent = 0;
  while (sent < size) {
    let result = file.write(gather(kernel.memory, buffers).subarray(sent));
    if (result === -Errno.EAGAIN) result = yield* awaitEvent(kernel, file, 'write', flags);
    if (result === -Errno.EPIPE && !hasFlag(flags, MessageFlag.noSignal))
      kernel.signal(kernel.process, Signal.SIGPIPE);
    if (result < 0) return sent > 0 ? sent : result;
    sent += result;
  }
  return sent;
}

// --- Files on the disk. No signal interrupts these calls.

function requireAlignedTransfer(
  { flags }: DiskFile,
  buffers: readonly Block[],
  start: number,
  syscall: string,
): void {
  if (!hasFlag(flags, OpenFlag.direct)) return;
  for (const bytes of [start, ...buffers.flatMap(({ at, size }) => [at, size])])
    requireAligned(flags, bytes, syscall);
}

function* readFile(kernel: Kernel, file: DiskFile, buffers: readonly Block[], offset: number): Blocking {
  requireAlignedTransfer(file, buffers, offset < 0 ? file.offset : offset, 'read');
  const delayNs = file.files.drawReadDelayNs();
  if (delayNs > 0) yield { delayNs };
  const bytes = file.files.read(file.descriptor, sizeOf(buffers), offset < 0 ? file.offset : offset);
  if (offset < 0) file.offset += bytes.length;
  return scatter(kernel.memory, buffers, bytes);
}

function* writeFile(kernel: Kernel, file: DiskFile, buffers: readonly Block[], offset: number): Blocking {
  const { files, descriptor, flags } = file;
  const start = hasFlag(flags, OpenFlag.append)
    ? files.stat(descriptor).size
    : offset < 0
      ? file.offset
      : offset;
  requireAlignedTransfer(file, buffers, start, 'write');
  const count = files.write(descriptor, gather(kernel.memory, buffers), start);
  if (offset < 0) file.offset = start + count;
  const error = syncsWrites(flags) && count > 0 ? yield* syncFile(kernel, file, 'write') : 0;
  return error < 0 ? error : count;
}

function* syncFile(kernel: Kernel, file: OpenFile, kind: SyncKind): Blocking {
  if (!(file instanceof DiskFile)) return -Errno.EINVAL;
  // Crash recovery in Postgres syncs a thousand unchanged files. Linux has nothing to wait for then.
  if (file.files.isDurable(file.descriptor)) return 0;
  const sync = { isDone: false, result: 0 };
  const finish = (error: DiskErrorCode | null): void => {
    sync.isDone = true;
    sync.result = error === null ? 0 : -Errno[error];
    kernel.scheduler.wakeUp();
  };
  file.files.fsync(file.descriptor, finish, kind);
  yield* kernel.wait({ until: () => sync.isDone, isInterruptible: false });
  return sync.result;
}

// --- Waiting for several descriptors

/** A descriptor in poll(2) or select(2). `file` is undefined if it is not open. */
interface Interest {
  readonly fd: number;
  readonly file: OpenFile | undefined;
  /** The events that end the wait. */
  readonly wanted: number;
}

function eventsOf({ fd, file, wanted }: Interest): number {
  return fd < 0 ? 0 : (file?.events(wanted) ?? Poll.invalid) & wanted;
}

/** Returns false if a signal interrupted the wait. */
function* awaitAny(kernel: Kernel, interests: readonly Interest[], timeoutNs: number): Blocking<boolean> {
  const until = (): boolean => interests.some((each) => eventsOf(each) !== 0);
  return (yield* kernel.wait({ until, deadlineNs: kernel.scheduler.deadlineAfter(timeoutNs) })) !== 'signal';
}

function* poll(kernel: Kernel, entries: number, count: number, timeoutMs: number): Blocking {
  const { memory, process } = kernel;
  const interests: Interest[] = [];
  for (let at = entries; at < entries + 8 * count; at += 8) {
    const fd = memory.int(at);
    const wanted = memory.view.getUint16(at + 4, true) | alwaysReported;
    interests.push({ fd, file: process.descriptors.find(fd), wanted });
  }
  if (!(yield* awaitAny(kernel, interests, timeoutMs * nsPerMs))) return -Errno.EINTR;
  const events = interests.map(eventsOf);
  for (const [index, each] of events.entries()) memory.view.setUint16(entries + 8 * index + 6, each, true);
  return events.filter((each) => each !== 0).length;
}

function* select(
  kernel: Kernel,
  count: number,
  reads: number,
  writes: number,
  exceptions: number,
  timeoutNs: number,
): Blocking {
  const { memory, process } = kernel;
  const interests: (Interest & { readonly set: number })[] = [];
  // Only urgent data is an exception, and there is none.
  const sets = [
    [reads, Poll.in | Poll.hangUp | Poll.error],
    [writes, Poll.out | Poll.error],
    [exceptions, 0],
  ] as const;
  for (const [set, wanted] of sets.filter(([at]) => at !== 0))
    for (let fd = 0; fd < count; fd++)
      if (hasFlag(memory.view.getUint8(set + (fd >> 3)), 1 << (fd & 7)))
        interests.push({ fd, file: process.descriptors.get(fd), wanted, set });
  if (!(yield* awaitAny(kernel, interests, timeoutNs))) return -Errno.EINTR;
  const idle = interests.filter((each) => eventsOf(each) === 0);
  for (const { fd, set } of idle)
    memory.view.setUint8(set + (fd >> 3), memory.view.getUint8(set + (fd >> 3)) & ~(1 << (fd & 7)));
  return interests.length - idle.length;
}

// --- Descriptors

/** Gives two files descriptors, and stores these at `result`. */
export function addPair(kernel: Kernel, result: number, files: readonly OpenFile[], flags: number): number {
  const { descriptors, descriptorLimit } = kernel.process;
  // Throws before either is added.
  descriptors.findFree(descriptorLimit, descriptors.findFree(descriptorLimit) + 1);
  kernel.memory.setInts(result, ...files.map((file) => kernel.addDescriptor(() => file, flags)));
  return 0;
}

function pipe2(kernel: Kernel, result: number, flags: number): number {
  const buffer = new PipeBuffer();
  const status = flags & OpenFlag.nonBlocking;
  return addPair(
    kernel,
    result,
    [new PipeEnd(buffer, null, status), new PipeEnd(null, buffer, status)],
    flags,
  );
}

/** `rest` points to the variadic argument. */
function fcntl64(kernel: Kernel, fd: number, command: number, rest: number): number {
  const { descriptors, descriptorLimit } = kernel.process;
  const file = descriptors.get(fd);
  const argument = kernel.memory.int(rest);
  switch (command) {
    case FileControl.dup:
    case FileControl.dupCloseOnExec:
      if (argument < 0 || argument >= descriptorLimit) return -Errno.EINVAL;
      return kernel.addDescriptor(
        () => file,
        command === FileControl.dup ? 0 : OpenFlag.closeOnExec,
        argument,
      );
    case FileControl.getFd:
      return Number(descriptors.closesOnExec(fd));
    case FileControl.setFd:
      descriptors.set(fd, file, hasFlag(argument, 1) ? OpenFlag.closeOnExec : 0);
      return 0;
    case FileControl.getFlags:
      return file.flags;
    case FileControl.setFlags:
      file.flags = (file.flags & ~changeableFlags) | (argument & changeableFlags);
      return 0;
    default:
      return failUnsupported(kernel, `fcntl(${command})`);
  }
}

function ioctl({ process, memory }: Kernel, fd: number, request: number, rest: number): number {
  const file = process.descriptors.get(fd);
  const argument = memory.int(rest);
  if (request === IoControl.setNonBlocking)
    file.flags =
      (file.flags & ~OpenFlag.nonBlocking) | (memory.int(argument) === 0 ? 0 : OpenFlag.nonBlocking);
  else if (request === IoControl.readableBytes && !(file instanceof DiskFile)) {
    const bytes = file.read(2 ** 30, true);
    memory.setInts(argument, typeof bytes === 'number' ? 0 : bytes.length);
  } else return -Errno.ENOTTY;
  return 0;
}

/** The system calls of this module. A negative `offset` stands for the descriptor's own. */
export const ioCalls = {
  readv(kernel: Kernel, fd: number, vectors: number, count: number, offset: number) {
    const file = kernel.process.descriptors.get(fd);
    const buffers = buffersAt(kernel.memory, vectors, count);
    if (file instanceof DiskFile) return readFile(kernel, file, buffers, offset);
    return offset < 0 ? receive(kernel, file, buffers) : -Errno.ESPIPE;
  },
  writev(kernel: Kernel, fd: number, vectors: number, count: number, offset: number) {
    const file = kernel.process.descriptors.get(fd);
    const buffers = buffersAt(kernel.memory, vectors, count);
    if (file instanceof DiskFile) return writeFile(kernel, file, buffers, offset);
    return offset < 0 ? send(kernel, file, buffers) : -Errno.ESPIPE;
  },
  lseek({ process }: Kernel, fd: number, offset: number, whence: number) {
    const file = process.descriptors.get(fd);
    if (!(file instanceof DiskFile)) return -Errno.ESPIPE;
    const origin = whence === 2 ? file.files.stat(file.descriptor).size : [0, file.offset][whence];
    if (origin === undefined || origin + offset < 0 || origin + offset >= 2 ** 31) return -Errno.EINVAL;
    return (file.offset = origin + offset);
  },
  fsync: (kernel: Kernel, fd: number) => syncFile(kernel, kernel.process.descriptors.get(fd), 'fsync'),
  fdatasync: (kernel: Kernel, fd: number) =>
    syncFile(kernel, kernel.process.descriptors.get(fd), 'fdatasync'),
  poll,
  select,
  pipe: (kernel: Kernel, result: number) => pipe2(kernel, result, 0),
  pipe2,
  dup(kernel: Kernel, fd: number) {
    const file = kernel.process.descriptors.get(fd);
    return kernel.addDescriptor(() => file);
  },
  dup3({ process }: Kernel, fd: number, copy: number, flags: number) {
    const file = process.descriptors.get(fd);
    if (copy < 0 || copy >= process.descriptorLimit) throw new SystemError('EBADF');
    return copy === fd ? -Errno.EINVAL : process.descriptors.set(copy, file, flags);
  },
  fcntl64,
  ioctl,
  close({ process }: Kernel, fd: number) {
    process.descriptors.close(fd);
    return 0;
  },
} satisfies SystemCalls;
