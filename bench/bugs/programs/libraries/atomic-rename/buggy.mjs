import { unique } from 'detcd';
import { defineCase } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { app: program('app.cjs') },
  check: ({ logs }) => unique(logs('issued'), 'n'),
}));
export default variant(false);
