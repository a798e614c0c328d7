// Bug: a leader commits an entry of an earlier term by counting its copies (Raft paper, figure 8).
import { defineCase } from '../../shared.ts';
import { raft } from '../raft.mjs';

export const isExpected = ({ id }) => ['history/linearizability', 'scenario/check'].includes(id);
export const variant = defineCase(import.meta.url, (_, isFixed) => raft(isFixed ? null : 'commits-old-term'));
export default variant(false);
