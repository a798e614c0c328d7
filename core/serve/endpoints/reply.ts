import type { IncomingMessage, ServerResponse } from 'node:http';
import { jsonChunks } from '../../api/chunks.ts';
import { type ErrorResponse, grpcCodes } from '../../api/errors.ts';
import { errorToJson, httpStatusOf, messageToJson } from '../../api/json.ts';
import type { MessageSchema } from '../../api/schema.ts';
import type { ByteString } from '../../base/bytes.ts';
import { bodiesBytesMax } from '../../limits.ts';
import { isSmallResponse, type ResponseScheduler, ResponseWriter } from '../host/responses.ts';

/** Handles one group of paths, such as the JSON gateway. */
export interface HttpHandler {
  /**
   * Serves the request and returns true, or returns false if `path` belongs to another handler. `path` is
   * already decoded and normalized.
   */
  handle(request: IncomingMessage, response: ServerResponse, path: ByteString): boolean;
}

/**
 * The largest accepted HTTP request body. It fits the largest valid request in base64, with a margin. Larger
 * bodies are rejected before they are fully read.
 */
const bodyBytesMax = 4 * 1024 * 1024;

export function sendText(response: ServerResponse, status: number, text: string): void {
  send(response, status, 'text/plain; charset=utf-8', text);
}

export function sendJson(response: ServerResponse, status: number, text: string): void {
  send(response, status, 'application/json', text);
}

function send(response: ServerResponse, status: number, type: string, text: string): void {
  if (response.headersSent) return;
  response.writeHead(status, { 'Content-Type': type, 'Content-Length': Buffer.byteLength(text) });
  response.end(text);
}

export function notFound(response: ServerResponse): void {
  response.setHeader('X-Content-Type-Options', 'nosniff');
  sendText(response, 404, '404 page not found\n');
}

/** Decodes percent escapes to bytes. Returns null if a `%` is not followed by two hex digits. */
export function percentDecoded(text: string): ByteString | null {
  if (/%(?![0-9a-fA-F]{2})/.test(text)) return null;
  const byteOf = (escape: string): string => String.fromCharCode(Number.parseInt(escape.slice(1), 16));
  return text.replace(/%../g, byteOf) as ByteString;
}

/**
 * Reads HTTP request bodies into memory. The incomplete bodies of all requests that share one instance may
 * total at most `bodiesBytesMax`. Clients and peers use separate instances, so neither can use up the other's
 * limit.
 */
export class BodyReader {
  private heldBytes = 0;

  /**
   * Reads one request body and passes it to `done`. Passes null if the sender disconnects or a size limit is
   * exceeded. If a limit is exceeded, it first calls `refuseLarge` to send the error response.
   */
  read(
    request: IncomingMessage,
    bytesMax: number,
    refuseLarge: () => void,
    done: (body: Buffer | null) => void,
  ): void {
    const chunks: Buffer[] = [];
    let size = 0;
    let isOver = false;
    const end = (body: Buffer | null): void => {
      if (isOver) return;
      isOver = true;
      this.heldBytes -= size;
      chunks.length = 0;
      done(body);
    };
    request.on('data', (chunk: Buffer) => {
      if (isOver) return;
      size += chunk.length;
      this.heldBytes += chunk.length;
      chunks.push(chunk);
      if (size <= bytesMax && this.heldBytes <= bodiesBytesMax) return;
      refuseLarge();
      end(null);
    });
    request.on('end', () => end(Buffer.concat(chunks)));
    request.on('error', () => end(null));
    request.on('close', () => end(null));
  }
}

const clientBodies = new BodyReader();

/**
 * Reads the whole body. Returns null if the client disconnects, or after sending 413 if the body is too
 * large.
 */
export function readBody(request: IncomingMessage, response: ServerResponse): Promise<Buffer | null> {
  const refuseLarge = (): void => {
    response.setHeader('Connection', 'close');
    sendText(response, 413, 'Request Entity Too Large\n');
  };
  return new Promise((resolve) => clientBodies.read(request, bodyBytesMax, refuseLarge, resolve));
}

/** Writes the headers of a stream with one JSON response per line, unless it has begun. */
export function beginStream(response: ServerResponse, status = 200): void {
  if (response.headersSent) return;
  const type = { 'Content-Type': 'application/json', 'Grpc-Metadata-Content-Type': 'application/grpc' };
  response.writeHead(status, type);
}

/** Creates the writer of a response's body. */
export function createBodyWriter(scheduler: ResponseScheduler, response: ServerResponse): ResponseWriter {
  return new ResponseWriter(scheduler, response.req.socket, response);
}

/** Sends the response to a unary call of the JSON gateway. */
export function sendMessage<T>(
  scheduler: ResponseScheduler,
  response: ServerResponse,
  schema: MessageSchema<T>,
  message: T,
): void {
  response.setHeader('Grpc-Metadata-Content-Type', 'application/grpc');
  if (isSmallResponse(message)) return sendJson(response, 200, messageToJson(schema, message));
  beginStream(response);
  const writer = createBodyWriter(scheduler, response);
  writer.write(message, jsonChunks(schema, message));
  writer.end();
}

/** Encodes one response of a streaming RPC as a line, in chunks. */
export function* streamLineChunks<T>(schema: MessageSchema<T>, message: T): Generator<string> {
  yield '{"result":';
  yield* jsonChunks(schema, message);
  yield '}\n';
}

/** Calls `then` once, when the response has been sent or its connection has closed. */
export function whenClosed(response: ServerResponse, then: () => void): void {
  const { socket } = response.req;
  if (socket.destroyed) return then();
  // Listen on the socket too. A pipelined response that is still waiting for the socket emits no 'close' if
  // the client disconnects.
  let isClosed = false;
  const onClose = (): void => {
    if (isClosed) return;
    isClosed = true;
    socket.off('close', onClose);
    then();
  };
  response.once('close', onClose);
  socket.setMaxListeners(0).once('close', onClose);
}

export function refuse(response: ServerResponse, error: ErrorResponse): void {
  if (error.code === grpcCodes.UNAUTHENTICATED && !response.headersSent)
    response.setHeader('WWW-Authenticate', error.message);
  sendJson(response, httpStatusOf(error.code), errorToJson(error));
}

export function invalidArgument(message: string): ErrorResponse {
  return { kind: 'error', code: grpcCodes.INVALID_ARGUMENT, message };
}

/** Ends a stream with an error. If it is the stream's first line, it also decides the HTTP status. */
export function failStream(response: ServerResponse, writer: ResponseWriter, error: ErrorResponse): void {
  beginStream(response, httpStatusOf(error.code));
  writer.end(`{"error":${errorToJson(error)}}\n`);
}
