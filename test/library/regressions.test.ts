import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { completeScenario } from '../../sim/api/complete_scenario.ts';
import { callback, type Scenario } from '../../sim/api/library.ts';
import { corpusPath, planRegression, readCorpus, type Regression } from '../../sim/api/regressions.ts';
import { runSimTest } from '../../sim/api/sim_test.ts';

/** With the bug, a restart of the second machine fails the check. */
function service({
  hasBug = true,
  victim = 2,
  killMs = 500,
  name = 'store',
  durationMs = 2000,
} = {}): Scenario {
  return {
    name: 'restarts',
    durationMs,
    machines: { [name]: callback(({ number, log }) => (log(`boot${number}`), {}), { count: 3 }) },
    *nemesis(nemesis) {
      yield* nemesis.sleep(killMs);
      nemesis.kill(victim);
    },
    check: ({ logs }) => logs('boot2').length === 1 || (!hasBug && logs('boot2').length > 0),
  };
}

let folder = '';
const testPath = (): string => join(folder, 'store.test.ts');
const runTest = (given: Scenario, seeds: number): Promise<void> =>
  runSimTest('restarts', { seeds }, given, testPath());

beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), 'detcd-regressions-'))));
afterEach(() => {
  rmSync(folder, { recursive: true });
  vi.restoreAllMocks();
});

async function storeFailure(options: Parameters<typeof service>[0] = {}): Promise<Regression> {
  await expect(runTest(service(options), 1)).rejects.toThrow('scenario/check');
  return readCorpus(corpusPath(testPath()))['restarts']?.[0] as Regression;
}

const planFor = (stored: Regression, given: Scenario) =>
  planRegression({ scenario: completeScenario(given, testPath()), seed: stored.seed }, stored);

it('a regression is stored with its faults, and keeps failing when its seed draws others', async () => {
  expect(await storeFailure()).toMatchObject({ seed: '1', faults: [{ kind: 'kill', member: 2 }] });
  await expect(runTest(service({ victim: 3 }), 0)).rejects.toThrow('scenario/check');
});

it('a fixed bug passes without a warning while the stored faults apply', async () => {
  const stored = await storeFailure();
  expect(planFor(stored, service({ hasBug: false })).stale).toBeNull();
  expect(planFor(stored, service({ hasBug: false, victim: 3 }))).toMatchObject({
    stale: null,
    request: { faultSchedule: stored.faults },
  });
});

it('a regression whose faults no longer apply says so', async () => {
  const stored = await storeFailure({ killMs: 1500 });
  const reasonFor = (changed: Regression, given: Scenario) => planFor(changed, given).stale?.messageId;
  const renamed = service({ hasBug: false, name: 'cache' });
  expect(reasonFor(stored, renamed)).toBe('regression/other-machines');
  expect(reasonFor(stored, service({ victim: 3, durationMs: 1000 }))).toBe('regression/faults-skipped');
  const unknown = { ...stored, faults: [{ atNs: 1, kind: 'flood' }] } as unknown as Regression;
  expect(reasonFor(unknown, service({ hasBug: false }))).toBe('regression/invalid-fault');
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  await runTest(renamed, 0);
  expect(write).toHaveBeenCalledWith(expect.stringContaining('the stored faults of seed 1 no longer apply'));
});
