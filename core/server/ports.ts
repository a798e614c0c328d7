/**
 * A member's I/O: Raft messages, client requests and responses, peer calls, disk syncs and timers.
 *
 * The caller of a sync passes a token, and the completion carries the same token. Tokens are numbers rather
 * than callbacks, so that in-flight operations stay plain data.
 */
import type { MemberId, MemberPromoteResponse } from '../api/cluster.ts';
import type { ErrorResponse } from '../api/errors.ts';
import type { ClientRequest, ClientResponse } from '../api/rpcs.ts';
import type { WatchRequest, WatchResponse } from '../api/watch.ts';
import type { ByteString } from '../base/bytes.ts';
import type { NodeId, RequestId } from '../base/ids.ts';
import type { BytesOnDemand, Disk, Network, Ports, Token, Traffic } from '../ports.ts';
import type { Message } from '../raft/message.ts';
import type { LeaseId } from '../store/mvcc/revision.ts';
import type { V2ApplyResult } from '../store/v2/request.ts';

/**
 * Whether a member runs detcd or a real etcd. `unknown` means that this member has not reached that peer
 * since it started.
 */
export type MemberProgram = 'detcd' | 'etcd' | 'unknown';

/** The types that an etcd member sends and receives. */
export interface EtcdTraffic extends Traffic {
  readonly message: Message;
  readonly request: ClientRequest;
  readonly response: ClientResponse;
  readonly watchRequest: WatchRequest;
  readonly watchResponse: WatchResponse;
  readonly peerRequest: PeerCall;
  readonly peerResponse: PeerResponse;
}

/** The result of a v2 request. `refused` means that it was not proposed or that its outcome is unknown. */
export type V2Result = V2ApplyResult | { readonly kind: 'refused'; readonly reason: ErrorResponse };

export interface EtcdNetwork extends Network<EtcdTraffic> {
  /** Responds to a v2 request. Absent if the v2 API is not served. */
  respondV2?(request: RequestId, result: V2Result): void;
  /** The implementation that a peer reported at the last contact. If absent, all members run detcd. */
  programOf?(member: NodeId): MemberProgram;
  /** How long the connection to a peer has been open, or -1 if it is closed. */
  connectionAgeNs?(member: NodeId): number;
}

export interface EtcdPorts extends Ports<EtcdTraffic> {
  readonly network: EtcdNetwork;
}

/** Calls between members other than Raft messages. In etcd these are HTTP requests to the peer URL. */
export type PeerCall =
  /** POST /leases: renews a lease on the leader. */
  | { readonly kind: 'lease_keep_alive'; readonly ID: LeaseId }
  /** POST /leases/internal: reads a lease's remaining TTL from the leader. */
  | { readonly kind: 'lease_time_to_live'; readonly ID: LeaseId; readonly keys: boolean }
  /** POST /members/promote/<id>: only the leader knows a learner's progress. */
  | { readonly kind: 'member_promote'; readonly ID: MemberId }
  /** GET /version: reads the peer's server and cluster versions. */
  | { readonly kind: 'version' }
  /** GET /members/hashkv: hashes the peer's store at a revision, for the corruption check. */
  | { readonly kind: 'hash_kv'; readonly revision: number };

export type PeerResponse =
  /** `ttl` is in seconds, and 0 if the lease does not exist. */
  | { readonly kind: 'lease_keep_alive'; readonly ttl: number }
  | {
      readonly kind: 'lease_time_to_live';
      /** Remaining seconds, or -1 if the lease does not exist. */
      readonly ttl: number;
      readonly grantedTtl: number;
      readonly keys: readonly ByteString[];
    }
  | { readonly kind: 'member_promote'; readonly result: MemberPromoteResponse | ErrorResponse }
  | { readonly kind: 'version'; readonly server: string; readonly cluster: string }
  | {
      readonly kind: 'hash_kv';
      readonly revision: number;
      readonly compactRevision: number;
      readonly hash: number;
    }
  /** 410 Gone: the calling member was removed from the cluster and may not know that yet. */
  | { readonly kind: 'removed' }
  /** Not a response to a call: the transport reports that a message to `member` was lost. */
  | { readonly kind: 'unreachable'; readonly member: NodeId }
  /** The peer cannot serve the call: it is not the leader, or cannot read the revision. */
  | { readonly kind: 'refused' };

/** The component that receives a disk completion, encoded as `token % owners`. */
export const Owner = {
  wal: 0,
  publisher: 1,
  none: 2,
  raftLoop: 3,
  snapshot: 4,
  receipt: 5,
  backend: 6,
  maintenance: 7,
} as const;
export type Owner = (typeof Owner)[keyof typeof Owner];

const owners = 8;

export function ownerOf(token: Token): number {
  return token % owners;
}

/**
 * Fixed tokens for the internal syncs of the WAL and of `Publisher`, which writes snapshot files atomically.
 * One token each is enough: the WAL waits for all of its syncs, and the publisher runs one sync at a time.
 */
export const walStepToken: Token = Owner.wal;
export const publisherStepToken: Token = Owner.publisher;
/** Token for syncs whose completion is ignored. */
export const ignoredToken: Token = Owner.none;

/** Issues unique tokens for disk syncs. Each token encodes the component that receives the completion. */
export class Tokens {
  private issued = 0;

  next(owner: Owner): Token {
    this.issued++;
    return this.issued * owners + owner;
  }
}

/**
 * The tokens that identify a member's timers. `Member.onTimer` receives the token of the timer that fired.
 */
export const Timer = {
  tick: 0,
  commit: 1,
  compaction: 2,
  watchSync: 3,
  watchVictims: 4,
  leases: 5,
  versions: 6,
  autoCompaction: 7,
  corruption: 8,
  v2Sync: 9,
  transfer: 10,
} as const;

/**
 * A disk wrapper that remembers a caller-defined value (the mark), such as a path or start time, for each
 * sync in flight. `completed` returns it.
 */
export class MarkedSyncs<Mark> implements Disk {
  private readonly disk: Disk;
  private readonly mark: (path: string) => Mark;
  /** The syncs in flight, oldest first. */
  private readonly inFlight: { readonly token: Token; readonly mark: Mark }[] = [];

  /** `mark` is called at the start of each file or directory sync. */
  constructor(disk: Disk, mark: (path: string) => Mark) {
    this.disk = disk;
    this.mark = mark;
  }

  /** Removes and returns the mark of the oldest sync with this token. Call it once per completion. */
  completed(token: Token): Mark | undefined {
    const at = this.inFlight.findIndex((sync) => sync.token === token);
    return at < 0 ? undefined : this.inFlight.splice(at, 1)[0]?.mark;
  }

  sync(path: string, token: Token): void {
    this.inFlight.push({ token, mark: this.mark(path) });
    this.disk.sync(path, token);
  }

  syncDirectory(path: string, token: Token): void {
    this.inFlight.push({ token, mark: this.mark(path) });
    this.disk.syncDirectory(path, token);
  }

  write(path: string, offsetBytes: number, written: Uint8Array | BytesOnDemand): void {
    this.disk.write(path, offsetBytes, written);
  }

  truncate(path: string, sizeBytes: number): void {
    this.disk.truncate(path, sizeBytes);
  }

  rename(from: string, to: string): void {
    this.disk.rename(from, to);
  }

  remove(path: string): void {
    this.disk.remove(path);
  }

  makeDirectory(path: string): void {
    this.disk.makeDirectory(path);
  }

  read(path: string, offsetBytes: number, lengthBytes: number): Uint8Array {
    return this.disk.read(path, offsetBytes, lengthBytes);
  }

  sizeBytes(path: string): number {
    return this.disk.sizeBytes(path);
  }

  list(path: string): readonly string[] {
    return this.disk.list(path);
  }
}
