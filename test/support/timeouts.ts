/**
 * The timeouts of all tests. They only turn a hang into a failure. They must not measure speed, because the
 * machine may be busy.
 */

/** The limit for one wait: a process start, a request, a browser action or a polled condition. */
export const waitMsMax = 180_000;

/**
 * The limit for one browser or oracle test, or one detcd command, which may search and shrink. It exceeds
 * `waitMsMax`, whose errors are more precise.
 */
export const testMsMax = 600_000;

/** Vitest's `expect` option. Without it, `expect.poll` gives up after one second. */
export const patientExpect = { poll: { timeout: waitMsMax, interval: 20 } };

/** Polls until `holds` returns true. Rejects after `waitMsMax`, with `what` in the message. */
export async function waitUntil(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = Date.now() + waitMsMax;
  while (!(await holds())) {
    if (Date.now() > deadline) throw new Error(`${what}: not within ${waitMsMax} ms`);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

/**
 * Replaces etcdctl's default timeouts of 2 s and 5 s in a command line that starts with `--endpoints=`. A
 * command that is meant to time out sets its own timeout, and is returned unchanged.
 */
export function withCtlTimeouts(args: readonly string[]): readonly string[] {
  const [first = '', ...rest] = args;
  if (!first.startsWith('--endpoints=') || rest.some((arg) => /^--(?:dial|command)-timeout/.test(arg)))
    return args;
  return [first, `--dial-timeout=${waitMsMax}ms`, `--command-timeout=${waitMsMax}ms`, ...rest];
}
