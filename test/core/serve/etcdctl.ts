/**
 * Runs the real etcdctl. It does so asynchronously, because the server under test may be running in this same
 * process.
 */
import { execFile, spawn } from 'node:child_process';
import { waitMsMax, withCtlTimeouts } from '../../support/timeouts.ts';

export interface CommandResult {
  readonly status: number;
  readonly out: string;
  readonly err: string;
}

export interface CtlOptions {
  readonly api?: '2' | '3';
  readonly input?: string;
  readonly env?: Readonly<Record<string, string>>;
}

export function runEtcdctl(args: readonly string[], options: CtlOptions = {}): Promise<CommandResult> {
  const env = { ...process.env, ETCDCTL_API: options.api ?? '3', ...options.env };
  const line = options.api === '2' ? args : withCtlTimeouts(args);
  return new Promise((resolve) => {
    const child = execFile('etcdctl', line, { env, timeout: waitMsMax }, (error, out, err) => {
      resolve({ status: error === null ? 0 : Number(error.code ?? -1), out, err });
    });
    // Ignore write errors, because etcdctl may exit without reading its stdin.
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(options.input ?? '');
  });
}

/**
 * Starts a long-running command, runs `during` once it prints `begun`, and interrupts it once it prints
 * `until`. Returns its output up to there.
 */
export async function runMeanwhile(
  args: readonly string[],
  begun: string | null,
  during: () => Promise<unknown>,
  until: string,
): Promise<string> {
  const child = spawn('etcdctl', withCtlTimeouts(args), {
    env: { ...process.env, ETCDCTL_API: '3' },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let out = '';
  const printed = async (text: string): Promise<void> => {
    const deadline = Date.now() + waitMsMax;
    while (!out.includes(text)) {
      if (Date.now() > deadline || child.exitCode !== null)
        throw new Error(`${args.join(' ')}: no "${text}" in:\n${out}`);
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  };
  const ended = new Promise((resolve) => child.once('close', resolve));
  child.stdout.on('data', (text: Buffer) => void (out += text.toString()));
  child.stderr.on('data', (text: Buffer) => void (out += text.toString()));
  try {
    if (begun !== null) await printed(begun);
    await during();
    await printed(until);
  } finally {
    child.kill('SIGINT');
    await ended;
  }
  // One response is printed in many writes, so the interruption may have cut off what follows `until`.
  return out.slice(0, out.lastIndexOf(until) + until.length);
}
