import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { findScenario } from '../../../scenarios/catalogue.ts';
import { writeBundle } from '../../../sim/api/scenario_bundle.ts';
import { runOne, ThreadRunner } from '../../../sim/api/swarm_runs.ts';
import type { EtcdScenario } from '../../../sim/services/etcd/service.ts';
import { installIn, writeJavaScript } from './my_scenario.ts';

let folder = '';
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'detcd-pool-'));
  installIn(folder);
});
afterAll(() => rmSync(folder, { recursive: true }));

const sizes = { members: 3, clients: 2, durationMs: 1000, bugs: [] } as const;
const named = (scenario: string) => ({ scenario, seed: '1', canary: false });

function settings(name: string, nemesis: string) {
  const path = writeJavaScript(folder, name, nemesis);
  return { ...sizes, files: [{ name, path, module: writeBundle(path, path) }] };
}

describe('a thread', () => {
  it('is terminated if its run times out', async () => {
    const runner = new ThreadRunner(settings('endless', 'for (;;);'), 1500);
    const outcome = await runner.run(named('endless'));
    expect(outcome).toMatchObject({
      kind: 'lost',
      violation: { id: 'run/terminates', fields: { seconds: 1.5 } },
    });
    await runner.stop();
  });

  it('is restarted after a run kills it, and then gives the same digests as the main thread', async () => {
    const runner = new ThreadRunner(settings('killer', 'process.exit(3);'), 60_000);
    const killed = await runner.run(named('killer'));
    expect(killed).toMatchObject({
      kind: 'lost',
      violation: { id: 'run/thread-survives', fields: { code: 3 } },
    });
    const calm = findScenario('calm-days') as EtcdScenario;
    for (const seed of ['1', '2']) {
      const outcome = await runner.run({ ...named('calm-days'), seed }); // oxlint-disable-line no-await-in-loop
      const here = runOne({ ...named('calm-days'), seed }, calm, sizes);
      expect(outcome).toMatchObject({ kind: 'result', result: { digest: here.digest, passed: true } });
    }
    await runner.stop();
  });
});
