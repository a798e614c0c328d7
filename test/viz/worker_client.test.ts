import { describe, expect, it } from 'vitest';
import type { ExperimentRequest } from '../../viz/model/experiment_protocol.ts';
import { WorkerClient } from '../../viz/model/worker_client.ts';

describe("the client of the simulator's worker", () => {
  class FakeWorker extends EventTarget {
    readonly requests: ExperimentRequest[] = [];
    postMessage(request: ExperimentRequest): void {
      this.requests.push(request);
    }
    terminate(): void {}
    respond(outcome: string): void {
      this.dispatchEvent(Object.assign(new Event('message'), { data: { type: 'experiment', outcome } }));
    }
  }

  const request = (machines: number): ExperimentRequest => ({
    type: 'experiment',
    name: 'clusterSize',
    settings: { machines },
    seeds: [],
  });

  it('skips the requests that a newer one has replaced', async () => {
    const worker = new FakeWorker();
    const simulator = new WorkerClient(() => worker as unknown as Worker);
    const outcomes = Promise.all([1, 2, 3, 4].map((machines) => simulator.sendLatest(request(machines))));
    worker.respond('first');
    worker.respond('last');
    expect(await outcomes).toMatchObject([{ outcome: 'first' }, null, null, { outcome: 'last' }]);
    expect(worker.requests).toEqual([request(1), request(4)]);
  });

  it('starts another worker after one has failed', async () => {
    const [broken, working] = [new FakeWorker(), new FakeWorker()];
    const workers = [broken, working];
    const simulator = new WorkerClient(() => workers.shift() as unknown as Worker);
    const failed = simulator.sendLatest(request(1));
    broken.dispatchEvent(Object.assign(new Event('error'), { message: 'offline' }));
    await expect(failed).rejects.toThrow('offline');
    const outcome = simulator.sendLatest(request(2));
    working.respond('second');
    expect(await outcome).toMatchObject({ outcome: 'second' });
  });

  it('answers queued requests in order, and rejects the rest when it is closed', async () => {
    const worker = new FakeWorker();
    const simulator = new WorkerClient(() => worker as unknown as Worker);
    const settled = Promise.allSettled([1, 2, 3].map((machines) => simulator.send(request(machines))));
    worker.respond('first');
    worker.respond('second');
    simulator.close(new Error('closed'));
    expect(await settled).toMatchObject([
      { value: { outcome: 'first' } },
      { value: { outcome: 'second' } },
      { reason: { message: 'closed' } },
    ]);
    expect(worker.requests).toEqual([1, 2, 3].map(request));
    expect(simulator.isBusy).toBe(false);
  });
});
