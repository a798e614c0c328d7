// Bug: the coordinator promotes a backup that may not have the primary's state yet.
import { defineCase } from '../../shared.ts';
import { primaryBackup } from '../primary_backup.mjs';

export const isExpected = ({ id }) => id === 'history/linearizability';
export const variant = defineCase(import.meta.url, (_, isFixed) =>
  primaryBackup(isFixed ? null : 'promotes-too-soon'),
);
export default variant(false);
