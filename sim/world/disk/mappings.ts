/**
 * The handle of a shared mapping (mmap(2)) on its file. On Linux a mapping is the page cache itself. Here it
 * is a copy in a process's memory, which the file calls (`FileMapping`) whenever a difference could show.
 */
import type { DiskErrorCode } from '../../../core/ports.ts';
import type { VirtualFile } from './files.ts';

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
