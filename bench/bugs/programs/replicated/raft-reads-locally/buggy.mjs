// Bug: a leader serves reads without confirming that it still leads.
import { defineCase } from '../../shared.ts';
import { raft } from '../raft.mjs';

export const isExpected = ({ id }) => ['history/linearizability', 'scenario/check'].includes(id);
export const variant = defineCase(import.meta.url, (_, isFixed) => raft(isFixed ? null : 'reads-locally'));
export default variant(false);
