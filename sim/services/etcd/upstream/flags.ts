/** Translates a scenario's settings and a run's knobs into the command line of an upstream member. */
import type { Knobs } from '../../../trace/run_info.ts';
import type { MemberSettings } from '../workload/scenario.ts';
import { clientPort } from './channel.ts';
import type { EtcdVersion } from './versions.ts';

type Release = Pick<EtcdVersion, 'minor' | 'patch'>;

/** A flag that takes a setting's value. */
interface Flag {
  /** Its name since 3.6. */
  readonly name: string;
  readonly unit?: 'ms';
  /** If 3.5 has it only with the prefix `experimental-`: the first 3.5 release that is known to have it. */
  readonly experimentalFrom?: number;
  /** Since 3.6, this feature gate replaces it. */
  readonly gate?: string;
}

const flags: Readonly<Record<string, Flag>> = {
  snapshotCount: { name: 'snapshot-count' },
  catchUpEntries: { name: 'snapshot-catchup-entries', experimentalFrom: 37 },
  walFilesKept: { name: 'max-wals' },
  snapshotFilesKept: { name: 'max-snapshots' },
  batchIntervalMs: { name: 'backend-batch-interval', unit: 'ms' },
  batchOperationsMax: { name: 'backend-batch-limit' },
  compactionBatchLimit: { name: 'compaction-batch-limit', experimentalFrom: 0 },
  compactionPauseMs: { name: 'compaction-sleep-interval', unit: 'ms', experimentalFrom: 37 },
  corruptCheckMs: { name: 'corrupt-check-time', unit: 'ms', experimentalFrom: 0 },
  watchProgressIntervalMs: { name: 'watch-progress-notify-interval', unit: 'ms', experimentalFrom: 0 },
  authTokenTtlSeconds: { name: 'auth-token-ttl' },
  preVote: { name: 'pre-vote' },
  strictReconfiguration: { name: 'strict-reconfig-check' },
  quotaBytes: { name: 'quota-backend-bytes' },
  leaseCheckpoints: { name: 'enable-lease-checkpoint', experimentalFrom: 0, gate: 'LeaseCheckpoint' },
  persistLeaseCheckpoints: {
    name: 'enable-lease-checkpoint-persist',
    experimentalFrom: 2,
    gate: 'LeaseCheckpointPersist',
  },
};

/** The knobs of the workload's clients, which apply to any etcd. */
const clientKnobs: ReadonlySet<string> = new Set(['clientTimeoutMs', 'clientWatchWindow']);

/** Whether a release can be given this setting or knob. */
export function hasSetting({ minor, patch }: Release, setting: string): boolean {
  if (clientKnobs.has(setting) || setting === 'autoCompaction') return true;
  const flag = flags[setting];
  return flag !== undefined && (minor > 5 || patch >= (flag.experimentalFrom ?? 0));
}

/** Returns the flags for those of the settings and knobs that the release has. */
export function settingFlags(release: Release, settings: MemberSettings, knobs: Knobs): string[] {
  const { autoCompaction = { mode: 'off' }, ...plain } = { ...knobs, ...settings };
  const args: string[] = [];
  const gates: string[] = [];
  for (const [setting, value] of Object.entries(plain)) {
    const flag = flags[setting];
    if (flag === undefined || !hasSetting(release, setting)) continue;
    const prefix = release.minor === 5 && flag.experimentalFrom !== undefined ? 'experimental-' : '';
    if (flag.gate !== undefined && release.minor > 5) gates.push(`${flag.gate}=${value}`);
    else args.push(`--${prefix}${flag.name}=${value}${flag.unit ?? ''}`);
  }
  if (gates.length > 0) args.push(`--feature-gates=${gates.join(',')}`);
  if (autoCompaction.mode === 'off') return args;
  const retention = autoCompaction.mode === 'periodic' ? `${autoCompaction.ms}ms` : autoCompaction.revisions;
  return [
    ...args,
    `--auto-compaction-mode=${autoCompaction.mode}`,
    `--auto-compaction-retention=${retention}`,
  ];
}

/** The peer URL of the member on a machine. */
export const peerUrlOf = (machine: number): string => `http://n${machine}:2380`;

/**
 * Returns the flags that place a member in its cluster. etcd reads the `initial` ones only while it has no
 * WAL. `cluster` lists the machines of all members, and `joins` tells whether the others are running already.
 */
export function memberFlags(machine: number, cluster: readonly number[], joins: boolean): string[] {
  return [
    `--name=n${machine}`,
    // The files then have the same paths as those of detcd's own members.
    '--data-dir=/',
    `--listen-client-urls=http://0.0.0.0:${clientPort}`,
    `--advertise-client-urls=http://n${machine}:${clientPort}`,
    '--listen-peer-urls=http://0.0.0.0:2380',
    `--initial-advertise-peer-urls=${peerUrlOf(machine)}`,
    `--initial-cluster=${cluster.map((each) => `n${each}=${peerUrlOf(each)}`).join(',')}`,
    `--initial-cluster-state=${joins ? 'existing' : 'new'}`,
    // The default cost makes each login take a fraction of a second of real time.
    '--bcrypt-cost=4',
  ];
}
