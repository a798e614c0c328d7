import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { SeedJob } from '../../../sim/pool/worker_pool.ts';
import { Confirmations, ConfirmingRunner } from '../../../sim/pool/confirming_runner.ts';
import { executeRun } from '../../../sim/pool/execute_run.ts';
import { installIn, writeJavaScript } from '../search/swarm/my_scenario.ts';
import { loader } from '../../../cli/shared/run_selection.ts';
import { waitMsMax } from '../../support/timeouts.ts';

let folder = '';
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-pool-'));
  installIn(folder);
});
afterAll(() => rmSync(folder, { recursive: true }));

const sizes = { members: 3, clients: 2, durationMs: 1000, bugs: [] } as const;
function jobOf(address: string, seed = '1'): SeedJob {
  const scenario = loader.load(address);
  return { scenario, settings: sizes, run: { scenario: scenario.name, seed, canary: false } };
}

describe('a thread', () => {
  it('is terminated if its run times out', async () => {
    const runner = new ConfirmingRunner();
    const outcome = await runner.run(jobOf(writeJavaScript(folder, 'endless', 'for (;;);')), 1500);
    expect(outcome).toMatchObject({
      kind: 'lost',
      violation: { id: 'run/terminates', fields: { seconds: 1.5 } },
    });
    await runner.stop();
  });

  it('is restarted after a run kills it, and then gives the same digests as the main thread', async () => {
    const runner = new ConfirmingRunner();
    const killed = await runner.run(jobOf(writeJavaScript(folder, 'killer', 'process.exit(3);')), waitMsMax);
    expect(killed).toMatchObject({
      kind: 'lost',
      violation: { id: 'run/thread-survives', fields: { code: 3 } },
    });
    for (const seed of ['1', '2']) {
      const job = jobOf('calm-days', seed);
      const outcome = await runner.run(job, waitMsMax); // oxlint-disable-line no-await-in-loop
      const here = executeRun(job.run, job.scenario, sizes).result;
      expect(outcome).toMatchObject({ kind: 'result', result: { digest: here.digest, passed: true } });
    }
    await runner.stop();
  });
});

it('the runners of a swarm confirm a cause once, although it fails several scenarios', async () => {
  const confirmed: string[] = [];
  const confirmations = new Confirmations(({ failures }) => confirmed.push(failures[0]?.id ?? ''));
  const settings = { ...sizes, durationMs: 3000, bugs: ['respond-before-fsync'] };
  const ids = await Promise.all(
    ['power-failure', 'crash-storm'].map(async (name) => {
      const runner = new ConfirmingRunner(confirmations);
      const outcome = await runner.run({ ...jobOf(name), settings }, waitMsMax);
      await runner.stop();
      return outcome.kind === 'result' ? outcome.result.failures[0]?.id : undefined;
    }),
  );
  expect(ids).toEqual(['raft/commit-quorum', 'raft/commit-quorum']);
  expect(confirmed).toEqual(['raft/commit-quorum']);
});
