import { unique } from 'detcd';
import { defineCase } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: {
    app: program('app.cjs', { mayFail: true, files: { '/data/snapshot': '[0]', '/data/journal': '' } }),
  },
  check: ({ logs }) => unique(logs('ok'), 'id'),
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(2000);
  nemesis.kill('app');
  nemesis.restart('app');
  yield* nemesis.untilBoundary({ machine: 'app', kind: 'truncate' });
  nemesis.kill('app');
}
