/** Translates settings, flags and knobs into the command line of an upstream member. */
import { nsPerMs } from '../../../../core/limits.ts';
import type { Hook } from '../../../runtimes/go/patch.ts';
import type { Knobs } from '../../../trace/run_info.ts';
import { timingOf } from '../invariants/timing.ts';
import { settingFlags } from '../state/flag_table.ts';
import type { GivenFlag } from '../state/flags.ts';
import { memberSettingsOf } from '../state/knobs.ts';
import type { MemberSettings } from '../workload/scenario.ts';
import { clientPort } from '../service.ts';
import { type HookKind, limitVariable } from './hooks.ts';

/** A build of etcd. Its source decides which flags it has, so that a checkout needs no table. */
export interface Configurable {
  /** The 6 of v3.6.18. */
  readonly minor: number;
  readonly hooks: readonly Hook[];
}

/**
 * A new leader extends each lease by the election timeout of 1 s. If a whole TTL is still left at its first
 * checkpoint, rounded up to seconds, upstream skips that one and all later ones. With its own interval of
 * five minutes, that cannot happen.
 */
const checkpointMsMin = 2000;

/**
 * The flags of the knob `selfChecks`, with the feature gates that replace some since 3.6. A member then
 * compares the hashes of its compactions with its peers, and logs each request that has had to wait.
 */
const selfCheckFlags: readonly (readonly [name: string, value: string, gate?: string])[] = [
  ['compact-hash-check-enabled', 'true', 'CompactHashCheck'],
  ['compact-hash-check-time', '500ms'],
  ['warning-apply-duration', '1ms'],
];
const initialCheckFlag = ['initial-corrupt-check', 'true', 'InitialCorruptCheck'] as const;

/** The knobs of the workload's clients, which apply to any etcd. */
const clientKnobs: ReadonlySet<string> = new Set(['clientTimeoutMs', 'clientWatchWindow']);

/** The settings that every build takes, as two flags. */
const paired: ReadonlySet<string> = new Set(['autoCompaction', 'electionTicks', 'heartbeatIntervalMs']);

const has = ({ hooks }: Configurable, kind: HookKind, name: string): boolean =>
  hooks.some((hook) => hook.kind === kind && hook.name === name);

/** Returns the name that a flag has in a build, or undefined if the build lacks it. */
export function findSpelling(build: Configurable, name: string): string | undefined {
  if (name === 'feature-gates') return build.minor > 5 ? name : undefined;
  return [name, `experimental-${name}`].find((each) => has(build, 'flag', each));
}

/** Returns the way in which a build takes a setting: as a flag, a feature gate or an environment variable. */
function findInput(
  build: Configurable,
  setting: string,
): { readonly kind: 'flag' | 'gate' | 'variable'; readonly name: string } | null {
  const { name, gate } = settingFlags[setting] ?? {};
  if (gate !== undefined && build.minor > 5) return { kind: 'gate', name: gate };
  const flag = name && findSpelling(build, name);
  if (flag !== undefined) return { kind: 'flag', name: flag };
  return has(build, 'limit', setting) ? { kind: 'variable', name: limitVariable(setting) } : null;
}

/** Whether a build can be given this setting or knob. */
export function hasSetting(build: Configurable, setting: string): boolean {
  if (setting === 'selfChecks') return true;
  return clientKnobs.has(setting) || paired.has(setting) || findInput(build, setting) !== null;
}

/**
 * Returns a build's arguments and environment for those of the settings, knobs and flags that it has. With
 * `selfChecks`, a member compares its hash at its start too, if it `canReachPeers`. Otherwise that would
 * delay the start by 7 s for each peer.
 */
export function configure(
  build: Configurable,
  settings: MemberSettings,
  knobs: Knobs,
  flags: readonly GivenFlag[] = [],
  canReachPeers = false,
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
    else if (input?.kind === 'flag') args.push(`--${input.name}=${flagText(setting, value)}`);
    else if (input !== null)
      env[input.name] = String(Math.round(Number(value) * (setting.endsWith('Ms') ? nsPerMs : 1)));
  }
  if (knobs['selfChecks'] === 1) {
    env['ETCD_VERIFY'] = 'assert';
    for (const [name, value, gate] of [...selfCheckFlags, ...(canReachPeers ? [initialCheckFlag] : [])]) {
      const spelling = findSpelling(build, name);
      if (gate !== undefined && build.minor > 5) gates.push(`${gate}=${value}`);
      else if (spelling !== undefined) args.push(`--${spelling}=${value}`);
    }
  }
  for (const { name, value } of flags) {
    const spelling = findSpelling(build, name);
    if (spelling === 'feature-gates') gates.push(value);
    else if (spelling !== undefined) args.push(`--${spelling}=${value}`);
  }
  if (settings.electionTicks !== undefined) {
    const { heartbeatMs, electionMs } = timingOf(settings);
    args.push(`--heartbeat-interval=${heartbeatMs}`, `--election-timeout=${electionMs}`);
  }
  if (gates.length > 0) args.push(`--feature-gates=${gates.join(',')}`);
  if (autoCompaction.mode !== 'off')
    args.push(
      `--auto-compaction-mode=${autoCompaction.mode}`,
      `--auto-compaction-retention=${autoCompaction.mode === 'periodic' ? `${autoCompaction.ms}ms` : autoCompaction.revisions}`,
    );
  return { args, env };
}

function flagText(setting: string, value: number | boolean): string {
  const { kind, zero } = settingFlags[setting] ?? {};
  return `${value === zero ? 0 : value}${kind === 'duration' ? 'ms' : ''}`;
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
