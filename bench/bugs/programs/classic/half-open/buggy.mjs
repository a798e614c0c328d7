import { defineCase, serverAndClient } from '../../shared.ts';

export { failsCheck as isExpected } from '../../shared.ts';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: serverAndClient(program),
  // Long enough that a retransmission that is merely late does not count.
  recoveryMs: 40_000,
  check: ({ logs, healedNs }) =>
    logs('ok').at(-1)?.atMs > healedNs / 1e6 + 35_000 ||
    'the subscriber still receives nothing 35 s after the last fault',
}));
export default variant(false);
