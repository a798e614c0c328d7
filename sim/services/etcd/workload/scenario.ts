/**
 * The types of etcd scenarios: member settings, the workload's client, and the facts that coverage goals can
 * use.
 */
import type { TextClient } from './text_client.ts';
import type { AutoCompaction, MemberLimits } from '../../../../core/limits.ts';
import type { V2Operation, V2Request } from '../checkers/v2/operation.ts';
import type { RandomStream } from '../../../world/random.ts';
import type { Script } from '../../../world/script.ts';
import type { V2WatchRequest, V2WatchStart } from './v2.ts';

/**
 * The member settings that a scenario can choose, including all limits in core/limits.ts. An omitted setting
 * has etcd's default.
 */
export interface MemberSettings extends Partial<MemberLimits> {
  /**
   * The time from a restart until the new process reads its disk (default 20). Raise it for a slow container
   * or a large database. Upstream etcd does not take it.
   */
  readonly startMs?: number;
  /**
   * The time that a process takes to exit once it has stopped serving after SIGTERM. By default it is 1000
   * while another member runs, because etcd then waits for the peers' connections, and otherwise 0. Upstream
   * etcd takes its own time.
   */
  readonly exitMs?: number;
  /** Whether members run a pre-vote before they campaign. */
  readonly preVote?: boolean;
  /**
   * The shortest election timeout, in heartbeat intervals of 100 ms (default 10, at least 5). The checks'
   * deadlines scale with it.
   */
  readonly electionTicks?: number;
  /**
   * Set only by `--heartbeat-interval`.
   * @internal
   */
  readonly heartbeatIntervalMs?: number;
  /** Whether membership changes that could cost the quorum are rejected. */
  readonly strictReconfiguration?: boolean;
  /**
   * Set only by `--max-learners`.
   * @internal
   */
  readonly learnersMax?: number;
  /** The database size in bytes above which writes are rejected. */
  readonly quotaBytes?: number;
  /** Whether the remaining TTL of long leases is checkpointed in the log. */
  readonly leaseCheckpoints?: boolean;
  /** The checkpoint interval, if `leaseCheckpoints` is on. */
  readonly leaseCheckpointMs?: number;
  /** Whether lease checkpoints survive a restart. */
  readonly persistLeaseCheckpoints?: boolean;
  /** The interval at which the leader compares the members' hashes. */
  readonly corruptCheckMs?: number;
  /** The leader's automatic compaction policy. */
  readonly autoCompaction?: AutoCompaction;
}

/** Counts of what happened in a run, for coverage goals. */
export interface RunFacts {
  /** Terms with at least one candidate. */
  readonly candidateTerms: number;
  /** Terms with two or more candidates. */
  readonly contestedTerms: number;
  /** Terms with a candidate but no leader. */
  readonly leaderlessTerms: number;
  /** Terms in which a leader was elected. */
  readonly leaderTerms: number;
  /** Power losses of members. */
  readonly crashes: number;
  /** Unsynced disk sectors that power losses discarded. */
  readonly droppedSectors: number;
  /** Files that a power loss left with only some of their unsynced writes. */
  readonly tornFiles: number;
  /** Bytes that WAL repairs truncated. */
  readonly repairedBytes: number;
  /** Messages between members that the network lost. */
  readonly lostMessages: number;
  /** Messages that a full link queue dropped. */
  readonly queueFullDrops: number;
  /** Frames that were rejected as corrupt. */
  readonly corruptFrames: number;
  /** Messages lost because their connection was reset after a corrupt frame. */
  readonly resetDrops: number;
  /** Processes that exited after SIGTERM. */
  readonly gracefulStops: number;
  /** Client operations with an unknown outcome. */
  readonly unknownOperations: number;
  /** Times that a leader stepped down. */
  readonly stepDowns: number;
  /** Log entries that were overwritten by conflicting ones. */
  readonly truncatedEntries: number;
  /** Snapshots that members saved. */
  readonly snapshotsSaved: number;
  /** Snapshots that members installed from a leader. */
  readonly snapshotsInstalled: number;
  /** Member starts that replaced the backend with the database of a snapshot received before the restart. */
  readonly snapshotsFoundAtBoot: number;
  /** Watches resumed on a new stream. */
  readonly watchesResumed: number;
  /** Fuzzed requests (from the `hostile` fault) that succeeded. */
  readonly hostileDone: number;
  /** Fuzzed requests (from the `hostile` fault) that the cluster rejected. */
  readonly hostileRefused: number;
}

/** The script that each etcd client runs during the fault phase. */
export type Workload = (client: WorkloadClient) => Script;

/** The result of a client's call. */
export type CallResult<Value> =
  | { readonly status: 'ok'; readonly value: Value; readonly revision: number }
  /** The call certainly had no effect. */
  | { readonly status: 'fail'; readonly message: string }
  /** The call may have taken effect, or may still do so. */
  | { readonly status: 'unknown'; readonly message: string };

/**
 * The client that workload scripts use: `const got = yield* client.get('a')`. Keys and values are strings.
 */
export interface WorkloadClient {
  /** The client's number, from 1. */
  readonly number: number;
  /** The initial cluster size, for calls that target a specific member. */
  readonly members: number;
  /**
   * The time for one attempt to elect a leader and commit (`Timing.roundMs`).
   * @internal
   */
  readonly roundMs: number;
  /**
   * Declares that the script generates its requests at random. See `OperationDetails.origin`.
   * @internal
   */
  markAsGenerating?(): void;
  /** The client's own random stream. */
  readonly random: RandomStream;
  /** The full etcd API. */
  readonly etcd: TextClient;
  /**
   * Whether the workload should end. The script then has the scenario's `windDownMs` to finish.
   */
  readonly over: boolean;
  /**
   * Returns `over`, for a ready-made workload that needs no time to finish.
   * @internal
   */
  isWindingDown(): boolean;
  /**
   * Runs one v2 API operation on a member, as a program on that member's machine would. It is recorded for
   * the v2 checker.
   */
  v2(member: number, request: V2Request): Script<V2Operation['outcome']>;
  /**
   * Starts a v2 watch on a member. It takes no simulated time, so a script that retries must sleep in
   * between.
   */
  v2Watch(member: number, request: V2WatchRequest): V2WatchStart;
  /** Logs a line with an object of plain data as its fields. Properties read it with `logs(topic)`. */
  log(topic: string, fields?: object): void;
  /** Waits for `ms` milliseconds of virtual time. Call it with `yield*`. */
  sleep(ms: number): Script;
  /** Reads a key. The result's `value` is null if the key does not exist. */
  get(key: string): Script<CallResult<string | null>>;
  /** Writes a string value to a key. */
  put(key: string, value: string): Script<CallResult<null>>;
  /** Deletes a key. The result's `value` is true if the key existed. */
  delete(key: string): Script<CallResult<boolean>>;
  /**
   * Atomically writes `value` if the key's current value is `expected`. A null `expected` means that the key
   * must not exist. The result's `value` is true if the write happened.
   */
  compareAndSwap(key: string, expected: string | null, value: string): Script<CallResult<boolean>>;
}
