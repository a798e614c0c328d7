/**
 * Attributes each uncaught error to a connection or to the member.
 *
 * An error in the member ends the process, because its state can no longer be trusted. An error caused by a
 * connection closes only that connection, whether it was thrown in detcd, a library or Node.
 *
 *     socket event -> request -> member input -> timers, disk -> response callback
 *     \-- connection context -/  \------ member context -----/   \- connection context
 *
 * AsyncLocalStorage carries the context across callbacks, so it is available in the 'uncaughtException'
 * handler.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Server, Socket } from 'node:net';
import type { Log, LogLevel } from '../../ports.ts';
import { reasonOf } from '../config/errors.ts';

interface Connection {
  fail(error: unknown): void;
}

/** The current connection. Null or undefined means the member's context. */
const current = new AsyncLocalStorage<Connection | null>();

/**
 * The most lines that a `DeduplicatingLog` writes. It also logs each distinct line only once, because
 * untrusted clients can trigger log lines and could flood the log.
 */
const linesMax = 100;

export class DeduplicatingLog {
  private readonly log: Log;
  private readonly logged = new Set<string>();

  constructor(log: Log) {
    this.log = log;
  }

  line(level: LogLevel, text: string): void {
    if (this.logged.size >= linesMax || this.logged.has(text)) return;
    this.logged.add(text);
    this.log.line(level, text);
  }
}

/** Confines errors to the connection that caused them. */
export class ConnectionFaultIsolator {
  private readonly log: DeduplicatingLog;

  constructor(log: Log) {
    this.log = new DeduplicatingLog(log);
  }

  /** Runs each future connection of `server` in its own context. */
  guard(server: Server): void {
    server.prependListener('connection', (socket: Socket) => {
      const connection = { fail: (error: unknown) => this.onFailed(socket, error) };
      // The HTTP parsers that Node is about to create for this socket inherit the connection's context from
      // here.
      current.enterWith(connection);
      // The socket was created before the context, so its events must be run in the context explicitly.
      const emit = socket.emit.bind(socket) as (...event: readonly unknown[]) => boolean;
      socket.emit = (...event: readonly unknown[]): boolean =>
        current.run(connection, () => attempt(connection, () => emit(...event)) ?? true);
    });
  }

  private onFailed(socket: Socket, error: unknown): void {
    // The client cancelled the call before the response was sent.
    if (codeOf(error) === 'ERR_HTTP2_INVALID_STREAM') return;
    socket.destroy();
    this.log.line(
      'error',
      `embed: closed a connection that caused an error: ${describeErrorWithLocation(error)}`,
    );
  }
}

function codeOf(error: unknown): unknown {
  return error instanceof Error ? (error as NodeJS.ErrnoException).code : undefined;
}

/** Returns the error's message and its top stack frame. */
export function describeErrorWithLocation(error: unknown): string {
  const place = error instanceof Error ? /^\s+at .*$/m.exec(error.stack ?? '')?.[0].trim() : undefined;
  return place === undefined ? reasonOf(error) : `${reasonOf(error)} (${place})`;
}

function attempt<Result>(connection: Connection, work: () => Result): Result | undefined {
  try {
    return work();
  } catch (error) {
    connection.fail(error);
    return undefined;
  }
}

/**
 * Runs `work` in the member's error context, even if called on behalf of a connection. Uncaught errors from
 * the timers and callbacks that `work` starts then count as the member's.
 */
export function asMember<Result>(work: () => Result): Result {
  return current.run(null, work);
}

/**
 * Binds `call` to the current connection. When the member later invokes it, any error closes only that
 * connection.
 */
export function bindToConnection<Given extends readonly unknown[]>(
  call: (...given: Given) => void,
): (...given: Given) => void {
  const connection = current.getStore() ?? null;
  if (connection === null) return call;
  return (...given) => current.run(connection, () => attempt(connection, () => call(...given)));
}

/**
 * Handles an uncaught error by closing the connection in whose context it was thrown. Returns false, and does
 * nothing, if it was thrown in the member's context.
 */
export function handleConnectionError(error: unknown): boolean {
  const connection = current.getStore() ?? null;
  connection?.fail(error);
  return connection !== null;
}
