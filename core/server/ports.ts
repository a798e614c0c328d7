/**
 * What a member exchanges with the world: messages, requests and answers, calls to other members, syncs of the disk and timers.
 *
 * Whoever waits for a sync gives it a token, and the completion comes back with the same one. A token is a number, not a callback, so that
 * what is under way stays plain data.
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
import type { AppliedV2 } from '../store/v2/request.ts';

/** `unknown`: the member has not been reached since this one was started. */
export type MemberProgram = 'detcd' | 'etcd' | 'unknown';

/** What travels to and from a member of etcd. */
export interface EtcdTraffic extends Traffic {
  readonly message: Message;
  readonly request: ClientRequest;
  readonly response: ClientResponse;
  readonly watchRequest: WatchRequest;
  readonly watchResponse: WatchResponse;
  readonly peerCall: PeerCall;
  readonly peerAnswer: PeerAnswer;
}

/** What became of a request of the v2 API; `refused`: this member can't tell, or it is in no log. */
export type V2Answer = AppliedV2 | { readonly kind: 'refused'; readonly reason: ErrorResponse };

export interface EtcdNetwork extends Network<EtcdTraffic> {
  /** Answers a request of the v2 API; absent where nobody makes any. */
  respondV2?(request: RequestId, answer: V2Answer): void;
  /** What another member runs, as it said itself when it was reached last. Absent: all run detcd. */
  programOf?(member: NodeId): MemberProgram;
}

export interface EtcdPorts extends Ports<EtcdTraffic> {
  readonly network: EtcdNetwork;
}

/** What members ask each other besides raft's messages: in a real etcd, HTTP calls on the peer address. */
export type PeerCall =
  /** POST /leases: renew a lease; only the leader can. */
  | { readonly kind: 'lease_keep_alive'; readonly ID: LeaseId }
  /** POST /leases/internal */
  | { readonly kind: 'lease_time_to_live'; readonly ID: LeaseId; readonly keys: boolean }
  /** POST /members/promote/<id>: only the leader knows how far a learner is. */
  | { readonly kind: 'member_promote'; readonly ID: MemberId }
  /** GET /version */
  | { readonly kind: 'version' }
  /** GET /members/hashkv */
  | { readonly kind: 'hash_kv'; readonly revision: number };

export type PeerAnswer =
  /** Seconds; 0: there is no such lease. */
  | { readonly kind: 'lease_keep_alive'; readonly ttl: number }
  | {
      readonly kind: 'lease_time_to_live';
      /** Seconds left; -1: there is no such lease. */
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
  /** 410 Gone: the member that asks was removed from the cluster, and may not know it. */
  | { readonly kind: 'removed' }
  /** No answer to anything: a message to this member was lost, as its connection tells. */
  | { readonly kind: 'unreachable'; readonly member: NodeId }
  /** The member asked can't tell: it does not lead, or can't read the revision. */
  | { readonly kind: 'refused' };

/** Who gets a disk completion: the token's remainder by `owners`. */
export const Owner = {
  wal: 0,
  publisher: 1,
  nobody: 2,
  raftLoop: 3,
  snapshot: 4,
  receipt: 5,
  backend: 6,
  answer: 7,
} as const;
export type Owner = (typeof Owner)[keyof typeof Owner];

const owners = 8;

export function ownerOf(token: Token): number {
  return token % owners;
}

/** The log waits for all of its steps, and the publisher does one at a time, so one token each is enough. */
export const walStepToken: Token = Owner.wal;
export const publisherStepToken: Token = Owner.publisher;
/** For what nobody waits for. */
export const nobodyToken: Token = Owner.nobody;

/** Gives out tokens, each once. */
export class Tokens {
  private issued = 0;

  next(owner: Owner): Token {
    this.issued++;
    return this.issued * owners + owner;
  }
}

/** What a timer is for. */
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
} as const;

/** The disk, with a mark for each sync that is under way, which comes back when it is completed. */
export class MarkedSyncs<Mark> implements Disk {
  private readonly disk: Disk;
  private readonly mark: (path: string) => Mark;
  /** Oldest first. */
  private readonly underWay: { readonly token: Token; readonly mark: Mark }[] = [];

  /** `mark`: called at the start of each sync, of a file or of a directory. */
  constructor(disk: Disk, mark: (path: string) => Mark) {
    this.disk = disk;
    this.mark = mark;
  }

  /** The mark of the sync that has just completed; of several with one token, the oldest. Call once for each. */
  completed(token: Token): Mark | undefined {
    const at = this.underWay.findIndex((sync) => sync.token === token);
    return at < 0 ? undefined : this.underWay.splice(at, 1)[0]?.mark;
  }

  sync(path: string, token: Token): void {
    this.underWay.push({ token, mark: this.mark(path) });
    this.disk.sync(path, token);
  }

  syncDirectory(path: string, token: Token): void {
    this.underWay.push({ token, mark: this.mark(path) });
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
