import { defineCase, logsAfterFaults, serverAndClient } from '../../shared.ts';

export const isExpected = ({ id }) => id === 'eventually/reports-arrive';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: serverAndClient(program),
  eventually: { 'reports-arrive': logsAfterFaults('ok') },
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(2000);
  nemesis.dns('client', 'fail');
  yield* nemesis.bounce('client', 100);
}
