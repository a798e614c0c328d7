/** `detcd/vitest`: scenarios as tests of vitest. Only this file imports it, so that nobody else needs it installed. */
import { it } from 'vitest';
import { type SimTest, simTestOf } from './sim_test.ts';

export { type SimTest, SimTestError, type SimTestOptions } from './sim_test.ts';

/** Declares a test of vitest that runs seeds. */
export const simTest: SimTest = simTestOf('vitest', (name, timeout, body) =>
  it(name, { timeout }, ({ task }) => body(task.file.filepath)),
);
