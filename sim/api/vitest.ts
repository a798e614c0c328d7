/**
 * `detcd/vitest`: runs scenarios as vitest tests. Only this file imports vitest, so it is an optional
 * dependency.
 */
import { it, vi } from 'vitest';
import { type SimTest, simTestOf } from '../testing/sim_test.ts';
import { warnOfMissingPlugin } from '../testing/plugin_warning.ts';
import { vitestCoverageReporter } from '../testing/vitest_coverage.ts';
import { ScenarioLoader } from '../load/loader.ts';
import { readVitestModules } from '../load/vitest_modules.ts';
import { withUpstream } from '../services/etcd/upstream/service.ts';
import { warnOfUntestedNode } from '../runtimes/node/versions.ts';
export { SimTestError } from '../testing/running_test.ts';
export type { SimTestOptions } from '../testing/options.ts';

export type { SimTest, SimTestFunction } from '../testing/sim_test.ts';

/**
 * Declares a vitest test that runs a scenario with many seeds. See `SimTest` for its behaviour and errors.
 *
 * @example
 * import { etcd } from 'detcd';
 * import { simTest } from 'detcd/vitest';
 *
 * simTest('etcd survives random faults', { machines: { etcd: etcd() }, seeds: 20 });
 */
export const simTest: SimTest = simTestOf(
  // A test passes its scenario as an object or a file, so this entry point does not load the catalogue.
  new ScenarioLoader({ extendService: withUpstream }),
  'vitest',
  (name, options, body) =>
    it(name, options, ({ task, expect }) => {
      // The test counts as an assertion for `expect.requireAssertions`.
      expect(true).toBe(true);
      const names = [name];
      for (let { suite } = task; suite !== undefined; suite = suite.suite) names.unshift(suite.name);
      return body(task.file.filepath, names.join(' > ')).finally(warnOfMissingPlugin);
    }),
  {
    importModule: (path) => vi.importActual(path),
    readModules: readVitestModules,
    coverageReporter: vitestCoverageReporter,
  },
);

warnOfUntestedNode();
