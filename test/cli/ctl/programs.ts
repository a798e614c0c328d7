/** The two clients under comparison. */
import { spawn } from 'node:child_process';
import { type ByteString, fromText } from '../../../core/base/bytes.ts';
import type { CtlIo } from '../../../cli/ctl/command.ts';
import { runCtl } from '../../../cli/ctl/run_ctl.ts';
import { bin } from '../run_here.ts';
import { type CommandResult, runEtcdctl } from '../../core/serve/etcdctl.ts';
import { waitMsMax, withCtlTimeouts } from '../../support/timeouts.ts';

export type Program = 'etcdctl' | 'detcd etcd ctl';
export const programs: readonly Program[] = ['etcdctl', 'detcd etcd ctl'];

export interface CommandInput {
  readonly input?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** A `CtlIo` with scripted input and captured output. `interrupted` never resolves. */
export function scriptedIo({ input = '', env = {} }: CommandInput, out: string[], err: string[]): CtlIo {
  const lines = input.split('\n');
  // Drop the empty string after the final newline.
  if (lines.at(-1) === '') lines.pop();
  return {
    out: (bytes) => void out.push(Buffer.from(bytes, 'latin1').toString()),
    err: (text) => void err.push(text),
    readLine: () => Promise.resolve(lines.shift() ?? null),
    readAll: () => Promise.resolve(fromText(input) satisfies ByteString),
    readSecret: (prompt) => {
      out.push(`${prompt}\n`);
      return Promise.resolve('');
    },
    environment: env,
    interrupted: new Promise(() => undefined),
  };
}

export async function runInProcess(
  args: readonly string[],
  given: CommandInput = {},
): Promise<CommandResult> {
  const [out, err]: [string[], string[]] = [[], []];
  const status = await runCtl(withCtlTimeouts(args), scriptedIo(given, out, err));
  return { status, out: out.join(''), err: err.join('') };
}

export function runWith(
  program: Program,
  args: readonly string[],
  given: CommandInput = {},
): Promise<CommandResult> {
  return program === 'etcdctl' ? runEtcdctl(args, given) : runInProcess(args, given);
}

/** A long-running command in a child process. */
export class BackgroundCommand {
  out = '';
  err = '';
  private readonly child;
  private readonly ended: Promise<number>;

  constructor(program: Program, args: readonly string[], given: CommandInput = {}) {
    const env = { ...process.env, ETCDCTL_API: '3', ...given.env };
    const stdio = ['pipe', 'pipe', 'pipe'] as const;
    this.child =
      program === 'etcdctl'
        ? spawn('etcdctl', withCtlTimeouts(args), { env, stdio: [...stdio] })
        : spawn(process.execPath, [bin, 'etcd', 'ctl', ...withCtlTimeouts(args)], { env, stdio: [...stdio] });
    this.ended = new Promise((resolve) =>
      this.child.once('close', (code, signal) => resolve(code ?? (signal === null ? -1 : -2))),
    );
    this.child.stdin?.on('error', () => undefined);
    if (given.input !== undefined) this.child.stdin?.write(given.input);
    this.child.stdout?.on('data', (text: Buffer) => void (this.out += text.toString()));
    this.child.stderr?.on('data', (text: Buffer) => void (this.err += text.toString()));
  }

  /** Resolves when stdout or stderr contains `text`. Rejects after a timeout. */
  async prints(text: string): Promise<void> {
    const deadline = Date.now() + waitMsMax;
    while (!this.out.includes(text) && !this.err.includes(text)) {
      if (Date.now() > deadline) throw new Error(`no "${text}" in:\n${this.out}${this.err}`);
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  }

  /** Optionally sends a signal, then resolves to the exit code. */
  end(signal?: NodeJS.Signals): Promise<number> {
    if (signal !== undefined) this.child.kill(signal);
    return this.ended;
  }
}
