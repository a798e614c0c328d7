import { defineCase, nothingWrong } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { app: program('app.cjs') },
  check: nothingWrong,
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(2500);
  nemesis.inject({ kind: 'clockStep', member: 1, byNs: -10_000_000_000 });
}
