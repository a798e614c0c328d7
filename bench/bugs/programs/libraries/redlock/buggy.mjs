import { redis } from 'detcd';
import { defineCase, nothingWrong } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { redis: redis(), app: program('app.cjs', { count: 3 }) },
  check: nothingWrong,
}));
export default variant(false);
