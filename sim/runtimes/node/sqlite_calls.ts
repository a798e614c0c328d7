/**
 * The calls that a process's SQLite makes to the simulation's thread, besides file I/O. They trace
 * statements, and share the pages of the WAL index (the `-shm` file), which the processes of a machine map
 * into their memory.
 *
 * Those pages never reach the virtual disk. That cannot be observed through SQLite, because the first process
 * to open a database truncates the index and rebuilds it.
 */
import type { ProcessHost } from '../../run/machines/process.ts';
import { type PendingStatement, SqlSession } from '../../run/machines/sql.ts';
import type { SqlResult } from '../../trace/sql.ts';

/** By machine, inode number and offset. */
const pages = new WeakMap<object, Map<number, Map<number, SharedArrayBuffer>>>();

/** Creates the calls. The process picks the keys of its connections and of its statements' executions. */
export function sqliteCalls(host: ProcessHost) {
  const { machine, files } = host;
  const sessions = new Map<number, SqlSession>();
  const running = new Map<number, readonly [SqlSession, PendingStatement]>();
  host.onEnd(() => running.forEach(([session, statement]) => session.end(statement, undefined)));
  return {
    beginStatement(key: number, connection: number, sql: string): void {
      const session = sessions.get(connection) ?? new SqlSession(host);
      sessions.set(connection, session);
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
      const ofMachine = pages.get(machine) ?? new Map<number, Map<number, SharedArrayBuffer>>();
      const ofFile = ofMachine.get(ino) ?? new Map<number, SharedArrayBuffer>();
      const memory = ofFile.get(offset) ?? new SharedArrayBuffer(length);
      pages.set(machine, ofMachine.set(ino, ofFile.set(offset, memory)));
      return memory;
    },
    /** Drops the pages of a file that has been truncated. */
    discardShared(descriptor: number): void {
      pages.get(machine)?.delete(files.stat(descriptor).ino);
    },
  };
}
