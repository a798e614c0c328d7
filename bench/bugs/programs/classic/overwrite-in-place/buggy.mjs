import { defineCase, nothingWrong, withStateFile } from '../../shared.mjs';

export { failsCheck as isExpected } from '../../shared.mjs';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: withStateFile(program),
  check: nothingWrong,
}));
export default variant(false);
