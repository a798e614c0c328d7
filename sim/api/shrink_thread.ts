/**
 * The entry point of a shrinker thread. It runs candidates, and reports which ones reproduce the violation.
 */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import type { RunRequest } from '../run/run.ts';
import { findViolation, runCandidate, type ShrinkCase } from '../search/candidates.ts';
import { encodeRunFile } from '../trace/codec.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { scenarioIn } from './scenario_file.ts';

export interface ShrinkWorkerData {
  /**
   * What all candidates have in common. It omits the scenario, because functions cannot be sent to a thread.
   */
  readonly base: Omit<RunRequest, 'scenario'>;
  readonly scenario: string;
  /** The scenario's path as the user wrote it, and the module to import. Null for a built-in scenario. */
  readonly file: { readonly path: string; readonly module: string } | null;
  readonly port: MessagePort;
  /** A counter of results that all threads share. The main thread waits on it with `Atomics.wait`. */
  readonly resultCount: Int32Array;
}

export interface ShrinkTask {
  readonly number: number;
  readonly candidate: ShrinkCase;
  readonly target: string;
}

export interface ShrinkTaskResult {
  readonly number: number;
  /** The encoded run; null if it does not have the violation. */
  readonly bytes: Uint8Array | null;
  /** An error that must abort the shrink, such as a DeterminismError. */
  readonly error: string | null;
}

if (parentPort !== null) serve(workerData as ShrinkWorkerData);

function serve({ base, scenario: name, file, port, resultCount }: ShrinkWorkerData): void {
  const scenario = file === null ? findScenario(name) : scenarioIn(file.path, file.module);
  if (scenario === undefined)
    throw new Error(`internal error: the worker thread did not load the scenario ${name}`);
  port.on('message', (task: ShrinkTask) => {
    const result = runTask(task, { ...base, scenario });
    // oxlint-disable-next-line unicorn/require-post-message-target-origin
    port.postMessage(result);
    Atomics.add(resultCount, 0, 1);
    Atomics.notify(resultCount, 0);
  });
}

function runTask({ number, candidate, target }: ShrinkTask, base: RunRequest): ShrinkTaskResult {
  try {
    const run = runCandidate(base, candidate);
    const fails = run !== null && findViolation(run.info, target) !== undefined;
    return { number, bytes: fails ? encodeRunFile(run) : null, error: null };
  } catch (error) {
    return { number, bytes: null, error: String(error) };
  }
}
