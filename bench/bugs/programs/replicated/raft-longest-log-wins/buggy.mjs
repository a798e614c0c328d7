// Bug: a voter compares the lengths of the logs, and not their last terms.
import { defineCase } from '../../shared.ts';
import { raft } from '../raft.mjs';

export const isExpected = ({ id }) => ['history/linearizability', 'scenario/check'].includes(id);
export const variant = defineCase(import.meta.url, (_, isFixed) => raft(isFixed ? null : 'longest-log-wins'));
export default variant(false);
