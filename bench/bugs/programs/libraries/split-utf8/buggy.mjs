import { redis } from 'detcd';
import { defineCase, nothingWrong } from '../../shared.mjs';

export { failsCheck as isExpected } from '../../shared.mjs';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { redis: redis(), app: program('app.cjs') },
  check: nothingWrong,
}));
export default variant(false);
