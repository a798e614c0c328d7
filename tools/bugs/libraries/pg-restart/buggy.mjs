import { postgres } from 'detcd';
import { defineCase } from '../../shared.mjs';

export const isExpected = ({ messageId }) => messageId === 'process/uncaught-error';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { postgres: postgres(), app: program('app.cjs') },
  check: ({ logs }) => logs('committed').length > 0 || 'nothing happened',
}));
export default variant(false);
