/** Translates a scenario's settings and a run's knobs into the command line of an upstream member. */
import { nsPerMs } from '../../../../core/limits.ts';
import type { Hook } from '../../../runtimes/go/patch.ts';
import type { Knobs } from '../../../trace/run_info.ts';
import { memberSettingsOf } from '../state/knobs.ts';
import type { MemberSettings } from '../workload/scenario.ts';
import { clientPort } from './channel.ts';
import { type HookKind, limitVariable } from './hooks.ts';

/** A build of etcd. Its source decides which flags it has, so that a checkout needs no table. */
export interface Configurable {
  /** The 6 of v3.6.18. */
  readonly minor: number;
  readonly hooks: readonly Hook[];
}

/** A flag that takes a setting's value. */
interface Flag {
  /** Its name, without the prefix `experimental-` that it has in older releases. */
  readonly name: string;
  readonly unit?: 'ms';
  /** Since 3.6, this feature gate replaces it. */
  readonly gate?: string;
}

const flags: Readonly<Record<string, Flag>> = {
  snapshotCount: { name: 'snapshot-count' },
  catchUpEntries: { name: 'snapshot-catchup-entries' },
  walFilesKept: { name: 'max-wals' },
  snapshotFilesKept: { name: 'max-snapshots' },
  batchIntervalMs: { name: 'backend-batch-interval', unit: 'ms' },
  batchOperationsMax: { name: 'backend-batch-limit' },
  compactionBatchLimit: { name: 'compaction-batch-limit' },
  compactionPauseMs: { name: 'compaction-sleep-interval', unit: 'ms' },
  corruptCheckMs: { name: 'corrupt-check-time', unit: 'ms' },
  watchProgressIntervalMs: { name: 'watch-progress-notify-interval', unit: 'ms' },
  authTokenTtlSeconds: { name: 'auth-token-ttl' },
  preVote: { name: 'pre-vote' },
  strictReconfiguration: { name: 'strict-reconfig-check' },
  quotaBytes: { name: 'quota-backend-bytes' },
  leaseCheckpoints: { name: 'enable-lease-checkpoint', gate: 'LeaseCheckpoint' },
  persistLeaseCheckpoints: { name: 'enable-lease-checkpoint-persist', gate: 'LeaseCheckpointPersist' },
};

/**
 * A new leader extends each lease by the election timeout of 1 s. If a whole TTL is still left at its first
 * checkpoint, rounded up to seconds, upstream skips that one and all later ones. With its own interval of
 * five minutes, that cannot happen.
 */
const checkpointMsMin = 2000;

/** The knobs of the workload's clients, which apply to any etcd. */
const clientKnobs: ReadonlySet<string> = new Set(['clientTimeoutMs', 'clientWatchWindow']);

const has = ({ hooks }: Configurable, kind: HookKind, name: string): boolean =>
  hooks.some((hook) => hook.kind === kind && hook.name === name);

/** Returns the way in which a build takes a setting: as a flag, a feature gate or an environment variable. */
function findInput(
  build: Configurable,
  setting: string,
): { readonly kind: 'flag' | 'gate' | 'variable'; readonly name: string } | null {
  const { name, gate } = flags[setting] ?? {};
  if (gate !== undefined && build.minor > 5) return { kind: 'gate', name: gate };
  const flag = name && [name, `experimental-${name}`].find((each) => has(build, 'flag', each));
  if (flag !== undefined) return { kind: 'flag', name: flag };
  return has(build, 'limit', setting) ? { kind: 'variable', name: limitVariable(setting) } : null;
}

/** Whether a build can be given this setting or knob. */
export function hasSetting(build: Configurable, setting: string): boolean {
  return clientKnobs.has(setting) || setting === 'autoCompaction' || findInput(build, setting) !== null;
}

/** Returns the arguments and the environment for those of the settings and knobs that the build has. */
export function configure(
  build: Configurable,
  settings: MemberSettings,
  knobs: Knobs,
): { readonly args: readonly string[]; readonly env: Readonly<Record<string, string>> } {
  const { leaseCheckpointMs } = settings;
  const { autoCompaction = { mode: 'off' }, ...plain } = {
    ...knobs,
    ...memberSettingsOf(knobs),
    ...settings,
    ...(leaseCheckpointMs !== undefined && {
      leaseCheckpointMs: Math.max(leaseCheckpointMs, checkpointMsMin),
    }),
  };
  const args: string[] = [];
  const gates: string[] = [];
  const env: Record<string, string> = {};
  for (const [setting, value] of Object.entries(plain)) {
    const input = findInput(build, setting);
    if (input?.kind === 'gate') gates.push(`${input.name}=${value}`);
    else if (input?.kind === 'flag') args.push(`--${input.name}=${value}${flags[setting]?.unit ?? ''}`);
    else if (input !== null)
      env[input.name] = String(Math.round(Number(value) * (setting.endsWith('Ms') ? nsPerMs : 1)));
  }
  if (gates.length > 0) args.push(`--feature-gates=${gates.join(',')}`);
  if (autoCompaction.mode !== 'off')
    args.push(
      `--auto-compaction-mode=${autoCompaction.mode}`,
      `--auto-compaction-retention=${autoCompaction.mode === 'periodic' ? `${autoCompaction.ms}ms` : autoCompaction.revisions}`,
    );
  return { args, env };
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
