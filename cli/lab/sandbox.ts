/**
 * Runs the seeds of a stage in a restricted process (sandbox_main.ts). The solution's realms (realm.ts) keep
 * it away from the verdict. The process adds a second barrier, and limits its time and memory.
 */
import {
  type ChildProcessWithoutNullStreams,
  spawn,
  type SpawnOptionsWithoutStdio,
} from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Duplex } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../core/host/package_root.ts';
import type { StageName } from '../../scenarios/lab/stages.ts';
import { verbatim } from '../../sim/base/message.ts';
import { type Runner, type RunOutcome, setActiveTimeout } from '../../sim/pool/worker_pool.ts';
import { locate } from '../../sim/run/world/location.ts';
import { createViolation, type Violation } from '../../sim/trace/violation.ts';
import { taskCpuMs } from '../../sim/watchdog/cpu_time.ts';
import type { RealmOptions } from './realm.ts';

/** The first line that the process reads. */
export interface SandboxSetup extends Omit<RealmOptions, 'onEnter'> {
  readonly stage: StageName;
}

/** A line that the process writes. One without an outcome is a heartbeat. */
export interface SandboxReport {
  readonly cpuSeconds: number;
  readonly outcome: RunOutcome | undefined;
}

/** The id of a run in which the solution did not return. */
export const endlessLoopId = 'lab/endless-loop';

/**
 * CPU time, so that a busy computer changes no grade. A realm has no way to wait without the CPU. A system
 * without /proc counts wall time.
 */
const loopSeconds = 10;
/** The time that an interrupted process gets to print its stack. */
const interruptMs = 2000;
const heapMegabytes = 512;
const dataMegabytes = 1536;
const stderrLengthMax = 10_000;

const ownPath = (path: string): string => fileURLToPath(new URL(path, packageRoot));

/** Starts Node without an environment, and with no permission but to read detcd's program. */
export function spawnRestricted(args: readonly string[]): ChildProcessWithoutNullStreams {
  const nodeArgs = [
    process.allowedNodeEnvironmentFlags.has('--permission') ? '--permission' : '--experimental-permission',
    `--allow-fs-read=${ownPath('dist/program')}`,
    `--allow-fs-read=${ownPath('package.json')}`,
    '--disallow-code-generation-from-strings',
    '--frozen-intrinsics',
    `--max-old-space-size=${heapMegabytes}`,
    '--trace-sigint',
    '--no-warnings',
    ...args,
  ];
  const options: SpawnOptionsWithoutStdio = { env: {}, stdio: ['pipe', 'pipe', 'pipe', 'pipe', 'pipe'] };
  if (process.platform === 'win32') return spawn(process.execPath, nodeArgs, options);
  // The heap's limit does not cover typed arrays, and exceeding it would leave a core dump.
  const script = `ulimit -c 0; ulimit -d ${dataMegabytes * 1024}; exec "$0" "$@"`;
  return spawn('/bin/sh', ['-c', script, process.execPath, ...nodeArgs], options);
}

/** One process. Once it has ended, every run is lost. */
export class Sandbox implements Runner {
  /** The CPU time that the process has last reported. */
  cpuSeconds = 0;
  private readonly child = spawnRestricted([ownPath('dist/program/lab_sandbox.js')]);
  private readonly closed = once(this.child, 'close');
  private readonly requests = this.child.stdio[3] as Duplex;
  private readonly lines = createInterface(this.child.stdio[4] as Duplex)[Symbol.asyncIterator]();
  private stderr = '';
  private isLooping = false;

  constructor(setup: SandboxSetup) {
    this.child.stderr.on('data', (data) => (this.stderr = (this.stderr + data).slice(-stderrLengthMax)));
    // `run` reports a process that has ended.
    this.requests.on('error', () => undefined).write(`${JSON.stringify(setup)}\n`);
  }

  async run({ run }: { readonly run: { readonly seed: string } }): Promise<RunOutcome> {
    this.requests.write(`${run.seed}\n`);
    const usedMs = (): number => taskCpuMs(this.child.pid ?? 0) ?? performance.now();
    let line = await this.lines.next();
    // A process that is killed may leave half a line.
    while (line.done !== true && !this.child.killed) {
      const { cpuSeconds, outcome } = JSON.parse(line.value) as SandboxReport;
      this.cpuSeconds = cpuSeconds;
      if (outcome !== undefined) return outcome;
      const cancel = setActiveTimeout(loopSeconds * 1000, () => this.interrupt(), usedMs);
      line = await this.lines.next().finally(cancel); // oxlint-disable-line no-await-in-loop
    }
    await this.closed;
    return { kind: 'lost', violation: this.describeExit(), wallMs: 0 };
  }

  async stop(): Promise<void> {
    this.child.kill('SIGKILL');
    await this.closed;
  }

  /** Ends the process with the signal at which `--trace-sigint` prints the stack. */
  private interrupt(): void {
    this.isLooping = true;
    this.child.kill('SIGINT');
    setTimeout(() => this.child.kill('SIGKILL'), interruptMs).unref();
  }

  /** Throws if the process has ended before its first heartbeat, because that is not the solution's fault. */
  private describeExit(): Violation {
    const { signalCode, exitCode, killed } = this.child;
    if (this.cpuSeconds === 0 && !killed) throw new Error(`the lab's sandbox did not start: ${this.stderr}`);
    if (this.isLooping) {
      const message = `the solution has not returned for ${loopSeconds} s. No time passes until it does: to wait, use machine.after.`;
      return createViolation({ id: endlessLoopId }, verbatim(message), 0, locate(this.stderr));
    }
    const message = `the process ended with ${signalCode ?? exitCode}. It may have run out of memory`;
    return createViolation({ id: 'lab/exit' }, verbatim(message), 0);
  }
}
