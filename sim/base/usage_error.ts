/**
 * The error class for invalid user input. It is separate from input.ts so that commands such as
 * `detcd etcd ctl` can start without loading zod.
 */

/** The keys and indexes that lead to a field. */
export type FieldPath = readonly PropertyKey[];

const framesMax = 40;

/**
 * Invalid input. The message names the field, the problem and the fix, and is shown without a stack trace.
 */
export class UsageError extends Error {
  /** `UsageError`, or the name of a subclass. */
  override readonly name: string = 'UsageError';
  /** The invalid field. Empty if the error is not about one field. */
  readonly path: FieldPath;

  constructor(message: string, path: FieldPath = []) {
    // The stack must reach the user's line through detcd's own calls. The lab locks the limit.
    const limit: unknown = Reflect.get(Error, 'stackTraceLimit');
    Reflect.set(Error, 'stackTraceLimit', framesMax);
    super(message);
    Reflect.set(Error, 'stackTraceLimit', limit);
    this.path = path;
  }
}

/** Like `instanceof`, but also accepts the errors of another copy of detcd, which a scenario may import. */
export function isUsageError(error: unknown): error is UsageError {
  return error instanceof UsageError || (error instanceof Error && error.name === 'UsageError');
}
