/**
 * Builds a member's startup configuration. The member id and cluster id come from the first available source:
 *
 * 1. The WAL in the data directory, regardless of the flags.
 * 2. The running cluster that the member joins (peers/join.ts).
 * 3. A hash of the initial peer URLs and the cluster token, which every member can compute by itself.
 *
 * etcd's ids have 64 bits, but the core's `NodeId` has only 53. `WideIds` maps between the two.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { compareStrings } from '../../base/bytes.ts';
import { type NodeId, nodeId, NodeIdTable } from '../../base/ids.ts';
import { ProtobufError, ProtobufReader, type ProtobufWriter } from '../../base/protobuf.ts';
import { requestTimeoutMsOf, walPreallocationBytes } from '../../limits.ts';
import type { Disk } from '../../ports.ts';
import { walDirectory } from '../../server/boot.ts';
import { type InitialMember, type MemberConfig, memberDefaults } from '../../server/config.ts';
import { parseSegmentName } from '../../storage/wal/record.ts';
import { ConfigError } from '../../server/flag_values.ts';
import type { ServeConfig } from './serve_config.ts';

/** The ids that a running cluster reports to a joining member. */
export interface JoinedCluster {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** All members, as reported by the running cluster. */
  readonly members?: readonly KnownMember[];
}

/** A member, as reported by a peer. */
export interface KnownMember {
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
}

/** Builds the member's configuration. `joined` is null unless the member is joining a running cluster. */
export function memberConfigOf(config: ServeConfig, disk: Disk, joined: JoinedCluster | null): MemberConfig {
  const ids = new WideIds();
  const found = readLogOwner(disk);
  const first = config.initialCluster.map(({ name, peerUrls }) => ({
    name,
    peerUrls: peerUrls.toSorted(compareStrings),
    foreign: firstMemberId(peerUrls, config.clusterToken),
  }));
  const own = first.find(({ name }) => name === config.name)?.foreign ?? 0n;
  const memberId = found?.member ?? joined?.memberId ?? own;
  const clusterId = found?.cluster ?? joined?.clusterId ?? clusterIdOf(first.map(({ foreign }) => foreign));
  // A joining member learns about its peers from the Raft log.
  const known = config.joinsExisting
    ? first.filter(({ foreign }) => foreign === own).map((member) => ({ ...member, foreign: memberId }))
    : first;
  const initialMembers = known.map(({ name, peerUrls, foreign }): InitialMember => ({
    id: localId(ids, foreign),
    name,
    peerUrls,
  }));
  const { name, advertiseClientUrls: clientUrls, quotaBytes, autoCompaction, snapshotCount } = config;
  const { heartbeatIntervalMs, electionTicks, strictReconfiguration, forceNewCluster } = config;
  const { leaseCheckpoints, corruptCheckMs, compactionBatchLimit, joinsExisting: joins } = config;
  return {
    ...memberDefaults,
    walPreallocationBytes,
    heartbeatIntervalMs,
    electionTicks,
    requestTimeoutMs: requestTimeoutMsOf(electionTicks * heartbeatIntervalMs),
    strictReconfiguration,
    learnersMax: config.learnersMax,
    watchProgressIntervalMs: config.watchProgressIntervalMs,
    forceNewCluster,
    skippedEntries: skippedEntriesOf(config),
    joins,
    leaseCheckpoints,
    corruptCheckMs,
    compactionBatchLimit,
    quotaBytes,
    autoCompaction,
    snapshotCount,
    catchUpEntries: Math.min(memberDefaults.catchUpEntries, snapshotCount),
    id: localId(ids, memberId),
    name,
    clientUrls,
    clusterId,
    initialMembers,
    newMemberId: addedMemberId,
    ids,
  };
}

// --- Skipping entries that fail to apply

/**
 * A file that lists the log entries that this member skips (a line such as `17 skipped`) and the entry that
 * last crashed it, if any (`18`). Skips must persist, because every restart replays the log from the last
 * snapshot.
 */
const unappliedPath = join('member', 'unapplied');
const skippedSuffix = ' skipped';

function unappliedLines(directory: string): readonly string[] {
  const path = join(directory, unappliedPath);
  return existsSync(path) ? readFileSync(path, 'utf8').split('\n').filter(Boolean) : [];
}

/** Records that applying this entry crashed the member. `--skip-entry` accepts only the recorded index. */
export function recordApplyFailure(directory: string, index: number): void {
  try {
    const skipped = unappliedLines(directory).filter((line) => line.endsWith(skippedSuffix));
    writeFileSync(join(directory, unappliedPath), [...skipped, `${index}\n`].join('\n'));
  } catch {
    // Ignore the write error, so that the caller can still report the original failure. A bad disk may have
    // caused both.
  }
}

/**
 * Returns the indexes of the log entries to skip: those skipped before, plus the one given to `--skip-entry`,
 * which it records on disk. Only the entry that crashed this member may be added, so that a typo cannot make
 * the member diverge from its peers. Throws ConfigError for any other index.
 */
function skippedEntriesOf({ skippedEntry: requested, dataDirectory }: ServeConfig): ReadonlySet<number> {
  const lines = unappliedLines(dataDirectory);
  const skipped = lines
    .filter((line) => line.endsWith(skippedSuffix))
    .map((line) => Number.parseInt(line, 10));
  if (requested === 0 || skipped.includes(requested)) return new Set(skipped);
  if (!lines.includes(String(requested))) {
    const failing = lines.find((line) => !line.endsWith(skippedSuffix));
    const found = failing === undefined ? 'no entry has failed' : `the entry that failed is ${failing}`;
    throw new ConfigError(
      `--skip-entry=${requested}: that entry did not fail to apply on this member; ${found}`,
    );
  }
  const allSkipped = [...skipped, requested];
  writeFileSync(
    join(dataDirectory, unappliedPath),
    allSkipped.map((index) => `${index}${skippedSuffix}\n`).join(''),
  );
  return new Set(allSkipped);
}

function localId(ids: NodeIdTable, foreign: bigint): NodeId {
  return foreign === 0n ? nodeId(0) : ids.local(foreign);
}

/** The 64-bit member and cluster ids stored in a WAL. */
interface LogOwner {
  readonly member: bigint;
  readonly cluster: bigint;
}

/** Enough for the first two records of a WAL segment: the CRC record and the metadata record. */
const segmentHeaderBytes = 4096;
const lengthBytes = 8;
const metadataType = 1;

/**
 * Reads the member id and cluster id from the WAL segment headers, newest segment first. The member needs its
 * id before it can open the WAL. Returns null if there is no WAL or no header is readable. A corrupt WAL is
 * reported later, when it is opened.
 */
export function readLogOwner(disk: Disk): LogOwner | null {
  const names = disk.list(walDirectory).filter((name) => parseSegmentName(name) !== null);
  for (const name of names.toReversed()) {
    const owner = ownerIn(disk.read(`${walDirectory}/${name}`, 0, segmentHeaderBytes));
    if (owner !== null) return owner;
  }
  return null;
}

function ownerIn(bytes: Uint8Array): LogOwner | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let at = 0;
  try {
    while (at + lengthBytes <= bytes.length) {
      const length = view.getUint32(at, true);
      // The 8-byte length field has the record's length in its low bytes. Its top byte, ignored here, encodes
      // the padding that aligns the record to 8 bytes.
      const end = at + lengthBytes + length;
      if (length === 0 || end > bytes.length) return null;
      const data = metadataOf(new ProtobufReader(bytes, at + lengthBytes, end));
      if (data !== null) return readOwner(data);
      at = end + ((lengthBytes - (length % lengthBytes)) % lengthBytes);
    }
  } catch (error) {
    if (!(error instanceof ProtobufError)) throw error;
  }
  return null;
}

function metadataOf(record: ProtobufReader): ProtobufReader | null {
  let type = 0;
  let data: ProtobufReader | null = null;
  while (record.next()) {
    if (record.field === 1) type = record.uint();
    else if (record.field === 3) data = record.message();
    else record.skip();
  }
  return type === metadataType ? data : null;
}

function readOwner(reader: ProtobufReader): LogOwner {
  let member = 0n;
  let cluster = 0n;
  while (reader.next()) {
    if (reader.field === 1) member = reader.uint64();
    else if (reader.field === 2) cluster = reader.uint64();
    else reader.skip();
  }
  return { member, cluster };
}

/** Derives an id as etcd does: the first 64 bits of the SHA-1 hash. */
function idOf(bytes: Uint8Array | string): bigint {
  return createHash('sha1').update(bytes).digest().readBigUInt64BE(0);
}

/** Returns the id of an initial member. Every member computes the same value. */
export function firstMemberId(peerUrls: readonly string[], clusterToken: string): bigint {
  return idOf(peerUrls.toSorted(compareStrings).join('') + clusterToken);
}

/** Returns the id of a member added at run time. The timestamp, in seconds, gives a re-added URL a new id. */
export function addedMemberId(peerUrls: readonly string[], wallNs: bigint): bigint {
  return idOf(peerUrls.toSorted(compareStrings).join('') + (wallNs / 1_000_000_000n).toString());
}

/** Derives the cluster id from the ids of the initial members. */
export function clusterIdOf(members: readonly bigint[]): bigint {
  const bytes = Buffer.alloc(8 * members.length);
  const sorted = members.toSorted((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  for (const [i, id] of sorted.entries()) bytes.writeBigUInt64BE(id, 8 * i);
  return idOf(bytes);
}

/** Ids below this value map to themselves. */
const keptBelow = 2 ** 52;
const keptBelowBig = BigInt(keptBelow);
/**
 * An id at or above `keptBelow` is mapped by dropping this many low bits and adding the remaining 52 bits to
 * `keptBelow`.
 */
const droppedBits = 12n;

/**
 * Maps etcd's 64-bit member ids to numbers below 2^53. The mapping preserves order and is the same in every
 * process. That matters because member order affects the log and client responses, and ReadIndex requests
 * carry the sender's number.
 *
 * The exception is two large ids with the same top 52 bits, which get numbers in the order in which they are
 * seen. Such a collision is negligibly rare.
 */
export class WideIds extends NodeIdTable {
  private readonly numbers = new Map<bigint, NodeId>();
  private readonly wide = new Map<NodeId, bigint>();

  override find(foreign: bigint): NodeId | null {
    return foreign < keptBelowBig ? nodeId(Number(foreign)) : (this.numbers.get(foreign) ?? null);
  }

  override local(foreign: bigint): NodeId {
    const known = this.find(foreign);
    if (known !== null) return known;
    let number = nodeId(keptBelow + Number(foreign >> droppedBits));
    while (this.wide.has(number)) number = nodeId(number - 1);
    this.numbers.set(foreign, number);
    this.wide.set(number, foreign);
    return number;
  }

  override foreign(local: NodeId): bigint {
    return local < keptBelow ? BigInt(local) : (this.wide.get(local) ?? super.foreign(local));
  }

  override entries(): readonly { readonly local: NodeId; readonly foreign: bigint }[] {
    return [...this.wide].map(([local, foreign]) => ({ local, foreign }));
  }

  override write(writer: ProtobufWriter, field: number, id: NodeId): void {
    if (id < keptBelow) writer.varint(field, id);
    else writer.uint64(field, this.foreign(id));
  }

  override read(reader: ProtobufReader): NodeId {
    return this.local(reader.uint64());
  }
}
