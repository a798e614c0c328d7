import { unique } from 'detcd';
import { defineCase } from '../../shared.mjs';

export { failsCheck as isExpected } from '../../shared.mjs';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { app: program('app.cjs') },
  check: ({ logs }) => unique(logs('issued'), 'n'),
}));
export default variant(false);
