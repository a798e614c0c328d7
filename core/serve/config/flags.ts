/**
 * The flags of `detcd serve`: etcd 3.4's, in Go's forms. Each may come from the environment instead: ETCD_DATA_DIR is --data-dir. Here are
 * the table of them and how they are read; what they mean together is in serve_config.ts.
 */
import { ConfigError } from './errors.ts';

/** etcd's flags that `detcd serve` has, in the groups and order of its help. */
type FlagKind = 'text' | 'boolean' | 'count' | 'duration';

export interface FlagSpec {
  readonly name: string;
  readonly kind: FlagKind;
  readonly standard: string;
  readonly help: string;
}

interface FlagGroup {
  readonly title: string;
  readonly flags: readonly FlagSpec[];
}

const textFlag = (name: string, standard: string, help: string): FlagSpec => ({
  name,
  kind: 'text',
  standard,
  help,
});
const booleanFlag = (name: string, standard: 'true' | 'false', help: string): FlagSpec => ({
  name,
  kind: 'boolean',
  standard,
  help,
});
const countFlag = (name: string, standard: string, help: string): FlagSpec => ({
  name,
  kind: 'count',
  standard,
  help,
});
const durationFlag = (name: string, standard: string, help: string): FlagSpec => ({
  name,
  kind: 'duration',
  standard,
  help,
});

const member: readonly FlagSpec[] = [
  textFlag('name', 'default', 'the name of this member'),
  textFlag('data-dir', '', 'the data directory; NAME.etcd if not given'),
  textFlag('listen-client-urls', 'http://localhost:2379', 'where clients are served, comma separated'),
  textFlag('advertise-client-urls', 'http://localhost:2379', 'what clients are told to come to'),
  textFlag('listen-peer-urls', 'http://localhost:2380', 'where other members are served'),
  textFlag('initial-advertise-peer-urls', 'http://localhost:2380', 'what other members are told to come to'),
  countFlag('snapshot-count', '100000', 'applied entries from one snapshot to the next'),
  countFlag('heartbeat-interval', '100', 'milliseconds of a tick'),
  countFlag('election-timeout', '1000', 'milliseconds without a leader until an election'),
  booleanFlag('initial-election-tick-advance', 'true', 'hold the first election early'),
  countFlag('quota-backend-bytes', '0', 'database size above which writes are refused; 0: 2 GiB'),
  countFlag('max-concurrent-streams', '20000', 'gRPC calls at a time on one connection'),
  textFlag('listen-metrics-urls', '', 'addresses that answer /metrics and /health alone, comma separated'),
  booleanFlag('enable-v2', 'false', 'serve the v2 API, too'),
];

const clustering: readonly FlagSpec[] = [
  textFlag('initial-cluster', '', 'NAME=URL of all first members; this one alone if not given'),
  textFlag('initial-cluster-state', 'new', 'new or existing'),
  textFlag('initial-cluster-token', 'etcd-cluster', 'tells clusters with the same addresses apart'),
  booleanFlag('strict-reconfig-check', 'true', 'refuse changes of the membership that could cost the quorum'),
  booleanFlag('force-new-cluster', 'false', 'forget the other members and go on alone'),
  countFlag('skip-entry', '0', 'index of an entry that could not be applied and is to be passed over'),
  textFlag('auto-compaction-mode', 'periodic', 'periodic or revision'),
  textFlag('auto-compaction-retention', '0', 'hours, a time such as 5m, or revisions to keep; 0: all'),
];

const security: readonly FlagSpec[] = [
  textFlag('cert-file', '', 'certificate for clients (PEM)'),
  textFlag('key-file', '', 'its key (PEM)'),
  booleanFlag('client-cert-auth', 'false', 'clients must show a certificate'),
  textFlag('trusted-ca-file', '', 'whose certificates of clients are good (PEM)'),
  booleanFlag('auto-tls', 'false', 'make a certificate for clients'),
  textFlag('peer-cert-file', '', 'certificate for other members'),
  textFlag('peer-key-file', '', 'its key'),
  booleanFlag('peer-client-cert-auth', 'false', 'other members must show a certificate'),
  textFlag('peer-trusted-ca-file', '', 'whose certificates of members are good'),
  booleanFlag('peer-auto-tls', 'false', 'make a certificate for other members'),
  textFlag('cors', '', 'origins (URLs) of web pages that may ask, comma separated; *: all'),
  textFlag('host-whitelist', '*', 'names by which plain HTTP may call this member, comma separated; *: all'),
  textFlag('auth-token', 'simple', 'simple, or jwt,sign-method=...,pub-key=...,priv-key=...,ttl=...'),
  countFlag('auth-token-ttl', '300', 'seconds that a simple token lives on after its last use'),
  countFlag('bcrypt-cost', '10', 'rounds of password hashes, 4 to 31, as a power of two'),
];

const other: readonly FlagSpec[] = [
  textFlag('logger', 'capnslog', 'form of the log: capnslog (lines) or zap (JSON)'),
  textFlag('log-level', 'info', 'debug, info, warn or error'),
  textFlag('metrics', 'basic', 'what /metrics tells: basic, or extensive, with the times of gRPC calls'),
  booleanFlag(
    'experimental-enable-lease-checkpoint',
    'false',
    'write the time left of long leases into the log',
  ),
  durationFlag('experimental-corrupt-check-time', '0s', 'how often members are compared; 0s: never'),
  countFlag('experimental-compaction-batch-limit', '1000', 'revisions in one step of a compaction'),
];

export const flagGroups: readonly FlagGroup[] = [
  { title: 'Member', flags: member },
  { title: 'Clustering', flags: clustering },
  { title: 'Security', flags: security },
  { title: 'Other', flags: other },
];

export const flagSpecs: readonly FlagSpec[] = flagGroups.flatMap(({ flags }) => flags);

/** Flags that etcd 3.4 has and `detcd serve` does not: whoever uses one should not be told that it is a typing error. */
export const flagsOfEtcdOnly: ReadonlySet<string> = new Set(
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
    'socket-reuse-port socket-reuse-address',
  ].flatMap((line) => line.split(' ')),
);

/** What was given for each flag, and where. Flags that were not given have their standard value. */
export class FlagValues {
  private readonly given: ReadonlyMap<string, string>;

  constructor(given: ReadonlyMap<string, string>) {
    this.given = given;
  }

  isGiven(name: string): boolean {
    return this.given.has(name);
  }

  text(name: string): string {
    return this.given.get(name) ?? specNamed(name).standard;
  }

  boolean(name: string): boolean {
    return booleanWords.get(this.text(name)) === true;
  }

  count(name: string): number {
    return Number(this.text(name));
  }

  /** Milliseconds. */
  duration(name: string): number {
    return parseDuration(this.text(name)) ?? 0;
  }
}

interface ReadFlags {
  readonly values: FlagValues;
  /** What a person should know, for the log. */
  readonly warnings: readonly string[];
}

const byName: ReadonlyMap<string, FlagSpec> = new Map(flagSpecs.map((spec) => [spec.name, spec]));

function specNamed(name: string): FlagSpec {
  const spec = byName.get(name);
  if (spec === undefined) throw new ConfigError(`there is no flag --${name}`);
  return spec;
}

/** Go's words for true and false. */
export const booleanWords: ReadonlyMap<string, boolean> = new Map([
  ...['1', 't', 'T', 'true', 'TRUE', 'True'].map((word) => [word, true] as const),
  ...['0', 'f', 'F', 'false', 'FALSE', 'False'].map((word) => [word, false] as const),
]);

/**
 * Reads flags in Go's forms (`-name value`, `--name=value`, a boolean alone) and the environment: ETCD_NAME stands for --name. What is
 * given in both is refused, as etcd does. Throws ConfigError.
 */
export function readFlags(
  args: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): ReadFlags {
  const given = fromArguments(args);
  const warnings: string[] = [];
  for (const [variable, value] of Object.entries(environment)) {
    if (!variable.startsWith('ETCD_') || value === undefined || value === '') continue;
    const name = variable.slice('ETCD_'.length).toLowerCase().replaceAll('_', '-');
    const spec = byName.get(name);
    if (spec === undefined) {
      warnings.push(`unrecognized environment variable ${variable}`);
    } else if (given.has(name)) {
      throw new ConfigError(
        `conflicting environment variable "${variable}" is shadowed by corresponding command-line flag (either unset environment variable or disable flag)`,
      );
    } else {
      checkValue(spec, value, variable);
      given.set(name, value);
    }
  }
  return { values: new FlagValues(given), warnings };
}

function fromArguments(args: readonly string[]): Map<string, string> {
  const given = new Map<string, string>();
  for (let at = 0; at < args.length; at++) {
    const argument = args[at] as string;
    const match = /^--?([^-=][^=]*)(?:=([\s\S]*))?$/.exec(argument);
    if (match === null) throw new ConfigError(`'${argument}' is not a valid flag`);
    const name = match[1] as string;
    const spec = byName.get(name);
    if (spec === undefined) {
      throw new ConfigError(
        flagsOfEtcdOnly.has(name)
          ? `--${name} is a flag of etcd that detcd does not have`
          : `flag provided but not defined: -${name}`,
      );
    }
    let value = match[2];
    if (value === undefined) {
      if (spec.kind === 'boolean') value = 'true';
      else if (at + 1 < args.length) value = args[++at] as string;
      else throw new ConfigError(`flag needs an argument: -${name}`);
    }
    checkValue(spec, value, `flag -${name}`);
    given.set(name, value);
  }
  return given;
}

const expectations: Readonly<Record<FlagSpec['kind'], string>> = {
  text: 'a text',
  boolean: 'true or false',
  count: 'a whole number from 0 to 2^53 - 1',
  duration: 'a time such as 500ms, 10s or 1h30m',
};

function checkValue({ kind }: FlagSpec, value: string, place: string): void {
  const fits =
    kind === 'text' ||
    (kind === 'boolean' && booleanWords.has(value)) ||
    (kind === 'count' && /^\d+$/.test(value) && Number.isSafeInteger(Number(value))) ||
    (kind === 'duration' && parseDuration(value) !== null);
  if (fits) return;
  throw new ConfigError(`invalid value "${value}" for ${place}: expected ${expectations[kind]}`);
}

const unitMs: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};

/** Go's durations, such as 1h30m, in milliseconds; null if it is none. */
export function parseDuration(text: string): number | null {
  if (text === '0') return 0;
  if (!/^(?:\d+(?:\.\d+)?(?:ns|us|µs|ms|s|m|h))+$/.test(text)) return null;
  let ms = 0;
  for (const [, count, unit] of text.matchAll(/(\d+(?:\.\d+)?)(ns|us|µs|ms|s|m|h)/g)) {
    ms += Number(count) * (unitMs[unit as string] as number);
  }
  return Number.isSafeInteger(Math.round(ms)) ? ms : null;
}
