import { expect, it } from 'vitest';
import { variables } from '../../tools/reference/variables.ts';
import { sources } from './sources.ts';

/** detcd sets these for its own child processes. */
const internal = ['DETCD_JSON_PARENT', 'DETCD_MODULE', 'DETCD_MODULE_DIR', 'DETCD_MUTANT'];

it('the reference has exactly the DETCD_ variables that the product names', () => {
  const named = sources(/^(?!test\/|tools\/|bench\/).*\.(?:ts|mjs)$/).flatMap(
    ({ text }) => text.match(/\bDETCD_[A-Z]\w*/g) ?? [],
  );
  const documented = Object.values(variables).flatMap((group) => Object.keys(group));
  expect(new Set(named)).toEqual(new Set([...documented, ...internal]));
});
