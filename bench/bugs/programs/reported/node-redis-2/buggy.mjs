import { redis } from 'detcd';
import { defineCase, failsCheck, isStuckAt, nothingWrong, worksAfterHealing } from '../../shared.ts';

/** The subscriber never becomes ready, until its reconnects have fed the parser enough bytes to fail. */
export const isExpected = (violation) => isStuckAt('connected')(violation) || failsCheck(violation);
export const variant = defineCase(import.meta.url, (program) => ({
  machines: {
    redis: redis(),
    sub: program('app.cjs', { args: ['subscriber'] }),
    pub: program('app.cjs', { args: ['publisher'] }),
  },
  eventually: { 'messages-arrive': worksAfterHealing(['connected', 'ready']) },
  check: nothingWrong,
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(2000);
  nemesis.link('redis', 'sub', { bytesPerSecond: 500_000 });
  yield* nemesis.untilBoundary({ machine: 'pub', kind: 'send' });
  yield* nemesis.untilBoundary({ machine: 'sub', kind: 'receive' });
  yield* nemesis.sleep(1);
  nemesis.resetConnections('sub', 'redis');
}
