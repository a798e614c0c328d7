/** Defaults of a simulated cluster, with their units and reasons. */
import { nsPerMs } from '../../../core/limits.ts';

/** A member that asks another something and hears nothing gives up after this. */
export const peerCallTimeoutNs = 1000 * nsPerMs;
/** A connection over which nothing comes through counts as lost after this (gRPC keep-alive: half of it in etcd's client). */
export const streamTimeoutNs = 2000 * nsPerMs;
/** A member that sends a snapshot and hears nothing gives it up after this. */
export const snapshotTimeoutNs = 1000 * nsPerMs;

/** A client gives up on an answer after this; its outcome is then unknown. */
export const clientTimeoutMs = 1500;

/** After the healing at the end, the cluster must take a write within this time. etcd elects within 2 s without faults. */
export const livenessTimeoutMs = 20_000;
/** Then every member must have applied the same entries within this time. */
export const convergenceTimeoutMs = 10_000;
/** Where disks have lied too much, nobody promises that. A follower that has forgotten entries then refuses its leader's as fast as they come, for ever. */
export const unpromisedTimeoutMs = 1000;

/** And this long a broken cluster is asked to serve the final reads. */
export const brokenTimeoutMs = 5000;
