/**
 * The contract between a file and its shared mappings (mmap(2)). On Linux a mapping is the page cache itself.
 * Here it is a copy in a process's memory, and the file brings both in line whenever a difference could show.
 */
import type { DiskErrorCode } from '../../../core/ports.ts';
import type { VirtualFile } from './files.ts';

/** A mapping, as its file sees it. All offsets are in the file. */
export interface FileMapping {
  /** Shows bytes that were written to the file. */
  show(bytes: Uint8Array, offset: number): void;
  /** Forgets the bytes from `size` on. It is called just before the file shrinks. */
  truncate(size: number): void;
  /** Stores the process's changes to a range in the page cache, before a read or a power loss. */
  writeBack(start: number, end: number): void;
  /** Like `writeBack`, before a sync of the range. */
  prepareSync(start: number, end: number): void;
}

/** A file, as one of its mappings sees it. */
export interface MappedFile {
  readonly contents: VirtualFile;
  /** Writes to the page cache, within the file's size. That cannot fail, and is no I/O boundary. */
  store(offset: number, bytes: Uint8Array): void;
  /** Like `FileSystem.fsync`, but it leaves out the changes that no mapping has stored. */
  sync(then: (error: DiskErrorCode | null) => void): void;
  /** Ends the calls to the mapping. */
  unmap(): void;
}
