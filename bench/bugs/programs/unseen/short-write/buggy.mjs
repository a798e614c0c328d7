import { defineCase } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { app: program('app.cjs', { files: { '/data/log': '' } }) },
  check({ logs, file }) {
    const stored = file('app', '/data/log');
    const partial = logs('ok').find(({ id }) => !stored.includes(`${id}>`));
    if (partial) return { message: 'an acknowledged record is incomplete', logs: [partial] };
  },
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(2200);
  nemesis.fillDisk('app', 4096);
}
