/**
 * A single lease: a TTL with attached keys, which are deleted when it expires. This file covers its expiry
 * time and stored form. lessor.ts manages all leases of a member.
 */
import { type ByteString, fromBytes } from '../../base/bytes.ts';
import { ProtobufReader, ProtobufWriter } from '../../base/protobuf.ts';
import { nsPerMs } from '../../limits.ts';
import { type LeaseId, readLease, writeLease } from '../mvcc/revision.ts';

/**
 * The expiry time of every lease on a member that is not the leader. Only the leader tracks when leases
 * expire.
 */
export const forever = Infinity;

export interface Lease {
  readonly id: LeaseId;
  /** The granted TTL in seconds. A renewal resets the remaining time to it. */
  readonly ttl: number;
  /** Seconds left at the last checkpoint, or 0 if there was none since the last renewal. */
  readonly remainingTtl: number;
  /** Expiry in milliseconds on the member's clock, or `forever`. */
  readonly expiryMs: number;
  /** In attachment order. The lessor sorts keys wherever the order is observable. */
  readonly keys: ReadonlySet<ByteString>;
}

/** The lessor's mutable record of a lease. Plain data. */
export interface LeaseState extends Lease {
  remainingTtl: number;
  expiryMs: number;
  /**
   * `checkpointsTaken` counts the checkpoints that this member has proposed for the lease as leader.
   * `checkpointsSettled` counts those known to be applied or lost. While they differ, a checkpoint is in
   * flight and a renewal must go through the log.
   */
  checkpointsTaken: number;
  checkpointsSettled: number;
  /**
   * Whether the lease was loaded from a backend that stores no checkpoints, and has had none since. Other
   * members may still hold an earlier one.
   */
  isCheckpointUnknown: boolean;
  readonly keys: Set<ByteString>;
}

/**
 * The seconds that a new leader gives the lease: the remaining TTL from its last checkpoint if there is one,
 * otherwise the full TTL.
 */
export function secondsToRun(lease: Lease): number {
  return lease.remainingTtl > 0 ? lease.remainingTtl : lease.ttl;
}

/**
 * Converts the member's clock to the whole milliseconds that leases use, because the maximum TTL in
 * nanoseconds exceeds 2^53. Rounding up makes a lease expire up to 1 ms late, never early.
 */
export function expiryClockMs(nowNs: number): number {
  return Math.ceil(nowNs / nsPerMs);
}

/** Whether the lease has expired. The current time is rounded down, so that a lease never expires early. */
export function isExpired(lease: Lease, nowNs: number): boolean {
  return Math.floor(nowNs / nsPerMs) >= lease.expiryMs;
}

/** Orders leases by expiry, then by id. */
export function compareExpiries(a: Lease, b: Lease): number {
  if (a.expiryMs !== b.expiryMs) return a.expiryMs < b.expiryMs ? -1 : 1;
  return compareLeaseIds(a.id, b.id);
}

export function compareLeaseIds(a: LeaseId, b: LeaseId): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/**
 * The minimum lease TTL in seconds: 1.5 election timeouts, rounded up, so that a lease survives a leader
 * change (etcd: minTTL).
 */
export function minimumTtl(electionTicks: number, heartbeatIntervalMs: number): number {
  return Math.ceil((Math.floor((3 * electionTicks) / 2) * heartbeatIntervalMs) / 1000);
}

/** leasepb.Lease: what the `lease` bucket stores. */
interface LeaseRecord {
  readonly id: LeaseId;
  /** The granted TTL in seconds. */
  readonly ttl: number;
  /** The remaining TTL in seconds at the last checkpoint. 0 unless checkpoints are persisted. */
  readonly remainingTtl: number;
}

/** The record's key: the id's 64 bits, big-endian. */
export function leaseKey(id: LeaseId): ByteString {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigInt64(0, id);
  return fromBytes(bytes);
}

export function encodeLease(record: LeaseRecord): Uint8Array {
  const writer = new ProtobufWriter();
  writeLease(writer, 1, record.id);
  writer.varintNonZero(2, record.ttl);
  writer.varintNonZero(3, record.remainingTtl);
  return writer.finish();
}

/** Decodes a stored lease. Throws ProtobufError on invalid input. */
export function decodeLease(bytes: Uint8Array): LeaseRecord {
  const reader = new ProtobufReader(bytes);
  let id: LeaseId = 0n;
  let ttl = 0;
  let remainingTtl = 0;
  while (reader.next()) {
    if (reader.field === 1) id = readLease(reader);
    else if (reader.field === 2) ttl = reader.int();
    else if (reader.field === 3) remainingTtl = reader.int();
    else reader.skip();
  }
  return { id, ttl, remainingTtl };
}
