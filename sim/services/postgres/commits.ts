/**
 * Finds out which transactions the primary has at the end of a run. A client cannot know that: it may miss
 * the result of its commit, and a crash or a failover may lose a commit that it has seen.
 *
 * The server records the time of each commit (`track_commit_timestamp`). A commit lies between the server's
 * read of its statement and the write of its result, so the surviving times can be matched with those spans:
 *
 *     spans      [ confirmed ]     [ in doubt ]     [ confirmed ]     [ in doubt ]
 *     commits          |                |
 *                   present          present            lost             failed
 */
import { msg } from '../../base/message.ts';
import { type CommitAttempt, dataAccessOf, type SqlConnection } from '../../run/machines/data_access.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import type { PosixProcess } from '../../runtimes/posix/posix.ts';
import type { SpawnedProcess } from '../../run/machines/process_machine.ts';
import type { World } from '../../run/world/world.ts';
import type { SqlFacts } from '../../trace/sql.ts';
import type { SocketAddress } from '../../world/ports.ts';
import type { ConnectionTap } from '../../world/tcp_segment.ts';
import { type SqlRow, StatementError } from './client.ts';
import { StartError } from './private_server.ts';

/** A time on the server's wall clock, with both ends included. */
export interface Span {
  readonly fromUs: number;
  readonly toUs: number;
}

/** A read or a write of the server, with the totals after it. */
interface Transfer {
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly atUs: number;
}

const commitTimesQuery = `select (extract(epoch from at) * 1000000)::bigint as us
  from generate_series(3, pg_snapshot_xmax(pg_current_snapshot())::text::bigint) as id,
    pg_xact_commit_timestamp(id::text::xid) as at
  where at is not null order by at`;

/** Observes the server's end of a connection. */
class ServerEnd implements ConnectionTap {
  readonly server: ProcessHost;
  /** Dropped when the connection closes, because it holds the server's memory. */
  private process: PosixProcess | null;
  private readonly connection: SqlConnection;
  private readonly transfers: Transfer[] = [];
  private closedUs = Infinity;

  constructor(server: ProcessHost, process: PosixProcess, connection: SqlConnection) {
    this.server = server;
    this.process = process;
    this.connection = connection;
  }

  onRead({ length }: Uint8Array): void {
    this.add(length, 0);
  }

  onWrite({ length }: Uint8Array): void {
    this.add(0, length);
  }

  onClose(): void {
    this.closedUs = this.nowUs;
    this.process = null;
    this.connection.isClosed = true;
  }

  /** Returns the time in which the server ran a statement, or undefined if it never received it. */
  spanOf({ request, response }: SqlFacts, isConfirmed: boolean): Span | undefined {
    const { transfers } = this;
    const read = transfers.find(({ readBytes }) => readBytes >= (request?.end ?? 0));
    if (read === undefined) return undefined;
    const endBytes = (isConfirmed ? response?.end : transfers.at(-1)?.writtenBytes) ?? 0;
    const write = transfers.find(
      ({ writtenBytes }) => writtenBytes >= Math.max(endBytes, read.writtenBytes + 1),
    );
    return { fromUs: read.atUs, toUs: write?.atUs ?? this.closedUs };
  }

  private get nowUs(): number {
    return this.process === null ? this.closedUs : Number(this.process.wallNs / 1000n);
  }

  private add(read: number, written: number): void {
    const { readBytes = 0, writtenBytes = 0 } = this.transfers.at(-1) ?? {};
    this.transfers.push({
      readBytes: readBytes + read,
      writtenBytes: writtenBytes + written,
      atUs: this.nowUs,
    });
  }
}

/** The commits of one `postgres()`. */
export class Commits {
  private readonly world: World;
  /** The latest connection from each address. */
  private readonly connections = new Map<string, SqlConnection>();
  private readonly ends = new Map<SqlConnection, ServerEnd>();

  constructor(world: World) {
    this.world = world;
  }

  /** Call it when a client connects. */
  add(connection: SqlConnection): void {
    this.connections.set(`${connection.host.machine.number}:${connection.port}`, connection);
  }

  /** Returns the observer of a connection that a server has accepted. */
  tap(
    { host, process }: SpawnedProcess<PosixProcess>,
    { machine, port }: SocketAddress,
  ): ConnectionTap | undefined {
    const connection = this.connections.get(`${machine}:${port}`);
    if (!host || !process || !connection || this.ends.has(connection)) return undefined;
    return this.ends.set(connection, new ServerEnd(host, process, connection)).get(connection);
  }

  /** See `CommitOracle`. `query` runs a statement on the primary. */
  find(attempts: readonly CommitAttempt[], query: (sql: string) => SqlRow[]): Map<CommitAttempt, boolean> {
    const own = attempts.filter(({ connection }) => this.ends.has(connection));
    // A server that is still running has lost nothing.
    const questions = own.filter(
      (each) => !each.isConfirmed || this.ends.get(each.connection)?.server.hasEnded,
    );
    const answers = new Map<CommitAttempt, boolean>();
    const timesUs = questions.length === 0 ? undefined : this.readTimes(query);
    if (timesUs === undefined) return answers;
    const spans = new Map(
      own.map((each) => [each, this.ends.get(each.connection)?.spanOf(each.facts, each.isConfirmed)]),
    );
    const spansOf = (isConfirmed: boolean): Span[] =>
      own.flatMap((each) => (each.isConfirmed === isConfirmed ? (spans.get(each) ?? []) : []));
    const [confirmed, inDoubt] = [spansOf(true), spansOf(false)];
    for (const attempt of questions) {
      const span = spans.get(attempt);
      const answer = span === undefined ? false : hasCommit(span, confirmed, inDoubt, timesUs);
      if (answer !== undefined) answers.set(attempt, answer);
    }
    return answers;
  }

  private readTimes(query: (sql: string) => SqlRow[]): number[] | undefined {
    try {
      return query(commitTimesQuery).map((row) => Number(row['us']));
    } catch (error) {
      if (!(error instanceof StatementError || error instanceof StartError)) throw error;
      dataAccessOf(this.world).oracleFailure ??= msg(
        'postgres/no-commit-times',
        'Postgres could not list its commits: {error}',
        { error: error.message },
      );
      return undefined;
    }
  }
}

/**
 * Decides whether one of the spans has a commit of its own among the sorted `timesUs`. Returns undefined if
 * overlapping spans, or a clock that was set back, leave that open.
 */
export function hasCommit(
  span: Span,
  confirmed: readonly Span[],
  inDoubt: readonly Span[],
  timesUs: readonly number[],
): boolean | undefined {
  if (span.toUs < span.fromUs) return undefined;
  if (!inDoubt.includes(span)) return timesUs.some((us) => us >= span.fromUs && us <= span.toUs);
  const getsCommitBesides = (others: readonly Span[]): boolean =>
    countMatches([...others, span], timesUs) > countMatches(others, timesUs);
  if (!getsCommitBesides(confirmed)) return false;
  return getsCommitBesides([...confirmed, ...inDoubt.filter((each) => each !== span)]) || undefined;
}

/** Returns the most spans that can each have a commit. The span that ends first takes its earliest one. */
function countMatches(spans: readonly Span[], timesUs: readonly number[]): number {
  const free = [...timesUs];
  for (const { fromUs, toUs } of spans.toSorted((a, b) => a.toUs - b.toUs)) {
    const at = free.findIndex((us) => us >= fromUs);
    if (at >= 0 && (free[at] as number) <= toUs) free.splice(at, 1);
  }
  return timesUs.length - free.length;
}
