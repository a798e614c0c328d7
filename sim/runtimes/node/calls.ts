/**
 * HTTP, HTTP/2 and gRPC run as they are. This chapter takes the real clock out of them (the `date` header, pings, idle timeouts), gives each
 * process its own pools of connections, and puts each call that a program makes on its lane: those to etcd in etcd's words.
 */
import { subscribe } from 'node:diagnostics_channel';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import { type RequestKind, requestKinds } from '../../../core/api/rpcs.ts';
import { decodeRequest, decodeResponse, rpcOf } from '../../../core/api/wire.ts';
import { prefixBytes } from '../../../core/serve/endpoints/grpc_server.ts';
import { commandText, responseText } from '../../services/etcd/checkers/history/call_words.ts';
import { type EtcdResponse, isJudged } from '../../services/etcd/checkers/history/etcd_history.ts';
import { Kind, operationKindNames, statusNames } from '../../trace/kinds.ts';
import { type Callback, current, type Loose, replace, type Site } from './process.ts';
import { wireOf } from './sockets.ts';

type EndCall = (status: (typeof statusNames)[number], words: string) => void;

const callCounts = new WeakMap<Site, number>();
const wordsMax = 200;

/** Returns what ends it; the first end counts. */
function beginCall(words: string): EndCall {
  const process = current();
  if (process.isOver) return () => undefined;
  const { site, machine } = process;
  const { trace, sizes } = site.world;
  const operation = callCounts.get(site) ?? 0;
  callCounts.set(site, operation + 1);
  const text = trace.string(JSON.stringify({ kind: 'other', words: words.slice(0, wordsMax) }));
  const client = machine.number - sizes.machines;
  const row = trace.add(
    Kind.invoke,
    machine.number,
    machine.cause,
    operation,
    client,
    operationKindNames.indexOf('other'),
    text,
  );
  const cutOff = (): void => end('unknown', 'the process ended');
  const end: EndCall = (status, said) => {
    if (!process.atEnd.delete(cutOff)) return;
    const answer = trace.string(JSON.stringify({ words: said.slice(0, wordsMax) }));
    trace.add(Kind.return, machine.number, row, operation, statusNames.indexOf(status), 0, answer);
  };
  process.atEnd.add(cutOff);
  return end;
}

function endByStatus(end: EndCall | undefined, status: number | undefined): void {
  if (status === undefined) end?.('unknown', 'no answer');
  else end?.(status < 400 ? 'ok' : 'fail', String(status));
}

function installHttp(): void {
  subscribe('http.client.request.start', ({ request }: Loose) => {
    const end = beginCall(`${request.method} ${request.getHeader('host') ?? request.host}${request.path}`);
    request.once('close', () => endByStatus(end, request.res?.statusCode));
  });
  const fetches = new WeakMap<object, EndCall>();
  subscribe('undici:request:create', ({ request }: Loose) => {
    const end = beginCall(
      `${request.method} ${String(request.origin).replace(/^\w+:\/\//, '')}${request.path}`,
    );
    if (request.upgrade) end('ok', 'asks for an upgrade');
    fetches.set(request, end);
  });
  subscribe('undici:request:headers', ({ request, response }: Loose) =>
    endByStatus(fetches.get(request), response.statusCode),
  );
  subscribe('undici:request:error', ({ request, error }: Loose) =>
    fetches.get(request)?.(error?.code === 'ECONNREFUSED' ? 'fail' : 'unknown', String(error?.message)),
  );
  replace(
    http.ServerResponse.prototype,
    '_storeHeader',
    (store) =>
      function (this: Loose, firstLine, headers) {
        const names = Array.isArray(headers) ? headers.flat() : Object.keys(headers ?? {});
        const needsDate = this.sendDate === true && !names.some((name) => /^date$/i.test(name));
        this.sendDate = false;
        store.call(
          this,
          needsDate ? `${firstLine}Date: ${new Date().toUTCString()}\r\n` : firstLine,
          headers,
        );
      },
  );
  for (const module of [http, https]) {
    const agent = () => new module.Agent({ keepAlive: true, scheduling: 'lifo', timeout: 5000 });
    module.globalAgent = new Proxy(module.globalAgent, {
      get: (_, name) => Reflect.get(current().own(agent), name),
      set: (_, name, value) => Reflect.set(current().own(agent), name, value),
    });
  }
}

// --- HTTP/2

/** Of a session or a stream; a stream counts as idle when its whole connection is. */
function setIdle(this: Loose, ms: number, listener?: Callback): object {
  const socket = (this.session ?? this).socket;
  if (this.destroyed !== true && socket?.stream !== undefined)
    wireOf(socket.stream).setIdle(this, ms, listener);
  return this;
}

function adopt(session: Loose): void {
  const process = current();
  process.quietTurns = 3;
  const leftover = (): void => session.destroy();
  process.leftovers.add(leftover);
  session.once('close', () => process.leftovers.delete(leftover));
  session.setTimeout = setIdle;
  replace(session, 'ping', (ping) => (...args) => {
    const [then, sentMs] = [args.pop(), process.uptimeMs];
    const answered: Callback = (error, _, payload) => then(error, process.uptimeMs - sentMs, payload);
    return ping.call(session, args[0] ?? Buffer.alloc(8), answered);
  });
}

function respondWithDate(this: object, headers: object, options: Loose): void {
  const dated = options?.sendDate === false ? headers : { date: new Date().toUTCString(), ...headers };
  const { respond } = Object.getPrototypeOf(this);
  respond.call(this, dated, options);
}

function adoptServed(session: Loose): object {
  adopt(session);
  return session.prependListener('stream', (stream: object) =>
    Object.assign(stream, { respond: respondWithDate, setTimeout: setIdle }),
  );
}

function installHttp2(): void {
  for (const name of ['createServer', 'createSecureServer'])
    replace(
      http2,
      name,
      (create) =>
        (...args) =>
          create(...args).on('session', adoptServed),
    );
  replace(
    http2,
    'performServerHandshake',
    (perform) =>
      (...args) =>
        adoptServed(perform(...args)),
  );
  replace(http2, 'connect', (connect) => (...args) => {
    const session = connect(...args);
    adopt(session);
    replace(session, 'request', (request) => (...given) => {
      const stream = Object.assign(request.apply(session, given), { setTimeout: setIdle });
      if (String(stream.sentHeaders['content-type']).startsWith('application/grpc')) followGrpc(stream);
      else {
        const { ':method': method, ':authority': host, ':path': path } = stream.sentHeaders;
        const end = beginCall(`${method} ${host}${path}`);
        stream.once('response', (headers: Loose) => endByStatus(end, headers[':status']));
        stream.once('close', () => endByStatus(end, undefined));
      }
      return stream;
    });
    return session;
  });
}

const etcdKinds = new Map(requestKinds.map((kind) => [rpcOf(kind).grpcPath, kind]));
/** Cancelled, unknown, deadline exceeded, unavailable: the call may have had its effect. */
const openCodes = new Set(['1', '2', '4', '14']);

/** From its first message to its first answer: a stream would cover its lane for as long as it lives. */
function followGrpc(stream: Loose): void {
  const path: string = stream.sentHeaders[':path'];
  const kind = etcdKinds.get(path);
  let end: EndCall | undefined;
  let asked: Buffer;
  const once = (name: string, look: Callback): void => {
    stream[name] = (...args: unknown[]) => {
      stream[name] = Object.getPrototypeOf(stream)[name];
      if (args[0] !== null) look(args[0]);
      return stream[name](...args);
    };
  };
  once(
    'write',
    (bytes) => (end = beginCall(etcdWords(kind, (asked = bytes)) ?? path.replace(/^.*\.|^\//, ''))),
  );
  once('push', (bytes) => end?.('ok', etcdWords(kind, asked, bytes) ?? 'ok'));
  const onStatus = ({ 'grpc-status': code, 'grpc-message': message = '' }: Loose): void => {
    if (code !== undefined)
      end?.(code === '0' ? 'ok' : openCodes.has(code) ? 'unknown' : 'fail', message.replaceAll('%20', ' '));
  };
  stream
    .on('response', onStatus)
    .on('trailers', onStatus)
    .on('close', () => end?.('unknown', 'no answer'));
}

/** Of the answer if there is one, else of the request. Null: not etcd's, or not whole. */
function etcdWords(kind: RequestKind | undefined, asked: Buffer, answer?: Buffer): string | null {
  if (kind === undefined) return null;
  try {
    const request = decodeRequest(kind, asked.subarray(prefixBytes));
    if (!isJudged(request)) return null;
    if (answer === undefined) return commandText(request);
    return responseText(request, decodeResponse(kind, answer.subarray(prefixBytes)) as EtcdResponse);
  } catch {
    return null;
  }
}

export function installCalls(): void {
  installHttp();
  installHttp2();
}
