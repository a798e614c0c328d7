// Bug: a member saves its term without its vote, so it can vote twice in one term.
import { defineCase } from '../../shared.ts';
import { raft } from '../raft.mjs';

export const isExpected = ({ id }) => ['history/linearizability', 'scenario/check'].includes(id);
export const variant = defineCase(import.meta.url, (_, isFixed) => raft(isFixed ? null : 'vote-not-saved'));
export default variant(false);
