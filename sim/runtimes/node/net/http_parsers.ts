/**
 * Adapts the native state of Node's HTTP/1 parsers, which would otherwise carry real time and earlier runs
 * into a process:
 *
 * - A server's list of connections notes the real time at which each request began, for `headersTimeout` and
 *   `requestTimeout`, and sorts idle connections by their address in memory. Both are kept here instead.
 * - The pool of idle parsers belongs to the thread. Here each process has its own.
 */
import { internalBinding, requireInternal } from '../internals.ts';
import { current, currentOrNone, type NodeProcess, replace } from '../process.ts';

/** One connection's native parser. */
interface Parser {
  /** The last request whose headers are complete. */
  readonly incoming?: { readonly complete: boolean } | null;
  /** Null while the parser is in the pool. */
  readonly socket?: object | null;
  [callback: number]: unknown;
  remove(): void;
  close(): void;
}

const { HTTPParser, ConnectionsList } = internalBinding('http_parser') as {
  readonly HTTPParser: { readonly prototype: object; readonly kOnMessageBegin: number };
  readonly ConnectionsList: { readonly prototype: object };
};

/** For each connection of a server: its place among all connections, and when its current request began. */
const connections = new WeakMap<Parser, { readonly order: number; beganMs: number }>();
let connectionCount = 0;

/**
 * Returns the connections whose request has taken too long. Each is returned once. A timeout of 0 is none.
 */
function expired(this: { active(): Parser[] }, headersMs: number, requestMs: number): Parser[] {
  // As in Node, the shorter timeout is the one for the headers.
  if (requestMs > 0 && headersMs > requestMs) [headersMs, requestMs] = [requestMs, headersMs];
  return this.active().filter((parser) => {
    const connection = connections.get(parser);
    if (connection === undefined) return false;
    const elapsedMs = current().uptimeMs - connection.beganMs;
    const limits = parser.incoming?.complete === false ? [requestMs] : [headersMs, requestMs];
    if (!limits.some((limitMs) => limitMs > 0 && elapsedMs > limitMs)) return false;
    connection.beganMs = Infinity;
    return true;
  });
}

/** The parsers of one process. */
function parsersOf(process: NodeProcess) {
  const all: Parser[] = [];
  // A parser is never garbage-collected, and one that is in use would keep its whole process in memory.
  process.cleanups.add(() => {
    for (const parser of all) {
      if (parser.socket) parser.remove();
      parser.close();
    }
  });
  return { all, idle: [] as Parser[] };
}

function installPools(): void {
  const { parsers: pool } = requireInternal('_http_common') as { readonly parsers: object };
  Object.defineProperty(pool, 'list', { get: () => currentOrNone()?.own(parsersOf).idle ?? [] });
  replace(pool, 'ctor', (create) => () => {
    const parser = create() as Parser;
    current().own(parsersOf).all.push(parser);
    return parser;
  });
}

export function installHttpParsers(): void {
  installPools();
  replace(
    HTTPParser.prototype,
    'initialize',
    (initialize) =>
      function (this: Parser, ...args: unknown[]) {
        // Without a size, the parser would take the host's `--max-http-header-size`.
        args[2] ||= current().httpHeaderBytesMax;
        initialize.apply(this, args);
        if (!args.some((each) => each instanceof (ConnectionsList as unknown as typeof Object))) return;
        const process = current();
        const connection = { order: ++connectionCount, beganMs: process.uptimeMs };
        connections.set(this, connection);
        this[HTTPParser.kOnMessageBegin] = () => void (connection.beganMs = process.uptimeMs);
      },
  );
  const orderOf = (parser: Parser): number => connections.get(parser)?.order ?? 0;
  for (const name of ['all', 'idle', 'active'])
    replace(
      ConnectionsList.prototype,
      name,
      (list) =>
        function (this: object) {
          return (list.call(this) as Parser[]).sort((a, b) => orderOf(a) - orderOf(b));
        },
    );
  replace(ConnectionsList.prototype, 'expired', () => expired);
}
