// Bug: a follower truncates its log even if the entries match, so a late message removes later ones.
import { defineCase } from '../../shared.ts';
import { raft } from '../raft.mjs';

export const isExpected = ({ id }) => ['history/linearizability', 'scenario/check'].includes(id);
export const variant = defineCase(import.meta.url, (_, isFixed) => raft(isFixed ? null : 'always-truncates'));
export default variant(false);
