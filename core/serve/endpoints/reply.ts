import type { IncomingMessage, ServerResponse } from 'node:http';
import { jsonChunks } from '../../api/chunks.ts';
import { type ErrorResponse, grpcCodes } from '../../api/errors.ts';
import { errorToJson, httpStatusOf, messageToJson } from '../../api/json.ts';
import type { MessageSchema } from '../../api/schema.ts';
import type { ByteString } from '../../base/bytes.ts';
import { bodiesBytesMax } from '../../limits.ts';
import { isSmallResponse, type ResponseScheduler, ResponseWriter } from '../host/responses.ts';

/** One family of paths, such as the JSON gateway. */
export interface HttpPart {
  /** `path` is decoded and clean. False: not one of its paths. */
  handle(request: IncomingMessage, response: ServerResponse, path: ByteString): boolean;
}

/** Bodies above this are refused before they are whole: the largest request in base64, and some. */
const bodyBytesMax = 4 * 1024 * 1024;

export function answerText(response: ServerResponse, status: number, text: string): void {
  answer(response, status, 'text/plain; charset=utf-8', text);
}

export function answerJson(response: ServerResponse, status: number, text: string): void {
  answer(response, status, 'application/json', text);
}

function answer(response: ServerResponse, status: number, type: string, text: string): void {
  if (response.headersSent) return;
  response.writeHead(status, { 'Content-Type': type, 'Content-Length': Buffer.byteLength(text) });
  response.end(text);
}

export function notFound(response: ServerResponse): void {
  response.setHeader('X-Content-Type-Options', 'nosniff');
  answerText(response, 404, '404 page not found\n');
}

/** The bytes that `%` and two digits stand for, and all others as they are. Null: a `%` without two digits. */
export function percentDecoded(text: string): ByteString | null {
  if (/%(?![0-9a-fA-F]{2})/.test(text)) return null;
  const byteOf = (escape: string): string => String.fromCharCode(Number.parseInt(escape.slice(1), 16));
  return text.replace(/%../g, byteOf) as ByteString;
}

/** Bodies of requests that are not whole. Slow senders hold no more than `bodiesBytesMax` together, and stand in nobody's way who has others. */
export class Bodies {
  private heldBytes = 0;

  /** Gathers one. `done` hears once: the bytes, or null if they are too many or the sender is gone; `refuseLarge` answers the former. */
  gather(
    request: IncomingMessage,
    bytesMax: number,
    refuseLarge: () => void,
    done: (body: Buffer | null) => void,
  ): void {
    const pieces: Buffer[] = [];
    let size = 0;
    let isOver = false;
    const end = (body: Buffer | null): void => {
      if (isOver) return;
      isOver = true;
      this.heldBytes -= size;
      pieces.length = 0;
      done(body);
    };
    request.on('data', (piece: Buffer) => {
      if (isOver) return;
      size += piece.length;
      this.heldBytes += piece.length;
      pieces.push(piece);
      if (size <= bytesMax && this.heldBytes <= bodiesBytesMax) return;
      refuseLarge();
      end(null);
    });
    request.on('end', () => end(Buffer.concat(pieces)));
    request.on('error', () => end(null));
    request.on('close', () => end(null));
  }
}

const clientBodies = new Bodies();

/** The whole body; null if it is too large, which is answered then, or the client is gone. */
export function readBody(request: IncomingMessage, response: ServerResponse): Promise<Buffer | null> {
  const refuseLarge = (): void => {
    response.setHeader('Connection', 'close');
    answerText(response, 413, 'Request Entity Too Large\n');
  };
  return new Promise((resolve) => clientBodies.gather(request, bodyBytesMax, refuseLarge, resolve));
}

/** The head of a stream of answers, one a line. */
export function beginStream(response: ServerResponse): void {
  if (response.headersSent) return;
  const type = { 'Content-Type': 'application/json', 'Grpc-Metadata-Content-Type': 'application/grpc' };
  response.writeHead(200, type);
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
  if (isSmallResponse(message)) return answerJson(response, 200, messageToJson(schema, message));
  beginStream(response);
  const writer = createBodyWriter(scheduler, response);
  writer.write(message, jsonChunks(schema, message));
  writer.end();
}

/** The incremental form of `streamLine`. */
export function* streamLineChunks<T>(schema: MessageSchema<T>, message: T): Generator<string> {
  yield '{"result":';
  yield* jsonChunks(schema, message);
  yield '}\n';
}

/** Calls `then` once, when the response has been sent or its connection has closed. */
export function whenClosed(response: ServerResponse, then: () => void): void {
  const { socket } = response.req;
  if (socket.destroyed) return then();
  // A pipelined response that is still waiting for the socket emits no 'close' if the client disconnects.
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
  answerJson(response, httpStatusOf(error.code), errorToJson(error));
}

export function invalidArgument(message: string): ErrorResponse {
  return { kind: 'error', code: grpcCodes.INVALID_ARGUMENT, message };
}

/** How a stream ends that has an error. */
export function streamError(error: ErrorResponse): string {
  const { code, message } = error;
  const http_code = httpStatusOf(code);
  return `${JSON.stringify({ error: { grpc_code: code, http_code, message, http_status: '' } })}\n`;
}
