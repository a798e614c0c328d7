import { defineCase, logsAfterFaults, serverAndClient } from '../../shared.ts';

export const isExpected = ({ id }) => id === 'eventually/news-arrives';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: serverAndClient(program),
  eventually: { 'news-arrives': logsAfterFaults('ok') },
}));
export default variant(false);

export function* script(nemesis) {
  yield* nemesis.sleep(2000);
  nemesis.kill('server');
  nemesis.restart('server');
}
