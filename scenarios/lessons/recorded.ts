/**
 * Scenarios that replay a stored fault schedule, for the docs, the lessons and the viewer's start page.
 * Changes to the random nemesis or the triggered faults do not affect them. The seed still selects message
 * delays and client operations.
 *
 * To add one, copy `faultSchedule` and `options.knobs` from the output of `detcd run --json`.
 */
import { nsPerMs } from '../../core/limits.ts';
import type { CompleteScenario } from '../../sim/run/scenario/scenario.ts';
import { etcd, type EtcdScenario, isEtcdService } from '../../sim/services/etcd/service.ts';
import type { ScheduledFault } from '../../sim/faults/schedule.ts';
import type { Knobs } from '../../sim/trace/run_info.ts';
import { pinned } from '../workloads/pinned.ts';
import { mixedRegisters, registers } from '../workloads/registers.ts';

interface Recording {
  readonly name: string;
  /** The name of the scenario whose faults were recorded. It supplies the workload and the checks. */
  readonly source: string;
  readonly knobs?: Knobs;
  /** Replaces these fields of the source. */
  readonly changes?: Pick<EtcdScenario, 'description' | 'workload'>;
  readonly faults: readonly ScheduledFault[];
}

/** Builds a scenario for each recording. Throws if a recording's source is not in `sources`. */
export function recordedScenarios(sources: readonly CompleteScenario[]): CompleteScenario[] {
  return recordings.map(({ name, source, knobs = {}, changes, faults }) => {
    const original = sources.find((scenario) => scenario.name === source);
    if (original === undefined) throw new Error(`${name}: unknown source scenario ${source}`);
    const machines = Object.entries(original.machines).map(([group, service]) => {
      // A recording counts its times from 0, and may have faults during the boot.
      const fixed = isEtcdService(service)
        ? etcd({ ...service.options, knobs: { ...knobs, earlyStart: 1 }, triggeredFaults: false })
        : service;
      return [group, { ...fixed, membersMin: service.members }] as const;
    });
    return {
      ...original,
      name,
      seedPrefix: source,
      ...changes,
      machines: Object.fromEntries(machines),
      *nemesis(nemesis) {
        let nowNs = 0;
        for (const { atNs, ...fault } of faults) {
          if (atNs > nowNs) yield* nemesis.sleep((atNs - nowNs) / nsPerMs);
          nowNs = atNs;
          nemesis.inject(fault);
        }
      },
    };
  });
}

const readsAndWrites = registers({ ...mixedRegisters, keys: 2, pauseMeanMs: 200, anyCallsPer100: 0 });
const reads = registers({ keys: 2, pauseMeanMs: 60, get: 1, put: 0, compareAndSwap: 0, delete: 0 });

const recordings: readonly Recording[] = [
  // For --seed 34 --bug local-reads: n3 serves a stale read while it still believes that it leads.
  {
    name: 'recorded-leader-isolated',
    source: 'leader-isolated',
    changes: {
      description: 'n3 is partitioned from the other members, while its client keeps reading from it.',
      // c3 only reads, because a write would block it.
      workload: pinned((client) => (client.number === 3 ? reads : readsAndWrites)(client)),
    },
    faults: [
      { atNs: 2_400_000_000, kind: 'note', text: 'isolating the leader n3' },
      { atNs: 2_400_000_000, kind: 'partition', from: [3], to: [1, 2, 4, 5] },
      { atNs: 2_400_000_000, kind: 'partition', from: [1, 2, 4, 5], to: [3] },
      {
        atNs: 3_360_000_000,
        kind: 'goal',
        goal: 'a new leader was elected while the old one was partitioned',
      },
      { atNs: 5_400_000_000, kind: 'heal' },
      {
        atNs: 5_600_000_000,
        kind: 'goal',
        goal: 'the old leader stepped down once it learned of the new term',
      },
    ],
  },
  // Recorded with --seed 14 --bug respond-before-fsync.
  {
    name: 'recorded-majority-crash',
    source: 'majority-crash',
    knobs: {
      inflightMessagesMax: 16,
      catchUpEntries: 5,
      releaseDelayAfterSnapshotMs: 0,
      walPreallocationBytes: 8000,
      walFilesKept: 2,
      snapshotFilesKept: 1,
      purgeIntervalMs: 100,
      pageBytes: 2048,
      pairCacheBytesMax: 0,
      compactionBatchLimit: 50,
      corruptCheckMs: 5000,
      leaseRevokesPendingMax: 3,
      watchControlSlots: 4,
      watchersPerSync: 5,
      watchBatchRevisionsMax: 1,
      watchSyncIntervalMs: 10,
      watchResponseBytesMax: 2000,
    },
    faults: [
      { atNs: 0, kind: 'disk', member: 1, syncMinNs: 2_000_000, syncMeanNs: 12_000_000, lyingSync: false },
      { atNs: 0, kind: 'disk', member: 2, syncMinNs: 2_000_000, syncMeanNs: 12_000_000, lyingSync: false },
      { atNs: 0, kind: 'disk', member: 3, syncMinNs: 2_000_000, syncMeanNs: 12_000_000, lyingSync: false },
      { atNs: 0, kind: 'disk', member: 4, syncMinNs: 2_000_000, syncMeanNs: 12_000_000, lyingSync: false },
      { atNs: 0, kind: 'disk', member: 5, syncMinNs: 2_000_000, syncMeanNs: 12_000_000, lyingSync: false },
      { atNs: 1_637_919_500, kind: 'partition', from: [2], to: [1, 3, 4, 5] },
      { atNs: 1_637_919_500, kind: 'partition', from: [1, 3, 4, 5], to: [2] },
      { atNs: 1_637_919_500, kind: 'admin', via: 3, request: 'moveLeader', member: 2 },
      { atNs: 2_638_919_500, kind: 'admin', via: 3, request: 'moveLeader', member: 2 },
      { atNs: 2_711_209_487, kind: 'kill', member: 3 },
      { atNs: 2_864_209_487, kind: 'restart', member: 3 },
      { atNs: 3_660_919_500, kind: 'admin', via: 3, request: 'moveLeader', member: 2 },
      { atNs: 4_050_000_000, kind: 'hold', from: [5], to: [1, 4] },
      { atNs: 4_382_000_000, kind: 'crash', member: 5, mode: 'tear' },
      { atNs: 4_382_000_000, kind: 'crash', member: 3, mode: 'tear' },
      { atNs: 4_382_000_000, kind: 'crash', member: 2, mode: 'tear' },
      { atNs: 4_382_000_000, kind: 'heal' },
      { atNs: 4_746_919_500, kind: 'release', from: [2], to: [1, 3, 4, 5] },
      { atNs: 4_746_919_500, kind: 'release', from: [1, 3, 4, 5], to: [2] },
      { atNs: 5_320_000_000, kind: 'restart', member: 3 },
      { atNs: 5_593_000_000, kind: 'restart', member: 5 },
      { atNs: 5_758_000_000, kind: 'restart', member: 2 },
      { atNs: 8_705_000_000, kind: 'hold', from: [1], to: [3, 5] },
      { atNs: 9_044_000_000, kind: 'crash', member: 1, mode: 'drop' },
      { atNs: 9_044_000_000, kind: 'crash', member: 2, mode: 'drop' },
      { atNs: 9_044_000_000, kind: 'crash', member: 4, mode: 'drop' },
      { atNs: 9_044_000_000, kind: 'heal' },
      { atNs: 10_353_000_000, kind: 'restart', member: 4 },
      { atNs: 10_408_000_000, kind: 'restart', member: 1 },
      { atNs: 10_548_000_000, kind: 'restart', member: 2 },
      { atNs: 11_050_787_733, kind: 'crash', member: 5, mode: 'keep', closes: true },
      { atNs: 11_264_787_733, kind: 'restart', member: 5 },
      { atNs: 12_661_000_000, kind: 'hold', from: [4], to: [2, 3] },
      { atNs: 13_175_000_000, kind: 'crash', member: 4, mode: 'random' },
      { atNs: 13_175_000_000, kind: 'crash', member: 1, mode: 'random' },
      { atNs: 13_175_000_000, kind: 'crash', member: 5, mode: 'random' },
      { atNs: 13_175_000_000, kind: 'heal' },
    ],
  },
  // Recorded with --seed 5.
  {
    name: 'recorded-v2-watches',
    source: 'v2-watches',
    faults: [
      { atNs: 1_319_965_742, kind: 'kill', member: 3 },
      { atNs: 1_429_965_742, kind: 'restart', member: 3 },
      { atNs: 2_266_000_000, kind: 'partition', from: [2], to: [1, 3] },
      { atNs: 2_266_000_000, kind: 'partition', from: [1, 3], to: [2] },
      { atNs: 2_367_077_666, kind: 'partition', from: [1], to: [2, 3] },
      { atNs: 2_367_077_666, kind: 'partition', from: [2, 3], to: [1] },
      { atNs: 2_840_310_572, kind: 'partition', from: [3], to: [1, 2] },
      { atNs: 2_840_310_572, kind: 'partition', from: [1, 2], to: [3] },
      { atNs: 4_372_000_000, kind: 'heal' },
      { atNs: 4_621_077_666, kind: 'crash', member: 1, mode: 'drop' },
      { atNs: 4_621_077_666, kind: 'crash', member: 2, mode: 'drop' },
      { atNs: 4_621_077_666, kind: 'crash', member: 3, mode: 'drop' },
      { atNs: 4_621_077_666, kind: 'release', from: [1], to: [2, 3] },
      { atNs: 4_621_077_666, kind: 'release', from: [2, 3], to: [1] },
      { atNs: 4_621_077_666, kind: 'restart', member: 1 },
      { atNs: 4_640_077_666, kind: 'restart', member: 2 },
      { atNs: 5_752_310_572, kind: 'flood', member: 1, count: 250 },
      { atNs: 5_913_077_666, kind: 'restart', member: 3 },
      { atNs: 6_078_310_572, kind: 'release', from: [3], to: [1, 2] },
      { atNs: 6_078_310_572, kind: 'release', from: [1, 2], to: [3] },
      { atNs: 7_169_000_000, kind: 'crash', member: 1, mode: 'random' },
      { atNs: 8_794_000_000, kind: 'restart', member: 1 },
      { atNs: 11_269_000_000, kind: 'crash', member: 3, mode: 'random' },
      { atNs: 11_760_000_000, kind: 'restart', member: 3 },
      { atNs: 13_495_000_000, kind: 'crash', member: 2, mode: 'random' },
      { atNs: 14_965_000_000, kind: 'restart', member: 2 },
    ],
  },
  // Recorded with --seed 1.
  {
    name: 'recorded-swim-death',
    source: 'swim-death',
    faults: [
      {
        atNs: 0,
        kind: 'links',
        lossPer10k: 500,
        duplicatePer10k: 0,
        reorderPer10k: 500,
        delayMinNs: 200_000,
        delayMeanNs: 800_000,
      },
      { atNs: 6_773_000_000, kind: 'crash', member: 1, mode: 'random' },
      { atNs: 66_773_000_000, kind: 'restart', member: 1 },
      { atNs: 72_166_000_000, kind: 'crash', member: 4, mode: 'random' },
    ],
  },
  // Recorded with --seed 1.
  {
    name: 'recorded-multiraft-coordinators',
    source: 'multiraft-coordinators',
    faults: [
      { atNs: 224_000_000, kind: 'crash', member: 8, mode: 'random' },
      { atNs: 324_000_000, kind: 'restart', member: 8 },
      { atNs: 918_000_000, kind: 'crash', member: 8, mode: 'random' },
      { atNs: 1_018_000_000, kind: 'restart', member: 8 },
      { atNs: 1_129_000_000, kind: 'crash', member: 9, mode: 'random' },
      { atNs: 1_229_000_000, kind: 'restart', member: 9 },
      { atNs: 1_742_000_000, kind: 'crash', member: 7, mode: 'random' },
      { atNs: 1_842_000_000, kind: 'restart', member: 7 },
      { atNs: 2_256_000_000, kind: 'pause', member: 10 },
      { atNs: 2_821_000_000, kind: 'resume', member: 10 },
      { atNs: 3_279_000_000, kind: 'crash', member: 9, mode: 'random' },
      { atNs: 3_379_000_000, kind: 'restart', member: 9 },
      { atNs: 3_849_000_000, kind: 'pause', member: 10 },
      { atNs: 4_154_000_000, kind: 'resume', member: 10 },
      { atNs: 4_740_000_000, kind: 'pause', member: 10 },
      { atNs: 5_332_000_000, kind: 'resume', member: 10 },
      { atNs: 5_676_000_000, kind: 'crash', member: 8, mode: 'random' },
      { atNs: 5_776_000_000, kind: 'restart', member: 8 },
      { atNs: 6_072_000_000, kind: 'pause', member: 7 },
      { atNs: 6_432_000_000, kind: 'resume', member: 7 },
      { atNs: 6_844_000_000, kind: 'pause', member: 10 },
      { atNs: 7_543_000_000, kind: 'resume', member: 10 },
      { atNs: 7_868_000_000, kind: 'crash', member: 9, mode: 'random' },
      { atNs: 7_968_000_000, kind: 'restart', member: 9 },
      { atNs: 8_389_000_000, kind: 'crash', member: 7, mode: 'random' },
      { atNs: 8_489_000_000, kind: 'restart', member: 7 },
      { atNs: 8_613_000_000, kind: 'crash', member: 9, mode: 'random' },
      { atNs: 8_713_000_000, kind: 'restart', member: 9 },
      { atNs: 8_900_000_000, kind: 'pause', member: 7 },
      { atNs: 9_423_000_000, kind: 'resume', member: 7 },
      { atNs: 9_546_000_000, kind: 'pause', member: 8 },
      { atNs: 9_890_000_000, kind: 'resume', member: 8 },
      { atNs: 10_097_000_000, kind: 'crash', member: 10, mode: 'random' },
      { atNs: 10_197_000_000, kind: 'restart', member: 10 },
      { atNs: 10_770_000_000, kind: 'crash', member: 8, mode: 'random' },
      { atNs: 10_870_000_000, kind: 'restart', member: 8 },
      { atNs: 11_211_000_000, kind: 'crash', member: 10, mode: 'random' },
      { atNs: 11_311_000_000, kind: 'restart', member: 10 },
      { atNs: 11_818_000_000, kind: 'crash', member: 9, mode: 'random' },
      { atNs: 11_918_000_000, kind: 'restart', member: 9 },
    ],
  },
];
