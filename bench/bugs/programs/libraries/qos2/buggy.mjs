import { unique } from 'detcd';
import { defineCase } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { broker: program('broker.mjs'), sub: program('client.cjs'), pub: program('client.cjs') },
  recoveryMs: 30_000,
  check({ logs }) {
    // Sessions are kept in memory, so the guarantee ends when any process restarts.
    const restart = logs('started').find(
      ({ machine }, at, all) => all.findIndex((each) => each.machine === machine) < at,
    );
    const received = logs('received').filter(({ atMs }) => restart === undefined || atMs < restart.atMs);
    unique(received, 'n');
    if (restart !== undefined) return;
    // Messages that were published before the subscription are rightly dropped.
    const lost = logs('sent').find(({ n }) => n > received[0]?.n && !received.some((each) => each.n === n));
    if (lost) return { message: 'a message was confirmed and never delivered', logs: [lost] };
  },
}));
export default variant(false);
