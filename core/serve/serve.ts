/**
 * `detcd serve`: a member with all that it needs on a real machine, in the order in which it comes up:
 *
 *     the data directory and its lock
 *     TLS; who the member is: from its log, its flags, or the cluster that it joins
 *     the addresses for other members, then those for clients
 *     the member itself reads its disk and takes part
 *     "ready to serve client requests", as soon as there is a leader that knows it
 *
 * When a step fails, everything before it is taken back, and nothing is left behind.
 */
import { mkdirSync } from 'node:fs';
import type { TlsOptions } from 'node:tls';
import { useLongCopies } from '../base/bytes.ts';
import { noNode } from '../base/ids.ts';
import { nsPerSecond } from '../limits.ts';
import { type Clock, DiskError } from '../ports.ts';
import { JwtTokens, SimpleTokens, type TokenProvider } from '../store/auth/tokens.ts';
import { ConfigError, reasonOf } from './config/errors.ts';
import { type JoinedCluster, memberConfigOf } from './config/member_config.ts';
import type { ServeConfig } from './config/serve_config.ts';
import { Credentials, informationMethods, LeaderMonitor, memberMethods } from './endpoints/grpc.ts';
import { GrpcServer } from './endpoints/grpc_server.ts';
import { Gateway, HttpFace, Origins } from './endpoints/http.ts';
import { ClientFace } from './endpoints/listener.ts';
import { LockGateway, lockMethods } from './endpoints/lock.ts';
import { addHostFigures, addProcessFigures, MemberMetrics } from './endpoints/metrics.ts';
import { V2Face } from './endpoints/v2.ts';
import { DataLock } from './host/data_lock.ts';
import { ReadOnlyDisk } from './host/disk.ts';
import { MemberHost } from './host/member_host.ts';
import { NoPeers, type PeerTransport } from './host/network.ts';
import { bufferCopies, LineLog, systemRandom } from './host/ports.ts';
import { withWayOn } from './host/way_on.ts';
import { joinedCluster } from './peers/join.ts';
import { newRaftHttp, peerTlsOf, type RaftHttp } from './peers/raft_http.ts';
import { Passwords } from './security/passwords.ts';
import { isStrangers, placedReason } from './security/strangers.ts';
import { tlsOptions } from './security/tls.ts';
import { CertificateNames, jwtSigner } from './security/tokens.ts';

export { isStrangers, placedReason };

/** How often it is looked whether the member can serve yet. */
const readyPollMs = 10;

export interface ServeOptions {
  /** Where the log's lines go. */
  readonly writeLog: (line: string) => void;
  /** Reaches the other members; absent: there are none. */
  readonly peers?: PeerTransport;
  /** Who this member is in the cluster that it joins; absent: it joins none. */
  readonly joined?: JoinedCluster;
  /** The member can't go on, and the process should end. */
  readonly onFailed: (reason: string) => void;
}

/** A running member with all its faces. */
export class Served {
  readonly host: MemberHost;
  private readonly face: ClientFace;
  private readonly lock: DataLock;
  private readonly monitor: LeaderMonitor;
  private stopping: Promise<void> | null = null;

  constructor(parts: {
    readonly host: MemberHost;
    readonly face: ClientFace;
    readonly lock: DataLock;
    readonly monitor: LeaderMonitor;
  }) {
    this.host = parts.host;
    this.face = parts.face;
    this.lock = parts.lock;
    this.monitor = parts.monitor;
  }

  /** The clean end: clients are answered, everything is made durable, and the directory is free for others. Again: the same end. */
  stop(): Promise<void> {
    this.stopping ??= this.end();
    return this.stopping;
  }

  private async end(): Promise<void> {
    this.monitor.stop();
    const stopped = this.host.stop();
    await this.face.close();
    await stopped;
    this.lock.release();
  }
}

/** Starts a member. Resolves when its addresses are served; throws ConfigError for what a person can mend, and leaves nothing behind. */
export async function serve(config: ServeConfig, options: ServeOptions): Promise<Served> {
  useLongCopies(bufferCopies);
  const tokens = tokensOf(config);
  makeDataDirectory(config.dataDirectory);
  const lock = DataLock.take(config.dataDirectory);
  let host: MemberHost | null = null;
  let monitor: LeaderMonitor | null = null;
  let face: ClientFace | null = null;
  let peers: RaftHttp | null = null;
  try {
    const { clientTls, listenClientUrls, listenMetricsUrls, dataDirectory } = config;
    const tls = await tlsOptions(
      clientTls,
      [...listenClientUrls, ...listenMetricsUrls],
      dataDirectory,
      'client',
    );
    let failure = '';
    let isServing = false;
    const metrics = new MemberMetrics(config.metrics === 'extensive');
    addProcessFigures(metrics);
    let names: CertificateNames | null = null;
    const disk = new ReadOnlyDisk(dataDirectory);
    const peerTls = await peerTlsOf(config);
    const joined = options.joined ?? (await joinedCluster(config, disk, peerTls.client));
    const member = memberConfigOf(config, disk, joined);
    const { logLevel: level, logForm: form } = config;
    const log = new LineLog({ level, form, write: options.writeLog, ids: member.ids });
    if (options.peers === undefined) {
      peers = newRaftHttp(config, { member, joined, tls: peerTls, log });
      await peers.listen();
    }
    host = new MemberHost(member, {
      directory: dataDirectory,
      random: systemRandom,
      log,
      peers: options.peers ?? peers ?? new NoPeers(),
      onSync: (path, seconds) => metrics.onSync(path, seconds),
      onFailed: (reason) => {
        failure = reason;
        if (isServing) options.onFailed(withWayOn(reason, config, disk));
      },
      tokens: (clock) => (names = new CertificateNames(tokens(clock))),
      passwords: new Passwords(config.bcryptCost),
      figures: metrics.requests,
    });
    monitor = new LeaderMonitor(host.member, member.electionTicks * member.heartbeatIntervalMs);
    const credentials = new Credentials(clientTls.clientCertAuth ? names : null);
    face = await clientFace(config, { host, metrics, credentials, monitor, tls });
    await face.listen(listenClientUrls, listenMetricsUrls);
    log.line('info', `etcdserver: name = ${config.name}`);
    log.line('info', `etcdserver: data dir = ${dataDirectory}`);
    await host.start();
    if (host.isOver) throw new ConfigError(failure);
    isServing = true;
    addHostFigures(metrics, host, monitor);
    lock.lockDatabase();
    if (config.advancesElection && isAlone(host)) host.advanceElection();
    void logReadiness(host, config);
    return new Served({ host, face, lock, monitor });
  } catch (error) {
    monitor?.stop();
    await Promise.all([host?.stop(), face?.close(0), peers?.stop()]);
    lock.release();
    if (!(error instanceof ConfigError || error instanceof DiskError)) throw error;
    throw new ConfigError(withWayOn(error.message, config, new ReadOnlyDisk(config.dataDirectory)));
  }
}

/** No other member is known, so that nobody can be disturbed. */
function isAlone({ state, config }: MemberHost): boolean {
  const members = state?.membership.list() ?? [];
  return !config.joins && config.initialMembers.length <= 1 && members.length <= 1;
}

function makeDataDirectory(path: string): void {
  try {
    mkdirSync(path, { recursive: true, mode: 0o700 });
  } catch (error) {
    throw new ConfigError(`--data-dir: cannot access data directory: ${reasonOf(error)}`);
  }
}

async function clientFace(
  config: ServeConfig,
  parts: {
    readonly host: MemberHost;
    readonly metrics: MemberMetrics;
    readonly credentials: Credentials;
    readonly monitor: LeaderMonitor;
    readonly tls: TlsOptions | null;
  },
): Promise<ClientFace> {
  const { host, metrics, credentials, monitor, tls } = parts;
  const methods = [...memberMethods(host, credentials, monitor), ...lockMethods(host, credentials)];
  methods.push(...(await informationMethods(methods, host.log)));
  const grpc = new GrpcServer(methods, metrics.calls.of, config.streamsMax, host.scheduler);
  const http = new HttpFace({
    host,
    origins: new Origins(config.cors, config.hostWhitelist),
    gateway: new Gateway(host, credentials, new LockGateway(host)),
    metrics,
    v2: config.enableV2 ? new V2Face(host) : null,
  });
  return new ClientFace(grpc, http, tls, host.log);
}

/** The line that scripts wait for, in etcd's words: there is a leader, and this member is known to the cluster. */
async function logReadiness(host: MemberHost, config: ServeConfig): Promise<void> {
  const isReady = (): boolean =>
    host.member.leader !== noNode &&
    host.state !== null &&
    host.state.membership.version !== null &&
    host.state.membership.get(host.config.id)?.name === config.name;
  while (!isReady() && !host.isOver) await new Promise((resolve) => setTimeout(resolve, readyPollMs));
  if (host.isOver) return;
  host.log.line('info', 'embed: ready to serve client requests');
  for (const { isSecure, text } of config.listenClientUrls) {
    const address = text.replace(/^https?:\/\//, '');
    if (isSecure) host.log.line('info', `embed: serving client requests on ${address}`);
    else {
      const warning = `embed: serving insecure client requests on ${address}, this is strongly discouraged!`;
      host.log.line('warning', warning);
    }
  }
}

/** Makes the token provider as soon as there is a clock to judge expiries by; reads the keys at once. Throws ConfigError. */
function tokensOf(config: ServeConfig): (clock: Clock) => TokenProvider {
  const { authToken, authTokenTtlSeconds } = config;
  if (authToken.kind === 'simple') return () => new SimpleTokens(systemRandom, authTokenTtlSeconds);
  const signer = jwtSigner(authToken);
  const { ttlSeconds } = authToken;
  return (clock) => {
    const unixSeconds = Number(clock.wallNs() / BigInt(nsPerSecond));
    const originUnixSeconds = unixSeconds - Math.floor(clock.nowNs() / nsPerSecond);
    return new JwtTokens({ signer, ttlSeconds, originUnixSeconds });
  };
}
