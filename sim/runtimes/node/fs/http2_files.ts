/**
 * `respondWithFile` and `respondWithFD` of an HTTP/2 server's streams. Node's own read the file in native
 * code, which would use the real disk and the thread's real descriptors.
 */
import { EventEmitter } from 'node:events';
import type * as NodeFs from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import {
  constants,
  type OutgoingHttpHeaders,
  type ServerHttp2Stream,
  type ServerStreamFileResponseOptionsWithError as Options,
} from 'node:http2';
import { pipeline } from 'node:stream';
import { builtinOf } from '../builtins.ts';
import { requireInternal } from '../internals.ts';
import { current } from '../process.ts';
import { codedError } from './errors.ts';

const currentFs = (): typeof NodeFs => builtinOf(current(), 'fs') as typeof NodeFs;

/** Sends the headers, and then the range of the file that the options select. */
function send(
  stream: ServerHttp2Stream,
  fd: number,
  headers: OutgoingHttpHeaders,
  options: Options,
  autoClose: boolean,
): void {
  const { offset = 0, length = -1, waitForTrailers = false } = options;
  const end = length < 0 ? Infinity : offset + Math.max(0, length - 1);
  const file = currentFs().createReadStream('', { fd, start: offset, end, autoClose });
  stream.respond(headers, { waitForTrailers });
  if (length === 0 || stream.writableEnded) {
    stream.end();
    if (autoClose) file.destroy();
  } else if (autoClose) pipeline(file, stream, () => undefined);
  else file.on('error', () => stream.close(constants.NGHTTP2_INTERNAL_ERROR)).pipe(stream);
}

/** Whether the program's `statCheck` lets the response go ahead. It can also change the headers. */
function passesCheck(
  stream: ServerHttp2Stream,
  stats: NodeFs.Stats,
  headers: OutgoingHttpHeaders,
  options: Options,
): boolean {
  const { offset, length } = options;
  const verdict: unknown = options.statCheck?.call(stream, stats, headers, {
    offset: offset ?? 0,
    length: length ?? -1,
  });
  return verdict !== false && !stream.headersSent;
}

/** The methods that replace a server stream's own. */
const fileResponses = {
  respondWithFD(this: ServerHttp2Stream, file: number | FileHandle, given = {}, options: Options = {}): void {
    const fd = typeof file === 'number' ? file : file.fd;
    const headers = { ...given };
    if (options.statCheck === undefined) return send(this, fd, headers, options, false);
    currentFs().fstat(fd, (error, stats) => {
      if (error !== null) this.destroy(error);
      else if (!this.destroyed && passesCheck(this, stats, headers, options))
        send(this, fd, headers, options, false);
    });
  },

  respondWithFile(this: ServerHttp2Stream, path: string, given = {}, options: Options = {}): void {
    const fs = currentFs();
    const headers: OutgoingHttpHeaders = { ...given };
    const fail = options.onError ?? ((error: Error) => void this.destroy(error));
    fs.open(path, 'r', (failure, fd) => {
      if (failure !== null) return fail(failure);
      fs.fstat(fd, (error, stats) => {
        const problem =
          error ??
          (stats.isDirectory() ? codedError('ERR_HTTP2_SEND_FILE', 'Directories cannot be sent') : null);
        if (
          problem !== null ||
          this.destroyed ||
          this.closed ||
          !passesCheck(this, stats, headers, options)
        ) {
          fs.close(fd, () => undefined);
          if (problem !== null) fail(problem);
          return;
        }
        const { offset = 0, length = -1 } = options;
        const count = Math.min(stats.size - offset, length < 0 ? Infinity : length);
        send(this, fd, { ...headers, 'content-length': count }, { ...options, length: count }, true);
      });
    });
  },
};

/**
 * Replaces the two methods. Node does not export their class, so they are set when a session gets a stream.
 */
export function installFileResponses(): void {
  const { ServerHttp2Session } = requireInternal('internal/http2/core') as {
    ServerHttp2Session: typeof EventEmitter;
  };
  ServerHttp2Session.prototype.emit = function (
    this: EventEmitter,
    event: string | symbol,
    ...args: unknown[]
  ) {
    if (event === 'stream') Object.assign(Object.getPrototypeOf(args[0]), fileResponses);
    return EventEmitter.prototype.emit.call(this, event, ...args);
  };
}
