/**
 * The servers of one `postgres()` in one run, and what an operator's tooling would do for them. All start
 * from the data directory that the setup left. It was shut down cleanly, so it is a base backup for the
 * replicas.
 *
 * A failover works as in a managed service:
 *
 *     fence      all other servers are killed, so there is never a second primary
 *     promote    the replica replays what it has received, and then accepts writes
 *     redirect   the service's host names move to the new primary and the new replicas
 *     rejoin     the others may have WAL that the new primary lacks. Each starts from the base backup again,
 *                in a new directory, and streams the new primary's history
 */
import { UsageError } from '../../base/input.ts';
import { msg, verbatim } from '../../base/message.ts';
import { type ProcessHost, tapConnections } from '../../run/machines/process.ts';
import type { SpawnedProcess } from '../../run/machines/process_machine.ts';
import type { ServiceContext } from '../../run/scenario/service.ts';
import { SqlSession } from '../../run/machines/sql.ts';
import type { World } from '../../run/world/world.ts';
import {
  type Command,
  FileImage,
  loadEngine,
  type PosixProcess,
  PosixRuntime,
} from '../../runtimes/posix/posix.ts';
import type { Property } from '../../trace/violation.ts';
import { FileError } from '../../world/disk/inodes.ts';
import { Commits } from './commits.ts';
import { postgresPort } from './protocol.ts';
import {
  configure,
  failureIn,
  firstDataDirectory,
  type PostgresSettings,
  readyLine,
  serverCommand,
  type ServerOptions,
  type ServerStart,
} from './server.ts';
import { publishPort } from '../../runtimes/forwarded_ports.ts';
import { StatementTap } from './statement_tap.ts';
import type { RecoveryScript } from '../../run/recovery/goals.ts';
import { type RecoveryStep, waitedSeconds } from '../../run/recovery/steps.ts';
import type { SqlEngine } from '../../run/machines/data_access.ts';

const sqlEngine: SqlEngine = { name: 'Postgres', duplicateCodes: ['23505'] };

/** The configuration of a primary and its replicas. */
export interface ClusterOptions extends ServerOptions {
  /** The files after the setup. */
  readonly image: FileImage;
  /** The replicas' lag without a fault. */
  readonly lagMs: number;
  readonly forced?: PostgresSettings;
}

/** One machine's server, through all its starts. */
export interface Server {
  readonly spawned: SpawnedProcess<PosixProcess>;
  /** The data directory of its next start, and that of its last one. They differ just after a failover. */
  dataDirectory: string;
  startedDirectory: string;
  /** `streaming` is a replica that has also reached its primary since it started. */
  state: 'starting' | 'ready' | 'streaming';
  /** Whether it has replayed its own WAL and asked for more, since it or the primary last started. */
  isFollowing: boolean;
  /** The lag that a fault has set, and the one that the server has been configured with. */
  faultLagMs: number;
  configuredLagMs: number;
  /** The traced connections, by the id of the process that serves them. */
  readonly sessions: Map<number, SqlSession>;
}

const recovers: Property = {
  id: 'postgres/recovers',
  kind: 'liveness',
  guarantee: 'Every server accepts connections again once the faults are healed.',
};

/** A replica may wait out `wal_receiver_timeout`, a minute, on a dead connection before it catches up. */
const recoveryMsMax = 90_000;
const stoppingLine = /^LOG: +(?:terminating any other active server processes|received \w+ shutdown request)/;
/** tools/engines/postgres/hooks.c writes this line. */
const lockLine = /^\[\d+\] (LOCK: +waits for (\w+ on .*); held by(.*))/;

/** The servers of one run. */
export class Cluster {
  readonly world: World;
  readonly options: ClusterOptions;
  readonly servers: readonly Server[];
  readonly commits: Commits;
  /** The primary, or the replica that is being promoted. */
  primary: Server;
  failovers = 0;
  private readonly name: string;
  private readonly runtime: PosixRuntime;
  private readonly clientSessions: SqlSession[] = [];

  constructor({ world, name, spawn }: ServiceContext, options: ClusterOptions) {
    this.world = world;
    this.name = name;
    this.options = options;
    this.commits = new Commits(world);
    this.runtime = new PosixRuntime({
      engine: loadEngine('postgres'),
      image: (host) => movedTo(options.image, this.serverAt(host.machine.number).dataDirectory),
      command: (host) => this.start(host),
      // A fast shutdown, as in Postgres' Docker image. After SIGTERM it would wait for all clients to leave.
      stopSignal: 'SIGINT',
      observe: (host) => ({
        onLog: (line, pid) => this.onLog(host, line, pid),
        onExit: (pid) => void this.serverAt(host.machine.number).sessions.delete(pid),
      }),
    });
    this.servers = spawn(this.runtime, { restart: 'always' }).map((spawned) => ({
      spawned,
      dataDirectory: firstDataDirectory,
      startedDirectory: firstDataDirectory,
      state: 'starting',
      isFollowing: false,
      faultLagMs: 0,
      configuredLagMs: 0,
      sessions: new Map(),
    }));
    this.primary = this.servers[0] as Server;
    world.declare(recovers);
    publishPort({ world, name }, postgresPort);
    for (const server of this.servers) this.traceClients(server);
    if (this.servers.length === 1) return;
    if (!world.dns.register(`${name}-replica`, numbersOf(this.replicas)))
      throw new UsageError(`machines.${name} needs the host name ${name}-replica: rename the other machine.`);
    this.redirect();
  }

  /** The machines of the replicas that are up and have reached the primary. */
  get streaming(): number[] {
    return numbersOf(this.replicas.filter(({ spawned, state }) => spawned.isUp && state === 'streaming'));
  }

  /** The machines that have a `replicaLag` fault. */
  get lagging(): number[] {
    return numbersOf(this.servers.filter(({ faultLagMs }) => faultLagMs > 0));
  }

  /** Whether the boot phase is over. */
  get isReady(): boolean {
    return acceptsConnections(this.primary) && this.streaming.length === this.replicas.length;
  }

  /** Whether a server accepts connections, and it or all of its running replicas follow the primary. */
  isHealthy(machine: number): boolean {
    const server = this.serverAt(machine);
    const replicas = server === this.primary ? this.replicas.filter(({ spawned }) => spawned.isUp) : [server];
    return acceptsConnections(server) && replicas.every(({ isFollowing }) => isFollowing);
  }

  private get replicas(): Server[] {
    return this.servers.filter((server) => server !== this.primary);
  }

  /** Every server must accept connections once the faults are healed, and still do so at the end. */
  *recoveryGoals(step: RecoveryStep): RecoveryScript<void> {
    if (step === 'faulty') return;
    yield {
      defaultMs: recoveryMsMax,
      inBackground: step === 'healed',
      isMet: () => this.servers.every(acceptsConnections),
      onMissed: (waitedMs) => this.reportDownServers(waitedSeconds(waitedMs)),
    };
  }

  private reportDownServers(seconds: number): void {
    const { world, servers } = this;
    for (const { spawned } of servers.filter((server) => !acceptsConnections(server))) {
      const machine = world.nameOf(spawned.number);
      const lines = world.logs.lines.filter(
        (line) => line.machine === machine && line.atNs >= world.healedNs,
      );
      const reasons = failureIn(lines.map(({ text }) => text.replace(/^postgres\[\d+\]: /, '')));
      world.report(
        recovers,
        msg('postgres/no-recovery', '{machine} does not recover within {seconds} s', { machine, seconds }),
        {
          details: reasons.split('\n').map(verbatim),
        },
      );
    }
  }

  dispose(): void {
    this.runtime.dispose();
  }

  // --- Faults. One may land inside a server's system call, so its effects get an event of their own.

  setLag(machine: number, lagMs: number, cause: number): void {
    const server = this.serverAt(machine);
    server.faultLagMs = lagMs;
    server.spawned.host?.post(() => this.reload(server), 0, cause);
  }

  canPromote(machine: number): boolean {
    const chosen = this.serverAt(machine);
    return chosen !== this.primary && acceptsConnections(chosen);
  }

  promote(machine: number, cause: number): void {
    this.world.after(0, () => {
      if (!this.canPromote(machine)) return;
      const chosen = this.serverAt(machine);
      this.primary = chosen;
      this.failovers++;
      for (const server of this.replicas) {
        server.dataDirectory = `${firstDataDirectory}-${this.failovers + 1}`;
        // A server that a fault keeps down rejoins when it restarts.
        if (!server.spawned.isUp) continue;
        server.spawned.machine.kill(cause);
        server.spawned.machine.scheduleBoot();
      }
      this.redirect();
      chosen.spawned.host?.post(() => this.requestPromotion(chosen), 0, cause);
    });
  }

  // --- Operating the servers

  private serverAt(machine: number): Server {
    const server = this.servers.find(({ spawned }) => spawned.number === machine);
    if (server === undefined)
      throw new UsageError(`${this.world.nameOf(machine)} is not a machine of machines.${this.name}.`);
    return server;
  }

  private redirect(): void {
    this.world.resolver.point(this.name, numbersOf([this.primary]));
    this.world.resolver.point(`${this.name}-replica`, numbersOf(this.replicas));
  }

  private start(host: ProcessHost): Command {
    const server = this.serverAt(host.machine.number);
    server.state = 'starting';
    for (const each of server === this.primary ? this.servers : [server]) each.isFollowing = false;
    server.startedDirectory = server.dataDirectory;
    server.sessions.clear();
    host.tcp.tapAccepted = ({ remote }) => this.commits.tap(server.spawned, remote);
    removeLockFile(host, server.dataDirectory);
    if (server !== this.primary)
      host.files.install(`${server.dataDirectory}/standby.signal`, new Uint8Array());
    return serverCommand(host.files, this.options, this.configurationOf(server));
  }

  private configurationOf(server: Server): ServerStart {
    const { user, lagMs, forced = {} } = this.options;
    const { world } = this;
    const quoted = `'${user.replaceAll(/['\\]/g, '\\$&')}'`;
    const [own, primary] = numbersOf([server, this.primary]).map((machine) => world.nameOf(machine));
    server.configuredLagMs = Math.max(lagMs, server.faultLagMs);
    const reloadable = {
      primary_conninfo: `host=${primary} user=${quoted} application_name=${own} connect_timeout=2`,
      recovery_min_apply_delay: server.configuredLagMs,
    };
    return { dataDirectory: server.dataDirectory, forced, ...(server !== this.primary && { reloadable }) };
  }

  /** A server that is still starting may have no handler for SIGHUP yet. It is reloaded once it is ready. */
  private reload(server: Server): void {
    const { host, process } = server.spawned;
    const isCurrent = server.configuredLagMs === Math.max(this.options.lagMs, server.faultLagMs);
    if (host === null || server.state === 'starting' || isCurrent) return;
    configure(host.files, this.options, this.configurationOf(server));
    process?.signal('SIGHUP');
  }

  /** This is what `pg_ctl promote` does. */
  private requestPromotion({ spawned: { host, process }, dataDirectory }: Server): void {
    host?.files.install(`${dataDirectory}/promote`, new Uint8Array());
    process?.signal('SIGUSR1');
  }

  // --- Observing the servers

  /** Returns the SQLSTATE of each error that a program has got since a time. */
  errorCodes(sinceNs: number): string[] {
    const statements = this.clientSessions.flatMap((session) => session.statements);
    return statements.flatMap(({ facts, atNs }) => (atNs >= sinceNs && facts.result?.error?.code) || []);
  }

  private traceClients({ spawned, sessions }: Server): void {
    tapConnections(this.world, { machine: spawned.number, port: postgresPort }, (client, port) => {
      // Replication and the queries of a check are not traced.
      if (this.world.isOver || this.servers.some((each) => each.spawned.host === client)) return undefined;
      const session = new SqlSession(sqlEngine, client, port);
      this.commits.add(session);
      this.clientSessions.push(session);
      return new StatementTap(session, (pid) => sessions.set(pid, session));
    });
  }

  private onLog(host: ProcessHost, line: string, pid: number): void {
    const server = this.serverAt(host.machine.number);
    const [, text = line, name, holders = ''] = lockLine.exec(line) ?? [];
    const ready = readyLine.exec(line);
    const isStreaming = /^LOG: +started streaming WAL/.test(line);
    server.isFollowing ||= isStreaming;
    if (name !== undefined) {
      const known = holders.split(' ').flatMap((holder) => server.sessions.get(Number(holder)) ?? []);
      server.sessions.get(pid)?.waitsFor(host.machine, name, known);
    } else if (ready !== null) this.onReady(host, server, ready[1] !== undefined);
    else if (stoppingLine.test(line)) server.state = 'starting';
    else if (server.state === 'ready' && isStreaming) server.state = 'streaming';
    // The prefix keeps the server's lines apart from the topics of the user's programs.
    host.log(`postgres[${pid}]: ${text}`, {
      level: /^(?:ERROR|FATAL|PANIC):/.test(text)
        ? 'error'
        : text.startsWith('WARNING:')
          ? 'warning'
          : 'info',
    });
  }

  private onReady(host: ProcessHost, server: Server, isReadOnly: boolean): void {
    server.state = 'ready';
    if (this.servers.length === 1) return;
    const [epoch, leader] = [this.failovers + 1, this.primary.spawned.number];
    host.setStatus({ role: isReadOnly ? 'follower' : 'leader', epoch, leader });
    // A crash may have interrupted its promotion.
    if (isReadOnly)
      host.post(() => (server === this.primary ? this.requestPromotion(server) : this.reload(server)));
  }
}

/** Returns the base backup in another directory. */
function movedTo(image: FileImage, directory: string): FileImage {
  if (directory === firstDataDirectory) return image;
  return new FileImage(
    [...image.entries].map(([path, entry]) => [path.replace(firstDataDirectory, directory), entry]),
  );
}

/** A power loss can leave the file empty, and Postgres then waits for an operator to remove it. */
function removeLockFile({ files }: ProcessHost, dataDirectory: string): void {
  try {
    files.unlink(`${dataDirectory}/postmaster.pid`);
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
  }
}

/** Whether a server is up and has finished its recovery. */
export function acceptsConnections({ spawned, state }: Server): boolean {
  return spawned.isUp && state !== 'starting';
}

function numbersOf(servers: readonly Server[]): number[] {
  return servers.map(({ spawned }) => spawned.number);
}
