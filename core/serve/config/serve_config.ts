/**
 * Validates the flags and converts them to a `ServeConfig` without reading any files. Invalid input throws a
 * ConfigError, with etcd's message where etcd has one.
 */
import { compareStrings } from '../../base/bytes.ts';
import {
  type AutoCompaction,
  quotaBytes as standardQuotaBytes,
  watchProgressIntervalMs,
} from '../../limits.ts';
import type { LogLevel } from '../../ports.ts';
import { type JwtAlgorithm, jwtAlgorithms, jwtTtlSeconds } from '../../store/auth/tokens.ts';
import { autoCompactionOf, ConfigError, electionTicksOf, parseDuration } from '../../server/flag_values.ts';
import type { FlagValues } from './flags.ts';

export interface TlsFiles {
  readonly certFile: string;
  readonly keyFile: string;
  readonly trustedCaFile: string;
  readonly clientCertAuth: boolean;
  /** Generate a self-signed certificate if none is given. */
  readonly auto: boolean;
}

interface NamedMember {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** etcd 3.4's log formats: plain text, or one JSON object per line. */
export type LogFormat = 'capnslog' | 'zap';

/** The validated flags and environment variables of `detcd etcd serve`. */
export interface ServeConfig {
  readonly name: string;
  readonly dataDirectory: string;
  readonly listenClientUrls: readonly ListenUrl[];
  /** These URLs serve only /metrics and the health checks. */
  readonly listenMetricsUrls: readonly ListenUrl[];
  readonly advertiseClientUrls: readonly string[];
  readonly listenPeerUrls: readonly ListenUrl[];
  readonly advertisePeerUrls: readonly string[];
  /** The initial members, in the order given. */
  readonly initialCluster: readonly NamedMember[];
  readonly joinsExisting: boolean;
  readonly clusterToken: string;
  readonly snapshotCount: number;
  readonly heartbeatIntervalMs: number;
  readonly electionTicks: number;
  readonly advancesElection: boolean;
  readonly quotaBytes: number;
  readonly autoCompaction: AutoCompaction;
  readonly strictReconfiguration: boolean;
  readonly learnersMax: number;
  readonly watchProgressIntervalMs: number;
  readonly forceNewCluster: boolean;
  /** The index given to --skip-entry, or 0 if there is none. */
  readonly skippedEntry: number;
  readonly leaseCheckpoints: boolean;
  readonly corruptCheckMs: number;
  readonly compactionBatchLimit: number;
  readonly streamsMax: number;
  readonly enableV2: boolean;
  /** Allowed CORS origins. `*` allows all. */
  readonly cors: readonly string[];
  /** Allowed Host header names for plain HTTP. `*` allows all. */
  readonly hostWhitelist: readonly string[];
  readonly clientTls: TlsFiles;
  readonly peerTls: TlsFiles;
  readonly authToken: AuthTokenOptions;
  readonly authTokenTtlSeconds: number;
  readonly bcryptCost: number;
  readonly logLevel: LogLevel;
  readonly logFormat: LogFormat;
  readonly metrics: 'basic' | 'extensive';
}

/** Converts the parsed flags to a `ServeConfig`. Throws ConfigError if they are invalid. */
export function serveConfigOf(flags: FlagValues): ServeConfig {
  const name = flags.text('name');
  const heartbeatIntervalMs = flags.count('heartbeat-interval');
  const listenClientUrls = parseListenUrls('listen-client-urls', flags.text('listen-client-urls'));
  if (flags.isGiven('listen-client-urls') && !flags.isGiven('advertise-client-urls')) {
    throw new ConfigError('--advertise-client-urls is required when --listen-client-urls is set explicitly');
  }
  const metricsUrls = flags.text('listen-metrics-urls');
  const listenMetricsUrls = metricsUrls === '' ? [] : parseListenUrls('listen-metrics-urls', metricsUrls);
  const advertisePeerUrls = parseUrls(
    'initial-advertise-peer-urls',
    flags.text('initial-advertise-peer-urls'),
  );
  const config: ServeConfig = {
    name,
    dataDirectory: flags.text('data-dir') === '' ? `${name}.etcd` : flags.text('data-dir'),
    listenClientUrls,
    listenMetricsUrls,
    advertiseClientUrls: parseUrls('advertise-client-urls', flags.text('advertise-client-urls')),
    listenPeerUrls: parseListenUrls('listen-peer-urls', flags.text('listen-peer-urls')),
    advertisePeerUrls,
    initialCluster: initialClusterOf(flags, advertisePeerUrls),
    joinsExisting: choiceOf(flags, 'initial-cluster-state', ['new', 'existing']) === 'existing',
    clusterToken: flags.text('initial-cluster-token'),
    snapshotCount: atLeast(flags, 'snapshot-count', 1),
    heartbeatIntervalMs,
    electionTicks: electionTicksOf(flags.count('election-timeout'), heartbeatIntervalMs),
    advancesElection: flags.boolean('initial-election-tick-advance'),
    quotaBytes: flags.count('quota-backend-bytes') || standardQuotaBytes,
    autoCompaction: autoCompactionOf(
      flags.text('auto-compaction-mode'),
      flags.text('auto-compaction-retention'),
    ),
    strictReconfiguration: flags.boolean('strict-reconfig-check'),
    learnersMax: flags.count('max-learners'),
    watchProgressIntervalMs: progressIntervalMsOf(flags),
    forceNewCluster: flags.boolean('force-new-cluster'),
    skippedEntry: flags.count('skip-entry'),
    leaseCheckpoints: flags.boolean('experimental-enable-lease-checkpoint'),
    corruptCheckMs: flags.duration('experimental-corrupt-check-time'),
    compactionBatchLimit: atLeast(flags, 'experimental-compaction-batch-limit', 1),
    streamsMax: atLeast(flags, 'max-concurrent-streams', 1),
    enableV2: flags.boolean('enable-v2'),
    cors: corsOf(flags.text('cors')),
    hostWhitelist: flags
      .text('host-whitelist')
      .split(',')
      .map((host) => host.trim()),
    clientTls: tlsOf(flags, ''),
    peerTls: tlsOf(flags, 'peer-'),
    authToken: parseAuthToken(flags.text('auth-token')),
    authTokenTtlSeconds: atLeast(flags, 'auth-token-ttl', 1),
    bcryptCost: bcryptCostOf(flags),
    logLevel: logLevelOf(flags),
    logFormat: choiceOf(flags, 'logger', ['capnslog', 'zap']),
    metrics: choiceOf(flags, 'metrics', ['basic', 'extensive']),
  };
  checkTls([...config.listenClientUrls, ...listenMetricsUrls], config.clientTls, '', 'client');
  checkTls(config.listenPeerUrls, config.peerTls, 'peer-', 'peer');
  return config;
}

/** As in etcd, 0 selects the default, and the shortest interval is 100 ms. */
function progressIntervalMsOf(flags: FlagValues): number {
  return Math.max(
    100,
    Math.round(flags.duration('watch-progress-notify-interval')) || watchProgressIntervalMs,
  );
}

function corsOf(value: string): readonly string[] {
  if (value === '') return [];
  return value === '*' ? [value] : parseUrls('cors', value);
}

function choiceOf<Choice extends string>(
  flags: FlagValues,
  name: string,
  choices: readonly Choice[],
): Choice {
  const value = flags.text(name);
  const found = choices.find((choice) => choice === value);
  if (found !== undefined) return found;
  throw new ConfigError(`invalid value "${value}" for flag -${name}: expected ${choices.join(' or ')}`);
}

function atLeast(flags: FlagValues, name: string, minimum: number): number {
  const value = flags.count(name);
  if (value >= minimum) return value;
  throw new ConfigError(`--${name}: expected ${minimum} or more, got ${value}`);
}

function bcryptCostOf(flags: FlagValues): number {
  const cost = flags.count('bcrypt-cost');
  if (cost >= 4 && cost <= 31) return cost;
  throw new ConfigError(`--bcrypt-cost: expected 4 to 31, got ${cost}`);
}

function logLevelOf(flags: FlagValues): LogLevel {
  const level = choiceOf(flags, 'log-level', ['debug', 'info', 'warn', 'error', 'panic', 'fatal']);
  if (level === 'warn') return 'warning';
  return level === 'panic' || level === 'fatal' ? 'error' : level;
}

/** Parses `a=URL,b=URL,a=URL`. A member with several URLs appears once per URL. */
function initialClusterOf(flags: FlagValues, advertised: readonly string[]): readonly NamedMember[] {
  const name = flags.text('name');
  if (!flags.isGiven('initial-cluster')) return [{ name, peerUrls: advertised }];
  const urls = new Map<string, string[]>();
  for (const part of flags.text('initial-cluster').split(',')) {
    const at = part.indexOf('=');
    const [member, url] = [part.slice(0, at).trim(), part.slice(at + 1).trim()];
    if (at <= 0 || url === '') {
      throw new ConfigError(`--initial-cluster: expected NAME=URL,NAME=URL, got "${part}"`);
    }
    urls.set(member, [...(urls.get(member) ?? []), ...parseUrls('initial-cluster', url)]);
  }
  const own = urls.get(name);
  if (own === undefined) {
    throw new ConfigError(`couldn't find local name "${name}" in the initial cluster configuration`);
  }
  if (own.toSorted(compareStrings).join() !== advertised.toSorted(compareStrings).join()) {
    throw new ConfigError(
      `--initial-cluster has ${name}=${own.join(',')} but missing from --initial-advertise-peer-urls=${advertised.join(',')}`,
    );
  }
  return [...urls].map(([member, peerUrls]) => ({ name: member, peerUrls }));
}

function tlsOf(flags: FlagValues, prefix: '' | 'peer-'): TlsFiles {
  return {
    certFile: flags.text(`${prefix}cert-file`),
    keyFile: flags.text(`${prefix}key-file`),
    trustedCaFile: flags.text(`${prefix}trusted-ca-file`),
    clientCertAuth: flags.boolean(`${prefix}client-cert-auth`),
    auto: flags.boolean(`${prefix}auto-tls`),
  };
}

function checkTls(
  urls: readonly ListenUrl[],
  { certFile, keyFile, trustedCaFile, clientCertAuth, auto }: TlsFiles,
  prefix: string,
  role: string,
): void {
  const given = certFile !== '' && keyFile !== '';
  if ((certFile === '') !== (keyFile === '')) {
    throw new ConfigError(`--${prefix}cert-file and --${prefix}key-file must be given together`);
  }
  const secure = urls.find(({ isSecure }) => isSecure);
  if (secure !== undefined && !given && !auto) {
    throw new ConfigError(
      `TLS key/cert (--${prefix}cert-file, --${prefix}key-file) must be provided for ${role} url ${secure.text} with HTTPS scheme`,
    );
  }
  if (clientCertAuth && trustedCaFile === '') {
    throw new ConfigError(`--${prefix}client-cert-auth needs --${prefix}trusted-ca-file`);
  }
}

/** The parsed value of --auth-token. */
export type AuthTokenOptions =
  | { readonly kind: 'simple' }
  | {
      readonly kind: 'jwt';
      readonly algorithm: JwtAlgorithm;
      /** Paths of the key files. HMAC algorithms use only `privateKey`. */
      readonly publicKey: string | null;
      readonly privateKey: string | null;
      readonly ttlSeconds: number;
    };

/** Parses the value of --auth-token. Throws ConfigError with etcd's message if it is invalid. */
function parseAuthToken(value: string): AuthTokenOptions {
  const [kind = '', ...parts] = value.split(',');
  if (kind === 'simple' || kind === '') return { kind: 'simple' };
  if (kind !== 'jwt') throw new ConfigError(`--auth-token: unknown token type: ${kind}`);
  const options = new Map<string, string>();
  for (const part of parts) {
    const at = part.indexOf('=');
    const name = at < 0 ? part : part.slice(0, at);
    if (at < 0 || !['sign-method', 'pub-key', 'priv-key', 'ttl'].includes(name) || options.has(name)) {
      const expected = 'sign-method=, pub-key=, priv-key= and ttl=, each once';
      throw new ConfigError(`--auth-token: auth: invalid auth options: expected ${expected}, got "${part}"`);
    }
    options.set(name, part.slice(at + 1));
  }
  const algorithm = jwtAlgorithms.find((known) => known === options.get('sign-method'));
  if (algorithm === undefined) {
    throw new ConfigError(
      `--auth-token: auth: unknown signature method: expected one of ${jwtAlgorithms.join(', ')}, got "${options.get('sign-method') ?? ''}"`,
    );
  }
  const publicKey = options.get('pub-key') ?? null;
  const privateKey = options.get('priv-key') ?? null;
  if (privateKey === null && (publicKey === null || algorithm.startsWith('HS'))) {
    throw new ConfigError(`--auth-token: auth: missing key data: ${algorithm} needs priv-key=FILE`);
  }
  return { kind: 'jwt', algorithm, publicKey, privateKey, ttlSeconds: ttlOf(options.get('ttl')) };
}

function ttlOf(text: string | undefined): number {
  if (text === undefined) return jwtTtlSeconds;
  const ms = parseDuration(text);
  if (ms === null || ms < 1000) {
    throw new ConfigError(`--auth-token: expected ttl=TIME of 1s or more such as 10m, got "${text}"`);
  }
  return Math.floor(ms / 1000);
}

export interface ListenUrl {
  readonly text: string;
  readonly isSecure: boolean;
  /** An IP address or localhost. */
  readonly host: string;
  readonly port: number;
}

/**
 * Parses and sorts a list of URLs. Each needs a scheme, host and port, and no path. Throws ConfigError with
 * etcd's message.
 */
function parseUrls(flag: string, value: string): readonly string[] {
  const texts = value.split(',').map((text) => text.trim());
  for (const text of texts) checkUrl(flag, text);
  return texts.toSorted(compareStrings);
}

function checkUrl(flag: string, text: string): void {
  const invalid = (reason: string): ConfigError =>
    new ConfigError(`invalid value "${text}" for flag -${flag}: ${reason}`);
  const match = /^([a-zA-Z][a-zA-Z0-9+.-]*):\/\/([^/?#]*)(.*)$/.exec(text);
  if (match === null) {
    throw invalid(`URL scheme must be http, https, unix, or unixs: ${text}`);
  }
  const [, scheme = '', authority = '', rest = ''] = match;
  if (scheme === 'unix' || scheme === 'unixs') throw invalid('unix sockets are not supported');
  if (scheme !== 'http' && scheme !== 'https') {
    throw invalid(`URL scheme must be http, https, unix, or unixs: ${text}`);
  }
  const port = /^(?:\[[^\]]*\]|[^:[\]]*):(\d+)$/.exec(authority)?.[1];
  if (port === undefined) throw invalid(`URL address does not have the form "host:port": ${text}`);
  if (Number(port) > 65535) throw invalid(`port ${port} is above 65535`);
  if (rest !== '') throw invalid(`URL must not contain a path: ${text}`);
}

/**
 * Parses URLs to listen on. Rejects host names other than localhost, because they don't identify a local
 * interface.
 */
function parseListenUrls(flag: string, value: string): readonly ListenUrl[] {
  return parseUrls(flag, value).map((text) => {
    const [, scheme, authority] = /^(https?):\/\/(.*)$/.exec(text) as unknown as [string, string, string];
    const at = authority.lastIndexOf(':');
    const host = authority.slice(0, at).replace(/^\[|\]$/g, '');
    const isAddress = /^\d+\.\d+\.\d+\.\d+$/.test(host) || host.includes(':');
    if (!isAddress && host !== 'localhost' && host !== '') {
      throw new ConfigError(`expected IP in URL for binding (${text})`);
    }
    return { text, isSecure: scheme === 'https', host, port: Number(authority.slice(at + 1)) };
  });
}
