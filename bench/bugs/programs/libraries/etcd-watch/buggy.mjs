import { etcd } from 'detcd';
import { defineCase, nothingWrong } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: {
    etcd: etcd({ members: 3 }),
    watcher: program('app.cjs', { args: ['watcher'] }),
    writer: program('app.cjs', { args: ['writer'] }),
  },
  check: nothingWrong,
}));
export default variant(false);
