/**
 * What a member is started with; above all, who it is. Its id and its cluster's come from the first of these that has them:
 *
 *     the log in the data directory, whatever the flags say
 *     the running cluster that the member joins (peers/join.ts)
 *     a hash of the first members' addresses and the cluster's token: each of them comes to the same ids without asking the others
 *
 * etcd's ids have 64 bits, and the numbers of the core 53: `WideIds` says which number stands for which id.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { compareStrings } from '../../base/bytes.ts';
import { type NodeId, nodeId, NodeIdTable } from '../../base/ids.ts';
import { ProtobufError, ProtobufReader, type ProtobufWriter } from '../../base/protobuf.ts';
import { walPreallocationBytes } from '../../limits.ts';
import type { Disk } from '../../ports.ts';
import { walDirectory } from '../../server/boot.ts';
import { type InitialMember, type MemberConfig, memberDefaults } from '../../server/config.ts';
import { parseSegmentName } from '../../storage/wal/record.ts';
import { ConfigError } from './errors.ts';
import type { ServeConfig } from './serve_config.ts';

/** Who a member is that joins a cluster which has added it: what the others say. */
export interface JoinedCluster {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** Everybody, as the others know them. */
  readonly members?: readonly KnownMember[];
}

/** A member as another one tells of it. */
export interface KnownMember {
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
}

/**
 * What the member is started with. Its ids are those of the log it finds; else those that follow from the addresses of the first members;
 * else, for one that joins, those that the others have given out.
 */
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
  // Who joins learns from the log who else is there.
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
    strictReconfiguration,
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

// --- an entry that can't be applied

/**
 * Entries over which this member has ended, and those that it passes over since: `17 skipped`, a line for each. The way past one is
 * remembered, since the log is read again from the last snapshot on at every start.
 */
const unappliedPath = join('member', 'unapplied');
const skippedWord = ' skipped';

function unappliedLines(directory: string): readonly string[] {
  const path = join(directory, unappliedPath);
  return existsSync(path) ? readFileSync(path, 'utf8').split('\n').filter(Boolean) : [];
}

/** The member ends over this entry. Makes `--skip-entry` possible for it, and for no other. */
export function noteUnapplied(directory: string, index: number): void {
  try {
    const skipped = unappliedLines(directory).filter((line) => line.endsWith(skippedWord));
    writeFileSync(join(directory, unappliedPath), [...skipped, `${index}\n`].join('\n'));
  } catch {
    // The disk may be what is wrong; why the member ends must be told all the same.
  }
}

/** What is to be passed over: not an entry that others can apply, by a typing error, only one over which this member ended. */
function skippedEntriesOf({ skippedEntry: asked, dataDirectory }: ServeConfig): ReadonlySet<number> {
  const lines = unappliedLines(dataDirectory);
  const skipped = lines.filter((line) => line.endsWith(skippedWord)).map((line) => Number.parseInt(line, 10));
  if (asked === 0 || skipped.includes(asked)) return new Set(skipped);
  if (!lines.includes(String(asked))) {
    const failing = lines.find((line) => !line.endsWith(skippedWord));
    const found =
      failing === undefined ? 'it has not ended over any' : `the one over which it ended is ${failing}`;
    throw new ConfigError(`--skip-entry=${asked}: this member could apply that entry; ${found}`);
  }
  const noted = [...skipped, asked];
  writeFileSync(
    join(dataDirectory, unappliedPath),
    noted.map((index) => `${index}${skippedWord}\n`).join(''),
  );
  return new Set(noted);
}

function localId(ids: NodeIdTable, foreign: bigint): NodeId {
  return foreign === 0n ? nodeId(0) : ids.local(foreign);
}

/** Whose log lies in a data directory, in all 64 bits. */
interface LogOwner {
  readonly member: bigint;
  readonly cluster: bigint;
}

/** Frames at a file's beginning: the checksum's record, then the metadata's. */
const beginningBytes = 4096;
const lengthBytes = 8;
const metadataType = 1;

/**
 * Reads only the beginnings of the log's files, newest first: the member must know its id before it opens the log, which checks everything.
 * Null if none of them tells: then opening the log says what is wrong with it.
 */
export function readLogOwner(disk: Disk): LogOwner | null {
  const names = disk.list(walDirectory).filter((name) => parseSegmentName(name) !== null);
  for (const name of names.toReversed()) {
    const owner = ownerIn(disk.read(`${walDirectory}/${name}`, 0, beginningBytes));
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
      // The top byte says how much padding follows, which fills up to a multiple of eight.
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

/** The first 64 bits of a SHA-1, as etcd makes its ids. */
function idOf(bytes: Uint8Array | string): bigint {
  return createHash('sha1').update(bytes).digest().readBigUInt64BE(0);
}

/** The id of a member that is there from the cluster's first start on: every member comes to the same. */
export function firstMemberId(peerUrls: readonly string[], clusterToken: string): bigint {
  return idOf(peerUrls.toSorted(compareStrings).join('') + clusterToken);
}

/** The id of a member that is added later: the second makes it another one each time. */
export function addedMemberId(peerUrls: readonly string[], wallNs: bigint): bigint {
  return idOf(peerUrls.toSorted(compareStrings).join('') + (wallNs / 1_000_000_000n).toString());
}

/** The id of a cluster of these first members. */
export function clusterIdOf(members: readonly bigint[]): bigint {
  const bytes = Buffer.alloc(8 * members.length);
  const sorted = members.toSorted((a, b) => (a < b ? -1 : a > b ? 1 : 0));
  for (const [i, id] of sorted.entries()) bytes.writeBigUInt64BE(id, 8 * i);
  return idOf(bytes);
}

/** Ids below stay what they are. */
const keptBelow = 2 ** 52;
const keptBelowBig = BigInt(keptBelow);
/** Of wider ids the top 52 bits count, which come after those that are kept. */
const cutBits = 12n;

/**
 * Ids of 64 bits as numbers below 2^53 that follow from the ids alone: in each process of a cluster the same ones, in the same order.
 * Order reaches the log (the first members) and what clients see, and the number of a member is part of the names of its reads.
 * Two ids that agree in their top 52 bits are told apart by who came first, which is once in as many clusters as nobody will ever have.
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
    let number = nodeId(keptBelow + Number(foreign >> cutBits));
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
