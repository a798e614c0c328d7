/** Scenarios of etcd: what they may set, what their clients' scripts are given, and by which facts their goals go. */
import type { EtcdClient } from '../../../core/client/api.ts';
import type { AutoCompaction, MemberLimits } from '../../../core/limits.ts';
import type { V2Operation, V2Request } from './checkers/v2/operation.ts';
import type { RandomStream } from '../../world/random.ts';
import type { Script } from '../../world/script.ts';
import type { V2WatchRequest, V2WatchStart } from './v2.ts';

/** What of a member's configuration a scenario may choose, all of its bounds among it (core/limits.ts); the rest is etcd's default. */
export interface MemberSettings extends Partial<MemberLimits> {
  /** False: members stand for election without asking first whether they could win. */
  readonly preVote?: boolean;
  /** False: the membership may be changed at any time, also where that could cost the quorum. */
  readonly strictReconfiguration?: boolean;
  /** Database size in bytes above which writes are refused. */
  readonly quotaBytes?: number;
  /** Long leases' time left is written into the log. */
  readonly leaseCheckpoints?: boolean;
  /** How often, with `leaseCheckpoints`. */
  readonly leaseCheckpointMs?: number;
  /** What they say survives a restart. */
  readonly persistLeaseCheckpoints?: boolean;
  /** The leader compares the members' data this often. */
  readonly corruptCheckMs?: number;
  /** The leader compacts by itself. */
  readonly autoCompaction?: AutoCompaction;
}

/** What happened in a run, for goals. */
export interface RunFacts {
  /** Terms in which somebody stood for election. */
  readonly candidateTerms: number;
  /** Terms in which two or more stood. */
  readonly contestedTerms: number;
  /** Terms in which somebody stood and nobody won. */
  readonly leaderlessTerms: number;
  readonly leaderTerms: number;
  readonly crashes: number;
  readonly droppedSectors: number;
  readonly tornFiles: number;
  /** Bytes that WAL repairs cut off. */
  readonly repairedBytes: number;
  readonly lostMessages: number;
  /** What narrow links had no room for; what arrived with a flipped bit, and was refused; what was lost with the connection then. */
  readonly queueFullDrops: number;
  readonly corruptFrames: number;
  readonly resetDrops: number;
  /** Processes that ended as they were asked to. */
  readonly gracefulStops: number;
  readonly unknownOperations: number;
  readonly stepDowns: number;
  readonly truncatedEntries: number;
  /** Snapshots that members took of themselves, and those that replaced a member's state. */
  readonly snapshotsSaved: number;
  readonly snapshotsInstalled: number;
  /** Starts at which a received snapshot's backend took the place of an older one. */
  readonly snapshotsFoundAtBoot: number;
  /** Times that a watch went on on another stream. */
  readonly watchesResumed: number;
  /** Hostile requests that members did, and that they refused. */
  readonly hostileDone: number;
  readonly hostileRefused: number;
}

export type Workload = (client: WorkloadClient) => Script;

/** What a client's call came to, as the script sees it. */
export type CallResult<Value> =
  | { readonly status: 'ok'; readonly value: Value; readonly revision: number }
  /** Certainly without effect. */
  | { readonly status: 'fail'; readonly message: string }
  /** May have happened, may still happen. */
  | { readonly status: 'unknown'; readonly message: string };

/** A client as workload scripts use it: `const got = yield* client.get('a')`. Keys and values are text. */
export interface WorkloadClient {
  /** From 1. */
  readonly number: number;
  /** How many members the run began with, for calls of one of them. */
  readonly members: number;
  readonly random: RandomStream;
  /** All of etcd's API; keys and values are byte strings. */
  readonly etcd: EtcdClient;
  /** The load has ended, and the script is to come to its own end (only with `windDownMs`). */
  readonly over: boolean;
  /** One operation on etcd's v2 API, asked of this member by a program beside it. It is noted: `judgeV2` reads that. */
  v2(member: number, request: V2Request): Script<V2Operation['outcome']>;
  /** Begins to wait there for changes. Takes no time: a script that asks again and again sleeps between. */
  v2Watch(member: number, request: V2WatchRequest): V2WatchStart;
  /** Writes down what the scenario's own checks are to know. `data` is plain. */
  note(topic: string, data: unknown): void;
  sleep(ms: number): Script;
  /** Null when the key is absent. */
  get(key: string): Script<CallResult<string | null>>;
  put(key: string, value: string): Script<CallResult<null>>;
  /** Returns whether there was something to delete. */
  delete(key: string): Script<CallResult<boolean>>;
  /** Writes `value` if the key's value is `expected` (null: if it is absent), in one txn. Returns whether it did. */
  compareAndSwap(key: string, expected: string | null, value: string): Script<CallResult<boolean>>;
}
