/**
 * Whose an error is. One of the member's own ends the process: what the member holds can't be trusted then. One that a connection brought
 * about ends that connection and nothing else, wherever it was thrown: here, in a library, or in Node.
 *
 *     event of a connection  ->  request  ->  the member's input  ->  its timers, its disk
 *         the stranger's                          the member's
 *                       answer  <-
 *         the stranger's
 *
 * Node remembers for every callback what began it (AsyncLocalStorage), so that an error which nobody caught still tells whose it is.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Server, Socket } from 'node:net';
import type { Log, LogLevel } from '../../ports.ts';
import { reasonOf } from '../config/errors.ts';

interface Connection {
  fail(error: unknown): void;
}

/** Null or undefined: the member. */
const current = new AsyncLocalStorage<Connection | null>();

/** Lines that strangers can bring about: each is told once, and no more than this many, so that they can't fill the log. */
const linesMax = 100;

export class FewLines {
  private readonly log: Log;
  private readonly told = new Set<string>();

  constructor(log: Log) {
    this.log = log;
  }

  line(level: LogLevel, text: string): void {
    if (this.told.size >= linesMax || this.told.has(text)) return;
    this.told.add(text);
    this.log.line(level, text);
  }
}

/** The connections of one face. */
export class Strangers {
  private readonly log: FewLines;

  constructor(log: Log) {
    this.log = new FewLines(log);
  }

  /** From now on, what its connections bring about is theirs. */
  guard(server: Server): void {
    server.prependListener('connection', (socket: Socket) => {
      const connection = { fail: (error: unknown) => this.onFailed(socket, error) };
      // The parsers that are made for it now.
      current.enterWith(connection);
      // Its own events, which were there before.
      const emit = socket.emit.bind(socket) as (...event: readonly unknown[]) => boolean;
      socket.emit = (...event: readonly unknown[]): boolean =>
        current.run(connection, () => attempt(connection, () => emit(...event)) ?? true);
    });
  }

  private onFailed(socket: Socket, error: unknown): void {
    // The client has taken its call back before it was answered.
    if (codeOf(error) === 'ERR_HTTP2_INVALID_STREAM') return;
    socket.destroy();
    this.log.line('error', `embed: closed a connection that caused an error: ${placedReason(error)}`);
  }
}

function codeOf(error: unknown): unknown {
  return error instanceof Error ? (error as NodeJS.ErrnoException).code : undefined;
}

/** What went wrong, and where: the first line of the stack. */
export function placedReason(error: unknown): string {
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

/** Does what is the member's own, whoever asked for it. */
export function asMember<Result>(work: () => Result): Result {
  return current.run(null, work);
}

/** The same call, to be made by the member: what it does belongs to who is asking now, and so do its errors. */
export function toStranger<Given extends readonly unknown[]>(
  call: (...given: Given) => void,
): (...given: Given) => void {
  const connection = current.getStore() ?? null;
  if (connection === null) return call;
  return (...given) => current.run(connection, () => attempt(connection, () => call(...given)));
}

/** For an error that nobody caught. False: it is the member's own. */
export function isStrangers(error: unknown): boolean {
  const connection = current.getStore() ?? null;
  connection?.fail(error);
  return connection !== null;
}
