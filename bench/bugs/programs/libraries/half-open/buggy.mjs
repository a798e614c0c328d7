import { redis } from 'detcd';
import { defineCase } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: {
    redis: redis(),
    sub: program('app.cjs', { args: ['subscriber'] }),
    pub: program('app.cjs', { args: ['publisher'] }),
  },
  check: ({ logs, healedNs }) =>
    logs('ok').at(-1)?.atMs > healedNs / 1e6 + 8000 ||
    'the subscriber still receives nothing 8 s after the last fault',
}));
export default variant(false);
