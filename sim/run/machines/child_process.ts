/**
 * Child processes, for runtimes whose programs can fork. A child has a `ProcessHost` of its own, and is named
 * after the supervised process that it descends from: `main#1`, `main#2`, ... in the order of their starts.
 *
 * Nothing restarts a child but its parent. It may outlive that parent, but not the supervised process: a
 * supervisor kills what remains of a container or of a systemd unit (KillMode in systemd.kill(5)).
 */
import type { ProcessTarget } from '../../faults/fault.ts';
import { ProcessHost, sigkillCode, sigtermCode } from './process.ts';

const counts = new WeakMap<ProcessHost, number>();

/** A child process, as its parent's runtime and the faults see it. */
export class ChildProcess implements ProcessTarget {
  readonly host: ProcessHost;
  readonly booting = false;
  readonly canStart = false;
  readonly versions = [];
  /** Handles SIGTERM. By default the child ends at once. */
  onTerminate = (): void => this.end(sigtermCode, true);
  private readonly onEnd: (code: number, bySignal: boolean) => void;

  /** `onEnd` is not called if the supervised process has ended first. */
  constructor(parent: ProcessHost, onEnd: (code: number, bySignal: boolean) => void) {
    const { world, machine, root } = parent;
    const count = (counts.get(root) ?? 0) + 1;
    const name = `${root.processName ?? 'main'}#${count}`;
    counts.set(root, count);
    const host = new ProcessHost(world, machine, (code) => this.end(code, false), { name, parent });
    this.host = host;
    this.onEnd = onEnd;
    machine.children.set(name, this);
    host.onEnd(() => machine.children.delete(name));
    root.onEnd(host.end);
    host.record('started', machine.cause);
  }

  get isUp(): boolean {
    return !this.host.hasEnded;
  }

  get acceptsSignals(): boolean {
    return this.isUp;
  }

  get paused(): boolean {
    return this.host.isPaused;
  }

  get isTerminating(): boolean {
    return this.host.isTerminating;
  }

  /** Ends the child. If `bySignal`, the code is 128 plus the signal's number. */
  end(code: number, bySignal: boolean): void {
    const { host } = this;
    if (host.hasEnded) return;
    host.end(false);
    host.record(code === sigkillCode ? 'killed' : 'exited', host.machine.cause, code);
    this.onEnd(code, bySignal);
  }

  kill(cause: number): void {
    this.host.machine.cause = cause;
    this.end(sigkillCode, true);
  }

  /** A child has no supervisor, and so no grace period. */
  terminate(cause: number): void {
    const { host } = this;
    host.terminatedAtNs ??= host.world.scheduler.nowNs;
    host.post(() => this.onTerminate(), 0, cause);
  }

  pause(cause: number): void {
    this.host.pause(cause);
  }

  resume(cause: number): void {
    this.host.resume(cause);
  }

  scheduleBoot(): void {
    // Only its parent can start a child.
  }
}
