/** The names of SQLite's result codes (https://sqlite.org/rescode.html). */

/**
 * By primary code: its name, and then the suffixes of its extended codes in order. `-` marks an unused
 * number.
 */
const names = [
  'OK LOAD_PERMANENTLY',
  'ERROR MISSING_COLLSEQ RETRY SNAPSHOT',
  'INTERNAL',
  'PERM',
  'ABORT - ROLLBACK',
  'BUSY RECOVERY SNAPSHOT TIMEOUT',
  'LOCKED SHAREDCACHE VTAB',
  'NOMEM',
  'READONLY RECOVERY CANTLOCK ROLLBACK DBMOVED CANTINIT DIRECTORY',
  'INTERRUPT',
  'IOERR READ SHORT_READ WRITE FSYNC DIR_FSYNC TRUNCATE FSTAT UNLOCK RDLOCK DELETE BLOCKED NOMEM ACCESS ' +
    'CHECKRESERVEDLOCK LOCK CLOSE DIR_CLOSE SHMOPEN SHMSIZE SHMLOCK SHMMAP SEEK DELETE_NOENT MMAP GETTEMPPATH ' +
    'CONVPATH VNODE AUTH BEGIN_ATOMIC COMMIT_ATOMIC ROLLBACK_ATOMIC DATA CORRUPTFS IN_PAGE',
  'CORRUPT VTAB SEQUENCE INDEX',
  'NOTFOUND',
  'FULL',
  'CANTOPEN NOTEMPDIR ISDIR FULLPATH CONVPATH DIRTYWAL SYMLINK',
  'PROTOCOL',
  'EMPTY',
  'SCHEMA',
  'TOOBIG',
  'CONSTRAINT CHECK COMMITHOOK FOREIGNKEY FUNCTION NOTNULL PRIMARYKEY TRIGGER UNIQUE VTAB ROWID PINNED DATATYPE',
  'MISMATCH',
  'MISUSE',
  'NOLFS',
  'AUTH USER',
  'FORMAT',
  'RANGE',
  'NOTADB',
].map((line) => line.split(' '));

/** Returns the name of a primary or extended code, such as `SQLITE_CONSTRAINT_UNIQUE`. */
export function resultCodeName(code: number): string {
  const [primary, ...suffixes] = names[code & 0xff] ?? [];
  const suffix = code < 256 ? '' : suffixes[(code >> 8) - 1]?.replace(/^/, '_');
  return primary === undefined || suffix === undefined
    ? `UNKNOWN_SQLITE_ERROR_${code}`
    : `SQLITE_${primary}${suffix}`;
}
