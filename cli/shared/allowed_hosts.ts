/**
 * Host header validation for `detcd view` and the fleet dashboard. It prevents DNS rebinding: a
 * website that points its own name at this machine must not be able to read from these servers.
 */
import type { RequestListener } from 'node:http';
import { isIPv6 } from 'node:net';

const loopback = ['localhost', '127.0.0.1', '[::1]'];

/** Returns the lowercase host of `HOST[:PORT]`, or null if the string has another form. */
export function parseHost(authority: string): string | null {
  return /^([\w.-]+|\[[\da-f:.]+\])(?::\d+)?$/.exec(authority.toLowerCase())?.[1] ?? null;
}

/**
 * Wraps `handler` so that a request gets status 403 unless its Host header is a loopback name, the
 * IP address that accepted the connection, or one of `allowed`. Ports are ignored, so port
 * forwarding works. `fix` is appended to the error message.
 */
export function requireAllowedHost(
  { allowed = [], fix }: { readonly allowed?: readonly string[]; readonly fix: string },
  handler: RequestListener,
): RequestListener {
  return (request, response) => {
    const { host = '' } = request.headers;
    // A dual-stack socket reports an IPv4 address as ::ffff:a.b.c.d.
    const local = request.socket.localAddress?.replace(/^::ffff:/, '') ?? '';
    const hosts = [...loopback, local, ...allowed].map((each) =>
      parseHost(isIPv6(each) ? `[${each}]` : each),
    );
    const name = parseHost(host);
    if (name !== null && hosts.includes(name)) return handler(request, response);
    response
      .writeHead(403, { 'content-type': 'text/plain; charset=utf-8', 'x-content-type-options': 'nosniff' })
      .end(`Host ${JSON.stringify(host)} is not allowed. ${fix}\n`);
  };
}
