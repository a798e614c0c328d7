import { defineCase, nothingWrong, withStateFile } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: withStateFile(program),
  check: nothingWrong,
}));
export default variant(false);
