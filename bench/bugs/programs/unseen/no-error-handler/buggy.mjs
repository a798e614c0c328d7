import { defineCase, nothingWrong, serverAndClient, throws } from '../../shared.ts';

export const isExpected = throws('Error');
export const variant = defineCase(import.meta.url, (program) => ({
  machines: serverAndClient(program),
  check: nothingWrong,
}));
export default variant(false);

// A process that dies with unread data resets its connections.
export function* script(nemesis) {
  yield* nemesis.untilBoundary({ machine: 'server', kind: 'receive' });
  nemesis.pause('client');
  yield* nemesis.sleep(100);
  nemesis.kill('client');
}
