// Bug: a server that restarts forgets the highest epoch, and accepts a deposed primary's copies.
import { defineCase } from '../../shared.ts';
import { primaryBackup } from '../primary_backup.mjs';

export const isExpected = ({ id }) => id === 'history/linearizability';
export const variant = defineCase(import.meta.url, (_, isFixed) =>
  primaryBackup(isFixed ? null : 'fence-not-saved'),
);
export default variant(false);
