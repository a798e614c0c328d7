/**
 * Knobs: limits that each run draws from its seed, as in FoundationDB's simulation.
 *
 * etcd's defaults are sized for a million keys. A short run never fills a WAL segment, splits a response or
 * overflows a queue, so the code for those cases would never run. Half of the runs of the built-in scenarios
 * therefore lower some of these limits, usually by a lot. A few limits are raised instead: a backend that
 * commits rarely loses more in a crash.
 *
 * All members of a run have the same knobs, and a scenario's own settings take precedence. The drawn values
 * are stored in the run's options, so that replays, shared links and forks use the same values. The shrinker
 * resets them to their defaults one by one.
 */
import * as z from 'zod';
import { leaseCheckpointIntervalMs, memberLimits, watchWindow } from '../../../../core/limits.ts';
import { memberDefaults } from '../../../../core/server/config.ts';
import { simpleTokenTtlSeconds } from '../../../../core/store/auth/tokens.ts';
import { checkInput } from '../../../base/input.ts';
import type { Knobs } from '../../../trace/run_info.ts';
import type { RandomStream } from '../../../world/random.ts';
import { clientTimeoutMs } from './limits.ts';
import type { MemberSettings } from '../workload/scenario.ts';

/**
 * The default of each knob, which is etcd's default where etcd has such a setting. The knobs that configure
 * members are named as in core/limits.ts.
 */
const defaults = {
  ...memberLimits,
  leaseCheckpointMs: leaseCheckpointIntervalMs,
  corruptCheckMs: 0,
  walPreallocationBytes: 0,
  authTokenTtlSeconds: simpleTokenTtlSeconds,
  clientWatchWindow: watchWindow,
  clientTimeoutMs,
  earlyStart: 0,
  selfChecks: 0,
} as const;

export type KnobName = keyof typeof defaults;

/**
 * The values that each knob is drawn from. The comment beside each knob names the behaviour that its values
 * provoke.
 */
const values: Readonly<Record<KnobName, readonly number[]>> = {
  // --- raft and the log
  requestTimeoutMs: [500, 2500], // members time out before clients do
  messageBytesMax: [1, 300, 4000], // the log is sent and applied in many batches
  inflightMessagesMax: [1, 3, 16], // flow control blocks the leader
  unappliedEntriesMax: [10, 100], // members reject requests under load
  snapshotCount: [10, 50, 200], // the log is compacted; followers need snapshots
  catchUpEntries: [1, 5, 50], // a slightly lagging follower needs a snapshot
  snapshotsInFlightMax: [1], // followers queue for snapshots
  releaseDelayAfterSnapshotMs: [0, 1000], // the log is compacted during a snapshot transfer
  walSegmentBytes: [1000, 5000, 30_000], // the WAL has many segments
  walPreallocationBytes: [2000, 8000], // the last segment ends in zeros, as with `serve`
  walFilesKept: [1, 2], // old segments are purged early
  snapshotFilesKept: [1, 2], // old snapshots are purged early
  purgeIntervalMs: [100, 2000], // purges are frequent
  // --- the backend and the store
  pageBytes: [1024, 2048], // trees have many pages and levels
  batchIntervalMs: [10, 1000, 5000], // the backend trails the log by a little or a lot
  batchOperationsMax: [5, 100], // the backend commits in the middle of a burst
  pairCacheBytesMax: [0, 1000], // reads miss the cache
  compactionBatchLimit: [5, 50], // a compaction takes many steps
  compactionPauseMs: [1, 50], // other work interleaves with those steps
  corruptCheckMs: [2000, 5000], // the corruption check runs, and must raise no alarm
  // --- leases, users
  leaseRevokesPendingMax: [1, 3], // expired leases queue for revocation
  leaseCheckpointBatchMax: [1, 3], // checkpoints need several entries
  leaseCheckpointMs: [1000, 5000], // checkpoints are enabled
  authTokenTtlSeconds: [1, 5, 20], // clients must authenticate again
  // --- watches
  watchChannelSlots: [1, 4, 16], // streams fill up and their watchers fall behind
  watchControlSlots: [1, 4], // the control channel fills up
  watchersPerSync: [1, 5], // unsynced watchers queue
  watchBatchRevisionsMax: [1, 10, 100], // an unsynced watcher catches up in batches
  watchSyncIntervalMs: [10, 1000], // unsynced watchers catch up early or late
  watchVictimIntervalMs: [1, 200], // blocked watchers are retried early or late
  watchProgressIntervalMs: [500, 5000], // idle watchers get progress notifications
  watchResponseBytesMax: [100, 2000], // responses are fragmented
  clientWatchWindow: [1, 4], // members wait for clients to read
  // --- clients
  clientTimeoutMs: [300, 4000, 9000], // clients time out before or after members do
  earlyStart: [1], // requests and faults arrive during the boot
  // --- upstream etcd
  selfChecks: [1], // its assertions and its other corruption checks run, and must find nothing
};

export const knobNames = Object.keys(values) as readonly KnobName[];

/**
 * The probabilities, as [numerator, denominator], that a run changes any knobs and that such a run changes a
 * particular knob.
 */
const runsShare = [1, 2] as const;
const knobsShare = [1, 2] as const;

/**
 * Draws a run's knobs, except those that the scenario sets (`without`). Each knob has its own random stream,
 * so adding a knob does not change the others. `lagMs` is `Timing.lagMs`.
 */
export function drawKnobs(random: RandomStream, without: MemberSettings, lagMs = 0): Knobs {
  if (!random.chance(...runsShare)) return {};
  const drawn = knobNames.flatMap((name): readonly (readonly [KnobName, number])[] => {
    if (name in without || name === 'selfChecks') return [];
    const own = random.fork(name);
    return own.chance(...knobsShare) ? [[name, own.pick(values[name])]] : [];
  });
  // A request through a follower can take four round trips, so a shorter timeout could fail every one.
  return Object.fromEntries(
    drawn.filter(([name, value]) => name !== 'requestTimeoutMs' || value > 4 * lagMs),
  );
}

/** Draws the knobs that only upstream etcd has. They cost a run nothing, so half of all runs have them. */
export function drawUpstreamKnobs(random: RandomStream): Knobs {
  return random.fork('selfChecks').chance(1, 2) ? { selfChecks: 1 } : {};
}

/** Validates knobs that come from a file or a link. Throws UsageError. */
export function checkKnobs(given: Knobs): void {
  checkInput(knobsSchema, given, 'knobs');
}

/** Each knob must have its default value or one of the values that can be drawn. */
export const knobsSchema: z.ZodType = z
  .strictObject(
    Object.fromEntries(knobNames.map((name) => [name, z.literal([...values[name], defaults[name]])])),
  )
  .partial();

/** Returns a knob's value, or its default. */
export function knobOf(given: Knobs, name: KnobName): number {
  return given[name] ?? defaults[name];
}

/** Returns the knobs that are member settings. */
export function memberSettingsOf(given: Knobs): MemberSettings {
  const ofMembers = Object.entries(given).filter(([name]) => name in memberDefaults);
  const hasCheckpoints = knobOf(given, 'leaseCheckpointMs') !== defaults.leaseCheckpointMs;
  return { ...Object.fromEntries(ofMembers), ...(hasCheckpoints ? { leaseCheckpoints: true } : {}) };
}
