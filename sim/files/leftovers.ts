/** Helpers for removing the temporary files that a killed process has left behind. */

/** Whether this user has a process with that id. Signal 0 only tests that. */
export function isRunning(pid: number): boolean {
  return ignoringErrors(() => process.kill(pid, 0)) === true;
}

/** Returns the result of `work`, or undefined if it throws. */
export function ignoringErrors<Result>(work: () => Result): Result | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
