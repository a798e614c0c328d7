import { readFileSync, readdirSync } from 'node:fs';
import { join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { withCompiled } from '../compiled.ts';
import { patientExpect } from '../timeouts.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));

const read = (path: string): string => readFileSync(join(root, path), 'utf8');

/** The long tests, plus the quick tests that import runs.ts. Those run more cases here. */
const files = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
  .map((path) => `test/${path.replaceAll(sep, '/')}`)
  // Oracle and engine tests have their own suites.
  .filter((path) => path.endsWith('.test.ts') && !/\.(?:oracle|engine)\.test\.ts$/.test(path))
  .filter((path) => /^test\/long\/|\.long\./.test(path) || /from '(\.\.\/)+runs\.ts'/.test(read(path)));

/** Starts the catalogue test first. It is by far the longest, and would otherwise finish alone. */
class CatalogueFirst extends BaseSequencer {
  override async sort(all: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (moduleId.includes('long/catalogue') ? 0 : 1);
    return (await super.sort(all)).sort((a, b) => rank(a) - rank(b));
  }
}

/** The tests that take minutes: `npm run test:long`. */
export default withCompiled({
  root,
  test: {
    include: files,
    env: { DETCD_THOROUGH: '1' },
    setupFiles: ['test/seed.ts'],
    testTimeout: 1_200_000,
    hookTimeout: 1_200_000,
    expect: patientExpect,
    // A new worker for each file would compile the simulator again.
    isolate: false,
    maxWorkers: '100%',
    sequence: { sequencer: CatalogueFirst },
  },
});
