/** Finds the databases that a project uses, and points its variables at their simulated servers. */
import type { EngineName } from '../../sim/runtimes/posix/engine.ts';
import type { Application } from './application.ts';
import type { ComposeFile, ComposeService } from './compose.ts';
import { dummySecret } from './secrets.ts';
import { type DatabaseKind, isMainSetting, kindOf, type Role, roleOf, type Variable } from './variables.ts';

/** A simulated server. */
export interface Database {
  readonly kind: DatabaseKind;
  /** Its host name. */
  readonly name: string;
  /** The evidence that the project uses it, for the report. */
  readonly reason: string;
  /** Postgres' user and database. */
  readonly user: string;
  readonly database: string;
  /** Whether Redis must accept a password. Postgres without one accepts any. */
  readonly hasPassword: boolean;
  /** The directives on the command line of Redis' container that decide what survives a crash. */
  readonly config?: Readonly<Record<string, string>> | undefined;
  readonly compose?: ComposeService | undefined;
}

interface KindFacts {
  readonly title: string;
  readonly host: string;
  readonly port: number;
  readonly engine?: EngineName;
  /** Matches its usual host names. */
  readonly hosts: RegExp;
  readonly images: RegExp;
  /** Matches its clients, and the libraries that need it: npm packages and Go modules. */
  readonly clients: RegExp;
}

export const databaseKinds: Readonly<Record<DatabaseKind, KindFacts>> = {
  postgres: {
    title: 'Postgres',
    host: 'db',
    port: 5432,
    engine: 'postgres',
    hosts: /postgres|^(?:pg|pgsql|db|database)$/,
    images: /(?:^|\/)(?:postgres(?:ql)?|postgis|pgvector|timescaledb(?:-ha)?|pgautoupgrade)$/,
    clients:
      /^(?:pg|pg-(?:promise|pool|boss)|postgres|slonik|graphile-worker|postgraphile|@prisma\/adapter-pg|@mikro-orm\/postgresql|@fastify\/postgres|@databases\/pg)$|jackc\/pgx|lib\/pq$|driver\/postgres$|pgdriver$|go-pg\/pg/,
  },
  redis: {
    title: 'Redis',
    host: 'cache',
    port: 6379,
    engine: 'valkey',
    hosts: /redis|valkey|^cache$/,
    images: /(?:^|\/)(?:redis(?:-stack(?:-server)?)?|valkey|keydb|dragonfly)$/,
    clients:
      /^(?:redis|ioredis|iovalkey|bull|bullmq|bee-queue|rsmq|@redis\/client|@keyv\/redis|@fastify\/redis)$|go-redis|redigo|rueidis|valkey-go|hibiken\/asynq/,
  },
  etcd: {
    title: 'etcd',
    host: 'etcd',
    port: 2379,
    hosts: /etcd/,
    images: /(?:^|\/)etcd$/,
    clients: /^etcd3$|etcd\/client/,
  },
};

const kinds = Object.keys(databaseKinds) as DatabaseKind[];

export function kindOfImage(image: string): DatabaseKind | undefined {
  return kinds.find((kind) => databaseKinds[kind].images.test(image));
}

export function kindOfPort(port: number): DatabaseKind | undefined {
  return kinds.find((kind) => databaseKinds[kind].port === port);
}

/** Returns the databases of the compose file that the service uses, and those that its code suggests. */
export function findDatabases(
  application: Application,
  variables: readonly Variable[],
  compose: ComposeFile | undefined,
  own: ComposeService | undefined,
): Database[] {
  return kinds.flatMap((kind) => {
    const all = compose?.services.filter(({ image }) => kindOfImage(image) === kind) ?? [];
    const used = all.filter(
      (each) =>
        own?.dependsOn.includes(each.name) === true ||
        variables.some(({ name, value }) => !/TEST/.test(name) && hostIn(value) === each.name),
    );
    // The members of an etcd cluster are one service.
    const services = used.length > 0 && kind !== 'etcd' ? used : [...used, ...all].slice(0, 1);
    if (services.length > 0)
      return services.map((each) =>
        createDatabase(kind, `${each.image} in ${compose?.path}`, variables, each),
      );
    const reason = findEvidence(kind, application, variables);
    return reason === undefined ? [] : createDatabase(kind, reason, variables);
  });
}

function findEvidence(
  kind: DatabaseKind,
  { dependencies, manifest, directory }: Application,
  variables: readonly Variable[],
): string | undefined {
  const variable = variables.find(
    (each) =>
      Boolean(each.value) &&
      ((kindOf(each) === kind && ['url', 'host', 'address'].includes(roleOf(each) ?? '')) ||
        (kind === 'postgres' && roleOf(each) === 'driver' && /^(?:pg|postgres)/.test(each.value ?? ''))),
  );
  if (variable !== undefined) return `${variable.name} in ${variable.file}`;
  // A program that has both usually defaults to SQLite. If it calls Postgres, the boot shows that.
  if (kind === 'postgres' && dependencies.includes('better-sqlite3')) return undefined;
  const client = dependencies.find(
    (name) =>
      databaseKinds[kind].clients.test(name) &&
      (kind === 'postgres' || !(name in manifest.optionalDependencies)),
  );
  if (client !== undefined) return `the dependency ${client}`;
  if (kind !== 'postgres') return undefined;
  return directory
    .files()
    .find((file) => file.endsWith('.prisma') && /provider\s*=\s*"postgres/.test(directory.text(file) ?? ''));
}

/** Keeps the project's names for the user and the database, because its migrations may refer to them. */
export function createDatabase(
  kind: DatabaseKind,
  reason: string,
  variables: readonly Variable[],
  compose?: ComposeService,
): Database {
  const own = variables.filter((each) => each.value && kindOf(each)?.replace('sql', 'postgres') === kind);
  const shared = own.filter(({ isPrivate }) => isPrivate !== true);
  const url = shared.map(({ value }) => urlIn(value)).find((each) => each?.protocol.startsWith('postgres'));
  const valueOf = (role: string): string | undefined => shared.find((each) => roleOf(each) === role)?.value;
  const firstName = (...names: (string | undefined)[]): string | undefined =>
    names.find((name) => /^[a-z_][\w-]*$/i.test(name ?? ''));
  const { POSTGRES_USER: user, POSTGRES_DB: database } = compose?.environment ?? {};
  const directives = [...(compose?.command.join(' ') ?? '').matchAll(/--(append(?:only|fsync)) (\w+)/g)];
  return {
    kind,
    name: compose?.name ?? databaseKinds[kind].host,
    reason,
    user: firstName(user, url?.username, valueOf('user')) ?? 'postgres',
    database: firstName(database, url?.pathname.slice(1), valueOf('database'), user) ?? 'app',
    hasPassword: kind === 'redis' && own.some((each) => roleOf(each) === 'password'),
    config: directives.length === 0 ? undefined : Object.fromEntries(directives.map((each) => each.slice(1))),
    compose,
  };
}

const urlIn = (value = ''): URL | undefined =>
  value.includes('://') && URL.canParse(value) ? new URL(value) : undefined;

const hostIn = (value = ''): string => urlIn(value)?.hostname ?? value.replace(/:\d+(?:,.*)?$/, '');

/** Returns the database whose connection a variable configures. */
function databaseOf(
  variable: Variable,
  variables: readonly Variable[],
  databases: readonly Database[],
): Database | undefined {
  // `CACHE_PORT` and `CACHE_PASSWORD` belong to the server that `CACHE_HOST` names.
  const prefix = variable.name.replace(/[^_]*$/, '');
  const sibling = (suffix: string): string | undefined =>
    prefix === '' ? undefined : variables.find(({ name }) => name === prefix + suffix)?.value;
  const isAddress = ['url', 'address'].includes(roleOf(variable) ?? '') && Boolean(variable.value);
  const host = hostIn(isAddress ? variable.value : sibling('HOST'));
  const port = Number(isAddress ? /:(\d+)(?:[/?,]|$)/.exec(variable.value ?? '')?.[1] : sibling('PORT'));
  const kind = kindOf(variable)?.replace('sql', 'postgres') ?? kindOfPort(port);
  const candidates = databases.filter((each) => kind === undefined || each.kind === kind);
  return (
    candidates.find(({ compose }) => compose?.name === host) ??
    candidates.find(({ compose }) => compose?.ports.some(({ published }) => published === port)) ??
    (kind === undefined ? undefined : candidates[0])
  );
}

/** The variables that make a program use the simulated databases. */
export interface Connections {
  readonly env: Readonly<Record<string, string>>;
  /** The databases for which the project has no variable, so their address is probably fixed. */
  readonly unconfigured: readonly Database[];
}

export function connect(
  databases: readonly Database[],
  variables: readonly Variable[],
  runtime: Application['runtime'],
): Connections {
  const env: Record<string, string> = {};
  const unconfigured: Database[] = [];
  const settings = variables.filter((each) => roleOf(each) !== undefined);
  const isAddress = (each: Variable): boolean => ['url', 'address', 'host'].includes(roleOf(each) ?? '');
  for (const database of databases) {
    const all = settings.filter((each) => databaseOf(each, variables, databases) === database);
    const declared = all.filter(({ value }) => value !== undefined);
    // The format of a list such as `REDIS_HOSTS` is unknown without an example.
    const hasHost = all.some((each) => roleOf(each) === 'host');
    const isLikely = (each: Variable): boolean =>
      each.value !== undefined || (isMainSetting(each.name) && !(hasHost && roleOf(each) === 'address'));
    const chosen = declared.some(isAddress) ? declared : withoutAlternatives(all.filter(isLikely));
    if (!chosen.some(isAddress)) {
      unconfigured.push(database);
      chosen.push(...conventionalNames[database.kind].map((name) => ({ name, file: '' })));
    }
    for (const variable of chosen) {
      const value = settingOf(database, variable, runtime);
      if (value !== undefined) env[variable.name] ??= value;
    }
  }
  return { env, unconfigured };
}

/** A program that reads `DB_URL` needs no `DB_HOST` or `DB_USER`. But `PGHOST` may be for another client. */
function withoutAlternatives(settings: readonly Variable[]): Variable[] {
  const prefixesOf = (role: Role): string[] =>
    settings.filter((each) => roleOf(each) === role).map(({ name }) => name.replace(/(?<=^PG|_)[^_]+$/, ''));
  const urls = prefixesOf('url');
  const others = prefixesOf('host').filter((prefix) => !urls.includes(prefix));
  return settings.filter(
    (each) =>
      urls.length === 0 ||
      each.value !== undefined ||
      ['url', 'address', 'tls', 'driver'].includes(roleOf(each) ?? '') ||
      others.some((prefix) => each.name.startsWith(prefix)),
  );
}

/** The variables that a program's libraries may read, although its own code does not name them. */
const conventionalNames: Readonly<Record<DatabaseKind, readonly string[]>> = {
  postgres: ['DATABASE_URL', 'PGUSER', 'PGDATABASE'],
  redis: ['REDIS_URL'],
  etcd: [],
};

/** Returns a variable's value for the simulated server, or undefined to leave it alone. */
function settingOf(
  server: Database,
  variable: Variable,
  runtime: Application['runtime'],
): string | undefined {
  const { kind, name: host } = server;
  const { name, value } = variable;
  const address = `${host}:${databaseKinds[kind].port}`;
  // These servers have only their default user.
  const unset = value ? '' : undefined;
  switch (roleOf(variable)) {
    case 'url':
      return urlOf(server, variable, runtime);
    case 'address':
      return value?.includes('://') === true ? urlOf(server, variable, runtime) : address;
    case 'host':
      return kind === 'etcd' && value === undefined ? address : host;
    case 'port':
      return String(databaseKinds[kind].port);
    case 'user':
      return kind === 'postgres' ? server.user : unset;
    case 'password':
      return kind === 'postgres' || server.hasPassword ? dummySecret : unset;
    case 'database':
      return kind === 'postgres' ? server.database : undefined;
    case 'tls':
      if (/MODE$/i.test(name)) return 'disable';
      return value && !/^(?:false|0|no|off)$/i.test(value) ? 'false' : undefined;
    case 'driver':
      if (value !== undefined && /^(?:pg|postgres)/.test(value)) return /^\w+/.exec(value)?.[0];
      // Knex calls it `pg`.
      return name.endsWith('DB_CLIENT') ? 'pg' : 'postgres';
    default:
      return undefined;
  }
}

function urlOf(server: Database, { value, isPrivate }: Variable, runtime: Application['runtime']): string {
  const { kind, name: host } = server;
  const given = urlIn(value);
  const address = `${host}:${databaseKinds[kind].port}`;
  if (kind === 'etcd') return `http://${address}`;
  if (kind === 'redis') {
    const index = /^\/\d+$/.exec(given?.pathname ?? '')?.[0] ?? '';
    return `redis://${server.hasPassword ? `:${dummySecret}@` : ''}${address}${index}`;
  }
  const query = new URLSearchParams(
    [...(given?.searchParams ?? [])].filter(([key]) => !isPrivate && /^(?:schema|search_path)$/.test(key)),
  );
  // The server has no TLS, which Go's lib/pq requires by default.
  if (runtime === 'go') query.set('sslmode', 'disable');
  const scheme = given?.protocol === 'postgresql:' ? 'postgresql' : 'postgres';
  return `${scheme}://${server.user}@${address}/${server.database}${query.size > 0 ? `?${query.toString()}` : ''}`;
}
