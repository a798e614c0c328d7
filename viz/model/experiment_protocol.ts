/**
 * The settings and outcomes of the lessons' experiments. The page sends the settings of an experiment's
 * controls, and the worker simulates etcd with them and reports what it observed (worker/run_experiment.ts).
 * A setting's name is also its URL parameter. Times in an outcome are virtual, and count from the start of
 * the experiment's picture.
 */
import type { RevisionView } from './member_recording.ts';

export interface ExperimentSettings {
  /** `timeout` is the shortest election timeout in ms, a multiple of 100. The longest is twice that. */
  readonly timeouts: { readonly timeout: number };
  readonly clusterSize: { readonly machines: number };
  /** `cut` is the time in ms from the client's put to the power loss. */
  readonly powerCut: { readonly cut: number; readonly unsynced: 'lost' | 'kept' };
  readonly compaction: { readonly revision: number };
  /** Both are in seconds. */
  readonly lockPause: { readonly pause: number; readonly ttl: number };
  readonly readMode: {
    readonly read: 'linearizable' | 'serializable';
    readonly network: 'partitioned' | 'healthy';
  };
}

export type ExperimentName = keyof ExperimentSettings;

export interface ExperimentOutcomes {
  /** One election for each seed. */
  readonly timeouts: readonly Election[];
  /** One put for each number of dead members, from 0. */
  readonly clusterSize: readonly PutAfterCrashes[];
  readonly powerCut: PowerCutOutcome;
  readonly compaction: CompactionOutcome;
  readonly lockPause: LockPauseOutcome;
  /** One read from each member: the leader, a follower, and the follower that can be partitioned. */
  readonly readMode: readonly MemberRead[];
}

/** Request: simulate an experiment. */
export interface ExperimentRequest {
  readonly type: 'experiment';
  readonly name: ExperimentName;
  readonly settings: ExperimentSettings[ExperimentName];
  /** The seeds to simulate, if the outcome depends on the seed. */
  readonly seeds: readonly number[];
}

/** Response to an `ExperimentRequest`. */
export interface ExperimentResponse {
  readonly type: 'experiment';
  readonly outcome: ExperimentOutcomes[ExperimentName];
}

export interface Election {
  /** The election was observed until it had a winner, or until this time. */
  readonly limitMs: number;
  /** The candidacies of each term, in order. Every term but the last ended without a leader. */
  readonly terms: readonly (readonly { readonly member: number; readonly atMs: number }[])[];
  readonly winner: { readonly member: number; readonly atMs: number } | null;
}

export interface PutAfterCrashes {
  /** The value that the client puts. */
  readonly value: string;
  readonly isAcknowledged: boolean;
  /** Each member's copy after the put, or null if the member is down. */
  readonly copies: readonly (string | null)[];
}

export interface PowerCutOutcome {
  /** The times of the put's stages, in a run that is the same up to the power loss but has none. */
  readonly stagesMs: Readonly<
    Record<'walWrite' | 'walSynced' | 'response' | 'backendWrite' | 'pagesSynced' | 'backendSynced', number>
  >;
  readonly isAcknowledged: boolean;
  /** Whether each file has the put after the power loss, before the member restarts. */
  readonly isInWal: boolean;
  readonly isInBackend: boolean;
  /** The value that a get returns after the restart. */
  readonly value: string;
}

export interface CompactionOutcome {
  /** The store's records before and after the compaction, by ascending revision. */
  readonly before: readonly RevisionView[];
  readonly after: readonly RevisionView[];
  /** The revisions at which a read succeeds after the compaction. */
  readonly readable: readonly number[];
}

/** A client's time with the lock, in which it writes once without fencing and once with it. */
export interface LockHold {
  readonly lockedMs: number;
  readonly token: number;
  readonly plainWriteMs: number;
  readonly fencedWriteMs: number;
  readonly isFencedOut: boolean;
}

export interface LockPauseOutcome {
  readonly first: LockHold;
  readonly second: LockHold;
  /** When the first client was paused, when it resumed, and when it had finished its work. */
  readonly pausedMs: number;
  readonly resumedMs: number;
  readonly finishedMs: number;
  /** Each time that the leader started the first client's lease over, and the expiry that it then set. */
  readonly renewals: readonly { readonly atMs: number; readonly expiryMs: number }[];
  /** Whether the first client's lock was gone when it came to release it. */
  readonly isLost: boolean;
}

export interface MemberRead {
  readonly member: number;
  readonly isLeader: boolean;
  /** The member's own value when the read was sent. */
  readonly copy: string;
  /** Null if the client got no value. */
  readonly value: string | null;
  readonly durationMs: number;
}
