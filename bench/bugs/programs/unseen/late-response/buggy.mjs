import { defineCase, nothingWrong, serverAndClient } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: serverAndClient(program),
  check: nothingWrong,
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(2000);
  nemesis.pause('server');
  yield* nemesis.sleep(1800);
  nemesis.resume('server');
}
