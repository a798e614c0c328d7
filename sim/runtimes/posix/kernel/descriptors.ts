/**
 * File descriptors and what they refer to, apart from sockets. As on Linux, an `OpenFile` holds the offset
 * and the status flags, so `dup` and `fork` share them, and it is closed with its last descriptor.
 *
 * Its methods never block. They return -EAGAIN, and the system call then waits for the file's `events`.
 */
import { LineSplitter } from '../../../run/machines/line_splitter.ts';
import type { FileSystem } from '../../../world/disk/filesystem.ts';
import { OpenFlag } from '../../../world/disk/open_flags.ts';
import { Errno, hasFlag, Poll, SystemError } from './abi.ts';

/** No bytes, which a read returns at the end of a file. */
export const endOfFile = new Uint8Array(0);

/** An open file description. */
export abstract class OpenFile {
  /** The access mode and the status flags. */
  flags: number;
  /** The number of descriptors that refer to it, in all processes. */
  users = 0;
  /** How long a blocking read or write waits (SO_RCVTIMEO, SO_SNDTIMEO). */
  readonly timeoutsNs = { read: Infinity, write: Infinity };

  constructor(flags: number) {
    this.flags = flags;
  }

  /** Returns the events of poll(2) that hold now. It may leave out those that are not `wanted`. */
  events(_wanted: number): number {
    return Poll.in | Poll.out;
  }

  /** Returns up to `bytesMax` bytes or a negative errno. With `peeks`, the bytes can be read again. */
  read(_bytesMax: number, _peeks = false): Uint8Array | number {
    return -Errno.EBADF;
  }

  /** Returns the number of bytes that it took, or a negative errno. It must not keep `bytes`. */
  write(_bytes: Uint8Array): number {
    return -Errno.EBADF;
  }

  close(): void {
    // Most files hold nothing.
  }
}

/** A file, a directory or a device of the machine's filesystem. */
export class DiskFile extends OpenFile {
  readonly files: FileSystem;
  /** Its descriptor in `files`. */
  readonly descriptor: number;
  /** The position in bytes, or for a directory in entries. */
  offset = 0;
  /** A directory's entries, as they were when reading began. */
  entries: ReturnType<FileSystem['getdents']> = [];

  constructor(files: FileSystem, descriptor: number, flags: number) {
    super(flags);
    this.files = files;
    this.descriptor = descriptor;
  }

  override close(): void {
    this.files.close(this.descriptor);
  }
}

/** The capacity of a pipe, and the size up to which a write is atomic (pipe(7)). */
const pipeBytesMax = 65_536;
const atomicBytesMax = 4096;

/** The bytes in one direction of a pipe or a socket pair. */
export class PipeBuffer {
  bytes: Uint8Array;
  hasReader = true;
  hasWriter = true;

  constructor(bytes: Uint8Array = endOfFile) {
    this.bytes = bytes;
  }
}

/** One end of a pipe, or with both buffers one end of a socket pair. */
export class PipeEnd extends OpenFile {
  readonly input: PipeBuffer | null;
  readonly output: PipeBuffer | null;

  constructor(input: PipeBuffer | null, output: PipeBuffer | null, flags = 0) {
    super(flags | (output === null ? 0 : input === null ? OpenFlag.writeOnly : OpenFlag.readWrite));
    this.input = input;
    this.output = output;
  }

  override events(): number {
    const { input, output } = this;
    let events = 0;
    if (input !== null)
      events |= (input.bytes.length > 0 ? Poll.in : 0) | (input.hasWriter ? 0 : Poll.hangUp);
    if (output !== null) {
      const hasRoom = output.bytes.length + atomicBytesMax <= pipeBytesMax;
      events |= (hasRoom ? Poll.out : 0) | (output.hasReader || input !== null ? 0 : Poll.error);
    }
    return events;
  }

  override read(bytesMax: number, peeks = false): Uint8Array | number {
    const { input } = this;
    if (input === null) return -Errno.EBADF;
    if (input.bytes.length === 0) return input.hasWriter ? -Errno.EAGAIN : endOfFile;
    const bytes = input.bytes.subarray(0, bytesMax);
    if (!peeks) input.bytes = input.bytes.subarray(bytes.length);
    return bytes;
  }

  override write(bytes: Uint8Array): number {
    const { output } = this;
    if (output === null) return -Errno.EBADF;
    if (!output.hasReader) return -Errno.EPIPE;
    const count = Math.min(bytes.length, pipeBytesMax - output.bytes.length);
    if (count === 0 || (count < bytes.length && bytes.length <= atomicBytesMax)) return -Errno.EAGAIN;
    output.bytes = Buffer.concat([output.bytes, bytes.subarray(0, count)]);
    return count;
  }

  override close(): void {
    if (this.input !== null) this.input.hasReader = false;
    if (this.output !== null) this.output.hasWriter = false;
  }
}

/** A command's stdout and stderr. It passes on whole lines, each from a single process. */
export class LineOutput extends OpenFile {
  private readonly writer: () => number;
  private readonly onLine: (line: string, pid: number) => void;
  /** The output of each process, as Latin-1. */
  private readonly streams = new Map<number, LineSplitter>();

  /** `writer` returns the pid of the running process. */
  constructor(writer: () => number, onLine: (line: string, pid: number) => void) {
    super(OpenFlag.writeOnly);
    this.writer = writer;
    this.onLine = onLine;
  }

  override write(bytes: Uint8Array): number {
    const pid = this.writer();
    const stream = this.streams.getOrInsertComputed(
      pid,
      () => new LineSplitter((line) => this.emit(line, pid)),
    );
    stream.write(Buffer.from(bytes).toString('latin1'));
    return bytes.length;
  }

  override close(): void {
    for (const stream of this.streams.values()) stream.flush();
  }

  private emit(line: string, pid: number): void {
    this.onLine(Buffer.from(line, 'latin1').toString(), pid);
  }
}

interface Descriptor {
  readonly file: OpenFile;
  readonly closesOnExec: boolean;
}

/** The descriptors of one process. */
export class Descriptors {
  private readonly table: (Descriptor | undefined)[] = [];

  find(fd: number): OpenFile | undefined {
    return this.table[fd]?.file;
  }

  /** Throws EBADF if the descriptor is not open. */
  get(fd: number): OpenFile {
    const file = this.find(fd);
    if (file === undefined) throw new SystemError('EBADF');
    return file;
  }

  /** Returns the lowest free descriptor from `lowest` on. Throws EMFILE if it is not below `limit`. */
  findFree(limit: number, lowest = 0): number {
    let fd = lowest;
    while (this.table[fd] !== undefined) fd++;
    if (fd >= limit) throw new SystemError('EMFILE');
    return fd;
  }

  /** Makes `fd` refer to a file, and closes what it referred to. Only O_CLOEXEC counts in `flags`. */
  set(fd: number, file: OpenFile, flags = 0): number {
    file.users++;
    if (this.table[fd] !== undefined) this.close(fd);
    this.table[fd] = { file, closesOnExec: hasFlag(flags, OpenFlag.closeOnExec) };
    return fd;
  }

  closesOnExec(fd: number): boolean {
    return this.table[fd]?.closesOnExec === true;
  }

  close(fd: number): void {
    const file = this.get(fd);
    this.table[fd] = undefined;
    if (--file.users === 0) file.close();
  }

  /** Closes every descriptor, or only those with FD_CLOEXEC. */
  closeAll(which: 'all' | 'closeOnExec'): void {
    for (const [fd, descriptor] of this.table.entries())
      if (descriptor !== undefined && (which === 'all' || descriptor.closesOnExec)) this.close(fd);
  }

  fork(): Descriptors {
    const child = new Descriptors();
    for (const [fd, descriptor] of this.table.entries())
      if (descriptor !== undefined)
        child.set(fd, descriptor.file, descriptor.closesOnExec ? OpenFlag.closeOnExec : 0);
    return child;
  }
}
