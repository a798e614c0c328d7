import { AssertionError } from './assert.ts';
import type { ProtobufReader, ProtobufWriter } from './protobuf.ts';

/**
 * Branded id types. A NodeId is a number at run time and a distinct type at compile time. Terms, log indexes
 * and revisions stay plain numbers, because the code does arithmetic on them.
 */
declare const brand: unique symbol;
type Branded<Base, Name extends string> = Base & { readonly [brand]: Name };

/**
 * A brand for numbers that come out of typed arrays and arithmetic, where each use would need a cast. It
 * accepts a plain number, but none with another brand.
 */
export type LooselyBranded<Base, Name extends string> = Base & { readonly [brand]?: Name };

/** A Raft node id, below 2^53. 0 means "none". `NodeIdTable` maps etcd's 64-bit ids into this range. */
export type NodeId = Branded<number, 'NodeId'>;

/** Matches a response to its request. Unique within a client connection. */
export type RequestId = Branded<number, 'RequestId'>;

/** Raft's placeholder for "no node" (raft.None in etcd). */
export const noNode = 0 as NodeId;

export function nodeId(value: number): NodeId {
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new RangeError(`node id: expected an integer from 0 to 2^53 - 1, got ${value}`);
  }
  return value as NodeId;
}

export function requestId(value: number): RequestId {
  return value as RequestId;
}

// --- 64-bit ids

/** The largest number that a saved trace can hold. */
const localMax = 2 ** 51;
/**
 * Ids below this map to themselves. Higher ones could collide with the local ids allocated downward from
 * `localMax`.
 */
const keptBelow = 2 ** 50;
const keptBelowBig = BigInt(keptBelow);

/**
 * Maps 64-bit node ids on disk and on the wire ("foreign") to numbers below 2^53 ("local") and back.
 *
 * Ids below 2^50 map to themselves. etcd derives its ids from a hash, so most are larger, and each gets the
 * highest unused local id. Local ids are valid only for one table: a member must use a single table for all
 * reads and writes, and a local id must never leave the process.
 */
export class NodeIdTable {
  private readonly locals = new Map<bigint, NodeId>();
  private readonly foreigns = new Map<NodeId, bigint>();

  /** `bindings` assigns fixed local ids to foreign ids, such as 1, 2 and 3 in a simulation. */
  constructor(bindings: readonly (readonly [local: NodeId, foreign: bigint])[] = []) {
    for (const [local, foreign] of bindings) {
      if (BigInt(local) === foreign) continue;
      this.locals.set(foreign, local);
      this.foreigns.set(local, foreign);
    }
  }

  /**
   * Looks up the local id without allocating one, which is safe for untrusted input. Returns null if there is
   * none.
   */
  find(foreign: bigint): NodeId | null {
    const known = this.locals.get(foreign);
    if (known !== undefined) return known;
    // A small id cannot map to itself if that number is already bound to another foreign id.
    const isFree = foreign < keptBelowBig && !this.foreigns.has(Number(foreign) as NodeId);
    return isFree ? nodeId(Number(foreign)) : null;
  }

  /** Returns the local id, allocating one if necessary. */
  local(foreign: bigint): NodeId {
    const known = this.find(foreign);
    if (known !== null) return known;
    const made = nodeId(localMax - this.locals.size);
    this.locals.set(foreign, made);
    this.foreigns.set(made, foreign);
    return made;
  }

  /** Returns the 64-bit id. Inverse of `local`. */
  foreign(local: NodeId): bigint {
    const known = this.foreigns.get(local);
    if (known === undefined && local < keptBelow) return BigInt(local);
    if (known === undefined) throw new AssertionError(`the 64-bit id of node ${local} is missing`);
    return known;
  }

  /** Returns the ids that do not map to themselves, in insertion order. */
  entries(): readonly { readonly local: NodeId; readonly foreign: bigint }[] {
    return [...this.foreigns].map(([local, foreign]) => ({ local, foreign }));
  }

  /** Writes the id as a field of type uint64. */
  write(writer: ProtobufWriter, field: number, id: NodeId): void {
    if (id < keptBelow && !this.foreigns.has(id)) writer.varint(field, id);
    else writer.uint64(field, this.foreign(id));
  }

  read(reader: ProtobufReader): NodeId {
    return this.local(reader.uint64());
  }
}
