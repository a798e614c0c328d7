import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { constant } from 'fast-check';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { completeScenario } from '../../sim/load/complete_scenario.ts';
import { callback, type Scenario } from '../../sim/api/library.ts';
import { corpusPath, planRegression, readCorpus, type Regression } from '../../sim/testing/regressions.ts';
import { runSimTest } from '../../sim/testing/running_test.ts';
import { simTestOf } from '../../sim/testing/sim_test.ts';
import { loader } from '../../cli/shared/run_selection.ts';
import { hideFailureNotices } from './quiet_notices.ts';

hideFailureNotices();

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
const runTest = (given: Scenario, seeds: number): Promise<string> =>
  runSimTest(loader, 'restarts', { seeds }, given, testPath());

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

it('a stored trigger quotes no credential, and still applies', async () => {
  const scenario: Scenario = {
    durationMs: 2000,
    machines: { store: callback(({ log, after }) => (after(500, () => log('login password=abc')), {})) },
    *nemesis(nemesis) {
      yield* nemesis.untilLog('login');
      nemesis.kill(1);
    },
    check: ({ logs }) => logs('login').length === 1,
  };
  await expect(runTest(scenario, 1)).rejects.toThrow('scenario/check');
  const stored = readCorpus(corpusPath(testPath()))['restarts']?.[0] as Regression;
  expect(stored.faults[0]?.trigger?.text).toBe('login');
  await expect(runTest(scenario, 0)).rejects.toThrow('scenario/check');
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

it('a failure from stored faults names their file', async () => {
  await storeFailure();
  await expect(runTest(service({ victim: 3 }), 0)).rejects.toThrow(/store\.seeds\.json.*delete the entry/);
});

it.each<[NonNullable<Scenario['nemesis']>, boolean]>([
  [{ exempt: ['store'] }, true],
  [{ exempt: ['store-2'] }, true],
  [{ machines: ['store-1'] }, true],
  [{ faults: ['pause'] }, true],
  [{ faults: [] }, true],
  [function* () {}, true],
  [{ faults: ['kill'], exempt: ['store-1'] }, false],
  [{ machines: ['store'] }, false],
])('the nemesis %j rules out a stored kill: %s', async (nemesis, isRuledOut) => {
  const stored = await storeFailure();
  const { stale, request } = planFor(stored, { ...service({ hasBug: false }), nemesis });
  expect(stale?.messageId).toBe(isRuledOut ? 'regression/ruled-out' : undefined);
  expect(request.faultSchedule).toEqual(isRuledOut ? undefined : stored.faults);
});

it('tests with one name in different suites do not share an entry', async () => {
  const runIn = (suite: string, given: Scenario): Promise<void> =>
    new Promise((resolve) => {
      const simTest = simTestOf(loader, 'vitest', (name, _, body) =>
        resolve(body(testPath(), `${suite} > ${name}`)),
      );
      simTest('works', { seeds: 1 }, given);
    });
  await expect(runIn('a', service())).rejects.toThrow('scenario/check');
  await runIn('b', service({ victim: 3 }));
  expect(Object.keys(readCorpus(corpusPath(testPath())))).toEqual(['a > works']);
});

it('a test may be named like an inherited property', async () => {
  await expect(runSimTest(loader, 'constructor', { seeds: 1 }, service(), testPath())).rejects.toThrow(
    'scenario/check',
  );
  expect(Object.keys(readCorpus(corpusPath(testPath())))).toEqual(['constructor']);
});

it('a regression whose seed draws another input says so', async () => {
  const drawing = (value: number, hasBug = false): Scenario => ({
    ...service(),
    nemesis: { faults: [] },
    input: constant(value),
    check: ({ input }) => !hasBug || input !== 3,
  });
  await expect(runTest(drawing(3, true), 1)).rejects.toThrow('scenario/check');
  const stored = readCorpus(corpusPath(testPath()))['restarts']?.[0] as Regression;
  expect(stored).toMatchObject({ input: '3', faults: [] });
  expect(planFor(stored, drawing(3)).otherInput).toBeUndefined();
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  await runTest(drawing(4), 0);
  expect(write).toHaveBeenCalledWith(expect.stringContaining('the input 3, but now draws 4'));
});
