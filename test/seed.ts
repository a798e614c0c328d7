/** Randomized tests draw from one seed: 1 in the merge gate, a fresh one in `npm run test:full`. */
import * as fc from 'fast-check';

/** From DETCD_TEST_SEED. (DETCD_SEED belongs to `simTest`, which some of these tests run.) */
export const testSeed = Number(process.env['DETCD_TEST_SEED'] ?? 1);

fc.configureGlobal({ seed: testSeed });
