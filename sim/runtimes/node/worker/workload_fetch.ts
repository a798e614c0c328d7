/**
 * The `fetch` of an async workload or a test file. undici's takes long to load, and several turns for each
 * request, which can cost more than the service under test. So the common case takes a shortcut, and undici
 * does all the rest:
 *
 *     a plain request? -- no --> undici sends it
 *       | yes
 *     HttpConnection sends it
 *       |
 *     a plain response? -- no --> undici continues from here: streaming, decompression, redirects
 *       | yes
 *     new Response(bytes)
 *
 * The server gets the same bytes either way. Programs under test always use undici.
 */
import { setMaxListeners } from 'node:events';
import { finished, type Readable } from 'node:stream';
import type { ReadableStreamBYOBRequest } from 'node:stream/web';
import type { Dispatcher } from 'undici';
import { allowsBody, encodeRequest, type HttpHead, headerValues } from '../../../protocols/http1.ts';
import { beginCall, linkToSocket, outcomeOfError } from '../calls.ts';
import {
  hasGlobalAgent,
  loaderOf,
  setOwnFetch,
  type Undici,
  undiciLoaderOf,
  undiciOf,
} from '../loader/program.ts';
import { isBlockedPort, sharedResponseOf } from '../loader/shared_response.ts';
import { current, type NodeProcess } from '../process.ts';
import { HttpConnection, type IncomingResponse } from './http_connection.ts';
import { operationCallsOf } from './operation_calls.ts';

/** A request for which `fetch` has no special rule. */
interface PlainRequest {
  readonly url: URL;
  readonly method: string;
  readonly headers: [string, string][];
  readonly body: string | null;
  readonly signal: AbortSignal | undefined;
}

const plainOptions = ['method', 'headers', 'body', 'signal'];
const methodsWithBody = ['POST', 'PUT', 'PATCH'];
const methodsWithoutBody = ['GET', 'DELETE'];
const specialHeader =
  /^(?:host|connection|keep-alive|upgrade|expect|range|content-length|transfer-|if-|sec-)/i;
/** After these, `fetch` may drop the body, send another request or fail. */
const specialStatuses = [205, 301, 302, 303, 307, 308, 407, 421];
const defaultHeaders = Object.entries({
  accept: '*/*',
  'accept-language': '*',
  'sec-fetch-mode': 'cors',
  'user-agent': 'node',
  'accept-encoding': 'gzip, deflate',
});

/** Each process's connections by host and port, oldest first. */
const poolsOf = () => new Map<string, HttpConnection[]>();

const ownResponseOf = (process: NodeProcess): typeof Response =>
  (process.own(undiciLoaderOf)('lib/web/fetch/response.js') as { Response: typeof Response }).Response;

/** Gives a process this `fetch`. While `needsUndici` returns true, it takes no shortcut. */
export function installWorkloadFetch(process: NodeProcess, needsUndici = (): boolean => false): void {
  setOwnFetch(process, (...args) => (needsUndici() ? process.own(undiciOf).fetch : workloadFetch)(...args));
}

/** Does what the current process's `fetch` would do. */
async function workloadFetch(...args: Parameters<typeof fetch>): Promise<Response> {
  const process = current();
  const isDefault = !hasGlobalAgent() || process.own(undiciOf).hasDefaultAgent();
  const request = isDefault ? plainRequestOf(...args) : null;
  if (request === null || isBlockedPort(request.url.port)) return await process.own(undiciOf).fetch(...args);
  const response = await send(request);
  if (isPlainResponse(response)) return createResponse(request, response);
  const undici = process.own(undiciOf);
  const { url, signal = null, ...init } = request;
  // `fetch` uses no other method of a dispatcher.
  const dispatcher = dispatcherFor(undici, response) as never;
  return await undici.fetch(url, { ...init, signal, dispatcher });
}

/** Returns null for any other request, which includes every invalid one. */
function plainRequestOf(input: unknown, init: RequestInit = {}): PlainRequest | null {
  if (!(typeof input === 'string' || input instanceof URL) || !URL.canParse(String(input))) return null;
  const url = new URL(input);
  // The pattern excludes credentials, an IPv6 address and a fragment.
  if (!/^http:\/\/[\w.:-]+\/[^#]*$/.test(url.href)) return null;
  if (!isRecord(init) || !Object.keys(init).every((name) => plainOptions.includes(name))) return null;
  const { method = 'GET', headers = {}, body = null, signal } = init;
  if (body !== null && typeof body !== 'string') return null;
  if (!methodsWithBody.includes(method) && !(methodsWithoutBody.includes(method) && body === null))
    return null;
  if (signal !== undefined && (!(signal instanceof AbortSignal) || signal.aborted)) return null;
  return arePlainHeaders(headers) ? { url, method, headers: Object.entries(headers), body, signal } : null;
}

function isRecord(value: unknown): boolean {
  return Object(value) === value && Object.getPrototypeOf(value) === Object.prototype;
}

/** Whether `fetch` sends these headers exactly as they are. */
function arePlainHeaders(headers: object): headers is Record<string, string> {
  if (!isRecord(headers)) return false;
  const names = Object.keys(headers).map((name) => name.toLowerCase());
  return (
    new Set(names).size === names.length &&
    names.every((name) => /^[a-z][\w-]*$/.test(name) && !specialHeader.test(name)) &&
    Object.values(headers).every((value) => typeof value === 'string' && /^[!-~]+(?: [!-~]+)*$/.test(value))
  );
}

function encode({ url, method, headers, body }: PlainRequest): string {
  const fields = [['host', url.host], ['connection', 'keep-alive'], ...headers] as [string, string][];
  const addDefault = (name: string, value: string): void => {
    if (headerValues(headers, name).length === 0) fields.push([name, value]);
  };
  if (body !== null) addDefault('content-type', 'text/plain;charset=UTF-8');
  for (const [name, value] of defaultHeaders) addDefault(name, value);
  if (methodsWithBody.includes(method)) addDefault('content-length', String(Buffer.byteLength(body ?? '')));
  return encodeRequest(method, url.pathname + url.search, fields, body ?? '');
}

/** Sends a request, and records it as a call in the trace and as a part of its operation. */
async function send(request: PlainRequest): Promise<IncomingResponse> {
  const { url, method, signal } = request;
  const operations = current().own(operationCallsOf);
  const end = beginCall(`${method} ${url.host}${url.pathname}${url.search}`);
  operations.onRequest(request);
  // Any number of requests may share a signal.
  if (signal !== undefined) setMaxListeners(Infinity, signal);
  try {
    const connection = idleConnectionTo(url);
    linkToSocket(end.key, connection.socket);
    const response = await connection.send(encode(request), signal);
    end(response.head.status);
    operations.onResponse(request, response.head.status);
    return response;
  } catch (cause) {
    end(outcomeOfError(cause));
    const error: unknown =
      signal?.aborted === true ? signal.reason : new TypeError('fetch failed', { cause });
    // A signal's reason has the stack of a timer, which does not show the request.
    if (error === cause && error instanceof Error) Error.captureStackTrace(error);
    throw error;
  }
}

function idleConnectionTo(url: URL): HttpConnection {
  const pools = current().own(poolsOf);
  const open = (pools.get(url.host) ?? []).filter(({ socket }) => !socket.destroyed);
  const connection = open.find(({ isIdle }) => isIdle) ?? new HttpConnection(url);
  pools.set(url.host, open.includes(connection) ? open : [...open, connection]);
  return connection;
}

function isPlainResponse({ head: { status, headers }, isComplete }: IncomingResponse): boolean {
  const isCompressed = headerValues(headers, 'content-encoding').length > 0;
  return isComplete && !isCompressed && status < 600 && !specialStatuses.includes(status);
}

function statusTextOf({ title }: HttpHead): string {
  return title.slice('200 '.length);
}

function createResponse(request: PlainRequest, { head, body }: IncomingResponse): Response {
  const { status, headers } = head;
  const stream = allowsBody(status) ? streamOf(body, request.signal) : null;
  const init = { status, statusText: statusTextOf(head), headers: headers as [string, string][] };
  const loader = loaderOf(current());
  const Class = loader.needsOwnResponse
    ? current().own(ownResponseOf)
    : sharedResponseOf(current(), loader.mounts);
  return markFetched(new Class(stream, init), request.url);
}

/** Returns a complete body as a stream. An abort discards it for as long as it is unread. */
function streamOf(body: Readable, signal: AbortSignal | undefined): ReadableStream<Uint8Array> {
  return new ReadableStream({
    type: 'bytes',
    pull(controller) {
      signal?.throwIfAborted();
      if (body.readableLength > 0)
        controller.enqueue(new Uint8Array(body.read(body.readableLength) as Buffer));
      controller.close();
      (controller.byobRequest as ReadableStreamBYOBRequest | null | undefined)?.respond(0);
    },
  });
}

/** Sets the properties that the constructor of `Response` has no option for. */
function markFetched(response: Response, url: URL): Response {
  const clone = response.clone.bind(response);
  return Object.defineProperties(response, {
    url: { value: url.href, configurable: true },
    type: { value: 'basic', configurable: true },
    clone: { value: () => markFetched(clone(), url), configurable: true, writable: true },
  });
}

/** Returns a dispatcher that gives undici's first request this response, and sends any later ones. */
function dispatcherFor(undici: Undici, { head, body }: IncomingResponse): Pick<Dispatcher, 'dispatch'> {
  let isFirst = true;
  return {
    dispatch(options, handler) {
      if (!isFirst) return undici.getGlobalDispatcher().dispatch(options, handler);
      isFirst = false;
      const controller: Dispatcher.DispatchController = {
        aborted: false,
        paused: false,
        reason: null,
        rawHeaders: head.headers.flat().map((text) => Buffer.from(text, 'latin1')),
        abort(reason) {
          // Unless it sees this, `fetch` takes the error for a failure, and follows no redirect.
          Object.assign(controller, { aborted: true, reason });
          body.destroy(new Error('the request was cancelled', { cause: reason }));
        },
        pause: () => void body.pause(),
        resume: () => void body.resume(),
      };
      handler.onRequestStart?.(controller, null);
      // `fetch` reads the raw headers instead of the parsed ones.
      handler.onResponseStart?.(controller, head.status, {}, statusTextOf(head));
      body.on('data', (bytes: Buffer) => handler.onResponseData?.(controller, bytes));
      finished(body, (error) =>
        error ? handler.onResponseError?.(controller, error) : handler.onResponseEnd?.(controller, {}),
      );
      return true;
    },
  };
}
