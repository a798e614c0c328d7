import { AssertionError } from './assert.ts';
import type { ProtobufReader, ProtobufWriter } from './protobuf.ts';

/**
 * Ids that must not be mixed up are branded: a NodeId is a number at run time and a type of its own at compile time.
 * Terms, log indexes and revisions stay plain numbers, because they are calculated with.
 */
declare const brand: unique symbol;
type Branded<Base, Name extends string> = Base & { readonly [brand]: Name };

/** A raft member. 0 is raft's "none". Below 2^53; 64-bit ids of foreign clusters are mapped at the wire. */
export type NodeId = Branded<number, 'NodeId'>;

/** One request and its answer, unique within a client connection's lifetime. */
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

// --- ids of 64 bits

const localMax = Number.MAX_SAFE_INTEGER;
/** Ids below stay what they are: what is near the top could collide with numbers given out. */
const keptBelow = 2 ** 52;
const keptBelowBig = BigInt(keptBelow);

/**
 * Node ids on disk have 64 bits, here they are numbers below 2^53. Ids below 2^52 stay what they are. An etcd's ids (parts of a
 * hash) are mostly above: each gets the highest number that is still free, and is written back as what it was. The numbers last
 * as long as the table, so one table must serve all that a member reads and writes, and no number of it may leave the process.
 */
export class NodeIdTable {
  private readonly locals = new Map<bigint, NodeId>();
  private readonly foreigns = new Map<NodeId, bigint>();

  /**
   * `bindings`: what these foreign ids shall be called here, such as 1, 2, 3 in a simulation.
   */
  constructor(bindings: readonly (readonly [local: NodeId, foreign: bigint])[] = []) {
    for (const [local, foreign] of bindings) {
      if (BigInt(local) === foreign) continue;
      this.locals.set(foreign, local);
      this.foreigns.set(local, foreign);
    }
  }

  /** The id for use in raft; null if it would have to be remembered. What strangers name is only looked up. */
  find(foreign: bigint): NodeId | null {
    const known = this.locals.get(foreign);
    if (known !== undefined) return known;
    // A number that was bound to another id is given out like one that is too large.
    const isFree = foreign < keptBelowBig && !this.foreigns.has(Number(foreign) as NodeId);
    return isFree ? nodeId(Number(foreign)) : null;
  }

  /** The id for use in raft, remembered from now on. */
  local(foreign: bigint): NodeId {
    const known = this.find(foreign);
    if (known !== null) return known;
    const made = nodeId(localMax - this.locals.size);
    this.locals.set(foreign, made);
    this.foreigns.set(made, foreign);
    return made;
  }

  /** The id as it stands on disk: what `local` was given. */
  foreign(local: NodeId): bigint {
    const known = this.foreigns.get(local);
    if (known === undefined && local < keptBelow) return BigInt(local);
    if (known === undefined) throw new AssertionError(`the 64-bit id of node ${local} is missing`);
    return known;
  }

  /** The ids that did not stay what they were, in the order in which they were met. */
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
