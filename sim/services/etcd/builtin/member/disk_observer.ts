/** Reports a member's disk writes and syncs to the durability invariants and the trace. */
import { dbPath, walDirectory } from '../../../../../core/server/boot.ts';
import type { DiskObserver } from '../../../../run/machines/machine.ts';
import type { LogRecorder } from './log_recorder.ts';
import type { ClusterState } from '../../state/cluster_state.ts';

/**
 * The number of syncs that a machine's disk has finished, for each kind of file. Failed syncs are included.
 */
export interface SyncsDone {
  log: number;
  /** Syncs of new WAL segments that do not have their final name yet. */
  newLogFiles: number;
  backend: number;
}

function isLog(path: string): boolean {
  return (
    path.startsWith(walDirectory) &&
    (path.length === walDirectory.length || path[walDirectory.length] === '/')
  );
}

export function diskObserverOf(
  clusterState: ClusterState,
  member: number,
  done: SyncsDone,
  recorder: () => LogRecorder,
  ofAnyFile: Pick<DiskObserver, 'onRename' | 'onBoundary'>,
): DiskObserver {
  const { invariants } = clusterState;
  return {
    ...ofAnyFile,
    watches: isLog,
    onWrite: () => invariants.logs.onWrite(member),
    onSyncStarted(sync) {
      invariants.logs.onSyncStarted(member, sync);
      recorder().onSyncStarted(sync);
      // With details, `onBoundary` reports this sync with its path.
      if (!clusterState.world.boundaries.isDetailed) clusterState.onTrigger('sync', member);
    },
    onFault: (fault, path, event) => recorder().onFault(event, fault, path),
    onSyncDone(path, sync, failed, event) {
      recorder().onSyncDone(event, sync, path, failed);
      invariants.logs.onSyncDone(member, sync, path, failed);
      if (path === dbPath) done.backend++;
      else if (path.endsWith('.wal')) done.log++;
      else if (path.endsWith('.wal.tmp')) done.newLogFiles++;
    },
    onSyncLost: (sync) => invariants.logs.onSyncLost(member, sync),
  };
}
