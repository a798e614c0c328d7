import { redis } from 'detcd';
import { defineCase, isStuckAt, worksAfterHealing } from '../../shared.ts';

export const isExpected = isStuckAt('ready');
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { redis: redis(), app: program('app.cjs') },
  eventually: { 'reads-succeed': worksAfterHealing(['reconnecting', 'ready']) },
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(2000);
  nemesis.resetConnections('app', 'redis');
  yield* nemesis.untilBoundary({ machine: 'app', kind: 'connect' });
  yield* nemesis.untilBoundary({ machine: 'app', kind: 'send' });
  nemesis.resetConnections('app', 'redis');
}
