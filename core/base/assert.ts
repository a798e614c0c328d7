/** Signals a bug in detcd itself. Invalid external input must produce an ordinary error instead. */
export class AssertionError extends Error {
  override readonly name: string = 'AssertionError';
}

/**
 * Throws AssertionError if `condition` is false, which stops the run. The message is evaluated even when the
 * condition holds, so use `fail` on hot paths if the message needs interpolation.
 */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Narrows away null and undefined where the program's own logic guarantees a value. */
export function assertDefined<T>(value: T | null | undefined, what: string): T {
  if (value === null || value === undefined) throw new AssertionError(`${what} is missing`);
  return value;
}

/** Marks the default branch of an exhaustive switch. Throws AssertionError if it is reached. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${String(value)}`);
}

/**
 * Throws AssertionError. Use `if (broken) fail(...)` on hot paths, where `assert` would build its message on
 * every call.
 */
export function fail(message: string): never {
  throw new AssertionError(message);
}
