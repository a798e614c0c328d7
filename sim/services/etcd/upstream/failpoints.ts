/**
 * etcd's failpoints are comments in its source, which only a build with gofail turns into code. A crash at a
 * failpoint is indistinguishable from one at the last I/O boundary before it (world/boundaries.ts), so an
 * unmodified member crashes at a boundary next to the site instead. Sites without a recognizable boundary are
 * not applicable.
 */
import type { FailpointSite } from '../../../../core/server/config.ts';

/**
 * The sites by boundary. A key is the message of a log line, or the kind of a boundary and the kind of its
 * file. `compacting db` is the backend while a compaction is in progress.
 */
const sitesByBoundary = new Map<string, readonly FailpointSite[]>([
  ['sync wal', ['walBeforeSync']],
  ['synced wal', ['walAfterSync', 'raftAfterSave']],
  ['synced snap', ['raftBeforeWALSaveSnapshot']],
  ['applying snapshot', ['applyBeforeOpenSnapshot']],
  ['restoring lease store', ['applyAfterOpenSnapshot']],
  ['applied incoming Raft snapshot', ['raftAfterApplySnap']],
  ['sync db', ['beforeSyncDataPages', 'beforeSyncMetaPage']],
  ['synced db', ['afterCommit']],
  ['compact tree index', ['compactAfterCommitScheduledCompact']],
  ['sync compacting db', ['compactBeforeCommitBatch']],
  ['synced compacting db', ['compactAfterCommitBatch']],
  ['finished scheduled compaction', ['compactAfterSetFinishedCompact']],
  ['defragmenting', ['defragBeforeCopy']],
  ['synced defragmented db', ['defragBeforeRename']],
]);

/** The failpoints that an upstream member can crash at. */
export const upstreamFailpoints: ReadonlySet<string> = new Set([...sitesByBoundary.values()].flat());

/** Returns the failpoints that a member passes when it logs this message. */
export function sitesAtLog(message: string): readonly FailpointSite[] {
  return sitesByBoundary.get(message) ?? [];
}

/** Returns the failpoints that a member passes at a boundary of the file at `path`. */
export function sitesAtFile(kind: string, path: string, isCompacting: boolean): readonly FailpointSite[] {
  const at = (file: string): readonly FailpointSite[] => sitesByBoundary.get(`${kind} ${file}`) ?? [];
  if (path.endsWith('.wal')) return at('wal');
  if (path.endsWith('.snap')) return at('snap');
  if (path.includes('/db.tmp')) return at('defragmented db');
  if (!path.endsWith('/db')) return [];
  return isCompacting ? [...at('db'), ...at('compacting db')] : at('db');
}
