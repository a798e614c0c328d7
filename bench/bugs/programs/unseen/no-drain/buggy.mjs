import { defineCase, nothingWrong } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { app: program('app.cjs', { files: { '/data/events': '' } }) },
  check: nothingWrong,
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(2500);
  nemesis.stop('app');
}
