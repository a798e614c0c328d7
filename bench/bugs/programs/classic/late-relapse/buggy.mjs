import { defineCase, serverAndClient } from '../../shared.ts';

export const isExpected = ({ id }) => id === 'process/keeps-running';
export const variant = defineCase(import.meta.url, (program) => ({ machines: serverAndClient(program) }));
export default variant(false);
