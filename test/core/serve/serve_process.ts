import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../../core/host/package_root.ts';
import { guardOf } from '../../support/etcd_process.ts';
import { waitMsMax } from '../../support/timeouts.ts';

const program = fileURLToPath(new URL('cli/detcd.mjs', packageRoot));

export interface Ended {
  readonly code: number | null;
  readonly log: string;
}

/** Runs the built `detcd etcd serve` in a child process. */
export class ServeProcess {
  private readonly child: ChildProcess;
  private readonly ended: Promise<Ended>;
  private log = '';

  constructor(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
    this.child = spawn(process.execPath, [program, 'etcd', 'serve', ...args], {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: { ...process.env, ...env },
    });
    const guard = guardOf(this.child, '');
    this.child.stderr?.on('data', (text: Buffer) => void (this.log += text.toString()));
    this.ended = new Promise((resolve) =>
      this.child.once('close', (code) => {
        guard.kill('SIGKILL');
        resolve({ code, log: this.log });
      }),
    );
  }

  async isReady(timeoutMs = waitMsMax): Promise<void> {
    const deadline = Date.now() + timeoutMs;
    while (!this.log.includes('ready to serve client requests')) {
      if (Date.now() > deadline || this.child.exitCode !== null) throw new Error(this.log);
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  }

  /** The log output so far. */
  get written(): string {
    return this.log;
  }

  end(signal?: NodeJS.Signals): Promise<Ended> {
    if (signal !== undefined) this.child.kill(signal);
    return this.ended;
  }
}
