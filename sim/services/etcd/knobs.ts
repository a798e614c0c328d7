/**
 * Knobs: bounds that a run draws from its seed, as FoundationDB's simulation does.
 *
 * etcd's bounds are made for a million keys. In a short run nothing comes near them: no log file is ever full, no answer is ever split, no
 * queue ever has no room, and the code for that is never run. So half of the runs of the catalogue turn some of these knobs down, mostly far, and
 * a few up: a backend that is committed seldom loses more in a crash. The other half run with etcd's own sizes.
 *
 * All members of a run have the same. What a scenario sets by itself stays as it is. What was drawn is in the run's options: a replay, a link and
 * a fork take it from there, and the shrinker turns knobs back, one by one.
 */
import * as z from 'zod';
import { leaseCheckpointIntervalMs, memberLimits, watchWindow } from '../../../core/limits.ts';
import { memberDefaults } from '../../../core/server/config.ts';
import { simpleTokenTtlSeconds } from '../../../core/store/auth/tokens.ts';
import { checkInput } from '../../base/input.ts';
import type { Knobs } from '../../trace/run_info.ts';
import type { RandomStream } from '../../world/random.ts';
import { clientTimeoutMs } from './limits.ts';
import type { MemberSettings } from './scenario.ts';

/** Where knobs stand when nobody turns them: etcd's own, if etcd has such a thing. Those of a member have the names of core/limits.ts. */
const standards = {
  ...memberLimits,
  leaseCheckpointMs: leaseCheckpointIntervalMs,
  corruptCheckMs: 0,
  walPreallocationBytes: 0,
  authTokenTtlSeconds: simpleTokenTtlSeconds,
  clientWatchWindow: watchWindow,
  clientTimeoutMs,
} as const;

export type KnobName = keyof typeof standards;

/** One of these is drawn. Behind each: what it brings about. */
const values: Readonly<Record<KnobName, readonly number[]>> = {
  // --- raft and the log
  requestTimeoutMs: [500, 2500], // members give up, and their clients hear why
  messageBytesMax: [1, 300, 4000], // a log is sent, and applied, in many parts
  inflightMessagesMax: [1, 3, 16], // a leader waits for its follower
  unappliedEntriesMax: [10, 100], // a member refuses what it could not finish
  snapshotCount: [10, 50, 200], // the log is cut, and followers need snapshots
  catchUpEntries: [1, 5, 50], // who lags a little needs one
  snapshotsInFlightMax: [1], // followers wait for each other
  releaseDelayAfterSnapshotMs: [0, 1000], // the log is cut while a snapshot arrives
  walSegmentBytes: [1000, 5000, 30_000], // the log has many files
  walPreallocationBytes: [2000, 8000], // the last ends with zeros, as those of `serve` do
  walFilesKept: [1, 2], // they are removed as soon as they may be
  snapshotFilesKept: [1, 2], // so are snapshots
  purgeIntervalMs: [100, 2000], // and often
  // --- the backend and the store
  pageBytes: [1024, 2048], // trees have many pages and levels
  batchIntervalMs: [10, 1000, 5000], // the backend is nearly as new as the log, or much older
  batchOperationsMax: [5, 100], // it commits in the midst of many changes
  pairCacheBytesMax: [0, 1000], // pairs are read from it
  compactionBatchLimit: [5, 50], // a compaction takes many steps
  compactionPauseMs: [1, 50], // and much happens between them
  corruptCheckMs: [2000, 5000], // a leader compares all members' data, and must raise no alarm
  // --- leases, users
  leaseRevokesPendingMax: [1, 3], // leases that end wait for each other
  leaseCheckpointBatchMax: [1, 3], // checkpoints need several entries
  leaseCheckpointMs: [1000, 5000], // they are written at all
  authTokenTtlSeconds: [1, 5, 20], // clients have to sign in again
  // --- watches
  watchChannelSlots: [1, 4, 16], // a stream has no room, and its watchers fall behind
  watchControlSlots: [1, 4], // nor for answers to requests
  watchersPerSync: [1, 5], // watchers that lag wait for each other
  watchBatchRevisionsMax: [1, 10, 100], // one that lags catches up in parts
  watchSyncIntervalMs: [10, 1000], // soon, or late
  watchVictimIntervalMs: [1, 200], // so do those whose stream had no room
  watchProgressIntervalMs: [500, 5000], // silent ones hear of their revision
  watchResponseBytesMax: [100, 2000], // an answer comes in fragments
  clientWatchWindow: [1, 4], // members wait for clients that read
  // --- clients
  clientTimeoutMs: [300, 4000, 9000], // who asked is gone when its answer comes, or waits for as long as the member
};

export const knobNames = Object.keys(values) as readonly KnobName[];

/** Half of the runs turn knobs, each of them about half of all. */
const runsShare = [1, 2] as const;
const knobsShare = [1, 2] as const;

/** What a run turns, in the table's order; `without`: what its scenario has set. A stream for each, so that a new knob moves no other. */
export function drawKnobs(random: RandomStream, without: MemberSettings): Knobs {
  if (!random.chance(...runsShare)) return {};
  const drawn = knobNames.flatMap((name): readonly (readonly [KnobName, number])[] => {
    if (name in without) return [];
    const own = random.fork(name);
    return own.chance(...knobsShare) ? [[name, own.pick(values[name])]] : [];
  });
  return Object.fromEntries(drawn);
}

/** Knobs that come from a file or a link. Throws UsageError. */
export function checkKnobs(given: Knobs): void {
  checkInput(knobsSchema, given, 'knobs');
}

/** Each knob takes its standard value or one of those that are drawn. */
export const knobsSchema: z.ZodType = z
  .strictObject(
    Object.fromEntries(knobNames.map((name) => [name, z.literal([...values[name], standards[name]])])),
  )
  .partial();

/** Where a knob stands. */
export function knobOf(given: Knobs, name: KnobName): number {
  return given[name] ?? standards[name];
}

/** Those that members are started with. */
export function memberSettingsOf(given: Knobs): MemberSettings {
  const ofMembers = Object.entries(given).filter(([name]) => name in memberDefaults);
  const hasCheckpoints = knobOf(given, 'leaseCheckpointMs') !== standards.leaseCheckpointMs;
  return { ...Object.fromEntries(ofMembers), ...(hasCheckpoints ? { leaseCheckpoints: true } : {}) };
}
