// Bug: the primary sends a copy before it has synced it, so it reuses that version after a power loss.
import { defineCase } from '../../shared.ts';
import { primaryBackup } from '../primary_backup.mjs';

export const isExpected = ({ id }) => id === 'history/linearizability';
export const variant = defineCase(import.meta.url, (_, isFixed) =>
  primaryBackup(isFixed ? null : 'copies-before-sync'),
);
export default variant(false);
