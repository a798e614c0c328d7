/** The error that a PostgreSQL server reports. It is apart from protocol.ts, whose types need Node's. */

/** The fields of an ErrorResponse. */
export interface ServerError {
  /** The SQLSTATE. */
  readonly code: string;
  readonly message: string;
  readonly detail: string | undefined;
  readonly hint: string | undefined;
  readonly context: string | undefined;
  /** The place of the error in the statement, in characters from 1. */
  readonly position: number | undefined;
}
