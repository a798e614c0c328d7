import { unique } from 'detcd';
import { defineCase, withStateFile } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: withStateFile(program),
  check: ({ logs }) => unique(logs('ok'), 'id'),
}));
export default variant(false);
