import { unique } from 'detcd';
import { defineCase, serverAndClient } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: serverAndClient(program, 2),
  check: ({ logs }) => unique(logs('ok'), 'id'),
}));
export default variant(false);
