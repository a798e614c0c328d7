/**
 * PostgreSQL as a service: the real server, compiled to WebAssembly, on the `posix` runtime.
 *
 *     setup.ts, migration.ts      prepare the data directory once, for all seeds
 *     cluster.ts, faults.ts       start, observe and promote the servers of a run
 *     statement_tap.ts            traces the statements of the programs under test
 *     commits.ts                  finds out which of their transactions have survived
 *     queries.ts                  runs the queries of properties
 */
import * as z from 'zod';
import { membersMax } from '../../../core/limits.ts';
import { checkInput, typeBy, UsageError, wholeNumber } from '../../base/input.ts';
import { msg, type StructuredMessage } from '../../base/message.ts';
import { findProgram } from '../../host/host_paths.ts';
import type { Service } from '../../run/scenario/service.ts';
import { dataAccessOf } from '../../run/machines/data_access.ts';
import { reportObstacle } from '../../run/machines/obstacles.ts';
import { inputsOf, recordIn } from '../../host/inputs.ts';
import { Cluster } from './cluster.ts';
import {
  lagMsMax,
  type PostgresNemesisMethods,
  replicationFaults,
  replicationNemesisMethods,
} from './faults.ts';
import { type PostgresState, Queries } from './queries.ts';
import { type PostgresSettings, replicationSettings, reservedSettings } from './server.ts';
import { loadEngine } from '../../runtimes/posix/engine.ts';
import { prepareImage, type SetupStep } from './setup.ts';

/** Options of `postgres`. */
export interface PostgresOptions {
  /**
   * The steps that create the schema and the initial data, in order (default: none). A step is the path of a
   * SQL file or of a directory of them, `{ sql }`, or a program. A path is relative to the calling file. A
   * program, such as `node('./migrate.ts')`, connects to the service's host name and must exit with 0 within
   * 5 virtual minutes. The setup runs once, without faults, and every seed starts from its result.
   */
  readonly setup?: SetupStep | readonly SetupStep[];
  /** The name of the superuser (default `postgres`). */
  readonly user?: string;
  /** The superuser's password. With one, clients on other machines must use SCRAM (default: none). */
  readonly password?: string;
  /** The database that the setup and `query` use. It is created if necessary (default `postgres`). */
  readonly database?: string;
  /** Server settings, such as `{ default_transaction_isolation: 'serializable' }` (default: none). */
  readonly settings?: PostgresSettings;
  /**
   * The number of streaming replicas (default 0). With any, the machines are `NAME-1`, `NAME-2`, ... The host
   * name `NAME` resolves to the current primary, and `NAME-replica` to the others.
   */
  readonly replicas?: number;
  /** How late the replicas apply each commit without any fault, in whole milliseconds (default 0). */
  readonly lagMs?: number;
  /**
   * Lets the default nemesis promote a replica, at most once in a run (default false). Unless replication is
   * synchronous, that can lose acknowledged commits.
   */
  readonly failover?: boolean;
}

const stepSchema = z.union([
  z.string().min(1),
  z.strictObject({ sql: z.string() }),
  typeBy((value) => 'create' in Object(value), "a program, such as node('./migrate.ts')"),
]);
const optionsSchema = z
  .strictObject({
    setup: z.union([stepSchema, z.array(stepSchema)]),
    user: z.string().min(1),
    password: z.string().min(1),
    database: z.string().min(1),
    settings: z.record(
      z.string().regex(/^[a-z_][\w.]*$/i, 'the name of a setting'),
      z.union([z.string(), z.number(), z.boolean()]),
    ),
    replicas: wholeNumber(0, membersMax - 1),
    lagMs: wholeNumber(0, lagMsMax),
    failover: z.boolean(),
  })
  .partial();

/**
 * A PostgreSQL server on port 5432, optionally with streaming replicas. It needs the package
 * `@detcd/postgres`. Throws UsageError for an invalid option, and at the start of a run if the engine is
 * missing or the setup fails.
 *
 * @example
 * import { node, none, postgres, scenario } from 'detcd';
 *
 * export default scenario({
 *   machines: {
 *     db: postgres({ setup: './schema.sql' }),
 *     api: node('./server.ts', { count: 2, env: { DATABASE_URL: 'postgres://postgres@db/postgres' } }),
 *   },
 *   check: ({ services }) => none(services.db.query('select * from accounts where balance < 0')),
 * });
 */
export function postgres(
  options: PostgresOptions = {},
): Service<PostgresState, never, PostgresNemesisMethods> {
  checkOptions(options);
  const { setup = [], user = 'postgres', password, database = 'postgres' } = options;
  const { replicas = 0, lagMs = 0, failover = false } = options;
  const { stack } = new Error();
  const steps = [setup]
    .flat()
    .map((step) => (typeof step === 'string' ? findProgram('postgres', step, stack) : step));
  const settings = { ...(replicas > 0 && replicationSettings), ...options.settings };
  const serverOptions = { user, password, database, settings };
  return {
    kind: 'postgres',
    options,
    // Reports redact it.
    ...(password !== undefined && { env: { POSTGRES_PASSWORD: password } }),
    members: 1 + replicas,
    collapsed: true,
    isUpgradable: false,
    hasRoles: replicas > 0,
    ...(replicas > 0 && { recoveryMs: 10_000 }),
    faults: replicas > 0 ? replicationFaults(failover) : [],
    prepare: () => void loadEngine('postgres'),
    create(context) {
      const { name, world, members } = context;
      if (members.length !== 1 + replicas)
        throw new UsageError(
          `machines.${name} has ${members.length} machines, but its postgres() is a single server: list it in \`machines\`.`,
        );
      const { image, obstacles } = recordIn(inputsOf(world), () => prepareImage(name, serverOptions, steps));
      for (const each of obstacles) reportObstacle(world, each);
      // The setup has a clock of its own, so the times of its commits must not be among those of the run.
      const runSettings = { track_commit_timestamp: true, ...settings };
      const cluster = new Cluster(context, { ...serverOptions, settings: runSettings, image, lagMs });
      const queries = new Queries(name, cluster);
      const { databases, oracles, advisers } = dataAccessOf(world);
      databases.add(name);
      advisers.push((sinceNs) => adviseOnOptions(name, cluster.errorCodes(sinceNs)));
      oracles.push((attempts) => cluster.commits.find(attempts, (sql) => queries.answer(sql, undefined)));
      return {
        state: {
          get primary() {
            return world.nameOf(cluster.primary.spawned.number);
          },
          query: (...args) => queries.query(...args) as never,
        },
        ...(replicas > 0 && { faultContext: cluster, nemesisMethods: replicationNemesisMethods }),
        query: (sql, { machine }) => queries.answer(sql, machine),
        isReady: () => cluster.isReady,
        isHealthy: (machine) => cluster.isHealthy(machine),
        recoveryGoals: (step) => cluster.recoveryGoals(step),
        dispose() {
          queries.dispose();
          cluster.dispose();
        },
      };
    },
  };
}

/** By SQLSTATE: the option that provides what a statement or a connection has lacked. */
const optionByErrorCode: Readonly<Record<string, keyof PostgresOptions>> = {
  '28000': 'user',
  '28P01': 'password',
  '3D000': 'database',
  '3F000': 'setup',
  '42703': 'setup',
  '42704': 'setup',
  '42883': 'setup',
  '42P01': 'setup',
};

function adviseOnOptions(name: string, errorCodes: readonly string[]): StructuredMessage[] {
  return [...new Set(errorCodes.flatMap((code) => optionByErrorCode[code] ?? []))].map((option) =>
    msg('postgres/edit-option', 'To provide what {name} lacks, edit `{option}` in `machines.{name}`.', {
      name,
      option,
    }),
  );
}

function checkOptions(options: PostgresOptions): void {
  const { settings = {}, replicas = 0 } = checkInput(optionsSchema, options, 'postgres()');
  const reserved = Object.keys(settings).find((name) => reservedSettings.includes(name.toLowerCase()));
  if (reserved !== undefined)
    throw new UsageError(`postgres(): \`settings\` has ${reserved}, which detcd sets itself: remove it.`);
  const needsReplica = (['lagMs', 'failover'] as const).find((name) => Boolean(options[name]));
  if (replicas === 0 && needsReplica !== undefined)
    throw new UsageError(`postgres(): \`${needsReplica}\` needs a replica: add \`replicas: 1\`.`);
}
