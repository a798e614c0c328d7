/** A shrinker's thread: runs the candidates that it is handed, and says which of them still fail in the same way. */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import type { RunRequest } from '../run/run.ts';
import { foundIn, runCandidate, type ShrinkCase } from '../search/candidates.ts';
import { encodeRunFile } from '../trace/codec.ts';
import { findScenario } from '../../scenarios/catalogue.ts';
import { scenarioIn } from './scenario_file.ts';

export interface ShrinkWorkerData {
  /** What all candidates have in common; functions can't be handed over. */
  readonly base: Omit<RunRequest, 'scenario'>;
  readonly scenario: string;
  /** The scenario's file, as a person named it, and what to import, if it is none of the catalogue. */
  readonly file: { readonly path: string; readonly module: string } | null;
  readonly port: MessagePort;
  /** Counts answers, of all threads: whoever waits is woken. */
  readonly answers: Int32Array;
}

export interface ShrinkTask {
  readonly number: number;
  readonly candidate: ShrinkCase;
  readonly target: string;
}

export interface ShrinkAnswer {
  readonly number: number;
  /** The encoded run; null if it does not have the violation. */
  readonly bytes: Uint8Array | null;
  /** What the run threw, if that is a finding of its own. */
  readonly error: string | null;
}

if (parentPort !== null) serve(workerData as ShrinkWorkerData);

function serve({ base, scenario: name, file, port, answers }: ShrinkWorkerData): void {
  const scenario = file === null ? findScenario(name) : scenarioIn(file.path, file.module);
  if (scenario === undefined) throw new Error(`the worker has no scenario ${name}`);
  port.on('message', (task: ShrinkTask) => {
    const answer = answerTo(task, { ...base, scenario });
    // oxlint-disable-next-line unicorn/require-post-message-target-origin
    port.postMessage(answer);
    Atomics.add(answers, 0, 1);
    Atomics.notify(answers, 0);
  });
}

function answerTo({ number, candidate, target }: ShrinkTask, base: RunRequest): ShrinkAnswer {
  try {
    const run = runCandidate(base, candidate);
    const fails = run !== null && foundIn(run.info, target) !== undefined;
    return { number, bytes: fails ? encodeRunFile(run) : null, error: null };
  } catch (error) {
    return { number, bytes: null, error: String(error) };
  }
}
