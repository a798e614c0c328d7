/** Reads `EtcdOptions.flags`, an operator's command line, and names the flags that a run does not apply. */
import { memberDefaults } from '../../../../core/server/config.ts';
import {
  autoCompactionOf,
  booleanLiterals,
  ConfigError,
  electionTicksOf,
  type FlagKind,
  flagOfVariable,
  parseArguments,
  parseDuration,
} from '../../../../core/server/flag_values.ts';
import { msg } from '../../../base/message.ts';
import { hintFor, nearName } from '../../../base/near_name.ts';
import { splitWords } from '../../../base/split_words.ts';
import { UsageError } from '../../../base/usage_error.ts';
import type { World } from '../../../run/world/world.ts';
import type { MemberSettings } from '../workload/scenario.ts';
import {
  featureGates,
  flagChoices,
  type FlagRule,
  flagRules,
  plainName,
  settingFlags,
} from './flag_table.ts';

/** One flag. Each feature gate counts as a flag `feature-gates` of its own. */
export interface GivenFlag extends FlagRule {
  /** Its name in `flagRules`. */
  readonly name: string;
  /** Its name in notes, as the user wrote it. */
  readonly label: string;
  readonly value: string;
}

/** The flags of a cluster, and the settings that they stand for. */
export interface ClusterFlags {
  readonly given: readonly GivenFlag[];
  readonly settings: MemberSettings;
}

/** Parses and validates flags. `options` are the settings that the user also gave. Throws UsageError. */
export function readFlags(flags: string | readonly string[], options: MemberSettings): ClusterFlags {
  if (flags.length === 0) return { given: [], settings: {} };
  try {
    const args = argumentsOf(flags);
    const parsed = parseArguments(args, (name) => kindOf(name, args));
    const given = [...parsed].flatMap(([name, value]) => describeFlag(name, value));
    const settings = { ...plainSettingsOf(given), ...pairedSettingsOf(given) };
    const repeated = Object.keys(settings).find((setting) => setting in options);
    if (repeated === undefined) return { given, settings };
    throw new ConfigError(`the flags already set \`${repeated}\`: remove that option, and use its flag.`);
  } catch (error) {
    throw error instanceof ConfigError ? new UsageError(`etcd(): ${error.message}`) : error;
  }
}

/** Returns the arguments in a pasted command line, a YAML list of flags, or a list of `ETCD_` variables. */
export function argumentsOf(flags: string | readonly string[]): string[] {
  const words = typeof flags === 'string' ? wordsOf(flags) : flags;
  // etcd ignores an empty variable, and the others here set no flag.
  const args = words
    .filter((word) => !/^ETCD(_\w+=$|CTL_|_UNSUPPORTED_ARCH)/.test(word))
    .map((word) => word.replace(/^ETCD_\w+/, (variable) => `--${flagOfVariable(variable)}`));
  return /^([^-=]\S*\/|\/)?etcd$/.test(args[0] ?? '') ? args.slice(1) : args;
}

function wordsOf(text: string): string[] {
  return splitWords(text.replaceAll(/(^|\s)#.*/g, ''))
    .filter((word) => !['\\', '-', 'export'].includes(word))
    .map((word) => word.replaceAll(/["']/g, ''));
}

/** An unknown flag is boolean if no value follows it. */
function kindOf(name: string, args: readonly string[]): FlagKind {
  const isBare = args.some((arg, at) => arg === `--${name}` && (args[at + 1]?.startsWith('-') ?? true));
  const { kind } = ruleOf(name);
  return isBare && !flagRules.has(plainName(name)) ? 'boolean' : kind;
}

/** An unknown flag that resembles no other may be new in a checkout, so only the run can reject it. */
function ruleOf(name: string): FlagRule {
  const rule = flagRules.get(plainName(name));
  if (rule !== undefined) return rule;
  if (name === 'config-file') throw new ConfigError('instead of --config-file, use the option `configFile`.');
  const near = nearName(plainName(name), [...flagRules.keys()]);
  if (near !== undefined) throw new ConfigError(`etcd has no flag --${name}. Did you mean --${near}?`);
  return { kind: 'text', appliedBy: 'upstream' };
}

function describeFlag(written: string, value: string): GivenFlag[] {
  const flag = { ...ruleOf(written), name: plainName(written), label: `--${written}`, value };
  checkChoice(flag.label, value, flagChoices[flag.name]);
  if (flag.name !== 'feature-gates') return [flag];
  return (value.match(/[^,\s]+/g) ?? []).map((pair) => {
    const [gate = '', state = ''] = pair.split('=');
    const label = `${flag.label}=${gate}`;
    checkChoice(flag.label, gate, featureGates);
    checkChoice(label, state, ['true', 'false']);
    const setting = Object.values(settingFlags).find((each) => each.gate === gate);
    return setting === undefined
      ? { ...flag, label, value: pair, appliedBy: 'upstream' }
      : { ...ruleOf(setting.name), name: setting.name, label, value: state };
  });
}

function checkChoice(label: string, value: string, choices: readonly string[] | undefined): void {
  if (choices === undefined || choices.includes(value)) return;
  const hint = hintFor(value, choices, `Use one of ${choices.join(', ')}.`);
  throw new ConfigError(`invalid value "${value}" for ${label}. ${hint}`);
}

/** Returns the value of a flag, if it is given. */
export function flagValue(given: readonly GivenFlag[], name: string): string | undefined {
  return given.findLast((flag) => flag.name === name)?.value;
}

/** Returns the settings that have one flag each. */
function plainSettingsOf(given: readonly GivenFlag[]): MemberSettings {
  const settings: Record<string, unknown> = {};
  for (const [setting, { name, kind, zero }] of Object.entries(settingFlags)) {
    const text = flagValue(given, name);
    if (text === undefined) continue;
    const amount = kind === 'duration' ? parseDuration(text) : Number(text);
    const value = kind === 'boolean' ? booleanLiterals.get(text) : amount || zero;
    if (value !== undefined) settings[setting] = value;
  }
  return settings;
}

/** Returns the settings that follow from two flags: the timers, and automatic compaction. */
function pairedSettingsOf(given: readonly GivenFlag[]): MemberSettings {
  const heartbeat = flagValue(given, 'heartbeat-interval');
  const election = flagValue(given, 'election-timeout');
  const mode = flagValue(given, 'auto-compaction-mode');
  const retention = flagValue(given, 'auto-compaction-retention');
  const heartbeatIntervalMs = Number(heartbeat ?? memberDefaults.heartbeatIntervalMs);
  const electionMs = Number(election ?? memberDefaults.electionTicks * memberDefaults.heartbeatIntervalMs);
  const electionTicks = electionTicksOf(electionMs, heartbeatIntervalMs);
  const autoCompaction = autoCompactionOf(mode || 'periodic', retention || '0');
  return {
    ...((heartbeat ?? election) !== undefined && { heartbeatIntervalMs, electionTicks }),
    ...((mode ?? retention) !== undefined && { autoCompaction }),
  };
}

/** Returns the number of members that `--initial-cluster` names. A member can have several URLs. */
export function initialClusterSize({ given }: ClusterFlags): number {
  return new Set(flagValue(given, 'initial-cluster')?.match(/[^,=]+(?==)/g)).size;
}

/**
 * Adds notes for the flags that the simulation owns, and for the others that the run's etcd `lacks`. Throws
 * UsageError if no known release has such a flag either.
 */
export function noteUnapplied(
  world: Pick<World, 'warn'>,
  { given }: ClusterFlags,
  lacks: (flag: GivenFlag) => boolean,
): void {
  const list = (flags: readonly GivenFlag[]): string => flags.map(({ label }) => label).join(', ');
  const owned = given.filter(({ appliedBy }) => appliedBy === 'neither');
  const missing = given.filter((flag) => !owned.includes(flag) && lacks(flag));
  const unknown = missing.filter(({ name }) => !flagRules.has(name));
  if (unknown.length > 0)
    throw new UsageError(`etcd(): etcd has no flag ${list(unknown)}. \`etcd --help\` lists the flags.`);
  if (owned.length > 0)
    world.warn(
      msg('etcd/owned-flags', 'the simulation sets up hosts, files, security and logs, and ignores {flags}', {
        flags: list(owned),
      }),
      { kind: 'leftOut' },
    );
  if (missing.length > 0)
    world.warn(
      msg('etcd/missing-flags', 'this etcd does not have {flags}. To run another release, use --etcd', {
        flags: list(missing),
      }),
      { kind: 'leftOut' },
    );
}
