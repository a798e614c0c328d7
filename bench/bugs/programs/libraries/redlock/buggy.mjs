import { redis } from 'detcd';
import { defineCase, nothingWrong } from '../../shared.mjs';

export { failsCheck as isExpected } from '../../shared.mjs';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { redis: redis(), app: program('app.cjs', { count: 3 }) },
  check: nothingWrong,
}));
export default variant(false);
