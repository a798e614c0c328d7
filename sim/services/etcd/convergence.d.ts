import { type StructuredMessage } from '../../base/message.ts';
import type { Cluster } from './cluster.ts';
/** Waits for the members to converge. Returns null if they do, and otherwise the difference. */
export declare function awaitConvergence(cluster: Cluster): StructuredMessage | null;
/**
 * Returns null if every watcher on every member has caught up (etcd: Watch API, reliable). Otherwise names
 * the member whose watchers lag.
 */
export declare function laggingWatchers(cluster: Cluster): StructuredMessage | null;
/**
 * Returns null if all members have the same HashKV and no compaction removed readable data. Otherwise
 * describes the problem. Unlike the state digest, which tracks applied entries, this hashes the stored bytes.
 */
export declare function differentHashes(cluster: Cluster): StructuredMessage | null;
//# sourceMappingURL=convergence.d.ts.map
