/**
 * Follows each HTTP request that a process serves to the SQL statements that it causes. The request travels
 * in an async context of its own, which the program cannot see.
 *
 * SQLite runs a statement in its caller's context. pg queues callbacks and statements, and continues them
 * when another request releases a connection, so its classes are extended to carry the context along. Async
 * context slows down every promise, so this starts only once a process uses one of the two.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe } from 'node:diagnostics_channel';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { GraphQlBody } from '../../run/machines/graphql_body.ts';
import { followGrpcServer } from './grpc_deadlines.ts';
import { type Callback, current, type NodeProcess, replace } from './process.ts';

/** The requests of one process. A request is known by a key, and 0 stands for none. */
class ServedRequests {
  readonly storage = new AsyncLocalStorage<number>();
  readonly servers = new WeakSet<Server>();
  isEnabled = false;
  lastKey = 0;

  /** The request on whose behalf the current code runs. */
  get key(): number {
    return this.storage.getStore() ?? 0;
  }

  bind(callback: Callback, key = this.key): Callback {
    const { storage } = this;
    return function (this: unknown, ...args) {
      return storage.run(key, callback.bind(this), ...args);
    };
  }
}

const requestsOf = (): ServedRequests => new ServedRequests();

/** Starts to follow the requests of a process, unless it does already. */
export function followRequests(process: NodeProcess): ServedRequests {
  const requests = process.own(requestsOf);
  if (!requests.isEnabled) process.cleanups.add(() => requests.storage.disable());
  requests.isEnabled = process.keepsContext = true;
  return requests;
}

/** Makes each server run its handlers in the context of their request. */
export function installServedRequests(): void {
  // Node publishes this just before the server emits the request.
  subscribe('http.server.request.start', (message) => {
    const { server } = message as { readonly server: Server };
    const requests = current().own(requestsOf);
    if (!requests.isEnabled || requests.servers.has(server)) return;
    requests.servers.add(server);
    replace(server, 'emit', (emit) => (...args: [string, IncomingMessage, ServerResponse]) => {
      const [name, request, response] = args;
      if (name !== 'request') return emit.apply(server, args);
      return requests.bind(emit, begin(requests, request, response)).apply(server, args);
    });
  });
}

function begin(requests: ServedRequests, request: IncomingMessage, response: ServerResponse): number {
  const { send } = current().system;
  const key = ++requests.lastKey;
  send.beginRequest(key, request.method ?? '', request.url ?? '');
  // The events of the body come from the connection.
  replace(request, 'emit', (emit) => requests.bind(emit, key));
  let body: GraphQlBody | undefined;
  const collect = (chunk: unknown): void => {
    if (!(typeof chunk === 'string' || chunk instanceof Uint8Array)) return;
    body ??= new GraphQlBody(encodingOf(response));
    body.add(typeof chunk === 'string' ? new TextEncoder().encode(chunk) : chunk);
  };
  replace(response, 'write', () => (...args: unknown[]) => {
    collect(args[0]);
    return Object.getPrototypeOf(response).write.apply(response, args);
  });
  // A fault at the response's write would prevent any later report. Frameworks exchange the prototype.
  replace(response, 'end', () => (...args: unknown[]) => {
    collect(args[0]);
    send.endRequest(key, response.statusCode, body?.hasErrors() === true);
    return Object.getPrototypeOf(response).end.apply(response, args);
  });
  return key;
}

/** `getHeader` misses the headers that were passed to `writeHead`. */
function encodingOf(response: ServerResponse & { readonly _header?: string | null }): string {
  const written = /^content-encoding:(.*)/im.exec(response._header ?? '')?.[1];
  return written ?? String(response.getHeader('content-encoding') ?? '');
}

/** Extends a CommonJS module that has just been evaluated, if requests pass through it. */
export function followLibrary(process: NodeProcess, filename: string, module: { exports: unknown }): void {
  if (filename.endsWith('/pg/lib/query.js'))
    module.exports = followQueries(process, module.exports as DriverClass);
  else if (filename.endsWith('/pg-pool/index.js')) followPool(process, module.exports as DriverClass);
  else if (filename.endsWith('/@grpc/grpc-js/build/src/server.js'))
    followGrpcServer(module.exports as { Server: DriverClass });
  else if (filename.endsWith('/light-my-request/index.js'))
    module.exports = followInjections(process, module.exports as Callback);
}

/** Fastify's `inject` calls the handler itself, without a server. */
function followInjections(process: NodeProcess, inject: Callback): Callback {
  const requests = process.own(requestsOf);
  const follow: ProxyHandler<Callback> = {
    apply(handler, self, [request, response]: [IncomingMessage, ServerResponse]) {
      const bound = requests.isEnabled ? requests.bind(handler, begin(requests, request, response)) : handler;
      return bound.call(self, request, response);
    },
  };
  return new Proxy(inject, {
    apply: (_, self, [handler, ...rest]) => inject.call(self, new Proxy(handler, follow), ...rest),
  });
}

// --- pg, which Prisma's adapter, TypeORM, Sequelize, Knex, Kysely and Drizzle also use

type DriverClass = new (...args: unknown[]) => object;

function followQueries(process: NodeProcess, Query: DriverClass): DriverClass {
  const [requests, { send }] = [followRequests(process), process.system];
  const keys = new WeakMap<object, number>();
  replace(
    Query.prototype,
    'submit',
    (submit) =>
      function (this: object, connection: { readonly stream?: Socket }) {
        const key = keys.get(this) ?? 0;
        send.addUnsent(key, -1);
        send.useConnection(key, connection.stream?.localPort ?? '');
        return submit.call(this, connection);
      },
  );
  // These two call the program's callback.
  for (const name of ['handleReadyForQuery', 'handleError'])
    replace(
      Query.prototype,
      name,
      (handle) =>
        function (this: object, ...args: unknown[]) {
          return requests.bind(handle, keys.get(this)).apply(this, args);
        },
    );
  return new Proxy(Query, {
    construct(target, args, newTarget) {
      const query = Reflect.construct(target, args, newTarget) as object;
      keys.set(query, requests.key);
      send.addUnsent(requests.key, 1);
      return query;
    },
  });
}

/** The wait for a connection counts as an unsent statement, and stays one if it fails. */
function followPool(process: NodeProcess, Pool: DriverClass): void {
  const [requests, { send }] = [followRequests(process), process.system];
  replace(
    Pool.prototype,
    'connect',
    (connect) =>
      function (this: object, callback?: Callback) {
        const { key } = requests;
        send.addUnsent(key, 1);
        const onClient = (client: unknown): unknown => {
          if (client !== undefined) send.addUnsent(key, -1);
          return client;
        };
        if (callback === undefined) return (connect.call(this) as Promise<unknown>).then(onClient);
        return connect.call(
          this,
          requests.bind((error, client, done) => callback(error, onClient(client), done)),
        );
      },
  );
}
