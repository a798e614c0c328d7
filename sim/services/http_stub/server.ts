/**
 * The connections of an HTTP stub. A connection stays open between requests, and has one request in progress
 * at a time, so that pipelined requests get their responses in order.
 */
import { type ByteString, fromBytes, toBytes } from '../../../core/base/bytes.ts';
import type { TcpSocket } from '../../world/tcp_socket.ts';
import { TcpStream } from '../../world/tcp_stream.ts';
import { formatHello, parseHello } from '../../world/tls.ts';
import { formatResponse, RequestReader, type WireRequest, type WireResponse } from './wire.ts';

/** Handles a request, and calls `respond` once, now or later. Responding with null resets the connection. */
export type Exchange = (request: WireRequest, respond: (response: WireResponse | null) => void) => void;

/** Serves HTTP/1.1 on an accepted socket. A client may start with a TLS handshake, except on port 80. */
export function serveConnection(socket: TcpSocket, exchange: Exchange): void {
  const requests = new RequestReader();
  /** The first bytes, which are held back until it is clear whether they are a TLS handshake. */
  let firstBytes = '';
  let state: 'reading' | 'continued' | 'responding' | 'closed' = 'reading';
  let hasClientEnded = false;
  let isAtStart = true;

  const close = (how?: 'reset'): void => {
    state = 'closed';
    if (how === 'reset') stream.close(how);
    else stream.end();
  };
  const writeStatus = (status: number, isLast: boolean): void =>
    stream.write(formatResponse({ method: 'GET', isLast }, { status, headers: {}, body: '' }));

  /**
   * Returns false while it is too early to tell whether the client speaks TLS, or if it has been rejected.
   */
  const shakeHands = (): boolean => {
    const parsed = parseHello(firstBytes);
    if (parsed === 'incomplete' && !hasClientEnded) return false;
    isAtStart = false;
    requests.push(toBytes(firstBytes.slice(typeof parsed === 'string' ? 0 : parsed.length) as ByteString));
    if (typeof parsed === 'string') return true;
    if (socket.local.port === 80) {
      writeStatus(400, true);
      close();
      return false;
    }
    const protocols = parsed.hello.protocols?.filter((name) => name === 'http/1.1') ?? [];
    stream.write(formatHello({ type: 'server', protocols }));
    return true;
  };

  const proceed = (): void => {
    if (state === 'responding' || state === 'closed' || (isAtStart && !shakeHands())) return;
    const request = requests.next();
    if (request === 'malformed') {
      writeStatus(400, true);
      return close();
    }
    if (request === 'incomplete') {
      if (hasClientEnded) return close();
      if (!requests.expectsContinue || state === 'continued') return;
      state = 'continued';
      return writeStatus(100, false);
    }
    state = 'responding';
    exchange(request, (response) => {
      if (state === 'closed') return;
      if (response === null) return close('reset');
      stream.write(formatResponse(request, response));
      if (request.isLast || response.headers['connection'] === 'close') return close();
      state = 'reading';
      proceed();
    });
  };

  const stream = new TcpStream(socket, {
    onData(bytes) {
      if (bytes === null) hasClientEnded = true;
      else if (isAtStart) firstBytes += fromBytes(bytes);
      else requests.push(bytes);
      proceed();
    },
    onError: () => close(),
  });
}
