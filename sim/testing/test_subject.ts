/** Makes a `simTest` the subject of a search, with its stored failures, under its runner or without it. */
import type { LoadedScenario } from '../load/loader.ts';
import { namesTestFile, parseTestPath, selectTest, testsIn } from '../load/test_file.ts';
import type { StoredFailures, Subject } from '../pool/search_plan.ts';
import type { RunSettings } from '../pool/worker_pool.ts';
import { withoutCombinations } from '../run/scenario/deployment.ts';
import { isExportedTest } from './exported_test.ts';
import { ScriptGuard } from './script_guard.ts';
import { FailureStore } from './stored_failures.ts';

/** Builds what a scenario's runs need, so that an error is reported once. Throws UsageError. */
export function prepareScenario({ machines, workload }: LoadedScenario, settings: RunSettings): void {
  for (const service of withoutCombinations(machines)) service.prepare?.(settings);
  if (typeof workload === 'object') workload.prepare?.();
}

/** Joins a test's stored failures and its script's. `onStep` gets a description of each replay. */
export function storedFailuresOf(
  store: FailureStore,
  script: ScriptGuard,
  onStep: (step: string) => void = () => undefined,
): StoredFailures {
  return {
    seeds: store.seeds,
    replay: (seeded) =>
      store.replay(seeded, (number) => onStep(`stored failure of seed ${seeded.seed}, run ${number}`)) ??
      script.search(seeded, (number) => onStep(`moving the script's faults, run ${number}`)),
    findUntried: () => store.findUntried(),
    passes: script.passes,
    creditTo(result) {
      const untried = store.findUntried(result.seed);
      return { ...script.creditTo(result), ...(untried.length > 0 && { untried }) };
    },
  };
}

/**
 * Returns the subject for a scenario that was loaded from `address`. That of a test has the test's stored
 * failures and its `goals`. Throws UsageError if a stored failure is invalid.
 */
export function subjectOf(scenario: LoadedScenario, address: string, settings: RunSettings): Subject {
  if (!namesTestFile(address)) return { scenario, address };
  const { fullName, options } = selectTest(address, testsIn(address));
  const { file } = parseTestPath(address);
  const store = new FailureStore(file, fullName);
  store.check({ ...settings, scenario });
  const stored = storedFailuresOf(store, new ScriptGuard(fullName, file, store));
  // The script of an exported test is a stored failure of its first seed.
  const first = isExportedTest(fullName, file) ? [String((options['from'] as number | undefined) ?? 1)] : [];
  const seeds = [...new Set([...stored.seeds, ...first])];
  return { scenario, address, stored: { ...stored, seeds }, goals: options['goals'] as boolean | undefined };
}
