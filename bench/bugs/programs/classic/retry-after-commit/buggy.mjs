import { unique } from 'detcd';
import { defineCase, serverAndClient } from '../../shared.mjs';

export { failsCheck as isExpected } from '../../shared.mjs';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: serverAndClient(program),
  check: ({ logs }) => unique(logs('ok'), 'id'),
}));
export default variant(false);
