/** One HTTP/1.1 request on a connection of its own, for detcd's own clients. */
import { fromText, toBytes } from '../../../core/base/bytes.ts';
import { encodeRequest, HttpDecoder } from '../../protocols/http1.ts';
import type { SocketAddress } from '../../world/ports.ts';
import { TcpStream } from '../../world/tcp_stream.ts';
import type { ProcessHost } from './process.ts';

/** The parts of an `http://` URL. */
export interface HttpTarget {
  readonly name: string;
  readonly port: number;
  /** The path with its query. */
  readonly path: string;
}

/** Splits `http://HOST:PORT/PATH`, whose port and path are optional. Returns null for any other string. */
export function parseHttpUrl(url: string): HttpTarget | null {
  const [, name, port = '80', path = '/'] = /^http:\/\/([^/:]+)(?::(\d+))?(\/\S*)?$/.exec(url) ?? [];
  return name === undefined ? null : { name, port: Number(port), path };
}

/** A request to send. */
export interface OutgoingRequest extends HttpTarget {
  readonly method: string;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: string | undefined;
}

/** Receives the events of an exchange. */
export interface ExchangeHandler {
  /** Called when `responses` has new bytes. If `hasEnded`, no more follow. */
  onData(responses: HttpDecoder, hasEnded: boolean, receivedBytes: number): void;
  /** `refused` means that no connection was made, so that the request certainly had no effect. */
  onError(outcome: 'refused' | 'unknown', code: string): void;
}

/** Connects to `remote` and sends the request. The caller must close the stream that it returns. */
export function startExchange(
  host: ProcessHost,
  remote: SocketAddress,
  { method, name, port, path, headers = {}, body = '' }: OutgoingRequest,
  handler: ExchangeHandler,
): TcpStream {
  const fields = {
    host: `${name}:${port}`,
    ...headers,
    connection: 'close',
    'content-length': String(fromText(body).length),
  };
  const responses = new HttpDecoder('response');
  responses.isResponseToHead = method === 'HEAD';
  let receivedBytes = 0;
  const socket = host.tcp.connect(remote);
  const stream = new TcpStream(socket, {
    onData(bytes) {
      if (bytes !== null) responses.push(bytes);
      // The end of the stream completes a body without a length, but a proxy may have dropped a part of it.
      else if (!socket.inspect().isClosedByProxy) responses.close();
      handler.onData(responses, bytes === null, (receivedBytes += bytes?.length ?? 0));
    },
    onError: (code, syscall) => handler.onError(syscall === 'connect' ? 'refused' : 'unknown', code),
  });
  stream.write(toBytes(fromText(encodeRequest(method, path, Object.entries(fields), body))));
  return stream;
}
