/**
 * The calls with which a process reports its requests (served_requests.ts) and its SQLite's statements. They
 * also share the pages of SQLite's WAL index (the `-shm` file), which the processes of a machine map into
 * their memory.
 *
 * Those pages never reach the virtual disk. That cannot be observed through SQLite, because the first process
 * to open a database truncates the index and rebuilds it.
 */
import { dataAccessOf, type ServedRequest, type SqlEngine } from '../../run/machines/data_access.ts';
import type { ProcessHost } from '../../run/machines/process.ts';
import { type PendingStatement, SqlSession } from '../../run/machines/sql.ts';
import type { SqlResult } from '../../trace/sql.ts';
import { msg } from '../../base/message.ts';

const sqlite: SqlEngine = {
  name: 'SQLite',
  duplicateCodes: ['SQLITE_CONSTRAINT_UNIQUE', 'SQLITE_CONSTRAINT_PRIMARYKEY'],
};

const tracingLimit = msg(
  'writes/node-limit',
  'and in Node it follows pg and SQLite, but not postgres.js or a bundled driver',
);

/** By machine, inode number and offset. */
const pages = new WeakMap<object, Map<number, Map<number, SharedArrayBuffer>>>();

/** Creates the calls. The process picks the keys of its requests, connections and statements. */
export function sqlCalls(host: ProcessHost) {
  const { machine, files } = host;
  const record = dataAccessOf(host.world);
  record.tracingLimits.add(tracingLimit);
  const requests = new Map<number, ServedRequest>();
  const requestOf = (key: number): ServedRequest | null => requests.get(key) ?? null;
  const sessions = new Map<number, SqlSession>();
  const running = new Map<number, readonly [SqlSession, PendingStatement]>();
  host.onEnd(() => running.forEach(([session, statement]) => session.end(statement, undefined)));
  return {
    beginRequest(key: number, method: string, target: string): void {
      requests.set(key, record.addRequest(host, method, target));
    },
    endRequest(key: number, status: number, hasErrors: boolean): void {
      const request = requests.get(key);
      if (request !== undefined && request.status === undefined)
        Object.assign(request, { status, hasErrors });
    },
    addUnsent(key: number, count: number): void {
      const request = requests.get(key);
      if (request !== undefined) request.unsent += count;
    },
    /** Attributes the next statements on the connection with this local port to a request. */
    useConnection(request: number, port: number | string): void {
      const connection = record.connections.findLast((each) => each.host === host && each.port === port);
      if (connection !== undefined) connection.request = requestOf(request);
    },
    beginStatement(key: number, connection: number, sql: string, request: number): void {
      const session = sessions.getOrInsertComputed(connection, () => new SqlSession(sqlite, host));
      session.request = requestOf(request);
      running.set(key, [session, session.begin(sql)]);
    },
    endStatement(key: number, result: SqlResult, isInTransaction: boolean): void {
      const [session, statement] = running.get(key) ?? [];
      running.delete(key);
      if (statement !== undefined) session?.end(statement, result);
      if (!isInTransaction) session?.endTransaction();
    },
    /** Returns the memory behind a mapping. Every process must map an offset with the same length. */
    mapShared(descriptor: number, offset: number, length: number): SharedArrayBuffer {
      const { ino } = files.stat(descriptor);
      const ofMachine = pages.getOrInsertComputed(machine, () => new Map());
      const ofFile = ofMachine.getOrInsertComputed(ino, () => new Map());
      return ofFile.getOrInsertComputed(offset, () => new SharedArrayBuffer(length));
    },
    /** Drops the pages of a file that has been truncated. */
    discardShared(descriptor: number): void {
      pages.get(machine)?.delete(files.stat(descriptor).ino);
    },
  };
}
