import { defineCase, logsAfterFaults } from '../../shared.ts';

export const isExpected = ({ id }) => id === 'eventually/calls-succeed';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { server: program('server.cjs'), client: program('client.cjs') },
  eventually: { 'calls-succeed': logsAfterFaults('ok') },
}));
export default variant(false);
