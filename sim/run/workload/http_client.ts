/** The workload's HTTP/1.1 client, on the world's TCP. Each request has a connection of its own. */
import { type ByteString, fromBytes, toText } from '../../../core/base/bytes.ts';
import { UsageError } from '../../base/input.ts';
import type { HttpDecoder } from '../../protocols/http1.ts';
import { parseHttpUrl, startExchange } from '../machines/http_exchange.ts';
import type { ProcessHost } from '../machines/process.ts';

/** An HTTP request, as recorded in the history. */
export interface HttpRequest {
  /** The HTTP method, such as `POST`. */
  readonly method: string;
  /** `http://HOST:PORT/PATH`. The name of a group stands for a random one of its machines. */
  readonly url: string;
  /** The request headers, by name. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The request body (default: none). */
  readonly body?: string;
}

/** An HTTP response, as recorded in the history. The body is decoded as UTF-8. */
export interface HttpResponse {
  /** The HTTP status code. */
  readonly status: number;
  /** The response body as text. */
  readonly body: string;
}

/**
 * Sends a request. `then` gets `refused` if no connection was made, and `unknown` if it ended without a
 * complete response. Returns a function that closes the connection. Throws UsageError if no machine has the
 * URL's host.
 */
export function sendHttp(
  host: ProcessHost,
  { url, ...request }: HttpRequest,
  then: (result: HttpResponse | 'refused' | 'unknown') => void,
): () => void {
  const target = parseHttpUrl(url);
  const machines = host.world.dns.resolve(target?.name ?? '');
  if (target === null || machines.length === 0)
    throw new UsageError(
      `client.fetch(): expected http://HOST:PORT/PATH with a host from \`machines\`, found "${url}".`,
    );
  const {
    machine,
    world: { recorder },
  } = host;
  const stream = startExchange(
    host,
    { machine: host.random.pick(machines), port: target.port },
    { ...target, ...request },
    {
      onData: (responses, hasEnded) => void (hasEnded && then(readResponse(responses) ?? 'unknown')),
      onError: then,
    },
  );
  recorder?.addFacts(machine, recorder.beginCall(machine, machine.cause), { port: stream.socket.local.port });
  return () => stream.close();
}

/** Returns the first response that is not an interim one, or null if it is incomplete. */
function readResponse(responses: HttpDecoder): HttpResponse | null {
  let [status, body] = [0, ''];
  for (const part of responses) {
    if (part.kind === 'head') status = part.status;
    else if (part.kind === 'body') body += fromBytes(part.bytes);
    // The last chunk completes the body, even if the trailers are lost (RFC 9112, section 8).
    else if (status >= 200) return { status, body: toText(body as ByteString) };
  }
  return null;
}
