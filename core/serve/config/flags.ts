/**
 * Defines and parses the flags of `detcd etcd serve`, which are etcd's flags in Go syntax. Each flag can
 * also be set by an environment variable: ETCD_DATA_DIR sets --data-dir. serve_config.ts validates
 * combinations of flags.
 */
import {
  booleanLiterals,
  checkValue,
  ConfigError,
  type FlagKind,
  flagOfVariable,
  parseArguments,
  parseDuration,
} from '../../server/flag_values.ts';

export interface FlagSpec {
  readonly name: string;
  readonly kind: FlagKind;
  readonly defaultValue: string;
  readonly help: string;
}

interface FlagGroup {
  readonly title: string;
  readonly flags: readonly FlagSpec[];
}

const textFlag = (name: string, defaultValue: string, help: string): FlagSpec => ({
  name,
  kind: 'text',
  defaultValue,
  help,
});
const booleanFlag = (name: string, defaultValue: 'true' | 'false', help: string): FlagSpec => ({
  name,
  kind: 'boolean',
  defaultValue,
  help,
});
const countFlag = (name: string, defaultValue: string, help: string): FlagSpec => ({
  name,
  kind: 'count',
  defaultValue,
  help,
});
const durationFlag = (name: string, defaultValue: string, help: string): FlagSpec => ({
  name,
  kind: 'duration',
  defaultValue,
  help,
});

const member: readonly FlagSpec[] = [
  textFlag('name', 'default', 'the name of this member'),
  textFlag('data-dir', '', 'the data directory (default: NAME.etcd)'),
  textFlag('listen-client-urls', 'http://localhost:2379', 'URLs to listen on for clients, comma separated'),
  textFlag('advertise-client-urls', 'http://localhost:2379', 'client URLs to advertise'),
  textFlag('listen-peer-urls', 'http://localhost:2380', 'URLs to listen on for peers'),
  textFlag('initial-advertise-peer-urls', 'http://localhost:2380', 'peer URLs to advertise'),
  countFlag('snapshot-count', '10000', 'number of applied entries between snapshots'),
  countFlag('heartbeat-interval', '100', 'heartbeat interval in milliseconds'),
  countFlag('election-timeout', '1000', 'election timeout in milliseconds'),
  booleanFlag('initial-election-tick-advance', 'true', 'start the first election early'),
  countFlag('quota-backend-bytes', '0', 'database size above which writes are refused; 0: 2 GiB'),
  countFlag('max-concurrent-streams', '20000', 'maximum concurrent gRPC calls per connection'),
  textFlag('listen-metrics-urls', '', 'URLs that serve only /metrics and the health checks, comma separated'),
  durationFlag(
    'watch-progress-notify-interval',
    '10m',
    'interval of progress notifications to idle watchers',
  ),
  booleanFlag('enable-v2', 'false', 'also serve the v2 API'),
];

const clustering: readonly FlagSpec[] = [
  textFlag('initial-cluster', '', 'NAME=URL of each initial member (default: only this member)'),
  textFlag('initial-cluster-state', 'new', 'new or existing'),
  textFlag('initial-cluster-token', 'etcd-cluster', 'distinguishes clusters that have the same URLs'),
  booleanFlag('strict-reconfig-check', 'true', 'reject membership changes that could lose quorum'),
  countFlag('max-learners', '1', 'number of learners above which this member refuses to add one'),
  booleanFlag('force-new-cluster', 'false', 'remove all other members and continue as a one-member cluster'),
  countFlag('skip-entry', '0', 'index of an entry to skip because applying it failed'),
  textFlag('auto-compaction-mode', 'periodic', 'periodic or revision'),
  textFlag(
    'auto-compaction-retention',
    '0',
    'history to keep: hours, a duration such as 5m, or revisions; 0: all',
  ),
];

const security: readonly FlagSpec[] = [
  textFlag('cert-file', '', 'TLS certificate for client connections (PEM)'),
  textFlag('key-file', '', 'private key for --cert-file (PEM)'),
  booleanFlag('client-cert-auth', 'false', 'require a certificate from clients'),
  textFlag('trusted-ca-file', '', 'CA that signs client certificates (PEM)'),
  booleanFlag('auto-tls', 'false', 'generate a self-signed certificate for client connections'),
  textFlag('peer-cert-file', '', 'TLS certificate for peer connections'),
  textFlag('peer-key-file', '', 'private key for --peer-cert-file'),
  booleanFlag('peer-client-cert-auth', 'false', 'require a certificate from peers'),
  textFlag('peer-trusted-ca-file', '', 'CA that signs peer certificates'),
  booleanFlag('peer-auto-tls', 'false', 'generate a self-signed certificate for peer connections'),
  textFlag('cors', '', 'allowed CORS origins (URLs), comma separated; *: all'),
  textFlag('host-whitelist', '*', 'allowed Host names for plain HTTP, comma separated; *: all'),
  textFlag('auth-token', 'simple', 'simple, or jwt,sign-method=...,pub-key=...,priv-key=...,ttl=...'),
  countFlag('auth-token-ttl', '300', 'seconds until an unused simple token expires'),
  countFlag('bcrypt-cost', '10', 'bcrypt cost for password hashes, 4 to 31'),
];

const other: readonly FlagSpec[] = [
  textFlag('logger', 'capnslog', 'log format: capnslog (text) or zap (JSON)'),
  textFlag('log-level', 'info', 'debug, info, warn or error'),
  textFlag('metrics', 'basic', 'basic, or extensive to add gRPC latency histograms to /metrics'),
  booleanFlag(
    'experimental-enable-lease-checkpoint',
    'false',
    'checkpoint the remaining TTL of long leases in the Raft log',
  ),
  durationFlag('experimental-corrupt-check-time', '0s', 'interval between corruption checks; 0s: never'),
  countFlag('experimental-compaction-batch-limit', '1000', 'revisions deleted per compaction batch'),
];

export const flagGroups: readonly FlagGroup[] = [
  { title: 'Member', flags: member },
  { title: 'Clustering', flags: clustering },
  { title: 'Security', flags: security },
  { title: 'Other', flags: other },
];

export const flagSpecs: readonly FlagSpec[] = flagGroups.flatMap(({ flags }) => flags);

/**
 * etcd's flags that `detcd etcd serve` does not support. They get their own error so that they don't look
 * like typos.
 */
export const unsupportedEtcdFlags: ReadonlySet<string> = new Set(
  [
    'config-file wal-dir max-snapshots max-wals backend-batch-interval backend-batch-limit max-txn-ops',
    'max-request-bytes grpc-keepalive-min-time grpc-keepalive-interval',
    'grpc-keepalive-timeout discovery discovery-fallback discovery-proxy discovery-srv',
    'discovery-srv-name pre-vote client-crl-file client-cert-allowed-hostname peer-cert-allowed-cn',
    'peer-cert-allowed-hostname peer-crl-file cipher-suites enable-pprof',
    'log-outputs debug log-package-levels proxy proxy-failure-wait',
    'proxy-refresh-interval proxy-dial-timeout proxy-write-timeout proxy-read-timeout',
    'experimental-initial-corrupt-check experimental-enable-v2v3',
    'experimental-peer-skip-client-san-verification experimental-backend-bbolt-freelist-type',
    'socket-reuse-port socket-reuse-address feature-gates',
  ].flatMap((line) => line.split(' ')),
);

/** Parsed flag values. A flag that was not given has its default value. */
export class FlagValues {
  private readonly given: ReadonlyMap<string, string>;

  constructor(given: ReadonlyMap<string, string>) {
    this.given = given;
  }

  isGiven(name: string): boolean {
    return this.given.has(name);
  }

  text(name: string): string {
    return this.given.get(name) ?? specNamed(name).defaultValue;
  }

  boolean(name: string): boolean {
    return booleanLiterals.get(this.text(name)) === true;
  }

  count(name: string): number {
    return Number(this.text(name));
  }

  /** Returns the value in milliseconds. */
  duration(name: string): number {
    return parseDuration(this.text(name)) ?? 0;
  }
}

interface ParsedFlags {
  readonly values: FlagValues;
  /** Warnings to log at startup. */
  readonly warnings: readonly string[];
}

const byName: ReadonlyMap<string, FlagSpec> = new Map(flagSpecs.map((spec) => [spec.name, spec]));

function specNamed(name: string): FlagSpec {
  const spec = byName.get(name);
  if (spec === undefined) throw new ConfigError(`unknown flag --${name}`);
  return spec;
}

/**
 * Parses flags in Go syntax (`-name value`, `--name=value`, or a bare boolean flag) and ETCD_* environment
 * variables. Like etcd, it rejects a flag that is set in both places. Throws ConfigError.
 */
export function readFlags(
  args: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): ParsedFlags {
  const given = parseArguments(args, kindOf);
  const warnings: string[] = [];
  for (const [variable, value] of Object.entries(environment)) {
    if (!variable.startsWith('ETCD_') || value === undefined || value === '') continue;
    const name = flagOfVariable(variable);
    const spec = byName.get(name);
    if (spec === undefined) {
      warnings.push(`unrecognized environment variable ${variable}`);
    } else if (given.has(name)) {
      throw new ConfigError(
        `conflicting environment variable "${variable}" is shadowed by corresponding command-line flag (either unset environment variable or disable flag)`,
      );
    } else {
      checkValue(spec.kind, value, variable);
      given.set(name, value);
    }
  }
  return { values: new FlagValues(given), warnings };
}

function kindOf(name: string): FlagKind {
  const spec = byName.get(name);
  if (spec === undefined) {
    throw new ConfigError(
      unsupportedEtcdFlags.has(name)
        ? `--${name} is an etcd flag that detcd does not support`
        : `flag provided but not defined: -${name}`,
    );
  }
  return spec.kind;
}
