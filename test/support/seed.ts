/** Randomized tests draw from one seed: 1 by default, and a new one in each nightly run. */
import * as fc from 'fast-check';

/**
 * The seed of all randomized tests, from DETCD_TEST_SEED. It is not named DETCD_SEED, because `simTest` reads
 * that variable and some of these tests run `simTest`.
 */
export const testSeed = Number(process.env['DETCD_TEST_SEED'] ?? 1);

fc.configureGlobal({ seed: testSeed });
