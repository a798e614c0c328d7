/** Properties draw from one seed, so that a commit passes or fails by itself. DETCD_SEED, a number, tries other cases. */
import * as fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env['DETCD_SEED'] ?? 1) });
