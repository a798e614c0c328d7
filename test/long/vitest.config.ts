import { fileURLToPath } from 'node:url';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { withCompiled } from '../compiled.ts';
import { patientExpect } from '../timeouts.ts';
import { longTests } from './files.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));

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
    include: longTests,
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
