import { compareSync, hashSync } from 'bcryptjs';

/** A bcrypt operation. It takes about 100 ms at cost 10, and twice as long for each increment of the cost. */
export type HashTask =
  | { readonly kind: 'hash'; readonly password: string; readonly cost: number }
  | { readonly kind: 'compare'; readonly password: string; readonly hash: string };

/** A task as posted to a worker thread. `id` matches it to its result. */
export interface NumberedTask {
  readonly id: number;
  readonly task: HashTask;
}

export interface NumberedResult {
  readonly id: number;
  readonly result: HashResult;
}

/** The hash, or whether the password matches. */
export type HashResult = string | boolean;

/** Runs the task synchronously. */
export function doHashTask(task: HashTask): HashResult {
  if (task.kind === 'hash') return hashSync(task.password, task.cost);
  try {
    return compareSync(task.password, task.hash);
  } catch {
    // A malformed hash matches no password.
    return false;
  }
}
