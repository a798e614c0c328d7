import { defineCase, nothingWrong, serverAndClient, throws } from '../../shared.ts';

export const isExpected = throws('SyntaxError');
export const variant = defineCase(import.meta.url, (program) => ({
  machines: serverAndClient(program),
  check: nothingWrong,
}));
export default variant(false);
