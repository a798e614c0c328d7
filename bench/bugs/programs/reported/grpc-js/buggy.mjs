import { defineCase, isStuckAt, serverAndClient, worksAfterHealing } from '../../shared.ts';

export const isExpected = isStuckAt('stale');
export const variant = defineCase(import.meta.url, (program) => ({
  machines: serverAndClient(program),
  // The client's backoff grows to two minutes.
  eventually: { 'one-client-is-online': worksAfterHealing(['stale', 'ended'], 180_000) },
  knownFailures: [
    {
      reason: "both versions wait forever for the server's first frame, if the connection dies before it",
      id: 'eventually/one-client-is-online',
      fields: { reason: '*"ended"' },
    },
  ],
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(2000);
  nemesis.blackholeConnections('client', 'server');
}
