/** Lets the synchronous callers of the loader wait for a test file that has a top-level await. */
import { UsageError } from '../base/usage_error.ts';

/** Thrown while a test file waits for a top-level await. `whenLoaded` catches it. */
export class StillLoading extends UsageError {
  readonly done: Promise<unknown>;

  constructor(message: string, done: Promise<unknown>) {
    super(message);
    this.done = done;
  }
}

/**
 * Calls `work`, which loads scenarios before it has any other effect. Loading is synchronous, so if a test
 * file has a top-level await, this waits for the file and calls `work` again.
 */
export function whenLoaded<Result>(work: () => Result | Promise<Result>): Result | Promise<Result> {
  const retry = (error: unknown): Promise<Result> => {
    if (!(error instanceof StillLoading)) throw error;
    return error.done.then(() => whenLoaded(work));
  };
  try {
    const result = work();
    return result instanceof Promise ? result.catch(retry) : result;
  } catch (error) {
    return retry(error);
  }
}
