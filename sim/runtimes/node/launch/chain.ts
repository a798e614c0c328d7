/**
 * Runs the commands of a script one after another, at every start of the supervised process. That process
 * stands for the shell. The earlier commands are its children, and the last one replaces it, as with `exec`.
 */
import { ChildProcess } from '../../../run/machines/child_process.ts';
import { type Process, type ProcessHost, sigtermCode } from '../../../run/machines/process.ts';
import type { Executable } from './executable.ts';

/** One of the commands that a start runs in turn. */
export interface ChainStep {
  readonly executable: Executable;
  /** See `NodeCommand.onFailure`. */
  readonly onFailure?: number | undefined;
}

/** Starts the first step. `startStep` runs one as a process. */
export function startChain(
  host: ProcessHost,
  steps: readonly ChainStep[],
  startStep: (host: ProcessHost, step: ChainStep) => Process,
): Process {
  let running: Process | undefined;
  const start = (index: number): void => {
    const step = steps[index];
    if (step === undefined) return host.exit(0);
    const { onFailure } = step;
    if (index === steps.length - 1 && onFailure === undefined) return void (running = startStep(host, step));
    const child = new ChildProcess(host, (code) => {
      running = undefined;
      host.post(() => {
        const next = code === 0 ? index + 1 : onFailure;
        if (next === undefined || host.isTerminating) host.exit(code);
        else start(next);
      });
    });
    running = { onTerminate: () => child.terminate(host.machine.cause) };
    child.host.enter(host.machine.cause, () => {
      const process = startStep(child.host, step);
      child.onTerminate = () => process.onTerminate?.();
    });
  };
  start(0);
  return {
    onTerminate: () => (running === undefined ? host.exit(sigtermCode) : running.onTerminate?.()),
    onGraceExpired: () => running?.onGraceExpired?.(),
  };
}
