import { defineCase, nothingWrong, serverAndClient, throws } from '../../shared.ts';

export const isExpected = throws('RangeError');
export const variant = defineCase(import.meta.url, (program) => ({
  machines: serverAndClient(program),
  check: nothingWrong,
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(2000);
  nemesis.segmentation('server', 'split');
}
