import type { Disk } from '../../../../core/ports.ts';
import { Backend } from '../../../../core/storage/backend/backend.ts';

/** A disk that stores nothing and never completes a sync. Writes stay in the backend's batch. */
const nowhere: Disk = {
  write() {},
  truncate() {},
  rename() {},
  remove() {},
  makeDirectory() {},
  sync() {},
  syncDirectory() {},
  read: () => new Uint8Array(0),
  sizeBytes: () => -1,
  list: () => [],
};

/** A backend for tests that do not involve the disk. */
export function memoryBackend(): Backend {
  return Backend.open(nowhere, 'db', { stepToken: 1 });
}
