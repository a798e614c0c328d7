import { redis } from 'detcd';
import { defineCase, isStuckAt, worksAfterHealing } from '../../shared.ts';

export const isExpected = isStuckAt('ready');
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { redis: redis(), app: program('app.cjs') },
  eventually: { 'reads-succeed': worksAfterHealing(['reconnecting', 'ready']) },
}));
export default variant(false);

/** The client rejects its pending commands at every 21st disconnect in a row. */
export function* script(nemesis) {
  // The fixed client waits up to 5 s before it reconnects.
  nemesis.extendFaults(120_000);
  yield* nemesis.sleep(2000);
  for (let disconnects = 1; disconnects < 21; disconnects++) {
    nemesis.resetConnections('app', 'redis');
    yield* nemesis.untilBoundary({ machine: 'app', kind: 'connect' });
    yield* nemesis.untilBoundary({ machine: 'app', kind: 'send' });
  }
  nemesis.resetConnections('app', 'redis');
  nemesis.extendFaults(0);
}
