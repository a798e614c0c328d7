import { type ChildProcess, fork } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { manySeedsFlags } from '../../core/host/optimizer.ts';
import { setActiveTimeout } from '../../sim/pool/worker_pool.ts';
import { root } from '../../tools/setup.ts';
import { endingAtExit } from '../speed/verdict/measure.ts';
import type { Inspection, RunOutcome, Simulation, Variant } from './case.ts';
import type { ChildRequest, ChildResponse } from './child.ts';

/**
 * Runs variants in a child process, one run at a time. That isolates their CPU time, and a mutant's crash or
 * endless loop. The process starts on demand, and again whenever the library or the mutant changes.
 */
export class SimulatorProcess {
  private current: { readonly key: string; readonly child: ChildProcess } | undefined;

  variantOf(checkout: string, simulation: Simulation): Variant {
    const {
      library = join(checkout, 'dist/program/library.js'),
      mutant,
      twinFile,
      runMsMax = 600_000,
      ...options
    } = simulation;
    const isMutated = simulation.library !== undefined;
    // A mutant may allocate without end. The other flags are those of a swarm.
    const execArgv = isMutated ? ['--max-old-space-size=1500', ...manySeedsFlags] : [];
    return async (run, cpuSecondsMax) => {
      const child = this.start(checkout, library, execArgv, mutant);
      const response = await this.request(child, { run: { ...options, ...run } }, runMsMax, cpuSecondsMax);
      const { cpuSeconds, result, error } = response;
      if (error?.name === 'UsageError') throw new Error(error.message);
      const inspect = async (inspection: Inspection) => {
        const inspected = await this.request(child, { inspect: inspection, twinFile }, Infinity);
        if (inspected.error !== undefined) throw new Error(inspected.error.message);
        return inspected.shrunk;
      };
      const replayOnTwin = async () => {
        if (twinFile === undefined) return undefined;
        const replayed = await this.request(child, { replayOn: twinFile }, runMsMax);
        return replayed.result === undefined ? failuresOf(replayed)[0] : replayed.result.violations[0];
      };
      const canInspect = result !== undefined && !isMutated;
      return {
        failures: failuresOf(response),
        cpuSeconds,
        result,
        strategies: result?.strategies,
        ...(canInspect && { inspect, replayOnTwin }),
      };
    };
  }

  stop(): void {
    this.current?.child.kill('SIGKILL');
    this.current = undefined;
  }

  private start(cwd: string, library: string, execArgv: string[], mutant?: number): ChildProcess {
    const key = `${mutant} ${library}`;
    if (this.current?.key === key && this.current.child.connected) return this.current.child;
    this.stop();
    const child = fork(join(root, 'bench/bugs/child.ts'), [library], {
      cwd,
      env: { ...process.env, DETCD_MUTANT: String(mutant ?? -1) },
      execArgv,
      stdio: 'ignore',
    });
    this.current = { key, child: endingAtExit(child) };
    return child;
  }

  private request(
    child: ChildProcess,
    request: ChildRequest,
    msMax: number,
    cpuSecondsMax = Infinity,
  ): Promise<ChildResponse> {
    const startMs = performance.now();
    const startCpuSeconds = cpuSecondsOf(child);
    return new Promise((resolve) => {
      const end = (response: ChildResponse): void => {
        cancelTimeout();
        clearInterval(cpuWatch);
        child.off('message', end).off('exit', onExit);
        resolve(response);
      };
      // A lost process cannot report its CPU time, so by default its wall time counts.
      const lose = (
        name: string,
        message: string,
        cpuSeconds = (performance.now() - startMs) / 1000,
      ): void => {
        this.stop();
        end({ error: { name, message }, cpuSeconds });
      };
      const onExit = (): void =>
        lose('Error', `the process ended with ${child.signalCode ?? child.exitCode}`);
      const cancelTimeout = setActiveTimeout(msMax, () => lose('TimeoutError', `no result in ${msMax} ms`));
      const cpuWatch = setInterval(() => {
        const spent = cpuSecondsOf(child) - startCpuSeconds;
        if (spent > cpuSecondsMax) lose('TimeoutError', 'the CPU budget is spent', spent);
      }, 250);
      child.on('message', end).on('exit', onExit).send(request);
    });
  }
}

/** Returns the CPU time of a running process. Only Linux reports it: elsewhere, it is 0. */
function cpuSecondsOf({ pid }: ChildProcess): number {
  const ticksPerSecond = 100;
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The command's name, in parentheses, may contain spaces.
    const [userTicks, systemTicks] = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12);
    return (Number(userTicks) + Number(systemTicks)) / ticksPerSecond;
  } catch {
    return 0;
  }
}

function failuresOf({ result, error }: ChildResponse): RunOutcome['failures'] {
  if (result === undefined) {
    const id = error?.name === 'TimeoutError' ? 'run/terminates' : 'run/no-exception';
    return [{ id, message: error?.message ?? '' }];
  }
  if (result.passed || result.violations.length > 0) return result.violations;
  const undecided = result.checks.find(({ status }) => status === 'unknown');
  return [{ id: 'inconclusive', message: undecided?.detail?.message ?? '' }];
}
