/** The timeouts of a simulated cluster. */
import { nsPerMs } from '../../../../core/limits.ts';

// The next three start only when a message is lost, so no link is too slow for them.

/** How long a member takes to give up on a lost poll of a peer, or on any call to a process that is down. */
export const peerCallTimeoutNs = 1000 * nsPerMs;
/** How long it takes at least to notice that a watch stream is broken. */
export const streamTimeoutNs = 2000 * nsPerMs;
/** How long a member waits for the acknowledgement of a snapshot. */
export const snapshotTimeoutNs = 1000 * nsPerMs;

/** TCP's shortest retransmission timeout, which doubles with each loss. */
export const retransmitNs = 200 * nsPerMs;
/** The same for the first packet of a connection. */
export const dialRetransmitNs = 1000 * nsPerMs;
/** How long a member tries to connect to a peer (etcd: `PeerDialTimeout`). */
export const dialTimeoutNsOf = (electionMs: number): number => (1000 + electionMs) * nsPerMs;

/** How long a client waits for a response. After that, the outcome is unknown. */
export const clientTimeoutMs = 1500;

/** How long etcd waits for its peers' connections to close before it exits (etcd: `Etcd.Close`). */
export const peerCloseMs = 1000;
