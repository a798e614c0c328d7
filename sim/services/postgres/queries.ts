/**
 * The SQL queries of properties. They must not change the run, and they must see one instant of it:
 *
 *     in `check`        the programs have stopped, so the query goes to the server itself
 *     during the run    it goes to a private server on a copy of the machine's files, which recovers from the
 *                       WAL as after SIGKILL. The copy is kept until the machine next changes a file
 *
 * The programs on the server's own machine do not stop, so such a server is always queried through a copy.
 */
import * as z from 'zod';
import { nsPerSecond } from '../../../core/limits.ts';
import { checkInput, typeBy, UsageError } from '../../base/input.ts';
import { withoutWatchdog } from '../../run/machines/process.ts';
import { BlockingConnection, captureImage, FileImage } from '../../runtimes/posix/posix.ts';
import { Kind } from '../../trace/kinds.ts';
import { epochNs } from '../../world/time.ts';
import { Client, type SqlParameter, type SqlRow, StatementError } from './client.ts';
import { acceptsConnections, type Cluster, type Server } from './cluster.ts';
import { PrivateServer, StartError } from './private_server.ts';
import { postgresPort } from './protocol.ts';
import { unlimited } from './setup.ts';

/** Options of `PostgresState.query`. */
export interface QueryOptions {
  /** The name of the machine to query, such as `db-2` (default: the primary). */
  readonly machine?: string;
  /** The database to query (default: the service's `database`). */
  readonly database?: string;
}

/** The state of `postgres()`, which properties read as `services.NAME`. */
export interface PostgresState {
  /** The name of the primary's machine. It changes at a failover. */
  readonly primary: string;
  /**
   * Runs one read-only statement as the superuser, and returns its rows. It sees the committed data. `$1`,
   * `$2`, ... stand for the `parameters`.
   *
   * Booleans, JSON and numbers are parsed, except for a `bigint` or `numeric` that a number cannot hold. All
   * other values are strings. Throws UsageError for an invalid statement. Outside `check`, each call after a
   * commit starts a copy of the server, which is slow.
   */
  query<Row = SqlRow>(
    this: void,
    sql: string,
    parameters?: readonly SqlParameter[],
    options?: QueryOptions,
  ): Row[];
}

/** The sessions on one server, by database. */
interface Target {
  readonly server: Server;
  readonly copy: PrivateServer | null;
  readonly clients: Map<string, Client>;
  /** The length of the trace when the copy was last known to be current. */
  checkedEvents: number;
  /** A property that runs after every event repeats its queries. A result is valid for one `period`. */
  readonly results: Map<string, { readonly period: bigint; readonly rows: SqlRow[] }>;
}

const argumentsSchema = z.object({
  sql: z.string().min(1),
  parameters: z.array(typeBy((value) => value !== undefined, 'a value or null')),
  options: z.strictObject({ machine: z.string(), database: z.string() }).partial(),
});
const fileChanges = new Set([Kind.write, Kind.truncate, Kind.rename, Kind.remove, Kind.crash, Kind.boot]);
/** The classes of SQLSTATE that blame the query: connections, read-only transactions, names and syntax. */
const usageCodes = /^(?:08P01|0A|25006|3[DF]|42)/;
/** A program may have stopped while it held a lock. */
const sessionSettings = { ...unlimited, default_transaction_read_only: 'on', lock_timeout: '1s' };
const lockTimeoutCode = '55P03';
const clockFunctions = /\b(?:now|age|timeofday|(?:current_|local)time(?:stamp)?|\w+_timestamp)\b/i;

/** Runs the queries of one run. */
export class Queries {
  private readonly name: string;
  private readonly cluster: Cluster;
  private readonly targets = new Map<Server, Target>();

  constructor(name: string, cluster: Cluster) {
    this.name = name;
    this.cluster = cluster;
  }

  /** See `PostgresState.query`. */
  query(sql: string, parameters: readonly SqlParameter[] = [], options: QueryOptions = {}): SqlRow[] {
    const api = `services.${this.name}.query()`;
    checkInput(argumentsSchema, { sql, parameters, options }, api);
    const { world, servers, primary } = this.cluster;
    const { machine, database = this.cluster.options.database } = options;
    const names = servers.map(({ spawned }) => world.nameOf(spawned.number));
    const server = machine === undefined ? primary : servers[names.indexOf(machine)];
    if (server === undefined) throw new UsageError(`${api}: "${machine}" is not one of ${names.join(', ')}.`);
    world.recorder?.reads.push({ sql });
    try {
      return withoutWatchdog(() => this.queryServer(server, database, sql, parameters));
    } catch (error) {
      if (error instanceof StatementError && usageCodes.test(error.fields?.code ?? ''))
        throw new UsageError(`${api}: ${error.message}\nSTATEMENT: ${sql}`);
      // Any other error, such as a corrupt page, fails the property.
      if (error instanceof StartError) error.message = `${api}: the server cannot recover: ${error.message}`;
      throw error;
    }
  }

  /** See `ServiceInstance.query`. */
  answer(sql: string, machine: string | undefined): SqlRow[] {
    const { world, servers, primary, options } = this.cluster;
    const server = servers.find(({ spawned }) => world.nameOf(spawned.number) === machine) ?? primary;
    if (server.spawned.machine.incarnation === 0) throw new UsageError('the server has not started yet.');
    return this.queryServer(server, options.database, sql, []);
  }

  dispose(): void {
    for (const { copy } of this.targets.values()) copy?.close();
    this.targets.clear();
  }

  private queryServer(server: Server, database: string, sql: string, parameters: readonly SqlParameter[]) {
    const { host, machine } = server.spawned;
    const sharesMachine = host?.processName !== undefined;
    const isResponsive = acceptsConnections(server) && !machine.paused && !machine.disk.stalled;
    if (this.cluster.world.isOver && isResponsive && !sharesMachine) {
      try {
        return this.clientOf(this.targetOf(server, 'live'), database).query(sql, parameters);
      } catch (error) {
        // The programs may also have used up all connections. A copy has neither their locks nor their
        // sessions.
        const code = error instanceof StatementError ? error.fields?.code : undefined;
        if (code !== lockTimeoutCode && code !== '53300') throw error;
      }
    }
    const target = this.targetOf(server, 'copy');
    const key = JSON.stringify([database, sql, parameters], (_, value: unknown) =>
      typeof value === 'bigint' ? String(value) : value,
    );
    const wallNs = machine.clock.wallNs();
    // Any other statement may still read the clock, in a view or a function.
    const period = clockFunctions.test(sql) ? wallNs : wallNs / BigInt(nsPerSecond);
    let result = target.results.get(key);
    if (result?.period !== period) {
      const client = this.clientOf(target, database);
      target.copy?.setWallClock(wallNs);
      result = { period, rows: client.query(sql, parameters) };
      target.results.set(key, result);
    }
    return structuredClone(result.rows);
  }

  private targetOf(server: Server, kind: 'live' | 'copy'): Target {
    const known = this.targets.get(server);
    if (
      known !== undefined &&
      (known.copy === null ? kind === 'live' : kind === 'copy' && this.isCurrent(known))
    )
      return known;
    known?.copy?.close();
    this.targets.delete(server);
    const copy = kind === 'copy' ? this.copyOf(server) : null;
    const checkedEvents = this.cluster.world.trace.length;
    const target = { server, copy, clients: new Map(), checkedEvents, results: new Map() };
    this.targets.set(server, target);
    return target;
  }

  private isCurrent(target: Target): boolean {
    const { kinds, lanes, length } = this.cluster.world.trace;
    for (; target.checkedEvents < length; target.checkedEvents++) {
      const event = target.checkedEvents;
      if (lanes[event] === target.server.spawned.number && fileChanges.has(kinds[event] as number))
        return false;
    }
    return true;
  }

  private copyOf({ spawned: { machine }, startedDirectory: dataDirectory }: Server): PrivateServer {
    const { entries } = captureImage(machine, dataDirectory);
    for (const name of ['postmaster.pid', 'standby.signal']) entries.delete(`${dataDirectory}/${name}`);
    const clockOffsetNs = Number(machine.clock.wallNs() - epochNs);
    const files = { image: new FileImage(entries), clockOffsetNs };
    return new PrivateServer(files, this.cluster.options, { dataDirectory });
  }

  private clientOf({ server, copy, clients }: Target, database: string): Client {
    const { world, options, primary } = this.cluster;
    // A replica rejects every statement if the default is serializable.
    const isolation = server !== primary && { default_transaction_isolation: 'repeatable read' };
    const parameters = { ...sessionSettings, ...isolation, user: options.user, database };
    const client =
      clients.get(database) ??
      copy?.connect(parameters) ??
      new Client(new BlockingConnection(world, server.spawned.machine, postgresPort), parameters);
    clients.set(database, client);
    return client;
  }
}
