/** The timeouts of a simulated cluster. */
import { nsPerMs } from '../../../../core/limits.ts';

/** How long a member waits for the response to a request to another member, other than a Raft message. */
export const peerCallTimeoutNs = 1000 * nsPerMs;
/** How long it takes both ends to notice that a watch stream is broken (compare gRPC keep-alive). */
export const streamTimeoutNs = 2000 * nsPerMs;
/** How long a member waits for the acknowledgement of a snapshot. */
export const snapshotTimeoutNs = 1000 * nsPerMs;

/** How long a client waits for a response. After that, the outcome is unknown. */
export const clientTimeoutMs = 1500;

/**
 * In the recovery phase, the cluster must accept a write within this time. Without faults, etcd elects a
 * leader within 2 s. `RecoveryDeadline` extends this timeout for a backlog.
 */
export const livenessTimeoutMs = 20_000;
/**
 * After the recovery phase's write has succeeded, all members must have applied the same entries within this
 * time. `RecoveryDeadline` extends this timeout for a backlog.
 */
export const convergenceTimeoutMs = 10_000;
/**
 * How long to wait for the members to converge when disk damage means that they are not guaranteed to. The
 * wait is short because a follower that lost entries rejects the leader's appends in a tight loop forever.
 */
export const unguaranteedTimeoutMs = 1000;

/** How long the reads at the end of a run may take if an invariant has already been violated. */
export const brokenTimeoutMs = 5000;
