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
  /** Syncs a range of the file as msync(2) does. The mappings must have stored their changes to it. */
  sync(start: number, end: number, then: (error: DiskErrorCode | null) => void): void;
  /** Ends the calls to the mapping. */
  unmap(): void;
}
