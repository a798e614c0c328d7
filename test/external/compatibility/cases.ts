/**
 * The rows of the compatibility table. Each case is a program that serves "hello" on port 3000 by means of its
 * packages. Besides `packages` and `does`, a case may have:
 *
 *     program    its file in programs/
 *     app        instead of `program`: a directory in apps/, the command that builds it, and the server's file
 *     machines   other services, which start first
 *     env        the program's environment
 *     request    the path and options of the request (default: GET /)
 *     verify     returns whether the package also had its side effect, given the run's final state
 */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import {
  etcd,
  httpStub,
  node,
  postgres,
  redis,
  type FetchOptions,
  type HttpStubState,
  type Machines,
  type RunState,
  type SetupStep,
} from 'detcd';

export interface App {
  directory: string;
  build: string;
  server: string;
}

export interface Case {
  packages: [string, ...string[]];
  /** The feature that the program uses. */
  does: string;
  program?: string | undefined;
  app?: App;
  machines?: () => Machines;
  env?: Record<string, string>;
  request?: FetchOptions;
  verify?: (state: RunState) => boolean | undefined;
}

const api = () => ({ 'api.example': httpStub({ handle: () => ({ body: { greeting: 'hello' } }) }) });
const redisServer = () => ({ redis: redis() });
const query = {
  method: 'POST',
  headers: { 'content-type': 'application/json' },
  body: '{"query":"{ greeting }"}',
};
const production = { NODE_ENV: 'production', PORT: '3000', HOST: '0.0.0.0', HOSTNAME: '0.0.0.0' };

const logged = ({ logs }: RunState) => logs('greeted').length > 0;
const loggedToFile = ({ file }: RunState) => file('app', '/data/app.log')?.includes('greeted');
const exported =
  (pathPart: string, bodyPart: string): ((state: RunState) => boolean) =>
  ({ services }) =>
    (services['api.example'] as HttpStubState).requests.some(
      ({ path, body }) => path.includes(pathPart) && body.includes(bodyPart),
    );

const httpClient = (name: string, program: string): Case => ({
  packages: [name],
  does: 'an HTTPS request',
  program,
  machines: api,
});
const database = { DATABASE_URL: 'postgres://shop:secret@db/shop' };
const sqlClient = (
  packages: Case['packages'],
  does: string,
  program?: string,
  setup: SetupStep | SetupStep[] = [],
): Case => ({
  packages,
  does,
  program,
  machines: () => ({ db: postgres({ user: 'shop', password: 'secret', database: 'shop', setup }) }),
  env: database,
});
const knexMigrations = node(fileURLToPath(new URL('programs/knex/migrate.cjs', import.meta.url)), {
  env: database,
});
const fullStack = (packages: Case['packages'], directory: string, build: string, server: string): Case => ({
  packages,
  does: 'the production server renders a page',
  app: { directory, build, server },
  env: production,
});

const betterSqlite3 = (name: string): Case => ({
  packages: [name],
  does: 'its API, compared with the output of the native add-on',
  program: 'better_sqlite3.cjs',
  env: { PACKAGE: name },
  verify: ({ logs }) =>
    logs()
      .filter(({ machine }) => machine === 'app')
      .map(({ text }) => `${text}\n`)
      .join('') === readFileSync(new URL('programs/better_sqlite3.txt', import.meta.url), 'utf8'),
});

/** The cases, by the heading of their table. */
export const groups: Record<string, Case[]> = {
  'Server frameworks': [
    { packages: ['express'], does: 'a JSON route', program: 'express.cjs' },
    { packages: ['fastify'], does: 'a route with a schema, and its logger', program: 'fastify.mjs' },
    { packages: ['koa'], does: 'a JSON response', program: 'koa.mjs' },
    { packages: ['hono', '@hono/node-server'], does: 'a JSON route', program: 'hono.mjs' },
    { packages: ['@hapi/hapi'], does: 'a JSON route', program: 'hapi.cjs' },
    { packages: ['@nestjs/core'], does: 'dependency injection, from TypeScript', program: 'nest/main.mts' },
    { packages: ['@apollo/server'], does: 'a GraphQL query', program: 'apollo.mjs', request: query },
    { packages: ['graphql-yoga'], does: 'a GraphQL query', program: 'yoga.mjs', request: query },
    { packages: ['@trpc/server', '@trpc/client'], does: 'a batched query', program: 'trpc.mjs' },
    { packages: ['socket.io', 'socket.io-client'], does: 'an acknowledged event', program: 'socket_io.mjs' },
    { packages: ['ws'], does: 'a compressed message', program: 'ws.mjs' },
    { packages: ['@grpc/grpc-js'], does: 'a unary call to its own server', program: 'grpc.cjs' },
  ],
  'Full-stack frameworks': [
    fullStack(['next'], 'next', 'next build', '.next/standalone/dist/next/server.js'),
    {
      ...fullStack(['nitropack'], 'nitro', 'nitro build', '.output/server/index.mjs'),
      does: 'the production server (also Nuxt’s) runs a route',
    },
    fullStack(['@sveltejs/kit', '@sveltejs/adapter-node'], 'sveltekit', 'vite build', 'build/index.js'),
    fullStack(['astro', '@astrojs/node'], 'astro', 'astro build', 'dist/server/entry.mjs'),
  ],
  Clients: [
    httpClient('axios', 'axios.mjs'),
    httpClient('got', 'got.mjs'),
    httpClient('undici', 'undici.mjs'),
    httpClient('node-fetch', 'node_fetch.mjs'),
    httpClient('superagent', 'superagent.cjs'),
    { packages: ['stripe'], does: 'creates a customer at a stub', program: 'stripe.mjs', machines: api },
    { packages: ['openai'], does: 'a chat completion from a stub', program: 'openai.mjs', machines: api },
    {
      packages: ['@aws-sdk/client-s3'],
      does: 'a signed GetObject from a stub',
      program: 's3.mjs',
      machines: api,
    },
    {
      packages: ['ioredis'],
      does: 'a Lua script, through Sentinel',
      program: 'ioredis.cjs',
      machines: () => ({ redis: redis({ replicas: 2, sentinels: 3 }) }),
    },
    {
      packages: ['redis'],
      does: 'a transaction and a subscription',
      program: 'redis.mjs',
      machines: redisServer,
    },
    { packages: ['bullmq'], does: 'adds and processes a job', program: 'bullmq.cjs', machines: redisServer },
    {
      packages: ['etcd3'],
      does: 'put and get',
      program: 'etcd3.cjs',
      machines: () => ({ etcd: etcd({ members: 1 }) }),
    },
    { packages: ['mqtt', 'aedes'], does: 'a QoS 1 message through the broker', program: 'mqtt.mjs' },
    { packages: ['nodemailer', 'smtp-server'], does: 'a mail over STARTTLS', program: 'nodemailer.cjs' },
  ],
  'PostgreSQL clients': [
    sqlClient(['pg'], 'a pool, SCRAM and parameters', 'pg.cjs'),
    sqlClient(['postgres'], 'a pipelined transaction, LISTEN and NOTIFY', 'postgres.mjs'),
    sqlClient(['knex'], 'migrations as the `setup`, and a transaction', 'knex/main.cjs', knexMigrations),
    sqlClient(['drizzle-orm'], 'a transaction and a query', 'drizzle.mjs'),
    sqlClient(['typeorm'], 'schema synchronization with two extensions, and a transaction', 'typeorm.cjs'),
    {
      ...sqlClient(['@prisma/client', '@prisma/adapter-pg'], 'an interactive transaction and a query'),
      app: { directory: 'prisma', build: 'prisma generate', server: 'server.mjs' },
    },
    sqlClient(['pg-boss'], 'installs its schema, and sends and processes a job', 'pg_boss.mjs'),
  ],
  Loggers: [
    { packages: ['pino'], does: 'logs to stdout', program: 'pino.cjs', verify: logged },
    {
      packages: ['pino-pretty'],
      does: 'a pino transport, in a worker thread',
      program: 'pino_pretty.cjs',
      verify: logged,
    },
    { packages: ['winston'], does: 'logs to a file', program: 'winston.cjs', verify: loggedToFile },
    { packages: ['log4js'], does: 'logs to a file', program: 'log4js.cjs', verify: loggedToFile },
    { packages: ['morgan'], does: 'logs a request with its duration', program: 'morgan.cjs', verify: logged },
  ],
  Monitoring: [
    {
      packages: ['@opentelemetry/sdk-node'],
      does: 'exports the span of a request',
      program: 'opentelemetry.cjs',
      machines: api,
      env: { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://api.example', OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json' },
      verify: exported('/v1/traces', 'GET'),
    },
    {
      packages: ['@sentry/node'],
      does: 'reports an exception',
      program: 'sentry.cjs',
      machines: api,
      verify: exported('/envelope', 'greeted'),
    },
    {
      packages: ['dd-trace'],
      does: 'exports the span of a request',
      program: 'dd_trace.cjs',
      machines: api,
      verify: exported('/traces', 'web.request'),
    },
    { packages: ['prom-client'], does: 'serves the default metrics', program: 'prom_client.cjs' },
    { packages: ['hot-shots'], does: 'sends a StatsD datagram', program: 'hot_shots.cjs' },
  ],
  SQLite: [betterSqlite3('better-sqlite3'), betterSqlite3('better-sqlite3-12')],
};
