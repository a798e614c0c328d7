import { defineCase, nothingWrong } from '../../shared.mjs';

export { failsCheck as isExpected } from '../../shared.mjs';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { app: program('app.cjs') },
  check: nothingWrong,
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(2000);
  nemesis.inject({ kind: 'clockStep', member: 1, byNs: -1_000_000_000 });
}
