/** Sends the settings of experiments to the simulator's worker, and skips those that are already outdated. */
import { MessageError } from '../../../sim/base/message.ts';
import type { ExperimentRequest } from '../../model/experiment_protocol.ts';
import { t } from '../../model/text.ts';
import type { WorkerMessage } from '../../model/worker_protocol.ts';

interface Job {
  readonly request: ExperimentRequest;
  readonly resolve: (outcome: unknown) => void;
  readonly reject: (error: Error) => void;
}

/**
 * Runs one experiment at a time. Of the requests that arrive meanwhile, only the newest is run next, so a
 * dragged slider never builds up a queue. The worker stays alive, because its first run is several times
 * slower than the later ones.
 */
export class ExperimentSimulator {
  private readonly startWorker: () => Worker;
  private worker: Worker | null = null;
  private running: Job | null = null;
  private waiting: Job | null = null;

  constructor(startWorker: () => Worker) {
    this.startWorker = startWorker;
  }

  /**
   * Resolves with the outcome, or with null if a newer request has replaced this one before it started.
   * Rejects with a user-facing error.
   */
  run(request: ExperimentRequest): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.waiting?.resolve(null);
      this.waiting = { request, resolve, reject };
      if (this.running === null) this.runNext();
    });
  }

  private runNext(): void {
    [this.running, this.waiting] = [this.waiting, null];
    if (this.running === null) return;
    this.worker ??= this.connect();
    this.worker.postMessage(this.running.request, []);
  }

  private connect(): Worker {
    const worker = this.startWorker();
    worker.addEventListener('message', ({ data }: MessageEvent<WorkerMessage>) => {
      if (data.type === 'experiment') this.running?.resolve(data.outcome);
      else if (data.type === 'error') this.running?.reject(new MessageError(data.error));
      this.runNext();
    });
    worker.addEventListener('error', ({ message }) => {
      this.running?.reject(new Error(message || t`the worker that runs scenarios could not be started`));
      worker.terminate();
      this.worker = null;
      this.runNext();
    });
    return worker;
  }
}
