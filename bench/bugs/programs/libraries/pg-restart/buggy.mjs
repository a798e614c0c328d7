import { postgres } from 'detcd';
import { defineCase } from '../../shared.ts';

export const isExpected = ({ subject }) => subject?.kind === 'uncaughtError';
export const variant = defineCase(import.meta.url, (program) => ({
  machines: { postgres: postgres(), app: program('app.cjs') },
  check: ({ logs }) => logs('committed').length > 0 || 'nothing happened',
}));
export default variant(false);
